/**
 * Text that was read in the wrong encoding keeps its ASCII, and hides its other characters from a pattern. This finds
 * the texts in which a pattern with such characters might have matched.
 */
import { isUtf8 } from '../../lib/base/protobuf.js';
import { FormatError } from '../../lib/parsers/common/fields.js';
import { UserRegexp } from '../../lib/parsers/pattern.js';
import { alternativesOf } from './partial-match.js';

/** The later bytes of a character may be ASCII, as in Shift-JIS and GB18030, but never these blanks and signs. */
const inWord = String.raw`[^\x00-/:-?]`;
const words = new RegExp(`${inWord}+`, 'g');
const replacement = Buffer.from('\ufffd');

function isBeyondAscii(token: string): boolean {
  const plain = token.replaceAll('\\\\', '');
  return /[\x80-\uffff]|\\p|\\x[89a-f]|\\x\{0*(?:[89a-f]\w|[1-9a-f]\w{2,})\}|\\[23][0-7]{2}/i.test(plain);
}

export const hasTextBeyondAscii = (source: string): boolean => alternativesOf(source).flat().some(isBeyondAscii);

/**
 * Returns a pattern that also accepts the U+FFFD of `blurred` in the place of each character beyond ASCII.
 * @param mayMerge whether several characters may have been read as one, as happens to bytes that are taken for UTF-8
 */
export function garbledPattern(source: string, mayMerge: boolean): UserRegexp {
  const widened = (token: string, index: number, tokens: readonly string[]): string => {
    if (!isBeyondAscii(token)) return token;
    const isMerged = mayMerge && isBeyondAscii(tokens[index - 1] ?? '');
    return `(?:${token}|${isMerged ? `${inWord}{0,4}` : `\\x{fffd}${inWord}{0,3}`})`;
  };
  try {
    return new UserRegexp(
      alternativesOf(source)
        .map((tokens) => tokens.map(widened).join(''))
        .join('|'),
    );
  } catch (error) {
    if (!(error instanceof FormatError)) throw error;
    // The rewritten pattern is too large, so any garbled text may hide a match.
    return new UserRegexp('\\x{fffd}');
  }
}

/** A quick test that valid text passes. Docker and a lenient decoder leave U+FFFD where bytes were invalid. */
export const mayBeGarbled = (bytes: Buffer): boolean =>
  !isUtf8(bytes, 0, bytes.length) || bytes.includes(replacement) || bytes.includes(0);

/** One wrong byte shifts its neighbours, so no character beyond ASCII is trusted in its word. The length stays. */
export const blurred = (text: string): string =>
  text.replace(words, (word) => (word.includes('\ufffd') ? word.replace(/[\x80-\uffff]/g, '\ufffd') : word));

/** Whether the bytes seem to be UTF-16 with characters beyond ASCII. Those may look like any other text. */
export function isGarbledUtf16(bytes: Buffer): boolean {
  if (!bytes.includes(0)) return false;
  const text = bytes.toString('latin1');
  // oxlint-disable-next-line no-control-regex -- the high bytes of Greek, Cyrillic and Arabic in UTF-16
  const seemsUtf16 = /^\0[^\0]|\0[^\0]\0|[\x01-\x08][^\0]?[^\0]?\0/.test(text) || !isUtf8(bytes, 0, bytes.length);
  return seemsUtf16 && /[^\0]{2}|[\x80-\xff]/.test(text);
}
