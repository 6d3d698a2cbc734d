/**
 * A partition's sealed segments, and those that are begun, in memory. Like the streams, they have two versions: as applied, and as
 * published to readers.
 *
 * Invariant: a stream's segments follow each other without a gap, and the first holds its first seq. A lost segment keeps its
 * place among them. It has no file, so only `of` and `lostOf` return it, and the changes report its loss as a retirement.
 */
import type { SealedSegment } from '../common/types.js';

/** The changes that have been published since they were last taken. */
export interface SegmentChanges {
  /** Whether the state was reloaded, in which case anything may have changed. */
  readonly isReloaded: boolean;
  readonly sealed: readonly SealedSegment[];
  readonly retired: readonly SealedSegment[];
}

const none: readonly SealedSegment[] = [];

const isLost = (segment: SealedSegment): boolean => segment.isLost === true;

export class SegmentTable {
  /**
   * The segments of each stream, keyed by stream id. The lists are replaced and never modified, because readers hold
   * them.
   */
  readonly #applying = new Map<number, readonly SealedSegment[]>();
  readonly #applyingBegun = new Set<number>();
  readonly #changedStreams = new Set<number>();
  readonly #rewrittenStreams = new Set<number>();
  #hasChangedBegun = false;
  readonly #published = new Map<number, readonly SealedSegment[]>();
  readonly #publishedById = new Map<number, SealedSegment>();
  readonly #lost = new Map<number, readonly SealedSegment[]>();
  /** The total size of each stream's files, keyed by stream id. */
  readonly #fileBytes = new Map<number, number>();
  #allFileBytes = 0;
  #publishedBegun: ReadonlySet<number> = new Set();
  #changes = { isReloaded: true, sealed: [] as SealedSegment[], retired: [] as SealedSegment[] };

  // Apply uses the following methods.

  applying(streamId: number): readonly SealedSegment[] {
    return this.#applying.get(streamId) ?? none;
  }

  /** Returns the seq from which the stream's retained batches are in the store of every replica. */
  tailSeq(stream: { readonly id: number; readonly firstSeq: number }): number {
    return this.applying(stream.id).at(-1)?.toSeq ?? stream.firstSeq;
  }

  set(streamId: number, segments: readonly SealedSegment[]): void {
    if (segments.length === 0) this.#applying.delete(streamId);
    else this.#applying.set(streamId, segments);
    this.#changedStreams.add(streamId);
  }

  /** Replaces the segment that has the same range. */
  replace(segment: SealedSegment): void {
    const segments = this.applying(segment.streamId);
    this.replaceAll(segment.streamId, segments.with(indexAbove(segments, segment.fromSeq), segment));
  }

  /** @param segments have the same ranges as the stream's present ones */
  replaceAll(streamId: number, segments: readonly SealedSegment[]): void {
    this.set(streamId, segments);
    this.#rewrittenStreams.add(streamId);
  }

  /** Forgets the segments that end at or below `seq`, and returns whether there were any. */
  retire(streamId: number, seq: number): boolean {
    const segments = this.applying(streamId);
    const count = indexAbove(segments, seq);
    if (count > 0) this.set(streamId, segments.slice(count));
    return count > 0;
  }

  get hasBegun(): boolean {
    return this.#applyingBegun.size > 0;
  }

  isBegun(id: number): boolean {
    return this.#applyingBegun.has(id);
  }

  setBegun(id: number, isBegun: boolean): void {
    if (isBegun) this.#applyingBegun.add(id);
    else this.#applyingBegun.delete(id);
    this.#hasChangedBegun = true;
  }

