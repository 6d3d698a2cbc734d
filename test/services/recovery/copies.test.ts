import { randomBytes } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Recovery } from '../../../src/client/admin/recovery.js';
import { LogboomClient } from '../../../src/client/index.js';
import { PartitionArchive } from '../../../src/core/snapshot/index.js';
import { ByteBuffer } from '../../../src/lib/base/byte-buffer.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { RecordSetWriter, writeAttributes } from '../../../src/lib/records/writer.js';
import { SnapshotShard } from '../../../src/services/recovery/snapshot-shard.js';
import { runHere } from '../../cli/command-runner.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import { endEpoch } from '../../support/end-epoch.js';
import { startSecuredNode } from '../../support/secured-node.js';
import {
  erasuresEnd,
  moment,
  recordsOf,
  sealed,
  sealsPairs,
  startSite,
  suggestedIn,
  write,
  type Site,
} from './site.js';
import { failSyncs, leaveChangesUnfinished } from '../../support/topic-changes.js';

/** Release 0.5.0 asks for no recovery in place, and its programs go on getting copies. */
async function start(...options: Parameters<typeof startSite>): Promise<Site> {
  const site = await startSite(...options);
  const plan = vi
    .spyOn(Recovery.prototype, 'plan')
    .mockImplementation(async (topic, { into = topic, beforeUnixMs }) => {
      const request = { topic, into, beforeUnixMs };
      return { ...request, ...(await site.node.api.call('PlanRecovery', request, {})) };
    });
  onTestFinished(() => plan.mockRestore());
  return site;
}

test('a deleted topic returns with its shards, its settings and every field, once', async () => {
  const { client, node, snapshot, recover } = await start(sealsPairs, 2);
  const settings = { retentionAgeMs: 86_400_000, localBytes: 1, time: 'auto' };
  await client.topics.update('web', { shards: 3, ...settings });
  await client.append('web', [{ value: 'timed', timestampNanos: -5n, attributes: { a: '' }, labels: { host: 'a' } }]);
  await client.append('web', ['', 'compressed '.repeat(500)], { labels: { host: 'b' } });
  for (let batch = 0; batch < 3; batch += 1) await client.append('web#1', [randomBytes(200_000)]);
  // A Kafka producer may repeat a header, and send more records than other batches have.
  const headers = new ByteBuffer(64);
  writeAttributes(headers, [
    ['kafka.key', 'k'],
    ['hop', '1'],
    ['hop', '2'],
  ]);
  const kafka = new RecordSetWriter(64);
  for (let at = 0; at < 10_001; at += 1) kafka.writeText(0, 'k', 1, at < 2 ? headers : new ByteBuffer(0));
  await node.api.call('Append', { stream: 'web#2', batch: { records: kafka.payload }, fromKafka: true }, {});
  const contents = async (): Promise<string[][]> =>
    (await Promise.all(['web', 'web#1', 'web#2'].map((stream) => recordsOf(client, stream)))).map((records) =>
      records.map(({ value, labels, ownAttributes, timestampNanos, appendTimeMs }) => {
        const nanos = timestampNanos ?? BigInt(appendTimeMs) * 1_000_000n;
        return JSON.stringify([value.toString('hex'), labels, ownAttributes, `${nanos}`]);
      }),
    );
  const original = await contents();
  await sealed(client, 3);
  const beforeMs = await snapshot();
  await client.topics.delete('web');
  // The other partition's last snapshot still has its shards.
  await client.cluster.createSnapshot(1);
  const suggestedMs = suggestedIn(await recover(1, await moment()));

  expect(await recover(0, suggestedMs, '--dry-run')).toMatch(/10,007 records[^]*created with 3 shards/);
  await expect(client.topics.get('web')).rejects.toMatchObject({ reason: 'STREAM_NOT_FOUND' });
  const plan = await client.recovery.plan('web', { beforeUnixMs: beforeMs });
  const stop = new AbortController();
  await expect(client.recovery.run(plan, { signal: stop.signal, onProgress: () => stop.abort() })).rejects.toThrow();
  await Promise.all([client.recovery.run(plan), recover(0, beforeMs)]);
  expect(JSON.parse(await recover(0, beforeMs, '-o', 'json'))).toMatchObject({ plan: { copied_records: 10_007 } });
  expect(await contents()).toEqual(original);
  expect(await client.topics.get('web')).toMatchObject({ shardCount: 3, ...settings });
});

