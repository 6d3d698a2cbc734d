import { isTransient } from '../../../client/common/errors.js';
import { InvariantViolation } from '../../../lib/base/assert.js';
import { backoffMs, withJitter } from '../../../lib/async/backoff.js';
import { GrpcStatus, isLogboomError, messageOf, type Reason } from '../../../lib/base/errors.js';
import type { Timer } from '../../../lib/base/ports/clock.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import type { ClientClock } from '../../../client/common/ports.js';
import { Problem } from '../../../lib/base/problem.js';
import type { StoredSource } from '../../sending/checkpoint-entries.js';
import { ProducerLane, type SourceSlice } from '../../sending/lane.js';
import type { ServerLimits } from './limits.js';
import type { Positions } from './positions.js';
import type { BufferPool } from '../../sending/buffer-pool.js';
import { ProducerTakenError, type Server, type ShardWriter } from './server.js';
import { StoredCount, type LaneStatus } from './status.js';

export interface LaneParts {
  readonly server: Server;
  readonly identity: string;
  readonly positions: Positions;
  readonly pool: BufferPool;
  readonly clock: ClientClock;
  readonly random: () => number;
  readonly logger: Logger;
  /** Runs when the lane has a new session, so that its sources must be restored. */
  readonly onOpened: (lane: TopicLane) => void;
  /** Runs when the lane opens, fails or stores a batch. */
  readonly onChange: () => void;
  /** Another agent has taken over, or an invariant is broken. */
  readonly onFatal: (error: Error) => void;
}

const restoreWarning =
  'the topic was restored; lost lines are sent again only if their source still has them and still goes to this topic, ' +
  'and lines may be repeated if the topic has grown';

const retryLimits = { minMs: 100, maxMs: 5000 };
/**
 * An idle lane checks its producer at this interval, so that it notices a cluster restore without waiting for the next
 * line.
 */
const checkEveryMs = 10_000;
/** A shard may answer and still refuse the agent, and each attempt to move there interrupts the lane. */
const moveLimits = { minMs: checkEveryMs, maxMs: 10 * 60_000 };
/** The server forgets a producer that is idle for long. */
const idleChecksMax = (60 * 60_000) / checkEveryMs;

/**
 * The agent's lane to one shard of a topic. The lane keeps the local positions in sync, retries forever, and reports
 * its problem.
 */
export class TopicLane {
  readonly topic: string;
  /** The number of sources and callers that need the topic. At 0, the topic is not created and a refusal is final. */
  users = 0;
  /** The topic is gone or denies this agent access, so waiting will not reveal its checkpoints. */
  isRefused = false;
  readonly #parts: LaneParts;
  readonly #problem: Problem;
  readonly #stored = new StoredCount();
  readonly #lane: ProducerLane<ShardWriter>;
  #stream: string | undefined;
  #failures = 0;
  #retryTimer: Timer | undefined;
  #checkTimer: Timer | undefined;
  #idleChecks = 0;
  #moveAttempts = 0;
  #nextMoveMs = -Infinity;

