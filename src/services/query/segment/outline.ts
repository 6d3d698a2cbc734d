/**
 * The outline of a group whose lines are all JSON. Each line alternates between gaps, such as `","level":"`, and values
 * that went into a column. So a text in a line lies within a gap, lies within such a value, or has the first or last
 * byte of a gap. With the distinct gaps and the alphabet of each column, a search can often do without the lines.
 */
import { viewOf } from '../../../lib/base/byte-buffer.js';
import type { LineBytes } from '../pipeline/needle.js';
import type { ColumnBuilder } from './write/column-builder.js';
import { Dictionary } from './dictionary.js';
import type { PartReader, PartWriter } from './part.js';

/** Arrays and values with escapes are parts of gaps. If they vary much, the group has no outline. */
const gapBytesMax = 2 ** 13;

export interface OutlinedColumn {
  /** The distinct bytes of the values, also of those that the column has not kept. */
  readonly alphabet: Buffer;
  /** Whether each value is in its line as it is in the column, which is not so for one with escapes. */
  readonly isVerbatim: boolean;
}

export interface Outline {
  /** The distinct gaps, one after another. */
  readonly gaps: Buffer;
  /** The first and last bytes of the gaps. */
  readonly edges: ReadonlySet<number>;
  /** The JSON columns, by name. */
  readonly columns: ReadonlyMap<string, OutlinedColumn>;
}

export interface ColumnNotes {
  readonly hasByte: Uint8Array;
  isVerbatim: boolean;
  /** The bytes of this many entries of the column's dictionary are in `hasByte`. */
  entries: number;
  /** The number of the gap before the last value, or -1. The next value mostly has the same, which saves a hash. */
  gap: number;
}

export class OutlineWriter {
  readonly #gaps = new Dictionary();
  readonly #columns = new Map<ColumnBuilder, ColumnNotes>();
  #bytes: Buffer = Buffer.alloc(0);
  #view: DataView | undefined;
  /** Where the current gap begins. */
  #at = 0;

  get isTooLarge(): boolean {
    return this.#gaps.content.length > gapBytesMax;
  }

  beginLine({ bytes, start }: LineBytes): void {
    if (bytes !== this.#bytes) this.#view = viewOf(bytes);
    this.#bytes = bytes;
    this.#at = start;
  }

  notesOf(column: ColumnBuilder): ColumnNotes {
    const noted = this.#columns.get(column) ?? { hasByte: new Uint8Array(256), isVerbatim: true, entries: 0, gap: -1 };
    this.#columns.set(column, noted);
    return noted;
  }

  /**
   * Takes the values that columns get, in the order of the line.
   *
   * @param entry the value's number in the column's dictionary, or -1
   */
  addValue(noted: ColumnNotes, { bytes, start, end }: LineBytes, entry: number): void {
    if (bytes === this.#bytes && start > this.#at) {
      if (noted.gap < 0 || !this.#gaps.is(noted.gap, bytes, this.#at, start, this.#view))
        noted.gap = this.#gaps.add(bytes, this.#at, start, this.#view);
      this.#at = end;
    } else noted.isVerbatim = false;
    if (entry >= 0 && entry < noted.entries) return;
    noted.entries = Math.max(noted.entries, entry + 1);
    const { hasByte } = noted;
    for (let at = start; at < end; at += 1) hasByte[bytes[at] as number] = 1;
  }

  endLine({ end }: LineBytes): void {
    this.#gaps.add(this.#bytes, this.#at, end, this.#view);
  }

  write(out: PartWriter, byName: ReadonlyMap<string, ColumnBuilder>): void {
    const gaps = this.#gaps;
    out.number(gaps.size);
    for (let gap = 0; gap < gaps.size; gap += 1) out.sized(gaps.content.bytes, gaps.start(gap), gaps.end(gap));
    out.number(this.#columns.size);
    for (const [name, column] of byName) {
      const noted = this.#columns.get(column);
      if (noted === undefined) continue;
      out.sized(Buffer.from(name));
      out.number(Number(noted.isVerbatim));
      out.sized(Uint8Array.from([...noted.hasByte.keys()].filter((byte) => noted.hasByte[byte] === 1)));
    }
  }
}

/** @throws SegmentUnreadable */
export function readOutline(input: PartReader): Outline {
  const gaps = Array.from({ length: input.count() }, () => input.sized());
  const columns = new Map<string, OutlinedColumn>();
  for (let left = input.count(); left > 0; left -= 1)
    columns.set(input.text(), { isVerbatim: input.atMost(1) === 1, alphabet: input.sized() });
  return { gaps: Buffer.concat(gaps), edges: new Set(gaps.flatMap((gap) => [gap[0] ?? 0, gap.at(-1) ?? 0])), columns };
}
