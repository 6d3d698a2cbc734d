/**
 * A node on a new disk, and a repository that is damaged: it takes an older snapshot, then the state of another node; and where
 * that is damaged as well it says so, of both, serves nothing, and comes back when one of them is whole.
 */
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { patienceMs } from '../../support/patience.js';
import { readStream } from '../support/contents.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import type { ServerHost } from '../support/server-process.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { patient, settingsWith, until } from '../support/written-cluster.js';

const textOf = (at: number): string => `record ${at} ${'of a stream '.repeat(50)}`;

async function append(client: LogboomClient, from: number, to: number): Promise<void> {
  for (let at = from; at < to; at++)
    await client.append('a', [textOf(at)], { producer: { id: 'test', firstRecordNumber: at }, deadlineMs: patienceMs });
}

/** Flips a bit of the record with that text wherever it lies in the node's tables. Answers how to undo it. */
function rot(host: ServerHost, text: string): () => void {
  const directory = path.join(host.dataDirectory, 'partitions', '1', 'records');
  const found = readdirSync(directory).flatMap((name) => {
    const file = path.join(directory, name);
    const sound = readFileSync(file);
    const at = /\.(ldb|sst)$/.test(name) ? sound.indexOf(text) : -1;
    if (at < 0) return [];
    const damaged = Buffer.from(sound);
    damaged[at + 10]! ^= 1;
    writeFileSync(file, damaged);
    return [() => writeFileSync(file, sound)];
  });
  expect(found.length).toBeGreaterThan(0);
  return () => found.forEach((undo) => undo());
}

async function expectAll(host: ServerHost, client: LogboomClient): Promise<void> {
  await until(
    client,
    'all replicas are equal',
    ({ replicas }) =>
      replicas.length === 3 &&
      new Set(replicas.map(({ appliedLsn, stateHash, role }) => `${appliedLsn} ${stateHash} ${role === 'unreachable'}`))
        .size === 1,
  );
  const { values } = await readStream(host.client(patient), 'a');
  expect(values.map(String)).toEqual(Array.from({ length: 110 }, (_, at) => textOf(at)));
}

test('a node on a new disk, and damage wherever it looks', async () => {
  const repository = temporaryDirectory();
  // A leader that notices the damage would otherwise replace the snapshot before the new node meets it.
  const settings = settingsWith(repository, { automatic: false });
  const trim = { bootstrapHoldMs: '5s', delayMs: 0, marginEntries: 30 };
  const cluster = await ClusterHosts.make({ ...settings, partitions: 1, trim });
  await cluster.start();
  const client = cluster.client({ ...patient, codec: 'none' });
  const { clusterId } = await client.cluster.describe();
  await client.streams.create('a', { ifNotExists: true });
  await append(client, 0, 100);
  const older = await client.cluster.createSnapshot(1);
  await append(client, 100, 110);
  const newest = await client.cluster.createSnapshot(1);
  await until(client, 'the log is trimmed', ({ replicas }) =>
    replicas.every(({ trimPoint }) => trimPoint === newest.archivedLsn - 30),
  );
  const objectOf = (kind: string, name: string): string => path.join(repository, clusterId, '1', kind, name);
  // A call that the client has retried leaves a further snapshot, which the node would rightly use.
  for (const name of readdirSync(objectOf('manifests', '')))
    if (name !== older.manifest && name !== newest.manifest) rmSync(objectOf('manifests', name), { force: true });

  // The newest manifest is damaged.
  writeFileSync(
    objectOf('manifests', newest.manifest),
    readFileSync(objectOf('manifests', newest.manifest)).subarray(5),
  );
  const away = (await cluster.leaderOf(1, client)) === 3 ? 2 : 3;
  const host = await cluster.beginAnew(away, client);
  const unusable = 'a snapshot cannot be used; looking for another';
  expect(await host.process.logged(unusable)).toMatchObject({ manifest: newest.manifest });
  expect(await host.process.logged('snapshot imported')).toMatchObject({ lsn: older.archivedLsn });
  await expectAll(host, client);

  // It is gone, and so is a chunk of the older one.
  rmSync(objectOf('manifests', newest.manifest));
  const { chunks } = JSON.parse(readFileSync(objectOf('manifests', older.manifest), 'utf8')) as {
    chunks: readonly { name: string }[];
  };
  rmSync(objectOf('chunks', chunks[0]!.name));
  await cluster.beginAnew(away, client);
  expect(await host.process.logged(unusable)).toMatchObject({ manifest: older.manifest });
  await host.process.logged('state imported from another replica');
  await expectAll(host, client);

  // So are the stores of the others.
  const others = cluster.hosts.filter((each) => each !== host);
  const undo: (() => void)[] = [];
  for (const each of others) {
    await each.process.stop();
    undo.push(rot(each, textOf(7)));
    await each.start();
  }
  await cluster.ready();
  await cluster.beginAnew(away, client);
  const [partition] = await until(client, 'it says what it lacks', ({ replicas }) =>
    replicas.some(({ nodeId, bootstrap }) => nodeId === away && (bootstrap?.problem ?? '').includes('from the leader')),
  );
  const { problem } = partition!.replicas.find(({ nodeId }) => nodeId === away)!.bootstrap!;
  expect(problem).toContain(chunks[0]!.name);
  expect(problem).toMatch(/is missing.*; from the leader, replica \d+: .*checksum/);
  // It serves what the others have, and not the nothing that it has itself.
  expect((await host.client(patient).readPage('a', { limit: 5 })).recordCount).toBe(5);
  expect(host.process.hasExited).toBe(false);

  for (const [at, each] of others.entries()) {
    await each.process.stop();
    undo[at]!();
    await each.start();
  }
  await host.process.logged('state imported from another replica');
  await expectAll(host, client);
});
