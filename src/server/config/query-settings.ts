/** The settings of search. */
import { bytes, durationMs, integer } from './setting-kinds.js';
import { gib, kib, mib, minuteMs } from './setting-units.js';

export const querySettings = {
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
} as const;
