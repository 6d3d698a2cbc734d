import { asNodeId, asReplicaId } from '../../../lib/base/ids.js';
import { sizeLimitsOf } from '../common/limits.js';
import { clusterSettings } from '../common/settings.js';
import type { PartitionView, RefusedResult, ReplicaRole, ReplicaView } from '../common/types.js';
import { acceptedPartition, partitionNotFound, refused, versionRefusal } from './apply-context.js';
import type { ApplyContext, CommandDefinition } from './apply-context.js';
import type { SetPlacementCommand } from './commands.js';
import { countRefusal, isDesired } from './replica-edits.js';

export const setPlacement: CommandDefinition<SetPlacementCommand> = {
  type: 7,
  version: 1,
  sinceFeatureLevel: 1,

  encode: (command) => [
    command.partitionId,
    command.requestId,
    command.expectedVersion,
    command.desired.map(({ nodeId, role }) => [nodeId, role === 'learner']),
  ],

  decode: (header) => ({
    type: 'set-placement',
    partitionId: header.integer(),
    requestId: header.integer(),
    expectedVersion: header.integer(),
    desired: header.list((item) => ({ nodeId: item.integer(), role: item.boolean() ? 'learner' : 'voter' })),
  }),

  /**
   * No request allocates replica ids twice. A retry after an unknown outcome finds its own request id, and returns the
   * current placement. Any other request that read the partition before this change fails the version check.
   */
  apply(command, context) {
    const { draft } = context;
    const partition = draft.partition(command.partitionId);
    if (partition === undefined) return partitionNotFound(command.partitionId);
    if (command.requestId !== 0 && command.requestId === partition.lastRequestId) return acceptedPartition(partition);
    const edit = editOf(partition, command);
    const refusal =
      versionRefusal(`Partition ${partition.id}`, partition.version, command.expectedVersion) ??
      listRefusal(partition, command, edit, context) ??
      nodesRefusal(partition, edit, context) ??
      progressRefusal(partition, edit, context);
    if (refusal !== undefined) return refusal;
    if (edit.isSame) return acceptedPartition(partition);
    draft.putPartition(placed(partition, command, edit));
    return acceptedPartition(partition);
  },
};

/** How a command changes the desired replicas. */
interface Edit {
  /** Nodes that get a replica. */
  readonly added: readonly { readonly nodeId: number; readonly role: ReplicaRole }[];
  /** Leaving replicas on the `added` nodes that stay after all, because their replacement is abandoned. */
  readonly takenBack: readonly ReplicaView[];
  /** Replicas that are no longer desired. */
  readonly removed: readonly ReplicaView[];
  /** Learners that become voters. */
  readonly promoted: readonly ReplicaView[];
  /** Voters that would become learners. */
  readonly demoted: readonly ReplicaView[];
  readonly isSame: boolean;
}

function editOf({ replicas }: PartitionView, { desired }: SetPlacementCommand): Edit {
  const current = replicas.filter(isDesired);
  const kept = desired.map(({ nodeId }) => current.find((replica) => replica.nodeId === nodeId));
  const changed = (to: ReplicaRole): ReplicaView[] =>
    desired.flatMap(({ role }, at) => (kept[at] !== undefined && role === to && kept[at].role !== to ? kept[at] : []));
  const promoted = changed('voter');
  const demoted = changed('learner');
  const added = desired.filter((_, at) => kept[at] === undefined);
  const removed = current.filter((replica) => !kept.includes(replica));
  const isBack = ({ nodeId, role, state }: ReplicaView): boolean =>
    state === 'leaving' && added.some((one) => one.nodeId === nodeId && one.role === role);
  return {
    added,
    takenBack: removed[0]?.state === 'joining' ? replicas.filter(isBack) : [],
    removed,
    promoted,
    demoted,
    isSame:
      promoted.length + demoted.length === 0 &&
      current.length === kept.length &&
      current.every((replica, at) => replica === kept[at]),
  };
}

