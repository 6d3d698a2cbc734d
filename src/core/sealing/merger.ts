/**
 * Merges the small segments of each stream in the background, through the rewriter. Only the leader runs it. The descriptors say
 * what is left to do, so any leader continues the work. A process reads those of settled segments only once.
 */
import { backoffMs } from '../../lib/async/backoff.js';
import { InvariantViolation } from '../../lib/base/assert.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { LogRate } from '../../lib/base/log-rate.js';
import { LruCache } from '../../lib/base/lru-cache.js';
import { sleep } from '../../lib/base/ports/clock.js';
import { weightOf } from '../../lib/base/ports/segment-codec.js';
import { appendTimeOf, type SealedSegment, type StreamView } from '../streams/index.js';
import { HourlyBudget } from './hourly-budget.js';
import { inMemory, type OldFile } from './old-batches.js';
import type { Rewriter } from './rewriter.js';
import { compressionMax, isMerging } from './seal-choice.js';
import type { Tiers } from './tiers.js';
import type { ReplicaSealingParts } from './types.js';
import { UnarchivedFiles } from './unarchived-files.js';
import { candidatesMax, chooseMerge, hasGrown, mergeLimitsOf, sizeOf, type MergeCandidate } from './merge-choice.js';

/** Segments beyond the local limits are merged only with each other, or old records would return to the disks and stay. */
type Zone = 'cold' | 'local';

interface Progress {
  /** The stream's settings for which the rest holds. */
  readonly settings: string;
  /** The segments of each zone that end at or below this seq are settled. */
  readonly settledSeqs: Record<Zone, number>;
  /** The local zone's segments that merging has gone around, by id. */
  readonly heldBack: Map<number, SealedSegment>;
  /** Describes the segments as they were when nothing was left to do. */
  doneWith: string;
  failures: number;
  retryAtMs: number;
}

/** Other work gets its turn after so many descriptors were read. */
const readsPerTurn = 1024;
const retryIntervalsMax = 60;
const logEveryMs = 60_000;

export class Merger {
  readonly #parts: ReplicaSealingParts;
  readonly #rewriter: Rewriter;
  readonly #tiers: Pick<Tiers, 'coldSeqOf'>;
  readonly #candidates: Candidates;
  readonly #requests: HourlyBudget;
  readonly #unarchived: UnarchivedFiles;
  /** The key is the stream id. */
  readonly #progress = new Map<number, Progress>();
  readonly #logRate = new LogRate(logEveryMs);
  /** The stream that found the budget used up. No other takes from it in this pass, and the next pass begins there. */
  #waitingId: number | undefined;
  #isRepositoryAway = false;
  #passAtMs: number | undefined;
  /** The LSN of the last wait for a snapshot that was logged. */
  #loggedLsn: number | undefined;
  #reads = 0;

  constructor(parts: ReplicaSealingParts, rewriter: Rewriter, tiers: Pick<Tiers, 'coldSeqOf'>) {
    this.#parts = parts;
    this.#rewriter = rewriter;
    this.#tiers = tiers;
    this.#candidates = new Candidates(parts, (streamId, requests) => this.#mayRequest(streamId, requests));
    this.#requests = new HourlyBudget(parts.environment.clock, parts.options.mergeFetchesPerHour);
    this.#unarchived = new UnarchivedFiles(parts);
  }

