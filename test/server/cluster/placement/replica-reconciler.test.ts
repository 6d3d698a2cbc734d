import { expect, test } from 'vitest';
import { DiskError } from '../../../../src/lib/base/ports/disk.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { ReplicaReconciler } from '../../../../src/server/cluster/placement/replica-reconciler.js';
import { asNodeId, asPartitionId } from '../../../../src/lib/base/ids.js';
import type { ReplicaPlacement } from '../../../../src/core/partition/index.js';
import type { ReplicaReconcilerParts } from '../../../../src/server/cluster/placement/replica-reconciler.js';
import { Cluster, describeNode, initialize } from '../../../core/metadata/support/cluster.js';
import { ManualClock } from '../../../support/manual-clock.js';

test('a node whose disk is full lives on, and holds what it was given when there is room', async () => {
  const cluster = new Cluster();
  cluster.accept(initialize([1, 2, 3].map((id) => describeNode(id))));
  const clock = new ManualClock();
  const added: ReplicaPlacement[] = [];
  const fatal: Error[] = [];
  let isFull = true;
  const reconciler = new ReplicaReconciler({
    environment: { clock, logger: noLogger },
    nodeId: asNodeId(1),
    manager: {
      replicas: [],
      wasRemoved: () => false,
      addReplica: async (placement: ReplicaPlacement) => {
        if (isFull) throw new DiskError('ENOSPC', '/data', 'no space left on device');
        added.push(placement);
        return placement;
      },
    },
    enrollment: { record: {}, changeSeat: async () => {} },
    onAdded: () => {},
    onRemoving: () => {},
    onFatal: (error: Error) => void fatal.push(error),
  } as unknown as ReplicaReconcilerParts);
  reconciler.follow(cluster.state);
  for (let passed = 0; passed < 20; passed++) await clock.advance(1000);
  // The node serves meanwhile.
  await reconciler.settled;
  expect([added, fatal]).toEqual([[], []]);
  isFull = false;
  for (let passed = 0; passed < 10; passed++) await clock.advance(1000);
  expect(added.length).toBeGreaterThan(0);
  expect(fatal).toEqual([]);
  await reconciler.stop();
});

test('a dropped replica stays until it was compared with the leader, and only its successor waits for that', async () => {
  const cluster = new Cluster();
  cluster.accept(initialize([1, 2, 3].map((id) => describeNode(id))));
  const partition = cluster.state.partitions.get(asPartitionId(1))!;
  const idOn = (node: number) => partition.replicas.find(({ nodeId }) => nodeId === node)!.replicaId;
  const successor = partition.nextReplicaId;
  const replicas = partition.replicas.map((each) => (each.nodeId === 1 ? { ...each, replicaId: successor } : each));
  const partitions = new Map<number, object>(cluster.state.partitions);
  partitions.set(1, { ...partition, replicas, nextReplicaId: successor + 1 });
  const dropped = {
    partitionId: 1,
    replicaId: idOn(1),
    compareBeforeRemoval: async (leader?: number) => leader === idOn(2),
  };
  const held = new Map<number, { replicaId: number }>([[1, dropped]]);
  const clock = new ManualClock();
  let leader: number | undefined;
  const reconciler = new ReplicaReconciler({
    environment: { clock, logger: noLogger },
    nodeId: asNodeId(1),
    manager: {
      get replicas() {
        return [...held.values()];
      },
      replicaOf: (id: number) => held.get(id),
      wasRemoved: () => false,
      addReplica: async (placement: ReplicaPlacement) => held.set(placement.partitionId, placement),
      removeReplica: async (id: number) => held.delete(id),
    },
    enrollment: { record: {}, changeSeat: async () => {} },
    leaderOf: () => leader,
    onAdded: () => {},
    onRemoving: () => {},
    onFatal: expect.unreachable,
  } as unknown as ReplicaReconcilerParts);
  reconciler.follow({ ...cluster.state, partitions } as never);
  await reconciler.settled;
  for (leader of [undefined, 3]) {
    await clock.advance(1000);
    expect([held.get(1), held.has(0)]).toEqual([dropped, true]);
  }
  leader = 2;
  await clock.advance(1000);
  expect(held.get(1)).toMatchObject({ replicaId: successor });
  await reconciler.stop();
});
