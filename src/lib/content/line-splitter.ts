import { carriageReturnFor, indexOfUnit, seemsToEndLinesWithCr, type LineEnds } from './line-ends.js';

const noBytes = Buffer.alloc(0);
/** No text has so many NULs in a row. */
const shortestHole = Buffer.alloc(16);

/**
 * Splits chunks of bytes into lines at each LF: a CR stays where it is, bytes that are not UTF-8 stay as they are, an
 * empty line is a line, and so is what follows the last LF, once `finish` says that nothing comes any more. See
 * `LineEnds` for CR alone.
 *
 * Lines are given as ranges of a buffer, so that a fast reader makes no object per line:
 *
 *     splitter.push(chunk);
 *     while (splitter.next()) use(splitter.buffer, splitter.start, splitter.end);
 *
 * A line over `lineBytesMax` is cut to that many bytes, and `oversizeBytes` holds its length.
 */
export class LineSplitter {
  /** The line that `next` found: `[start, end)` of `buffer`, valid until the next call of `push`. */
  buffer: Buffer = noBytes;
  start = 0;
  end = 0;
  /** The line's original size if it exceeds the limit, otherwise 0. */
  oversizeBytes = 0;
  /** The size of all lines found so far, with their line feeds. */
  consumedBytes = 0;
  /** The number of NULs that were skipped before the line. */
  holeBytes = 0;
  /** Whether the line is a fragment that continues. */
  isPartial = false;
  lineEnds: LineEnds = 'lf';
  /** Whether the splitter went back to split its buffered bytes at CR. */
  hasSwitchedToCr = false;
  readonly #fragmentBytes: number;
  readonly #skipsHoles: boolean;
  /** Where the next hole of the chunk begins, or the chunk's length. */
  #holeAt = 0;
  #skippedBytes = 0;
  readonly #lineBytesMax: number;
  readonly #lineFeed: Buffer;
  readonly #carriageReturn: Buffer;
  #chunk: Buffer = noBytes;
  #position = 0;
  /** The first byte of a UTF-16 code unit whose second has not come. */
  #halfUnit: Buffer = noBytes;
  /** The beginning of a line whose end has not come, in copies of its own. */
  #parts: Buffer[] = [];
  #partBytes = 0;

  /**
   * @param lineFeed one byte, or the two of UTF-16
   * @param skipsHoles a long run of NULs ends a line too, and belongs to none
   * @param fragmentBytes a longer line comes in fragments of up to twice this size
   */
  constructor(
    lineBytesMax: number,
    lineFeed: Buffer = Buffer.from('\n'),
    skipsHoles = false,
    fragmentBytes = Infinity,
  ) {
    this.#fragmentBytes = fragmentBytes;
    this.#skipsHoles = skipsHoles;
    this.#lineBytesMax = lineBytesMax;
    this.#lineFeed = lineFeed;
    this.#carriageReturn = carriageReturnFor(lineFeed);
  }

  /** The size of the incomplete line after the last LF. */
  get incompleteBytes(): number {
    return this.#partBytes + this.#halfUnit.length;
  }

  /** Adds the next bytes. All lines of the previous chunk must have been consumed. */
  push(chunk: Buffer): void {
    this.#chunk = chunk;
    this.#position = 0;
    if (this.#lineFeed.length > 1) {
      const bytes = this.#halfUnit.length > 0 ? Buffer.concat([this.#halfUnit, chunk]) : chunk;
      this.#chunk = bytes.subarray(0, bytes.length - (bytes.length % 2));
      this.#halfUnit = Buffer.from(bytes.subarray(this.#chunk.length));
    }
    const isInHole = this.#skippedBytes > 0 && this.#partBytes === 0;
    this.#holeAt = isInHole ? 0 : this.#findHole(0);
  }

  /** Releases the chunk. All its lines must have been consumed. */
  release(): void {
    this.buffer = this.#chunk = noBytes;
    this.#position = this.#holeAt = 0;
  }

