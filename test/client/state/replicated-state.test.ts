/** A replicated state against a real node. The simulator's profile `state` adds kills and checks linearizability. */
import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { crc32 } from 'node:zlib';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { ClientError, LogboomClient, LogboomError } from '../../../src/client/index.js';
import type { ReplicatedState, ReplicatedStateOptions } from '../../../src/client/index.js';
import { nodePorts } from '../../../src/client/common/ports.js';
import { Connection } from '../../../src/client/routing/connection.js';
import { snapshotStreamOf } from '../../../src/client/state/snapshot-store.js';
import { slotCount } from '../../../src/core/metadata/common/limits.js';
import { slotOf } from '../../../src/lib/base/hash-slot.js';
import { startTestNode, type TestNode } from '../../support/test-node.js';

let directory: string;
let node: TestNode;
let client: LogboomClient;

beforeAll(async () => {
  const flags = ['--limits-record-bytes=1KiB', '--limits-attribute-bytes-per-record=512'];
  directory = await mkdtemp(path.join(tmpdir(), 'logboom-state-'));
  node = await startTestNode({ isShared: true, flags, directory });
  client = new LogboomClient({ address: node.node.addresses.grpc });
});

afterAll(async () => {
  await client.close();
  await node.stop();
  await rm(directory, { recursive: true, force: true, maxRetries: 10 });
});

type Options = Partial<ReplicatedStateOptions<string[]>>;

/** The state is the list of all records, so a record that is lost or applied twice shows. */
const open = (stream: string, options: Options = {}, on = client): Promise<ReplicatedState<string[]>> =>
  on.replicatedState<string[]>(stream, {
    name: 'list',
    initial: () => [],
    apply: (list, { text }) => [...list, text],
    serialize: (list) => JSON.stringify(list),
    deserialize: (bytes) => JSON.parse(bytes.toString()) as string[],
    trim: true,
    ...options,
  });

async function created(stream: string, ...records: string[]): Promise<void> {
  await client.streams.create(stream);
  for (const record of records) await client.append(stream, [record]);
}

const firstSeqOf = async (stream: string): Promise<number> => (await client.streams.get(stream)).firstSeq;
const snapshotsOf = (stream: string): string => snapshotStreamOf(stream, 'list');

function anotherClient(): LogboomClient {
  const other = new LogboomClient({ address: node.node.addresses.grpc });
  onTestFinished(() => other.close());
  return other;
}

test('the example keeps its keys when its stream is trimmed', async () => {
  const env = { ...process.env, LOGBOOM_ADDRESS: node.node.addresses.grpc };
  const run = async (...words: string[]): Promise<string> =>
    (await promisify(execFile)(process.execPath, ['examples/key-value/main.mjs', ...words], { env })).stdout;
  await created('kv', JSON.stringify({ key: 'colour', value: 'blue' }));
  await client.append('kv', Array(200).fill(JSON.stringify({ key: 'other', value: 'x' })) as string[]);
  expect(await run('compareAndSet', 'other', 'x', 'y')).toBe('true\n');
  expect(await firstSeqOf('kv')).toBeGreaterThanOrEqual(201);
  expect(await run('get', 'colour')).toBe('blue\n');
});

test('instances that write, snapshot and trim at once lose no update, and keep one snapshot', async () => {
  await created('race');
  const errors: Error[] = [];
  const options = { snapshotEvery: 5, onSnapshotError: (error: Error) => errors.push(error) };
  const sleeper = await open('race', { snapshotEvery: Infinity });
  const instances = await Promise.all([1, 2, 3].map(() => open('race', options)));
  const item = (index: number): string => String(index).padEnd(100, '.');
  await Promise.all(
    instances.map(async (instance) => {
      for (let round = 0; round < 8; round += 1)
        await instance.update((list) => [item(list.length)], { deadlineMs: 60_000 });
      await instance.snapshot();
    }),
  );
  const expected = Array.from({ length: 24 }, (_, index) => item(index));
  expect(await firstSeqOf('race')).toBe(24);
  expect(await sleeper.read()).toEqual(expected);
  expect(await (await open('race')).read()).toEqual(expected);
  const { firstSeq, nextSeq } = await client.streams.get(snapshotsOf('race'));
  expect(nextSeq - firstSeq).toBe(Math.ceil(JSON.stringify(expected).length / 768));
  expect(errors).toEqual([]);
});

test('without trim, the records stay and only old snapshots go', async () => {
  await created('kept', 'a');
  const instance = await open('kept', { trim: false });
  await instance.snapshot();
  await instance.update(() => ['b']);
  await instance.snapshot();
  expect([await firstSeqOf('kept'), await firstSeqOf(snapshotsOf('kept'))]).toEqual([0, 1]);
});

