/** Narrows the parts of a search to the records that earlier pages have left. Only seqs matter, so files may change between pages. */
import { firstIndexWhere } from '../../../core/streams/index.js';
import type { SeqRange } from '../common/records.js';
import { jointRangesOf } from '../common/segments.js';
import type { ShardBacklog } from '../common/shard-search.js';
import { overlap, recordsIn, recordsInAll } from '../common/spans.js';
import { wantedRangesOf } from '../common/wanted-records.js';
import { batchesPart, type BatchesPart, type SegmentPart, type ShardPart } from './parts.js';
import { isRuledOut, type PartFilter } from './shard-walk.js';

export const rangesOfPart = (part: ShardPart): SeqRange[] =>
  part.type === 'segment' && part.wanted !== undefined ? jointRangesOf(part.wanted) : [part];

/** A held hit becomes a part of its own with its exact time, so that it is not read again before its turn. */
export function resumedParts(part: ShardPart, backlog: ShardBacklog, filter: PartFilter): ShardPart[] {
  if (isRuledOut(part, filter)) return [];
  const unsearched = within(backlog.unsearched, part);
  if (recordsInAll(unsearched) === recordsIn(part)) return [part];
  const held = backlog.held.filter(({ seq }) => seq >= part.fromSeq && seq < part.toSeq);
  if (unsearched.length + held.length === 0) return [];
  if (part.type === 'bundle') return part.open().flatMap((each) => resumedParts(each, backlog, filter));
  const heldParts = held.flatMap(({ seq, timeNanos }) =>
    narrowed({ ...part, minNanos: timeNanos, maxNanos: timeNanos }, [{ fromSeq: seq, toSeq: seq + 1 }]),
  );
  return [...narrowed(part, unsearched), ...heldParts];
}

/** Returns the pieces of ascending ranges that lie within the bounds. */
function within(ranges: readonly SeqRange[], bounds: SeqRange): SeqRange[] {
  const first = firstIndexWhere(ranges.length, (at) => (ranges[at] as SeqRange).toSeq > bounds.fromSeq);
  const end = firstIndexWhere(ranges.length, (at) => (ranges[at] as SeqRange).fromSeq >= bounds.toSeq);
  return ranges.slice(first, end).map((range) => overlap(range, bounds));
}

function narrowed(part: SegmentPart | BatchesPart, ranges: readonly SeqRange[]): ShardPart[] {
  if (part.type === 'batches') return ranges.map((range) => batchesPart(range, { ...part, blockCount: 0 }));
  const whole = part.wanted ?? wantedRangesOf(part.segment, part);
  const wanted = Float64Array.from(
    jointRangesOf(whole).flatMap((range, at) => {
      const shift = (whole[3 * at] as number) - range.fromSeq;
      return within(ranges, range).flatMap(({ fromSeq, toSeq }) => [fromSeq + shift, toSeq + shift, fromSeq]);
    }),
  );
  const kept = jointRangesOf(wanted);
  if (kept[0] === undefined) return [];
  const { toSeq } = kept.at(-1) as SeqRange;
  return [{ ...part, wanted, fromSeq: kept[0].fromSeq, toSeq, records: recordsInAll(kept) }];
}
