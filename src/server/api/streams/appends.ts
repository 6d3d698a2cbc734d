/** The path of an append on this node. `AppendHandler.append` has its stages in order. */
import { LogboomError, isLogboomError } from '../../../lib/base/errors.js';
import { fifthFeatureLevel, sixthFeatureLevel, thirdFeatureLevel } from '../../../lib/base/feature-level.js';
import { asSeq, type PartitionId } from '../../../lib/base/ids.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import { latencyBoundsSeconds, type Counter, type Histogram } from '../../../lib/base/ports/metrics.js';
import { isSystemStream, shardIndexOf, topicOfStream } from '../../../lib/base/shards.js';
import type { Sealing } from '../../../core/sealing/sealing.js';
import {
  acceptOwnBatch,
  appendCommand,
  asSent,
  encodeCommand,
  expectResult,
  findProducerBatch,
  findSealedRepeat,
  getProducer,
  historyReader,
  judgeAppendId,
  parseRecordBatch,
  receiptsOf,
  requireCheckpointsLevel,
  requireStream,
  updateProducerCommand,
  verifyBatch,
  verifyCheckpointChange,
  type AppendCommand,
  type AppendedResult,
  type AppendId,
  type RecordBatch,
  type StreamsLimits,
  type StreamsResult,
  type StreamView,
  type UpdateProducerCommand,
  type VerifiedBatch,
  type VerifyInWorker,
} from '../../../core/streams/index.js';
import { decodeAppendRequest, type AppendRequest } from '../wire/requests.js';
import { directWayOf, type BatchContent, type DirectRules, type DirectWay } from './direct-appends.js';
import { LinkGate } from './link-gate.js';
import { fromNewestState } from './read-bounds.js';
import { ProducerLimit } from './producer-limit.js';
import { encodeAppendResponse, encodeAppendSessionError, encodeAppendSessionOk } from '../wire/responses.js';
import type { AppendAnswer } from '../wire/responses.js';
import type { Charge, RateLimits, RateLimitedSender } from './rate-limits.js';
import type { StreamsReplica } from '../../cluster/index.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { AppendAdmission } from '../common/admission.js';
import type { CallContext, OwnBatch } from '../common/context.js';
import type { AppendQueuePosition, SessionAppends, SessionAppendRequest } from '../common/session-appends.js';
import { requireUnreserved } from '../common/reserved-topics.js';
import type { Router } from '../common/routing.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/streams.js';
import { orAborted } from '../../../lib/async/abort.js';

export interface AppendHandlerParts {
  readonly environment: Environment;
  readonly router: Router;
  readonly admission: AppendAdmission;
  readonly sealing?: Pick<Sealing, 'admitAppend'>;
  readonly verifyInWorker?: VerifyInWorker | undefined;
  readonly rateLimits?: RateLimits;
  /** The masks of the ingest rules. A node without ingest rules has none. */
  readonly masks?: DirectRules | undefined;
  readonly proofs?: { isValid(proof: string): Promise<boolean> };
  readonly requireSpace?: (partitionId: PartitionId) => void;
  /** The balancing of leaders is told the uncompressed size of each batch that was stored. */
  readonly countLoad?: (partitionId: PartitionId, bytes: number) => void;
  /** The growth of topics is told the same size, by shard. It is undefined unless topics may grow. */
  readonly shardLoad?: { add(stream: string, bytes: number): void } | undefined;
  readonly limits: StreamsLimits;
  /** The maximum number of records in a Kafka client's batch. The default is the limit for all other batches. */
  readonly kafkaBatchRecordsMax?: number;
  /** Returns the cluster's feature level, which limits the commands that may be written to the log. */
  readonly featureLevel: () => number;
}

/** Where an append comes from. */
export interface AppendOrigin extends Pick<CallContext, 'isLocal' | 'ownAppendProof'> {
  readonly caller?: RateLimitedSender | undefined;
  readonly queuePosition?: AppendQueuePosition;
  readonly ownBatch?: OwnBatch | undefined;
}

