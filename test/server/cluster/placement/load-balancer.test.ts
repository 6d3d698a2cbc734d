/** When the placement controller follows the load, and when it keeps still. Transfers here take no time. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { asNodeId, asPartitionId, type NodeId, type PartitionId } from '../../../../src/lib/base/ids.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import type { MetadataCommand } from '../../../../src/core/metadata/index.js';
import type { MetadataProposals } from '../../../../src/server/cluster/common/metadata-proposals.js';
import { AppendLoad } from '../../../../src/server/cluster/leadership/append-load.js';
import { PlacementController } from '../../../../src/server/cluster/placement/placement-controller.js';
import { RandomStream } from '../../../../cluster-sim/engine/random.js';
import { Cluster } from '../../../core/metadata/support/cluster.js';
import { ManualClock } from '../../../support/manual-clock.js';

const minuteMs = 60_000;
const nodes = [1, 2, 3].map(asNodeId);
const [n1, n2, n3] = nodes as [NodeId, NodeId, NodeId];
const partitions = [1, 2, 3, 4, 5, 6].map(asPartitionId);

let clock: ManualClock;
let cluster: Cluster;
let featureLevel: number;
let leaders: Map<PartitionId, NodeId>;
let away: Set<NodeId>;
let unfit: Set<NodeId>;
let held: Set<PartitionId>;
/** Returns a partition's load in MB/s. */
let loadOf: (partitionId: PartitionId) => number;
let transfers: number;
let load: AppendLoad;
let controller: PlacementController;

function start(): void {
  const sample = () => new Map(partitions.map((id) => [id, 1e6 * loadOf(id)] as const).filter(([, each]) => each > 0));
  load = new AppendLoad(clock, () => [sample()]);
  const propose = async (command: MetadataCommand) => command.type === 'set-placement' && cluster.accept(command);
  controller = new PlacementController({
    environment: { clock, logger: noLogger, random: new RandomStream(clock.monotonicMs(), 'requests') },
    nodeId: n1,
    featureLevel,
    proposals: { propose } as unknown as MetadataProposals,
    view: {
      state: undefined,
      lostVersion: 0,
      get leaderState() {
        return { ...cluster.state, featureLevel };
      },
    },
    links: {
      get hellos() {
        return new Map([n2, n3].filter((id) => !away.has(id)).map((id) => [id, { featureLevel }]));
      },
    },
    joins: { arriving: [] },
    leaders: { leaderOf: (id) => leaders.get(id) },
    zones: { hasStrictZones: false },
    leadership: {
      load,
      causesOf: (id) => (unfit.has(id) ? [{ code: 'SLOW_DISK', message: '' }] : []),
      isHeld: (id) => held.has(id),
      transfer: async (_, { partitionId, replicaId }) => {
        transfers += 1;
        leaders.set(
          partitionId,
          cluster.partition(partitionId).replicas.find((one) => one.replicaId === replicaId)!.nodeId,
        );
      },
    },
  });
  controller.run();
}

beforeEach(() => {
  clock = new ManualClock();
  cluster = Cluster.of(3, { partitions: partitions.length });
  for (const id of partitions)
    cluster.place(
      id,
      [0, 1, 2].map((at) => ((id - 1 + at) % 3) + 1),
      100 + id,
    );
  featureLevel = 5;
  leaders = new Map(partitions.map((id) => [id, cluster.partition(id).replicas[0]!.nodeId]));
  away = new Set();
  unfit = new Set();
  held = new Set();
  loadOf = () => 0;
  transfers = 0;
  start();
});

afterEach(() => controller.stop());

/** Returns the number of transfers meanwhile. */
async function pass(ms: number): Promise<number> {
  const before = transfers;
  for (let passed = 0; passed < ms; passed += 2000) {
    await clock.advance(2000);
    load.step();
  }
  return transfers - before;
}

