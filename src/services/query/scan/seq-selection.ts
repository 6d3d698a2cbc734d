/** Which records of a segment may match a log query, for a reader of batches. */
import { rejected, TextMissing } from '../columns/block-rows.js';
import { Period } from '../columns/period.js';
import type { SeqRange, TimeRange } from '../common/records.js';
import type { Segment } from '../common/segments.js';
import { SegmentUnreadable } from '../../../lib/base/ports/segment-codec.js';
import { bytesLacking, FetchedBytes, unlessLacking, type Fetched, type Unread } from '../segment/fetched-bytes.js';
import { withSegmentFile, type SegmentFile } from '../segment/segment-file.js';
import { columnQueriesOf, pipelineOf, type ColumnQuery } from './compiled.js';
import { SegmentBlocks } from './segment-blocks.js';

export interface SeqsInput {
  readonly query: string;
  readonly topic: string;
  readonly segment: Segment;
  /** Within the segment. */
  readonly range: SeqRange;
  readonly time: TimeRange;
  /** For a segment in the repository. */
  readonly fetched?: Fetched | undefined;
}

/** The ranges ascend. */
export type SeqsOutput = { readonly type: 'read'; readonly ranges: readonly SeqRange[] } | Unread;

/** Each range costs a load, so those of one segment are joined until there are about so many at most. */
const rangesMax = 32;
/** So are ranges that are closer than a large batch is long, which would otherwise be loaded for each of them. */
const gapWeightMin = 2 ** 20;

export function selectSeqs(input: SeqsInput): SeqsOutput {
  const fetched = input.fetched && new FetchedBytes(input.fetched);
  try {
    return { type: 'read', ranges: withSegmentFile(input.segment, (file) => selectIn(file, input, fetched), fetched) };
  } catch (error) {
    if (fetched !== undefined && error === bytesLacking) return { type: 'lacking', lack: fetched.lack };
    if (error instanceof TextMissing) return { type: 'read', ranges: [input.range] };
    if (error instanceof SegmentUnreadable) return { type: 'unreadable' };
    throw error;
  }
}

function selectIn(
  file: SegmentFile,
  { query, topic, segment, range, time }: SeqsInput,
  fetched: FetchedBytes | undefined,
): SeqRange[] {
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
  const blocks = new SegmentBlocks(file, topic);
  const noteBlock = (number: number): void => {
    const rows = blocks.rowsOf(number);
    columns.select(rows, range, period);
    columns.filterLines(rows);
    for (const { from, to } of rows.runs)
      for (let row = from; row < to; row += 1) if (rows.states[row] !== rejected) note(rows.group.seqs[row] as number);
  };
  const numbers = blocks.select(pipelineOf(query), range, period);
  fetched?.leaveIndex();
  const left = numbers.filter((number) => !unlessLacking(() => noteBlock(number)));
  if (left.length > 0) throw bytesLacking;
  const gapMin = ((segment.toSeq - segment.fromSeq) * gapWeightMin) / segment.weight;
  const ranges: SeqRange[] = [];
  for (const { fromSeq, toSeq } of [...found.values()].sort((a, b) => a.fromSeq - b.fromSeq)) {
    const before = fromSeq - (ranges.at(-1)?.toSeq ?? -Infinity) < gapMin ? ranges.pop() : undefined;
    ranges.push({ fromSeq: before?.fromSeq ?? fromSeq, toSeq });
  }
  return ranges;
}
