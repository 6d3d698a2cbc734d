/** Derives from the table which snapshot repository is the cluster's (safety rule "A cluster knows its repository"). */
import { forksSetting } from './common/settings.js';
import type { ClusterState, NodeView } from './common/types.js';
import { presentNodes } from './present-nodes.js';

type Table = Pick<ClusterState, 'nodes' | 'repositoryId'>;

/**
 * Returns the id of the cluster's repository, or an empty string if it has none yet. Until the pin is committed, that
 * is the repository which all nodes have recorded. Older releases kept these records too, so an upgraded node knows its
 * repository before it has seen it.
 */
export function repositoryOfCluster(table: Table): string {
  if (table.repositoryId !== '') return table.repositoryId;
  const [only = '', ...others] = recordedIds(table);
  return others.length === 0 ? only : '';
}

/** Whether the cluster cannot pin a repository, because its nodes see different ones. */
export function hasPrivateRepositories(table: Table): boolean {
  return table.repositoryId === '' && recordedIds(table).filter((id) => id !== '').length > 1;
}

/** Returns the prefixes of the cluster's histories in the repository, the current one first. */
export function historiesOf({ clusterId, settings }: Pick<ClusterState, 'clusterId' | 'settings'>): string[] {
  const forks = settings.get(forksSetting)?.value.split(' ') ?? [];
  return [...forks.map((forkId) => `${clusterId}.${forkId}`), clusterId];
}

/** A node that has found another history records its prefix after the id. */
export const repositoryOfNode = ({ repositoryId }: Pick<NodeView, 'repositoryId'>): string =>
  repositoryId.split(' ')[0] ?? '';

const recordedIds = (table: Table): string[] => [...new Set(presentNodes(table).map(repositoryOfNode))];
