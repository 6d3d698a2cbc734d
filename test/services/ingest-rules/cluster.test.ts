/** Ingest rules on three nodes with tokens, in this process. The cases share one cluster, and run in order. */
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ProtobufWriter } from '../../../src/lib/base/protobuf.js';
import { encodeRecordSet, textRecord } from '../../core/streams/support/records.js';
import { freePorts } from '../../integration/support/free-ports.js';
import { eventually } from '../../support/patience.js';
import { authorizationOf, RawClient, tokensFileOf } from '../../support/secured-node.js';
import { batchOf, startTestNode, type TestNode } from '../../support/test-node.js';
import { filesWith } from '../erasure/support.js';
import { callsOf } from '../groups/support.js';
import { command, manualFile, post, textsOf } from './support.js';

const tokens = {
  admin: { token: 'admin', grants: [{ streams: '*', rights: ['read', 'append', 'admin'] }], cluster: ['admin'] },
  narrow: { token: 'narrow', grants: [{ streams: ['logs', 'team-y'], rights: ['append'] }] },
} as const;
const file = manualFile.replace('maxTopics: 50', 'maxTopics: 2').replace('allWriters: true', '');
const nodes: TestNode[] = [];
let one: TestNode;
let root: string;
let firstPort: number;
const call = callsOf(() => one.node.api, { authorization: 'Bearer admin' });

async function start(index: number): Promise<void> {
  const listed = [0, 1, 2].map((each) => `${each + 1}@127.0.0.1:${firstPort + 4 * each + 2}`);
  const flags = [
    `--cluster-nodes=${listed.join(',')}`,
    '--partitions=1',
    '--api-enabled',
    `--node-id=${index + 1}`,
    `--port=${firstPort + 4 * index}`,
    `--security-tokens-file=${path.join(root, 'tokens.json')}`,
  ];
  nodes[index] = await startTestNode({ directory: path.join(root, `node-${index + 1}`), flags, isShared: true });
}

beforeAll(async () => {
  root = await mkdtemp(path.join(tmpdir(), 'logboom-server-'));
  await writeFile(path.join(root, 'tokens.json'), tokensFileOf(tokens));
  firstPort = await freePorts(12);
  await Promise.all([0, 1, 2].map(start));
  one = nodes[0]!;
  await eventually(() => call('CreateTopic', { name: 'security', shards: 3, ifNotExists: true }));
});

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  await rm(root, { recursive: true, force: true, maxRetries: 10 });
});

test('all nodes mask, including one that was stopped when the first rules came', async () => {
  await nodes[2]!.stop();
  await eventually(async () =>
    expect((await command(one, 'ingest-rules apply -', file)).errors).toContain('confirmed it: 3'),
  );
  await start(2);
  for (const [index, node] of nodes.toReversed().entries())
    expect(await post(node, `${index} password=hunter2`, `label=kind=audit&key=${index}`)).toMatchObject({
      accepted: 1,
    });
  expect(new Set(await textsOf(one, 'security'))).toEqual(new Set([0, 1, 2].map((index) => `${index} password=***`)));
  await eventually(async () => expect((await command(one, 'ingest-rules apply -', file)).code).toBe(0));
});

test('a line is not routed to a topic that its token may not append to', async () => {
  expect(await post(one, 'denied', 'label=team=x', 'narrow')).toMatchObject({
    accepted: 1,
    marks: [{ kind: 'route', message: 'line 1: not routed to team-x: the token may not append to it' }],
  });
});

test('the nodes share the limit of topics, and a token that may not create one takes nothing from it', async () => {
  expect(await post(one, 'denied', 'label=team=y', 'narrow')).toMatchObject({
    accepted: 1,
    marks: [{ message: expect.stringContaining('needs the admin right') as unknown }],
  });
  const lines = [0, 1, 2].map((index) => ['a', 'b'].map((name) => `{"team":"${name}${index}","token":"hunter2"}`));
  await Promise.all(nodes.map((node, index) => post(node, lines[index]!.join('\n'), 'format=json')));
  const teams = (await call('ListStreams', { prefix: 'team-' })).streams
    .map(({ name }) => name)
    .filter((name) => !name.includes('#'));
  expect(teams).toHaveLength(2);
  const stored = await Promise.all(['logs', ...teams].map((topic) => textsOf(one, topic)));
  expect(new Set(stored.flat())).toEqual(
    new Set(['denied', ...lines.flat().map((line) => line.replace('hunter2', '***'))]),
  );
});

test('a route creates its topic again after a deletion', async () => {
  await call('DeleteTopic', { name: 'security' });
  expect(await post(one, 'again', 'label=kind=audit')).toMatchObject({ accepted: 1 });
  expect(await textsOf(one, 'security')).toContain('again');
});

test('--reset-topics lets routes create topics again', async () => {
  await command(one, 'ingest-rules apply - --reset-topics', file);
  expect(await post(one, 'new', 'label=team=new')).not.toHaveProperty('marks');
});

test('a line is not routed to a stream with a fencing token', async () => {
  await call('CreateStream', { name: 'team-fenced', fencingToken: 'mine' });
  expect(await post(one, 'kept', 'label=team=fenced')).toMatchObject({
    accepted: 1,
    marks: [{ message: 'line 1: not routed to team-fenced: it has a fencing token' }],
  });
});

