/** Which records of a segment may match a log query, for a reader of batches. */
import { rejected, TextMissing } from '../columns/block-rows.js';
import { Period } from '../columns/period.js';
import type { SeqRange, TimeRange } from '../common/records.js';
import type { Segment } from '../common/segments.js';
import { SegmentUnreadable } from '../../../lib/base/ports/segment-codec.js';
import { withSegmentFile } from '../segment/segment-file.js';
import { columnQueriesOf, pipelineOf, type ColumnQuery } from './compiled.js';
import { SegmentBlocks } from './segment-blocks.js';

export interface SeqsInput {
  readonly query: string;
  readonly topic: string;
  readonly segment: Segment;
  /** Within the segment. */
  readonly range: SeqRange;
  readonly time: TimeRange;
}

/** Each range costs a load, so those of one segment are joined until there are about so many at most. */
const rangesMax = 32;
/** So are ranges that are closer than a large batch is long, which would otherwise be loaded for each of them. */
const gapWeightMin = 2 ** 20;

/** Ascending. Undefined when the file cannot be read. */
export function selectSeqs({ query, topic, segment, range, time }: SeqsInput): SeqRange[] | undefined {
  const { columns } = columnQueriesOf(query)[0] as ColumnQuery;
  const period = new Period(time);
  const width = Math.ceil((segment.toSeq - segment.fromSeq) / rangesMax);
  const found = new Map<number, SeqRange>();
  const note = (seq: number): void => {
    const slot = Math.floor((seq - segment.fromSeq) / width);
    const { fromSeq = seq, toSeq = seq } = found.get(slot) ?? {};
    if (seq < fromSeq || seq >= toSeq)
      found.set(slot, { fromSeq: Math.min(fromSeq, seq), toSeq: Math.max(toSeq, seq + 1) });
  };
  try {
    withSegmentFile(segment, (file) => {
      const blocks = new SegmentBlocks(file, topic);
      for (const number of blocks.select(pipelineOf(query), range, period)) {
        const rows = blocks.rowsOf(number);
        columns.select(rows, range, period);
        columns.filterLines(rows);
        for (const { from, to } of rows.runs)
          for (let row = from; row < to; row += 1)
            if (rows.states[row] !== rejected) note(rows.group.seqs[row] as number);
      }
    });
  } catch (error) {
    if (error instanceof TextMissing) return [range];
    if (error instanceof SegmentUnreadable) return undefined;
    throw error;
  }
  const gapMin = ((segment.toSeq - segment.fromSeq) * gapWeightMin) / segment.weight;
  const ranges: SeqRange[] = [];
  for (const { fromSeq, toSeq } of [...found.values()].sort((a, b) => a.fromSeq - b.fromSeq)) {
    const before = fromSeq - (ranges.at(-1)?.toSeq ?? -Infinity) < gapMin ? ranges.pop() : undefined;
    ranges.push({ fromSeq: before?.fromSeq ?? fromSeq, toSeq });
  }
  return ranges;
}
