/** The settings that limit the size of requests, and the appends and reads in flight. */
import { gib, kib, mib, minuteMs, secondMs } from '../../lib/base/units.js';
import { bytes, durationMs, integer } from './setting-kinds.js';

/** A log entry travels between nodes in one frame of at most 64 MiB, which includes the overhead around the batch. */
const largestBatchBytes = 63 * mib;

export const requestSettings = {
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
} as const;
