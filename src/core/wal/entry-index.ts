/** Where the entries of one partition lie on disk, and their terms. */
import { assert } from '../../lib/base/assert.js';
import { asLsn, type Lsn, type Term } from '../../lib/base/ids.js';
import type { WalSegment } from './segment.js';
import type { SegmentSection, TermRun } from './segment-index.js';

/** Entries [first, last] of the partition that lie in one segment. */
interface IndexRun {
  readonly segment: WalSegment;
  readonly section: SegmentSection;
  readonly first: Lsn;
  last: Lsn;
}

export interface EntryPosition {
  readonly segment: WalSegment;
  readonly offset: number;
  readonly dataBytes: number;
}

/**
 * Maps an LSN to its segment, offset and size, for the synced entries of one partition. Invariant: the runs are
 * contiguous and ascend, in LSN and in segment alike. The numbers themselves are in the segments' sections, shared with
 * their footers.
 */
export class EntryIndex {
  private readonly runs: IndexRun[] = [];

  get empty(): boolean {
    return this.runs.length === 0;
  }

  /** The value has no meaning while the index is empty. */
  get first(): Lsn {
    return this.runs[0]?.first ?? asLsn(0);
  }

  get last(): Lsn {
    return this.runs.at(-1)?.last ?? asLsn(0);
  }

  get oldestSegment(): WalSegment | undefined {
    return this.runs[0]?.segment;
  }

  /** Returns the last LSN in the segments below this sequence number, or undefined if they have no entry. */
  lastBelow(sequence: number): Lsn | undefined {
    return this.runs.findLast(({ segment }) => segment.sequence < sequence)?.last;
  }

  /** Whether entries from `first` on can be appended without a gap. They replace any entries at or above `first`. */
  accepts(first: Lsn): boolean {
    return this.empty || first <= this.last + 1;
  }

  /** Entries [first, last] were stored in the section; they replace the indexed entries from `first` on. */
  append(segment: WalSegment, section: SegmentSection, first: Lsn, last: Lsn): void {
    assert(this.accepts(first), () => `entry index: LSN ${first} after ${this.last}`);
    this.cut(first);
    const tail = this.runs.at(-1);
    if (tail?.section === section) tail.last = last;
    else this.runs.push({ segment, section, first, last });
  }

  clear(): void {
    this.runs.length = 0;
  }

  /** Forgets the runs that lie wholly at or below `floor`. */
  dropThrough(floor: Lsn): void {
    let drop = 0;
    while (drop < this.runs.length && (this.runs[drop] as IndexRun).last <= floor) drop++;
    if (drop > 0) this.runs.splice(0, drop);
  }

  position(lsn: Lsn): EntryPosition {
    const { segment, section } = this.runOf(lsn);
    return { segment, offset: section.offsetOf(lsn), dataBytes: section.dataBytesOf(lsn) };
  }

  /** Returns the segment and section that hold an entry's position. */
  sectionOf(lsn: Lsn): { readonly segment: WalSegment; readonly section: SegmentSection } {
    return this.runOf(lsn);
  }

  /** Returns the data bytes of the indexed entries of (after, through]. */
  bytesAfter(after: Lsn, through: Lsn): number {
    let bytes = 0;
    for (const run of this.runs) {
      const first = asLsn(Math.max(run.first, after + 1));
      const last = asLsn(Math.min(run.last, through));
      if (first <= last) bytes += run.section.dataBytesIn(first, last);
    }
    return bytes;
  }

  private runOf(lsn: Lsn): IndexRun {
    let low = 0;
    let high = this.runs.length - 1;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.runs[middle] as IndexRun).last < lsn) low = middle + 1;
      else high = middle;
    }
    const run = this.runs[low];
    assert(
      run !== undefined && lsn >= run.first && lsn <= run.last,
      () => `entry index: LSN ${lsn} not in [${this.first}, ${this.last}]`,
    );
    return run;
  }

  /** Returns the term runs of all indexed entries, from which `TermRuns` is built at startup. */
  termRuns(): TermRun[] {
    const result: TermRun[] = [];
    for (const { section, first, last } of this.runs) {
      section.termRuns.forEach(({ from, term }, index) => {
        const until = section.termRuns[index + 1]?.from ?? asLsn(section.last + 1);
        if (until <= first || from > last || result.at(-1)?.term === term) return;
        result.push({ from: asLsn(Math.max(from, first)), term });
      });
    }
    return result;
  }

  private cut(from: Lsn): void {
    while (this.runs.length > 0 && (this.runs.at(-1) as IndexRun).first >= from) this.runs.pop();
    const tail = this.runs.at(-1);
    if (tail !== undefined && tail.last >= from) tail.last = asLsn(from - 1);
  }
}

/** The terms of a log's entries. Terms never decrease along a log, so there are few runs. */
export class TermRuns {
  private readonly runs: TermRun[];

  constructor(runs: TermRun[]) {
    this.runs = runs;
  }

  append(lsn: Lsn, term: Term): void {
    if (this.runs.at(-1)?.term !== term) this.runs.push({ from: lsn, term });
  }

  /** Forgets entries from `from` on. */
  cut(from: Lsn): void {
    while ((this.runs.at(-1)?.from ?? 0) >= from) this.runs.pop();
  }

  /** Forgets runs that end at or below `lsn`. */
  dropThrough(lsn: Lsn): void {
    let drop = 0;
    while (drop + 1 < this.runs.length && (this.runs[drop + 1] as TermRun).from <= lsn + 1) drop++;
    if (drop > 0) this.runs.splice(0, drop);
  }

  clear(): void {
    this.runs.length = 0;
  }

  /** Returns the term of a stored entry. */
  at(lsn: Lsn): Term {
    let low = 0;
    let high = this.runs.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if ((this.runs[middle] as TermRun).from <= lsn) low = middle;
      else high = middle - 1;
    }
    const run = this.runs[low];
    assert(run !== undefined && run.from <= lsn, () => `term runs: nothing known of LSN ${lsn}`);
    return run.term;
  }
}
