/** The tables of one statement, read with the caller's permissions and pinned to their ends at the statement's start. */
import type { CallContext } from '../../../server/api/index.js';
import { interleaved } from '../../../lib/async/interleaved.js';
import { isUnreadable } from '../../../core/streams/index.js';
import { isLogboomError, LogboomError, type Reason } from '../../../lib/base/errors.js';
import type { ColdUsage } from '../../../lib/base/ports/segment-codec.js';
import { shardName } from '../../../lib/base/shards.js';
import type { Archive, Archives } from '../../export/archive/types.js';
import type { Gap } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { LoadShardRangeResponse, SqlProgress } from '../../../lib/proto/generated/logboom/v1/sql.js';
import {
  boundsOf,
  gapOf,
  holdsShard,
  isRemoteAt,
  isUnreachable,
  listShards,
  openShard,
  readPermission,
  shardOf,
  streamFieldsOf,
} from '../../query/for-services.js';
import type { PinnedShard, QueryParts, ShardName } from '../../query/for-services.js';
import { allTime, type SeqRange } from '../../query/common/records.js';
import { overlap, rangeOfBatches, recordsIn } from '../../query/for-any-thread.js';
import { encodeBatches } from '../common/batches.js';
import type { ScanFilter, ScanPage, TableScanRequest } from '../common/messages.js';
import type { TableName } from '../common/sql.js';
import { decodeRows } from './aggregation-format.js';
import type { LocalShards } from './local-shards.js';
import { rowBytesOf, countOf, groupedCountOf, type SegmentFeed, type FeedChunk } from './segment-feed.js';

export interface TableParts extends QueryParts {
  readonly archives: () => Archives;
}

type Table = { readonly shards: readonly PinnedShard[] } | { readonly archive: Archive };

const tablesMax = 256;
/** Groups have no order, so this many shards make them at once. */
const groupingShardsMax = 8;

export class Tables {
  readonly work = { shards: 0, recordsSkipped: 0, recordsScanned: 0, recordsAggregated: 0, bytesScanned: 0 };
  readonly usage: ColdUsage = { requests: 0, bytes: 0, cachedBytes: 0 };
  readonly notices: string[] = [];
  readonly #parts: TableParts;
  readonly #local: LocalShards;
  readonly #segments: SegmentFeed;
  readonly #context: CallContext;
  readonly #allowsPartial: boolean;
  readonly #tables: Table[] = [];
  readonly #numbers = new Map<string, number>();
  /** Gaps are keyed by their content, because a table may be scanned several times. */
  readonly #gaps = new Map<string, Gap>();
  /** The gaps that retention has left in topics, with their shards. */
  readonly #trimmed = new WeakMap<Gap, PinnedShard>();
  /** The lowest seq that any scan has received, by stream. */
  readonly #lowestFed = new Map<string, number>();
  /** The records of all scans that have begun. */
  #recordsTotal = 0;

  constructor(parts: TableParts, local: LocalShards, context: CallContext, allowsPartial: boolean) {
    this.#parts = parts;
    this.#allowsPartial = allowsPartial || context.staleView !== undefined;
    this.#local = local;
    this.#segments = local.segmentFeed(context, this.usage, context.staleView !== undefined);
    this.#context = context;
  }

  /**
   * A caller that accepts gaps gets all of them, because none fails its statement. So does a caller that reads an
   * archive: the archive's end is pinned at the start, so records that were exported and have expired since are in
   * neither table.
   */
  get gaps(): Gap[] {
    const hasAll = this.#allowsPartial || this.#tables.some((table) => 'archive' in table);
    return [...this.#gaps.values()].filter((gap) => hasAll || !this.#isOnlyBeginning(gap));
  }

  get topics(): string[] {
    const parts = this.#tables.flatMap((table): readonly { readonly topic: string }[] =>
      'archive' in table ? [table.archive] : table.shards,
    );
    return [...new Set(parts.map(({ topic }) => topic))];
  }

