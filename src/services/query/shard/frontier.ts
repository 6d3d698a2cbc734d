/** A priority queue of the parts that remain to be searched, with the most promising first. */
import type { RecordSpan } from '../common/segments.js';
import type { ShardSearch } from '../common/shard-search.js';
import { recordsIn } from '../common/spans.js';
import { firstKey, keyOrder } from '../scan/top-hits.js';
import type { ShardPart, SegmentPart } from './parts.js';

export class Frontier {
  /** The next part is at the end of the array. */
  #parts: ShardPart[] = [];
  readonly #order: (a: RecordSpan, b: RecordSpan) => number;

  constructor(search: ShardSearch) {
    if (search.type === 'hits') {
      const order = keyOrder(search.direction);
      this.#order = (a, b) => order(firstKey(a, search), firstKey(b, search));
    } else this.#order = (a, b) => b.toSeq - a.toSeq;
  }

  get next(): ShardPart | undefined {
    return this.#parts.at(-1);
  }

  get size(): number {
    return this.#parts.length;
  }

  add(added: readonly ShardPart[]): void {
    const parts = this.#parts;
    for (const part of added.filter((each) => recordsIn(each) > 0).sort((a, b) => this.#order(b, a))) {
      let low = 0;
      for (let high = parts.length; low < high;) {
        const middle = (low + high) >>> 1;
        if (this.#order(parts[middle] as ShardPart, part) > 0) low = middle + 1;
        else high = middle;
      }
      parts.splice(low, 0, part);
    }
  }

  /** Returns the removed parts. */
  remove(isUnwanted: (part: ShardPart) => boolean): ShardPart[] {
    const removed = this.#parts.filter(isUnwanted);
    if (removed.length > 0) this.#parts = this.#parts.filter((part) => !isUnwanted(part));
    return removed;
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