test('a producer that bypasses the masks is reported', async () => {
  const bypassed = async () => (await call('Diagnose', {})).findings.filter(({ code }) => code === 'MASKS_BYPASSED');
  expect(await bypassed()).toEqual([]);
  await post(nodes[1]!, 'password=bypassing', 'producer_id=p&record_number=0');
  await eventually(async () => expect(await bypassed()).toMatchObject([{ details: { topics: 'logs' } }]));
  expect((await command(one, 'status')).text).toContain('In the last hour');
  expect((await Promise.all(nodes.map((node) => node.metrics()))).join()).toContain(
    'unmasked_records_total{way="producer"} 1',
  );
});

test('an unmasked gRPC append is counted once, even if it is forwarded', async () => {
  // Two of these appends are forwarded to the leader.
  const records = new ProtobufWriter().message(1, new ProtobufWriter().string(1, 'paced')).finish();
  const paced = { stream: 'logs', batch: { records }, paced: true };
  for (const { node } of nodes) await callsOf(() => node.api, { authorization: 'Bearer admin' })('Append', paced);
  const metrics = (await Promise.all(nodes.map((node) => node.metrics()))).join();
  const counts = [...metrics.matchAll(/unmasked_records_total\{way="grpc"\} (\d+)/g)];
  expect(counts.reduce((sum, [, count]) => sum + Number(count), 0)).toBe(3);
});

test("a producer's retry is a repeat through any node, under another leader, and after the masks have changed", async () => {
  const apply = (text: string) =>
    eventually(async () => expect((await command(one, 'ingest-rules apply -', text)).code).toBe(0));
  const send = (node: TestNode, word = 'numbered') =>
    post(node, `${word} password=hunter2 4111111111111111`, 'producer_id=masked&record_number=0');
  await apply(manualFile);
  expect(await send(one)).toMatchObject({ accepted: 1, repeated: 0 });
  for (const node of nodes) expect(await send(node)).toMatchObject({ repeated: 1 });
  await apply(manualFile.replace('[card]', '[number]'));
  // Each node stops once, so one of them was the leader.
  for (const index of [1, 2, 0]) {
    await nodes[index]!.stop();
    const other = nodes[(index + 1) % 3]!;
    await eventually(async () => expect(await send(other)).toMatchObject({ repeated: 1 }));
    await start(index);
  }
  one = nodes[0]!;
  await eventually(async () => expect(await send(one, 'other')).toMatchObject({ status: 409 }));
  expect((await textsOf(one, 'logs')).filter((text) => text.startsWith('numbered'))).toEqual([
    'numbered password=*** [card]',
  ]);
});

test('only a node is believed when it says that the rules have seen its records', async () => {
  const counted = async (): Promise<number> => {
    const metrics = (await Promise.all(nodes.map((node) => node.metrics()))).join();
    const counts = [...metrics.matchAll(/rule_records_total\{.*mask\[0\].*\} (\d+)/g)];
    return counts.reduce((sum, [, count]) => sum + Number(count), 0);
  };
  // A record that was masked again at the leader would be counted twice. The long line goes there in a call of its own.
  const before = await counted();
  const long = randomBytes(100_000).toString('base64');
  for (const node of nodes) for (const rest of ['', long]) await post(node, `own password=hunter2 ${rest}`);
  expect((await counted()) - before).toBe(6);

  const append = { stream: 'logs', batch: batchOf(['claimed password=hunter2']), fromIngest: true };
  const headers = authorizationOf('admin');
  const asNode = authorizationOf('admin');
  asNode.set('logboom-forwarded-by', '1');
  asNode.set('logboom-made-by', '1 wrong');
  for (const { node } of nodes) {
    const client = new RawClient(node.addresses.grpc);
    expect(await client.open('Append', append, headers).ended).toBeUndefined();
    const session = client.open('AppendSession', { requestId: 1, append }, headers);
    await session.until(1);
    session.end();
    // Only the leader takes a call that is marked as forwarded.
    await client.open('Append', append, asNode).ended;
  }
  const claimed = (await textsOf(one, 'logs')).filter((text) => text.startsWith('claimed'));
  expect(claimed).toEqual(Array.from({ length: 7 }, () => 'claimed password=***'));
});

test('only a node is believed when it gives an append an id', async () => {
  const id = { sender: 7, slot: 0, number: 1, oldestOpen: 1, sentMs: Date.now(), isRetry: true };
  const append = { stream: 'logs', batch: batchOf(['with id']), id };
  const ofNode = { ...append, batch: { records: encodeRecordSet([textRecord('with id')]) } };
  const count = async (): Promise<number> => (await textsOf(one, 'logs')).filter((text) => text === 'with id').length;
  for (const { node } of nodes) await node.api.call('Append', ofNode, { authorization: 'Bearer admin' });
  expect(await count()).toBe(1);

  const headers = authorizationOf('admin');
  const asNode = authorizationOf('admin');
  asNode.set('logboom-forwarded-by', '1');
  asNode.set('logboom-made-by', '1 wrong');
  for (const { node } of nodes) {
    const client = new RawClient(node.addresses.grpc);
    expect(await client.open('Append', append, headers).ended).toBeUndefined();
    const session = client.open('AppendSession', { requestId: 1, append }, headers);
    await session.until(1);
    session.end();
    expect(await client.open('Append', append, asNode).ended).toBeDefined();
    const own = node.api.openAppendSession({ authorization: 'Bearer admin' });
    expect(await own.append(ofNode)).toMatchObject({ repeated: true });
    await own.close();
  }
  expect(await count()).toBe(7);
});

test('no file of any node holds the masked text', async () => {
  for (const { directory } of nodes) {
    await eventually(async () => expect(await filesWith(directory, 'bypassing')).not.toEqual([]));
    expect(await filesWith(directory, 'hunter2')).toEqual([]);
  }
});
