import { assert, InvariantViolation } from '../../../lib/base/assert.js';
import { backoffMs, withJitter } from '../../../lib/async/backoff.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Timer } from '../../../lib/base/ports/clock.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import type { RecordSetWriter } from '../../../lib/records/writer.js';
import type { ClientClock } from '../../../client/common/ports.js';
import { Problem } from '../../../lib/base/problem.js';
import type { SourceCheckpoint } from '../common/source.js';
import { adviceOn } from './advice.js';
import { Batcher } from '../../sending/batcher.js';
import { bytesOfEdits, decodeEntries, SourceEntries } from '../../sending/checkpoint-entries.js';
import type { ServerLimits } from './limits.js';
import type { Position, Positions } from './positions.js';
import type { BufferPool } from '../../sending/buffer-pool.js';
import { RivalError } from './server.js';
import type { Server, Writer } from './server.js';
import { StoredCount } from './status.js';
import type { LaneStatus } from './status.js';

export interface LaneParts {
  readonly server: Server;
  readonly identity: string;
  readonly positions: Positions;
  readonly pool: BufferPool;
  readonly clock: ClientClock;
  readonly random: () => number;
  readonly logger: Logger;
  /** It has a new session, and its sources must be restored. */
  readonly onOpened: (lane: Lane) => void;
  /** It has opened or failed, or a batch was stored. */
  readonly onChange: () => void;
  /** Another agent has taken over, or an invariant is broken. */
  readonly onFatal: (error: Error) => void;
}

/** One turn of a source, when it is over. */
export interface Turn {
  readonly id: string;
  readonly position: Position;
  readonly records: RecordSetWriter | undefined;
  readonly valueBytes: number;
  readonly checkpoint: SourceCheckpoint;
  readonly hasEnded: boolean;
  /** Resolves when the ledger has its losses. */
  readonly recorded: Promise<void> | undefined;
  readonly isUrgent: boolean;
  readonly onStored: (recordCount: number) => void;
}

/** From a fence to the next failure. All that is not acknowledged belongs to it, and is dropped with it. */
interface Session {
  readonly writer: Writer;
  readonly batcher: Batcher;
  /** By id. */
  readonly entries: Map<string, SourceEntries>;
  /** By id, of the sources that have turns in progress. */
  readonly pending: Map<string, { turns: number; valueBytes: number }>;
}

const retryLimits = { minMs: 100, maxMs: 5000 };
/** An idle lane asks so often whether its producer is as it was left: a restore of the cluster must not wait for the next line. */
const checkEveryMs = 10_000;
/** The server forgets a producer that is idle for long. */
const idleChecksMax = (60 * 60_000) / checkEveryMs;

/**
 * One producer on one shard of a topic, for all sources that go there. There is one way to start and to recover, whatever has
 * happened: fence, read the checkpoint, restore the sources.
 */
export class Lane {
  readonly topic: string;
  /** Sources and callers that need the topic. Without any it is not created, and a refusal is final. */
  users = 0;
  /** The topic is gone, or closed to this agent: what it has stored cannot be learned by waiting. */
  isRefused = false;
  readonly #parts: LaneParts;
  readonly #problem: Problem;
  readonly #stored = new StoredCount();
  readonly #closing = new AbortController();
  #session: Session | undefined;
  #stream: string | undefined;
  #isOpening = false;
  #failures = 0;
  #retryTimer: Timer | undefined;
  #checkTimer: Timer | undefined;
  #idleChecks = 0;

  constructor(topic: string, parts: LaneParts) {
    this.topic = topic;
    this.#parts = parts;
    const messages = { begins: 'records cannot be stored for now', ends: 'records are stored again' };
    this.#problem = new Problem(parts.logger, messages, { topic });
  }

  /** Undefined while it is not open. Another object after each recovery. */
  get session(): object | undefined {
    return this.#session;
  }

  get topicTime(): Writer['topicTime'] {
    return this.#session?.writer.topicTime;
  }

  get limits(): ServerLimits | undefined {
    return this.#session?.writer.limits;
  }

  get pendingBytes(): number {
    return this.#session?.batcher.pendingBytes ?? 0;
  }

  get problem(): string | undefined {
    return this.#problem.text;
  }

  pendingBytesOf(id: string): number {
    return this.#session?.pending.get(id)?.valueBytes ?? 0;
  }

