import { assert, InvariantViolation } from '../../../lib/base/assert.js';
import { backoffMs } from '../../../lib/async/backoff.js';
import { messageOf } from '../../../lib/base/errors.js';
import type { Timer } from '../../../lib/base/ports/clock.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import type { ClientClock } from '../../../client/common/ports.js';
import { Problem } from '../../../lib/base/problem.js';
import type { SourceCheckpoint, AgentSource, SourceHandle, SliceOutcome } from '../common/source.js';
import { isMarkedOnRecord, withLosses, type CountedLoss, type Ledger, type LossTotals } from '../ledger/ledger.js';
import type { TopicLane } from './topic-lane.js';
import { defaultLimits, recordLimitsOf } from './limits.js';
import { noCheckpoint, type Positions, type SourcePosition } from './positions.js';
import type { BufferPool } from '../../sending/buffer-pool.js';
import type { Scheduler, Schedulable } from './scheduler.js';
import { StoredCount, type DeliveredSourceStatus } from './status.js';
import { SliceOutput } from './slice-output.js';

export interface FeedParts {
  readonly scheduler: Scheduler;
  readonly positions: Positions;
  readonly ledger: Ledger;
  readonly pool: BufferPool;
  readonly clock: ClientClock;
  readonly logger: Logger;
  /**
   * Returns the position from which the source resumes. Returns undefined while that is uncertain, and wakes the feed
   * later.
   */
  readonly claim: (feed: Feed) => SourcePosition | undefined;
  /** Runs at the first acknowledgement after a claim. */
  readonly onArrived: (feed: Feed) => void;
  /** Runs when the source's final slice is stored. */
  readonly onEnded: (id: string) => void;
  /** Runs when the feed will commit nothing more. */
  readonly onDone: (feed: Feed) => void;
  /** Runs when an invariant is broken. */
  readonly onFatal: (error: Error) => void;
}

/**
 * If the server's checkpoint takes longer than this, the source gets the local copy so that it can follow its files
 * meanwhile.
 */
const localCopyAfterMs = 500;
/** How long a removal waits for the source's current call, and for its `close`. */
const removalMsMax = 2000;
const hangingMs = 10_000;
const retryLimits = { minMs: 200, maxMs: 10_000 };

/** Drives one source: restores it, reads it in time slices, and hands them to its lane. */
export class Feed implements SourceHandle, Schedulable {
  readonly source: AgentSource;
  readonly lane: TopicLane;
  /** An `ended` source stays open until its final slice is acknowledged, because that slice may have to be reread. */
  state: 'running' | 'ended' | 'removed' | 'done' = 'running';
  /** The source's checkpoint is deleted when this feed is done. */
  isForgotten = false;
  readonly #parts: FeedParts;
  /** This is created lazily, because most sources never fail. */
  #problem: Problem | undefined;
  readonly #stored = new StoredCount();
  #localCopyTimer: Timer | undefined;
  #losses: LossTotals = {};
  /** The session and position of the last restore. The source may be read only while that is the lane's current session. */
  #restored: { readonly session: object; readonly position: SourcePosition } | undefined;
  /** The last checkpoint passed to the source's `restore` or `stored`. */
  #given: SourceCheckpoint | undefined;
  #hasArrived = false;
  #isAwake = false;
  #slice: Promise<number> | undefined;
  #sliceBeganMs = 0;
  #output: SliceOutput | undefined;
  #failures = 0;
  #retryTimer: Timer | undefined;
  #removal: Promise<void> | undefined;
  #closing: Promise<void> | undefined;

  constructor(source: AgentSource, lane: TopicLane, parts: FeedParts) {
    this.source = source;
    this.lane = lane;
    this.#parts = parts;
    this.#localCopyTimer = parts.clock.setTimer(localCopyAfterMs, () => parts.scheduler.request(this, undefined));
  }

