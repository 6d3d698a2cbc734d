/** A priority queue of the parts that remain to be searched, with the most promising first. */
import { firstIndexWhere } from '../../../lib/base/binary-search.js';
import type { HitsSearch, ShardSearch } from '../common/shard-search.js';
import { recordsIn } from '../common/spans.js';
import { firstKey, keyOrder } from '../scan/top-hits.js';
import type { ShardPart, SegmentPart } from './parts.js';

/** A count in pages goes from the newest records to the oldest. */
export const directionOfSearch = (search: ShardSearch): HitsSearch['direction'] =>
  search.type === 'hits' ? search.direction : 'backward';

export const isBegun = (part: ShardPart): boolean => part.type === 'segment' && part.blocks !== undefined;

export class Frontier {
  /** The next part is at the end of the array. */
  #parts: ShardPart[] = [];
  readonly #order: (a: ShardPart, b: ShardPart) => number;

  /** With a time budget, begun segments come first, so that few remain to be finished at its end. */
  constructor(search: ShardSearch, hasBudget: boolean) {
    const direction = directionOfSearch(search);
    const byKey = (a: ShardPart, b: ShardPart): number =>
      keyOrder(direction)(firstKey(a, { direction }), firstKey(b, { direction }));
    if (hasBudget) this.#order = (a, b) => Number(isBegun(b)) - Number(isBegun(a)) || byKey(a, b);
    else this.#order = search.type === 'hits' ? byKey : (a, b) => b.toSeq - a.toSeq;
  }

  get next(): ShardPart | undefined {
    return this.#parts.at(-1);
  }

  get hasBundle(): boolean {
    return this.#parts.some(({ type }) => type === 'bundle');
  }

  get size(): number {
    return this.#parts.length;
  }

  add(added: readonly ShardPart[]): void {
    const parts = this.#parts;
    for (const part of added.filter((each) => recordsIn(each) > 0).sort((a, b) => this.#order(b, a))) {
      const place = firstIndexWhere(parts.length, (at) => this.#order(parts[at] as ShardPart, part) <= 0);
      parts.splice(place, 0, part);
    }
  }

  /** Returns the removed parts. */
  remove(isUnwanted: (part: ShardPart) => boolean): ShardPart[] {
    const removed = this.#parts.filter(isUnwanted);
    if (removed.length > 0) this.#parts = this.#parts.filter((part) => !isUnwanted(part));
    return removed;
  }

  /** Returns up to `count` parts, the next one first. */
  peek(count: number): ShardPart[] {
    return this.#parts.slice(-count).reverse();
  }

  take(): ShardPart | undefined {
    return this.#parts.pop();
  }

  /** Takes up to `countMax` parts, and stops at the first that is not a segment or fails `fits`. */
  takeSegments(countMax: number, fits: (part: SegmentPart) => boolean): SegmentPart[] {
    const taken: SegmentPart[] = [];
    for (let part = this.next; part?.type === 'segment' && taken.length < countMax; part = this.next) {
      if (!fits(part)) break;
      this.#parts.pop();
      taken.push(part);
    }
    return taken;
  }
}
