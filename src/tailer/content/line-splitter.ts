const noBytes = Buffer.alloc(0);

/**
 * Splits chunks of bytes into lines at each LF, and at nothing else: a CR stays where it is, bytes that are no UTF-8 stay
 * as they are, an empty line is a line, and so is what follows the last LF, once `finish` says that nothing comes any more.
 *
 * Lines are given as ranges of a buffer, so that a fast reader makes no object a line:
 *
 *     splitter.push(chunk);
 *     while (splitter.next()) use(splitter.buffer, splitter.start, splitter.end);
 *
 * Of a line over `lineBytesMax` only that many bytes are kept, and `oversizeBytes` tells its length.
 */
export class LineSplitter {
  /** The line that `next` found: `[start, end)` of `buffer`, valid until the next call of `push`. */
  buffer: Buffer = noBytes;
  start = 0;
  end = 0;
  /** Length of the line when it is longer than allowed; otherwise 0. */
  oversizeBytes = 0;
  /** Bytes of all lines found so far, with their line feeds. */
  consumedBytes = 0;
  readonly #lineBytesMax: number;
  readonly #lineFeed: Buffer;
  #chunk: Buffer = noBytes;
  #position = 0;
  /** The first byte of a UTF-16 code unit whose second has not come. */
  #halfUnit: Buffer = noBytes;
  /** The beginning of a line whose end has not come, in copies of its own. */
  #parts: Buffer[] = [];
  #partBytes = 0;

  /** @param lineFeed one byte, or the two of UTF-16 */
  constructor(lineBytesMax: number, lineFeed: Buffer = Buffer.from('\n')) {
    this.#lineBytesMax = lineBytesMax;
    this.#lineFeed = lineFeed;
  }

  /** Bytes of the incomplete line behind the last LF. */
  get incompleteBytes(): number {
    return this.#partBytes + this.#halfUnit.length;
  }

  /** Gives the next bytes; all lines of the chunk before must have been taken. */
  push(chunk: Buffer): void {
    this.#chunk = chunk;
    this.#position = 0;
    if (this.#lineFeed.length === 1) return;
    const bytes = this.#halfUnit.length > 0 ? Buffer.concat([this.#halfUnit, chunk]) : chunk;
    this.#chunk = bytes.subarray(0, bytes.length - (bytes.length % 2));
    this.#halfUnit = Buffer.from(bytes.subarray(this.#chunk.length));
  }

  /** Finds the next complete line; false when the chunk has none any more. */
  next(): boolean {
    const chunk = this.#chunk;
    const from = this.#position;
    if (from >= chunk.length) return false;
    const found = this.#lineFeed.length === 1 ? chunk.indexOf(10, from) : this.#findWideLineFeed(from);
    if (found < 0) {
      this.#keep(chunk.subarray(from));
      this.#position = chunk.length;
      return false;
    }
    this.#position = found + this.#lineFeed.length;
    this.consumedBytes += this.#lineFeed.length;
    if (this.#partBytes === 0) this.#take(chunk, from, found - from);
    else {
      this.#keep(chunk.subarray(from, found));
      this.#takeParts();
    }
    return true;
  }

  /** At the end of the input: what follows the last LF; false when nothing does. */
  finish(): boolean {
    if (this.incompleteBytes === 0) return false;
    this.#keep(this.#halfUnit);
    this.#halfUnit = noBytes;
    this.#takeParts();
    return true;
  }

  /** At an odd position the same two bytes are halves of two other characters. */
  #findWideLineFeed(from: number): number {
    let found = this.#chunk.indexOf(this.#lineFeed, from);
    while (found % 2 === 1) found = this.#chunk.indexOf(this.#lineFeed, found + 1);
    return found;
  }

  #take(buffer: Buffer, start: number, lineBytes: number): void {
    this.buffer = buffer;
    this.start = start;
    this.end = start + Math.min(lineBytes, this.#lineBytesMax);
    this.oversizeBytes = lineBytes > this.#lineBytesMax ? lineBytes : 0;
    this.consumedBytes += lineBytes;
  }

  #keep(bytes: Buffer): void {
    const room = this.#lineBytesMax - this.#partBytes;
    if (room > 0) this.#parts.push(Buffer.from(bytes.subarray(0, room)));
    this.#partBytes += bytes.length;
  }

  #takeParts(): void {
    this.#take(Buffer.concat(this.#parts), 0, this.#partBytes);
    this.#parts = [];
    this.#partBytes = 0;
  }
}
