/** Distinguishes content whose lines end in CR alone from lines that only contain a CR, as those of a progress bar do. */

/**
 * The line ending is `unknown` up to the first LF, so no line that fits a record and ends in LF is ever split at a CR.
 * It switches to `cr` when the content ends first, or the line outgrows a record. A CR then ends a line too, until an
 * LF comes.
 */
export type LineEnds = 'unknown' | 'lf' | 'cr';

export function carriageReturnFor(lineFeed: Buffer): Buffer {
  return Buffer.from(lineFeed.map((byte) => (byte === 10 ? 13 : byte)));
}

/** Finds a byte, or a code unit of UTF-16. At an odd position the same two bytes are halves of two other characters. */
export function indexOfUnit(bytes: Buffer, unit: Buffer, from = 0): number {
  if (unit.length === 1) return bytes.indexOf(unit[0] as number, from);
  let found = bytes.indexOf(unit, from);
  while (found % 2 === 1) found = bytes.indexOf(unit, found + 1);
  return found;
}

/** @param isWhole the bytes fit a record, so they may stay one if they are a progress bar, which writes its CR before its text */
export function seemsToEndLinesWithCr(bytes: Buffer, carriageReturn: Buffer, isWhole: boolean): boolean {
  const first = indexOfUnit(bytes, carriageReturn);
  if (first < 0 || indexOfUnit(bytes, carriageReturn, first + carriageReturn.length) < 0) return false;
  return !isWhole || first > 0 || bytes.subarray(-carriageReturn.length).equals(carriageReturn);
}

/** Infers the line ending at a position from the first bytes of the content and the last before the position. */
export function lineEndsAt(head: Buffer, tail: Buffer | undefined, lineFeed: Buffer): LineEnds {
  const seen = tail === undefined ? head : Buffer.concat([head, tail]);
  if (indexOfUnit(seen, lineFeed) >= 0) return 'lf';
  if (tail === undefined) return 'unknown';
  const carriageReturn = carriageReturnFor(lineFeed);
  const isAfterCr = tail.subarray(-carriageReturn.length).equals(carriageReturn);
  return isAfterCr || seemsToEndLinesWithCr(seen, carriageReturn, true) ? 'cr' : 'unknown';
}
