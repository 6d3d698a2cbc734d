/** Mines the hits that were read, and sorts them into the rows of a response. */
import { OrderedMiner } from '../../../lib/patterns/ordered-miner.js';
import { decodePages, type LineKind, type LabelSet, type MaskedPage } from '../common/masked-pages.js';
import type { ReadCell } from './reading.js';

/** A pattern, or its lines of one level. */
export interface PatternRow {
  readonly pattern: string;
  readonly lines: SampledLine[];
  readonly linesBefore: SampledLine[];
  /** The kinds of `lines` and `linesBefore`. The list may have duplicates. */
  readonly kinds: LineKind[];
}

export interface SampledLine {
  readonly cell: ReadCell;
  readonly kind: LineKind;
  readonly labels: LabelSet;
  readonly seq: number;
  /** The time since the start of the range. It is negative for a line of the earlier period. */
  readonly offsetMs: number;
}

export interface RowOptions {
  readonly byLevel: boolean;
  /** Whether `<_>` must match at least one byte, as it does in Loki. */
  readonly needsByte: boolean;
}

export const totalWeightOf = (lines: readonly SampledLine[]): number =>
  lines.reduce((sum, { cell }) => sum + cell.weight, 0);

export function patternRowsOf(
  now: readonly ReadCell[],
  before: readonly ReadCell[],
  options: RowOptions,
): PatternRow[] {
  const miner = new OrderedMiner();
  const pages = [...now, ...before].flatMap((cell, index) => {
    const decoded = cell.pages.flatMap(decodePages);
    const cellAt = cellsByTime(cell, decoded);
    return decoded.map((page) => {
      const counts = new Uint32Array(page.kinds.length);
      for (const kind of page.kindOf) counts[kind] = (counts[kind] as number) + 1;
      return {
        cellAt,
        page,
        isBefore: index >= now.length,
        shapes: page.kinds.map(({ shape }, kind) => miner.add(shape, counts[kind])),
      };
    });
  });
  const { patterns, patternOfShape } = miner.finish(options.needsByte);
  const rows = new Map<string, PatternRow>();
  for (const { cellAt, page, isBefore, shapes } of pages) {
    const linesOfKind = page.kinds.map((kind, at) => {
      const index = patternOfShape[shapes[at] as number] as number;
      const key = options.byLevel ? `${index} ${kind.level}` : `${index}`;
      const row = rows.get(key) ?? { pattern: patterns[index] as string, lines: [], linesBefore: [], kinds: [] };
      rows.set(key, row);
      row.kinds.push(kind);
      return isBefore ? row.linesBefore : row.lines;
    });
    page.kindOf.forEach((kind, hit) =>
      linesOfKind[kind]?.push(lineOf(cellAt(page.offsetsMs[hit] as number), page, hit)),
    );
  }
  return [...rows.values()];
}

/** Gives each slice of a cell its own weight, so that the lines of each add up to its count. */
function cellsByTime(cell: ReadCell, pages: readonly MaskedPage[]): (offsetMs: number) => ReadCell {
  const { slices } = cell;
  if (slices === undefined) return () => cell;
  const endsMs = slices.map(({ endMs }) => endMs);
  let last = 0;
  // Neighbouring hits are mostly in the same slice.
  const sliceAt = (offsetMs: number): number => {
    while (last > 0 && offsetMs < (endsMs[last - 1] as number)) last -= 1;
    while (last < endsMs.length - 1 && offsetMs >= (endsMs[last] as number)) last += 1;
    return last;
  };
  const records = slices.map(() => 0);
  for (const { offsetsMs } of pages) for (const offsetMs of offsetsMs) (records[sliceAt(offsetMs)] as number) += 1;
  const cells = slices.map(({ count }, at) => ({ ...cell, weight: count / Math.max(1, records[at] as number) }));
  return (offsetMs) => cells[sliceAt(offsetMs)] as ReadCell;
}

function lineOf(cell: ReadCell, page: MaskedPage, hit: number): SampledLine {
  return {
    cell,
    kind: page.kinds[page.kindOf[hit] as number] as LineKind,
    labels: page.labelSets[page.labelSetOf[hit] as number] as LabelSet,
    seq: page.seqs[hit] as number,
    offsetMs: page.offsetsMs[hit] as number,
  };
}

/** Returns the lines that represent the row: those of the current period, or those of the earlier one if there are none. */
export const shownLines = ({ lines, linesBefore }: PatternRow): SampledLine[] =>
  lines.length > 0 ? lines : linesBefore;

/** Returns the most frequent level of the lines. */
export function levelOf(lines: readonly SampledLine[]): string {
  const weights = new Map<string, number>();
  for (const { kind, cell } of lines) weights.set(kind.level, (weights.get(kind.level) ?? 0) + cell.weight);
  return [...weights].reduce((best, each) =>
    each[1] > best[1] || (each[1] === best[1] && each[0] < best[0]) ? each : best,
  )[0];
}

/** Returns the example text of the oldest line that has the level. */
export function exampleOf(lines: readonly SampledLine[], level: string): string {
  const ofLevel = lines.filter(({ kind }) => kind.level === level);
  return ofLevel.reduce((oldest, line) => (line.offsetMs < oldest.offsetMs ? line : oldest)).kind.example;
}

/** Returns the weight of the lines in each of `count` steps from `startMs` on. */
export function trendOf(lines: readonly SampledLine[], startMs: number, stepMs: number, count: number): number[] {
  const trend = new Array<number>(count).fill(0);
  for (const { offsetMs, cell } of lines) {
    const step = Math.max(0, Math.min(count - 1, Math.floor((offsetMs - startMs) / stepMs)));
    trend[step] = (trend[step] as number) + cell.weight;
  }
  return trend;
}
