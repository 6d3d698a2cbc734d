/** Sends all outgoing HTTP requests. It follows no redirect, and leaves timeouts, retries and error texts to its callers. */
import http, { type ClientRequest, type IncomingMessage } from 'node:http';
import https from 'node:https';
import { Connections } from './connections.js';
import { secureContextOf, type TlsOptions } from './trust.js';

export interface HttpRequestOptions extends Omit<https.RequestOptions, 'agent' | 'cert' | 'key'> {
  readonly url: URL;
  /** Without it, each request opens a new connection, because a pooled one may have gone stale. */
  readonly connections?: Connections;
  /** Whether the request avoids any proxy. */
  readonly isDirect?: boolean;
  /** A pool does not tell these apart, so they are for requests without `connections`. */
  readonly tls?: TlsOptions;
  /** A list of parts is sent chunked, unless the headers give its length. */
  readonly body?: string | readonly Uint8Array[] | undefined;
}

export interface SentRequest {
  readonly request: ClientRequest;
  /** Resolves when the headers have arrived. The caller must read or destroy the response. */
  readonly responded: Promise<IncomingMessage>;
}

/** A message about a failure should end with `proxyNote`. @throws LogboomError CONFIGURATION_INVALID */
export function sendRequest(given: HttpRequestOptions): SentRequest {
  const { url, body = [], connections = new Connections(), isDirect = false, tls = {}, ...options } = given;
  const agent = !isDirect && connections.agentFor(url);
  const secure = url.protocol === 'https:' && { secureContext: secureContextOf(tls) };
  const request = (secure ? https : http).request(url, { ...options, ...secure, agent });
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
