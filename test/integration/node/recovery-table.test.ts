/** Causes the symptoms in the table of docs/operate/recovery.md, and types its commands as they are written there. */
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { nodeClock } from '../../../src/lib/platform/node-clock.js';
import { runHere } from '../../cli/command-runner.js';
import { eventually } from '../../support/patience.js';
import { isSoak } from '../../support/rounds.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { configurationOf, rowsUnder, type TableRow } from '../support/doc-table.js';
import { FaultyDisk } from '../support/faulty-disk.js';
import { firstBatchOf } from '../support/first-batch.js';
import { copyOf, startLocalNode, type LocalNode } from '../support/local-node.js';
import { fetchMetrics } from '../support/metrics.js';
import { S3Server, s3ServerBinary } from '../support/s3-server.js';
import { segmentFiles } from '../support/sealed-history.js';
import { ServerHost, type Settings } from '../support/server-process.js';
import { smallSettings } from '../support/small-settings.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { findSegments } from '../support/wal-file.js';
import { exceedDiskShare } from './disk-share.js';

const rows = rowsUnder('operate/recovery.md', 'Symptoms');
const untried = new Set(rows);
/** These take several starts of a cluster, and other files of CI go through the same events. */
const onlyInSoak = [
  'DIVERGED_STATE_KEPT',
  'DISK_ROLLED_BACK',
  'HISTORY_DIVERGED',
  'most nodes are',
  'reaches no majority',
];

/** Declares a test of the rows that have these words in their symptoms. It must type all their commands. */
function wayOut(symptoms: readonly string[], body: (...rows: TableRow[]) => Promise<void>): void {
  const own = symptoms.flatMap((words) => rows.find(({ symptom }) => symptom.includes(words)) ?? []);
  for (const row of own) untried.delete(row);
  const isRun = isSoak || !symptoms.some((words) => onlyInSoak.includes(words));
  test.runIf(isRun)(`the way out of: ${symptoms.join('; ')}`, async () => {
    expect(own.filter(({ left }) => left.length > 0)).toHaveLength(symptoms.length);
    await body(...own);
    expect(own.flatMap(({ left }) => left)).toEqual([]);
  });
}

const settingsWith = (repository: string): Settings => ({
  ...smallSettings,
  partitions: 1,
  sealing: { merge: false, segmentBatches: 2, intervalMs: 20 },
  retention: { checkIntervalMs: 100 },
  trim: { delayMs: 0, marginEntries: 0 },
  snapshots: { repository, maxAgeMs: '1h' },
});
const newRepository = (): string => path.join(temporaryDirectory(), 'repository');
const lineOf = (letter: string): string => letter.repeat(1000);
const partition = { PARTITION: 1 };

interface SingleNode extends LocalNode {
  readonly address: string;
}

/** Runs the host's node in this process, which starts sooner and can be given faults. */
async function startHere(host: ServerHost, options?: Parameters<typeof startLocalNode>[2]): Promise<SingleNode> {
  const started = await startLocalNode(host.dataDirectory, host.settings, options);
  return { ...started, address: started.node.addresses.grpc };
}

async function place(more: Settings = {}): Promise<{ readonly host: ServerHost; readonly repository: string }> {
  const repository = newRepository();
  return { host: await ServerHost.make({ ...settingsWith(repository), ...more }), repository };
}

/** Appends a record for each letter to the topic `app`, and waits until each pair of them is a segment. */
async function write(client: LogboomClient, letters: string): Promise<void> {
  await client.streams.create('app', { ifNotExists: true });
  for (const letter of letters) await client.append('app', [lineOf(letter)], firstBatchOf());
  await eventually(async () => {
    const { nextSeq, sealedRecords } = await client.streams.get('app');
    expect(nextSeq - sealedRecords).toBeLessThan(2);
  });
}

/** Returns the letter of each record of `app`, and `-` for a lost one. */
async function lettersOf(client: LogboomClient): Promise<string> {
  let letters = '';
  for await (const { text } of client.read('app', { fromSeq: 0 })) letters += text[0] ?? '-';
  return letters;
}

const problemsOf = async (client: LogboomClient): Promise<string[]> =>
  (await client.cluster.diagnose()).findings.filter(({ severity }) => severity !== 'note').map(({ code }) => code);
const reports = (client: LogboomClient, code: string): Promise<void> =>
  expect.poll(() => problemsOf(client)).toContain(code);
