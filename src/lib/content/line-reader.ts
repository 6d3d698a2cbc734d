import { isUtf8 } from 'node:buffer';
import { textEncodingOf, LenientDecoder, LineDecoder, lineFeedOf, mayBecomeMark } from './encoding.js';
import { lineEndsAt, type LineEnds } from './line-ends.js';
import { LineSplitter } from './line-splitter.js';

export interface LineReaderOptions {
  /** The limit of a line as it is stored, after conversion to UTF-8. */
  readonly lineBytesMax: number;
  /** A name from `encodingNamed`, for content without a byte order mark. Default: the bytes stay as they are. */
  readonly encoding?: string | undefined;
  /**
   * A line that is invalid in `encoding` is converted too, with U+FFFD for its invalid bytes. A character that `finish`
   * has cut goes to the rest of its line.
   */
  readonly isLenient?: boolean | undefined;
  /** If set, a byte order mark is ignored and only LF ends a line. */
  readonly binary?: boolean | undefined;
  /** A long run of NULs, as a power loss leaves it, ends a line and is skipped. */
  readonly skipsHoles?: boolean | undefined;
  /** A longer line is not cut, but comes in fragments of about this size, each with its own `offset`. */
  readonly fragmentBytes?: number | undefined;
  /** The line ending that an earlier reader detected at this position. */
  readonly lineEnds?: LineEnds | undefined;
}

/** The position at which reading resumes. */
export interface LineReaderStart {
  /** An earlier `offset` of a reader of the same content; the first chunk begins there. */
  readonly offset: number;
  /** The first bytes of the content, four or more where it has them: they hold the byte order mark. */
  readonly head: Buffer;
  /** The last bytes before `offset`, which show whether lines end in CR, and whether a character has begun. */
  readonly tail?: Buffer;
}

/**
 * A warning about a line:
 * - `invalid-encoding`: it is not valid in the encoding, and keeps its bytes unless the reader is lenient.
 * - `cr-line-ends`: the only line has a CR within it, which was too little to take it for a line end.
 * - `utf-16-without-mark`: the content seems to be UTF-16, but has no byte order mark.
 */
export type LineWarning = 'invalid-encoding' | 'cr-line-ends' | 'utf-16-without-mark';

/** No encoding takes more than this many bytes for each byte of UTF-8, escape sequences aside. */
const encodedBytesPerByte = 4;

/**
 * Turns the content of one file or pipe, already decompressed, into lines:
 *
 *     reader.push(chunk);
 *     while (reader.next()) use(reader.buffer, reader.start, reader.end, reader.offset);
 *     while (reader.finish()) use(...); // once nothing can follow
 *
 * Content is split before it is converted, so `offset` is exact in every encoding.
 */
export class LineReader {
  /** The current line, without its line feed: `[start, end)` of `buffer`, valid until the next call of any method. */
  buffer: Buffer = Buffer.alloc(0);
  start = 0;
  end = 0;
  /** The size of the current line if it is over the limit, otherwise 0. Such a line is cut, before a character of UTF-8. */
  oversizeBytes = 0;
  /** Whether the current line is a fragment that continues. */
  isPartial = false;
  warning: LineWarning | undefined;
  /** The number of the current line, from 1, counted from where this reader began. */
  lineNumber = 0;
  readonly #options: LineReaderOptions;
  #firstOffset: number;
  /** Holds the first bytes until they show whether there is a byte order mark. */
  #head: Buffer = Buffer.alloc(0);
  #splitter: LineSplitter | undefined;
  #decoder: LineDecoder | undefined;
  #lenient: LenientDecoder | undefined;
  #unitBytes = 1;
  /** The first byte of a UTF-16 code unit that `finish` has cut. A lenient reader reads it again with the second. */
  #halfUnit: Buffer | undefined;
  readonly #beganAtStart: boolean;
  #chunk: Buffer | undefined;
  /** The range of the chunk that is known to be valid text. It is looked for on first use. */
  #valid: { readonly start: number; readonly end: number } | undefined;

  /** @throws ContentError FORMAT_UNSUPPORTED, as do `push` and `finish` */
  constructor(options: LineReaderOptions, start?: LineReaderStart) {
    this.#options = options;
    this.#firstOffset = start?.offset ?? 0;
    this.#beganAtStart = this.#firstOffset === 0;
    if (start && start.offset > 0) this.#open(start.head, start);
  }

