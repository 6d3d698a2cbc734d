import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import type { Groups } from '../admin/groups.js';
import type { Streams } from '../admin/streams.js';
import type { Topics } from '../admin/topics.js';
import type { ClientPorts } from '../common/ports.js';
import { abortError, expectListeners } from '../common/retry.js';
import type { ReaderSetup } from '../read/reader.js';
import type { LogRecord } from '../wire/records.js';
import { fencedError } from './committer.js';
import { Lease } from './lease.js';
import { GroupMembership } from './membership.js';
import type { ConsumedPage, ConsumerSettings, OwnedShard, RecordLoss } from './options.js';
import { ShardReader } from './shard-reader.js';
import { TopicEnds } from './topic-ends.js';
import { Wakeup } from './wakeup.js';

export interface ConsumerParts {
  readonly reader: ReaderSetup;
  readonly streams: Streams;
  readonly topics: Topics;
  readonly groups: Groups;
  /** The consumers that have joined and are not closed. */
  readonly open: Set<Consumer>;
}

/** The time slice after which the loop moves on to the next shard. */
const timeSliceMs = 20;
/**
 * The minimum interval at which the consumer yields to the event loop between time slices. A loop that awaits nothing
 * would otherwise starve heartbeats and reads.
 */
const yieldMs = 2;
/** The server has to unpack and cut a batch that is larger than a page. */
const pageBytesMin = 256 * 1024;
const pageBytesMax = 3 * 1024 * 1024;
/** The next page is asked for while less than one is queued. */
const pagesPerShard = 2;
/** How often a member that waits for the end asks how far the others are. */
const endsRefreshMs = 250;

/**
 * A member of a consumer group; `client.consume` makes it. It joins when its loop begins, and commits and leaves when
 * the loop ends. It serves one loop, over its records or its {@link pages}.
 *
 * An iterator cannot tell `break` from a throw, so after either the current record is not committed. To end the loop
 * with that record, call {@link stop}.
 */
export class Consumer implements AsyncIterable<LogRecord> {
  readonly #parts: ConsumerParts;
  readonly #settings: ConsumerSettings;
  readonly #ports: ClientPorts;
  readonly #membership: GroupMembership;
  readonly #wakeup = new Wakeup();
  /** This controller aborts when the loop is to end at its next pass. */
  readonly #stopped = new AbortController();
  /** The leases, and the membership, whose calls fail. */
  readonly #interrupted = new Set<object>();
  readonly #lastRead = new Map<string, Lease>();
  /** The topics of the leases that were revoked since the loop last checked. */
  readonly #revokedTopics = new Set<string>();
  /** The lease of the record or page that the loop is processing. */
  #currentLease: Lease | undefined;
  /** The time since which the caller's code has been running; undefined while the loop waits for records. */
  #busySinceMs: number | undefined;
  /** Until this time, the current lease delivers records without any other checks. */
  #timeSliceEndsMs = 0;
  #leaseIndex = 0;
  #yieldAtMs = 0;
  /** The revoked leases that wait for the loop to come back. */
  #revoked: Lease[] = [];
  #ends: TopicEnds | undefined;
  #endsRefreshAtMs = 0;
  #hasLoop = false;
  #isAsking = false;
  #isStarted = false;
  #failure: Error | undefined;
  #closing: Promise<void> | undefined;

