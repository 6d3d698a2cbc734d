/** What the leader of the metadata does about the placement, and when it looks at all. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { asNodeId, asPartitionId } from '../../../../src/lib/base/ids.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { diskFull, type UnfitCause } from '../../../../src/server/cluster/fitness/fitness.js';
import { AppendLoad } from '../../../../src/server/cluster/leadership/append-load.js';
import { PlacementController } from '../../../../src/server/cluster/placement/placement-controller.js';
import { supportedFeatureLevel } from '../../../../src/core/metadata/index.js';
import { Cluster, describeNode, initialize } from '../../../core/metadata/support/cluster.js';
import { ManualClock } from '../../../support/manual-clock.js';
import type { NodeId, PartitionId, ReplicaId } from '../../../../src/lib/base/ids.js';
import type { ClusterState } from '../../../../src/core/metadata/index.js';
import type { MetadataProposals } from '../../../../src/server/cluster/common/metadata-proposals.js';
import type { TransferRequest } from '../../../../src/server/cluster/leadership/transfers.js';

const [n1, n2, n3] = [1, 2, 3].map(asNodeId) as [NodeId, NodeId, NodeId];

let clock: ManualClock;
let state: ClusterState;
let leaders: Map<PartitionId, NodeId>;
let levels: Map<NodeId, number>;
let full: Set<NodeId>;
let unfit: Map<NodeId, UnfitCause[]>;
let isHeld: boolean;
let arriving: NodeId[];
let proposed: { readonly type: string }[];
let transfers: { readonly from: NodeId; readonly request: TransferRequest }[];
let stalled: Set<PartitionId>;
let unwilling: ReplicaId | undefined;
let plans: number;
let controller: PlacementController;

beforeEach(() => {
  clock = new ManualClock();
  const cluster = new Cluster();
  cluster.accept(initialize([1, 2, 3].map((id) => describeNode(id, { featureLevel: supportedFeatureLevel }))));
  state = { ...cluster.state, featureLevel: supportedFeatureLevel };
  leaders = new Map([...state.partitions.values()].map(({ id, replicas }) => [id, replicas[0]?.nodeId ?? n1]));
  levels = new Map([n2, n3].map((id) => [id, supportedFeatureLevel]));
  full = new Set();
  unfit = new Map();
  isHeld = false;
  arriving = [];
  proposed = [];
  transfers = [];
  stalled = new Set();
  unwilling = undefined;
  plans = 0;
  controller = new PlacementController({
    environment: { clock, logger: noLogger, random: { nextUint32: () => 7 } },
    nodeId: n1,
    featureLevel: supportedFeatureLevel,
    proposals: {
      propose: async (command: { readonly type: string }) => void proposed.push(command),
    } as unknown as MetadataProposals,
    view: {
      state: undefined,
      lostVersion: 0,
      get leaderState() {
        return state;
      },
    },
    links: {
      get hellos() {
        return new Map([...levels].map(([id, featureLevel]) => [id, { featureLevel }]));
      },
    },
    joins: {
      get arriving() {
        return arriving;
      },
    },
    leaders: {
      leaderOf: (partitionId) => {
        if (partitionId === [...state.partitions.keys()][0]) plans += 1;
        return leaders.get(partitionId);
      },
    },
    zones: { hasStrictZones: false },
    leadership: {
      causesOf: (nodeId) => (full.has(nodeId) ? [diskFull] : (unfit.get(nodeId) ?? [])),
      load: new AppendLoad(clock, () => []),
      isHeld: () => isHeld,
      transfer: async (from, request) => {
        transfers.push({ from, request });
        if (stalled.has(request.partitionId) || request.replicaId === unwilling)
          throw new LogboomError('TRANSFER_FAILED', 'it does not take over');
      },
    },
  });
  controller.run();
});

afterEach(() => controller.stop());

async function pass(ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 100) await clock.advance(100);
}

/** Half of the lookups are of a plan; the others see that there is none to be made. */
const plansIn = async (ms: number): Promise<number> => {
  const before = plans;
  const looksBefore = clock.monotonicMs();
  await pass(ms);
  const looks = (clock.monotonicMs() - looksBefore) / 500;
  return plans - before - looks;
};

test('a cluster at rest is planned for once, and again as soon as anything has changed', async () => {
  await pass(120_000);
  expect([proposed, transfers]).toEqual([[], []]);
  expect(await plansIn(10_000)).toBeLessThanOrEqual(1);
  leaders.set(asPartitionId(1), leaders.get(asPartitionId(1)) === n2 ? n3 : n2);
  await pass(1000);
  expect(transfers).toHaveLength(1);
});