  /**
   * Makes a pass over the streams, once in `mergeIntervalMs`. A backlog may take hours. Calls must not overlap.
   * @throws LogboomError while the replica cannot be read
   */
  async round(signal: AbortSignal): Promise<void> {
    const { replica, environment, options } = this.#parts;
    if (!isMerging(this.#parts)) return;
    const nowMs = environment.clock.monotonicMs();
    this.#passAtMs ??= nowMs + options.mergeIntervalMs;
    if (nowMs < this.#passAtMs) return;
    this.#passAtMs = nowMs + options.mergeIntervalMs;
    for (const id of this.#progress.keys()) if (replica.machine.streamById(id) === undefined) this.#progress.delete(id);
    const ids = [...replica.machine.segments.streamIds()];
    const start = Math.max(0, ids.indexOf(this.#waitingId ?? -1));
    this.#waitingId = undefined;
    this.#isRepositoryAway = false;
    for (const id of [...ids.slice(start), ...ids.slice(0, start)]) {
      if (signal.aborted) return;
      const stream = replica.machine.streamById(id);
      if (stream !== undefined) await this.#visit(stream, signal);
    }
  }

  async #visit(stream: StreamView, signal: AbortSignal): Promise<void> {
    const { replica, environment } = this.#parts;
    const segments = replica.machine.segments.of(stream.id);
    if (segments.length < 2) return;
    const progress = this.#progressOf(stream);
    this.#unsettleReleased(stream, progress);
    const state = `${segments.length} ${segments.at(-1)?.id} ${this.#tiers.coldSeqOf(stream.id)}`;
    if (state === progress.doneWith || environment.clock.monotonicMs() < progress.retryAtMs) return;
    try {
      const isLocalDone = await this.#mergeZone(stream.id, 'local', progress, signal);
      if ((await this.#mergeZone(stream.id, 'cold', progress, signal)) && isLocalDone) progress.doneWith = state;
      progress.failures = 0;
    } catch (error) {
      if (error instanceof InvariantViolation) throw error;
      if (!signal.aborted) this.#failed(stream, progress, error);
    }
  }

  #progressOf(stream: StreamView): Progress {
    const settings = settingsOf(stream);
    let progress = this.#progress.get(stream.id);
    if (progress?.settings !== settings) {
      const settledSeqs = { cold: 0, local: 0 };
      progress = { settings, settledSeqs, heldBack: new Map(), doneWith: '', failures: 0, retryAtMs: 0 };
      this.#progress.set(stream.id, progress);
    }
    return progress;
  }

  /** Starts the local zone again from its beginning when a segment that was held back can be merged. */
  #unsettleReleased({ id, firstSeq }: StreamView, progress: Progress): void {
    for (const segment of progress.heldBack.values()) {
      const isLocal = segment.toSeq > Math.max(firstSeq, this.#tiers.coldSeqOf(id));
      if (isLocal && this.#candidates.isHeldBack(segment)) continue;
      progress.heldBack.delete(segment.id);
      if (!isLocal) continue;
      progress.settledSeqs.local = 0;
      progress.doneWith = '';
    }
  }

  /** Returns false if something is left for a later pass. */
  async #mergeZone(streamId: number, zone: Zone, progress: Progress, signal: AbortSignal): Promise<boolean> {
    const { replica, environment, options } = this.#parts;
    // A stream that is sealed faster than it is merged must not keep the pass from the others.
    const endSeq = replica.machine.segments.of(streamId).at(-1)?.toSeq ?? 0;
    while (!signal.aborted) {
      if (this.#reads >= readsPerTurn) {
        this.#reads = 0;
        await sleep(environment.clock, 0, signal);
      }
      const stream = replica.machine.streamById(streamId);
      if (stream === undefined || settingsOf(stream) !== progress.settings) break;
      const segments = this.#segmentsOf(streamId, zone, progress.settledSeqs[zone], endSeq);
      if (segments.length < 2) return true;
      // The cold zone's files stay remote, and are too many to remember.
      const heldBack = zone === 'local' ? progress.heldBack : undefined;
      const candidates = await this.#candidates.of(stream, segments, signal, heldBack);
      const limits = mergeLimitsOf(stream.config, options.segmentBytes, zone === 'cold');
      const { settled, run } = chooseMerge(candidates, limits);
      if (settled > 0) progress.settledSeqs[zone] = (segments[settled - 1] as SealedSegment).toSeq;
      if (run === undefined && candidates.length < candidatesMax) return candidates.length === segments.length;
      if (run === undefined) continue;
      const olds = segments.slice(run.from, run.to);
      if (await this.#waitsForSnapshot(stream, olds)) {
        await this.#mergeNewest(stream, zone, signal);
        break;
      }
      if (!(await this.#tryToMerge(streamId, olds, signal))) break;
    }
    return false;
  }

  /** Without this wait, a long history would be rewritten faster than snapshots can upload it. */
  async #waitsForSnapshot({ name }: StreamView, run: readonly SealedSegment[]): Promise<boolean> {
    const { replica, environment } = this.#parts;
    if (!run.some((old) => replica.segments.remote.holds(old))) return false;
    const lsn = await this.#unarchived.awaitedLsn();
    if (lsn === undefined) return false;
    const facts = { partition: replica.partitionId, stream: name, lsn };
    if (lsn !== this.#loggedLsn) environment.logger.info('merging of archived segments waits for a snapshot', facts);
    this.#loggedLsn = lsn;
    return true;
  }

  /** Merges one run of the newest segments that no snapshot has, because they need not wait with the archived ones. */
  async #mergeNewest(stream: StreamView, zone: Zone, signal: AbortSignal): Promise<void> {
    const { replica, options } = this.#parts;
    const all = replica.machine.segments.of(stream.id);
    const fromSeq = all.summaryAt(all.length - candidatesMax)?.fromSeq ?? 0;
    const newest = this.#segmentsOf(stream.id, zone, fromSeq, stream.nextSeq);
    const segments = newest.slice(1 + newest.findLastIndex((old) => replica.segments.remote.holds(old)));
    const candidates = await this.#candidates.of(stream, segments, signal);
    const limits = mergeLimitsOf(stream.config, options.segmentBytes, zone === 'cold');
    for (let start = 0; ;) {
      const { run } = chooseMerge(candidates.slice(start), limits);
      if (run === undefined) return;
      const from = start + run.from;
      const to = start + run.to;
      if (hasGrown(candidates.slice(from, to))) {
        await this.#tryToMerge(stream.id, segments.slice(from, to), signal);
        return;
      }
      start = to;
    }
  }

  #segmentsOf(streamId: number, zone: Zone, settledSeq: number, endSeq: number): SealedSegment[] {
    const coldSeq = this.#tiers.coldSeqOf(streamId);
    const [fromSeq, toSeq] =
      zone === 'cold' ? [settledSeq, Math.min(coldSeq, endSeq)] : [Math.max(settledSeq, coldSeq), endSeq];
    const segments: SealedSegment[] = [];
    if (fromSeq >= toSeq) return segments;
    for (const segment of this.#parts.replica.machine.segments.of(streamId).between(fromSeq, toSeq))
      if (segment.toSeq > toSeq || segments.push(segment) === candidatesMax) break;
    this.#reads += segments.length;
    return segments;
  }

  /** Returns false if the merge has to wait. */
  async #tryToMerge(streamId: number, run: readonly SealedSegment[], signal: AbortSignal): Promise<boolean> {
    const { replica, space, remoteMerges } = this.#parts;
    const { files, reads, remote, codec } = replica.segments;
    if ((this.#rewriter.isErasing && this.#rewriter.problem === '') || (await space.isShort())) return false;
    const absent = run.filter((segment) => !files.has(segment));
    const olds = run.map((old): OldFile => ({ old, source: reads }));
    if (absent.length === 0) return this.#merge(olds, signal);
    // The reconciler is fetching a file that the repository does not have either.
    if (!absent.every((segment) => reads.isRemote(segment))) return false;
    if (!this.#mayRequest(streamId, absent.length)) return false;
    // The files are fetched before the permits of sealing are taken, so that a repository that hangs holds none of them.
    const release = await remoteMerges.acquire(1, signal);
    try {
      for (const old of absent)
        olds[run.indexOf(old)] = { old, source: inMemory(codec, old, await remote.readWhole(old, signal)) };
      return await this.#merge(olds, signal);
    } finally {
      release();
    }
  }

  async #merge(olds: readonly OldFile[], signal: AbortSignal): Promise<boolean> {
    const { replica, throttle, metrics } = this.#parts;
    const release = await throttle.acquire(signal);
    try {
      const merged = await this.#rewriter.merge(olds, signal);
      if (merged === undefined) return false;
      if (olds.some(({ old }) => replica.segments.remote.holds(old))) this.#unarchived.add(merged);
      metrics.count('merges');
      metrics.count('mergedBytes', merged.bytesThrough - merged.bytesBefore);
      return true;
    } finally {
      release();
    }
  }

  #mayRequest(streamId: number, requests: number): boolean {
    if (this.#waitingId !== undefined || this.#isRepositoryAway) return false;
    const isGranted = this.#requests.take(requests);
    if (isGranted) this.#parts.metrics.count('mergeFetches', requests);
    else this.#waitingId = streamId;
    return isGranted;
  }

  #failed({ name }: StreamView, progress: Progress, error: unknown): void {
    const { replica, environment, options, metrics } = this.#parts;
    const nowMs = environment.clock.monotonicMs();
    const limits = { minMs: options.mergeIntervalMs, maxMs: retryIntervalsMax * options.mergeIntervalMs };
    this.#isRepositoryAway ||= isLogboomError(error, 'REPOSITORY_UNAVAILABLE');
    // A single failure is usually a race with retention, an erasure or an election.
    if (++progress.failures < 2) return;
    progress.retryAtMs = nowMs + backoffMs(limits, progress.failures);
    metrics.count('mergeFailures');
    const heldBack = this.#logRate.take(nowMs);
    if (heldBack === undefined) return;
    const facts = { partition: replica.partitionId, stream: name, error, heldBack };
    environment.logger.warn('small segments cannot be merged; they stay as they are until it succeeds', facts);
  }
}

/** A recovery puts segments before those that are settled, and changes the LSN of the last erasure. */
const settingsOf = ({ config, recovery, erasures }: StreamView): string =>
  `${config.retentionAgeMs} ${config.retentionBytes} ${config.localAgeMs} ${config.localBytes} ${recovery && erasures.lastLsn}`;

/** The table of a remote file takes a request each for the footer, the directory and the headers. */
const tableRequests = 3;
const sizeCacheBytes = 2 ** 21;
const cachedSizeBytes = 100;

/** Describes segments for the choice of merges. */
export class Candidates {
  readonly #parts: ReplicaSealingParts;
  readonly #mayRequest: (streamId: number, requests: number) => boolean;
  /** The sizes of plain files by id. Their descriptors have no weight. */
  readonly #plainSizes: LruCache<number>;

  constructor(parts: ReplicaSealingParts, mayRequest: (streamId: number, requests: number) => boolean) {
    this.#parts = parts;
    this.#mayRequest = mayRequest;
    this.#plainSizes = new LruCache(sizeCacheBytes);
  }

  /**
   * The result ends before the first segment whose size cannot be found now.
   * @param heldBack collects, by id, the segments that `isHeldBack` names
   * @throws LogboomError as `SegmentReader` does
   */
  async of(
    stream: StreamView,
    segments: readonly SealedSegment[],
    signal: AbortSignal,
    heldBack?: Map<number, SealedSegment>,
  ): Promise<MergeCandidate[]> {
    const candidates: MergeCandidate[] = [];
    for (const segment of segments) {
      if (this.isHeldBack(segment)) heldBack?.set(segment.id, segment);
      const size = this.#knownSize(stream, segment) ?? (await this.#readSize(segment, signal));
      if (size === undefined) break;
      candidates.push({
        size,
        storedBytes: segment.bytesThrough - segment.bytesBefore,
        firstMs: appendTimeOf(stream, segment.fromSeq, segment.firstAppendTimeMs),
        lastMs: appendTimeOf(stream, segment.toSeq - 1, segment.last.appendTimeMs),
      });
    }
    return candidates;
  }

  /** Whether merging goes around the segment until its file is repaired or fetched. */
  isHeldBack(segment: SealedSegment): boolean {
    const { replica, options } = this.#parts;
    const { files, remote, reads } = replica.segments;
    if (!reads.isRemote(segment)) return files.problemOf(segment) !== undefined;
    const { id, search, fileBytes } = segment;
    const isSizeKnown = search !== undefined || this.#plainSizes.get(String(id)) !== undefined;
    // A remote file that may be full is not worth the requests that would tell.
    return remote.lost.has(id) || (!isSizeKnown && fileBytes > options.segmentBytes / compressionMax);
  }

  #knownSize({ firstSeq }: StreamView, segment: SealedSegment): number | undefined {
    const { id, search, batchCount, fileBytes } = segment;
    // A merge would keep expired records for longer.
    if (segment.isLost || segment.fromSeq < firstSeq) return Infinity;
    if (this.isHeldBack(segment)) return Infinity;
    if (search !== undefined) return sizeOf(search.weight, batchCount);
    return (
      this.#plainSizes.get(String(id)) ?? (fileBytes > this.#parts.options.segmentBytes / 2 ? Infinity : undefined)
    );
  }

  async #readSize(segment: SealedSegment, signal: AbortSignal): Promise<number | undefined> {
    const { files, reads } = this.#parts.replica.segments;
    const { id, streamId, fromSeq, toSeq, batchCount, bytesBefore, bytesThrough } = segment;
    if (!(reads.isRemote(segment) ? this.#mayRequest(streamId, tableRequests) : files.has(segment))) return undefined;
    const { uncompressedBytes } = await reads.table(segment, signal);
    const textBytes = uncompressedBytes.reduce((sum, bytes) => sum + bytes, 0);
    // A build holds the payloads too, and a zstd frame may be padded to any size.
    const heldBytes = Math.max(textBytes, bytesThrough - bytesBefore);
    const weight = weightOf({ uncompressedBytes: heldBytes, recordCount: toSeq - fromSeq });
    const ofOtherBatches = (batchCount - 1) * weightOf({ uncompressedBytes: 0, recordCount: 0 });
    return this.#plainSizes.set(String(id), sizeOf(weight + ofOtherBatches, batchCount), cachedSizeBytes);
  }
}
