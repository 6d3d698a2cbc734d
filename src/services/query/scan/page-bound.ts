/**
 * Finds where a page ends before any text is read. Blocks are sorted by source, so each of them has some of a segment's
 * newest lines, and would otherwise fill the page anew.
 */
import { instantOf, type SegmentPeriod } from '../columns/period.js';
import type { QueryPipeline, SeqRange } from '../common/records.js';
import type { HitKey, HitsSearch } from '../common/shard-search.js';
import { nanosOf, nanosPerMs } from '../segment/directory.js';
import type { SegmentBlocks } from './segment-blocks.js';

export interface PageScope {
  readonly search: HitsSearch;
  /** Every record that this pipeline passes is a hit. */
  readonly selector: QueryPipeline;
  readonly range: SeqRange;
  readonly period: SegmentPeriod;
}

/**
 * Returns a key up to which the blocks certainly have a whole page of hits, or undefined if that is not known.
 *
 * @param numbers the blocks, most promising first
 */
export function pageBoundOf(blocks: SegmentBlocks, numbers: readonly number[], scope: PageScope): HitKey | undefined {
  const { search, selector, range, period } = scope;
  // A rank is a millisecond with the sign that makes the page's first hits the lowest.
  const sign = search.direction === 'forward' ? 1 : -1;
  const [firstRank = 0, lastRank = 0] = [sign * period.start.ms, sign * period.end.ms].sort((a, b) => a - b);
  const afterRank = Math.max(firstRank, search.after ? sign * instantOf(search.after.timeNanos).ms : -Infinity);
  const ranks = new LowestRanks(search.limit, lastRank);
  for (const number of numbers) {
    const block = blocks.at(number);
    if (Math.min(sign * block.minMs, sign * block.maxMs) >= ranks.bound) break;
    if (block.fromSeq < range.fromSeq || block.toSeq > range.toSeq) continue;
    const { group, runs } = blocks.rowsOf(number);
    const mayHaveAttribute = (name: string): boolean => group.mayHaveAttribute(name);
    for (const { from, to, minMs, maxMs, labels } of runs) {
      if (Math.min(sign * minMs, sign * maxMs) >= ranks.bound) continue;
      if (selector.judge(labels, mayHaveAttribute) !== 'all') continue;
      const { times } = group;
      for (let row = sign > 0 ? from : to - 1; row >= from && row < to; row += sign) {
        const rank = sign * (times[row] as number);
        if (rank > afterRank && rank < ranks.bound) ranks.add(rank);
      }
    }
    ranks.settle();
  }
  if (ranks.bound === lastRank) return undefined;
  return sign > 0
    ? { timeNanos: nanosOf(ranks.bound, nanosPerMs - 1), seq: Number.MAX_SAFE_INTEGER }
    : { timeNanos: nanosOf(-ranks.bound, 0), seq: -1 };
}

class LowestRanks {
  /** The highest of the lowest `count` ranks, once there are so many. Only lower ranks may be added. */
  bound: number;
  readonly #count: number;
  readonly #ranks: Float64Array;
  #length = 0;

  constructor(count: number, bound: number) {
    this.bound = bound;
    this.#count = count;
    this.#ranks = new Float64Array(2 * count);
  }

  add(rank: number): void {
    this.#ranks[this.#length++] = rank;
    if (this.#length === this.#ranks.length) this.settle();
  }

  settle(): void {
    if (this.#length < this.#count) return;
    this.#ranks.subarray(0, this.#length).sort();
    this.#length = this.#count;
    this.bound = this.#ranks[this.#count - 1] as number;
  }
}
