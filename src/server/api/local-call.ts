import { timerMsMax } from '../../lib/async/deadlines.js';
import { LogboomError } from '../../lib/base/errors.js';
import type { Clock, Timer } from '../../lib/base/ports/clock.js';
import { ProtobufError } from '../../lib/base/protobuf.js';
import type { MessageCodec } from '../../lib/proto/codec.js';
import { callerCancelled, deadlinePassed, type AdapterCall } from './common/calls.js';
import type { RequestContext } from './api.js';

/**
 * A deadline further away counts as no deadline. gRPC cannot send every deadline to the leader, and grpc-js throws
 * where nobody catches it.
 */
const deadlineMsMax = 365 * 86_400_000;

/** A call from inside the node. It ends with its context, or by `end`. */
export class LocalCall implements AdapterCall {
  readonly authorization: string | undefined;
  readonly isForwarded = false;
  readonly isLocal = true;
  readonly deadlineUnixMs: number;
  readonly ownBatch: RequestContext['ownBatch'];
  readonly onRead: RequestContext['onRead'];
  readonly isForShardReader: RequestContext['isForShardReader'];
  readonly #clock: Clock;
  readonly #source: AbortSignal | undefined;
  readonly #controller = new AbortController();
  #timer: Timer | undefined;

  constructor(clock: Clock, context: RequestContext) {
    const { authorization, signal, deadlineUnixMs = Infinity, ownBatch, onRead, isForShardReader } = context;
    // A value that no header could carry to the leader is not a valid token.
    this.authorization = authorization === undefined || /^[ -~]*$/.test(authorization) ? authorization : '';
    this.deadlineUnixMs = deadlineUnixMs - clock.wallMs() > deadlineMsMax ? Infinity : deadlineUnixMs;
    this.ownBatch = ownBatch;
    this.onRead = onRead;
    this.isForShardReader = isForShardReader;
    this.#clock = clock;
    this.#source = signal;
    signal?.addEventListener('abort', this.end, { once: true });
    if (signal?.aborted) this.end();
    else if (this.deadlineUnixMs !== Infinity) this.#checkDeadline();
  }

  /** Aborts when the call has ended, with CANCELLED or DEADLINE_EXCEEDED. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  onEnded(callback: (reason: LogboomError) => void): void {
    const { signal } = this;
    const notify = (): void => callback(signal.reason as LogboomError);
    if (signal.aborted) notify();
    else signal.addEventListener('abort', notify, { once: true });
  }

  disconnect(): void {
    this.end();
  }

  readonly end = (): void => this.#end(callerCancelled);

  #checkDeadline(): void {
    const leftMs = this.deadlineUnixMs - this.#clock.wallMs();
    if (leftMs > 0) this.#timer = this.#clock.setTimer(Math.min(leftMs, timerMsMax), () => this.#checkDeadline());
    else this.#end(deadlinePassed);
  }

  #end(reason: LogboomError): void {
    this.#timer?.cancel();
    this.#source?.removeEventListener('abort', this.end);
    this.#controller.abort(reason);
  }
}

/** @throws LogboomError INVALID_ARGUMENT; BATCH_TOO_LARGE for a request that the leader's gRPC server would not take */
export function encodeRequest(codec: MessageCodec<unknown>, request: object, bytesMax: number): Buffer {
  let bytes: Buffer;
  try {
    bytes = codec.encode(request);
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    throw new LogboomError('INVALID_ARGUMENT', `the request cannot be encoded: ${error.message}`, { cause: error });
  }
  if (bytes.length <= bytesMax) return bytes;
  throw new LogboomError(
    'BATCH_TOO_LARGE',
    `the request has ${bytes.length} bytes, more than limits.batchBytes allows`,
    {
      facts: { bytes: bytes.length },
    },
  );
}

/**
 * Yields the messages that `produce` writes, until it ends. `produce` must wait for `onTaken` before it writes again,
 * so one message is held at most.
 */
export async function* pulled<Message>(
  produce: (write: (message: Message, onTaken: () => void) => void) => Promise<unknown>,
): AsyncGenerator<Message, void, void> {
  const written: { readonly message: Message; readonly onTaken: () => void }[] = [];
  let outcome: Promise<unknown> | undefined;
  let wake = (): void => {};
  const running = produce((message, onTaken) => {
    written.push({ message, onTaken });
    wake();
  });
  const onOver = (): void => {
    outcome = running;
    wake();
  };
  running.then(onOver, onOver);
  while (outcome === undefined) {
    const next = written.shift();
    if (next === undefined) await new Promise<void>((resolve) => (wake = resolve));
    else {
      yield next.message;
      next.onTaken();
    }
  }
  await outcome;
}
