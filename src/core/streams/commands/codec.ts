/**
 * Encodes commands as log entries: the envelope of base/command-entry.ts, a msgpack header, and an append's payload.
 */
import { Packr } from 'msgpackr';
import { encodeEntry, splitEntry } from '../../../lib/base/command-entry.js';
import {
  fifthFeatureLevel,
  firstFeatureLevel,
  requireFeatureLevel,
  secondFeatureLevel,
  sixthFeatureLevel,
  thirdFeatureLevel,
} from '../../../lib/base/feature-level.js';
import { requireNameLevel } from '../../../lib/base/stream-name.js';
import { newerCommand, readCommandHeader } from '../../../lib/base/header-reader.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import type { StreamsResult } from '../common/types.js';
import { append } from './append.js';
import type { ApplyContext, CommandDefinition } from './apply-context.js';
import { beginEpochs } from './begin-epochs.js';
import type { StreamsCommand } from './commands.js';
import { createStream } from './create-stream.js';
import { deleteStream } from './delete-stream.js';
import { dropProducers } from './drop-producers.js';
import { closeEmptyShard, deleteEmptyTopic } from './empty-topic-commands.js';
import { eraseRecords, forgetErased } from './erasure-commands.js';
import { mergeSegments } from './merge-segments.js';
import { lowerFirstSeq, recoverSegment } from './recover-segment.js';
import { recoverProducers, recoverStream } from './recovery-commands.js';
import { resetTime } from './reset-time.js';
import { abortSegments, beginSegment, loseSegment, sealSegment } from './segment-commands.js';
import { setFirstSeq } from './set-first-seq.js';
import { createShard, deleteShard, growTopic, markKeyed, updateShard } from './shard-commands.js';
import { encodeOptionalConfig, withOptionalConfig } from './stream-config.js';
import { updateProducer } from './update-producer.js';
import { updateStream } from './update-stream.js';

const packr = new Packr({ useRecords: false });

type Definitions = { readonly [Command in StreamsCommand as Command['type']]: CommandDefinition<Command> };

const definitions: Definitions = {
  'create-stream': createStream,
  'update-stream': updateStream,
  'delete-stream': deleteStream,
  append,
  'set-first-seq': setFirstSeq,
  'drop-producers': dropProducers,
  'update-producer': updateProducer,
  'reset-time': resetTime,
  'create-shard': createShard,
  'update-shard': updateShard,
  'delete-shard': deleteShard,
  'grow-topic': growTopic,
  'close-empty-shard': closeEmptyShard,
  'delete-empty-topic': deleteEmptyTopic,
  'begin-segment': beginSegment,
  'seal-segment': sealSegment,
  'merge-segments': mergeSegments,
  'abort-segments': abortSegments,
  'lose-segment': loseSegment,
  'erase-records': eraseRecords,
  'forget-erased': forgetErased,
  'begin-epochs': beginEpochs,
  'recover-stream': recoverStream,
  'recover-producers': recoverProducers,
  'recover-segment': recoverSegment,
  'lower-first-seq': lowerFirstSeq,
  'mark-keyed': markKeyed,
};

const definitionsByType = new Map<number, CommandDefinition<StreamsCommand>>(
  Object.values(definitions).map((definition) => [definition.type, definition]),
);

const definitionOf = (command: StreamsCommand): CommandDefinition<StreamsCommand> => definitions[command.type];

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
  const level = stamp.featureLevel ?? firstFeatureLevel;
  const definition = definitionOf(command);
  requireFeatureLevel(command.type, definition.sinceFeatureLevel, level);
  if (command.type === 'create-stream' || command.type === 'create-shard') requireNameLevel(command.name, level);
  if (command.type === 'append' && command.codec === Codec.zstdLabels) {
    requireFeatureLevel('a batch with labels', secondFeatureLevel, level);
  }
  if (command.type === 'append' && command.checkpoint !== undefined) {
    requireCheckpointsLevel(level);
  }
  if (command.type === 'append' && command.isKeyed)
    requireFeatureLevel('the mark of a keyed writer', fifthFeatureLevel, level);
  if (command.type === 'append' && command.id !== undefined)
    requireFeatureLevel('the id of an append', sixthFeatureLevel, level);
  if (isAboutSealed(command)) requireFeatureLevel('sealed history', thirdFeatureLevel, level);
  if (command.type === 'set-first-seq' && command.unlessProtected)
    requireFeatureLevel("a topic's protection", fifthFeatureLevel, level);
  if (command.type === 'set-first-seq' && command.expectedEpoch !== undefined)
    requireFeatureLevel('the epoch of a deletion', sixthFeatureLevel, level);
  const optionalConfig = encodeOptionalConfig(command, level);
  const fields = definition.encode(command);
  const header = packr.pack([definition.version, Math.max(0, Math.floor(stamp.timeMs)), ...fields, ...optionalConfig]);
  const payload = command.type === 'append' ? command.payload : nothing;
  const flag = level >= secondFeatureLevel ? timePerStreamFlag : 0;
  return encodeEntry({ type: definition.type | flag, header, payload });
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
 * Decodes a log entry. The command's payload is a view of `entry`.
 *
 * @throws InvariantViolation: a committed entry cannot be skipped, so a replica that cannot decode it must stop
 */
export function decodeCommand(entry: Uint8Array): StampedCommand {
  const parts = splitEntry(entry);
  const { type, payload } = parts;
  const definition = definitionsByType.get(type & ~timePerStreamFlag);
  if (definition === undefined) throw newerCommand(type);
  const header = readCommandHeader(packr, parts, definition);
  const timeMs = header.integer();
  const command = withOptionalConfig(definition.decode(header, payload), header);
  header.end();
  return { timeMs, isTimePerStream: (type & timePerStreamFlag) !== 0, command };
}

export function applyCommand(command: StreamsCommand, context: ApplyContext): StreamsResult {
  return definitionOf(command).apply(command, context);
}
