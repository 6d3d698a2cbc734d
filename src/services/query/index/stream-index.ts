/**
 * The index of one stream in one replica. It tracks the derived files that match the records, and chooses the next
 * build.
 */
import { basename } from 'node:path';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { isDiskError } from '../../../lib/base/ports/disk.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import type { StateReader } from '../../../lib/base/state-machine.js';
import type { StreamsReplica } from '../../../server/cluster/common/partitions.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import { isUnreadable, type StreamView } from '../../../core/streams/index.js';
import type { SeqRange } from '../common/records.js';
import { segmentWeightOf, type SearchSegment } from '../common/segments.js';
import { overlaps } from '../common/spans.js';
import { gapsOf, toBeMerged } from './build-choice.js';
import { combined, usesOf } from './combined-segments.js';
import { segmentOriginOf } from './origin.js';
import { loadIndexInput } from './index-input.js';
import type { Forecast } from './seal-forecast.js';
import { markedRanges, noSealedView, sealedViewOf, type SealedView } from './sealed-view.js';
import { parseDerivedFileName, derivedFileName } from './segment-name.js';
import {
  writeSegmentName,
  type DamagedBatches,
  type SegmentBuildRequest,
  type SegmentOutcome,
} from './build-messages.js';

export interface StreamIndexParts {
  readonly environment: Pick<Environment, 'disk' | 'clock'>;
  readonly workers: Workers;
  readonly blockBytes: number;
  /** The stream's newest records get no file while they weigh less than this. */
  readonly endWeightMin: () => number;
  /** A file that was merged, or whose records were sealed, is kept this long for the searches that still use it. */
  readonly graceMs: number;
  /** A file of which retention has deleted some records is rebuilt without them after this time. */
  readonly trimmedMs: number;
  /** A build that is likely to fail again is deferred this long, while other builds continue. */
  readonly deferMs: number;
  /** The indexer waits this long for a missing sealed file before it builds a derived one in its place. */
  readonly fetchMs: number;
  /** Aborts when the indexer stops. */
  readonly signal: AbortSignal;
  /** @throws when the disk has too little space */
  readonly requireSpace: () => Promise<void>;
  readonly onDamagedBatch: (stream: string, problem: string) => void;
  readonly onDiscarded: (segment: SearchSegment) => void;
}

export interface FiledSegment extends SearchSegment {
  readonly fileBytes: number;
}

/** The files were checked against the records as this store, with these time resets and erasures, shows them. */
interface Checked {
  readonly reader: StateReader;
  readonly stream: StreamView;
  /** Batches that cannot be read. No segment has them, so a search meets the damage as it would without one. */
  readonly damaged: SeqRange[];
  readonly ready: Promise<void>;
}

/** A file that is to be written. Its range is reserved until `run` has ended. */
export interface IndexBuild {
  /** The weight of the file, if it holds the stream's newest records. */
  readonly endWeight: number | undefined;
  run(): Promise<void>;
}

interface DeferredBuild extends SeqRange {
  readonly isMerge: boolean;
  readonly untilMs: number;
}

/** Verifying a file takes a read of the store and a call to the disk, and appends wait for the same threads. */
const verifiedAtOnce = 16;

export class StreamIndex {
  readonly folder: string;
  readonly #parts: StreamIndexParts;
  readonly #replica: StreamsReplica;
  #checked: Checked | undefined;
  /** The derived segments in seq order. The array is replaced and never mutated, because searches hold it. */
  #segments: readonly FiledSegment[] = [];
  #sealed = noSealedView;
  /** The sealed view as `nextBuild` last saw it. */
  #lastSeen = noSealedView;
  /** The time since which each sealed file has been absent, by its id. */
  #absentSinceMs = new Map<number, number>();
  #combined: { sealed: SealedView; derived: readonly SearchSegment[]; all: readonly SearchSegment[] } | undefined;
  /** Paths that could not be read. Their names are valid, so they would otherwise be loaded again. */
  readonly #discarded = new Set<string>();
  /** The end of each replaced file's grace period, by path. */
  readonly #graceUntilMs = new Map<string, number>();
  #tidyAtMs = Infinity;
  /** The time at which the first segment is rebuilt without the records that retention has deleted. */
  #rewrite: { readonly path: string; readonly atMs: number } | undefined;
  /** The ranges of the files that are being written. */
  readonly #building = new Set<SeqRange>();
  #deferred: readonly DeferredBuild[] = [];
  /** Whether `nextBuild` had to skip the stream's newest records, without checking if they are enough for a file. */
  hasEndLeft = false;