const ledBy = (node: NodeId): PartitionId[] => partitions.filter((id) => leaders.get(id) === node);
const counts = (): number[] => nodes.map((node) => ledBy(node).length);
const loads = (): number[] => nodes.map((node) => ledBy(node).reduce((sum, id) => sum + loadOf(id), 0));
const twoOnFirstNode = (id: PartitionId): number => (id === 1 || id === 4 ? 1 : 0);
const oneOutweighs = (id: PartitionId): number => (id === 1 ? 5 : 1);

test('busy partitions spread within a minute, idle ones even out the counts, and then nothing moves', async () => {
  loadOf = twoOnFirstNode;
  expect(await pass(minuteMs)).toBe(2);
  expect([loads().toSorted(), counts()]).toEqual([
    [0, 1, 1],
    [2, 2, 2],
  ]);
  expect(await pass(5 * minuteMs)).toBe(0);
});

test('uneven counts outlast a restart of all nodes and a pause, but not a quarter of an hour without load', async () => {
  loadOf = oneOutweighs;
  await pass(2 * minuteMs);
  expect(ledBy(n1)).toEqual([1]);
  await controller.stop();
  loadOf = () => 0;
  start();
  expect(await pass(16_000)).toBe(0);
  loadOf = oneOutweighs;
  expect(await pass(5 * minuteMs)).toBe(0);
  loadOf = () => 0;
  expect(await pass(10 * minuteMs)).toBe(0);
  await pass(6 * minuteMs);
  expect(counts()).toEqual([2, 2, 2]);
});

test('a noisy load moves few leaders, and one that jumps about is followed ever more slowly', async () => {
  const random = new RandomStream(1, 'noise');
  loadOf = () => random.between(0.5, 1.5);
  expect(await pass(30 * minuteMs)).toBeLessThanOrEqual(4);
  loadOf = (id) => (leaders.get(id) === n1 ? 3 : 1);
  await pass(15 * minuteMs);
  expect(await pass(15 * minuteMs)).toBeLessThanOrEqual(partitions.length);
});

test('a load that comes once a minute is balanced too', async () => {
  loadOf = (id) => (clock.monotonicMs() % minuteMs < 10_000 ? twoOnFirstNode(id) : 0);
  await pass(5 * minuteMs);
  expect(leaders.get(asPartitionId(1))).not.toBe(leaders.get(asPartitionId(4)));
});

test('the leaderships of a node that restarts return to it, and no other one moves', async () => {
  loadOf = () => 1;
  await pass(minuteMs);
  const before = new Map(leaders);
  away.add(n3);
  for (const id of ledBy(n3)) leaders.set(id, n1);
  expect(await pass(4 * minuteMs)).toBe(0);
  away.clear();
  expect(await pass(5 * minuteMs)).toBe(2);
  expect(leaders).toEqual(before);
});

test('the fit nodes share the load of an unfit one, which gets its part again when it is fit', async () => {
  loadOf = () => 1;
  unfit.add(n3);
  for (const id of ledBy(n3)) leaders.set(id, n1);
  await pass(10 * minuteMs);
  expect(counts()).toEqual([3, 3, 0]);
  unfit.clear();
  await pass(2 * minuteMs);
  expect(counts()).toEqual([2, 2, 2]);
});

test('a node that an operator has emptied is not filled again while the transfers hold', async () => {
  loadOf = () => 1;
  held = new Set(ledBy(n3));
  for (const id of held) leaders.set(id, n1);
  expect(await pass(10 * minuteMs)).toBe(0);
  held.clear();
  expect(await pass(5 * minuteMs)).toBe(2);
});

test('a cluster that may have nodes of 0.4.0 is balanced by count alone', async () => {
  featureLevel = 4;
  loadOf = oneOutweighs;
  cluster.place(2, [1, 2, 3], 200);
  leaders.set(asPartitionId(2), n1);
  expect(await pass(5 * minuteMs)).toBe(1);
  expect(counts()).toEqual([2, 2, 2]);
});
