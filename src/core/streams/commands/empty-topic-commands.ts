/**
 * The commands that delete a topic which a sender has created and which has stayed empty. Apply decides what is empty, so an
 * append is either before the command and defeats it, or after it and refused. api/topics/empty-topics.ts sends them.
 */
import { fourthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { HeaderField, HeaderReader } from '../../../lib/base/header-reader.js';
import { isRecovering } from '../common/recovery.js';
import type { RefusedResult, StreamView } from '../common/types.js';
import { viewOf, type StreamState } from '../state/stream-table.js';
import { onStream, refused, storeUpdated, type CommandDefinition } from './apply-context.js';
import type { EmptyTopicCommand } from './commands.js';
import { removeStream } from './delete-stream.js';

export const closeEmptyShard: CommandDefinition<EmptyTopicCommand> = {
  type: 30,
  version: 1,
  sinceFeatureLevel: fourthFeatureLevel,
  encode: encodeEmptyTopic,
  decode: (header) => decodeEmptyTopic('close-empty-shard', header),
  /** The shard takes the plan's revision, and stays closed until it is synced with another one. */
  apply: onStream((stream, { revision, emptyMs }, context) => {
    const { sharding } = stream;
    if (sharding === undefined || sharding.revision > revision) return inUse(stream);
    if (!isEmptySince(viewOf(stream), context.timeMs - emptyMs)) return inUse(stream);
    stream.sharding = { ...sharding, revision };
    stream.isClosed = true;
    return storeUpdated(stream, context);
  }),
};

function encodeEmptyTopic({ streamId, revision, emptyMs }: EmptyTopicCommand): readonly HeaderField[] {
  return [streamId, revision, emptyMs];
}

function decodeEmptyTopic(type: EmptyTopicCommand['type'], header: HeaderReader): EmptyTopicCommand {
  return { type, streamId: header.integer(), revision: header.integer(), emptyMs: header.integer() };
}

/**
 * A known producer counts as content, because its record numbers and its checkpoint prevent duplicates. So does a fencing
 * token. A stream's last record is taken to have left when its retention ended.
 */
export function isEmptySince(stream: StreamView, sinceMs: number): boolean {
  const { firstSeq, nextSeq, producerCount, fencingToken, createdMs, lastAppendMs, config } = stream;
  if (firstSeq < nextSeq || producerCount > 0 || fencingToken !== '' || isRecovering(stream)) return false;
  return (nextSeq === 0 ? createdMs : lastAppendMs + config.retentionAgeMs) <= sinceMs;
}

export const deleteEmptyTopic: CommandDefinition<EmptyTopicCommand> = {
  type: 31,
  version: 1,
  sinceFeatureLevel: fourthFeatureLevel,
  encode: encodeEmptyTopic,
  decode: (header) => decodeEmptyTopic('delete-empty-topic', header),
  /** Deletes a topic of one shard. Any other is marked as DeleteTopic marks it, and its first shard is closed. */
  apply: onStream((stream, { revision, emptyMs }, context) => {
    const { sharding } = stream;
    if (!stream.isAutomatic || (sharding?.revision ?? 0) !== revision) return inUse(stream);
    if (!isEmptySince(viewOf(stream), context.timeMs - emptyMs)) return inUse(stream);
    if (sharding === undefined) return removeStream(stream, context);
    stream.sharding = { ...sharding, topicId: stream.epoch, revision: revision + 1, isDeleting: true };
    stream.isClosed = true;
    return storeUpdated(stream, context);
  }),
};

function inUse({ name }: StreamState): RefusedResult {
  return refused('TOPIC_CHANGE_INTERRUPTED', `${JSON.stringify(name)} was used or changed meanwhile, and stays.`);
}
