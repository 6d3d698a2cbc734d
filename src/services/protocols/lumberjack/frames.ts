/**
 * The frames of Lumberjack v2. Each begins with the character `2` and a letter; numbers are big-endian, of 32 bits.
 *
 *     2 W count                  a window: `count` events follow, and are acknowledged together
 *     2 J sequence length JSON   an event
 *     2 C length zlib            compressed event frames
 *     2 A sequence               from the server: events up to this one are stored
 */
import { inflateSync } from 'node:zlib';
import { LogboomError } from '../../../lib/base/errors.js';
import type { Task } from '../../../lib/platform/worker-pool.js';

export const frameTypes = { window: 0x3257, event: 0x324a, compressed: 0x3243, ack: 0x3241 } as const;
/** The size of the type and the first number, which every frame has. */
export const lumberjackHeaderBytes = 6;
export const eventHeaderBytes = 10;

export function ackFrame(sequence: number): Buffer {
  const frame = Buffer.alloc(lumberjackHeaderBytes);
  frame.writeUInt16BE(frameTypes.ack);
  frame.writeUInt32BE(sequence, 2);
  return frame;
}

export function unexpectedFrame(bytes: Buffer, at: number, expected: string): LogboomError {
  const found = bytes.toString('hex', at, at + 2);
  return new LogboomError(
    'INVALID_ARGUMENT',
    `expected ${expected}, found the bytes ${found}: the sender must speak Lumberjack v2`,
  );
}

export function windowTooLarge(bytesMax: number): LogboomError {
  const message = `a window exceeds ${bytesMax} bytes (ingest.bodyBytes): lower the sender's bulk_max_size, or raise the limit`;
  return new LogboomError('REQUEST_TOO_LARGE', message, { facts: { limit: 'ingest.bodyBytes', max: bytesMax } });
}

/** The JSON of the event is `[start, end)` of `bytes`. */
type OnEvent = (bytes: Buffer, start: number, end: number, sequence: number) => void;

/**
 * Walks whole event frames and compressed frames. It inflates, so the main thread may call it only with a small limit.
 *
 * @returns the size of the event frames after inflating
 * @throws LogboomError when a frame is damaged, or that size exceeds `bytesMax`
 */
export function forEachEvent(frames: Buffer, bytesMax: number, onEvent: OnEvent): number {
  let totalBytes = 0;
  const walk = (bytes: Buffer, isInflated: boolean): void => {
    for (let at = 0, end; at < bytes.length; at = end) {
      const type = at + 2 <= bytes.length ? bytes.readUInt16BE(at) : 0;
      const isEvent = type === frameTypes.event;
      if (!isEvent && (isInflated || type !== frameTypes.compressed)) throw unexpectedFrame(bytes, at, 'an event');
      const start = at + (isEvent ? eventHeaderBytes : lumberjackHeaderBytes);
      end = start > bytes.length ? start : start + bytes.readUInt32BE(start - 4);
      if (end > bytes.length) throw new LogboomError('INVALID_ARGUMENT', 'a frame is shorter than its length says');
      if (!isEvent) {
        walk(inflate(bytes.subarray(start, end), bytesMax), true);
        continue;
      }
      totalBytes += end - at;
      if (totalBytes > bytesMax) throw windowTooLarge(bytesMax);
      onEvent(bytes, start, end, bytes.readUInt32BE(at + 2));
    }
  };
  walk(frames, false);
  return totalBytes;
}

function inflate(compressed: Buffer, bytesMax: number): Buffer {
  try {
    return inflateSync(compressed, { maxOutputLength: bytesMax });
  } catch (error) {
    if (error instanceof RangeError) throw windowTooLarge(bytesMax);
    throw new LogboomError('INVALID_ARGUMENT', 'a compressed frame is not valid zlib data', { cause: error });
  }
}

export interface CountJob {
  readonly frame: Uint8Array;
  readonly bytesMax: number;
}

export interface EventCount {
  readonly events: number;
  readonly lastSequence: number;
  readonly inflatedBytes: number;
}

/**
 * A compressed frame does not say how many events it holds, and only their number tells that a window is whole. The frame is
 * inflated again to be decoded, so that a window waits in its compressed size and the main thread never holds the inflated one.
 */
export const countEvents = {
  name: 'lumberjack-count',
  run({ frame, bytesMax }): EventCount {
    let events = 0;
    let lastSequence = 0;
    const bytes = Buffer.from(frame.buffer, frame.byteOffset, frame.length);
    const inflatedBytes = forEachEvent(bytes, bytesMax, (_bytes, _start, _end, sequence) => {
      events += 1;
      lastSequence = sequence;
    });
    return { events, lastSequence, inflatedBytes };
  },
} satisfies Task<CountJob, EventCount>;
