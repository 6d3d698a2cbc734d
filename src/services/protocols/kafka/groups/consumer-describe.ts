/** Handles ConsumerGroupDescribe. */
import type { RequestContext } from '../../../../server/api/for-protocols.js';
import type { KafkaGroup } from '../../../groups/external-groups.js';
import { ErrorCode } from '../wire/error-codes.js';
import { handler, type Handler, type KafkaParts } from '../wire/handler.js';
import type { ResponseInit } from '../wire/schema.js';
import { assignorName } from './consumer-heartbeat.js';
import type { ClassicCoordinator } from './coordinator.js';
import { forEachGroup } from './each-group.js';
import { consumerGroupDescribe } from './messages.js';
import { partitionsOf, topicIdsOf } from './topic-ids.js';

type Description = NonNullable<ResponseInit<typeof consumerGroupDescribe>['groups']>[number];

export function stateOf({ isStable, members }: KafkaGroup): string {
  if (members.length === 0) return 'Empty';
  return isStable ? 'Stable' : 'Reconciling';
}

export function consumerDescribeHandler(parts: KafkaParts, coordinator: ClassicCoordinator): Handler {
  return handler(consumerGroupDescribe, async ({ groupIds }, { context }) => ({
    groups: await forEachGroup(parts, groupIds, context, (name) => describe(parts, name, coordinator.bounded(context))),
  }));
}

async function describe(parts: KafkaParts, name: string, context: RequestContext): Promise<Description> {
  const group = await parts.groups.members.describe(name, context);
  // Clients then ask with DescribeGroups, which knows the other groups.
  if (group === undefined)
    return { errorCode: ErrorCode.groupIdNotFound, errorMessage: 'the group has no members of the consumer protocol' };
  const ids = await topicIdsOf(
    parts,
    group.members.flatMap(({ shards, target }) => [...shards, ...target]),
    context,
  );
  const groupEpoch = Math.max(0, ...group.members.map(({ epoch }) => epoch));
  return {
    groupState: stateOf(group),
    groupEpoch,
    assignmentEpoch: groupEpoch,
    assignorName,
    members: group.members.map(({ memberId, instanceId, epoch, profile, shards, target }) => ({
      memberId,
      instanceId,
      memberEpoch: epoch,
      clientId: profile?.clientId,
      clientHost: profile && `/${profile.clientHost}`,
      subscribedTopicNames: profile?.topicNames,
      subscribedTopicRegex: profile?.pattern || null,
      assignment: { topicPartitions: partitionsOf(shards, ids) },
      targetAssignment: { topicPartitions: partitionsOf(target, ids) },
    })),
  };
}