/** An append of a batch that this node has made. It has the fields of an AppendRequest, and needs no decoding. */
export interface OwnAppend extends Pick<AppendRequest, 'stream' | 'producer' | 'paced' | 'fromIngest' | 'id'> {
  readonly keyed?: true;
  readonly topicEpoch?: number | undefined;
  readonly batch: Omit<RecordBatch, 'payload'> & { readonly compressed: Buffer };
}

/** A request apart from its batch. */
type AppendOptions = Pick<AppendRequest, 'stream' | 'paced'> & Partial<Omit<AppendRequest, 'batch'>>;

interface ParsedAppend {
  readonly request: AppendOptions;
  readonly parsed: RecordBatch | undefined;
}

type ProducerCommand = AppendCommand | UpdateProducerCommand;

/** The bytes of checkpoint changes that one turn of the event loop verifies. They take a few milliseconds if all keys are short. */
const timeSliceChangeBytes = 64 * 1024;
/** A lookup is out of date only if another segment was sealed meanwhile. */
const repeatLookupsMax = 5;

export class AppendHandler {
  readonly #parts: AppendHandlerParts;
  readonly #kafkaLimits: StreamsLimits;
  readonly #producerLimit: ProducerLimit;
  readonly #linkGate: LinkGate;
  readonly #records: Counter;
  readonly #bytes: Counter;
  readonly #refused: Counter;
  readonly #seconds: Histogram;
  #timeSlice = { begun: Promise.resolve(), bytes: 0 };

