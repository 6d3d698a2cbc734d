/** Handles JoinGroup, SyncGroup, Heartbeat and LeaveGroup. */
import type { RequestContext } from '../../../../server/api/for-protocols.js';
import { fifthFeatureLevel, requireFeatureLevel } from '../../../../lib/base/feature-level.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import { handler, type Handler, type KafkaCall, type KafkaParts } from '../wire/handler.js';
import type { KafkaRequestOf, ResponseInit } from '../wire/schema.js';
import type { ClassicGroup, GenerationIdentity } from './classic-group.js';
import { decodeSubscription, isReserving } from './consumer-protocol.js';
import type { ClassicCoordinator } from './coordinator.js';
import { classicGroupLimits } from './limits.js';
import { metadataBytes, ownCopy, type Profile } from './member.js';
import { heartbeat, joinGroup, leaveGroup, syncGroup } from './messages.js';
import { groupErrorCode } from './refusal.js';

export function membershipHandlers(parts: KafkaParts, coordinator: ClassicCoordinator): Handler[] {
  const failed = (error: unknown): { errorCode: ErrorCode } => ({ errorCode: groupErrorCode(parts, error) });
  return [
    handler(joinGroup, (request, call) =>
      join(parts, coordinator, request, call).catch((error: unknown) => {
        const errorCode = groupErrorCode(parts, error, { GROUP_IN_USE: ErrorCode.inconsistentGroupProtocol });
        parts.faults.noteRefusedJoin(errorCode, error, request.groupId, call);
        return { errorCode, memberId: request.memberId };
      }),
    ),
    handler(syncGroup, (request, { context }) =>
      coordinator
        .withGroup(request.groupId, [], context, (group) => sync(group, request, context.signal))
        .catch(failed),
    ),
    handler(heartbeat, (request, { context }) =>
      coordinator
        .withGroup(request.groupId, [], context, (group) => group.heartbeat(senderOf(request)))
        .then(() => ({}), failed),
    ),
    handler(leaveGroup, (request, { context, version }) =>
      coordinator
        .withGroup(request.groupId, [], context, (group) =>
          version >= 3 && group.isUnused
            ? removeConsumers(parts, request, coordinator.bounded(context))
            : leave(parts, group, request, version),
        )
        .catch(failed),
    ),
  ];
}

export function senderOf({
  memberId,
  groupInstanceId,
  generationId,
}: KafkaRequestOf<typeof heartbeat>): GenerationIdentity {
  return { memberId, instanceId: groupInstanceId, generation: generationId };
}

/** @throws KafkaRefusal if the request exceeds a limit, or a consumer's subscription is malformed */
function profileOf(request: KafkaRequestOf<typeof joinGroup>, call: KafkaCall): Profile {
  const { sessionTimeoutMs, rebalanceTimeoutMs, protocolType, protocols } = request;
  const limits = classicGroupLimits;
  if (sessionTimeoutMs < limits.sessionTimeoutMsMin || sessionTimeoutMs > limits.sessionTimeoutMsMax) {
    throw new KafkaRefusal(ErrorCode.invalidSessionTimeout);
  }
  const names = [request.groupInstanceId ?? '', protocolType, ...protocols.map(({ name }) => name)];
  const isTooLarge =
    protocols.length > limits.protocolsPerMember ||
    metadataBytes(request) > limits.memberBytes ||
    names.some((name) => name.length > limits.nameLength);
  if (isTooLarge) throw new KafkaRefusal(ErrorCode.invalidRequest);
  if (protocolType === '') throw new KafkaRefusal(ErrorCode.inconsistentGroupProtocol);
  const topics = new Set<string>();
  for (const { metadata } of isReserving(protocolType) ? [] : protocols) {
    const subscribed = decodeSubscription(metadata);
    if (subscribed === undefined) throw new KafkaRefusal(ErrorCode.inconsistentGroupProtocol);
    for (const topic of subscribed) topics.add(topic);
  }
  if (topics.size > limits.topicsPerGroup) throw new KafkaRefusal(ErrorCode.groupMaxSizeReached);
  return {
    protocolType,
    clientId: call.clientId.slice(0, limits.nameLength),
    clientHost: call.host,
    sessionTimeoutMs,
    rebalanceTimeoutMs: Math.min(
      rebalanceTimeoutMs > 0 ? rebalanceTimeoutMs : sessionTimeoutMs,
      limits.rebalanceTimeoutMsMax,
    ),
    protocols: protocols.map(({ name, metadata }) => ({ name, metadata: ownCopy(metadata) })),
    topics: [...topics],
  };
}

