/**
 * A partition's sealed segments, and those that are begun. Like the streams, they have two versions: as applied, and as published
 * to readers. The descriptors are in the store. Memory has a summary of each run of consecutive segments; see
 * docs/decisions/0056-descriptors-stay-in-the-store.md.
 *
 * Invariant: a stream's segments follow each other without a gap, and the first holds its first seq. A lost segment keeps its
 * place among them. It has no file, so only the lists and `sealedAfter` return it, and the changes report its loss as a retirement.
 *
 * Invariant: the store has the published descriptors, because a group of entries is written and published in one tick. A table
 * serves one instance of the store, and a reload makes another.
 */
import { firstIndexWhere } from '../../../lib/base/binary-search.js';
import { assert } from '../../../lib/base/assert.js';
import type { IndexWrite, StateReader, StateTransaction } from '../../../lib/base/state-machine.js';
import { indexOfId, someId, summaryOf, type SegmentRun, type SegmentSummary } from '../common/segment-summary.js';
import type { SealedSegment } from '../common/types.js';
import { segmentKey } from '../format/keys.js';
import { encodeSegmentValue } from '../format/segment-values.js';
import { nameOfSegment, SegmentDirectory, type SegmentPlace } from './segment-directory.js';
import {
  indexAbove,
  noRuns,
  SegmentList,
  type SegmentSource,
  type StreamRuns,
  type SummaryTest,
} from './segment-list.js';

/** The changes that have been published since they were last taken. */
export interface SegmentChanges {
  /** Whether the state was reloaded, in which case anything may have changed, and the lists are empty. */
  readonly isReloaded: boolean;
  /** Some of these may be retired again. */
  readonly sealed: SealedSegment[];
  readonly retiredIds: number[];
}

/** Neither size changes a result. */
export interface SegmentTableSizes {
  /** The greatest number of segments in a run. The default is 128. */
  readonly runSegmentsMax?: number;
  /** The memory for cached descriptors and pages. The default is 1 MiB. */
  readonly segmentCacheBytes?: number;
}

type Writes = Pick<StateTransaction, 'putIndex' | 'deleteIndex'>;

const noChanges = (isReloaded = false): SegmentChanges => ({ isReloaded, sealed: [], retiredIds: [] });

