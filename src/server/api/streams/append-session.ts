/**
 * Serves one AppendSession, which pipelines appends on a stream of messages.
 *
 * - Each request gets one response, in the order of the requests. A refusal does not end the session. Appends that came
 *   in one message get their responses in one message.
 * - An append counts as in flight from its arrival until its response has left for the network, so a client that sends
 *   without reading is held back too. At the limits the session stops reading, and the adapter's flow control holds the
 *   client back.
 * - Batches are verified concurrently, and proposed in the order received.
 */
import { setMaxListeners } from 'node:events';
import { LogboomError } from '../../../lib/base/errors.js';
import { ProtobufError, ProtobufReader } from '../../../lib/base/protobuf.js';
import type { Caller } from '../../auth/authenticator.js';
import type { Requirement } from '../../auth/permissions.js';
import { decodeAppendSessionRequest, decodeSessionAppend, messageAppendsMax } from '../wire/requests.js';
import { encodeAppendSessionAnswers, encodeAppendSessionError, withAppendsMax } from '../wire/responses.js';
import type { AppendQueuePosition, SessionAppendRequest, SessionAppends } from '../common/session-appends.js';
import type { CallContext, ResponseWriter } from '../common/context.js';

export interface AppendSessionOptions {
  readonly inFlightBytesMax: number;
  readonly inFlightItemsMax: number;
  /**
   * The signal aborts when the node drains. The session then stops reading, responds to the appends in flight, and
   * ends.
   */
  readonly drain: AbortSignal;
}

/** The two directions of a session, as an adapter provides them. Messages are encoded. */
export interface SessionChannel extends ResponseWriter {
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
  /** Settles when the newest response was written. */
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
    // A forwarding node relays responses unchanged, so an older one would announce a limit to its client that it cannot
    // handle.
    this.#owesAppendsMax = !context.isForwarded;
  }

  run(): Promise<void> {
    const { signal } = this.#context;
    // Each append that looks up a sealed batch listens to the signal, and Node warns of a leak above ten listeners.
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
    let requests: readonly SessionAppendRequest[];
    try {
      requests = requestsOf(message, this.#appendsMax);
    } catch (error) {
      // Without a request id, the error cannot be sent as a response.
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

  /** Starts all appends of the message at once. */
  #answer(message: Buffer, requests: readonly SessionAppendRequest[]): Promise<Buffer> {
    const [first] = requests;
    if (first?.message === message) return this.#append(first);
    return Promise.all(requests.map((request) => this.#append(request))).then(encodeAppendSessionAnswers);
  }

  #append(request: SessionAppendRequest): Promise<Buffer> {
    const previous = this.#proposed;
    let done = (): void => {};
    const own = new Promise<void>((resolve) => (done = resolve));
    // The chain waits for both, because an append may be refused before its predecessors are proposed, and the next
    // append must not overtake them.
    this.#proposed = previous.then(() => own);
    return this.#appends.answer(request, this.#context.signal, { previous, done });
  }

  /**
   * Resolves when the message has left for the network. If the call ends first, the promise never resolves, but nothing
   * waits for it then.
   */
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
 * Splits a message into its requests. A message without `appends` is a single request.
 *
 * @throws LogboomError INVALID_ARGUMENT
 */
function requestsOf(message: Buffer, appendsMax: number): readonly SessionAppendRequest[] {
  const { requestId, append, appends } = decodeAppendSessionRequest(message, appendsMax);
  if (appends.length === 0) return [{ message, requestId, append: append ?? noBytes }];
  return appends.map((bytes) => {
    const one = decodeSessionAppend(bytes);
    return { message: bytes as Buffer, requestId: one.requestId, append: one.append ?? noBytes };
  });
}

export const sessionRequirement: Requirement = { on: 'each-message', anyOf: ['append'] };

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/**
 * Passes on only those appends of a session for whose stream the caller has the append permission. Any other gets an
 * error response, which does not end the session. A name is decoded only when it differs from that of the previous
 * message.
 */
export function authorizedAppends(
  caller: Caller,
  appends: SessionAppends,
  publicError: (error: unknown) => LogboomError,
): SessionAppends {
  return caller.isUnlimited ? appends : new AuthorizedAppends(caller, appends, publicError);
}

class AuthorizedAppends implements SessionAppends {
  readonly #caller: Caller;
  readonly #appends: SessionAppends;
  readonly #publicError: (error: unknown) => LogboomError;
  #lastName: Uint8Array | undefined;
  #lastStream = '';

  constructor(caller: Caller, appends: SessionAppends, publicError: (error: unknown) => LogboomError) {
    this.#caller = caller;
    this.#appends = appends;
    this.#publicError = publicError;
  }

  answer(request: SessionAppendRequest, signal: AbortSignal, queuePosition: AppendQueuePosition): Promise<Buffer> {
    try {
      this.#caller.require(sessionRequirement, this.#streamOf(request.append));
    } catch (error) {
      queuePosition.done();
      return Promise.resolve(encodeAppendSessionError(request.requestId, this.#publicError(error)));
    }
    return this.#appends.answer(request, signal, queuePosition);
  }

  close(): void {
    this.#appends.close();
  }

  /** Reads the name as the code that carries out the append will: the last occurrence of field 1 counts. */
  #streamOf(append: Uint8Array): string {
    try {
      const name = nameBytesOf(append);
      if (this.#lastName !== undefined && Buffer.compare(name, this.#lastName) === 0) return this.#lastStream;
      this.#lastStream = utf8.decode(name);
      // The name is copied, which a Buffer's `slice` would not do, so that the session does not keep the whole message
      // in memory.
      this.#lastName = Uint8Array.from(name);
      return this.#lastStream;
    } catch (error) {
      // The decoder throws a TypeError for invalid UTF-8.
      if (!(error instanceof ProtobufError) && !(error instanceof TypeError)) throw error;
      throw new LogboomError('INVALID_ARGUMENT', 'the AppendRequest is malformed or names no stream', {
        cause: error,
      });
    }
  }
}

/** @throws ProtobufError */
function nameBytesOf(append: Uint8Array): Uint8Array {
  let name: Uint8Array = new Uint8Array(0);
  const reader = new ProtobufReader(append);
  while (reader.next()) {
    if (reader.field === 1) name = reader.bytes();
    else reader.skip();
  }
  return name;
}
