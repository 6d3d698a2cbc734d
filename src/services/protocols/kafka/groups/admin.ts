/** Handles DescribeGroups, ConsumerGroupDescribe, ListGroups, DeleteGroups and OffsetDelete, for native groups too. */
import type { RequestContext } from '../../../../server/api/for-protocols.js';
import { isLogboomError } from '../../../../lib/base/errors.js';
import { GroupProtocol, type GroupSummary } from '../../../../lib/proto/generated/logboom/v1/groups.js';
import type { KafkaGroup } from '../../../groups/external-groups.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import { handler, type Handler, type KafkaParts } from '../wire/handler.js';
import type { KafkaRequestOf, ResponseInit } from '../wire/schema.js';
import type { ClassicGroup } from './classic-group.js';
import { assignorName } from './consumer-heartbeat.js';
import { consumerProtocolType, encodeAssignment, encodeSubscription } from './consumer-protocol.js';
import type { ClassicCoordinator } from './coordinator.js';
import { consumerGroupDescribe, deleteGroups, describeGroups, listGroups, offsetDelete } from './messages.js';
import { forEachGroup, groupErrorCode } from './refusal.js';
import { findBroker } from './find-coordinator.js';
import { metadataOf } from './member.js';
import { partitionsOf, topicIdsOf } from './topic-ids.js';

type Description = NonNullable<ResponseInit<typeof describeGroups>['groups']>[number];

/** Kafka's tools show this name as the assignor of a native group. */
const nativeProtocolName = 'logboom';

export function adminHandlers(parts: KafkaParts, coordinator: ClassicCoordinator): Handler[] {
  return [
    handler(describeGroups, async (request, { context }) => ({
      groups: await forEachGroup(parts, request.groups, context, (name) => describe(parts, coordinator, name, context)),
    })),
    handler(listGroups, (request, { context }) =>
      list(parts, coordinator, request, context).catch((error: unknown) => ({
        // Clients do not expect NOT_COORDINATOR here.
        errorCode: groupErrorCode(parts, error, { NOT_LEADER: ErrorCode.coordinatorNotAvailable }),
      })),
    ),
    handler(deleteGroups, async (request, { context }) => ({
      results: await forEachGroup(parts, request.groupsNames, context, (group) =>
        parts.api.call('DeleteGroup', { group }, coordinator.bounded(context)),
      ),
    })),
    handler(offsetDelete, (request, { context }) =>
      deleteOffsets(parts, request, coordinator.bounded(context)).catch((error: unknown) => ({
        errorCode: groupErrorCode(parts, error),
      })),
    ),
  ];
}

const deletionCodes = {
  GROUP_IN_USE: ErrorCode.groupSubscribedToTopic,
  PERMISSION_DENIED: ErrorCode.topicAuthorizationFailed,
};

async function deleteOffsets(
  parts: KafkaParts,
  { groupId, topics }: KafkaRequestOf<typeof offsetDelete>,
  context: RequestContext,
): Promise<ResponseInit<typeof offsetDelete>> {
  const asked = topics.map(({ name, partitions }) => ({
    topic: name,
    shards: partitions.map((each) => each.partitionIndex),
  }));
  const refusals = await parts.groups.removeCheckpoints(groupId, asked, context);
  return {
    topics: topics.map(({ name, partitions }, index) => {
      const errorCode =
        refusals[index] === undefined ? ErrorCode.none : groupErrorCode(parts, refusals[index], deletionCodes);
      return { name, partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })) };
    }),
  };
}

async function describe(
  { api, groups }: KafkaParts,
  coordinator: ClassicCoordinator,
  name: string,
  context: RequestContext,
): Promise<Description> {
  const classic = await coordinator.withGroup(name, [], context, describeClassic);
  if (classic.groupState !== 'Empty') return classic;
  try {
    const { group, members, shards } = await api.call('DescribeGroup', { group: name }, coordinator.bounded(context));
    // Tools that lack ConsumerGroupDescribe see a group of the consumer protocol as they see a native one.
    if (group?.protocol !== GroupProtocol.GROUP_PROTOCOL_NATIVE && groups.members.peek(name) === undefined)
      return classic;
    return {
      groupState: 'Stable',
      protocolType: consumerProtocolType,
      protocolData: nativeProtocolName,
      members: members.map(({ memberId, clientId, topics }) => ({
        memberId,
        clientId,
        memberMetadata: encodeSubscription(topics),
        memberAssignment: encodeAssignment(shards.filter((shard) => shard.memberId === memberId)),
      })),
    };
  } catch (error) {
    if (isLogboomError(error, 'GROUP_NOT_FOUND')) return { groupState: 'Dead' };
    throw error;
  }
}

