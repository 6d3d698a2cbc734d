/** A minimal HTTP client for the Docker and Kubernetes APIs, which send one JSON document or one per line. */
import type { IncomingMessage } from 'node:http';
import { linkAbort } from '../async/abort.js';
import { backoffMs, withJitter } from '../async/backoff.js';
import { sleep } from '../base/ports/clock.js';
import { readChunks, sendRequest, type HttpRequestOptions } from '../platform/outgoing/request.js';
import { nodeClock } from '../platform/node-clock.js';
import { LineSplitter } from '../content/line-splitter.js';

const documentBytesMax = 32 * 1024 * 1024;
const responseTimeoutMs = 15_000;

export class HttpStatusError extends Error {
  readonly status: number;

  constructor(status: number, path: string, method = 'GET') {
    super(`it answered ${status} to ${method} ${path.split('?')[0]}`);
    this.status = status;
  }
}

/** The address of a server, and the credentials for it. */
interface ApiTarget extends Pick<HttpRequestOptions, 'url' | 'socketPath' | 'ca'> {
  readonly headers?: Readonly<Record<string, string>>;
}

/** Errors never quote a response, because responses hold the containers' environments. */
export class JsonApi {
  readonly #target: () => ApiTarget | Promise<ApiTarget>;

  /** @param target is called for each request */
  constructor(target: () => ApiTarget | Promise<ApiTarget>) {
    this.#target = target;
  }

  async get<Document>(path: string, signal: AbortSignal): Promise<Document> {
    const chunks = await readChunks(await this.#open(path, signal), documentBytesMax);
    if (chunks === undefined) throw new Error(`its answer has more than ${documentBytesMax} bytes`);
    return parse(Buffer.concat(chunks).toString());
  }

  /** Resolves when the server has accepted the request. Documents may then be any time apart; `signal` ends the stream. */
  async stream<Document>(path: string, signal: AbortSignal): Promise<AsyncGenerator<Document, void>> {
    const response = await this.#open(path, signal);
    response.setTimeout(0);
    return documentsOf(response);
  }

  /** Sends a JSON merge patch (RFC 7386). */
  async patch(path: string, patch: object, signal: AbortSignal): Promise<void> {
    (await this.#open(path, signal, 'PATCH', patch)).destroy();
  }

  async delete(path: string, signal: AbortSignal): Promise<void> {
    (await this.#open(path, signal, 'DELETE')).destroy();
  }

  async #open(path: string, signal: AbortSignal, method = 'GET', patch?: object): Promise<IncomingMessage> {
    signal.throwIfAborted();
    const target = await this.#target();
    const { request, responded } = sendRequest({
      ...target,
      // These servers are on this machine or in its cluster.
      isDirect: true,
      method,
      path,
      headers: { ...target.headers, ...(patch && { 'content-type': 'application/merge-patch+json' }) },
      body: patch && JSON.stringify(patch),
      signal,
      timeout: responseTimeoutMs,
    });
    request.on('timeout', () => request.destroy(new Error(`it did not answer within ${responseTimeoutMs / 1000} s`)));
    const response = await responded;
    if (response.statusCode === 200 || response.statusCode === 202) return response;
    request.destroy();
    throw new HttpStatusError(response.statusCode ?? 0, path, method);
  }
}

async function* documentsOf<Document>(chunks: AsyncIterable<Buffer>): AsyncGenerator<Document, void> {
  const lines = new LineSplitter(documentBytesMax);
  for await (const chunk of chunks) {
    lines.push(chunk);
    while (lines.next())
      if (lines.end > lines.start) yield parse(lines.buffer.toString('utf8', lines.start, lines.end));
  }
}

function parse<Document>(text: string): Document {
  try {
    return JSON.parse(text) as Document;
  } catch {
    throw new Error('its answer is not JSON');
  }
}

const retryLimits = { minMs: 100, maxMs: 5000 };

/** Runs `session` again and again until `signal` aborts. The signal of a session aborts when the session is over. */
export async function keepConnected(
  signal: AbortSignal,
  session: (signal: AbortSignal) => Promise<void>,
  onFailure: (error: Error) => void,
): Promise<void> {
  for (let shortSessions = 0; !signal.aborted;) {
    const controller = new AbortController();
    const unlink = linkAbort(controller, signal);
    const startedMs = performance.now();
    try {
      await session(controller.signal);
    } catch (error) {
      if (!signal.aborted) onFailure(error as Error);
    }
    unlink();
    controller.abort();
    shortSessions = performance.now() - startedMs > retryLimits.maxMs ? 1 : shortSessions + 1;
    await sleep(nodeClock, withJitter(backoffMs(retryLimits, shortSessions), Math.random()), signal);
  }
}
