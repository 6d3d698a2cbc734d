import { expect, test } from 'vitest';
import { DiskError } from '../../../../src/lib/base/ports/disk.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { ReplicaReconciler } from '../../../../src/server/cluster/placement/replica-reconciler.js';
import { asNodeId } from '../../../../src/lib/base/ids.js';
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
