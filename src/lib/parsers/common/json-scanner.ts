/** Reads JSON (RFC 8259) from bytes without making objects or strings. Numbers stay the text that they were. */

export type JsonKind = 'object' | 'array' | 'string' | 'number' | 'boolean' | 'null';

export class JsonError extends Error {
  override readonly name = 'JsonError';
  /** `limit` means that the text may be valid JSON, but is nested too deeply or has too many fields. */
  readonly kind: 'syntax' | 'limit';
  /** The offset at which reading stopped. */
  readonly position: number;

  constructor(kind: JsonError['kind'], message: string, position: number) {
    // A body can hold a bad line every few bytes, and a stack trace costs more than reading one.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(message);
    Error.stackTraceLimit = stackTraceLimit;
    this.kind = kind;
    this.position = position;
  }
}

/** Guards the stack while a record is skipped that is beyond `ingest.nesting`. */
export const skippedNestingMax = 1200;

/** Up to this size a loop copies faster than a native call. */
const wordCopyBytesMax = 256;

const quote = 0x22;
const backslash = 0x5c;
const comma = 0x2c;
const noBytes: Buffer = Buffer.alloc(0);
/** Maps the letter after a backslash to its byte, or to 0 if it is not a one-letter escape. */
const escapes = new Uint8Array(256);
for (const [letter, byte] of Object.entries({ '"': 34, '\\': 92, '/': 47, b: 8, f: 12, n: 10, r: 13, t: 9 }))
  escapes[letter.charCodeAt(0)] = byte;

/**
 * A pull parser. Every method that reads throws JsonError.
 *
 *     scanner.reset(body);
 *     scanner.enterObject();
 *     while (scanner.nextKey()) {
 *       const key = scanner.text();
 *       scanner.readValue(); // or enterObject, enterArray
 *       use(key, scanner.bytes, scanner.start, scanner.end);
 *     }
 *     scanner.finish();
 *
 * `NaN`, `Infinity` and `-Infinity` count as numbers, because Python writes them so.
 * Bytes in strings that are not UTF-8 are passed on as they are. An escaped half of a surrogate pair becomes U+FFFD.
 */
export class JsonScanner {
  /**
   * The key or value that was read last is `[start, end)` of `bytes`: a string without its quotes and escapes, anything else as
   * it was written. `bytes` is the input, or for a string with escapes a buffer that the next such string overwrites.
   */
  bytes: Buffer = noBytes;
  start = 0;
  end = 0;
  /** The offset of the next byte to read. */
  position = 0;
  readonly #nestingMax: number;
  #input: Buffer = noBytes;
  #view: DataView = new DataView(new ArrayBuffer(0));
  #limit = 0;
  #depth = 0;
  /** Nothing was read yet of the object or array that was entered last, so no comma comes next. */
  #isFirst = false;
  #unescaped: Buffer = noBytes;
  #unescapedView: DataView = this.#view;

  /** @param nestingMax how many objects and arrays may be open at once; a few hundred at most, since they take stack */
  constructor(nestingMax: number) {
    this.#nestingMax = nestingMax;
  }

  get input(): Buffer {
    return this.#input;
  }

  /** Starts on `[start, end)` of `input`. */
  reset(input: Buffer, start = 0, end: number = input.length): void {
    if (input !== this.#input) {
      this.#input = input;
      this.#view = new DataView(input.buffer, input.byteOffset, input.length);
    }
    this.position = start;
    this.#limit = end;
    this.#depth = 0;
    this.#isFirst = false;
  }

  /** The kind of the next value, which is not read. */
  peek(): JsonKind {
    const byte = this.#next();
    if (byte === quote) return 'string';
    if (byte === 0x2d || isDigit(byte)) return 'number';
    if (byte === 0x7b) return 'object';
    if (byte === 0x5b) return 'array';
    if (byte === 0x74 || byte === 0x66) return 'boolean';
    if (byte === 0x6e) return 'null';
    if (byte === 0x4e || byte === 0x49) return 'number';
    throw this.#expected('a value');
  }

  /** Reads and checks the next value, of any kind. */
  readValue(): JsonKind {
    const kind = this.peek();
    if (kind === 'string') {
      this.#readString();
      return kind;
    }
    const start = this.position;
    if (kind === 'number') this.#skipNumber();
    else if (kind === 'object') for (this.enterObject(); this.nextKey();) this.readValue();
    else if (kind === 'array') for (this.enterArray(); this.nextItem();) this.readValue();
    else this.#skipWord(kind === 'null' ? 'null' : this.#input[start] === 0x74 ? 'true' : 'false');
    this.bytes = this.#input;
    this.start = start;
    this.end = this.position;
    return kind;
  }