  clear(): void {
    for (const streamId of this.#published.keys()) this.#changedStreams.add(streamId);
    this.#applying.clear();
    this.#applyingBegun.clear();
    this.#hasChangedBegun = true;
  }

  publishLoaded(): void {
    this.#publishedById.clear();
    this.#published.clear();
    this.#lost.clear();
    this.#fileBytes.clear();
    this.#allFileBytes = 0;
    this.publish();
    this.#changes = { isReloaded: true, sealed: [], retired: [] };
  }

  publish(): void {
    if (this.#hasChangedBegun) this.#publishedBegun = new Set(this.#applyingBegun);
    this.#hasChangedBegun = false;
    if (this.#changedStreams.size === 0) return;
    for (const streamId of this.#changedStreams) this.#publish(streamId);
    this.#changedStreams.clear();
  }

  /** Segments are added at the end and retired from the front, so the work does not grow with the rest, unless one was replaced. */
  #publish(streamId: number): void {
    const [before, now] = [this.of(streamId), this.applying(streamId)];
    const keptFrom = indexAbove(before, now[0]?.fromSeq ?? Infinity);
    const retired = before.slice(0, keptFrom);
    const sealed = now.slice(indexAbove(now, before.at(-1)?.toSeq ?? 0));
    if (this.#rewrittenStreams.delete(streamId)) {
      before.slice(keptFrom).forEach((segment, at) => {
        if (now[at] === segment) return;
        retired.push(segment);
        sealed.push(...now.slice(at, at + 1));
      });
    }
    if (retired.some(isLost) || sealed.some(isLost)) this.#lost.set(streamId, now.filter(isLost));
    if (this.#lost.get(streamId)?.length === 0) this.#lost.delete(streamId);
    for (const segment of retired) {
      if (segment.isLost) continue;
      this.#publishedById.delete(segment.id);
      this.#changes.retired.push(segment);
      this.#addFileBytes(streamId, -segment.fileBytes);
    }
    for (const segment of sealed) {
      if (segment.isLost) continue;
      this.#publishedById.set(segment.id, segment);
      this.#changes.sealed.push(segment);
      this.#addFileBytes(streamId, segment.fileBytes);
    }
    if (now.length === 0) this.#published.delete(streamId);
    else this.#published.set(streamId, now);
  }

  #addFileBytes(streamId: number, bytes: number): void {
    const sum = this.fileBytesOf(streamId) + bytes;
    if (sum === 0) this.#fileBytes.delete(streamId);
    else this.#fileBytes.set(streamId, sum);
    this.#allFileBytes += bytes;
  }

  // Readers use the following methods.

  get fileBytes(): number {
    return this.#allFileBytes;
  }

  fileBytesOf(streamId: number): number {
    return this.#fileBytes.get(streamId) ?? 0;
  }

  /** Returns the stream's segments in ascending order. */
  of(streamId: number): readonly SealedSegment[] {
    return this.#published.get(streamId) ?? none;
  }

  /** Returns the stream's lost segments in ascending order. */
  lostOf(streamId: number): readonly SealedSegment[] {
    return this.#lost.get(streamId) ?? none;
  }

  /** Returns the ids of the streams that have segments. */
  streamIds(): Iterable<number> {
    return this.#published.keys();
  }

  byId(id: number): SealedSegment | undefined {
    return this.#publishedById.get(id);
  }

  all(): Iterable<SealedSegment> {
    return this.#publishedById.values();
  }

  get count(): number {
    return this.#publishedById.size;
  }

  /** The ids of the segments that are neither sealed nor aborted yet. */
  get begun(): ReadonlySet<number> {
    return this.#publishedBegun;
  }

  /** Returns and resets the changes. Only the task that maintains the replica's files may call this. */
  takeChanges(): SegmentChanges {
    const changes = this.#changes;
    this.#changes = { isReloaded: false, sealed: [], retired: [] };
    return changes;
  }
}

export type PublishedSegments = Pick<
  SegmentTable,
  'of' | 'lostOf' | 'streamIds' | 'byId' | 'all' | 'count' | 'fileBytes' | 'fileBytesOf' | 'begun' | 'takeChanges'
>;

/** Returns the index of the first segment that ends above `seq`, or the number of segments if there is none. */
export function indexAbove(segments: readonly { readonly toSeq: number }[], seq: number): number {
  return firstIndexWhere(segments.length, (index) => (segments[index]?.toSeq as number) > seq);
}

/**
 * Returns the first index below `count` for which `holds` is true, or else `count`. The search is binary, so `holds`
 * must be true for all later indexes.
 */
export function firstIndexWhere(count: number, holds: (index: number) => boolean): number {
  let [low, high] = [0, count];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
