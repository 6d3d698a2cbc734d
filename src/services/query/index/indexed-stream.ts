/** What the index has of one stream. Whatever changes the stream's existing records, such as an erasure, ends this object's use. */
import { shardIndexOf, topicOfStream } from '../../../lib/base/shards.js';
import type { StreamsReplica } from '../../../server/cluster/index.js';
import type { StreamView } from '../../../core/streams/index.js';
import type { ShardName } from '../common/joint-seqs.js';
import type { SeqRange } from '../common/records.js';
import type { ListedSegment, SearchScope, SearchSegment } from '../common/segments.js';
import { gapsOf, joinSeqRanges, overlap, recordsIn, recordsInAll } from '../common/spans.js';
import { combined } from './combined-segments.js';
import { noSealedView, sealedViewOf } from './sealed-view.js';

export interface DerivedFile {
  readonly segment: SearchSegment;
  readonly fileBytes: number;
  /** The slices that match a stream on this node, in the order of the file. */
  slices: Slice[];
  /** The records that still exist, and those of them that no sealed segment has. This is undefined when they must be counted again. */
  counts?: { readonly retained: number; readonly needed: number } | undefined;
  /** The time since which the file is known to have deleted records. */
  staleSinceMs?: number;
  /** Whether a worker has failed on a merge of the file. */
  isUnmergeable?: boolean;
}

/** Consecutive batches of one stream in a file. Adding `shift` to their seqs gives the file's own. */
export interface Slice extends SeqRange {
  readonly file: DerivedFile;
  readonly owner: IndexedStream;
  readonly shift: number;
}

export class IndexedStream implements ShardName {
  readonly replica: StreamsReplica;
  readonly stream: string;
  readonly topic: string;
  readonly index: number;
  /** See `StreamIdentity`. */
  readonly stamp: string;
  /** The stream and its sealed segments, as of the last `update`. */
  view: StreamView;
  sealed = noSealedView;
  isReleased = false;
  /** The stream's position among those of the last search that had it. The catalog reads this for each slice, where a map is slow. */
  position = 0;
  /** Ranges on which a build has failed. A search meets any damage there as it would without an index. */
  skipped: readonly (SeqRange & { readonly untilMs: number })[] = [];
  /** The stream's end at the last survey, and the time at which that was found to have moved. */
  seenSeq = 0;
  grownAtMs = -Infinity;
  /** Whether a search has come since the last survey, and the time of the last survey that found so. */
  wasSearched = false;
  searchedAtMs = -Infinity;
  /** The time since which the stream has been left to the sealer, and the end of its sealed records then. */
  wait: { readonly sinceMs: number; readonly sealedSeq: number } | undefined;
  /** The slices do not overlap. */
  #slices: Slice[] = [];
  #derived: readonly SeqRange[] | undefined;

  constructor(replica: StreamsReplica, view: StreamView) {
    const { name, epoch, erasures, timeResets } = view;
    this.replica = replica;
    this.view = view;
    this.stream = name;
    this.topic = topicOfStream(name);
    this.index = shardIndexOf(name);
    this.stamp = [
      name,
      epoch,
      erasures.lastLsn,
      ...timeResets.flatMap(({ belowSeq, timeMs }) => [belowSeq, timeMs]),
    ].join(' ');
  }

  get isDisabled(): boolean {
    return this.view.config.indexDisabled === true;
  }

  get slices(): readonly Slice[] {
    return this.#slices;
  }

  /** The ascending ranges that are searched in derived files. */
  get derived(): readonly SeqRange[] {
    return (this.#derived ??= joinSeqRanges(this.#slices).flatMap((range) => gapsOf(range, this.sealed.ranges)));
  }

  /** See `SearchIndex.segmentsOf`. */
  segmentsIn(scope: SearchScope): readonly ListedSegment[] {
    this.wasSearched = true;
    return combined(this, scope, this.#slices.toSorted((a, b) => a.fromSeq - b.fromSeq).map(segmentOf));
  }

  /** The retained ranges that no segment has. */
  get gaps(): SeqRange[] {
    const { view, sealed, derived } = this;
    return gapsOf(
      { fromSeq: view.firstSeq, toSeq: view.nextSeq },
      sealed.ranges.length === 0 ? derived : [...sealed.ranges, ...derived],
    );
  }

  /** Whether the files are still valid for the stream in this state. */
  matches(now: StreamView): boolean {
    const { view } = this;
    if (now === view) return true;
    const hasSameRecords =
      now.epoch === view.epoch && now.timeResets === view.timeResets && now.erasures.lastLsn === view.erasures.lastLsn;
    return hasSameRecords && (now.config.indexDisabled === true) === this.isDisabled;
  }

  update(view: StreamView): void {
    const sealed = sealedViewOf(this.replica, view, this.sealed);
    if (sealed !== this.sealed) this.#forget(this.#slices);
    else if (view.firstSeq !== this.view.firstSeq)
      this.#forget(this.#slices.filter(({ fromSeq }) => fromSeq < view.firstSeq));
    this.view = view;
    this.sealed = sealed;
  }

  add(file: DerivedFile, { fromSeq, toSeq }: SeqRange, shift: number): void {
    if (this.isReleased) return;
    const slice = { file, owner: this, fromSeq, toSeq, shift };
    file.slices.push(slice);
    this.#slices.push(slice);
    const known = this.#derived;
    this.#forget([slice]);
    // A stream may have hundreds of slices, and gets one in each pass.
    if (known !== undefined) this.#derived = joinSeqRanges([...known, ...gapsOf(slice, this.sealed.ranges)]);
  }

  remove(file: DerivedFile): void {
    this.#slices = this.#slices.filter((slice) => slice.file !== file);
    this.#forget([]);
  }

  release(): void {
    this.isReleased = true;
    this.#forget(this.#slices.splice(0));
  }

  #forget(changed: readonly Slice[]): void {
    for (const { file } of changed) file.counts = undefined;
    this.#derived = undefined;
  }
}

function segmentOf({ file: { segment }, fromSeq, toSeq, shift }: Slice): SearchSegment {
  return {
    ...segment,
    fromSeq,
    toSeq,
    shared: { shift, records: segment.toSeq, hasOthers: toSeq - fromSeq < segment.toSeq },
  };
}

const retainedOf = (slice: Slice): SeqRange =>
  overlap(slice, { fromSeq: slice.owner.view.firstSeq, toSeq: slice.owner.isReleased ? 0 : slice.toSeq });

export const neededOf = (slice: Slice): SeqRange[] => gapsOf(retainedOf(slice), slice.owner.sealed.ranges);

export function countsOf(file: DerivedFile): NonNullable<DerivedFile['counts']> {
  return (file.counts ??= {
    retained: file.slices.reduce((sum, slice) => sum + recordsIn(retainedOf(slice)), 0),
    needed: file.slices.reduce((sum, slice) => sum + recordsInAll(neededOf(slice)), 0),
  });
}
