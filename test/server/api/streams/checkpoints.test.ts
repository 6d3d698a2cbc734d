import { randomBytes } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { BatchBuffer } from '../../../../src/client/append/batch-buffer.js';
import { SharedLabels } from '../../../../src/client/append/labels.js';
import { LogboomClient } from '../../../../src/client/index.js';
import type { CheckpointChange } from '../../../../src/client/index.js';
import { runHere } from '../../../cli/command-runner.js';
import { FakeServer } from '../../../client/fake-server.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { batchOf, reasonOf, startTestNode } from '../../../support/test-node.js';
import type { TestNode } from '../../../support/test-node.js';

function clientOf({ node }: TestNode): LogboomClient {
  const client = new LogboomClient({ address: node.addresses.grpc });
  onTestFinished(() => client.close());
  return client;
}

async function served(flags: readonly string[] = []): Promise<{ node: TestNode; client: LogboomClient }> {
  const node = await startTestNode({ flags: ['--partitions=1', ...flags] });
  const client = clientOf(node);
  await client.streams.create('s');
  return { node, client };
}

async function textsOf(client: LogboomClient): Promise<Record<string, string>> {
  const { entries } = await client.checkpoints.read('s', 'p');
  return Object.fromEntries(Array.from(entries, ([key, value]) => [key, value.toString()]));
}

function batch(...values: readonly string[]): BatchBuffer {
  const buffer = new BatchBuffer(0, 1024, false, { shared: new SharedLabels({ host: 'a' }), hasCodec: true });
  for (const value of values) {
    buffer.measure(value);
    buffer.add(value);
  }
  return buffer;
}

test('a checkpoint changes with the records, once, and a run that was taken over stores nothing more', async () => {
  const { client } = await served();
  const unknown = await client.checkpoints.read('s', 'p');
  expect(unknown).toMatchObject({ known: false, version: 0, entries: new Map() });

  const { epoch } = await client.checkpoints.takeOver('s', 'p');
  expect(await client.producer('s', 'p')).toMatchObject({ known: true, epoch, lastSeq: undefined });
  const at = (firstRecordNumber: number) => ({ id: 'p', epoch, firstRecordNumber });
  const first = { producer: at(0), checkpoint: { version: 1, set: Object.entries({ a: '2', b: '' }) } };
  expect(await client.append('s', ['x', 'y'], first)).toMatchObject({ lastSeq: 1, repeated: false });
  expect(await textsOf(client)).toEqual({ a: '2', b: '' });
  const second = { producer: at(2), checkpoint: { version: 2, set: Object.entries({ a: '3' }), remove: ['b'] } };
  await client.checkpoints.update('s', second);
  expect(await client.append('s', ['x', 'y'], first)).toMatchObject({ lastSeq: 1, repeated: true });
  await client.checkpoints.update('s', second);

  const next = await client.checkpoints.takeOver('s', 'p');
  expect(next).toMatchObject({ version: 2, nextRecordNumber: 2, entries: new Map([['a', Buffer.from('3')]]) });
  const late = client.append('s', ['z'], { producer: at(2), checkpoint: { version: 3 } });
  await expect(late).rejects.toMatchObject({ reason: 'PRODUCER_FENCED' });
});

test('a writer pipelines batches and changes in order, and a checkpoint of many pages is restored from a snapshot', async () => {
  const directory = await temporaryDirectory();
  const repository = `${directory}/repository`;
  const { node, client } = await served([`--snapshots-repository=${repository}`, '--snapshots-automatic=false']);
  const writer = await client.checkpoints.writer('s', 'p');
  const large = randomBytes(writer.limits.checkpoints.valueBytes);
  const many = Array.from({ length: 2500 }, (_, index) => [`file:${index}`, Buffer.from(`${index}`)] as const);
  await Promise.all([
    writer.send(batch('a', 'b'.repeat(100_000)), { set: [['held', 'short'], ...many] }),
    writer.send(undefined, { set: [['held', large]], remove: ['file:0'] }),
    writer.send(batch('c')),
  ]);
  expect((await client.readPage('s')).recordCount).toBe(3);
  const env = { LOGBOOM_ADDRESS: node.node.addresses.grpc };
  for (const partition of ['0', '1'])
    expect(await runHere(['snapshot', 'create', partition], { env })).toMatchObject({ code: 0 });
  await writer.send(batch('lost'), { remove: ['held'] });
  const restore = ['snapshot', 'restore', '--repository', repository, `--data-dir=${directory}/data`, '--partitions=1'];
  expect(await runHere(restore)).toMatchObject({ code: 0 });

  await node.stop();
  const flags = ['--partitions=1', `--snapshots-repository=${repository}`];
  const again = clientOf(await startTestNode({ directory: `${directory}/data`, flags }));
  const { epoch, streamEpoch } = writer.saved;
  const next = { producer: { id: 'p', epoch, firstRecordNumber: 4 }, checkpoint: { version: 5 } };
  const goesOn = again.checkpoints.update('s', { ...next, expectedEpoch: streamEpoch });
  await expect(goesOn).rejects.toMatchObject({ reason: 'STREAM_EPOCH_MISMATCH' });
  await expect(again.append('s', ['d'], next)).rejects.toMatchObject({ reason: 'PRODUCER_GAP' });
  const { entries, ...head } = (await again.checkpoints.writer('s', 'p')).saved;
  expect(head).toMatchObject({ version: 3, nextRecordNumber: 3 });
  expect(entries.get('held')?.equals(large)).toBe(true);
  entries.delete('held');
  expect([...entries].map(String).sort()).toEqual(many.slice(1).map(String).sort());
});

