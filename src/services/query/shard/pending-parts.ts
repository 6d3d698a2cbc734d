/** Lists the parts that a search pass has yet to read, and replaces or cuts those that cannot be read as listed. */
import { firstIndexWhere } from '../../../core/streams/index.js';
import type { LogboomError } from '../../../lib/base/errors.js';
import { orAborted } from '../../../lib/async/abort.js';
import type { SeqRange, TimeRange } from '../common/records.js';
import { jointRangesOf, type JointSegments, type SearchIndex, type SearchSegment } from '../common/segments.js';
import type { ShardMember } from '../common/shard-search.js';
import { gapsOf, recordsIn, shifted, touches } from '../common/spans.js';
import { wantedRangesOf } from '../common/wanted-records.js';
import { isBehind } from '../scan/top-hits.js';
import { Frontier } from './frontier.js';
import { batchesPart, shardPartsOf, type BatchesPart, type SegmentPart, type ShardPart } from './parts.js';
import { isRuledOut } from './shard-walk.js';
import { inLoads, isShort } from '../common/short-ranges.js';
import type { MemberWalks } from './member-walks.js';
import type { PassContext } from './pass-context.js';
import { resumedParts } from './resumed-parts.js';
import type { ResultBuilder } from './result-builder.js';

/**
 * The search must restart: some blocks of the segment are already in the result, and the rest form no seq range to scan
 * instead.
 */
export class SegmentFailed extends Error {
  readonly segment: SearchSegment;
  readonly why: 'unreadable' | 'textless';

  constructor(segment: SearchSegment, why: SegmentFailed['why']) {
    super(`the segment ${segment.path} is ${why}`);
    this.segment = segment;
    this.why = why;
  }
}

/** Says which segments a pass may read. It scans batches in place of the others. */
export interface SegmentPolicy {
  readonly isUsable: (segment: SearchSegment) => boolean;
  /** If set, a segment without text is not read. */
  readonly needsText: boolean;
}

export class PendingParts {
  readonly frontier: Frontier;
  /** Each item has the unindexed ends of many shards, which are loaded and scanned together. */
  shortLoads: BatchesPart[][] = [];
  /** The seqs to search in the first shard, without those that retention has deleted. */
  range: SeqRange = { fromSeq: 0, toSeq: 0 };
  /** All parts of the shards, including those that earlier pages have searched. */
  listed: readonly ShardPart[] = [];
  readonly #context: PassContext;
  readonly #walks: MemberWalks;
  readonly #result: ResultBuilder;
  readonly #policy: SegmentPolicy;

  constructor(context: PassContext, walks: MemberWalks, result: ResultBuilder, policy: SegmentPolicy) {
    this.#context = context;
    this.#walks = walks;
    this.#result = result;
    this.#policy = policy;
    this.frontier = new Frontier(context.taskInput.search, context.caller.budget !== undefined);
  }

