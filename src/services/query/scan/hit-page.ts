/** The first hits of a search, of those seen so far. Workers keep one for a task, and the main thread one for the search. */
import type { Direction } from '../../../core/streams/index.js';
import type { EncodedHit } from '../common/records.js';
import type { Span } from '../common/segments.js';
import type { HitKey, HitsSearch } from '../common/shard-search.js';
import { packHits, unpackHits } from './packing.js';

/** Negative when `a` comes first. */
export type KeyOrder = (a: HitKey, b: HitKey) => number;

const forward: KeyOrder = (a, b) => (a.timeNanos === b.timeNanos ? a.seq - b.seq : a.timeNanos < b.timeNanos ? -1 : 1);
const backward: KeyOrder = (a, b) => forward(b, a);

export const keyOrder = (direction: Direction): KeyOrder => (direction === 'forward' ? forward : backward);

/** Sorting waits until what was added since is this part of a page, so that small batches do not each pay for it. */
const unsortedShare = 1 / 8;
const droppedBytesMin = 8 * 2 ** 20;

export class HitPage {
  /** Nothing that comes after it is needed: the last hit of a full page, or before that the search's `untilNanos`. */
  bound: HitKey | undefined;
  isFull = false;
  /** The lowest seq of the hits that were left out, and of whatever may have been one. */
  restFromSeq = Infinity;
  readonly #search: HitsSearch;
  readonly #hits: EncodedHit[] = [];
  #unsorted = 0;
  /** Of hits that left the page. Those that stay may be views that keep them in memory. */
  #droppedBytes = 0;

  constructor(search: HitsSearch, bound?: HitKey) {
    const { untilNanos, direction } = search;
    const seq = direction === 'forward' ? Number.MAX_SAFE_INTEGER : -1;
    this.#search = search;
    this.bound = bound ?? (untilNanos === undefined ? undefined : { timeNanos: untilNanos, seq });
  }

  leaveOut(seq: number): void {
    if (seq < this.restFromSeq) this.restFromSeq = seq;
  }

  add(hits: readonly EncodedHit[]): void {
    const { limit, bytesMax } = this.#search;
    for (const hit of hits) {
      this.#hits.push(hit);
      this.#unsorted += Math.max(1 / limit, hit.bytes.length / bytesMax);
    }
    if (this.#unsorted >= unsortedShare) this.settle();
  }

  /** The page, in order. */
  settle(): readonly EncodedHit[] {
    const hits = this.#hits;
    if (this.#unsorted === 0) return hits;
    this.#unsorted = 0;
    const { limit, bytesMax, direction } = this.#search;
    hits.sort(keyOrder(direction));
    let bytes = 0;
    const index = hits.findIndex((hit, at) => (bytes += hit.bytes.length) >= bytesMax || at + 1 >= limit);
    const last = hits[index];
    if (last === undefined) return hits;
    this.bound = { timeNanos: last.timeNanos, seq: last.seq };
    this.isFull = true;
    for (const dropped of hits.splice(index + 1)) {
      this.leaveOut(dropped.seq);
      this.#droppedBytes += dropped.bytes.length;
    }
    if (this.#droppedBytes > Math.max(bytes, droppedBytesMin)) {
      this.#droppedBytes = 0;
      unpackHits(packHits(hits)).forEach((hit, at) => (hits[at] = hit));
    }
    return hits;
  }
}

const lowest = (span: Span): HitKey => ({ timeNanos: span.minNanos, seq: span.fromSeq });
const highest = (span: Span): HitKey => ({ timeNanos: span.maxNanos, seq: span.toSeq - 1 });

/** No record of the span comes before this. */
export const firstKey = (span: Span, { direction }: HitsSearch): HitKey =>
  direction === 'forward' ? lowest(span) : highest(span);

/** All of it was on earlier pages. */
export function isBehind(span: Span, { direction, after }: HitsSearch): boolean {
  return after !== undefined && keyOrder(direction)(direction === 'forward' ? highest(span) : lowest(span), after) <= 0;
}
