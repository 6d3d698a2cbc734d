/**
 * Enforces retention on one replica. The leader proposes each stream's new first seq, and the producers to expire.
 * Later, every replica independently deletes the batches that readers can no longer see. The work is done in bounded
 * steps with pauses, so that appends continue.
 */
import { orAborted } from '../../lib/async/abort.js';
import { SingleFlight } from '../../lib/async/background-jobs.js';
import { InvariantViolation } from '../../lib/base/assert.js';
import { isLogboomError, type LogboomError } from '../../lib/base/errors.js';
import { firstFeatureLevel, thirdFeatureLevel } from '../../lib/base/feature-level.js';
import { auditTopics } from '../../lib/base/shards.js';
import { hourMs } from '../../lib/base/units.js';
import { sleep, toSystemMs, trustedWallMs } from '../../lib/base/ports/clock.js';
import {
  batchHolding,
  encodeCommand,
  expiredProducers,
  firstSeqCommand,
  firstSeqHeld,
  historyReader,
  isRecovering,
  nextPhysicalDeletion,
  restoreTimeMs,
  retentionCommand,
  waitsBriefly,
  type HistoryReader,
  type Hold,
  type OldestBatches,
  type RemoteGate,
  type SealedSegment,
  type StreamsCommand,
  type StreamsLimits,
  type StreamsResult,
  type StreamsStateMachine,
  type StreamView,
} from '../streams/index.js';
import type { PartitionId } from '../../lib/base/ids.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { Counter } from '../../lib/base/ports/metrics.js';
import type { StateReader } from '../../lib/base/state-machine.js';
import type { StateStore } from '../state-store/index.js';
import type { Applied, ProposalOptions, ReadableSegments } from '../partition/index.js';
import { firstSeqAtCutoff } from './cutoff.js';
import { deletionFactsOf, deletionLimit, mayDelete, shareFactsOf, type DeletionFacts } from './deletion-rule.js';

export interface RetentionTaskOptions {
  readonly limits: Pick<StreamsLimits, 'producerIdleMs'>;
  /** Returns the cluster's feature level, which decides the commands that may be written to the log. */
  readonly featureLevel?: () => number;
  /**
   * Returns the consumer groups' retention holds on a stream; undefined while they are unknown. The task calls this
   * only when records are due for deletion.
   */
  readonly holdsOf?: (stream: StreamView) => Promise<readonly Hold[] | undefined>;
  /** Until this wall time, the records that a restore or an old disk has brought back are kept. */
  readonly restoredKeptUntilMs?: (epochBeganMs: number) => number;
  readonly restoredHoldBytes?: number;
  /** Physical deletion pauses for this long after about `stepBatchesMax` batches. */
  readonly stepPauseMs?: number;
  /** The maximum number of batches that one step deletes. */
  readonly stepBatchesMax?: number;
}

/**
 * Like every hold, the hold on restored records is bounded, or a busy stream would fill the disk. It ends after this
 * many new bytes.
 */
export const restoredHoldBytes = 2 ** 30;
const stepPauseMsDefault = 20;
const stepBatchesMaxDefault = 1000;
/** A step has a fixed cost, so it counts as at least this many batches. */
const stepBatchesMin = 20;
/** A round yields after this many streams, because thousands of them would block the event loop. */
export const streamsPerSlice = 200;
/** Producers are kept for days, so checking for idle ones more often would gain nothing. */
const producerCheckMsMax = 60 * 60 * 1000;
/** A larger change of the wall clock's offset between two rounds counts as a jump. Ordinary corrections are smaller. */
const clockJumpMsMax = 60_000;
const clockDistrustMs = 60 * 60 * 1000;
/** If the last append is older than this at startup, the machine may have booted with a wrong clock. */
const startGapMsMax = 24 * 60 * 60 * 1000;
/** A time service sets the clock within minutes of a boot. */
const startDistrustMs = 10 * 60 * 1000;

/** The part of `Replica` that the task uses. */
export interface RetainedReplica {
  readonly partitionId: PartitionId;
  /** @throws LogboomError as `store` does */
  readonly machine: StreamsStateMachine;
  readonly isLeader: boolean;
  /** @throws LogboomError while the store is being reopened, and when the partition has stopped */
  readonly store: StateReader & Pick<StateStore, 'persistedLsn' | 'deletePhysically'>;
  readonly segments: ReadableSegments;
  propose(command: Uint8Array, options?: ProposalOptions): Promise<Applied<StreamsResult>>;
  /** Stops the replica after a broken invariant. */
  fail(error: Error): void;
}

