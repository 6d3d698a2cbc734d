/** Implements SelectShardRanges and LoadShardRange on this node's replicas. */
import { setMaxListeners } from 'node:events';
import { withAnySignal } from '../../../lib/async/abort.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { ColdUsage } from '../../../lib/base/ports/segment-codec.js';
import type {
  LoadShardRangeRequest,
  LoadShardRangeResponse,
  SelectShardRangesRequest,
  SelectShardRangesResponse,
} from '../../../lib/proto/generated/logboom/v1/sql.js';
import {
  isRemoteAt,
  loadFirstBatches,
  lostGap,
  openShard,
  partsInOrder,
  pinnedShardOf,
  readSegment,
  selectSeqsTask,
  timeOf,
} from '../../query/for-services.js';
import type { Peers, QueryParts, SearchIndex, SegmentPart } from '../../query/for-services.js';
import type { SeqRange } from '../../query/common/records.js';
import { joinSeqRanges, overlap, rangeOfBatches, recordsIn } from '../../query/for-any-thread.js';
import type { RowColumns } from '../../query/for-tasks.js';
import { encodeBatches } from '../common/batches.js';
import { encodeRows, wantedColumnsOf } from './aggregation-format.js';
import { isTooLarge, rowBytesOf, SegmentFeed } from './segment-feed.js';
import { SharedReads, type SharingContext } from './shared-reads.js';

/** One call examines at most this many segments, so that the first rows arrive soon. */
const selectedSegmentsMax = 4;
/** A call for aggregated rows takes no further chunk after either limit. */
const aggregatedMax = { bytes: 8 * 2 ** 20, ms: 2000 };

export class LocalShards {
  readonly #parts: QueryParts;
  readonly #index: SearchIndex;
  readonly #peers: Peers;

  constructor(parts: QueryParts, index: SearchIndex, peers: Peers) {
    this.#parts = parts;
    this.#index = index;
    this.#peers = peers;
  }

