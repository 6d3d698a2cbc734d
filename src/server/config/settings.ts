/**
 * Every setting of a node, once. The configuration file, the flags, the environment variables, docs/reference/configuration.md and
 * the type {@link Configuration} all come from this table.
 */
import { defaultWalTargetBytes } from '../../core/partition/manager/partition-manager-options.js';
import { defaultFlushSchedulerOptions } from '../../core/state-store/flush/flush-decision.js';
import { listenerSettings } from './listener-settings.js';
import { alertSettings } from './alert-settings.js';
import { exportSettings } from './export-settings.js';
import { logSettings } from './log-settings.js';
import { memoryBytesMin } from './memory-budgets.js';
import { querySettings } from './query-settings.js';
import { coldReadSettings } from './cold-read-settings.js';
import { sealingSettings } from './sealing-settings.js';
import { sqlSettings } from './sql-settings.js';
import { topicSettings } from './topic-settings.js';
import {
  addresses,
  bytes,
  durationMs,
  file,
  flag,
  integer,
  listedNodes,
  oneOf,
  optionalBytes,
  optionalInteger,
  someOf,
  text,
} from './setting-kinds.js';
import type { Setting } from './setting-kinds.js';

const kib = 2 ** 10;
const mib = 2 ** 20;
const gib = 2 ** 30;
const tib = 2 ** 40;
const secondMs = 1000;
const minuteMs = 60 * secondMs;
const dayMs = 24 * 60 * minuteMs;
/** Between nodes an entry of the log travels in one frame, which has 64 MiB at most, with all that is around the batch. */
const largestBatchBytes = 63 * mib;

