/** A replicated state whose stream has gone back. */
import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import type { LogboomClient, ReplicatedState } from '../../../src/client/index.js';
import { snapshotStreamOf } from '../../../src/client/state/snapshot-store.js';
import { BackedUpNode } from '../../support/backed-up-node.js';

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
