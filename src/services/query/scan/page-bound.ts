/**
 * Finds where a page ends before any text is read. Blocks are sorted by source, so each of them has some of a segment's
 * newest lines, and would otherwise fill the page anew.
 */
import { passed } from '../columns/block-rows.js';
import type { ColumnPipeline } from '../columns/column-pipeline.js';
import { instantOf, type SegmentPeriod } from '../columns/period.js';
import type { HitKey, HitsSearch } from '../common/shard-search.js';
import { nanosOf, nanosPerMs } from '../segment/directory.js';
import type { SegmentBlocks } from './segment-blocks.js';

export interface PageScope {
  readonly search: HitsSearch;
  /** Every row that `select` passes must be a hit. */
  readonly columns: ColumnPipeline;
  readonly period: SegmentPeriod;
}

export interface PageBound {
  /** The blocks certainly have a whole page of hits up to this key. It is undefined if that is not known. */
  readonly bound: HitKey | undefined;
  /** The blocks that turned out to have no hit. */
  readonly empty: ReadonlySet<number>;
}

/** @param numbers the blocks, most promising first */
export function pageBoundOf(blocks: SegmentBlocks, numbers: readonly number[], scope: PageScope): PageBound {
  const { search, columns, period } = scope;
  // A rank is a millisecond with the sign that makes the page's first hits the lowest.
  const sign = search.direction === 'forward' ? 1 : -1;
  const [firstRank = 0, lastRank = 0] = [sign * period.start.ms, sign * period.end.ms].sort((a, b) => a - b);
  const afterRank = Math.max(firstRank, search.after ? sign * instantOf(search.after.timeNanos).ms : -Infinity);
  const ranks = new LowestRanks(search.limit, lastRank);
  const empty = new Set<number>();
  for (const number of numbers) {
    const block = blocks.at(number);
    if (Math.min(sign * block.minMs, sign * block.maxMs) >= ranks.bound) break;
    const rows = blocks.rowsOf(number);
    const { group, states, runs } = rows;
    rows.runs = runs.filter(({ minMs, maxMs }) => Math.min(sign * minMs, sign * maxMs) < ranks.bound);
    const isWhole = rows.runs.length === runs.length;
    columns.select(rows, period);
    if (isWhole && rows.runs.length === 0) empty.add(number);
    for (const { from, to } of rows.runs) {
      const { times } = group;
      for (let row = sign > 0 ? from : to - 1; row >= from && row < to; row += sign) {
        const rank = sign * (times[row] as number);
        if (states[row] === passed && rank > afterRank && rank < ranks.bound) ranks.add(rank);
      }
    }
    ranks.settle();
  }
  if (ranks.bound === lastRank) return { bound: undefined, empty };
  const bound =
    sign > 0
      ? { timeNanos: nanosOf(ranks.bound, nanosPerMs - 1), seq: Number.MAX_SAFE_INTEGER }
      : { timeNanos: nanosOf(-ranks.bound, 0), seq: -1 };
  return { bound, empty };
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