function placed(partition: PartitionView, { desired, requestId }: SetPlacementCommand, edit: Edit): PartitionView {
  let { nextReplicaId } = partition;
  const current = partition.replicas.filter(isDesired);
  const wanted = desired.map(({ nodeId, role }): ReplicaView => {
    const kept = current.find((replica) => replica.nodeId === nodeId);
    // A replica whose role changes is `joining` until the group reports it in the new role.
    if (kept !== undefined) return kept.role === role ? kept : { ...kept, role, state: 'joining' };
    // The group may already have removed this replica, so it is `joining` until the group reports.
    const back = edit.takenBack.find((replica) => replica.nodeId === nodeId);
    if (back !== undefined) return { ...back, state: 'joining' };
    return { replicaId: asReplicaId(nextReplicaId++), nodeId: asNodeId(nodeId), role, state: 'joining' };
  });
  const going = partition.replicas.filter((replica) => !isDesired(replica) && !edit.takenBack.includes(replica));
  // A joining replica may already have been added to the group, so it leaves like any other.
  const leaving = edit.removed.map((replica): ReplicaView => ({ ...replica, state: 'leaving' }));
  return {
    ...partition,
    replicas: [...wanted, ...going, ...leaving],
    nextReplicaId,
    lastRequestId: requestId,
  };
}

function listRefusal(
  partition: PartitionView,
  { desired, requestId }: SetPlacementCommand,
  edit: Edit,
  { draft }: ApplyContext,
): RefusedResult | undefined {
  const invalid = (problem: string): RefusedResult =>
    refused('PLACEMENT_INVALID', `Partition ${partition.id}: ${problem}.`, { partition: partition.id });
  if (requestId === 0) return refused('INVALID_ARGUMENT', 'request_id: must not be 0.', { field: 'request_id' });
  if (desired.length > sizeLimitsOf(draft.cluster).replicasPerPartitionMax)
    return invalid(`${desired.length} replicas are too many`);
  if (new Set(desired.map(({ nodeId }) => nodeId)).size < desired.length) {
    return invalid('two replicas of one partition cannot be on the same node');
  }
  if (edit.demoted.length > 0) return invalid('a voter cannot be demoted to a learner; place a new replica instead');
  const voters = desired.filter(({ role }) => role === 'voter').length;
  const votersNow = partition.replicas.filter((replica) => isDesired(replica) && replica.role === 'voter').length;
  const { replicationFactor } = clusterSettings(draft.settings);
  const votersMin = Math.max(1, Math.min(votersNow, replicationFactor));
  if (voters >= votersMin) return undefined;
  return invalid(
    `${voters} voters are too few; it has ${votersNow}, and the replication factor is ${replicationFactor}`,
  );
}

function nodesRefusal(
  partition: PartitionView,
  { added, takenBack, promoted }: Edit,
  { draft }: ApplyContext,
): RefusedResult | undefined {
  for (const { nodeId } of [...added, ...promoted]) {
    const facts = { partition: partition.id, node: nodeId };
    const state = draft.node(nodeId)?.state;
    if (state !== 'active') {
      const what = state === undefined || state === 'removed' ? 'is not in the cluster' : 'is draining';
      return refused('PLACEMENT_INVALID', `Node ${nodeId} ${what}: it cannot get a replica.`, facts);
    }
    const isLeaving = (one: ReplicaView): boolean => one.nodeId === nodeId && one.state === 'leaving';
    if (partition.replicas.some((replica) => isLeaving(replica) && !takenBack.includes(replica))) {
      return refused('PLACEMENT_IN_PROGRESS', `The previous replica on node ${nodeId} is still being removed.`, facts);
    }
  }
  return undefined;
}

/**
 * At most one voter of a group moves at a time, but a move that has not completed may be redirected. Learners do not
 * count toward the quorum, so they may be added and removed meanwhile. A single voter may get two more at once, because
 * a group of two voters stops when either fails.
 */
function progressRefusal(
  partition: PartitionView,
  { added, removed, promoted }: Edit,
  { draft }: ApplyContext,
): RefusedResult | undefined {
  const coming = added.length + promoted.length;
  if (coming === 0 && removed.length === 0) return undefined;
  const facts = { partition: partition.id };
  const voters = partition.replicas.filter(({ role }) => role === 'voter');
  const comingMax = voters.length === 1 && removed.length === 0 ? 2 : 1;
  if (coming > comingMax || removed.length > 1) {
    return refused('PLACEMENT_INVALID', `Only one replica of partition ${partition.id} can move at a time.`, facts);
  }
  const movesVoter = promoted.length > 0 || [...added, ...removed].some(({ role }) => role === 'voter');
  const moving = voters.filter(({ state }) => state !== 'settled');
  const isSentElsewhere = removed[0]?.state === 'joining';
  if (movesVoter && moving.length > 0 && !isSentElsewhere) {
    const which = moving.map(({ replicaId, nodeId, state }) => `replica ${replicaId} on node ${nodeId} is ${state}`);
    return refused('PLACEMENT_IN_PROGRESS', `Partition ${partition.id}: ${which.join(', ')}.`, facts);
  }
  return countRefusal(partition, added.length, draft);
}
