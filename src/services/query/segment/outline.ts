/**
 * The outline of a group's lines of valid JSON. Each line alternates between gaps, such as `","level":"`, and values
 * that went into a column. So a text in a line lies within a gap, lies within such a value, or has the first or last
 * byte of a gap. With the distinct gaps and the alphabet of each column, a search can often do without the lines.
 */
import type { PartReader } from './part.js';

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

/** @throws SegmentUnreadable */
export function readOutline(input: PartReader): Outline {
  const gaps = Array.from({ length: input.count() }, () => input.sized());
  const columns = new Map<string, OutlinedColumn>();
  for (let left = input.count(); left > 0; left -= 1)
    columns.set(input.text(), { isVerbatim: input.atMost(1) === 1, alphabet: input.sized() });
  return { gaps: Buffer.concat(gaps), edges: new Set(gaps.flatMap((gap) => [gap[0] ?? 0, gap.at(-1) ?? 0])), columns };
}
