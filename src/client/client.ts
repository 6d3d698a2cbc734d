import { Codec } from '../lib/base/ports/compressor.js';
import { noLogger } from '../lib/base/ports/logger.js';
import { LogboomError } from '../lib/base/errors.js';
import { Appender, type AppenderLimits } from './append/appender.js';
import { appendBatch, type AppendBatchOptions, type AppendBatchResult } from './append/append.js';
import type { RecordInput } from './append/batch-buffer.js';
import { copyOfLabels, SharedLabels } from './append/labels.js';
import { chooseShard, type ChosenShard, type RecordSource, type ShardLookup } from './append/shard-choice.js';
import { TopicAppender } from './append/topic-appender.js';
import { shardName } from '../lib/base/shards.js';
import { checkpointingLimits, Checkpoints } from './append/checkpoints.js';
import type { CheckpointWriter } from './append/checkpoint-writer.js';
import { Cluster, type Limits } from './admin/cluster.js';
import { Connection, type CallOptions } from './routing/connection.js';
import { Credentials } from './common/credentials.js';
import { ClientError } from './common/errors.js';
import { Warnings } from './common/warnings.js';
import { clientOptions, clientRules } from './option-tables.js';
import { checked, checkMethods, withOptions } from './options/checks.js';
import { readContext, readPage, readPages } from './read/reader.js';
import type { ContextOptions, ContextRecords, Page, ReaderSetup, ReadOptions, ReadPageOptions } from './read/reader.js';
import { ShardWarning } from './read/shard-warning.js';
import { IgnoredFields } from './append/ignored-fields.js';
import { keyOf, positionOf, wrongType } from './wire/input.js';
import type { LogRecord } from './wire/records.js';
import { abortError, defaultRetry, expectListeners } from './common/retry.js';
import { Search } from './search/search.js';
import { Sql } from './sql/sql.js';
import { SessionCalls } from './append/session-calls.js';
import { Streams } from './admin/streams.js';
import { Agents, Pipelines } from './admin/agents.js';
import { Alerts } from './admin/alerts.js';
import { DivergedStates } from './admin/diverged-states.js';
import { Erasures } from './admin/erasures.js';
import { Recovery } from './admin/recovery.js';
import { Access } from './admin/access.js';
import { Owners } from './admin/owners.js';
import { Views } from './admin/views.js';
import { Exports } from './admin/exports.js';
import { Groups } from './admin/groups.js';
import { IngestRules } from './admin/ingest-rules.js';
import { Consumer } from './consume/consumer.js';
import { consumerSettings, type ConsumeOptions } from './consume/options.js';
import { openReplicatedState, type ReplicatedState } from './state/replicated-state.js';
import type { ReplicatedStateOptions } from './state/options.js';
import { Topics } from './admin/topics.js';
import { tailPages, type TailOptions, type TailPage } from './read/tail.js';
import { nodePorts, type ClientCompressor, type ClientPorts } from './common/ports.js';
import { methods } from '../lib/proto/methods.js';
import type { AppenderOptions, ClientOptions, TopicAppenderOptions } from './client-options.js';

/** A producer's position in a stream. */
export interface ProducerState {
  readonly known: boolean;
  readonly epoch: number;
  /** The number of the record that the producer is expected to append next; 0 when it is not known. */
  readonly nextRecordNumber: number;
  readonly streamEpoch: number;
  /** The position of the producer's last record, or undefined if it has none. */
  readonly lastSeq: number | undefined;
  /** The server masks the stream's records, but not a checkpoint, which should therefore not show their text. */
  readonly masked?: boolean | undefined;
}

const defaultAppenderLimits: AppenderLimits = {
  batchBytesMax: 1024 * 1024,
  backlogBatchBytesMax: 4 * 1024 * 1024,
  batchRecordsMax: 10_000,
  inFlightBatchesMax: 4,
  gatherBytes: 64 * 1024,
  pendingBytesMax: 32 * 1024 * 1024,
  pendingRecordsMax: 100_000,
  giveUpAfterMs: 60_000,
};

