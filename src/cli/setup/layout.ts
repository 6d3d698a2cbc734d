/** Chooses the size of a new cluster's partition table, and places several nodes on one machine. */
import { topicShardsMax } from '../../lib/base/shards.js';
import { nodesMax, settings } from '../../server/config/index.js';
import { UsageError } from '../common/failure.js';
import { addressOf, requireFit, type Endpoint, type Machine } from './hosts.js';
import type { ClusterOptions, Sizing, SavedOptions } from './options.js';

/** The first ports of a machine's nodes are this far apart. */
const portStep = 10;

/** Returns a power of two with which each of ten times the nodes can lead a partition. */
export function chooseSizing({ partitions: given }: ClusterOptions, nodes: number): Sizing {
  const partitions = given ?? 2 ** Math.ceil(Math.log2(Math.min(10 * nodes, nodesMax)));
  return { partitions, maxShards: Math.min(partitions, topicShardsMax) };
}

/** Release 0.4.0 saved no choice, and left both settings at their defaults. */
export function savedSizing({ sizing, partitions = settings.partitions.default }: SavedOptions): Sizing {
  return sizing ?? { partitions, maxShards: settings.newTopics.maxShards.default };
}

export const nodesPerMachine = (options: ClusterOptions): number => options.nodesPerMachine ?? 1;

/** This names a node's unit, and its directories in /etc and /var/lib. */
export const serviceNameOf = (options: ClusterOptions, { id }: Pick<Machine, 'id'>): string =>
  nodesPerMachine(options) === 1 ? 'logboom' : `logboom-${id}`;

/** Returns the nodes of the machine whose first node is at `first`. In a trial, each address stands for a machine. */
export function endpointsOn(options: ClusterOptions, first: Endpoint): Omit<Machine, 'id'>[] {
  const { host, port } = first;
  const count = nodesPerMachine(options);
  if (count === 1) return [{ host, port }];
  const zone = options.inPlace ? addressOf(first) : host;
  return Array.from({ length: count }, (_, index) => ({ host, port: port + index * portStep, zone }));
}

/**
 * Returns all nodes in the order of their ids. The first node of each machine forms the cluster and the others join it,
 * so no machine begins with more than one vote.
 */
export function nodesOn(options: ClusterOptions, founders: readonly Machine[]): Machine[] {
  const count = nodesPerMachine(options);
  if (count > 1 && founders.length < 3)
    throw new UsageError(
      '--nodes-per-machine needs three machines or more, because one would have the majority of every partition',
      'Name three machines in --nodes, or run a single node on this one.',
    );
  if (count * founders.length > nodesMax)
    throw new UsageError(
      `--nodes-per-machine: a cluster has at most ${nodesMax} nodes, not ${count * founders.length}`,
    );
  const nodes: Machine[] = [];
  for (const founder of founders) {
    const own = endpointsOn(options, founder).map((node, index) => ({
      ...node,
      id: founder.id + index * founders.length,
    }));
    for (const node of own) requireFit(node, nodes, options.inPlace === true);
    nodes.push(...own);
  }
  return nodes.toSorted((one, other) => one.id - other.id);
}
