import { linkAbort } from '../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import { ClientError, isUnknownMethod } from '../common/errors.js';
import { boundMessage, isBounded, leaderNeeded, type ReadBound } from '../wire/read-bound.js';
import { unpackBatches, type BatchRecords, type LogRecord } from '../wire/records.js';
import type { Compressor } from '../../lib/base/ports/compressor.js';
import { expectListeners } from '../common/retry.js';
import { methods, type RequestInit, type ResponseOf } from '../../lib/proto/methods.js';

/**
 * The start of a read. Give at most one field. By default a read starts at the oldest record, or backward at the
 * newest.
 */
export interface ReadStart {
  /** Starts with this record. */
  readonly fromSeq?: number | undefined;
  /** Reads the records appended at or after this time, in milliseconds since the Unix epoch. */
  readonly sinceMs?: number | undefined;
  /** Reads this many of the newest records. */
  readonly last?: number | undefined;
  /** Continues where an earlier page ended. */
  readonly pageToken?: string | undefined;
}

export interface ReadPageOptions extends ReadStart, ReadBound, CallOptions {
  /** Reads the newest records first. */
  readonly reverse?: boolean | undefined;
  /** The maximum number of records in the page: 1 to 10,000, by default 1,000. */
  readonly limit?: number | undefined;
  /** The maximum size of the page: 1 KiB to 64 MiB, by default 3 MiB; a page holds at least one record. */
  readonly maxBytes?: number | undefined;
  /** The read fails unless this is the stream's epoch. */
  readonly expectedEpoch?: number | undefined;
  /**
   * The name of an export, whose files are read in place of the live records, with the same page tokens. RECORD_TRIMMED
   * has it as the fact `archive`. This option excludes `minLsn` or `stale`.
   */
  readonly archive?: string | undefined;
}

export interface ReadOptions extends ReadPageOptions {
  /** The maximum number of records in all pages together. By default the read continues to the end of the stream. */
  readonly limit?: number | undefined;
}

type ReadResponse = Omit<ResponseOf<'Read'>, 'topicShards'> & {
  readonly shardCount?: number;
  readonly filter?: string;
  readonly hasEarlierTopic?: boolean;
};

/** The target of a read: one stream, or all shards of a topic. */
export interface ReadTarget {
  readonly name: string;
  readonly isTopic: boolean;
  /** Called when the stream turns out to be the first of several shards. */
  readonly onTopicShards?: (count: number) => void;
}

const endOf = ({ end }: ReadResponse): Page['end'] => (end === 2 ? 'stream' : 'limit');

/** One page of a stream or a topic. Iterating it gives its records in reading order. */
export class Page implements Iterable<LogRecord> {
  readonly batches: readonly BatchRecords[];
  readonly backward: boolean;
  readonly recordCount: number;
  /** The token is never empty: at the end of the stream it continues with the records that are appended later. */
  readonly nextPageToken: string;
  /**
   * `limit` means that there are more records. `stream` means that the page ends at the newest record, or backward at
   * the oldest.
   */
  readonly end: 'limit' | 'stream';
  /** The number of the topic's shards, or 1 for a stream. With more than one, the four numbers below are 0. */
  readonly shardCount: number;
  /** The positions of the stream at the time of the read. */
  readonly firstSeq: number;
  readonly nextSeq: number;
  readonly streamEpoch: number;
  /** The page shows the stream's partition as of this LSN, or newer. Use it as the `minLsn` of the next read. */
  readonly appliedLsn: number;
  /** The filter of an archive's export. The archive has only the records that passed, as the filter wrote them. */
  readonly filter: string | undefined;
  /**
   * The first page of an archive has this flag if its export also has files of an earlier topic of this name, which
   * only SQL reads.
   */
  readonly hasEarlierTopic?: true | undefined;

  constructor(response: ReadResponse, batches: readonly BatchRecords[], backward: boolean) {
    this.batches = batches;
    this.backward = backward;
    this.recordCount = batches.reduce((sum, batch) => sum + batch.recordCount, 0);
    if (this.recordCount !== response.recordCount)
      throw new ClientError('PROTOCOL', `a page says ${response.recordCount} records and holds ${this.recordCount}`);
    this.nextPageToken = response.nextPageToken;
    this.end = endOf(response);
    this.shardCount = response.shardCount ?? 1;
    this.firstSeq = response.firstSeq;
    this.nextSeq = response.nextSeq;
    this.streamEpoch = response.streamEpoch;
    this.appliedLsn = response.appliedLsn;
    this.filter = response.filter || undefined;
    this.hasEarlierTopic = response.hasEarlierTopic || undefined;
  }