/** As in Kafka, only a stable group shows its protocol and assignments. */
function describeClassic({ state, protocolType, protocolName, members }: ClassicGroup): Description {
  const isStable = state === 'Stable';
  return {
    groupState: state,
    protocolType: protocolType ?? consumerProtocolType,
    protocolData: isStable ? protocolName : '',
    members: members.map(({ memberId, instanceId, profile, assignment }) => ({
      memberId,
      groupInstanceId: instanceId,
      clientId: profile.clientId,
      clientHost: `/${profile.clientHost}`,
      ...(isStable ? { memberMetadata: metadataOf(profile, protocolName), memberAssignment: assignment } : {}),
    })),
  };
}

/** Clients ask every broker and merge the responses, so only the coordinator names groups. */
async function list(
  parts: KafkaParts,
  coordinator: ClassicCoordinator,
  { statesFilter, typesFilter }: KafkaRequestOf<typeof listGroups>,
  context: RequestContext & { readonly signal: AbortSignal },
): Promise<ResponseInit<typeof listGroups>> {
  if (!coordinator.isActive) {
    // An empty list is true only if another broker gives the whole one.
    const [other, self] = await Promise.all([findBroker(parts, context.signal), parts.brokers.self()]);
    if (other.id === self.id) throw new KafkaRefusal(ErrorCode.coordinatorLoadInProgress);
    return {};
  }
  const summaries: GroupSummary[] = [];
  let pageToken = '';
  do {
    const page = await parts.api.call('ListGroups', { pageToken }, coordinator.bounded(context));
    summaries.push(...page.groups);
    pageToken = page.nextPageToken;
  } while (pageToken !== '');
  const empty = await parts.groups.members.emptyGroups(coordinator.bounded(context));
  const groups = summaries.map(({ name, protocol }) => {
    const listed = { groupId: name, protocolType: coordinator.find(name)?.protocolType ?? consumerProtocolType };
    const assigned = parts.groups.members.peek(name);
    if (assigned !== undefined) return { ...listed, groupState: stateOf(assigned), groupType: 'consumer' };
    if (empty.has(name)) return { ...listed, groupState: 'Empty', groupType: 'consumer' };
    const isNative = protocol === GroupProtocol.GROUP_PROTOCOL_NATIVE;
    return {
      ...listed,
      groupState: isNative ? 'Stable' : (coordinator.find(name)?.state ?? 'Empty'),
      groupType: 'classic',
    };
  });
  const isState = matcher(statesFilter);
  const isType = matcher(typesFilter);
  return { groups: groups.filter(({ groupState, groupType }) => isState(groupState) && isType(groupType)) };
}

function matcher(filter: readonly string[]): (value: string) => boolean {
  const wanted = new Set(filter.map((value) => value.toLowerCase()));
  return (value) => wanted.size === 0 || wanted.has(value.toLowerCase());
}

type ConsumerDescription = NonNullable<ResponseInit<typeof consumerGroupDescribe>['groups']>[number];

function stateOf({ isStable, members }: KafkaGroup): string {
  if (members.length === 0) return 'Empty';
  return isStable ? 'Stable' : 'Reconciling';
}

export function consumerDescribeHandler(parts: KafkaParts, coordinator: ClassicCoordinator): Handler {
  return handler(consumerGroupDescribe, async ({ groupIds }, { context }) => ({
    groups: await forEachGroup(parts, groupIds, context, (name) =>
      describeConsumers(parts, name, coordinator.bounded(context)),
    ),
  }));
}

async function describeConsumers(
  parts: KafkaParts,
  name: string,
  context: RequestContext,
): Promise<ConsumerDescription> {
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
