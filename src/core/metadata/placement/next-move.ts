/**
 * Plans the next change of replica placement. The leader of partition 0 calls this pure function and proposes the
 * result.
 */
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import { isDesired, isVoter } from '../commands/replica-edits.js';
import { clusterSettings, type ClusterSettings } from '../common/settings.js';
import type { ClusterState, NodeView, PartitionView, ReplicaView } from '../common/types.js';
import { nextLeaderSwap } from './leader-balance.js';
import { metadataPartitionId } from '../common/limits.js';
import { isAlive, isDead, isEligible, takesReplicas, type Liveness } from './liveness.js';
import { nextMetadataMove } from './metadata-group.js';
import { preferredLeaderMove, type Move, type MoveReason } from './move.js';
import { crowdsZone, leaderZoneNodes, zonePenalty } from './zones.js';

export interface PlacementRules {
  /** These partitions keep their preferred leaders, which are chosen by load. */
  readonly pinned?: ReadonlySet<PartitionId>;
  /** No move gives one zone the majority of a group's voters, even if the group then lacks a replica. */
  readonly strictZones?: boolean;
}

/**
 * Returns the most urgent move, or undefined if there is none. While `moves-max` partitions are moving, it returns only
 * metadata moves, redirects and changes of preferred leaders. Stuck moves do not count toward that limit, or they would
 * block the rebuilding of lost replicas in all other partitions. Call it again once the move is applied.
 *
 * Termination, while the nodes do not change: each move lowers this tuple in lexicographic order: surplus voters;
 * replicas on dead or draining nodes; missing voters; the sum of zone penalties; the sum of the squared replica counts
 * per node; preferred leaders outside the leader zones; the imbalance of preferred leaders.
 *
 * Safety: a group is left alone unless a majority of its voters is on live nodes, and no move leaves it without such a
 * majority. Pure rebalancing moves touch only fully healthy groups (`#isWhole`).
 */
export function nextMove(state: ClusterState, liveness: Liveness, rules: PlacementRules = {}): Move | undefined {
  const metadata = nextMetadataMove(state, liveness, rules.strictZones);
  if (metadata !== undefined) return metadata;
  const planner = new Planner(state, liveness, rules.strictZones === true);
  /** Returns the first move that `find` yields, trying the partitions in id order. */
  const firstMove = (find: (partition: PartitionView) => Move | undefined): Move | undefined =>
    firstDefined(planner.partitions, find);
  const moving = planner.partitions.filter((partition) => planner.isMoving(partition)).length;
  const redirect = firstMove((partition) => planner.redirect(partition));
  if (redirect !== undefined) return redirect;
  if (moving < planner.settings.movesMax) {
    const needed =
      firstMove((partition) => planner.shrink(partition)) ??
      firstMove((partition) => planner.leaveDeadNode(partition)) ??
      firstMove((partition) => planner.grow(partition)) ??
      firstMove((partition) => planner.leaveDrainingNode(partition)) ??
      firstMove((partition) => planner.spreadZones(partition)) ??
      planner.balance();
    if (needed !== undefined) return needed;
  }
  return firstMove((partition) => planner.preferLeaderZone(partition)) ?? planner.balanceLeaders(rules.pinned);
}

/** Returns the partitions that would get a missing replica, or one for a dead or draining node's, without strict zones. */
export function shortByZones(state: ClusterState, liveness: Liveness): PartitionId[] {
  const strict = new Planner(state, liveness, true);
  const lenient = new Planner(state, liveness, false);
  const canMend = (planner: Planner, partition: PartitionView): boolean =>
    (planner.redirect(partition) ??
      planner.leaveDeadNode(partition) ??
      planner.grow(partition) ??
      planner.leaveDrainingNode(partition)) !== undefined;
  return strict.partitions.filter((each) => canMend(lenient, each) && !canMend(strict, each)).map(({ id }) => id);
}

/** Whether all of the partition's replicas are settled. */
const isAtRest = (partition: PartitionView): boolean => partition.replicas.every(({ state }) => state === 'settled');
const majorityOf = (count: number): number => Math.floor(count / 2) + 1;

class Planner {
  /** The stream partitions. The metadata partition is left out, because every node has a replica of it. */
  readonly partitions: readonly PartitionView[];
  readonly settings: ClusterSettings;
  readonly #nodes: ReadonlyMap<NodeId, NodeView>;
  readonly #liveness: Liveness;
  readonly #strictZones: boolean;
  readonly #inLeaderZones: ReadonlySet<NodeId>;
  /** Live, active nodes, ascending by id. */
  readonly #eligible: readonly NodeView[];
  /** The eligible nodes that can take new replicas. */
  readonly #targets: readonly NodeView[];
  /** The number of desired replicas on each node. */
  readonly #loads = new Map<NodeId, number>();

