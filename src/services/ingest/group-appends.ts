/** Appends the batches of one group, and tries each again through elections and lost connections without storing it twice. */
import { isLogboomError, outcomeUnknown } from '../../lib/base/errors.js';
import { asBuffer } from '../../lib/base/byte-buffer.js';
import { sleep } from '../../lib/base/ports/clock.js';
import { Codec } from '../../lib/base/ports/compressor.js';
import { sixthFeatureLevel } from '../../lib/base/feature-level.js';
import { shardName, topicOfStream } from '../../lib/base/shards.js';
import { isReceiptExpired, mayBeStored } from '../../server/api/for-protocols.js';
import { isBatchFault, isRateLimited, isTransient } from './errors.js';
import { retrying, type RetryParts } from './retrying.js';
import { streamOf, type RulePlan } from './rules.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { AppendIds, IngestApi, RequestContext } from '../../server/api/for-protocols.js';
import type { EncodedBatch } from './batch-maker.js';
import type { IngestProducer, Write } from './write.js';

export interface GroupAppendsParts extends RetryParts {
  readonly environment: Pick<Environment, 'clock' | 'logger' | 'random'>;
  readonly ingestApi: Pick<IngestApi, 'append'>;
  readonly appendIds: AppendIds;
  readonly featureLevel: () => number;
  readonly isSingleNode: () => boolean;
  /** See `RulePlans.reroute`. */
  readonly reroute: (plan: RulePlan, stream: string, context: RequestContext) => Promise<string>;
  /** Whether other senders wait for the memory that a write keeps while it is retried. */
  readonly isMemoryAwaited: () => boolean;
}

type Request = Parameters<IngestApi['append']>[0];
type Stored = Awaited<ReturnType<IngestApi['append']>>;

/** One batch, through all its attempts. */
interface Append {
  readonly request: Omit<Request, 'stream' | 'id' | 'topicEpoch'> & {
    stream: string;
    id: Request['id'];
    topicEpoch: number | undefined;
  };
  /** An attempt has failed in a way that may have stored the batch. */
  isUncertain: boolean;
  /** The stream would not recognize another attempt. */
  isUnrepeatable: boolean;
  isRerouted: boolean;
}

const heldPauseMs = 1000;

export class GroupAppends {
  hasFailed = false;
  readonly #parts: GroupAppendsParts;
  readonly #signal: AbortSignal;
  /** The number of attempts that are stored, or may be. */
  #count = 0;
  /** The refusal at which the group gave up. No append follows it. */
  #refusal: Error | undefined;

  constructor(parts: GroupAppendsParts, signal: AbortSignal) {
    this.#parts = parts;
    this.#signal = signal;
  }