test('the time chooses the topic and its last record, among many snapshots', async () => {
  const { client, snapshot, recover, texts } = await start();
  await client.topics.update('web', { shards: 2 });
  await write(client, 'ab');
  const earlyMs = await moment();
  await write(client, 'c');
  await snapshot();
  await client.append('web#1', [Buffer.alloc(256 * 1024 - 4)]);
  await write(client, 'd');
  const lateMs = await snapshot();
  await client.topics.delete('web');
  await client.topics.ensure('web');
  await write(client, 'N');
  for (let round = 0; round < 10; round += 1) {
    await client.topics.create(`other-${round}`);
    await snapshot();
  }
  const opens = vi.spyOn(PartitionArchive.prototype, 'readConfirmed');
  onTestFinished(() => opens.mockRestore());
  expect(await recover(0, earlyMs)).toMatch(/grow to 2 shards[^]*2 records of web from seq 2, because they came later/);
  expect(new Set(opens.mock.calls.map(([name]) => name)).size).toBeLessThan(8);
  expect(await texts()).toBe('Nab');
  expect(await recover(0, suggestedIn(await recover(1, Date.now())))).toContain('1 record of the maximum size');
  await recover(0, lateMs);
  expect(await texts()).toBe('Nabcd');
  expect(await texts('web#1')).toHaveLength(256 * 1024 - 4);
  expect(suggestedIn(await recover(1, earlyMs - 3_600_000))).toBeGreaterThan(earlyMs);
});

test('the plan warns of a shard without a snapshot, and of a retention that does not come back', async () => {
  const { client, snapshot, recover } = await start({}, 2);
  await client.topics.update('web', { retentionAgeMs: 86_400_000 });
  await write(client, 'a');
  await snapshot();
  await client.topics.update('web', { shards: 3 });
  await client.cluster.createSnapshot((await client.streams.get('web')).partition);
  const beforeMs = await moment();
  await client.topics.delete('web');
  await client.topics.ensure('web');
  expect(await recover(0, beforeMs)).toMatch(/nothing comes back of shard [12][^]*web keeps its own settings/);
});

test('a shortened topic gets back what it lacks, once its retention would keep that', async () => {
  const { client, node, snapshot, recover, texts } = await start();
  const deleteBefore = (deleteBeforeSeq: number): Promise<unknown> =>
    node.api.call('UpdateStream', { name: 'web', deleteBeforeSeq }, {});
  await write(client, 'ab');
  const beforeMs = await snapshot();
  await write(client, 'cde');
  await deleteBefore(3);
  await snapshot();
  await client.topics.update('web', { retentionAgeMs: 1 });
  await expect.poll(() => texts()).toBe('');
  expect(await recover(1, beforeMs)).toContain('logboom topic update web --retention-age');
  expect(suggestedIn(await recover(1, await snapshot()))).toBeGreaterThan(beforeMs);
  await client.topics.update('web', { retentionAgeMs: 86_400_000, retentionBytes: 10 });
  expect(await recover(1, beforeMs)).toContain('logboom topic update web --retention-bytes');
  await client.topics.update('web', { retentionBytes: 0 });
  await write(client, 'f');
  await snapshot();
  expect(await recover(0, beforeMs)).toContain('not found: 1 record of web from seq 2');
  await snapshot();
  await recover(0, beforeMs);
  expect(await texts()).toBe('fabde');
  await recover(0, beforeMs, '--into', 'old');
  expect(await texts('old')).toBe('ab');
  expect(await recover(0, beforeMs, '--into', 'old')).not.toContain('warning');
  await node.api.call('UpdateStream', { name: 'old', deleteBeforeSeq: 2 }, {});
  expect(await recover(0, beforeMs, '--into', 'old')).toContain('old has fewer records than earlier runs have copied');
});

