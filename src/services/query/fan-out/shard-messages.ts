/** The messages of SearchShard. */
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import type { Init } from '../../../lib/proto/codec.js';
import type {
  SearchShardRequest,
  SearchShardResponse,
  ShardKey,
  ShardTimeBudget,
} from '../../../lib/proto/generated/logboom/v1/query.js';
import { allTime, type EncodedHit, type SeqRange, type TimeRange } from '../common/records.js';
import { inMessages, resultMessageBytes } from '../common/messages.js';
import {
  heldHitsMax,
  noSearchStats,
  type HitKey,
  type ShardBudget,
  type ShardResult,
  type ShardSearch,
  type SearchStats,
} from '../common/shard-search.js';
import { byOf, directionOf, invalidField, nanosPerMs, stepsMax, timeOf } from './requests.js';
import { shardOf, shardsMax, type PinnedShard } from './shards.js';
import { compareShards } from '../common/joint-seqs.js';

export type StreamFields = Pick<SearchShardRequest, 'stream' | 'epoch' | 'erasedLsn'>;

export const streamFieldsOf = ({ stream, epoch, erasedLsn }: PinnedShard): StreamFields => ({
  stream,
  epoch,
  erasedLsn,
});

export function shardRequestOf(shards: readonly PinnedShard[], search: ShardSearch): Init<SearchShardRequest> {
  const [first, ...furtherShards] = shards.map(({ stream, epoch, erasedLsn, firstSeq, nextSeq }) => ({
    stream,
    epoch,
    erasedLsn,
    fromSeq: firstSeq,
    toSeq: nextSeq,
  }));
  const range = { ...first, furtherShards };
  switch (search.type) {
    case 'hits': {
      const { query, time, direction, after, untilNanos, limit, bytesMax } = search;
      const key = after && { afterUnixNanos: String(after.timeNanos), afterSeq: after.seq };
      const hits = { direction: direction === 'forward' ? 0 : 1, limit, maxBytes: bytesMax, ...key } as const;
      return { ...range, ...boundsOf(time), query, hits: { ...hits, untilUnixNanos: untilNanos?.toString() } };
    }
    case 'samples': {
      const { query, leaf, steps } = search;
      const stepMs = Number(steps.stepNanos / nanosPerMs);
      return {
        ...range,
        startUnixNanos: String(steps.firstNanos),
        query,
        samples: { leaf, stepMs, steps: steps.count, binary: true, packedSums: true },
      };
    }
    case 'shapes': {
      const { query, time, originNanos, leftOut, bytesMax } = search;
      const shapes = { originUnixNanos: String(originNanos), leftOut, maxBytes: bytesMax };
      return { ...range, ...boundsOf(time), query, shapes };
    }
    case 'sources': {
      const { selector, time, by, namesOnly, limit } = search;
      return { ...range, ...boundsOf(time), query: selector, sources: { by, namesOnly, limit } };
    }
  }
}

/** An unbounded end is left out, because its value, 2^63, does not fit into the signed 64-bit field. */
export function boundsOf({
  startNanos,
  endNanos,
}: TimeRange): Pick<SearchShardRequest, 'startUnixNanos' | 'endUnixNanos'> {
  return {
    startUnixNanos: String(startNanos),
    endUnixNanos: endNanos < allTime.endNanos ? String(endNanos) : undefined,
  };
}

/** @throws LogboomError INVALID_ARGUMENT */
export function pinnedShardOf({ stream, epoch, fromSeq, toSeq, erasedLsn }: StreamFields & SeqRange): PinnedShard {
  if (toSeq < fromSeq) throw invalidField('to_seq', 'is below from_seq');
  const { topic, index } = shardOf(stream);
  return { stream, topic, index, epoch, firstSeq: fromSeq, nextSeq: toSeq, erasedLsn };
}

/** @throws LogboomError INVALID_ARGUMENT */
export function pinnedShardsOf(request: SearchShardRequest): PinnedShard[] {
  if (request.furtherShards.length >= shardsMax)
    throw invalidField('further_shards', `must be fewer than ${shardsMax}`);
  const shards = [request, ...request.furtherShards].map(pinnedShardOf);
  if (shards.some((shard, at) => at > 0 && compareShards(shards[at - 1] as PinnedShard, shard) >= 0))
    throw invalidField('further_shards', 'must be distinct, and sorted by topic and index');
  return shards;
}

