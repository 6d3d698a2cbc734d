/**
 * Places the replicas of the metadata group. The planner is pure.
 *
 * Every node needs the table, so every node has a replica. Only a few are voters: five survive the loss of two, and
 * more would only slow down each change. The others are learners. One is promoted when a voter's node dies or drains.
 */
import type { NodeId } from '../../../lib/base/ids.js';
import { isDesired, isNeededForQuorum, isVoter } from '../commands/replica-edits.js';
import { metadataPartitionId, sizeLimitsOf } from '../common/limits.js';
import { clusterSettings, type ClusterSettings } from '../common/settings.js';
import type { ClusterState, NodeView, PartitionView, ReplicaView } from '../common/types.js';
import { isAlive, isDead, isEligible, type Liveness } from './liveness.js';
import type { Move, MoveReason } from './move.js';
import { crowdsZone, leaderZoneNodes, zonePenalty } from './zones.js';

/**
 * Returns the desired number of metadata voters. It is odd, because an even number survives no more failures than the
 * odd number below it, and two voters stop when either fails.
 */
export function metadataVoters(nodes: number): number {
  if (nodes >= 5) return 5;
  return nodes >= 3 ? 3 : 1;
}

/** Returns the next change to the metadata group's placement, or undefined if none is needed or possible now. */
export function nextMetadataMove(state: ClusterState, liveness: Liveness, strictZones = false): Move | undefined {
  const partition = state.partitions.get(metadataPartitionId as PartitionView['id']);
  return partition && new MetadataPlanner(state, partition, liveness, strictZones).next();
}

class MetadataPlanner {
  readonly #state: ClusterState;
  readonly #partition: PartitionView;
  readonly #liveness: Liveness;
  readonly #settings: ClusterSettings;
  readonly #strictZones: boolean;

  constructor(state: ClusterState, partition: PartitionView, liveness: Liveness, strictZones: boolean) {
    this.#state = state;
    this.#strictZones = strictZones;
    this.#partition = partition;
    this.#liveness = liveness;
    this.#settings = clusterSettings(state.settings);
  }

  next(): Move | undefined {
    return (
      this.#newNode() ??
      this.#moreVoters() ??
      this.#dropDeadLearner() ??
      this.#dropDrainingVoter() ??
      this.#voterInLeaderZone()
    );
  }

