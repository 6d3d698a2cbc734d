/** Replaces obvious values with marks. This is the first step of mining, and the only one that runs for every line. */
import { isUtf8 } from 'node:buffer';

/** Stands for one byte or more. Control characters are masked, so no line has one of its own. */
export const mark = '\0';

/** The part of a line beyond either limit becomes one variable. */
const scannedBytesMax = 16_384;
const shapeBytesMax = 1024;

const letter = 1;
const digit = 2;
const slash = 4;
const high = 8;
const notHex = 16;
/** Punctuation that is part of a word. */
const joiner = 32;
/** Punctuation that is part of a word only in a path or a URL. */
const inPath = 64;
/** Variables that are separated only by fillers are merged. */
const filler = 128;
const control = 256;
/** Begins a character of Chinese, Japanese or Korean, where no space sets a number apart. */
const wide = 512;
const inWord = letter | digit | slash | high | joiner;

const classes = Uint16Array.from({ length: 256 }, (_, byte) => {
  const char = String.fromCharCode(byte);
  if (byte >= 0xe3 && byte <= 0xef) return wide;
  if (byte >= 0x80) return high | notHex;
  if (/\d/.test(char)) return digit;
  if (/[a-z]/i.test(char)) return /[a-f]/i.test(char) ? letter : letter | notHex;
  if (char === '/') return slash | notHex;
  if ('._-@+%$#~*\\'.includes(char)) return joiner | notHex;
  if (char === ':') return inPath | filler;
  if ('=?&'.includes(char)) return inPath;
  if (' \t,;|'.includes(char)) return filler;
  return byte < 0x20 || byte === 0x7f ? control : 0;
});

const packed = (bytes: Uint8Array, at: number): number =>
  ((bytes[at] as number) << 16) | ((bytes[at + 1] as number) << 8) | (bytes[at + 2] as number);

const dateNames: ReadonlySet<number> = new Set(
  'Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec Mon Tue Wed Thu Fri Sat Sun'
    .split(' ')
    .map((name) => packed(Buffer.from(name), 0)),
);

const lineFeed = 0x0a;
const escape = 0x1b;
const backslash = 0x5c;
const quote = 0x22;
const dot = 0x2e;
const carriageReturn = 0x0d;
const space = 0x20;
const colon = 0x3a;
const out = Buffer.alloc(shapeBytesMax + scannedBytesMax + 2);

/**
 * Returns the shape of `bytes[start, end)`: its first line with a word, plus any line that it introduces, with values
 * masked. The result is always valid text.
 */
export function shapeOf(bytes: Uint8Array, start: number, end: number): string {
  const stop = Math.min(end, start + scannedBytesMax);
  let length = 0;
  // The end of the last mark, while only fillers have followed it.
  let runEnd = -1;
  let seen = 0;
  let at = start;
  while (at < stop && length < shapeBytesMax) {
    const byte = bytes[at] as number;
    let kinds = classes[byte] as number;
    const from = at;
    at += 1;
    if ((kinds & (inWord | wide | control)) === 0) {
      out[length++] = byte;
      if ((kinds & filler) === 0) runEnd = -1;
      continue;
    }
    if (byte === lineFeed && (seen & (letter | high)) !== 0) {
      at = announcedLine(bytes, from, stop);
      if (at === from) break;
    }
    if (kinds === control) {
      if (byte === escape) at = endOfColour(bytes, at, stop);
    } else if (kinds === wide) {
      while (at < stop && (bytes[at] as number) >= 0x80) at += 1;
      kinds = high | notHex;
    } else {
      for (let wanted = inWord; at < stop; at += 1) {
        const next = classes[bytes[at] as number] as number;
        if ((next & wanted) === 0) {
          if ((kinds & slash) === 0 || (next & inPath) === 0) break;
          wanted |= inPath;
        }
        kinds |= next;
      }
      // A full stop, and the backslash of an escaped quote, belong to the sentence.
      if (at - from > 1 && (bytes[at - 1] === dot || (bytes[at - 1] === backslash && at < stop && bytes[at] === quote)))
        at -= 1;
    }
    if ((kinds & (digit | control)) !== 0 || length + at - from > shapeBytesMax || isValue(bytes, from, at, kinds)) {
      if (runEnd < 0) out[length++] = 0;
      else length = runEnd;
      runEnd = length;
      continue;
    }
    for (let index = from; index < at; index += 1) out[length++] = bytes[index] as number;
    if ((kinds & (letter | high)) !== 0) runEnd = -1;
    seen |= kinds;
  }
  if (at < end) out[length++] = 0;
  return out.toString((seen & high) === 0 ? 'latin1' : 'utf8', 0, length);
}

/**
 * A line that ends in a colon, such as the head of a traceback, introduces the next unindented line. Returns the start
 * of that line, or else `lineEnd`.
 */
function announcedLine(bytes: Uint8Array, lineEnd: number, stop: number): number {
  if (bytes[lineEnd - (bytes[lineEnd - 1] === carriageReturn ? 2 : 1)] !== colon) return lineEnd;
  for (let at = lineEnd + 1; at < stop; at += 1)
    if (bytes[at - 1] === lineFeed && (bytes[at] as number) > space) return at;
  return lineEnd;
}

/** Classifies a word that has no digit. */
function isValue(bytes: Uint8Array, from: number, to: number, kinds: number): boolean {
  const length = to - from;
  if ((kinds & high) !== 0) return !isUtf8(bytes.subarray(from, to));
  if (length === 3) return dateNames.has(packed(bytes, from));
  if ((kinds & notHex) !== 0) return false;
  // This is a hexadecimal id that happens to have letters only.
  return length >= 7;
}

function endOfColour(bytes: Uint8Array, from: number, stop: number): number {
  if (from >= stop || bytes[from] !== 0x5b) return from;
  let at = from + 1;
  while (at < stop && (bytes[at] as number) >= 0x30 && (bytes[at] as number) < 0x40) at += 1;
  return at < stop && bytes[at] === 0x6d ? at + 1 : at;
}
