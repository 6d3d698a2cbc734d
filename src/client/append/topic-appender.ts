import { LogboomError } from '../../lib/base/errors.js';
import { shardOfKey } from '../../lib/base/shards.js';
import type { Logger } from '../../lib/base/ports/logger.js';
import { ClientError } from '../common/errors.js';
import type { ClientPorts } from '../common/ports.js';
import type { Appender, AppendResult } from './appender.js';
import { keyOf } from '../wire/input.js';
import { fieldsOf, type RecordFields } from './batch-buffer.js';
import { SharedLabels, type Labels } from './labels.js';

export interface TopicRecordFields extends RecordFields {
  /** Records with one key go to one shard. The key is not stored: for `LogRecord.key`, give the attribute `kafka.key`. */
  readonly key?: string | Uint8Array | undefined;
}

export type TopicRecordInput = string | Uint8Array | TopicRecordFields;

export interface TopicAppendResult extends AppendResult {
  /** The shard in which `seq` is a position. */
  readonly shard: number;
}

/** The dependencies of a topic appender, which `LogboomClient.topicAppender` assembles. */
export interface TopicAppenderSetup {
  readonly topic: string;
  readonly shardCount: number;
  /** The shard that takes all records of a named producer. */
  readonly producerShard: number | undefined;
  /** The key for records that have none of their own. */
  readonly key: string | Uint8Array | undefined;
  readonly labels: Labels | undefined;
  /** How old the number of shards may be before it is asked for again. */
  readonly refreshMs: number;
  readonly countShards: () => Promise<number>;
  readonly openShard: (shard: number, shardCount: number) => Promise<Appender>;
  readonly onSecondArgument: (given: unknown) => void;
  readonly ports: Pick<ClientPorts, 'clock' | 'endTurn'>;
  readonly random: () => number;
  readonly logger: Logger;
}

/** Records that nothing ties to a shard move on to the next one after so many bytes: smaller batches would cost more. */
const spreadBytes = 1024 * 1024;

/**
 * Appends records to the shards of a topic, through one {@link Appender} for each. A named producer has one shard. Other records go
 * by their key, without one by their labels, and the rest to one shard after the other, a batch at a time.
 */
export class TopicAppender {
  readonly #setup: TopicAppenderSetup;
  readonly #labels: SharedLabels;
  /** The appender of each shard. A named producer has an appender only for its own shard. */
  readonly #shards = new Map<number, Appender>();
  /** A shard gets full only by a record that is added, so that `full` need not ask all of them. */
  readonly #filled = new Set<Appender>();
  #shardCount: number;
  #spreadShard: number;
  #spreadBytes = 0;
  /** The last key and its shard are cached, because records mostly come in runs of one key or source. */
  #hashed: { readonly key: string | Uint8Array; readonly shard: number } | undefined;
  #isEndScheduled = false;
  #countedAtMs: number;
  #isCounting = false;
  #isClosed = false;

  static async open(setup: TopicAppenderSetup): Promise<TopicAppender> {
    const appender = new TopicAppender(setup);
    const { producerShard, shardCount } = setup;
    await appender.#open(producerShard === undefined ? range(0, shardCount) : [producerShard], shardCount);
    return appender;
  }

  private constructor(setup: TopicAppenderSetup) {
    this.#setup = setup;
    this.#labels = new SharedLabels(setup.labels);
    this.#shardCount = setup.shardCount;
    this.#spreadShard = Math.floor(setup.random() * setup.shardCount);
    this.#countedAtMs = setup.ports.clock.monotonicMs();
  }