  constructor(state: ClusterState, liveness: Liveness, strictZones: boolean) {
    this.partitions = [...state.partitions.values()].filter(({ id }) => id !== metadataPartitionId);
    this.settings = clusterSettings(state.settings);
    this.#nodes = state.nodes;
    this.#liveness = liveness;
    this.#strictZones = strictZones;
    this.#inLeaderZones = leaderZoneNodes(state);
    this.#eligible = [...state.nodes.values()].filter((node) => isEligible(node, liveness, this.settings));
    this.#targets = this.#eligible.filter(({ id }) => takesReplicas(id, liveness));
    for (const node of state.nodes.keys()) this.#loads.set(node, 0);
    for (const { nodeId } of this.partitions.flatMap(({ replicas }) => replicas.filter(isDesired))) {
      this.#loads.set(nodeId, this.#load(nodeId) + 1);
    }
  }

  /** Whether a move can progress: the group has a quorum, and no target node is dead or short of space. */
  isMoving(partition: PartitionView): boolean {
    const isStuck = partition.replicas.some(({ nodeId, state }) => {
      if (state !== 'joining') return false;
      return isDead(nodeId, this.#liveness, this.settings) || !takesReplicas(nodeId, this.#liveness);
    });
    return !isAtRest(partition) && !isStuck && this.#hasMajority(partition);
  }

  redirect(partition: PartitionView): Move | undefined {
    const replica = partition.replicas.find((one) => one.state === 'joining' && this.#mustLeave(one));
    if (replica === undefined) return undefined;
    const voters = partition.replicas.filter((one) => isVoter(one) && isDesired(one)).length;
    if (isVoter(replica) && voters > this.settings.replicationFactor) {
      return this.#moveIfSafe('over-replicated', partition, replica, undefined);
    }
    return this.#relocate('redirect', partition, replica) ?? this.#takeBack(partition, replica);
  }

  /** Cancels a move that has no other target: the replica that was being replaced stays. */
  #takeBack(partition: PartitionView, replica: ReplicaView): Move | undefined {
    const { replicas } = partition;
    const leaving = replicas.filter(({ role, state }) => state === 'leaving' && role === replica.role);
    const to = this.#eligible.find(
      ({ id }) =>
        leaving.some(({ nodeId }) => nodeId === id) && !replicas.some((one) => one.nodeId === id && isDesired(one)),
    );
    return to && this.#moveIfSafe('redirect', partition, replica, to);
  }