  async list(): Promise<void> {
    const members = this.#context.shards.members.map((member) => {
      const { range, start, stream } = member;
      this.#result.stats.recordsTotal += Math.max(0, recordsIn(range));
      if (stream.firstSeq <= range.fromSeq) return member;
      return { ...member, range: shifted(this.#result.retained(shifted(range, start)), -start) };
    });
    this.range = (members[0] as ShardMember).range;
    this.listed = await orAborted(jointPartsOf(this.#context.index, members, this.#result.time), this.#context.signal);
    const backlog = this.#context.caller.budget?.backlog;
    const filter = { time: this.#result.time };
    const parts =
      backlog === undefined ? this.listed : this.listed.flatMap((part) => resumedParts(part, backlog, filter));
    this.#result.stats.recordsDone = parts.reduce(
      (left, { records }) => left - records,
      this.#result.stats.recordsTotal,
    );
    const isEnd = (part: ShardPart): part is BatchesPart =>
      members.length > 1 && part.type === 'batches' && isShort(part) && !isRuledOut(part, filter) && !this.isHeld(part);
    this.shortLoads = inLoads(parts.filter(isEnd));
    this.addWanted(parts.filter((part) => !isEnd(part)));
  }

  /** Parts are filtered before they are sorted, because most of a long history is outside the time range. */
  addWanted(parts: Iterable<ShardPart>): void {
    const { search } = this.#context.taskInput;
    const wanted: ShardPart[] = [];
    const filter = { time: this.#result.time };
    for (const part of parts) {
      if (isRuledOut(part, filter) || (search.type === 'hits' && isBehind(part, search)))
        this.#result.countSkipped(part);
      else if (part.type !== 'segment') wanted.push(part);
      else if (!this.#policy.isUsable(part.segment)) this.scanInstead(part, 'unreadable');
      else if (this.#policy.needsText && !part.segment.hasText) this.scanInstead(part, 'textless');
      else wanted.push(part);
    }
    this.frontier.add(wanted);
  }

  scanInstead(part: SegmentPart, why: SegmentFailed['why']): void {
    if (part.blocks !== undefined) throw new SegmentFailed(part.segment, why);
    // The times of a sealed file are in its descriptor, and that of a held hit in the token. Both outlast the file.
    const hasTimes = part.segment.isSealed === true || this.isHeld(part);
    const known = why === 'textless' ? part : hasTimes ? { ...part, blockCount: 0 } : undefined;
    const parts = batchesInstead(part, known);
    const together = new Set(parts.length > 1 ? parts.filter(isShort) : []);
    this.shortLoads.push(...inLoads([...together]));
    this.frontier.add(parts.filter((each) => !together.has(each)));
  }

  /** Whether the part is a hit that an earlier page has found. */
  isHeld(part: ShardPart): boolean {
    return (
      recordsIn(part) === 1 &&
      this.#context.caller.budget?.backlog?.held.some(({ seq }) => seq === part.fromSeq) === true
    );
  }

  /** Returns the skipped parts. */
  skip(isUnwanted: (part: ShardPart) => boolean): ShardPart[] {
    const parts = this.frontier.remove(isUnwanted);
    for (const part of parts) this.#result.countSkipped(part);
    return parts;
  }

  /**
   * Fails the records of the part that are only in the repository. They are a prefix of the part, because the oldest records leave
   * the disks first, so a binary search finds their end.
   */
  giveUpRemote(part: ShardPart, outage: LogboomError): void {
    const isLocal = (index: number): boolean => !this.#walks.isRemoteAt(part.fromSeq + index);
    const count = part.type === 'segment' ? recordsIn(part) : Math.max(1, firstIndexWhere(recordsIn(part), isLocal));
    const toSeq = part.fromSeq + count;
    if (toSeq === part.toSeq) this.#result.fail(part, outage);
    else if (part.type === 'bundle') this.addWanted(part.open());
    else this.failWithin(part, { fromSeq: part.fromSeq, toSeq }, outage);
  }

  failWithin(part: ShardPart, range: SeqRange, error: LogboomError): void {
    this.#result.fail(this.cutOut(part, range), error);
  }

  /** Returns the range as a part, and leaves the records around it to be scanned. */
  cutOut(part: ShardPart, { fromSeq, toSeq }: SeqRange): BatchesPart {
    const within = (range: SeqRange): BatchesPart => batchesPart(range, { ...part, blockCount: 0 });
    this.frontier.add([
      within({ fromSeq: part.fromSeq, toSeq: fromSeq }),
      within({ fromSeq: toSeq, toSeq: part.toSeq }),
    ]);
    return within({ fromSeq, toSeq });
  }
}

/**
 * Cuts the shards of a search into parts, in joint seqs. A derived file is one part, however many of the shards it has.
 * The caller must skip the parts outside the time range, which are not converted to joint seqs. Derived files outside
 * it are omitted.
 */
async function jointPartsOf(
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
function batchesInstead(part: SegmentPart, known: SegmentPart | undefined): BatchesPart[] {
  const ranges = part.wanted === undefined ? [part] : jointRangesOf(part.wanted);
  return ranges.map((range, at) =>
    batchesPart(range, known && { ...known, blockCount: at === 0 ? known.blockCount : 0 }),
  );
}
