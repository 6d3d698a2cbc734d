/** Finds a topic in the snapshots, and the streams that have its shards' names now. */
import { isRecovering } from '../../core/streams/index.js';
import type { PartitionId } from '../../lib/base/ids.js';
import { shardName } from '../../lib/base/shards.js';
import type { PlanRecoveryRequest } from '../../lib/proto/generated/logboom/v1/recovery.js';
import { PastTopic, type PastShards, type PastTopicParts } from './past-topic.js';
import type { LiveShard, ShardSteps } from './shard-steps.js';

export interface SurveyParts extends PastTopicParts {
  /** The field is undefined below feature level 6. */
  readonly inspect: ShardSteps['inspect'] | undefined;
}

interface Survey {
  readonly past: PastTopic;
  readonly shards: PastShards;
  /** The field is undefined if only copies are possible. */
  readonly lives?: readonly (LiveShard | undefined)[];
}

/**
 * Records return in place only from snapshots that their partition has archived. A later one is about to be, or it is of another
 * copy of the cluster, whose seqs name other records. A topic that only such snapshots have can still be copied.
 */
export async function survey(parts: SurveyParts, request: PlanRecoveryRequest, signal: AbortSignal): Promise<Survey> {
  const { topic, into, inPlace, beforeUnixMs } = request;
  const { inspect, partitionOf } = parts;
  const all = new PastTopic(parts, topic);
  const copying = { past: all, shards: await all.shardsBefore(beforeUnixMs) };
  if (!inPlace || into !== topic || inspect === undefined) return copying;
  const lsnsMax = new Map<PartitionId, number>();
  for (let { past, shards } = copying; ;) {
    const lives: (LiveShard | undefined)[] = [];
    let isArchived = true;
    for (let shard = 0; shard < Math.max(shards.length, lives[0]?.shardCount ?? 1); shard += 1) {
      const stream = shardName(topic, shard);
      const { newestLsn } = await past.timelineOf(shard);
      const { live, archivedLsn } = await inspect({ stream }, signal);
      lives.push(live);
      lsnsMax.set(partitionOf(stream), archivedLsn);
      isArchived &&= newestLsn <= archivedLsn;
    }
    if (isArchived) return { past, shards, lives: lives.slice(0, countOf(shards, lives)) };
    past = new PastTopic(parts, topic, lsnsMax);
    shards = await past.shardsBefore(beforeUnixMs);
    if (shards.length === 0 && copying.shards.length > 0) return copying;
  }
}

/** Returns the number of shards to recover. A shard that no snapshot has counts only if an earlier run has begun the topic with it. */
function countOf(shards: PastShards, lives: readonly (LiveShard | undefined)[]): number {
  const last = lives.findLastIndex((live) => live !== undefined && isRecovering(live));
  return last < 0 ? shards.length : Math.max(shards.length, lives[0]?.shardCount ?? last + 1);
}