  get progress(): SqlProgress {
    const recordsTotal = this.#recordsTotal;
    return { recordsDone: Math.min(recordsTotal, this.work.recordsScanned + this.work.recordsSkipped), recordsTotal };
  }

  /**
   * Returns the number of the table. A name that does not exist as it is written is tried in lower case, as SQL has it.
   *
   * @throws LogboomError PERMISSION_DENIED, STREAM_NOT_FOUND, EXPORT_NOT_FOUND, and that of an unreachable shard
   */
  async resolve({ schema, name }: TableName): Promise<number> {
    try {
      return await this.#open({ schema, name });
    } catch (error) {
      const lower = name.toLowerCase();
      const isMissing = ['PERMISSION_DENIED', 'STREAM_NOT_FOUND', 'EXPORT_NOT_FOUND'] as const;
      if (lower === name || !isMissing.some((reason) => isLogboomError(error, reason))) throw error;
      return this.#open({ schema, name: lower }).catch(() => Promise.reject(error as Error));
    }
  }

  async *scan(request: TableScanRequest): AsyncGenerator<ScanPage, void, void> {
    const table = this.#tables[request.table];
    if (table === undefined) throw new Error(`there is no table ${request.table}`);
    // All tables are noted at the first scan, so that a statement is one event, and its mere description is none.
    for (const topic of this.topics) this.#context.onRead?.(topic);
    for (const range of 'archive' in table ? table.archive.shards : table.shards.map(rangeOf))
      this.#recordsTotal += recordsIn(range);
    const pages =
      'archive' in table
        ? this.#archivePages(table.archive, request.filter)
        : interleaved(
            table.shards.map((shard) => this.#shardPages(shard, request)),
            request.wanted?.reduction?.grouping === undefined ? 1 : groupingShardsMax,
          );
    for await (const page of pages) {
      if ('rows' in page) this.work.recordsAggregated += groupedCountOf(page.rows);
      this.work.recordsScanned += 'rows' in page ? countOf(page.rows) : recordsIn(page);
      this.work.bytesScanned += 'rows' in page ? rowBytesOf(page.rows).decoded : page.uncompressedBytes;
      yield page;
    }
  }

  async #open({ schema, name }: TableName): Promise<number> {
    const key = `${schema}.${name}`;
    const known = this.#numbers.get(key);
    if (known !== undefined) return known;
    if (this.#tables.length === tablesMax) {
      const message = `The statement names more than ${tablesMax} tables. Split it.`;
      throw new LogboomError('QUERY_LIMIT_EXCEEDED', message, { facts: { limit: 'tables', max: tablesMax } });
    }
    if (schema === 'archive' && this.#context.staleView) {
      const message = 'A stale statement cannot read an archive, because only a leader knows the files of an export.';
      throw new LogboomError('SQL_NOT_ALLOWED', message);
    }
    const table =
      schema === 'archive'
        ? { archive: await this.#parts.archives().open(name, this.#context) }
        : await this.#pin(name);
    if ('archive' in table) this.notices.push(...noticesOf(name, table.archive));
    this.work.shards += ('archive' in table ? table.archive : table).shards.length;
    this.#numbers.set(key, this.#tables.length);
    return this.#tables.push(table) - 1;
  }

  async #pin(topic: string): Promise<Table> {
    const query = { type: 'log', selector: [], stages: [] } as const;
    const { shards, gaps } = await listShards(this.#parts, { topics: [topic], query }, this.#context);
    const { staleView } = this.#context;
    if (gaps[0] !== undefined && !staleView) throw unreadable(gaps[0]);
    // A count of 0 would say nothing about a topic of which no shard is here.
    if (staleView && shards.length === 0) throw staleView.shardMissing(topic);
    for (const gap of gaps) this.#gaps.set(JSON.stringify(gap), gap);
    return { shards };
  }

  /** Returns the part of a shard's range that the filter leaves. */
  #narrow(shard: number, range: SeqRange, { shards, seqs }: ScanFilter): SeqRange {
    const left = overlap(range, shard >= shards.first && shard <= shards.last ? seqs : { fromSeq: 0, toSeq: 0 });
    this.work.recordsSkipped += recordsIn(range) - recordsIn(left);
    return left;
  }

