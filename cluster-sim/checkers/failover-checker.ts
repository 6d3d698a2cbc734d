/** Checks that a fault explains each lost leadership and each broken peer connection. A full or slow link is no fault. */
import type { WireMessage } from '../../src/core/raft/types.js';
import { electionTicksMax } from '../node-settings.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import type { Surroundings } from '../nodes/surroundings.js';
import { isQuorum, votersOf } from './quorums.js';

/** By then a dead connection has missed its pings, or a failed attempt to connect has been followed by one that works. */
const noticeMs = 7000;
/** A follower waits for up to two election timeouts, and its clock may be slow. */
const electionTimeouts = 3;

type Cluster = Omit<Surroundings, 'nodes'> & { readonly nodes: readonly SimulatedNode[] };

interface Reign {
  readonly term: number;
  readonly replicaId: number;
  /** When the leader last sent a message that only a leader sends. */
  activeMs: number;
}

export class FailoverChecker {
  readonly #cluster: Cluster;
  readonly #memoryMs: number;
  /** By partition: the newest leader, until somebody campaigns against it. */
  readonly #reigns = new Map<number, Reign>();
  #faultUntilMs = Number.NEGATIVE_INFINITY;

  constructor(cluster: Cluster) {
    const { plan } = cluster;
    this.#cluster = cluster;
    this.#memoryMs = noticeMs + electionTimeouts * electionTicksMax(plan) * plan.tickMs;
    // Wired replicas have no transport, which is what keeps their heartbeats from waiting behind appends.
    if (plan.membership === undefined && plan.network.bytesPerMs > 0) this.fault(Infinity);
  }

  /** Whether no fault could explain an election now. */
  get isCalm(): boolean {
    return !this.#hasFaultSince(this.#cluster.world.nowMs);
  }

  /** The end of a process is a fault of that moment only: neither its absence nor its return excuses anything. */
  fault(forMs = 0): void {
    this.#faultUntilMs = Math.max(this.#faultUntilMs, this.#cluster.world.nowMs + forMs);
  }

  /** Looks for faults that last. It is called once a second. */
  look(): void {
    if (this.#hasFaultyNode || this.#lacksQuorum) this.fault(1000);
    else if (this.isCalm) this.#cluster.count('seconds in which no election was excused');
  }

  elected(partitionId: number, replicaId: number, term: number): void {
    if (term <= (this.#reigns.get(partitionId)?.term ?? 0)) return;
    this.#reigns.set(partitionId, { term, replicaId, activeMs: this.#cluster.world.nowMs });
  }

  /** Only the first campaign against a leader is judged. Split votes may follow it. */
  sent(partitionId: number, message: WireMessage): void {
    if (message.type !== 'heartbeat' && message.type !== 'vote') return;
    const { world, verdict, checker } = this.#cluster;
    const reign = this.#reigns.get(partitionId);
    if (reign === undefined) return;
    if (message.type === 'heartbeat') {
      if (message.term === reign.term) reign.activeMs = world.nowMs;
      return;
    }
    if (message.term <= reign.term) return;
    this.#reigns.delete(partitionId);
    const configuration = checker.truth(partitionId)?.newestConfiguration;
    const hasLeft = configuration === undefined || configuration.voters.every((id) => id !== reign.replicaId);
    verdict.require(
      message.leadershipTransfer || hasLeft || this.#hasFaultSince(reign.activeMs) || this.#hasFaultyNode,
      'elections-have-a-cause',
      () =>
        `partition ${partitionId} replica ${message.from}: campaigns in term ${message.term} against replica ` +
        `${reign.replicaId}, ${this.#lastFault}`,
    );
  }

  connectionBroke(from: number, to: number, why: string): void {
    const { tables, verdict } = this.#cluster;
    const hasLeft = [from, to].some((nodeId) => tables.node(nodeId)?.state === 'removed');
    verdict.require(
      hasLeft || !this.isCalm || this.#hasFaultyNode,
      'connections-break-for-a-cause',
      () => `node ${from} loses its connection to node ${to} (${why}), ${this.#lastFault}`,
    );
  }

  get #lastFaultMs(): number {
    return Math.max(this.#faultUntilMs, this.#cluster.network.lastFaultMs);
  }

  get #lastFault(): string {
    const atMs = this.#lastFaultMs;
    return atMs < 0 ? 'and there has been no fault' : `and the last fault ended at ${atMs.toFixed(0)} ms`;
  }

  #hasFaultSince(atMs: number): boolean {
    return this.#lastFaultMs >= atMs - this.#memoryMs;
  }

  get #hasFaultyNode(): boolean {
    const { nodes, world } = this.#cluster;
    return nodes.some(
      (node) =>
        node.state === 'stopping' ||
        node.damaged ||
        node.clock.isPaused ||
        Math.max(node.hangsUntilMs, node.storesHangUntilMs) > world.nowMs,
    );
  }

  get #lacksQuorum(): boolean {
    const { checker } = this.#cluster;
    return [...checker.truths].some(([partitionId, { newestConfiguration }]) => {
      const runs = (replicaId: number): boolean => checker.record(partitionId, replicaId)?.running === true;
      return votersOf(newestConfiguration).length > 0 && !isQuorum(newestConfiguration, runs);
    });
  }
}
