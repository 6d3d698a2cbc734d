/** One page of hits, put together from those of the shards in whatever order they answer. It never holds more than the page. */
import type { Direction } from '../../streams/index.js';
import type { EncodedHit, TimeRange } from '../common/records.js';
import type { HitKey, ShardResult } from '../common/shard-search.js';
import type { PageKey } from './page-token.js';

export interface PageLimits {
  readonly direction: Direction;
  readonly limit: number;
  /** The hit that reaches it is the last. */
  readonly bytesMax: number;
}

export type RankedHit = EncodedHit & PageKey;

export class HitMerge {
  readonly #limits: PageLimits;
  readonly #sign: number;
  #hits: RankedHit[] = [];
  /** Set once a hit is known or suspected behind this one. The page must not go beyond it, or that hit would be skipped. */
  #end: PageKey | undefined;
  /** The last hit of each shard that has no further ones; undefined when it had none at all. */
  readonly #finals = new Map<number, PageKey | undefined>();

  constructor(limits: PageLimits) {
    this.#limits = limits;
    this.#sign = limits.direction === 'forward' ? 1 : -1;
  }

  get hits(): readonly RankedHit[] {
    return this.#hits;
  }

  /** Where the next page begins; undefined when this is the last. */
  get next(): PageKey | undefined {
    return this.#end;
  }

  /** The part of `time` in which a hit can still get onto the page: `time` itself as long as that is all of it. */
  narrowed(time: TimeRange): TimeRange {
    if (this.#end === undefined) return time;
    const { timeNanos } = this.#end;
    return this.#sign > 0 ? { ...time, endNanos: timeNanos + 1n } : { ...time, startNanos: timeNanos };
  }

  /** Whether later pages need not search the shard. */
  isExhausted(rank: number): boolean {
    const final = this.#finals.get(rank);
    if (final === undefined) return this.#finals.has(rank);
    return this.#end === undefined || this.#compare(final, this.#end) <= 0;
  }

  /** @param wasNarrowed the shard was searched in a part of the query's time only */
  add(rank: number, { hits, hasMore }: Pick<ShardResult, 'hits' | 'hasMore'>, wasNarrowed: boolean): void {
    const last = hits.at(-1);
    const lastKey = last && { timeNanos: last.timeNanos, seq: last.seq, rank };
    if (!hasMore && !wasNarrowed) this.#finals.set(rank, lastKey);
    if (lastKey === undefined) return;
    if (hasMore && (this.#end === undefined || this.#compare(lastKey, this.#end) < 0)) this.#end = lastKey;
    // Two sorted runs, which the sort merges in linear time.
    const all = [...this.#hits, ...hits.map(({ timeNanos, seq, bytes }) => ({ timeNanos, seq, rank, bytes }))];
    all.sort((left, right) => this.#compare(left, right));
    this.#hits = this.#cut(all).map((hit) => (hit.rank === rank ? detached(hit) : hit));
    if (this.#hits.length < all.length) this.#end = this.#hits.at(-1);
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

/** A view keeps all of its buffer alive: one hit from each of many shards would keep all their answers. */
function detached(hit: RankedHit): RankedHit {
  return hit.bytes.buffer.byteLength > 2 * hit.bytes.length ? { ...hit, bytes: Buffer.from(hit.bytes) } : hit;
}

/** The key in the order of one shard. Of the hits with its time, a shard of a lower rank has all below it. */
export function keyInShard({ timeNanos, seq, rank }: PageKey, shardRank: number): HitKey {
  if (shardRank === rank) return { timeNanos, seq };
  return { timeNanos, seq: shardRank < rank ? Number.MAX_SAFE_INTEGER : -1 };
}
