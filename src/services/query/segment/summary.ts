/** The part of a segment file that counts the records of each source, so that a count over a long time reads no group. */
import { nanosPerMs } from './directory.js';
import { labelSetsOf } from './label-sets.js';
import type { PartReader } from './part.js';
import type { SegmentFile } from './segment-file.js';
import { noTotals, type IndexedSources } from './source-totals.js';

export interface Summary extends IndexedSources {
  /** Summaries with the same key have the same names of attributes. */
  readonly attributesKey: string;
  /** The nanoseconds after each of the totals' `minMs` and `maxMs`. */
  readonly minNanos: readonly number[];
  readonly maxNanos: readonly number[];
}

/** Returns undefined if the summary is empty. @throws SegmentUnreadable */
export const summaryOf = (file: SegmentFile, topic: string): Summary | undefined =>
  file.directory.summary.size === 0
    ? undefined
    : file.decoded(file.directory.summary, 1, (input) => summaryFrom(readSummary(input, topic)));

interface StoredSummary extends Pick<Summary, 'totals' | 'minNanos' | 'maxNanos'> {
  readonly attributeNames: ReadonlySet<string>;
}

function readSummary(input: PartReader, topic: string): StoredSummary {
  const attributeNames = new Set(Array.from({ length: input.count() }, () => input.text()));
  const totals = noTotals(labelSetsOf(topic));
  const minNanos: number[] = [];
  const maxNanos: number[] = [];
  while (input.left > 0) {
    totals.sources.push(totals.labelSets.read(input));
    totals.records.push(input.number());
    totals.bytes.push(input.number());
    totals.minMs.push(input.signed());
    minNanos.push(input.atMost(nanosPerMs - 1));
    totals.maxMs.push(input.signed());
    maxNanos.push(input.atMost(nanosPerMs - 1));
  }
  return { attributeNames, totals, minNanos, maxNanos };
}

/** The closure is made here, where it cannot keep the part's bytes in memory. */
const summaryFrom = ({ attributeNames, totals, minNanos, maxNanos }: StoredSummary): Summary => ({
  totals,
  mayHaveAttribute: (name) => attributeNames.has(name),
  attributesKey: JSON.stringify([...attributeNames].sort()),
  minNanos,
  maxNanos,
});
