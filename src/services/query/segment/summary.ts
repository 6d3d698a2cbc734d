/** The part of a segment file that counts the records of each source, so that a count over a long time reads no group. */
import type { SourceCount } from '../common/records.js';
import { nanosOf, nanosPerMs } from './directory.js';
import { labelSetsOf } from './label-sets.js';
import type { PartReader, PartWriter } from './part.js';
import { extremesOf, type SegmentRows } from './rows.js';
import type { SegmentFile } from './segment-file.js';
import { noTotals, type IndexedSources } from './source-totals.js';

export interface Summary extends IndexedSources {
  /** Returns one of the totals with its labels and its exact times. */
  sourceAt(index: number): SourceCount;
}

/** With more sources, the summary would be little smaller than the runs of all groups. */
const sourcesMax = (records: number): number => Math.min(4096, Math.max(64, records / 16));
const attributeNamesMax = 1024;

/**
 * Writes nothing if there is too much to list.
 *
 * @param order has the records of each source together
 * @param attributeNames undefined when a group has too many to list
 */
export function writeSummary(
  out: PartWriter,
  rows: SegmentRows,
  order: Uint32Array,
  attributeNames: ReadonlySet<string> | undefined,
): void {
  const { labelSets, sources, lengths, times, nanos } = rows;
  if (
    labelSets.size > sourcesMax(order.length) ||
    attributeNames === undefined ||
    attributeNames.size > attributeNamesMax
  )
    return;
  out.number(attributeNames.size);
  for (const name of attributeNames) out.sized(Buffer.from(name));
  for (let from = 0, to = 0; from < order.length; from = to) {
    const source = sources[order[from] as number] as number;
    let bytes = 0;
    for (; to < order.length && sources[order[to] as number] === source; to += 1)
      bytes += lengths[order[to] as number] as number;
    const { earliest, latest } = extremesOf(order.subarray(from, to), rows);
    out.sized(labelSets.content.bytes, labelSets.start(source), labelSets.end(source));
    out.number(to - from);
    out.number(bytes);
    for (const record of [earliest, latest]) {
      out.signed(times[record] as number);
      out.number(nanos[record] as number);
    }
  }
}

/** Returns undefined if the summary is empty. @throws SegmentUnreadable */
export const summaryOf = (file: SegmentFile, topic: string): Summary | undefined =>
  file.directory.summary.size === 0
    ? undefined
    : file.decoded(file.directory.summary, 2, (input) => summaryFrom(readSummary(input, topic)));

interface StoredSummary extends Pick<Summary, 'totals'> {
  readonly attributeNames: ReadonlySet<string>;
  readonly minNanos: readonly number[];
  readonly maxNanos: readonly number[];
}

function readSummary(input: PartReader, topic: string): StoredSummary {
  const attributeNames = new Set(Array.from({ length: input.count() }, () => input.text()));
  const totals = noTotals(labelSetsOf(topic));
  const [minNanos, maxNanos]: [number[], number[]] = [[], []];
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

/** The closures are made here, where they cannot keep the part's bytes in memory. */
const summaryFrom = ({ attributeNames, totals, minNanos, maxNanos }: StoredSummary): Summary => ({
  totals,
  mayHaveAttribute: (name) => attributeNames.has(name),
  sourceAt: (at) => ({
    labels: totals.labelSets.at(totals.sources[at] as number),
    records: totals.records[at] as number,
    bytes: totals.bytes[at] as number,
    minNanos: nanosOf(totals.minMs[at] as number, minNanos[at] as number),
    maxNanos: nanosOf(totals.maxMs[at] as number, maxNanos[at] as number),
  }),
});
