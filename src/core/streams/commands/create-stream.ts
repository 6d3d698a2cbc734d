import type { HeaderField, HeaderReader } from '../../../lib/base/header-reader.js';
import { refused, type ApplyContext, type CommandDefinition } from './apply-context.js';
import type { CreateStreamCommand } from './commands.js';
import { refusedByKeepAll } from './keep-all.js';
import { isSameConfig } from './stream-config.js';
import { recoveryUnderWay, viewOf, type StreamState } from '../state/stream-table.js';
import { noErasures } from '../common/erasures.js';
import { isRecovering } from '../common/recovery.js';
import type { RefusedResult, Sharding, StreamsResult } from '../common/types.js';

type Creation = Omit<CreateStreamCommand, 'type'>;

export const createStream: CommandDefinition<CreateStreamCommand> = {
  type: 1,
  version: 1,
  sinceFeatureLevel: 1,
  encode: encodeCreateStream,
  decode: decodeCreateStream,
  apply: applyCreateStream,
};

export function encodeCreateStream(command: Creation): readonly HeaderField[] {
  return [
    command.name,
    command.epoch,
    command.config.retentionAgeMs,
    command.config.retentionBytes,
    command.fencingToken,
    command.ifNotExists,
    command.streamsMax,
  ];
}

export function decodeCreateStream(header: HeaderReader): CreateStreamCommand {
  return {
    type: 'create-stream',
    name: header.text(),
    epoch: header.integer(),
    config: { retentionAgeMs: header.integer(), retentionBytes: header.integer() },
    fencingToken: header.text(),
    ifNotExists: header.boolean(),
    streamsMax: header.integer(),
  };
}

/**
 * Creation is idempotent: the same configuration returns the existing stream, so a client can retry after a lost
 * response.
 */
function applyCreateStream(command: CreateStreamCommand, context: ApplyContext): StreamsResult {
  const existing = context.streams.applyingByName(command.name);
  if (existing !== undefined) {
    if (command.ifNotExists || isRecovering(existing) || isSame(existing, command))
      return keepExisting(existing, command, context);
    return refused(
      'STREAM_ALREADY_EXISTS',
      `Stream ${JSON.stringify(command.name)} exists with another configuration or fencing token.`,
      { stream_epoch: existing.epoch },
    );
  }
  return addStream(command, undefined, context);
}

/** Whoever creates a stream on purpose wants it to stay, even if a sender has created it first. */
export function keepExisting(existing: StreamState, command: Creation, context: ApplyContext): StreamsResult {
  if (isRecovering(existing) && existing.sharding?.isDeleting !== true)
    return refused('TOPIC_CHANGE_INTERRUPTED', recoveryUnderWay(existing.name), { stream: existing.name });
  if (existing.isAutomatic && !command.isAutomatic) {
    existing.isAutomatic = undefined;
    context.streams.store(existing, context.transaction);
  }
  return { type: 'stream-created', stream: viewOf(existing), created: false };
}

/** The name must be free. */
export function addStream(command: Creation, sharding: Sharding | undefined, context: ApplyContext): StreamsResult {
  const { streams } = context;
  const refusal = refusedByStreamLimit(command.streamsMax, context) ?? refusedByKeepAll(command.name, command.config);
  if (refusal !== undefined) return refusal;
  const state = newStream(command, sharding, context);
  streams.add(state);
  streams.store(state, context.transaction);
  return { type: 'stream-created', stream: viewOf(state), created: true };
}

export function refusedByStreamLimit(streamsMax: number, { streams }: ApplyContext): RefusedResult | undefined {
  if (streams.applyingCount < streamsMax) return undefined;
  const message = `The partition holds ${streamsMax} streams, which is the limit.`;
  return refused('STREAM_LIMIT_REACHED', message, { streams_max: streamsMax });
}

function newStream(command: Creation, sharding: Sharding | undefined, { lsn, timeMs }: ApplyContext): StreamState {
  return {
    id: lsn,
    name: command.name,
    epoch: command.epoch,
    createdMs: timeMs,
    config: command.config,
    fencingToken: command.fencingToken,
    firstSeq: 0,
    nextSeq: 0,
    bytesBefore: 0,
    bytesThrough: 0,
    lastAppendMs: 0,
    timeResets: [],
    erasures: noErasures,
    producerCount: 0,
    forks: [],
    sharding,
    isAutomatic: command.isAutomatic,
    topicUid: command.hasUid && command.epoch,
  };
}

function isSame(existing: StreamState, command: CreateStreamCommand): boolean {
  return isSameConfig(existing.config, command.config) && existing.fencingToken === command.fencingToken;
}
