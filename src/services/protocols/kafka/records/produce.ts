/** Handles Produce and InitProducerId. Whatever `acks` says, a batch counts as stored when it is durable on a quorum. */
import { setMaxListeners } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { linkAbort, orAborted } from '../../../../lib/async/abort.js';
import { nextIdentity } from '../../../../lib/base/ports/random.js';
import { isRateLimited } from '../../../ingest/errors.js';
import { ErrorCode, errorMessageOf, KafkaRefusal } from '../wire/error-codes.js';
import { handler, type Handler, type KafkaCall, type KafkaParts } from '../wire/handler.js';
import { beginningOf } from './batch-header.js';
import { AppendPipeline, ProduceLane } from './lane.js';
import { initProducerIdApi, produceApi } from './messages.js';
import { rateLimited, Throttling } from './throttling.js';
import { codeOf, noTransactions } from './refusal.js';
import { streamOf } from './shards.js';
import type { KafkaRequestOf, ResponseInit } from '../wire/schema.js';
import type { PartitionBatch } from './backlog.js';
import type { ProducedBatch } from './from-kafka.js';
import type { ProduceJob, Transcoded } from './tasks.js';

type Request = KafkaRequestOf<typeof produceApi>;
type Response = ResponseInit<typeof produceApi>;
type TopicResponse = NonNullable<Response['responses']>[number];
type PartitionResponse = NonNullable<TopicResponse['partitionResponses']>[number];

const protocol = 'kafka';
const versions = { recordBatches: 3, zstd: 7 } as const;
/** A request with a shorter timeout, or none, gets this long. */
const timeoutMsMin = 1000;
/**
 * A connection drops its idle lanes when it has more lanes than this. The next batch of a dropped lane costs an extra
 * round trip.
 */
const lanesMax = 4096;
/**
 * A request starts this many batches at a time, because they are all served in one turn of the consensus thread's event
 * loop.
 */
const batchesAtOnce = 256;

export function produceHandler(parts: KafkaParts): Handler {
  // The signal is the same for all requests of a connection.
  const connections = new WeakMap<AbortSignal, Connection>();
  return handler(produceApi, async (request, call) => {
    const { context } = call;
    const connection = connections.get(context.signal) ?? new Connection(parts, context);
    connections.set(context.signal, connection);
    const response = await connection.produce(request, call);
    return request.acks === 0 ? undefined : response;
  });
}

/** Ids are drawn from 2^53, so nodes need not agree on them. Two would have to be the same and meet in one shard to matter. */
export function initProducerIdHandler({ environment, sink, faults }: KafkaParts): Handler {
  return handler(initProducerIdApi, ({ transactionalId }, call) => {
    if (transactionalId === null) return { producerId: nextIdentity(environment.random), producerEpoch: 0 };
    faults.noteMissing('transactions', call);
    // Every client stops at this code. Some retry the others without end.
    const refusal = noTransactions(ErrorCode.transactionalIdAuthorizationFailed);
    sink.refused(protocol, refusal);
    return { errorCode: refusal.kafkaCode };
  });
}

class Connection {
  readonly #parts: KafkaParts;
  readonly #pipeline: AppendPipeline;
  readonly #throttling: Throttling;
  readonly #lanes = new Map<string, ProduceLane>();

  constructor(parts: KafkaParts, context: KafkaCall['context']) {
    this.#parts = parts;
    this.#pipeline = new AppendPipeline(parts.api, context);
    this.#throttling = new Throttling(parts);
  }

