/** This node's leaderships: which it holds, whether it is fit for them, and the gossip about them. */
import * as z from 'zod';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { handicapOf, type UnfitCause } from '../fitness/fitness.js';
import { NodeFitness } from '../fitness/node-fitness.js';
import { outage, PeerOutages } from '../fitness/peer-outages.js';
import { serveJsonCall, type JsonCall } from '../peers/json-call.js';
import { AppendLoad, type LoadScale } from './append-load.js';
import { LeaderGossip, leadersMethod } from './leader-gossip.js';
import { LedPartitions, type BeforeServing } from './led-partitions.js';
import {
  transferAllLeaderships,
  transferLocally,
  transferMethod,
  UnfitHandover,
  type ReplicaHandicap,
  type TransferRequest,
} from './transfers.js';
import { asPartitionId, type NodeId, type PartitionId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { leaderZoneNodes, type ReplicaView } from '../../../core/metadata/index.js';
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import type { ClockComparison } from '../clocks/clock-comparison.js';
import type { ClusterView } from '../common/cluster-view.js';
import type { LocalReplicas, NodeReplica } from '../common/replicas.js';
import type { ClusterLinks, PeerCalls } from '../peers/cluster-links.js';
import type { RoutingView } from './leaders.js';

/** Transfers take milliseconds. After this long, an election is just as good. */
const shutdownTransferMs = 2000;
const reviewEveryMs = 2000;

export interface NodeLeadershipParts {
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  readonly nodeId: NodeId;
  readonly replicas: LocalReplicas;
  readonly clocks: Pick<ClockComparison, 'problem'>;
  readonly beforeServing: BeforeServing;
  readonly links: Pick<ClusterLinks, 'hellos' | 'peers' | 'memberCount' | 'call' | 'handle'>;
  readonly view: () => Pick<ClusterView, 'state' | 'partition'>;
  /** Returns the reason why the reconciliation of a group that this node leads is waiting, or an empty string. */
  readonly waitReason: (partitionId: PartitionId) => string;
  readonly strictZones: boolean;
  readonly electionTimeoutMs: number;
  readonly loadScale?: LoadScale | undefined;
}

export class NodeLeadership {
  readonly led: LedPartitions;
  readonly gossip: LeaderGossip;
  readonly catchUp: CatchUp;
  readonly fitness: NodeFitness;
  readonly holds: LeaderHolds;
  readonly load: AppendLoad;
  readonly #parts: NodeLeadershipParts;
  readonly #outages: PeerOutages;
  readonly #handover: UnfitHandover;
  readonly #reviews: PeriodicTask;
  readonly #askToTransfer: JsonCall<TransferRequest, void>;

  constructor(parts: NodeLeadershipParts) {
    this.#parts = parts;
    const { environment, nodeId, replicas, links, waitReason } = parts;
    this.gossip = new LeaderGossip({
      environment,
      led: () =>
        this.led.all.map((led) => ({
          ...led,
          waitsFor: waitReason(led.partitionId),
          isHeld: this.#holdsHere(led.partitionId),
        })),
      causes: () => this.fitness.causes,
      load: () => this.load.own,
      unsteady: () => this.#outages.unsteady,
      strictZones: parts.strictZones,
      isRemoved: (id) => parts.view().state?.nodes.get(id)?.state === 'removed',
      peers: () => links.hellos,
      call: (to, request) => links.call(to, leadersMethod, request),
    });
    this.load = new AppendLoad(environment.clock, () => this.gossip.loads, parts.loadScale);
    this.catchUp = new CatchUp(environment.clock);
    this.led = new LedPartitions(environment.clock, parts.beforeServing, () => this.#onChange());
    this.fitness = new NodeFitness({
      ...parts,
      clockProblem: () => parts.clocks.problem,
      // A peer that is gone cannot take its complaint back. It still counts as a peer, so that one bad link makes no majority.
      complaints: () =>
        links.peers.map((peer) => (links.hellos.has(peer) ? this.gossip.complaintOf(peer, nodeId) : undefined)),
      isConnected: (peer) => links.hellos.has(peer),
      leaderZoneNodes: () => {
        const { state } = parts.view();
        return state === undefined ? new Set() : leaderZoneNodes(state);
      },
      onChange: () => this.#onChange(),
    });
    this.#outages = new PeerOutages({
      clock: environment.clock,
      electionTimeoutMs: parts.electionTimeoutMs,
      memberCount: () => links.memberCount,
      onOutage: () => this.gossip.changed(),
    });
    this.holds = new LeaderHolds(environment.clock, nodeId, links);
    this.#handover = new UnfitHandover({
      environment,
      replicas,
      handicapOf: this.handicapOf,
      isHeld: (partitionId) => this.#holdsHere(partitionId),
    });
    this.#reviews = new PeriodicTask(environment.clock, reviewEveryMs, () => this.#review());
    links.handle(leadersMethod, this.gossip.handler);
    this.#askToTransfer = serveJsonCall(links, {
      ...transferMethod,
      handle: (request) => this.transfer(nodeId, request),
    });
  }

  run(): void {
    this.fitness.review();
    this.gossip.watch(() => this.#onAnnouncement());
    this.gossip.run();
    this.#reviews.run('later');
  }

  async stop(): Promise<void> {
    this.led.stop();
    await Promise.all([this.#reviews.stop(), this.gossip.stop(), this.catchUp.stop()]);
  }

  onHeartbeat(from: NodeId, epoch: number): void {
    if (!this.#saysItStops(from)) this.#outages.hear(from, epoch);
  }

  #onAnnouncement(): void {
    // A clean restart costs no election, so it is no outage. It is also how an operator ends a wait.
    for (const peer of this.#parts.links.peers) if (this.#saysItStops(peer)) this.#outages.forget(peer);
    this.fitness.review();
  }

  #saysItStops(nodeId: NodeId): boolean {
    return this.gossip.causesOf(nodeId).some(({ code }) => code === 'STOPPING');
  }

  #onChange(): void {
    this.gossip.changed();
    // A replica reports its election from within a Raft step, in which no transfer may begin.
    void Promise.resolve().then(() => this.#handover.step(this.fitness.causes));
  }

  async #review(): Promise<void> {
    this.load.step();
    await this.fitness.lookForDamage();
    this.fitness.review();
    this.#handover.step(this.fitness.causes);
  }

  /** Whether this node leads the partition and has applied all that earlier leaders acknowledged. */
  leads(partitionId: PartitionId): boolean {
    return this.led.get(partitionId)?.isLeader === true;
  }

  /** Whether the replica here may still lack something that was acknowledged before this node started. */
  isBehind(partitionId: PartitionId): boolean {
    return this.catchUp.isBehind(partitionId) && !this.leads(partitionId);
  }

  /** Returns why a node is unfit to lead. The last word of a node that is no longer connected does not count. */
  causesOf(nodeId: NodeId): readonly UnfitCause[] {
    if (nodeId === this.#parts.nodeId) return this.fitness.causes;
    const causes = this.gossip.causesOf(nodeId);
    return causes.length > 0 && this.#parts.links.hellos.has(nodeId) ? causes : [];
  }

  /** A replica that is leaving comes last, because placement would take the leadership from it again. */
  readonly handicapOf: ReplicaHandicap = (partitionId, replicaId) => {
    const nodeId = this.#stayingVoters(partitionId).find((voter) => voter.replicaId === replicaId)?.nodeId;
    if (nodeId === undefined || !this.#parts.links.hellos.has(nodeId)) return Number.POSITIVE_INFINITY;
    // A node that has just returned may not have heard yet that it is unsteady.
    const seenHere = this.#outages.unsteady.has(nodeId) ? [outage] : [];
    return handicapOf([...this.causesOf(nodeId), ...seenHere], partitionId);
  };

  /** Whether an operator's transfer keeps the partition's leadership where it is. */
  isHeld(partitionId: PartitionId): boolean {
    return this.leads(partitionId) ? this.#holdsHere(partitionId) : this.gossip.isHeld(partitionId);
  }

  #holdsHere(partitionId: PartitionId): boolean {
    return (
      this.holds.has(partitionId) &&
      this.#stayingVoters(partitionId).some(({ nodeId }) => nodeId === this.#parts.nodeId)
    );
  }

  #stayingVoters(partitionId: PartitionId): readonly ReplicaView[] {
    const view = this.#parts.view();
    return (view.partition(partitionId)?.replicas ?? []).filter(
      ({ nodeId, role, state }) =>
        role === 'voter' && state === 'settled' && view.state?.nodes.get(nodeId)?.state === 'active',
    );
  }

  /** Asks the node `from`, which may be this one, to transfer one leadership for the placement controller. */
  async transfer(from: NodeId, request: TransferRequest): Promise<void> {
    const { nodeId, replicas } = this.#parts;
    const { partitionId } = request;
    if (from !== nodeId) return this.#askToTransfer(from, request);
    // The controller may not have heard of the hold yet, or be of release 0.4.0.
    if (this.#holdsHere(partitionId)) {
      throw new LogboomError('TRANSFER_FAILED', `an operator has chosen the leader of partition ${partitionId}`, {
        facts: { partition: partitionId },
      });
    }
    await transferLocally(replicas, request);
  }

  /** Transfers all leaderships of this node, before it stops. */
  resign(): Promise<void> {
    // Without this, the placement controller would give the leaderships back for as long as it sees this node.
    this.fitness.noteStopping();
    const { clock } = this.#parts.environment;
    const untilMs = clock.monotonicMs() + shutdownTransferMs;
    return transferAllLeaderships(this.#parts.replicas.all, { clock, handicapOf: this.handicapOf, untilMs });
  }

  /** Returns the view by which `Leaders` routes requests. */
  routingView(view: ClusterView): RoutingView {
    return {
      nodeId: this.#parts.nodeId,
      hasPartition: (partitionId) => view.state?.partitions.has(partitionId) ?? true,
      replicaOf: (partitionId) => {
        // A stopped replica hears of no election, so the node forwards as if it had none.
        const isStopped = this.#parts.replicas.find(partitionId)?.stopped !== undefined;
        return isStopped && this.gossip.leaderOf(partitionId) !== undefined ? undefined : this.led.get(partitionId);
      },
      nodeOf: (partitionId, replicaId) => view.nodeOf(partitionId, replicaId),
      leaderOf: (partitionId) => this.gossip.leaderOf(partitionId),
      watchLeaders: (onChange) => this.gossip.watch(onChange),
      addressOf: (nodeId) => view.addressesOf(nodeId)[0],
    };
  }
}

const requestSchema = z.object({ partitionId: z.int().min(0).transform(asPartitionId), holdMs: z.int().min(0) });
type HoldRequest = z.infer<typeof requestSchema>;

/**
 * Keeps leader balancing from undoing an operator's transfer. The new leader has the hold, in memory, so it outlasts a
 * change of the metadata leader and a restart of the former leader.
 */
class LeaderHolds {
  readonly #clock: Clock;
  readonly #nodeId: NodeId;
  readonly #untilMs = new Map<PartitionId, number>();
  readonly #askPeer: JsonCall<HoldRequest, void>;

  constructor(clock: Clock, nodeId: NodeId, peers: PeerCalls) {
    this.#clock = clock;
    this.#nodeId = nodeId;
    this.#askPeer = serveJsonCall(peers, {
      name: 'hold-leader',
      request: requestSchema,
      answer: z.void(),
      handle: async (request) => this.#setHere(request),
    });
  }

  has(partitionId: PartitionId): boolean {
    return this.#clock.monotonicMs() < (this.#untilMs.get(partitionId) ?? Number.NEGATIVE_INFINITY);
  }

  /** A time of 0 ends the hold. Returns false if the node does not answer, or is of release 0.4.0. */
  async set(nodeId: NodeId, partitionId: PartitionId, holdMs: number): Promise<boolean> {
    try {
      if (nodeId === this.#nodeId) this.#setHere({ partitionId, holdMs });
      else await this.#askPeer(nodeId, { partitionId, holdMs });
      return true;
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      return false;
    }
  }

  #setHere({ partitionId, holdMs }: HoldRequest): void {
    this.#untilMs.set(partitionId, this.#clock.monotonicMs() + holdMs);
  }
}

