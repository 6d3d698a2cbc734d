/** What a search has still to look at, with the most promising part first. */
import { allTime } from '../common/records.js';
import type { SeqRange } from '../common/records.js';
import type { Segment, Span } from '../common/segments.js';
import type { ShardSearch } from '../common/shard-search.js';
import { overlap, recordsIn } from '../common/spans.js';
import { firstKey, keyOrder } from '../scan/hit-page.js';
import type { SegmentWork } from '../scan/segment-search.js';

interface Counted extends Span {
  /** Blocks and records that the search's work does not account for yet. */
  readonly blockCount: number;
  readonly records: number;
}

export interface SegmentPart extends Counted, SegmentWork {
  readonly type: 'segment';
}

export interface BatchesPart extends Counted {
  readonly type: 'batches';
}

export type Part = SegmentPart | BatchesPart;

const anyTime = { minNanos: allTime.startNanos, maxNanos: allTime.endNanos - 1n };

/** @param known what a segment says of the range */
export function batchesPart(
  { fromSeq, toSeq }: SeqRange,
  { minNanos, maxNanos, blockCount }: Omit<Counted, keyof SeqRange | 'records'> = { ...anyTime, blockCount: 0 },
): BatchesPart {
  return { type: 'batches', fromSeq, toSeq, minNanos, maxNanos, blockCount, records: toSeq - fromSeq };
}

/** Covers the range exactly. */
export function partsOf(range: SeqRange, segments: readonly Segment[]): Part[] {
  const parts: Part[] = [];
  let seq = range.fromSeq;
  for (const segment of segments) {
    const { fromSeq, toSeq } = overlap(segment, range);
    if (fromSeq === toSeq) continue;
    if (seq < fromSeq) parts.push(batchesPart({ fromSeq: seq, toSeq: fromSeq }));
    const { minNanos, maxNanos, blockCount } = segment;
    parts.push({ type: 'segment', segment, fromSeq, toSeq, minNanos, maxNanos, blockCount, records: toSeq - fromSeq });
    seq = toSeq;
  }
  if (seq < range.toSeq) parts.push(batchesPart({ fromSeq: seq, toSeq: range.toSeq }));
  return parts;
}

export class Frontier {
  /** The next one is the last. */
  #parts: Part[] = [];
  readonly #order: (a: Span, b: Span) => number;

  constructor(search: ShardSearch) {
    if (search.type === 'hits') {
      const order = keyOrder(search.direction);
      this.#order = (a, b) => order(firstKey(a, search), firstKey(b, search));
    } else this.#order = (a, b) => b.toSeq - a.toSeq;
  }

  get next(): Part | undefined {
    return this.#parts.at(-1);
  }

  get size(): number {
    return this.#parts.length;
  }

  add(added: readonly Part[]): void {
    const parts = this.#parts;
    for (const part of added.filter((each) => recordsIn(each) > 0).sort((a, b) => this.#order(b, a))) {
      let low = 0;
      for (let high = parts.length; low < high;) {
        const middle = (low + high) >>> 1;
        if (this.#order(parts[middle] as Part, part) > 0) low = middle + 1;
        else high = middle;
      }
      parts.splice(low, 0, part);
    }
  }

  /** Answers what it removed. */
  remove(isUnwanted: (part: Part) => boolean): Part[] {
    const removed = this.#parts.filter(isUnwanted);
    if (removed.length > 0) this.#parts = this.#parts.filter((part) => !isUnwanted(part));
    return removed;
  }

  take(): Part | undefined {
    return this.#parts.pop();
  }

  /** The next parts as long as they are of segments, so many at most. */
  takeSegments(countMax: number): SegmentPart[] {
    const taken: SegmentPart[] = [];
    for (let part = this.next; part?.type === 'segment' && taken.length < countMax; part = this.next) {
      this.#parts.pop();
      taken.push(part);
    }
    return taken;
  }
}
