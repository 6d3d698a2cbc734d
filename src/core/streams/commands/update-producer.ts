import { secondFeatureLevel } from '../../../lib/base/feature-level.js';
import type { HeaderField } from '../../../lib/base/header-reader.js';
import { onStream, producerLimitReached, unmetCondition, type CommandDefinition } from './apply-context.js';
import {
  changeCheckpoint,
  decodeCheckpointChange,
  emptyCheckpoint,
  encodeCheckpointChange,
  isRepeatedChange,
} from './change-checkpoint.js';
import type { UpdateProducerCommand } from './commands.js';
import { fencedOrGap } from './judge-producer.js';

export const updateProducer: CommandDefinition<UpdateProducerCommand> = {
  type: 19,
  version: 1,
  sinceFeatureLevel: secondFeatureLevel,
  encode: encodeUpdateProducer,
  decode: (header) => ({
    type: 'update-producer',
    streamId: header.integer(),
    producersMax: header.integer(),
    fencingToken: header.optionalText(),
    expectedEpoch: header.optionalInteger(),
    producer: { id: header.text(), epoch: header.integer(), firstRecordNumber: header.integer() },
    checkpoint: decodeCheckpointChange(header),
  }),
  /**
   * Checks in the same order as an append. A checkpoint change is rejected until the records before it are stored,
   * because its entries may refer to them.
   */
  apply: onStream((stream, command, context) => {
    const { lsn, timeMs, transaction, streams, producers } = context;
    const { producer: position, checkpoint: change } = command;
    const producer = producers.get(stream.id, position.id, transaction);
    const refusal = unmetCondition(stream, command) ?? fencedOrGap(position, producer);
    if (refusal !== undefined) return refusal;
    const done = { type: 'producer-updated', streamEpoch: stream.epoch, lsn, timeMs } as const;
    // A change from a higher epoch cannot be a duplicate, because nothing from that epoch was applied yet.
    if (change !== undefined && producer?.epoch === position.epoch && isRepeatedChange(change, producer)) {
      return { ...done, repeated: true };
    }
    if (producer === undefined && stream.producerCount >= command.producersMax) {
      return producerLimitReached(stream, command.producersMax);
    }
    const checkpoint =
      change === undefined
        ? { ...(producer?.checkpoint ?? emptyCheckpoint), activeMs: timeMs }
        : changeCheckpoint(stream.id, producer, change, context);
    if ('type' in checkpoint) return checkpoint;
    const before = producer ?? { lsn, nextNumber: 0, lastSeq: 0, lastAppendMs: 0 };
    producers.put(stream.id, position.id, { ...before, epoch: position.epoch, checkpoint }, transaction);
    if (producer === undefined) {
      stream.producerCount += 1;
      streams.store(stream, transaction);
    }
    return { ...done, repeated: false };
  }),
};

function encodeUpdateProducer(command: UpdateProducerCommand): readonly HeaderField[] {
  const { producer } = command;
  return [
    command.streamId,
    command.producersMax,
    command.fencingToken ?? null,
    command.expectedEpoch ?? null,
    producer.id,
    producer.epoch,
    producer.firstRecordNumber,
    ...encodeCheckpointChange(command.checkpoint),
  ];
}
