/** The batches of one connection for one shard. They are appended in the order in which they came, without waiting for each other. */
import { orAborted } from '../../../../lib/async/abort.js';
import { isLogboomError, type Reason } from '../../../../lib/base/errors.js';
import { secondFeatureLevel } from '../../../../lib/base/feature-level.js';
import { asBuffer } from '../../../../lib/base/byte-buffer.js';
import { Semaphore } from '../../../../lib/async/semaphore.js';
import type { RequestInit, ResponseOf } from '../../../../lib/proto/methods.js';
import type { Api, AppendSession, RequestContext } from '../../../../server/api/for-protocols.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import { isBefore, kafkaEpochOf, nextSequenceOf, outOfOrder, numberingPositionOf, producerIdOf } from './numbering.js';
import type { KafkaParts } from '../wire/handler.js';
import type { Sequence } from './batch-header.js';
import type { ProducedBatch } from './from-kafka.js';
import type { NumberingPosition, StoredProducerState } from './numbering.js';

type Context = RequestContext & { readonly signal: AbortSignal };
type Appended = ResponseOf<'Append'>;

/** The numbering that the shard has confirmed. */
interface Numbering extends StoredProducerState {
  readonly id: string;
  readonly streamEpoch: number;
}

/** These errors may only mean that this node's copy of the producer's state was stale. */
const staleStateReasons: readonly Reason[] = [
  'PRODUCER_GAP',
  'PRODUCER_OVERLAP',
  'PRODUCER_CONFLICT',
  'PRODUCER_FENCED',
  'CHECKPOINT_MISMATCH',
  'STREAM_EPOCH_MISMATCH',
];
const mayBeStaleState = (error: unknown): boolean => isLogboomError(error) && staleStateReasons.includes(error.reason);
const attemptsMax = 3;

export class ProduceLane {
  /** The number of batches in flight. */
  users = 0;
  /** The lane has told the client to retry a batch, and must be kept until that batch arrives. */
  awaitsRetry = false;
  readonly #parts: Pick<KafkaParts, 'api' | 'featureLevel'>;
  readonly #pipeline: AppendPipeline;
  readonly #stream: string;
  readonly #mutex = new Semaphore(1);
  #numbering: Numbering | undefined;
  /** The sequence of the first batch that failed since the last confirmed one, or NaN if that batch could not be read. */
  #failedSequence: number | undefined;

  constructor(parts: Pick<KafkaParts, 'api' | 'featureLevel'>, pipeline: AppendPipeline, stream: string) {
    this.#parts = parts;
    this.#pipeline = pipeline;
    this.#stream = stream;
  }

  /**
   * The batch gets its queue position now, and `transcoded` is called when it reaches the front.
   *
   * @throws LogboomError
   */
  async append(transcoded: () => Promise<ProducedBatch>, context: Context): Promise<Appended> {
    this.users += 1;
    try {
      const { stored } = await this.#mutex.run(async () => this.#send(await this.#noteRefusal(transcoded()), context));
      return await stored;
    } finally {
      this.users -= 1;
    }
  }

  /** Notes a batch that was refused before it came to the lane, so that no later one begins the numbering. */
  skip(sequence: number | undefined): void {
    this.#failedSequence ??= sequence;
  }

  async #noteRefusal(batch: Promise<ProducedBatch>): Promise<ProducedBatch> {
    try {
      return await batch;
    } catch (error) {
      if (this.#numbering === undefined) this.#failedSequence ??= Number.NaN;
      throw error;
    }
  }