export const settings = {
  nodeId: integer({
    default: 1,
    min: 1,
    max: 65_535,
    description:
      'Id of the node, unique in its cluster. Once the node is in a cluster, its data directory is tied to this id.',
  }),
  nodeName: text({
    default: '',
    lengthMax: 128,
    defaultText: 'node-<nodeId>',
    description: 'Name of the node in status, logs and metrics.',
  }),
  zone: text({
    default: 'default',
    lengthMax: 128,
    description: 'Failure domain of the node: replicas of a partition are spread over zones.',
  }),
  dataDir: text({
    default: 'data',
    isPath: true,
    min: 1,
    lengthMax: 1024,
    description: 'Directory for all data of the node. A relative path is resolved against the working directory.',
  }),
  host: text({
    default: '127.0.0.1',
    min: 1,
    description:
      'Listen address for gRPC; :: is all addresses, of IPv6 and IPv4. A non-loopback address requires tls.certificateFile, and security.tokensFile or tls.clientCaFile.',
  }),
  port: integer({ default: 7400, min: 0, max: 65_535, description: 'Port for gRPC; 0 picks a free port.' }),
  httpHost: text({
    default: '127.0.0.1',
    min: 1,
    description:
      'Listen address for metrics and health checks. This listener is never encrypted; for a non-loopback address, see security.allowInsecureListen.',
  }),
  httpPort: optionalInteger({
    default: undefined,
    min: 0,
    max: 65_535,
    defaultText: 'port + 1',
    description: 'Port for metrics and health checks; 0 picks a free port.',
  }),
  advertisedAddresses: addresses({
    default: [],
    defaultText: 'the listen address',
    description: 'Addresses that the node advertises to clients, if they differ from the listen address.',
  }),
  partitions: integer({
    default: 8,
    min: 1,
    max: 1024,
    description: 'Number of partitions that hold streams. Fixed when the data directory is created.',
  }),
  memoryBytes: optionalBytes({
    default: undefined,
    min: memoryBytesMin,
    max: 64 * tib,
    defaultText: 'no limit',
    description:
      "Memory that the node may use, such as its container's limit. It lowers the defaults of the memory budgets to fit (docs/operate/operations.md). Settings that you give are not changed.",
  }),
  cluster: {
    nodes: listedNodes({
      default: [],
      description:
        'Initial members of a new cluster, including this node, each with its peer address. Use the same list on every node. Once the cluster is formed, its metadata defines the membership. Without this and cluster.join, the node is a single-node cluster.',
    }),
    join: addresses({
      default: [],
      defaultText: 'none',
      description:
        'Peer addresses of one or more members of an existing cluster. A node with an empty data directory joins through them. A member falls back on them when it cannot find its peers.',
    }),
    autoJoin: flag({
      default: false,
      description:
        'Lets all nodes share one cluster.nodes while the cluster grows. A node that is not listed, or that finds the listed nodes in a cluster without it, joins them instead of exiting. The list may then have a single node.',
    }),
    linkHost: text({
      default: '',
      defaultText: 'host',
      description:
        'Listen address for peer connections (links) between nodes. A non-loopback address requires cluster.linkCertificateFile.',
    }),
    linkPort: optionalInteger({
      default: undefined,
      min: 1,
      max: 65_535,
      defaultText: 'port + 2',
      description: 'Port for peer connections.',
    }),
    linkCertificateFile: file({
      description:
        'PEM certificate chain for peer connections (leaf first, then intermediates). Setting it enables mutual TLS between nodes. Set it on all nodes or on none.',
    }),
    linkKeyFile: file({ description: 'PEM private key for cluster.linkCertificateFile.' }),
    linkCaFile: file({ description: 'PEM CA certificates for verifying other nodes on peer connections.' }),
    linkServerName: text({
      default: '',
      defaultText: 'the host of each node in cluster.nodes',
      description: "Name to expect in every node's peer certificate, instead of that node's host.",
    }),
    replicationFactor: optionalInteger({
      default: undefined,
      min: 1,
      max: 7,
      defaultText: '3, or the number of nodes when that is less',
      description:
        'Replicas per partition when the cluster is formed. Change it later with "logboom cluster set replication-factor N".',
    }),
    heartbeatMs: durationMs({
      default: 100,
      min: 10,
      max: 10 * secondMs,
      description: "Interval between heartbeats from a partition's leader to its followers.",
    }),
    electionTimeoutMs: durationMs({
      default: 500,
      min: 50,
      max: minuteMs,
      description:
        'Time without a leader heartbeat before a follower starts an election. Randomized between one and two times this value.',
    }),
    leaseDriftBound: optionalInteger({
      default: undefined,
      min: 2,
      max: 4,
      defaultText: 'none: a quorum confirms every read',
      description:
        'Enables leader leases, so that a leader answers reads without contacting a quorum. The value is the maximum ratio between the rates of the fastest and the slowest clock in the cluster. If clocks drift more, a read may miss an acknowledged append (docs/operate/cluster.md). Use the same value on every node.',
    }),
  },
  security: {
    tokensFile: file({
      description:
        'File that lists the tokens and their permissions (docs/operate/security.md). Setting it makes gRPC, the HTTP API and the Kafka and PostgreSQL listeners require a token. Changes take effect within a second or two.',
    }),
    allowInsecureListen: someOf(['grpc', 'http', 'links', 'api', 'kafka', 'postgres', 'syslog', 'lumberjack'], {
      default: [],
      description:
        'Listeners that may use a non-loopback address without being secured. Anyone who reaches grpc, api, kafka or links can then read, write, delete or replace all data. Anyone who reaches postgres can read all records. Anyone who reaches syslog or lumberjack can write records, and http exposes metrics.',
    }),
  },
  tls: {
    certificateFile: file({
      description:
        'PEM certificate chain (leaf first, then intermediates). Setting it enables TLS for gRPC, the HTTP API and the Kafka and PostgreSQL listeners, and by default for syslog over TCP and Lumberjack. Changes take effect within a second or two.',
    }),
    keyFile: file({ description: 'PEM private key for tls.certificateFile.' }),
    clientCaFile: file({
      description:
        'PEM CA certificates for verifying clients. Setting it enables mutual TLS: clients without a valid certificate are rejected.',
    }),
    nodeCaFile: file({
      defaultText: 'the CAs that Node.js trusts',
      description:
        "PEM CA certificates for verifying another node's gRPC certificate when a request is forwarded to it.",
    }),
  },
  ...listenerSettings,
  ...topicSettings,
  ...querySettings,
  ...sqlSettings,
  ...exportSettings,
  ...alertSettings,
  limits: {
    recordBytes: bytes({
      default: mib,
      min: kib,
      max: largestBatchBytes,
      description: 'Maximum encoded size of a record.',
    }),
    batchBytes: bytes({
      default: 8 * mib,
      min: kib,
      max: largestBatchBytes,
      description: 'Maximum encoded size of a batch, before compression.',
    }),
    batchRecords: integer({
      default: 10_000,
      min: 1,
      max: 1_000_000,
      description: 'Maximum number of records in a batch.',
    }),
    attributesPerRecord: integer({
      default: 64,
      min: 0,
      max: 10_000,
      description: 'Maximum number of attributes per record.',
    }),
    attributeBytesPerRecord: bytes({
      default: 16 * kib,
      min: 0,
      max: mib,
      description: "Maximum total size of a record's attribute keys and values.",
    }),
    pageRecords: integer({
      default: 10_000,
      min: 1,
      max: 10_000,
      description: 'Maximum number of records in one page of a read.',
    }),
    streams: integer({
      default: 20_000,
      min: 1,
      max: 10_000_000,
      description: 'Maximum number of streams on the node.',
    }),
    producersPerStream: integer({
      default: 100_000,
      min: 1,
      max: 10_000_000,
      description:
        'Maximum number of producers per stream. Only those that have appended within producers.expiryMs count.',
    }),
  },
  append: {
    inFlightBytes: bytes({
      default: 64 * mib,
      min: kib,
      max: 16 * gib,
      description: 'Maximum bytes of appends in flight on the node. Further appends are rejected with QUEUE_FULL.',
    }),
    inFlightItems: integer({
      default: 8192,
      min: 1,
      max: 1_000_000,
      description: 'Maximum number of appends in flight on the node. Further appends are rejected with QUEUE_FULL.',
    }),
    sessionInFlightBytes: bytes({
      default: 16 * mib,
      min: kib,
      max: gib,
      description:
        'Maximum bytes in flight per append session. At the limit, HTTP/2 flow control slows the client down.',
    }),
    sessionInFlightItems: integer({
      default: 1024,
      min: 1,
      max: 100_000,
      description:
        'Maximum number of appends in flight per append session. At the limit, HTTP/2 flow control slows the client down.',
    }),
  },
  read: {
    inFlightBytes: bytes({
      default: 96 * mib,
      min: kib,
      max: 16 * gib,
      description:
        'Memory budget for pages that are being read or sent to clients. Each read counts with its max_bytes, and further reads wait. A second budget of the same size holds the stored batches that pages are cut from.',
    }),
    waitingItems: integer({
      default: 1000,
      min: 0,
      max: 1_000_000,
      description:
        'Maximum number of reads that wait for read.inFlightBytes. Further reads are rejected with QUEUE_FULL.',
    }),
    sendTimeoutMs: durationMs({
      default: 30 * secondMs,
      min: 100,
      max: 10 * minuteMs,
      description:
        'Timeout for sending a page to a client while other reads wait for read.inFlightBytes. When it expires, the connection is closed.',
    }),
    tailBytes: bytes({
      default: 256 * kib,
      min: kib,
      max: 64 * mib,
      description:
        'Maximum size of a tail message, which limits the memory that a slow reader uses. A larger record is sent in a message of its own and counts against read.inFlightBytes.',
    }),
    tails: integer({
      default: 1000,
      min: 0,
      max: 1_000_000,
      description: 'Maximum number of concurrent tails. Further tails are rejected with QUEUE_FULL.',
    }),
    tailKeepaliveMs: durationMs({
      default: 10 * secondMs,
      min: 100,
      max: 10 * minuteMs,
      description: 'Interval between keepalive messages on a tail that has no new records.',
    }),
  },
  wal: {
    segmentBytes: bytes({
      default: 64 * mib,
      min: mib,
      max: gib,
      multipleOf: 4 * kib,
      description: 'Size of a segment file of the write-ahead log. The largest batch must fit into half of it.',
    }),
    cacheBytes: bytes({
      default: 16 * mib,
      min: mib,
      max: 16 * gib,
      description: 'Size of the in-memory cache of recent log entries, shared by all partitions.',
    }),
    spareSegments: integer({
      default: 2,
      min: 0,
      max: 64,
      description:
        'Number of preallocated or recycled segment files kept ready, so that appends need not wait for a new one.',
    }),
    targetBytes: bytes({
      default: defaultWalTargetBytes,
      min: mib,
      max: defaultWalTargetBytes,
      description:
        'Size of the write-ahead log above which partitions with little or no traffic flush or take a snapshot, so that their entries do not keep old segments. Spare segments come on top. A smaller one saves disk, and wakes idle partitions more often.',
    }),
  },
  stateStore: {
    dirtyBudgetBytes: bytes({
      default: defaultFlushSchedulerOptions.budgetBytes,
      min: mib,
      max: 64 * gib,
      description:
        'Budget for the unflushed bytes of all state stores on the node. Above it, the store with the most is flushed.',
    }),
    flushBytes: bytes({
      default: defaultFlushSchedulerOptions.storeBytes,
      min: 64 * kib,
      max: 16 * gib,
      description:
        'Unflushed bytes at which a state store is flushed. Each flush uses a random 75% to 100% of this value, so that replicas do not flush at the same time.',
    }),
    flushAgeMs: durationMs({
      default: defaultFlushSchedulerOptions.ageMs,
      min: 100,
      max: dayMs,
      description:
        'Age of the oldest unflushed write at which a state store is flushed. Each flush uses a random 75% to 100% of this value, so that replicas do not flush at the same time. After 60 small flushes in a row, a store with little traffic is flushed only once per 36 such intervals (6 minutes by default).',
    }),
    blockCacheBytes: bytes({
      default: 256 * kib,
      min: 0,
      max: 16 * gib,
      description: "Size of the LevelDB block cache, for each of a state store's two databases.",
    }),
    compareEveryMs: durationMs({
      default: 10 * minuteMs,
      min: secondMs,
      max: 30 * dayMs,
      description:
        "Approximate interval between consistency checks of a partition's replicas, if anything was appended since the last check. Every snapshot also runs one.",
    }),
  },
  trim: {
    mode: oneOf(['auto', 'archived', 'persisted', 'none'], {
      default: 'auto',
      description:
        'When Raft log entries are trimmed. archived: once a snapshot in the repository covers them. persisted: once the state store has flushed them (single node only). none: never. auto: archived in a cluster or if a repository is set, otherwise persisted.',
    }),
    marginEntries: integer({
      default: 0,
      min: 0,
      max: 1_000_000_000,
      description:
        'Number of log entries to keep below the archived LSN, in mode archived, unless a disk is running out.',
    }),
    delayMs: durationMs({
      default: 10 * minuteMs,
      min: 0,
      max: 30 * dayMs,
      description:
        'Delay between archiving a snapshot and trimming the log up to it. A replica that was down for less than this catches up from the log and needs no snapshot. The delay is skipped while a disk is running out.',
    }),
    bootstrapHoldMs: durationMs({
      default: 30 * minuteMs,
      min: 0,
      max: 7 * dayMs,
      description:
        'Maximum time for which a replica that is installing a snapshot blocks trimming. It doubles whenever the replica needs another snapshot because the log was trimmed in the meantime.',
    }),
  },
  snapshots: {
    repository: text({
      default: '',
      lengthMax: 2048,
      isPath: true,
      description:
        'Snapshot repository: a directory that all nodes can access, file:///path, gs://bucket/prefix, or s3://bucket/prefix?region=...&endpoint=...&path-style=true. Use the same repository on every node. Empty disables snapshots.',
    }),
    automatic: flag({
      default: true,
      description: 'Takes snapshots automatically if a repository is set.',
    }),
    logBytes: bytes({
      default: 256 * mib,
      min: 64 * kib,
      max: 16 * tib,
      description: "A partition's next snapshot is due after this many bytes of log entries.",
    }),
    maxAgeMs: durationMs({
      default: 5 * minuteMs,
      min: secondMs,
      max: 30 * dayMs,
      description:
        'The recovery point: a partition takes a snapshot in time to archive each record within about this long after its append. An idle partition takes none.',
    }),
    keep: integer({ default: 3, min: 1, max: 1000, description: 'Number of newest snapshots to keep per partition.' }),
    keepHourly: optionalInteger({
      default: undefined,
      min: 0,
      max: 1000,
      defaultText: 'as snapshots.keep; 0 if snapshots.maxAgeMs is changed',
      description: 'Also keeps the first snapshot of each hour, for this many hours in which the partition took one.',
    }),
    concurrent: integer({
      default: 1,
      min: 1,
      max: 64,
      description:
        'Maximum number of snapshots that the node takes at a time. The same limit applies separately to states that it streams to other nodes, and to snapshots that it installs.',
    }),
    bytesPerSecond: bytes({
      default: 0,
      min: 0,
      max: tib,
      defaultText: 'no limit',
      description:
        'Rate limit for each snapshot upload, each snapshot installation and each state streamed to another node; 0 means no limit.',
    }),
    collectGraceMs: durationMs({
      default: 360 * minuteMs,
      min: minuteMs,
      max: 30 * dayMs,
      description:
        'Grace period before garbage collection deletes unreferenced objects from the repository. A snapshot that takes longer than half of it fails. Use the same value on every node.',
    }),
    scrubIntervalMs: durationMs({
      default: 30 * dayMs,
      min: 0,
      max: 365 * dayMs,
      description:
        'Time in which each leader downloads and checks all of its sealed segments in the repository, to repair damaged ones from a replica; 0 means never.',
    }),
  },
  ...sealingSettings,
  ...coldReadSettings,
  retention: {
    checkIntervalMs: durationMs({
      default: 10 * secondMs,
      min: 100,
      max: dayMs,
      description: 'Interval between checks for records that retention should delete.',
    }),
    afterRestoreMs: durationMs({
      default: dayMs,
      min: 0,
      max: 365 * dayMs,
      description:
        'How long after a restore retention keeps the restored records, so that lost holds can be set again. It ends earlier for a shard that has received 1 GiB.',
    }),
  },
  producers: {
    expiryMs: durationMs({
      default: 7 * dayMs,
      min: minuteMs,
      max: 3650 * dayMs,
      description:
        'Idle time after which a producer stops counting against limits.producersPerStream. The server forgets it once retention has also deleted all its records.',
    }),
  },
  groups: {
    expiryMs: durationMs({
      default: 0,
      min: 0,
      max: 3650 * dayMs,
      description:
        'Time without members and commits after which a consumer group is deleted, with its checkpoints and retention holds; 0 keeps groups. Give every node the same value. Needs feature level 3.',
    }),
  },
  disk: {
    lowWaterMarkBytes: bytes({
      default: 512 * mib,
      min: 0,
      max: 64 * tib,
      description:
        'Free disk space below which appends are rejected with DISK_FULL. They resume at 1.25 times this value. Leave enough space for flushing and trimming. A new replica installs a snapshot only if this much space remains free afterwards.',
    }),
    checkIntervalMs: durationMs({
      default: secondMs,
      min: 100,
      max: 10 * minuteMs,
      description: 'Interval between checks of the free disk space.',
    }),
  },
  grpc: {
    maxConcurrentStreams: integer({
      default: 4096,
      min: 1,
      max: 1_000_000,
      description: 'Maximum number of concurrent calls per connection.',
    }),
    keepaliveMs: durationMs({
      default: 30 * secondMs,
      min: secondMs,
      max: dayMs,
      description: 'Interval between keepalive pings on a connection.',
    }),
    keepaliveTimeoutMs: durationMs({
      default: 20 * secondMs,
      min: secondMs,
      max: 10 * minuteMs,
      description: 'Time to wait for the reply to a keepalive ping before closing the connection.',
    }),
  },
  shutdown: {
    drainMs: durationMs({
      default: 10 * secondMs,
      min: 0,
      max: 10 * minuteMs,
      description: 'How long a stopping node waits for the calls in flight before it cancels them.',
    }),
  },
  ...logSettings,
} as const satisfies SettingTree;