const limitsAgeMsMax = 60_000;

const defaultAddress = '127.0.0.1:7400';

/** Producers that take over at the same time must not get the same epoch: neither would fence the other. */
const epochStepMax = 1000;

/**
 * A client of a Logboom cluster. Connects when it is first used. All calls take an `AbortSignal` and a deadline, and retry
 * what is safe to retry; see docs/reference/client.md. `close()` it at the end: open connections keep the process alive.
 */
export class LogboomClient {
  readonly streams: Streams;
  readonly topics: Topics;
  readonly groups: Groups;
  readonly exports: Exports;
  readonly alerts: Alerts;
  readonly erasures: Erasures;
  /** Brings deleted records back from the snapshot repository. */
  readonly recovery: Recovery;
  /** The tokens, roles and users that the cluster stores. */
  readonly access: Access;
  /** Dashboards and saved searches. */
  readonly views: Views;
  /** The owners of rules, exports and dashboards. */
  readonly owners: Owners;
  /** The central configuration of agents. */
  readonly pipelines: Pipelines;
  /** The rules that drop, mask and route records on the server. */
  readonly ingestRules: IngestRules;
  readonly agents: Agents;
  readonly cluster: Cluster;
  readonly divergedStates: DivergedStates;
  readonly search: Search;
  readonly sql: Sql;
  readonly checkpoints: Checkpoints;
  readonly #connection: Connection;
  readonly #sessionCalls: SessionCalls;
  readonly #compressor: ClientCompressor;
  readonly #ports: ClientPorts;
  readonly #codec: Codec;
  readonly #reader: ReaderSetup;
  readonly #warn: (message: string) => void;
  readonly #optionWarnings: Warnings;
  readonly #shardWarning: ShardWarning;
  readonly #ignoredFields: IgnoredFields;
  readonly #appenders = new Set<Appender>();
  readonly #writers = new Set<CheckpointWriter>();
  readonly #consumers = new Set<Consumer>();
  readonly #snapshotting = new Set<Promise<void>>();
  #isClosing = false;
  #limitsAskedAtMs: number | undefined;

