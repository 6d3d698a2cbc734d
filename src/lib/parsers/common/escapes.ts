/** Decodes escapes in text. The search index is built from the result, so any change needs a new index version. */

/** The text in `bytes[start, end)`. */
export interface Text {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
}

export interface UnescapedText extends Text {
  /** Whether decoding the result again would change nothing. */
  readonly isFinal: boolean;
}

const backslash = 0x5c;
const escape = 0x1b;

/** Maps the character after a backslash to its meaning. */
const shortEscapes = Object.entries({
  '"': '"',
  "'": "'",
  '\\': '\\',
  '/': '/',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
});
const shortValues = new Uint8Array(256);
for (const [letter, value] of shortEscapes) shortValues[letter.charCodeAt(0)] = value.charCodeAt(0);
const hexValues = Int8Array.from({ length: 256 }, (_, byte) =>
  '0123456789abcdef'.indexOf(String.fromCharCode(byte).toLowerCase()),
);

/** Returns escapes of which a text must contain one if `literal` appears in it only after decoding. */
export function escapesHiding(literal: Uint8Array): string[] {
  const short = shortEscapes.filter(([, value]) => literal.includes(value.charCodeAt(0)));
  return ['\\u', '\\x', ...short.map(([letter]) => `\\${letter}`)];
}

/**
 * Decodes JSON's escapes and the `\xNN` of web servers. Escapes of one letter count
 * only after a quote, so `C:\temp` stays. Returns undefined if there is nothing to decode.
 *
 * @param allocate returns the buffer for the result, which is never longer than the text
 * @param origins gets, for each byte of the result, where its source begins and ends in `bytes`
 */
export function decodeEscapes(
  { bytes, start, end }: Text,
  allocate: (bytes: number) => Buffer,
  origins?: [start: number, end: number][],
): UnescapedText | undefined {
  const out = allocate(end - start);
  let length = 0;
  let isFinal = true;
  let firstQuote = start;
  for (let at = start; at < end;) {
    const from = at;
    const byte = bytes[at++] as number;
    out[length++] = byte;
    if (byte !== backslash) {
      origins?.push([from, at]);
      continue;
    }
    while (firstQuote < from && bytes[firstQuote] !== 0x22) firstQuote += 1;
    if (at < end) {
      const letter = bytes[at] as number;
      const code = letter === 0x78 ? hexAt(bytes, at + 1, 2, end) : codePointAt(bytes, from, end);
      if (code >= 0) {
        if (letter === 0x78 || code < 0x80) out[length - 1] = code;
        else length += out.write(String.fromCodePoint(code), length - 1) - 1;
        at = from + (letter === 0x78 ? 4 : code > 0xffff ? 12 : 6);
      } else if (firstQuote < from && shortValues[letter] !== 0) {
        out[length - 1] = shortValues[letter] as number;
        at += 1;
      }
    }
    if (out[length - 1] === backslash) isFinal = false;
    while (origins !== undefined && origins.length < length) origins.push([from, at]);
  }
  return length === end - start ? undefined : { bytes: out, start: 0, end: length, isFinal };
}

/**
 * A sequence is ESC, `[`, bytes from 0x20 to 0x3f, and one from 0x40 to 0x7e (ECMA-48, 5.4). Returns `at` if none
 * begins there.
 */
export function endOfControlSequence(bytes: Buffer, at: number, end: number): number {
  if (bytes[at] !== escape || bytes[at + 1] !== 0x5b) return at;
  let last = at + 2;
  while (last < end && (bytes[last] as number) >= 0x20 && (bytes[last] as number) < 0x40) last += 1;
  return last < end && (bytes[last] as number) >= 0x40 && (bytes[last] as number) < 0x7f ? last + 1 : at;
}

/** Reads `\uXXXX` or a surrogate pair of them. The result is negative for other text and for a lone surrogate. */
function codePointAt(bytes: Buffer, at: number, end: number): number {
  const high = unitAt(bytes, at, end);
  if (high < 0xd800 || high > 0xdfff) return high;
  const low = unitAt(bytes, at + 6, end);
  return high < 0xdc00 && low >= 0xdc00 && low <= 0xdfff ? 0x10000 + ((high - 0xd800) << 10) + low - 0xdc00 : -1;
}

function unitAt(bytes: Buffer, at: number, end: number): number {
  return bytes[at] === backslash && bytes[at + 1] === 0x75 ? hexAt(bytes, at + 2, 4, end) : -1;
}

/** Returns a negative number unless all bytes are hexadecimal digits. */
function hexAt(bytes: Buffer, start: number, digits: number, end: number): number {
  if (start + digits > end) return -1;
  let value = 0;
  for (let at = start; at < start + digits; at += 1) value = (value << 4) | (hexValues[bytes[at] as number] as number);
  return value;
}