/** The records that retention by disk share has deleted from one stream. */
export interface ShareDeletion {
  readonly stream: string;
  readonly firstSeq: number;
  readonly records: number;
  /** A proposal that has failed may still take effect. */
  readonly isConfirmed: boolean;
}

export class RetentionTask {
  readonly replica: RetainedReplica;
  readonly #environment: Environment;
  readonly #options: RetentionTaskOptions;
  readonly #stopping = new AbortController();
  readonly #trimmedRecords: Counter;
  readonly #droppedProducers: Counter;
  readonly #deletedBatches: Counter;
  readonly #oldest: OldestBatches = new Map();
  #producersCheckedMs: number;
  /** The first failure of the round in progress. */
  #failure: LogboomError | undefined;
  /** The offset of the wall clock from the monotonic one. */
  #clockOffsetMs: number;
  #wasClockTrusted: boolean;
  readonly #startedMs: number;
  #distrustedUntilMs = Number.NEGATIVE_INFINITY;
  #hasLoggedRestore = false;
  #warnedOfAuditMs = Number.NEGATIVE_INFINITY;
  /**
   * Limits the current round's waits for the repository, so that an outage blocks neither other streams nor physical
   * deletion.
   */
  #gate: RemoteGate | undefined;
  readonly #rounds = new SingleFlight();

