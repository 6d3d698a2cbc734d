/** Reads the bodies of requests within the node's budget of memory. */
import type { IncomingMessage } from 'node:http';
import type { Readable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { withAnySignal } from '../../../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../../../lib/base/errors.js';
import type { Clock, Timer } from '../../../../lib/base/ports/clock.js';
import { Semaphore } from '../../../../lib/async/semaphore.js';
import { bodyTooLarge } from '../../../ingest/errors.js';
import { freeBytes } from '../../../../lib/platform/free-bytes.js';
import { StallWatch } from '../../common/stall-watch.js';

export interface BodyReaderParts {
  readonly clock: Clock;
  readonly bodyBytesMax: number;
  readonly receiveTimeoutMs: number;
  /** Reserves bytes of the node's budget, and returns the function that releases them. */
  readonly reserve: (bytes: number, signal: AbortSignal) => Promise<() => void>;
  /** Works like `reserve`, but returns undefined if the bytes are not free now. */
  readonly tryReserve: (bytes: number) => (() => void) | undefined;
  /** Whether any request is waiting for the budget. */
  readonly isMemoryAwaited: () => boolean;
}

/** A request of HTTP/1, or a bare stream, whose length is not announced. */
type BodyStream = Readable & Partial<Pick<IncomingMessage, 'headers' | 'complete'>>;

export interface BodyRequest {
  readonly request: BodyStream;
  /** A limit below that of the listener. */
  readonly bytesMax: number | undefined;
  readonly signal: AbortSignal;
  /** The reader adds the functions that release the body's memory to this list. */
  readonly releases: (() => void)[];
  /** The reader calls this when it is ready to receive the body. */
  readonly onReady: () => void;
}

/** The point at which a body stops being buffered, so that it can be stored as it arrives. */
export interface BufferingLimit {
  /** The time that the body waits for memory does not count. */
  readonly waitMs: number;
  /** A body that exceeds the size limit is streamed too, instead of being refused. */
  readonly mayExceedLimit: boolean;
}

/** Either a whole body, or the chunks received so far of an unfinished one. */
export type BodyStart = Buffer | Buffer[];

interface BodySize {
  readonly bytesMax: number;
  /** The announced length, or else the limit. */
  readonly expected: number;
  readonly isChunked: boolean;
}

/** This much of a body is read before any memory is reserved. A connection buffers about as much anyway. */
export const unreservedBytes: number = 64 * 1024;

/**
 * Memory is reserved as a body arrives, not as it is announced, so that a sender that stalls keeps little from the others.
 * Half-read bodies could then fill the budget and wait for each other. So one of them at a time may go on without a reservation,
 * and the bodies in memory exceed the budget by one at most.
 */
export class BodyReader {
  readonly #parts: BodyReaderParts;
  readonly #overdraft = new Semaphore(1);
  #turnEnded: Promise<void> | undefined;

  constructor(parts: BodyReaderParts) {
    this.#parts = parts;
  }

  /** @throws LogboomError REQUEST_TOO_LARGE, DEADLINE_EXCEEDED, the errors of `reserve`, the reason of the signal */
  read(asked: BodyRequest): Promise<Buffer>;
  read(asked: BodyRequest, buffering: BufferingLimit): Promise<BodyStart>;
  async read(asked: BodyRequest, buffering?: BufferingLimit): Promise<BodyStart> {
    const { request, signal } = asked;
    const bytesMax = Math.min(asked.bytesMax ?? Infinity, this.#parts.bodyBytesMax);
    const { headers } = request;
    const isChunked = headers === undefined || headers['transfer-encoding'] !== undefined;
    const expected = isChunked ? bytesMax : Number(headers['content-length'] ?? 0);
    if (expected > bytesMax) throw tooLarge(asked, bytesMax);
    asked.onReady();
    // A small body mostly comes with its headers, and then needs no listeners, no timer and no copy.
    if (!isChunked && expected > 0 && expected <= unreservedBytes) {
      await (this.#turnEnded ??= new Promise((resolve) => setImmediate(() => resolve((this.#turnEnded = undefined)))));
      signal.throwIfAborted();
      if (request.complete && request.readableLength === expected) {
        const body = request.read(expected) as Buffer;
        asked.releases.push(this.#parts.tryReserve(expected) ?? (await this.#parts.reserve(expected, signal)));
        return body;
      }
    }
    return this.#collect(asked, { bytesMax, expected, isChunked }, buffering);
  }

  async #collect(asked: BodyRequest, size: BodySize, buffering: BufferingLimit | undefined): Promise<BodyStart> {
    const { request, signal, releases } = asked;
    const { bytesMax, expected, isChunked } = size;
    let body = Buffer.allocUnsafe(Math.min(expected, unreservedBytes));
    let length = 0;
    let reserved = 0;
    const chunks = new Chunks(request, signal, this.#parts, buffering?.waitMs);
    try {
      for (let chunk = await chunks.next(); chunk !== undefined; chunk = await chunks.next()) {
        const needed = length + chunk.length;
        if (needed > bytesMax && buffering?.mayExceedLimit) return [body.subarray(0, length), chunk];
        if (needed > bytesMax) throw tooLarge(asked, bytesMax);
        if (needed > Math.max(unreservedBytes, reserved)) {
          chunks.pauseClock();
          const wanted = Math.min(expected, 2 * needed);
          reserved = (await this.#reserveMore(wanted - reserved, reserved > 0, asked)) ? wanted : Infinity;
          chunks.watchForStall();
        }
        if (needed > body.length) {
          // Pages that nothing was written to take no memory.
          const larger = Buffer.allocUnsafe(isChunked ? Math.min(expected, 4 * needed) : expected);
          body.copy(larger, 0, 0, length);
          freeBytes(body);
          body = larger;
        }
        length += chunk.copy(body, length);
      }
    } catch (error) {
      if (buffering === undefined || !isLogboomError(error) || error.reason !== 'DEADLINE_EXCEEDED') throw error;
      return [body.subarray(0, length)];
    } finally {
      chunks.close();
    }
    if (reserved === 0) releases.push(await this.#parts.reserve(length, signal));
    return body.subarray(0, length);
  }

  /** Returns false if the request got the overdraft instead of a reservation. */
  async #reserveMore(bytes: number, mayOverdraw: boolean, { signal, releases }: BodyRequest): Promise<boolean> {
    const free = this.#parts.tryReserve(bytes);
    if (free !== undefined) {
      releases.push(free);
      return true;
    }
    const settled = new AbortController();
    return withAnySignal([signal, settled.signal], async (either) => {
      const keep = (isReserved: boolean) => (release: () => void) => {
        if (settled.signal.aborted) release();
        else releases.push(release);
        settled.abort();
        return isReserved;
      };
      const ways = [this.#parts.reserve(bytes, either).then(keep(true))];
      // The overdraft is requested after a turn of the event loop, so that memory that is free now is preferred.
      if (mayOverdraw)
        ways.push(
          nextTurn()
            .then(() => this.#overdraft.acquire(1, either))
            .then(keep(false)),
        );
      try {
        return await Promise.race(ways);
      } finally {
        settled.abort();
      }
    });
  }
}

/**
 * Yields the rest of a body, with no limit on its time or size. The socket is read only as fast as the chunks are
 * taken.
 *
 * @throws the reason of the signal, after yielding the bytes received until then
 */
export async function* restOfBody(request: IncomingMessage, signal: AbortSignal): AsyncGenerator<Buffer> {
  let waiting: (() => void) | undefined;
  const wake = (): void => waiting?.();
  const close = (): void => {
    request.off('readable', wake).off('end', wake);
    signal.removeEventListener('abort', close);
    wake();
  };
  if (!signal.aborted) request.on('readable', wake).on('end', wake);
  signal.addEventListener('abort', close);
  try {
    for (;;) {
      const isLastRead = signal.aborted;
      const chunk = request.read() as Buffer | null;
      if (chunk !== null) yield chunk;
      if (request.complete && request.readableLength === 0) return;
      if (isLastRead) signal.throwIfAborted();
      if (chunk === null) await new Promise<void>((resolve) => (waiting = resolve));
    }
  } finally {
    close();
  }
}

/**
 * Iterates over a body. Unlike the stream's own iterator, it leaves the connection open when reading stops early, so
 * that a refusal can be sent.
 */
class Chunks {
  readonly #request: BodyStream;
  readonly #signal: AbortSignal;
  readonly #parts: BodyReaderParts;
  readonly #stallWatch: StallWatch;
  #timer: Timer | undefined;
  #leftMs: number;
  #sinceMs = 0;
  #failure: LogboomError | undefined;
  #waiting: (() => void) | undefined;
  readonly #wake = (): void => this.#waiting?.();

  constructor(request: BodyStream, signal: AbortSignal, parts: BodyReaderParts, waitMs = Infinity) {
    this.#request = request;
    this.#signal = signal;
    this.#parts = parts;
    this.#leftMs = Math.min(waitMs, parts.receiveTimeoutMs);
    this.#stallWatch = new StallWatch(parts, (error) => this.#fail(error));
    request.on('readable', this.#wake).on('end', this.#wake);
    signal.addEventListener('abort', this.#wake);
  }

  /** Returns undefined at the end of the body. */
  async next(): Promise<Buffer | undefined> {
    for (;;) {
      this.#signal.throwIfAborted();
      const chunk = this.#request.read() as Buffer | null;
      if (chunk !== null) {
        this.#stallWatch.count(chunk.length);
        return chunk;
      }
      if (this.#request.complete ?? this.#request.readableEnded) return undefined;
      if (this.#failure !== undefined) throw this.#failure;
      this.#timer ??= this.#runClock();
      await new Promise<void>((resolve) => (this.#waiting = resolve));
    }
  }

  /** Pauses the receive timeout until the next read, because the node causes this delay and not the sender. */
  pauseClock(): void {
    this.#stallWatch.stop();
    if (this.#timer === undefined) return;
    this.#timer.cancel();
    this.#timer = undefined;
    this.#leftMs -= this.#parts.clock.monotonicMs() - this.#sinceMs;
  }

  watchForStall(): void {
    this.#stallWatch.start();
  }

  close(): void {
    this.#stallWatch.stop();
    this.#timer?.cancel();
    this.#request.off('readable', this.#wake).off('end', this.#wake);
    this.#signal.removeEventListener('abort', this.#wake);
  }

  #runClock(): Timer {
    const { clock } = this.#parts;
    this.#sinceMs = clock.monotonicMs();
    return clock.setTimer(Math.max(0, this.#leftMs), () => this.#fail(tooSlow(this.#parts.receiveTimeoutMs)));
  }

  #fail(error: LogboomError): void {
    this.#failure ??= error;
    this.#wake();
  }
}

function tooLarge({ bytesMax: ofRoute }: BodyRequest, max: number): LogboomError {
  if (max !== ofRoute) return bodyTooLarge(max);
  return new LogboomError('REQUEST_TOO_LARGE', `the body has more than the ${max} bytes that this route takes`, {
    facts: { max },
  });
}

function tooSlow(max: number): LogboomError {
  const message = `the body did not arrive within the ${max} ms of ingest.receiveTimeoutMs; nothing was stored`;
  return new LogboomError('DEADLINE_EXCEEDED', message, { facts: { limit: 'ingest.receiveTimeoutMs', max } });
}
