/** A key as the lines of a group have it, with what the segment's writer has worked out for it. */
import { seedOf, seedsBeforeUnderscores, type ValueKeys } from '../../filter/value-keys.js';
import type { LineBytes } from '../../pipeline/needle.js';
import { nameOfKey } from '../../pipeline/parser.js';
import type { ColumnBuilder } from './column-builder.js';
import type { ColumnNotes } from '../outline.js';

/** An array or an empty object has no value, and is shown by where it begins. */
export const isCompound = ({ bytes, start, end }: LineBytes): boolean =>
  start === end && (bytes[start] === 0x5b || bytes[start] === 0x7b);

export class FieldKey {
  /** The key's number in the group's dictionary of keys, or -1. */
  readonly number: number;
  readonly name: string;
  /** The depth at which the key was seen last. It is -1, without a column, until a line that is valid to its end has it. */
  depth = -1;
  column: ColumnBuilder | undefined;
  /** What the group's outline knows of the column. */
  outlined: ColumnNotes | undefined;
  /** The key that followed this one last. It mostly does so again, which saves a look-up. */
  next: FieldKey | undefined;
  readonly #seed: number;
  /** The seeds of the objects that the key may lie in. */
  readonly #parents: number[];
  /** The keys of the last block that had this one. */
  #values: ValueKeys | undefined;
  /** A bit for each of the column's first 30 entries that `#values` has already. */
  #keyedEntries = 0;

  constructor(number: number, { bytes, start, end }: LineBytes) {
    this.number = number;
    this.name = nameOfKey(bytes, start, end);
    this.#seed = seedOf(this.name);
    // A dot has become `_`, and so may other characters have, which only adds keys. An empty key has the name `_`.
    this.#parents = bytes.subarray(start, end).includes(0x2e) ? seedsBeforeUnderscores(this.name) : [];
    if (bytes[start] === 0x2e) this.#parents.push(seedOf('_'));
  }

  /** Gives a value to its block's filter. @param entry the value's number in the column, or -1 */
  addValue(values: ValueKeys, value: LineBytes, entry: number): void {
    if (values !== this.#values) this.#beginBlock(values);
    const bit = entry >= 0 && entry < 30 ? 1 << entry : 0;
    if ((this.#keyedEntries & bit) !== 0) return;
    this.#keyedEntries |= bit;
    if (isCompound(value)) values.addCompound(this.#seed);
    else values.add(this.#seed, value.bytes, value.start, value.end);
  }

  #beginBlock(values: ValueKeys): void {
    this.#values = values;
    this.#keyedEntries = 0;
    for (const parent of this.#parents) values.addCompound(parent);
  }
}
