/** What a search has still to look at, with the most promising part first. */
import type { Segment, Span } from '../common/blocks.js';
import { allTime } from '../common/records.js';
import type { SeqRange } from '../common/records.js';
import type { ShardSearch } from '../common/shard-search.js';
import { keyOrder } from '../scan/hit-page.js';
import { firstKey, overlap, recordsIn } from '../scan/spans.js';

export interface SegmentPart extends Span {
  readonly type: 'segment';
  readonly segment: Segment;
  readonly blockCount: number;
}

export interface RecordsPart extends Span {
  readonly type: 'indexed' | 'unindexed';
  /** Blocks that are not accounted for yet. */
  readonly blockCount: number;
  /** Infinite when it is not known. */
  readonly contentBytes: number;
}

export type Part = SegmentPart | RecordsPart;

export function unindexed({ fromSeq, toSeq }: SeqRange): RecordsPart {
  const times = { minNanos: allTime.startNanos, maxNanos: allTime.endNanos - 1n };
  return { type: 'unindexed', fromSeq, toSeq, ...times, blockCount: 0, contentBytes: Infinity };
}

/** Covers the range exactly. */
export function partsOf(range: SeqRange, segments: readonly Segment[]): Part[] {
  const parts: Part[] = [];
  let seq = range.fromSeq;
  for (const segment of segments) {
    const { fromSeq, toSeq } = overlap(segment, range);
    if (fromSeq === toSeq) continue;
    if (seq < fromSeq) parts.push(unindexed({ fromSeq: seq, toSeq: fromSeq }));
    const { minNanos, maxNanos, blockCount } = segment;
    parts.push({ type: 'segment', segment, fromSeq, toSeq, minNanos, maxNanos, blockCount });
    seq = toSeq;
  }
  if (seq < range.toSeq) parts.push(unindexed({ fromSeq: seq, toSeq: range.toSeq }));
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
    } else this.#order = (a, b) => a.fromSeq - b.fromSeq;
  }

  get next(): Part | undefined {
    return this.#parts.at(-1);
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

  /** The next parts as long as they are segments, until they have so many blocks. */
  takeSegments(blocksMax: number): SegmentPart[] {
    const taken: SegmentPart[] = [];
    for (let blocks = 0, part = this.next; part?.type === 'segment' && blocks < blocksMax; part = this.next) {
      this.#parts.pop();
      taken.push(part);
      blocks += part.blockCount;
    }
    return taken;
  }

  /** The next part, joined with those after it that are its neighbours in the shard and are wanted, up to so many bytes. */
  takeRecords(contentBytesMax: number, isWanted: (part: Part) => boolean): RecordsPart {
    let taken = this.#parts.pop() as RecordsPart;
    for (let part = this.next; part?.type === 'indexed'; part = this.next) {
      const contentBytes = taken.contentBytes + part.contentBytes;
      const isNeighbour = part.fromSeq === taken.toSeq || part.toSeq === taken.fromSeq;
      if (!isNeighbour || contentBytes > contentBytesMax || !isWanted(part)) break;
      this.#parts.pop();
      taken = {
        type: 'indexed',
        fromSeq: Math.min(taken.fromSeq, part.fromSeq),
        toSeq: Math.max(taken.toSeq, part.toSeq),
        minNanos: taken.minNanos < part.minNanos ? taken.minNanos : part.minNanos,
        maxNanos: taken.maxNanos > part.maxNanos ? taken.maxNanos : part.maxNanos,
        blockCount: taken.blockCount + part.blockCount,
        contentBytes,
      };
    }
    return taken;
  }
}