  /** Lets the next request begin when all batches are queued in their lanes, unless a rate limit may apply. */
  async produce(request: Request, call: KafkaCall): Promise<Response> {
    const { environment, configuration, sink, faults } = this.#parts;
    const { clock } = environment;
    if (this.#lanes.size > lanesMax) {
      for (const [stream, lane] of this.#lanes) if (lane.users === 0 && !lane.awaitsRetry) this.#lanes.delete(stream);
    }
    const batches = request.topicData.flatMap(({ name, partitionData }) =>
      partitionData.map(({ index, records }) => ({ topic: name, index, records })),
    );
    const throttled = { acks: request.acks, timeoutMs: Math.max(timeoutMsMin, request.timeoutMs), batches };
    const isUnlimited = this.#throttling.isUnlimited(throttled);
    const refused = await this.#throttling.admit(throttled, call);
    const startedMs = clock.monotonicMs();
    const over = new AbortController();
    setMaxListeners(0, over.signal);
    const unlink = linkAbort(over, call.context.signal);
    const timeoutMs = Math.min(throttled.timeoutMs, configuration.ingest.waitMs);
    const timer = clock.setTimer(timeoutMs, () => over.abort(timedOut(timeoutMs)));
    const context = { ...call.context, signal: over.signal };

    const throttles = new Map<PartitionBatch, number | undefined>();

    const store = async (batch: PartitionBatch, transcoding: Transcoding): Promise<PartitionResponse> => {
      const { topic, index, records } = batch;
      try {
        check(request, call.version);
        const sender = sink.authorize(topic, context);
        const lane = this.#laneOf(streamOf(topic, index));
        if (refused.has(batch)) {
          lane.skip(beginningOf(records).sequence);
          throw rateLimited(topic);
        }
        const bodyBytes = records?.length ?? 0;
        const noteThrottle = (throttleMs: number | undefined): void => {
          throttles.set(batch, throttleMs);
          if (throttleMs) sink.throttled(topic, sender.name, throttleMs);
        };
        const appending = lane.append(transcoding.add(records ?? Buffer.alloc(0)), context).catch((error: unknown) => {
          // The debt is beyond the leader's credit. Without a throttle, all that follows would be refused at full speed.
          if (isRateLimited(error)) noteThrottle(error.retryAfterMs);
          throw error;
        });
        const { firstSeq, lastSeq, repeated, throttleMs } = await orAborted(appending, over.signal);
        noteThrottle(throttleMs);
        const seconds = (clock.monotonicMs() - startedMs) / 1000;
        sink.stored({ protocol, topic, bodyBytes, seconds }, repeated ? 0 : lastSeq - firstSeq + 1);
        return { index, baseOffset: firstSeq };
      } catch (error) {
        sink.refused(protocol, error);
        faults.note(error, 'partition');
        return { index, errorCode: codeOf(error), errorMessage: errorMessageOf(error) };
      }
    };
    const responses: PartitionResponse[] = [];
    while (responses.length < batches.length) {
      if (responses.length > 0) await nextTurn();
      const end = responses.length + batchesAtOnce;
      const isLast = end >= batches.length;
      const transcoding = new Transcoding(this.#parts, call.version, isLast);
      const storing = batches.slice(responses.length, end).map((batch) => store(batch, transcoding));
      if (isLast && isUnlimited) call.startNext();
      responses.push(...(await Promise.all(storing)));
    }
    timer.cancel();
    unlink();
    const throttleTimeMs = this.#throttling.settle(throttled, call, throttles);
    return { responses: byTopic(request, responses), throttleTimeMs };
  }

  #laneOf(stream: string): ProduceLane {
    const lane = this.#lanes.get(stream) ?? new ProduceLane(this.#parts, this.#pipeline, stream);
    this.#lanes.set(stream, lane);
    return lane;
  }
}

/**
 * Transcodes batches of a request, which are views of one buffer, in one worker task. The task starts when all of them
 * have been added.
 */
class Transcoding {
  readonly #batches: Buffer[] = [];
  readonly #results: Promise<Transcoded[]>;

  /** @param isLast whether no other task needs the request's buffer, which is then moved to the worker */
  constructor({ workers, sink, configuration }: KafkaParts, version: number, isLast: boolean) {
    this.#results = Promise.resolve().then(() => {
      const batches = isLast ? this.#batches : copied(this.#batches);
      const filled = batches.find((batch) => batch.length > 0);
      const records = { ...sink.limits.records, batchRecordsMax: configuration.kafka.batchRecords };
      const job = { batches, limits: { ...sink.limits, records }, allowsZstd: version >= versions.zstd };
      const moved = filled === undefined ? [] : [filled.buffer as ArrayBuffer];
      return batches.length === 0 ? [] : workers.run<ProduceJob, Transcoded[]>({ name: 'kafka-produce' }, job, moved);
    });
    // Each batch reports the failure when it reaches the front of its lane.
    this.#results.catch(() => {});
  }

  add(batch: Buffer): () => Promise<ProducedBatch> {
    const index = this.#batches.push(batch) - 1;
    return async () => {
      const result = (await this.#results)[index] as Transcoded;
      if (!('refusal' in result)) return result;
      const { code, reason, message } = result.refusal;
      throw new KafkaRefusal(code, message, reason);
    };
  }
}

function byTopic({ topicData }: Request, responses: readonly PartitionResponse[]): TopicResponse[] {
  let next = 0;
  return topicData.map(({ name, partitionData: { length } }) => ({
    name,
    partitionResponses: responses.slice(next, (next += length)),
  }));
}

/** Copies the batches into one new buffer, and returns views of it. */
function copied(batches: readonly Buffer[]): Buffer[] {
  const all = Buffer.allocUnsafeSlow(batches.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  return batches.map((batch) => all.subarray(at, (at += batch.copy(all, at))));
}

function check({ acks, transactionalId }: Request, version: number): void {
  if (version < versions.recordBatches) {
    const message = `Produce version ${version} has an old message format; configure the client for Kafka 0.11 or newer.`;
    throw new KafkaRefusal(ErrorCode.unsupportedVersion, message, 'UNIMPLEMENTED');
  }
  if (acks < -1 || acks > 1) {
    throw new KafkaRefusal(ErrorCode.invalidRequiredAcks, `acks is ${acks}; use 0, 1 or all.`);
  }
  if (transactionalId !== null) throw noTransactions(ErrorCode.transactionalIdAuthorizationFailed);
}

function timedOut(timeoutMs: number): KafkaRefusal {
  const message = `The cluster did not confirm the batch within ${timeoutMs} ms. It may be stored; see \`logboom status\`, and send it again.`;
  return new KafkaRefusal(ErrorCode.requestTimedOut, message, 'DEADLINE_EXCEEDED');
}