test('a topic with a new epoch gets back only what it lacks', async () => {
  const { client, node, snapshot, recover, texts } = await start();
  await write(client, 'abcd');
  const beforeMs = await snapshot();
  await endEpoch(node.api, 'web', 3);
  await node.api.call('UpdateStream', { name: 'web', deleteBeforeSeq: 2 }, {});
  await recover(0, beforeMs);
  expect(await texts()).toBe('cdab');
});

test('records that were recovered into their own topic reach another one once, in either order', async () => {
  const { client, node, snapshot, recover, texts } = await start(sealsPairs);
  await write(client, 'ab');
  const beforeMs = await snapshot();
  await node.api.call('UpdateStream', { name: 'web', deleteBeforeSeq: 2 }, {});
  await write(client, 'c');
  await recover(0, beforeMs);
  const laterMs = await snapshot();
  expect(await recover(0, laterMs, '--into', 'copy')).not.toMatch(/finds those|warning/);
  await recover(0, beforeMs, '--into', 'copy');
  expect(await texts('copy')).toBe('cab');
  await recover(0, beforeMs, '--into', 'reverse');
  expect(await recover(0, laterMs, '--into', 'reverse')).not.toContain('warning');
  expect(await texts('reverse')).toBe('abc');

  // Copies that are lost in their turn come back too.
  await node.api.call('UpdateStream', { name: 'web', deleteBeforeSeq: 5 }, {});
  await recover(0, laterMs);
  expect(await texts()).toBe('cab');
});

test('a topic that is deleted and recovered again and again has each record once', async () => {
  const { client, snapshot, recover, texts } = await start();
  const times: number[] = [];
  for (const letter of 'abc') {
    await write(client, letter);
    const beforeMs = await snapshot();
    times.push(beforeMs);
    await client.topics.delete('web');
    expect(await recover(0, beforeMs)).not.toMatch(/not found|finds those/);
  }
  for (const beforeMs of times) await recover(0, beforeMs);
  expect(await texts()).toBe('abc');
});

test('the plan warns of duplicates where a target has only a part of an earlier recovery', async () => {
  const { client, snapshot, recover } = await start();
  await write(client, 'a');
  const earlyMs = await moment();
  await write(client, 'b');
  const beforeMs = await snapshot();
  await client.topics.delete('web');
  await recover(0, earlyMs);
  const halfMs = await moment();
  await recover(0, beforeMs);
  const laterMs = await snapshot();
  await recover(0, halfMs, '--into', 'copy');
  expect(await recover(0, beforeMs, '--into', 'copy', '--dry-run')).toContain('copy may then have them twice');
  await recover(0, earlyMs, '--into', 'reverse');
  expect(await recover(0, laterMs, '--into', 'reverse', '--dry-run')).toContain('reverse may then have them twice');
});

test('an interrupted command says how to resume', async () => {
  const { client, node, snapshot, recover, texts } = await start();
  await write(client, 'a');
  const beforeMs = await snapshot();
  await client.topics.delete('web');
  const stop = new AbortController();
  const args = ['topic', 'recover', 'web', '--before', `${beforeMs}`, '--address', node.addresses.grpc];
  const onOutput = (): void => stop.abort(new Error('SIGINT'));
  const { errors } = await runHere(args, { signal: stop.signal, onOutput });
  const resumed = errors.slice(errors.indexOf('error:'));
  expect(resumed).toMatch(/\(INTERRUPTED\)\n.*same command resumes/);
  await recover(0, suggestedIn(resumed));
  expect(await texts()).toBe('a');
});

