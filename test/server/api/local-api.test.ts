/** The internal API of a follower in a real three-node cluster, driven without gRPC. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import type { Api } from '../../../src/server/api/api.js';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { ProtobufWriter } from '../../../src/lib/base/protobuf.js';
import { shardName } from '../../../src/lib/base/shards.js';
import { loadConfiguration, startNode, type RunningNode } from '../../../src/node/index.js';
import { asBuffer } from '../../../src/lib/base/byte-buffer.js';
import { RecordSet } from '../../../src/lib/proto/generated/logboom/v1/streams.js';
import type { ResponseOf } from '../../../src/lib/proto/methods.js';
import { lokiJson } from '../../../src/services/protocols/loki/json-format.js';
import { freePorts } from '../../integration/support/free-ports.js';
import { tokensFileOf } from '../../support/secured-node.js';
import { startTestNode } from '../../support/test-node.js';
import { patienceMs } from '../../support/patience.js';

const owner = { authorization: 'Bearer owner' };
const reader = { authorization: 'Bearer reader' };
const tokens = tokensFileOf({
  owner: { token: 'owner', grants: [{ streams: '*', rights: ['admin', 'append', 'read'] }], cluster: ['admin'] },
  reader: { token: 'reader', grants: [{ streams: '*', rights: ['read'] }] },
});

function batchOf(...values: string[]) {
  const records = new ProtobufWriter();
  for (const value of values) records.message(1, new ProtobufWriter().string(1, value));
  return { records: asBuffer(records.finish()) };
}

const valuesOf = ({ batches }: Pick<ResponseOf<'Read'>, 'batches'>): string[] =>
  batches.flatMap(({ batch }) => RecordSet.decode(batch!.records!).records.map(({ value }) => value.toString()));

async function metric(node: RunningNode, name: string): Promise<number> {
  const text = await (await fetch(`${node.addresses.http}/metrics`)).text();
  const lines = text.split('\n').filter((line) => line.startsWith(name));
  return lines.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
}

describe('on a follower', () => {
  const directory = mkdtempSync(path.join(tmpdir(), 'logboom-api-'));
  let nodes: RunningNode[] = [];
  let leader: RunningNode;
  let follower: RunningNode;
  let api: Api;

  beforeAll(async () => {
    const tokensFile = path.join(directory, 'tokens.json');
    writeFileSync(tokensFile, tokens);
    const first = await freePorts(9);
    const ports = [first, first + 3, first + 6];
    const listed = ports.map((port, index) => `${index + 1}@127.0.0.1:${port + 2}`);
    const start = (port: number, index: number): Promise<RunningNode> => {
      const text = JSON.stringify({
        nodeId: index + 1,
        port,
        dataDir: path.join(directory, `node-${index + 1}`),
        partitions: 1,
        wal: { segmentBytes: '32MiB' },
        // Long enough that a busy machine does not change the leader under the tests.
        cluster: { nodes: listed, electionTimeoutMs: 3000 },
        append: { sessionInFlightItems: 8 },
        security: { tokensFile },
      });
      return startNode(loadConfiguration({ file: { path: 'test', text } }).configuration, { logger: noLogger });
    };
    nodes = await Promise.all(ports.map(start));
    const view = () => nodes[0]!.api.call('DescribeCluster', { ownView: true }, owner);
    const patiently = { timeout: patienceMs };
    // Nor is the leader to return to its preferred node.
    const setting = { name: 'leader-return-delay-ms', value: '3600000' };
    await vi.waitFor(() => nodes[0]!.api.call('SetClusterSetting', setting, owner), patiently);
    await vi.waitFor(async () => expect((await view()).leaders).toHaveLength(1), patiently);
    const leaderId = (await view()).leaders[0]!.node;
    leader = nodes[leaderId - 1]!;
    follower = nodes[leaderId % 3]!;
    api = follower.api;
    const create = (name: string) => api.call('CreateStream', { name, ifNotExists: true }, owner);
    for (const name of ['one', 'denied', 'session', 'tailed']) await vi.waitFor(() => create(name), patiently);
  });

  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.stop()));
    rmSync(directory, { recursive: true, force: true });
  });

  test('an append is forwarded to the leader, and read back as a page and as context', async () => {
    const appended = await api.call('Append', { stream: 'one', batch: batchOf('a', 'b', 'c') }, owner);
    expect(appended).toMatchObject({ firstSeq: 0, lastSeq: 2, repeated: false });
    expect(await metric(leader, 'logboom_grpc_calls_total{method="Append"')).toBe(1);
    expect(await metric(follower, 'logboom_grpc_calls_total{method="Append"')).toBe(0);
    expect(await metric(follower, 'logboom_append_records_total')).toBe(0);

    expect(valuesOf(await api.call('Read', { stream: 'one' }, reader))).toEqual(['a', 'b', 'c']);
    const around = await api.call('GetContext', { stream: 'one', seq: 1, after: 1 }, reader);
    expect(valuesOf(around)).toEqual(['b', 'c']);
  });

  test.each([
    [reader, 'PERMISSION_DENIED'],
    [{}, 'TOKEN_MISSING'],
    [{ authorization: 'Bearer guessed' }, 'TOKEN_INVALID'],
    [{ authorization: 'Bearer owner\n' }, 'TOKEN_MISSING'],
  ])('%j is refused with %s by the follower itself, and nothing is stored', async (context, reason) => {
    const request = { stream: 'denied', batch: batchOf('x') };
    await expect(api.call('Append', request, context)).rejects.toMatchObject({ reason });
    const session = api.openAppendSession(context);
    await expect(session.append(request)).rejects.toMatchObject({ reason });
    await session.close();
    await expect(api.call('DeleteStream', { name: 'denied' }, context)).rejects.toMatchObject({ reason });
    await expect(api.call('ListPartitions', {}, context)).rejects.toMatchObject({ reason });
    await expect(api.stream('VerifyPartition', { partition: 1 }, context).next()).rejects.toMatchObject({ reason });

    expect(await metric(leader, 'logboom_security_refused_total')).toBe(0);
    expect((await api.call('GetStream', { name: 'denied' }, owner)).stream).toMatchObject({ nextSeq: 0 });
  });

  test('pushes reach the leader on a session, and follow a change of their topic', async () => {
    const streams = [...'abcdefgh'].map((pod) => ({ stream: { pod }, values: [[`${Date.now()}000000`, 'x']] }));
    const body = Buffer.from(JSON.stringify({ streams }));
    const push = () =>
      follower.sink.write({ protocol: 'loki', topic: 'pushed', format: lokiJson, options: undefined, body }, owner);
    const countOf = async (shard: number) =>
      (await api.call('GetStream', { name: shardName('pushed', shard) }, owner)).stream?.nextSeq;
    const unaryCalls = () => metric(leader, 'logboom_grpc_calls_total{method="Append"');
    const before = await unaryCalls();
    await push();
    await push();
    expect([await countOf(0), await unaryCalls()]).toEqual([16, before]);
    await api.call('UpdateTopic', { name: 'pushed', shards: 2 }, owner);
    await expect.poll(() => push().then(() => countOf(1)), { timeout: patienceMs }).toBeGreaterThan(0);
  });

  test('a deadline further away than gRPC can express is forwarded as none', async () => {
    const context = { ...reader, deadlineUnixMs: Number.MAX_SAFE_INTEGER };
    expect((await api.call('GetStream', { name: 'denied' }, context)).stream).toMatchObject({ name: 'denied' });
  });

  test("the leader's error comes back with its reason and facts", async () => {
    await expect(api.call('Append', { stream: 'absent', batch: batchOf('x') }, owner)).rejects.toMatchObject({
      reason: 'STREAM_NOT_FOUND',
      facts: { stream: 'absent' },
    });
  });

  test('a session keeps the order, refuses at its limit, and outlives a refused append', async () => {
    const session = api.openAppendSession(owner);
    const values = Array.from({ length: 50 }, (_, index) => String(index));
    const append = (value: string) => session.append({ stream: 'session', batch: batchOf(value) });
    const answers = values.slice(0, 8).map(append);
    await expect(append('too many')).rejects.toMatchObject({ reason: 'QUEUE_FULL' });
    await session.ready();
    await expect(session.append({ stream: 'absent', batch: batchOf('x') })).rejects.toMatchObject({
      reason: 'STREAM_NOT_FOUND',
    });
    for (const value of values.slice(8)) {
      await session.ready();
      answers.push(append(value));
    }
    await session.close();
    expect((await Promise.all(answers)).map(({ firstSeq }) => String(firstSeq))).toEqual(values);
    expect(valuesOf(await api.call('Read', { stream: 'session' }, reader))).toEqual(values);
    await expect(append('late')).rejects.toMatchObject({ reason: 'CANCELLED' });
  });

  test('a tail follows appends, and leaving its loop ends it on the leader', async () => {
    const seen: string[] = [];
    for await (const page of api.stream('Tail', { stream: 'tailed', fromSeq: 0 }, reader)) {
      seen.push(...valuesOf(page));
      if (seen.length === 3) break;
      await api.call('Append', { stream: 'tailed', batch: batchOf(`line ${seen.length}`) }, owner);
    }
    expect(seen).toEqual(['line 0', 'line 1', 'line 2']);
    await expect.poll(() => metric(leader, 'logboom_tails')).toBe(0);
  });

  test('admin methods answer for the whole cluster', async () => {
    const { members } = await api.call('DescribeMembership', {}, owner);
    expect(members.map(({ id }) => id)).toEqual([1, 2, 3]);
    const messages = [];
    const request = { partition: 1, node: leader.identity.nodeId };
    for await (const message of api.stream('VerifyPartition', request, owner)) messages.push(message);
    expect(messages.at(-1)).toMatchObject({ done: true, damaged: [] });
  });
});

describe('on a single node', () => {
  async function started(flags: string[] = []) {
    const { node } = await startTestNode({ flags });
    await node.api.call('CreateStream', { name: 's' }, {});
    return { node, api: node.api };
  }
  const line = { stream: 's', batch: batchOf('x') };

  test('a call ends with its signal and with its deadline, and one that has ended is not begun', async () => {
    const { api } = await started();
    for (const [context, reason] of [
      [{ signal: AbortSignal.abort() }, 'CANCELLED'],
      [{ deadlineUnixMs: 1 }, 'DEADLINE_EXCEEDED'],
    ] as const) {
      await expect(api.call('DeleteStream', { name: 's' }, context)).rejects.toMatchObject({ reason });
      await expect(api.openAppendSession(context).append(line)).rejects.toMatchObject({ reason });
    }
    const controller = new AbortController();
    // Further away than a timer of Node reaches.
    const context = { signal: controller.signal, deadlineUnixMs: Date.now() + 40 * 86_400_000 };
    const tail = api.stream('Tail', { stream: 's' }, context);
    expect((await tail.next()).value).toMatchObject({ nextSeq: 0 });
    const next = tail.next();
    controller.abort();
    await expect(next).rejects.toMatchObject({ reason: 'CANCELLED' });

    const timed = async (): Promise<void> => {
      for await (const _ of api.stream('Tail', { stream: 's' }, { deadlineUnixMs: Date.now() + 50 }));
    };
    await expect(timed()).rejects.toMatchObject({ reason: 'DEADLINE_EXCEEDED' });
  });

  test('a request that cannot be encoded, or is too large, is refused by name', async () => {
    const { api } = await started(['--limits-batch-bytes=1MiB', '--limits-record-bytes=64KiB']);
    await expect(api.call('Read', { stream: 's', limit: -1 }, {})).rejects.toMatchObject({
      reason: 'INVALID_ARGUMENT',
    });
    await expect(api.call('Trim', { partition: 0.5 }, {})).rejects.toMatchObject({ reason: 'INVALID_ARGUMENT' });
    const large = { stream: 's', batch: { records: Buffer.alloc(2 << 20) } };
    await expect(api.call('Append', large, {})).rejects.toMatchObject({ reason: 'BATCH_TOO_LARGE' });
  });

  test('pages give back their share of the read budget', async () => {
    const { api } = await started();
    await api.call('Append', line, {});
    // Together many times the budget.
    for (let read = 0; read < 50; read++) {
      expect(valuesOf(await api.call('Read', { stream: 's', maxBytes: 64 << 20 }, {}))).toEqual(['x']);
    }
  });

  test('a drain ends tails and idle sessions, and refuses new calls', async () => {
    const { node, api } = await started();
    const session = api.openAppendSession({});
    const tail = api.stream('Tail', { stream: 's' }, {});
    await tail.next();
    await node.drain();
    await expect(tail.next()).rejects.toMatchObject({ reason: 'SHUTTING_DOWN' });
    await expect(session.append(line)).rejects.toMatchObject({ reason: 'SHUTTING_DOWN' });
    await expect(api.call('Append', line, {})).rejects.toMatchObject({ reason: 'SHUTTING_DOWN' });
  });
});
