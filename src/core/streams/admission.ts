/**
 * The leader's checks before it proposes, and the commands that result. It makes only checks whose outcome no in-flight
 * entry can change: a malformed request stays malformed, and an old epoch never returns. Seqs, fencing tokens and
 * record numbers are checked by apply, because in-flight entries may change them.
 */
import { invalidField, LogboomError } from '../../lib/base/errors.js';
import type {
  AppendCommand,
  ConfigChange,
  CreateStreamCommand,
  DeleteStreamCommand,
  ResetTimeCommand,
  UpdateProducerCommand,
  UpdateStreamCommand,
  VerifiedCheckpointChange,
} from './commands/commands.js';
import { encodeUtf8 } from '../../lib/base/bytes.js';
import type { Crc32 } from '../../lib/base/ports/environment.js';
import { ProtobufError } from '../../lib/base/protobuf.js';
import { checkpointLimitsOf, type StreamsLimits } from './common/limits.js';
import { inRange } from './read/read-options.js';
import type { VerifiedBatch } from './format/record-batch.js';
import { validateStreamName } from '../../lib/base/stream-name.js';
import { numericSettingNames, pickSettings, protoFieldOf, topicSettingNames } from '../../lib/base/topic-settings.js';
import { requireEpoch } from './state/stream-table.js';
import type { AppendId, ProducerPosition, StreamConfig, StreamView } from './common/types.js';
import { parseCheckpointChange, type ParsedChange } from './format/checkpoint-change.js';

export interface CreateStreamRequest {
  readonly name: string;
  readonly config: StreamConfig;
  /** An empty text means no token. */
  readonly fencingToken: string;
  readonly ifNotExists: boolean;
}

export interface UpdateStreamRequest extends ConfigChange {
  /** An empty text removes the token. */
  readonly fencingToken?: string | undefined;
  /** The update applies only if the stream has this token. An empty text means no token. */
  readonly expectedFencingToken?: string | undefined;
}

/** The options of an append, apart from its records. */
export interface AppendConditions {
  readonly producer?: ProducerPosition | undefined;
  readonly expectedNextSeq?: number | undefined;
  readonly fencingToken?: string | undefined;
  readonly expectedEpoch?: number | undefined;
  readonly id?: AppendId | undefined;
}

/**
 * @param epoch the new stream's epoch, from `nextIdentity` in base/ports/random.ts
 * @throws LogboomError STREAM_NAME_INVALID, INVALID_ARGUMENT
 */
export function createStreamCommand(
  request: CreateStreamRequest,
  epoch: number,
  limits: StreamsLimits,
): CreateStreamCommand {
  validateStreamName(request.name, limits.streamNameBytesMax);
  requireUnsignedSettings(request.config);
  requireTextBytes('fencing_token', request.fencingToken, 0, limits.fencingTokenBytesMax);
  return { type: 'create-stream', ...request, epoch, streamsMax: limits.streamsMax };
}

/** @throws LogboomError INVALID_ARGUMENT */
export function updateStreamCommand(
  stream: StreamView,
  request: UpdateStreamRequest,
  limits: StreamsLimits,
): UpdateStreamCommand {
  requireUnsignedSettings(request);
  requireTextBytes('fencing_token', request.fencingToken ?? '', 0, limits.fencingTokenBytesMax);
  requireTextBytes('expected_fencing_token', request.expectedFencingToken ?? '', 0, limits.fencingTokenBytesMax);
  return {
    type: 'update-stream',
    streamId: stream.id,
    ...pickSettings(request, topicSettingNames),
    fencingToken: request.fencingToken,
    expectedFencingToken: request.expectedFencingToken,
  };
}

/** @throws LogboomError INVALID_ARGUMENT */
export function resetTimeCommand(streamId: number, callerTimeMs: number): ResetTimeCommand {
  requireUnsigned('reset_append_time_unix_ms', callerTimeMs);
  return { type: 'reset-time', streamId, callerTimeMs };
}

/** @throws LogboomError STREAM_EPOCH_MISMATCH */
export function deleteStreamCommand(stream: StreamView, expectedEpoch?: number): DeleteStreamCommand {
  requireEpoch(stream, expectedEpoch);
  return { type: 'delete-stream', streamId: stream.id, expectedEpoch };
}

/** @throws LogboomError INVALID_ARGUMENT, STREAM_EPOCH_MISMATCH */
export function appendCommand(
  stream: StreamView,
  batch: VerifiedBatch,
  conditions: AppendConditions,
  limits: StreamsLimits,
  checkpoint?: VerifiedCheckpointChange,
): AppendCommand {
  const { producer, expectedNextSeq, fencingToken, expectedEpoch, id } = conditions;
  if (producer !== undefined) requireProducer(producer, batch.recordCount, limits);
  else if (checkpoint !== undefined) throw needsProducer();
  requireUnsigned('expected_next_seq', expectedNextSeq ?? 0);
  if (fencingToken !== undefined) requireTextBytes('fencing_token', fencingToken, 0, limits.fencingTokenBytesMax);
  requireEpoch(stream, expectedEpoch);
  return {
    type: 'append',
    streamId: stream.id,
    codec: batch.codec,
    recordCount: batch.recordCount,
    uncompressedBytes: batch.uncompressedBytes,
    contentCrc: batch.contentCrc,
    payload: batch.payload,
    producer,
    producersMax: limits.producersPerStreamMax,
    expectedNextSeq,
    fencingToken,
    expectedEpoch,
    checkpoint,
    id,
  };
}