  /** The position in the content after the current line and its line feed. */
  get offset(): number {
    return this.#firstOffset + (this.#splitter?.consumedBytes ?? 0);
  }

  /** The size of the unterminated line after `offset`, once `next` has returned false. */
  get incompleteBytes(): number {
    return this.#splitter?.incompleteBytes ?? this.#head.length;
  }

  get lineEnds(): LineEnds {
    return this.#splitter?.lineEnds ?? 'unknown';
  }

  /** Whether the reader has switched to CR line ends. Lines may then come from earlier chunks than the last. */
  get hasSwitchedToCr(): boolean {
    return this.#splitter?.hasSwitchedToCr ?? false;
  }

  /** The number of NULs that were skipped before the current line. */
  get holeBytes(): number {
    return this.#splitter?.holeBytes ?? 0;
  }

  /**
   * Whether the current line is known to be UTF-8 without NULs. One native check of a chunk's whole lines is much
   * faster than a check of each.
   */
  get isValidText(): boolean {
    const { buffer } = this;
    if (buffer !== this.#chunk || this.oversizeBytes > 0 || this.#options.fragmentBytes !== undefined) return false;
    this.#valid ??= validLinesOf(buffer);
    return this.start >= this.#valid.start && this.end <= this.#valid.end;
  }

  /** Releases the last chunk, once `next` has returned false. */
  release(): void {
    this.buffer = Buffer.alloc(0);
    this.#chunk = undefined;
    this.#splitter?.release();
  }

  /** Adds the next bytes, which must stay unchanged until `next` has returned false. */
  push(chunk: Buffer): void {
    const halfUnit = this.#halfUnit;
    this.#halfUnit = undefined;
    this.#firstOffset -= halfUnit?.length ?? 0;
    if (this.#splitter) return this.#split(this.#splitter, halfUnit ? Buffer.concat([halfUnit, chunk]) : chunk);
    this.#head = Buffer.concat([this.#head, chunk]);
    if (!mayBecomeMark(this.#head)) this.#openAtHead();
  }

  /** Moves to the next complete line, or returns false when more bytes are needed. */
  next(): boolean {
    if (!this.#splitter?.next()) return false;
    this.#take(this.#splitter, true);
    return true;
  }

  /**
   * Declares that no LF is expected. Returns true if the buffered bytes are lines that end in CR, which `next` then
   * finds.
   */
  settle(): boolean {
    return this.#splitter?.settle() ?? false;
  }

  /** Moves to the next line after the last line feed, or returns false if there is none. */
  finish(): boolean {
    const splitter = this.#splitter ?? this.#openAtHead();
    if (this.next() || (this.settle() && this.next())) return true;
    if (!splitter.finish()) return false;
    this.#take(splitter, false);
    return true;
  }

  #split(splitter: LineSplitter, chunk: Buffer): void {
    this.#chunk = chunk;
    this.#valid = undefined;
    splitter.push(chunk);
  }

  #openAtHead(): LineSplitter {
    const { splitter, markBytes } = this.#open(this.#head);
    this.#firstOffset = markBytes;
    this.#split(splitter, this.#head.subarray(markBytes));
    this.#head = Buffer.alloc(0);
    return splitter;
  }

  #open(head: Buffer, start?: LineReaderStart): { splitter: LineSplitter; markBytes: number } {
    const { lineBytesMax, encoding, binary, skipsHoles, fragmentBytes, lineEnds } = this.#options;
    const { name, markBytes } = binary ? { name: 'utf-8', markBytes: 0 } : textEncodingOf(head, encoding);
    if (name !== 'utf-8') this.#decoder = new LineDecoder(name);
    const encodedBytesMax = lineBytesMax * (this.#decoder ? encodedBytesPerByte : 1);
    // A fragment has whole code units. It must fit the limit even at twice this size and with each byte expanding to
    // three in UTF-8.
    const evenFragmentBytes = fragmentBytes && Math.max(2, Math.min(fragmentBytes, lineBytesMax / 6) & ~1);
    const lineFeed = lineFeedOf(name);
    this.#unitBytes = lineFeed.length;
    if (this.#decoder && this.#options.isLenient)
      this.#lenient = new LenientDecoder(name, this.#wholeUnitsOf(start?.tail ?? Buffer.alloc(0), start?.offset ?? 0));
    this.#splitter = new LineSplitter(encodedBytesMax, lineFeed, skipsHoles, evenFragmentBytes);
    if (!binary) this.#splitter.lineEnds = lineEnds ?? (start ? lineEndsAt(head, start.tail, lineFeed) : 'unknown');
    return { splitter: this.#splitter, markBytes };
  }

  #take(splitter: LineSplitter, hasLineFeed: boolean): void {
    this.buffer = splitter.buffer;
    this.start = splitter.start;
    this.end = splitter.end;
    this.oversizeBytes = splitter.oversizeBytes;
    this.warning = undefined;
    if (!this.isPartial) this.lineNumber += 1;
    this.isPartial = splitter.isPartial;
    if (this.#decoder) this.#convert(this.#decoder, !hasLineFeed || this.isPartial);
    if (this.oversizeBytes > 0) this.#cut();
    if (this.lineNumber === 1 && this.#beganAtStart && !this.#options.binary)
      this.warning ??= this.#suspicion(hasLineFeed);
  }

  /** Sets aside half a code unit at the end of `bytes`, which end at `offset`. */
  #wholeUnitsOf(bytes: Buffer, offset: number): Buffer {
    if (offset % this.#unitBytes === 0 || bytes.length === 0) return bytes;
    this.#halfUnit = Buffer.from(bytes.subarray(-1));
    return bytes.subarray(0, -1);
  }

  #convertLeniently(lenient: LenientDecoder, strict: LineDecoder, goesOn: boolean): Buffer {
    const bytes = this.buffer.subarray(this.start, this.end);
    const isWhole = this.oversizeBytes === 0;
    const text = lenient.decode(goesOn ? this.#wholeUnitsOf(bytes, this.offset) : bytes, goesOn && isWhole);
    if ((goesOn || text.includes('\ufffd')) && strict.toUtf8(bytes, isWhole) === undefined)
      this.warning = 'invalid-encoding';
    return Buffer.from(text);
  }

  #convert(decoder: LineDecoder, goesOn: boolean): void {
    const text = this.#lenient
      ? this.#convertLeniently(this.#lenient, decoder, goesOn)
      : decoder.toUtf8(this.buffer.subarray(this.start, this.end), this.oversizeBytes === 0);
    if (text) [this.buffer, this.start, this.end] = [text, 0, text.length];
    else this.warning = 'invalid-encoding';
    if (this.end - this.start > this.#options.lineBytesMax) this.oversizeBytes ||= this.end - this.start;
  }

  #cut(): void {
    const end = Math.min(this.end, this.start + this.#options.lineBytesMax);
    this.end = end;
    if (this.#options.binary) return;
    for (let kept = 1; kept <= Math.min(3, end - this.start); kept += 1) {
      const byte = this.buffer.readUInt8(end - kept);
      if ((byte & 0xc0) === 0x80) continue;
      // The leading ones of a character's first byte count its bytes.
      if (Math.clz32(~(byte << 24)) > kept) this.end = end - kept;
      return;
    }
  }

  #suspicion(hasLineFeed: boolean): LineWarning | undefined {
    const line = this.buffer.subarray(this.start, this.end);
    if (/^(?:(?:[^\0]\0){3}|(?:\0[^\0]){3})/.test(line.toString('latin1', 0, 6))) return 'utf-16-without-mark';
    const isOnlyLine = !hasLineFeed || this.oversizeBytes > 0;
    return isOnlyLine && line.subarray(0, -1).includes(13) ? 'cr-line-ends' : undefined;
  }
}

/** The edges of a chunk may split a character, so its first and its last line are left out. */
function validLinesOf(chunk: Buffer): { start: number; end: number } {
  const start = chunk.indexOf(10) + 1;
  const end = chunk.lastIndexOf(10);
  const lines = chunk.subarray(start, Math.max(start, end));
  return { start, end: isUtf8(lines) && !lines.includes(0) ? end : -1 };
}