async function join(
  parts: KafkaParts,
  coordinator: ClassicCoordinator,
  request: KafkaRequestOf<typeof joinGroup>,
  call: KafkaCall,
): Promise<ResponseInit<typeof joinGroup>> {
  const { groupId, memberId, groupInstanceId: instanceId, protocolType } = request;
  const { context, version } = call;
  const declared = profileOf(request, call);
  // An older coordinator would not honour the reservation of the group.
  if (isReserving(protocolType))
    requireFeatureLevel('a group whose members are not consumers', fifthFeatureLevel, parts.featureLevel());
  const withGroup = <Result>(
    act: (group: ClassicGroup, profile: Profile) => Result | Promise<Result>,
  ): Promise<Result> =>
    coordinator.withGroup(
      groupId,
      declared.topics,
      context,
      (group, isGuest) => act(group, { ...declared, isGuest }),
      protocolType,
    );
  if (version >= 4 && memberId === '' && instanceId === null) {
    const promised = await withGroup((group, profile) => group.promiseMemberId(profile));
    return { errorCode: ErrorCode.memberIdRequired, memberId: promised };
  }
  const beginGeneration = coordinator.beginGeneration.bind(coordinator, groupId, context);
  const joined = await withGroup((group, profile) =>
    group.join({ memberId, instanceId, profile, beginGeneration }, context.signal),
  );
  const response = {
    generationId: joined.generation,
    protocolType,
    protocolName: joined.protocolName,
    memberId: joined.memberId,
  };
  // Older clients cannot be told to skip the assignment, so they are told that an earlier run of theirs leads.
  if (joined.skipAssignment && version < 9) return { ...response, leader: `${instanceId}-replaced` };
  const members = joined.members.map((member) => ({ ...member, groupInstanceId: member.instanceId }));
  return { ...response, leader: joined.leaderId, skipAssignment: joined.skipAssignment, members };
}

async function sync(
  group: ClassicGroup,
  request: KafkaRequestOf<typeof syncGroup>,
  closed: AbortSignal,
): Promise<ResponseInit<typeof syncGroup>> {
  const { protocolType, protocolName } = group;
  const assignments = new Map(request.assignments.map(({ memberId, assignment }) => [memberId, assignment]));
  const assignment = await group.sync({ ...senderOf(request), assignments }, closed);
  return { protocolType, protocolName, assignment };
}

function leave(
  parts: KafkaParts,
  group: ClassicGroup,
  request: KafkaRequestOf<typeof leaveGroup>,
  version: number,
): ResponseInit<typeof leaveGroup> {
  if (version < 3) {
    group.leave({ memberId: request.memberId, instanceId: null });
    return {};
  }
  if (request.members.length > classicGroupLimits.membersPerGroup) throw new KafkaRefusal(ErrorCode.invalidRequest);
  const members = request.members.map(({ memberId, groupInstanceId }) => {
    try {
      group.leave({ memberId, instanceId: groupInstanceId });
      return { memberId, groupInstanceId };
    } catch (error) {
      return { memberId, groupInstanceId, errorCode: groupErrorCode(parts, error) };
    }
  });
  return { members };
}

/** Operators remove members of the consumer protocol with this request too. */
async function removeConsumers(
  { groups }: KafkaParts,
  request: KafkaRequestOf<typeof leaveGroup>,
  context: RequestContext,
): Promise<ResponseInit<typeof leaveGroup>> {
  if (request.members.length > classicGroupLimits.membersPerGroup) throw new KafkaRefusal(ErrorCode.invalidRequest);
  const members = request.members.map(async ({ memberId, groupInstanceId }) => {
    const identity = { memberId, instanceId: groupInstanceId ?? undefined };
    const wasMember = await groups.members.leave(request.groupId, identity, false, context);
    return { memberId, groupInstanceId, errorCode: wasMember ? ErrorCode.none : ErrorCode.unknownMemberId };
  });
  return { members: await Promise.all(members) };
}