test.for<[string, UnfitCause[]]>([
  ['the preferred node is unfit', [{ code: 'UNREACHABLE', message: '' }]],
  ['the preferred replica is damaged', [{ code: 'DAMAGE', message: '', partitionId: asPartitionId(1) }]],
  ["an operator's transfer holds", []],
])('neither a leadership nor a replica moves while %s', async ([, causes]) => {
  await pass(15_000);
  const preferred = leaders.get(asPartitionId(1))!;
  unfit.set(preferred, causes);
  isHeld = causes.length === 0;
  leaders.set(asPartitionId(1), preferred === n2 ? n3 : n2);
  await pass(30_000);
  expect([proposed, transfers]).toEqual([[], []]);
  unfit.clear();
  isHeld = false;
  await pass(11_000);
  expect(transfers[0]?.request.partitionId).toBe(1);
});

test('a leadership does not come back to a node that has no room for appends, until it has had some for a while', async () => {
  await pass(120_000);
  const partition = asPartitionId(1);
  const preferred = leaders.get(partition)!;
  full.add(preferred);
  leaders.set(partition, preferred === n2 ? n3 : n2);
  await pass(120_000);
  expect(transfers).toEqual([]);
  full.clear();
  await pass(5000);
  expect(transfers).toEqual([]);
  await pass(120_000);
  expect(transfers[0]).toMatchObject({ request: { partitionId: partition } });
});

test('a replica that does not take over is asked ever more rarely, for nothing is appended meanwhile, and others get their turn', async () => {
  await pass(120_000);
  const [one, two] = [1, 2].map(asPartitionId) as [PartitionId, PartitionId];
  for (const partition of [one, two]) leaders.set(partition, leaders.get(partition) === n2 ? n3 : n2);
  stalled.add(one);
  await pass(600_000);
  const asked = (partition: PartitionId): number =>
    transfers.filter(({ request }) => request.partitionId === partition).length;
  expect(asked(one)).toBeGreaterThan(3);
  expect(asked(one)).toBeLessThan(10);
  expect(asked(two)).toBeGreaterThan(0);
  stalled.clear();
  const before = asked(one);
  await pass(600_000);
  expect(asked(one)).toBeGreaterThan(before);
});

test('a leadership that must leave its node goes to another replica when the first does not take over', async () => {
  await pass(120_000);
  const partition = asPartitionId(1);
  const from = leaders.get(partition)!;
  const asked = (): (ReplicaId | undefined)[] =>
    transfers.filter(({ request }) => request.partitionId === partition).map(({ request }) => request.replicaId);
  unwilling = state.partitions.get(partition)!.replicas.find(({ nodeId }) => nodeId !== from)!.replicaId;
  const node = state.nodes.get(from)!;
  state = { ...state, nodes: new Map([...state.nodes, [from, { ...node, state: 'draining' as const }]]) };
  await pass(4500);
  expect(asked()[0]).toBe(unwilling);
  expect(asked()[1]).not.toBe(unwilling);
  expect(asked()[1]).toBeDefined();
});

test('a node that falls silent is noticed at rest', async () => {
  await pass(120_000);
  levels.delete(n3);
  const [draining] = [...state.nodes.values()].filter(({ id }) => id === n2);
  state = { ...state, nodes: new Map([...state.nodes, [n2, { ...draining!, state: 'draining' as const }]]) };
  await pass(60_000);
  // What must leave the draining node goes nowhere near the silent one.
  expect(transfers.length).toBeGreaterThan(0);
  expect(transfers.every(({ from }) => from === n2)).toBe(true);
});

test('a node that is only arriving is given its replica of the metadata, and a silent one is not', async () => {
  const cluster = new Cluster();
  cluster.accept(initialize([1, 2, 3, 4].map((id) => describeNode(id, { featureLevel: supportedFeatureLevel }))));
  state = { ...cluster.state, featureLevel: supportedFeatureLevel };
  const given = (): unknown[] => proposed.filter(({ type }) => type === 'set-placement');
  // Until it has been silent for long enough it may be there.
  await pass(10_000);
  proposed.length = 0;
  await pass(10_000);
  expect(given()).toEqual([]);
  arriving = [asNodeId(4)];
  await pass(10_000);
  expect(given()[0]).toMatchObject({
    partitionId: 0,
    desired: [{ nodeId: 1 }, { nodeId: 2 }, { nodeId: 3 }, { nodeId: 4, role: 'learner' }],
  });
});

test('the feature level waits for a node that has come back with an older build than the table knows of', async () => {
  state = { ...state, featureLevel: supportedFeatureLevel - 1 };
  levels.set(n3, supportedFeatureLevel - 1);
  await pass(5000);
  expect(proposed.filter(({ type }) => type === 'raise-feature-level')).toEqual([]);
  levels.set(n3, supportedFeatureLevel);
  await pass(1000);
  expect(proposed).toContainEqual({ type: 'raise-feature-level', level: supportedFeatureLevel });
});