const isWell = (client: LogboomClient): Promise<void> => expect.poll(() => problemsOf(client)).toEqual([]);
const trimPointOf = async (client: LogboomClient): Promise<number> =>
  (await client.cluster.partitions())[0]!.replicas[0]!.trimPoint;
const verifyCode = async (repository: string): Promise<number> =>
  (await runHere(['snapshot', 'verify', '1', '--repository', repository])).code;

const filesBelow = (directory: string, pattern: RegExp): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((name) => pattern.test(name))
    .map((name) => path.join(directory, name))
    .sort();

function flipBit(file: string, offset?: number): void {
  const bytes = readFileSync(file);
  bytes[offset ?? bytes.length >> 1]! ^= 1;
  writeFileSync(file, bytes);
}

/** Stops a node whose log and state store no longer have its records, so that it cannot build a segment again. */
async function stopTrimmed({ node, client, stop }: LocalNode): Promise<void> {
  const { archivedLsn } = await client.cluster.createSnapshot(1);
  const released = async (): Promise<number> =>
    (await fetchMetrics(Number(new URL(node.addresses.http).port))).sum('logboom_retention_deleted_batches_total');
  await expect.poll(released).toBeGreaterThanOrEqual((await client.streams.get('app')).sealedRecords);
  await expect.poll(() => trimPointOf(client)).toBeGreaterThanOrEqual(archivedLsn);
  // The trim point is stored with the next write.
  await client.streams.create('other');
  await stop();
}

async function limitLocally(client: LogboomClient, hosts: readonly ServerHost[]): Promise<void> {
  await client.topics.update('app', { localAgeMs: 1000 });
  await client.cluster.createSnapshot(1);
  await expect.poll(() => hosts.flatMap(segmentFiles)).toEqual([]);
}

wayOut(['LOG_GROWS_UNBOUNDED'], async (row) => {
  const { client, address } = await startHere((await place()).host);
  await write(client, 'ab');
  await expect.poll(async () => JSON.stringify(await client.cluster.partitions())).toContain('NO_SNAPSHOT');
  expect(await row.type({ address })).toContain('no complete snapshot exists yet');
  expect(await trimPointOf(client)).toBe(0);
  await row.type({ address });
  await expect.poll(() => trimPointOf(client)).toBeGreaterThan(0);
});

wayOut(['DISK_FULL'], async (row) => {
  const { host } = await place({ disk: { lowWaterMarkBytes: '8MiB', checkIntervalMs: 100 } });
  const disk = new FaultyDisk();
  const { client, address } = await startHere(host, { environment: { disk } });
  await client.streams.create('kept');
  await write(client, 'ab');
  // The disk is as good as full while it has the topic's segment.
  disk.freeBytes = () => Promise.resolve(segmentFiles(host).length > 0 ? 7 * 2 ** 20 : 2 ** 34);
  await reports(client, 'NODE_REFUSES_APPENDS');
  await row.type({ address, words: { TOPIC: 'app' } });
  await isWell(client);
  expect(await runHere(['append', 'kept', '--address', address], { stdin: 'more\n' })).toMatchObject({ code: 0 });
});

wayOut(['the write-ahead log has failed'], async (row) => {
  const { host } = await place();
  const disk = new FaultyDisk();
  const failures: Error[] = [];
  const onFatal = (error: Error): void => void failures.push(error);
  const { client, node, stop } = await startHere(host, { environment: { disk }, onFatal });
  await write(client, 'ab');
  disk.fault = (operation, file) => (operation === 'datasync' && file.endsWith('.wal') ? 'EIO' : undefined);
  node.api.call('CreateStream', { name: 'unacknowledged' }, {}).catch(() => {});
  await expect.poll(() => failures).not.toEqual([]);
  await stop().catch(() => {});
  await row.type({ host });
  await host.process.started();
  await write(host.client(), 'c');
  expect(await lettersOf(host.client())).toBe('abc');
});