  /** Adds a learner on a node that has no metadata replica. */
  #newNode(): Move | undefined {
    const { replicas } = this.#partition;
    if (replicas.length >= sizeLimitsOf(this.#state).replicasPerPartitionMax) return undefined;
    const held = new Set(replicas.map(({ nodeId }) => nodeId));
    const newcomer = [...this.#state.nodes.values()].find(
      (node) => node.state === 'active' && !held.has(node.id) && isAlive(node.id, this.#liveness, this.#settings),
    );
    return newcomer && this.#move('metadata-replica', { added: newcomer });
  }

  #moreVoters(): Move | undefined {
    const { replicas } = this.#partition;
    const voters = replicas.filter(isVoter);
    const ready = this.#readyLearners();
    if (ready.length === 0 || !this.#hasMajority(voters)) return undefined;
    if (voters.some(({ state }) => state !== 'settled')) {
      // Redirect even while the voter being replaced is still leaving, because that voter waits for a replacement.
      const stuck = voters.find((replica) => replica.state === 'joining' && this.#isDead(replica));
      return stuck && this.#replace('redirect', stuck, ready);
    }
    const dead = voters.find((replica) => this.#isDead(replica));
    if (dead !== undefined) return this.#replace('dead-node', dead, ready);
    const active = [...this.#state.nodes.values()].filter((node) => node.state === 'active').length;
    const staying = voters.filter(({ nodeId }) => this.#state.nodes.get(nodeId)?.state === 'active').length;
    // A draining voter that the quorum depends on, as in a group of two, needs a replacement before it can leave.
    const isMissed = voters.some(
      ({ nodeId }) => this.#isDraining(nodeId) && isNeededForQuorum(this.#partition, nodeId),
    );
    // A group of two voters stops when either fails, so a second is promoted only if a third can follow at once.
    // With strict zones the same holds for a fourth, because a zone with two of four would stop the group.
    const needsPair = voters.length === 1 || (this.#strictZones && staying % 2 === 1);
    const promoted = ready.find((one) => this.#keepsZones(undefined, one));
    if (promoted === undefined) return undefined;
    const hasPair = ready.some((other) => other !== promoted && this.#keepsZones(undefined, promoted, other));
    const isGrowing = staying < metadataVoters(active) && (hasPair || !needsPair);
    return isGrowing || isMissed ? this.#move('metadata-voter', { promoted }) : undefined;
  }

  /** Only a voter can lead. The voter that makes room comes back as a learner. */
  #voterInLeaderZone(): Move | undefined {
    const leading = leaderZoneNodes(this.#state);
    const ready = this.#readyLearners().filter(({ nodeId }) => leading.has(nodeId));
    const voters = this.#partition.replicas.filter(isVoter);
    const isSound = ({ nodeId, state }: ReplicaView): boolean =>
      state === 'settled' && isAlive(nodeId, this.#liveness, this.#settings);
    if (ready.length === 0 || voters.some(({ nodeId }) => leading.has(nodeId)) || !voters.every(isSound))
      return undefined;
    const cost = (removed: ReplicaView): number =>
      zonePenalty(voters.filter((one) => one !== removed).flatMap((one) => this.#nodeOf(one)));
    const [removed] = voters.toSorted((one, other) => cost(one) - cost(other) || other.nodeId - one.nodeId);
    return removed && this.#replace('metadata-voter', removed, ready);
  }

  #replace(reason: MoveReason, removed: ReplicaView, ready: readonly ReplicaView[]): Move | undefined {
    const promoted = ready.find((one) => this.#keepsZones(removed, one));
    return promoted && this.#move(reason, { removed, promoted });
  }

  /** Voters on draining nodes do not count, because they leave with their nodes. */
  #keepsZones(removed: ReplicaView | undefined, ...promoted: readonly ReplicaView[]): boolean {
    if (!this.#strictZones) return true;
    const before = this.#partition.replicas.filter(
      (one) => isVoter(one) && isDesired(one) && !this.#isDraining(one.nodeId),
    );
    const after = [...before.filter((one) => one !== removed), ...promoted];
    const nodesOf = (replicas: readonly ReplicaView[]): NodeView[] => replicas.flatMap((one) => this.#nodeOf(one));
    return !crowdsZone(nodesOf(before), nodesOf(after));
  }

  /**
   * At the replica limit, removes a learner on a dead node. Otherwise that node could not be replaced with a new disk,
   * which needs one more replica. Dead voters are replaced anyway.
   */
  #dropDeadLearner(): Move | undefined {
    const { replicas } = this.#partition;
    if (replicas.length < sizeLimitsOf(this.#state).replicasPerPartitionMax) return undefined;
    // This includes a learner that is still joining: its node may have lost its disk a second time.
    const dead = replicas.find((one) => !isVoter(one) && isDesired(one) && this.#isDead(one));
    return dead && this.#move('dead-node', { removed: dead });
  }

  /**
   * Removes one of two voters while its draining, otherwise empty node is still a member. After the node's removal, its
   * process may exit before the group has dropped the voter, which would leave the other voter without a quorum.
   */
  #dropDrainingVoter(): Move | undefined {
    const { replicas } = this.#partition;
    const voters = replicas.filter(isVoter);
    const isMovable = voters.every(({ state }) => state === 'settled') && this.#hasMajority(voters);
    if (!isMovable || voters.length <= this.#settings.replicationFactor) return undefined;
    const leaving = voters.find(({ nodeId }) => {
      return this.#isDraining(nodeId) && isNeededForQuorum(this.#partition, nodeId) && !this.#holdsMore(nodeId);
    });
    return leaving && this.#move('draining-node', { removed: leaving });
  }

  #isDraining(nodeId: NodeId): boolean {
    return this.#state.nodes.get(nodeId)?.state === 'draining';
  }

  #holdsMore(nodeId: NodeId): boolean {
    return [...this.#state.partitions.values()].some(
      (partition) => partition !== this.#partition && partition.replicas.some((replica) => replica.nodeId === nodeId),
    );
  }

  /** Returns the settled learners on live, active nodes. The one that gives the best zone spread comes first. */
  #readyLearners(): readonly ReplicaView[] {
    const { replicas } = this.#partition;
    const votersOn = replicas
      .filter((replica) => isVoter(replica) && isDesired(replica))
      .flatMap((one) => this.#nodeOf(one));
    const cost = (replica: ReplicaView): number => zonePenalty([...votersOn, ...this.#nodeOf(replica)]);
    return replicas
      .filter((replica) => {
        const node = this.#state.nodes.get(replica.nodeId);
        const isReady = !isVoter(replica) && replica.state === 'settled' && node !== undefined;
        return isReady && isEligible(node, this.#liveness, this.#settings);
      })
      .toSorted((one, other) => cost(one) - cost(other) || one.nodeId - other.nodeId);
  }

  #nodeOf({ nodeId }: ReplicaView): NodeView[] {
    const node = this.#state.nodes.get(nodeId);
    return node === undefined ? [] : [node];
  }

  #isDead({ nodeId }: ReplicaView): boolean {
    return isDead(nodeId, this.#liveness, this.#settings);
  }

  #hasMajority(voters: readonly ReplicaView[]): boolean {
    const counted = voters.filter(({ state }) => state !== 'joining');
    const alive = counted.filter(
      ({ nodeId, state }) => state !== 'lost' && isAlive(nodeId, this.#liveness, this.#settings),
    );
    return alive.length >= Math.floor(counted.length / 2) + 1;
  }

  #move(
    reason: MoveReason,
    change: { readonly added?: NodeView; readonly removed?: ReplicaView; readonly promoted?: ReplicaView },
  ): Move {
    const { id: partitionId, version: expectedVersion, replicas } = this.#partition;
    const desired = replicas
      .filter((replica) => isDesired(replica) && replica !== change.removed)
      .map((replica) => ({
        nodeId: replica.nodeId,
        role: replica === change.promoted ? ('voter' as const) : replica.role,
      }));
    const to: NodeId | undefined = change.added?.id ?? change.promoted?.nodeId;
    if (change.added !== undefined) desired.push({ nodeId: change.added.id, role: 'learner' });
    return { reason, partitionId, expectedVersion, desired, from: change.removed?.replicaId, to };
  }
}