export class SegmentTable {
  readonly directory: SegmentDirectory;
  readonly runSegmentsMax: number;
  readonly retired = new RetiredDescriptors();
  /** The streams that have segments, keyed by stream id. */
  readonly #published = new Map<number, StreamRuns>();
  /** What apply has changed since the last `publish`. */
  readonly #changedStreams = new Map<number, StreamRuns>();
  readonly #written = new Map<string, SealedSegment>();
  #retiredIds: number[] = [];
  readonly #applyingBegun = new Set<number>();
  #hasChangedBegun = false;
  #publishedBegun: ReadonlySet<number> = new Set();
  #revisions = 0;
  #count = 0;
  #fileBytes = 0;
  #changes = noChanges(true);
  readonly #asPublished: SegmentSource = {
    runsOf: (streamId) => this.#published.get(streamId) ?? noRuns,
    pageOf: (run) => this.directory.pageOf(run),
    descriptorAt: (place) => this.directory.descriptorAt(place),
  };
  readonly #asApplied: SegmentSource = {
    runsOf: (streamId) => this.#changedStreams.get(streamId) ?? this.#asPublished.runsOf(streamId),
    pageOf: (run) => this.directory.pageOf(run),
    descriptorAt: (place) => this.#written.get(nameOfSegment(place)) ?? this.directory.descriptorAt(place),
  };

  constructor(
    reader?: Pick<StateReader, 'getIndex'>,
    { runSegmentsMax = 128, segmentCacheBytes = 2 ** 20 }: SegmentTableSizes = {},
  ) {
    this.directory = new SegmentDirectory(reader, segmentCacheBytes);
    this.runSegmentsMax = runSegmentsMax;
  }

  // Apply and load use the following methods.

  applying(streamId: number): SegmentList {
    return new SegmentList(this.#asApplied, streamId);
  }

  /** Returns the seq from which the stream's retained batches are in the store of every replica. */
  tailSeq(stream: { readonly id: number; readonly firstSeq: number }): number {
    return this.#asApplied.runsOf(stream.id).runs.at(-1)?.toSeq ?? stream.firstSeq;
  }

  setLoaded(streamId: number, runs: readonly SegmentRun[]): void {
    this.#changedStreams.set(streamId, { runs, revision: ++this.#revisions });
  }

  /** Stores the descriptor of a segment that continues the stream's others. */
  add(segment: SealedSegment, transaction: Writes): void {
    const { length } = this.applying(segment.streamId).runs;
    // A first segment may begin with deleted records, which a recovery can show again.
    if (length === 0) this.retired.makeRoom(segment.streamId, segment.fromSeq);
    this.#put(segment, transaction);
    this.#splice(segment.streamId, length, length, [summaryOf(segment)]);
  }

  /** Stores the descriptor of a segment that ends where the stream's others begin. */
  prepend(segment: SealedSegment, transaction: Writes): void {
    this.retired.makeRoom(segment.streamId, segment.fromSeq);
    this.#put(segment, transaction);
    this.#splice(segment.streamId, 0, 0, [summaryOf(segment)]);
  }

  /** Stores the descriptors of consecutive segments in place of the one that has all their seqs. */
  split(pieces: readonly SealedSegment[], transaction: Writes): void {
    const { streamId, fromSeq } = pieces[0] as SealedSegment;
    const { runs } = this.applying(streamId);
    const at = indexAbove(runs, fromSeq);
    const rows = this.directory.pageOf(runs[at] as SegmentRun).rows();
    rows.splice(indexAbove(rows, fromSeq), 1, ...pieces.map(summaryOf));
    for (const piece of pieces) this.#put(piece, transaction);
    this.#splice(streamId, at, at + 1, rows);
  }

  /** Stores the descriptor in place of all that its range covers. The range must cut no segment, and may begin below the first. */
  replace(segment: SealedSegment, transaction: Writes): void {
    const { id, streamId, fromSeq, toSeq } = segment;
    const { runs } = this.applying(streamId);
    const from = indexAbove(runs, fromSeq);
    const to = indexAbove(runs, toSeq - 1) + 1;
    const rows = runs.slice(from, to).flatMap((run) => this.directory.pageOf(run).rows());
    const first = indexAbove(rows, fromSeq);
    const covered = rows.splice(first, indexAbove(rows, toSeq) - first, summaryOf(segment));
    assert(
      covered.at(-1)?.toSeq === toSeq && covered.every((old) => old.fromSeq >= fromSeq),
      () => `segment ${id}, from seq ${fromSeq} to ${toSeq}, covers no whole segments of stream ${streamId}`,
    );
    for (const old of covered) {
      if (old.toSeq !== toSeq) transaction.deleteIndex(segmentKey(streamId, old.toSeq));
      this.#retiredIds.push(old.idMin);
    }
    this.#put(segment, transaction);
    this.#splice(streamId, from, to, rows);
  }

  /** Forgets the segments that end at or below `seq`. Their keys stay for now. */
  retire(streamId: number, seq: number): void {
    const { runs } = this.applying(streamId);
    const at = indexAbove(runs, seq);
    const kept: SegmentSummary[] = [];
    for (const run of runs.slice(0, at + 1)) {
      const rows = this.directory.pageOf(run).rows();
      if ((rows[0]?.toSeq ?? 0) > seq && at === 0) return;
      for (const { idMin, toSeq } of rows.splice(0, indexAbove(rows, seq))) {
        this.#retiredIds.push(idMin);
        this.retired.add(streamId, toSeq);
      }
      kept.push(...rows);
    }
    if (runs.length > 0) this.#splice(streamId, 0, at + 1, kept);
  }

  #put(segment: SealedSegment, transaction: Writes): void {
    transaction.putIndex(segmentKey(segment.streamId, segment.toSeq), encodeSegmentValue(segment));
    this.retired.spare(segment.streamId, segment.toSeq);
    this.#written.set(nameOfSegment(segment), segment);
  }

  /** Puts the rows in place of the runs in `[from, to)`. They take in a neighbouring run that fits, so that runs stay few. */
  #splice(streamId: number, from: number, to: number, rows: SegmentSummary[]): void {
    const { directory, runSegmentsMax } = this;
    const { runs, revision } = this.#asApplied.runsOf(streamId);
    const fits = (at: number): boolean => rows.length + (runs[at]?.count ?? Infinity) <= runSegmentsMax;
    let low = from;
    let high = to;
    if (fits(low - 1)) rows.unshift(...directory.pageOf(runs[--low] as SegmentRun).rows());
    if (fits(high)) rows.push(...directory.pageOf(runs[high++] as SegmentRun).rows());
    for (const run of runs.slice(low, high)) directory.removeRun(run);
    const added: SegmentRun[] = [];
    while (rows.length > 0) added.push(directory.addRun(rows.splice(0, runSegmentsMax)));
    const keepsAll = from === to && to === runs.length && runs.length > 0;
    this.#changedStreams.set(streamId, {
      runs: runs.toSpliced(low, high - low, ...added),
      revision: keepsAll ? revision : ++this.#revisions,
    });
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

  /** See `StateMachine.localWrites`. An empty directory needs no stamp, because building it again costs nothing. */
  localWrites(appliedLsn: number): IndexWrite[] {
    const stampLsn = this.#published.size + this.#changedStreams.size > 0 ? appliedLsn : undefined;
    return this.directory.takeWrites(stampLsn).concat(this.retired.takeWrites());
  }

  publish(): void {
    if (this.#hasChangedBegun) this.#publishedBegun = new Set(this.#applyingBegun);
    this.#hasChangedBegun = false;
    this.directory.publish(this.#written.values());
    if (this.#changedStreams.size === 0) return;
    for (const [streamId, now] of this.#changedStreams) {
      this.#addToTotals(streamId, -1);
      if (now.runs.length === 0) this.#published.delete(streamId);
      else this.#published.set(streamId, now);
      this.#addToTotals(streamId, 1);
    }
    if (!this.#changes.isReloaded) {
      for (const segment of this.#written.values()) if (!segment.isLost) this.#changes.sealed.push(segment);
      for (const id of this.#retiredIds) this.#changes.retiredIds.push(id);
    }
    this.#changedStreams.clear();
    this.#written.clear();
    this.#retiredIds = [];
  }

  #addToTotals(streamId: number, sign: 1 | -1): void {
    const { count = 0, lostCount = 0, fileBytes = 0 } = this.of(streamId).total ?? {};
    this.#count += sign * (count - lostCount);
    this.#fileBytes += sign * fileBytes;
  }

  // Readers use the following methods. Those that return descriptors throw as `SegmentList` does.

  get count(): number {
    return this.#count;
  }

  get fileBytes(): number {
    return this.#fileBytes;
  }

  fileBytesOf(streamId: number): number {
    return this.of(streamId).total?.fileBytes ?? 0;
  }

  of(streamId: number): SegmentList {
    return new SegmentList(this.#asPublished, streamId);
  }

  /** Returns the stream's lost segments in ascending order. */
  lostOf(streamId: number): readonly SealedSegment[] {
    return this.of(streamId).lost;
  }

  /** Returns the ids of the streams that have segments. */
  streamIds(): Iterable<number> {
    return this.#published.keys();
  }

  /** Returns whether the segment is neither retired, replaced nor lost. */
  isLive({ id, streamId, toSeq }: SegmentPlace & { readonly id: number }): boolean {
    const { runs } = this.of(streamId);
    const run = runs[indexAbove(runs, toSeq - 1)];
    return run !== undefined && this.#indexOfFile(run, id) >= 0;
  }

  /** Returns the descriptor if the segment is live. */
  current(segment: SegmentPlace & { readonly id: number }): SealedSegment | undefined {
    return this.isLive(segment) ? this.directory.descriptorAt(segment) : undefined;
  }

  /** This method searches the ids of all runs, so a caller that knows the segment's place uses `current`. */
  byId(id: number): SealedSegment | undefined {
    for (const { runs } of this.#published.values()) {
      for (const run of runs) {
        const index = this.#indexOfFile(run, id);
        if (index >= 0) return this.directory.descriptorAt(this.directory.pageOf(run).rowAt(index));
      }
    }
    return undefined;
  }

  /** Returns the live segments among the ids, with one pass over the runs. */
  withIds(ids: ReadonlySet<number> | ReadonlyMap<number, unknown>): SealedSegment[] {
    if (ids.size === 0) return [];
    const sorted = new Float64Array(ids.keys()).sort();
    const mayHave = ({ idMin, idMax }: SegmentSummary): boolean =>
      (sorted[firstIndexWhere(sorted.length, (at) => (sorted[at] as number) >= idMin)] ?? Infinity) <= idMax;
    return [...this.where((span) => mayHave(span) && someId(span, (id) => ids.has(id)))];
  }

  #indexOfFile(run: SegmentRun, id: number): number {
    const index = indexOfId(run, id);
    return index >= 0 && run.lostCount > 0 && this.directory.pageOf(run).rowAt(index).lostCount > 0 ? -1 : index;
  }

  /** Returns the ids of the live segments in ascending order. */
  ids(): Float64Array {
    const ids = new Float64Array(this.#count);
    let count = 0;
    for (const run of [...this.#published.values()].flatMap(({ runs }) => runs)) {
      for (const offset of run.idOffsets)
        if (run.lostCount === 0 || this.#indexOfFile(run, run.idMin + offset) >= 0) ids[count++] = run.idMin + offset;
    }
    return ids.sort();
  }

  /** Works like `SegmentList.summaries`, over the live segments of all streams. */
  *summaries(test: SummaryTest): Generator<SegmentSummary, void, void> {
    for (const streamId of this.streamIds())
      yield* this.of(streamId).summaries((summary) => summary.lostCount < summary.count && test(summary));
  }

  *where(test: SummaryTest): Generator<SealedSegment, void, void> {
    for (const summary of this.summaries(test)) yield this.directory.descriptorAt(summary);
  }

  /** This method reads every descriptor from the store, so no recurring task may use it. */
  all(): Iterable<SealedSegment> {
    return this.where(() => true);
  }

  /** Yields the descriptors that were stored by an entry above `lsn`, in the order of their keys. */
  *sealedAfter(lsn: number): Generator<SealedSegment, void, void> {
    const changed = [...this.streamIds()].filter((id) => (this.of(id).total?.sealLsnMax ?? 0) > lsn);
    for (const id of changed.sort((one, other) => one - other))
      yield* this.of(id).where(({ sealLsnMax }) => sealLsnMax > lsn);
  }

  /** The ids of the segments that are neither sealed nor aborted yet. */
  get begun(): ReadonlySet<number> {
    return this.#publishedBegun;
  }

  /** Returns and resets the changes. Only the task that maintains the replica's files may call this. */
  takeChanges(): SegmentChanges {
    const changes = this.#changes;
    this.#changes = noChanges();
    return changes;
  }
}

export type PublishedSegments = Pick<
  SegmentTable,
  | ('of' | 'lostOf' | 'streamIds' | 'count' | 'fileBytes' | 'fileBytesOf' | 'begun' | 'takeChanges')
  | ('isLive' | 'current' | 'byId' | 'withIds' | 'ids' | 'summaries' | 'where' | 'all' | 'sealedAfter')
>;

/** One group of entries carries this many deletions, so that a large stream delays no append. */
const deletionsMax = 1000;

/**
 * The descriptors of retired segments that a replica's store still has. They are deleted with the groups of entries, and so in the
 * order of apply, because a recovery may write their keys again.
 */
class RetiredDescriptors {
  /** The end seqs of each stream id. */
  readonly #waiting = new Map<number, number[]>();
  #urgent: { readonly streamId: number; readonly toSeq: number }[] = [];

  add(streamId: number, toSeq: number): void {
    if (this.#waiting.get(streamId)?.push(toSeq) === undefined) this.#waiting.set(streamId, [toSeq]);
  }

  /** Call this before the seqs from `fromSeq` on are used again. Their descriptors would look live, and so go with the present group. */
  makeRoom(streamId: number, fromSeq: number): void {
    const waiting = this.#waiting.get(streamId) ?? [];
    this.#waiting.delete(streamId);
    for (const seq of waiting) {
      if (seq <= fromSeq) this.add(streamId, seq);
      else this.#urgent.push({ streamId, toSeq: seq });
    }
  }

  /** A live descriptor has taken this key. */
  spare(streamId: number, toSeq: number): void {
    this.#urgent = this.#urgent.filter((other) => other.streamId !== streamId || other.toSeq !== toSeq);
  }

  takeWrites(): IndexWrite[] {
    const due = this.#urgent.splice(0);
    for (const [streamId, seqs] of this.#waiting) {
      if (due.length >= deletionsMax) break;
      for (const toSeq of seqs.splice(0, deletionsMax - due.length)) due.push({ streamId, toSeq });
      if (seqs.length === 0) this.#waiting.delete(streamId);
    }
    return due.map(({ streamId, toSeq }) => ({ key: segmentKey(streamId, toSeq), value: undefined }));
  }
}

export const noSegments: SegmentList = new SegmentTable().of(0);