  /** The key or value that was read last. */
  text(): string {
    return this.bytes.toString('utf8', this.start, this.end);
  }

  enterObject(): void {
    this.#enter(0x7b, 'an object');
  }

  /** Reads the next key, after which its value must be read. Returns false when the object has ended. */
  nextKey(): boolean {
    if (!this.#hasMore(0x7d, "',' or '}'")) return false;
    if (this.#next() !== quote) throw this.#expected('a key in double quotes');
    this.#readString();
    if (this.#next() !== 0x3a) throw this.#expected("':'");
    this.position += 1;
    return true;
  }

  enterArray(): void {
    this.#enter(0x5b, 'an array');
  }

  /** Whether another item follows, which must then be read. */
  nextItem(): boolean {
    return this.#hasMore(0x5d, "',' or ']'");
  }

  /** Whether nothing but white space is left. */
  isAtEnd(): boolean {
    return this.#next() < 0;
  }

  finish(): void {
    if (!this.isAtEnd()) throw this.#expected('nothing more');
  }

  /** Skips white space and returns the next byte, or -1 at the end. */
  #next(): number {
    const input = this.#input;
    for (let at = this.position; at < this.#limit; at += 1) {
      const byte = input[at] as number;
      if (byte > 0x20 || (byte !== 0x20 && byte !== 10 && byte !== 13 && byte !== 9)) {
        this.position = at;
        return byte;
      }
    }
    this.position = this.#limit;
    return -1;
  }

  #at(position: number): number {
    return position < this.#limit ? (this.#input[position] as number) : -1;
  }

  #enter(opening: number, what: string): void {
    if (this.#next() !== opening) throw this.#expected(what);
    if (this.#depth >= this.#nestingMax)
      throw new JsonError('limit', `nested more deeply than the limit of ${this.#nestingMax} levels`, this.position);
    this.#depth += 1;
    this.position += 1;
    this.#isFirst = true;
  }

  #hasMore(closing: number, what: string): boolean {
    const byte = this.#next();
    const isFirst = this.#isFirst;
    this.#isFirst = false;
    if (byte === closing) {
      this.position += 1;
      this.#depth -= 1;
      return false;
    }
    if (isFirst) return true;
    if (byte !== comma) throw this.#expected(what);
    this.position += 1;
    return true;
  }

  #readString(): void {
    const start = this.position + 1;
    const end = this.#plainEnd(start);
    if (this.#at(end) !== quote) return this.#readEscapedString(start, end);
    this.bytes = this.#input;
    this.start = start;
    this.end = end;
    this.position = end + 1;
  }

  /** The first quote, backslash or control character from `from` on, or the end. */
  #plainEnd(from: number): number {
    const view = this.#view;
    const limit = this.#limit;
    let at = from;
    // Test four bytes at a time. Subtracting sets the top bit of a byte that was below what is subtracted; a borrow may
    // set it in later bytes too, so only the first one counts.
    for (; at + 4 <= limit; at += 4) {
      const word = view.getInt32(at, true);
      const below = ((word ^ 0x22222222) - 0x01010101) | ((word ^ 0x5c5c5c5c) - 0x01010101) | (word - 0x20202020);
      const found = below & ~word & 0x80808080;
      if (found !== 0) return at + ((31 - Math.clz32(found & -found)) >> 3);
    }
    for (; at < limit; at += 1) {
      const byte = view.getUint8(at);
      if (byte === quote || byte === backslash || byte < 0x20) break;
    }
    return at;
  }

  #readEscapedString(start: number, firstStop: number): void {
    const input = this.#input;
    const view = this.#view;
    let length = 0;
    let from = start;
    for (let stop = firstStop; ; stop = this.#plainEnd(from)) {
      const out = this.#reserve(length, stop - from + 4);
      if (stop - from > wordCopyBytesMax || stop + 4 > input.length) input.copy(out, length, from, stop);
      else {
        // The last word may reach beyond the piece. Both buffers have space for that.
        const target = this.#unescapedView;
        for (let at = from, to = length; at < stop; at += 4, to += 4)
          target.setInt32(to, view.getInt32(at, true), true);
      }
      length += stop - from;
      this.position = stop;
      const byte = this.#at(stop);
      if (byte === quote) break;
      if (byte !== backslash) throw this.#expected('the end of the string');
      this.position += 1;
      const letter = this.#at(stop + 1);
      if (letter === 0x75) length = writeUtf8(this.#readCodePoint(), out, length);
      else {
        const meant = letter < 0 ? 0 : (escapes[letter] as number);
        if (meant === 0) throw this.#expected('an escape such as \\n or \\\\');
        out[length++] = meant;
        this.position += 1;
      }
      from = this.position;
    }
    this.position += 1;
    this.bytes = this.#unescaped;
    this.start = 0;
    this.end = length;
  }

