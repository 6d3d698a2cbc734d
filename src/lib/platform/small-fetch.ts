/** A `fetch` for small documents. Unlike Node's own, it takes a private CA and a client certificate. */
import http from 'node:http';
import https from 'node:https';
import { isLoopback } from '../base/address.js';

export interface SmallRequest {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
  readonly signal: AbortSignal;
  readonly tls: Pick<https.RequestOptions, 'ca' | 'cert' | 'key'>;
}

const bodyBytesMax = 1024 * 1024;

/** The requests carry secrets, so this follows no redirect, and uses plain HTTP only on loopback. */
export async function smallFetch(url: URL, { tls, body, ...options }: SmallRequest): Promise<Response> {
  const isTls = url.protocol === 'https:';
  if (!isTls && !isLoopback(url.hostname)) throw new Error(`${url.origin} does not use TLS`);
  const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
    (isTls ? https : http)
      .request(url, { ...options, ...tls, agent: false }, resolve)
      .on('error', reject)
      .end(body);
  });
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of response as AsyncIterable<Buffer>) {
    bytes += part.length;
    if (bytes > bodyBytesMax) throw new Error('the answer is larger than 1 MiB');
    parts.push(part);
  }
  const headers = Object.entries(response.headers).map(([name, value]): [string, string] => [name, String(value)]);
  return new Response(bytes === 0 ? null : Buffer.concat(parts), { status: response.statusCode ?? 500, headers });
}