/**
 * @param checkpoint if undefined, the command only fences older epochs of the producer
 * @throws LogboomError INVALID_ARGUMENT, STREAM_EPOCH_MISMATCH
 */
export function updateProducerCommand(
  stream: StreamView,
  conditions: AppendConditions,
  limits: StreamsLimits,
  checkpoint?: VerifiedCheckpointChange,
): UpdateProducerCommand {
  const { producer, fencingToken, expectedEpoch } = conditions;
  if (producer === undefined) throw needsProducer();
  requireProducer(producer, 0, limits);
  if (conditions.expectedNextSeq !== undefined) {
    throw invalidField('expected_next_seq', 'expected_next_seq needs an append with records.');
  }
  if (fencingToken !== undefined) requireTextBytes('fencing_token', fencingToken, 0, limits.fencingTokenBytesMax);
  requireEpoch(stream, expectedEpoch);
  const producersMax = limits.producersPerStreamMax;
  return {
    type: 'update-producer',
    streamId: stream.id,
    producer,
    producersMax,
    fencingToken,
    expectedEpoch,
    checkpoint,
  };
}

const needsProducer = (): LogboomError =>
  invalidField('producer', 'A checkpoint belongs to a producer; set a producer id.');

function requireProducer(producer: ProducerPosition, recordCount: number, limits: StreamsLimits): void {
  requireTextBytes('producer.id', producer.id, 1, limits.producerIdBytesMax);
  requireUnsigned('producer.epoch', producer.epoch);
  inRange('producer.first_record_number', producer.firstRecordNumber, 0, Number.MAX_SAFE_INTEGER - recordCount);
}

const requireUnsigned = (field: string, value: number): number => inRange(field, value, 0, Number.MAX_SAFE_INTEGER);

function requireTextBytes(field: string, text: string, min: number, max: number): void {
  // Some decoders drop a byte order mark, so replicas could read different text.
  if (text.startsWith('\ufeff')) {
    throw invalidField(field, `${field} begins with a byte order mark.`);
  }
  const bytes = encodeUtf8(text).length;
  if (bytes >= min && bytes <= max) return;
  throw new LogboomError('INVALID_ARGUMENT', `${field} has ${bytes} bytes; it must have ${min} to ${max}.`, {
    facts: { field, bytes, min, max },
  });
}

function requireUnsignedSettings(settings: ConfigChange): void {
  for (const name of numericSettingNames) requireUnsigned(protoFieldOf(name), settings[name] ?? 0);
}

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/**
 * The leader's checks of a checkpoint change. Apply checks its version and the checkpoint's total size.
 *
 * @param encoded a CheckpointChange message
 * @param payloadBytes the stored size of the records that come with it
 * @throws LogboomError INVALID_ARGUMENT, CHECKPOINT_TOO_LARGE
 */
export function verifyCheckpointChange(
  encoded: Uint8Array,
  payloadBytes: number,
  tools: { readonly crc32: Crc32; readonly limits: StreamsLimits },
): VerifiedCheckpointChange {
  const limits = checkpointLimitsOf(tools.limits);
  const bytes = encoded.length + payloadBytes;
  const { batchBytesMax } = tools.limits;
  if (bytes > batchBytesMax)
    throw tooLarge(`The change and its records have ${bytes} bytes`, 'batch_bytes', batchBytesMax);
  const { version, entries } = parse(encoded, limits.changeEntries);
  if (entries.length > limits.changeEntries) {
    throw tooLarge('The change names too many entries', 'change_entries', limits.changeEntries);
  }
  if (version === 0) throw invalid('its version is 0, but versions start at 1');
  const keys = new Set<string>();
  for (const { key, value } of entries) {
    if (key.length > limits.keyBytes) throw tooLarge(`A key has ${key.length} bytes`, 'key_bytes', limits.keyBytes);
    const text = keyText(key);
    if (value !== undefined && value.length > limits.valueBytes) {
      throw tooLarge(
        `The value of ${JSON.stringify(text)} has ${value.length} bytes`,
        'value_bytes',
        limits.valueBytes,
      );
    }
    if (keys.has(text)) throw invalid(`it names the key ${JSON.stringify(text)} twice`);
    keys.add(text);
  }
  return { version, crc: tools.crc32(encoded), entriesMax: limits.entries, bytesMax: limits.bytes, encoded };
}

function parse(encoded: Uint8Array, entriesMax: number): ParsedChange {
  try {
    return parseCheckpointChange(encoded, entriesMax);
  } catch (error) {
    throw error instanceof ProtobufError ? invalid(error.message) : error;
  }
}

function keyText(key: Uint8Array): string {
  let text: string;
  try {
    text = utf8.decode(key);
  } catch {
    throw invalid('a key is not UTF-8');
  }
  if (text === '') throw invalid('a key is empty');
  // Some decoders drop a byte order mark, so the producer would read back a different key.
  if (text.startsWith('\ufeff')) throw invalid('a key begins with a byte order mark');
  return text;
}

const invalid = (problem: string): LogboomError =>
  invalidField('checkpoint', `The change of the checkpoint is not valid: ${problem}.`);

const tooLarge = (what: string, limit: string, max: number): LogboomError =>
  new LogboomError('CHECKPOINT_TOO_LARGE', `${what}, the limit is ${max}; split it.`, { facts: { limit, max } });
