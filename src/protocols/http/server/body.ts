/** Reads the body of a request within the node's budget of memory. */
import type { IncomingMessage } from 'node:http';
import { LogboomError } from '../../../base/errors.js';
import { formatBytes } from '../../../base/format.js';
import type { Clock, Timer } from '../../../base/ports/clock.js';

/** A sender that brings less than this in a period of `timeoutMs` holds memory that others need. */
const progressBytesMin = 16 * 1024;
const firstChunkedBytes = 64 * 1024;

export interface BodyReading {
  readonly bytesMax: number;
  /** The setting behind `bytesMax`, if there is one. */
  readonly setting: string | undefined;
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Takes so many more bytes of the budget. */
  readonly reserve: (bytes: number) => Promise<void>;
  /** Called when the body is wanted and has room. */
  readonly onReady: () => void;
}

/**
 * The result begins an ArrayBuffer of its own, so it can be moved to a worker thread.
 *
 * @throws LogboomError MESSAGE_TOO_LARGE, DEADLINE_EXCEEDED, what `reserve` throws, the reason of `signal`
 */
export async function readBody(request: IncomingMessage, reading: BodyReading): Promise<Buffer> {
  const { bytesMax, reserve } = reading;
  const declared = request.headers['content-length'];
  if (Number(declared) > bytesMax) throw tooLarge(reading);
  const isChunked = request.headers['transfer-encoding'] !== undefined;
  const capacity = isChunked ? Math.min(firstChunkedBytes, bytesMax) : Number(declared ?? 0);
  await reserve(capacity);
  reading.onReady();
  let body = Buffer.allocUnsafeSlow(capacity);
  let length = 0;
  const chunks = new Chunks(request, reading);
  try {
    for (let chunk = await chunks.next(); chunk !== undefined; chunk = await chunks.next()) {
      const needed = length + chunk.length;
      if (needed > bytesMax) throw tooLarge(reading);
      if (needed > body.length) {
        const grown = Math.min(Math.max(needed, 2 * body.length), bytesMax);
        chunks.excuse();
        await reserve(grown - body.length);
        const larger = Buffer.allocUnsafeSlow(grown);
        body.copy(larger, 0, 0, length);
        body = larger;
      }
      length += chunk.copy(body, length);
    }
  } finally {
    chunks.close();
  }
  return body.subarray(0, length);
}

/** Unlike the stream's own iterator, it leaves the connection open when reading stops early, for the refusal to be sent. */
class Chunks {
  readonly #request: IncomingMessage;
  readonly #reading: BodyReading;
  #timer: Timer | undefined;
  #bytesInPeriod = 0;
  #isTooSlow = false;
  #waiting: (() => void) | undefined;
  readonly #wake = (): void => this.#waiting?.();

  constructor(request: IncomingMessage, reading: BodyReading) {
    this.#request = request;
    this.#reading = reading;
    request.on('readable', this.#wake).on('end', this.#wake);
    reading.signal.addEventListener('abort', this.#wake);
  }

  /** Undefined at the end of the body. */
  async next(): Promise<Buffer | undefined> {
    for (;;) {
      this.#reading.signal.throwIfAborted();
      const chunk = this.#request.read() as Buffer | null;
      if (chunk !== null) {
        this.#bytesInPeriod += chunk.length;
        return chunk;
      }
      if (this.#request.complete) return undefined;
      if (this.#isTooSlow) throw tooSlow(this.#reading);
      this.#timer ??= this.#startPeriod();
      await new Promise<void>((resolve) => (this.#waiting = resolve));
    }
  }

  /** The time until the next read is the node's, not the sender's. */
  excuse(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  close(): void {
    this.#timer?.cancel();
    this.#request.off('readable', this.#wake).off('end', this.#wake);
    this.#reading.signal.removeEventListener('abort', this.#wake);
  }

  #startPeriod(): Timer {
    this.#bytesInPeriod = 0;
    return this.#reading.clock.setTimer(this.#reading.timeoutMs, () => {
      this.#timer = undefined;
      this.#isTooSlow = this.#bytesInPeriod < progressBytesMin;
      this.#wake();
    });
  }
}

function tooLarge({ bytesMax, setting }: BodyReading): LogboomError {
  const limit = `${formatBytes(bytesMax)}${setting === undefined ? '' : ` (${setting})`}`;
  return new LogboomError('MESSAGE_TOO_LARGE', `the body exceeds the limit of ${limit}: send less in one request`, {
    facts: { limit: bytesMax, ...(setting === undefined ? {} : { setting }) },
  });
}

function tooSlow({ timeoutMs }: BodyReading): LogboomError {
  const setting = 'ingest.senderTimeoutMs';
  return new LogboomError(
    'DEADLINE_EXCEEDED',
    `less than ${formatBytes(progressBytesMin)} of the body came in ${timeoutMs} ms (${setting}); nothing was stored`,
    { facts: { limit: timeoutMs, setting } },
  );
}
