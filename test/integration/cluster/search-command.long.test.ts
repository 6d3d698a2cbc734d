/** Three nodes: `logboom search` knows one address, and that node is killed while it prints. */
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { shardName } from '../../../src/lib/base/shards.js';
import { exitOf, startProcess } from '../../cli/command-runner.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { smallSettings } from '../support/small-settings.js';

test('a search and a follower print every match once, in order, through the loss of their node', async () => {
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 3, query: { hits: 200 } });
  await cluster.start();
  const [victim, survivor] = [cluster.node(1).client(), cluster.node(2).client()];
  // Several shards need the feature level that a new cluster reaches soon after its start.
  await expect.poll(() => survivor.topics.create('web', { shards: 3, ifNotExists: true })).toBeDefined();
  const written: string[][] = [[], [], []];
  const write = async (): Promise<void> => {
    for (const [shard, own] of written.entries()) {
      // Far more than a pipe holds, so that the commands wait in the middle of their pages.
      const values = Array.from({ length: 1000 }, (_, at) => `hit ${shard}/${own.length + at} ${'.'.repeat(300)}`);
      const producer = { id: 'writer', epoch: 0, firstRecordNumber: 2 * own.length };
      const records = values.flatMap((value) => [value, 'other']);
      await survivor.append(shardName('web', shard), records, { producer, deadlineMs: 30_000 });
      own.push(...values);
    }
  };
  const start = async (...flags: string[]) => {
    const child = startProcess(['search', 'web', 'hit', '--address', victim.address, ...flags]);
    onTestFinished(() => void child.kill('SIGKILL'));
    const exit = exitOf(child);
    const stdout = child.stdout!;
    let text = '';
    await once(stdout, 'readable');
    const read = (): unknown => stdout.on('data', (chunk: Buffer) => (text += chunk.toString())).resume();
    const byShard = (): string[][] =>
      written.map((_, shard) => text.split('\n').filter((line) => line.startsWith(`hit ${shard}/`)));
    return { child, exit, read, byShard };
  };

  await write();
  const before = structuredClone(written);
  const [paged, following] = await Promise.all([start(), start('-f')]);
  following.read();
  await write();
  await expect.poll(() => following.byShard().flat().length).toBe(6000);

  await cluster.node(1).process.kill();
  paged.read();
  await write();
  expect(await paged.exit).toMatchObject({ code: 0, errors: '' });
  expect(paged.byShard()).toEqual(before);
  await expect.poll(() => following.byShard().flat().length).toBeGreaterThanOrEqual(9000);
  following.child.kill('SIGINT');
  const { code, errors } = await following.exit;
  expect(errors).toMatch(/resumed\n(.*\n)*to continue: --tail-token /);
  expect(code).toBe(0);
  expect(following.byShard()).toEqual(written);
});
