/** Calls Read and Tail on a topic's shards, on behalf of one call: with its token, wherever each shard is led. */
import { withAnySignal } from '../../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import { shardName } from '../../../lib/base/shards.js';
import { readResponse, tailResponse } from '../../../lib/proto/hot-messages.js';
import { methods, type RequestInit } from '../../../lib/proto/methods.js';
import { parsePageToken, type Direction } from '../../../core/streams/index.js';
import type { CallContext, StreamMethod, UnaryMethod } from '../common/context.js';
import type { Forwarding } from '../forwarding/forwarding.js';
import type { Reads } from '../streams/reads.js';
import type { StreamMethods } from '../streams/stream-service.js';
import type { Tails } from '../streams/tails.js';
import { decodeReadRequest, type TailRequest } from '../wire/requests.js';
import { recordsOf, type ShardPage, type ShardRequest, type ShardStart } from './shard-queue.js';
import { encodeTopicToken } from './topic-token.js';

export interface ShardCallsParts extends StreamCalls {
  readonly crc32: Crc32;
  /** Puts an error of a partition in the terms of callers. */
  readonly explain: (error: LogboomError) => LogboomError;
}

type Answer = ReturnType<typeof tailResponse.decode>;

export class ShardCalls {
  readonly #parts: ShardCallsParts;
  readonly #request: TailRequest;
  readonly #context: CallContext;
  #shardCount: number;
  /** The LSN of each shard's last linearizable page. The call's further pages need no confirmation of their own. */
  readonly #confirmedLsns = new Map<number, number>();

  /** @param request its `stream` is the topic */
  constructor(parts: ShardCallsParts, request: TailRequest, context: CallContext, shardCount = 1) {
    this.#shardCount = shardCount;
    this.#parts = parts;
    this.#request = request;
    // A shard's page releases its share of the read budget at once, because holding one share while waiting for another
    // could deadlock.
    this.#context = { ...context, isForwarded: false, onFinished: (release) => release() };
  }