/** Decodes the search, clamped to this node's limits. @throws LogboomError INVALID_ARGUMENT */
export function shardSearchOf(
  request: SearchShardRequest,
  limits: { readonly hits: number; readonly resultBytes: number; readonly sources: number },
): ShardSearch {
  const { query, hits, samples, sources, shapes } = request;
  const time = timeOf(request);
  const within = (value: number, max: number): number => Math.max(1, Math.min(value, max));
  if (hits !== undefined) {
    const { afterUnixNanos, afterSeq, untilUnixNanos } = hits;
    const untilNanos = untilUnixNanos === undefined ? undefined : BigInt(untilUnixNanos);
    const after = afterUnixNanos === undefined ? undefined : { timeNanos: BigInt(afterUnixNanos), seq: afterSeq };
    const page = { limit: within(hits.limit, limits.hits), bytesMax: within(hits.maxBytes, limits.resultBytes) };
    return { type: 'hits', query, time, direction: directionOf(hits.direction), after, untilNanos, ...page };
  }
  if (samples !== undefined) {
    const { leaf, stepMs, steps: count } = samples;
    if (stepMs < 1 || count < 1 || count > stepsMax + 1) throw invalidField('samples', 'has impossible steps');
    const steps = { firstNanos: time.startNanos, stepNanos: BigInt(stepMs) * nanosPerMs, count };
    return { type: 'samples', query, leaf, steps };
  }
  if (shapes !== undefined) {
    const bytesMax = within(shapes.maxBytes, limits.resultBytes);
    return {
      type: 'shapes',
      query,
      time,
      originNanos: BigInt(shapes.originUnixNanos),
      leftOut: shapes.leftOut,
      bytesMax,
    };
  }
  if (sources === undefined) throw invalidField('search', 'is required');
  return {
    type: 'sources',
    selector: query,
    time,
    ...sources,
    by: byOf(sources),
    limit: within(sources.limit, limits.sources),
  };
}

const keyMessageOf = ({ timeNanos, seq }: HitKey): ShardKey => ({ timeUnixNanos: String(timeNanos), seq });
const keyOf = ({ timeUnixNanos, seq }: ShardKey): HitKey => ({ timeNanos: BigInt(timeUnixNanos), seq });

/** The message has a duration, because each node has its own clock. */
export function budgetMessageOf({ endMs, backlog }: ShardBudget, nowMs: number): Init<ShardTimeBudget> {
  return {
    leftMs: endMs - nowMs,
    backlog: backlog && { unsearched: backlog.unsearched, held: backlog.held.map(keyMessageOf) },
  };
}

/** @throws LogboomError INVALID_ARGUMENT */
export function shardBudgetOf({ budget }: Pick<SearchShardRequest, 'budget'>, nowMs: number): ShardBudget | undefined {
  if (budget === undefined) return undefined;
  const endMs = nowMs + budget.leftMs;
  if (budget.backlog === undefined) return { endMs };
  const { unsearched, held } = budget.backlog;
  const isAscending = unsearched.every(
    ({ fromSeq, toSeq }, at) => fromSeq < toSeq && fromSeq >= (unsearched[at - 1]?.toSeq ?? 0),
  );
  if (!isAscending || held.length > heldHitsMax)
    throw invalidField('backlog', `must have ascending ranges, and at most ${heldHitsMax} held hits`);
  return { endMs, backlog: { unsearched, held: held.map(keyOf) } };
}

export function* shardResponsesOf(result: ShardResult): Generator<Init<SearchShardResponse>> {
  const { partial, hasMore, trimmed, gaps, work } = result;
  const [restFromSeq = 0, ...furtherRestFromSeqs] = result.restFromSeqs;
  for (const hits of inMessages(result.hits)) {
    yield {
      hits: hits.map(({ timeNanos, seq, bytes }) => ({ timeUnixNanos: String(timeNanos), seq, hit: asBuffer(bytes) })),
    };
  }
  for (let at = 0; at < partial.length; at += resultMessageBytes)
    yield { partial: asBuffer(partial.subarray(at, at + resultMessageBytes)) };
  const rest = result.rest && { ...result.rest, next: result.rest.next && keyMessageOf(result.rest.next) };
  yield { done: true, rest, hasMore, restFromSeq, furtherRestFromSeqs, trimmed, gaps, stats: work };
}

/** Puts a result together from its messages. */
export class ShardResponses {
  readonly #hits: EncodedHit[] = [];
  readonly #partial: Uint8Array[] = [];
  work: SearchStats = noSearchStats;
  /** The result is undefined until the last message has arrived. */
  result: ShardResult | undefined;

  add({
    hits,
    partial,
    stats,
    done,
    hasMore,
    restFromSeq,
    furtherRestFromSeqs,
    trimmed,
    gaps,
    rest,
  }: SearchShardResponse): void {
    for (const { timeUnixNanos, seq, hit } of hits)
      this.#hits.push({ timeNanos: BigInt(timeUnixNanos), seq, bytes: hit });
    this.#partial.push(partial);
    this.work = stats ?? this.work;
    if (!done) return;
    this.result = {
      hits: this.#hits,
      hasMore,
      restFromSeqs: [restFromSeq, ...furtherRestFromSeqs],
      partial: Buffer.concat(this.#partial),
      work: this.work,
      trimmed,
      gaps,
      rest: rest && { ...rest, next: rest.next && keyOf(rest.next) },
    };
  }
}