  constructor(parts: StreamIndexParts, replica: StreamsReplica, folder: string) {
    this.#parts = parts;
    this.#replica = replica;
    this.folder = folder;
  }

  /** The last known segments, which may be stale but suffice for metrics. */
  get knownSegments(): readonly FiledSegment[] {
    return this.#segments;
  }

  /** The last known sealed view, which may be stale too. */
  get knownSealed(): SealedView {
    return this.#sealed;
  }

  get isBuilding(): boolean {
    return this.#building.size > 0;
  }

  /** Whether `nextBuild` has work, apart from new or trimmed records. */
  needsMaintenance(stream: StreamView, nowMs: number): boolean {
    const dueMs = Math.min(this.#tidyAtMs, this.#rewrite?.atMs ?? Infinity, this.#deferred[0]?.untilMs ?? Infinity);
    const awaitsFile = this.#sealed.absent.length > 0;
    return dueMs <= nowMs || awaitsFile || this.#checkedFor(stream) === undefined || this.hasSealedChanges(stream);
  }

  /** Whether a segment was sealed, retired, fetched, evicted or found damaged since the last `nextBuild`. */
  hasSealedChanges(stream: StreamView): boolean {
    return this.sealed(stream) !== this.#lastSeen;
  }

  sealed(stream: StreamView): SealedView {
    return (this.#sealed = sealedViewOf(this.#replica, stream, this.#sealed));
  }

  /** Whether retention has deleted all records of a file, which `nextBuild` then deletes. */
  hasTrimmedFile({ firstSeq }: StreamView): boolean {
    return (this.#segments[0]?.toSeq ?? Infinity) <= firstSeq;
  }

  /** Returns the sealed and the derived segments. @param stream the stream's current state */
  async segments(stream: StreamView): Promise<readonly SearchSegment[]> {
    const checked = await this.#check(stream);
    const [sealed, derived] = [this.sealed(stream), this.#segments];
    if (checked !== this.#checked) return combined(sealed, []);
    if (this.#combined?.sealed !== sealed || this.#combined.derived !== derived)
      this.#combined = { sealed, derived, all: combined(sealed, derived) };
    return this.#combined.all;
  }

  /** Returns false if the segment is no longer in use. */
  discard(segment: SearchSegment): boolean {
    if (this.#discarded.has(segment.path) || !this.#segments.some(({ path }) => path === segment.path)) return false;
    this.#discarded.add(segment.path);
    this.#parts.onDiscarded(segment);
    // Where one file is gone, others may be.
    this.forget();
    return true;
  }

  /** Causes the folder to be rescanned before the next use. */
  forget(): void {
    this.#checked = undefined;
  }

  /**
   * Deletes unneeded files, and chooses the next file to write: one for the newest unindexed records, or else a merge
   * of small files. Calls must not overlap.
   *
   * @param mayIndexEnd is false until the next round once the end was indexed, so that a busy stream does not get a
   *   file per append
   */
  async nextBuild(stream: StreamView, mayIndexEnd: boolean, forecast: Forecast): Promise<IndexBuild | undefined> {
    const checked = await this.#check(stream);
    if (checked !== this.#checked) throw new Interrupted();
    const nowMs = this.#parts.environment.clock.monotonicMs();
    this.#dropTrimmed(stream, nowMs);
    const left = [...forecast.left, ...this.#followSealed(stream, nowMs), ...markedRanges(this.#sealed.sealed, stream)];
    if (this.#tidyAtMs <= nowMs) await this.#tidy(checked);
    this.#deferred = this.#deferred.filter(({ untilMs }) => untilMs > nowMs);
    const { blockBytes, signal } = this.#parts;
    const weightMax = segmentWeightOf(blockBytes);
    const gapsNow = (): SeqRange[] => this.#gaps(checked, stream, left);
    this.hasEndLeft = false;
    for (let gaps = gapsNow(), gap = gaps.pop(); gap !== undefined; gap = gaps.pop()) {
      const isOfEnd = gap.toSeq === stream.nextSeq;
      this.hasEndLeft ||= isOfEnd && !mayIndexEnd;
      if (isOfEnd && !mayIndexEnd) continue;
      const input = await loadIndexInput(this.#replica, stream, gap, weightMax, signal).catch((error: unknown) =>
        this.#deferUnreadable(gap, error),
      );
      if (input === undefined || 'damage' in input) {
        this.#noteDamage(checked, stream, input ? [input] : []);
        gaps = gapsNow();
      } else if (!isOfEnd || input.fromSeq > gap.fromSeq || input.weight >= this.#parts.endWeightMin())
        return this.#prepare(checked, stream, input, {
          endWeight: isOfEnd ? input.weight : undefined,
          loads: input.loads,
          merged: [],
        });
    }
    const taken = [...this.#building, ...this.#deferred, ...left, ...this.#sealed.ranges];
    const merged = toBeMerged(this.#segments, taken, weightMax, !forecast.isSealedInTime);
    const range = { fromSeq: merged[0]?.fromSeq ?? 0, toSeq: merged.at(-1)?.toSeq ?? 0 };
    return merged.length === 0
      ? undefined
      : this.#prepare(checked, stream, range, { endWeight: undefined, loads: [], merged });
  }

  /** Deletes every file that may hold a record which the stream has erased or deleted. No build may be in progress. */
  async purge(stream: StreamView): Promise<void> {
    const { disk } = this.#parts.environment;
    const checked = await this.#check(stream);
    if (checked !== this.#checked) throw new Interrupted('the stream has changed meanwhile');
    this.#segments = this.#segments.filter(({ fromSeq }) => fromSeq >= stream.firstSeq);
    const kept = new Set(this.#segments.map(({ path }) => basename(path)));
    for (const name of await this.#names()) if (!kept.has(name)) await disk.removeTree(`${this.folder}/${name}`);
    await disk.syncDirectory(this.folder);
  }

  /**
   * Releases the derived files whose records are sealed. Returns the missing sealed files that the indexer still waits
   * for.
   */
  #followSealed(stream: StreamView, nowMs: number): SeqRange[] {
    const sealed = (this.#lastSeen = this.sealed(stream));
    const covered = new Set(this.#segments.filter((segment) => usesOf(segment, sealed).length === 0));
    for (const { path } of covered) this.#deleteAfterGrace(path);
    if (covered.size > 0) this.#segments = this.#segments.filter((segment) => !covered.has(segment));
    const sinceMs = (id: number): number => this.#absentSinceMs.get(id) ?? nowMs;
    this.#absentSinceMs = new Map(sealed.absent.map(({ id }) => [id, sinceMs(id)]));
    return sealed.absent.filter(({ id }) => nowMs - sinceMs(id) < this.#parts.fetchMs);
  }

  /** Nothing can be built from a sealed file until it is repaired. @throws any other error */
  #deferUnreadable(gap: SeqRange, error: unknown): undefined {
    if (!isUnreadable(error)) throw error;
    const sealed = this.#replica.machine.segments.byId(Number(error.facts['segment']));
    this.#deferBuild({ fromSeq: sealed?.fromSeq ?? gap.fromSeq, toSeq: gap.toSeq }, false);
    return undefined;
  }

  #dropTrimmed(stream: StreamView, nowMs: number): void {
    if (this.hasTrimmedFile(stream)) {
      this.#segments = this.#segments.filter((segment) => segment.toSeq > stream.firstSeq);
      this.#tidyAtMs = 0;
    }
    const [first] = this.#segments;
    if (first === undefined || first.fromSeq >= stream.firstSeq) this.#rewrite = undefined;
    else if (this.#rewrite?.path !== first.path)
      this.#rewrite = { path: first.path, atMs: nowMs + this.#parts.trimmedMs };
    else if (this.#rewrite.atMs <= nowMs && !this.#isReserved(first)) {
      // The file's remaining records become a gap, which is indexed again.
      this.#segments = this.#segments.slice(1);
      this.#rewrite = undefined;
      this.#tidyAtMs = 0;
    }
  }

  #gaps({ damaged }: Checked, { firstSeq, nextSeq }: StreamView, left: readonly SeqRange[]): SeqRange[] {
    const deferred = this.#deferred.filter(({ isMerge }) => !isMerge);
    const covered = [...this.#sealed.ranges, ...this.#segments, ...this.#building];
    return gapsOf({ fromSeq: firstSeq, toSeq: nextSeq }, [...covered, ...damaged, ...deferred, ...left]);
  }

  #isReserved(range: SeqRange): boolean {
    return [...this.#building].some((building) => overlaps(building, range));
  }

  #deferBuild({ fromSeq, toSeq }: SeqRange, isMerge: boolean): void {
    const untilMs = this.#parts.environment.clock.monotonicMs() + this.#parts.deferMs;
    this.#deferred = [...this.#deferred, { fromSeq, toSeq, isMerge, untilMs }];
  }

  #noteDamage(checked: Checked, stream: StreamView, batches: readonly DamagedBatches[]): void {
    for (const { fromSeq, toSeq, damage } of batches) {
      checked.damaged.push({ fromSeq, toSeq });
      this.#parts.onDamagedBatch(stream.name, damage);
    }
  }

  #checkedFor({ timeResets, erasures }: StreamView): Checked | undefined {
    const checked = this.#checked;
    if (checked?.reader !== this.#replica.reader) return undefined;
    const { stream } = checked;
    return stream.timeResets === timeResets && stream.erasures.lastLsn === erasures.lastLsn ? checked : undefined;
  }

  async #check(stream: StreamView): Promise<Checked> {
    const checked = this.#checkedFor(stream) ?? this.#beginCheck(stream);
    try {
      await checked.ready;
    } catch (error) {
      if (checked === this.#checked) this.forget();
      throw error;
    }
    return checked;
  }

  #beginCheck(stream: StreamView): Checked {
    const { reader } = this.#replica;
    const checked: Checked = {
      reader,
      stream,
      damaged: [],
      ready: this.#findSegments(reader, stream).then((segments) => {
        if (checked !== this.#checked) return;
        this.#segments = segments;
        this.#tidyAtMs = 0;
      }),
    };
    this.#checked = checked;
    return checked;
  }

  async #findSegments(reader: StateReader, stream: StreamView): Promise<FiledSegment[]> {
    const claimed = (await this.#names())
      .flatMap((name) => parseDerivedFileName(this.folder, name) ?? [])
      .filter(({ path, toSeq }) => toSeq > stream.firstSeq && toSeq <= stream.nextSeq && !this.#discarded.has(path))
      .filter((segment) => usesOf(segment, this.sealed(stream)).length > 0)
      // The newest files come first, and a merged file precedes those that it has replaced.
      .sort((a, b) => b.toSeq - a.toSeq || a.fromSeq - b.fromSeq);
    const found: FiledSegment[] = [];
    const verified = await inParallel(claimed, { width: verifiedAtOnce }, (segment) =>
      this.#verify(reader, stream, segment),
    );
    for (const segment of verified) {
      if (segment !== undefined && segment.toSeq <= (found.at(-1)?.fromSeq ?? Infinity)) found.push(segment);
    }
    return found.reverse();
  }

  async #verify(reader: StateReader, stream: StreamView, segment: SearchSegment): Promise<FiledSegment | undefined> {
    const origin = await segmentOriginOf(this.#replica, reader, stream, segment.toSeq);
    if (origin === undefined || derivedFileName(segment, origin) !== basename(segment.path)) return undefined;
    const status = await this.#parts.environment.disk.status(segment.path).catch(() => undefined);
    return status && { ...segment, fileBytes: status.sizeBytes };
  }

  async #names(): Promise<string[]> {
    try {
      return await this.#parts.environment.disk.list(this.folder);
    } catch (error) {
      if (isDiskError(error, 'ENOENT')) return [];
      throw error;
    }
  }

  async #tidy(checked: Checked): Promise<void> {
    const { clock, disk } = this.#parts.environment;
    const nowMs = clock.monotonicMs();
    for (const [path, untilMs] of this.#graceUntilMs) if (untilMs <= nowMs) this.#graceUntilMs.delete(path);
    this.#tidyAtMs = this.#graceUntilMs.size === 0 ? Infinity : nowMs + this.#parts.graceMs;
    const inUse = new Set(this.#segments.map(({ path }) => path));
    const discarded = [...this.#discarded].filter((path) => !inUse.has(path));
    for (const name of await this.#names()) {
      const path = `${this.folder}/${name}`;
      if (checked !== this.#checked) return;
      if (inUse.has(path) || this.#graceUntilMs.has(path) || this.#segments.some((segment) => segment.path === path))
        continue;
      const named = parseDerivedFileName(this.folder, name);
      if (named !== undefined && this.#isReserved(named)) this.#tidyAtMs = Math.min(this.#tidyAtMs, nowMs);
      else await disk.removeTree(path);
    }
    for (const path of discarded) this.#discarded.delete(path);
  }

  async #prepare(
    checked: Checked,
    stream: StreamView,
    { fromSeq, toSeq }: SeqRange,
    { endWeight, ...sources }: Pick<IndexBuild, 'endWeight'> & Pick<SegmentBuildRequest, 'loads' | 'merged'>,
  ): Promise<IndexBuild> {
    await this.#parts.requireSpace();
    const origin = await segmentOriginOf(this.#replica, checked.reader, stream, toSeq);
    const now = this.#replica.machine.streamById(stream.id);
    // The batches may be of another store, or have other times or records, than the origin says.
    if (origin === undefined || now === undefined || this.#checkedFor(now) !== checked) throw new Interrupted();
    const { folder } = this;
    const { blockBytes } = this.#parts;
    const request = {
      folder,
      topic: topicOfStream(stream.name),
      origin,
      firstSeq: stream.firstSeq,
      blockBytes,
      ...sources,
    };
    const range = { fromSeq, toSeq };
    this.#building.add(range);
    const run = (): Promise<void> =>
      this.#write(checked, stream, request)
        .catch((error: unknown) => {
          if (isLogboomError(error, 'WORKER_FAILED') || isLogboomError(error, 'DEADLINE_EXCEEDED'))
            this.#deferBuild(range, request.merged.length > 0);
          throw error;
        })
        .finally(() => this.#building.delete(range));
    return { endWeight, run };
  }

  async #write(checked: Checked, stream: StreamView, request: SegmentBuildRequest): Promise<void> {
    const { workers, signal } = this.#parts;
    const moved = request.loads.map(({ buffer }) => buffer as ArrayBuffer);
    const outcome = await workers.run<SegmentBuildRequest, SegmentOutcome>(
      { name: writeSegmentName },
      request,
      moved,
      signal,
    );
    if (outcome.type === 'unwritable') throw new Error(outcome.problem);
    if (outcome.type === 'unreadable') {
      this.discard(outcome.segment);
      // The file that is built in its place may be no better, and building and merging would then never end.
      this.#deferBuild(outcome.segment, true);
    } else if (outcome.type === 'damaged') this.#noteDamage(checked, stream, outcome.batches);
    else if (checked === this.#checked || (await this.#passesNewCheck(outcome.segment)))
      this.#use({ ...outcome.segment, fileBytes: outcome.fileBytes });
    else this.#tidyAtMs = 0;
  }

  /**
   * Verifies a file that was written during a rescan of the folder. Another rescan would invalidate the next build in
   * the same way.
   */
  async #passesNewCheck(segment: SearchSegment): Promise<boolean> {
    this.#discarded.delete(segment.path);
    const checked = this.#checked;
    if (checked === undefined) return false;
    await checked.ready;
    return (await this.#verify(checked.reader, checked.stream, segment)) !== undefined && checked === this.#checked;
  }

  #deleteAfterGrace(path: string): void {
    const untilMs = this.#parts.environment.clock.monotonicMs() + this.#parts.graceMs;
    this.#graceUntilMs.set(path, untilMs);
    this.#tidyAtMs = Math.min(this.#tidyAtMs, untilMs);
  }

  #use(written: FiledSegment): void {
    const kept: FiledSegment[] = [];
    for (const segment of this.#segments) {
      if (!overlaps(segment, written)) kept.push(segment);
      else if (segment.path !== written.path) this.#deleteAfterGrace(segment.path);
    }
    this.#segments = [...kept, written].sort((a, b) => a.fromSeq - b.fromSeq);
    this.#discarded.delete(written.path);
  }
}

/** The stream changed during a step. This is not a failure, and the next round continues. */
export class Interrupted extends Error {}