  leaveDeadNode(partition: PartitionView): Move | undefined {
    const replica = partition.replicas.find(({ nodeId }) => isDead(nodeId, this.#liveness, this.settings));
    return replica && isAtRest(partition) ? this.#relocate('dead-node', partition, replica) : undefined;
  }

  leaveDrainingNode(partition: PartitionView): Move | undefined {
    const replica = partition.replicas.find(({ nodeId }) => this.#nodes.get(nodeId)?.state !== 'active');
    return replica && isAtRest(partition) ? this.#relocate('draining-node', partition, replica) : undefined;
  }

  /** Adds voters up to the replication factor, after nodes were added or the factor was raised. */
  grow(partition: PartitionView): Move | undefined {
    const voters = partition.replicas.filter(isVoter).length;
    if (!isAtRest(partition) || voters >= this.settings.replicationFactor) return undefined;
    const to = this.#bestTarget(partition, undefined);
    if (to === undefined) return undefined;
    const move = this.#moveIfSafe('under-replicated', partition, undefined, to);
    if (move === undefined || voters > 1 || this.settings.replicationFactor === 2) return move;
    // A group of two voters stops when either fails, so the second is added together with a third.
    const third = this.#eligible.length < 3 ? undefined : this.#bestTarget(partition, undefined, to);
    if (third === undefined || this.#crowdsZone(partition, undefined, to, third)) return undefined;
    return { ...move, desired: [...move.desired, { nodeId: third.id, role: 'voter' }] };
  }

  /** Removes a voter after the replication factor was lowered. */
  shrink(partition: PartitionView): Move | undefined {
    const voters = partition.replicas.filter(isVoter);
    if (!isAtRest(partition) || voters.length <= this.settings.replicationFactor) return undefined;
    // Prefer a voter on a dead or draining node, then one on a node short of space, then the one that matters least for
    // zone spread and balance. In a tie, the preferred leader stays.
    const cost = (replica: ReplicaView): number =>
      (this.#mustLeave(replica) ? -1e12 : 0) +
      (takesReplicas(replica.nodeId, this.#liveness) ? 0 : -1e11) +
      this.#penalty(this.#nodesOf(partition, replica)) * 1e6 -
      this.#load(replica.nodeId) * 10 +
      (replica === partition.replicas[0] ? 1 : 0);
    const byCost = voters.toSorted((one, other) => cost(one) - cost(other));
    return firstDefined(byCost, (replica) => this.#moveIfSafe('over-replicated', partition, replica, undefined));
  }

  spreadZones(partition: PartitionView): Move | undefined {
    if (!this.#isWhole(partition)) return undefined;
    // A restored node has no version and no zone until it has described itself, and would look like one in another zone.
    if (this.#eligible.some(({ softwareVersion, zone }) => softwareVersion === '' && zone === '')) return undefined;
    const before = this.#penalty(this.#nodesOf(partition));
    let best: { readonly replica: ReplicaView; readonly to: NodeView; readonly penalty: number } | undefined;
    for (const replica of partition.replicas) {
      const to = this.#bestTarget(partition, replica);
      if (to === undefined) continue;
      const penalty = this.#penalty([...this.#nodesOf(partition, replica), to]);
      if (penalty < (best?.penalty ?? before)) best = { replica, to, penalty };
    }
    return best && this.#moveIfSafe('zone-spread', partition, best.replica, best.to);
  }

  /**
   * Moves a replica to a less loaded node, if the counts differ by more than the tolerance and zone spread is no worse.
   */
  balance(): Move | undefined {
    const byLoad = (nodes: readonly NodeView[]): readonly NodeView[] =>
      nodes.toSorted((one, other) => this.#load(one.id) - this.#load(other.id));
    const targets = byLoad(this.#targets);
    const whole = this.partitions.filter((partition) => this.#isWhole(partition));
    for (const from of byLoad(this.#eligible).toReversed()) {
      for (const to of targets) {
        if (this.#load(from.id) - this.#load(to.id) <= this.settings.balanceTolerance) break;
        const move = firstDefined(whole, (partition) => this.#shift(partition, from, to));
        if (move !== undefined) return move;
      }
    }
    return undefined;
  }

  preferLeaderZone(partition: PartitionView): Move | undefined {
    const to = partition.replicas.find((replica) => isVoter(replica) && this.#inLeaderZones.has(replica.nodeId));
    if (to === undefined || to === partition.replicas[0] || !isAtRest(partition)) return undefined;
    return preferredLeaderMove('preferred-leader', partition, to.nodeId);
  }

  balanceLeaders(pinned: PlacementRules['pinned']): Move | undefined {
    const whole = this.partitions.filter((partition) => this.#isWhole(partition));
    const preferences = new Map(
      whole.map(({ id, replicas }) => [id, replicas.filter(isVoter).map(({ nodeId }) => nodeId)]),
    );
    const candidates = this.#inLeaderZones.size > 0 ? this.#inLeaderZones : new Set(this.#eligible.map(({ id }) => id));
    const swap = nextLeaderSwap(preferences, candidates, pinned);
    const partition = whole.find(({ id }) => id === swap?.partitionId);
    return swap && partition && preferredLeaderMove('preferred-leader', partition, swap.to);
  }

  #shift(partition: PartitionView, from: NodeView, to: NodeView): Move | undefined {
    const replica = partition.replicas.find(({ nodeId }) => nodeId === from.id);
    if (replica === undefined || partition.replicas.some(({ nodeId }) => nodeId === to.id)) return undefined;
    const penalty = this.#penalty([...this.#nodesOf(partition, replica), to]);
    if (penalty > this.#penalty(this.#nodesOf(partition))) return undefined;
    return this.#moveIfSafe('balance', partition, replica, to);
  }

  #relocate(reason: MoveReason, partition: PartitionView, replica: ReplicaView): Move | undefined {
    const to = this.#bestTarget(partition, replica);
    return to && this.#moveIfSafe(reason, partition, replica, to);
  }

  /** Picks a node without a replica of the partition, preferring the best zone spread and then the lowest load. */
  #bestTarget(
    partition: PartitionView,
    replaced: ReplicaView | undefined,
    ...chosen: readonly NodeView[]
  ): NodeView | undefined {
    const held = new Set([...partition.replicas.map(({ nodeId }) => nodeId), ...chosen.map(({ id }) => id)]);
    const staying = [...this.#nodesOf(partition, replaced), ...chosen];
    const cost = (node: NodeView): number => this.#penalty([...staying, node]) * 1e6 + this.#load(node.id);
    let best: NodeView | undefined;
    for (const node of this.#targets) {
      if (!held.has(node.id) && (best === undefined || cost(node) < cost(best))) best = node;
    }
    return best;
  }

  #moveIfSafe(
    reason: MoveReason,
    partition: PartitionView,
    from: ReplicaView | undefined,
    to: NodeView | undefined,
  ): Move | undefined {
    const after = partition.replicas.filter((replica) => isDesired(replica) && replica !== from);
    // Joining voters are counted like the added one: each votes only once it has caught up.
    const aliveAfter = after.filter((replica) => isVoter(replica) && this.#isUp(replica)).length;
    const isNewVoter = to !== undefined && (from?.role ?? 'voter') === 'voter';
    const votersAfter = after.filter(isVoter).length + (isNewVoter ? 1 : 0);
    if (!this.#hasMajority(partition) || this.#crowdsZone(partition, from, ...(to ? [to] : []))) return undefined;
    if (aliveAfter + (isNewVoter ? 1 : 0) < majorityOf(votersAfter)) return undefined;
    const added = to && { nodeId: to.id, role: from?.role ?? ('voter' as const) };
    // The new replica takes the position of the old one, which keeps the order of leader preference.
    const desired = partition.replicas.filter(isDesired).flatMap((replica) => {
      if (replica !== from) return [{ nodeId: replica.nodeId, role: replica.role }];
      return added === undefined ? [] : [added];
    });
    return {
      reason,
      partitionId: partition.id,
      expectedVersion: partition.version,
      desired: from === undefined && added !== undefined ? [...desired, added] : desired,
      from: from?.replicaId,
      to: to?.id,
    };
  }

  /** A node that still has a leaving replica may keep it, because that only cancels a move. */
  #crowdsZone(partition: PartitionView, from: ReplicaView | undefined, ...added: readonly NodeView[]): boolean {
    if (!this.#strictZones || partition.replicas.some(({ nodeId }) => nodeId === added[0]?.id)) return false;
    return crowdsZone(this.#nodesOf(partition), [...this.#nodesOf(partition, from), ...added]);
  }

  /** Whether enough voters are alive to commit a membership change. */
  #hasMajority(partition: PartitionView): boolean {
    const voters = partition.replicas.filter((replica) => isVoter(replica) && replica.state !== 'joining');
    return voters.filter((replica) => this.#isServing(replica)).length >= majorityOf(voters.length);
  }

  #isServing({ nodeId, state }: ReplicaView): boolean {
    return (state === 'settled' || state === 'leaving') && this.#isUp({ nodeId });
  }

  #isUp({ nodeId }: Pick<ReplicaView, 'nodeId'>): boolean {
    return isAlive(nodeId, this.#liveness, this.settings);
  }

  /** Whether the partition is settled, as fully replicated as the nodes allow, and on eligible nodes only. */
  #isWhole(partition: PartitionView): boolean {
    const eligible = new Set(this.#eligible.map((node) => node.id));
    const voters = partition.replicas.filter(isVoter).length;
    if (!isAtRest(partition) || voters < Math.min(this.settings.replicationFactor, eligible.size)) return false;
    return partition.replicas.every(({ nodeId }) => eligible.has(nodeId));
  }

  #mustLeave({ nodeId }: ReplicaView): boolean {
    return this.#nodes.get(nodeId)?.state !== 'active' || isDead(nodeId, this.#liveness, this.settings);
  }

  /** Returns the nodes of the desired replicas, except that of `without`. */
  #nodesOf(partition: PartitionView, without?: ReplicaView): NodeView[] {
    return partition.replicas
      .filter((replica) => isDesired(replica) && replica !== without)
      .flatMap(({ nodeId }) => this.#nodes.get(nodeId) ?? []);
  }

  /** Of two placements that are spread equally well, the one with a replica in a leader zone is better. */
  #penalty(nodes: readonly NodeView[]): number {
    // The zone penalties of equally many replicas differ by even numbers, so the spread comes first.
    return zonePenalty(nodes) + (nodes.some(({ id }) => this.#inLeaderZones.has(id)) ? 0 : 1);
  }

  #load(nodeId: NodeId): number {
    return this.#loads.get(nodeId) ?? 0;
  }
}

function firstDefined<Item, Value>(items: readonly Item[], find: (item: Item) => Value | undefined): Value | undefined {
  for (const item of items) {
    const value = find(item);
    if (value !== undefined) return value;
  }
  return undefined;
}
