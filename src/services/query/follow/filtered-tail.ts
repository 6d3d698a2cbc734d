/**
 * Implements TailQuery as a Tail of each shard, filtered in the query pool. A shard's next page is read only after the
 * previous hits were sent, so a slow reader applies backpressure and costs one page per shard. Every message carries
 * the token that resumes after it.
 */
import { setMaxListeners } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import type { CallContext, MessageSink, ServiceMethods } from '../../../server/api/index.js';
import { linkAbort, orAborted, withAnySignal } from '../../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { Gap, TailQueryRequest } from '../../../lib/proto/generated/logboom/v1/query.js';
import { methods } from '../../../lib/proto/methods.js';
import { limitExceeded } from '../common/errors.js';
import { encodeHits, resultMessageBytes } from '../common/messages.js';
import { hasTimedPositions, type QueryParts } from '../common/parts.js';
import type { EncodedHit } from '../common/records.js';
import type { LogQuery } from '../common/syntax.js';
import { matchingShards, parseInWorker, type MatchingShards } from '../fan-out/plan.js';
import { errorOfGap, gapOf, shardOf, type PinnedShard } from '../fan-out/shards.js';
import { decodeTailToken, encodeTailToken, endOf, startOf, type TailPosition } from '../fan-out/tail-token.js';
import { filterTask } from '../shard/pool-tasks.js';
import { acceptCodecs, onBehalfOf, sliceOf, type Slice } from './pages.js';
import { firstUnseenSeq, isUndone, lastAppendBefore, pageTokenAt } from './positions.js';

/**
 * The minimum interval between polls for new topics and shards. A new shard is followed from its first new record, so
 * nothing is lost.
 */
const listEveryMs = 2000;
/** A tail waits at least this many times as long as its last listing took. */
const listingShare = 20;
/**
 * The number of shard tails that start per turn of the event loop. Each delays consensus by a fraction of a
 * millisecond.
 */
const startsPerYield = 16;

export function filteredTails(parts: QueryParts): ServiceMethods<'QueryService'>['tailQuery'] {
  const { tails: max } = parts.configuration.query;
  const gauge = parts.environment.metrics.gauge('logboom_query_tails', 'Filtered tails that are open.');
  let open = 0;
  return async (request, sink, context) => {
    if (open >= max) {
      throw new LogboomError('QUEUE_FULL', `the node serves ${open} filtered tails already (query.tails)`, {
        facts: { limit: 'query.tails', used: open, max },
        retryAfterMs: 1000,
      });
    }
    gauge.set(++open);
    try {
      await withAnySignal([context.signal, parts.drain], (signal) =>
        new FilteredTail(parts, request, sink, context).run(signal),
      );
    } finally {
      gauge.set(--open);
    }
  };
}

class FilteredTail {
  readonly #parts: QueryParts;
  readonly #request: TailQueryRequest;
  readonly #sink: MessageSink<Buffer>;
  readonly #context: CallContext;
  /** Aborts with the first failure. */
  readonly #ended = new AbortController();
  /** The position of each stream. A position advances only under the lock, together with the message that reports it. */
  readonly #positions = new Map<string, TailPosition>();
  readonly #lock = new Semaphore(1);
  #sentMs = 0;

  constructor(parts: QueryParts, request: TailQueryRequest, sink: MessageSink<Buffer>, context: CallContext) {
    this.#parts = parts;
    this.#request = request;
    this.#sink = sink;
    this.#context = { ...context, signal: this.#ended.signal };
    setMaxListeners(0, this.#ended.signal);
  }

  /** Rejects with the signal's reason, or with the first failure of a shard. */
  async run(signal: AbortSignal): Promise<never> {
    const unlink = linkAbort(this.#ended, signal);
    try {
      const query = await parseInWorker(this.#parts, this.#request.query, this.#ended.signal);
      if (query.type !== 'log') {
        throw new LogboomError('QUERY_INVALID', 'Only a log query can be followed, and this is a metric query.');
      }
      await this.#send([], ...(await this.#begin(query)));
      await this.#followAll([...this.#positions.keys()]);
      this.#inBackground(this.#keepAlive());
      return await this.#followNewShards(query);
    } finally {
      unlink();
      this.#ended.abort();
    }
  }

  /** Sets the first positions, and returns the gaps before them. */
  async #begin(query: LogQuery): Promise<Gap[]> {
    const { tailToken, topics } = this.#request;
    const resumed = tailToken === '' ? undefined : decodeTailToken(tailToken);
    const { shards, gaps } = await this.#list(query);
    if (resumed === undefined) {
      if (gaps[0] !== undefined) throw unknownEnd(gaps[0]);
      this.#add(shards.map(endOf));
      return [];
    }
    // The token's positions come last, and so replace the others.
    this.#add([
      ...shards.map(startOf),
      ...resumed.filter(({ stream }) => topics.length === 0 || topics.includes(shardOf(stream).topic)),
    ]);
    const known = new Set(resumed.map(({ stream }) => stream));
    return shards.filter(({ stream, recoveredSeq = 0 }) => recoveredSeq > 0 && !known.has(stream)).map(recoveredGap);
  }

