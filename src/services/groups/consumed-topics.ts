/** Tells any node which topics the consumer groups and the exports have. */
import * as z from 'zod';
import type { PartitionId } from '../../lib/base/ids.js';
import { serveLeaderCall, type LeaderCallParts } from '../../server/api/common/leader-call.js';
import type { GroupTable } from './table/draft.js';
import { topicsOfGroup } from './table/group-entries.js';

/** Serves the call on this node, and returns the function that asks the coordinator. */
export function serveConsumedTopics(
  parts: LeaderCallParts,
  table: GroupTable,
  partitionId: () => PartitionId,
): (signal: AbortSignal) => Promise<readonly string[]> {
  const call = serveLeaderCall(parts, {
    name: 'consumed-topics',
    request: z.null(),
    answer: z.array(z.string()),
    handle: async (_, signal) => {
      const { entries } = await table.read(signal);
      const groups = [...entries.groupNames(), ...entries.exportGroups].map((name) => entries.group(name));
      return [...new Set(groups.flatMap((group) => [...topicsOfGroup(group), ...group.export.keys()]))];
    },
  });
  return (signal) => call(partitionId(), null, signal);
}

/** Works like `serveConsumedTopics`, for the topics in which groups of Kafka consumers have offsets. */
export function serveKafkaTopics(
  parts: LeaderCallParts,
  table: GroupTable,
  partitionId: () => PartitionId,
): (signal: AbortSignal) => Promise<readonly string[]> {
  const call = serveLeaderCall(parts, {
    name: 'kafka-consumed-topics',
    request: z.null(),
    answer: z.array(z.string()),
    handle: async (_, signal) => {
      const { entries } = await table.read(signal);
      const groups = [...entries.groupNames()].map((name) => entries.group(name));
      return [...new Set(groups.filter(({ generation }) => generation.has('external')).flatMap(topicsOfGroup))];
    },
  });
  return (signal) => call(partitionId(), null, signal);
}
