/** Handles DeleteRecords. Only whole batches are deleted, and the response has the partition's new start. */
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import { handler } from '../wire/handler.js';
import { eachPartition } from './each-partition.js';
import { deleteRecordsApi } from './messages.js';
import { currentState } from './shards.js';
import type { Handler, KafkaParts } from '../wire/handler.js';

const highWatermark = -1;

export function deleteRecordsHandler(parts: KafkaParts): Handler {
  const { api } = parts;
  return handler(deleteRecordsApi, async (request, call) => ({
    topics: await eachPartition(parts, call, request.topics, async (name, { offset }, context) => {
      if (offset < highWatermark) throw new KafkaRefusal(ErrorCode.offsetOutOfRange);
      const deleteBeforeSeq = offset === highWatermark ? (await currentState(api, name, context)).nextSeq : offset;
      return { lowWatermark: (await api.call('UpdateStream', { name, deleteBeforeSeq }, context)).stream?.firstSeq };
    }),
  }));
}
