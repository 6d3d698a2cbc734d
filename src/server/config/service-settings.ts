/** The settings of search, SQL, exports and alerts. */
import { gib, kib, mib, minuteMs } from '../../lib/base/units.js';
import { bytes, durationMs, file, httpHeaders, integer, labelPairs, locations, text } from './setting-kinds.js';
import { namedReceivers } from './named-receivers.js';

const secretFile = (urls: string): ReturnType<typeof file> =>
  file({
    description: `File with the bearer token for ${urls}, or with the password where a URL names a user, as in https://USER@HOST. It is read for each request.`,
  });

export const serviceSettings = {
  query: {
    threads: integer({
      default: 2,
      min: 1,
      max: 256,
      description:
        'Maximum number of worker processes that run searches, each on one core, and of segments that are being built, by one thread fewer on a busy node. They start on demand. The default grows with the cores, up to 16.',
    }),
    heapBytes: bytes({
      default: 512 * mib,
      min: 32 * mib,
      max: 16 * gib,
      description:
        'JavaScript heap limit per query process. A query that needs more fails, and the process is replaced.',
    }),
    timeoutMs: durationMs({
      default: minuteMs,
      min: 100,
      max: 24 * 60 * minuteMs,
      description: 'Timeout for a query, or for one page of it.',
    }),
    concurrent: integer({
      default: 8,
      min: 1,
      max: 1024,
      description:
        'Maximum number of concurrent queries on the node, and as many again that read the snapshot repository. Further queries are queued, and run ahead while they hold little memory. The default grows with the cores, up to 16.',
    }),
    waiting: integer({
      default: 256,
      min: 0,
      max: 100_000,
      description: 'Maximum number of queued queries. Further queries are rejected.',
    }),
    hits: integer({ default: 10_000, min: 1, max: 100_000, description: 'Maximum number of hits per page.' }),
    resultBytes: bytes({
      default: 32 * mib,
      min: 64 * kib,
      max: 512 * mib,
      description: 'Maximum size of one page of hits, or of the samples of a metric query.',
    }),
    series: integer({
      default: 10_000,
      min: 1,
      max: 1_000_000,
      description:
        'Maximum number of series in the result of a metric query. Operators such as topk may take in 25 times as many.',
    }),
    sources: integer({
      default: 10_000,
      min: 1,
      max: 1_000_000,
      description: 'Maximum number of label sets, label names or label values per response.',
    }),
    patternRecords: integer({
      default: 250_000,
      min: 100,
      max: 2_000_000,
      description: 'Maximum number of records that a search for patterns reads. Of more, it takes a sample.',
    }),
    tails: integer({
      default: 256,
      min: 1,
      max: 100_000,
      description: 'Maximum number of concurrent filtered tails (live queries).',
    }),
    contextBytes: bytes({
      default: 256 * mib,
      min: 64 * kib,
      max: 64 * gib,
      description: "Maximum uncompressed bytes scanned on each side of a record for its source's context lines.",
    }),
    blockBytes: bytes({
      default: 896 * kib,
      min: kib,
      max: 16 * mib,
      description:
        'Target uncompressed size of a block of the search index. A block may end earlier with its source. A segment holds the size of 32.',
    }),
    indexIntervalMs: durationMs({
      default: 1000,
      min: 10,
      max: 24 * 60 * minuteMs,
      description: 'Interval between checks for streams with unindexed records.',
    }),
  },
  sql: {
    timeoutMs: durationMs({
      default: 5 * minuteMs,
      min: 100,
      max: 24 * 60 * minuteMs,
      description:
        'Timeout for a SQL statement, including time in the queue and time for the client to read the result.',
    }),
    memoryBytes: bytes({
      default: gib,
      min: 256 * mib,
      max: 1024 * gib,
      description:
        'Resident memory limit of the child process that runs a SQL statement. Above it, that process is killed.',
    }),
    threads: integer({
      default: 2,
      min: 1,
      max: 256,
      description: 'Number of DuckDB threads per SQL statement. The default grows with the cores, up to 4.',
    }),
    concurrent: integer({
      default: 4,
      min: 1,
      max: 256,
      description:
        'Maximum number of concurrent SQL statements on the node, each in its own process. Further statements are queued.',
    }),
    waiting: integer({
      default: 64,
      min: 0,
      max: 100_000,
      description: 'Maximum number of queued SQL statements. Further statements are rejected.',
    }),
  },
  export: {
    allowedLocations: locations({
      default: [],
      description:
        'Directories and prefixes of buckets at or below which exports may write: absolute paths, file:///path, gs://bucket/prefix, azure://account/container/prefix or s3://bucket/prefix?region=... Give every node the same list. Without any, no export can be created.',
    }),
    concurrentFiles: integer({
      default: 2,
      min: 1,
      max: 64,
      description:
        'Maximum number of export files that the node builds at a time. One export may use half of them, and at least one.',
    }),
  },
  alerts: {
    receivers: namedReceivers(
      'Slack channels, Teams workflows, PagerDuty services and webhooks by name, which a rule chooses with its label receiver. Each has type, url or urlFile, and optionally secretFile, headers and body. A flag or a variable takes the map as JSON.',
    ),
    alertmanagerUrls: {
      ...locations({
        default: [],
        description:
          'Alertmanagers that get all alerts, such as http://alertmanager:9093. Name every instance, not a load balancer, and give every node the same list.',
      }),
      isSecret: true,
    },
    alertmanagerSecretFile: secretFile('alerts.alertmanagerUrls'),
    alertmanagerHeaders: httpHeaders(
      'Headers of each request to alerts.alertmanagerUrls, such as X-Scope-OrgID=shop for a tenant of Mimir.',
    ),
    webhookUrls: {
      ...locations({
        default: [],
        description:
          "Webhooks that get all alerts, in the format of Alertmanager's webhooks. Logs and status show only their hosts and ports.",
      }),
      isSecret: true,
    },
    webhookSecretFile: secretFile('alerts.webhookUrls'),
    webhookHeaders: httpHeaders('Headers of each request to alerts.webhookUrls.'),
    remoteWriteUrl: {
      ...text({
        default: '',
        lengthMax: 2048,
        description: 'Where the samples of recording rules go, such as http://prometheus:9090/api/v1/write.',
      }),
      isSecret: true,
    },
    remoteWriteSecretFile: secretFile('alerts.remoteWriteUrl'),
    remoteWriteHeaders: httpHeaders('Headers of each request to alerts.remoteWriteUrl.'),
    caFile: file({
      defaultText: 'the CAs that Node.js trusts',
      description:
        'PEM CA certificates for verifying Alertmanagers, webhooks and alerts.remoteWriteUrl, besides the CAs that Node.js trusts.',
    }),
    sendTimeoutMs: durationMs({
      default: 10_000,
      min: 100,
      max: 300_000,
      description: 'Time that an Alertmanager, a webhook or alerts.remoteWriteUrl has to answer.',
    }),
    externalUrl: text({
      default: '',
      lengthMax: 1024,
      defaultText: "the node's HTTP API",
      description:
        'URL at which people reach the HTTP API and its console, such as https://logs.example.com. The links of alerts begin with it, and templates have it as $externalURL.',
    }),
    externalLabels: labelPairs({
      default: {},
      description:
        'Labels added to every alert and sample that is sent without them, such as cluster=eu. Templates have them as $externalLabels.',
    }),
  },
} as const;
