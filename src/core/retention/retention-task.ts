/**
 * Retention of one replica: the leader proposes where streams begin and which producers are forgotten; every replica, by
 * itself and later, gives back the space of what no reader can see any more. Bounded steps with pauses between them, so
 * that appends go on.
 */
import { InvariantViolation } from '../../lib/base/assert.js';
import { isLogboomError, type LogboomError } from '../../lib/base/errors.js';
import { thirdFeatureLevel } from '../../lib/base/feature-level.js';
import { sleep } from '../../lib/base/ports/clock.js';
import {
  batchHolding,
  encodeCommand,
  expiredProducers,
  firstSeqCommand,
  firstSeqHeld,
  historyReader,
  waitsBriefly,
  type RemoteGate,
  nextPhysicalDeletion,
  retentionCommand,
} from '../streams/index.js';
import type { PartitionId } from '../../lib/base/ids.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { Counter } from '../../lib/base/ports/metrics.js';
import type { StateReader } from '../../lib/base/state-machine.js';
import type { StateStore } from '../state-store/common/types.js';
import type {
  HistoryReader,
  Hold,
  OldestBatches,
  SealedSegment,
  StreamView,
  StreamsCommand,
  StreamsLimits,
  StreamsResult,
  StreamsStateMachine,
} from '../streams/index.js';
import type { Applied, ProposalOptions, ReadableSegments } from '../partition/common/types.js';

export interface RetentionOptions {
  readonly limits: Pick<StreamsLimits, 'producerIdleMs'>;
  /** The cluster's: what may be written to the log. */
  readonly featureLevel?: () => number;
  /** What consumer groups keep of a stream; undefined while that is not known. Asked only when something is due. */
  readonly holdsOf?: (stream: StreamView) => Promise<readonly Hold[] | undefined>;
  /** Until this wall time, the records that a restore has brought back are kept. */
  readonly restoredKeptUntilMs?: () => number;
  readonly restoredHoldBytes?: number;
  /** In physical deletion, after as much work as a whole step has. */
  readonly stepPauseMs?: number;
  /** Batches of one step. */
  readonly stepBatchesMax?: number;
}

/** Like every hold, that of restored records is bounded, or a busy stream would fill the disk. It ends after so many new bytes. */
export const restoredHoldBytes = 2 ** 30;
const stepPauseMsDefault = 20;
const stepBatchesMaxDefault = 1000;
/** A step costs as much as so many batches, however few it has. */
const stepBatchesMin = 20;
/** Streams looked at in one go: without a pause a round over thousands of them would hold up the event loop. */
export const streamsPerTurn = 200;
/** Producers are kept for days: looking for idle ones more often than this finds nothing. */
const producerCheckMsMax = 60 * 60 * 1000;
/** From one round to the next; a clock that is set right is off by less. */
const clockLeapMsMax = 60_000;
const clockDistrustMs = 60 * 60 * 1000;
/** A longer time since the last append before a start may be a clock that came up wrong. */
const startGapMsMax = 24 * 60 * 60 * 1000;
/** A time service sets the clock within minutes of a boot. */
const startDistrustMs = 10 * 60 * 1000;

/** What the task needs of a replica; `Replica` is one. */
export interface RetainedReplica {
  readonly partitionId: PartitionId;
  /** @throws LogboomError as `store` does */
  readonly machine: StreamsStateMachine;
  readonly isLeader: boolean;
  /** @throws LogboomError while it is being reopened, and when the partition has stopped */
  readonly store: StateReader & Pick<StateStore, 'persistedLsn' | 'deletePhysically'>;
  readonly segments: ReadableSegments;
  propose(command: Uint8Array, options?: ProposalOptions): Promise<Applied<StreamsResult>>;
  /** Ends the replica. */
  fail(error: Error): void;
}

export class RetentionTask {
  readonly #environment: Environment;
  readonly #replica: RetainedReplica;
  readonly #options: RetentionOptions;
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
  readonly #startedMs: number;
  #distrustedUntilMs = Number.NEGATIVE_INFINITY;
  #hasToldOfRestore = false;
  /** Of the round in progress. A repository that is away must not hold up the other streams, or physical deletion. */
  #gate: RemoteGate | undefined;
  #underWay: Promise<void> | undefined;

