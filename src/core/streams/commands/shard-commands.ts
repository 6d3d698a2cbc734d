/**
 * The commands for the streams of a topic with several shards. Each is conditional on the state that its proposer saw,
 * so a late command changes nothing. api/topics decides which commands are sent, and in which order.
 */
import { fifthFeatureLevel, secondFeatureLevel, sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { HeaderField, HeaderReader } from '../../../lib/base/header-reader.js';
import { hasAnySetting } from '../../../lib/base/topic-settings.js';
import { onStream, overtaken, storeUpdated, type ApplyContext, type CommandDefinition } from './apply-context.js';
import type {
  CreateShardCommand,
  DeleteShardCommand,
  GrowTopicCommand,
  MarkKeyedCommand,
  UpdateShardCommand,
} from './commands.js';
import { addStream, decodeCreateStream, encodeCreateStream, keepExisting } from './create-stream.js';
import { removeStream } from './delete-stream.js';
import { refusedByKeepAll } from './keep-all.js';
import { refusedByProtection } from './protection.js';
import { changedConfig } from './stream-config.js';
import type { Sharding, StreamsResult } from '../common/types.js';

function encodeSharding({
  topicId,
  revision,
  shardCount,
  plannedShards,
  isDeleting,
}: Sharding): readonly HeaderField[] {
  return [topicId, revision, shardCount, plannedShards, isDeleting];
}

function decodeSharding(header: HeaderReader): Sharding {
  return {
    topicId: header.integer(),
    revision: header.integer(),
    shardCount: header.integer(),
    plannedShards: header.integer(),
    isDeleting: header.boolean(),
  };
}

export const createShard: CommandDefinition<CreateShardCommand> = {
  type: 16,
  version: 1,
  sinceFeatureLevel: secondFeatureLevel,
  encode: (command) => [...encodeCreateStream(command), ...encodeSharding(command.sharding)],
  decode: (header) => ({ ...decodeCreateStream(header), type: 'create-shard', sharding: decodeSharding(header) }),
  apply: applyCreateShard,
};

/** If a stream of this name exists, returns it, whichever topic it belongs to. */
function applyCreateShard(command: CreateShardCommand, context: ApplyContext): StreamsResult {
  const existing = context.streams.applyingByName(command.name);
  if (existing !== undefined) return keepExisting(existing, command, context);
  return addStream(command, command.sharding, context);
}

export const updateShard: CommandDefinition<UpdateShardCommand> = {
  type: 17,
  version: 1,
  sinceFeatureLevel: secondFeatureLevel,
  encode: (command) => [
    command.streamId,
    command.expectedRevision,
    command.retentionAgeMs ?? null,
    command.retentionBytes ?? null,
    ...encodeSharding(command.sharding),
  ],
  decode: (header) => ({
    type: 'update-shard',
    streamId: header.integer(),
    expectedRevision: header.integer(),
    retentionAgeMs: header.optionalInteger(),
    retentionBytes: header.optionalInteger(),
    sharding: decodeSharding(header),
  }),
  apply: onStream((stream, command, context) => {
    if ((stream.sharding?.revision ?? 0) !== command.expectedRevision) return overtaken(stream.name);
    const config = changedConfig(stream.config, command);
    const refusal = refusedByProtection(stream, command) ?? refusedByKeepAll(stream.name, config);
    if (refusal !== undefined) return refusal;
    const { revision, plannedShards } = command.sharding;
    // Counting the shards of a new topic, and calling off its deletion, are nobody's choice.
    if (hasAnySetting(command) || plannedShards !== stream.sharding?.plannedShards) stream.isAutomatic = undefined;
    if (revision !== command.expectedRevision) stream.isClosed = undefined;
    stream.config = config;
    stream.askedShards = (command.askedShards ?? stream.askedShards) || undefined;
    stream.sharding = command.sharding;
    return storeUpdated(stream, context);
  }),
};

export const growTopic: CommandDefinition<GrowTopicCommand> = {
  type: 32,
  version: 1,
  sinceFeatureLevel: fifthFeatureLevel,
  encode: (command) => [command.streamId, command.expectedRevision, ...encodeSharding(command.sharding)],
  decode: decodeGrowTopic,
  /** A keyed append or a change by hand that comes before the command defeats it, whatever its proposer has seen. */
  apply: onStream((stream, command, context) => {
    if (stream.isKeyed || !stream.isAutomatic) return overtaken(stream.name);
    if ((stream.sharding?.revision ?? 0) !== command.expectedRevision) return overtaken(stream.name);
    stream.sharding = command.sharding;
    return storeUpdated(stream, context);
  }),
};

function decodeGrowTopic(header: HeaderReader): GrowTopicCommand {
  const streamId = header.integer();
  const expectedRevision = header.integer();
  return { type: 'grow-topic', streamId, expectedRevision, sharding: decodeSharding(header) };
}

export const markKeyed: CommandDefinition<MarkKeyedCommand> = {
  type: 38,
  version: 1,
  sinceFeatureLevel: sixthFeatureLevel,
  encode: (command) => [command.streamId],
  decode: (header) => ({ type: 'mark-keyed', streamId: header.integer() }),
  apply: onStream((stream, _command, context) => {
    stream.isKeyed = true;
    return storeUpdated(stream, context);
  }),
};

export const deleteShard: CommandDefinition<DeleteShardCommand> = {
  type: 18,
  version: 1,
  sinceFeatureLevel: secondFeatureLevel,
  encode: (command) => [command.streamId],
  decode: (header) => ({ type: 'delete-shard', streamId: header.integer() }),
  /** The protection does not count here: the topic's deletion was accepted, or the shard belongs to no topic that could lift it. */
  apply: onStream((stream, _command, context) => removeStream(stream, context)),
};
