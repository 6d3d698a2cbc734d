/** The records that a search wants of a file. This class maps the file's own seqs to joint seqs, and to shards and their seqs. */
import { oneShard, shardAt, type JointSeqs } from './joint-seqs.js';
import type { SeqRange } from './records.js';
import { usedRangeOf, type RecordSpan, type SearchSegment, type WantedRanges } from './segments.js';
import { overlap } from './spans.js';

/** Returns the ranges for a search of one shard. */
export function wantedRangesOf(segment: SearchSegment, range: SeqRange, start = 0): WantedRanges {
  const { fromSeq, toSeq } = overlap(usedRangeOf(segment), range);
  const shift = segment.shared?.shift ?? 0;
  return Float64Array.of(fromSeq + shift, toSeq + shift, start + fromSeq);
}

/** All arguments are seqs of the file. */
export class WantedRecords {
  readonly #ranges: WantedRanges;
  readonly #joint: JointSeqs;
  /** The offset of the range that was found last, which mostly has the next row too. */
  #at = 0;

  constructor(ranges: WantedRanges, joint = oneShard(0)) {
    this.#ranges = ranges;
    this.#joint = joint;
  }

  has(seq: number): boolean {
    const at = this.#find(seq);
    return at < this.#ranges.length && (this.#ranges[at] as number) <= seq;
  }

  hasAll({ fromSeq, toSeq }: SeqRange): boolean {
    const ranges = this.#ranges;
    let seq = fromSeq;
    for (let at = this.#find(seq); seq < toSeq && at < ranges.length && (ranges[at] as number) <= seq; at += 3)
      seq = ranges[at + 1] as number;
    return seq >= toSeq;
  }

  hasAny({ fromSeq, toSeq }: SeqRange): boolean {
    return (this.#ranges[this.#find(fromSeq)] ?? Infinity) < toSeq;
  }

  /** The record must be wanted, as for the next two methods. */
  jointSeqOf(seq: number): number {
    const at = this.#find(seq);
    return (this.#ranges[at + 2] as number) + seq - (this.#ranges[at] as number);
  }

  /** Returns the record's seq in its shard. */
  shardSeqOf(seq: number): number {
    const jointSeq = this.jointSeqOf(seq);
    return jointSeq - (this.#joint.starts[shardAt(this.#joint, jointSeq)] as number);
  }

  shardIndexOf(seq: number): number {
    return this.#joint.indexes[shardAt(this.#joint, this.jointSeqOf(seq))] as number;
  }

  /** Returns the span from its first wanted record to its last, in joint seqs. It must have one. */
  jointSpanOf({ fromSeq, toSeq, minNanos, maxNanos }: RecordSpan): RecordSpan {
    const first = Math.max(fromSeq, this.#ranges[this.#find(fromSeq)] as number);
    const end = this.has(toSeq - 1) ? toSeq : (this.#ranges[this.#find(toSeq - 1) - 2] as number);
    return { fromSeq: this.jointSeqOf(first), toSeq: this.jointSeqOf(end - 1) + 1, minNanos, maxNanos };
  }

  /** Returns the offset of the first range that ends above the seq, or the end of the ranges. */
  #find(seq: number): number {
    const ranges = this.#ranges;
    if ((ranges[this.#at] as number) <= seq && seq < (ranges[this.#at + 1] as number)) return this.#at;
    let low = 0;
    for (let high = ranges.length / 3; low < high;) {
      const middle = (low + high) >>> 1;
      if ((ranges[3 * middle + 1] as number) <= seq) low = middle + 1;
      else high = middle;
    }
    if (3 * low < ranges.length) this.#at = 3 * low;
    return 3 * low;
  }
}