  constructor(topic: string, parts: LaneParts) {
    this.topic = topic;
    this.#parts = parts;
    const messages = { begins: 'records cannot be stored for now', ends: 'records are stored again' };
    this.#problem = new Problem(parts.logger, messages, { topic });
    const { server, identity, positions, pool, clock } = parts;
    const onInterruption = (error: Error): void => this.#report(error);
    const onMove = (stream: string, error?: unknown): void =>
      error === undefined
        ? parts.logger.info('the agent has moved to another shard of its topic', { topic, stream })
        : parts.logger.warn('the agent cannot move to another shard now, and stays', { topic, stream, error });
    this.#lane = new ProducerLane({
      pool,
      clock,
      openWriter: (signal) =>
        server.open(topic, identity, { mayCreate: this.users > 0, signal, onInterruption, onMove }),
      onOpened: (writer, stored) => this.#opened(writer, stored),
      prepare: () => positions.durable(),
      onStored: () => this.#batchStored(),
      onFailure: (error, wasOpen) => this.#failed(error, wasOpen),
    });
  }

  /** A token that changes with each recovery, or undefined while the lane is not open. */
  get session(): object | undefined {
    return this.#lane.writer;
  }

  get topicTime(): ShardWriter['topicTime'] {
    return this.#lane.writer?.topicTime;
  }

  get isTopicMasked(): boolean | undefined {
    return this.#lane.writer?.isTopicMasked;
  }

  get limits(): ServerLimits | undefined {
    return this.#lane.writer?.limits;
  }

  get pendingBytes(): number {
    return this.#lane.pendingBytes;
  }

  get problem(): string | undefined {
    return this.#problem.text;
  }

  pendingBytesOf(id: string): number {
    return this.#lane.pendingBytesOf(id) ?? 0;
  }

  open(): void {
    if (!this.#retryTimer) this.#lane.open();
  }

  /** Returns whether the source's acknowledged checkpoint is final in this topic. If not, opens and flushes the lane. */
  settle(id: string): boolean {
    this.open();
    if (this.session !== undefined && this.#lane.pendingBytesOf(id) === undefined) return true;
    this.hurry();
    return false;
  }

  hurry(): void {
    this.#lane.hurry();
  }

  /** See `ProducerLane.commit`. */
  commit(slice: SourceSlice): number {
    const { valueBytes, onStored } = slice;
    const count = (recordCount: number): void => {
      this.#stored.add(recordCount, valueBytes, this.#parts.clock.wallMs());
      onStored(recordCount);
    };
    return this.#lane.commit({ ...slice, onStored: count }) ?? 0;
  }

  /**
   * Removes a source's checkpoint from this topic, unless the source is assigned to it. A lane that is not open does so
   * on opening.
   */
  dropObsolete(id: string): void {
    if (this.#parts.positions.get(id)?.topic !== this.topic) this.#lane.drop(id);
  }

  status(): LaneStatus {
    const { topic, pendingBytes, problem } = this;
    return { topic, stream: this.#stream, pendingBytes, problem, ...this.#stored.status() };
  }

  close(): void {
    this.#lane.close();
    this.#checkTimer?.cancel();
    this.#retryTimer?.cancel();
  }

  #opened(writer: ShardWriter, stored: ReadonlyMap<string, StoredSource> | undefined): void {
    const { positions, logger, onOpened, onChange } = this.#parts;
    if (positions.reconcile(this.topic, writer.life, stored)) logger.warn(restoreWarning, { topic: this.topic });
    if (writer.stream !== this.#stream) this.#moveAttempts = 0;
    this.#stream = writer.stream;
    this.isRefused = false;
    for (const id of stored?.keys() ?? []) this.dropObsolete(id);
    // A problem is over only when something is stored: a topic may let a lane open and refuse its batches.
    if (this.problem !== undefined) this.#lane.probe(true);
    this.#checkLater(writer);
    onOpened(this);
    onChange();
  }

  #batchStored(): void {
    this.#failures = 0;
    this.#idleChecks = 0;
    this.#problem.clear();
    this.#parts.onChange();
  }

  #checkLater(writer: ShardWriter): void {
    this.#checkTimer = this.#parts.clock.setTimer(checkEveryMs, () => void this.#check(writer));
  }

  async #check(writer: ShardWriter): Promise<void> {
    const lane = this.#lane;
    this.#idleChecks += 1;
    if (this.users > 0) writer.refreshTopic?.();
    if (this.users > 0) void this.#moveIfDue(writer);
    if (this.users > 0 && lane.pendingBytes === 0 && this.#idleChecks > 1) {
      const result = await writer.isCurrent().catch((error: Error) => error);
      if (lane.writer !== writer) return;
      if (result === false) return lane.fail(new Error('the topic or the producer has changed on the server'));
      if (result !== true) this.#report(result);
      else if (this.problem !== undefined || this.#idleChecks > idleChecksMax) lane.probe(false);
    }
    this.#checkLater(writer);
  }

  /** Opening the lane moves the agent. */
  async #moveIfDue(writer: ShardWriter): Promise<void> {
    const { clock } = this.#parts;
    if (clock.monotonicMs() < this.#nextMoveMs) return;
    if ((await writer.shouldMove?.()) !== true || this.#lane.writer !== writer) return;
    this.#moveAttempts += 1;
    this.#nextMoveMs = clock.monotonicMs() + backoffMs(moveLimits, this.#moveAttempts);
    this.#checkTimer?.cancel();
    this.#lane.reopen();
  }

  #failed(error: unknown, wasOpen: boolean): void {
    const { clock, random, onChange, onFatal } = this.#parts;
    this.#checkTimer?.cancel();
    if (error instanceof ProducerTakenError || error instanceof InvariantViolation) {
      this.#problem.text = error.message;
      return onFatal(error);
    }
    // Only a failure to open counts. After a failed batch, the checkpoint may still be readable.
    this.isRefused =
      !wasOpen && (isLogboomError(error, 'STREAM_NOT_FOUND') || isLogboomError(error, 'PERMISSION_DENIED'));
    if (this.users > 0 || !isLogboomError(error, 'STREAM_NOT_FOUND')) this.#report(error);
    this.#failures += 1;
    this.#retryTimer = clock.setAwaitedTimer(withJitter(backoffMs(retryLimits, this.#failures), random()), () => {
      this.#retryTimer = undefined;
      if (this.users > 0 || !this.isRefused) this.open();
    });
    onChange();
  }

  #report(error: unknown): void {
    const { text, kind } = adviceOn(error);
    this.#problem.set(text, kind);
  }
}

const rereads = 'The agent reads its checkpoint again, and resumes from there';

const adviceByReason: Partial<Record<Reason, string>> = {
  PERMISSION_DENIED: "Give the agent's token the append permission on this topic",
  STREAM_NOT_FOUND: 'The agent creates the topic if it may, and tries again',
  FEATURE_LEVEL_UNSUPPORTED: 'The agent needs feature level 2, and starts to send when the cluster has it',
  UNIMPLEMENTED: 'The agent needs feature level 2, and starts to send when the cluster has it',
  FENCING_TOKEN_MISMATCH:
    'The agent cannot write to a stream with a fencing token: remove that, or choose another topic',
  STREAM_EPOCH_MISMATCH: rereads,
  PRODUCER_GAP: rereads,
  PRODUCER_FENCED: rereads,
  CHECKPOINT_MISMATCH: rereads,
};

/**
 * Advises the operator when a lane cannot store records.
 * @returns the advice, and a `kind` that is the same for all errors of an unavailable server
 */
function adviceOn(error: unknown): { readonly kind: string; readonly text: string } {
  const cause = messageOf(error).replace(/\.$/, '');
  if (isTransient(error))
    return {
      kind: 'away',
      text: `${cause}. Lines wait in their files: check the server, and that the address is of its gRPC port`,
    };
  if (isLogboomError(error) && error.status === GrpcStatus.unauthenticated)
    return { kind: 'token', text: `${cause}. Give the agent a valid token, with --token-file or LOGBOOM_TOKEN` };
  const advice = isLogboomError(error) ? adviceByReason[error.reason] : undefined;
  const kind = isLogboomError(error) ? error.reason : 'other';
  return { kind, text: `${cause}. ${advice ?? 'Lines wait in their files, and the agent tries again'}` };
}
