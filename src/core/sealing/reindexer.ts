/**
 * Gives the segments of an earlier release the newest search index, by having the rewriter write the same batches again.
 * Only the leader runs it. It takes the files on its disk in the background, and those in the repository only on request.
 * The descriptors say what is left to do, so any leader continues the work.
 */
import { withAnySignal } from '../../lib/async/abort.js';
import { backoffMs } from '../../lib/async/backoff.js';
import { InvariantViolation } from '../../lib/base/assert.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { fourthFeatureLevel, requireFeatureLevel } from '../../lib/base/feature-level.js';
import { topicOfStream } from '../../lib/base/shards.js';
import { someId, type SegmentSummary } from '../streams/index.js';
import type { Rewriter } from './rewriter.js';
import { wantedSearchVersion } from './seal.js';
import { factsOf, type FileFacts } from './tiers.js';
import type { ReplicaSealingParts } from './types.js';
import { UnarchivedFiles } from './unarchived-files.js';

/** The fields are set only on the leader. */
export interface ReindexStatus {
  /** The size of the files with an outdated index, on the leader's disk and in the repository only. */
  readonly outdatedLocalBytes: number;
  readonly outdatedRemoteBytes: number;
  /** The reason why the local ones are not being reindexed; empty if they are. */
  readonly reindexProblem: string;
}

export interface ReindexRequest {
  /** An empty list stands for all topics. */
  readonly topics: readonly string[];
  /** Segments from this id on are left out, unless it is 0. */
  readonly belowId: number;
  readonly dryRun: boolean;
}

export interface OutdatedSegment {
  readonly segment: FileFacts;
  readonly topic: string;
  readonly isRemote: boolean;
}

export interface ReindexStep {
  /** The segments that the request covers, as they were before the step, in the order of their ids. */
  readonly outdated: readonly OutdatedSegment[];
  /** The step has tried nothing in a dry run, when nothing is left, and while it waits for a snapshot. */
  readonly tried: FileFacts | undefined;
  /** The reason why that segment is left as it was; empty if it is not. */
  readonly problem: string;
}

/** These durations are multiples of `sealing.intervalMs`. A scan is repeated because files leave and return without an entry. */
const intervals = { scan: 30, retryMax: 600 };
/** These errors concern one segment, so a request goes on with the next. */
const segmentReasons: readonly string[] = ['DATA_CORRUPT', 'SEGMENT_UNAVAILABLE', 'SEQ_MISMATCH', 'WORKER_FAILED'];

const bytesOf = (outdated: readonly OutdatedSegment[]): number =>
  outdated.reduce((sum, { segment }) => sum + segment.fileBytes, 0);

export class Reindexer {
  readonly #parts: ReplicaSealingParts;
  readonly #rewriter: Rewriter;
  readonly #leadingSignal: () => AbortSignal;
  readonly #unarchived: UnarchivedFiles;
  /** The outdated files on the disk as the last scan found them, less those that are done. */
  #local: OutdatedSegment[] = [];
  #remoteBytes = 0;
  #scanAtMs = 0;
  #problem = '';
  /** The segments that have failed. They are tried again after all others. */
  readonly #failedIds = new Set<number>();
  #failuresInARow = 0;
  #retryAtMs = 0;

  /** @param leadingSignal returns a signal that aborts when this replica stops leading */
  constructor(parts: ReplicaSealingParts, rewriter: Rewriter, leadingSignal: () => AbortSignal) {
    this.#parts = parts;
    this.#rewriter = rewriter;
    this.#leadingSignal = leadingSignal;
    this.#unarchived = new UnarchivedFiles(parts);
  }

