/** The settings of search. Part of the table in settings.ts. */
import { bytes, durationMs, integer } from './setting-kinds.js';

const kib = 2 ** 10;
const mib = 2 ** 20;
const gib = 2 ** 30;
const minuteMs = 60_000;

export const querySettings = {
  query: {
    threads: integer({
      default: 2,
      min: 1,
      max: 256,
      description: 'Threads that search and build the index, at most. They start when there is work.',
    }),
    heapBytes: bytes({
      default: 512 * mib,
      min: 32 * mib,
      max: 16 * gib,
      description:
        'JavaScript heap of one query thread. A query that outgrows it fails, and the thread is replaced. One very large allocation past it can end the process.',
    }),
    timeoutMs: durationMs({
      default: minuteMs,
      min: 100,
      max: 24 * 60 * minuteMs,
      description: 'How long a query, or one page of it, may take.',
    }),
    concurrent: integer({
      default: 8,
      min: 1,
      max: 1024,
      description: 'Queries that the node runs at a time. Further ones wait.',
    }),
    waiting: integer({
      default: 256,
      min: 0,
      max: 100_000,
      description: 'Queries that may wait for their turn. Further ones are refused.',
    }),
    hits: integer({ default: 10_000, min: 1, max: 100_000, description: 'Hits of one page.' }),
    resultBytes: bytes({
      default: 32 * mib,
      min: 64 * kib,
      max: 512 * mib,
      description: 'Bytes of the hits of one page, or of the samples of a metric query.',
    }),
    series: integer({
      default: 10_000,
      min: 1,
      max: 1_000_000,
      description: 'Series that a metric query may have, in its result and on the way to it.',
    }),
    sources: integer({
      default: 10_000,
      min: 1,
      max: 1_000_000,
      description: 'Label sets, label names or label values in one answer.',
    }),
    tails: integer({ default: 256, min: 1, max: 100_000, description: 'Filtered tails at a time.' }),
    contextBytes: bytes({
      default: 256 * mib,
      min: 64 * kib,
      max: 64 * gib,
      description:
        "How far, in uncompressed bytes on each side of a record, a shard is searched for its source's lines.",
    }),
    blockBytes: bytes({
      default: 896 * kib,
      min: kib,
      max: 16 * mib,
      description: 'A block of the search index ends with the batch that brings it to so many uncompressed bytes.',
    }),
    indexIntervalMs: durationMs({
      default: 1000,
      min: 10,
      max: 24 * 60 * minuteMs,
      description: 'How often the node looks for streams that have records to be indexed.',
    }),
  },
} as const;