  async #send(batch: ProducedBatch, context: Context): Promise<Sent<Appended>> {
    const { sequence } = batch;
    const stream = this.#stream;
    if (sequence === undefined) return this.#pipeline.send({ stream, batch: messageOf(batch) }, context.signal);
    const numbering = this.#numbering;
    if (numbering?.id !== producerIdOf(sequence) || kafkaEpochOf(numbering.epoch) !== sequence.epoch) {
      return { stored: Promise.resolve(await this.#appendAlone(batch, sequence, context)) };
    }
    const producer = numberingPositionOf(sequence, numbering);
    const request = { stream, batch: messageOf(batch), producer, expectedEpoch: numbering.streamEpoch };
    const { stored } = await this.#pipeline.send(request, context.signal);
    return {
      stored: stored.then(
        (appended) => {
          if (this.#numbering?.epoch === producer.epoch && this.#numbering.id === producer.id) {
            this.#confirm(producer, batch, appended);
          }
          return appended;
        },
        (error: unknown) => {
          if (mayBeStaleState(error)) return this.#mutex.run(() => this.#appendAlone(batch, sequence, context));
          this.#failedSequence ??= sequence.first;
          throw error;
        },
      ),
    };
  }

  /**
   * Looks up the producer's state, and appends one batch. Later batches wait, because with an unconfirmed numbering
   * they could take this batch's numbers.
   */
  async #appendAlone(batch: ProducedBatch, sequence: Sequence, context: Context): Promise<Appended> {
    const isNext = isNextOf(this.#numbering, sequence);
    this.#numbering = undefined;
    try {
      return await this.#lookUpAndAppend(batch, sequence, isNext, context);
    } catch (error) {
      this.#failedSequence ??= sequence.first;
      throw error;
    }
  }

  /** @param isNext whether the batch before it was confirmed on this connection */
  async #lookUpAndAppend(
    batch: ProducedBatch,
    sequence: Sequence,
    isNext: boolean,
    context: Context,
  ): Promise<Appended> {
    const asked = { stream: this.#stream, producerId: producerIdOf(sequence) };
    for (let attempt = 1; ; attempt += 1) {
      const state = await this.#parts.api.call('GetProducer', asked, context);
      if (!state.known && sequence.first !== 0 && !isNext) this.#requireOldest(sequence);
      const producer = numberingPositionOf(sequence, state);
      const begins = !state.known || producer.epoch !== state.epoch;
      const records = begins ? await this.#firstOfNumbering(batch, producer, context) : { batch: messageOf(batch) };
      const request = { stream: this.#stream, producer, expectedEpoch: state.streamEpoch, ...records };
      try {
        const appended = await (await this.#pipeline.send(request, context.signal)).stored;
        this.#confirm(producer, batch, appended);
        return appended;
      } catch (error) {
        if (!begins) throw inKafkaTerms(error, sequence, producer, batch);
        if (!mayBeStaleState(error) || attempt === attemptsMax) throw error;
      }
    }
  }

  /**
   * An unknown producer may begin anywhere, since it may have expired. But an earlier batch of it may have failed, or be on its way
   * through another connection. Clients retry their oldest batch first, so a batch is taken when it comes for the second time.
   */
  #requireOldest(sequence: Sequence): void {
    const failed = this.#failedSequence;
    if (failed === sequence.first) return;
    if (failed !== undefined && !isBefore(sequence.first, failed)) {
      throw outOfOrder(sequence, 'an earlier batch of it was not stored');
    }
    this.#failedSequence = sequence.first;
    this.awaitsRetry = true;
    const message = `The shard does not know producer ${sequence.producerId}; send its oldest batch again.`;
    throw new KafkaRefusal(ErrorCode.notLeaderOrFollower, message, 'PRODUCER_GAP');
  }

  /**
   * Another batch may get this number first, through another node. If it had the same content, this one would pass for its repeat.
   * A change of the producer's checkpoint makes that a refusal. Epoch 0 needs none, because every other numbering fences it.
   */
  async #firstOfNumbering(
    batch: ProducedBatch,
    producer: NumberingPosition,
    context: Context,
  ): Promise<RequestInit<'Append'>> {
    const { api, featureLevel } = this.#parts;
    if (producer.epoch === 0 || featureLevel() < secondFeatureLevel) return { batch: messageOf(batch) };
    const { version } = await api.call('ReadCheckpoint', { stream: this.#stream, producerId: producer.id }, context);
    const set = [{ key: 'epoch', value: Buffer.from(String(producer.epoch)) }];
    return { checkpointedBatch: messageOf(batch), checkpoint: { version: version + 1, set } };
  }

  #confirm({ id, epoch, firstRecordNumber }: NumberingPosition, batch: ProducedBatch, { streamEpoch }: Appended): void {
    this.#numbering = { id, known: true, epoch, nextRecordNumber: firstRecordNumber + batch.recordCount, streamEpoch };
    this.#failedSequence = undefined;
    this.awaitsRetry = false;
  }
}

function isNextOf(numbering: Numbering | undefined, sequence: Sequence): boolean {
  if (numbering?.id !== producerIdOf(sequence) || kafkaEpochOf(numbering.epoch) !== sequence.epoch) return false;
  return nextSequenceOf(numbering) === sequence.first;
}

function messageOf(batch: ProducedBatch): RequestInit<'Append'>['batch'] {
  const { codec, recordCount, uncompressedBytes, compressed } = batch;
  return { codec, recordCount, uncompressedBytes, compressed: asBuffer(compressed) };
}

function inKafkaTerms(error: unknown, sequence: Sequence, producer: NumberingPosition, batch: ProducedBatch): unknown {
  if (isLogboomError(error, 'PRODUCER_CONFLICT')) return outOfOrder(sequence, 'other records are stored under it');
  if (!isLogboomError(error, 'PRODUCER_GAP') && !isLogboomError(error, 'PRODUCER_OVERLAP')) return error;
  const stored = Number(error.facts['next_record_number']) - producer.firstRecordNumber;
  if (stored < batch.recordCount)
    return outOfOrder(sequence, `sequence ${(sequence.first + stored) & 0x7fff_ffff} is next`);
  // Clients take this for a success without an offset.
  const message = 'The records are stored already, in other batches, or were stored and deleted by retention.';
  return new KafkaRefusal(ErrorCode.duplicateSequenceNumber, message, 'PRODUCER_OVERLAP');
}

interface Sent<Result> {
  readonly stored: Promise<Result>;
}

interface Open {
  readonly session: AppendSession;
  users: number;
  /** This promise resolves when the last append has been handed to the session, or abandoned. */
  lastSend: Promise<unknown>;
}

/** The appends of one connection. They share an append session, which is open while any of them is in flight. */
export class AppendPipeline {
  readonly #api: Api;
  readonly #context: RequestContext;
  #open: Open | undefined;

  constructor(api: Api, context: RequestContext) {
    this.#api = api;
    this.#context = context;
  }

  /** Resolves when the append's order is fixed. An append may still be stored after the signal has aborted. */
  send(request: RequestInit<'Append'>, signal: AbortSignal): Promise<Sent<ResponseOf<'Append'>>> {
    const open = (this.#open ??= {
      session: this.#api.openAppendSession(this.#context),
      users: 0,
      lastSend: Promise.resolve(),
    });
    const { session } = open;
    open.users += 1;
    const sent = open.lastSend.then(async () => {
      await orAborted(session.ready(), signal);
      return { stored: orAborted(session.append({ ...request, fromKafka: true, paced: true }), signal) };
    });
    open.lastSend = sent.catch(() => {});
    const leave = (): void => {
      if (--open.users > 0) return;
      // A session that has failed is replaced in this way too.
      this.#open = undefined;
      void session.close();
    };
    sent.then(({ stored }) => stored).then(leave, leave);
    return sent;
  }
}
