/** A column of texts: a dictionary, and a code for each row. */
import { isAscii } from 'node:buffer';
import { setLineRange, type MutableLine } from '../pipeline/parser.js';
import { unreadable, type PartReader } from './part.js';
import { decodeCodes } from './scanner/scanner.js';

/** The row has no such field. */
export const noCode = 0;
/** The column does not store the value, which must be taken from the record. */
export const unknownCode = 1;
/** The code of the dictionary's first entry. */
export const firstCode = 2;

export interface ColumnValues {
  /** The code of each row of the group. */
  readonly codes: Uint16Array;
  /** All codes are below this number. */
  readonly size: number;
  /** Some row may have `unknownCode`. */
  readonly hasUnknown: boolean;
  /** Returns '' for `noCode`. */
  text(code: number): string;
  /** Parses the text as a decimal number of up to 15 digits, without creating a string. Returns NaN for any other text. */
  plainNumber(code: number): number;
  /** Points `into` at the bytes of `text(code)`, and returns it. Returns undefined if the column has only the string. */
  show?(code: number, into: MutableLine): MutableLine | undefined;
}

/**
 * A field of a group's rows: one text that all rows share, '' if no row has the field, per-row values, or undefined if
 * unknown.
 */
export type Column = string | ColumnValues | undefined;

export type StoredColumn = string | ByteValues | undefined;

/** With at most this many codes, each is stored as one byte, which needs no decoding. */
const byteCodes = 256;

const powersOfTen = Array.from({ length: 16 }, (_, power) => Number(`1e${power}`));

/** Once this many texts of a column were needed, it is cheaper to decode all at once, and to slice the string. */
const singleTextsMax = 64;

export class ByteValues implements ColumnValues {
  readonly codes: Uint16Array;
  readonly size: number;
  readonly hasUnknown: boolean;
  /** The text of a code is `bytes[bounds[code], bounds[code + 1])`. */
  readonly bytes: Buffer;
  readonly bounds: Uint32Array;
  #texts: (string | undefined)[] | undefined;
  #textCount = 0;
  #asciiText: string | undefined;

  constructor(codes: Uint16Array, bytes: Buffer, bounds: Uint32Array, hasUnknown: boolean) {
    this.codes = codes;
    this.size = bounds.length - 1;
    this.hasUnknown = hasUnknown;
    this.bytes = bytes;
    this.bounds = bounds;
  }

  text(code: number): string {
    const texts = (this.#texts ??= new Array<string | undefined>(this.size).fill(undefined));
    return (texts[code] ??= this.#decode(this.bounds[code] as number, this.bounds[code + 1] as number));
  }

  show(code: number, into: MutableLine): MutableLine {
    setLineRange(into, this.bytes, this.bounds[code] as number, this.bounds[code + 1] as number);
    return into;
  }

  #decode(start: number, end: number): string {
    if (++this.#textCount === singleTextsMax && isAscii(this.bytes)) this.#asciiText = this.bytes.toString('latin1');
    return this.#asciiText?.slice(start, end) ?? this.bytes.toString('utf8', start, end);
  }

  plainNumber(code: number): number {
    const { bytes } = this;
    const end = this.bounds[code + 1] as number;
    let at = this.bounds[code] as number;
    const isNegative = bytes[at] === 0x2d;
    let digits = 0;
    let point = -1;
    let whole = 0;
    for (at += Number(isNegative); at < end; at += 1) {
      const digit = (bytes[at] as number) - 0x30;
      if (digit === -2 && point < 0) point = digits;
      else if (digit < 0 || digit > 9) return NaN;
      else {
        whole = 10 * whole + digit;
        digits += 1;
      }
    }
    if (digits === 0 || digits >= powersOfTen.length) return NaN;
    // Both operands are exact, so the quotient is the double nearest to the decimal.
    const value = point < 0 ? whole : whole / (powersOfTen[digits - point] as number);
    return isNegative ? -value : value;
  }
}

/**
 * @param codes is filled
 * @throws SegmentUnreadable
 */
export function readValues(input: PartReader, codes: Uint16Array): ByteValues {
  const used = firstCode + input.atMost(codes.length);
  // Every byte is a code, so that none needs a check.
  const size = Math.max(used, byteCodes);
  const bounds = new Uint32Array(size + 1);
  let end = 0;
  for (let code = firstCode; code < size; code += 1) bounds[code + 1] = end += code < used ? input.number() : 0;
  const bytes = input.raw(end);
  if (used <= byteCodes) codes.set(input.raw(codes.length));
  else if (decodeCodes(input, codes, firstCode) !== used) throw unreadable('a column does not fit its dictionary');
  const hasUnknown =
    used <= byteCodes ? input.bytes.includes(unknownCode, input.position - codes.length) : codes.includes(unknownCode);
  return new ByteValues(codes, bytes, bounds, hasUnknown);
}
