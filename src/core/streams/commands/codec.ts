/**
 * Encodes commands as log entries: the envelope of base/command-entry.ts, a msgpack header, and an append's payload.
 */
import { Packr } from 'msgpackr';
import { InvariantViolation } from '../../../lib/base/assert.js';
import { encodeEntry, splitEntry } from '../../../lib/base/command-entry.js';
import {
  fifthFeatureLevel,
  firstFeatureLevel,
  fourthFeatureLevel,
  requireFeatureLevel,
  secondFeatureLevel,
  sixthFeatureLevel,
  thirdFeatureLevel,
} from '../../../lib/base/feature-level.js';
import { requireNameLevel } from '../../../lib/base/stream-name.js';
import { readCommandHeader, type HeaderField, type HeaderReader } from '../../../lib/base/header-reader.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import { appendType, appendVersion, decodeAppend, encodeAppend } from './append.js';
import { beginEpochsType, beginEpochsVersion, decodeBeginEpochs, encodeBeginEpochs } from './begin-epochs.js';
import type { HistoryCommand, StreamsCommand } from './commands.js';
import { createStreamType, createStreamVersion, decodeCreateStream, encodeCreateStream } from './create-stream.js';
import { decodeDeleteStream, deleteStreamType, deleteStreamVersion, encodeDeleteStream } from './delete-stream.js';
import { decodeDropProducers, dropProducersType, dropProducersVersion, encodeDropProducers } from './drop-producers.js';
import { decodeEmptyTopic, emptyTopicTypes, emptyTopicVersion, encodeEmptyTopic } from './empty-topic-commands.js';
import * as erasure from './erasure-commands.js';
import { decodeMergeSegments, encodeMergeSegments, mergeSegmentsType, mergeSegmentsVersion } from './merge-segments.js';
import * as front from './recover-segment.js';
import * as recovery from './recovery-commands.js';
import { decodeResetTime, encodeResetTime, resetTimeType, resetTimeVersion } from './reset-time.js';
import { decodeSetFirstSeq, encodeSetFirstSeq, setFirstSeqType, setFirstSeqVersion } from './set-first-seq.js';
import * as segment from './segment-commands.js';
import * as shard from './shard-commands.js';
import { encodeOptionalConfig, withOptionalConfig } from './stream-config.js';
import {
  decodeUpdateProducer,
  encodeUpdateProducer,
  updateProducerType,
  updateProducerVersion,
} from './update-producer.js';
import { decodeUpdateStream, encodeUpdateStream, updateStreamType, updateStreamVersion } from './update-stream.js';

const packr = new Packr({ useRecords: false });

const nothing = new Uint8Array(0);

/**
 * This flag is set in every command's type from feature level 2 on, so all replicas switch to per-stream time at the
 * same entry.
 */
const timePerStreamFlag = 0x40;

/** A command with its leader's timestamp. */
export interface StampedCommand {
  readonly timeMs: number;
  readonly isTimePerStream: boolean;
  readonly command: StreamsCommand;
}

/**
 * Encodes a command as a log entry to propose. Copies the payload once.
 *
 * @param stamp `timeMs`: the leader's wall time, rounded down. `featureLevel`: the cluster's; defaults to the first
 * @throws LogboomError FEATURE_LEVEL_UNSUPPORTED for a command that not every node can read yet
 */