wayOut(['REPLICA_CORRUPT', 'Bus error'], async (bitRot, busError) => {
  const { host } = await place();
  const before = await startHere(host);
  await before.client.streams.create('app');
  await before.client.append('app', ['a record that rots']);
  await before.stop();
  const partitions = path.join(host.dataDirectory, 'partitions');
  const [table = ''] = filesBelow(partitions, /^1\/records\/.*\.ldb$/);
  flipBit(table, readFileSync(table).indexOf('that rots'));
  const { client, address, stop } = await startHere(host);
  await expect(lettersOf(client)).rejects.toMatchObject({ reason: 'DATA_CORRUPT' });
  expect(await bitRot.type({ address, exitCode: 1 })).toMatch(/records/);
  await stop();

  // A link without a target stands for a table that the disk cannot read.
  rmSync(table);
  symlinkSync(`${table}.gone`, table);
  expect(await busError.type({ host, exitCode: 1 })).toContain(table);
});

wayOut(['SEGMENT_MISSING'], async (row) => {
  const { host, repository } = await place();
  const before = await startHere(host);
  await write(before.client, 'abcd');
  await stopTrimmed(before);
  const lost = segmentFiles(host)[0]!;
  for (const file of [lost, ...filesBelow(repository, new RegExp(`segments/${parseInt(path.basename(lost))}-`))])
    rmSync(file);
  const { client, address } = await startHere(host);
  await reports(client, 'SEGMENT_MISSING');
  expect(await row.type({ address, words: partition })).toContain('nothing was declared lost');
  await row.type({ address, words: partition });
  expect(await lettersOf(client)).toBe('--cd');
  await client.cluster.createSnapshot(1);
  await isWell(client);
});

wayOut(['SEGMENT_LOST'], async (row) => {
  const { host, repository } = await place();
  const before = await startHere(host);
  await write(before.client, 'ab');
  await limitLocally(before.client, [host]);
  await stopTrimmed(before);
  const [object = ''] = filesBelow(repository, /segments\/./);
  const backup = path.join(temporaryDirectory(), 'object');
  renameSync(object, backup);
  const { client, address } = await startHere(host);
  await expect(lettersOf(client)).rejects.toMatchObject({ reason: 'DATA_CORRUPT' });
  await reports(client, 'SEGMENT_LOST');
  renameSync(backup, object);
  await row.type({ address });
  await isWell(client);
  expect(await lettersOf(client)).toBe('ab');
});

wayOut(['APPEND_TIME_AHEAD'], async (row) => {
  let aheadMs = 365 * 86_400_000;
  const clock = { ...nodeClock, wallMs: () => Date.now() + aheadMs };
  const { client, address } = await startHere((await place()).host, { environment: { clock } });
  await write(client, 'a');
  aheadMs = 0;
  const findings = async (): Promise<string[]> => (await client.cluster.diagnose()).findings.map(({ code }) => code);
  expect(await findings()).toContain('APPEND_TIME_AHEAD');
  await row.type({ address });
  expect(await findings()).not.toContain('APPEND_TIME_AHEAD');
});

wayOut(['a restore fails on a corrupt segment'], async (row) => {
  const { host, repository } = await place();
  const before = await startHere(host);
  await write(before.client, 'abcd');
  await stopTrimmed(before);
  flipBit(filesBelow(repository, new RegExp(`segments/${parseInt(path.basename(segmentFiles(host)[0]!))}-`))[0]!);
  rmSync(host.dataDirectory, { recursive: true });
  const flags = ['--repository', repository, '--partitions=1', `--data-dir=${host.dataDirectory}`];
  expect((await runHere(['snapshot', 'restore', ...flags])).errors).toContain('(SNAPSHOT_CORRUPT)');
  expect(await row.type({ host })).toContain('seqs 0 to 1 of topic app');
  expect(await lettersOf((await startHere(host)).client)).toBe('--cd');
});

wayOut(['REPOSITORY_UNAVAILABLE'], async (row) => {
  const { host, repository } = await place();
  const { client, address, node } = await startHere(host);
  await client.cluster.createSnapshot(1);
  await write(client, 'ab');
  renameSync(repository, `${repository}.unmounted`);
  // A client would retry for some seconds.
  await expect(node.api.call('CreateSnapshot', { partition: 1 }, {})).rejects.toMatchObject({
    reason: 'REPOSITORY_UNAVAILABLE',
  });
  expect(await row.type({ address })).toContain('is it mounted?');
  renameSync(`${repository}.unmounted`, repository);
  await row.type({ address });
  await isWell(client);
});

