/** Finds the lines of JSON that contain a literal by searching the dictionaries of their columns. */
import type { Literal } from '../common/records.js';
import type { LiteralFinder } from '../filter/literal-finder.js';
import { errorLabel } from '../pipeline/stage.js';
import { groupRowsMax } from '../segment/directory.js';
import type { GroupReader } from '../segment/group-reader.js';
import { firstCode, noCode } from '../segment/values.js';
import type { BlockRows } from './block-rows.js';

/** A search may need only one block of the group, whose text is read sooner than more columns are. */
const columnsMax = 16;
/** The first bytes of U+212A and U+017F, which `k` and `s` match when case is ignored. */
const wideForms: Readonly<Record<number, number>> = { 0x6b: 0xe2, 0x73: 0xc5 };

/** A row's line has a literal if the flag of its code is 1. */
export interface FlaggedRows {
  readonly codes: Uint16Array;
  readonly flags: Uint8Array;
}

const noRows: FlaggedRows = { codes: new Uint16Array(groupRowsMax), flags: Uint8Array.of(0) };
const allRows: FlaggedRows = { codes: noRows.codes, flags: Uint8Array.of(1) };

/** Whether the outline describes all lines of the remaining runs. */
export function areOutlined({ group, runs }: BlockRows): boolean {
  if (group.outline === undefined) return false;
  const errors = group.column('json', errorLabel);
  if (typeof errors !== 'object') return errors === '';
  const { codes } = errors;
  for (const { from, to } of runs) for (let row = from; row < to; row += 1) if (codes[row] !== noCode) return false;
  return true;
}

/** Returns whether an outlined line may have the byte. */
export const outlineHas = ({ outline }: GroupReader, byte: number): boolean =>
  outline !== undefined &&
  (outline.gaps.includes(byte) || [...outline.columns.values()].some(({ alphabet }) => alphabet.includes(byte)));

/**
 * Returns the flags of the group's outlined rows, or undefined if only the lines can tell. Like any use of the finder, this
 * overwrites the text of a block.
 *
 * @param finder the exact finder of the literals
 * @param escapes finds what may hide a literal, if decoded forms count. All escapes of a line are in its gaps.
 */
export function rowsContaining(
  group: GroupReader,
  literals: readonly Literal[],
  finder: LiteralFinder,
  escapes: LiteralFinder | undefined,
): FlaggedRows | undefined {
  const { outline } = group;
  if (outline === undefined) return undefined;
  // A column that is one text has U+FFFD in place of bytes that are not UTF-8.
  if (
    literals.some(({ bytes }) => bytes.some((byte) => outline.edges.has(byte)) || Buffer.from(bytes).includes('\ufffd'))
  )
    return undefined;
  const mayBeInGaps = (each: LiteralFinder): boolean => !each.open(outline.gaps) || each.find(0) >= 0;
  if (mayBeInGaps(finder) || (escapes !== undefined && mayBeInGaps(escapes))) return undefined;
  const wanted = [...outline.columns].filter(([, { alphabet }]) => literals.some((each) => canSpell(alphabet, each)));
  if (wanted.length > columnsMax || wanted.some(([, { isVerbatim }]) => !isVerbatim)) return undefined;

  let found = noRows;
  for (const [name] of wanted) {
    const trigrams = group.trigramsOf(name);
    if (trigrams !== undefined && !literals.some(({ bytes }) => trigrams.mayContain(bytes))) continue;
    const column = group.column('json', name);
    if (column === undefined || (typeof column === 'object' && column.hasUnknown)) return undefined;
    if (!finder.open(typeof column === 'string' ? Buffer.from(column) : column.bytes)) return undefined;
    if (finder.find(0) < 0) continue;
    if (typeof column === 'string') return allRows;
    const { codes, bounds, size } = column;
    const flags = new Uint8Array(size);
    for (let code = firstCode; code < size && (bounds[code] as number) < column.bytes.length; code += 1)
      flags[code] = Number(finder.isWithin(bounds[code] as number, bounds[code + 1] as number));
    found = found === noRows ? { codes, flags } : either(found, { codes, flags });
  }
  return found;
}

function either(one: FlaggedRows, other: FlaggedRows): FlaggedRows {
  const codes = new Uint16Array(one.codes.length);
  for (let row = 0; row < codes.length; row += 1)
    codes[row] = (one.flags[one.codes[row] as number] as number) | (other.flags[other.codes[row] as number] as number);
  return { codes, flags: Uint8Array.of(0, 1) };
}

function canSpell(alphabet: Buffer, { bytes, ignoresCase }: Literal): boolean {
  const hasOtherCase = (byte: number): boolean =>
    byte >= 0x61 && byte <= 0x7a && (alphabet.includes(byte - 0x20) || alphabet.includes(wideForms[byte] ?? byte));
  return bytes.every((byte) => alphabet.includes(byte) || (ignoresCase && hasOtherCase(byte)));
}