  #reserve(used: number, more: number): Buffer {
    if (used + more > this.#unescaped.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(used + more, 2 * used, 4096));
      this.#unescaped.copy(larger, 0, 0, used);
      this.#unescaped = larger;
      this.#unescapedView = new DataView(larger.buffer);
    }
    return this.#unescaped;
  }

  /** `position` must be at the `u` of an escape. */
  #readCodePoint(): number {
    const unit = this.#hexAt(this.position + 1);
    if (unit < 0) throw this.#expected('\\u and four hexadecimal digits');
    const at = (this.position += 5);
    if (unit < 0xd800 || unit > 0xdfff) return unit;
    const second = this.#at(at) === backslash && this.#at(at + 1) === 0x75 ? this.#hexAt(at + 2) : -1;
    if (unit > 0xdbff || second < 0xdc00 || second > 0xdfff) return 0xfffd;
    this.position += 6;
    return 0x10000 + ((unit - 0xd800) << 10) + (second - 0xdc00);
  }

  /** Reads four hexadecimal digits, or returns -1. */
  #hexAt(from: number): number {
    let unit = 0;
    for (let at = from; at < from + 4; at += 1) {
      const byte = this.#at(at);
      const lower = byte | 0x20;
      if (isDigit(byte)) unit = unit * 16 + byte - 0x30;
      else if (lower >= 0x61 && lower <= 0x66) unit = unit * 16 + lower - 0x57;
      else return -1;
    }
    return unit;
  }

  #skipNumber(): void {
    if (this.#at(this.position) === 0x2d) this.position += 1;
    const first = this.#at(this.position);
    if (first === 0x4e || first === 0x49) return this.#skipWord(first === 0x4e ? 'NaN' : 'Infinity');
    if (first === 0x30) this.position += 1;
    else this.#skipDigits();
    if (this.#at(this.position) === 0x2e) {
      this.position += 1;
      this.#skipDigits();
    }
    if ((this.#at(this.position) | 0x20) !== 0x65) return;
    const sign = this.#at(this.position + 1);
    this.position += sign === 0x2b || sign === 0x2d ? 2 : 1;
    this.#skipDigits();
  }

  #skipDigits(): void {
    let at = this.position;
    while (isDigit(this.#at(at))) at += 1;
    if (at === this.position) throw this.#expected('a digit');
    this.position = at;
  }

  #skipWord(word: string): void {
    for (let index = 0; index < word.length; index += 1)
      if (this.#at(this.position + index) !== word.charCodeAt(index)) throw this.#expected('a value');
    this.position += word.length;
  }

  #expected(what: string): JsonError {
    const byte = this.#at(this.position);
    const shown = byte > 0x20 && byte < 0x7f ? `'${String.fromCharCode(byte)}'` : `the byte 0x${byte.toString(16)}`;
    return new JsonError('syntax', `expected ${what}, found ${byte < 0 ? 'the end' : shown}`, this.position);
  }
}

function isDigit(byte: number): boolean {
  return byte >= 0x30 && byte <= 0x39;
}

/** Returns the end in `target`. A loop beats the native copy on short ranges, which most keys and values are. */
export function copyBytes(source: Buffer, start: number, end: number, target: Buffer, at: number): number {
  if (end - start > 96) return at + source.copy(target, at, start, end);
  let to = at;
  for (let from = start; from < end; from += 1) target[to++] = source[from] as number;
  return to;
}

function writeUtf8(codePoint: number, target: Buffer, at: number): number {
  if (codePoint < 0x80) {
    target[at] = codePoint;
    return at + 1;
  }
  const following = codePoint < 0x800 ? 1 : codePoint < 0x10000 ? 2 : 3;
  target[at] = (0xff80 >> following) | (codePoint >> (6 * following));
  for (let index = 1; index <= following; index += 1)
    target[at + index] = 0x80 | ((codePoint >> (6 * (following - index))) & 0x3f);
  return at + following + 1;
}