  *[Symbol.iterator](): Generator<LogRecord> {
    for (const batch of this.batches) yield* batch.records(this.backward);
  }
}

/** The records around one record. */
export interface ContextRecords {
  /** The records in ascending order, including the requested one. */
  readonly records: readonly LogRecord[];
  readonly beforeCount: number;
  readonly afterCount: number;
  readonly moreBefore: boolean;
  readonly moreAfter: boolean;
  readonly firstSeq: number;
  readonly nextSeq: number;
  readonly streamEpoch: number;
  /** See {@link Page.appliedLsn}. */
  readonly appliedLsn: number;
}

export interface ContextOptions extends ReadBound, CallOptions {
  /** The number of records before and after; 10 each by default, at most 5,000. */
  readonly before?: number | undefined;
  readonly after?: number | undefined;
  /** Returns only records of the same producer, in its own numbering. */
  readonly sameProducer?: boolean | undefined;
  readonly maxBytes?: number | undefined;
  readonly expectedEpoch?: number | undefined;
}

export interface ReaderSetup {
  readonly connection: Connection;
  readonly compressor: Compressor;
  readonly acceptCodecs: readonly number[];
}

export const pageRecordsMax = 10_000;

/** @throws RangeError when more than one start is given */
export function checkStart(start: ReadStart): void {
  const given = (['fromSeq', 'sinceMs', 'last', 'pageToken'] as const).filter((name) => start[name] !== undefined);
  if (given.length > 1) throw new RangeError(`a read takes only one start position, but got ${given.join(' and ')}`);
}

export async function readPage(setup: ReaderSetup, source: ReadTarget, options: ReadPageOptions): Promise<Page> {
  return pageOf(setup, await fetchPage(setup, source, options), options);
}

/**
 * Has the server check a position, with a read that is as small as possible. Returns undefined if the position was trimmed.
 *
 * @throws LogboomError STREAM_EPOCH_MISMATCH or SEQ_BEYOND_END if the stream has gone back behind the position
 */
export async function checkPosition(
  setup: ReaderSetup,
  name: string,
  options: ReadPageOptions,
): Promise<ReadResponse | undefined> {
  try {
    return await fetchPage(setup, { name, isTopic: false }, { ...options, limit: 1 });
  } catch (error) {
    if (isLogboomError(error, 'RECORD_TRIMMED')) return undefined;
    throw error;
  }
}

/** Returns the start of a read that goes on at a position. Unlike a seq, a token also stands for the record before it. */
export function continuing(nextSeq: number, pageToken: string | undefined): ReadStart {
  return pageToken === undefined ? { fromSeq: nextSeq } : { pageToken };
}

/** Fetches a page without decompressing it. */
export async function fetchPage(
  setup: ReaderSetup,
  source: ReadTarget,
  options: ReadPageOptions,
): Promise<ReadResponse> {
  checkStart(options);
  const value = {
    fromSeq: options.fromSeq,
    sinceUnixMs: options.sinceMs === undefined ? undefined : Math.trunc(options.sinceMs),
    last: options.last,
    pageToken: options.pageToken,
    direction: options.reverse ? 1 : 0,
    limit: options.limit,
    maxBytes: options.maxBytes,
    acceptCodecs: setup.acceptCodecs,
    expectedEpoch: options.expectedEpoch,
    bound: boundMessage(options),
  };
  if (options.archive !== undefined) return fetchArchivePage(setup, source, value, options);
  const { signal, deadlineMs } = options;
  const bounds = { stream: leaderNeeded(source.name, options), signal, deadlineMs, idempotent: true };
  try {
    if (source.isTopic)
      return await setup.connection.unary(methods.ReadTopic, { topic: source.name, ...value }, bounds);
  } catch (error) {
    // On a server that has no topic methods, each topic is one stream.
    if (!isUnknownMethod(error)) throw error;
  }
  const page = await setup.connection.unary(methods.Read, { stream: source.name, ...value }, bounds);
  if (page.topicShards !== undefined) source.onTopicShards?.(page.topicShards);
  return page;
}

