/** History that has left the disk, through a restore, a move and a loss, with real files and the commands that an operator uses. */
import { cp, readdir, rename, rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { nodeClock } from '../../../src/lib/platform/node-clock.js';
import { runHere, type CommandResult } from '../../cli/command-runner.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode, type TestNode } from '../../support/test-node.js';

const patience = { interval: 50 };
const lines = Array.from({ length: 40 }, (_, at) => `line ${at}`);
const namesIn = async (directory: string): Promise<string[]> =>
  (await readdir(directory).catch(() => [])).sort((one, other) => parseInt(one) - parseInt(other));
const clustersIn = async (repository: string): Promise<string[]> =>
  (await namesIn(repository)).filter((name) => /^[0-9a-f]+$/.test(name));
const filesOf = ({ directory }: TestNode): Promise<string[]> => namesIn(`${directory}/partitions/1.segments`);
const command = ({ node }: TestNode, ...args: string[]): Promise<CommandResult> =>
  runHere(args, { env: { LOGBOOM_ADDRESS: node.addresses.grpc } });
const linesOf = async (node: TestNode, ...args: string[]): Promise<string[]> =>
  (await command(node, 'read', 's', ...args)).text.match(/line \d+/g) ?? [];
const snapshot = (node: TestNode): Promise<CommandResult> => command(node, 'snapshot', 'create', '--all');
const flagsFor = (repository: string): string[] => [
  '--partitions=1',
  `--snapshots-repository=${repository}`,
  '--sealing-segment-batches=10',
  '--sealing-interval-ms=20',
  '--state-store-flush-age-ms=100',
  '--retention-check-interval-ms=100',
  '--trim-delay-ms=0',
  '--trim-margin-entries=0',
];

/** A stopped node that has evicted its four segments. */
async function history() {
  const directory = await temporaryDirectory();
  const [repository, data] = [`${directory}/repository`, `${directory}/data`];
  const node = await startTestNode({ flags: flagsFor(repository), directory: data });
  await node.call('createStream', { name: 's', config: { retentionAgeMs: 0, retentionBytes: 0, localBytes: 1 } });
  for (const line of lines) await node.append('s', [line]);
  const verified = async (): Promise<unknown> =>
    JSON.parse((await command(node, 'partition', 'verify', '1', '-o', 'json')).text);
  await expect.poll(verified, patience).toMatchObject({ segments: 4 });
  expect(await snapshot(node)).toMatchObject({ code: 0 });
  await expect.poll(() => filesOf(node), patience).toEqual([]);
  expect(await verified()).toMatchObject({ segments: 4, damaged: [] });
  // The log must not have the records, or it would rebuild a lost segment. The trim point is stored with the next write.
  expect(await command(node, 'trim', '1')).toMatchObject({ code: 0 });
  await node.call('createStream', { name: 'other' });
  await node.stop();
  const [cluster] = await clustersIn(repository);
  const segments = `${repository}/${cluster}/1/segments`;
  return { directory, repository, data, cluster, segments, objects: await namesIn(segments) };
}

test('a restore copies it within the repository, and the new cluster does without the old one', async () => {
  const { directory, repository, cluster, objects } = await history();
  const data = `${directory}/restored`;
  expect(await runHere(['snapshot', 'restore', ...flagsFor(repository), `--data-dir=${data}`])).toMatchObject({
    code: 0,
  });
  await rm(`${repository}/${cluster}`, { recursive: true });
  const node = await startTestNode({ flags: flagsFor(repository), directory: data });
  expect(await linesOf(node)).toEqual(lines);
  expect(await snapshot(node)).toMatchObject({ code: 0 });
  expect(await filesOf(node)).toEqual([]);
  expect(await namesIn(`${repository}/${(await clustersIn(repository))[0]}/1/segments`)).toEqual(objects);

  await node.call('updateStream', { name: 's', localBytes: 0 });
  await expect.poll(() => filesOf(node), patience).toHaveLength(4);
});

test('a restored cluster that is started with another repository takes no snapshot until it has been copied', async () => {
  const { directory, repository } = await history();
  const [data, other] = [`${directory}/restored`, `${directory}/other`];
  expect((await runHere(['snapshot', 'restore', ...flagsFor(repository), `--data-dir=${data}`])).code).toBe(0);
  const node = await startTestNode({ flags: flagsFor(other), directory: data });
  const refused = await snapshot(node);
  expect([refused.code, refused.errors]).toEqual([1, expect.stringContaining('Moving the repository')]);
  await cp(repository, other, { recursive: true, filter: (name) => !name.endsWith('/repository.json') });
  expect(await snapshot(node)).toMatchObject({ code: 0 });
  expect(await linesOf(node)).toEqual(lines);
});

test('a repository that lacks it takes no snapshot until it has been copied', async () => {
  const { directory, repository, data, cluster } = await history();
  const moved = `${directory}/moved`;
  await cp(`${repository}/${cluster}`, `${moved}/${cluster}`, {
    recursive: true,
    filter: (name) => !name.includes('/segments/'),
  });
  const node = await startTestNode({ flags: flagsFor(moved), directory: data });
  const refused = await snapshot(node);
  expect([refused.code, refused.errors]).toEqual([1, expect.stringContaining(`copy its ${cluster}/1/ here`)]);

  await cp(`${repository}/${cluster}`, `${moved}/${cluster}`, { recursive: true });
  await rm(repository, { recursive: true });
  expect(await snapshot(node)).toMatchObject({ code: 0 });
  expect(await command(node, 'status')).toMatchObject({ code: 0 });
  expect(await linesOf(node)).toEqual(lines);
});

test('after the loss of the repository, status names all of it, and one command declares it lost', async () => {
  const { directory, data } = await history();
  const node = await startTestNode({ flags: flagsFor(`${directory}/empty`), directory: data });
  expect(await command(node, 'snapshot', 'adopt-repository', '--allow-empty')).toMatchObject({ code: 0 });
  await node.append('s', ['line 40']);
  const refused = await snapshot(node);
  expect([refused.code, refused.errors]).toEqual([1, expect.stringContaining('`logboom partition give-up 1`')]);
  const status = await command(node, 'status');
  expect([status.code, status.text.match(/of topic s cannot be read/g)?.length]).toEqual([1, 4]);

  expect(await command(node, 'partition', 'give-up', '1', '--yes')).toMatchObject({ code: 0 });
  expect(await snapshot(node)).toMatchObject({ code: 0 });
  expect(await command(node, 'status')).toMatchObject({ code: 0 });
  expect(await linesOf(node)).toEqual(['line 40']);
});

test('status reports what an older copy of the repository lacks, without a read or a request for a snapshot', async () => {
  const { directory, repository, data } = await history();
  await cp(repository, `${directory}/older`, { recursive: true });
  let skippedMs = 0;
  const clock = { ...nodeClock, monotonicMs: () => nodeClock.monotonicMs() + skippedMs };
  const start = { environment: { clock } };
  let node = await startTestNode({ flags: flagsFor(repository), directory: data });
  for (const line of lines.slice(0, 10)) await node.append('s', [line]);
  const sealed = async (): Promise<unknown> =>
    (await node.node.api.call('ListPartitions', {}, {})).partitions[0]?.replicas[0]?.sealing?.segments;
  await expect.poll(sealed, patience).toBe(5);
  expect(await snapshot(node)).toMatchObject({ code: 0 });
  await expect.poll(() => filesOf(node), patience).toEqual([]);
  expect(await command(node, 'trim', '1')).toMatchObject({ code: 0 });
  await node.call('createStream', { name: 'third' });
  await node.stop();

  await rm(repository, { recursive: true });
  await rename(`${directory}/older`, repository);
  node = await startTestNode({ flags: flagsFor(repository), directory: data, start });
  // The collector would notice it too, but only after many minutes.
  const status = async (): Promise<string> => {
    skippedMs = Math.min(skippedMs + 5000, 60_000);
    return (await command(node, 'status')).text;
  };
  await expect.poll(status, { interval: 400 }).toMatch(/40 to 49 of topic s cannot be read/);
});

test('a lost object costs its own records only: snapshots and a restore go on, and putting it back mends it', async () => {
  const { directory, repository, data, segments, objects } = await history();
  const [object, aside] = [`${segments}/${objects[1]}`, `${directory}/aside`];
  await rename(object, aside);
  const restored = `${directory}/restored`;
  const restore = await runHere(['snapshot', 'restore', ...flagsFor(repository), `--data-dir=${restored}`]);
  expect([restore.code, restore.text]).toEqual([0, expect.stringContaining('restored without 1 segment')]);

  for (const each of [restored, data]) {
    const node = await startTestNode({ flags: flagsFor(repository), directory: each });
    for (let round = 0; round < 2; round += 1) {
      await node.append('s', ['more']);
      expect(await snapshot(node)).toMatchObject({ code: 0 });
    }
    const read = await command(node, 'read', 's');
    expect([read.code, read.errors]).toEqual([1, expect.stringContaining('seqs 10 to 19')]);
    expect(await linesOf(node, '--from=20')).toEqual(lines.slice(20));
    if (each === data) {
      await rename(aside, object);
      expect(await snapshot(node)).toMatchObject({ code: 0 });
      expect(await linesOf(node)).toEqual(lines);
      await expect.poll(async () => (await command(node, 'status')).code, patience).toBe(0);
    }
    await node.stop();
  }
});
