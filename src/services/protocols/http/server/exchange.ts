/** One request and its answer, as a route sees them. */
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { RequestContext } from '../../../../server/api/api.js';
import { callerGaveUp } from '../../../../server/api/common/calls.js';
import type { LogboomError } from '../../../../lib/base/errors.js';
import type { Clock } from '../../../../lib/base/ports/clock.js';
import { asBearer } from '../../common/basic-authentication.js';
import { restOfBody, type BodyReader, type BodyRequest, type BodyStart, type Patience } from './body.js';
import { jsonBody, type Body } from './errors.js';

export interface Route {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** With parameters as in `/v1/topics/:topic`, or ending in `*`. */
  readonly path: string;
  /**
   * Of a route that takes records: the protocol under which refusals before the end of `readBody` are counted. The sink counts its own.
   * Such a route answers only with `send` or `json`, and leaves no listener on the signal, which serves its whole connection.
   */
  readonly protocol?: string;
  /** It needs no token, and so must tell nothing of records or of the cluster. */
  readonly isPublic?: boolean;
  /** It takes requests for a WebSocket (web-socket.ts). Other routes ignore the header `Upgrade`. */
  readonly isWebSocket?: boolean;
  /** Answers with `send` or `json`, or writes to `response` and resolves when it has ended that. What it throws is sent. */
  handle(exchange: Exchange): Promise<void> | void;
  /** In place of the JSON of the API. */
  errorBody?(error: LogboomError, exchange: Exchange): Body;
}

export interface ExchangeParts {
  readonly clock: Clock;
  readonly defaultTopic: string;
  readonly receiveTimeoutMs: number;
  readonly bodies: BodyReader;
  /** Aborts, with SHUTTING_DOWN, when the listener drains. */
  readonly draining: AbortSignal;
}

/** After a refusal, how long the rest of the body may pause before the connection is closed. */
const lingerIdleMs = 2000;
/** Probes find a silent sender whose machine is gone, and keep firewalls from forgetting the connection. */
const probeAfterMs = 60_000;
/** Records are data: no browser may take an answer for a page or a script. */
const safetyHeaders = (): OutgoingHttpHeaders => ({
  'x-content-type-options': 'nosniff',
  'cross-origin-resource-policy': 'same-origin',
  'cache-control': 'no-store',
});
const beyondAscii = /[\x80-\xff]/;
/** A new signal costs a tenth of a small push. */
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
  /** Of the route's path, decoded. */
  params: Readonly<Record<string, string | undefined>> = {};
  /** Aborts when the connection closes before the answer has left. */
  readonly signal: AbortSignal;
  /** For calls of the API and of the sink. */
  readonly context: RequestContext;
  isBodyRead = false;
  readonly #parts: ExchangeParts;
  readonly #releases: (() => void)[] = [];
  readonly #takesRecords: boolean;
  #query: URLSearchParams | undefined;
  #isBodyAsked = false;
  #isStreamed = false;

  constructor(request: IncomingMessage, response: ServerResponse, parts: ExchangeParts, route?: Route) {
    this.request = request;
    this.response = response;
    this.#parts = parts;
    this.path = pathOf(request);
    this.#takesRecords = route?.protocol !== undefined;
    const controller = this.#takesRecords ? controllerOf(request.socket) : new AbortController();
    response.on('close', () => {
      if (!response.writableFinished) controller.abort(callerGaveUp);
    });
    this.signal = controller.signal;
    this.context = { authorization: asBearer(request.headers.authorization), signal: this.signal };
    // Node writes headers faster when they come all at once.
    if (this.#takesRecords) return;
    for (const [name, value] of Object.entries(safetyHeaders())) response.setHeader(name, value as string);
  }

  get query(): URLSearchParams {
    return (this.#query ??= new URLSearchParams(this.request.url?.slice(this.path.length)));
  }

  /** An answer without an end of its own must end when this aborts. */
  get draining(): AbortSignal {
    return this.#parts.draining;
  }

  /** Whether the connection is the route's, to make a WebSocket of. */
  get isWebSocket(): boolean {
    return (this.request as { upgrade?: boolean }).upgrade === true;
  }

  /** From the path, else `X-Logboom-Topic`, else `X-Scope-OrgID`, else the listener's setting. */
  get topic(): string {
    const named = this.params['topic'] ?? this.header('x-logboom-topic') ?? this.header('x-scope-orgid');
    return named ?? this.#parts.defaultTopic;
  }

  /** `Content-Type` in lower case and without parameters; empty when there is none. */
  get mediaType(): string {
    return (this.header('content-type') ?? '').replace(/;.*/, '').trim().toLowerCase();
  }

  /** Those of `Content-Encoding`, in the order in which they were applied. */
  get encodings(): string[] {
    const names = this.header('content-encoding')?.toLowerCase().split(',') ?? [];
    return names.map((name) => name.trim()).filter((name) => name !== '' && name !== 'identity');
  }

  /** By its name in lower case; undefined also when it is empty. */
  header(name: string): string | undefined {
    const value = String(this.request.headers[name] ?? '');
    if (value === '') return undefined;
    // Node reads headers as Latin-1; senders write names in UTF-8.
    return beyondAscii.test(value) ? Buffer.from(value, 'latin1').toString() : value;
  }

  /**
   * The body as it came, not decompressed. It counts against the node's budget until the route has ended. Check rights first: a
   * sender that asked with `Expect: 100-continue` sends nothing before this call.
   *
   * @param bytesMax a limit below the listener's
   * @throws LogboomError REQUEST_TOO_LARGE, QUEUE_FULL, DEADLINE_EXCEEDED, CANCELLED
   */
  async readBody(bytesMax?: number): Promise<Buffer> {
    const body = await this.#parts.bodies.read(this.#bodyRequest(bytesMax));
    this.isBodyRead = true;
    return body;
  }

  /** As `readBody`, for a body that may never end. `streamBody` gives the rest of such a one. */
  async readBodyStart(patience: Patience): Promise<BodyStart> {
    const start = await this.#parts.bodies.read(this.#bodyRequest(undefined), patience);
    this.isBodyRead = !Array.isArray(start);
    return start;
  }

  /** The chunks of the body as they come. The route accounts for their memory, and counts its own refusals. */
  streamBody(signal: AbortSignal): AsyncGenerator<Buffer> {
    this.isBodyRead = this.#isStreamed = true;
    this.request.socket.setKeepAlive(true, probeAfterMs);
    this.#askForBody();
    return restOfBody(this.request, signal);
  }

  json(status: number, value: unknown): void {
    this.send(status, jsonBody(value));
  }

  send(status: number, body?: Body, headers?: OutgoingHttpHeaders): void {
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
      // A caller that does not take its answer must not hold it in memory for ever.
      if (response.writableLength > 0) response.setTimeout(this.#parts.receiveTimeoutMs);
      return;
    }
    if (body === undefined) response.flushHeaders();
    else response.write(body.content);
    this.#linger();
  }

  /** Gives back the memory of the body. The server calls it when the route has ended. */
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
   * Closing a socket with unread bytes resets it, and a sender that writes all before it reads would see that in place of the
   * answer. So the rest of the body is read and dropped, for a limited time.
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