  async *#archivePages(archive: Archive, filter: ScanFilter): AsyncGenerator<ScanPage, void, void> {
    for (const shard of archive.shards) {
      const range = this.#narrow(shard.shard, shard, filter);
      if (recordsIn(range) === 0) continue;
      const name = shardOf(shardName(archive.topic, shard.shard));
      const onGap = (gap: SeqRange, cause: LogboomError): void => void this.#lose(name, gap, cause);
      for await (const batches of shard.batches(filter.time, { seqs: range, onGap })) {
        if (batches.length === 0) continue;
        const held = overlap(range, rangeOfBatches(batches));
        const uncompressedBytes = batches.reduce((sum, batch) => sum + batch.uncompressedBytes, 0);
        if (recordsIn(held) > 0)
          yield { ...held, shard: shard.shard, batches: encodeBatches(batches), uncompressedBytes };
      }
    }
  }

  async *#shardPages(shard: PinnedShard, request: TableScanRequest): AsyncGenerator<ScanPage, void, void> {
    // The remaining ranges form a stack.
    const left = [this.#narrow(shard.index, rangeOf(shard), request.filter)];
    for (let range = left.pop(); range !== undefined; range = left.pop()) {
      let { fromSeq } = range;
      try {
        for await (const page of this.#rangePages(shard, range, request)) {
          fromSeq = page.toSeq;
          if (recordsIn(page) > 0 && page.fromSeq < this.#lowestFedOf(shard))
            this.#lowestFed.set(shard.stream, page.fromSeq);
          yield page;
        }
      } catch (error) {
        const rest = { fromSeq, toSeq: range.toSeq };
        const lost = (await this.#loseUnavailable(shard, rest, error)) ?? this.#loseCorrupt(shard, rest, error);
        left.push({ fromSeq: lost.toSeq, toSeq: range.toSeq }, { fromSeq, toSeq: lost.fromSeq });
      }
    }
  }

  async *#rangePages(
    shard: PinnedShard,
    whole: SeqRange,
    request: TableScanRequest,
  ): AsyncGenerator<ScanPage, void, void> {
    if (recordsIn(whole) === 0) return;
    for await (const { rows, ...range } of this.#chunks(shard, whole, request)) {
      if (rows === undefined) {
        yield* this.#batchPages(shard, range);
        continue;
      }
      this.#context.caller.require(readPermission, shard.topic);
      this.work.recordsSkipped += recordsIn(range) - countOf(rows);
      if (rows.length > 0) yield { ...range, shard: shard.index, rows };
    }
  }

  /** Yields chunks of rows, and the ranges whose batches may have further ones. */
  async *#chunks(
    shard: PinnedShard,
    whole: SeqRange,
    { filter, wanted, mayEndEarly }: TableScanRequest,
  ): AsyncGenerator<FeedChunk, void, void> {
    if (wanted === undefined || !holdsShard(this.#parts, shard))
      return yield* this.#select(shard, whole, filter, wanted?.reduction?.grouping && JSON.stringify(wanted));
    for await (const chunk of this.#segments.chunks(whole, { shard, filter, wanted, mayEndEarly })) {
      if (chunk.rows === undefined) yield* this.#select(shard, chunk, filter);
      else yield chunk;
    }
  }

  async *#batchPages(shard: PinnedShard, { fromSeq, toSeq }: SeqRange): AsyncGenerator<ScanPage, void, void> {
    for (let seq = fromSeq; seq < toSeq;) {
      const page = await this.#load(shard, { fromSeq: seq, toSeq });
      if (page.fromSeq > seq) this.#loseTrimmed(shard, { fromSeq: seq, toSeq: page.fromSeq });
      seq = page.toSeq;
      yield { ...page, shard: shard.index };
    }
  }

  async *#select(
    shard: PinnedShard,
    whole: SeqRange,
    { query, time }: ScanFilter,
    aggregation?: string,
  ): AsyncGenerator<FeedChunk, void, void> {
    const isAllTime = time.startNanos === allTime.startNanos && time.endNanos === allTime.endNanos;
    if (query === '{}' && isAllTime && aggregation === undefined) return yield whole;
    for (let { fromSeq } = whole; fromSeq < whole.toSeq;) {
      const request = {
        ...streamFieldsOf(shard),
        fromSeq,
        toSeq: whole.toSeq,
        query,
        ...boundsOf(time),
        aggregation,
        isShare: false,
      };
      const { ranges, nextSeq, aggregated } = await this.#onReplica(
        shard,
        () => this.#local.select(request, this.#context.signal, this.usage),
        () => this.#parts.api.call('SelectShardRanges', request, this.#context),
      );
      if (aggregated !== undefined) yield { fromSeq, toSeq: nextSeq, rows: decodeRows(aggregated) };
      else this.work.recordsSkipped += ranges.reduce((left, range) => left - recordsIn(range), nextSeq - fromSeq);
      yield* ranges;
      fromSeq = nextSeq;
    }
  }

  #load(shard: PinnedShard, range: SeqRange): Promise<LoadShardRangeResponse> {
    const request = { ...streamFieldsOf(shard), ...range };
    return this.#onReplica(
      shard,
      () => this.#local.load(request, this.#context.signal, this.usage),
      () => this.#parts.api.call('LoadShardRange', request, this.#context),
    );
  }

  /** A replica here that holds the shard need not lead. */
  async #onReplica<Result>(
    shard: PinnedShard,
    here: () => Promise<Result>,
    atLeader: () => Promise<Result>,
  ): Promise<Result> {
    this.#context.caller.require(readPermission, shard.topic);
    const { staleView } = this.#context;
    try {
      if (holdsShard(this.#parts, shard)) return await here();
    } catch (error) {
      if (staleView || !isUnreachable(error)) throw error;
    }
    if (staleView) throw staleView.shardMissing(shard.stream);
    return atLeader().catch((error: unknown) => {
      throw isUnreachable(error) ? unreadable(gapOf(shard, error)) : error;
    });
  }

  /** In a stale statement, a segment that cannot be read for now is a gap. Returns undefined for any other error. */
  async #loseUnavailable(shard: PinnedShard, range: SeqRange, error: unknown): Promise<SeqRange | undefined> {
    if (!this.#context.staleView || !isUnreadable(error) || error.reason === 'DATA_CORRUPT') return undefined;
    const local = await openShard(this.#parts, shard, this.#context.signal);
    const segment = local.rangeOfSealed(Number(error.facts['segment']));
    if (segment === undefined) return undefined;
    let { toSeq } = segment;
    // The statement would otherwise wait for the repository again at each segment.
    while (error.reason === 'REPOSITORY_UNAVAILABLE' && isRemoteAt(local, toSeq))
      toSeq = local.archivedAt(toSeq)?.toSeq ?? Infinity;
    const lost = overlap(range, { fromSeq: segment.fromSeq, toSeq });
    if (recordsIn(lost) === 0) return undefined;
    this.#lose(shard, this.#joined(shard, lost, error.reason), error);
    return lost;
  }

  /** Returns the records of the range that the error says are lost. @throws the error, unless they may be a gap */
  #loseCorrupt(shard: PinnedShard, range: SeqRange, error: unknown): SeqRange {
    if (!this.#allowsPartial || !isLogboomError(error)) throw error;
    if (error.reason !== 'DATA_CORRUPT' && error.reason !== 'RECORDS_LOST') throw error;
    const { from_seq: fromSeq = 0, to_seq: toSeq = 0 } = error.facts;
    const lost = overlap(range, { fromSeq: Number(fromSeq), toSeq: Number(toSeq) });
    if (recordsIn(lost) === 0) throw error;
    this.#lose(shard, this.#joined(shard, lost, error.reason), error);
    return lost;
  }

  #loseTrimmed(shard: PinnedShard, range: SeqRange): void {
    const reason = 'RECORD_TRIMMED';
    const { fromSeq, toSeq } = this.#joined(shard, range, reason);
    const message = `Retention deleted the records from seq ${fromSeq} to ${toSeq - 1} after the statement began.`;
    this.#trimmed.set(this.#lose(shard, { fromSeq, toSeq }, { reason, message }), shard);
  }

  /**
   * If no scan has had a record from below the gap's end, the statement has seen a shard that begins there, as it would have a moment
   * later. That is not so if nothing is left, since the shard may have had newer records all along.
   */
  #isOnlyBeginning(gap: Gap): boolean {
    const shard = this.#trimmed.get(gap);
    return shard !== undefined && gap.toSeq <= this.#lowestFedOf(shard) && gap.toSeq < shard.nextSeq;
  }

  #lowestFedOf({ stream }: PinnedShard): number {
    return this.#lowestFed.get(stream) ?? Infinity;
  }

  /**
   * Extends the range by the gaps that end at its start, and removes those. Consecutive records form one gap, across
   * segments too.
   */
  #joined(shard: PinnedShard, range: SeqRange, reason: Reason): SeqRange {
    let { fromSeq } = range;
    for (const [key, gap] of this.#gaps) {
      const isOfShard = gap.topic === shard.topic && gap.shard === shard.index;
      if (!isOfShard || gap.reason !== reason || gap.toSeq !== range.fromSeq) continue;
      fromSeq = Math.min(fromSeq, gap.fromSeq);
      this.#gaps.delete(key);
    }
    return { fromSeq, toSeq: range.toSeq };
  }

  #lose(shard: ShardName, { fromSeq, toSeq }: SeqRange, cause: Pick<Gap, 'reason' | 'message'>): Gap {
    const gap = { ...gapOf(shard, cause), fromSeq, toSeq };
    this.#gaps.set(JSON.stringify(gap), gap);
    return gap;
  }
}

