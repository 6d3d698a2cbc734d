/** Opens the shards of a search on first use, and tells whether a part is on the local disk or in the repository. */
import type { ColdUsage } from '../../../lib/base/ports/segment-codec.js';
import type { SeqRange } from '../common/records.js';
import type { SearchSegment } from '../common/segments.js';
import { isRemoteAt, type ShardMember } from '../common/shard-search.js';
import type { ShardPart } from './parts.js';
import { remoteFileOf, type ShardWalk } from './shard-walk.js';
import { shardAt } from '../common/joint-seqs.js';
import type { PassContext } from './pass-context.js';

type MemberWalk = ShardWalk & ShardMember;

export class MemberWalks {
  readonly usage: ColdUsage = { requests: 0, bytes: 0, cachedBytes: 0 };
  /** Local files that could not be read, and that the repository has too. */
  readonly failedFiles = new Set<SearchSegment>();
  readonly #context: PassContext;
  /** The members that were opened, by their position. */
  readonly #walks = new Map<number, MemberWalk>();

  constructor(context: PassContext) {
    this.#context = context;
  }

  /** Returns the member in which the range begins. */
  walkOf({ fromSeq }: Pick<SeqRange, 'fromSeq'>): MemberWalk {
    const at = shardAt(this.#context.shards.joint, fromSeq);
    const walk = this.#walks.get(at) ?? {
      ...(this.#context.shards.members[at] as ShardMember),
      shard: this.#context.shards.open(at),
      index: this.#context.index,
      signal: this.#context.signal,
      usage: this.usage,
      onRemote: this.#context.caller.onRemote,
    };
    this.#walks.set(at, walk);
    return walk;
  }

  isRemoteAt(fromSeq: number): boolean {
    const { shard, start } = this.walkOf({ fromSeq });
    return isRemoteAt(shard, fromSeq - start);
  }

  /** Whether the part begins in the repository. */
  isRemote(part: ShardPart): boolean {
    if (part.type !== 'segment') return this.isRemoteAt(part.fromSeq);
    return remoteFileOf(this.walkOf(part).shard, part.segment, this.failedFiles.has(part.segment)) !== undefined;
  }
}
