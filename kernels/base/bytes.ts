/** Reads, compares and writes ranges of bytes. */
import { allocate, create, Lifetime, unset } from './memory';

export const enum Ascii {
  Tab = 0x09,
  LineFeed = 0x0a,
  Return = 0x0d,
  Escape = 0x1b,
  Space = 0x20,
  Exclamation = 0x21,
  Quote = 0x22,
  Percent = 0x25,
  Apostrophe = 0x27,
  CloseParenthesis = 0x29,
  Plus = 0x2b,
  Comma = 0x2c,
  Minus = 0x2d,
  Dot = 0x2e,
  Slash = 0x2f,
  Zero = 0x30,
  Nine = 0x39,
  Colon = 0x3a,
  Semicolon = 0x3b,
  Less = 0x3c,
  Equals = 0x3d,
  Greater = 0x3e,
  Question = 0x3f,
  UpperA = 0x41,
  UpperT = 0x54,
  UpperZ = 0x5a,
  OpenBracket = 0x5b,
  Backslash = 0x5c,
  CloseBracket = 0x5d,
  Underscore = 0x5f,
  LowerA = 0x61,
  LowerE = 0x65,
  LowerK = 0x6b,
  LowerU = 0x75,
  LowerX = 0x78,
  LowerZ = 0x7a,
  OpenBrace = 0x7b,
  Bar = 0x7c,
  CloseBrace = 0x7d,
}

/** @inline */
export function byteAt(at: i32): i32 {
  return i32(load<u8>(at));
}

/** @inline */
export function isDigit(byte: i32): boolean {
  return u32(byte - Ascii.Zero) < 10;
}

/** @inline */
export function isLetter(byte: i32): boolean {
  return u32((byte | 0x20) - Ascii.LowerA) < 26;
}

/** @inline */
export function isAlphanumeric(byte: i32): boolean {
  return isLetter(byte) || isDigit(byte);
}

/** @inline */
export function endOfDigits(at: i32, end: i32): i32 {
  while (at < end && isDigit(byteAt(at))) at++;
  return at;
}

/** Whether the bytes begin with the ASCII text. */
export function startsWith(at: i32, end: i32, text: string): boolean {
  if (end - at < text.length) return false;
  for (let index = 0; index < text.length; index++) if (byteAt(at + index) !== text.charCodeAt(index)) return false;
  return true;
}

const onesThenZeros = i32(memory.data<i64>([-1, -1, 0, 0]));

/** Loads eight bytes, and zeroes those beyond `count`, which is from -8 to 16. @inline */
export function loadFirst(at: i32, count: i32): u64 {
  return load<u64>(at) & load<u64>(16 - count, onesThenZeros);
}

export function isAscii(at: i32, end: i32): boolean {
  let bits: u64 = 0;
  for (; at + 8 < end; at += 8) bits |= load<u64>(at);
  return ((bits | loadFirst(at, end - at)) & 0x8080808080808080) === 0;
}

/** Returns `end` if the byte is not there. */
export function findByte(byte: i32, at: i32, end: i32): i32 {
  if (ASC_FEATURE_SIMD) {
    for (const wanted = i8x16.splat(i8(byte)); at < end; at += 16) {
      const places = i8x16.bitmask(i8x16.eq(v128.load(at), wanted));
      if (places !== 0) return min(at + ctz(places), end);
    }
  } else for (; at < end; at++) if (byteAt(at) === byte) return at;
  return end;
}

/** @inline */
export function areEqual(one: i32, other: i32, length: i32): boolean {
  if (ASC_FEATURE_SIMD) {
    let same: i32;
    do {
      same = ctz(~i8x16.bitmask(i8x16.eq(v128.load(one), v128.load(other))));
      one += 16;
      other += 16;
      length -= same;
    } while (length > 0 && same === 16);
    return length <= 0;
  } else return memory.compare(one, other, length) === 0;
}

/**
 * Returns the end of the copy, and may overwrite 32 bytes beyond it. `memory.copy` calls into V8's runtime, which costs
 * more than copying a line. @inline
 */
export function copy(out: i32, start: i32, end: i32): i32 {
  const outEnd = out + end - start;
  if (ASC_FEATURE_SIMD) {
    do {
      v128.store(out, v128.load(start));
      v128.store(out, v128.load(start, 16), 16);
      out += 32;
      start += 32;
    } while (start < end);
  } else memory.copy(out, start, end - start);
  return outEnd;
}

/** Returns the end of the varint. @inline */
export function writeVarint(out: i32, value: u64): i32 {
  for (; value >= 0x80; value >>= 7) store<u8>(out++, value | 0x80);
  store<u8>(out, value);
  return out + 1;
}

/** A growing buffer, with the encodings of `PartWriter`. TypeScript reads the first two fields. */
@unmanaged
export class Bytes {
  start: i32;
  length: i32;
  private capacity: i32;
  private lifetime: Lifetime;

  static create(lifetime: Lifetime = Lifetime.Segment): Bytes {
    const bytes = create<Bytes>(lifetime);
    bytes.lifetime = lifetime;
    bytes.grow(128);
    return bytes;
  }

  /** @inline */
  get end(): i32 {
    return this.start + this.length;
  }

  /** @inline */
  clear(): Bytes {
    this.length = 0;
    return this;
  }

  /** Returns the end, after which there is then room for `count` bytes. The contents may move. @inline */
  reserve(count: i32): i32 {
    if (this.length + count > this.capacity) this.grow(count);
    return this.end;
  }

  /** Appends `count` bytes for the caller to set, and returns their address. @inline */
  extend(count: i32): i32 {
    const at = this.reserve(count);
    this.length += count;
    return at;
  }

  /** @inline */
  endAt(end: i32): void {
    this.length = end - this.start;
  }

  number(value: i64): void {
    this.endAt(writeVarint(this.reserve(10), value));
  }

  /** @inline */
  signed(value: i64): void {
    this.number((value << 1) ^ (value >> 63));
  }

  raw(start: i32, end: i32): void {
    copy(this.extend(end - start), start, end);
  }

  sized(start: i32, end: i32): void {
    this.number(end - start);
    this.raw(start, end);
  }

  ascii(text: string): Bytes {
    for (let index = 0; index < text.length; index++) store<u8>(this.extend(1), text.charCodeAt(index));
    return this;
  }

  private grow(count: i32): void {
    this.capacity = max(2 * this.capacity, this.length + count);
    const start = allocate(this.capacity, this.lifetime);
    if (this.length > 0) memory.copy(start, this.start, this.length);
    this.start = start;
  }
}

let sharedResult = unset<Bytes>();

export function beginResults(): void {
  sharedResult = Bytes.create();
}

/** Returns an empty buffer for a result that goes to TypeScript. It is the same each time. */
export function newResult(): Bytes {
  return sharedResult.clear();
}
