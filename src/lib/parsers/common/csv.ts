/** Splits a row of CSV (RFC 4180). Spaces may stand around a quoted cell, and a quote inside a bare one is text. */
import { fieldKey, type FieldKey, type ParsedFields } from './fields.js';

const quote = 0x22;
const space = 0x20;
const unnamed = fieldKey('');

/** The recognised delimiters, most likely first. */
export const csvDelimiters: readonly number[] = [...Buffer.from(',;\t|')];

/** Adds the cells as fields; those beyond `keys` have an empty name. Returns the row's problem, if any. */
export function splitCsv(
  bytes: Buffer,
  start: number,
  end: number,
  delimiter: number,
  keys: readonly FieldKey[],
  skipsSpaces: boolean,
  fields: ParsedFields,
): string | undefined {
  for (let at = start, cell = 0; at <= end; at += 1, cell += 1) {
    const key = keys[cell] ?? unnamed;
    const opening = skipSpaces(bytes, at, end, delimiter);
    if (opening === end || bytes[opening] !== quote) {
      const cellStart = skipsSpaces ? opening : at;
      while (at < end && bytes[at] !== delimiter) at += 1;
      fields.add(key, bytes, cellStart, at);
      continue;
    }
    const closing = closingQuote(bytes, opening + 1, end);
    if (closing < 0) return `the quote of cell ${cell + 1} is not closed`;
    addQuoted(key, bytes, opening + 1, closing, fields);
    at = skipSpaces(bytes, closing + 1, end, delimiter);
    if (at < end && bytes[at] !== delimiter) return `cell ${cell + 1} has text after its closing quote`;
  }
  return undefined;
}

/** Works like `splitCsv`, for formats in which a quote is text. */
export function splitUnquoted(
  bytes: Buffer,
  start: number,
  end: number,
  delimiter: number,
  keys: readonly FieldKey[],
  fields: ParsedFields,
): void {
  for (let at = start, cell = 0; at <= end; at += 1, cell += 1) {
    const cellStart = at;
    while (at < end && bytes[at] !== delimiter) at += 1;
    fields.add(keys[cell] ?? unnamed, bytes, cellStart, at);
  }
}

/**
 * Whether a line ends within a quoted cell, so that the row continues.
 * @param isInQuotes whether the line starts within one
 */
export function endsInQuotes(
  bytes: Buffer,
  start: number,
  end: number,
  delimiters: readonly number[],
  isInQuotes: boolean,
): boolean {
  let at = isInQuotes ? closingQuote(bytes, start, end) : start - 1;
  if (isInQuotes && at < 0) return true;
  for (at += 1; at < end; at += 1) {
    if (bytes[at] !== quote) continue;
    let before = at - 1;
    while (before >= start && bytes[before] === space && delimiters[0] !== space) before -= 1;
    if (before >= start && !delimiters.includes(bytes[before] as number)) continue;
    at = closingQuote(bytes, at + 1, end);
    if (at < 0) return true;
  }
  return false;
}

function skipSpaces(bytes: Buffer, start: number, end: number, delimiter: number): number {
  let at = start;
  if (delimiter !== space) while (at < end && bytes[at] === space) at += 1;
  return at;
}

/** Returns -1 if the quote is not closed. */
function closingQuote(bytes: Buffer, start: number, end: number): number {
  for (let at = start; at < end; at += 1) {
    if (bytes[at] !== quote) continue;
    if (at + 1 === end || bytes[at + 1] !== quote) return at;
    at += 1;
  }
  return -1;
}

function addQuoted(key: FieldKey, bytes: Buffer, start: number, end: number, fields: ParsedFields): void {
  const target = fields.reserve(end - start);
  let to = fields.used;
  for (let at = start; at < end; at += bytes[at] === quote ? 2 : 1) target[to++] = bytes[at] as number;
  fields.addWritten(key, to);
}
