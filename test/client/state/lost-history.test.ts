/** A replicated state whose stream has gone back. */
import { createHash } from 'node:crypto';
import { expect, test, vi } from 'vitest';
import type { LogboomClient, ReplicatedState } from '../../../src/client/index.js';
import { snapshotStreamOf } from '../../../src/client/state/snapshot-store.js';
import { BackedUpNode } from '../../support/backed-up-node.js';
import { InterruptedClient } from '../../support/interrupted-client.js';

const open = (client: LogboomClient, stream: string): Promise<ReplicatedState<string>> =>
  client.replicatedState<string>(stream, {
    name: 'text',
    initial: () => '',
    apply: (state, { text }) => state + text,
    serialize: (state) => state,
    deserialize: (bytes) => bytes.toString(),
    trim: true,
  });

const snapshotsOf = (stream: string): string => snapshotStreamOf(stream, 'text');

async function append(client: LogboomClient, stream: string, letters: string): Promise<void> {
  for (const letter of letters) await client.append(stream, [letter]);
}

/** Stores a snapshot as release 0.5.0 does. */
async function storeSnapshot(client: LogboomClient, stream: string, epoch: number, state: string): Promise<void> {
  const sha256 = createHash('sha256').update(state).digest('hex');
  const header = { format: 1, epoch, nextSeq: state.length, parts: 1, sha256, part: 0 };
  await client.streams.create(snapshotsOf(stream), { ifNotExists: true });
  await client.append(snapshotsOf(stream), [`${JSON.stringify(header)}\n${state}`]);
}

test('after a restore, a snapshot of the earlier epoch is used up to the cut, and not beyond it', async () => {
  const node = await BackedUpNode.start({ hasRepository: true });
  const { client } = node;
  await client.streams.create('s');
  const { epoch } = await client.streams.get('s');
  await append(client, 's', 'ab');
  await (await open(client, 's')).snapshot();
  await node.restore();
  await append(client, 's', 'cd');
  await storeSnapshot(client, 's', epoch, 'abX');
  expect(await client.streams.get('s')).toMatchObject({ firstSeq: 2 });
  expect(await (await open(client, 's')).read()).toBe('abcd');
});

const wentBack = { reason: 'STREAM_EPOCH_MISMATCH', message: expect.stringContaining('has gone back') as unknown };

test('after a backup is put back, an instance that applied lost records stops, and deletes nothing', async () => {
  const node = await BackedUpNode.start();
  const { client } = node;
  // Each stream loses "XY", and then gets these records.
  const later = { shorter: 'b', equal: 'bc', longer: 'bcd' };
  const running = new Map<string, ReplicatedState<string>>();
  for (const stream of [...Object.keys(later), 'trimmed']) {
    await client.streams.create(stream);
    await append(client, stream, 'a');
    running.set(stream, await open(client, stream));
  }
  const idle = await open(client, 'longer');
  await node.backUp();
  for (const [stream, instance] of running) {
    await append(client, stream, 'XY');
    expect(await instance.read()).toBe('aXY');
  }
  const follower = (await open(client, 'equal')).follow();
  await follower.next();
  const followed = follower.next().catch((error: unknown) => error);
  await node.putBack(async (other) => {
    for (const [stream, letters] of Object.entries(later)) await append(other, stream, letters);
    await append(other, 'trimmed', 'bc');
    await (await open(other, 'trimmed')).snapshot();
    await append(other, 'trimmed', 'd');
  });
  for (const [stream, letters] of Object.entries(later)) {
    await expect(running.get(stream)?.snapshot()).rejects.toMatchObject(wentBack);
    await expect(running.get(stream)?.update(() => ['Z'])).rejects.toMatchObject(wentBack);
    expect(await client.streams.get(stream)).toMatchObject({ firstSeq: 0 });
    expect(await (await open(client, stream)).read()).toBe(`a${letters}`);
  }
  expect(await followed).toMatchObject(wentBack);
  expect(await idle.read()).toBe('abcd');
  // Where a trim has deleted the record that would show the loss, its snapshot replaces the state.
  expect(await running.get('trimmed')?.read()).toBe('abcd');
});

test('a snapshot of lost records that is stored after the backup was put back is not used, and replaces nothing', async () => {
  const node = await BackedUpNode.start();
  const { client } = node;
  await client.streams.create('s');
  await append(client, 's', 'a');
  const appendNow = client.append.bind(client);
  const appending = vi.spyOn(client, 'append');
  const instance = await open(client, 's');
  await instance.snapshot();
  await node.backUp();
  await append(client, 's', 'XY');
  appending.mockImplementationOnce(async (...request) => {
    await node.putBack((other) => append(other, 's', 'bcd'));
    await client.streams.get('s');
    return appendNow(...request);
  });
  await expect(instance.snapshot()).rejects.toMatchObject(wentBack);
  expect(await client.streams.get(snapshotsOf('s'))).toMatchObject({ firstSeq: 0, nextSeq: 2 });
  const { epoch, firstSeq } = await client.streams.get('s');
  expect(firstSeq).toBe(1);
  // That of an earlier release shows its loss only if it is beyond the end.
  await storeSnapshot(client, 's', epoch, 'aVWXYZ');
  expect(await (await open(client, 's')).read()).toBe('abcd');
});

test('an update is retried only while the records that it was decided on are there', async () => {
  const node = await BackedUpNode.start();
  const { client, interrupt } = new InterruptedClient(node.address);
  await client.streams.create('s');
  await append(client, 's', 'a');
  const instance = await open(client, 's');
  interrupt('Append', () => node.backUp());
  await instance.update(() => ['X']);
  interrupt('Append', () => node.putBack((other) => append(other, 's', 'b')));
  await expect((await open(client, 's')).update(() => ['Y'])).rejects.toMatchObject(wentBack);
  expect(await (await open(client, 's')).read()).toBe('ab');
});

test('a deletion is not retried for a snapshot that a backup has lost', async () => {
  const node = await BackedUpNode.start();
  const { client, interrupt } = new InterruptedClient(node.address);
  await client.streams.create('s');
  await append(client, 's', 'a');
  const instance = await open(client, 's');
  await node.backUp();
  // The records are still there, so the instance stores its snapshot again before it trims.
  interrupt('UpdateStream', () => node.putBack(() => Promise.resolve()));
  await instance.snapshot();
  expect(await client.streams.get('s')).toMatchObject({ firstSeq: 1 });
  expect(await (await open(client, 's')).read()).toBe('a');

  await node.backUp();
  await append(client, 's', 'X');
  // This one hits the deletion of the older snapshot, which follows the trim.
  const isOfSnapshots = (request: Buffer): boolean => request.includes(snapshotsOf('s'));
  interrupt('UpdateStream', () => node.putBack((other) => append(other, 's', 'b')), isOfSnapshots);
  await expect(instance.snapshot()).rejects.toMatchObject(wentBack);
  expect(await (await open(client, 's')).read()).toBe('ab');
});

test('nothing is trimmed for a snapshot that a backup loses while its records are confirmed', async () => {
  const node = await BackedUpNode.start();
  const { client, interrupt } = new InterruptedClient(node.address);
  await client.streams.create('s');
  await append(client, 's', 'a');
  const instance = await open(client, 's');
  await node.backUp();
  const isOfRecords = (request: Buffer): boolean => !request.includes(snapshotsOf('s'));
  interrupt('Read', () => node.putBack(() => Promise.resolve()), isOfRecords);
  await instance.snapshot();
  expect(await (await open(client, 's')).read()).toBe('a');
});
