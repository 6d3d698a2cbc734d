import { formatBytes, formatCount, formatDuration } from '../common/format.js';
import type { CommandIo } from '../common/io.js';

export interface ProgressBarState {
  /** The number of records, or undefined if they are not counted. */
  readonly records?: number;
  /** The number of bytes, or undefined if they are not counted. */
  readonly bytes?: number;
  /** The bytes that were done before the display began, which do not count toward the rate. */
  readonly bytesBefore?: number;
  /** The expected size, or undefined if it is unknown. A bar needs this or `share`. */
  readonly totalBytes: number | undefined;
  /** The completed fraction from 0 to 1, for work that bytes do not measure. */
  readonly share?: number | undefined;
}

const intervalMs = 100;
const barCellsMin = 5;
const barCellsMax = 24;

/** Redraws one progress line on standard error, if that is a terminal. */
export class ProgressBar {
  readonly #stream: CommandIo['stderr'];
  readonly #read: () => ProgressBarState;
  readonly #startedMs = performance.now();
  #timer: NodeJS.Timeout | undefined;

  constructor(stream: CommandIo['stderr'], read: () => ProgressBarState) {
    this.#stream = stream;
    this.#read = read;
  }

  start(): void {
    if (this.#stream.isTTY !== true) return;
    this.#timer = setInterval(() => this.#draw(), intervalMs);
    this.#timer.unref();
  }

  /** Removes the line. */
  stop(): void {
    if (!this.#timer) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.#stream.write('\r\u001b[K');
  }

  /** Clears the line so that `write` can print a message. The line is later redrawn below it. */
  interrupt(write: () => void): void {
    if (this.#timer) this.#stream.write('\r\u001b[K');
    write();
  }

  /** Shows the bar until `work` has ended. */
  async during<Result>(work: () => Promise<Result>, isShown = true): Promise<Result> {
    if (isShown) this.start();
    try {
      return await work();
    } finally {
      this.stop();
    }
  }

  #draw(): void {
    const elapsedMs = performance.now() - this.#startedMs;
    this.#stream.write(`\r${progressLine(this.#read(), elapsedMs, this.#stream.columns || 80)}\u001b[K`);
  }
}

/**
 * Returns a line such as `[#####-----]  42 %  1,234 records  12.3 MiB  4.5 MiB/s  12 s left`, with a shorter bar where
 * it would not fit.
 */
export function progressLine(state: ProgressBarState, elapsedMs: number, columns: number): string {
  const { records, bytes = 0, bytesBefore = 0, totalBytes } = state;
  const bytesPerSecond = elapsedMs > 0 ? ((bytes - bytesBefore) / elapsedMs) * 1000 : 0;
  const parts: string[] = [];
  if (records !== undefined) parts.push(`${formatCount(records)} records`);
  if (state.bytes !== undefined) parts.push(formatBytes(bytes), `${formatBytes(bytesPerSecond)}/s`);
  if (totalBytes !== undefined && bytesPerSecond > 0 && bytes < totalBytes)
    parts.push(`${formatDuration(Math.ceil((totalBytes - bytes) / bytesPerSecond) * 1000)} left`);
  const width = Math.max(10, columns - 1);
  const done = state.share ?? (totalBytes !== undefined && totalBytes > 0 ? bytes / totalBytes : undefined);
  if (done !== undefined) {
    const share = Math.min(1, done);
    parts.unshift(`${String(Math.floor(share * 100)).padStart(3)} %`);
    const cells = Math.min(barCellsMax, width - parts.join('  ').length - '[] '.length);
    const filled = Math.round(share * cells);
    if (cells >= barCellsMin) parts[0] = `[${'#'.repeat(filled)}${'-'.repeat(cells - filled)}] ${parts[0]}`;
  }
  while (parts.length > 1 && parts.join('  ').length > width) parts.pop();
  return parts.join('  ').slice(0, width);
}
