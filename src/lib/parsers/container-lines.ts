/** Parses the log formats in which container runtimes store a container's output. */
import { hasAt } from './common/fields.js';
import { copyBytes, JsonError, JsonScanner } from './common/json-scanner.js';
import { TimeParser } from './time/time.js';

const [stdout, stderr, logKey, streamKey, timeKey] = ['stdout', 'stderr', 'log', 'stream', 'time'].map((text) =>
  Buffer.from(text),
) as [Buffer, Buffer, Buffer, Buffer, Buffer];
const space = 0x20;
/** Docker's own lines have two levels. */
const nestingMax = 16;

/** The result stays in this object until the next line. */
export class ContainerLineParser {
  /** The container's output, without the line feed: `[start, end)` of `buffer`. */
  buffer: Buffer = Buffer.alloc(0);
  start = 0;
  end = 0;
  isStderr = false;
  /** Whether the line continues in the next fragment of the same output. */
  isPartial = false;
  timeNanos = 0n;
  readonly #time = new TimeParser();
  readonly #scanner = new JsonScanner(nestingMax);
  #copy: Buffer = Buffer.alloc(0);

  /**
   * Reads `2026-01-31T12:00:00.000000000Z stdout F text`, with `P` for a partial line. More tags may follow after
   * colons.
   */
  readCri(bytes: Buffer, start: number, end: number): boolean {
    const timeEnd = wordEnd(bytes, start, end);
    const tag = timeEnd + stdout.length + 2;
    if (tag >= end || bytes[tag - 1] !== space || !this.#readStream(bytes, timeEnd + 1, tag - 1)) return false;
    const tagEnd = wordEnd(bytes, tag, end);
    this.isPartial = bytes[tag] === 0x50;
    if ((!this.isPartial && bytes[tag] !== 0x46) || (tagEnd > tag + 1 && bytes[tag + 1] !== 0x3a)) return false;
    this.buffer = bytes;
    this.start = Math.min(tagEnd + 1, end);
    this.end = end;
    return this.#readTime(bytes, start, timeEnd);
  }

  /** Reads `{"log":"text\n","stream":"stdout","time":"2026-01-31T12:00:00.000000000Z"}`; a partial line lacks the `\n`. */
  readDocker(bytes: Buffer, start: number, end: number): boolean {
    const scanner = this.#scanner;
    let hasLog = false;
    let hasStream = false;
    let hasTime = false;
    scanner.reset(bytes, start, end);
    try {
      for (scanner.enterObject(); scanner.nextKey();) {
        const key = this.#isKey(logKey) ? logKey : this.#isKey(streamKey) ? streamKey : this.#isKey(timeKey) && timeKey;
        if (scanner.readValue() !== 'string') continue;
        if (key === streamKey) hasStream = this.#readStream(scanner.bytes, scanner.start, scanner.end);
        else if (key === timeKey) hasTime = this.#readTime(scanner.bytes, scanner.start, scanner.end);
        else if (key === logKey) hasLog = this.#readLog();
      }
      scanner.finish();
    } catch (error) {
      if (error instanceof JsonError) return false;
      throw error;
    }
    return hasLog && hasStream && hasTime;
  }

  #isKey(key: Buffer): boolean {
    const { bytes, start, end } = this.#scanner;
    return end - start === key.length && hasAt(bytes, start, end, key);
  }

  /** Copies the text, because the scanner unescapes every string into one buffer. */
  #readLog(): true {
    const { bytes, start, end } = this.#scanner;
    if (this.#copy.length < end - start) this.#copy = Buffer.allocUnsafeSlow(2 * (end - start));
    this.isPartial = end === start || bytes[end - 1] !== 0x0a;
    this.buffer = this.#copy;
    this.start = 0;
    this.end = copyBytes(bytes, start, this.isPartial ? end : end - 1, this.#copy, 0);
    return true;
  }

  #readStream(bytes: Buffer, start: number, end: number): boolean {
    this.isStderr = hasAt(bytes, start, end, stderr);
    return end - start === stdout.length && (this.isStderr || hasAt(bytes, start, end, stdout));
  }

  #readTime(bytes: Buffer, start: number, end: number): boolean {
    // The parser would also take a plain number.
    if (bytes[start + 4] !== 0x2d || !this.#time.parse(bytes, start, end)) return false;
    this.timeNanos = this.#time.nanos;
    return true;
  }
}

function wordEnd(bytes: Buffer, start: number, end: number): number {
  let at = start;
  while (at < end && bytes[at] !== space) at += 1;
  return at;
}
