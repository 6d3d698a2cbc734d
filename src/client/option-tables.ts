/** The options of every public method. The compiler reports an option or a method that is missing here, or of another type. */
import { Access } from './admin/access.js';
import { Agents, Pipelines } from './admin/agents.js';
import { Alerts } from './admin/alerts.js';
import { Cluster } from './admin/cluster.js';
import { DivergedStates } from './admin/diverged-states.js';
import { Erasures } from './admin/erasures.js';
import { Exports } from './admin/exports.js';
import { Groups } from './admin/groups.js';
import { IngestRules } from './admin/ingest-rules.js';
import { Owners } from './admin/owners.js';
import { Recovery } from './admin/recovery.js';
import { Streams } from './admin/streams.js';
import { Topics } from './admin/topics.js';
import { Views } from './admin/views.js';
import type { AppendBatchOptions } from './append/append.js';
import type { CheckpointWriterOptions } from './append/checkpoint-writer.js';
import { Checkpoints, type UpdateCheckpointOptions } from './append/checkpoints.js';
import type { AppenderOptions, ClientOptions, TopicAppenderOptions } from './client-options.js';
import type { TlsOptions } from './common/credentials.js';
import type { RetryOptions } from './common/retry.js';
import { Consumer } from './consume/consumer.js';
import type { ConsumeOptions } from './consume/options.js';
import { checkMethods } from './options/checks.js';
import { anyObject, call, callback, either, flag, list, nanos, number, object, oneOf } from './options/rules.js';
import { required, signal, text, whole } from './options/rules.js';
import type { ContextOptions, ReadOptions } from './read/reader.js';
import type { TailOptions } from './read/tail.js';
import { Search, type HitOptions, type QueryTailOptions } from './search/search.js';
import { Sql, type SqlOptions } from './sql/sql.js';
import type { ReplicatedStateOptions } from './state/options.js';
import { Instance as StateInstance } from './state/replicated-state.js';
import type { CheckpointChange } from './wire/checkpoint-change.js';
import type { StaleOptions } from './wire/staleness.js';

const codec = oneOf('zstd', 'none');
const start = oneOf('oldest', 'newest');
const limit = either(whole, oneOf(Infinity));
/** `keyOf` takes more than the types say, and names a key that it refuses. */
const key = { ...text, fits: (): boolean => true };
const stale = { stale: flag, onStaleness: callback };
const bound = { stale: flag, minLsn: whole };
const outages = { onInterruption: callback, onResumption: callback };

const backoff = { attemptsMax: number, initialDelayMs: number, delayMsMax: number };
export const clientOptions = object<ClientOptions>({
  address: text,
  addresses: list,
  codec,
  deadlineMs: number,
  retry: object<Partial<RetryOptions>>({ ...backoff, awaitsMajority: flag }),
  queryDefaults: object<StaleOptions>(stale),
  logger: anyObject,
  random: callback,
  tls: either(object<TlsOptions>({ caFile: text, certFile: text, keyFile: text, serverName: text }), flag),
  token: text,
  tokenFile: text,
  allowPlaintextToken: flag,
});

const guards = { fencingToken: text, expectedEpoch: whole };
const producer = object<UpdateCheckpointOptions['producer']>({
  id: required(text),
  epoch: whole,
  firstRecordNumber: required(whole),
});
const checkpoint = object<CheckpointChange>({ version: required(whole), set: anyObject, remove: anyObject });
type NamedProducer = Exclude<AppenderOptions['producer'], false | undefined>;
const sending = { signal, codec, fencingToken: text, inFlightBatchesMax: number, giveUpAfterMs: number, ...outages };
const appending = {
  ...sending,
  producer: either(object<NamedProducer>({ id: required(text), epoch: whole, takeOver: flag }), oneOf(false)),
  labels: anyObject,
  batchBytesMax: number,
  backlogBatchBytesMax: number,
  batchRecordsMax: number,
  gatherBytes: number,
  pendingBytesMax: number,
  pendingRecordsMax: number,
};
const writing = object<CheckpointWriterOptions>({ ...sending, keyed: flag, onRoom: callback });