async function fetchArchivePage(
  { connection }: ReaderSetup,
  { name, isTopic }: ReadTarget,
  value: RequestInit<'ReadArchive'>,
  options: ReadPageOptions,
): Promise<ReadResponse> {
  if (isBounded(options)) throw new RangeError('an archive has no replicas, so it is read without minLsn and stale');
  const { archive, signal, deadlineMs } = options;
  const request = { ...value, topic: name, archive, oneShard: !isTopic };
  try {
    const page = await connection.unary(methods.ReadArchive, request, { signal, deadlineMs, idempotent: true });
    return { ...page, shardCount: page.shardCount || 1, appliedLsn: 0 };
  } catch (cause) {
    if (!isUnknownMethod(cause)) throw cause;
    throw new LogboomError('UNIMPLEMENTED', 'the server has no archives: upgrade every node', { cause });
  }
}

export async function pageOf(
  setup: ReaderSetup,
  response: ReadResponse,
  { reverse = false }: ReadPageOptions,
): Promise<Page> {
  return new Page(response, await unpackBatches(response.batches, setup.compressor), reverse);
}

/** Yields pages until the limit or the end of the stream; the next is prefetched while one is unpacked and used. */
export async function* readPages(setup: ReaderSetup, source: ReadTarget, options: ReadOptions): AsyncGenerator<Page> {
  let remaining = options.limit ?? Number.POSITIVE_INFINITY;
  if (remaining <= 0) return;
  const limit = (): number => Math.min(remaining, pageRecordsMax);
  // A consumer that stops early must not leave a request running.
  const stopped = new AbortController();
  const { signal } = stopped;
  expectListeners(options.signal);
  const unlink = linkAbort(stopped, options.signal);
  const { deadlineMs, maxBytes, reverse, expectedEpoch, stale, archive } = options;
  let upcoming: Promise<ReadResponse> | undefined = fetchPage(setup, source, { ...options, limit: limit(), signal });
  try {
    while (upcoming) {
      const page: ReadResponse = await upcoming;
      remaining -= page.recordCount;
      upcoming = undefined;
      if (endOf(page) === 'limit' && remaining > 0) {
        // The next page may come from another replica, and must not go back behind this one.
        const minLsn = options.minLsn === undefined ? undefined : Math.max(options.minLsn, page.appliedLsn);
        const continuation = {
          deadlineMs,
          maxBytes,
          reverse,
          expectedEpoch,
          stale,
          archive,
          minLsn,
          pageToken: page.nextPageToken,
        };
        upcoming = fetchPage(setup, source, { ...continuation, limit: limit(), signal });
        // A failure of the prefetch is thrown when its page is awaited.
        upcoming.catch(() => {});
        // A request is written only on a turn of the event loop, and neither unpacking nor most consumers yield to the
        // loop.
        await setup.connection.options.ports.letSend();
      }
      yield await pageOf(setup, page, options);
    }
  } finally {
    unlink();
    stopped.abort();
  }
}

export async function readContext(
  setup: ReaderSetup,
  stream: string,
  seq: number,
  options: ContextOptions,
): Promise<ContextRecords> {
  const value = {
    stream,
    seq,
    before: options.before ?? 10,
    after: options.after ?? 10,
    scope: options.sameProducer ? 1 : 0,
    maxBytes: options.maxBytes,
    acceptCodecs: setup.acceptCodecs,
    expectedEpoch: options.expectedEpoch,
    bound: boundMessage(options),
  };
  const response = await setup.connection.unary(methods.GetContext, value, {
    stream: leaderNeeded(stream, options),
    signal: options.signal,
    deadlineMs: options.deadlineMs,
    idempotent: true,
  });
  const batches = await unpackBatches(response.batches, setup.compressor);
  const { beforeCount, afterCount, moreBefore, moreAfter, firstSeq, nextSeq, streamEpoch, appliedLsn } = response;
  const records = batches.flatMap((batch) => [...batch.records()]);
  return { records, beforeCount, afterCount, moreBefore, moreAfter, firstSeq, nextSeq, streamEpoch, appliedLsn };
}
