/** The leader's part of sealing: finds the streams that are due, and seals their oldest batches, several segments at a time. */
import { setMaxListeners } from 'node:events';
import { linkAbort } from '../../lib/async/abort.js';
import type { BackgroundJobs } from '../../lib/async/background-jobs.js';
import { backoffMs } from '../../lib/async/backoff.js';
import { assert, InvariantViolation } from '../../lib/base/assert.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { thirdFeatureLevel } from '../../lib/base/feature-level.js';
import { LogRate } from '../../lib/base/log-rate.js';
import type { SegmentDraft } from '../../lib/base/ports/segment-codec.js';
import { topicOfStream } from '../../lib/base/shards.js';
import { isMarkedForErasure, isTiered, type SealedSegment, type StreamView } from '../streams/index.js';
import { Backlog } from './backlog.js';
import { loadSegmentRange, type LoadedRange, type RangeDescriptor } from './segment-loader.js';
import { limitShareMax } from './merge-choice.js';
import { Merger } from './merger.js';
import { OverdueTails } from './overdue-tails.js';
import { Reindexer } from './reindexer.js';
import { Rewriter } from './rewriter.js';
import {
  dueTails,
  isMerging,
  isShortLived,
  recordsIn,
  segmentsIn,
  tailOf,
  worthMeasuring,
  type DueTail,
  type SizedTail,
} from './seal-choice.js';
import {
  beginSegment,
  buildSegment,
  commitSegment,
  copyToQuorum,
  heldSearchVersion,
  propose,
  type SealIntent,
} from './seal.js';
import { TailRepair } from './tail-repair.js';
import { Takeover } from './takeover.js';
import { TailSizes, type UnsealedTail } from './tail-sizes.js';
import type { Tiers } from './tiers.js';
import type { ReplicaSealingParts } from './types.js';

/** A segment in progress. The segments of one stream are built concurrently, and sealed in order. */
interface PendingSegment extends SealIntent {
  readonly facts: RangeDescriptor;
  /** Whether an earlier segment of the stream has failed, so that this one will fail too. */
  isDoomed: boolean;
  /** Resolves with whether the segment was sealed, and never rejects. */
  outcome: Promise<boolean>;
}

interface Loaded {
  readonly draft: SegmentDraft;
  readonly facts: RangeDescriptor;
  /** The LSN of the last erasure that the draft reflects. */
  readonly erasedLsn: number;
}

/** A loaded tail that fills less than this fraction of a segment was overestimated, and is not sealed yet. */
const wholeShareMin = 3 / 4;
/** One scan measures at most this many tails. The rest wait for the next scan. */
const measuresMax = 64;
const retryIntervalsMax = 60;
const logEveryMs = 60_000;

export class Sealer {
  backlog: Backlog;
  readonly takeover: Takeover;
  readonly tailRepair: TailRepair;
  readonly reindexer: Reindexer;
  readonly rewriter: Rewriter;
  readonly #parts: ReplicaSealingParts;
  readonly #jobs: BackgroundJobs;
  readonly #sizes: TailSizes;
  readonly #merger: Merger;
  readonly #overdue: OverdueTails;
  /** The segments are in the order in which they were begun. */
  readonly #pending = new Set<PendingSegment>();
  /** The consecutive failures of each stream id. */
  readonly #failures = new Map<
    number,
    { readonly count: number; readonly retryAtMs: number; readonly problem: string }
  >();
  readonly #logRate = new LogRate(logEveryMs);
  /** `stop` is aborted when this replica stops leading. */
  #leading: { readonly stop: AbortController; readonly unlink: () => void } | undefined;
  /** The applied LSN at which a scan found nothing to do. Scans are skipped until more is applied. */
  #settledLsn: number | undefined;

  constructor(parts: ReplicaSealingParts, tiers: Pick<Tiers, 'coldSeqOf'>, jobs: BackgroundJobs) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.backlog = this.#newBacklog();
    this.rewriter = new Rewriter(parts);
    this.#merger = new Merger(parts, this.rewriter, tiers);
    this.#overdue = new OverdueTails(parts);
    this.takeover = new Takeover(parts, this.rewriter);
    this.tailRepair = new TailRepair(parts);
    this.reindexer = new Reindexer(parts, this.rewriter, () => this.#leadingSignal());
    this.#sizes = new TailSizes(parts.environment.compressor);
  }