  get topic(): string {
    return this.#setup.topic;
  }
  /** The number of shards, as far as this appender knows. */
  get shardCount(): number {
    return this.#shardCount;
  }
  /**
   * The appender of each shard, which counts its stored and pending records. A named producer has an appender only for
   * its own shard.
   */
  get shards(): ReadonlyMap<number, Appender> {
    return this.#shards;
  }
  /** The shard of a named producer; undefined without one. */
  get producerShard(): number | undefined {
    return this.#setup.producerShard;
  }
  /** The number that the next record of a named producer gets; 0 without one. */
  get nextRecordNumber(): number {
    const { producerShard } = this.#setup;
    return producerShard === undefined ? 0 : (this.#shards.get(producerShard)?.nextRecordNumber ?? 0);
  }
  get appendedRecords(): number {
    return this.#sum((appender) => appender.appendedRecords);
  }
  /** The total size of the stored records' values. */
  get appendedBytes(): number {
    return this.#sum((appender) => appender.appendedBytes);
  }
  get pendingRecords(): number {
    return this.#sum((appender) => appender.pendingRecords);
  }
  /** Whether `append` might refuse with APPENDER_FULL, because the appender of some shard is full. */
  get full(): boolean {
    if (this.#filled.size === 0) return false;
    for (const appender of this.#filled) if (!appender.full) this.#filled.delete(appender);
    return this.#filled.size > 0;
  }

  /** Works like `Appender.append`. @throws LogboomError INVALID_ARGUMENT for a key on the record of a named producer */
  append(record: TopicRecordInput): Promise<TopicAppendResult>;
  async append(record: TopicRecordInput, ignored?: unknown): Promise<TopicAppendResult> {
    if (ignored !== undefined) this.#setup.onSecondArgument(ignored);
    const shard = this.#shardOf(record);
    const appender = this.#appenderOf(shard);
    const { pendingBytes } = appender;
    const appending = appender.append(record);
    this.#added(shard, appender, pendingBytes);
    return { ...(await appending), shard };
  }

  /** Works like `Appender.enqueue`. */
  enqueue(record: TopicRecordInput): void {
    const shard = this.#shardOf(record);
    const appender = this.#appenderOf(shard);
    const { pendingBytes } = appender;
    appender.enqueue(record);
    this.#added(shard, appender, pendingBytes);
  }

  /** Enqueues a record whose value is the bytes `[start, end)` of a buffer. */
  enqueueBytes(source: Buffer, start: number, end: number): void {
    const shard = this.#shardOf(source);
    const appender = this.#appenderOf(shard);
    const { pendingBytes } = appender;
    appender.enqueueBytes(source, start, end);
    this.#added(shard, appender, pendingBytes);
  }

  /** Resolves when every shard has had capacity again. */
  async ready(): Promise<void> {
    await Promise.all([...this.#filled].map((appender) => appender.ready()));
  }

  /** Waits for all shards. @throws the first failure among them */
  flush(): Promise<void> {
    return this.#onAll((appender) => appender.flush());
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#onAll((appender) => appender.close());
  }

  /** Ends at once: pending records are rejected, though some of them may still be stored. */
  abort(reason?: Error): void {
    this.#isClosed = true;
    for (const appender of this.#shards.values()) appender.abort(reason);
  }

  #shardOf(record: TopicRecordInput): number {
    const { producerShard, key: sharedKey } = this.#setup;
    const fields = fieldsOf(record);
    const ownKey = keyOf(fields?.key);
    if (producerShard !== undefined) {
      if (ownKey === undefined) return producerShard;
      const message =
        'the records of a named producer stay in one shard: leave out the key of the record, or the producer';
      throw new LogboomError('INVALID_ARGUMENT', message, { facts: { field: 'key' } });
    }
    if (this.#shardCount === 1) return 0;
    // A binary key is not cached, because the caller may change its bytes.
    if (ownKey instanceof Uint8Array) return shardOfKey(ownKey, this.#shardCount);
    const key = ownKey ?? sharedKey ?? this.#labels.with(fields?.labels)?.bytes;
    if (key === undefined) return this.#spreadShard;
    if (this.#hashed?.key !== key) this.#hashed = { key, shard: shardOfKey(key, this.#shardCount) };
    return this.#hashed.shard;
  }

  #appenderOf(shard: number): Appender {
    return this.#shards.get(shard) as Appender;
  }

  #added(shard: number, appender: Appender, pendingBytesBefore: number): void {
    if (appender.full) this.#filled.add(appender);
    if (this.#setup.producerShard !== undefined) return;
    if (shard === this.#spreadShard) this.#spreadBytes += appender.pendingBytes - pendingBytesBefore;
    if (this.#spreadBytes >= spreadBytes) this.#spreadToNext();
    if (this.#isEndScheduled) return;
    this.#isEndScheduled = true;
    this.#setup.ports.endTurn(this.#endTurn);
  }

  #spreadToNext(): void {
    this.#spreadShard = (this.#spreadShard + 1) % this.#shardCount;
    this.#spreadBytes = 0;
  }

  /** The appenders of the shards close their batches now. */
  readonly #endTurn = (): void => {
    this.#isEndScheduled = false;
    if (this.#spreadBytes > 0) this.#spreadToNext();
    const { ports, refreshMs } = this.#setup;
    if (this.#isCounting || this.#isClosed || ports.clock.monotonicMs() - this.#countedAtMs < refreshMs) return;
    void this.#grow();
  };

  /** Picks up new shards in the background, while appends continue on the known shards. */
  async #grow(): Promise<void> {
    const { countShards, ports, logger, topic } = this.#setup;
    this.#isCounting = true;
    try {
      const shardCount = await countShards();
      if (shardCount > this.#shardCount) await this.#open(range(this.#shardCount, shardCount), shardCount);
    } catch (error) {
      logger.debug('the shards of a topic could not be counted', { topic, error });
    } finally {
      this.#isCounting = false;
      this.#countedAtMs = ports.clock.monotonicMs();
    }
  }

  /** Opens appenders for all of the shards, or for none. */
  async #open(shards: readonly number[], shardCount: number): Promise<void> {
    const openings = await Promise.allSettled(shards.map((shard) => this.#setup.openShard(shard, shardCount)));
    const opened = openings.flatMap((opening) => (opening.status === 'fulfilled' ? [opening.value] : []));
    const failure = openings.find((opening) => opening.status === 'rejected');
    if (failure !== undefined || this.#isClosed) {
      for (const appender of opened) appender.abort();
      throw (failure?.reason as Error | undefined) ?? new ClientError('CLOSED', 'the appender is closed');
    }
    shards.forEach((shard, index) => this.#shards.set(shard, opened[index] as Appender));
    this.#shardCount = shardCount;
    this.#hashed = undefined;
  }

  async #onAll(call: (appender: Appender) => Promise<void>): Promise<void> {
    for (const outcome of await Promise.allSettled([...this.#shards.values()].map(call)))
      if (outcome.status === 'rejected') throw outcome.reason;
  }

  #sum(of: (appender: Appender) => number): number {
    return [...this.#shards.values()].reduce((sum, appender) => sum + of(appender), 0);
  }
}

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, index) => from + index);