  open(): void {
    if (this.#session || this.#isOpening || this.#retryTimer || this.#closing.signal.aborted) return;
    void this.#open();
  }

  /** Whether the acknowledged checkpoint of the source is all that the topic will ever have. If not, the lane works towards it. */
  settle(id: string): boolean {
    this.open();
    if (this.#session?.pending.has(id) === false) return true;
    this.hurry();
    return false;
  }

  hurry(): void {
    this.#session?.batcher.hurry();
  }

  /**
   * Only while it is open.
   *
   * @returns the bytes to send
   * @throws when the turn is too large; nothing has changed then
   */
  commit(turn: Turn): number {
    assert(this.#session !== undefined, () => `${turn.id} commits to ${this.topic}, which is not open`);
    const { batcher, entries, pending } = this.#session;
    const { positions, clock } = this.#parts;
    const { id, position, records, valueBytes, checkpoint, hasEnded, recorded, isUrgent } = turn;
    const held = entries.get(id) ?? new SourceEntries(id);
    const { edits, apply } = held.change({ generation: position.generation, hasEnded, checkpoint });
    if (records === undefined && edits.size === 0) return 0;
    const recordCount = records?.recordCount ?? 0;
    const bytes = (records?.payloadBytes ?? 0) + bytesOfEdits(edits);
    const underWay = pending.get(id) ?? { turns: 0, valueBytes: 0 };
    const onStored = (): void => {
      assert(pending.get(id) === underWay, () => `${id} is acknowledged with no turn pending`);
      underWay.turns -= 1;
      underWay.valueBytes -= valueBytes;
      if (underWay.turns === 0) pending.delete(id);
      positions.acknowledge(position, checkpoint);
      this.#stored.add(recordCount, valueBytes, clock.wallMs());
      turn.onStored(recordCount);
    };
    batcher.add({ records, edits, after: recorded, isUrgent, onStored });
    apply();
    entries.set(id, held);
    underWay.turns += 1;
    underWay.valueBytes += valueBytes;
    pending.set(id, underWay);
    return bytes;
  }

  /** Removes what the topic has of a source, unless it is the source's topic. A lane that is not open does so when it opens. */
  dropObsolete(id: string): void {
    const { positions } = this.#parts;
    const held = this.#session?.entries.get(id);
    if (held === undefined || positions.get(id)?.topic === this.topic) return;
    this.#session?.entries.delete(id);
    this.#session?.batcher.add({ edits: held.change(undefined).edits });
  }

  status(): LaneStatus {
    const { topic, pendingBytes, problem } = this;
    return { topic, stream: this.#stream, pendingBytes, problem, ...this.#stored.status() };
  }

  close(): void {
    this.#endSession();
    this.#retryTimer?.cancel();
    this.#closing.abort();
  }

  async #open(): Promise<void> {
    const { server, identity, onOpened, onChange } = this.#parts;
    const { signal } = this.#closing;
    const onInterruption = (error: Error): void => this.#tell(error);
    this.#isOpening = true;
    try {
      const writer = await server.open(this.topic, identity, { mayCreate: this.users > 0, signal, onInterruption });
      if (signal.aborted) return writer.close();
      this.#beginSession(writer);
    } catch (error) {
      return this.#fail(error);
    } finally {
      this.#isOpening = false;
    }
    onOpened(this);
    onChange();
  }

  #beginSession(writer: Writer): void {
    assert(this.#session === undefined, () => `${this.topic} would have two writers`);
    const { positions, pool, clock } = this.#parts;
    const sources = writer.saved && decodeEntries(writer.saved);
    positions.reconcile(this.topic, writer.life, sources);
    const batcher = new Batcher({
      writer,
      pool,
      clock,
      prepare: () => positions.durable(),
      onStored: () => this.#batchStored(),
      onFailure: (error) => this.#fail(error),
    });
    const entries = new Map(Array.from(sources ?? [], ([id, source]) => [id, source.entries]));
    this.#session = { writer, batcher, entries, pending: new Map() };
    this.#stream = writer.stream;
    this.isRefused = false;
    for (const id of entries.keys()) this.dropObsolete(id);
    // A problem is over only when something is stored: a topic may let a lane open and refuse its batches.
    if (this.problem !== undefined) batcher.add({ edits: new Map(), isUrgent: true });
    this.#checkLater(this.#session);
  }

  #batchStored(): void {
    this.#failures = 0;
    this.#idleChecks = 0;
    this.#problem.clear();
    this.#parts.onChange();
  }

  #checkLater(session: Session): void {
    this.#checkTimer = this.#parts.clock.setTimer(checkEveryMs, () => void this.#check(session));
  }

  async #check(session: Session): Promise<void> {
    const { writer, batcher } = session;
    this.#idleChecks += 1;
    if (this.users > 0) writer.refreshTopicTime?.();
    if (this.users > 0 && batcher.pendingBytes === 0 && this.#idleChecks > 1) {
      const answer = await writer.isCurrent().catch((error: Error) => error);
      if (this.#session !== session) return;
      if (answer === false) return this.#fail(new Error('the topic or the producer has changed on the server'));
      if (answer !== true) this.#tell(answer);
      else if (this.problem !== undefined || this.#idleChecks > idleChecksMax) batcher.add({ edits: new Map() });
    }
    this.#checkLater(session);
  }

  #endSession(): void {
    this.#session?.batcher.close();
    this.#session = undefined;
    this.#checkTimer?.cancel();
  }

  #fail(error: unknown): void {
    const { clock, random, onChange, onFatal } = this.#parts;
    if (this.#closing.signal.aborted) return;
    const wasOpen = this.#session !== undefined;
    this.#endSession();
    if (error instanceof RivalError || error instanceof InvariantViolation) {
      this.#problem.text = error.message;
      return onFatal(error);
    }
    // Only of an attempt to open: after a batch has failed, the checkpoint may still be readable.
    this.isRefused =
      !wasOpen && (isLogboomError(error, 'STREAM_NOT_FOUND') || isLogboomError(error, 'PERMISSION_DENIED'));
    if (this.users > 0 || !isLogboomError(error, 'STREAM_NOT_FOUND')) this.#tell(error);
    this.#failures += 1;
    this.#retryTimer = clock.setAwaitedTimer(withJitter(backoffMs(retryLimits, this.#failures), random()), () => {
      this.#retryTimer = undefined;
      if (this.users > 0 || !this.isRefused) this.open();
    });
    onChange();
  }

  #tell(error: unknown): void {
    const { text, kind } = adviceOn(error);
    this.#problem.set(text, kind);
  }
}