export function encodeCommand(
  command: StreamsCommand,
  stamp: { readonly timeMs: number; readonly featureLevel?: number | undefined },
): Uint8Array {
  requireFeatureLevel(command.type, sinceFeatureLevels[command.type], stamp.featureLevel ?? firstFeatureLevel);
  if (command.type === 'create-stream' || command.type === 'create-shard')
    requireNameLevel(command.name, stamp.featureLevel ?? firstFeatureLevel);
  if (command.type === 'append' && command.codec === Codec.zstdLabels) {
    requireFeatureLevel('a batch with labels', secondFeatureLevel, stamp.featureLevel ?? firstFeatureLevel);
  }
  if (command.type === 'append' && command.checkpoint !== undefined) {
    requireCheckpointsLevel(stamp.featureLevel ?? firstFeatureLevel);
  }
  if (command.type === 'append' && command.isKeyed)
    requireFeatureLevel('the mark of a keyed writer', fifthFeatureLevel, stamp.featureLevel ?? firstFeatureLevel);
  if (command.type === 'append' && command.id !== undefined)
    requireFeatureLevel('the id of an append', sixthFeatureLevel, stamp.featureLevel ?? firstFeatureLevel);
  if (isAboutSealed(command))
    requireFeatureLevel('sealed history', thirdFeatureLevel, stamp.featureLevel ?? firstFeatureLevel);
  if (command.type === 'set-first-seq' && command.unlessProtected)
    requireFeatureLevel("a topic's protection", fifthFeatureLevel, stamp.featureLevel ?? firstFeatureLevel);
  if (command.type === 'set-first-seq' && command.expectedEpoch !== undefined)
    requireFeatureLevel('the epoch of a deletion', sixthFeatureLevel, stamp.featureLevel ?? firstFeatureLevel);
  const optionalConfig = encodeOptionalConfig(command, stamp.featureLevel ?? firstFeatureLevel);
  const { type, version, fields } = headerOf(command);
  const header = packr.pack([version, Math.max(0, Math.floor(stamp.timeMs)), ...fields, ...optionalConfig]);
  const payload = command.type === 'append' ? command.payload : nothing;
  const flag = (stamp.featureLevel ?? firstFeatureLevel) >= secondFeatureLevel ? timePerStreamFlag : 0;
  return encodeEntry({ type: type | flag, header, payload });
}

function isAboutSealed(command: StreamsCommand): boolean {
  if (command.type === 'append') return command.repeat !== undefined;
  return command.type === 'set-first-seq' && command.bytesBefore !== undefined;
}

/** @throws LogboomError FEATURE_LEVEL_UNSUPPORTED */
export function requireCheckpointsLevel(level: number): void {
  requireFeatureLevel("a producer's checkpoint", secondFeatureLevel, level);
}

/**
 * The feature level of each command. A new command gets the next level, and `supportedFeatureLevel` is raised to it.
 */
const sinceFeatureLevels: Readonly<Record<StreamsCommand['type'], number>> = {
  'create-stream': 1,
  'update-stream': 1,
  'delete-stream': 1,
  append: 1,
  'set-first-seq': 1,
  'drop-producers': 1,
  'update-producer': secondFeatureLevel,
  'reset-time': secondFeatureLevel,
  'create-shard': secondFeatureLevel,
  'update-shard': secondFeatureLevel,
  'delete-shard': secondFeatureLevel,
  'grow-topic': fifthFeatureLevel,
  'close-empty-shard': fourthFeatureLevel,
  'delete-empty-topic': fourthFeatureLevel,
  'begin-segment': thirdFeatureLevel,
  'seal-segment': thirdFeatureLevel,
  'merge-segments': fourthFeatureLevel,
  'abort-segments': thirdFeatureLevel,
  'lose-segment': fourthFeatureLevel,
  'erase-records': thirdFeatureLevel,
  'forget-erased': thirdFeatureLevel,
  'begin-epochs': sixthFeatureLevel,
  'recover-stream': sixthFeatureLevel,
  'recover-producers': sixthFeatureLevel,
  'recover-segment': sixthFeatureLevel,
  'lower-first-seq': sixthFeatureLevel,
  'mark-keyed': sixthFeatureLevel,
};

interface Header {
  readonly type: number;
  readonly version: number;
  readonly fields: readonly HeaderField[];
}