  constructor(parts: ConsumerParts, settings: ConsumerSettings) {
    this.#parts = parts;
    this.#settings = settings;
    this.#ports = parts.reader.connection.options.ports;
    this.#membership = new GroupMembership(parts.reader.connection, settings, {
      isHung: () => this.#nowMs() - (this.#busySinceMs ?? Infinity) > settings.processingTimeoutMs,
      onHeartbeat: (added) => this.#startReading(added),
      onRevoked: (lease) => this.#revoke(lease),
      onHealth: (error) => this.#noteHealth(this.#membership, error),
      onFailure: (error) => this.#fail(error),
    });
  }

  /** The member's id, as the group's description shows it. The id changes when the member rejoins after its loop hung. */
  get memberId(): string {
    return this.#membership.memberId;
  }

  /** The shards that the member owns now. */
  get shards(): OwnedShard[] {
    return this.#membership.leases.filter(({ state }) => state === 'owned').map((lease) => lease.describe());
  }

  [Symbol.asyncIterator](): AsyncIterableIterator<LogRecord> {
    return this.#iterator((lease) => lease.takeRecord());
  }

  /** Yields the records in pages. A page has the available records of one shard, up to `recordsMax` (1,000 by default). */
  pages({ recordsMax = 1000 }: { readonly recordsMax?: number | undefined } = {}): AsyncIterableIterator<ConsumedPage> {
    if (!(recordsMax >= 1)) throw new RangeError(`recordsMax must be at least 1, not ${recordsMax}`);
    return this.#iterator((lease) => {
      const records: LogRecord[] = [];
      for (let record; records.length + 1 <= recordsMax && (record = lease.takeRecord());) records.push(record);
      return records.length === 0 ? undefined : { topic: lease.topic, shard: lease.shard, records };
    });
  }

  /** Counts the record, and all before it in its shard, as processed. The next commit stores that. */
  markProcessed(record: LogRecord): void {
    const lease = leaseOf(record);
    lease.processedSeq = Math.max(lease.processedSeq, record.seq + 1);
  }

  /**
   * Stores a checkpoint after the record now. Without a record, it commits all that the loop has received from the
   * member's shards.
   *
   * @throws LogboomError MEMBER_FENCED when a shard was lost before its checkpoint was stored
   */
  async commit(record?: LogRecord): Promise<void> {
    const all = (): Lease[] => [...this.#membership.leases, ...this.#revoked];
    const wanted = record
      ? [{ lease: leaseOf(record), seq: record.seq + 1 }]
      : all().map((lease) => ({ lease, seq: lease.deliveredSeq }));
    for (const { lease, seq } of wanted) lease.processedSeq = Math.max(lease.processedSeq, seq);
    await this.#membership.commit();
    const lost = wanted.find(({ lease, seq }) => lease.committedSeq < seq);
    if (lost) throw fencedError(this.#settings.group, lost.lease);
  }

  /** Ends the loop when it next asks for a record, so the current record is finished first. */
  stop(): void {
    this.#stopped.abort();
    this.#wake();
  }

  /**
   * Commits the processed records and leaves the group, without waiting for the current record. The end of the loop
   * does this automatically.
   *
   * @throws the commit's error; the member has left in any case
   */
  close(): Promise<void> {
    this.#closing ??= this.#membership.close().finally(() => this.#parts.open.delete(this));
    this.#settings.signal?.removeEventListener('abort', this.#onAbort);
    this.stop();
    return this.#closing;
  }

  #iterator<Item>(take: (lease: Lease) => Item | undefined): AsyncIterableIterator<Item> {
    if (this.#hasLoop) throw new TypeError('a consumer can be iterated only once: call consume again for another loop');
    this.#hasLoop = true;
    const isAuto = this.#settings.commit !== 'manual';
    const iterator: AsyncIterableIterator<Item> = {
      [Symbol.asyncIterator]: () => iterator,
      next: async () => {
        if (this.#isAsking) throw new TypeError('a consumer hands out one record at a time: await the last one first');
        try {
          const lease = this.#currentLease;
          if (lease !== undefined) {
            if (isAuto) lease.processedSeq = lease.deliveredSeq;
            this.#busySinceMs = this.#nowMs();
            const value = this.#busySinceMs < this.#timeSliceEndsMs ? take(lease) : undefined;
            if (value !== undefined) return { done: false, value };
          }
          this.#isAsking = true;
          const value = await this.#nextTimeSlice(take);
          if (value !== undefined) return { done: false, value };
          await this.close();
          if (this.#settings.signal?.aborted) throw abortError(this.#settings.signal);
          return { done: true, value: undefined };
        } catch (error) {
          // The first error says more than that of the last commit.
          await this.close().catch(() => {});
          throw error;
        } finally {
          this.#isAsking = false;
        }
      },
      return: async () => {
        await this.close();
        return { done: true, value: undefined };
      },
    };
    return iterator;
  }

  /** Waits for the next shard that has records. Returns undefined when the loop is to end. */
  async #nextTimeSlice<Item>(take: (lease: Lease) => Item | undefined): Promise<Item | undefined> {
    this.#currentLease = undefined;
    this.#busySinceMs = undefined;
    this.#membership.resume();
    if (!this.#isStarted) await this.#start();
    if (this.#nowMs() >= this.#yieldAtMs) {
      await this.#ports.letSend();
      this.#yieldAtMs = this.#nowMs() + yieldMs;
    }
    while (this.#closing === undefined) {
      if (this.#failure) throw this.#failure;
      if (this.#revoked.length > 0) await this.#releaseRevoked();
      else if (this.#stopped.signal.aborted) return this.#lastCall();
      else if (this.#revokedTopics.size > 0) this.#failIfDeleted();
      else if (this.#nowMs() >= this.#membership.validUntilMs) await this.#wakeup.wait();
      else if (this.#isAtEnd()) this.stop();
      else {
        const lease = this.#nextLease();
        const item = lease && take(lease);
        if (lease === undefined) await this.#idle();
        else if (item === undefined) await this.#advance(lease);
        else {
          this.#currentLease = lease;
          this.#busySinceMs = this.#nowMs();
          this.#timeSliceEndsMs = Math.min(this.#busySinceMs + timeSliceMs, this.#membership.validUntilMs);
          return item;
        }
      }
    }
    return undefined;
  }

  async #start(): Promise<void> {
    this.#isStarted = true;
    const { signal } = this.#settings;
    if (signal?.aborted) this.stop();
    if (this.#stopped.signal.aborted) return;
    this.#parts.open.add(this);
    expectListeners(signal);
    expectListeners(this.#stopped.signal);
    signal?.addEventListener('abort', this.#onAbort, { once: true });
    await this.#unlessStopped(this.#lookUpTopics(this.#stopped.signal));
    if (!this.#stopped.signal.aborted) this.#membership.start();
  }

  /** The coordinator would wait for a topic that is missing, and a mistyped name would look like a quiet topic. */
  async #lookUpTopics(signal: AbortSignal): Promise<void> {
    const { streams, topics } = this.#parts;
    if (this.#settings.untilEnd) this.#ends = await TopicEnds.find(topics, this.#settings, signal);
    else for (const topic of this.#settings.topics) await streams.get(topic, { signal }).catch(inTopicTerms);
  }

  #nextLease(): Lease | undefined {
    const { leases } = this.#membership;
    for (let step = 0; step < leases.length; step += 1) {
      this.#leaseIndex = (this.#leaseIndex + 1) % leases.length;
      if (leases[this.#leaseIndex]?.hasQueued) return leases[this.#leaseIndex];
    }
    return undefined;
  }

  #isAtEnd(): boolean {
    const { leases } = this.#membership;
    return this.#ends !== undefined && this.#ends.areOwnReached(leases) && this.#ends.areOthersReached(leases);
  }

  async #idle(): Promise<void> {
    if (!this.#ends?.areOwnReached(this.#membership.leases)) return this.#wakeup.wait();
    const restMs = this.#endsRefreshAtMs - this.#nowMs();
    if (restMs > 0) return this.#wakeup.waitAtMost(this.#ports.clock, restMs);
    await this.#unlessStopped(this.#ends.refresh(this.#parts.groups, this.#stopped.signal));
    this.#endsRefreshAtMs = this.#nowMs() + endsRefreshMs;
  }

  /** Unpacks the lease's next records, or handles its notice. The lease keeps its position in the round-robin. */
  async #advance(lease: Lease): Promise<void> {
    this.#leaseIndex -= 1;
    const notice = await lease.advance(this.#parts.reader.compressor);
    if (notice === undefined || lease.state !== 'owned') return;
    if (notice instanceof Error) throw notice;
    const { onLoss, group } = this.#settings;
    if (!onLoss) throw lossError(group, notice);
    await this.#callBack(() => onLoss(notice));
    lease.skip(notice);
  }

  #startReading(added: readonly Lease[]): void {
    const { group, bufferBytes, onAssign } = this.#settings;
    if (added.length > 0) this.#notify(() => onAssign?.(added.map((lease) => lease.describe())));
    const share = (): number => Math.floor(bufferBytes / pagesPerShard / this.#membership.leases.length);
    for (const lease of added)
      void new ShardReader(
        {
          setup: this.#parts.reader,
          group,
          lastRead: this.#lastRead,
          pageBytes: () => Math.max(pageBytesMin, Math.min(pageBytesMax, share())),
          onQueued: () => this.#wakeup.notify(),
          onHealth: (source, error) => this.#noteHealth(source, error),
        },
        lease,
      ).run();
    this.#wakeup.notify();
  }

  /** The current record is finished first, so that the next owner does not repeat it. */
  #revoke(lease: Lease): void {
    this.#revokedTopics.add(lease.topic);
    if (lease === this.#currentLease || this.#settings.onRevoke) this.#revoked.push(lease);
    else void this.#membership.release([lease]);
    this.#wake();
  }

  /** The leases of a deleted topic are revoked as in a rebalance, and the errors that their readers met go with them. */
  #failIfDeleted(): void {
    for (const { topic } of this.shards) this.#revokedTopics.delete(topic);
    for (const topic of this.#revokedTopics)
      this.#parts.topics.get(topic, { signal: this.#stopped.signal }).catch((error: unknown) => {
        if (isLogboomError(error, 'STREAM_NOT_FOUND')) this.#fail(error);
      });
    this.#revokedTopics.clear();
  }

  async #releaseRevoked(): Promise<void> {
    const leases = [...this.#revoked];
    await this.#notifyRevoked(leases);
    this.#revoked = this.#revoked.slice(leases.length);
    void this.#membership.release(leases);
  }

  async #lastCall(): Promise<undefined> {
    await this.#notifyRevoked(this.#membership.leases.filter(({ state }) => state === 'owned'));
    return undefined;
  }

  async #notifyRevoked(leases: readonly Lease[]): Promise<void> {
    const { onRevoke } = this.#settings;
    if (onRevoke && leases.length > 0) await this.#callBack(() => onRevoke(leases.map((lease) => lease.describe())));
  }

  /** A callback may hang as the loop's body may. */
  async #callBack(callback: () => void | Promise<void>): Promise<void> {
    this.#busySinceMs = this.#nowMs();
    await callback();
    this.#busySinceMs = undefined;
    this.#membership.resume();
  }

  /** Runs a callback outside the loop. An error that the callback throws ends the loop. */
  #notify(callback: () => void): void {
    try {
      callback();
    } catch (error) {
      this.#fail(error);
    }
  }

  #noteHealth(source: object, error: Error | undefined): void {
    const { onInterruption, onResumption } = this.#settings;
    if (this.#closing !== undefined) return;
    if (error !== undefined) {
      if (this.#interrupted.size === 0) this.#notify(() => onInterruption?.(error));
      this.#interrupted.add(source);
    } else if (this.#interrupted.delete(source) && this.#interrupted.size === 0) this.#notify(() => onResumption?.());
  }

  #fail(error: unknown): void {
    this.#failure ??= error instanceof Error ? error : new Error(String(error), { cause: error });
    this.#wake();
  }

  #wake(): void {
    this.#timeSliceEndsMs = Number.NEGATIVE_INFINITY;
    this.#wakeup.notify();
  }

  async #unlessStopped(call: Promise<void>): Promise<void> {
    try {
      await call;
    } catch (error) {
      if (!this.#stopped.signal.aborted) throw error;
    }
  }

  readonly #onAbort = (): void => this.stop();

  #nowMs(): number {
    return this.#ports.clock.monotonicMs();
  }
}

function leaseOf({ batch: { origin } }: LogRecord): Lease {
  if (origin instanceof Lease) return origin;
  throw new TypeError('the record does not come from a consumer');
}

function lossError(group: string, { topic, shard, firstSeq, nextSeq }: RecordLoss): LogboomError {
  const message = `retention deleted seq ${firstSeq} to ${nextSeq - 1} of shard ${shard} of topic ${topic} before group ${group} got them; to continue after them, give onLoss or reset the group`;
  return new LogboomError('RECORD_TRIMMED', message, {
    facts: { group, topic, shard, seq: firstSeq, first_seq: nextSeq },
  });
}

/** A topic is looked up by its first shard, which responds even if the other shards have no leader. */
function inTopicTerms(error: unknown): never {
  if (!isLogboomError(error, 'STREAM_NOT_FOUND') || 'deleting_epoch' in error.facts) throw error;
  const { reason, facts } = error;
  throw new LogboomError(reason, `There is no topic ${JSON.stringify(facts['stream'])}; create it first.`, { facts });
}
