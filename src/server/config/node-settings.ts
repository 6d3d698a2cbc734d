/** The settings of the node itself: its identity, addresses, resources, gRPC connections, shutdown and own log. */
import { dayMs, mib, minuteMs, secondMs, tib } from '../../lib/base/units.js';
import { memoryBytesMin } from './sizing.js';
import { addresses, bytes, durationMs, file, flag, integer, oneOf, optional, text } from './setting-kinds.js';
import { logFileLimits, rotationInterval, rotationIntervalRule } from '../../lib/own-logs/limits.js';

export const nodeSettings = {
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
  httpPort: optional(integer, {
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
  memoryBytes: optional(bytes, {
    min: memoryBytesMin,
    max: 64 * tib,
    defaultText: "the container's limit",
    description:
      'Memory that the node may use. It lowers the defaults of the memory budgets to fit (docs/operate/operations.md). Settings that you give are not changed.',
  }),
  nodesOnMachine: integer({
    default: 1,
    min: 1,
    max: 64,
    description:
      "Number of nodes that share this machine. The defaults of the workers and the memory budgets fit this node's part of its cores and memory.",
  }),
} as const;

export const runtimeSettings = {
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
} as const;

const fileAgeMs = durationMs({
  ...logFileLimits.fileAgeMs,
  description:
    'Interval at which log.file is rotated, counted from midnight UTC. It must divide a minute, an hour or a day, or be whole days.',
});

/** The settings of the node's own log. */
export const logSettings = {
  log: {
    level: oneOf(['debug', 'info', 'warn', 'error'], {
      default: 'info',
      synonyms: { trace: 'debug', information: 'info', warning: 'warn', err: 'error' },
      description: "Minimum level of the node's own log messages.",
    }),
    format: oneOf(['json', 'text'], {
      default: 'json',
      description: "Format of the node's own log: one JSON object per line, or human-readable text.",
    }),
    file: file({
      description:
        "File that gets the node's own log as JSON lines, in addition to standard error (docs/operate/own-logs.md). {name} in the path stands for nodeName, so that nodes can share a volume. Missing directories are created.",
    }),
    fileBytes: bytes({
      ...logFileLimits.fileBytes,
      description: 'Maximum size of log.file. It is then rotated and compressed with gzip.',
    }),
    fileAgeMs: {
      ...fileAgeMs,
      schema: fileAgeMs.schema.refine((ageMs) => rotationInterval(ageMs) !== undefined, {
        error: rotationIntervalRule,
      }),
    },
    totalBytes: bytes({
      ...logFileLimits.totalBytes,
      description:
        'Maximum size of log.file and its rotated files together; the oldest are deleted. At least three times log.fileBytes.',
    }),
    topic: flag({
      default: false,
      description: "Also stores the node's own log, without debug messages, in the topic logboom.server.",
    }),
    tokenFile: file({
      description:
        'File with a token that may append to logboom.server. log.topic needs it if security.tokensFile is set.',
    }),
  },
} as const;