  /** Returns whether the producer had stored the batch before. */
  async append(
    write: Write,
    { shard, batch, producer }: { shard: number; batch: EncodedBatch; producer: IngestProducer | undefined },
    deadlineUnixMs: number,
  ): Promise<boolean> {
    const { appendIds, environment, isSingleNode } = this.#parts;
    const { holder } = write;
    const request = requestOf(write, shard, batch, producer);
    // A single node has no connection or election to lose, and leaves its rare uncertain append to the sender if it can.
    if (producer === undefined && (holder !== undefined || !isSingleNode()))
      request.id = appendIds.open(request.stream);
    const append = { request, isUncertain: false, isUnrepeatable: false, isRerouted: false };
    const ownBatch = { contentCrc: batch.contentCrc };
    const send = (attempt: RequestContext): Promise<Stored> =>
      write.plan?.targets.size
        ? this.#attemptRouted(write, write.plan, append, attempt)
        : this.#attempt(write, append, attempt);
    const hasGivenUp = (): boolean => this.#refusal !== undefined || append.isUnrepeatable;
    try {
      for (let { authorization } = write.context; ; { authorization } = holder?.context ?? write.context) {
        const context = { authorization, signal: this.#signal, deadlineUnixMs, ownBatch };
        try {
          const { repeated, throttleMs } = await retrying(this.#parts, context, send, hasGivenUp);
          if (throttleMs) write.onThrottled(throttleMs);
          return repeated;
        } catch (error) {
          if (!this.#holdsOn(write, error)) throw finalError(append, error);
          write.onDelayed(error);
          await sleep(environment.clock, heldPauseMs, this.#signal);
          // The rules may find another topic by now.
          append.isRerouted = false;
          // Nobody else has these records, so a second copy is better than their loss.
          if (append.isUnrepeatable) this.#beginAgain(append, request.stream);
        }
      }
    } finally {
      appendIds.close(request.stream, request.id);
    }
  }

  /** If a topic is gone or forbidden, the sink routes the whole write anew. Once a part may be stored, only this batch may move. */
  async #attemptRouted(write: Write, plan: RulePlan, append: Append, context: RequestContext): Promise<Stored> {
    try {
      return await this.#attempt(write, append, context);
    } catch (error) {
      const isGone = isLogboomError(error, 'STREAM_NOT_FOUND');
      if (!(isGone || isLogboomError(error, 'PERMISSION_DENIED')) || append.isRerouted || this.#givesUp(error))
        throw error;
      const stream = await this.#parts.reroute(plan, append.request.stream, context);
      append.isRerouted = true;
      append.request.topicEpoch = undefined;
      // What was stored in a deleted topic has gone with it.
      append.isUncertain &&= !isGone;
      if (isGone || stream !== append.request.stream) this.#beginAgain(append, stream);
      return this.#attempt(write, append, context);
    }
  }

  #attempt({ onThrottled }: Write, append: Append, context: RequestContext): Promise<Stored> {
    if (this.#refusal !== undefined) throw this.#refusal;
    const { ingestApi, featureLevel, isMemoryAwaited } = this.#parts;
    const { request } = append;
    const { id, producer } = request;
    this.#count += 1;
    const sent = id && append.isUncertain ? { ...request, id: { ...id, isRetry: true } } : request;
    return ingestApi.append(sent, context).catch((error: unknown) => {
      this.hasFailed = true;
      if (mayBeStored(error)) {
        append.isUncertain = true;
        // Below level 6 no append has an id, and a second copy is better than a failure at every election.
        const lacksId = id === undefined && producer === undefined && featureLevel() >= sixthFeatureLevel;
        append.isUnrepeatable = lacksId || isReceiptExpired(error);
      } else this.#count -= 1;
      if (!isRateLimited(error)) throw error;
      // The debt is beyond the leader's credit. Later requests then wait, or are refused, before they take memory.
      onThrottled(error.retryAfterMs ?? 0);
      // Once a part is stored, the group keeps its memory and tries on, because senders would send that part again.
      if (this.#count === 0 && isMemoryAwaited()) this.#refusal = error;
      throw error;
    });
  }

  /** A holder writes all its records again after a failure. So its write may fail only while none of them can be stored. */
  #holdsOn({ holder, plan }: Write, error: unknown): boolean {
    if (holder === undefined || this.#signal.aborted) return false;
    // The sink creates a deleted topic again, and what was stored has gone with it.
    if (isLogboomError(error, 'STREAM_NOT_FOUND') && !plan?.targets.size) return false;
    if (!isTransient(error) && isBatchFault(error)) return false;
    return !this.#givesUp(error);
  }

  /** Gives up unless a part of the group is stored, or may be. */
  #givesUp(error: unknown): boolean {
    if (this.#count === 0) this.#refusal ??= error as Error;
    return this.#refusal !== undefined;
  }

  /** Makes a new append of the batch, which knows nothing of the earlier attempts. */
  #beginAgain(append: Append, stream: string): void {
    const { appendIds, environment } = this.#parts;
    const { request } = append;
    if (append.isUncertain) {
      const message = 'records are sent again and may be stored twice: the outcome of their first append is not known';
      environment.logger.warn(message, { stream: request.stream, records: request.batch.recordCount });
    }
    appendIds.close(request.stream, request.id);
    request.stream = stream;
    request.id = appendIds.open(stream);
    append.isUncertain = false;
    append.isUnrepeatable = false;
  }
}

/** A refusal says nothing of an earlier attempt, so the group must not take it as a proof that the batch is not stored. */
const finalError = ({ isUncertain }: Append, error: unknown): unknown =>
  isUncertain && isLogboomError(error) && !isTransient(error) ? outcomeUnknown(error) : error;

function requestOf(
  write: Write,
  shard: number,
  { recordCount, uncompressedBytes, compressed }: EncodedBatch,
  producer: IngestProducer | undefined,
): Append['request'] {
  const { topic, routing, plan, isKeyed } = write;
  const batch = {
    codec: routing.hasLabelCodec ? Codec.zstdLabels : Codec.zstd,
    recordCount,
    uncompressedBytes,
    compressed: Buffer.isBuffer(compressed) ? compressed : asBuffer(compressed),
  };
  const stream = plan ? streamOf(plan, shard) : shardName(topic, shard);
  const target = plan?.targets.get(topicOfStream(stream));
  const { topicEpoch } = typeof target === 'object' ? target : write;
  return {
    stream,
    batch,
    producer,
    id: undefined,
    topicEpoch,
    paced: true,
    fromIngest: true,
    ...(isKeyed && { keyed: isKeyed }),
  };
}
