/** The part of a segment file that counts the records of each source, so that a count over a long time reads no group. */
import type { SourceCount } from '../common/records.js';
import { readLabels } from '../records/fields.js';
import { nanosOf, nanosPerMs } from './directory.js';
import type { PartReader, PartWriter } from './part.js';
import { extremesOf, type SegmentRows } from './rows.js';

export interface Summary {
  readonly mayHaveAttribute: (name: string) => boolean;
  /** Sources are decoded lazily, since the first one often shows that the summary is of no use. */
  readonly sources: Iterable<SourceCount>;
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

/** @throws SegmentUnreadable, also while the sources are read */
export function readSummary(input: PartReader, topic: string): Summary | undefined {
  if (input.left === 0) return undefined;
  const names = new Set(Array.from({ length: input.count() }, () => input.text()));
  const readTime = (): bigint => nanosOf(input.signed(), input.atMost(nanosPerMs - 1));
  function* sources(): Generator<SourceCount> {
    while (input.left > 0) {
      const labels = readLabels(topic, input.bytes, input.skip(input.number()), input.position);
      yield { labels, records: input.number(), bytes: input.number(), minNanos: readTime(), maxNanos: readTime() };
    }
  }
  return { mayHaveAttribute: (name) => names.has(name), sources: sources() };
}
