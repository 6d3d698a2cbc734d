import { epochMismatch, isShard, onStream, type ApplyContext, type CommandDefinition } from './apply-context.js';
import type { DeleteStreamCommand } from './commands.js';
import { removeErasures } from './erasure-commands.js';
import { topicProtected } from './protection.js';
import { asSeq } from '../../../lib/base/ids.js';
import { encodeNumberValue } from '../format/index-values.js';
import { deletedStreamKey, streamKey, timeResetsKey } from '../format/keys.js';
import type { StreamState } from '../state/stream-table.js';
import { isRecovering } from '../common/recovery.js';
import type { StreamsResult } from '../common/types.js';

export const deleteStream: CommandDefinition<DeleteStreamCommand> = {
  type: 3,
  version: 1,
  sinceFeatureLevel: 1,
  encode: (command) => [command.streamId, command.expectedEpoch ?? null],
  decode: (header) => ({ type: 'delete-stream', streamId: header.integer(), expectedEpoch: header.optionalInteger() }),
  apply: onStream((stream, command, context) => {
    if (command.expectedEpoch !== undefined && command.expectedEpoch !== stream.epoch) {
      return epochMismatch(stream, command.expectedEpoch);
    }
    if (stream.config.protected && !isRecovering(stream)) return topicProtected(stream.name, 'delete');
    return stream.sharding === undefined ? removeStream(stream, context) : isShard(stream, 'delete');
  }),
};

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
