/**
 * Lets masks see a text as a terminal shows it, without colour codes and other escape sequences (ECMA-48). Masks must see through
 * more than src/lib/parsers/common/colors.ts removes, which is fixed by the search index: sequences that are spelled out or cut short,
 * and titles.
 */
import { firstIndexWhere } from '../../lib/base/binary-search.js';
import { escapeByte } from '../../lib/parsers/common/colors.js';
import type { Replacement } from './replacements.js';

const backslash = 0x5c;
/** JSON and web servers spell ESC out, and each further level of JSON doubles the backslash. */
const escape = String.raw`(?:\x1b|\\{1,4}(?:u00|x)1[bB])`;
/** The address of a link and a title have at most this many bytes. */
export const sequenceTextBytesMax = 2048;
/** The end of a text may cut a sequence short. */
const unfinished = String.raw`(?:\[[ -?]*|[ -/]*)$`;
/** The alternatives are colours and movements, character sets such as the `(B` of `tput sgr0`, and links or titles. */
const sequences = new RegExp(
  String.raw`${escape}(?:\[[ -?]*[@-~]|[(-+][0-~]|\][^\x07\x1b]{0,${sequenceTextBytesMax}}(?:\x07|\x1b\\)|${unfinished})`,
  'g',
);
const unfinishedSequence = new RegExp(escape + unfinished);

interface PlainText {
  readonly bytes: Buffer;
  /** Each sequence was at this offset of the plain text, and this many bytes were removed up to its end. */
  readonly gaps: readonly { readonly at: number; readonly removed: number }[];
}

/** Returns undefined if the text has no sequence. */
export function withoutColours(bytes: Buffer): PlainText | undefined {
  if (!bytes.includes(escapeByte) && !bytes.includes(backslash)) return undefined;
  const gaps: PlainText['gaps'][number][] = [];
  let removed = 0;
  const plain = bytes.toString('latin1').replace(sequences, ({ length }: string, offset: number) => {
    gaps.push({ at: offset - removed, removed: (removed += length) });
    return '';
  });
  return removed === 0 ? undefined : { bytes: Buffer.from(plain, 'latin1'), gaps };
}

/**
 * Searches the text as it is written, because a pattern may spell out a sequence, and then without its sequences. A match
 * includes the sequences within it, but not those around it.
 */
export function findThroughColours(bytes: Buffer, find: (text: Buffer) => Replacement[]): Replacement[] {
  const found = find(bytes);
  const plain = withoutColours(bytes);
  if (plain === undefined) return found;
  const { gaps } = plain;
  const originOf = (offset: number): number =>
    offset + (gaps[firstIndexWhere(gaps.length, (index) => (gaps[index]?.at ?? 0) > offset) - 1]?.removed ?? 0);
  return found.concat(
    find(plain.bytes).map(({ start, end, text }) => ({ start: originOf(start), end: originOf(end - 1) + 1, text })),
  );
}

/** Returns the offset of a sequence that the end of the text has cut short, or else the length of the text. */
export const startOfUnfinishedColour = (bytes: Buffer): number =>
  unfinishedSequence.exec(bytes.toString('latin1'))?.index ?? bytes.length;
