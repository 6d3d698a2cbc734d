/** SelectShardRanges and LoadShardRange on this node's replicas. */
import { orAborted } from '../../../lib/async/abort.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { ColdUsage } from '../../../lib/base/ports/segment-codec.js';
import type {
  LoadShardRangeRequest,
  LoadShardRangeResponse,
  SelectShardRangesRequest,
  SelectShardRangesResponse,
} from '../../../lib/proto/generated/logboom/v1/sql.js';
import type { QueryParts } from '../../query/common/parts.js';
import type { SeqRange } from '../../query/common/records.js';
import type { SegmentIndex } from '../../query/common/segments.js';
import { openShard } from '../../query/fan-out/open-shard.js';
import { timeOf } from '../../query/fan-out/requests.js';
import { pinnedShardOf } from '../../query/fan-out/shard-messages.js';
import { overlap, recordsIn, touches } from '../../query/common/spans.js';
import { partsAt, type SegmentPart } from '../../query/shard/parts.js';
import { selectSeqsTask } from '../../query/shard/pool-tasks.js';
import { SegmentReading } from '../../query/shard/segment-reading.js';
import { encodeBatches } from '../common/batches.js';
import { SegmentFeed } from './segment-feed.js';

/** Stored bytes of one load. */
export const loadBytes = 2 ** 20;
/** Of one call, so that the first rows come soon. */
const selectedSegmentsMax = 4;

export class LocalShards {
  readonly #parts: QueryParts;
  readonly #index: SegmentIndex;

  constructor(parts: QueryParts, index: SegmentIndex) {
    this.#parts = parts;
    this.#index = index;
  }

  /** For one statement. */
  segmentFeed(signal: AbortSignal, usage: ColdUsage): SegmentFeed {
    return new SegmentFeed(this.#parts, this.#index, signal, usage);
  }

  async select(
    request: SelectShardRangesRequest,
    signal: AbortSignal,
    usage?: ColdUsage,
  ): Promise<SelectShardRangesResponse> {
    const pinned = pinnedShardOf(request);
    const time = timeOf(request);
    const shard = await openShard(this.#parts, pinned, signal);
    const ranges: SeqRange[] = [];
    let nextSeq = request.fromSeq;
    const selected: SegmentPart[] = [];
    const segments = await orAborted(this.#index.segmentsOf(shard.stream()), signal);
    for (const part of partsAt(request, segments, time)) {
      if (selected.length === selectedSegmentsMax) break;
      const range = { fromSeq: part.fromSeq, toSeq: (nextSeq = part.toSeq) };
      if (!touches(part, time)) continue;
      if (part.type === 'batches') ranges.push(range);
      else if (part.type === 'segment') selected.push(part);
    }
    const found = await inParallel(selected, { width: selectedSegmentsMax, signal }, async (part, stop) => {
      const { segment, fromSeq, toSeq } = part;
      const input = { query: request.query, topic: pinned.topic, segment, range: { fromSeq, toSeq }, time };
      const reading = new SegmentReading({ shard, index: this.#index, signal: stop, usage }, segment);
      const output = await reading
        .run((fetched) => this.#parts.workers.run(selectSeqsTask, { ...input, fetched }, [], stop))
        .finally(() => reading.close());
      return output?.ranges ?? [input.range];
    });
    return { ranges: joined([...ranges, ...found.flat()]), nextSeq };
  }

  async load(request: LoadShardRangeRequest, signal: AbortSignal, usage?: ColdUsage): Promise<LoadShardRangeResponse> {
    const shard = await openShard(this.#parts, pinnedShardOf(request), signal);
    for (;;) {
      const { toSeq } = request;
      const fromSeq = Math.min(toSeq, Math.max(request.fromSeq, shard.stream().firstSeq));
      const range = { fromSeq, toSeq };
      try {
        const batches =
          recordsIn(range) === 0 ? [] : await orAborted(shard.load(range, loadBytes, { signal, usage }), signal);
        const last = batches.at(-1);
        const loaded =
          last === undefined ? range : overlap(range, { fromSeq, toSeq: last.firstSeq + last.recordCount });
        const uncompressedBytes = batches.reduce((sum, batch) => sum + batch.uncompressedBytes, 0);
        return { ...loaded, batches: encodeBatches(batches), uncompressedBytes };
      } catch (error) {
        if (!isLogboomError(error, 'RECORD_TRIMMED') || shard.stream().firstSeq <= fromSeq) throw error;
      }
    }
  }
}

function joined(ranges: readonly SeqRange[]): SeqRange[] {
  const result: SeqRange[] = [];
  for (const { fromSeq, toSeq } of ranges.toSorted((a, b) => a.fromSeq - b.fromSeq)) {
    const before = result.at(-1)?.toSeq === fromSeq ? result.pop() : undefined;
    result.push({ fromSeq: before?.fromSeq ?? fromSeq, toSeq });
  }
  return result;
}