test('a writer fails for good when another takes over, or its stream is not the one that it began with', async () => {
  const { client } = await served();
  const old = await client.checkpoints.writer('s', 'p');
  const writer = await client.checkpoints.writer('s', 'p');
  const refused = await Promise.allSettled([old.send(batch('a')), old.send(undefined)]);
  expect(refused).toMatchObject(Array(2).fill({ reason: { reason: 'PRODUCER_FENCED' } }));
  await expect(old.send(batch('b'))).rejects.toMatchObject({ reason: 'PRODUCER_FENCED' });

  await client.streams.delete('s');
  await client.streams.create('s');
  await expect(writer.send(batch('a'))).rejects.toMatchObject({ reason: 'STREAM_EPOCH_MISMATCH' });
});

test('a change that is malformed or too large is refused with its records', async () => {
  const { node, client } = await served(['--limits-record-bytes=32KiB', '--limits-batch-bytes=256KiB']);
  const producer = { id: 'p', firstRecordNumber: 0 };
  const keys = (count: number): string[] => Array.from({ length: count }, (_, index) => `${index}`);
  const invalid = { reason: 'INVALID_ARGUMENT' };
  const tooLarge = (limit: string) => ({ reason: 'CHECKPOINT_TOO_LARGE', facts: { limit } });
  const cases: [Partial<CheckpointChange>, object][] = [
    [{ version: 0 }, invalid],
    [{ version: 2 }, { reason: 'CHECKPOINT_MISMATCH' }],
    [{ remove: [''] }, invalid],
    [{ remove: ['\ufeffa'] }, invalid],
    [{ set: [['a', '1']], remove: ['a'] }, invalid],
    [{ remove: ['k'.repeat(6 * 1024 + 1)] }, tooLarge('key_bytes')],
    [{ set: [['a', Buffer.alloc(96 * 1024 + 1)]] }, tooLarge('value_bytes')],
    [{ remove: keys(4097) }, tooLarge('change_entries')],
    [{ set: keys(4).map((key) => [key, Buffer.alloc(64 * 1024)]) }, tooLarge('batch_bytes')],
  ];
  for (const [change, error] of cases) {
    const checkpoint = { version: 1, ...change };
    await expect(client.append('s', ['x'], { producer, checkpoint })).rejects.toMatchObject(error);
  }
  await expect(client.append('s', ['x'], { checkpoint: { version: 1 } })).rejects.toMatchObject(invalid);
  // An older node would store these records and drop the change.
  expect(await reasonOf(node.append('s', ['x'], { producer, checkpoint: { version: 1 } }))).toBe('INVALID_ARGUMENT');
  const withoutChange = node.call('append', { stream: 's', producer, checkpointedBatch: batchOf(['x']) });
  expect(await reasonOf(withoutChange)).toBe('INVALID_ARGUMENT');
  expect(await client.streams.get('s')).toMatchObject({ nextSeq: 0, producerCount: 0 });

  const longest = 'k'.repeat(6 * 1024);
  await client.append('s', ['x'], { producer, checkpoint: { version: 1, set: [[longest, 'v']] } });
  expect(await textsOf(client)).toEqual({ [longest]: 'v' });
});

test('pages of checkpoints count against the memory for reads', async () => {
  const { node, client } = await served(['--read-in-flight-bytes=1MiB', '--read-waiting-items=1']);
  await client.checkpoints.takeOver('s', 'p');
  const read = (): Promise<unknown> => node.node.api.call('ReadCheckpoint', { stream: 's', producerId: 'p' }, {});
  const outcomes = await Promise.allSettled(Array.from({ length: 10 }, read));
  expect(outcomes[0]).toMatchObject({ value: { known: true } });
  expect(outcomes.at(-1)).toMatchObject({ reason: { reason: 'QUEUE_FULL' } });
  expect(await read()).toMatchObject({ known: true });
});

test('a server without checkpoints is sent none', async () => {
  const server = await new FakeServer().start();
  const client = new LogboomClient({ address: server.address });
  onTestFinished(async () => {
    await client.close();
    await server.stop();
  });
  const options = { producer: { id: 'p', firstRecordNumber: 0 }, checkpoint: { version: 1 } };
  const { checkpoints } = client;
  const calls = [client.append('s', ['x'], options), checkpoints.update('s', options), checkpoints.writer('s', 'p')];
  expect(await Promise.allSettled(calls)).toMatchObject(
    Array(3).fill({ reason: { reason: 'FEATURE_LEVEL_UNSUPPORTED' } }),
  );
});
