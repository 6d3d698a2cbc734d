/** Chooses each partition's preferred leader, so that all nodes lead about the same number of partitions. */
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';

/** The nodes of each partition, the preferred leader first. */
type Preferences = ReadonlyMap<PartitionId, readonly NodeId[]>;

export interface LeaderSwap {
  readonly partitionId: PartitionId;
  readonly from: NodeId;
  readonly to: NodeId;
}

/**
 * Returns one change of a preferred leader that improves the balance, or one step of a chain of changes that does.
 * Returns undefined if no chain helps, which means that leaders are as balanced as the replica placement allows.
 *
 * The nodes form a graph, with edges from each partition's preferred leader to the nodes of its other replicas. Take a
 * path from a node with n preferred leaderships to a node with at most n - 2. Moving each leadership along its edge
 * takes one from the first node and gives one to the last. This function returns the last edge of a shortest such path.
 * Repeating it terminates: the sum of the squared counts never grows, and either that sum or the path shrinks.
 *
 * @param pinned partitions that count, but keep their preferred leader
 */
export function nextLeaderSwap(
  preferences: Preferences,
  candidates: ReadonlySet<NodeId>,
  pinned?: ReadonlySet<PartitionId>,
): LeaderSwap | undefined {
  const counts = new Map<NodeId, number>();
  for (const nodeId of [...candidates].toSorted((one, other) => one - other)) counts.set(nodeId, 0);
  const edges = new Map<NodeId, LeaderSwap[]>();
  for (const [partitionId, [from, ...others]] of preferences) {
    if (from === undefined || !candidates.has(from)) continue;
    counts.set(from, (counts.get(from) ?? 0) + 1);
    if (pinned?.has(partitionId)) continue;
    const swaps = others.filter((to) => candidates.has(to)).map((to) => ({ partitionId, from, to }));
    edges.set(from, [...(edges.get(from) ?? []), ...swaps]);
  }
  const byCount = [...counts].toSorted(([, one], [, other]) => other - one);
  let best: { readonly swap: LeaderSwap; readonly length: number } | undefined;
  for (const [from, count] of byCount) {
    const path = shortestPath(from, (nodeId) => (counts.get(nodeId) ?? 0) <= count - 2, edges);
    if (path !== undefined && (best === undefined || path.length < best.length)) best = path;
  }
  return best?.swap;
}

/** Returns the last swap and the length of the shortest path from `from` to a node that satisfies `isGoal`. */
function shortestPath(
  from: NodeId,
  isGoal: (nodeId: NodeId) => boolean,
  edges: ReadonlyMap<NodeId, readonly LeaderSwap[]>,
): { readonly swap: LeaderSwap; readonly length: number } | undefined {
  const seen = new Set([from]);
  let reached: readonly NodeId[] = [from];
  for (let length = 1; reached.length > 0; length++) {
    const next: NodeId[] = [];
    for (const nodeId of reached) {
      for (const swap of edges.get(nodeId) ?? []) {
        if (seen.has(swap.to)) continue;
        if (isGoal(swap.to)) return { swap, length };
        seen.add(swap.to);
        next.push(swap.to);
      }
    }
    reached = next;
  }
  return undefined;
}

/** Orders the nodes of each partition so that preferred leaders are even. */
export function leaderFirst(placement: Preferences): Map<PartitionId, readonly NodeId[]> {
  const ordered = new Map(placement);
  const candidates = new Set([...placement.values()].flat());
  for (;;) {
    const swap = nextLeaderSwap(ordered, candidates);
    if (swap === undefined) return ordered;
    ordered.set(swap.partitionId, preferring(ordered.get(swap.partitionId) ?? [], swap.to));
  }
}

/** Returns the nodes with `first` moved to the front. */
function preferring(nodes: readonly NodeId[], first: NodeId): readonly NodeId[] {
  return [first, ...nodes.filter((nodeId) => nodeId !== first)];
}
