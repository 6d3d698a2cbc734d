/** This node's leaderships: which it holds, whether it may get more, and the gossip about them. */
import { CatchUp } from './catch-up.js';
import { LeaderGossip, leadersMethod } from './leader-gossip.js';
import { LedPartitions } from './led-partitions.js';
import {
  encodeTransferRequest,
  transferLocally,
  transferHandler,
  transferMethod,
  transferAllLeaderships,
} from './transfers.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { ClusterView } from '../common/cluster-view.js';
import type { LocalReplicas } from '../common/local-replicas.js';
import type { ClusterLinks } from '../peers/cluster-links.js';
import type { RoutingView } from './leaders.js';
import type { TransferRequest } from './transfers.js';

/** Transfers take milliseconds. After this long, an election is just as good. */
const shutdownTransferMs = 2000;

export interface NodeLeadershipParts {
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  readonly nodeId: NodeId;
  readonly replicas: LocalReplicas;
  readonly links: Pick<ClusterLinks, 'hellos' | 'call' | 'handle'>;
  /** Returns the reason why the reconciliation of a group that this node leads is waiting, or an empty string. */
  readonly waitReason: (partitionId: PartitionId) => string;
}

export class NodeLeadership {
  readonly led: LedPartitions;
  readonly gossip: LeaderGossip;
  readonly catchUp: CatchUp;
  readonly #parts: NodeLeadershipParts;
  #isLeaving = false;

  constructor(parts: NodeLeadershipParts) {
    this.#parts = parts;
    const { environment, nodeId, replicas, links, waitReason } = parts;
    this.gossip = new LeaderGossip({
      environment,
      led: () => this.led.all.map((led) => ({ ...led, waitsFor: waitReason(led.partitionId) })),
      mayLead: () => this.mayLead(nodeId),
      isShortOfSpace: () => replicas.isShortOfSpace,
      peers: () => links.hellos,
      call: (to, request) => links.call(to, leadersMethod, request),
    });
    this.catchUp = new CatchUp(environment.clock);
    this.led = new LedPartitions(environment.clock, () => this.gossip.changed());
    links.handle(leadersMethod, this.gossip.handler);
    links.handle(transferMethod, transferHandler(replicas));
  }

  /** Whether this node leads the partition and has applied all that earlier leaders acknowledged. */
  leads(partitionId: PartitionId): boolean {
    return this.led.get(partitionId)?.isLeader === true;
  }

  /** Whether the replica here may still lack something that was acknowledged before this node started. */
  isBehind(partitionId: PartitionId): boolean {
    return this.catchUp.isBehind(partitionId) && !this.leads(partitionId);
  }

  /** Whether a node may be given leaderships: not while it stops, and not without space for appends. */
  mayLead(nodeId: NodeId): boolean {
    if (nodeId !== this.#parts.nodeId) return this.gossip.mayLead(nodeId);
    return !this.#isLeaving && !this.#parts.replicas.isShortOfSpace;
  }

  /** Asks the node `from`, which may be this one, to transfer one leadership. */
  async transfer(from: NodeId, request: TransferRequest): Promise<void> {
    const { nodeId, replicas, links } = this.#parts;
    if (from === nodeId) await transferLocally(replicas, request);
    else await links.call(from, transferMethod, encodeTransferRequest(request));
  }

  /** Transfers all leaderships of this node, before it stops. */
  resign(): Promise<void> {
    // Without this flag, the placement controller would give the leaderships back for as long as it sees this node.
    this.#isLeaving = true;
    this.gossip.changed();
    const { environment, replicas } = this.#parts;
    return transferAllLeaderships(replicas.all, { clock: environment.clock, timeoutMs: shutdownTransferMs });
  }

  /** Returns the view by which `Leaders` routes requests. */
  routingView(view: ClusterView): RoutingView {
    return {
      nodeId: this.#parts.nodeId,
      hasPartition: (partitionId) => view.state?.partitions.has(partitionId) ?? true,
      replicaOf: (partitionId) => this.led.get(partitionId),
      nodeOf: (partitionId, replicaId) => view.nodeOf(partitionId, replicaId),
      leaderOf: (partitionId) => this.gossip.leaderOf(partitionId),
      watchLeaders: (onChange) => this.gossip.watch(onChange),
      addressOf: (nodeId) => view.state?.nodes.get(nodeId)?.advertisedAddresses[0],
    };
  }
}