function headerOf(command: StreamsCommand): Header {
  switch (command.type) {
    case 'create-stream':
      return { type: createStreamType, version: createStreamVersion, fields: encodeCreateStream(command) };
    case 'update-stream':
      return { type: updateStreamType, version: updateStreamVersion, fields: encodeUpdateStream(command) };
    case 'delete-stream':
      return { type: deleteStreamType, version: deleteStreamVersion, fields: encodeDeleteStream(command) };
    case 'create-shard':
      return {
        type: shard.createShardType,
        version: shard.shardCommandVersion,
        fields: shard.encodeCreateShard(command),
      };
    case 'update-shard':
      return {
        type: shard.updateShardType,
        version: shard.shardCommandVersion,
        fields: shard.encodeUpdateShard(command),
      };
    case 'grow-topic':
      return { type: shard.growTopicType, version: shard.shardCommandVersion, fields: shard.encodeGrowTopic(command) };
    case 'mark-keyed':
      return { type: shard.markKeyedType, version: shard.shardCommandVersion, fields: [command.streamId] };
    case 'delete-shard':
      return {
        type: shard.deleteShardType,
        version: shard.shardCommandVersion,
        fields: shard.encodeDeleteShard(command),
      };
    case 'close-empty-shard':
    case 'delete-empty-topic':
      return { type: emptyTopicTypes[command.type], version: emptyTopicVersion, fields: encodeEmptyTopic(command) };
    case 'append':
      return { type: appendType, version: appendVersion, fields: encodeAppend(command) };
    case 'update-producer':
      return { type: updateProducerType, version: updateProducerVersion, fields: encodeUpdateProducer(command) };
    case 'reset-time':
      return { type: resetTimeType, version: resetTimeVersion, fields: encodeResetTime(command) };
    case 'set-first-seq':
      return { type: setFirstSeqType, version: setFirstSeqVersion, fields: encodeSetFirstSeq(command) };
    case 'drop-producers':
      return { type: dropProducersType, version: dropProducersVersion, fields: encodeDropProducers(command) };
    case 'begin-epochs':
      return { type: beginEpochsType, version: beginEpochsVersion, fields: encodeBeginEpochs(command) };
    default:
      return historyHeaderOf(command);
  }
}

function historyHeaderOf(command: HistoryCommand): Header {
  const sealing = segment.segmentCommandVersion;
  const erasing = erasure.erasureCommandVersion;
  const recovering = recovery.recoveryCommandVersion;
  switch (command.type) {
    case 'recover-stream':
      return { type: recovery.recoverStreamType, version: recovering, fields: recovery.encodeRecoverStream(command) };
    case 'recover-producers':
      return {
        type: recovery.recoverProducersType,
        version: recovering,
        fields: recovery.encodeRecoverProducers(command),
      };
    case 'recover-segment':
      return { type: front.recoverSegmentType, version: recovering, fields: front.encodeRecoverSegment(command) };
    case 'lower-first-seq':
      return { type: front.lowerFirstSeqType, version: recovering, fields: front.encodeLowerFirstSeq(command) };
    case 'begin-segment':
      return { type: segment.beginSegmentType, version: sealing, fields: segment.encodeBeginSegment(command) };
    case 'seal-segment':
      return { type: segment.sealSegmentType, version: sealing, fields: segment.encodeSealSegment(command) };
    case 'merge-segments':
      return { type: mergeSegmentsType, version: mergeSegmentsVersion, fields: encodeMergeSegments(command) };
    case 'abort-segments':
      return { type: segment.abortSegmentsType, version: sealing, fields: segment.encodeAbortSegments(command) };
    case 'lose-segment':
      return { type: segment.loseSegmentType, version: sealing, fields: segment.encodeLoseSegment(command) };
    case 'erase-records':
      return { type: erasure.eraseRecordsType, version: erasing, fields: erasure.encodeEraseRecords(command) };
    case 'forget-erased':
      return { type: erasure.forgetErasedType, version: erasing, fields: erasure.encodeForgetErased(command) };
  }
}

/**
 * Decodes a log entry. The command's payload is a view of `entry`.
 *
 * @throws InvariantViolation: a committed entry cannot be skipped, so a replica that cannot decode it must stop
 */
export function decodeCommand(entry: Uint8Array): StampedCommand {
  const { type, header: headerBytes, payload } = splitEntry(entry);
  const decoder = decoderOf(type);
  const header = readCommandHeader(packr, headerBytes);
  const version = header.integer();
  if (version !== decoder.version) {
    throw new InvariantViolation(
      `entry was written by a newer version: command type ${type} has version ${version}, this node knows ${decoder.version}`,
    );
  }
  const timeMs = header.integer();
  if (!decoder.hasPayload && payload.length > 0) {
    throw new InvariantViolation(`entry cannot be decoded: ${payload.length} bytes after a command without payload`);
  }
  const command = withOptionalConfig(decoder.decode(header, payload), header);
  header.end();
  return { timeMs, isTimePerStream: (type & timePerStreamFlag) !== 0, command };
}

