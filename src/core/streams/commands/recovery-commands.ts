/**
 * The commands that give a deleted stream back. It is created empty at its old end, and hidden. It gets its producers, and then
 * its records, from the newest to the oldest (recover-segment.ts).
 */
import { InvariantViolation } from '../../../lib/base/assert.js';
import { sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { HeaderField, HeaderReader } from '../../../lib/base/header-reader.js';
import { noErasures } from '../common/erasures.js';
import { isRecovering } from '../common/recovery.js';
import type { StreamsResult } from '../common/types.js';
import { decodeProducerValue, decodeStreamValue, encodeStreamValue } from '../format/index-values.js';
import { inStream, keyProducerId, Keyspace, timeResetsKey } from '../format/keys.js';
import { encodeTimeResetsValue } from '../format/time-values.js';
import { viewOf, type StreamState } from '../state/stream-table.js';
import { onStream, refused, storeUpdated, type ApplyContext, type CommandDefinition } from './apply-context.js';
import { beginEpoch } from './begin-epochs.js';
import type { RecoverProducersCommand, RecoverStreamCommand } from './commands.js';
import { refusedByStreamLimit } from './create-stream.js';
import { removeStream } from './delete-stream.js';
import { refusedByKeepAll } from './keep-all.js';

export const recoverStream: CommandDefinition<RecoverStreamCommand> = {
  type: 34,
  version: 1,
  sinceFeatureLevel: sixthFeatureLevel,
  encode: encodeRecoverStream,
  decode: decodeRecoverStream,
  apply: applyRecoverStream,
};

function encodeRecoverStream(command: RecoverStreamCommand): readonly HeaderField[] {
  const resets = command.timeResets.map(({ belowSeq, timeMs }) => [belowSeq, timeMs]);
  return [encodeStreamValue(command.stream), resets, command.manifest, command.salt, command.streamsMax];
}

function decodeRecoverStream(header: HeaderReader): RecoverStreamCommand {
  const bytes = header.bytes();
  try {
    return {
      type: 'recover-stream',
      stream: decodeStreamValue(bytes),
      timeResets: header.list((reset) => ({ belowSeq: reset.integer(), timeMs: reset.integer() })),
      manifest: header.text(),
      salt: header.integer(),
      streamsMax: header.integer(),
    };
  } catch (error) {
    throw new InvariantViolation(`entry cannot be decoded: ${(error as Error).message}`);
  }
}

/** A stream that never had a record gives up its name, and its place in its topic. Any other is returned as it is. */
function applyRecoverStream(command: RecoverStreamCommand, context: ApplyContext): StreamsResult {
  const { lsn, timeMs, streams, transaction, clearing } = context;
  const { stream: old, timeResets, manifest, salt } = command;
  const existing = streams.applyingByName(old.name);
  if (existing !== undefined && (existing.nextSeq > 0 || isRecovering(existing) || existing.sharding?.isDeleting))
    return { type: 'stream-created', stream: viewOf(existing), created: false };
  const streamsMax = existing === undefined ? command.streamsMax : Infinity;
  const refusal = refusedByStreamLimit(streamsMax, context) ?? refusedByKeepAll(old.name, old.config);
  if (refusal !== undefined) return refusal;
  if (existing !== undefined) removeStream(existing, context);
  const state: StreamState = {
    ...old,
    id: lsn,
    firstSeq: old.nextSeq,
    bytesBefore: old.bytesThrough,
    producerCount: 0,
    timeResets,
    erasures: noErasures,
    sharding: (existing ?? old).sharding,
    askedShards: existing?.askedShards,
    recovery: { belowSeq: old.nextSeq, beganMs: timeMs, manifest },
  };
  streams.add(state);
  beginEpoch(state, { seq: state.nextSeq, salt }, context);
  if (timeResets.length > 0) transaction.putIndex(timeResetsKey(lsn), encodeTimeResetsValue(timeResets));
  clearing.clearedBelow(lsn, state.nextSeq);
  return { type: 'stream-created', stream: viewOf(state), created: true };
}

export const recoverProducers: CommandDefinition<RecoverProducersCommand> = {
  type: 35,
  version: 1,
  sinceFeatureLevel: sixthFeatureLevel,
  encode: ({ streamId, entries, isLast }) => [streamId, entries.map(({ key, value }) => [key, value]), isLast],
  decode: (header) => ({
    type: 'recover-producers',
    streamId: header.integer(),
    entries: header.list((entry) => ({ key: entry.bytes(), value: entry.bytes() })),
    isLast: header.boolean(),
  }),
  /** A producer keeps its LSN, by which the recovered batches name it. Repeating the command changes nothing. */
  apply: onStream((stream, command, context) => {
    const { producers, transaction } = context;
    if (stream.recovery === undefined || !isRecovering(stream))
      return refused('SEQ_MISMATCH', `The recovery of ${JSON.stringify(stream.name)} is finished already.`);
    for (const { key, value } of command.entries) {
      if (key[0] === Keyspace.checkpointPiece) transaction.putIndex(inStream(key, stream.id), new Uint8Array(value));
      if (key[0] !== Keyspace.producer) continue;
      const producerId = keyProducerId(key);
      const producer = decodeProducerValue(value);
      if (producers.get(stream.id, producerId, transaction) === undefined) stream.producerCount += 1;
      // The stream may end before the producer's last record.
      const lastSeq = Math.min(producer.lastSeq, Math.max(0, stream.nextSeq - 1));
      producers.put(stream.id, producerId, { ...producer, lastSeq }, transaction);
    }
    if (command.isLast) stream.recovery = { ...stream.recovery, manifest: '' };
    return storeUpdated(stream, context);
  }),
};