test('it names the erasure of another topic that has deleted the snapshots', async () => {
  const { client, node, snapshot, recover } = await start();
  await client.topics.create('other');
  await write(client, 'X', 'other');
  await write(client, 'a');
  const beforeMs = await snapshot();
  await node.api.call('UpdateStream', { name: 'web', deleteBeforeSeq: 1 }, {});
  const { id } = await client.erasures.erase('{} |= "X"');
  await erasuresEnd(client);
  expect(await recover(1, beforeMs)).toMatch(
    new RegExp(`no deleted record of web as of \\S+ erasure ${id} has deleted`),
  );
});

test('damage costs its own records, until the objects are put back', async () => {
  const { client, snapshot, recover, texts, objects } = await start(sealsPairs);
  for (const [at, pair] of ['ab', 'cd', 'ef'].entries()) {
    await write(client, pair);
    await sealed(client, 2 * at + 2);
  }
  await write(client, 'g');
  const beforeMs = await snapshot();
  const segments = objects('segments').map((file) => ({ file, bytes: readFileSync(file) }));
  const { archivedLsn, manifest } = await client.cluster.createSnapshot(1);
  await write(client, 'h');
  const newer = await client.cluster.createSnapshot(1);
  expect(newer.archivedLsn).toBeGreaterThan(archivedLsn);
  await client.topics.delete('web');
  await snapshot();
  const fileOf = (name: string): string => objects('manifests').find((file) => file.endsWith(name))!;
  const { chunks } = JSON.parse(readFileSync(fileOf(manifest), 'utf8')) as { chunks: Record<string, string>[] };
  const tail = objects('chunks').find((file) => file.endsWith(chunks.at(-1)!['name']!))!;
  const saved = [...segments, ...[tail, fileOf(newer.manifest)].map((file) => ({ file, bytes: readFileSync(file) }))];
  writeFileSync(fileOf(newer.manifest), 'rot');
  rmSync(tail);
  rmSync(segments[0]!.file);
  writeFileSync(segments[1]!.file, Buffer.alloc(segments[1]!.bytes.length));

  expect(await recover(1, beforeMs)).toMatch(/seq 0[^]*damaged snapshot[^]*recovered 2 records[^]*seq 2[^]*seq 6/);
  expect(await texts()).toBe('ef');
  for (const { file, bytes } of saved) writeFileSync(file, bytes);
  await recover(0, beforeMs);
  expect(await texts()).toBe('efabcdg');

  const plan = await client.recovery.plan('web', { beforeUnixMs: beforeMs, into: 'late' });
  for (const file of [fileOf(newer.manifest), segments[0]!.file]) rmSync(file);
  await expect(client.recovery.run(plan)).rejects.toThrow('has overtaken the recovery');
});

test('erased records stay erased, a later erasure stops a recovery, and a purge ends it', async () => {
  const { client, snapshot, recover, texts } = await start();
  await write(client, 'aXb');
  const beforeMs = await snapshot();
  const early = await client.recovery.plan('web', { beforeUnixMs: beforeMs, into: 'copy' });
  const { scopeToken } = await client.erasures.preview('{} |= "X"');
  await client.recovery.run({ ...early, into: 'first' });
  await expect(client.erasures.erase('{} |= "X"', { scopeToken })).rejects.toThrow('a topic was recovered since');
  const { id } = await client.erasures.erase('{} |= "X"');
  await expect(client.recovery.run(early)).rejects.toMatchObject({ reason: 'ERASURE_PENDING' });
  await erasuresEnd(client);
  await expect(client.recovery.run({ ...early, erasures: [id] })).rejects.toThrow('has overtaken the recovery');
  await client.topics.delete('web');
  expect(await recover(0, beforeMs, '--into', 'copy')).toContain('left out 1 erased record');
  expect(await texts('copy')).toBe('ab');

  const later = await client.erasures.erase('{} |= "Y"');
  await erasuresEnd(client);
  expect(await recover(1, beforeMs)).toContain(`erasure ${later.id} may not have searched`);
  expect(await recover(0, beforeMs, '--despite-erasures')).toContain(`repeat erasure ${later.id} on web`);
  expect(await texts()).toBe('ab');
  const purge = await client.erasures.purge(['web']);
  await erasuresEnd(client);
  expect(await recover(1, beforeMs, '--into', 'purged', '--despite-erasures')).toMatch(
    new RegExp(`no snapshot has topic web .* erasure ${purge.id} has deleted`),
  );
});

