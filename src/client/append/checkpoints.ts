import { LogboomError } from '../../lib/base/errors.js';
import { methods } from '../../lib/proto/methods.js';
import { CheckpointWriter, ProducerWriter } from './checkpoint-writer.js';
import type {
  CheckpointingLimits,
  CheckpointWriterOptions,
  CheckpointWriterSetup,
  ProducerCheckpoint,
} from './checkpoint-writer.js';
import type { SessionCalls } from './session-calls.js';
import { ClientError } from '../common/errors.js';
import type { ClientCompressor } from '../common/ports.js';
import { abortError, expectListeners } from '../common/retry.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import { changeMessage, type CheckpointChange } from '../wire/checkpoint-change.js';
import type { Cluster, Limits } from '../admin/cluster.js';
import { bounds } from '../admin/streams.js';

export interface CheckpointOptions extends CallOptions {
  /** The token is required if the stream has one. */
  readonly fencingToken?: string | undefined;
  /** The call fails with STREAM_EPOCH_MISMATCH if the stream has another epoch, because it was restored or re-created. */
  readonly expectedEpoch?: number | undefined;
}

export interface UpdateCheckpointOptions extends CheckpointOptions {
  /** `firstRecordNumber` is that of the producer's next record: all below it must be stored. */
  readonly producer: { readonly id: string; readonly epoch?: number; readonly firstRecordNumber: number };
  readonly checkpoint: CheckpointChange;
}

interface CheckpointsSetup {
  readonly calls: SessionCalls;
  readonly compressor: ClientCompressor;
  readonly cluster: Cluster;
  /** The open writers, which the client closes. */
  readonly writers: Set<Pick<CheckpointWriter, 'close'>>;
}

/** Two writers that take over at the same time must not draw the same epoch. Epochs last for billions of such steps. */
const epochStepMax = 2 ** 20;

/**
 * The checkpoints of producers; `client.checkpoints`. A checkpoint is a map that changes atomically with its producer's appends.
 * Every call but `plainWriter` throws FEATURE_LEVEL_UNSUPPORTED below feature level 2.
 */
export class Checkpoints {
  readonly #setup: CheckpointsSetup;
  readonly #connection: Connection;

  constructor(setup: CheckpointsSetup) {
    this.#setup = setup;
    this.#connection = setup.calls.connection;
  }