const tryAgainMs = 200;

/** Tracks whether each local replica has caught up with everything acknowledged before this node started. */
class CatchUp {
  readonly #clock: Clock;
  readonly #behind = new Set<PartitionId>();
  /** Each replica has its own controller, because Node.js warns of more than ten listeners on one signal. */
  readonly #stops: AbortController[] = [];
  readonly #loops: Promise<void>[] = [];
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  watch(replica: NodeReplica): void {
    this.#behind.add(replica.partitionId);
    if (this.#isStopped) return;
    const stop = new AbortController();
    this.#stops.push(stop);
    this.#loops.push(this.#untilCaughtUp(replica, stop.signal));
  }

  /** Call this when the replica is removed. */
  forget(partitionId: PartitionId): void {
    this.#behind.delete(partitionId);
  }

  isBehind(partitionId: PartitionId): boolean {
    return this.#behind.has(partitionId);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const stop of this.#stops) stop.abort();
    await Promise.all(this.#loops);
  }

  /** Uses a linearizable read, which waits until the leader's current commit LSN is applied here. */
  async #untilCaughtUp(replica: NodeReplica, signal: AbortSignal): Promise<void> {
    while (!signal.aborted && replica.stopped === undefined) {
      try {
        await replica.awaitLinearizable(signal);
        this.#behind.delete(replica.partitionId);
        return;
      } catch (error) {
        if (signal.aborted) return;
        if (!isLogboomError(error)) throw error;
        await sleep(this.#clock, tryAgainMs, signal);
      }
    }
  }
}
