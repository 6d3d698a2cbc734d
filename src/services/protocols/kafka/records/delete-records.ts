/** Handles DeleteRecords. Only whole batches are deleted, and the response has the partition's new start. */
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import { handler, type Handler, type KafkaParts } from '../wire/handler.js';
import { eachPartition } from './each-partition.js';
import { deleteRecordsApi } from './messages.js';
import { currentState } from './shards.js';

const highWatermark = -1;

export function deleteRecordsHandler(parts: KafkaParts): Handler {
  const { api } = parts;
  return handler(deleteRecordsApi, async (request, call) => ({
    topics: await eachPartition(parts, call, request.topics, async (name, { offset }, context) => {
      if (offset < highWatermark) throw new KafkaRefusal(ErrorCode.offsetOutOfRange);
      const { nextSeq, keepsAll } = await currentState(api, name, context);
      // Kafka refuses this too, because the oldest record may hold the present value of its key.
      if (keepsAll) throw new KafkaRefusal(ErrorCode.policyViolation);
      const deleteBeforeSeq = offset === highWatermark ? nextSeq : offset;
      return { lowWatermark: (await api.call('UpdateStream', { name, deleteBeforeSeq }, context)).stream?.firstSeq };
    }),
  }));
}
