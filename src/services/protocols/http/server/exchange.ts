/** One request and its response, as a route sees them. */
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { callerCancelled, type RequestContext } from '../../../../server/api/for-protocols.js';
import type { LogboomError } from '../../../../lib/base/errors.js';
import type { Clock } from '../../../../lib/base/ports/clock.js';
import { asBearer } from '../../common/basic-authentication.js';
import { restOfBody, type BodyReader, type BodyRequest, type BodyStart, type BufferingLimit } from './body.js';
import { jsonBody, type ResponseBody } from './errors.js';

export interface HttpRoute {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE' | 'HEAD' | 'OPTIONS';
  /** The path may have parameters, as in `/v1/topics/:topic`, or end in `*`. */
  readonly path: string;
  /**
   * A route that ingests records sets the protocol under which refusals are counted until `readBody` ends. The sink
   * counts its own refusals. Such a route must respond only with `send` or `json`, and must leave no listener on the
   * signal, which its whole connection shares.
   */
  readonly protocol?: string;
  /** The route needs no token, so it must reveal nothing about records or the cluster. */
  readonly isPublic?: boolean;
  /** The route accepts requests for a WebSocket (web-socket.ts). Other routes ignore the header `Upgrade`. */
  readonly isWebSocket?: boolean;
  /**
   * Responds with `send` or `json`, or writes to `response` and resolves after ending it. A thrown error is sent to the
   * caller.
   */
  handle(exchange: Exchange): Promise<void> | void;
  /** Returns the token of an `Authorization` in the protocol's own scheme. */
  tokenOf?(authorization: string): string | undefined;
  /** Formats an error in place of the API's JSON format. */
  errorBody?(error: LogboomError, exchange: Exchange): ResponseBody;
}

export interface ExchangeParts {
  readonly clock: Clock;
  readonly defaultTopic: string;
  readonly receiveTimeoutMs: number;
  readonly bodies: BodyReader;
  /** This signal aborts, with SHUTTING_DOWN, when the listener drains. */
  readonly draining: AbortSignal;
}

/** After a refusal, how long the rest of the body may pause before the connection is closed. */
const lingerIdleMs = 2000;
/** Probes find a silent sender whose machine is gone, and keep firewalls from forgetting the connection. */
const probeAfterMs = 60_000;
/** These headers keep browsers from treating the records in a response as a page or a script. */
const safetyHeaders = (): OutgoingHttpHeaders => ({
  'x-content-type-options': 'nosniff',
  'cross-origin-resource-policy': 'same-origin',
  'cache-control': 'no-store',
});
const beyondAscii = /[\x80-\xff]/;
/** Ingest routes share one controller per connection, because a new signal costs a tenth of a small push. */
const connectionControllers = new WeakMap<Socket, AbortController>();

function controllerOf(socket: Socket): AbortController {
  let controller = connectionControllers.get(socket);
  if (controller === undefined) connectionControllers.set(socket, (controller = new AbortController()));
  return controller;
}

export function pathOf({ url = '/' }: IncomingMessage): string {
  const mark = url.indexOf('?');
  return mark < 0 ? url : url.slice(0, mark);
}

