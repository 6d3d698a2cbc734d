/** The HTTP client for the stores of Google and Azure, and for the servers that issue their access tokens. */
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { joinBytes, totalBytes } from '../../lib/base/bytes.js';
import { Connections } from '../../lib/platform/outgoing/connections.js';
import { readChunks, sendRequest } from '../../lib/platform/outgoing/request.js';

export interface HttpRequest {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE';
  readonly url: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: readonly Uint8Array[];
  /** The size limit for the body of a successful response. */
  readonly bytesMax?: number;
  /** Receives the length of a successful response before its body is read. */
  readonly onLength?: (bytes: number) => void;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** The body is undefined if it exceeds the size limit. */
  readonly body: Uint8Array | undefined;
}

/** A page of a list has up to 1,000 names of 1,024 bytes. */
const documentBytesMax = 4 * 1024 * 1024;

export class HttpClient {
  readonly #connections = new Connections({ keepAlive: true });

  async send(request: HttpRequest, signal: AbortSignal): Promise<HttpResponse> {
    const response = await this.#open(request, signal);
    const { statusCode: status = 0, headers } = response;
    const bytesMax = (status < 300 ? request.bytesMax : undefined) ?? documentBytesMax;
    const tooLong = { status, headers, body: undefined };
    try {
      const declared = headers['content-length'];
      if (Number(declared) > bytesMax) return tooLong;
      if (status < 300) request.onLength?.(Number(declared ?? bytesMax));
      const parts = await readChunks(response, bytesMax);
      if (parts === undefined) return tooLong;
      // A single part may be a view of the socket's memory.
      return { status, headers, body: parts.length === 1 ? new Uint8Array(joinBytes(parts)) : joinBytes(parts) };
    } finally {
      response.destroy();
    }
  }

  close(): void {
    this.#connections.close();
  }

  async #open({ method, url, headers, body = [] }: HttpRequest, signal: AbortSignal): Promise<IncomingMessage> {
    const length = method === 'POST' || method === 'PUT' ? { 'content-length': totalBytes(body) } : {};
    const { request, responded } = sendRequest({
      url: new URL(url),
      method,
      headers: { ...headers, ...length },
      body,
      signal,
      connections: this.#connections,
    });
    const response = await responded;
    // A response may arrive before the whole request body is sent. The upload must then stop, because the caller
    // may reuse its buffers.
    return response.on('close', () => request.writableFinished || request.destroy());
  }
}

/** Parses the body as JSON. Returns an empty object for any other body, such as a proxy's error page. */
export function documentOf<Document extends object>({ body }: HttpResponse): Partial<Document> {
  try {
    return { ...(JSON.parse(new TextDecoder().decode(body)) as Document) };
  } catch {
    return {};
  }
}