  /**
   * Reads the checkpoint. If the producer is still appending, the entries may be newer than the rest of the result. The
   * deadline applies to each page.
   */
  async read(
    stream: string,
    producerId: string,
    options: Omit<CheckpointOptions, 'fencingToken'> = {},
  ): Promise<ProducerCheckpoint> {
    await checkpointingLimits(this.#setup.cluster, options);
    const how = { ...bounds(options), stream, idempotent: true };
    const request = { stream, producerId, expectedEpoch: options.expectedEpoch, evenIfAway: true };
    let page = await this.#connection.unary(methods.ReadCheckpoint, request, how);
    const { version, known, epoch, nextRecordNumber, streamEpoch } = page;
    const entries = new Map<string, Buffer>();
    for (;;) {
      // The values are copied, so that a retained entry does not keep its whole page in memory.
      for (const { key, value } of page.entries) entries.set(key, Buffer.from(value));
      if (page.nextPageToken.length === 0) return { entries, version, known, epoch, nextRecordNumber, streamEpoch };
      const next = { ...request, expectedEpoch: streamEpoch, pageToken: page.nextPageToken };
      page = await this.#connection.unary(methods.ReadCheckpoint, next, how);
    }
  }

  /**
   * Fences earlier users of this id, and then reads the checkpoint. The result accounts for every record that earlier
   * runs will ever store. Continue with its `epoch`, `nextRecordNumber` and `version`.
   *
   * @throws LogboomError PRODUCER_FENCED when another run takes over at the same time
   */
  async takeOver(stream: string, producerId: string, options: CheckpointOptions = {}): Promise<ProducerCheckpoint> {
    await checkpointingLimits(this.#setup.cluster, options);
    const how = { ...bounds(options), stream, idempotent: true };
    const before = await this.#connection.unary(methods.GetProducer, { stream, producerId }, how);
    const epoch = this.#epochAfter(before.epoch);
    const { fencingToken, expectedEpoch = before.streamEpoch } = options;
    await this.#connection.unary(
      methods.FenceProducer,
      { stream, producerId, epoch, fencingToken, expectedEpoch },
      how,
    );
    const saved = await this.read(stream, producerId, { ...bounds(options), expectedEpoch });
    if (saved.epoch === epoch) return saved;
    throw new LogboomError('PRODUCER_FENCED', `Another run has taken over producer ${JSON.stringify(producerId)}.`, {
      facts: { next_record_number: saved.nextRecordNumber, producer_epoch: saved.epoch },
    });
  }

  /**
   * Changes a checkpoint without records. This counts as activity of the producer.
   *
   * @throws LogboomError CHECKPOINT_MISMATCH, CHECKPOINT_TOO_LARGE, PRODUCER_FENCED, PRODUCER_GAP
   */
  async update(stream: string, options: UpdateCheckpointOptions): Promise<void> {
    const { producer, fencingToken, expectedEpoch } = options;
    const request = { stream, producer, fencingToken, expectedEpoch, checkpoint: changeMessage(options.checkpoint) };
    await checkpointingLimits(this.#setup.cluster, options);
    await this.#connection.unary(methods.Append, request, { ...bounds(options), stream, idempotent: true });
  }

  /**
   * Takes over as {@link takeOver} does, and returns a writer for a caller that encodes batches by itself and sends
   * several at a time.
   */
  async writer(stream: string, producerId: string, options: CheckpointWriterOptions = {}): Promise<CheckpointWriter> {
    const { compressor } = this.#setup;
    const { signal, fencingToken } = options;
    expectListeners(signal);
    // The limits are fetched again, because the caller sizes its batches by them, and may be reopening because they
    // were lowered.
    const limits = await checkpointingLimits(this.#setup.cluster, { signal }, true);
    const [saved] = await Promise.all([this.takeOver(stream, producerId, { signal, fencingToken }), compressor.load()]);
    return this.#open(CheckpointWriter, { ...options, stream, producerId, saved, limits });
  }

  /**
   * Returns a writer that neither reads nor changes a checkpoint, for any feature level. Its first append fences
   * earlier runs.
   */
  async plainWriter(
    stream: string,
    producerId: string,
    options: CheckpointWriterOptions = {},
  ): Promise<ProducerWriter<Limits>> {
    const { signal } = options;
    expectListeners(signal);
    const [producer, limits] = await Promise.all([
      this.#connection.unary(methods.GetProducer, { stream, producerId }, { signal, stream, idempotent: true }),
      this.#setup.cluster.limits({ signal }),
      this.#setup.compressor.load(),
    ]);
    const { known, nextRecordNumber, streamEpoch } = producer;
    const epoch = this.#epochAfter(producer.epoch);
    const saved = { entries: new Map<string, Buffer>(), version: 0, known, epoch, nextRecordNumber, streamEpoch };
    return this.#open(ProducerWriter<Limits>, { ...options, stream, producerId, saved, limits, isPlain: true });
  }

  #epochAfter(epoch: number): number {
    return epoch + 1 + Math.floor(this.#connection.options.random() * epochStepMax);
  }

  async #open<KnownLimits>(
    Writer: typeof ProducerWriter<KnownLimits>,
    setup: Omit<CheckpointWriterSetup<KnownLimits>, 'calls' | 'compressor' | 'onEnd'>,
  ): Promise<ProducerWriter<KnownLimits>> {
    const { calls, compressor, writers } = this.#setup;
    const { stream, signal } = setup;
    // A session stays on the node where it was opened until it has nothing in flight, so the leader should be known
    // first.
    await this.#connection.ready(stream);
    if (signal?.aborted) throw abortError(signal);
    if (this.#connection.closed) throw new ClientError('CLOSED', 'the client is closed');
    const onEnd = (): void => void writers.delete(writer);
    const writer = new Writer({ ...setup, calls, compressor, onEnd });
    writers.add(writer);
    return writer;
  }
}

/**
 * @param isFresh whether to ask the server although its limits are known
 * @throws LogboomError FEATURE_LEVEL_UNSUPPORTED
 */
export async function checkpointingLimits(
  cluster: Cluster,
  options: CallOptions,
  isFresh = false,
): Promise<CheckpointingLimits> {
  const how = bounds(options);
  const limits = isFresh ? (await cluster.describe({ ...how, ownView: true })).limits : await cluster.limits(how);
  const { labels, checkpoints } = limits;
  if (labels !== undefined && checkpoints !== undefined) return { ...limits, labels, checkpoints };
  // The cluster may have been upgraded since.
  if (!isFresh) return checkpointingLimits(cluster, how, true);
  throw new LogboomError(
    'FEATURE_LEVEL_UNSUPPORTED',
    'checkpoints need feature level 2: upgrade every node; `logboom cluster status` shows which are behind',
    { facts: { needed: 2 } },
  );
}