  constructor(environment: Environment, replica: RetainedReplica, options: RetentionOptions) {
    this.#environment = environment;
    this.#replica = replica;
    this.#options = options;
    this.#startedMs = environment.clock.monotonicMs();
    this.#producersCheckedMs = this.#startedMs;
    this.#clockOffsetMs = environment.clock.wallMs() - this.#startedMs;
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

  /** Begins a round unless one is in progress; answers how many streams it looks at in one go. */
  beginRound(): number {
    if (this.#underWay !== undefined || this.#isStopping) return 0;
    this.#underWay = this.#round().finally(() => (this.#underWay = undefined));
    return Math.min(streamsPerTurn, this.#streamCount());
  }

  /** Deletes all that the persisted state allows, without waiting for the next round. */
  async catchUp(): Promise<void> {
    await this.#underWay;
    this.beginRound();
    await this.#underWay;
  }

  /** For so much longer nothing is deleted by age, because the clock has leapt. */
  get pausedMs(): number {
    return Math.max(0, this.#distrustedUntilMs - this.#environment.clock.monotonicMs());
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#underWay;
  }

  /** One round; everything that is due now. What fails for one stream is told in the end, and keeps nothing else from being done. */
  async runOnce(): Promise<void> {
    this.#failure = undefined;
    this.#gate = waitsBriefly(this.#environment.clock);
    // Followers watch the clock as well: they may lead in the next round.
    const nowMs = this.#trustedTime();
    if (this.#replica.isLeader) {
      // At no time nothing is too old; what is too large goes all the same.
      await this.#moveFirstSeqs(nowMs ?? 0);
      if (nowMs !== undefined && this.#producersAreDue()) await this.#dropProducers(nowMs);
    }
    await this.#deletePhysically();
    if (this.#failure !== undefined) throw this.#failure as LogboomError;
  }

  /** Undefined when it failed. */
  async #attempt<Answer>(work: () => Promise<Answer>): Promise<{ readonly answer: Answer } | undefined> {
    try {
      return { answer: await work() };
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      this.#failure ??= error;
      return undefined;
    }
  }

  /**
   * The wall clock, undefined while it is not to be trusted: ages are told by it, and what is deleted by a wrong one is gone. So after a leap,
   * in whichever direction, it does not count for as long as it may take until somebody, or the time service, has noticed.
   */
  #trustedTime(): number | undefined {
    const { clock, logger } = this.#environment;
    const monotonicMs = clock.monotonicMs();
    const wallMs = clock.wallMs();
    const offsetMs = wallMs - monotonicMs;
    const leapMs = Math.round(offsetMs - this.#clockOffsetMs);
    this.#clockOffsetMs = offsetMs;
    if (Math.abs(leapMs) > clockLeapMsMax) {
      this.#distrustedUntilMs = monotonicMs + clockDistrustMs;
      const facts = { partition: this.#replica.partitionId, leapMs, forMs: clockDistrustMs };
      logger.warn('the clock jumped: retention by age is paused', facts);
    }
    const startEndsMs = this.#startedMs + startDistrustMs;
    if (monotonicMs < startEndsMs && this.#distrustedUntilMs < startEndsMs) {
      const gapMs = this.#replica.machine.longestGapMs(wallMs);
      if (gapMs > startGapMsMax) {
        this.#distrustedUntilMs = startEndsMs;
        const facts = { partition: this.#replica.partitionId, gapMs, forMs: Math.round(startEndsMs - monotonicMs) };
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
        return this.#replica.fail(error);
      }
      // What passes by itself (a full queue, a store that is reopened, leadership that moved) is tried again next time.
      if (!isLogboomError(error) || !error.retryable) {
        const { logger } = this.#environment;
        logger.warn('retention check failed', { partition: this.#replica.partitionId, error });
      }
    }
  }

  #streamCount(): number {
    try {
      return this.#replica.machine.streamCount;
    } catch (error) {
      // It has stopped, or its store is being reopened: the round ends at once.
      if (!isLogboomError(error)) throw error;
      return 0;
    }
  }

  get #history(): HistoryReader {
    const { machine, store: reader, segments } = this.#replica;
    return historyReader({ machine, reader, segments }, { gate: this.#gate });
  }

  get #isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  async #moveFirstSeqs(nowMs: number): Promise<void> {
    // Deleted streams are not forgotten one by one.
    if (this.#oldest.size > 2 * this.#streamCount()) this.#oldest.clear();
    for await (const streamId of this.#streamIds()) {
      await this.#attempt(async () => {
        // Anew for each: the stream may have changed, and the store may have been reopened, since the last one.
        const stream = this.#replica.machine.streamById(streamId);
        if (!stream) return;
        const command = await retentionCommand(this.#history, stream, nowMs, this.#oldest);
        if (!command || (await this.#keepsRestored(stream))) return;
        const firstSeq = Math.min(command.firstSeq, await this.#firstSeqHeld(stream));
        if (firstSeq <= stream.firstSeq) return;
        const held = await firstSeqCommand(this.#history, stream, firstSeq);
        // As far as is known by now, it may be kept for longer.
        if (this.#replica.machine.streamById(streamId)?.config !== stream.config) return;
        const result = await this.#propose(held);
        if (result.type === 'first-seq-set') this.#trimmedRecords.add(Math.max(0, result.firstSeq - stream.firstSeq));
      });
    }
  }

  /** A hold or a longer retention may have been lost with the old cluster, and the operator needs time to set it again. */
  async #keepsRestored(stream: StreamView): Promise<boolean> {
    const { clock, logger } = this.#environment;
    const forkSeq = stream.forks.at(-1)?.seq ?? 0;
    const untilUnixMs = this.#options.restoredKeptUntilMs?.() ?? 0;
    if (stream.firstSeq >= forkSeq || clock.wallMs() >= untilUnixMs) return false;
    const restored = await batchHolding(this.#history, stream, forkSeq - 1);
    const newBytes = stream.bytesThrough - (restored?.bytesThrough ?? 0);
    if (newBytes >= (this.#options.restoredHoldBytes ?? restoredHoldBytes)) return false;
    if (!this.#hasToldOfRestore) {
      const facts = { partition: this.#replica.partitionId, untilUnixMs };
      logger.info('retention keeps restored records for now (retention.afterRestoreMs)', facts);
    }
    this.#hasToldOfRestore = true;
    return true;
  }

  async #firstSeqHeld(stream: StreamView): Promise<number> {
    const { holdsOf } = this.#options;
    const holds = holdsOf === undefined ? [] : await holdsOf(stream);
    if (holds === undefined) return stream.firstSeq;
    return holds.length === 0 ? stream.nextSeq : firstSeqHeld(this.#history, stream, holds);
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
      const stream = this.#replica.machine.streamById(streamId);
      if (!stream || stream.producerCount === 0 || this.#isStopping) return;
      const { store } = this.#replica;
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
      const { store, machine } = this.#replica;
      const hasFile = (segment: SealedSegment): boolean => this.#replica.segments.files.has(segment);
      const budget = { persistedLsn: store.persistedLsn, batchesMax, hasFile };
      const found = await this.#attempt(() => nextPhysicalDeletion(machine, store, budget));
      // It goes on with the other streams.
      if (found === undefined) continue;
      const step = found.answer;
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
    const ids = Array.from(this.#replica.machine.streams(), (stream) => stream.id);
    for (const [index, id] of ids.entries()) {
      if (index % streamsPerTurn === streamsPerTurn - 1) await sleep(this.#environment.clock, 1, this.#stopping.signal);
      if (this.#isStopping || !this.#replica.isLeader) return;
      yield id;
    }
  }

  async #propose(command: StreamsCommand): Promise<StreamsResult> {
    // A log with segments has that level, also if this node has not heard of it yet.
    const isSealed = command.type === 'set-first-seq' && command.bytesBefore !== undefined;
    const level = this.#options.featureLevel?.();
    const stamp = {
      timeMs: Math.floor(this.#environment.clock.wallMs()),
      featureLevel: isSealed ? Math.max(level ?? 0, thirdFeatureLevel) : level,
    };
    return (await this.#replica.propose(encodeCommand(command, stamp), { freesSpace: true })).result;
  }
}