  get status(): ReindexStatus {
    return {
      outdatedLocalBytes: bytesOf(this.#local),
      outdatedRemoteBytes: this.#remoteBytes,
      reindexProblem: this.#local.length > 0 ? this.#problem : '',
    };
  }

  /** Call when this replica has stopped leading. */
  forget(): void {
    this.#local = [];
    this.#remoteBytes = this.#scanAtMs = this.#failuresInARow = this.#retryAtMs = 0;
    this.#problem = '';
  }

  /**
   * Reindexes the files on the disk, newest first, which may take days. Calls must not overlap.
   * @throws LogboomError while the replica cannot be read; DiskError
   */
  async round(): Promise<void> {
    const { replica, environment, featureLevel } = this.#parts;
    // A node of release 0.3.0 can search only by the first version of the index.
    if (!replica.isLeader || featureLevel() < fourthFeatureLevel) return;
    for (const signal = this.#leadingSignal(); !signal.aborted;) {
      const nowMs = environment.clock.monotonicMs();
      if (nowMs >= this.#scanAtMs) this.#scan();
      const next = this.#nextLocal();
      if (next === undefined || nowMs < this.#retryAtMs) return;
      const obstacle = await this.#obstacle();
      if (obstacle !== '' || this.#failuresInARow < 2) this.#problem = obstacle;
      if (obstacle !== '') return;
      await this.#tryInBackground(next, signal);
    }
  }

  /**
   * Reindexes the newest segment that the request covers, wherever its file is.
   * @throws LogboomError FEATURE_LEVEL_UNSUPPORTED, LEADERSHIP_LOST, REPOSITORY_UNAVAILABLE, DISK_FULL; the signal's reason
   */
  async step({ topics, belowId, dryRun }: ReindexRequest, signal: AbortSignal): Promise<ReindexStep> {
    const { replica, featureLevel } = this.#parts;
    requireFeatureLevel('reindexing', fourthFeatureLevel, featureLevel());
    const outdated = this.#outdated('each').filter(
      ({ segment, topic }) =>
        (belowId === 0 || segment.id < belowId) && (topics.length === 0 || topics.includes(topic)),
    );
    const tried = dryRun ? undefined : outdated.at(-1)?.segment;
    if (tried === undefined) return { outdated, tried, problem: '' };
    const awaitedLsn = await this.#unarchived.awaitedLsn();
    if (awaitedLsn !== undefined) {
      replica.askToPurge(awaitedLsn);
      return { outdated, tried: undefined, problem: '' };
    }
    this.#requireLeader();
    try {
      await withAnySignal([signal, this.#leadingSignal()], (either) => this.#reindex(tried, true, either));
      return { outdated, tried, problem: '' };
    } catch (error) {
      if (error instanceof InvariantViolation) replica.fail(error);
      this.#requireLeader();
      if (!isLogboomError(error) || !segmentReasons.includes(error.reason)) throw error;
      return { outdated, tried, problem: error.message };
    } finally {
      this.#scanAtMs = 0;
    }
  }

  #requireLeader(): void {
    const { isLeader, partitionId: partition } = this.#parts.replica;
    if (!isLeader)
      throw new LogboomError('LEADERSHIP_LOST', `partition ${partition} has another leader now`, {
        facts: { partition },
      });
  }

  /**
   * A topic whose index is switched off keeps its files as they are.
   *
   * @param detail with `remote-runs`, one item may stand for many segments that only the repository has
   */
  #outdated(detail: 'each' | 'remote-runs'): OutdatedSegment[] {
    const { machine, segments } = this.#parts.replica;
    const damaged = new Set(segments.files.damaged.map(({ segment }) => segment.id));
    const isOld = (version: number): boolean => version < wantedSearchVersion(this.#parts);
    const isRemote = (span: SegmentSummary): boolean =>
      segments.remote.holds(factsOf(span)) && !someId(span, (id) => segments.files.hasId(id) && !damaged.has(id));
    const isAlike = (run: SegmentSummary): boolean =>
      !isOld(run.searchVersionMin) ||
      (detail === 'remote-runs' && run.plainCount === 0 && isOld(run.searchVersionMax) && isRemote(run));
    const outdated: OutdatedSegment[] = [];
    for (const streamId of machine.segments.streamIds()) {
      const stream = machine.streamById(streamId);
      if (stream === undefined || stream.config.indexDisabled === true) continue;
      const topic = topicOfStream(stream.name);
      for (const span of machine.segments.of(streamId).spans(isAlike))
        if (isOld(span.searchVersionMin)) outdated.push({ segment: factsOf(span), topic, isRemote: isRemote(span) });
    }
    return outdated.sort((a, b) => a.segment.id - b.segment.id);
  }

  #scan(): void {
    const { environment, options } = this.#parts;
    const outdated = this.#outdated('remote-runs');
    this.#local = outdated.filter(({ isRemote }) => !isRemote);
    this.#remoteBytes = bytesOf(outdated) - bytesOf(this.#local);
    this.#scanAtMs = environment.clock.monotonicMs() + intervals.scan * options.intervalMs;
  }

  #nextLocal(): OutdatedSegment | undefined {
    const untried = this.#local.findLast(({ segment }) => !this.#failedIds.has(segment.id));
    if (untried === undefined) this.#failedIds.clear();
    return untried ?? this.#local.at(-1);
  }

  /** The background asks for no snapshot, because an extra one would displace an older one that is kept. */
  async #obstacle(): Promise<string> {
    const { options, space } = this.#parts;
    if (!options.isEnabled || !options.reindex) return `sealing.${options.isEnabled ? 'reindex' : 'enabled'} is off`;
    if (this.#rewriter.isErasing) return 'an erasure goes first';
    if (await space.isShort()) return 'the disk is nearly full';
    return (await this.#unarchived.awaitedLsn()) === undefined ? '' : 'it waits for the next snapshot';
  }

  async #tryInBackground({ segment }: OutdatedSegment, signal: AbortSignal): Promise<void> {
    const { replica, environment, options } = this.#parts;
    try {
      await this.#reindex(segment, false, signal);
      this.#local = this.#local.filter((each) => each.segment.id !== segment.id);
      this.#failuresInARow = 0;
    } catch (error) {
      if (error instanceof InvariantViolation) throw error;
      if (signal.aborted) return;
      this.#failedIds.add(segment.id);
      const limits = { minMs: options.intervalMs, maxMs: intervals.retryMax * options.intervalMs };
      this.#retryAtMs = environment.clock.monotonicMs() + backoffMs(limits, ++this.#failuresInARow);
      // A single failure is usually a race with an erasure or an election.
      if (this.#failuresInARow < 2) return;
      this.#problem = `segment ${segment.id} has failed: ${(error as Error).message}`;
      const facts = { partition: replica.partitionId, segment: segment.id, error };
      environment.logger.warn('a segment cannot be reindexed; it keeps its old index', facts);
    }
  }

  /** A segment that was deleted or replaced meanwhile counts as done. */
  async #reindex(file: FileFacts, mayFetch: boolean, signal: AbortSignal): Promise<void> {
    const { replica, throttle, metrics } = this.#parts;
    const { reads, remote } = replica.segments;
    const old = replica.machine.segments.current(file);
    if (old === undefined) return;
    // A repository that hangs must not hold the throttle's permit, which sealing needs too.
    if (mayFetch && reads.isRemote(old)) await reads.payloads(old, { indexes: [0], isCompact: false }, signal);
    const release = await throttle.acquire(signal);
    try {
      if (!mayFetch && reads.isRemote(old)) return;
      const wasArchived = remote.holds(old);
      const segment = await this.#rewriter.reindex(old, signal);
      if (segment === undefined) return;
      if (wasArchived) this.#unarchived.add(segment);
      metrics.count('reindexed');
    } catch (error) {
      if (!isLogboomError(error) || replica.machine.segments.isLive(old)) throw error;
    } finally {
      release();
    }
  }
}
