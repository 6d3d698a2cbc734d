/** Chooses leaders so that no node has much more load than it must. */
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';

/** The load of each busy partition during one period, in any unit. */
export type LoadSample = ReadonlyMap<PartitionId, number>;

export interface LoadedPartition {
  readonly id: PartitionId;
  readonly leader: NodeId;
  /** The nodes of all replicas, including the leader's. */
  readonly nodes: readonly NodeId[];
  /** The nodes to which the leadership may move. */
  readonly targets: readonly NodeId[];
}

/** A follower stores and applies, but does not verify, index or seal. It counts as this part of its leader. */
const followerShare = 0.25;
/** A change must take this part of a node's load away on average, and half as much in every sample. */
const gainShareMin = 0.1;
/** Longer chains are costly to find, and interrupt many partitions for the sake of one node. */
const chainLengthMax = 4;

/**
 * Returns the new leader of each partition whose leadership should move.
 *
 * It relieves one node at a time, the busiest first. Every node that takes part must end clearly below the former load
 * of the relieved one. So the loads, sorted in descending order, fall in lexicographic order, and the search ends. With
 * the same samples, a second call moves nothing. A partition that outweighs all others stays where it is, because it
 * would burden any other node as much, and its node sheds the rest.
 *
 * @param samples consecutive periods; an imbalance that is missing from one of them is taken for noise
 * @param gainMin a smaller gain is not worth a transfer
 */
export function leadersByLoad(
  partitions: readonly LoadedPartition[],
  samples: readonly LoadSample[],
  gainMin: number,
): Map<PartitionId, NodeId> {
  const assignment = new Assignment(partitions, samples);
  while (assignment.busiestFirst().some((nodeId) => assignment.relieve(nodeId, gainMin)));
  return assignment.changes();
}

/** Returns each partition's average load. */
export function meanLoad(samples: readonly LoadSample[]): LoadSample {
  const mean = new Map<PartitionId, number>();
  for (const sample of samples) for (const [id, load] of sample) add(mean, id, load / samples.length);
  return mean;
}

interface Step {
  readonly partition: LoadedPartition;
  readonly from: NodeId;
  readonly to: NodeId;
}

/** The load of each node in one sample. */
class NodeLoads {
  readonly #sample: LoadSample;
  readonly #loads = new Map<NodeId, number>();

