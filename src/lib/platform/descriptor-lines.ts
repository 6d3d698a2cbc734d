/** Writes log lines synchronously to a file descriptor. */
import { writeSync } from 'node:fs';

/** A full non-blocking pipe is retried at this interval. */
const busyWaitMs = 10;
const busyWaitsMax = 100;

/** A line that cannot be written is dropped: a full disk under the log, or a reader that is gone, must not end the node. */
export class DescriptorLines {
  readonly #fd: number;
  readonly #onDropped: (lines: number) => void;
  #dropped = 0;
  /** The last line was written in part. */
  #isTorn = false;

  /** @param onDropped gets the number of dropped lines once writes succeed again */
  constructor(fd: number, onDropped: (lines: number) => void) {
    this.#fd = fd;
    this.#onDropped = onDropped;
  }

  write(line: string): void {
    const bytes = Buffer.from(this.#isTorn ? `\n${line}` : line);
    const writtenBytes = this.#writeBytes(bytes);
    if (writtenBytes < bytes.length) {
      this.#isTorn ||= writtenBytes > 0;
      this.#dropped += 1;
      return;
    }
    this.#isTorn = false;
    if (this.#dropped === 0) return;
    const lines = this.#dropped;
    this.#dropped = 0;
    this.#onDropped(lines);
  }

  /** Returns the number of bytes written. */
  #writeBytes(bytes: Buffer): number {
    let written = 0;
    let waits = 0;
    while (written < bytes.length) {
      try {
        written += writeSync(this.#fd, bytes, written);
      } catch (error) {
        // Once a line was dropped, later lines do not wait for the stalled reader.
        const mayWait = this.#dropped === 0 && waits < busyWaitsMax;
        if (!mayWait || (error as NodeJS.ErrnoException).code !== 'EAGAIN') break;
        waits += 1;
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, busyWaitMs);
      }
    }
    return written;
  }
}
