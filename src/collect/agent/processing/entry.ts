import { copyBytes } from '../../../lib/parsers/common/json-scanner.js';

const noBytes: Buffer = Buffer.alloc(0);
const heldBytesMin = 512;
/**
 * A larger buffer is released after use, so that a thousand sources do not each keep the buffer of their longest
 * record.
 */
const keptBytesMax = 16 * 1024;

/** The problem of an entry whose beginning is not known. Masks and drops cannot decide on it, so it is withheld. */
export const headless = 'the beginning of the record is not known';

/** One or more lines that will become a record. Entries are reused, so a receiver must copy any data that it keeps. */
export class TextEntry {
  buffer: Buffer = noBytes;
  start = 0;
  end = 0;
  /** The file offset after the first line. */
  offset = 0;
  /** The number of bytes cut from the end. */
  cutBytes = 0;
  /** See `SourceLine.isPartial`. */
  isPartial = false;
  /** The container runtime's timestamp of the first line. */
  timeNanos: bigint | undefined = undefined;
  /** The reason why the entry cannot be parsed. */
  problem: string | undefined = undefined;
  /** See `SourceLine.isValidText`. */
  isValidText = false;

  get text(): Buffer {
    return this.buffer.subarray(this.start, this.end);
  }

  /** Returns an entry with another text. `Object.assign` would cost more than a mask does. */
  withText(buffer: Buffer, cutBytes: number = this.cutBytes): TextEntry {
    const entry = new TextEntry();
    entry.buffer = buffer;
    entry.end = buffer.length;
    entry.offset = this.offset;
    entry.cutBytes = cutBytes;
    entry.isPartial = this.isPartial;
    entry.timeNanos = this.timeNanos;
    entry.problem = this.problem;
    return entry;
  }

  /** A carriage return comes from CRLF, or from a container's terminal. */
  dropCarriageReturn(): void {
    if (this.end > this.start && this.buffer[this.end - 1] === 0x0d && this.cutBytes === 0) this.end -= 1;
  }
}

/** An entry that waits for more, in a buffer of its own. */
export class HeldEntry extends TextEntry {
  isOpen = false;

  begin(first: TextEntry): void {
    this.isOpen = true;
    this.end = 0;
    this.offset = first.offset;
    this.cutBytes = 0;
    this.timeNanos = first.timeNanos;
    this.problem = undefined;
    this.isValidText = true;
  }

  /** Bytes beyond `bytesMax` count as cut, and so does everything after a cut. */
  append(more: TextEntry, bytesMax = Infinity): void {
    const bytes = more.end - more.start;
    const taken = this.cutBytes > 0 ? 0 : Math.max(0, Math.min(bytes, bytesMax - this.end));
    // The extra byte is for the line feed that `appendLine` adds.
    if (this.end + taken + 1 > this.buffer.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(this.end + taken + 1, 2 * this.end, heldBytesMin));
      this.buffer.copy(larger, 0, 0, this.end);
      this.buffer = larger;
    }
    this.end = copyBytes(more.buffer, more.start, more.start + taken, this.buffer, this.end);
    this.isValidText &&= more.isValidText && taken === bytes;
    this.cutBytes += bytes - taken + more.cutBytes;
    if (this.problem === undefined || more.problem === headless) this.problem = more.problem;
  }

  hold(first: TextEntry): void {
    this.begin(first);
    this.append(first);
  }

  canTakeLine(line: TextEntry, bytesMax: number): boolean {
    return this.cutBytes === 0 && this.end + 1 + line.end - line.start <= bytesMax;
  }

  appendLine(line: TextEntry): void {
    this.buffer[this.end++] = 0x0a;
    this.append(line);
  }

  close(): void {
    this.isOpen = false;
    if (this.buffer.length > keptBytesMax) this.buffer = noBytes;
  }
}
