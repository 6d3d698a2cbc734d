/** The totals of sources in a segment, as columns of numbers. All functions throw SegmentUnreadable. */
import type { Block, RowGroup } from './directory.js';
import { fieldListOf, listsAttribute, type FieldList } from './field-list.js';
import { labelSetsOf, type LabelSets } from './label-sets.js';
import { unreadable, type PartReader } from './part.js';
import type { SegmentFile } from './segment-file.js';

/** Each array has an item for each source of a summary, or for each run of a block. */
export interface SourceTotals {
  readonly labelSets: LabelSets;
  /** The source's number in `labelSets`. */
  readonly sources: number[];
  readonly records: number[];
  readonly bytes: number[];
  /** A record has a time in each of these two milliseconds, and none lies outside of them. */
  readonly minMs: number[];
  readonly maxMs: number[];
}

/** A run's encoded labels lie between these offsets of the group's part `runs`. */
export interface RunTotals extends SourceTotals {
  readonly labelStarts: number[];
  readonly labelEnds: number[];
}

export interface IndexedSources {
  readonly totals: SourceTotals;
  readonly mayHaveAttribute: (name: string) => boolean;
}

export const noTotals = (labelSets: LabelSets): SourceTotals => ({
  labelSets,
  sources: [],
  records: [],
  bytes: [],
  minMs: [],
  maxMs: [],
});

/** Returns the runs of each block of the group, through the worker's cache. */
export const runTotalsOf = (file: SegmentFile, group: RowGroup, topic: string): readonly RunTotals[] =>
  file.decoded(group.parts.runs, 1.5, (input) => readRuns(input, group, labelSetsOf(topic)));

/** Returns the runs of a block, in the order in which `GroupReader` has them. */
export function sourcesOfBlock(file: SegmentFile, block: Block, topic: string): IndexedSources {
  const group = file.directory.groups.find(({ blocks }) => blocks.includes(block)) as RowGroup;
  const all = runTotalsOf(file, group, topic);
  let fields: FieldList | undefined;
  return {
    totals: all[group.blocks.indexOf(block)] as SourceTotals,
    mayHaveAttribute: (name) => listsAttribute((fields ??= fieldListOf(file, group)), name),
  };
}

const runArrays = ['sources', 'records', 'bytes', 'minMs', 'maxMs', 'labelStarts', 'labelEnds'] as const;

function readRuns(input: PartReader, { blocks }: RowGroup, labelSets: LabelSets): RunTotals[] {
  let minMs = 0;
  return blocks.map(({ rowCount, runCount }) => {
    const totals = { ...noTotals(labelSets), labelStarts: [] as number[], labelEnds: [] as number[] };
    let rowsLeft = rowCount;
    for (let run = 0; run < runCount; run += 1) {
      const source = labelSets.read(input);
      totals.sources.push(source);
      totals.labelStarts.push(input.position - labelSets.lengthOf(source));
      totals.labelEnds.push(input.position);
      const rows = input.atMost(rowsLeft);
      rowsLeft -= rows;
      totals.records.push(rows);
      totals.bytes.push(input.number());
      totals.minMs.push((minMs += input.signed()));
      totals.maxMs.push(minMs + input.number());
    }
    if (rowsLeft > 0 || runCount === 0) throw unreadable('the runs do not fill their block');
    // An array that has grown has room for at least 17 items, and most blocks have fewer runs. Its copy has none to spare.
    for (const name of runArrays) totals[name] = totals[name].slice();
    return totals;
  });
}
