/** Mines the hits that were read, and sorts them into the rows of an answer. */
import { Miner } from '../../../lib/patterns/miner.js';
import { maskedPageOf, type Kind, type LabelSet, type MaskedPage } from './mask-task.js';
import type { ReadCell } from './reading.js';

/** A pattern, or its lines of one level. */
export interface Row {
  readonly pattern: string;
  readonly lines: Line[];
  readonly linesBefore: Line[];
}

export interface Line {
  readonly cell: ReadCell;
  readonly kind: Kind;
  readonly labels: LabelSet;
  readonly seq: number;
  /** Since the start of the range; negative in the time before. */
  readonly offsetMs: number;
}

export interface RowOptions {
  readonly byLevel: boolean;
  /** As in Loki, `<_>` stands for one byte at least. */
  readonly needsByte: boolean;
}

export const weightOf = (lines: readonly Line[]): number => lines.reduce((sum, { cell }) => sum + cell.weight, 0);

export function rowsOf(now: readonly ReadCell[], before: readonly ReadCell[], options: RowOptions): Row[] {
  const miner = new Miner();
  const pages = [...now, ...before].flatMap((cell, index) =>
    cell.pages.map((bytes) => {
      const page = maskedPageOf(bytes);
      return {
        cell,
        page,
        isBefore: index >= now.length,
        shapes: page.kinds.map(({ shape }) => miner.addShape(shape)),
      };
    }),
  );
  const { patterns, patternOfShape } = miner.finish(options.needsByte);
  const rows = new Map<string, Row>();
  for (const { cell, page, isBefore, shapes } of pages) {
    const linesOfKind = page.kinds.map(({ level }, kind) => {
      const index = patternOfShape[shapes[kind] as number] as number;
      const key = options.byLevel ? `${index} ${level}` : `${index}`;
      const row = rows.get(key) ?? { pattern: patterns[index] as string, lines: [], linesBefore: [] };
      rows.set(key, row);
      return isBefore ? row.linesBefore : row.lines;
    });
    page.kindOf.forEach((kind, hit) => linesOfKind[kind]?.push(lineOf(cell, page, hit)));
  }
  return [...rows.values()];
}

function lineOf(cell: ReadCell, page: MaskedPage, hit: number): Line {
  return {
    cell,
    kind: page.kinds[page.kindOf[hit] as number] as Kind,
    labels: page.labelSets[page.labelSetOf[hit] as number] as LabelSet,
    seq: page.seqs[hit] as number,
    offsetMs: page.offsetsMs[hit] as number,
  };
}

/** The lines that show what the row is: those of the range, or without any those before. */
export const shownLines = ({ lines, linesBefore }: Row): Line[] => (lines.length > 0 ? lines : linesBefore);

/** The level that most of the lines have. */
export function levelOf(lines: readonly Line[]): string {
  const weights = new Map<string, number>();
  for (const { kind, cell } of lines) weights.set(kind.level, (weights.get(kind.level) ?? 0) + cell.weight);
  return [...weights].reduce((best, each) => (each[1] > best[1] ? each : best))[0];
}

/** The weight of the lines in each of `count` steps from `startMs` on. */
export function trendOf(lines: readonly Line[], startMs: number, stepMs: number, count: number): number[] {
  const trend = new Array<number>(count).fill(0);
  for (const { offsetMs, cell } of lines) {
    const step = Math.max(0, Math.min(count - 1, Math.floor((offsetMs - startMs) / stepMs)));
    trend[step] = (trend[step] as number) + cell.weight;
  }
  return trend;
}
