import { isLogboomError } from '../../lib/base/errors.js';
import { Codec, type Compressor } from '../../lib/base/ports/compressor.js';
import { BatchBuffer, fieldsOf, type RecordInput } from './batch-buffer.js';
import type { IgnoredFields } from './ignored-fields.js';
import { copyOfLabels, SharedLabels, type Labelling, type Labels } from './labels.js';
import { guardedBounds, type CallOptions, type Connection } from '../routing/connection.js';
import { ClientError, isClientError, decodeResponse } from '../common/errors.js';
import { bytesOrTextOf, listOf, pairsOf, positionOf } from '../wire/input.js';
import { HeaderWriter } from '../wire/request-header.js';
import { changeMessage, type CheckpointChange, type CheckpointChangeMessage } from '../wire/checkpoint-change.js';
import { appendRequest } from '../../lib/proto/hot-messages.js';
import { methods } from '../../lib/proto/methods.js';

export interface AppendBatchOptions extends CallOptions {
  /** Makes the append idempotent by giving its sender and the number of its first record. */
  readonly producer?: { readonly id: string; readonly epoch?: number; readonly firstRecordNumber: number } | undefined;
  /** The append fails with SEQ_MISMATCH unless the stream's next record will have this position. */
  readonly expectedNextSeq?: number | undefined;
  /** The token is required if the stream has one. */
  readonly fencingToken?: string | undefined;
  readonly expectedEpoch?: number | undefined;
  readonly codec?: 'zstd' | 'none' | undefined;
  /** Every record gets these labels. They are stored once. */
  readonly labels?: Labels | undefined;
  /** Changes the checkpoint of `producer`, if and only if the records are stored. Needs feature level 2. */
  readonly checkpoint?: CheckpointChange | undefined;
}

export interface AppendBatchResult {
  readonly firstSeq: number;
  readonly lastSeq: number;
  readonly streamEpoch: number;
  readonly lsn: number;
  readonly appendTimeMs: number;
  /** Whether an earlier attempt had stored these records. The positions are then those of that attempt. */
  readonly repeated: boolean;
}

interface AppendSetup {
  readonly connection: Connection;
  readonly compressor: Compressor;
  readonly codec: Codec;
  readonly ignoredFields?: IgnoredFields;
  /** Returns whether the cluster supports the codec with labels. Only a batch with labels needs this check. */
  readonly takesLabels: (options: CallOptions) => Promise<boolean>;
  /** Rejects when the cluster keeps no checkpoints. */
  readonly takesCheckpoints: (options: CallOptions) => Promise<unknown>;
}

/** Smaller batches are not worth the codec's own bytes and time. */
const compressBytesMin = 512;

/** Appends one batch in one call. */
export async function appendBatch(
  setup: AppendSetup,
  stream: string,
  given: readonly RecordInput[],
  options: AppendBatchOptions,
): Promise<AppendBatchResult> {
  const records = listOf(given, 'records');
  for (const record of records) setup.ignoredFields?.check(record, stream);
  const shared = new SharedLabels(options.labels);
  if (options.checkpoint !== undefined) {
    const kept = records.map(copyOf);
    const change = changeMessage(options.checkpoint);
    await setup.takesCheckpoints(options);
    return send(setup, stream, kept, options, { shared, hasCodec: true }, change);
  }
  const plain = { shared, hasCodec: false };
  if (shared.set === undefined && !records.some(hasLabels)) return send(setup, stream, records, options, plain);
  // The records are copied, because they are sent after this call returns, when the caller may have reused its buffers.
  const kept = records.map(copyOf);
  if (await setup.takesLabels(options)) {
    try {
      return await send(setup, stream, kept, options, { shared, hasCodec: true });
    } catch (error) {
      // Either the leader has not learned the feature level yet, or the batch was first sent before the upgrade, with
      // labels as attributes.
      if (!isLogboomError(error, 'FEATURE_LEVEL_UNSUPPORTED') && !isLogboomError(error, 'PRODUCER_CONFLICT'))
        throw error;
      return send(setup, stream, kept, options, plain).catch((again: unknown) => {
        throw isLogboomError(again) && again.reason.endsWith('_TOO_LARGE') ? error : again;
      });
    }
  }
  return send(setup, stream, kept, options, plain);
}

