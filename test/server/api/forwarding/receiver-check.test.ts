/** Calls between nodes at whose address somebody else answers. */
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer as createHttp2Server, type Http2Stream, type IncomingHttpHeaders } from 'node:http2';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { credentials } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { makeGrpcClient } from '../../../../src/client/common/channels.js';
import { asNodeId, asPartitionId } from '../../../../src/lib/base/ids.js';
import { nodeEnvironmentParts } from '../../../../src/lib/platform/node-environment.js';
import { methods } from '../../../../src/lib/proto/methods.js';
import { makeNodeChannels } from '../../../../src/server/api/forwarding/node-channels.js';
import { pingPath } from '../../../../src/server/api/forwarding/receiver-check.js';
import { RemoteCalls } from '../../../../src/server/api/forwarding/remote-calls.js';
import { UpstreamSession } from '../../../../src/server/api/forwarding/routed-appends.js';
import { FakeServer } from '../../../client/fake-server.js';
import { patienceMs } from '../../../support/patience.js';
import { tokensFileOf } from '../../../support/secured-node.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { startTestNode } from '../../../support/test-node.js';
import type { Receiver } from '../../../../src/lib/proto/receiver-headers.js';
import type { Leaders } from '../../../../src/server/cluster/leadership/leaders.js';

const partitionId = asPartitionId(1);
const nothing = Buffer.alloc(0);

function callerOf(address: string, receiverOf: () => Receiver) {
  const { clock } = nodeEnvironmentParts;
  const channels = makeNodeChannels(() => credentials.createInsecure(), { clock, makeGrpcClient });
  onTestFinished(() => channels.close());
  const leaders = { watch: () => () => {} } as unknown as Leaders;
  const remote = new RemoteCalls({ nodeId: 9, channels, streamChannels: channels, leaders, clock, receiverOf });
  const node = { nodeId: asNodeId(1), address };
  const { signal } = new AbortController();
  const call = {
    partitionId,
    isIdempotent: false,
    outlivesLeadership: false,
    signal,
    deadlineUnixMs: Infinity,
    authorization: undefined,
  };
  const probe = () => remote.probe(node, { ...call, path: methods.DescribeCluster.path, timeoutMs: patienceMs });
  const expectRefusals = async (code: string, who: string): Promise<void> => {
    const failure = `${who} answers at ${address}`;
    const notSent = { reason: 'NOT_LEADER', message: expect.stringContaining(failure) as string };
    await expect(remote.unary(node, { ...call, path: methods.Append.path }, nothing)).rejects.toMatchObject(notSent);
    const tail = remote.stream(node, { ...call, path: methods.Tail.path }, nothing, { write: async () => {} });
    await expect(tail).rejects.toMatchObject(notSent);
    const session = new UpstreamSession({ remote, authorization: undefined }, node, () => {});
    const answer = await session.send(partitionId, { message: nothing, requestId: Uint8Array.of(1), append: nothing });
    expect(answer.toString()).toContain('NOT_LEADER');
    expect(await probe()).toEqual({ code, failure });
  };
  return { ping: () => remote.ping(node, patienceMs), probe, expectRefusals };
}

test.each([false, true])('a node refuses every kind of call that names another (tokens: %s)', async (hasTokens) => {
  const tokensFile = `${await temporaryDirectory()}/tokens.json`;
  await writeFile(tokensFile, tokensFileOf({ owner: { token: 'owner', cluster: ['admin'] } }));
  const { node } = await startTestNode({
    flags: ['--cluster-link-host=127.0.0.1', ...(hasTokens ? [`--security-tokens-file=${tokensFile}`] : [])],
  });
  const { clusterId } = await node.api.call('DescribeCluster', {}, { authorization: 'Bearer owner' });
  for (const [wrong, code, who] of [
    [{ clusterId: 'other' }, 'CLUSTER_MISMATCH', 'another cluster'],
    [{ nodeId: 2 }, 'NODE_MISMATCH', 'node 1'],
    [{ linkAddress: 'clone:7402' }, 'NODE_MISMATCH', 'a node with its id but another peer address'],
  ] as const) {
    let named: Receiver = { clusterId, nodeId: 1 };
    const caller = callerOf(node.addresses.grpc, () => named);
    // After this ping the caller trusts the connection, so only the receiver can refuse.
    expect(await caller.ping()).toBeUndefined();
    named = { ...named, ...wrong };
    await caller.expectRefusals(code, who);
    expect(await caller.ping()).toContain(who);
  }
});

test('a server that checks nothing gets requests only if it describes itself as the receiver', async () => {
  const older = await new FakeServer().start();
  onTestFinished(() => older.stop());
  older.cluster = () => ({ answeredBy: 1 });
  const naming = (clusterId: string, nodeId: number) => callerOf(older.address, () => ({ clusterId, nodeId }));
  await naming('other', 1).expectRefusals('CLUSTER_MISMATCH', 'another cluster');
  await naming('fake', 2).expectRefusals('NODE_MISMATCH', 'node 1');
  expect(new Set(older.requests.map(({ method }) => method))).toEqual(new Set(['DescribeCluster']));
  expect(await naming('fake', 1).probe()).toHaveProperty('answer');
});

/** A node behind a relay, and a caller that is connected to it. After `reboot`, new connections may lead to another port. */
async function rebootableNode() {
  const { node } = await startTestNode({ flags: ['--cluster-link-host=127.0.0.1'] });
  const { clusterId } = await node.api.call('DescribeCluster', {}, {});
  let port = Number(node.addresses.grpc.split(':').at(-1));
  const sockets: Socket[] = [];
  const relay = createServer((socket) => {
    const inner = connect(port, '127.0.0.1');
    sockets.push(socket);
    socket.pipe(inner).pipe(socket);
    socket.on('error', () => {}).on('close', () => inner.destroy());
    inner.on('error', () => {});
  });
  const caller = callerOf(`127.0.0.1:${await listen(relay)}`, () => ({ clusterId, nodeId: 1 }));
  expect(await caller.ping()).toBeUndefined();
  const reboot = (nextPort = port): void => {
    port = nextPort;
    // A machine that has lost power closes no connection. It resets each one when its next packet arrives.
    for (const socket of sockets)
      socket
        .unpipe()
        .on('data', () => socket.resetAndDestroy())
        .resume();
  };
  return { caller, reboot, sockets };
}

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

test('a node answers the first ping after its machine has rebooted', async () => {
  const { caller, reboot, sockets } = await rebootableNode();
  reboot();
  expect(await caller.ping()).toBeUndefined();
  expect(sockets).toHaveLength(2);
});

test('a stranger at the address of a rebooted machine gets only pings until it has answered one', async () => {
  const { caller, reboot, sockets } = await rebootableNode();
  const stranger = createHttp2Server();
  const nextPath = async (): Promise<unknown> => {
    const [stream, headers] = (await once(stranger, 'stream')) as [Http2Stream, IncomingHttpHeaders];
    stream.on('error', () => {});
    return headers[':path'];
  };
  reboot(await listen(stranger));
  const pinged = caller.ping();
  expect(await nextPath()).toBe(pingPath);
  const probed = caller.probe();
  expect(await nextPath()).toBe(pingPath);
  for (const socket of sockets) socket.destroy();
  expect(await pinged).toBeDefined();
  expect(await probed).toHaveProperty('failure');
});
