/** Sends outgoing HTTP requests. It follows no redirect, and leaves timeouts, retries and error texts to its callers. */
import http, { type ClientRequest, type IncomingMessage } from 'node:http';
import https from 'node:https';

export interface HttpRequestOptions extends https.RequestOptions {
  readonly url: URL;
  /** A list of parts is sent chunked, unless the headers give its length. */
  readonly body?: string | readonly Uint8Array[] | undefined;
}

export interface SentRequest {
  readonly request: ClientRequest;
  /** Resolves when the headers have arrived. The caller must read or destroy the response. */
  readonly responded: Promise<IncomingMessage>;
}

/** Without an `agent`, each request opens a new connection, because a pooled one may have gone stale. */
export function sendRequest({ url, body = [], ...options }: HttpRequestOptions): SentRequest {
  const request = (url.protocol === 'https:' ? https : http).request(url, { agent: false, ...options });
  const responded = new Promise<IncomingMessage>((resolve, reject) => {
    request.on('error', reject);
    // With a listener, the response keeps its error for a reader that starts later.
    request.on('response', (response) => resolve(response.on('error', () => {})));
  });
  if (typeof body === 'string') request.end(body);
  else {
    for (const part of body) request.write(part);
    request.end();
  }
  return { request, responded };
}

/** Returns the chunks of the body. If they exceed `bytesMax`, it destroys the response and returns undefined. */
export async function readChunks(response: IncomingMessage, bytesMax: number): Promise<Buffer[] | undefined> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bytesMax) return undefined;
    chunks.push(chunk);
  }
  return chunks;
}
