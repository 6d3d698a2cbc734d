/** The best hits of a search so far. A worker keeps one page per task, and the main thread one per search. */
import type { Direction } from '../../../core/streams/index.js';
import type { EncodedHit, SeqRange } from '../common/records.js';
import type { RecordSpan, WantedRanges } from '../common/segments.js';
import type { HitKey, HitsSearch } from '../common/shard-search.js';
import { packHits, unpackHits } from './packing.js';
import { oneShard, shardAt, type JointSeqs } from '../common/joint-seqs.js';

/** The result is negative if `a` comes first. */
export type KeyOrder = (a: HitKey, b: HitKey) => number;

const forward: KeyOrder = (a, b) => (a.timeNanos === b.timeNanos ? a.seq - b.seq : a.timeNanos < b.timeNanos ? -1 : 1);
const backward: KeyOrder = (a, b) => forward(b, a);

export const keyOrder = (direction: Direction): KeyOrder => (direction === 'forward' ? forward : backward);

/** Sorting waits until the unsorted hits reach this fraction of a page, so that small batches do not each pay for it. */
const unsortedShare = 1 / 8;
const droppedBytesMin = 8 * 2 ** 20;

export class TopHits {
  /** No hit after this key is needed. The key is the last hit of a full page, and until then the search's `untilNanos`. */
  bound: HitKey | undefined;
  isFull = false;
  /** For each shard, the lowest seq among the omitted hits and the skipped records that might have been hits. */
  readonly restFromSeqs: Float64Array;
  readonly #joint: JointSeqs;
  /** The shard of the last omitted record, which mostly has the next one too. */
  #shard = 0;
  readonly #search: HitsSearch;
  readonly #hits: EncodedHit[] = [];
  #unsorted = 0;
  #addedBytes = 0;
  /** The size of the hits that were dropped from the page. The remaining hits may be views that keep those in memory. */
  #droppedBytes = 0;

  constructor(search: HitsSearch, bound?: HitKey, joint = oneShard(0)) {
    this.#joint = joint;
    this.restFromSeqs = new Float64Array(joint.starts.length).fill(Infinity);
    this.#search = search;
    this.bound = bound;
    this.endAt(search.untilNanos);
  }

  /** Hits beyond this time are left for a later page. */
  endAt(untilNanos: bigint | undefined): void {
    if (untilNanos === undefined) return;
    const { direction } = this.#search;
    const end = { timeNanos: untilNanos, seq: direction === 'forward' ? Number.MAX_SAFE_INTEGER : -1 };
    if (this.bound === undefined || keyOrder(direction)(end, this.bound) < 0) this.bound = end;
  }

  leaveOut(seq: number): void {
    const { starts } = this.#joint;
    let shard = this.#shard;
    if (seq < (starts[shard] as number) || (shard + 1 < starts.length && seq >= (starts[shard + 1] as number)))
      shard = this.#shard = shardAt(this.#joint, seq);
    if (seq < (this.restFromSeqs[shard] as number)) this.restFromSeqs[shard] = seq;
  }

  /** Leaves out the wanted records of a file that lie in a range of joint seqs. */
  leaveOutAll(wanted: WantedRanges, { fromSeq, toSeq }: SeqRange): void {
    for (let at = 0; at < wanted.length && (wanted[at + 2] as number) < toSeq; at += 3) {
      const first = wanted[at + 2] as number;
      if (first + (wanted[at + 1] as number) - (wanted[at] as number) > fromSeq)
        this.leaveOut(Math.max(first, fromSeq));
    }
  }

  /** Leaves out what another page of the same search has left out. */
  leaveOutRest(restFromSeqs: Float64Array): void {
    const own = this.restFromSeqs;
    for (let at = 0; at < own.length; at += 1) own[at] = Math.min(own[at] as number, restFromSeqs[at] as number);
  }

  add(hits: readonly EncodedHit[]): void {
    const { limit, bytesMax } = this.#search;
    for (const hit of hits) {
      this.#hits.push(hit);
      this.#unsorted += Math.max(1 / limit, hit.bytes.length / bytesMax);
      this.#addedBytes += hit.bytes.length;
    }
    if (this.#unsorted >= unsortedShare) this.tighten();
  }

  /** Brings `bound` and `isFull` up to date. A page that cannot be full yet needs no sorting for that. */
  tighten(): void {
    if (this.#hits.length >= this.#search.limit || this.#addedBytes >= this.#search.bytesMax) this.settle();
  }

  /** Sorts and truncates the page, and returns its hits. */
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

const lowest = (span: RecordSpan): HitKey => ({ timeNanos: span.minNanos, seq: span.fromSeq });
const highest = (span: RecordSpan): HitKey => ({ timeNanos: span.maxNanos, seq: span.toSeq - 1 });

/** Returns a key that no record of the span comes before. */
export const firstKey = (span: RecordSpan, { direction }: Pick<HitsSearch, 'direction'>): HitKey =>
  direction === 'forward' ? lowest(span) : highest(span);

/** Whether earlier pages have covered the whole span. */
export function isBehind(span: RecordSpan, { direction, after }: Pick<HitsSearch, 'direction' | 'after'>): boolean {
  return after !== undefined && keyOrder(direction)(direction === 'forward' ? highest(span) : lowest(span), after) <= 0;
}