const reading = { ...bound, fromSeq: whole, sinceMs: number, last: whole, pageToken: text, maxBytes: whole };
const read = call<ReadOptions>({ ...reading, reverse: flag, limit, expectedEpoch: whole, archive: text });
const tail = call<TailOptions>({ ...reading, ...outages, resumeForMs: number });
// Methods that share a rule warn only once together, so the others get copies.
const [readTopic, tailTopic] = [{ ...read }, { ...tail }];

export const clientRules = {
  append: call<AppendBatchOptions>({
    expectedNextSeq: whole,
    ...guards,
    producer,
    codec,
    labels: anyObject,
    checkpoint,
  }),
  appender: object<AppenderOptions>({ ...appending, expectedNextSeq: whole }),
  topicAppender: object<TopicAppenderOptions>({ ...appending, key, refreshMs: number }),
  read,
  readPages: read,
  readPage: { ...read },
  readTopic,
  readTopicPages: readTopic,
  readTopicPage: { ...read },
  tail,
  tailPages: tail,
  tailTopic,
  tailTopicPages: tailTopic,
  context: call<ContextOptions>({
    ...bound,
    before: whole,
    after: whole,
    sameProducer: flag,
    maxBytes: whole,
    expectedEpoch: whole,
  }),
  consume: required(
    object<ConsumeOptions>({
      group: required(text),
      start,
      commit: oneOf('auto', 'manual'),
      commitIntervalMs: number,
      sessionTimeoutMs: number,
      processingTimeoutMs: number,
      bufferBytes: number,
      untilEnd: flag,
      clientId: text,
      signal,
      onLoss: callback,
      onAssign: callback,
      onRevoke: callback,
      ...outages,
    }),
  ),
  replicatedState: required(
    call<ReplicatedStateOptions<unknown>>({
      name: required(text),
      initial: required(callback),
      apply: required(callback),
      serialize: required(callback),
      deserialize: required(callback),
      snapshotEvery: number,
      trim: flag,
      skipErased: flag,
      onSnapshotError: callback,
    }),
  ),
  close: null,
};

const retention = { retentionAgeMs: whole, retentionBytes: whole, localAgeMs: whole, localBytes: whole };
const switches = { indexDisabled: flag, protected: flag, keepAll: flag };
const topic = { shards: whole, ...retention, ...switches, time: text, timeZone: text, rateLimit: whole };

checkMethods('topics.', Topics, {
  create: call({ ...topic, ifNotExists: flag }),
  get: call(stale),
  list: call({ ...stale, prefix: text }),
  update: required(call(topic)),
  delete: call({ expectedEpoch: whole }),
});
checkMethods('streams.', Streams, {
  create: call({ ...retention, fencingToken: text, ifNotExists: flag }),
  get: call(bound),
  list: call({ ...stale, prefix: text }),
  update: required(call({ ...retention, fencingToken: text, expectedFencingToken: text })),
  deleteBefore: call({ expectedEpoch: whole }),
  delete: call({ expectedEpoch: whole }),
});
checkMethods('checkpoints.', Checkpoints, {
  read: call({ expectedEpoch: whole }),
  takeOver: call(guards),
  update: required(call({ ...guards, producer: required(producer), checkpoint: required(checkpoint) })),
  writer: writing,
  plainWriter: { ...writing },
});
checkMethods('groups.', Groups, {
  list: call({ topic: text, withLag: flag }),
  checkpoints: call({ topics: list }),
  reset: required(call({ to: required(either(start, anyObject)), topic: text, shards: list, dryRun: flag })),
});
checkMethods("a consumer's ", Consumer, {
  pages: object({ recordsMax: number }),
  markProcessed: null,
  commit: null,
  stop: null,
  close: null,
});
checkMethods("a state's ", StateInstance, {});

