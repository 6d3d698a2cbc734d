import type { HeaderReader } from '../../../lib/base/header-reader.js';
import { onStream, type CommandDefinition } from './apply-context.js';
import type { DropProducersCommand } from './commands.js';
import { encodeNumberValue, type ProducerValue } from '../format/index-values.js';
import { droppedCheckpointKey } from '../format/keys.js';
import { appendTimeOf, type StreamWithResets } from '../common/time-reset.js';

export const dropProducers: CommandDefinition<DropProducersCommand> = {
  type: 6,
  version: 1,
  sinceFeatureLevel: 1,
  encode: (command) => [command.streamId, command.idleMs, command.producerIds],
  decode: decodeDropProducers,
  /** The leader only names candidates. Each is checked again, because it may have been active since. */
  apply: onStream((stream, command, context) => {
    const { streams, producers, transaction, timeMs } = context;
    let count = 0;
    for (const producerId of command.producerIds) {
      const producer = producers.get(stream.id, producerId, transaction);
      if (producer === undefined || !isExpired(producer, stream, timeMs, command.idleMs)) continue;
      producers.delete(stream.id, producerId, transaction);
      if ((producer.checkpoint?.entryCount ?? 0) > 0) {
        // The work is constant however large the checkpoint is, because its entries are left to physical deletion.
        transaction.putIndex(droppedCheckpointKey(stream.id, producer.lsn), encodeNumberValue(context.lsn));
        context.clearing.checkpointDropped(context.lsn, stream.id, producer.lsn);
      }
      count += 1;
    }
    if (count > 0) {
      stream.producerCount -= count;
      streams.store(stream, transaction);
    }
    return { type: 'producers-dropped', count };
  }),
};

function decodeDropProducers(header: HeaderReader): DropProducersCommand {
  const streamId = header.integer();
  const idleMs = header.integer();
  return { type: 'drop-producers', streamId, idleMs, producerIds: header.texts() };
}

/** Returns whether the producer has no retained record and has been idle for `idleMs` of entry time. */
export function isExpired(
  producer: ProducerValue,
  stream: StreamWithResets & { readonly firstSeq: number },
  timeMs: number,
  idleMs: number,
): boolean {
  const hasRecords = producer.nextNumber > 0 && producer.lastSeq >= stream.firstSeq;
  return !hasRecords && isIdle(producer, stream, timeMs - idleMs);
}

/** Returns whether the producer has not appended, changed its checkpoint or been fenced since `sinceMs`. */
export function isIdle(producer: ProducerValue, stream: StreamWithResets, sinceMs: number): boolean {
  const appendedMs = appendTimeOf(stream, producer.lastSeq, producer.lastAppendMs);
  return Math.max(appendedMs, producer.checkpoint?.activeMs ?? 0) <= sinceMs;
}
