/** Delivery on a simulated clock, server and state directory. */
import { AgentDelivery } from '../../../../src/collect/agent/delivery/delivery.js';
import type { DeliveryOptions } from '../../../../src/collect/agent/delivery/delivery.js';
import type { StateFiles } from '../../../../src/collect/agent/common/state-files.js';
import { defaultLimits } from '../../../../src/collect/agent/delivery/limits.js';
import type { Server, ShardWriter } from '../../../../src/collect/agent/delivery/server.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { sleep } from '../../../../src/lib/base/ports/clock.js';
import type { Clock } from '../../../../src/lib/base/ports/clock.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import type { LogFields } from '../../../../src/lib/base/ports/logger.js';
import { ledgerTopic } from '../../../../src/lib/base/shards.js';
import { ClientError } from '../../../../src/client/common/errors.js';
import type { CheckpointEdit, EncodedRecords, LogRecord } from '../../../../src/client/index.js';
import { BatchRecords } from '../../../../src/client/wire/records.js';
import type { BatchSliceMessage } from '../../../../src/lib/proto/hot-messages.js';
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { SeededRandom } from '../../../integration/support/random.js';
import { ManualClock } from '../../../support/manual-clock.js';

export interface Topic {
  readonly createdMs: number;
  epoch: number;
  producerEpoch: number;
  entries: Map<string, Buffer> | undefined;
}

export interface StoredRecord {
  readonly topic: string;
  readonly file: string | undefined;
  readonly text: string;
}

export function decodeRecords({ payload, recordCount }: EncodedRecords): LogRecord[] {
  const slice = { firstSeq: 0, windowOffset: 0, windowCount: recordCount, batch: { codec: Codec.zstdLabels } };
  return [...new BatchRecords(slice as BatchSliceMessage, Buffer.from(payload)).records()];
}

const never = new Promise<never>(() => {});

export class World {
  readonly clock = new ManualClock();
  readonly random: SeededRandom;
  topics = new Map<string, Topic>();
  /** Of all topics, in the order in which they were stored. Those of a deleted topic stay. */
  readonly records: StoredRecord[] = [];
  readonly files = new Map<string, string>();
  readonly warnings: { readonly message: string; readonly fields: LogFields | undefined }[] = [];
  readonly refusedTopics = new Set<string>();
  /** Their batches wait. */
  readonly stalledTopics = new Set<string>();
  limits = defaultLimits;
  isAway = false;
  isDiskFull = false;
  /** Of a hundred requests, so many fail: some are carried out all the same, perhaps much later. */
  faultPercent = 0;
  #run = { isAlive: false };

  constructor(seed = 1) {
    this.random = new SeededRandom(seed);
  }

  /** Kills the run before, wherever it is. */
  start(options: Partial<DeliveryOptions> = {}): Promise<AgentDelivery> {
    this.kill();
    const run = { isAlive: true };
    this.#run = run;
    const setTimer: Clock['setTimer'] = (ms, callback) => this.clock.setTimer(ms, () => run.isAlive && callback());
    const times = { wallMs: () => this.clock.wallMs(), monotonicMs: () => this.clock.monotonicMs() };
    const clock = { ...times, setTimer, setAwaitedTimer: setTimer };
    const warn = (message: string, fields?: LogFields): void => void this.warnings.push({ message, fields });
    const onFatal = (error: Error): never => {
      throw error;
    };
    const agent = { stateDirectory: '', identity: 'agent', labels: { host: 'here' }, onFatal };
    return AgentDelivery.open(
      { ...agent, server: this.#server(run), logger: { ...noLogger, warn }, ...options },
      { clock, random: () => this.random.below(100) / 100, files: this.#stateFiles(clock) },
    );
  }

  kill(): void {
    this.#run.isAlive = false;
  }

  async pass(ms: number, stepMs = 10): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += stepMs) {
      await new Promise(setImmediate);
      await this.clock.advance(stepMs);
    }
  }

  async until(condition: () => boolean, stepMs = 10): Promise<void> {
    for (let step = 0; !condition(); step += 1) {
      if (step === 10_000) throw new Error(`it never came to: ${condition.toString()}`);
      await this.pass(stepMs, stepMs);
    }
  }

  async during<Result>(promise: Promise<Result>): Promise<Result> {
    let isSettled = false;
    const watched = promise.finally(() => (isSettled = true));
    await this.until(() => isSettled);
    return watched;
  }

  texts(file: string): string[] {
    return this.records.filter((record) => record.file === file).map(({ text }) => text);
  }

  ledger(): Record<string, unknown>[] {
    const entries = this.records.filter(({ topic }) => topic === ledgerTopic);
    return entries.map(({ text }) => JSON.parse(text) as Record<string, unknown>);
  }