for (const [symptom, lost] of [
  ['REPOSITORY_MISMATCH', '.'],
  ['repository.json', 'repository.json'],
] as const) {
  wayOut([symptom], async (row) => {
    const { host, repository } = await place();
    const before = await startHere(host);
    await write(before.client, 'ab');
    await stopTrimmed(before);
    rmSync(path.join(repository, lost), { recursive: true });
    const { client, address } = await startHere(host);
    await reports(client, 'REPOSITORY_MISMATCH');
    await row.type({ address });
    await row.type({ address });
    await isWell(client);
    expect(await verifyCode(repository)).toBe(0);
  });
}

wayOut(['SNAPSHOT_CORRUPT'], async (row) => {
  const { host, repository } = await place();
  const { client, address } = await startHere(host);
  await write(client, 'a');
  await client.cluster.createSnapshot(1);
  for (const chunk of filesBelow(repository, /chunks\/./)) flipBit(chunk);
  expect(await row.type({ host, exitCode: 1 })).toContain('removed: ');
  await row.type({ address });
  const restored = await ServerHost.make(host.settings);
  const flags = ['--repository', repository, '--partitions=1', `--data-dir=${restored.dataDirectory}`];
  expect(await runHere(['snapshot', 'restore', ...flags])).toMatchObject({ code: 0 });
  expect(await lettersOf((await startHere(restored)).client)).toBe('a');
});

async function startCluster(
  repository: string,
): Promise<{ cluster: ClusterHosts; client: LogboomClient; address: string }> {
  const cluster = await ClusterHosts.make(settingsWith(repository));
  await cluster.start();
  return { cluster, client: cluster.client(), address: cluster.hosts.map(({ address }) => address).join(',') };
}

async function searchByMcp(address: string, input: object): Promise<string> {
  const clientInfo = { name: 'test', version: '1' };
  const stdin = [
    { id: 1, method: 'initialize', params: { protocolVersion: '2025-06-18', capabilities: {}, clientInfo } },
    { method: 'notifications/initialized' },
    { id: 2, method: 'tools/call', params: { name: 'search', arguments: input } },
  ]
    .map((message) => `${JSON.stringify({ jsonrpc: '2.0', ...message })}\n`)
    .join('');
  return (await runHere(['mcp', '--address', address], { stdin })).text;
}