  /** Finds the next complete line, or returns false if the chunk has no more. */
  next(): boolean {
    const chunk = this.#chunk;
    if (this.#position === this.#holeAt && this.#partBytes === 0) this.#skipHole();
    const from = this.#position;
    if (from >= chunk.length) return false;
    const found = this.lineEnds === 'cr' ? this.#findCrOrLf(from) : indexOfUnit(chunk, this.#lineFeed, from);
    const hasLineFeed = found >= 0 && found < this.#holeAt;
    const lineEnd = hasLineFeed ? found : this.#holeAt;
    if (this.lineEnds === 'unknown') {
      const isTooLong = this.#partBytes + lineEnd - from > Math.min(this.#lineBytesMax, this.#fragmentBytes);
      if (isTooLong && this.#switchToCr(false)) return this.next();
      if (isTooLong || hasLineFeed) this.lineEnds = 'lf';
    }
    const end = this.#partBytes + lineEnd - from > this.#fragmentBytes ? this.#fragmentEnd(from, lineEnd) : lineEnd;
    this.isPartial = end < lineEnd;
    if (end === chunk.length) {
      this.#keep(chunk.subarray(from));
      this.#position = chunk.length;
      return false;
    }
    const lineFeedBytes = hasLineFeed && !this.isPartial ? this.#lineFeed.length : 0;
    if (this.lineEnds === 'cr' && lineFeedBytes > 0 && chunk[end + this.#lineFeed.indexOf(10)] === 10)
      this.lineEnds = 'lf';
    this.#position = end + lineFeedBytes;
    this.consumedBytes += lineFeedBytes;
    if (this.#partBytes === 0) this.#take(chunk, from, end - from);
    else {
      this.#keep(chunk.subarray(from, end));
      this.#takeParts();
    }
    return true;
  }

  /** At the end of the input, returns true if the buffered bytes are lines that end in CR, which `next` then finds. */
  settle(): boolean {
    return this.lineEnds === 'unknown' && this.#partBytes > 0 && this.#switchToCr(true);
  }

  /** At the end of the input, moves to the bytes after the last LF. Returns false if there are none. */
  finish(): boolean {
    if (this.incompleteBytes === 0) return false;
    this.isPartial = false;
    this.#keep(this.#halfUnit);
    this.#halfUnit = noBytes;
    this.#takeParts();
    return true;
  }

  /**
   * Each fragment is decoded separately, so it ends before a byte such as a space or comma that cannot be part of
   * another character.
   */
  #fragmentEnd(from: number, lineEnd: number): number {
    const unitBytes = this.#lineFeed.length;
    const low = this.#lineFeed.indexOf(10);
    const least = from + this.#fragmentBytes - this.#partBytes;
    const last = Math.min(lineEnd, least + this.#fragmentBytes);
    for (let at = Math.max(from, least); at < last; at += unitBytes)
      if ((this.#chunk[at + low] as number) < 0x30 && (unitBytes === 1 || this.#chunk[at + 1 - low] === 0)) return at;
    return last;
  }

  /** Switches to CR line ends and rewinds, if the buffered line seems to use them. */
  #switchToCr(isWhole: boolean): boolean {
    const bytes = Buffer.concat([...this.#parts, this.#chunk.subarray(this.#position)]);
    const line = bytes.subarray(0, Math.min(this.#lineBytesMax, this.#fragmentBytes));
    if (!seemsToEndLinesWithCr(line, this.#carriageReturn, isWhole)) return false;
    this.lineEnds = 'cr';
    this.hasSwitchedToCr = true;
    this.#chunk = bytes;
    this.#parts = [];
    this.#position = this.#partBytes = 0;
    this.#holeAt = this.#findHole(0);
    return true;
  }

  #findCrOrLf(from: number): number {
    const chunk = this.#chunk;
    const carriageReturn = indexOfUnit(chunk, this.#carriageReturn, from);
    const lineFeed = indexOfUnit(carriageReturn < 0 ? chunk : chunk.subarray(0, carriageReturn), this.#lineFeed, from);
    return lineFeed < 0 ? carriageReturn : lineFeed;
  }

  #findHole(from: number): number {
    const chunk = this.#chunk;
    const first = this.#skipsHoles ? chunk.indexOf(0, from) : -1;
    const found = first < 0 ? -1 : chunk.indexOf(shortestHole, first);
    return found < 0 ? chunk.length : found + (found % this.#lineFeed.length);
  }

  #skipHole(): void {
    const chunk = this.#chunk;
    let end = this.#position;
    while (end < chunk.length && chunk[end] === 0) end += 1;
    end -= end % this.#lineFeed.length;
    this.#skippedBytes += end - this.#position;
    this.consumedBytes += end - this.#position;
    this.#position = end;
    this.#holeAt = this.#findHole(end);
  }

  #take(buffer: Buffer, start: number, lineBytes: number): void {
    this.buffer = buffer;
    this.start = start;
    this.end = start + Math.min(lineBytes, this.#lineBytesMax);
    this.oversizeBytes = lineBytes > this.#lineBytesMax ? lineBytes : 0;
    this.consumedBytes += lineBytes;
    this.holeBytes = this.#skippedBytes;
    this.#skippedBytes = 0;
  }

  #keep(bytes: Buffer): void {
    const freeBytes = this.#lineBytesMax - this.#partBytes;
    if (freeBytes > 0) this.#parts.push(Buffer.from(bytes.subarray(0, freeBytes)));
    this.#partBytes += bytes.length;
  }

  #takeParts(): void {
    this.#take(Buffer.concat(this.#parts), 0, this.#partBytes);
    this.#parts = [];
    this.#partBytes = 0;
  }
}
