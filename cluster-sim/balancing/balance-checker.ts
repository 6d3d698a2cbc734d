/** Strikes while leaderships move for their load, and then checks that the leaders come to rest where they should. */
import type { Cluster } from '../nodes/cluster.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import type { BalancingPlan } from '../plan.js';

const everyMs = 100;
/** By then a node that has returned has got its leaderships back. */
const settleMs = 25_000;
/** A second change may refine the first one. */
const changesPerPartitionMax = 2;
/** At the end, no single transfer could take more than this part of a node's load away. */
const gainShareMax = 0.25;

const isSteady = ({ isUp, memberProgram }: SimulatedNode): boolean =>
  isUp && memberProgram?.member?.leadership.fitness.causes.some(({ code }) => code === 'UNSTEADY') !== true;

export class BalanceChecker {
  readonly #cluster: Cluster;
  readonly #plan: BalancingPlan;
  readonly #preferred = new Map<number, number>();
  readonly #leaders = new Map<number, number>();
  /** The changes of each partition's leader since the cluster has settled. */
  readonly #changes = new Map<number, number>();
  #allUpSinceMs = 0;

  constructor(cluster: Cluster, plan: BalancingPlan) {
    this.#cluster = cluster;
    this.#plan = plan;
  }

  run(): void {
    const { world, plan, nodes } = this.#cluster;
    if (!nodes.every(isSteady)) this.#allUpSinceMs = world.nowMs;
    const isSettled = world.nowMs >= Math.max(this.#plan.faultsUntilMs, this.#allUpSinceMs + settleMs);
    for (let partition = 1; partition <= plan.partitions; partition += 1) {
      this.#watchPreference(partition);
      this.#watchLeader(partition, isSettled);
    }
    if (world.nowMs + everyMs < plan.durationMs) world.after(everyMs, () => this.run());
    else if (world.nowMs >= this.#allUpSinceMs + 2 * settleMs) this.#checkBalance();
  }

  #votersOf(partition: number): readonly number[] {
    const found = [...(this.#cluster.tables.newest?.partitions.values() ?? [])].find(({ id }) => id === partition);
    return found?.replicas.map(({ nodeId }) => nodeId) ?? [];
  }

  #weightOf(partition: number): number {
    return this.#cluster.plan.streams.filter((stream) => stream.partition === partition).length;
  }

  #watchPreference(partition: number): void {
    const [to] = this.#votersOf(partition);
    const from = this.#preferred.get(partition);
    if (to === undefined || to === from) return;
    this.#preferred.set(partition, to);
    if (from === undefined || this.#weightOf(partition) === 0) return;
    this.#cluster.count('busy partitions given another leader');
    if (this.#cluster.world.nowMs < this.#plan.faultsUntilMs) this.#strike(from, to);
  }

  /** Hits the old leader, the new one or the metadata leader, before the transfer or in the middle of it. */
  #strike(from: number, to: number): void {
    const cluster = this.#cluster;
    const random = cluster.random('balancing strikes');
    const node = random.pick([cluster.node(from), cluster.node(to), cluster.leaderOf(0)]);
    cluster.world.after(random.between(0, 1000), () => {
      if (node === undefined || !cluster.nodes.every(({ isUp }) => isUp)) return;
      cluster.count('failovers while leaders were balanced');
      const downMs = random.between(200, 4000);
      if (random.chance(0.3)) node.restart(downMs);
      else node.crash('process', downMs);
    });
  }

  #watchLeader(partition: number, isSettled: boolean): void {
    const { verdict, plan } = this.#cluster;
    const leader = this.#cluster.leaderOf(partition)?.id;
    if (leader === undefined || leader === this.#leaders.get(partition)) return;
    this.#leaders.set(partition, leader);
    if (!isSettled) return;
    const changes = (this.#changes.get(partition) ?? 0) + 1;
    this.#changes.set(partition, changes);
    const total = [...this.#changes.values()].reduce((sum, each) => sum + each, 0);
    verdict.require(
      changes <= changesPerPartitionMax && total <= plan.partitions,
      'steady-load-moves-few-leaders',
      () =>
        `partition ${partition} has changed its leader ${changes} times under a steady load, and all ${total} times`,
    );
  }

  /** A node's load is the streams that it leads, and a quarter for each that it follows. */
  #checkBalance(): void {
    const loads = new Map<number, number>();
    for (const [partition, leader] of this.#leaders) {
      for (const node of this.#votersOf(partition))
        loads.set(node, (loads.get(node) ?? 0) + this.#weightOf(partition) * (node === leader ? 1 : 0.25));
    }
    for (const [partition, leader] of this.#leaders) {
      const moved = 0.75 * this.#weightOf(partition);
      const before = loads.get(leader) ?? 0;
      for (const node of this.#votersOf(partition)) {
        const after = Math.max(before - moved, (loads.get(node) ?? 0) + moved);
        this.#cluster.verdict.require(
          after >= (1 - gainShareMax) * before,
          'leaders-follow-the-load',
          () =>
            `partition ${partition} stays on node ${leader}, whose load is ${before}; node ${node} would make it ${after}`,
        );
      }
    }
    this.#cluster.count('runs ended with leaders balanced by load');
  }
}