  constructor(parts: AppendHandlerParts) {
    this.#parts = parts;
    this.#kafkaLimits = {
      ...parts.limits,
      batchRecordsMax: parts.kafkaBatchRecordsMax ?? parts.limits.batchRecordsMax,
    };
    this.#producerLimit = new ProducerLimit(parts.environment.clock, parts.limits);
    this.#linkGate = new LinkGate(parts.environment.clock);
    const { metrics } = parts.environment;
    this.#records = metrics.counter('logboom_append_records_total', 'Records appended through this node.');
    this.#bytes = metrics.counter(
      'logboom_append_bytes_total',
      'Bytes of the batches appended through this node, as sent.',
    );
    this.#refused = metrics.counter('logboom_append_refused_total', 'Appends that failed, by reason.');
    this.#seconds = metrics.histogram(
      'logboom_append_seconds',
      'Time from receiving an append to acknowledging it, for successful appends.',
      latencyBoundsSeconds,
    );
  }

  /**
   * Carries out an AppendRequest. Resolves when the batch is durable on a quorum and applied here; a caller that
   * cancels before the proposal keeps it from being made.
   *
   * @param message must not change as long as the append is in flight
   * @throws LogboomError
   */
  async append(message: Uint8Array | OwnAppend, signal: AbortSignal, origin: AppendOrigin = {}): Promise<AppendAnswer> {
    const { environment, admission, shardLoad } = this.#parts;
    const { clock, crc32 } = environment;
    const startedMs = clock.monotonicMs();
    let release: (() => void) | undefined;
    let charge: Charge | undefined;
    try {
      // 1. Admit the append to the node's memory, parse it in place, answer a node's retry, and charge the rate limits.
      const isEncoded = message instanceof Uint8Array;
      release = admission.admit(isEncoded ? message.length : message.batch.compressed.length);
      const { request: given, parsed } = isEncoded ? this.#decode(message) : parseOwnAppend(message);
      const request = given.id && !origin.isLocal ? await this.#withProvenId(given, origin.ownAppendProof) : given;
      const earlier = request.id && this.#storedEarlier(request.stream, request.id);
      if (earlier !== undefined) return earlier;
      charge = parsed && this.#charge(request, parsed, origin.caller);

      // 2. Verify the batch. An append that only changes a checkpoint has none.
      const limits = request.fromKafka ? this.#kafkaLimits : this.#parts.limits;
      const sent = parsed && (await this.#verify(parsed, limits, origin.ownBatch));
      const payloadBytes = sent?.payload.length ?? 0;

      // 3. Mask the batch if it came by a way on which no listener has applied the ingest rules.
      let way = directWayOf(request);
      if (way === undefined && !origin.isLocal && this.#parts.masks?.mayHaveMasks(request.stream))
        way = await this.#wayOfClaim(origin.ownAppendProof);
      const masks = way && this.#parts.masks;
      const masking = sent && masks?.mask(request.stream, sent, limits);
      const masked = masking && (await masking);
      const batch = masked?.batch ?? sent;

      // 4. Verify the change of the checkpoint.
      if (request.checkpoint !== undefined) await this.#awaitTimeSlice(request.checkpoint.length);
      const change = request.checkpoint && verifyCheckpointChange(request.checkpoint, payloadBytes, { crc32, limits });

      // 5. Propose the command, and wait until it is applied. A retry may have been stored under earlier masks.
      const commandOf = (stream: StreamView): ProducerCommand => {
        if (this.#parts.featureLevel() >= sixthFeatureLevel) requireTopicEpoch(stream, request);
        return batch
          ? this.#withKeyedMark(appendCommand(stream, batch, request, limits, change), stream, request)
          : updateProducerCommand(stream, request, limits, change);
      };
      let applied = await this.#propose(request.stream, commandOf, signal, origin.queuePosition);
      if (sent && masks && applied.type === 'refused' && applied.reason === 'PRODUCER_CONFLICT') {
        const forms = await masks.earlierForms(request.stream, sent, limits);
        applied = (await this.#proposeEarlierForm(request, forms, commandOf, signal)) ?? applied;
      }
      const result = batch ? expectResult(applied, 'appended') : withoutRecords(applied);

      // 6. Count a stored batch: for the growth of its topic, for the ingest rules, and in the metrics.
      const stored = result.repeated ? undefined : batch;
      if (stored) shardLoad?.add(request.stream, stored.uncompressedBytes);
      if (stored && way) {
        masked?.onStored();
        // A node of 0.4.0 sends no proof, and must not cause a warning.
        const mayBeOfNode = directWayOf(request) === undefined && this.#parts.featureLevel() < fifthFeatureLevel;
        if (!mayBeOfNode) masks?.noteStored(request.stream, way, stored.recordCount);
      }
      this.#records.add(stored?.recordCount ?? 0);
      this.#bytes.add(stored ? payloadBytes : 0);
      this.#seconds.observe((clock.monotonicMs() - startedMs) / 1000);

      // 7. Respond, with the pause that the rate limits ask of the sender.
      if (charge === undefined) return result;
      if (result.repeated) charge.refund();
      return { ...result, throttleMs: charge.throttleMs() };
    } catch (error) {
      charge?.refund();
      this.#refused.add(1, { reason: isLogboomError(error) ? error.reason : 'INTERNAL' });
      throw error;
    } finally {
      release?.();
      origin.queuePosition?.done();
    }
  }

  /**
   * Serves the unary Append. An append continues after its caller is gone, and releases its share of the budget when it
   * ends.
   */
  async appendUnary(bytes: Uint8Array, context: CallContext): Promise<Buffer> {
    const { signal, caller, ownBatch, isLocal, ownAppendProof } = context;
    const origin = { caller, ownBatch, isLocal, ownAppendProof };
    return encodeAppendResponse(await orAborted(this.append(bytes, signal, origin), signal));
  }

  async fenceProducer(
    request: messages.FenceProducerRequest,
    signal: AbortSignal,
  ): Promise<messages.FenceProducerResponse> {
    requireCheckpointsLevel(this.#parts.featureLevel());
    this.#parts.admission.requireDiskSpace();
    const { producerId: id, epoch, fencingToken, expectedEpoch } = request;
    const conditions = { producer: { id, epoch, firstRecordNumber: 0 }, fencingToken, expectedEpoch };
    const commandOf = (stream: StreamView): ProducerCommand =>
      updateProducerCommand(stream, conditions, this.#parts.limits);
    const { streamEpoch } = expectResult(await this.#propose(request.stream, commandOf, signal), 'producer-updated');
    return { streamEpoch };
  }

  #decode(bytes: Uint8Array): ParsedAppend {
    const request = decodeAppendRequest(bytes);
    if (request.checkpoint !== undefined) requireCheckpointsLevel(this.#parts.featureLevel());
    else if (request.batch === undefined) throw new LogboomError('BATCH_EMPTY', 'the append has no batch');
    return { request, parsed: request.batch && parseRecordBatch(request.batch) };
  }

  /** A client's id is ignored, because it could take the receipt of a node's append. */
  async #withProvenId(request: AppendOptions, proof: string | undefined): Promise<AppendOptions> {
    if (proof === undefined) return { ...request, id: undefined };
    if (await this.#parts.proofs?.isValid(proof)) return request;
    // The sender may be a node that cannot be asked just now. Without its id, its retry would be stored twice.
    const message = 'the leader cannot confirm that a node has made this append; try again';
    throw new LogboomError('NOT_LEADER', message, { retryAfterMs: 100 });
  }

  /** Apply would give the same answer. But the batch need not be replicated again, and no limit may refuse what is stored. */
  #storedEarlier(name: string, id: AppendId): AppendedResult | undefined {
    if (this.#parts.featureLevel() < sixthFeatureLevel) {
      const message =
        'the id of an append needs feature level 6, which this node does not know the cluster to have; try again';
      throw new LogboomError('NOT_LEADER', message, { retryAfterMs: 100 });
    }
    if (!id.isRetry) return undefined;
    const { machine, reader } = this.#parts.router.replicaOfStream(name);
    const stream = machine.streamByName(name);
    const result = stream && judgeAppendId(stream, id, receiptsOf(reader, stream.id));
    return result?.type === 'appended' ? result : undefined;
  }

  /**
   * Charges the rate limits before the batch is verified, so that a refusal costs little. Verifying refuses a batch
   * whose declared size is wrong.
   */
  #charge(request: AppendOptions, batch: RecordBatch, sender: RateLimitedSender | undefined): Charge | undefined {
    const replica = this.#parts.router.replicaOfStream(request.stream);
    const stream = replica.machine.streamByName(request.stream);
    const limits = stream && this.#parts.rateLimits?.limitsOf(stream, sender);
    if (stream === undefined || limits === undefined) return undefined;
    const { producer } = request;
    const bytes = batch.codec === Codec.none ? batch.payload.length : batch.uncompressedBytes;
    return this.#parts.rateLimits?.charge(limits, {
      stream,
      sender,
      producerId: producer?.id,
      // No batch is larger, so a false size cannot make others wait for long.
      bytes: Math.min(bytes, this.#parts.limits.batchBytesMax),
      isPaced: request.paced,
      isRepeat: () =>
        producer !== undefined &&
        producer.firstRecordNumber < (getProducer(replica.reader, stream, producer.id)?.nextRecordNumber ?? 0),
    });
  }

  /** Only a node is believed when it says that the rules have seen its records. */
  async #wayOfClaim(proof: string | undefined): Promise<DirectWay | undefined> {
    return proof !== undefined && (await this.#parts.proofs?.isValid(proof)) ? undefined : 'grpc';
  }

  /** The mark is made whatever `newTopics.maxShards` says, because that may be set later. */
  #withKeyedMark(command: AppendCommand, stream: StreamView, request: AppendOptions): AppendCommand {
    if (stream.isKeyed || !mayBeKeyed(request) || this.#parts.featureLevel() < fifthFeatureLevel) return command;
    // A further shard does not know whether its topic is automatic.
    return stream.isAutomatic || shardIndexOf(stream.name) > 0 ? { ...command, isKeyed: true } : command;
  }

  /**
   * A retry conflicts with its own records if the masks have changed since they were stored. It is then proposed again with the
   * checksum of those records. Returns undefined if the stored batch is none of the forms.
   */
  async #proposeEarlierForm(
    { stream: name, producer: position }: AppendOptions,
    forms: readonly BatchContent[],
    commandOf: (stream: StreamView) => ProducerCommand,
    signal: AbortSignal,
  ): Promise<StreamsResult | undefined> {
    if (forms.length === 0 || position === undefined) return undefined;
    const replica = this.#parts.router.replicaOfStream(name);
    const { id } = requireStream(replica.machine, name);
    const batch = await findProducerBatch(historyReader(replica, { signal }), id, position);
    const form = forms.find(
      (each) => each.contentCrc === batch?.contentCrc && each.uncompressedBytes === batch.uncompressedBytes,
    );
    if (form === undefined) return undefined;
    // The payload does not have this checksum, and so must never be stored. Only a repeat gets past this condition.
    const { contentCrc, uncompressedBytes } = form;
    const asStored = { contentCrc, uncompressedBytes, expectedNextSeq: Number.MAX_SAFE_INTEGER };
    const result = await this.#propose(name, (newest) => ({ ...commandOf(newest), ...asStored }), signal);
    return result.type === 'refused' && result.reason === 'SEQ_MISMATCH' ? undefined : result;
  }

  #verify(
    batch: RecordBatch,
    limits: StreamsLimits,
    ownBatch: OwnBatch | undefined,
  ): Promise<VerifiedBatch> | VerifiedBatch {
    const { compressor, crc32 } = this.#parts.environment;
    return ownBatch
      ? acceptOwnBatch(batch, ownBatch.contentCrc, limits)
      : verifyBatch(batch, { compressor, crc32, limits, verifyInWorker: this.#parts.verifyInWorker });
  }

  /**
   * A session delivers hundreds of changes at once. They are verified in time slices, so that the leader can still send
   * its heartbeats.
   */
  #awaitTimeSlice(bytes: number): Promise<void> {
    const last = this.#timeSlice;
    if (last.bytes >= timeSliceChangeBytes) {
      this.#timeSlice = { begun: last.begun.then(() => sleep(this.#parts.environment.clock, 0)), bytes: 0 };
    }
    this.#timeSlice.bytes += bytes;
    return this.#timeSlice.begun;
  }

  async #propose(
    name: string,
    commandOf: (stream: StreamView) => ProducerCommand,
    signal: AbortSignal,
    queuePosition?: AppendQueuePosition,
  ): Promise<StreamsResult> {
    const replica = this.#parts.router.replicaOfStream(name);
    const known = replica.machine.streamByName(name);
    requireUnreserved(name, known, this.#parts.featureLevel(), 'written to');
    // The confirmation is requested before waiting for earlier appends, so that all of a session's appends to a missing
    // stream share one round trip.
    const confirmed = known ? undefined : replica.awaitLinearizable(signal);
    confirmed?.catch(() => {});
    // Appends are verified concurrently, but proposed in the order of the session's messages.
    if (queuePosition) await queuePosition.previous;
    if (signal.aborted) throw signal.reason;
    if (!isSystemStream(name)) {
      this.#parts.requireSpace?.(replica.partitionId);
      this.#parts.sealing?.admitAppend(replica.partitionId);
    }
    const make = (): ProducerCommand => commandOf(requireStream(replica.machine, name));
    const made = confirmed ? confirmed.then(make) : fromNewestState(replica, make, signal);
    let command = made instanceof Promise ? await made : made;
    // Only a first record can be that of a new producer.
    const stream = command.producer?.firstRecordNumber === 0 ? replica.machine.streamById(command.streamId) : undefined;
    if (stream !== undefined && this.#producerLimit.isNear(stream.producerCount)) {
      command = {
        ...command,
        producersMax: await orAborted(this.#producerLimit.producersMax(replica, stream), signal),
      };
    }
    const bytes = command.type === 'append' ? command.payload.length : 0;
    const held = this.#linkGate.pass({ stream: name, bytes, replica, signal });
    if (held !== undefined) await held.then(() => signal.throwIfAborted());
    const proposed = replica.propose(this.#encode(command));
    queuePosition?.done();
    const { result } = await proposed;
    if (result.type === 'appended' && !result.repeated) {
      this.#parts.countLoad?.(replica.partitionId, (command as AppendCommand).uncompressedBytes);
    }
    return result.type === 'maybe-sealed'
      ? this.#proposeRepeat(replica, command as AppendCommand, result, signal)
      : result;
  }

  /**
   * Looks up a repeated batch in the segments, and proposes the append again with the result, because a repeat may also
   * fence. A repeat cannot store records, so it may overtake the later appends of its session.
   */
  async #proposeRepeat(
    replica: StreamsReplica,
    command: AppendCommand,
    first: StreamsResult,
    signal: AbortSignal,
  ): Promise<StreamsResult> {
    const { streamId, producer } = command;
    let result = first;
    for (let lookups = 0; result.type === 'maybe-sealed'; lookups += 1) {
      if (lookups === repeatLookupsMax) {
        throw new LogboomError(
          'SEGMENT_UNAVAILABLE',
          'The stream was sealed while a repeated batch was looked up; try again.',
        );
      }
      const history = historyReader(replica, { signal });
      const found = await findSealedRepeat(history, streamId, result, producer?.firstRecordNumber ?? 0);
      const repeat = await asSent(history, found, command);
      ({ result } = await replica.propose(this.#encode({ ...command, repeat })));
    }
    return result;
  }

  #encode(command: ProducerCommand): Uint8Array {
    // A log with segments is at feature level 3, even if this node has not learned that yet.
    const isSealed = command.type === 'append' && command.repeat !== undefined;
    const featureLevel = Math.max(this.#parts.featureLevel(), isSealed ? thirdFeatureLevel : 0);
    return encodeCommand(command, { timeMs: this.#parts.environment.clock.wallMs(), featureLevel });
  }
}

/**
 * Clients of gRPC and Kafka choose their shards themselves, and do not say how. A producer with a checkpoint, such as an agent,
 * finds its shard again after a growth, and says so if it shares a key with others.
 */
function mayBeKeyed({ keyed, fromIngest, producer, checkpoint }: AppendOptions): boolean {
  return keyed === true || (checkpoint === undefined && (fromIngest !== true || producer !== undefined));
}

/** A restored shard is not checked, because it may serve a topic whose id it does not have. @throws LogboomError STREAM_NOT_FOUND */
function requireTopicEpoch({ name, epoch, forks, sharding }: StreamView, { topicEpoch }: AppendOptions): void {
  if (topicEpoch === undefined || forks.length > 0 || topicEpoch === (sharding?.topicId ?? epoch)) return;
  const message =
    `The topic of ${JSON.stringify(name)} was deleted and created again; send the records again. If this error stays, a backup has ` +
    `brought back a shard of the other topic: save its records, because \`logboom topic update ${topicOfStream(name)} --shards N\` then replaces it.`;
  throw new LogboomError('STREAM_NOT_FOUND', message, { facts: { stream: name } });
}

function parseOwnAppend(request: OwnAppend): ParsedAppend {
  const { codec, recordCount, uncompressedBytes, compressed } = request.batch;
  return { request, parsed: { codec, recordCount, uncompressedBytes, payload: compressed } };
}

function withoutRecords(result: StreamsResult): AppendedResult {
  const { streamEpoch, lsn, timeMs, repeated } = expectResult(result, 'producer-updated');
  return { type: 'appended', streamEpoch, firstSeq: asSeq(0), lastSeq: asSeq(0), lsn, appendTimeMs: timeMs, repeated };
}

/** Carries out the appends of a session on this node. */
export class LocalAppends implements SessionAppends {
  readonly #appender: AppendHandler;
  readonly #publicError: (error: unknown) => LogboomError;
  readonly #origin: AppendOrigin;

  /** @param publicError the error as the client may see it */
  constructor(appender: AppendHandler, publicError: (error: unknown) => LogboomError, origin: AppendOrigin) {
    this.#appender = appender;
    this.#origin = origin;
    this.#publicError = publicError;
  }

  async answer(
    { append, requestId }: SessionAppendRequest,
    signal: AbortSignal,
    queuePosition: AppendQueuePosition,
  ): Promise<Buffer> {
    const { caller, isLocal, ownAppendProof } = this.#origin;
    try {
      return encodeAppendSessionOk(
        requestId,
        await this.#appender.append(append, signal, { caller, isLocal, ownAppendProof, queuePosition }),
      );
    } catch (error) {
      return encodeAppendSessionError(requestId, this.#publicError(error));
    }
  }

  close(): void {}
}
