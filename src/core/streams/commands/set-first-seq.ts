import type { HeaderField, HeaderReader } from '../../../lib/base/header-reader.js';
import { epochMismatch, onStream, refused, type ApplyContext, type CommandDefinition } from './apply-context.js';
import type { SetFirstSeqCommand } from './commands.js';
import { asSeq } from '../../../lib/base/ids.js';
import { decodeBatchValue } from '../format/index-values.js';
import { batchKey } from '../format/keys.js';
import { topicProtected } from './protection.js';
import type { StreamState } from '../state/stream-table.js';

export const setFirstSeq: CommandDefinition<SetFirstSeqCommand> = {
  type: 5,
  version: 1,
  sinceFeatureLevel: 1,
  encode: encodeSetFirstSeq,
  decode: decodeSetFirstSeq,
  /** The first seq never decreases: a value at or below the current one changes nothing and returns the current one. */
  apply: onStream((stream, command, context) => {
    const { streams, transaction } = context;
    const { expectedEpoch = stream.epoch } = command;
    if (expectedEpoch !== stream.epoch) return epochMismatch(stream, expectedEpoch);
    if (command.unlessProtected && stream.config.protected) return topicProtected(stream.name, 'delete-records');
    if (command.firstSeq > stream.firstSeq) {
      const segment = context.segments.applying(stream.id).above(command.firstSeq);
      const isInside = segment !== undefined && segment.fromSeq < command.firstSeq;
      if (isInside && command.bytesBefore === undefined) {
        return refused('SEGMENT_UNAVAILABLE', `Seq ${command.firstSeq} was sealed meanwhile; try again.`);
      }
      const bytesBefore = isInside
        ? command.bytesBefore
        : (segment?.bytesBefore ?? bytesBelow(stream, command.firstSeq, context));
      if (bytesBefore === undefined) {
        return refused(
          'INVALID_ARGUMENT',
          `Seq ${command.firstSeq} is neither the start of a batch nor the end (${stream.nextSeq}) of the stream.`,
          { seq: command.firstSeq, next_seq: stream.nextSeq },
        );
      }
      stream.firstSeq = command.firstSeq;
      stream.bytesBefore = bytesBefore;
      streams.store(stream, transaction);
      context.segments.retire(stream.id, stream.firstSeq);
      context.clearing.firstSeqSet(context.lsn, stream.id, stream.firstSeq);
    }
    return { type: 'first-seq-set', firstSeq: asSeq(stream.firstSeq) };
  }),
};

function encodeSetFirstSeq(command: SetFirstSeqCommand): readonly HeaderField[] {
  const { streamId, firstSeq, bytesBefore, unlessProtected = false, expectedEpoch } = command;
  if (expectedEpoch !== undefined) return [streamId, firstSeq, bytesBefore ?? null, unlessProtected, expectedEpoch];
  if (unlessProtected) return [streamId, firstSeq, bytesBefore ?? null, true];
  return bytesBefore === undefined ? [streamId, firstSeq] : [streamId, firstSeq, bytesBefore];
}

function decodeSetFirstSeq(header: HeaderReader): SetFirstSeqCommand {
  const command = { type: 'set-first-seq', streamId: header.integer(), firstSeq: header.integer() } as const;
  if (header.isAtEnd) return command;
  const bytesBefore = header.optionalInteger();
  const older = { ...command, bytesBefore, ...(!header.isAtEnd && { unlessProtected: header.boolean() }) };
  return header.isAtEnd ? older : { ...older, expectedEpoch: header.integer() };
}

/**
 * Returns the stored bytes of all batches below `seq`; undefined if no batch begins at `seq`. It is called only for the
 * tail, which physical deletion never touches, so the result is the same on all replicas.
 */
function bytesBelow(stream: StreamState, seq: number, { transaction }: ApplyContext): number | undefined {
  if (seq === stream.nextSeq) return stream.bytesThrough;
  const bytes = transaction.getIndex(batchKey(stream.id, seq));
  if (bytes === undefined) return undefined;
  const batch = decodeBatchValue(bytes);
  return batch.bytesThrough - batch.storedBytes;
}
