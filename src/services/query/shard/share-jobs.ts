/** The jobs of a search pass that have other replicas search sealed segments. Only seqs are sent, so a replica may have other files. */
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { RemoteNode } from '../../../server/cluster/index.js';
import type { SearchSharing, ShardMember, ShardResult, ShardSearch } from '../common/shard-search.js';
import { Shares, type Pace, type Share } from '../common/shares.js';
import { joinSeqRanges, shifted } from '../common/spans.js';
import { isBegun } from './frontier.js';
import type { MemberWalks } from './member-walks.js';
import type { ShardPart } from './parts.js';
import type { PassContext } from './pass-context.js';
import type { PendingParts } from './pending-parts.js';
import type { ResultBuilder } from './result-builder.js';
import { rangesOfPart } from './resumed-parts.js';

/** Shares are chosen among this many of the next parts, because the choice is made anew after every task. */
const lookAhead = 256;

interface Given {
  readonly parts: readonly ShardPart[];
  readonly share: Share<ShardResult>;
}

const recordsOf = (parts: readonly ShardPart[]): number => parts.reduce((sum, { records }) => sum + records, 0);

export class ShareJobs {
  readonly #context: PassContext;
  readonly #sharing: SearchSharing;
  readonly #walks: MemberWalks;
  readonly #result: ResultBuilder;
  readonly #pending: PendingParts;
  readonly #shares: Shares;
  /** A node has one share at a time, which it spreads over its own workers. */
  readonly #given = new Map<NodeId, Given>();
  readonly #startMs: number;
  /** The records that were ruled out at once, or searched by other nodes. They say nothing about this node's speed. */
  #recordsNotRead: number;

  /** The pass must have listed its parts. */
  constructor(
    context: PassContext,
    sharing: SearchSharing,
    walks: MemberWalks,
    result: ResultBuilder,
    pending: PendingParts,
  ) {
    this.#context = context;
    this.#sharing = sharing;
    this.#walks = walks;
    this.#result = result;
    this.#pending = pending;
    this.#shares = new Shares(sharing.peers, context.signal);
    this.#startMs = context.clock.monotonicMs();
    this.#recordsNotRead = result.stats.recordsDone;
  }

  /** Drops the shares that can no longer change the page, and returns the jobs of new ones. */
  update(): Promise<void>[] {
    for (const { parts, share } of this.#given.values())
      if (!parts.some((part) => this.#result.needs(part))) share.drop();
    const jobs: Promise<void>[] = [];
    // The first part is this node's, so that a page makes progress whatever its peers do.
    while (this.#result.hasOutput && this.#shares.isLarge(this.#pace)) {
      const job = this.#giveNext();
      if (job === undefined) break;
      jobs.push(job);
    }
    return jobs;
  }

  /** The pass calls this when it can only wait. */
  onIdle(): void {
    for (const { share } of this.#given.values()) share.awaitedAt(this.#pace);
  }

  get #pace(): Pace {
    const { recordsTotal, recordsDone } = this.#result.stats;
    let recordsLeft = recordsTotal - recordsDone;
    for (const { parts } of this.#given.values()) recordsLeft -= recordsOf(parts);
    const ms = this.#context.clock.monotonicMs() - this.#startMs;
    return { ms, recordsDone: recordsDone - this.#recordsNotRead, recordsLeft };
  }

  #giveNext(): Promise<void> | undefined {
    const { frontier } = this.#pending;
    const next = frontier.peek(lookAhead);
    const first = next.find((part) => this.#freePeersOf(part).length > 0 && this.#isShareable(part));
    if (first === undefined) return undefined;
    if (first.type === 'bundle') {
      frontier.remove((part) => part === first);
      this.#pending.addWanted(first.open());
      return this.#giveNext();
    }
    const member = this.#walks.walkOf(first);
    const free = this.#freePeersOf(first);
    let recordsLeft = this.#shares.recordsFor(this.#pace, free.length + 1);
    const parts = new Set<ShardPart>();
    for (const part of next) {
      if (part.type !== 'segment' || this.#walks.walkOf(part) !== member || !this.#isShareable(part)) continue;
      if (parts.size > 0 && recordsLeft < part.records / 2) break;
      parts.add(part);
      recordsLeft -= part.records;
    }
    frontier.remove((part) => parts.has(part));
    return this.#run(free[0] as RemoteNode, member, [...parts]);
  }

  #freePeersOf(part: ShardPart): RemoteNode[] {
    const { partition, stream } = this.#walks.walkOf(part);
    return this.#shares.peersOf(partition as PartitionId, stream.id).filter(({ nodeId }) => !this.#given.has(nodeId));
  }

  /** Segments in the repository stay here, so that only one node fetches and caches them. */
  #isShareable(part: ShardPart): boolean {
    const isSealed = part.type === 'bundle' || (part.type === 'segment' && part.segment.isSealed === true);
    const isWhole = !isBegun(part) && !this.#pending.isHeld(part);
    return isSealed && isWhole && this.#result.needs(part) && !this.#walks.isRemote(part);
  }

  async #run(node: RemoteNode, member: ShardMember, parts: readonly ShardPart[]): Promise<void> {
    const { start } = member;
    const ranges = joinSeqRanges(parts.flatMap(rangesOfPart)).map((range) => shifted(range, -start));
    const search = this.#searchOf(member);
    const records = recordsOf(parts);
    const share = this.#shares.give(node, records, async (signal) => {
      const found = await this.#sharing.search(node, { member, ranges, search }, signal);
      // A peer that has downgraded has ignored the ranges. Only this node decides what is a gap.
      const isExact = found.rest?.unsearched.length === 0 && found.gaps.length + found.trimmed.length === 0;
      return isExact ? found : undefined;
    });
    this.#given.set(node.nodeId, { parts, share });
    const found = await share.answer.finally(() => this.#given.delete(node.nodeId));
    if (found === undefined) return this.#pending.frontier.add(parts);

    this.#recordsNotRead += records;
    this.#result.addStats({ ...found.work, recordsDone: records, recordsTotal: 0 });
    const restFromSeq = found.restFromSeqs[0] as number;
    const hasRest = ranges.some(({ toSeq }) => restFromSeq < toSeq);
    this.#result.addSharedHits(
      found.hits.map((hit) => ({ ...hit, seq: start + hit.seq })),
      hasRest ? start + restFromSeq : undefined,
    );
    await this.#result.partials.add((parts[0] as ShardPart).fromSeq, found.partial);
  }

  /** Returns the search in the member's own seqs, for the hits that the page can still use. */
  #searchOf({ start }: ShardMember): ShardSearch {
    const { search } = this.#context.taskInput;
    if (search.type !== 'hits') return search;
    const after = search.after && { ...search.after, seq: Math.max(-1, search.after.seq - start) };
    return { ...search, after, untilNanos: this.#result.bound?.timeNanos };
  }
}