  constructor(partitions: readonly LoadedPartition[], sample: LoadSample) {
    this.#sample = sample;
    for (const partition of partitions) {
      for (const nodeId of partition.nodes) add(this.#loads, nodeId, followerShare * (sample.get(partition.id) ?? 0));
      add(this.#loads, partition.leader, this.ofLeading(partition));
    }
  }

  get nodes(): NodeId[] {
    return [...this.#loads.keys()];
  }

  of(nodeId: NodeId): number {
    return this.#loads.get(nodeId) ?? 0;
  }

  /** Returns the load that moves with the partition's leadership. */
  ofLeading({ id }: LoadedPartition): number {
    return (1 - followerShare) * (this.#sample.get(id) ?? 0);
  }

  apply({ partition, from, to }: Step): void {
    add(this.#loads, from, -this.ofLeading(partition));
    add(this.#loads, to, this.ofLeading(partition));
  }

  /** Whether the busiest of the nodes in these steps, which are already applied, has clearly less than before. */
  hasGained(steps: readonly Step[]): boolean {
    const before = new Map(steps.flatMap(({ from, to }) => [from, to]).map((id) => [id, this.of(id)]));
    const busiest = Math.max(...before.values());
    for (const { partition, from, to } of steps) {
      add(before, from, this.ofLeading(partition));
      add(before, to, -this.ofLeading(partition));
    }
    return busiest < (1 - gainShareMin / 2) * Math.max(...before.values());
  }
}

class Assignment {
  readonly #mean: NodeLoads;
  readonly #samples: readonly NodeLoads[];
  /** The busy partitions that each node leads. */
  readonly #led = new Map<NodeId, Set<LoadedPartition>>();

  constructor(partitions: readonly LoadedPartition[], samples: readonly LoadSample[]) {
    this.#mean = new NodeLoads(partitions, meanLoad(samples));
    this.#samples = samples.map((sample) => new NodeLoads(partitions, sample));
    for (const nodeId of this.#mean.nodes) this.#led.set(nodeId, new Set());
    for (const partition of partitions) {
      if (this.#mean.ofLeading(partition) > 0) this.#led.get(partition.leader)?.add(partition);
    }
  }

  busiestFirst(): NodeId[] {
    return this.#mean.nodes.toSorted((one, other) => this.#mean.of(other) - this.#mean.of(one));
  }

  changes(): Map<PartitionId, NodeId> {
    const changes = new Map<PartitionId, NodeId>();
    for (const [nodeId, led] of this.#led) {
      for (const { id, leader } of led) if (leader !== nodeId) changes.set(id, nodeId);
    }
    return changes;
  }

  /** Returns false, and changes nothing, unless the node can be relieved clearly and in every sample. */
  relieve(nodeId: NodeId, gainMin: number): boolean {
    const load = this.#mean.of(nodeId);
    const limit = load - Math.max(gainShareMin * load, gainMin);
    if (this.#mean.nodes.every((other) => this.#mean.of(other) >= limit)) return false;
    const steps: Step[] = [];
    while (this.#mean.of(nodeId) > limit) {
      const chain = this.#shortestChain(nodeId, limit);
      if (chain === undefined) break;
      for (const step of chain) this.#apply(step);
      steps.push(...chain);
    }
    if (this.#mean.of(nodeId) <= limit && this.#samples.every((loads) => loads.hasGained(steps))) return true;
    for (const { partition, from, to } of steps.toReversed()) this.#apply({ partition, from: to, to: from });
    return false;
  }

  /**
   * Finds transfers that take load from `source` and leave every other node in them within `limit`. A node that has no
   * room for a leadership may pass one of its own on, also back to the source.
   */
  #shortestChain(source: NodeId, limit: number): readonly Step[] | undefined {
    const seen = new Set<string>();
    const chains = this.#stepsFrom(source).map((step) => [step]);
    for (const chain of chains) {
      const last = chain.at(-1) as Step;
      const shed = last.to === source ? this.#mean.ofLeading((chain[0] as Step).partition) : 0;
      const excess = this.#mean.of(last.to) + this.#mean.ofLeading(last.partition) - shed - limit;
      if (excess <= 0) return chain;
      const key = `${last.partition.id} ${last.to}`;
      if (last.to === source || chain.length === chainLengthMax || seen.has(key)) continue;
      seen.add(key);
      for (const step of this.#stepsFrom(last.to)) {
        const isRevisit = chain.some(({ to }) => to === step.to);
        if (!isRevisit && this.#mean.ofLeading(step.partition) >= excess) chains.push([...chain, step]);
      }
    }
    return undefined;
  }

  /** The heaviest partition comes first, because it needs the fewest transfers, and for it the least busy target. */
  #stepsFrom(from: NodeId): Step[] {
    const loads = this.#mean;
    return [...(this.#led.get(from) ?? [])]
      .flatMap((partition) => partition.targets.filter((to) => to !== from).map((to) => ({ partition, from, to })))
      .toSorted(
        (one, other) =>
          loads.ofLeading(other.partition) - loads.ofLeading(one.partition) ||
          loads.of(one.to) - loads.of(other.to) ||
          one.partition.id - other.partition.id,
      );
  }

  #apply(step: Step): void {
    this.#led.get(step.from)?.delete(step.partition);
    this.#led.get(step.to)?.add(step.partition);
    for (const loads of [this.#mean, ...this.#samples]) loads.apply(step);
  }
}

function add<Key>(sums: Map<Key, number>, key: Key, value: number): void {
  sums.set(key, (sums.get(key) ?? 0) + value);
}
