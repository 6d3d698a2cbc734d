/** Lines that wait for a destination. A full queue drops new lines, so that whoever logs never waits. */
import { queueBytesMax } from './limits.js';

export interface Gap {
  readonly lines: number;
  /** Times of the first and the last line that was dropped. */
  readonly from: string;
  readonly until: string;
}

export interface DropListener {
  onDrop(isFirst: boolean): void;
  /** The queue takes lines again, and the next one stands where the gap is. */
  onGap(gap: Gap): void;
}

export class LineQueue {
  readonly #listener: DropListener;
  /** Strings: a small Buffer would keep its whole pool in memory. */
  readonly #lines: string[] = [];
  #bytes = 0;
  #gap: { lines: number; fromMs: number; untilMs: number } | undefined;

  constructor(listener: DropListener) {
    this.#listener = listener;
  }

  get length(): number {
    return this.#lines.length;
  }

  push(line: string): void {
    const bytes = Buffer.byteLength(line);
    if (this.#gap === undefined && this.#bytes + bytes <= queueBytesMax) {
      this.#lines.push(line);
      this.#bytes += bytes;
      return;
    }
    const nowMs = Date.now();
    this.#gap ??= { lines: 0, fromMs: nowMs, untilMs: nowMs };
    this.#gap.lines += 1;
    this.#gap.untilMs = nowMs;
    this.#listener.onDrop(this.#gap.lines === 1);
  }

  /** Lines from position `first` on, until they have `characters` together. They stay in the queue. */
  peek(first: number, characters: number): string[] {
    let end = first;
    for (let left = characters; left > 0 && end < this.#lines.length; end += 1) left -= this.#lines[end]?.length ?? 0;
    return this.#lines.slice(first, end);
  }

  /** The destination has the oldest `count` lines. */
  remove(count: number): void {
    for (const line of this.#lines.splice(0, count)) this.#bytes -= Buffer.byteLength(line);
    // Not before half is free: a slow destination would otherwise get a gap after every few lines.
    if (this.#gap === undefined || this.#bytes > queueBytesMax / 2) return;
    const { lines, fromMs, untilMs } = this.#gap;
    this.#gap = undefined;
    this.#listener.onGap({ lines, from: new Date(fromMs).toISOString(), until: new Date(untilMs).toISOString() });
  }
}
