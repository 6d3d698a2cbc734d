/** Places the replicas of new partitions. The result is deterministic, and does not depend on the order of the nodes. */
import { assert } from '../../../lib/base/assert.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import { leaderFirst } from './leader-balance.js';
import { zoneCounts } from './zones.js';

export interface PlacementNode {
  readonly id: NodeId;
  readonly zone: string;
}

/** Nodes of each partition's replicas, the preferred leader first. */
export type NodePlacement = ReadonlyMap<PartitionId, readonly NodeId[]>;

/**
 * For each replica, picks a zone that the partition uses least. Among those it picks the zone with the fewest replicas
 * per node, and in it the node with the fewest replicas. So each partition spreads evenly over the zones. Replica
 * counts differ by at most one between the nodes of a zone, and between all nodes if the zones are of equal size.
 * Preferred leaders are then balanced as far as the placement allows.
 *
 * @param replicationFactor at most the number of nodes
 */
export function initialPlacement(
  nodes: readonly PlacementNode[],
  partitionIds: readonly PartitionId[],
  replicationFactor: number,
): NodePlacement {
  const loads = new Loads(nodes);
  const placement = new Map<PartitionId, readonly NodeId[]>();
  for (const partitionId of partitionIds) {
    const chosen: PlacementNode[] = [];
    while (chosen.length < Math.min(replicationFactor, nodes.length)) chosen.push(loads.take(chosen));
    placement.set(
      partitionId,
      chosen.map((node) => node.id),
    );
  }
  return leaderFirst(placement);
}

/** The number of replicas assigned to each node and zone so far. */
class Loads {
  readonly #nodes: readonly PlacementNode[];
  readonly #zoneSizes: ReadonlyMap<string, number>;
  readonly #ofZone = new Map<string, number>();
  readonly #ofNode = new Map<PlacementNode, number>();

  constructor(nodes: readonly PlacementNode[]) {
    this.#nodes = nodes.toSorted((one, other) => one.id - other.id);
    this.#zoneSizes = zoneCounts(nodes);
  }

  /** Picks the node for the next replica of a partition that already has replicas on `chosen`. */
  take(chosen: readonly PlacementNode[]): PlacementNode {
    const used = zoneCounts(chosen);
    const rank = (node: PlacementNode): readonly number[] => [
      used.get(node.zone) ?? 0,
      (this.#ofZone.get(node.zone) ?? 0) / (this.#zoneSizes.get(node.zone) ?? 1),
      this.#ofNode.get(node) ?? 0,
    ];
    const [best] = this.#nodes
      .filter((node) => !chosen.includes(node))
      .map((node) => ({ node, rank: rank(node) }))
      .toSorted((one, other) => compare(one.rank, other.rank));
    assert(best !== undefined, () => `${chosen.length} replicas on ${this.#nodes.length} nodes leave no node`);
    this.#ofNode.set(best.node, (this.#ofNode.get(best.node) ?? 0) + 1);
    this.#ofZone.set(best.node.zone, (this.#ofZone.get(best.node.zone) ?? 0) + 1);
    return best.node;
  }
}

/** Compares in lexicographic order. */
function compare(one: readonly number[], other: readonly number[]): number {
  const at = one.findIndex((value, index) => value !== other[index]);
  return at < 0 ? 0 : (one[at] ?? 0) - (other[at] ?? 0);
}