  /** Answers the function that restores the cluster to what it has now. */
  snapshot(): () => void {
    const copy = (topic: Topic): Topic => ({ ...topic, entries: topic.entries && new Map(topic.entries) });
    const topics = new Map(Array.from(this.topics, ([name, topic]) => [name, copy(topic)]));
    const recordCount = this.records.length;
    return () => {
      for (const topic of topics.values()) topic.epoch = this.random.uint32();
      this.topics = topics;
      this.records.length = recordCount;
    };
  }

  #isFaulty(): boolean {
    return this.random.below(100) < this.faultPercent;
  }

  #stateFiles(clock: Clock): StateFiles {
    const write = async (name: string, text: () => string): Promise<void> => {
      await sleep(clock, this.random.below(30));
      if (this.isDiskFull) throw new Error('ENOSPC: no space left on device');
      this.files.set(name, text());
      await sleep(clock, 0);
    };
    return {
      read: (name) => Promise.resolve(this.files.get(name)),
      replace: (name, text) => write(name, () => text),
      append: (name, text) => write(name, () => (this.files.get(name) ?? '') + text),
    };
  }

  #server(run: { readonly isAlive: boolean }): Server {
    return {
      open: async (name, _producerId, { mayCreate, onInterruption }) => {
        await sleep(this.clock, this.random.below(30));
        if (!run.isAlive) return never;
        if (this.isAway) throw new ClientError('UNREACHABLE', 'no server answers');
        if (this.refusedTopics.has(name)) throw new LogboomError('PERMISSION_DENIED', 'The token lacks a right.');
        if (!this.topics.has(name) && !mayCreate) throw new LogboomError('STREAM_NOT_FOUND', 'No such stream.');
        const created = { createdMs: this.clock.wallMs(), epoch: this.random.uint32(), producerEpoch: 0 };
        const topic = this.topics.get(name) ?? { ...created, entries: undefined };
        this.topics.set(name, topic);
        topic.producerEpoch += 1;
        if (this.#isFaulty()) throw new ClientError('CONNECTION_LOST', 'the answer was lost');
        return this.#writer(run, name, topic, onInterruption);
      },
    };
  }

  #writer(
    run: { readonly isAlive: boolean },
    name: string,
    topic: Topic,
    onInterruption: (error: Error) => void,
  ): ShardWriter {
    const { producerEpoch, createdMs, epoch } = topic;
    const isCurrent = (): boolean => this.topics.get(name) === topic && topic.producerEpoch === producerEpoch;
    const carryOut = async (records: EncodedRecords | undefined, edit: CheckpointEdit): Promise<void> => {
      await sleep(this.clock, this.random.below(this.#isFaulty() ? 500 : 20));
      while (run.isAlive && (this.isAway || this.stalledTopics.has(name))) {
        onInterruption(new ClientError('UNREACHABLE', 'no server answers'));
        await sleep(this.clock, 100);
      }
      if (this.refusedTopics.has(name)) throw new LogboomError('PERMISSION_DENIED', 'The token lacks a right.');
      if (!isCurrent() || this.#isFaulty()) throw new LogboomError('PRODUCER_GAP', 'The numbers do not fit.');
      this.#store(name, topic, records, edit);
    };
    let carriedOut = Promise.resolve();
    let answered = Promise.resolve();
    return {
      stream: name,
      life: { createdMs, epoch },
      limits: this.limits,
      saved: topic.entries && new Map(topic.entries),
      send: (records, edit) => {
        const done = (carriedOut = carriedOut.then(() => carryOut(records, edit)));
        done.catch(() => {});
        return (answered = answered.then(async () => {
          if (!this.#isFaulty()) await done;
          else throw new ClientError('CONNECTION_LOST', 'the answer was lost');
          if (!run.isAlive) await never;
        }));
      },
      isCurrent: () => Promise.resolve(isCurrent()),
      close: () => {},
    };
  }

  #store(
    name: string,
    topic: Topic,
    records: EncodedRecords | undefined,
    { set = [], remove = [] }: CheckpointEdit,
  ): void {
    const { batchBytes, batchRecords, changeEntries } = this.limits;
    const [entries, keys] = [[...set], [...remove]];
    const bytes = entries.reduce(
      (sum, [key, value]) => sum + key.length + value.length + 16,
      records?.payload.length ?? 0,
    );
    if (
      bytes > batchBytes ||
      (records?.recordCount ?? 0) > batchRecords ||
      entries.length + keys.length > changeEntries
    )
      throw new LogboomError('BATCH_TOO_LARGE', 'The batch is too large.');
    topic.entries ??= new Map();
    for (const [key, value] of entries) topic.entries.set(key, Buffer.from(value));
    for (const key of keys) topic.entries.delete(key);
    for (const { labels, text } of records === undefined ? [] : decodeRecords(records))
      this.records.push({ topic: name, file: labels.find(({ key }) => key === 'file')?.value, text });
  }
}
