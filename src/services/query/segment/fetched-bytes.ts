/**
 * A segment in the repository, as a worker sees it. A worker never waits for the network: it reads the ranges that its
 * task was given, and reports the missing ones, which the main thread fetches before it runs the task again.
 */
import {
  RangesNeeded,
  SegmentUnreadable,
  type ByteRange,
  type FetchedFile,
  type FetchedRange,
  type MissingRanges,
} from '../../../lib/base/ports/segment-codec.js';
import { contains } from './overview.js';
import type { FileBytes } from './part-file.js';

/** A task returns this instead of throwing, because an error loses its class on the way to the main thread. */
export type ReadFailure =
  | { readonly type: 'missing'; readonly missing: MissingRanges }
  | { readonly type: 'unreadable'; readonly problem: string };

/** @throws the error itself, if it is of another kind */
export function readFailureOf(error: unknown): ReadFailure {
  if (error instanceof RangesNeeded) return { type: 'missing', missing: error.missing };
  if (error instanceof SegmentUnreadable) return { type: 'unreadable', problem: error.message };
  throw error;
}

export class FetchedBytes implements FileBytes {
  readonly size: number;
  readonly fetchedBytes: number;
  missingBytes = 0;
  /** Every block of a segment may throw this error, so it is created once, and lists all ranges found missing so far. */
  needed: RangesNeeded | undefined;
  readonly #fetched: readonly FetchedRange[];
  readonly #missing = { ranges: [] as ByteRange[], isIndex: true };
  readonly #clusters: ByteRange[] = [];

  constructor({ size, ranges }: FetchedFile) {
    this.size = size;
    this.#fetched = ranges;
    this.fetchedBytes = ranges.reduce((sum, { bytes }) => sum + bytes.length, 0);
  }

  /** Marks all later reads as reads of columns and text. */
  leaveIndex(): void {
    this.#missing.isIndex = false;
  }

  /** From now on, a missing range within the cluster is fetched with all the rest of it. */
  addCluster(cluster: ByteRange | undefined): void {
    if (cluster !== undefined && cluster.offset + cluster.length <= this.size) this.#clusters.push(cluster);
  }

  has(range: ByteRange): boolean {
    return range.length === 0 || this.#holding(range) !== undefined;
  }

  /** @throws RangesNeeded */
  require(ranges: readonly ByteRange[]): void {
    const absent = ranges.filter((range) => !this.has(range));
    for (const range of absent) {
      if (this.#missing.ranges.some((known) => contains(known, range))) continue;
      const { offset, length } = this.#clusters.find((cluster) => contains(cluster, range)) ?? range;
      this.#missing.ranges.push({ offset, length });
      this.missingBytes += length;
    }
    if (absent.length > 0) throw (this.needed ??= new RangesNeeded(this.#missing));
  }

  /** @throws RangesNeeded */
  read(target: Buffer, offset: number): number {
    const range = { offset, length: target.length };
    const holding = this.#holding(range);
    if (holding === undefined) this.require([range]);
    else target.set(holding.bytes.subarray(offset - holding.offset, offset - holding.offset + target.length));
    return target.length;
  }

  #holding({ offset, length }: ByteRange): FetchedRange | undefined {
    return this.#fetched.find((each) => each.offset <= offset && offset + length <= each.offset + each.bytes.length);
  }
}

/** Returns the error if `step` needs more ranges. The caller continues with other blocks, so that one round fetches for all of them. */
export function catchMissing(step: () => void): RangesNeeded | undefined {
  try {
    step();
    return undefined;
  } catch (error) {
    if (error instanceof RangesNeeded) return error;
    throw error;
  }
}
