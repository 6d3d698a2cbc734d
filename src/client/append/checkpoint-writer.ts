import { Codec } from '../../lib/base/ports/compressor.js';
import { storedZstdFrame } from '../../lib/zstd/frame.js';
import { sessionAppend, type RecordBatchMessage } from '../../lib/proto/hot-messages.js';
import type { Limits } from '../admin/cluster.js';
import { ClientError } from '../common/errors.js';
import type { ClientCompressor } from '../common/ports.js';
import { abortError } from '../common/retry.js';
import { checkEncoded } from '../wire/input.js';
import { changeMessage, type CheckpointEdit } from '../wire/checkpoint-change.js';
import { AppendSession, type OutgoingBatch } from './append-session.js';
import type { SessionCalls } from './session-calls.js';

/** A producer's position, and the entries of its checkpoint. */
export interface ProducerCheckpoint {
  readonly entries: Map<string, Buffer>;
  /** The number of changes so far. */
  readonly version: number;
  /** Whether the stream knows the producer. */
  readonly known: boolean;
  readonly epoch: number;
  readonly nextRecordNumber: number;
  readonly streamEpoch: number;
}

/** The limits of a cluster that keeps checkpoints. */
export type CheckpointingLimits = Limits & { readonly [Name in 'labels' | 'checkpoints']-?: NonNullable<Limits[Name]> };

export interface CheckpointWriterOptions {
  /** The default is 4. */
  readonly inFlightBatchesMax?: number | undefined;
  /** How long the writer keeps trying while nothing is stored. The default is 60,000 ms. */
  readonly giveUpAfterMs?: number | undefined;
  readonly fencingToken?: string | undefined;
  /** Says that a key has chosen the shard. The topic then does not grow by itself, which would move the key. */
  readonly keyed?: boolean | undefined;
  /** The codec for batches that say that they have no label sets. Without it, every batch gets the codec with labels. */
  readonly codec?: 'zstd' | 'none' | undefined;
  /** Aborting closes the writer, and rejects the pending batches with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** The two callbacks work as they do for an appender. */
  readonly onInterruption?: ((error: Error) => void) | undefined;
  readonly onResumption?: (() => void) | undefined;
  /** Reports that `hasRoom` may now accept a batch that it held back. The same is true whenever a `send` has settled. */
  readonly onRoom?: (() => void) | undefined;
}

/** A batch that its sender has cut and encoded. */
export interface EncodedRecords {
  /** A `RecordSet`, with or without label sets. */
  readonly payload: Uint8Array;
  readonly recordCount: number;
  readonly hasLabelSets?: boolean;
}

export interface CheckpointWriterSetup<KnownLimits = CheckpointingLimits> extends CheckpointWriterOptions {
  readonly calls: SessionCalls;
  readonly compressor: ClientCompressor;
  readonly stream: string;
  readonly producerId: string;
  readonly saved: ProducerCheckpoint;
  readonly limits: KnownLimits;
  /** Whether the writer sends only records, without changes of the checkpoint. */
  readonly isPlain?: boolean;
  readonly onEnd: () => void;
}

interface PendingBatch extends OutgoingBatch {
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/**
 * Pipelines the batches of one producer, each with a change of its checkpoint. They are stored in the order they were
 * given, none twice and none left out. The first failure is final: open another writer, and continue from its `saved`
 * state.
 */
export class ProducerWriter<KnownLimits> {
  /** The producer's state on the server when this writer took over. */
  readonly saved: ProducerCheckpoint;
  readonly limits: KnownLimits;
  /** The positions of the first and the last record that this writer has stored. */
  firstSeq: number | undefined;
  lastSeq: number | undefined;
  readonly #setup: CheckpointWriterSetup<KnownLimits>;
  readonly #session: AppendSession<PendingBatch>;
  #nextRecordNumber: number;
  #version: number;