  /** Creates the feed for one statement. @param staysHere whether no other replica gets a share of it */
  segmentFeed(context: SharingContext, usage: ColdUsage, staysHere: boolean): SegmentFeed {
    const shared = staysHere ? undefined : new SharedReads(this.#parts, this.#peers, context);
    return new SegmentFeed(this.#parts, this.#index, context.signal, usage, shared);
  }

  /** Answers with rows for as much of the range's beginning as it can, and otherwise with ranges. */
  async aggregate(request: SelectShardRangesRequest, context: SharingContext): Promise<SelectShardRangesResponse> {
    const { signal } = context;
    const wanted = wantedColumnsOf(request.aggregation ?? '');
    if (wanted === undefined) return this.select(request, signal);
    const { clock } = this.#parts.environment;
    // The giver of a share has a time limit of its own.
    const untilMs = request.isShare ? Infinity : clock.monotonicMs() + aggregatedMax.ms;
    const shard = pinnedShardOf(request);
    if (request.isShare) {
      // A follower may have to catch up.
      const isRemote = isRemoteAt(await openShard(this.#parts, shard, signal), request.fromSeq);
      if (isRemote) return { ranges: [], nextSeq: request.fromSeq };
    }
    const filter = { query: request.query, time: timeOf(request) };
    const range = { fromSeq: request.fromSeq, toSeq: request.toSeq };
    const prefetches = new AbortController();
    const answer = async (stop: AbortSignal): Promise<SelectShardRangesResponse> => {
      // Each prefetch adds listeners.
      setMaxListeners(0, stop);
      const feed = this.segmentFeed(
        { ...context, signal: stop },
        { requests: 0, bytes: 0, cachedBytes: 0 },
        request.isShare,
      );
      let rows: RowColumns[] = [];
      let nextSeq = range.fromSeq;
      try {
        for await (const chunk of feed.chunks(range, { shard, filter, wanted, mayEndEarly: false })) {
          // The giver of a share has no use for ranges.
          if (chunk.rows === undefined && (request.isShare || nextSeq > range.fromSeq)) break;
          if (chunk.rows === undefined) return await this.select({ ...request, toSeq: chunk.toSeq }, signal);
          const more = rows.concat(withSeqsRaised(chunk.rows, chunk.fromSeq - range.fromSeq));
          if (rows.length > 0 && isTooLarge(more)) break;
          rows = more;
          nextSeq = chunk.toSeq;
          if (rowBytesOf(rows).sent > aggregatedMax.bytes || clock.monotonicMs() > untilMs) break;
        }
      } finally {
        prefetches.abort();
      }
      return { ranges: [], nextSeq, aggregated: encodeRows(rows) };
    };
    return withAnySignal([signal, prefetches.signal], answer);
  }

  async select(
    request: SelectShardRangesRequest,
    signal: AbortSignal,
    usage?: ColdUsage,
  ): Promise<SelectShardRangesResponse> {
    const pinned = pinnedShardOf(request);
    const time = timeOf(request);
    const walk = { shard: await openShard(this.#parts, pinned, signal), index: this.#index, signal, usage };
    const ranges: SeqRange[] = [];
    let nextSeq = request.fromSeq;
    const selected: SegmentPart[] = [];
    for (const part of await partsInOrder(walk, request, { time })) {
      if (selected.length === selectedSegmentsMax) break;
      const range = { fromSeq: part.fromSeq, toSeq: (nextSeq = part.toSeq) };
      if (part.type === 'batches') ranges.push(range);
      else if (part.type === 'segment') selected.push(part);
    }
    const found = await inParallel(selected, { width: selectedSegmentsMax, signal }, async (part, stop) => {
      const { segment, fromSeq, toSeq } = part;
      const input = { query: request.query, topic: pinned.topic, segment, range: { fromSeq, toSeq }, time };
      const outputs = readSegment({ ...walk, signal: stop }, segment, (fetched) =>
        this.#parts.workers.run(selectSeqsTask, { ...input, fetched }, [], stop),
      );
      for await (const output of outputs) return output.ranges;
      return [input.range];
    });
    return { ranges: joinSeqRanges([...ranges, ...found.flat()]), nextSeq };
  }

  async load(request: LoadShardRangeRequest, signal: AbortSignal, usage?: ColdUsage): Promise<LoadShardRangeResponse> {
    const shard = await openShard(this.#parts, pinnedShardOf(request), signal);
    const walk = { shard, index: this.#index, signal, usage };
    for (;;) {
      const { toSeq } = request;
      const fromSeq = Math.min(toSeq, Math.max(request.fromSeq, shard.stream().firstSeq));
      const lost = shard.lostIn({ fromSeq, toSeq });
      if (lost?.fromSeq === fromSeq) throw lostError(lost);
      const range = { fromSeq, toSeq: lost?.fromSeq ?? toSeq };
      try {
        const batches = recordsIn(range) === 0 ? [] : await loadFirstBatches(walk, range);
        const loaded = batches.length === 0 ? range : overlap(range, rangeOfBatches(batches));
        const uncompressedBytes = batches.reduce((sum, batch) => sum + batch.uncompressedBytes, 0);
        return { ...loaded, batches: encodeBatches(batches), uncompressedBytes };
      } catch (error) {
        if (!isLogboomError(error, 'RECORD_TRIMMED') || shard.stream().firstSeq <= fromSeq) throw error;
      }
    }
  }
}

/** The seqs of rows count from the start of their chunk, and those of an answer from the start of the request. */
function withSeqsRaised(rows: readonly RowColumns[], by: number): readonly RowColumns[] {
  return by === 0 ? rows : rows.map((columns) => ({ ...columns, seqs: columns.seqs.map((seq) => seq + by) }));
}

/** A statement that allows a partial result makes a gap of this error. */
function lostError(lost: SeqRange): LogboomError {
  return new LogboomError('RECORDS_LOST', lostGap(lost).message, {
    facts: { from_seq: lost.fromSeq, to_seq: lost.toSeq },
  });
}
