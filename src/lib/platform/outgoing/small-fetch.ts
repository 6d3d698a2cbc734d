/** A `fetch` for small documents. Unlike Node's own, it takes a private CA, a client certificate and a proxy. */
import { isLoopback } from '../../base/address.js';
import { readChunks, sendRequest } from './request.js';
import type { TlsOptions } from './trust.js';

export interface SmallRequest {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
  readonly signal: AbortSignal;
  readonly tls?: TlsOptions;
}

const bodyBytesMax = 1024 * 1024;

/** The requests carry secrets, so this follows no redirect, and uses plain HTTP only on loopback. */
export async function smallFetch(url: URL, options: SmallRequest): Promise<Response> {
  const isTls = url.protocol === 'https:';
  if (!isTls && !isLoopback(url.hostname)) throw new Error(`${url.origin} does not use TLS`);
  const response = await sendRequest({ ...options, url }).responded;
  const chunks = await readChunks(response, bodyBytesMax);
  if (chunks === undefined) throw new Error('the answer is larger than 1 MiB');
  const headers = Object.entries(response.headers).map(([name, value]): [string, string] => [name, String(value)]);
  return new Response(chunks.length === 0 ? null : Buffer.concat(chunks), {
    status: response.statusCode ?? 500,
    headers,
  });
}
