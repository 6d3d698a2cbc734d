/** A limited link: its connections share a rate and a buffer, and what does not fit waits in its own connection. */
import { beforeEach, expect, test } from 'vitest';
import { inMacrotask } from '../../cluster-sim/cli/run-range.js';
import { RandomStream } from '../../cluster-sim/engine/random.js';
import { World } from '../../cluster-sim/engine/world.js';
import { fairWeather, Network, type Channel } from '../../cluster-sim/network/network.js';

const weather = { ...fairWeather, latencyMsMin: 0, latencyMsMax: 0, bytesPerMs: 100, bufferMs: 200 };

let world: World;
let network: Network;
let arrivedMs: Map<string, number>;

beforeEach(() => {
  world = new World();
  network = new Network(world, new RandomStream(1, 'network'), weather);
  arrivedMs = new Map();
});

const send = (channel: Channel, name: string, bytes: number): void =>
  channel.send(bytes, () => arrivedMs.set(name, world.nowMs));
const runUntil = (untilMs: number): Promise<void> => inMacrotask(() => world.run(untilMs));

test('a small message waits for the buffer on another connection, and for everything on the same one', async () => {
  const bulk = network.open(1, 2);
  send(bulk, 'bulk', 1_000_000);
  send(bulk, 'behind', 100);
  send(network.open(1, 2), 'beside', 100);
  send(network.open(2, 1), 'back', 100);
  await runUntil(20_000);
  expect([...arrivedMs.keys()]).toEqual(['back', 'beside', 'bulk', 'behind']);
  expect(arrivedMs.get('back')).toBe(1);
  expect(arrivedMs.get('beside')).toBeGreaterThan(200);
  expect(arrivedMs.get('beside')).toBeLessThan(230);
  expect(arrivedMs.get('behind')).toBeCloseTo(10_002);
  expect(network.lastFaultMs).toBe(-Infinity);
});

test('connections share the rate evenly', async () => {
  send(network.open(1, 2), 'long', 1_000_000);
  await runUntil(1000);
  send(network.open(1, 2), 'short', 100_000);
  await runUntil(20_000);
  expect(arrivedMs.get('short')).toBeCloseTo(1000 + 200 + 2000, -2);
  expect(arrivedMs.get('long')).toBeCloseTo(11_000);
});

test('a new rate holds for what is not in the buffer yet', async () => {
  send(network.open(1, 2), 'bulk', 1_000_000);
  await runUntil(4800);
  network.slow(1, 2, 0, 1000);
  await runUntil(20_000);
  expect(arrivedMs.get('bulk')).toBeCloseTo(5000 + 500, -2);
});

test('a closed connection frees the link', async () => {
  const closed = network.open(1, 2);
  send(closed, 'dropped', 1_000_000);
  send(network.open(1, 2), 'kept', 100_000);
  closed.close();
  await runUntil(20_000);
  expect([...arrivedMs.keys()]).toEqual(['kept']);
  expect(arrivedMs.get('kept')).toBeCloseTo(200 + 1000, -2);
});
