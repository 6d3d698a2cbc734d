import { createServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { crc32 } from 'node:zlib';
import { describe, expect, it, onTestFinished } from 'vitest';
import { asNodeId, asPartitionId } from '../../../src/lib/base/ids.js';
import { decodeMessages, FrameAssembler } from '../../../src/core/transport/common/frame.js';
import { helloHeaders } from '../../../src/core/transport/common/identity.js';
import { appendOf, heartbeat, isConnected, roundsOf, startNode, statusOf, until } from './support/nodes.js';
import type { TestNodeSetup } from './support/nodes.js';
import { startProxy } from './support/proxy.js';

const p1 = asPartitionId(1);
const large = new Uint8Array(3 << 20).map((_, index) => index % 251);
const patient = { pingTimeoutMs: 60_000 };

/** The first node reaches the second through a proxy, and answers its calls with `large`. */
async function pair(options: TestNodeSetup['options']) {
  const [one, two] = [await startNode(1, { options }), await startNode(2, { options })];
  const served = { count: 0 };
  const handle = async () => (served.count++, large);
  one.links.handle('fetch', { kind: 'unary', access: 'members', requestBytesMax: 1, handle });
  const proxy = await startProxy(two.address);
  one.links.setPeer(two.id, proxy.address);
  two.links.setPeer(one.id, one.address);
  await until(() => isConnected(one, two) && isConnected(two, one), 'the links');
  const fetch = (more = {}) => two.links.call(one.id, 'fetch', new Uint8Array(), { isBackground: true, ...more });
  return { one, two, proxy, served, fetch };
}

it('heartbeats pass appends that cannot move', async () => {
  const { one, two, proxy } = await pair(patient);
  proxy.holdNewest(true);
  one.links.send(two.id, p1, [appendOf(large), heartbeat(1)]);
  one.links.sendNodeHeartbeat(7);
  await until(() => two.delivered.length + two.signsOfLife.length === 2, 'the heartbeats');
  expect(roundsOf(two)).toEqual([1]);
  expect(one.links.backlog(two.id, p1)?.roomBytes).toBeLessThan(0);
  proxy.holdNewest(false);
  await until(() => two.delivered.length === 2, 'the append');
  expect(one.links.backlog(two.id, p1)).toBeUndefined();
  expect(one.losses).toEqual([]);
});

it('a data connection that passes nothing ends the link, although the control connection is sound', async () => {
  const { one, two, proxy } = await pair({ pingTimeoutMs: 1000 });
  proxy.holdNewest(true);
  one.links.send(two.id, p1, [appendOf(large)]);
  await until(() => one.losses.length > 0, 'the end of the link');
  expect(one.losses[0]).toEqual({ node: two.id, partitions: 'all' });
  await until(() => isConnected(one, two), 'the next link');
  one.links.send(two.id, p1, [appendOf(large)]);
  await until(() => two.delivered.length === 1, 'the append');
});

describe('the large response to a background call', () => {
  it('takes the data connection, for longer than the timeout', async () => {
    const { proxy, served, fetch } = await pair(patient);
    proxy.holdNewest(true);
    const fetched = fetch({ timeoutMs: 1000 });
    const isOver = fetched.then(
      () => true,
      () => true,
    );
    await until(() => served.count === 1, 'the call');
    expect(await Promise.race([isOver, new Promise((resolve) => setTimeout(resolve, 1200, false))])).toBe(false);
    proxy.holdNewest(false);
    expect(Buffer.compare(await fetched, large)).toBe(0);
  });

  it('fails when that connection ends, or if it is too large', async () => {
    const { one, two, proxy, served, fetch } = await pair(patient);
    await expect(fetch({ responseBytesMax: 1 << 20 })).rejects.toMatchObject({ reason: 'MESSAGE_TOO_LARGE' });
    proxy.holdNewest(true);
    const fetched = fetch();
    await until(() => served.count === 2, 'the call');
    proxy.cut();
    await expect(fetched).rejects.toMatchObject({ reason: 'NODE_UNREACHABLE' });
    expect(statusOf(two, one).callsInFlight).toBe(0);
  });

  it("takes the call's own stream if there is no link back", async () => {
    const { one, two, fetch } = await pair(patient);
    one.links.setPeer(two.id, { host: '127.0.0.1', port: 1 });
    expect(Buffer.compare(await fetch(), large)).toBe(0);
  });
});

it('a peer that knows one connection gets everything over it, in order and in whole frames', async () => {
  const [paths, types]: [unknown[], string[]] = [[], []];
  const server = createServer().on('stream', (stream, headers) => {
    paths.push(headers[':path']);
    const identity = { nodeId: asNodeId(2), incarnation: 'i2', clusterId: 'c1', featureLevel: 1 };
    const hello = Object.entries(helloHeaders(identity, asNodeId(1))).filter(([name]) => name !== 'logboom-data');
    stream.respond({ ':status': 200, ...Object.fromEntries(hello) });
    const assembler = new FrameAssembler(crc32, 64 << 20);
    stream.on('error', () => {});
    stream.on('data', (chunk: Buffer) => {
      for (const { message } of assembler.push(chunk).flatMap(decodeMessages)) types.push(message.type);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const one = await startNode(1, { options: patient });
  one.links.setPeer(asNodeId(2), { host: '127.0.0.1', port: (server.address() as AddressInfo).port });
  one.links.send(asNodeId(2), p1, [appendOf(large), heartbeat(1)]);
  await until(() => types.length === 2, 'the messages that waited for the connection');
  one.links.send(asNodeId(2), p1, [appendOf(large), heartbeat(2)]);
  await until(() => types.length === 4, 'the later messages');
  expect(types).toEqual(['append', 'heartbeat', 'append', 'heartbeat']);
  expect(paths).toEqual(['/logboom.link.v1/messages']);
});
