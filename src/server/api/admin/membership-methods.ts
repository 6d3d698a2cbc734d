/** The methods of ClusterService that change membership and placement. All but one run on the metadata leader. */
import { invalidField, isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { requireFeatureLevel } from '../../../lib/base/feature-level.js';
import { nextIdentity, type Random } from '../../../lib/base/ports/random.js';
import { clusterSettings, crowdsZone, isNeededForQuorum, settingRules } from '../../../core/metadata/index.js';
import { metadataPartition } from '../../cluster/index.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { ClusterState, MetadataCommand, NodeView, PartitionView } from '../../../core/metadata/index.js';
import { decodeWait } from '../diagnosis/membership-findings.js';
import type { MembershipAdmin } from '../../cluster/for-admin.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/cluster.js';
import type { Init } from '../../../lib/proto/codec.js';

export class MembershipMethods {
  readonly #membership: MembershipAdmin;
  readonly #random: Random;

  constructor(membership: MembershipAdmin, random: Random) {
    this.#membership = membership;
    this.#random = random;
  }

  async describe(): Promise<messages.DescribeMembershipResponse> {
    const state = this.#membership.state();
    return {
      clusterId: state.clusterId,
      tableVersion: state.tableVersion,
      featureLevel: state.featureLevel,
      members: [...state.nodes.values()].map((node) => memberMessage(state, node)),
      pending: this.#membership.pending().map(({ node, kind, because }) => ({
        id: node.id,
        name: node.name,
        kind,
        linkAddress: node.linkAddress,
        incarnation: node.incarnation,
        because,
      })),
      placements: [...state.partitions.values()].map((partition) => this.#placementMessage(partition)),
      settings: settingRules.map(({ name }) => settingMessage(state, name)),
      strictZones: this.#membership.hasStrictZones(),
      shortByZones: [...this.#membership.shortByZones()],
    };
  }

  async add({ node }: messages.AddNodeRequest): Promise<Init<messages.Member>> {
    await this.#settled(this.#membership.approve(node as NodeId));
    return this.#member(node);
  }

  async drain({ node, cancel }: messages.DrainNodeRequest): Promise<Init<messages.Member>> {
    await this.#propose({ type: 'drain-node', nodeId: node, drain: !cancel, expectedVersion: undefined });
    return this.#member(node);
  }

  async remove({ node }: messages.RemoveNodeRequest): Promise<Init<messages.Member>> {
    await this.#propose({ type: 'remove-node', nodeId: node, expectedVersion: undefined });
    return this.#member(node);
  }

  async replace({ node }: messages.ReplaceNodeRequest): Promise<Init<messages.Member>> {
    await this.#settled(this.#membership.replace(node as NodeId));
    return this.#member(node);
  }

  async acceptRollback({ node }: messages.AcceptRollbackRequest): Promise<messages.AcceptRollbackResponse> {
    await this.#membership.acceptRollback(node as NodeId);
    return {};
  }

  async move({
    partition: partitionId,
    fromNode,
    toNode,
  }: messages.MovePartitionRequest): Promise<messages.PartitionPlacement> {
    const partition = this.#partition(partitionId);
    const current = partition.replicas.filter(({ state }) => state === 'joining' || state === 'settled');
    const isMoving = current.some(({ nodeId, state }) => nodeId === toNode && state === 'joining');
    const hasLeft = !current.some(({ nodeId }) => nodeId === fromNode);
    if (isMoving && hasLeft) return this.#placementMessage(partition);
    if (hasLeft) {
      throw invalidField('from_node', `node ${fromNode} has no replica of partition ${partitionId} that could move`);
    }
    if (current.some(({ nodeId }) => nodeId === toNode)) {
      throw invalidField('to_node', `node ${toNode} has a replica of partition ${partitionId} already`);
    }
    const desired = current.map(({ nodeId, role }) => ({ nodeId: nodeId === fromNode ? toNode : nodeId, role }));
    if (this.#membership.hasStrictZones() && crowdsZone(this.#nodesOf(current), this.#nodesOf(desired))) {
      throw invalidField(
        'to_node',
        `the zone of node ${toNode} would have the majority of partition ${partitionId}, which cluster.strictZones forbids; choose a node in another zone`,
      );
    }
    await this.#propose({
      type: 'set-placement',
      partitionId,
      requestId: nextIdentity(this.#random),
      expectedVersion: partition.version,
      desired,
    });
    return this.#placementMessage(this.#partition(partitionId));
  }

  async set({ name, value }: messages.SetClusterSettingRequest): Promise<messages.ClusterSetting> {
    const needed = settingRules.find((rule) => rule.name === name)?.sinceFeatureLevel ?? 0;
    if (value !== undefined) requireFeatureLevel(`the setting ${name}`, needed, this.#membership.state().featureLevel);
    await this.#propose({ type: 'set-setting', name, value, expectedVersion: undefined });
    return settingMessage(this.#membership.state(), name);
  }

  async #propose(command: MetadataCommand): Promise<void> {
    await this.#settled(this.#membership.propose(command));
  }

  /**
   * Each of these changes is idempotent. So an unknown outcome becomes NOT_LEADER, and the next leader repeats the
   * change.
   */
  async #settled(change: Promise<unknown>): Promise<void> {
    try {
      await change;
    } catch (error) {
      if (!isLogboomError(error, 'LEADERSHIP_LOST')) throw error;
      throw new LogboomError('NOT_LEADER', 'another node is the metadata leader now', {
        facts: { partition: metadataPartition },
        retryAfterMs: 100,
        cause: error,
      });
    }
  }

  #partition(id: number): PartitionView {
    if (id === metadataPartition)
      throw invalidField('partition', 'partition 0 is the metadata, which is on every node');
    const partition = this.#membership.state().partitions.get(id as PartitionId);
    if (partition !== undefined) return partition;
    throw new LogboomError('PARTITION_NOT_FOUND', `there is no partition ${id}`, { facts: { partition: id } });
  }

  /** An unknown node is in a zone of its own here, and the metadata refuses it. */
  #nodesOf(replicas: readonly { readonly nodeId: number }[]): { readonly zone: string }[] {
    const { nodes } = this.#membership.state();
    return replicas.map(({ nodeId }) => nodes.get(nodeId as NodeId) ?? { zone: `unknown ${nodeId}` });
  }

  #member(nodeId: number): Init<messages.Member> {
    const state = this.#membership.state();
    const node = state.nodes.get(nodeId as NodeId);
    return node === undefined ? { id: nodeId } : memberMessage(state, node);
  }

  #placementMessage({ id, replicas }: PartitionView): messages.PartitionPlacement {
    const waitsFor = this.#membership.waitReason(id);
    return {
      partition: id,
      replicas: replicas.map(({ replicaId, nodeId: node, role, state }) => ({ replicaId, node, role, state })),
      waitsFor,
      wait: decodeWait(waitsFor),
    };
  }
}

function memberMessage({ partitions }: ClusterState, node: NodeView): messages.Member {
  const { id, name, zone, state, stateSinceMs, linkAddress, incarnation, featureLevel } = node;
  const held = [...partitions.values()].filter((partition) => {
    // Every node has a metadata replica. It counts only on a draining node that cannot be removed until that replica is
    // gone.
    if (partition.id === metadataPartition) return state === 'draining' && isNeededForQuorum(partition, id);
    return partition.replicas.some(({ nodeId }) => nodeId === id);
  });
  return {
    id,
    name,
    zone,
    state,
    stateSinceUnixMs: stateSinceMs,
    linkAddress,
    incarnation,
    replicas: held.length,
    featureLevel,
  };
}

function settingMessage({ settings }: ClusterState, name: string): messages.ClusterSetting {
  const field = settingRules.find((rule) => rule.name === name)?.field;
  const value = field === undefined ? '' : String(clusterSettings(settings)[field]);
  return { name, value, isDefault: !settings.has(name) };
}