const range = { topics: list, startNanos: nanos, endNanos: nanos };
const scope = { ...range, ...stale, allowPartial: flag };
const query = { ...scope, onGap: callback, onProgress: callback };
const paging = { limit, pageToken: text, budgetMs: number };
const sources = { ...scope, onGap: callback, selector: text, limit: whole };
const hits = call<HitOptions>({ ...query, ...paging, reverse: flag, pageSize: whole });
const hitTail = object<QueryTailOptions>({
  ...outages,
  signal,
  resumeForMs: number,
  onGap: callback,
  topics: list,
  tailToken: text,
});
checkMethods('search.', Search, {
  compile: call({ preferLogql: flag }),
  whyEmpty: call({ ...scope, knownEmpty: flag }),
  page: call({ ...query, ...paging, reverse: flag }),
  pages: hits,
  hits,
  metrics: call({ ...query, stepMs: whole }),
  metricPages: call({ ...query, stepMs: whole, budgetMs: number, pageToken: text }),
  patterns: call({ ...query, stepMs: whole, compareMs: whole, byLevel: flag, each: flag }),
  tail: hitTail,
  tailPages: hitTail,
  sources: call({ ...sources, by: list }),
  labelNames: call(sources),
  labelValues: call(sources),
  context: call({ ...stale, before: whole, after: whole }),
});

const reports = { onGap: callback, onProgress: callback, onNotice: callback, onStats: callback };
const statement = { ...stale, ...reports, parameters: list, noPushdown: flag };
const sql = call<SqlOptions>({ ...statement, keepJson: flag });
checkMethods('sql.', Sql, {
  query: sql,
  rows: sql,
  pages: sql,
  text: required(call({ ...statement, format: required(oneOf('json', 'csv', 'raw-csv')) })),
});

const files = { compression: text, columns: list, rawCsv: flag, fileBytes: whole, fileAgeMs: whole, partitionBy: text };
const exported = { topic: required(text), location: required(text), format: oneOf('parquet', 'csv', 'json') };
checkMethods('exports.', Exports, {
  create: required(call({ ...exported, ...files, filter: text, holdBytes: whole, start, adopt: flag })),
  list: call({ topic: text }),
});
checkMethods('alerts.', Alerts, {
  apply: call({ replace: flag, dryRun: flag }),
  rules: call({ namespace: text, group: text, rule: text, withoutAlerts: flag }),
  list: call({ namespace: text, group: text, rule: text, fingerprint: text, withLines: flag }),
  delete: call({ group: text }),
  test: required(call({ startUnixMs: required(whole), endUnixMs: whole, namespace: text })),
});
checkMethods('erasures.', Erasures, {
  preview: call({ ...range, scopeToken: text }),
  erase: call({ ...range, scopeToken: text }),
  list: call({ id: text }),
});
checkMethods('recovery.', Recovery, {
  plan: required(call({ beforeUnixMs: required(number), into: text })),
  run: call({ despiteErasures: flag, onProgress: callback }),
});
checkMethods('access.', Access, { createToken: call({ expiresUnixMs: whole }) });
checkMethods('views.', Views, {
  apply: call({ fromFile: flag, force: flag, dryRun: flag }),
  delete: call({ version: text, onKept: callback }),
});
checkMethods('owners.', Owners, { change: call({ newOwner: text, kind: text, name: text }) });
checkMethods('pipelines.', Pipelines, {
  apply: call({ dryRun: flag }),
  list: call({ group: text }),
  rollback: call({ version: whole }),
});
checkMethods('ingestRules.', IngestRules, { apply: call({ resetTopics: flag }) });
checkMethods('agents.', Agents, { list: call({ group: text }) });
checkMethods('divergedStates.', DivergedStates, {});
checkMethods('cluster.', Cluster, {
  describe: call({ ownView: flag }),
  partitions: call({ withMetadata: flag }),
  listSnapshots: call({ withTimes: flag }),
  adoptRepository: call({ allowEmpty: flag }),
  trim: call({ dryRun: flag }),
  giveUpSegments: call({ segments: list, dryRun: flag, force: flag }),
  reindexSegment: call({ topics: list, belowId: whole, dryRun: flag }),
  transferLeadership: call({ node: whole }),
  drainNode: call({ cancel: flag }),
  verifyPartition: call({ node: whole, onProgress: callback }),
});
