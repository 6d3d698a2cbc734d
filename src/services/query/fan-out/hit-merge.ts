/**
 * Merges the shards' hits into one page, in whatever order the shards respond. The merge never holds more than the
 * page.
 */
import type { Direction } from '../../../core/streams/index.js';
import type { EncodedHit } from '../common/records.js';
import type { HitKey, ShardResult } from '../common/shard-search.js';
import type { PageKey } from './page-token.js';
import { shardAt } from '../common/joint-seqs.js';
import type { ShardGroup } from './shards.js';

export interface PageLimits {
  readonly direction: Direction;
  readonly limit: number;
  /** The hit that reaches this size is the last of the page. */
  readonly bytesMax: number;
}

export type RankedHit = EncodedHit & PageKey;

export class HitMerge {
  readonly #limits: PageLimits;
  readonly #sign: number;
  #hits: RankedHit[] = [];
  /**
   * This key is set once a further hit may follow it. The page must not go beyond the key, or that hit would be
   * skipped.
   */
  #end: PageKey | undefined;
  /** Each shard's `restFromSeq`, by its rank. */
  readonly #restFromSeqs = new Map<number, number>();

  constructor(limits: PageLimits) {
    this.#limits = limits;
    this.#sign = limits.direction === 'forward' ? 1 : -1;
  }

  get hits(): readonly RankedHit[] {
    return this.#hits;
  }

  /** The key after which the next page begins, or undefined on the last page. */
  get next(): PageKey | undefined {
    return this.#end;
  }

  /** Later pages need nothing of the shard below this seq. Returns undefined if the shard has not responded. */
  restFromSeq(rank: number): number | undefined {
    return this.#restFromSeqs.get(rank);
  }

  add(
    { ranks, joint }: Pick<ShardGroup, 'ranks' | 'joint'>,
    result: Pick<ShardResult, 'hits' | 'hasMore' | 'restFromSeqs'>,
  ): void {
    const { hasMore, restFromSeqs } = result;
    ranks.forEach((rank, at) =>
      this.#restFromSeqs.set(rank, (restFromSeqs[at] as number) - (joint.starts[at] as number)),
    );
    const hits = result.hits.map(({ timeNanos, seq, bytes }) => {
      const at = shardAt(joint, seq);
      return { timeNanos, seq: seq - (joint.starts[at] as number), rank: ranks[at] as number, bytes };
    });
    const last = hits.at(-1);
    if (last === undefined) return;
    const lastKey = { timeNanos: last.timeNanos, seq: last.seq, rank: last.rank };
    if (hasMore && (this.#end === undefined || this.#compare(lastKey, this.#end) < 0)) this.#end = lastKey;
    // The array consists of two sorted runs, which the sort merges in linear time.
    const all = [...this.#hits, ...hits];
    all.sort((left, right) => this.#compare(left, right));
    this.#hits = detached(this.#cut(all));
    if (this.#hits.length < all.length) this.#end = this.#hits.at(-1);
    for (const hit of all.slice(this.#hits.length)) {
      if (hit.seq < (this.#restFromSeqs.get(hit.rank) ?? 0)) this.#restFromSeqs.set(hit.rank, hit.seq);
    }
  }

  #cut(hits: readonly RankedHit[]): RankedHit[] {
    const { limit, bytesMax } = this.#limits;
    let count = 0;
    let bytes = 0;
    for (const hit of hits) {
      if (count === limit || bytes >= bytesMax || (this.#end !== undefined && this.#compare(hit, this.#end) > 0)) break;
      count += 1;
      bytes += hit.bytes.length;
    }
    return hits.slice(0, count);
  }

  #compare(left: PageKey, right: PageKey): number {
    if (left.timeNanos !== right.timeNanos) return left.timeNanos < right.timeNanos ? -this.#sign : this.#sign;
    return this.#sign * (left.rank - right.rank || left.seq - right.seq);
  }
}

/**
 * A view keeps all of its buffer alive: one hit from each of many shards would keep all their responses. So the hits are
 * copied that together use less than half of their buffer.
 */
function detached(hits: readonly RankedHit[]): RankedHit[] {
  const used = new Map<ArrayBufferLike, number>();
  for (const { bytes } of hits) used.set(bytes.buffer, (used.get(bytes.buffer) ?? 0) + bytes.length);
  return hits.map((hit) => {
    const { buffer } = hit.bytes;
    const isSparse = buffer.byteLength > Math.max(2 * Buffer.poolSize, 2 * (used.get(buffer) as number));
    return isSparse ? { ...hit, bytes: Buffer.from(hit.bytes) } : hit;
  });
}

/** Translates a page key into a group's joint seqs. Among hits with the key's time, all those of a lower-ranked shard sort below it. */
export function keyInGroup(
  { timeNanos, seq, rank }: PageKey,
  { ranks, joint }: Pick<ShardGroup, 'ranks' | 'joint'>,
): HitKey {
  const at = ranks.findIndex((each) => each >= rank);
  if (at < 0) return { timeNanos, seq: Number.MAX_SAFE_INTEGER };
  return { timeNanos, seq: (joint.starts[at] as number) + (ranks[at] === rank ? seq : -1) };
}
