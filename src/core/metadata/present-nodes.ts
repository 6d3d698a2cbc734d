import type { ClusterState, NodeView } from './common/types.js';

/** Returns the current members. The table also keeps the entries of removed nodes. */
export function presentNodes({ nodes }: Pick<ClusterState, 'nodes'>): NodeView[] {
  return [...nodes.values()].filter(({ state }) => state !== 'removed');
}
