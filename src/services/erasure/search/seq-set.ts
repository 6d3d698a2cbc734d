import { firstIndexWhere } from '../../../lib/base/search/binary-search.js';

/**
 * Collects the seqs of one shard's matches as ranges. Each seq arrives once, in the order of event time, which is
 * mostly that of the seqs.
 */
export class SeqSet {
  #froms: number[] = [];
  #tos: number[] = [];

  /** The count is an upper bound until `join` has merged adjacent ranges. */
  get rangeCount(): number {
    return this.#froms.length;
  }

  add(seq: number): void {
    const last = this.#froms.length - 1;
    if (this.#tos[last] === seq) this.#tos[last] = seq + 1;
    else {
      this.#froms.push(seq);
      this.#tos.push(seq + 1);
    }
  }

  /** Merges adjacent ranges, and returns them in the form of `ShardPositions.ranges`. */
  join(): number[] {
    // The ranges do not overlap, so their beginnings and their ends have the same order.
    const froms = Float64Array.from(this.#froms).sort();
    const tos = Float64Array.from(this.#tos).sort();
    const ranges: number[] = [];
    for (const [at, from] of froms.entries()) {
      if (ranges.at(-1) === from) ranges.pop();
      else ranges.push(from);
      ranges.push(tos[at] as number);
    }
    this.#froms = ranges.filter((_, at) => at % 2 === 0);
    this.#tos = ranges.filter((_, at) => at % 2 === 1);
    return ranges;
  }
}

/** @param ranges in the form of `ShardPositions.ranges` */
export function isInRanges(ranges: readonly number[], seq: number): boolean {
  return firstIndexWhere(ranges.length, (at) => (ranges[at] as number) > seq) % 2 === 1;
}
