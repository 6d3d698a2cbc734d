/** Queues log lines for a destination. A full queue drops new lines, so that logging never blocks. */
import { queueBytesMax } from './limits.js';

export interface DroppedLines {
  readonly lines: number;
  /** Times of the first and the last line that was dropped. */
  readonly from: string;
  readonly until: string;
}

export interface DropListener {
  onDrop(isFirst: boolean): void;
  /** Reports that the queue accepts lines again. The next line takes the position of the gap. */
  onGap(gap: DroppedLines): void;
}

export class LineQueue {
  readonly #listener: DropListener;
  /** The lines are kept as strings, because a small Buffer would keep its whole pool in memory. */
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

  /** Returns lines from position `first` on, until they have `characters` together. They stay in the queue. */
  peek(first: number, characters: number): string[] {
    let end = first;
    for (let left = characters; left > 0 && end < this.#lines.length; end += 1) left -= this.#lines[end]?.length ?? 0;
    return this.#lines.slice(first, end);
  }

  /** Removes the oldest `count` lines, once the destination has stored them. */
  remove(count: number): void {
    for (const line of this.#lines.splice(0, count)) this.#bytes -= Buffer.byteLength(line);
    // A gap ends only when half of the queue is free. A slow destination would otherwise get a gap after every few
    // lines.
    if (this.#gap === undefined || this.#bytes > queueBytesMax / 2) return;
    const { lines, fromMs, untilMs } = this.#gap;
    this.#gap = undefined;
    this.#listener.onGap({ lines, from: new Date(fromMs).toISOString(), until: new Date(untilMs).toISOString() });
  }
}
