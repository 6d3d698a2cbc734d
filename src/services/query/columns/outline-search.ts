/** Finds the lines of JSON that contain a literal by searching the dictionaries of their columns. */
import type { Literal } from '../common/records.js';
import type { LiteralFinder } from '../filter/literal-finder.js';
import type { GroupReader } from '../segment/group-reader.js';
import { firstCode } from '../segment/values.js';

/** A search may need only one block of the group, whose text is read sooner than more columns are. */
const columnsMax = 16;
/** The first bytes of U+212A and U+017F, which `k` and `s` match when case is ignored. */
const wideForms: Readonly<Record<number, number>> = { 0x6b: 0xe2, 0x73: 0xc5 };

/**
 * Returns a flag for each row of the group, or undefined if only the lines can tell. Like any use of the finder, this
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
): Uint8Array | undefined {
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

  const found = new Uint8Array(group.rowCount);
  for (const [name] of wanted) {
    const column = group.column('json', name);
    if (column === undefined || (typeof column === 'object' && column.hasUnknown)) return undefined;
    if (!finder.open(typeof column === 'string' ? Buffer.from(column) : column.bytes)) return undefined;
    if (finder.find(0) < 0) continue;
    if (typeof column === 'string') return found.fill(1);
    const { codes, bounds, size } = column;
    const byCode = new Uint8Array(size);
    for (let code = firstCode; code < size; code += 1)
      byCode[code] = Number(finder.isWithin(bounds[code] as number, bounds[code + 1] as number));
    for (let row = 0; row < found.length; row += 1) (found[row] as number) |= byCode[codes[row] as number] as number;
  }
  return found;
}

function canSpell(alphabet: Buffer, { bytes, ignoresCase }: Literal): boolean {
  const hasOtherCase = (byte: number): boolean =>
    byte >= 0x61 && byte <= 0x7a && (alphabet.includes(byte - 0x20) || alphabet.includes(wideForms[byte] ?? byte));
  return bytes.every((byte) => alphabet.includes(byte) || (ignoresCase && hasOtherCase(byte)));
}
