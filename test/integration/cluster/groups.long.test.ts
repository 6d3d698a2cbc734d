/** Three nodes and `logboom consume` as processes: no record is missed, whatever is killed or stopped. */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { crc32 } from 'node:zlib';
import { expect, onTestFinished, test } from 'vitest';
import { slotOf } from '../../../src/lib/base/hash-slot.js';
import { shardName, systemStreams } from '../../../src/lib/base/shards.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { launcher } from '../support/server-process.js';
import { smallSettings } from '../support/small-settings.js';

interface Printed {
  readonly shard: number;
  readonly seq: number;
  readonly value: string;
}

class Member {
  readonly printed: Printed[] = [];
  readonly process: ChildProcess;
  readonly exited: Promise<unknown[]>;

  constructor(name: string, cluster: ClusterHosts) {
    const address = cluster.hosts.map((host) => host.address).join(',');
    const flags = ['--group=g', `--client-id=${name}`, '--session-timeout=4s', '--output=json', `--address=${address}`];
    this.process = spawn(process.execPath, [launcher, 'consume', 'web', ...flags], {
      cwd: path.resolve(import.meta.dirname, '../../..'),
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    this.exited = once(this.process, 'close');
    createInterface(this.process.stdout!).on('line', (line) => this.printed.push(JSON.parse(line) as Printed));
    onTestFinished(() => void this.process.kill('SIGKILL'));
  }
}

test('a group gets every record through kills and stops of members and of the coordinator, and through growth', async () => {
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 4 });
  await cluster.start();
  const client = cluster.client({ deadlineMs: 60_000, retry: { attemptsMax: 100 } });
  // Several shards need the feature level that a new cluster reaches soon after its start.
  await expect.poll(() => client.topics.create('web', { shards: 6, ifNotExists: true })).toBeDefined();
  const ends = Array<number>(6).fill(0);
  const write = async (): Promise<void> => {
    for (const [shard, end] of ends.entries()) {
      const values = Array.from({ length: 200 }, (_, at) => `${shard}/${end + at}`);
      await client.append(shardName('web', shard), values, { producer: { id: 'writer', firstRecordNumber: end } });
      ends[shard] = end + values.length;
    }
  };
  const shares = async (): Promise<Record<string, number>> => {
    const { members, shards } = await client.groups.describe('g');
    const shareOf = (id: string): number => shards.filter(({ memberId }) => memberId === id).length;
    return Object.fromEntries(members.map(({ clientId, memberId }) => [clientId, shareOf(memberId)]));
  };
  const members = ['a', 'b', 'c'].map((name) => new Member(name, cluster));
  const [a, b, c] = members as [Member, Member, Member];
  const settles = async (expected: Record<string, number>): Promise<void> => {
    await write();
    await expect.poll(shares).toEqual(expected);
    await expect.poll(async () => (await client.groups.checkpoints('g')).map(({ nextSeq }) => nextSeq)).toEqual(ends);
    const count = ends.reduce((sum, end) => sum + end);
    await expect
      .poll(() => new Set(members.flatMap(({ printed }) => printed.map(({ value }) => value))).size)
      .toBe(count);
  };
  await settles({ a: 2, b: 2, c: 2 });

  await write();
  a.process.kill('SIGKILL');
  await settles({ b: 3, c: 3 });

  b.process.kill('SIGSTOP');
  await settles({ c: 6 });
  // Its connections hold records that the other member has committed since.
  const [printedBefore, endsBefore] = [b.printed.length, [...ends]];
  b.process.kill('SIGCONT');
  await expect.poll(shares).toEqual({ b: 3, c: 3 });
  await settles({ b: 3, c: 3 });
  expect(b.printed.slice(printedBefore).filter(({ shard, seq }) => seq < endsBefore[shard]!)).toEqual([]);

  const { slotPartitions } = await client.cluster.describe();
  const partition = slotPartitions[slotOf(systemStreams.groups, slotPartitions.length, crc32)]!;
  const stopped = cluster.node(await cluster.leaderOf(partition, client));
  stopped.process.signal('SIGSTOP');
  await settles({ b: 3, c: 3 });
  stopped.process.signal('SIGCONT');
  await cluster.ready();
  await cluster.node(await cluster.leaderOf(partition, client)).process.kill();
  await settles({ b: 3, c: 3 });

  await client.topics.update('web', { shards: 8 });
  ends.push(0, 0);
  await settles({ b: 4, c: 4 });

  c.process.kill('SIGTERM');
  expect(await c.exited).toEqual([0, null]);
  expect(Object.keys(await shares())).toEqual(['b']);
  await settles({ b: 8 });
  b.process.kill('SIGINT');
  expect(await b.exited).toEqual([0, null]);
  expect(await shares()).toEqual({});
  expect(
    members.flatMap(({ printed }) => printed).filter(({ shard, seq, value }) => value !== `${shard}/${seq}`),
  ).toEqual([]);
});