const hasLabels = (record: RecordInput): boolean => fieldsOf(record)?.labels !== undefined;

const copyOfValue = (value: unknown): string | Buffer =>
  typeof value === 'string' ? value : bytesOrTextOf(value, 'value');

function copyOf(record: RecordInput): RecordInput {
  const fields = fieldsOf(record);
  if (fields === undefined) return copyOfValue(record);
  const { value, timestampNanos, attributes, labels } = fields;
  return {
    value: copyOfValue(value),
    timestampNanos,
    attributes: attributes && Object.fromEntries(pairsOf(attributes, 'attributes')),
    labels: labels && copyOfLabels(labels),
  };
}

async function send(
  setup: AppendSetup,
  stream: string,
  records: readonly RecordInput[],
  options: AppendBatchOptions,
  labelling: Labelling,
  checkpoint?: CheckpointChangeMessage,
): Promise<AppendBatchResult> {
  const { producer, fencingToken, expectedEpoch } = options;
  const expectedNextSeq = positionOf(options.expectedNextSeq, 'expectedNextSeq');
  const firstRecordNumber = positionOf(producer?.firstRecordNumber ?? 0, 'producer.firstRecordNumber');
  const identity = producer && { id: producer.id, epoch: producer.epoch ?? 0 };
  const header = new HeaderWriter({ stream, fencingToken, expectedEpoch, producer: identity });
  const buffer = new BatchBuffer(header.bytesMax, 1024, false, labelling);
  for (const record of records) {
    buffer.measure(record);
    buffer.add(record);
  }
  const { payloadBytes, hasLabelSets } = buffer;
  const codec = hasLabelSets ? Codec.zstdLabels : Codec.zstd;
  const compressed =
    hasLabelSets || (setup.codec === Codec.zstd && payloadBytes >= compressBytesMin)
      ? await setup.compressor.compress(codec, buffer.payload)
      : undefined;
  const worth = compressed && (hasLabelSets || compressed.length < payloadBytes) ? compressed : undefined;
  const bytes = worth ? Buffer.concat([Buffer.allocUnsafe(header.bytesMax), worth]) : buffer.out.bytes;
  const start = header.writeBefore(bytes, header.bytesMax, {
    requestId: 0,
    firstRecordNumber,
    expectedNextSeq,
    codec: worth ? codec : Codec.none,
    recordCount: buffer.recordCount,
    uncompressedBytes: payloadBytes,
    payloadBytes: worth?.length ?? payloadBytes,
  });
  const plain = bytes.subarray(start, worth ? bytes.length : buffer.out.length);
  const request = checkpoint === undefined ? plain : withCheckpoint(plain, checkpoint);
  const idempotent = producer !== undefined;
  try {
    const answer = await setup.connection.unaryBytes(methods.Append, request, {
      ...guardedBounds(options),
      stream,
      idempotent,
    });
    const {
      appendTimeUnixMs,
      durability: _,
      throttleMs: _throttleMs,
      ...stored
    } = decodeResponse(methods.Append.response, answer);
    return { ...stored, appendTimeMs: appendTimeUnixMs };
  } catch (error) {
    if (idempotent || !leavesOutcomeOpen(error)) throw error;
    const message = `it is not known whether the batch was stored: ${(error as Error).message}`;
    throw new ClientError('OUTCOME_UNKNOWN', message, { cause: error });
  }
}

function withCheckpoint(request: Buffer, checkpoint: CheckpointChangeMessage): Buffer {
  const { batch, ...rest } = appendRequest.decode(request);
  return appendRequest.encode({ ...rest, checkpoint, checkpointedBatch: batch });
}

function leavesOutcomeOpen(error: unknown): boolean {
  if (isLogboomError(error)) {
    const open = error.reason === 'DEADLINE_EXCEEDED' || error.reason === 'LEADERSHIP_LOST';
    // The server reports an unknown outcome for appends that it had accepted when their partition stopped.
    return open || error.facts['outcome'] === 'unknown';
  }
  return isClientError(error, 'CONNECTION_LOST');
}