  constructor(environment: Environment, replica: RetainedReplica, options: RetentionTaskOptions) {
    this.#environment = environment;
    this.replica = replica;
    this.#options = options;
    this.#startedMs = environment.clock.monotonicMs();
    this.#producersCheckedMs = this.#startedMs;
    const { clock } = environment;
    const wallMs = trustedWallMs(clock);
    this.#wasClockTrusted = wallMs !== undefined;
    this.#clockOffsetMs = (wallMs ?? toSystemMs(clock, clock.wallMs())) - this.#startedMs;
    const { metrics } = environment;
    this.#trimmedRecords = metrics.counter('logboom_retention_records_total', 'Records deleted by retention.');
    this.#droppedProducers = metrics.counter(
      'logboom_retention_producers_total',
      'Expired producers whose state was deleted.',
    );
    this.#deletedBatches = metrics.counter(
      'logboom_retention_deleted_batches_total',
      "Batches deleted from this node's storage, after retention, sealing or the deletion of a stream.",
    );
  }

  /**
   * Begins a round unless one is in progress. Returns the number of streams that the round checks before it first
   * yields.
   */
  beginRound(): number {
    if (this.#rounds.isRunning || this.#isStopping) return 0;
    void this.#rounds.run(() => this.#round());
    return Math.min(streamsPerSlice, this.#streamCount());
  }

  /** Deletes every batch that the persisted state no longer needs, without waiting for the next round. */
  async catchUp(): Promise<void> {
    await this.#rounds.running;
    this.beginRound();
    await this.#rounds.running;
  }

  /** The remaining time for which retention by age is paused, because the clock jumped. */
  get pausedMs(): number {
    return Math.max(0, this.#distrustedUntilMs - this.#environment.clock.monotonicMs());
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#rounds.running;
  }

  /** Runs one round. A failure on one stream does not stop the others; the first failure is thrown at the end. */
  async runOnce(): Promise<void> {
    this.#failure = undefined;
    this.#gate = waitsBriefly(this.#environment.clock);
    // Followers watch the clock as well: they may lead in the next round.
    const nowMs = this.trustedTime();
    if (this.replica.isLeader) {
      // While the clock is not trusted, time 0 makes no record too old. Retention by size still applies.
      await this.#moveFirstSeqs(nowMs ?? 0);
      if (nowMs !== undefined && this.#producersAreDue()) await this.#dropProducers(nowMs);
    }
    await this.#deletePhysically();
    if (this.#failure !== undefined) throw this.#failure as LogboomError;
  }

  /** The disk share spares a held stream whole, so this does not look for the position of a hold. */
  async shareFactsOf(stream: StreamView): Promise<DeletionFacts> {
    const facts = shareFactsOf(this.replica, stream, this.#featureLevel);
    const { keptBy, isTemporary } = deletionLimit('disk-share', facts);
    if (keptBy !== undefined && !isTemporary) return facts;
    const holds = await this.#holdsOf(stream);
    if (holds === undefined) return { ...facts, heldFromSeq: 'unknown' };
    return holds.length === 0 ? facts : { ...facts, heldFromSeq: stream.firstSeq };
  }

  /** Carries out a cutoff of retention by disk share on the leader. A failure on one stream does not stop the others. */
  async *deleteBefore(cutoffMs: number, signal: AbortSignal): AsyncGenerator<ShareDeletion, void> {
    if (this.trustedTime() === undefined) return;
    let failure: LogboomError | undefined;
    for await (const streamId of this.#streamIds()) {
      if (signal.aborted) break;
      try {
        const deletion = await this.#cutOff(streamId, cutoffMs, signal);
        if (deletion !== undefined) yield deletion;
      } catch (error) {
        if (!isLogboomError(error)) throw error;
        failure ??= error;
      }
    }
    if (failure !== undefined) this.#warn(failure);
  }

  async #cutOff(streamId: number, cutoffMs: number, signal: AbortSignal): Promise<ShareDeletion | undefined> {
    const { machine } = this.replica;
    const stream = machine.streamById(streamId);
    const facts = stream && (await this.shareFactsOf(stream));
    if (!stream || !facts || !mayDelete('disk-share', facts)) return undefined;
    const firstSeq = await firstSeqAtCutoff(this.#history, stream, machine.segments.of(streamId), cutoffMs);
    if (firstSeq <= stream.firstSeq) return undefined;
    const isRestored = await this.#isRestored(stream);
    // The stream may have been marked during the reads.
    const newest = shareFactsOf(this.replica, machine.streamById(streamId) ?? stream, this.#featureLevel);
    if (!mayDelete('disk-share', { ...facts, ...newest, isRestored })) return undefined;
    const deletion = { stream: stream.name, firstSeq, records: firstSeq - stream.firstSeq };
    try {
      const proposal = this.#propose({ type: 'set-first-seq', streamId, firstSeq, unlessProtected: true });
      if ((await orAborted(proposal, signal)).type !== 'first-seq-set') return undefined;
      this.#trimmedRecords.add(deletion.records);
      return { ...deletion, isConfirmed: true };
    } catch (error) {
      const isOpen =
        isLogboomError(error) && (error.facts['outcome'] === 'unknown' || error.reason === 'LEADERSHIP_LOST');
      if (!isOpen && !signal.aborted) throw error;
      return { ...deletion, isConfirmed: false };
    }
  }

  /** Records a failure for the end of the round, and then returns undefined. */
  async #attempt<Value>(work: () => Promise<Value>): Promise<{ readonly value: Value } | undefined> {
    try {
      return { value: await work() };
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      this.#failure ??= error;
      return undefined;
    }
  }

  /**
   * Returns the wall time, or undefined while the clock is not trusted. Records that a wrong clock expires are lost
   * permanently. So after a jump in either direction, the clock is ignored for long enough that an operator or the time
   * service can correct it. The jump of one node's clock in a cluster is outvoted, and never shows here.
   */
  trustedTime(): number | undefined {
    const { clock, logger } = this.#environment;
    const monotonicMs = clock.monotonicMs();
    const wallMs = trustedWallMs(clock);
    if (wallMs === undefined) return undefined;
    const offsetMs = wallMs - monotonicMs;
    // Until its first comparison a node shows its system clock, and the step from there to the majority's is no jump.
    const comparedMs = this.#wasClockTrusted ? offsetMs : toSystemMs(clock, offsetMs);
    const leapMs = Math.round(comparedMs - this.#clockOffsetMs);
    this.#wasClockTrusted = true;
    this.#clockOffsetMs = offsetMs;
    if (Math.abs(leapMs) > clockJumpMsMax) {
      this.#distrustedUntilMs = monotonicMs + clockDistrustMs;
      const facts = { partition: this.replica.partitionId, leapMs, forMs: clockDistrustMs };
      logger.warn('the clock jumped: retention by age is paused', facts);
    }
    const startEndsMs = this.#startedMs + startDistrustMs;
    if (monotonicMs < startEndsMs && this.#distrustedUntilMs < startEndsMs) {
      const gapMs = this.replica.machine.longestGapMs(wallMs);
      if (gapMs > startGapMsMax) {
        this.#distrustedUntilMs = startEndsMs;
        const facts = { partition: this.replica.partitionId, gapMs, forMs: Math.round(startEndsMs - monotonicMs) };
        logger.info('the clock is far past the last append: retention by age is paused', facts);
      }
    }
    return monotonicMs >= this.#distrustedUntilMs ? wallMs : undefined;
  }

  async #round(): Promise<void> {
    try {
      await this.runOnce();
    } catch (error) {
      if (error instanceof InvariantViolation) {
        this.#stopping.abort();
        return this.replica.fail(error);
      }
      this.#warn(error);
    }
  }

  /** A transient error (a full queue, a reopening store, a change of leader) is not logged. The next round retries. */
  #warn(error: unknown): void {
    if (isLogboomError(error) && error.retryable) return;
    this.#environment.logger.warn('retention check failed', { partition: this.replica.partitionId, error });
  }

  #streamCount(): number {
    try {
      return this.replica.machine.streamCount;
    } catch (error) {
      // The replica has stopped or its store is being reopened, so the round ends at once.
      if (!isLogboomError(error)) throw error;
      return 0;
    }
  }

  get #history(): HistoryReader {
    const { machine, store: reader, segments } = this.replica;
    return historyReader({ machine, reader, segments }, { gate: this.#gate });
  }

  get #featureLevel(): number {
    return this.#options.featureLevel?.() ?? firstFeatureLevel;
  }

  get #isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  async #moveFirstSeqs(nowMs: number): Promise<void> {
    // The entries of deleted streams are not removed individually, so clear the cache when they dominate it.
    if (this.#oldest.size > 2 * this.#streamCount()) this.#oldest.clear();
    for await (const streamId of this.#streamIds()) {
      await this.#attempt(async () => {
        // Look the stream up again: it may have changed, or the store may have been reopened, since the round began.
        const stream = this.replica.machine.streamById(streamId);
        const facts = stream && deletionFactsOf(this.replica.machine, stream);
        if (!stream || !facts || !mayDelete('retention', facts)) return;
        const command = await retentionCommand(this.#history, stream, nowMs, this.#oldest);
        if (!command) return;
        const fetched = { isRestored: await this.#isRestored(stream), heldFromSeq: await this.#heldFromSeq(stream) };
        const firstSeq = Math.min(command.firstSeq, deletionLimit('retention', { ...facts, ...fetched }).beforeSeq);
        if (firstSeq <= stream.firstSeq) return;
        const isComplete = firstSeq === command.firstSeq && command.bytesBefore !== undefined;
        const held = isComplete ? command : await firstSeqCommand(this.#history, stream, firstSeq);
        // The stream's settings have changed meanwhile, so its retention may now be longer.
        if (this.replica.machine.streamById(streamId)?.config !== stream.config) return;
        const result = await this.#propose(held);
        if (result.type !== 'first-seq-set') return;
        this.#trimmedRecords.add(Math.max(0, result.firstSeq - stream.firstSeq));
        if (auditTopics.includes(stream.name)) this.#warnIfDisplaced(stream);
      });
    }
  }

  /** Anybody who may read can fill an audit topic, and so shorten the time that it covers. */
  #warnIfDisplaced({ name, storedBytes, config: { retentionBytes } }: StreamView): void {
    const { clock, logger } = this.#environment;
    const isFull = retentionBytes > 0 && storedBytes > retentionBytes;
    if (!isFull || clock.monotonicMs() < this.#warnedOfAuditMs + hourMs) return;
    this.#warnedOfAuditMs = clock.monotonicMs();
    const advice = `export it, or raise the limit with \`logboom topic update ${name} --retention-bytes SIZE\``;
    logger.warn(`${name} is full, and loses its oldest events early: ${advice}`, { topic: name, retentionBytes });
  }

  /** A hold or a longer retention may have been lost with the old cluster, and the operator needs time to set it again. */
  async #isRestored(stream: StreamView): Promise<boolean> {
    const { clock, logger } = this.#environment;
    const fork = stream.forks.at(-1);
    if (fork === undefined) return false;
    const forkSeq = fork.seq;
    const untilUnixMs = this.#options.restoredKeptUntilMs?.(restoreTimeMs(fork.epoch, stream.epoch) ?? 0) ?? 0;
    if (stream.firstSeq >= forkSeq || clock.wallMs() >= untilUnixMs) return false;
    const restored = await batchHolding(this.#history, stream, forkSeq - 1);
    const newBytes = stream.bytesThrough - (restored?.bytesThrough ?? 0);
    if (newBytes >= (this.#options.restoredHoldBytes ?? restoredHoldBytes)) return false;
    if (!this.#hasLoggedRestore) {
      const facts = { partition: this.replica.partitionId, untilUnixMs };
      logger.info('retention keeps restored records for now (retention.afterRestoreMs)', facts);
    }
    this.#hasLoggedRestore = true;
    return true;
  }

  #holdsOf(stream: StreamView): Promise<readonly Hold[] | undefined> {
    return this.#options.holdsOf?.(stream) ?? Promise.resolve([]);
  }

  async #heldFromSeq(stream: StreamView): Promise<DeletionFacts['heldFromSeq']> {
    const holds = await this.#holdsOf(stream);
    if (holds === undefined) return 'unknown';
    return holds.length === 0 ? undefined : firstSeqHeld(this.#history, stream, holds);
  }

  #producersAreDue(): boolean {
    const nowMs = this.#environment.clock.monotonicMs();
    const intervalMs = Math.min(producerCheckMsMax, this.#options.limits.producerIdleMs);
    if (nowMs - this.#producersCheckedMs < intervalMs) return false;
    this.#producersCheckedMs = nowMs;
    return true;
  }

  async #dropProducers(nowMs: number): Promise<void> {
    for await (const streamId of this.#streamIds()) await this.#attempt(() => this.#dropProducersOf(streamId, nowMs));
  }

  async #dropProducersOf(streamId: number, nowMs: number): Promise<void> {
    let after: string | undefined;
    do {
      const stream = this.replica.machine.streamById(streamId);
      if (!stream || stream.producerCount === 0 || isRecovering(stream) || this.#isStopping) return;
      const { store } = this.replica;
      const { command, next } = await expiredProducers(store, stream, nowMs, this.#options.limits, after);
      after = next;
      const result = command && (await this.#propose(command));
      if (result?.type === 'producers-dropped') this.#droppedProducers.add(result.count);
    } while (after !== undefined);
  }

  async #deletePhysically(): Promise<void> {
    const { stepPauseMs = stepPauseMsDefault, stepBatchesMax: batchesMax = stepBatchesMaxDefault } = this.#options;
    let work = 0;
    while (!this.#isStopping) {
      const { store, machine } = this.replica;
      const hasFile = (segment: SealedSegment): boolean => this.replica.segments.files.has(segment);
      const budget = { persistedLsn: store.persistedLsn, batchesMax, hasFile };
      const found = await this.#attempt(() => nextPhysicalDeletion(machine, store, budget));
      // After a failure, deletion continues with the other streams.
      if (found === undefined) continue;
      const step = found.value;
      if (!step) return;
      await store.deletePhysically(step.deletion);
      step.done();
      this.#deletedBatches.add(step.deletion.recordLsns.length);
      work += Math.max(stepBatchesMin, step.deletion.index.length);
      if (work < batchesMax) continue;
      work = 0;
      await sleep(this.#environment.clock, stepPauseMs, this.#stopping.signal);
    }
  }

  async *#streamIds(): AsyncIterable<number> {
    const ids = [...this.replica.machine.streams()].map(({ id }) => id);
    for (const [index, id] of ids.entries()) {
      if (index % streamsPerSlice === streamsPerSlice - 1)
        await sleep(this.#environment.clock, 1, this.#stopping.signal);
      if (this.#isStopping || !this.replica.isLeader) return;
      yield id;
    }
  }

  async #propose(command: StreamsCommand): Promise<StreamsResult> {
    // A log with segments is at feature level 3 or above, even if this node has not learned that yet.
    const isSealed = command.type === 'set-first-seq' && command.bytesBefore !== undefined;
    const level = this.#options.featureLevel?.();
    const stamp = {
      timeMs: Math.floor(this.#environment.clock.wallMs()),
      featureLevel: isSealed ? Math.max(level ?? 0, thirdFeatureLevel) : level,
    };
    return (await this.replica.propose(encodeCommand(command, stamp), { freesSpace: true })).result;
  }
}