test('a new snapshot replaces an old one without a read at the old position, whose records may be out of reach', async () => {
  await created('far', 'a');
  const instance = await open('far', { trim: false });
  await instance.snapshot();
  await instance.update(() => ['b']);
  await instance.read();
  const { nextPageToken: oldPosition } = await client.readPage('far', { fromSeq: 0, limit: 1 });
  const sending = vi.spyOn(Connection.prototype, 'unary');
  onTestFinished(() => sending.mockRestore());
  await instance.snapshot();
  const tokens = sending.mock.calls.map(([, request]) => (request as { pageToken?: string }).pageToken);
  expect(tokens).toContain((await client.readPage('far', { fromSeq: 0 })).nextPageToken);
  expect(tokens).not.toContain(oldPosition);
  expect(await firstSeqOf(snapshotsOf('far'))).toBe(1);
});

test('a stored snapshot of format 1 is read, in the stream of its name and in the same slot', async () => {
  await created('old', 'a', 'b');
  const name = snapshotsOf('old');
  expect(name).toBe('old.list.snapshots-951');
  expect(slotOf(name, slotCount, crc32)).toBe(slotOf('old', slotCount, crc32));
  const { epoch } = await client.streams.get('old');
  const sha256 = '87ce272b73075ecc0fa094c600ec9b46f3bc54f56036db75431176e5c387eb09';
  const header = `{"format":1,"epoch":${epoch},"nextSeq":1,"parts":2,"sha256":"${sha256}"`;
  // A damaged and an unfinished snapshot follow it, and a foreign record.
  const first = `${header},"part":0}\n["stor`;
  await created(name, first, `${header},"part":1}\ned"]`, first, `${header},"part":1}\n**"]`, first, 'hello');
  expect(await (await open('old')).read()).toEqual(['stored', 'b']);
  await client.append(name, ['{"format":2}\n']);
  await expect(open('old')).rejects.toThrow('a newer client');
});

test('a snapshot that does not read back deletes nothing', async () => {
  await created('altered', 'secret');
  const other = anotherClient();
  const append = other.append.bind(other);
  vi.spyOn(other, 'append').mockImplementation((stream, records, options) =>
    append(stream, [(records[0] as Buffer).toString().replace('secret', '******')], options),
  );
  await expect((await open('altered', {}, other)).snapshot()).rejects.toMatchObject({ reason: 'DATA_CORRUPT' });
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  await open('altered', { serialize: () => '[]', snapshotEvery: 1 });
  await expect.poll(() => warn.mock.calls[0]?.[0]).toContain('differs from the state');
  expect(await firstSeqOf('altered')).toBe(0);
  expect(await (await open('altered')).read()).toEqual(['secret']);
});

test('an update whose answer is lost is reported as unknown, and the next one is not mistaken for it', async () => {
  await created('lost');
  const other = anotherClient();
  const append = other.append.bind(other);
  vi.spyOn(other, 'append').mockImplementationOnce(async (...request) => {
    await append(...request);
    throw new ClientError('CONNECTION_LOST', 'gone');
  });
  const instance = await open('lost', {}, other);
  await expect(instance.update(() => ['a'])).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  await instance.update(() => ['a']);
  expect(await instance.read()).toEqual(['a', 'a']);
});

test('a retry after a lost answer succeeds once, even if its record was trimmed meanwhile', async () => {
  await created('retried');
  const other = anotherClient();
  const append = other.append.bind(other);
  vi.spyOn(other, 'append').mockImplementationOnce(async (...request) => {
    await append(...request);
    await (await open('retried')).snapshot();
    return append(...request);
  });
  const instance = await open('retried', {}, other);
  expect(await instance.update(() => ['a'])).toBe(true);
  await instance.update(() => ['b']);
  expect(await instance.read()).toEqual(['a', 'b']);
});

test('a conflict after an outage is decided again and stored once, unless the call has its own deadline', async () => {
  await created('outage');
  let skippedMs = 0;
  const clock = { ...nodePorts.clock, monotonicMs: () => nodePorts.clock.monotonicMs() + skippedMs };
  const options = { address: node.node.addresses.grpc, deadlineMs: 60_000, retry: { initialDelayMs: 1 } };
  const other = new LogboomClient(options, { ...nodePorts, clock });
  onTestFinished(() => other.close());
  const append = other.append.bind(other);
  const afterOutage: typeof append = async (...request) => {
    await client.append('outage', ['rival']);
    skippedMs += 120_000;
    return append(...request);
  };
  const appending = vi.spyOn(other, 'append').mockImplementationOnce(afterOutage).mockImplementationOnce(afterOutage);
  const instance = await open('outage', {}, other);
  expect(await instance.update((list) => [`after ${list.length}`])).toBe(true);
  appending.mockImplementationOnce(afterOutage);
  await expect(instance.update(() => ['late'], { deadlineMs: 60_000 })).rejects.toMatchObject({
    reason: 'SEQ_MISMATCH',
  });
  expect(await instance.read()).toEqual(['rival', 'rival', 'after 2', 'rival']);

  // Without a deadline of its own, an update that always loses ends too, and at once when it is aborted.
  appending.mockImplementation(() => {
    skippedMs += 1000;
    return Promise.reject(new LogboomError('SEQ_MISMATCH', 'another writer came first'));
  });
  const decide = vi.fn(() => ['never']);
  await expect(instance.update(decide)).rejects.toMatchObject({ reason: 'SEQ_MISMATCH' });
  expect(decide).toHaveBeenCalledTimes(100);
  const stop = new AbortController();
  const stopping = vi.fn(() => {
    stop.abort(new Error('enough'));
    return ['never'];
  });
  await expect(instance.update(stopping, { signal: stop.signal })).rejects.toThrow('enough');
  expect(stopping).toHaveBeenCalledTimes(1);
});