  /** @param isStale accepts the state of any replica */
  async shardCount({ isStale = false } = {}): Promise<number> {
    const { request, response } = methods.GetStream;
    const bytes = request.encode({ name: this.#request.stream, bound: isStale ? { stale: true } : this.#bound() });
    const { stream } = response.decode(await this.#parts.getStream(bytes, this.#context));
    // A node of the first release reports no count.
    this.#shardCount = Math.max(1, stream?.shardCount ?? 1);
    return this.#shardCount;
  }

  readonly read = async (shard: number, request: ShardRequest): Promise<ShardPage> => {
    const { start, direction, limit, maxBytes, isProbe } = request;
    const atLeastLsn = this.#confirmedLsns.get(shard);
    const bytes = methods.Read.request.encode({
      ...this.#common(shard, start, direction),
      ...(atLeastLsn !== undefined && { bound: { atLeastLsn } }),
      ...(isProbe === true && { acceptCodecs: Object.values(Codec) }),
      direction: direction === 'backward' ? 1 : 0,
      limit,
      maxBytes,
    });
    try {
      const method = atLeastLsn === undefined ? this.#parts.read : this.#parts.readAtLeader;
      const read = (signal: AbortSignal): Promise<Buffer> => method(bytes, { ...this.#context, signal });
      const { signal } = this.#context;
      const answer = await (request.signal ? withAnySignal([signal, request.signal], read) : read(signal));
      const page = this.#pageOf(shard, readResponse.decode(answer), direction);
      if (this.#request.minLsn === undefined) this.#confirmedLsns.set(shard, page.appliedLsn);
      return page;
    } catch (error) {
      throw this.#failure(shard, error);
    }
  };

  readonly tail = async (
    shard: number,
    start: ShardStart,
    take: (page: ShardPage) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> => {
    const bytes = methods.Tail.request.encode({
      ...this.#common(shard, start, 'forward'),
      maxBytes: this.#request.maxBytes,
    });
    const write = (message: Buffer): Promise<void> =>
      take(this.#pageOf(shard, tailResponse.decode(message), 'forward'));
    try {
      await this.#parts.tail(bytes, { write }, { ...this.#context, signal });
      throw new LogboomError('NOT_LEADER', 'its node ended the tail', { retryAfterMs: 100 });
    } catch (error) {
      throw signal.aborted ? error : this.#failure(shard, error);
    }
  };

  #common(shard: number, start: ShardStart, direction: Direction): Omit<RequestInit<'Tail'>, 'maxBytes'> {
    const { stream: topic, acceptCodecs, expectedEpoch } = this.#request;
    const name = shardName(topic, shard);
    const scope = { name, direction, crc32: this.#parts.crc32 };
    const bound = this.#bound();
    return {
      stream: name,
      fromSeq: start.type === 'seq' ? start.seq : undefined,
      sinceUnixMs: start.type === 'since' ? start.timeMs : undefined,
      last: start.type === 'last' ? start.count : undefined,
      pageToken: start.type === 'position' ? encodeTopicToken(scope, [start.position]) : undefined,
      acceptCodecs,
      // An epoch and an LSN apply only to the first shard. A tail that began with them may continue after the topic has
      // gained shards.
      expectedEpoch: shard === 0 ? expectedEpoch : undefined,
      bound: shard === 0 || bound === undefined ? bound : { stale: true },
    };
  }

  #bound(): { stale: true } | { atLeastLsn: number } | undefined {
    const { minLsn } = this.#request;
    if (minLsn === undefined) return undefined;
    return minLsn === 0 ? { stale: true } : { atLeastLsn: minLsn };
  }

  #pageOf(shard: number, answer: Answer, direction: Direction): ShardPage {
    const { batches, nextPageToken, firstSeq, nextSeq, appliedLsn } = answer;
    const name = shardName(this.#request.stream, shard);
    const { epoch, seq, boundSeq, stamp } = parsePageToken(nextPageToken, name, this.#parts.crc32);
    const startSeq = direction === 'forward' ? seq - recordsOf(batches) : seq + recordsOf(batches);
    const start = { epoch, seq: startSeq, boundSeq, stamp: startSeq === seq ? stamp : undefined };
    return { batches, start, firstSeq, nextSeq, appliedLsn };
  }

  #failure(shard: number, error: unknown): unknown {
    const isAlone = shard === 0 && this.#shardCount === 1;
    if (isAlone || this.#context.signal.aborted || !isLogboomError(error) || error.reason === 'INTERNAL') return error;
    const { reason, message, facts, retryAfterMs } = this.#parts.explain(error);
    const topic = this.#request.stream;
    return new LogboomError(reason, `Shard ${shard} of topic ${JSON.stringify(topic)} cannot be read: ${message}`, {
      facts: { ...facts, topic, shard },
      ...(retryAfterMs === undefined ? {} : { retryAfterMs }),
      cause: error,
    });
  }
}

export interface StreamCalls {
  readonly getStream: UnaryMethod<Buffer, Buffer>;
  readonly read: UnaryMethod<Buffer, Buffer>;
  /** Goes to the leader even with a bound, so that it does not wait for a replica here that lags. */
  readonly readAtLeader: UnaryMethod<Buffer, Buffer>;
  readonly tail: StreamMethod<Buffer, Buffer>;
}

interface Local {
  readonly streams: StreamMethods;
  readonly reads: Reads;
  readonly tails: Tails;
}

/** The encoded methods of StreamService that a topic is read with. Each forwards its request when necessary. */
export function streamCalls(forwarding: Forwarding, { streams, reads, tails }: Local): StreamCalls {
  const { request, response } = methods.GetStream;
  const read = (takesBound: boolean): UnaryMethod<Buffer, Buffer> =>
    forwarding.bytes(
      {
        name: 'Read',
        isIdempotent: true,
        takesBound,
        holdPage: (bytes, ...rest) => reads.holdForwarded(decodeReadRequest(bytes).maxBytes, ...rest),
      },
      (bytes, context) => reads.read(bytes, context),
    );
  return {
    getStream: forwarding.bytes({ name: 'GetStream', isIdempotent: true, takesBound: true }, async (bytes, context) =>
      response.encode(await streams.getStream(request.decode(bytes), context)),
    ),
    read: read(true),
    readAtLeader: read(false),
    tail: forwarding.tail((...call) => tails.tail(...call)),
  };
}
