/** Calls over simulated links end when those of `src/core/transport/http2` do, long before a distant deadline. */
import { crc32 } from 'node:zlib';
import { beforeEach, expect, it } from 'vitest';
import { RandomStream } from '../../cluster-sim/engine/random.js';
import { World } from '../../cluster-sim/engine/world.js';
import { fairWeather, Network } from '../../cluster-sim/network/network.js';
import { LinkFabric, SimulatedLinks } from '../../cluster-sim/network/simulated-links.js';
import { NodeClock } from '../../cluster-sim/nodes/node-clock.js';
import { settleLater } from '../../cluster-sim/simulated-clock.js';
import { defaultLinkOptions } from '../../src/core/transport/common/options.js';
import { asNodeId } from '../../src/lib/base/ids.js';

const callee = asNodeId(2);
const workMs = 20_000;
const deadlineMs = 60_000;
const noticedMs = defaultLinkOptions.pingTimeoutMs + 2 * defaultLinkOptions.pingIntervalMs;
const broken = { reason: 'NODE_UNREACHABLE', facts: { outcome: 'unknown' } };

let world: World;
let network: Network;
let fabric: LinkFabric;
let hasPower: boolean;
let caller: SimulatedLinks;
/** The answer or the error; undefined while the call is under way. */
let outcome: unknown;

async function start(machine: number): Promise<SimulatedLinks> {
  const clock = new NodeClock(world, 0, 0);
  const links = new SimulatedLinks({
    fabric,
    machine,
    environment: { random: new RandomStream(1, `node-${machine}`), clock, crc32 },
    clock,
    options: defaultLinkOptions,
    undeferredBytesMax: 1024,
    takesData: true,
    host: {
      identity: () => ({ nodeId: asNodeId(machine), incarnation: 'first', clusterId: 'cluster', featureLevel: 1 }),
      admit: () => undefined,
      deliver: () => {},
      onNodeHeartbeat: () => {},
      onUnreachable: () => {},
    },
    onSent: () => {},
    isUnheard: () => false,
    onDelivered: () => {},
    watch: (_partitionId, deliver) => deliver(),
    onBroken: () => {},
    onBug: (error) => expect.unreachable(String(error)),
  });
  await links.run();
  return links;
}

const pass = (durationMs: number): Promise<void> => settleLater(world, () => world.sleep(durationMs));

function call(): void {
  const note = (result: unknown): void => void (outcome = result);
  caller.call(callee, 'slow', Uint8Array.of(7), { timeoutMs: deadlineMs }).then(note, note);
}

beforeEach(async () => {
  world = new World();
  network = new Network(world, new RandomStream(1, 'network'), fairWeather);
  hasPower = true;
  fabric = new LinkFabric(world, network, () => hasPower);
  outcome = undefined;
  caller = await start(1);
  const handle = (request: Uint8Array): Promise<Uint8Array> => world.sleep(workMs).then(() => request);
  (await start(callee)).handle('slow', { kind: 'unary', access: 'members', requestBytesMax: 1, handle });
  caller.setPeer(callee, { host: 'node-2', port: 7402 });
  await pass(100);
});

it('a slow call is answered over a sound connection', async () => {
  call();
  await pass(workMs + 1000);
  expect(outcome).toEqual(Uint8Array.of(7));
});

it.each<[string, () => unknown]>([
  ['the other process dies', () => fabric.end(callee)],
  [
    'the other machine loses power',
    () => {
      hasPower = false;
      fabric.end(callee);
    },
  ],
  ['the network is cut', () => network.cut([{ from: 2, to: 1 }])],
  ['the peer is removed', () => caller.removePeer(callee)],
])('a call ends with its connection when %s', async (_what, fault) => {
  call();
  await pass(500);
  fault();
  await pass(noticedMs);
  expect(outcome).toMatchObject(broken);
});

it.each([
  ['request', 0, { from: 1, to: 2 }],
  ['answer', workMs - 500, { from: 2, to: 1 }],
])('a call whose %s is lost ends although the connection stays', async (_what, afterMs, direction) => {
  call();
  if (afterMs > 0) await pass(afterMs);
  const mend = network.cut([direction]);
  await pass(1000);
  mend();
  await pass(noticedMs);
  expect(caller.status).toMatchObject([{ state: 'connected' }]);
  expect(outcome).toMatchObject(broken);
});

it('a process that has died learns nothing of its call', async () => {
  call();
  await pass(500);
  fabric.end(1);
  caller.parts.clock.endProcess();
  await pass(deadlineMs);
  expect(outcome).toBeUndefined();
});