test('records that were deleted without a snapshot are an error, which a running instance mends', async () => {
  await created('cut', 'a', 'b');
  const running = await open('cut');
  await client.streams.deleteBefore('cut', 1);
  await expect(open('cut')).rejects.toThrow('record 0 of cut was deleted');
  await running.snapshot();
  expect(await (await open('cut')).read()).toEqual(['a', 'b']);
});

test('an erased record is an error, unless a snapshot covers it or the caller accepts that', async () => {
  await created('erased', 'a', 'private', 'b');
  const running = await open('erased');
  await client.erasures.erase('{topic="erased"} |= "private"', { topics: ['erased'] });
  await expect.poll(async () => [...(await client.readPage('erased'))][1]?.erased).toBe(true);
  await expect(open('erased')).rejects.toMatchObject({ reason: 'RECORDS_LOST' });
  expect(await (await open('erased', { skipErased: true })).read()).toEqual(['a', 'b']);
  await running.snapshot();
  expect(await (await open('erased')).read()).toEqual(['a', 'private', 'b']);
});

test('a stream that is created again stops old instances, and inherits neither snapshots nor trims', async () => {
  await created('again', 'old');
  const { epoch } = await client.streams.get('again');
  const old = await open('again');
  await old.snapshot();
  await client.streams.delete('again');
  await created('again', 'new', 'newer');
  const mismatch = { reason: 'STREAM_EPOCH_MISMATCH' };
  await expect(old.read()).rejects.toMatchObject(mismatch);
  await expect(old.snapshot()).rejects.toMatchObject(mismatch);
  await expect(client.streams.deleteBefore('again', 1, { expectedEpoch: epoch })).rejects.toMatchObject(mismatch);
  expect(await (await open('again')).read()).toEqual(['new', 'newer']);
});

test('retention and shards are refused, also shards that come later', async () => {
  await client.streams.create('expiring', { retentionAgeMs: 60_000 });
  await expect(open('expiring')).rejects.toThrow('has a retention');
  await created('growing');
  const instance = await open('growing');
  await client.topics.update('growing', { shards: 2 });
  await expect(instance.read()).rejects.toMatchObject({ reason: 'STREAM_IS_SHARD' });
  await expect(open('growing#1')).rejects.toMatchObject({ reason: 'STREAM_IS_SHARD' });
});

test('an apply that throws stops the instance, and its half-changed state is never stored', async () => {
  await created('poison', 'a');
  const apply = vi.fn((list: string[], { text }: { text: string }) => {
    list.push(text);
    if (text === 'bad') throw new Error('cannot parse');
    return list;
  });
  const instance = await open('poison', { apply });
  await client.append('poison', ['bad']);
  for (const call of [() => instance.read(), () => instance.snapshot(), () => instance.update(() => ['c'])])
    await expect(call()).rejects.toThrow('apply failed at record 1 of poison');
  expect(apply).toHaveBeenCalledTimes(2);
  expect(await client.streams.get('poison')).toMatchObject({ firstSeq: 0, nextSeq: 2 });
});

test('mistakes that JavaScript allows are named', async () => {
  await created('mistakes', 'a');
  await expect(open('mistakes', { name: undefined as never })).rejects.toThrow('the option name');
  await expect(open('mistakes', { apply: (() => {}) as never })).rejects.toThrow('apply must return the state');
  await expect(open('mistakes', { apply: (() => Promise.resolve([])) as never })).rejects.toThrow('synchronous');
  await expect((await open('mistakes')).update((() => 'b') as never)).rejects.toThrow('an array of records');
});

test('follow yields each change, and ends with its signal', async () => {
  await created('followed', 'a');
  const stop = new AbortController();
  const states = (await open('followed')).follow({ signal: stop.signal });
  expect((await states.next()).value).toEqual(['a']);
  const next = states.next();
  await client.append('followed', ['b', 'c']);
  expect((await next).value).toEqual(['a', 'b', 'c']);
  const last = states.next();
  stop.abort(new Error('enough'));
  await expect(last).rejects.toThrow('enough');
});