  readonly wake = (): void => {
    this.#isAwake = true;
    if (this.state === 'running' && this.#slice === undefined && this.#retryTimer === undefined)
      this.#parts.scheduler.request(this, this.lane);
  };

  readonly remove = (): Promise<void> => (this.state === 'ended' ? Promise.resolve() : this.close());

  /** Works like `remove`, but also closes a source that has ended. */
  close(): Promise<void> {
    return (this.#removal ??= new Promise((resolve) => {
      const timer = this.#parts.clock.setAwaitedTimer(removalMsMax, () => {
        if (this.state === 'removed') void this.#finish();
        resolve();
      });
      if (this.state !== 'done') this.state = 'removed';
      // A slice that is in progress is committed first.
      void Promise.resolve(this.#slice)
        .then(() => (this.state === 'removed' ? this.#finish() : this.#closing))
        .then(() => resolve(timer.cancel()));
    }));
  }

  /** Restarts the source after the lane has begun a new session and dropped its unacknowledged slices. */
  reopened(): void {
    // A missing position means that the server has stored the final slice.
    if (this.state === 'ended' && this.#parts.positions.get(this.source.id) === undefined)
      return this.#finalSliceStored();
    if (this.state === 'ended') this.state = 'running';
    this.wake();
  }

  runSlice(quotaBytes: number): Promise<number> | undefined {
    if (this.state !== 'running' || this.#slice !== undefined || this.#retryTimer !== undefined) return undefined;
    this.#sliceBeganMs = this.#parts.clock.monotonicMs();
    // The read is deferred, because the source may call `wake` or `remove` before its first await.
    this.#slice = Promise.resolve(quotaBytes)
      .then((bytes) => this.#restoreAndRead(bytes))
      .catch((error: unknown) => this.#failed(error))
      .finally(() => {
        // These losses belong to a dropped slice. Its records are reread, but a source reports a gap only once.
        void this.#record(this.#output?.losses.filter(({ cause }) => !isMarkedOnRecord(cause)) ?? []);
        this.#slice = undefined;
        this.#output = undefined;
        if (this.#isAwake) this.wake();
      });
    return this.#slice;
  }

  cutShort(): void {
    this.#output?.cutShort();
  }

  status(): DeliveredSourceStatus {
    const { id } = this.source;
    const { pipeline, labels, unreadBytes, problem } = this.source.status();
    const sliceMs = this.#slice === undefined ? 0 : this.#parts.clock.monotonicMs() - this.#sliceBeganMs;
    const hanging = sliceMs < hangingMs ? undefined : `a read has not returned for ${Math.round(sliceMs / 1000)} s`;
    return {
      id,
      pipeline,
      topic: this.lane.topic,
      labels,
      lagBytes: unreadBytes + this.lane.pendingBytesOf(id),
      problem: this.#problem?.text ?? hanging ?? problem,
      losses: this.#losses,
      ...this.#stored.status(),
    };
  }

  async #restoreAndRead(quotaBytes: number): Promise<number> {
    const { scheduler, pool } = this.#parts;
    if (!this.#mayRead()) await this.#restore();
    if (this.state !== 'running' || !this.#mayRead() || !scheduler.hasCapacity(this.lane)) return 0;
    this.#isAwake = false;
    const output = new SliceOutput(pool, this.lane.limits ?? defaultLimits, quotaBytes);
    output.topicTime = this.lane.topicTime;
    output.isTopicMasked = this.lane.isTopicMasked;
    this.#output = output;
    const outcome = await this.source.read(output);
    return this.#mayRead() ? this.#commit(output, outcome) : 0;
  }

  #mayRead(): boolean {
    return this.#restored !== undefined && this.#restored.session === this.lane.session;
  }

  async #restore(): Promise<void> {
    const { positions, claim, scheduler } = this.#parts;
    if (this.state !== 'running') return;
    const { session } = this.lane;
    const position = claim(this);
    this.#isAwake = position !== undefined;
    if (position === undefined && this.#given !== undefined) return;
    this.#localCopyTimer?.cancel();
    this.#localCopyTimer = undefined;
    scheduler.withdraw(this, undefined);
    const saved = (position ?? positions.get(this.source.id))?.acknowledged ?? noCheckpoint;
    await this.source.restore(saved, recordLimitsOf(this.lane.limits ?? defaultLimits));
    this.#given = saved;
    if (session !== undefined && position !== undefined && this.#closing === undefined)
      this.#restored = { session, position };
  }

  #commit({ records, valueBytes, losses }: SliceOutput, outcome: SliceOutcome): number {
    const { source, lane } = this;
    const { ledger, positions } = this.#parts;
    assert(this.#restored !== undefined, () => `${source.id} commits a turn before it is restored`);
    const hasEnded = outcome === 'ended';
    const checkpoint = hasEnded ? noCheckpoint : new Map(source.checkpoint());
    const { position } = this.#restored;
    // A kill before the final slice is stored makes the next run report that the source vanished, perhaps unread.
    const isUrgent = hasEnded || source.isUrgent || (records !== undefined && source.stored !== undefined);
    const bytes = lane.commit({
      id: source.id,
      records,
      valueBytes,
      position: { generation: position.generation, hasEnded, checkpoint },
      // An urgent checkpoint would overtake a loss that was reported outside of a slice, and a kill would then hide it.
      after: this.#record(losses.splice(0)) ?? (source.isUrgent ? ledger.lastAdded : undefined),
      batching: isUrgent && source !== ledger ? 'urgent' : 'batched',
      onStored: (recordCount) => {
        positions.acknowledge(position, checkpoint);
        this.#acknowledged(recordCount, valueBytes, hasEnded ? undefined : checkpoint);
      },
    });
    this.#failures = 0;
    this.#problem?.clear();
    if (outcome === 'more') this.#isAwake = true;
    if (hasEnded) {
      this.state = 'ended';
      this.#removal = undefined;
    }
    return bytes;
  }

  #record(losses: readonly CountedLoss[]): Promise<void> | undefined {
    const { ledger } = this.#parts;
    // Recording the ledger's own losses would recurse forever.
    if (losses.length === 0 || this.source === ledger) return undefined;
    this.#losses = withLosses(this.#losses, losses);
    return ledger.add(losses, this.source.id, this.lane.topic);
  }

  /** @param checkpoint undefined for the final slice */
  #acknowledged(recordCount: number, valueBytes: number, checkpoint: SourceCheckpoint | undefined): void {
    this.#stored.add(recordCount, valueBytes, this.#parts.clock.wallMs());
    if (!this.#hasArrived) this.#parts.onArrived(this);
    this.#hasArrived = true;
    if (checkpoint === undefined) this.#parts.onEnded(this.source.id);
    if (this.state === 'done') return;
    if (checkpoint === undefined) return this.#finalSliceStored();
    this.#given = checkpoint;
    this.source.stored?.(checkpoint);
  }

  #finalSliceStored(): void {
    this.source.stored?.(this.source.checkpoint());
    void this.#finish();
  }

  /** Drops the output of the failed slice, and rewinds the source to its checkpoint. */
  #failed(error: unknown): number {
    this.#restored = undefined;
    if (error instanceof InvariantViolation) {
      this.#parts.onFatal(error);
      return 0;
    }
    if (this.state !== 'running') return 0;
    const messages = { begins: 'source failed; retrying', ends: 'source recovered' };
    this.#problem ??= new Problem(this.#parts.logger, messages, { source: this.source.id });
    this.#problem.set(messageOf(error));
    this.#failures += 1;
    this.#retryTimer = this.#parts.clock.setTimer(backoffMs(retryLimits, this.#failures), () => {
      this.#retryTimer = undefined;
      this.wake();
    });
    return 0;
  }

  #finish(): Promise<void> {
    assert(this.state !== 'done', () => `${this.source.id} is closed twice`);
    const { scheduler, positions, logger, onDone } = this.#parts;
    const acknowledged = positions.get(this.source.id)?.acknowledged;
    this.state = 'done';
    this.#restored = undefined;
    this.#localCopyTimer?.cancel();
    this.#retryTimer?.cancel();
    scheduler.withdraw(this, this.lane);
    this.#closing = Promise.resolve(this.#slice)
      .then(() => this.#closeSource(acknowledged))
      .catch((error: unknown) => {
        if (error instanceof InvariantViolation) this.#parts.onFatal(error);
        else logger.warn('a source could not be closed', { source: this.source.id, error });
      });
    onDone(this);
    return this.#closing;
  }

  /** A closing source reports the data that it holds beyond its checkpoint as lost, so its checkpoint must be current. */
  async #closeSource(acknowledged: SourceCheckpoint | undefined): Promise<void> {
    try {
      if (acknowledged !== undefined && acknowledged !== this.#given)
        await this.source.restore(acknowledged, recordLimitsOf(this.lane.limits ?? defaultLimits));
    } finally {
      await this.source.close();
    }
  }
}
