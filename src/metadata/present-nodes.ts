import type { ClusterState, NodeView } from './common/types.js';

/** Those that belong to the cluster now: the metadata never forgets one that was removed. */
export function presentNodes({ nodes }: Pick<ClusterState, 'nodes'>): NodeView[] {
  return [...nodes.values()].filter(({ state }) => state !== 'removed');
}
