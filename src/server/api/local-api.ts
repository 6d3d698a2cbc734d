import { orAborted } from '../../lib/async/abort.js';
import type { Clock } from '../../lib/base/ports/clock.js';
import { methods } from '../../lib/proto/methods.js';
import type {
  Method,
  RequestInit,
  ResponseOf,
  ServerStreamMethodName,
  UnaryMethodName,
} from '../../lib/proto/methods.js';
import type { Api, AppendSession, RequestContext } from './api.js';
import type { EncodedApi } from './encoded-api.js';
import { encodeRequest, LocalCall, pulled } from './local-call.js';
import { LogboomError } from '../../lib/base/errors.js';
import { knownReason } from './common/error-reporter.js';
import type { SessionListener } from './streams/append-session.js';

/** The typed API. It encodes its requests, so that they take the same path as those of gRPC, forwarding included. */
export class LocalApi implements Api {
  readonly #encoded: EncodedApi;
  readonly #clock: Clock;

  constructor(encoded: EncodedApi, clock: Clock) {
    this.#encoded = encoded;
    this.#clock = clock;
  }

  async call<Name extends UnaryMethodName>(
    name: Name,
    request: RequestInit<Name>,
    context: RequestContext,
  ): Promise<ResponseOf<Name>> {
    const { response } = methods[name] as Method<unknown, ResponseOf<Name>>;
    return response.decode(await this.callEncoded(name, request, context));
  }

  async callEncoded<Name extends UnaryMethodName>(
    name: Name,
    request: RequestInit<Name>,
    context: RequestContext,
  ): Promise<Buffer> {
    const method = methods[name] as Method<unknown, ResponseOf<Name>>;
    const bytes = encodeRequest(method.request, request, this.#encoded.requestBytesMax);
    const call = new LocalCall(this.#clock, context);
    try {
      call.signal.throwIfAborted();
      return await orAborted(this.#encoded.unary(method, bytes, call), call.signal);
    } finally {
      call.end();
    }
  }

  async *stream<Name extends ServerStreamMethodName>(
    name: Name,
    request: RequestInit<Name>,
    context: RequestContext,
  ): AsyncGenerator<ResponseOf<Name>, void, void> {
    const { response } = methods[name] as Method<unknown, ResponseOf<Name>>;
    for await (const bytes of this.streamEncoded(name, request, context)) yield response.decode(bytes);
  }

  async *streamEncoded<Name extends ServerStreamMethodName>(
    name: Name,
    request: RequestInit<Name>,
    context: RequestContext,
  ): AsyncGenerator<Buffer, void, void> {
    const method = methods[name] as Method<unknown, ResponseOf<Name>>;
    const bytes = encodeRequest(method.request, request, this.#encoded.requestBytesMax);
    const call = new LocalCall(this.#clock, context);
    try {
      call.signal.throwIfAborted();
      yield* pulled<Buffer>((write) =>
        orAborted(this.#encoded.serverStream(method, bytes, { write }, call), call.signal),
      );
    } finally {
      call.end();
    }
  }

  openAppendSession(context: RequestContext): AppendSession {
    return new LocalSession(this.#encoded, new LocalCall(this.#clock, context));
  }
}

interface Pending {
  readonly resolve: (response: ResponseOf<'Append'>) => void;
  readonly reject: (error: unknown) => void;
}

const { request: requestCodec, response: responseCodec } = methods.AppendSession;

/** The caller's end of an append session inside the node. It buffers nothing: a full session refuses. */
class LocalSession implements AppendSession {
  readonly #requestBytesMax: number;
  /** The key is the request id. */
  readonly #pending = new Map<number, Pending>();
  readonly #waiting: (() => void)[] = [];
  readonly #ended: Promise<void>;
  #listener: SessionListener | undefined;
  #failure: LogboomError | undefined;
  #isPaused = false;
  #lastRequestId = 0;

  constructor(api: EncodedApi, call: LocalCall) {
    this.#requestBytesMax = api.requestBytesMax;
    const session = api.session(
      methods.AppendSession,
      {
        listen: (listener) => void (this.#listener = listener),
        pause: () => void (this.#isPaused = true),
        resume: () => this.#resume(),
        write: (bytes, onSent) => {
          this.#answer(bytes);
          onSent();
        },
      },
      call,
    );
    this.#ended = orAborted(session, call.signal)
      .catch((error: LogboomError) => this.#fail(error))
      .finally(call.end);
    if (call.signal.aborted) this.#fail(call.signal.reason as LogboomError);
  }

  get takesAppends(): boolean {
    return this.#failure === undefined && !this.#isPaused;
  }

  async append(append: RequestInit<'Append'>): Promise<ResponseOf<'Append'>> {
    if (this.#failure) throw this.#failure;
    if (this.#isPaused) throw sessionFull();
    const requestId = ++this.#lastRequestId;
    const bytes = encodeRequest(requestCodec, { requestId, append }, this.#requestBytesMax);
    return new Promise((resolve, reject) => {
      this.#pending.set(requestId, { resolve, reject });
      // Without a listener the session was refused, and `#fail` is about to say why.
      this.#listener?.onMessage(bytes);
    });
  }

  ready(): Promise<void> {
    if (!this.#isPaused || this.#failure) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  close(): Promise<void> {
    this.#failure ??= new LogboomError('CANCELLED', 'the append session was closed');
    this.#listener?.onEnd();
    this.#resume();
    return this.#ended;
  }

  #answer(bytes: Buffer): void {
    const { requestId, ok, error } = responseCodec.decode(bytes);
    const pending = this.#pending.get(requestId);
    this.#pending.delete(requestId);
    if (ok) return pending?.resolve(ok);
    const hint = error?.retryAfterMs ? { retryAfterMs: error.retryAfterMs } : {};
    const options = { facts: error?.facts ?? {}, ...hint };
    pending?.reject(new LogboomError(knownReason(error?.reason), error?.message ?? 'an empty answer', options));
  }

  #resume(): void {
    this.#isPaused = false;
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  #fail(error: LogboomError): void {
    this.#failure ??= error;
    for (const { reject } of this.#pending.values()) reject(error);
    this.#pending.clear();
    this.#resume();
  }
}

const sessionFull = (): LogboomError =>
  new LogboomError('QUEUE_FULL', 'the append session is at its limits: wait for `ready()`', {
    facts: { limit: 'append.sessionInFlightBytes, append.sessionInFlightItems' },
    retryAfterMs: 1,
  });
