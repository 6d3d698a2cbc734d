import type { HeaderField, HeaderReader } from '../../../lib/base/header-reader.js';
import { epochMismatch, isShard, streamGone, type ApplyContext } from './apply-context.js';
import type { DeleteStreamCommand } from './commands.js';
import { removeErasures } from './erasure-commands.js';
import { topicProtected } from './protection.js';
import { asSeq } from '../../../lib/base/ids.js';
import { encodeNumberValue } from '../format/index-values.js';
import { deletedStreamKey, streamKey, timeResetsKey } from '../format/keys.js';
import type { StreamState } from '../state/stream-table.js';
import { isRecovering } from '../common/recovery.js';
import type { StreamsResult } from '../common/types.js';

export const deleteStreamType = 3;
export const deleteStreamVersion = 1;

export function encodeDeleteStream(command: DeleteStreamCommand): readonly HeaderField[] {
  return [command.streamId, command.expectedEpoch ?? null];
}

export function decodeDeleteStream(header: HeaderReader): DeleteStreamCommand {
  return { type: 'delete-stream', streamId: header.integer(), expectedEpoch: header.optionalInteger() };
}

export function applyDeleteStream(command: DeleteStreamCommand, context: ApplyContext): StreamsResult {
  const stream = context.streams.applyingById(command.streamId);
  if (stream === undefined) return streamGone(command.streamId);
  if (command.expectedEpoch !== undefined && command.expectedEpoch !== stream.epoch) {
    return epochMismatch(stream, command.expectedEpoch);
  }
  if (stream.config.protected && !isRecovering(stream)) return topicProtected(stream.name, 'delete');
  return stream.sharding === undefined ? removeStream(stream, context) : isShard(stream, 'delete');
}

/**
 * The writes are bounded however large the stream is, because its batches, segments and producers are left to physical
 * deletion.
 */
export function removeStream(stream: StreamState, context: ApplyContext): StreamsResult {
  const { streams, transaction, lsn } = context;
  transaction.deleteIndex(streamKey(stream.id));
  if (stream.timeResets.length > 0) transaction.deleteIndex(timeResetsKey(stream.id));
  removeErasures(stream, context);
  transaction.putIndex(deletedStreamKey(stream.id), encodeNumberValue(lsn));
  streams.remove(stream);
  context.segments.retire(stream.id, stream.nextSeq);
  context.clearing.streamDeleted(lsn, stream.id);
  return { type: 'stream-deleted', firstSeq: asSeq(stream.firstSeq), nextSeq: asSeq(stream.nextSeq) };
}