function noticesOf(name: string, { topic, filter, hasEarlierTopic }: Archive): string[] {
  const ofFilter = `archive.${name} has only the records that passed its filter: ${filter}`;
  const ofEarlier =
    `archive.${name} also has the records of an earlier topic ${JSON.stringify(topic)}, which was deleted or lost in a restore. ` +
    'Records that were sent again are there twice, and seqs repeat; append_time tells the topics apart.';
  return [...(filter === '' ? [] : [ofFilter]), ...(hasEarlierTopic ? [ofEarlier] : [])];
}

const rangeOf = ({ firstSeq, nextSeq }: PinnedShard): SeqRange => ({ fromSeq: firstSeq, toSeq: nextSeq });

/** The error has no leader hint, because a client would follow it and no other node would do better. */
function unreadable({ topic, shard, reason, message }: Gap): LogboomError {
  const problem = `Shard ${shard} of topic ${JSON.stringify(topic)} cannot be read: ${message.replace(/\.$/, '')}.`;
  return new LogboomError(reason as Reason, `${problem} Try again later.`, { facts: { topic, shard } });
}

/** Lists the tables that the caller may read. */
export async function listTables(
  { api, services }: Pick<QueryParts, 'api' | 'services'>,
  context: CallContext,
): Promise<TableName[]> {
  const mayRead = (topic: string): boolean => context.caller.mayOn(topic, readPermission.anyOf);
  const tables: TableName[] = [];
  const stale = context.staleView !== undefined;
  let pageToken = '';
  do {
    const page = await services.topicCatalog.list({ prefix: '', limit: 1000, pageToken, stale }, context);
    for (const { name, deleting } of page.topics)
      if (!deleting && mayRead(name)) tables.push({ schema: 'public', name });
    pageToken = page.nextPageToken;
  } while (pageToken !== '');
  if (stale) return tables;
  const { exports } = await api.call('ListExports', {}, context);
  for (const { definition } of exports) {
    if (definition !== undefined && mayRead(definition.topic))
      tables.push({ schema: 'archive', name: definition.name });
  }
  return tables;
}
