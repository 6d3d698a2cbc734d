/** Cuts the bytes of a connection into whole windows. It reads the headers of frames, and no event. */
import { LogboomError } from '../../../lib/base/errors.js';
import { eventHeaderBytes, frameTypes, lumberjackHeaderBytes, unexpectedFrame, windowTooLarge } from './frames.js';
import type { EventCount } from './frames.js';

export interface EventWindow {
  /** Event frames and compressed frames, as they arrived. */
  readonly frames: Buffer;
  /**
   * The sequence that acknowledges the window, or 0 if the window is empty. Beats count from 1 in each window, and
   * other clients count across windows.
   */
  readonly lastSequence: number;
}

export interface WindowReaderParts {
  /** Returns the next bytes, or undefined at the end of the stream. */
  readonly read: (isInWindow: boolean) => Promise<Buffer | undefined>;
  /** The reader calls this before it grows the window by `bytes`. */
  readonly reserve: (bytes: number) => Promise<void>;
  readonly count: (compressedFrame: Buffer) => Promise<EventCount>;
  /** The maximum size of a window, both before and after inflating. */
  readonly bytesMax: number;
}

const nothing: Buffer = Buffer.alloc(0);
/** A window begins with this much, without a reservation. */
const firstBytes = 1024;

export class WindowReader {
  readonly #parts: WindowReaderParts;
  #unread = nothing;
  #window = nothing;
  #length = 0;

  constructor(parts: WindowReaderParts) {
    this.#parts = parts;
  }

  /**
   * Returns undefined if the stream ends between windows.
   *
   * @throws LogboomError if the window is malformed or too large
   */
  async next(): Promise<EventWindow | undefined> {
    const { read, count, bytesMax } = this.#parts;
    if (this.#unread.length === 0) this.#unread = (await read(false)) ?? nothing;
    if (this.#unread.length === 0) return undefined;
    this.#window = Buffer.allocUnsafeSlow(firstBytes);
    this.#length = 0;
    await this.#take(lumberjackHeaderBytes);
    if (this.#window.readUInt16BE(0) !== frameTypes.window) throw unexpectedFrame(this.#window, 0, 'a window');
    const announced = this.#window.readUInt32BE(2);
    this.#length = 0;
    let events = 0;
    let lastSequence = 0;
    let inflatedBytes = 0;
    while (events < announced) {
      const at = this.#length;
      await this.#take(lumberjackHeaderBytes);
      const type = this.#window.readUInt16BE(at);
      if (type === frameTypes.event) await this.#take(eventHeaderBytes - lumberjackHeaderBytes);
      else if (type !== frameTypes.compressed) throw unexpectedFrame(this.#window, at, 'an event');
      await this.#take(this.#window.readUInt32BE(this.#length - 4));
      const found =
        type === frameTypes.event
          ? { events: 1, lastSequence: this.#window.readUInt32BE(at + 2), inflatedBytes: this.#length - at }
          : await count(this.#window.subarray(at, this.#length));
      if (found.events === 0) throw new LogboomError('INVALID_ARGUMENT', 'a compressed frame holds no event');
      events += found.events;
      lastSequence = found.lastSequence;
      inflatedBytes += found.inflatedBytes;
      if (inflatedBytes > bytesMax) throw windowTooLarge(bytesMax);
    }
    if (events > announced)
      throw new LogboomError('INVALID_ARGUMENT', `a window announced ${announced} events and holds ${events}`);
    const frames = this.#window.subarray(0, this.#length);
    this.#window = nothing;
    return { frames, lastSequence };
  }

  /** Adds bytes to the window. Memory is taken as they arrive, not when they are announced. */
  async #take(count: number): Promise<void> {
    const { read, reserve, bytesMax } = this.#parts;
    const end = this.#length + count;
    if (end > bytesMax) throw windowTooLarge(bytesMax);
    while (this.#length < end) {
      if (this.#unread.length === 0) this.#unread = (await read(true)) ?? nothing;
      if (this.#unread.length === 0) throw new LogboomError('INVALID_ARGUMENT', 'the connection ended within a window');
      const taken = Math.min(this.#unread.length, end - this.#length);
      if (this.#length + taken > this.#window.length) {
        const size = Math.min(bytesMax, Math.max(this.#length + taken, 2 * this.#window.length));
        await reserve(size - this.#window.length);
        const larger = Buffer.allocUnsafeSlow(size);
        this.#window.copy(larger, 0, 0, this.#length);
        this.#window = larger;
      }
      this.#length += this.#unread.copy(this.#window, this.#length, 0, taken);
      this.#unread = this.#unread.subarray(taken);
    }
  }
}
