/** One node of three gets an old disk, while a node that has seen its newer one is up. Nobody helps the cluster. */
import type { WireMessage } from '../../src/core/raft/types.js';
import { replicaOn } from '../checkers/segment-checker.js';
import type { RandomStream } from '../engine/random.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import { Backup } from './backup.js';
import type { Operator } from './operator.js';

/** docs/internals/safety.md promises that the peers know after this much writing. */
const witnessedWithinMs = 8000;

export type Three = [SimulatedNode, SimulatedNode, SimulatedNode];

export async function putBackOneDisk(operator: Operator, random: RandomStream): Promise<void> {
  const { cluster } = operator;
  const { world } = cluster;
  const [node, lagging, intact] = random.shuffled(cluster.nodes) as Three;
  const hasMajority = random.chance(0.4);
  await operator.until('three settled nodes', () => isSettled(operator));
  const backup = new Backup(node);
  const oldIds = replicaIdsOn(operator, node);
  if (random.chance(0.5)) {
    cluster.stop([node]);
    cluster.start([node]);
    await operator.until('three settled nodes', () => isSettled(operator));
  }
  await world.sleep(witnessedWithinMs);

  cluster.beginFaults();
  if (!hasMajority) cluster.stop([lagging]);
  await world.sleep(random.between(2000, 6000));
  cluster.stop(hasMajority ? [node] : [node, intact]);
  backup.putOn(node);
  node.wasPutBack = true;
  cluster.onSent = (partitionId, message) =>
    cluster.verdict.require(
      message.from !== oldIds.get(partitionId) || !isPromise(message),
      'no-votes-from-the-past',
      () => `${cluster.name}, partition ${partitionId}: node ${node.id} sends ${message.type} from an old disk`,
    );
  cluster.start([node, lagging]);
  cluster.count('old disks put back into one node');
  await world.sleep(random.between(0, 8000));

  if (!hasMajority) {
    cluster.endFaults();
    await operator.until(`a status that waits for node ${intact.id}`, async () =>
      (await operator.status()).some(
        ({ code, nodes, details }) =>
          code === 'DISK_ROLLED_BACK' && nodes[0] === node.id && details['waits_for'] === `${intact.id}`,
      ),
    );
    cluster.count('old disks that waited for a majority');
    cluster.start([intact]);
    cluster.beginFaults();
    await world.sleep(random.between(0, 8000));
  }
  cluster.endFaults();
  await operator.until(
    'the rebuild of the node',
    () => isSettled(operator) && [...replicaIdsOn(operator, node)].every(([id, replica]) => replica !== oldIds.get(id)),
  );
}

/** A pre-vote binds nobody, and a replica asks for one without having heard anything. */
const isPromise = ({ type }: WireMessage): boolean =>
  ['vote', 'vote-response', 'append', 'append-response'].includes(type);

export function replicaIdsOn({ cluster }: Operator, node: SimulatedNode): Map<number, number | undefined> {
  return new Map([0, ...cluster.partitionIds].map((id) => [id, replicaOn(node, id)?.replicaId]));
}

export function isSettled({ cluster }: Operator): boolean {
  const partitions = [...(cluster.tables.newest?.partitions.values() ?? [])];
  return partitions.every(
    ({ id, replicas }) =>
      replicas.every(({ state }) => state === 'settled') &&
      cluster.nodes.every((node) => (replicaOn(node, id)?.leader ?? 0) !== 0),
  );
}
