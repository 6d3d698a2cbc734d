/** Handles OffsetForLeaderEpoch, by which a consumer checks its position when a partition has another leader or epoch. */
import { endOfEpoch, requireCurrentEpoch } from '../cluster/leader-epochs.js';
import { handler, type Handler, type KafkaParts } from '../wire/handler.js';
import { eachPartition } from './each-partition.js';
import { offsetForLeaderEpochApi } from './messages.js';
import { currentState } from './shards.js';

export function epochEndsHandler(parts: KafkaParts): Handler {
  return handler(offsetForLeaderEpochApi, async (request, call) => ({
    topics: await eachPartition(parts, call, request.topics, async (stream, asked, context) => {
      // The end that a follower knows could be below the position, and an election would then look like a truncation.
      const { leaderEpochs, nextSeq } = await currentState(parts.api, stream, context);
      requireCurrentEpoch(leaderEpochs, asked.currentLeaderEpoch);
      // A leader of an earlier release reports no epochs. A response without an end offset would make the consumer
      // reset its position.
      if (leaderEpochs.length === 0) return { leaderEpoch: asked.leaderEpoch, endOffset: nextSeq };
      return endOfEpoch(leaderEpochs, asked.leaderEpoch);
    }),
  }));
}