  constructor(setup: CheckpointWriterSetup<KnownLimits>) {
    const { stream, saved, inFlightBatchesMax = 4, giveUpAfterMs = 60_000 } = setup;
    this.#setup = setup;
    this.saved = saved;
    this.limits = setup.limits;
    this.#nextRecordNumber = saved.nextRecordNumber;
    this.#version = saved.version;
    this.#session = new AppendSession<PendingBatch>(
      setup.calls,
      { stream, idempotent: true, inFlightBatchesMax, giveUpAfterMs, gatherBytes: 64 * 1024, idleMsMax: 30_000 },
      {
        stored: (batch, { firstSeq, lastSeq }) => {
          if (batch.payloadBytes > 0) [this.firstSeq, this.lastSeq] = [this.firstSeq ?? firstSeq, lastSeq];
          batch.resolve();
        },
        failed: (batch, error) => {
          batch.reject(error);
          this.close(error);
        },
        // The callbacks are deferred, so that they do not run while the responses of a shared call are dispatched.
        interrupted: (cause) => queueMicrotask(() => setup.onInterruption?.(cause)),
        resumed: () => queueMicrotask(() => setup.onResumption?.()),
        mayGo: () => queueMicrotask(() => setup.onRoom?.()),
      },
    );
    setup.signal?.addEventListener('abort', this.#onAbort, { once: true });
  }

  /** The number of {@link send} calls that have no response yet. The caller must bound this number. */
  get unsettledCount(): number {
    return this.#session.unsettledCount;
  }

  /** Returns whether a batch of this size should be sent now, rather than gather more records. */
  hasRoom(payloadBytes: number): boolean {
    return this.#session.hasRoom(payloadBytes);
  }

  /**
   * Resolves when the records and the change are stored. Leave the payload as it is until then.
   *
   * @param records undefined to change only the checkpoint
   */
  send(records: EncodedRecords | undefined, edit: CheckpointEdit = {}): Promise<void> {
    return new Promise((resolve, reject) => {
      const { stream, producerId, fencingToken, isPlain, keyed } = this.#setup;
      const { payload, recordCount = 0 } = records ?? {};
      if (records) checkEncoded(records);
      const checkpoint = changeMessage({ ...edit, version: this.#version + 1 });
      const producer = { id: producerId, epoch: this.saved.epoch, firstRecordNumber: this.#nextRecordNumber };
      this.#version += 1;
      this.#nextRecordNumber += recordCount;
      const requestId = this.#version - this.saved.version;
      const batch: PendingBatch = {
        requestId,
        payloadBytes: payload?.length ?? 0,
        request: undefined,
        resolve,
        reject,
      };
      const encode = (message: RecordBatchMessage | undefined): void => {
        const conditions = { fencingToken, expectedEpoch: this.saved.streamEpoch, expectedNextSeq: undefined };
        const content = isPlain
          ? { checkpoint: undefined, checkpointedBatch: undefined, batch: message }
          : { checkpoint, checkpointedBatch: message, batch: undefined };
        const flags = { fromKafka: undefined, paced: undefined, fromIngest: undefined, keyed: keyed || undefined };
        const append = { stream, producer, id: undefined, topicEpoch: undefined, ...content, ...conditions, ...flags };
        batch.request = sessionAppend.encode({ requestId, append });
      };
      const codec = Codec[(records?.hasLabelSets === false && this.#setup.codec) || 'zstdLabels'];
      if (payload === undefined || recordCount === 0) encode(undefined);
      else this.#compress(codec, payload, (bytes) => encode(batchMessage(codec, bytes, recordCount, payload.length)));
      this.#session.offer(batch);
    });
  }

  /** Closes the writer immediately. Pending batches are rejected, although some of them may still be stored. */
  close(reason: Error = new ClientError('CLOSED', 'the checkpoint writer is closed')): void {
    this.#setup.signal?.removeEventListener('abort', this.#onAbort);
    this.#session.fail(reason);
    this.#setup.onEnd();
  }

  readonly #onAbort = (): void => this.close(abortError(this.#setup.signal as AbortSignal));

  #compress(codec: Codec, payload: Uint8Array, done: (frame: Uint8Array) => void): void {
    const { compressor } = this.#setup;
    const frame = codec === Codec.none ? payload : compressor.compressNow(payload);
    if (frame) return done(frame);
    compressor
      .compress(codec, payload)
      // The server also accepts an uncompressed frame, so the failure costs only bytes.
      .catch(() => storedZstdFrame(payload))
      .then(done)
      .then(
        () => this.#session.pump(),
        (error: unknown) => this.close(error as Error),
      );
  }
}

/** The writer of a server that has labels and checkpoints, so that their limits are known. */
export class CheckpointWriter extends ProducerWriter<CheckpointingLimits> {}

function batchMessage(
  codec: Codec,
  bytes: Uint8Array,
  recordCount: number,
  uncompressedBytes: number,
): RecordBatchMessage {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const [records, compressed] = codec === Codec.none ? [buffer, undefined] : [undefined, buffer];
  return { codec, recordCount, uncompressedBytes, compressed, records };
}
