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
  readonly #compare: (left: PageKey, right: PageKey) => number;
  #hits: RankedHit[] = [];
  /**
   * This key is set once a further hit may follow it. The page must not go beyond the key, or that hit would be
   * skipped.
   */
  #end: PageKey | undefined;
  /** Each shard's `restFromSeq`, by its rank. */
  readonly #restFromSeqs = new Map<number, number>();

  /** @param end is a key that the page must not go beyond */
  constructor(limits: PageLimits, end?: PageKey) {
    this.#limits = limits;
    this.#compare = pageKeyOrder(limits.direction);
    this.#end = end;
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
    const hits = result.hits.map((hit) => {
      const { timeNanos, seq, rank } = pageKeyOf(hit, { ranks, joint });
      return { timeNanos, seq, rank, bytes: hit.bytes };
    });
    const last = hits.at(-1);
    if (last === undefined) return;
    const lastKey = { timeNanos: last.timeNanos, seq: last.seq, rank: last.rank };
    if (hasMore && (this.#end === undefined || this.#compare(lastKey, this.#end) < 0)) this.#end = lastKey;
    // The array consists of two sorted runs, which the sort merges in linear time.
    const all = [...this.#hits, ...hits];
    all.sort((left, right) => this.#compare(left, right));
    this.#keep(all);
  }

  /** Ends the page at an earlier key, and returns the hits that come after it. */
  endAt(end: PageKey): RankedHit[] {
    this.#end = end;
    return this.#keep(this.#hits);
  }

  /** Returns the hits that do not fit. */
  #keep(all: readonly RankedHit[]): RankedHit[] {
    this.#hits = detached(this.#cut(all));
    const dropped = all.slice(this.#hits.length);
    if (dropped[0] !== undefined && !this.#isBeyondEnd(dropped[0])) this.#end = this.#hits.at(-1);
    for (const hit of dropped) {
      if (hit.seq < (this.#restFromSeqs.get(hit.rank) ?? 0)) this.#restFromSeqs.set(hit.rank, hit.seq);
    }
    return dropped;
  }

  #cut(hits: readonly RankedHit[]): RankedHit[] {
    const { limit, bytesMax } = this.#limits;
    let count = 0;
    let bytes = 0;
    for (const hit of hits) {
      if (count === limit || bytes >= bytesMax || this.#isBeyondEnd(hit)) break;
      count += 1;
      bytes += hit.bytes.length;
    }
    return hits.slice(0, count);
  }

  #isBeyondEnd(key: PageKey): boolean {
    return this.#end !== undefined && this.#compare(key, this.#end) > 0;
  }
}

/** Returns a comparator that is negative if its first key comes first. */
export function pageKeyOrder(direction: Direction): (left: PageKey, right: PageKey) => number {
  const sign = direction === 'forward' ? 1 : -1;
  return (left, right) => {
    if (left.timeNanos !== right.timeNanos) return left.timeNanos < right.timeNanos ? -sign : sign;
    return sign * (left.rank - right.rank || left.seq - right.seq);
  };
}

/** Translates the key of a record from a group's joint seqs. */
export function pageKeyOf({ timeNanos, seq }: HitKey, { ranks, joint }: Pick<ShardGroup, 'ranks' | 'joint'>): PageKey {
  const at = shardAt(joint, seq);
  return { timeNanos, seq: seq - (joint.starts[at] as number), rank: ranks[at] as number };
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
