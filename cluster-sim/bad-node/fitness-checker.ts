/** Checks the safety rule "Fit nodes lead" once a second, against the faults that the simulator has injected. */
import type { Cluster } from '../nodes/cluster.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';

const everyMs = 1000;
/** A node may conclude from a fault for this long after its end. An idle disk's samples last the longest. */
const memoryMs = 150_000;
/** An unfit node that wins an election may lead for this long, which allows for one failed transfer. */
const handoverMs = 10_000;

const codesOf = (node: SimulatedNode): string[] =>
  node.memberProgram?.member?.leadership.fitness.causes.map(({ code }) => code) ?? [];

const hasBadLink = ({ nodes, network }: Cluster, { id }: SimulatedNode): boolean =>
  nodes.some((other) => network.isImpaired(id, other.id) || network.isImpaired(other.id, id));

/** For each cause, whether the node has a fault now that can bring it about. */
const grounds: Readonly<Record<string, (cluster: Cluster, node: SimulatedNode) => boolean>> = {
  SLOW_DISK: ({ world }, node) => node.disk.slowness > 1 || node.hangsUntilMs > world.nowMs,
  // A node whose links have become slower than the others' is slow, although that excuses no election.
  SLOW_LINK: (cluster, node) => cluster.plan.profile === 'congestion' || hasBadLink(cluster, node),
  UNREACHABLE: (cluster, node) => node.clock.isPaused || hasBadLink(cluster, node),
  REPOSITORY: ({ nodes }, node) =>
    node.repository?.hasFaultOfItsOwn === true ||
    nodes.some(
      ({ repository }) => repository !== undefined && (repository.hasPinnedItsOwn || repository.isSparedByOutage),
    ),
};

export function checkSoundNodesStayFit(cluster: Cluster): void {
  const { world, verdict, plan } = cluster;
  const excusedUntilMs = new Map<string, number>();
  const check = (): void => {
    for (const node of cluster.nodes.filter(({ id }) => id !== plan.badNode?.node)) {
      const codes = codesOf(node);
      for (const [code, hasGround] of Object.entries(grounds)) {
        const key = `${node.id} ${code}`;
        if (hasGround(cluster, node)) excusedUntilMs.set(key, world.nowMs + memoryMs);
        if (!codes.includes(code)) continue;
        cluster.count(`seconds of unfitness: ${code}`);
        const isExcused = world.nowMs < (excusedUntilMs.get(key) ?? 0);
        verdict.require(
          isExcused,
          'sound-nodes-stay-fit',
          () => `node ${node.id} is unfit for ${code}, without such a fault`,
        );
      }
    }
    world.after(everyMs, check);
  };
  world.after(everyMs, check);
}

/** Watches a node that has been spoiled. It is judged only while all the other nodes are well. */
export class UnfitNodeChecker {
  readonly #cluster: Cluster;
  readonly #node: SimulatedNode;
  readonly #noticeMs: number;
  #process: unknown;
  #isStopped = false;
  /** These describe the time since the last disturbance. */
  #leadingMs = 0;
  #wasUnfit = false;

  /** @param noticeMs how long the node may take to notice its defect */
  constructor(cluster: Cluster, node: SimulatedNode, noticeMs: number) {
    this.#cluster = cluster;
    this.#node = node;
    this.#noticeMs = noticeMs;
  }

  run(): void {
    if (this.#isStopped) return;
    if (this.#process === this.#node.manager && this.#isCalm) this.#check();
    else {
      this.#process = this.#node.manager;
      this.#leadingMs = 0;
      this.#wasUnfit = false;
    }
    this.#cluster.world.after(everyMs, () => this.run());
  }

  stop(): void {
    this.#isStopped = true;
  }

  get #isCalm(): boolean {
    const { nodes, network } = this.#cluster;
    const others = nodes.filter((node) => node !== this.#node);
    return (
      nodes.every(
        (node) => node.isUp && !node.clock.isPaused && node.memberProgram?.member?.view.silentNodes.length === 0,
      ) &&
      nodes.every((from) => nodes.every((to) => !network.isCut(from.id, to.id))) &&
      others.every((from) => codesOf(from).length === 0 && others.every((to) => !network.isImpaired(from.id, to.id)))
    );
  }

  #check(): void {
    const { verdict } = this.#cluster;
    const { id, manager } = this.#node;
    // Outages are no part of the defect, and the wait after them ends by itself.
    const isUnfit = codesOf(this.#node).some((code) => code !== 'UNSTEADY');
    verdict.require(
      isUnfit || !this.#wasUnfit,
      'fitness-does-not-flap',
      () => `node ${id} is fit again, with its defect`,
    );
    if (isUnfit && !this.#wasUnfit) {
      this.#cluster.count('bad nodes found unfit');
      this.#leadingMs = 0;
    }
    this.#wasUnfit = isUnfit;
    const led = manager?.replicas.find(({ isLeader, confState }) => isLeader && confState.voters.length > 1);
    this.#leadingMs = led === undefined ? 0 : this.#leadingMs + everyMs;
    verdict.require(
      this.#leadingMs <= (isUnfit ? handoverMs : this.#noticeMs),
      'unfit-nodes-hand-over',
      () =>
        `partition ${led?.partitionId}: node ${id} has led for ${this.#leadingMs} ms, and ${isUnfit ? 'knows' : 'misses'} its defect`,
    );
  }
}