wayOut(['reaches no majority'], async (row) => {
  const cluster = await ClusterHosts.make(settingsWith(newRepository()));
  await cluster.start();
  const client = cluster.client();
  await write(client, 'abc');
  const survivor = cluster.node(await cluster.leaderOf(1, client));
  await survivor.client().streams.list().next();
  const others = cluster.hosts.filter((host) => host !== survivor);
  for (const host of others) await host.process.kill();
  const address = [...others, survivor].map((host) => host.address).join(',');
  const search = ['search', 'app', 'ccc', '--address', address];

  expect(await row.type({ address })).toMatch(/^app +1 +3 /m);
  const found = await row.type({ address, words: { TOPIC: 'app', TEXT: 'ccc' } });
  expect(found).toMatch(/^c{1000}\nstale: .* at most .* behind/);
  // The stale answers have left nothing behind that an ordinary search would take.
  const { errors } = await runHere(search);
  expect(errors).toMatch(/reaches no majority.*\nGive --stale/);
  expect(errors).not.toContain('partial');
  expect(await searchByMcp(address, { query: 'ccc' })).toContain('With stale=true');
  expect(await searchByMcp(address, { query: 'ccc', stale: true })).toMatch(/c{600}.*# stale: .* at most .* behind/);

  await survivor.process.stop();
  await survivor.start();
  await eventually(async () => {
    const restarted = await runHere([...search, '--stale']);
    expect(restarted.text + restarted.errors).toMatch(/^c{1000}\nstale: .* age is unknown/);
  });
});

wayOut(['by mistake'], async (row) => {
  const repository = s3ServerBinary === undefined ? newRepository() : (await S3Server.start()).repositoryUrl('logs');
  const { cluster, client, address } = await startCluster(repository);
  await write(client, 'abcde');
  await limitLocally(client, cluster.hosts);
  const words = { TOPIC: 'app', TIME: new Date().toISOString() };
  await client.topics.delete('app');
  await write(client, 'N');
  await client.cluster.createSnapshot(1);
  const commands = [...row.left];
  expect(await row.type({ address, words })).toMatch(/history returns to the disks[^]*recovered 5 records/);
  // Any node takes the command, and none copies a record again.
  for (const host of cluster.hosts) {
    row.left.push(...commands);
    await row.type({ address: host.address, words });
  }
  expect(await lettersOf(client)).toBe('Nabcde');
});

// A stalled store and a replica that diverges take a faulty build, and one that needs a snapshot recovers by itself. Their
// commands run on a sound cluster here.
wayOut(
  [
    'anything that',
    'not being applied',
    'STATE_DIVERGED',
    'needs a snapshot',
    'NODE_RUNS_TWICE',
    'WAL_CORRUPT',
    'one node is',
  ],
  async (anything, stalled, diverged, needsSnapshot, runsTwice, damaged, nodeLost) => {
    const { cluster, client, address } = await startCluster(newRepository());
    await write(client, 'ab');
    expect(await stalled.type({ address })).toMatch(/APPLIED +COMMIT/);
    expect(await diverged.type({ address })).toContain('partition 1');
    expect(await needsSnapshot.type({ address, words: partition })).toContain('archived up to');

    const host = cluster.node(3);
    await host.process.stop();
    expect(await anything.type({ address })).toMatch(/degraded: .*node-3/);
    const copy = await ServerHost.make(host.settings, { dataDirectory: copyOf(host.dataDirectory) });
    await cluster.start();
    expect(await copy.spawn().logged('peer connection rejected')).toMatchObject({ reason: 'NODE_RUNS_TWICE' });
    await runsTwice.type({ words: { PID: copy.process.pid } });
    await copy.process.exited;
    await isWell(client);

    const replace = async (row: TableRow, id: number): Promise<void> => {
      await row.type({ host: cluster.node(id) });
      await expect
        .poll(async () => (await client.cluster.membership()).pending)
        .toMatchObject([{ id, kind: 'replace' }]);
      await row.type({ address, words: { NODE: id } });
      await cluster.ready();
      await isWell(client);
      await eventually(() => client.cluster.transferLeadership(1, { node: id }));
      expect(await lettersOf(client)).toBe('ab');
    };
    await host.process.kill();
    const [{ path: log, groups }] = findSegments(host.dataDirectory) as [ReturnType<typeof findSegments>[number]];
    flipBit(log, groups[0]!.frames[0]!.bodyOffset);
    expect(await host.spawn().exited).toMatchObject({ code: 1 });
    expect(host.process.log).toContain('WAL_CORRUPT');
    renameSync(host.dataDirectory, `${host.dataDirectory}.damaged`);
    await replace(damaged, 3);

    await cluster.node(2).process.kill();
    cluster.wipe(2);
    await replace(nodeLost, 2);
  },
);

wayOut(['DIVERGED_STATE_KEPT'], async (kept) => {
  const { cluster, client, address } = await startCluster('');
  const [first, second, third] = cluster.hosts as [ServerHost, ServerHost, ServerHost];
  await write(client, 'ab');
  await third.process.stop();
  await second.process.kill();
  const backup = copyOf(second.dataDirectory);
  await second.start();
  await write(client, 'cd');
  // The lost metadata gets further than a rebuild would take that of the majority.
  for (let moves = 3; moves < 20; moves += 1)
    await eventually(() => client.cluster.setSetting('moves-max', `${moves}`));
  await client.streams.create('late', { ifNotExists: true });
  await client.append(
    'late',
    [{ value: 'e', timestampNanos: 7n, labels: { host: 'h' }, attributes: { user: 'u' } }],
    firstBatchOf(),
  );
  await Promise.all([first.process.kill(), second.process.kill()]);
  rmSync(second.dataDirectory, { recursive: true });
  cpSync(backup, second.dataDirectory, { recursive: true });
  await Promise.all([second.start(), third.start()]);
  await write(client, 'xyz');

  await first.start();
  const statesKept = async (): Promise<string[]> =>
    (await client.cluster.describe()).nodes.flatMap(({ divergedStates }) => divergedStates.map(({ name }) => name));
  await expect.poll(statesKept).toEqual(['0', '1']);
  await cluster.ready();
  expect(await lettersOf(client)).toBe('abxyz');
  const run = (...words: string[]): ReturnType<typeof runHere> => runHere([...words, '--address', second.address]);
  const status = await run('status');
  expect(status.code).toBe(1);
  expect(status.text).toMatch(/node 1 .* has lost/);
  expect(await kept.type({ address })).toContain('node 1, partition 1: 3 records');

  const folder = path.join(first.dataDirectory, 'diverged');
  const evidence = copyOf(folder);
  expect(await kept.type({ address, words: { TOPIC: 'saved' } })).toContain('saved 3 records');
  expect(readdirSync(folder)).toEqual([]);
  expect(await run('status')).toMatchObject({ code: 0 });

  // This is what an interruption before the deletion leaves. A comparison makes the node list its folder again.
  const keepAgain = async (): Promise<void> => {
    cpSync(evidence, folder, { recursive: true });
    await client.divergedStates.compare({ node: 1, name: '0' });
  };
  await keepAgain();
  expect(await run('partition', 'salvage', '--topic', 'saved')).toMatchObject({ code: 0 });
  const saved = [...(await client.readPage('saved', { fromSeq: 0 }))];
  expect(saved.map(({ text }) => text)).toEqual([lineOf('c'), lineOf('d'), 'e']);
  expect(await client.topics.get('saved')).toMatchObject({ keepAll: true, retentionAgeMs: 0, retentionBytes: 0 });
  expect(saved[2]!.timestampNanos).toBe(7n);
  expect(saved[2]!.labels.map(({ key, value }) => `${key}=${value}`)).toEqual(['host=h', 'salvaged_from=late']);
  expect(saved[2]!.ownAttributes).toEqual([{ key: 'user', value: 'u' }]);

  await keepAgain();
  await client.topics.create('brief', { retentionAgeMs: 3_600_000 });
  expect((await run('partition', 'salvage', '--topic', 'brief')).errors).toContain('its retention deletes them (1h)');

  await keepAgain();
  await client.erasures.erase('{topic="app"} |= "bbb"');
  const file = path.join(temporaryDirectory(), 'saved.ndjson');
  expect((await run('partition', 'salvage', '--file', file)).errors).toContain('may not have searched these records');
  expect(await run('partition', 'salvage', '--file', file, '--despite-erasures')).toMatchObject({ code: 0 });
  expect(readFileSync(file, 'utf8').match(/(?<="value":")./g)).toEqual(['c', 'd', 'e']);

  await keepAgain();
  expect((await run('partition', 'salvage', '--file', file, '--despite-erasures')).errors).toContain('exists already');
  writeFileSync(path.join(folder, '1', 'incomplete'), '');
  expect((await run('partition', 'salvage', '--topic', 'saved', '--despite-erasures')).errors).toContain(
    'the end of the log',
  );
  expect((await run('partition', 'salvage', '--dismiss')).text).toContain('deleted 2 diverged states');
  expect(await statesKept()).toEqual([]);
});

// This test needs its context, because it is skipped where no file system can be mounted.
const diskShare = rows.find(({ symptom }) => symptom.includes('DISK_SHARE_EXCEEDED'))!;
untried.delete(diskShare);
test('the way out of: DISK_SHARE_EXCEEDED', async (context) => {
  await exceedDiskShare(diskShare, context);
  expect(diskShare.left).toEqual([]);
});

wayOut(['DISK_ROLLED_BACK'], async (row) => {
  const { cluster, client, address } = await startCluster(newRepository());
  await write(client, 'ab');
  await expect(client.cluster.acceptRollback(2)).rejects.toThrow('nothing to accept');
  await cluster.killAll();
  const backups = [2, 3].map((id) => ({ id, backup: copyOf(cluster.node(id).dataDirectory) }));
  await cluster.start();
  await eventually(() => client.cluster.transferLeadership(1, { node: 1 }));
  await write(client, 'cd');
  for (const { id, backup } of backups) {
    await cluster.node(id).process.stop();
    cluster.wipe(id);
    cpSync(backup, cluster.node(id).dataDirectory, { recursive: true });
  }
  await Promise.all(backups.map(({ id }) => cluster.node(id).spawn().started()));
  const stages = async () => (await client.cluster.describe()).nodes.map(({ rollback }) => rollback?.code);
  await expect.poll(stages).toEqual([undefined, 'WAITING', 'WAITING']);
  await row.type({ address, words: { NODE: 2 } });
  await isWell(client);
  expect(await stages()).toEqual([undefined, 'KEPT', 'REBUILT']);
  expect(await lettersOf(client)).toBe('abcd');
});

wayOut(['HISTORY_DIVERGED', 'all nodes are'], async (diverged, allLost) => {
  const repository = newRepository();
  const { cluster, client, address } = await startCluster(repository);
  const original = path.join(repository, (await client.cluster.describe()).clusterId);
  await write(client, 'ab');
  await limitLocally(client, cluster.hosts);
  await cluster.killAll();
  const backups = cluster.hosts.map(({ dataDirectory }) => copyOf(dataDirectory));
  await cluster.start();
  await write(client, 'xy');
  await client.cluster.createSnapshot(1);
  await cluster.killAll();

  const objects = filesBelow(original, /./);
  for (const [at, { dataDirectory }] of cluster.hosts.entries()) {
    cluster.wipe(at + 1);
    cpSync(backups[at]!, dataDirectory, { recursive: true });
  }
  await cluster.start();
  await reports(client, 'HISTORY_DIVERGED');
  await write(client, 'cd');
  await diverged.type({ address });
  await isWell(client);
  expect(filesBelow(original, /./)).toEqual(objects);
  // The fork has its own copy of the records that had left the disks.
  rmSync(original, { recursive: true });

  await cluster.killAll();
  for (const id of [1, 2, 3]) cluster.wipe(id);
  const [, ID = ''] = /--join (\w+)/.exec(await allLost.type({ host: cluster.node(1) })) ?? [];
  // Both other nodes take the same command.
  allLost.left.push(...allLost.left);
  for (const id of [2, 3]) await allLost.type({ host: cluster.node(id), words: { ID } });
  await cluster.start();
  expect(await lettersOf(cluster.client())).toBe('abcd');
});

wayOut(['most nodes are', 'STATE_DISPUTED'], async (majorityLost, disputed) => {
  const { cluster, client } = await startCluster(newRepository());
  const [first, second, third] = cluster.hosts as [ServerHost, ServerHost, ServerHost];
  const restore = async (host: ServerHost, ...flags: string[]): Promise<string> => {
    const { code, errors } = await runHere(['snapshot', 'restore', '--config', configurationOf(host), ...flags]);
    return `${code} ${errors}`;
  };
  /** Node 3 has every record, because it is one of only two that run. It may not know that the last is committed. */
  const keepOnlyThird = async (letter: string): Promise<string> => {
    await cluster.client().append('app', [lineOf(letter)], { producer: { id: letter, firstRecordNumber: 0 } });
    await Promise.all([second.process.kill(), third.process.kill()]);
    const survivor = copyOf(third.dataDirectory);
    for (const id of [1, 2, 3]) cluster.wipe(id);
    return survivor;
  };
  const idIn = (report: string): string => /--join (\w+)/.exec(report)?.[1] ?? '';

  await write(client, 'ab');
  await limitLocally(client, cluster.hosts);
  await write(client, 'cd');
  await first.process.kill();
  cluster.wipe(1);
  expect(await restore(first)).toMatch(/^1 .*cluster replace 1/s);
  expect(await restore(second, '--data-dir', temporaryDirectory())).toMatch(/^0 .*still runs/s);
  expect(await restore(first, '--survivor', third.dataDirectory)).toMatch(/^1 .*is in use/s);
  const ID = idIn(await majorityLost.type({ host: first, words: { DIR: await keepOnlyThird('e') } }));
  await majorityLost.type({ host: second, words: { ID } });
  await Promise.all([first, second].map((host) => host.spawn().logged('peer connected')));
  expect(await restore(third, '--join', ID)).toMatch(/^0 /);
  third.spawn();
  await cluster.ready();
  expect(await lettersOf(cluster.client())).toBe('abcde');

  await cluster.client().cluster.createSnapshot(1);
  await first.process.kill();
  const DIR = await keepOnlyThird('f');
  // A dispute takes a faulty build. This is what it leaves on the disk.
  const fenced = [{ partition: 1, replica: 3, reason: 'STATE_DISPUTED', message: '' }];
  writeFileSync(path.join(DIR, 'partitions/fenced.json'), JSON.stringify({ format: 1, fenced }));
  const report = await disputed.type({ host: first, words: { DIR } });
  expect(report).toContain('from the log of node 3');
  for (const host of [second, third]) expect(await restore(host, '--join', idIn(report))).toMatch(/^0 /);
  await cluster.start();
  expect(await lettersOf(cluster.client())).toBe('abcdef');
});

test('every row of the table has a test', () => {
  expect(rows.length).toBeGreaterThan(20);
  expect([...untried].map(({ symptom }) => symptom)).toEqual([]);
});