  /** The reason why a stream could not be sealed; empty if there is none. */
  get problem(): string {
    const failure = [...this.#failures.values()].findLast(({ problem }) => problem !== '');
    return failure?.problem ?? (this.rewriter.problem || this.backlog.problem);
  }

  /**
   * Abandons the segments in progress if leadership is lost. The next leader, even if it is this replica, aborts them
   * in the log.
   */
  onLeadership(): void {
    if (this.#parts.replica.isLeader) return;
    this.#leading?.stop.abort();
    this.#leading?.unlink();
    this.#leading = undefined;
    this.#settledLsn = undefined;
    this.#failures.clear();
    this.rewriter.forgetFailures();
    this.reindexer.forget();
    this.backlog = this.#newBacklog();
  }

  /**
   * Begins every segment that is due. Calls must not overlap.
   * @throws LogboomError while the replica cannot be read or rejects proposals
   */
  async round(): Promise<void> {
    const { replica, featureLevel } = this.#parts;
    if (!replica.isLeader || featureLevel() < thirdFeatureLevel) return;
    const signal = this.#leadingSignal();
    while (!signal.aborted) {
      // A tail may become due without any entry: by its age, or when the feature level rises.
      if (isMerging(this.#parts) && (await this.#overdue.look((stream) => this.#tailOf(stream))))
        this.#settledLsn = undefined;
      if (signal.aborted || this.#settledLsn === replica.lsns.applied) return;
      await this.#abortOthers();
      const due = await this.#scan(signal);
      let hasBegun = false;
      // Streams are served round-robin, one segment each.
      for (const tail of due) hasBegun = (await this.#beginThrottled(tail, signal)) || hasBegun;
      if (!hasBegun) return;
    }
  }

  /**
   * Rewrites segments for erasures. This is separate from `round`, because it may wait for the repository. Calls must
   * not overlap.
   * @throws as `round` does
   */
  async rewrite(): Promise<void> {
    if (this.#parts.replica.isLeader) await this.rewriter.round(this.#leadingSignal());
  }

  /** Calls must not overlap. @throws as `round` does */
  async takeOverLost(): Promise<void> {
    if (this.#parts.replica.isLeader) await this.takeover.round(this.#leadingSignal());
  }

  /** Calls must not overlap. @throws as `round` does */
  async merge(): Promise<void> {
    if (this.#parts.replica.isLeader) await this.#merger.round(this.#leadingSignal());
  }

  #newBacklog(): Backlog {
    return new Backlog(this.#parts, () => this.problem !== '');
  }

  #leadingSignal(): AbortSignal {
    if (this.#leading === undefined) {
      const stop = new AbortController();
      setMaxListeners(0, stop.signal);
      this.#leading = { stop, unlink: linkAbort(stop, this.#parts.signal) };
    }
    return this.#leading.stop.signal;
  }

  async #abortOthers(): Promise<void> {
    const intents = [...this.#pending, ...this.tailRepair.intents, this.rewriter.intent ?? []].flat();
    const own = new Set(intents.map(({ id }) => id));
    // One of this leader's own segments may be in the state before its proposal has returned the id.
    const idMax = Math.min(...intents.map(({ id, afterLsn }) => (id === undefined ? afterLsn : Infinity)));
    const ids = [...this.#parts.replica.machine.segments.begun].filter((id) => id <= idMax && !own.has(id));
    if (ids.length > 0) await propose(this.#parts, { type: 'abort-segments', ids });
  }

  #lastPending(streamId: number): PendingSegment | undefined {
    return [...this.#pending].findLast(({ facts }) => facts.streamId === streamId);
  }

  #tailOf(stream: StreamView): UnsealedTail | undefined {
    const pending = this.#pending.size > 0 ? this.#lastPending(stream.id)?.facts : undefined;
    return tailOf(stream, pending ?? this.#parts.replica.machine.segments.of(stream.id).at(-1));
  }

  #tails(): { readonly urgent: ReadonlySet<UnsealedTail>; readonly others: readonly UnsealedTail[] } {
    const { replica, options } = this.#parts;
    const urgent = new Set<UnsealedTail>();
    const others: UnsealedTail[] = [];
    for (const stream of replica.machine.streams()) {
      const tail = this.#tailOf(stream);
      if (tail === undefined) continue;
      if (isMarkedForErasure(stream, tail.fromSeq, stream.nextSeq) || this.#overdue.has(tail)) urgent.add(tail);
      else if (options.isEnabled) others.push(tail);
    }
    return { urgent, others };
  }

  async #scan(signal: AbortSignal): Promise<DueTail[]> {
    const { replica, options } = this.#parts;
    const lsn = replica.lsns.applied;
    const { machine } = replica;
    // The estimates of deleted streams are not removed individually, so clear the cache when they dominate it.
    if (this.#sizes.count > 2 * machine.streamCount) this.#sizes.clear();
    const { urgent, others } = this.#tails();
    const large = worthMeasuring(others, options);
    const sized: SizedTail[] = [];
    const unmeasured = new Set<number>();
    let measures = 0;
    for (const tail of [...urgent, ...large]) {
      const mayMeasure = (): boolean => !this.#mustWait(tail.streamId) && measures++ < measuresMax;
      const size = this.#sizes.known(tail) ?? (mayMeasure() ? await this.#measure(tail, signal) : undefined);
      const stream = machine.streamById(tail.streamId);
      if (size === undefined) unmeasured.add(tail.streamId);
      else if (stream !== undefined) {
        const segmentCount = machine.segments.of(stream.id).length;
        const nature = { isShortLived: isShortLived(stream, size, tail, options), isTiered: isTiered(stream.config) };
        sized.push({ tail, size, segmentCount, ...nature, isUrgent: urgent.has(tail) });
      }
    }
    // A former leader must not record a backlog, because it runs no later scan that would correct it.
    if (signal.aborted) return [];
    const smallRecords = recordsIn(others) - recordsIn(large);
    const due = dueTails(sized, options, { isMerging: isMerging(this.#parts), smallRecords });
    const open = new Set([...unmeasured, ...due.map(({ tail }) => tail.streamId)]);
    for (const { facts } of this.#pending) open.add(facts.streamId);
    for (const streamId of this.#failures.keys()) if (!open.has(streamId)) this.#failures.delete(streamId);
    this.#settledLsn = open.size === 0 && machine.segments.begun.size === 0 ? lsn : undefined;
    this.backlog.onScan(sized, due);
    return due;
  }

  async #measure(tail: UnsealedTail, signal: AbortSignal): Promise<SizedTail['size'] | undefined> {
    try {
      return await this.#sizes.measure(this.#parts.replica.reader, tail);
    } catch (error) {
      this.#failed(tail.streamId, error, signal);
      return undefined;
    }
  }

  #mustWait(streamId: number): boolean {
    if (this.#lastPending(streamId)?.isDoomed === true) return true;
    return (this.#failures.get(streamId)?.retryAtMs ?? 0) > this.#parts.environment.clock.monotonicMs();
  }

  /**
   * An old backlog is throttled, so that it yields to appends and reads. If the disk is short of space, each segment's
   * batches are deleted before the next segment is built.
   */
  async #beginThrottled(due: DueTail, signal: AbortSignal): Promise<boolean> {
    const { space, throttle, releaseNow } = this.#parts;
    if (signal.aborted || this.#mustWait(due.tail.streamId)) return false;
    const isShort = await space.isShort();
    if (!isShort && !this.backlog.isStanding(due)) return (await this.#begin(due, signal)) !== undefined;
    const release = await throttle.acquire(signal).catch(() => undefined);
    if (release === undefined) return false;
    try {
      const pending = await this.#begin(due, signal);
      if ((await pending?.outcome) === true && isShort) await releaseNow();
      return pending !== undefined;
    } finally {
      release();
    }
  }

  /** Loads the stream's next segment, and starts building and sealing it in the background. */
  async #begin(due: DueTail, signal: AbortSignal): Promise<PendingSegment | undefined> {
    const { builds, options } = this.#parts;
    const { streamId } = due.tail;
    // Slow followers hold the leader back, so that files which are not sealed do not pile up.
    while (this.#pending.size >= 2 * options.builds)
      await Promise.race(Array.from(this.#pending, ({ outcome }) => outcome));
    if (signal.aborted || this.#mustWait(streamId)) return undefined;
    const release = await builds.acquire(1, signal).catch(() => undefined);
    if (release === undefined) return undefined;
    let loaded: Loaded | undefined;
    const before = this.#lastPending(streamId);
    try {
      loaded = await this.#load(due, signal);
    } catch (error) {
      this.#failed(streamId, error, signal);
    }
    if (loaded === undefined) {
      release();
      return undefined;
    }
    this.backlog.begun(loaded.facts.bytesThrough - loaded.facts.bytesBefore);
    const afterLsn = this.#parts.replica.lsns.applied;
    const pending: PendingSegment = {
      facts: loaded.facts,
      id: undefined,
      afterLsn,
      isDoomed: false,
      outcome: Promise.resolve(false),
    };
    this.#pending.add(pending);
    const earlierFailure = this.#failures.get(streamId);
    // Only the build holds the draft, so a segment that waits for followers takes no memory.
    pending.outcome = this.#build(pending, loaded, signal)
      .finally(release)
      .then((segment) => this.#seal(segment, before?.outcome, signal))
      .catch((error: unknown) => {
        this.#failed(streamId, error, signal);
        return false;
      })
      .then((isSealed) => {
        this.#pending.delete(pending);
        // A newer failure is that of a later segment, and still stands.
        if (isSealed && this.#failures.get(streamId) === earlierFailure) this.#failures.delete(streamId);
        for (const other of this.#pending) other.isDoomed ||= !isSealed && other.facts.streamId === streamId;
        return isSealed;
      });
    void this.#jobs.track(pending.outcome);
    return pending;
  }

  async #load(due: DueTail, signal: AbortSignal): Promise<Loaded | undefined> {
    const { replica, options } = this.#parts;
    const stream = replica.machine.streamById(due.tail.streamId);
    const tail = stream && this.#tailOf(stream);
    if (stream === undefined || tail === undefined) return undefined;
    await this.#parts.space.require('sealing', 0);
    const { retentionAgeMs, indexDisabled } = stream.config;
    const isPlain = indexDisabled === true || due.size.gainsLittle;
    const draft = replica.segments.codec.draft({
      topic: topicOfStream(stream.name),
      blockBytes: isPlain ? undefined : options.blockBytes,
      searchVersion: heldSearchVersion(this.#parts),
    });
    const bounds = {
      ...tail,
      toSeq: stream.nextSeq,
      weightMax: options.segmentBytes,
      batchesMax: options.segmentBatches,
      spanMsMax: retentionAgeMs === 0 || due.isShortLived ? Infinity : limitShareMax * retentionAgeMs,
      marks: stream.erasures.marks,
    };
    const range = await loadSegmentRange(this.#parts, bounds, draft, signal);
    const { fromSeq, toSeq } = range.facts;
    assert(
      fromSeq === tail.fromSeq,
      () => `a segment of stream ${stream.id} begins at seq ${fromSeq}, but its tail at ${tail.fromSeq}`,
    );
    assert(
      toSeq <= bounds.toSeq,
      () => `a segment of stream ${stream.id} ends at seq ${toSeq}, beyond its tail's end ${bounds.toSeq}`,
    );
    const loaded = { draft, facts: range.facts, erasedLsn: stream.erasures.lastLsn };
    return due.isForced || this.#isEnough(range, tail, stream) ? loaded : undefined;
  }

  #isEnough({ facts, weight }: LoadedRange, tail: UnsealedTail, { nextSeq }: StreamView): boolean {
    const size = { batches: facts.batchCount, weight, gainsLittle: false };
    if (facts.toSeq < nextSeq || segmentsIn(size, this.#parts.options) >= wholeShareMin) return true;
    this.#sizes.set(tail, size);
    return false;
  }

  async #build(
    pending: PendingSegment,
    { draft, facts, erasedLsn }: Loaded,
    signal: AbortSignal,
  ): Promise<SealedSegment> {
    pending.id = await beginSegment(this.#parts, facts.streamId, erasedLsn);
    return buildSegment(this.#parts, pending.id, { draft, facts }, signal);
  }

  /** @param before the outcome of the stream's previous segment, if that is in progress */
  async #seal(segment: SealedSegment, before: Promise<boolean> | undefined, signal: AbortSignal): Promise<boolean> {
    const parts = this.#parts;
    await copyToQuorum(parts, segment, signal);
    if ((await before) === false || signal.aborted) return false;
    await commitSegment(parts, segment);
    this.backlog.sealed();
    parts.metrics.count('segments');
    parts.metrics.count('bytes', segment.bytesThrough - segment.bytesBefore);
    return true;
  }

  #failed(streamId: number, error: unknown, signal: AbortSignal): void {
    const { replica, environment, options } = this.#parts;
    if (error instanceof InvariantViolation) return replica.fail(error);
    if (signal.aborted) return;
    const nowMs = environment.clock.monotonicMs();
    const count = (this.#failures.get(streamId)?.count ?? 0) + 1;
    const waitMs = backoffMs({ minMs: options.intervalMs, maxMs: retryIntervalsMax * options.intervalMs }, count);
    // A race with retention, a deletion or an election is reported only if it keeps recurring.
    const isTransient = count < 3 && isLogboomError(error) && transientReasons.includes(error.reason);
    if (!isTransient) this.#parts.metrics.count('failures');
    const problem = isTransient ? '' : (error as Error).message;
    this.#failures.set(streamId, { count, retryAtMs: nowMs + waitMs, problem });
    const heldBack = isTransient ? undefined : this.#logRate.take(nowMs);
    if (heldBack === undefined) return;
    const facts = { partition: replica.partitionId, streamId, error, heldBack };
    environment.logger.warn('sealing failed; the records stay in the state store until it succeeds', facts);
  }
}

const transientReasons: readonly string[] = [
  'RECORD_TRIMMED',
  'STREAM_NOT_FOUND',
  'SEQ_MISMATCH',
  'NOT_LEADER',
  'LEADERSHIP_LOST',
  'QUEUE_FULL',
  'SHUTTING_DOWN',
];
