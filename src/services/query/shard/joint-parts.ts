/** Cuts the shards of a search into parts, in joint seqs. A derived file is one part, however many of the shards it has. */
import type { TimeRange } from '../common/records.js';
import { jointRangesOf, type JointSegments, type SearchIndex } from '../common/segments.js';
import type { ShardMember } from '../common/shard-search.js';
import { gapsOf, touches } from '../common/spans.js';
import { wantedRangesOf } from '../common/wanted-records.js';
import { batchesPart, shardPartsOf, type BatchesPart, type SegmentPart, type ShardPart } from './parts.js';

/** The caller must skip the parts outside the time range, which are not converted to joint seqs. Derived files outside it are omitted. */
export async function jointPartsOf(
  index: SearchIndex,
  members: readonly ShardMember[],
  time: TimeRange | undefined,
): Promise<ShardPart[]> {
  const [only] = members;
  if (only !== undefined && members.length === 1)
    return [...shardPartsOf(only.range, await index.segmentsOf(only.stream, { range: only.range, time }))];
  const { streams, files } = await index.jointSegmentsOf(members, time);
  const parts: ShardPart[] = files.map(sharedPart);
  streams.forEach(({ sealed, derived }, at) => {
    const member = members[at] as ShardMember;
    for (const rest of gapsOf(member.range, derived))
      for (const part of shardPartsOf(rest, sealed))
        parts.push(time === undefined || touches(part, time) ? inJointSeqs(part, member) : part);
  });
  return parts;
}

function sharedPart({ segment, wanted }: JointSegments['files'][number]): SegmentPart {
  const { minNanos, maxNanos, blockCount } = segment;
  let records = 0;
  let toSeq = 0;
  for (let at = 0; at < wanted.length; at += 3) {
    const count = (wanted[at + 1] as number) - (wanted[at] as number);
    records += count;
    toSeq = (wanted[at + 2] as number) + count;
  }
  return {
    type: 'segment',
    segment,
    wanted,
    fromSeq: wanted[2] as number,
    toSeq,
    minNanos,
    maxNanos,
    blockCount,
    records,
  };
}

function inJointSeqs<Part extends ShardPart>(part: Part, member: ShardMember): Part {
  const { start, topic } = member;
  const moved = { ...part, fromSeq: part.fromSeq + start, toSeq: part.toSeq + start };
  if (part.type === 'segment') return { ...moved, topic, wanted: wantedRangesOf(part.segment, part, start) };
  return part.type === 'bundle'
    ? { ...moved, open: () => part.open().map((each) => inJointSeqs(each, member)) }
    : moved;
}

/** Returns the parts that scan the segment's batches in its place. @param known the bounds that remain true */
export function batchesInstead(part: SegmentPart, known: SegmentPart | undefined): BatchesPart[] {
  const ranges = part.wanted === undefined ? [part] : jointRangesOf(part.wanted);
  return ranges.map((range, at) =>
    batchesPart(range, known && { ...known, blockCount: at === 0 ? known.blockCount : 0 }),
  );
}
