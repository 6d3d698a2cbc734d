/** Node liveness, as the leader of partition 0 sees it. */
import type { NodeId } from '../../../lib/base/ids.js';
import type { ClusterSettings } from '../common/settings.js';
import type { NodeView } from '../common/types.js';

export interface NodeLiveness {
  /** Monotonic time at which the node was last seen alive. */
  readonly lastSeenMs: number;
  /**
   * The time since which the node has been continuously up and fit to lead. While it is not, this is the time of
   * the last check.
   */
  readonly upSinceMs: number;
  /** False means that the node is unfit to lead. */
  readonly isFit?: boolean;
  /** False means that the node is short of disk space, or about to stop. */
  readonly takesReplicas?: boolean;
}

/**
 * All times are from the caller's monotonic clock. A new metadata leader has no history, so it treats every node as
 * last seen when its own leadership began. A leader change can therefore delay a verdict, but never hasten one. A node
 * that is not listed counts as neither alive nor dead.
 */
export interface Liveness {
  readonly nowMs: number;
  readonly nodes: ReadonlyMap<NodeId, NodeLiveness>;
}

export function isAlive(nodeId: NodeId, liveness: Liveness, { nodeSuspectAfterMs }: ClusterSettings): boolean {
  const seen = liveness.nodes.get(nodeId);
  return seen !== undefined && liveness.nowMs - seen.lastSeenMs < nodeSuspectAfterMs;
}

/** Whether the node has been silent for so long that its replicas must be rebuilt elsewhere. */
export function isDead(nodeId: NodeId, liveness: Liveness, settings: ClusterSettings): boolean {
  const seen = liveness.nodes.get(nodeId);
  if (seen === undefined) return false;
  return liveness.nowMs - seen.lastSeenMs >= Math.max(settings.deadNodeDelayMs, settings.nodeSuspectAfterMs);
}

/** Whether the node has been up long enough to get its leaderships back. */
export function isSteady(nodeId: NodeId, liveness: Liveness, settings: ClusterSettings): boolean {
  const seen = liveness.nodes.get(nodeId);
  if (seen === undefined || seen.isFit === false || !isAlive(nodeId, liveness, settings)) return false;
  return liveness.nowMs - seen.upSinceMs >= settings.leaderReturnDelayMs;
}

/** Summarizes a node's liveness. Plans depend only on this verdict, not on the exact times. */
export function verdictOn(
  nodeId: NodeId,
  liveness: Liveness,
  settings: ClusterSettings,
): 'steady' | 'alive' | 'short' | 'silent' | 'dead' {
  if (isAlive(nodeId, liveness, settings) && !takesReplicas(nodeId, liveness)) return 'short';
  if (isSteady(nodeId, liveness, settings)) return 'steady';
  if (isAlive(nodeId, liveness, settings)) return 'alive';
  return isDead(nodeId, liveness, settings) ? 'dead' : 'silent';
}

/** Returns true for an unknown node. */
export function takesReplicas(nodeId: NodeId, liveness: Liveness): boolean {
  return liveness.nodes.get(nodeId)?.takesReplicas !== false;
}

/** Whether the node is alive and active. To get new replicas it also needs disk space (`takesReplicas`). */
export function isEligible(node: NodeView, liveness: Liveness, settings: ClusterSettings): boolean {
  return node.state === 'active' && isAlive(node.id, liveness, settings);
}