  /** @param ports the clock, connections and compression; the simulator passes its own */
  constructor(options: ClientOptions = {}, ports = nodePorts) {
    if (typeof options !== 'object') throw wrongType('options', 'an object', options, 'use { address }');
    const { logger } = options;
    this.#warn = (text) => (typeof logger?.warn === 'function' ? logger.warn(text) : ports.warn(text));
    this.#optionWarnings = new Warnings(this.#warn);
    const place = { name: 'new LogboomClient()', key: 'new', rule: clientOptions, index: 0 };
    this.#connection = withOptions(place, [options], this.#optionWarnings, () => connectionOf(options, ports));
    this.#sessionCalls = new SessionCalls(this.#connection);
    this.#ports = ports;
    this.#compressor = ports.makeCompressor();
    this.#codec = codecOf(options.codec ?? 'zstd');
    this.#reader = {
      connection: this.#connection,
      compressor: this.#compressor,
      acceptCodecs: [Codec.none, Codec.zstd, Codec.zstdLabels],
    };
    this.#shardWarning = new ShardWarning(this.#warn);
    this.#ignoredFields = new IgnoredFields(this.#warn);
    this.streams = new Streams(this.#connection);
    this.topics = new Topics(this.#connection);
    this.groups = new Groups(this.#connection);
    this.exports = new Exports(this.#connection);
    this.alerts = new Alerts(this.#connection);
    this.erasures = new Erasures(this.#connection);
    this.recovery = new Recovery(this.#connection, this.topics);
    this.access = new Access(this.#connection);
    this.owners = new Owners(this.#connection);
    this.views = new Views(this.#connection);
    this.pipelines = new Pipelines(this.#connection);
    this.ingestRules = new IngestRules(this.#connection);
    this.agents = new Agents(this.#connection);
    this.cluster = new Cluster(this.#connection);
    this.divergedStates = new DivergedStates(this.#reader);
    this.search = new Search(this.#connection);
    this.sql = new Sql(this.#connection);
    this.checkpoints = new Checkpoints({
      calls: this.#sessionCalls,
      compressor: this.#compressor,
      cluster: this.cluster,
      writers: this.#writers,
    });
    for (const api of [this, ...(Object.values(this) as object[])]) checked(api, this.#optionWarnings);
  }

  /** The address of calls for which no leader is known, or needed. */
  get address(): string {
    return this.#connection.address;
  }

  /**
   * Appends one batch: all of its records or none, at consecutive positions. It is retried when nothing can have been
   * stored, and always with a producer position.
   *
   * @throws LogboomError if the server refuses the batch
   * @throws ClientError OUTCOME_UNKNOWN without a producer, when the connection was lost in between
   */
  append(
    stream: string,
    records: readonly RecordInput[],
    options: AppendBatchOptions = {},
  ): Promise<AppendBatchResult> {
    const codec = options.codec === undefined ? this.#codec : codecOf(options.codec);
    const takesLabels = async (bounds: CallOptions): Promise<boolean> =>
      (await this.#limits(bounds)).labels !== undefined;
    const takesCheckpoints = (bounds: CallOptions): Promise<unknown> => checkpointingLimits(this.cluster, bounds);
    const setup = { connection: this.#connection, compressor: this.#compressor, codec, takesLabels, takesCheckpoints };
    return appendBatch({ ...setup, ignoredFields: this.#ignoredFields }, stream, records, options);
  }

  /**
   * Opens an appender, which batches and pipelines automatically. Fetches the server's limits and the producer's
   * position.
   *
   * @throws LogboomError STREAM_NOT_FOUND
   */
  appender(stream: string, options: AppenderOptions = {}): Promise<Appender> {
    return this.#appender(stream, options, { isOfTopic: false });
  }

  async #appender(stream: string, options: AppenderOptions, { isOfTopic }: { isOfTopic: boolean }): Promise<Appender> {
    const { signal } = options;
    expectListeners(signal);
    const shared = new SharedLabels(options.labels);
    const expectedNextSeq = positionOf(options.expectedNextSeq, 'expectedNextSeq');
    const wanted = options.producer === false ? undefined : (options.producer ?? unnamedProducer(this.#ports));
    const codec = options.codec === undefined ? this.#codec : codecOf(options.codec);
    const [state, serverLimits] = await Promise.all([
      // This call is needed even without a producer, because it checks that the stream exists and returns its epoch.
      this.producer(stream, wanted?.id ?? '-', { signal }),
      this.#limits({ signal }),
      codec === Codec.none ? undefined : this.#compressor.load(),
    ]);
    // A session stays on the node where it was opened until it has nothing in flight, so the leader should be known
    // first.
    await this.#connection.ready(stream);
    if (signal?.aborted) throw abortError(signal);
    if (this.#isClosing) throw new ClientError('CLOSED', 'the client is closed');
    const limits = appenderLimits(options, serverLimits);
    const epochStep = wanted?.takeOver ? 1 + Math.floor(this.#connection.options.random() * epochStepMax) : 0;
    const epoch = wanted?.epoch ?? state.epoch + epochStep;
    const appender: Appender = new Appender({
      calls: this.#sessionCalls,
      compressor: this.#compressor,
      target: {
        stream,
        fencingToken: options.fencingToken,
        expectedEpoch: state.streamEpoch,
        producer: wanted && { id: wanted.id, epoch },
      },
      limits,
      recordLimits: serverLimits,
      checkFields: (record) => this.#ignoredFields.check(record, isOfTopic ? undefined : stream),
      onSecondArgument: (given) => this.#ignoredFields.checkSecondArgument(given),
      labelling: { shared, hasCodec: serverLimits.labels !== undefined },
      codec,
      nextRecordNumber: wanted ? state.nextRecordNumber : 0,
      expectedNextSeq,
      nextProducer: options.producer === undefined ? () => unnamedProducer(this.#ports) : undefined,
      signal,
      onRelease: () => this.#appenders.delete(appender),
      onInterruption: options.onInterruption,
      onResumption: options.onResumption,
    });
    this.#appenders.add(appender);
    return appender;
  }

  /**
   * Opens an appender for all shards of a topic; with a named producer, for the one shard that has it.
   *
   * @throws LogboomError STREAM_NOT_FOUND
   */
  async topicAppender(topic: string, options: TopicAppenderOptions = {}): Promise<TopicAppender> {
    const { key: givenKey, refreshMs = 5000, ...ofShard } = options;
    const { signal, producer } = options;
    const key = keyOf(givenKey instanceof Uint8Array ? Uint8Array.from(givenKey) : givenKey);
    const labels = copyOfLabels(options.labels);
    const producerId = producer === false ? undefined : producer?.id;
    const { shard, shardCount, topicEpoch } = await this.shardOf(topic, { producerId, key }, { signal });
    return TopicAppender.open({
      topic,
      shardCount,
      producerShard: producerId === undefined ? undefined : shard,
      key,
      labels,
      refreshMs,
      onSecondArgument: (given) => this.#ignoredFields.checkSecondArgument(given),
      countShards: async () => {
        const now = await this.#shardLookup.topic(topic, { signal });
        // The shards of a later topic of the same name are not this one's.
        return now.epoch === topicEpoch ? now.shardCount : 0;
      },
      openShard: (index, count) => {
        const shares = pendingShares(ofShard, producerId === undefined ? count : 1);
        return this.#appender(shardName(topic, index), { ...ofShard, ...shares, labels }, { isOfTopic: true });
      },
      ports: this.#ports,
      random: this.#connection.options.random,
      logger: this.#connection.options.logger,
    });
  }

  /**
   * Returns the shard of a topic that a topic appender would choose for one source, for callers that send batches with
   * {@link append}.
   *
   * @throws LogboomError STREAM_NOT_FOUND
   */
  shardOf(topic: string, source: RecordSource, options: CallOptions = {}): Promise<ChosenShard> {
    return chooseShard(this.#shardLookup, topic, source, options);
  }

  get #shardLookup(): ShardLookup {
    return {
      // The lookup uses GetStream, which servers without topics have too. A further shard, named by itself, is one
      // stream.
      topic: async (name, options) => {
        const { shardCount, epoch } = await this.streams.get(name, options);
        return { shardCount: Math.max(1, shardCount), epoch };
      },
      knows: async (stream, producerId, options) => (await this.producer(stream, producerId, options)).known,
      random: this.#connection.options.random,
    };
  }

  /** Returns a producer's position, from which a restarted producer continues. */
  async producer(stream: string, producerId: string, options: CallOptions = {}): Promise<ProducerState> {
    const request = { stream, producerId };
    const bounds = { ...options, stream, idempotent: true };
    const state = await this.#connection.unary(methods.GetProducer, request, bounds);
    return { ...state, lastSeq: state.nextRecordNumber > 0 ? state.lastSeq : undefined };
  }

  /** Reads one page of a stream. Of a topic that is only the first shard, which gives a warning unless it is named `TOPIC#0`. */
  readPage(stream: string, options: ReadPageOptions = {}): Promise<Page> {
    return readPage(this.#reader, this.#shardWarning.targetOf(stream), options);
  }

  /** Yields pages until the limit or the end of the stream, and prefetches the next page. */
  readPages(stream: string, options: ReadOptions = {}): AsyncIterableIterator<Page> {
    return readPages(this.#reader, this.#shardWarning.targetOf(stream), options);
  }

  /** Works like {@link readPages}, but yields single records. */
  async *read(stream: string, options: ReadOptions = {}): AsyncIterableIterator<LogRecord> {
    for await (const page of this.readPages(stream, options)) yield* page;
  }

  /**
   * Yields the records from a position on, and then new records as they are appended. The tail resumes after a lost
   * connection.
   */
  async *tail(stream: string, options: TailOptions = {}): AsyncIterableIterator<LogRecord> {
    for await (const page of this.tailPages(stream, options)) yield* page;
  }

  /** Works like {@link tail}, but yields the records in the pages in which they arrive. */
  tailPages(stream: string, options: TailOptions = {}): AsyncIterableIterator<TailPage> {
    return tailPages(this.#reader, this.#shardWarning.targetOf(stream), options);
  }

  /**
   * Reads one page of a topic: its shards merged by append time, each record with its `shard`. `fromSeq`,
   * `expectedEpoch` and `minLsn` count within one shard, and are refused where there are several.
   */
  readTopicPage(topic: string, options: ReadPageOptions = {}): Promise<Page> {
    return readPage(this.#reader, { name: topic, isTopic: true }, options);
  }

  /** Works like {@link readPages}, for a topic. */
  readTopicPages(topic: string, options: ReadOptions = {}): AsyncIterableIterator<Page> {
    return readPages(this.#reader, { name: topic, isTopic: true }, options);
  }

  /** Works like {@link readTopicPages}, but yields single records. */
  async *readTopic(topic: string, options: ReadOptions = {}): AsyncIterableIterator<LogRecord> {
    for await (const page of this.readTopicPages(topic, options)) yield* page;
  }

  /** Works like {@link tail}, for all shards of a topic, including those that are added meanwhile. */
  async *tailTopic(topic: string, options: TailOptions = {}): AsyncIterableIterator<LogRecord> {
    for await (const page of this.tailTopicPages(topic, options)) yield* page;
  }

  /** Works like {@link tailTopic}, but yields the records in the pages in which they arrive. */
  tailTopicPages(topic: string, options: TailOptions = {}): AsyncIterableIterator<TailPage> {
    return tailPages(this.#reader, { name: topic, isTopic: true }, options);
  }

  /**
   * Returns a member of a consumer group to iterate over. The member gets the records of its share of the topics'
   * shards, in order per shard and at least once. See docs/read/groups.md.
   */
  consume(topics: string | readonly string[], options: ConsumeOptions): Consumer {
    const parts = {
      reader: this.#reader,
      streams: this.streams,
      topics: this.topics,
      groups: this.groups,
      open: this.#consumers,
    };
    return checked(new Consumer(parts, consumerSettings(topics, options)), this.#optionWarnings);
  }

  /**
   * Builds an application's state from the newest snapshot and the stream's later records. See docs/read/state.md.
   *
   * @throws LogboomError STREAM_NOT_FOUND, STREAM_IS_SHARD, or INVALID_ARGUMENT for a stream with a retention
   */
  replicatedState<State>(stream: string, options: ReplicatedStateOptions<State>): Promise<ReplicatedState<State>> {
    const parts = {
      reader: this.#reader,
      streams: this.streams,
      cluster: this.cluster,
      append: this.append.bind(this),
      snapshotting: this.#snapshotting,
      warn: this.#warn,
    };
    return openReplicatedState(parts, stream, options).then((state) => checked(state, this.#optionWarnings));
  }

  /** Returns the records around one record, by position and not by time. */
  context(stream: string, seq: number, options: ContextOptions = {}): Promise<ContextRecords> {
    return readContext(this.#reader, stream, seq, options);
  }

  /**
   * Flushes and closes the appenders, closes the consumers, and then closes the connections. Tails and verifications
   * end with CLOSED. A request in flight may still get its response, and is not retried. Rejects with the first
   * unreported failure of an appender, but closes the client in any case.
   */
  async close(): Promise<void> {
    this.#isClosing = true;
    const closings = await Promise.allSettled([...this.#appenders, ...this.#consumers].map((open) => open.close()));
    // A short-lived process would otherwise never complete a snapshot.
    await Promise.allSettled(this.#snapshotting);
    for (const writer of this.#writers) writer.close();
    this.#connection.close();
    this.#compressor.close();
    for (const closing of closings) if (closing.status === 'rejected') throw closing.reason;
  }

  /** A cluster that takes no labels is asked again now and then: it may have been upgraded. */
  async #limits({ signal, deadlineMs }: CallOptions): Promise<Limits> {
    const nowMs = this.#ports.clock.monotonicMs();
    const limits = await this.cluster.limits({ signal, deadlineMs });
    this.#limitsAskedAtMs ??= nowMs;
    if (limits.labels !== undefined || nowMs - this.#limitsAskedAtMs < limitsAgeMsMax) return limits;
    this.#limitsAskedAtMs = nowMs;
    return (await this.cluster.describe({ signal, deadlineMs, ownView: true })).limits;
  }
}

checkMethods('', LogboomClient, clientRules);

function connectionOf(options: ClientOptions, ports: ClientPorts): Connection {
  const addresses = (options.addresses ?? (options.address ?? defaultAddress).split(','))
    .map((address) => address.trim())
    .filter((address) => address !== '');
  if (addresses.length === 0) throw new RangeError('no address is given');
  for (const address of addresses) checkAddress(address);
  return new Connection({
    addresses,
    credentials: new Credentials(options, addresses, () => ports.clock.monotonicMs()),
    deadlineMs: options.deadlineMs ?? 10_000,
    retry: { ...defaultRetry, ...options.retry },
    queryDefaults: options.queryDefaults,
    logger: options.logger ?? noLogger,
    random: options.random ?? ports.random,
    ports,
  });
}

const codecOf = (name: 'zstd' | 'none'): Codec => Codec[name];

function appenderLimits(options: AppenderOptions, server: Limits): AppenderLimits {
  const limits = { ...defaultAppenderLimits };
  limits.backlogBatchBytesMax = options.batchBytesMax ?? limits.backlogBatchBytesMax;
  for (const name of Object.keys(limits) as (keyof AppenderLimits)[]) {
    const given = options[name];
    if (given === undefined) continue;
    if (!(given >= 1)) throw new RangeError(`${name} must be at least 1, not ${given}`);
    limits[name satisfies string] = given;
  }
  return {
    ...limits,
    batchBytesMax: Math.min(limits.batchBytesMax, server.batchBytes),
    backlogBatchBytesMax: Math.min(limits.backlogBatchBytesMax, server.batchBytes),
    batchRecordsMax: Math.min(limits.batchRecordsMax, server.batchRecords),
  };
}

/** The shards of a topic share the default bounds of memory, down to a sixteenth for each. */
function pendingShares(options: AppenderOptions, shardCount: number): Partial<AppenderLimits> {
  const share = (name: 'pendingBytesMax' | 'pendingRecordsMax'): number =>
    options[name] ?? Math.ceil(defaultAppenderLimits[name] / Math.min(shardCount, 16));
  return { pendingBytesMax: share('pendingBytesMax'), pendingRecordsMax: share('pendingRecordsMax') };
}

function unnamedProducer({ makeId }: ClientPorts): {
  readonly id: string;
  readonly epoch: number;
  readonly takeOver?: boolean;
} {
  return { id: `auto-${makeId()}`, epoch: 0 };
}

function checkAddress(address: string): void {
  if (/^https?:\/\//i.test(address)) {
    const message = `an address is the HOST:PORT of the gRPC listener, not "${address}": leave "${address.split('//')[0]}//" out`;
    throw new LogboomError('INVALID_ARGUMENT', message, { facts: { address } });
  }
  const port = /:(\d{1,5})$/.exec(address)?.[1];
  if (port !== undefined && Number(port) >= 1 && Number(port) <= 65535) return;
  throw new LogboomError('INVALID_ARGUMENT', `an address is HOST:PORT, not "${address}"`, { facts: { address } });
}