  async #followNewShards(query: LogQuery): Promise<never> {
    const { clock } = this.#parts.environment;
    const { signal } = this.#ended;
    for (let tookMs = 0; ;) {
      await sleep(clock, Math.max(listEveryMs, listingShare * tookMs), signal);
      signal.throwIfAborted();
      const startedMs = clock.monotonicMs();
      const { shards, gaps } = await this.#list(query);
      // The wait for a partition without a leader is no work.
      tookMs = gaps.length > 0 ? 0 : clock.monotonicMs() - startedMs;
      const added = shards.filter(({ stream }) => !this.#positions.has(stream));
      this.#add(added.map(startOf));
      await this.#followAll(added.map(({ stream }) => stream));
    }
  }

  /**
   * Refuses a tail that all nodes together could not serve, because their QUEUE_FULL would make the caller retry
   * forever.
   */
  #add(positions: readonly TailPosition[]): void {
    for (const position of positions) this.#positions.set(position.stream, position);
    const { tails } = this.#parts.configuration.read;
    const nodes = new Set(this.#parts.cluster.nodes.replicas.map(({ nodeId }) => nodeId)).size;
    if (this.#positions.size <= tails * Math.max(1, nodes)) return;
    const problem = `The tail has ${this.#positions.size} shards to follow, and each counts as a tail on its node`;
    throw limitExceeded('read.tails', tails, problem, 'Follow fewer topics, or raise the setting.');
  }

  async #followAll(streams: readonly string[]): Promise<void> {
    for (const [index, stream] of streams.entries()) {
      if (index > 0 && index % startsPerYield === 0) await setImmediate();
      this.#ended.signal.throwIfAborted();
      this.#inBackground(this.#follow(stream));
    }
  }

  #list(query: LogQuery): Promise<MatchingShards> {
    return matchingShards(this.#parts, { ...this.#request, text: this.#request.query, query }, this.#context);
  }

  /** Runs until the stream is deleted. */
  async #follow(stream: string): Promise<void> {
    const { api, environment } = this.#parts;
    const context = onBehalfOf(this.#context, this.#ended.signal);
    for (let start = this.#positions.get(stream); start !== undefined; start = this.#positions.get(stream)) {
      const pageToken = pageTokenAt(start, environment.crc32);
      try {
        for await (const page of api.stream('Tail', { stream, pageToken, acceptCodecs }, context)) {
          await this.#withLock(() => this.#pass(stream, page.streamEpoch, page.batches.map(sliceOf)));
        }
        throw new LogboomError('NOT_LEADER', `the tail of ${JSON.stringify(stream)} was ended`, { retryAfterMs: 100 });
      } catch (error) {
        const hasEnded = await this.#withLock(() => this.#skip(stream, error));
        if (hasEnded) return;
      }
    }
  }