interface CommandDecoder {
  readonly version: number;
  readonly hasPayload: boolean;
  readonly decode: (header: HeaderReader, payload: Uint8Array) => StreamsCommand;
}

function decoderOf(type: number): CommandDecoder {
  const decoder = decoders.get(type & ~timePerStreamFlag);
  if (decoder !== undefined) return decoder;
  throw new InvariantViolation(`entry was written by a newer version: command type ${type} is not known to this node`);
}

const ofRecovery = (decode: CommandDecoder['decode']): CommandDecoder => ({
  version: recovery.recoveryCommandVersion,
  hasPayload: false,
  decode,
});

const decoders: ReadonlyMap<number, CommandDecoder> = new Map<number, CommandDecoder>([
  [createStreamType, { version: createStreamVersion, hasPayload: false, decode: decodeCreateStream }],
  [updateStreamType, { version: updateStreamVersion, hasPayload: false, decode: decodeUpdateStream }],
  [deleteStreamType, { version: deleteStreamVersion, hasPayload: false, decode: decodeDeleteStream }],
  [shard.createShardType, { version: shard.shardCommandVersion, hasPayload: false, decode: shard.decodeCreateShard }],
  [shard.updateShardType, { version: shard.shardCommandVersion, hasPayload: false, decode: shard.decodeUpdateShard }],
  [shard.growTopicType, { version: shard.shardCommandVersion, hasPayload: false, decode: shard.decodeGrowTopic }],
  [shard.markKeyedType, { version: shard.shardCommandVersion, hasPayload: false, decode: shard.decodeMarkKeyed }],
  [shard.deleteShardType, { version: shard.shardCommandVersion, hasPayload: false, decode: shard.decodeDeleteShard }],
  ...(['close-empty-shard', 'delete-empty-topic'] as const).map((type): [number, CommandDecoder] => [
    emptyTopicTypes[type],
    { version: emptyTopicVersion, hasPayload: false, decode: (header) => decodeEmptyTopic(type, header) },
  ]),
  [appendType, { version: appendVersion, hasPayload: true, decode: decodeAppend }],
  [updateProducerType, { version: updateProducerVersion, hasPayload: false, decode: decodeUpdateProducer }],
  [resetTimeType, { version: resetTimeVersion, hasPayload: false, decode: decodeResetTime }],
  [setFirstSeqType, { version: setFirstSeqVersion, hasPayload: false, decode: decodeSetFirstSeq }],
  [dropProducersType, { version: dropProducersVersion, hasPayload: false, decode: decodeDropProducers }],
  [beginEpochsType, { version: beginEpochsVersion, hasPayload: false, decode: decodeBeginEpochs }],
  [
    segment.beginSegmentType,
    { version: segment.segmentCommandVersion, hasPayload: false, decode: segment.decodeBeginSegment },
  ],
  [
    segment.sealSegmentType,
    { version: segment.segmentCommandVersion, hasPayload: false, decode: segment.decodeSealSegment },
  ],
  [mergeSegmentsType, { version: mergeSegmentsVersion, hasPayload: false, decode: decodeMergeSegments }],
  [
    segment.abortSegmentsType,
    { version: segment.segmentCommandVersion, hasPayload: false, decode: segment.decodeAbortSegments },
  ],
  [
    segment.loseSegmentType,
    { version: segment.segmentCommandVersion, hasPayload: false, decode: segment.decodeLoseSegment },
  ],
  [
    erasure.eraseRecordsType,
    { version: erasure.erasureCommandVersion, hasPayload: false, decode: erasure.decodeEraseRecords },
  ],
  [
    erasure.forgetErasedType,
    { version: erasure.erasureCommandVersion, hasPayload: false, decode: erasure.decodeForgetErased },
  ],
  [recovery.recoverStreamType, ofRecovery(recovery.decodeRecoverStream)],
  [recovery.recoverProducersType, ofRecovery(recovery.decodeRecoverProducers)],
  [front.recoverSegmentType, ofRecovery(front.decodeRecoverSegment)],
  [front.lowerFirstSeqType, ofRecovery(front.decodeLowerFirstSeq)],
]);