export class Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly path: string;
  /** The decoded parameters of the route's path. */
  params: Readonly<Record<string, string | undefined>> = {};
  /** This signal aborts if the connection closes before the response has been sent. */
  readonly signal: AbortSignal;
  /** The context for calls of the API and of the sink. */
  readonly context: RequestContext;
  isBodyRead = false;
  readonly #parts: ExchangeParts;
  readonly #releases: (() => void)[] = [];
  readonly #takesRecords: boolean;
  #query: URLSearchParams | undefined;
  #isBodyAsked = false;
  #isStreamed = false;

  constructor(request: IncomingMessage, response: ServerResponse, parts: ExchangeParts, route?: HttpRoute) {
    this.request = request;
    this.response = response;
    this.#parts = parts;
    this.path = pathOf(request);
    this.#takesRecords = route?.protocol !== undefined;
    const controller = this.#takesRecords ? controllerOf(request.socket) : new AbortController();
    response.on('close', () => {
      if (!response.writableFinished) controller.abort(callerCancelled);
    });
    this.signal = controller.signal;
    const { authorization } = request.headers;
    const token = authorization && route?.tokenOf?.(authorization);
    this.context = { authorization: token ? `Bearer ${token}` : asBearer(authorization), signal: this.signal };
    // Node writes headers faster when they come all at once.
    if (this.#takesRecords) return;
    for (const [name, value] of Object.entries(safetyHeaders())) response.setHeader(name, value as string);
  }

  get query(): URLSearchParams {
    return (this.#query ??= new URLSearchParams(this.request.url?.slice(this.path.length)));
  }

  /** An endless response must end when this signal aborts. */
  get draining(): AbortSignal {
    return this.#parts.draining;
  }

  /** Whether the route has been handed the connection to upgrade it to a WebSocket. */
  get isWebSocket(): boolean {
    return (this.request as { upgrade?: boolean }).upgrade === true;
  }

  /** The topic comes from the path, else `X-Logboom-Topic`, else `X-Scope-OrgID`, else the listener's setting. */
  get topic(): string {
    const named = this.params['topic'] ?? this.header('x-logboom-topic') ?? this.header('x-scope-orgid');
    return named ?? this.#parts.defaultTopic;
  }

  /** Returns `Content-Type` in lower case and without parameters, or '' if the header is missing. */
  get mediaType(): string {
    return (this.header('content-type') ?? '').replace(/;.*/, '').trim().toLowerCase();
  }

  /** Returns the names in `Content-Encoding`, in the order in which they were applied. */
  get encodings(): string[] {
    const names = this.header('content-encoding')?.toLowerCase().split(',') ?? [];
    return names.map((name) => name.trim()).filter((name) => name !== '' && name !== 'identity');
  }

  /** Returns undefined if the header is missing or empty. The name must be in lower case. */
  header(name: string): string | undefined {
    const value = String(this.request.headers[name] ?? '');
    if (value === '') return undefined;
    // Node reads headers as Latin-1; senders write names in UTF-8.
    return beyondAscii.test(value) ? Buffer.from(value, 'latin1').toString() : value;
  }

  /**
   * Returns the body without decompressing it. The body counts against the node's budget until the route has ended.
   * Check permissions first: a sender that asked with `Expect: 100-continue` sends nothing before this call.
   *
   * @param bytesMax a limit below the listener's
   * @throws LogboomError REQUEST_TOO_LARGE, QUEUE_FULL, DEADLINE_EXCEEDED, CANCELLED
   */
  async readBody(bytesMax?: number): Promise<Buffer> {
    const body = await this.#parts.bodies.read(this.#bodyRequest(bytesMax));
    this.isBodyRead = true;
    return body;
  }

  /**
   * Works like `readBody`, for a body that may never end. If the result is a list of chunks, `streamBody` yields the
   * rest.
   */
  async readBodyStart(buffering: BufferingLimit): Promise<BodyStart> {
    const start = await this.#parts.bodies.read(this.#bodyRequest(undefined), buffering);
    this.isBodyRead = !Array.isArray(start);
    return start;
  }

  /** Yields the chunks of the body as they come. The route accounts for their memory, and counts its own refusals. */
  streamBody(signal: AbortSignal): AsyncGenerator<Buffer> {
    this.isBodyRead = this.#isStreamed = true;
    this.request.socket.setKeepAlive(true, probeAfterMs);
    this.#askForBody();
    return restOfBody(this.request, signal);
  }

  json(status: number, value: unknown): void {
    this.send(status, jsonBody(value));
  }

  send(status: number, body?: ResponseBody, headers?: OutgoingHttpHeaders): void {
    const { request, response } = this;
    const hasBody = request.headers['transfer-encoding'] !== undefined || Number(request.headers['content-length']) > 0;
    const isEarly = hasBody && !request.complete;
    const all = this.#takesRecords ? safetyHeaders() : {};
    if (body !== undefined) all['content-type'] = body.type;
    if (status !== 204) all['content-length'] = Buffer.byteLength(body?.content ?? '');
    if (isEarly || this.draining.aborted) all.connection = 'close';
    response.writeHead(status, Object.assign(all, headers));
    if (!isEarly) {
      request.resume();
      response.end(body?.content);
      // A caller that does not read its response must not keep it in memory indefinitely.
      if (response.writableLength > 0) response.setTimeout(this.#parts.receiveTimeoutMs);
      return;
    }
    if (body === undefined) response.flushHeaders();
    else response.write(body.content);
    this.#linger();
  }

  /** Releases the memory of the body. The server calls this when the route has ended. */
  release(): void {
    for (const release of this.#releases.splice(0)) release();
  }

  #bodyRequest(bytesMax: number | undefined): BodyRequest {
    const { request, signal } = this;
    return { request, bytesMax, signal, releases: this.#releases, onReady: () => this.#askForBody() };
  }

  #askForBody(): void {
    const isAwaited = this.request.httpVersion !== '1.0' && this.header('expect') !== undefined;
    if (isAwaited && !this.#isBodyAsked) this.response.writeContinue();
    this.#isBodyAsked = true;
  }

  /**
   * Closing a socket with unread bytes resets it, and a sender that writes all before it reads would see that in place
   * of the response. So the rest of the body is read and dropped, for a limited time.
   */
  #linger(): void {
    const { request, response } = this;
    const end = (): void => void response.end();
    // A sender that never ends must soon learn that its lines are not stored any more.
    const timer = this.#parts.clock.setTimer(this.#isStreamed ? lingerIdleMs : this.#parts.receiveTimeoutMs, end);
    response.setTimeout(lingerIdleMs, () => response.destroy());
    response.once('close', () => timer.cancel());
    request.once('end', end).resume();
  }
}