  async #pass(stream: string, epoch: number, slices: readonly Slice[]): Promise<void> {
    const { topic, index: shard } = shardOf(stream);
    const { query } = this.#request;
    const toSeq = slices.at(-1)?.window.toSeq ?? 0;
    for (let fromSeq = slices[0]?.window.fromSeq ?? 0; fromSeq < toSeq;) {
      const batches = slices.filter(({ window }) => window.toSeq > fromSeq);
      const input = { query, topic, shard, batches, range: { fromSeq, toSeq }, bytesMax: resultMessageBytes };
      const filtering = this.#parts.workers.run(filterTask, input, [], this.#ended.signal);
      const { hits, nextSeq } = await filtering.catch((error: unknown) => {
        if (this.#ended.signal.aborted || !isLogboomError(error, 'DEADLINE_EXCEEDED')) throw error;
        // Clients resume after a deadline, and would meet the same records again.
        const { timeoutMs } = this.#parts.configuration.query;
        throw limitExceeded('query.timeoutMs', timeoutMs, 'The filter is too slow for these records', 'Simplify it.');
      });
      fromSeq = nextSeq;
      const lastAppendMs = hasTimedPositions(this.#parts) ? lastAppendBefore(batches, nextSeq) : undefined;
      this.#positions.set(stream, { stream, epoch, seq: nextSeq, lastAppendMs });
      if (hits.length > 0) await this.#send(hits);
    }
  }

  /** Reports deleted records to the reader as a gap, and skips them. Returns whether the stream is gone too. */
  async #skip(stream: string, error: unknown): Promise<boolean> {
    const position = this.#positions.get(stream);
    if (position === undefined || !isLogboomError(error)) throw error;
    const { reason, message, facts } = error;
    const shard = shardOf(stream);
    const epoch = Number(facts['stream_epoch']);
    let gap = gapOf(shard, error);
    if (reason === 'RECORD_TRIMMED') {
      const fromSeq = position.seq;
      const toSeq = Number(facts['first_seq']);
      const deleted = `retention deleted seq ${fromSeq} to ${toSeq - 1} before they were read`;
      gap = { ...gap, message: deleted, fromSeq, toSeq };
      this.#positions.set(stream, { stream, epoch, seq: toSeq });
    } else if (isUndone(position, error)) {
      // Only a stream that was deleted and created again has neither fact.
      if ((facts['fork_seq'] ?? facts['seq']) === undefined) gap = { ...gap, reason: 'STREAM_NOT_FOUND' };
      const context = onBehalfOf(this.#context, this.#ended.signal);
      this.#positions.set(stream, {
        stream,
        epoch,
        seq: await firstUnseenSeq(this.#parts.api, position, error, context),
      });
    } else if (reason === 'STREAM_NOT_FOUND') {
      this.#positions.delete(stream);
    } else if (reason === 'TOKEN_INVALID' || reason === 'TOKEN_EXPIRED') {
      // The shard is not at fault.
      throw error;
    } else {
      // The error omits the hint of this shard's leader, because no other node would do better.
      const where = { topic: shard.topic, shard: shard.index };
      const retry = error.retryAfterMs === undefined ? {} : { retryAfterMs: error.retryAfterMs };
      const what = `Shard ${shard.index} of topic ${JSON.stringify(shard.topic)} cannot be followed`;
      throw new LogboomError(reason, `${what}: ${message}`, { facts: where, cause: error, ...retry });
    }
    await this.#send([], gap);
    // The gaps of many shards would otherwise block the event loop, because each message encodes a token of all shards.
    await setImmediate();
    return reason === 'STREAM_NOT_FOUND';
  }

  async #keepAlive(): Promise<never> {
    const { clock } = this.#parts.environment;
    const dueInMs = (): number => this.#sentMs + this.#parts.configuration.read.tailKeepaliveMs - clock.monotonicMs();
    for (;;) {
      await sleep(clock, Math.max(0, dueInMs()), this.#ended.signal);
      await this.#withLock(async () => (dueInMs() <= 0 ? this.#send([]) : undefined));
    }
  }

  async #send(hits: readonly EncodedHit[], ...gaps: Gap[]): Promise<void> {
    const tailToken = encodeTailToken([...this.#positions.values()]);
    const message = encodeHits(hits, methods.TailQuery.response.encode({ tailToken, gaps }));
    await orAborted(this.#sink.write(message), this.#ended.signal);
    this.#sentMs = this.#parts.environment.clock.monotonicMs();
  }

  async #withLock<Result>(work: () => Promise<Result>): Promise<Result> {
    const release = await this.#lock.acquire(1, this.#ended.signal);
    try {
      return await work();
    } finally {
      release();
    }
  }

  #inBackground(work: Promise<unknown>): void {
    work.catch((error: unknown) => this.#ended.abort(error));
  }
}

/** A token without the shard may be older than the shard's records, so they are not left out silently. */
function recoveredGap(shard: PinnedShard): Gap {
  const toSeq = shard.recoveredSeq ?? 0;
  const message = `the topic was deleted and recovered, and the tail goes on at seq ${toSeq}; a search finds the older records`;
  return { ...gapOf(shard, { reason: 'STREAM_NOT_FOUND', message }), toSeq };
}

/** A tail that starts now needs to know where every shard ends. */
function unknownEnd(gap: Gap): LogboomError {
  const { reason, facts } = errorOfGap(gap);
  return new LogboomError(reason, `The tail cannot begin: ${gap.message}`, { facts });
}