test('a topic returns from an interrupted deletion, and names the erasure that has passed it over', async () => {
  const { client, snapshot, recover, texts } = await start();
  await client.topics.update('web', { shards: 2 });
  await write(client, 'a');
  await write(client, 'X', 'web#1');
  const beforeMs = await snapshot();
  leaveChangesUnfinished();
  const mend = failSyncs(new LogboomError('INVALID_ARGUMENT', 'cut'));
  await expect(client.topics.delete('web')).rejects.toThrow('is not finished');
  mend();
  await expect(client.erasures.purge(['web'])).rejects.toThrow('finish it with `logboom topic delete web`');
  await client.topics.create('other');
  const { id, records } = await client.erasures.erase('{} |= "X"');
  expect(records).toBe(0);
  await erasuresEnd(client);
  await snapshot();
  // This stands for a snapshot that is minutes newer than the erasure.
  const byTime = vi.spyOn(SnapshotShard.prototype, 'laterErasures').mockReturnValue([]);
  onTestFinished(() => byTime.mockRestore());
  expect(await recover(1, beforeMs)).toContain(`erasure ${id} may not have searched`);
  await recover(0, beforeMs, '--despite-erasures');
  expect([await texts(), await texts('web#1')]).toEqual(['a', 'X']);
  const audited = async (): Promise<unknown[]> =>
    (await recordsOf(client, 'logboom.audit')).map(({ text }): unknown => JSON.parse(text));
  await expect.poll(audited).toContainEqual(expect.objectContaining({ stream: 'web#1', despite_erasures: [id] }));
});

test('it takes read and admin on the topic and append on the target, and is audited', async () => {
  const mine = { streams: 'mine', rights: ['read', 'append', 'admin'] } as const;
  const { node } = await startSecuredNode(
    {
      root: { token: 'root', grants: [{ ...mine, streams: '*' }], cluster: ['admin'] },
      reader: { token: 'reader', grants: [mine, { streams: 'web', rights: ['read', 'append'] }] },
      admin: { token: 'admin', grants: [mine, { streams: 'web', rights: ['admin', 'append'] }] },
      stranger: { token: 'stranger', grants: [{ ...mine, streams: 'web' }] },
      team: { token: 'team', grants: [mine, { streams: 'web', rights: ['admin', 'read'] }] },
    },
    [`--snapshots-repository=${temporaryDirectory()}`, '--partitions=1'],
  );
  const as = (token: string): LogboomClient => {
    const client = new LogboomClient({ address: node.addresses.grpc, token });
    onTestFinished(() => client.close());
    return client;
  };
  const root = as('root');
  await root.topics.create('web');
  await write(root, 'a');
  await root.cluster.createSnapshot(1);
  await root.topics.delete('web');
  const options = { beforeUnixMs: await moment(), into: 'mine' };
  const plan = await as('team').recovery.plan('web', options);
  for (const { recovery } of ['reader', 'admin', 'stranger'].map(as)) {
    await expect(recovery.plan('web', options)).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });
    await expect(recovery.run(plan)).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });
  }
  expect(await as('team').recovery.run(plan)).toMatchObject({ records: 1 });
  await expect
    .poll(async () => (await recordsOf(root, 'logboom.audit')).map(({ text }): unknown => JSON.parse(text)).at(-1))
    .toMatchObject({ action: 'recover', token: 'team', topics: ['web', 'mine'], despite_erasures: [] });
});
