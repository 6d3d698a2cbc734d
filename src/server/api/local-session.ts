import { orAborted } from '../../lib/async/abort.js';
import { LogboomError } from '../../lib/base/errors.js';
import { methods, type RequestInit, type ResponseOf } from '../../lib/proto/methods.js';
import type { AppendSession } from './api.js';
import { knownReason } from './common/forwarded-error.js';
import type { EncodedApi } from './encoded-api.js';
import type { SessionListener } from './streams/append-session.js';
import { encodeRequest, type LocalCall } from './local-call.js';

interface Pending {
  readonly resolve: (response: ResponseOf<'Append'>) => void;
  readonly reject: (error: unknown) => void;
}

const { request: requestCodec, response: responseCodec } = methods.AppendSession;

/** The caller's end of an append session inside the node. It buffers nothing: a full session refuses. */
export class LocalSession implements AppendSession {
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