interface SettingTree {
  readonly [key: string]: Setting<unknown> | SettingTree;
}

type ValuesOf<Tree> = {
  readonly [Key in keyof Tree]: Tree[Key] extends Setting<infer Value> ? Value : ValuesOf<Tree[Key]>;
};

/** The settings in force. Paths of keys are those of the table: `configuration.wal.segmentBytes`. */
export type Configuration = ValuesOf<typeof settings>;

/** A setting with its names in all sources. */
export interface SettingEntry {
  /** `wal.segmentBytes` */
  readonly key: string;
  /** `--wal-segment-bytes` */
  readonly flag: string;
  /** A shorter flag that means the same. */
  readonly shortFlag?: string;
  /** `LOGBOOM_WAL_SEGMENT_BYTES` */
  readonly variable: string;
  readonly setting: Setting<unknown>;
}

function isSetting(node: Setting<unknown> | SettingTree): node is Setting<unknown> {
  return 'schema' in node;
}

const shortFlags: Readonly<Record<string, string>> = { 'cluster.join': '--join' };

function entriesOf(tree: SettingTree, prefix: string): SettingEntry[] {
  return Object.entries(tree).flatMap(([name, node]) => {
    const key = `${prefix}${name}`;
    if (!isSetting(node)) return entriesOf(node, `${key}.`);
    const words = key.replaceAll('.', '-').replaceAll(/([A-Z])/g, '-$1');
    return [
      {
        key,
        flag: `--${words.toLowerCase()}`,
        ...(shortFlags[key] === undefined ? {} : { shortFlag: shortFlags[key] }),
        variable: `LOGBOOM_${words.toUpperCase().replaceAll('-', '_')}`,
        setting: node,
      },
    ];
  });
}

/** The table as a list, in its order. */
export const settingEntries: readonly SettingEntry[] = entriesOf(settings, '');
