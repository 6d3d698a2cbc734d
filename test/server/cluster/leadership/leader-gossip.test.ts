/** Who is told what this node leads, and when. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { asNodeId, asPartitionId } from '../../../../src/lib/base/ids.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { diskFull, stopping, type UnfitCause } from '../../../../src/server/cluster/fitness/fitness.js';
import { LeaderGossip } from '../../../../src/server/cluster/leadership/leader-gossip.js';
import { ManualClock } from '../../../support/manual-clock.js';
import type { NodeId, PartitionId } from '../../../../src/lib/base/ids.js';
import type { PeerCallContext } from '../../../../src/core/transport/index.js';
import type { Led } from '../../../../src/server/cluster/leadership/leader-gossip.js';

const [n2, n3] = [2, 3].map(asNodeId) as [NodeId, NodeId];
const led = (partition: number, term: number): Led => ({
  partitionId: asPartitionId(partition),
  term,
  waitsFor: '',
  isHeld: partition === 2,
});

let clock: ManualClock;
let leads: Led[];
let peers: Map<NodeId, unknown>;
let calls: NodeId[];
let failing: Set<NodeId>;
let newest: Uint8Array;
let causes: UnfitCause[];
let load: Map<PartitionId, number>;
let gossip: LeaderGossip;

beforeEach(async () => {
  clock = new ManualClock();
  leads = [led(1, 4), led(2, 7)];
  peers = new Map([n2, n3].map((id) => [id, {}]));
  calls = [];
  failing = new Set();
  causes = [];
  load = new Map();
  gossip = new LeaderGossip({
    environment: { clock, logger: noLogger },
    led: () => leads,
    causes: () => causes,
    load: () => load,
    unsteady: () => new Map(),
    strictZones: true,
    isRemoved: () => false,
    peers: () => peers,
    call: async (nodeId, request) => {
      calls.push(nodeId);
      newest = request;
      if (failing.has(nodeId)) throw new LogboomError('NODE_UNREACHABLE', 'gone');
    },
  });
  gossip.run();
  await clock.advance(0);
});

afterEach(() => gossip.stop());

async function told(ms: number): Promise<readonly NodeId[]> {
  calls = [];
  for (let passed = 0; passed < ms; passed += 500) await clock.advance(500);
  return calls;
}

test('all are told at the start; then only what is new, and the same again now and then', async () => {
  expect(calls).toEqual([n2, n3]);
  expect(await told(8000)).toEqual([]);
  expect(await told(4000)).toEqual([n2, n3]);
});

test('a change is told at once', async () => {
  calls = [];
  leads = [led(1, 5)];
  gossip.changed();
  await clock.advance(1);
  expect(calls).toEqual([n2, n3]);
});

test('who has connected anew, or did not answer, is told at the next look', async () => {
  peers.set(n3, {});
  expect(await told(2500)).toEqual([n3]);
  failing.add(n2);
  leads = [led(1, 5)];
  gossip.changed();
  await clock.advance(1);
  failing.clear();
  expect(await told(2500)).toEqual([n2]);
});

test('what another node says of itself is known, and who watches hears of news only', async () => {
  causes = [diskFull];
  await told(2500);
  let removed = n3;
  const other = new LeaderGossip({
    environment: { clock, logger: noLogger },
    led: () => [],
    causes: () => [],
    load: () => new Map(),
    unsteady: () => new Map(),
    strictZones: false,
    isRemoved: (nodeId) => nodeId === removed,
    peers: () => new Map(),
    call: async () => {},
  });
  expect(other.hasStrictZones).toBe(false);
  let changes = 0;
  other.watch(() => (changes += 1));
  const { handler } = other;
  const context = { hello: { nodeId: n2 } } as unknown as PeerCallContext;
  await handler.handle(newest, context);
  await handler.handle(newest, context);
  expect([other.leaderOf(asPartitionId(2)), other.termOf(asPartitionId(2)), other.leaderOf(asPartitionId(3))]).toEqual([
    n2,
    7,
    undefined,
  ]);
  expect([other.causesOf(n2), other.causesOf(n3)]).toEqual([[diskFull], []]);
  expect([1, 2].map((id) => other.isHeld(asPartitionId(id)))).toEqual([false, true]);
  expect([other.isShortOfSpace(n2), other.isShortOfSpace(n3)]).toEqual([true, false]);
  expect(other.hasStrictZones).toBe(true);
  expect(changes).toBe(1);
  removed = n2;
  expect(other.hasStrictZones).toBe(false);
});

test('unfitness is told in the words of release 0.4.0 too, and those are understood', async () => {
  causes = [{ code: 'SLOW_DISK', message: 'slow' }];
  await told(2500);
  expect(JSON.parse(Buffer.from(newest).toString())).toContainEqual([-1, 0, '']);
  const { handler } = gossip;
  await handler.handle(Buffer.from('[[-1,0,""]]'), { hello: { nodeId: n2 } } as unknown as PeerCallContext);
  await handler.handle(Buffer.from('[[-1,0,""],[-2,0,""]]'), { hello: { nodeId: n3 } } as unknown as PeerCallContext);
  expect([gossip.causesOf(n2), gossip.causesOf(n3)]).toEqual([[stopping], [diskFull]]);
});

test('loads are told only while there are some, and count only while their node is connected', async () => {
  const idle = newest;
  load = new Map([[asPartitionId(2), 500_000]]);
  await told(2500);
  const { handler } = gossip;
  await handler.handle(newest, { hello: { nodeId: n2 } } as unknown as PeerCallContext);
  expect(gossip.loads).toEqual([load]);
  peers.delete(n2);
  expect(gossip.loads).toEqual([]);
  load = new Map();
  await told(2500);
  expect(newest).toEqual(idle);
});
