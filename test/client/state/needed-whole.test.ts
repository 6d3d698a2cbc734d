/** What the disk share, the default retention and erasures do to a replicated state, and what they say about it. */
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient, type ReplicatedState } from '../../../src/client/index.js';
import { snapshotStreamOf } from '../../../src/client/state/snapshot-store.js';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { ServedCommands } from '../../cli/served-commands.js';
import { startSecuredNode } from '../../support/secured-node.js';

const shareFlag = '--retention-disk-percent=90';
const served = new ServedCommands(['--partitions=1', '--new-topics-retention-bytes=1GiB', shareFlag]);
const { run } = served;

const open = (stream: string, client = served.client): Promise<ReplicatedState<string[]>> =>
  client.replicatedState<string[]>(stream, {
    name: 'v1',
    initial: () => [],
    apply: (list, { text }) => (text.startsWith('-') ? list.filter((each) => each !== text.slice(1)) : [...list, text]),
    serialize: (list) => JSON.stringify(list),
    deserialize: (bytes) => JSON.parse(bytes.toString()) as string[],
    trim: true,
  });

async function filled(stream: string, records: string[]): Promise<ReplicatedState<string[]>> {
  await served.client.streams.create(stream);
  const state = await open(stream);
  await state.update(() => records);
  await state.snapshot();
  return state;
}

test('a state is spared from its start, and "for ever" is said only of what the share spares', async () => {
  const listed = async (): Promise<string> => (await run(['topic', 'list', 'stock'])).text;
  const described = async (): Promise<string> => (await run(['topic', 'describe', 'stock'])).text;
  expect((await run(['topic', 'create', 'stock'])).errors).toContain('until the disk share is full');
  expect(await listed()).toMatch(/^stock .* disk share\n$/m);
  expect(await described()).toMatch(/retention age +no limit\n.*\n *disk share +may delete/);

  await open('stock');
  expect((await listed()).match(/ for ever$/gm)).toHaveLength(2);
  expect(await described()).toMatch(/retention age +for ever\n.*\n *disk share +spares it: a replicated state/);
  expect(await served.client.streams.create('stock', { retentionAgeMs: 0 })).toMatchObject({ created: false });

  await served.client.topics.delete(snapshotStreamOf('stock', 'v1'));
  await run(['topic', 'update', 'stock', '--retention-age=7d']);
  expect(await listed()).toMatch(/^stock .* 7d, disk share\n$/m);
});

test('a name alone escapes neither the default retention, nor the disk share, nor an erasure', async () => {
  const { topics, erasures } = served.client;
  const sent = ['app', 'app.x.snapshots-1', snapshotStreamOf('app', 'sent')];
  for (const name of sent) expect((await topics.ensure(name)).retentionBytes).toBeGreaterThan(0);
  const created = { 'app.y.snapshots-1': 1, [snapshotStreamOf('app', 'wide')]: 2, [snapshotStreamOf('none', 'v1')]: 1 };
  for (const [name, shards] of Object.entries(created)) await topics.create(name, { shards });
  const names = [...sent, ...Object.keys(created)];
  for (const name of names) {
    await served.client.append(name, ['eve']);
    expect((await topics.get(name)).shards[0]?.diskShare, name).toBe('applies');
  }
  expect(await erasures.erase('{} |= "eve"')).toMatchObject({ records: names.length, remains: [] });
  for (const name of names) await topics.delete(name);
});

test('an erasure leaves and reports the snapshots that it does not name', async () => {
  await filled('accounts', ['ada', 'bob']);
  await run(['append', 'web'], { stdin: 'login bob\n' });
  const snapshots = snapshotStreamOf('accounts', 'v1');
  const query = '{} |= everywhere "bob"';
  const left = `stay, and may have the text: ${snapshots}.`;
  const { text } = await run(['erase', query, '--dry-run']);
  expect(text).toContain('found 1 record in web (1)');
  expect(text).toContain(left);
  const leftOut = `are not searched, and may have the text: ${snapshots}.`;
  expect((await run(['erase', query, '--dry-run', '--topic=acc*'])).errors).toContain(leftOut);
  expect((await run(['erase', query, '--yes', '--topic=*'])).errors).toContain(`Snapshots are in: ${snapshots}.`);
  const again = await run(['erase', query, '--yes', '--wait']);
  expect(again.text).toContain(left);
  expect(again.text + again.errors).not.toMatch(/nothing matched/i);
  expect(await (await open('accounts')).read()).toEqual(['ada', 'bob']);

  expect(await served.client.erasures.preview(`{topic="${snapshots}"} |= "bob"`)).toMatchObject({ records: 1 });
  expect(await served.client.erasures.erase(query, { topics: [snapshots] })).toMatchObject({ records: 1, remains: [] });
});

test('the steps of the manual erase a person from a state', async () => {
  const state = await filled('users', ['cy', 'dee']);
  await state.update(() => ['-dee']);
  await state.snapshot();
  expect(await served.client.erasures.erase('{} |= everywhere "dee"')).toMatchObject({ remains: [] });
  await served.client.erasures.purge(['users', snapshotStreamOf('users', 'v1')]);
  expect(await (await open('users')).read()).toEqual(['cy']);
});

test('tokens with few rights are warned, and learn nothing of what they may not read', async () => {
  const tokens = {
    owner: { token: 'owner', grants: [{ streams: '*', rights: ['read', 'append', 'admin'] as const }] },
    reader: { token: 'reader', grants: [{ streams: '*', rights: ['read'] as const }] },
    blind: { token: 'blind', grants: [{ streams: '*', rights: ['erase'] as const }] },
  };
  const { node } = await startSecuredNode(tokens, [shareFlag]);
  const warnings: string[] = [];
  const as = (token: string): LogboomClient => {
    const logger = { ...noLogger, warn: (message: string) => void warnings.push(message) };
    const client = new LogboomClient({ address: node.addresses.grpc, token, logger });
    onTestFinished(() => client.close());
    return client;
  };
  await as('owner').streams.create('stock');
  await open('stock', as('reader'));
  expect(warnings.splice(0)).toEqual([expect.stringContaining('topic update stock --keep-all on')]);
  const state = await open('stock', as('owner'));
  await open('stock', as('reader'));
  expect(warnings).toEqual([]);
  expect((await as('blind').erasures.preview('{} |= "nowhere"')).remains).toBeUndefined();
  await state.update(() => ['pen']);
  await state.snapshot();
  expect((await as('blind').erasures.preview('{} |= "nowhere"')).remains).toHaveLength(1);
  expect((await as('reader').topics.get('stock')).shards).toMatchObject([{ diskShare: 'state' }]);
});
