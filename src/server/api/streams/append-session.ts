/**
 * One AppendSession: appends pipelined on a stream of messages.
 *
 * - Answers go out in the order of the requests, one each; a refused append is answered and does not end the session.
 *   Appends that came in one message are answered in one.
 * - In flight is an append from its arrival until its answer has left for the network, so that a client that sends and
 *   does not read is held back as well. At the limits the session is not read from, and the adapter's flow control holds back
 *   the client.
 * - Batches are verified side by side and proposed in the order received.
 */
import { setMaxListeners } from 'node:events';
import { decodeAppendSessionRequest, decodeSessionAppend, messageAppendsMax } from '../wire/requests.js';
import { encodeAppendSessionAnswers, withAppendsMax } from '../wire/responses.js';
import type { SessionAppends, SessionRequest } from '../common/session-appends.js';
import type { CallContext, MessageWriter } from '../common/context.js';

export interface AppendSessionOptions {
  readonly inFlightBytesMax: number;
  readonly inFlightItemsMax: number;
  /** Aborts when the node drains: nothing more is read, what is in flight is answered, and the session ends. */
  readonly drain: AbortSignal;
}

/** The two directions of a session, as an adapter provides them. Messages are encoded. */
export interface SessionChannel extends MessageWriter {
  listen(listener: SessionListener): void;
  /** No more messages are delivered until `resume`. */
  pause(): void;
  resume(): void;
}

export interface SessionListener {
  readonly onMessage: (message: Buffer) => void;
  /** The caller sends no more. */
  readonly onEnd: () => void;
}

export type RunSession = (channel: SessionChannel, context: CallContext) => Promise<void>;

const noBytes = new Uint8Array(0);

/** Resolves when the client has ended its side and everything is answered; rejects to end the call with an error. */
export function runAppendSession(
  channel: SessionChannel,
  context: CallContext,
  appends: SessionAppends,
  options: AppendSessionOptions,
): Promise<void> {
  return new AppendSession(channel, context, appends, options).run();
}

class AppendSession {
  readonly #channel: SessionChannel;
  readonly #context: CallContext;
  readonly #appends: SessionAppends;
  readonly #options: AppendSessionOptions;
  readonly #appendsMax: number;
  /** Settles when the newest append, and all before it, were proposed or refused. */
  #proposed: Promise<void> = Promise.resolve();
  /** Settles when the newest answer was written. */
  #answered: Promise<void> = Promise.resolve();
  #owesAppendsMax: boolean;
  #bytes = 0;
  #items = 0;
  #paused = false;
  #ended = false;
  #finish: { resolve: () => void; reject: (error: unknown) => void } | undefined;
  #failure: unknown;

  constructor(channel: SessionChannel, context: CallContext, appends: SessionAppends, options: AppendSessionOptions) {
    this.#channel = channel;
    this.#context = context;
    this.#appends = appends;
    this.#options = options;
    this.#appendsMax = Math.min(messageAppendsMax, options.inFlightItemsMax);
    // A node that forwards relays answers as they are: an older one would promise its client what it cannot take.
    this.#owesAppendsMax = !context.isForwarded;
  }

  run(): Promise<void> {
    const { signal } = this.#context;
    // Each append that looks up a sealed batch listens to it, and Node would take more than ten for a leak.
    setMaxListeners(0, signal);
    const { drain } = this.#options;
    const onDrain = (): void => this.#end(drain.reason);
    const onAbort = (): void => this.#finish?.reject(signal.reason);
    const promise = new Promise<void>((resolve, reject) => {
      this.#finish = { resolve, reject };
      this.#channel.listen({ onMessage: (message) => this.#receive(message), onEnd: () => this.#end(undefined) });
      signal.addEventListener('abort', onAbort, { once: true });
      drain.addEventListener('abort', onDrain, { once: true });
      if (signal.aborted) onAbort();
      if (drain.aborted) onDrain();
    });
    return promise.finally(() => {
      this.#ended = true;
      signal.removeEventListener('abort', onAbort);
      drain.removeEventListener('abort', onDrain);
      this.#appends.close();
    });
  }

  #receive(message: Buffer): void {
    if (this.#ended) return;
    let requests: readonly SessionRequest[];
    try {
      requests = requestsOf(message, this.#appendsMax);
    } catch (error) {
      // Without a request id there is nothing to answer to.
      return this.#end(error);
    }
    this.#bytes += message.length;
    this.#items += requests.length;
    this.#applyBackPressure();
    const result = this.#answer(message, requests);
    this.#answered = this.#answered
      .then(() => result)
      .then((answer) => this.#write(answer))
      .then(() => this.#release(message.length, requests.length));
  }

  /** Begins with all of them at once. */
  #answer(message: Buffer, requests: readonly SessionRequest[]): Promise<Buffer> {
    const [first] = requests;
    if (first?.message === message) return this.#append(first);
    return Promise.all(requests.map((request) => this.#append(request))).then(encodeAppendSessionAnswers);
  }

  #append(request: SessionRequest): Promise<Buffer> {
    const previous = this.#proposed;
    let done = (): void => {};
    const own = new Promise<void>((resolve) => (done = resolve));
    // Both: a refusal may come before the turn of an append, and must not let the next one overtake those before it.
    this.#proposed = previous.then(() => own);
    return this.#appends.answer(request, this.#context.signal, { previous, done });
  }

  /** Resolves when the message left for the network; never when the call ends before, and nothing waits for it then. */
  #write(answer: Buffer): Promise<void> {
    const message = this.#owesAppendsMax ? withAppendsMax(answer, this.#appendsMax) : answer;
    this.#owesAppendsMax = false;
    return new Promise((resolve) => this.#channel.write(message, () => resolve()));
  }

  #release(bytes: number, items: number): void {
    this.#bytes -= bytes;
    this.#items -= items;
    this.#applyBackPressure();
    if (this.#ended && this.#items === 0) this.#settle();
  }

  /** Nothing more is taken in; the call ends when everything in flight is answered. */
  #end(failure: unknown): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#failure = failure;
    this.#channel.pause();
    if (this.#items === 0) this.#settle();
  }

  #settle(): void {
    if (this.#failure === undefined) this.#finish?.resolve();
    else this.#finish?.reject(this.#failure);
  }

  #applyBackPressure(): void {
    const { inFlightBytesMax, inFlightItemsMax } = this.#options;
    const full = this.#bytes >= inFlightBytesMax || this.#items >= inFlightItemsMax;
    if (full === this.#paused || this.#ended) return;
    this.#paused = full;
    if (full) this.#channel.pause();
    else this.#channel.resume();
  }
}

/**
 * The message itself, unless it has several.
 *
 * @throws LogboomError INVALID_ARGUMENT
 */
function requestsOf(message: Buffer, appendsMax: number): readonly SessionRequest[] {
  const { requestId, append, appends } = decodeAppendSessionRequest(message, appendsMax);
  if (appends.length === 0) return [{ message, requestId, append: append ?? noBytes }];
  return appends.map((bytes) => {
    const one = decodeSessionAppend(bytes);
    return { message: bytes as Buffer, requestId: one.requestId, append: one.append ?? noBytes };
  });
}
