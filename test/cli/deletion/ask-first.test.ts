/** What the commands ask, save and say when they delete records or copies. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Readable } from 'node:stream';
import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { snapshotStreamOf } from '../../../src/client/state/snapshot-store.js';
import { Cluster } from '../../../src/client/admin/cluster.js';
import { Erasures } from '../../../src/client/admin/erasures.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import type { CommandResult } from '../command-runner.js';
import { ServedCommands } from '../served-commands.js';

const repository = mkdtempSync(path.join(tmpdir(), 'logboom-ask-'));
afterAll(() => rmSync(repository, { recursive: true, force: true }));
afterEach(() => void vi.restoreAllMocks());

// Retention never runs here, so the counts do not depend on timing.
const served = new ServedCommands([
  '--partitions=2',
  `--snapshots-repository=${repository}/snapshots`,
  `--export-allowed-locations=${repository}/exports`,
  '--retention-check-interval-ms=1h',
]);

const script = (line: string): Promise<CommandResult> => served.run(line.split(' '));

/** Runs the command in a terminal, and fails unless it asks once for each answer. */
async function typed(line: string, ...answers: string[]): Promise<CommandResult> {
  const stdin = Object.assign(new Readable({ read() {} }), { isTTY: true });
  let asked = 0;
  const onError = (text: string): void => void (text.includes('[y/N]') && stdin.push(`${answers[asked++]}\n`));
  const result = await served.run(line.split(' '), { stdin, errorTerminal: true, onError });
  expect(asked, result.errors).toBe(answers.length);
  return result;
}

async function fill(name: string, shards = 1): Promise<void> {
  for (const shard of (await served.client.topics.create(name, { shards })).shards)
    for (const line of ['a', 'b', 'c']) await served.client.append(shard.name, [line]);
}

test.each([
  ['topic delete NAME', 'with 1 shard and 3 records'],
  ['stream delete NAME', 'with 3 records'],
  ['stream delete-records NAME --before-seq 2', 'up to 2 of 3 records'],
  ['topic update NAME --retention-age 30m', 'delete all 3 records'],
  ['stream update NAME --retention-bytes 1', 'about 3 of 3 records'],
  ['topic update NAME --local-bytes 1', 'About 3 records'],
])('%s counts, and a no changes nothing', async (template, count) => {
  const name = template.replaceAll(' ', '.');
  const line = template.replace('NAME', name);
  await fill(name);
  const before = await served.client.topics.get(name);
  const { code, errors } = await typed(line, 'n');
  expect([code, errors]).toEqual([1, expect.stringContaining(count)]);
  expect(await served.client.topics.get(name)).toEqual(before);
  expect((await typed(`${line} --yes`)).code).toBe(0);
});

test('nothing is asked if no record goes, or if the topic is protected', async () => {
  await fill('kept');
  for (const flags of ['--retention-age 3d', '--retention-age 0', '--local-age 1d', '--protected on'])
    expect((await typed(`topic update kept ${flags}`)).code).toBe(0);
  for (const line of ['topic list kept', 'topic describe kept', 'stream describe kept'])
    expect((await script(line)).text).toContain('protected');
  for (const line of ['topic delete kept', 'stream delete kept', 'topic update kept --retention-age 3s'])
    expect((await typed(line)).errors).toContain('`logboom topic update kept --protected off`');
});

test('delete-records needs one shard, keeps batches whole, and says how to get the records back', async () => {
  await fill('cut', 2);
  await served.client.append('cut#1', ['d', 'e']);
  expect((await typed('stream delete-records cut --before-seq 1')).errors).toContain('--shard');
  expect((await typed('stream delete-records cut --shard 1 --before-seq 6')).errors).toContain('ends at 5');
  const { text, errors } = await script('stream delete-records cut --shard 1 --before-seq 4');
  expect(text).toBe('deleted 3 records of cut#1, which now begins at seq 3\n');
  expect(errors).toMatch(/never split[^]*logboom topic recover cut --before/);
  expect((await served.client.topics.get('cut')).shards.map(({ firstSeq }) => firstSeq)).toEqual([0, 3]);
});

test('delete-records says before its question that a replicated state needs the records', async () => {
  await fill('kv');
  const errorsOf = async (): Promise<string> => (await typed('stream delete-records kv --before-seq 2', 'n')).errors;
  expect(await errorsOf()).not.toContain('replicated state');
  await served.client.streams.create(snapshotStreamOf('kv', 'v1'));
  expect(await errorsOf()).toMatch(/kv holds a replicated state[^]*Delete up to 2/);
});

test('a deletion or a retention warns of both streams of a replicated state, in a dry run too', async () => {
  const snapshots = snapshotStreamOf('stock', 'v1');
  await fill('stock');
  await fill(snapshots);
  for (const [name, warning] of [
    ['stock', 'stock holds a replicated state'],
    [snapshots, `${snapshots} has the snapshots of the replicated state stock`],
  ] as const) {
    for (const line of [`topic delete ${name}`, `topic update ${name} --retention-age 1s`])
      expect((await typed(line, 'n')).errors).toContain(warning);
    expect((await script(`topic update ${name} --retention-age 30d --dry-run`)).errors).toContain(warning);
    expect((await script(`topic update ${name} --retention-age 0 --dry-run`)).errors).not.toContain(warning);
  }
});

test('an erasure says before its question that a replicated state needs a match', async () => {
  const snapshots = snapshotStreamOf('accounts', 'v1');
  await fill('accounts');
  const errorsOf = async (topic: string, text: string): Promise<string> =>
    (await typed(`erase {}|="${text}" --topic ${topic}`, 'n')).errors;
  expect(await errorsOf('accounts', 'b')).not.toContain('state needs');
  await fill(snapshots);
  for (const topic of ['accounts', snapshots])
    expect(await errorsOf(topic, 'b')).toContain(`There are matches in ${topic}, which a replicated state needs`);
  expect(await errorsOf('accounts', 'z')).not.toContain('state needs');
});

test('a topic that keeps every record refuses a retention without a question, and the status says that it only grows', async () => {
  await fill('table', 2);
  expect((await script('status')).text).not.toContain('frees nothing');
  expect((await typed('topic update table --keep-all on')).code).toBe(0);
  expect((await typed('topic update table --retention-age 3s')).errors).toContain('`--keep-all off`');
  expect((await script('topic describe table')).text).toContain('nothing is freed');
  expect((await script('status')).text).toMatch(/keep all +1 topic; the largest is table, .*\n.*frees nothing/);
});

test('a script gets a snapshot of every shard, and a time between those and the later ones', async () => {
  await fill('web', 2);
  const startedMs = Date.now();
  const { text, errors } = await script('topic delete web');
  expect(text).toBe('deleted topic web with 2 shards and 6 records\n');
  const [, until = '', before = ''] = /until (\S+):\n +logboom topic recover web --before (\S+)\n$/.exec(errors) ?? [];
  expect(Date.parse(until)).toBeGreaterThanOrEqual(startedMs + 86_400_000);
  for (const partition of [1, 2]) {
    await served.client.cluster.createSnapshot(partition);
    const { snapshots } = await served.client.cluster.listSnapshots(partition, { withTimes: true });
    const chosen = snapshots.findIndex(({ createdUnixMs }) => createdUnixMs < Date.parse(before));
    expect(chosen).toBeGreaterThan(0);
    expect(snapshots[chosen]?.createdUnixMs).toBeGreaterThanOrEqual(startedMs);
  }
});

test.each(['PERMISSION_DENIED', 'DISK_FULL'] as const)(
  'after %s a person is asked again, and a script goes on',
  async (reason) => {
    await fill(reason);
    vi.spyOn(Cluster.prototype, 'createSnapshot').mockRejectedValue(new LogboomError(reason, 'the cause'));
    expect((await typed(`topic delete ${reason}`, 'y', 'n')).errors).toMatch(
      /the cause.\n.*lost for good.\nDelete them/,
    );
    const startedMs = Date.now();
    const { code, errors } = await script(`topic delete ${reason}`);
    expect(Date.parse(/--before (\S+)/.exec(errors)![1]!)).toBeGreaterThanOrEqual(startedMs);
    expect([code, errors]).toEqual([0, expect.stringContaining('lost for good')]);
  },
);

test('a repository that hangs gets no snapshot, and does not block the deletion', async () => {
  await fill('hung');
  const timeout = new AbortController();
  vi.spyOn(AbortSignal, 'timeout').mockReturnValue(timeout.signal);
  const create = vi.spyOn(Cluster.prototype, 'createSnapshot');
  vi.spyOn(Cluster.prototype, 'listSnapshots').mockImplementation(
    (_partition, options) =>
      new Promise((_resolve, reject) => {
        options?.signal?.addEventListener('abort', () => reject(new Error('aborted')));
        timeout.abort();
      }),
  );
  const { code, errors } = await typed('topic delete hung', 'y');
  expect([code, errors]).toEqual([0, expect.stringMatching(/took more than.*\n.*lost for good.\nDelete topic/)]);
  expect(create).not.toHaveBeenCalled();
});

test.each([
  ['full', { problem: { code: 'DISK_FULL', message: '', details: {} } }],
  ['tight', { diskFreeBytes: 0 }],
])('a %s disk that also has the repository gets no snapshot', async (name, state) => {
  await fill(name);
  await script('snapshot create --all');
  const cluster = await served.client.cluster.describe();
  const nodes = cluster.nodes.map((node) => ({ ...node, ...state }));
  vi.spyOn(Cluster.prototype, 'describe').mockResolvedValue({ ...cluster, nodes });
  const create = vi.spyOn(Cluster.prototype, 'createSnapshot');
  const { code, errors } = await script(`topic delete ${name}`);
  expect([code, errors]).toEqual([0, expect.stringMatching(/too little room.\nRecords that are newer than/)]);
  expect(create).not.toHaveBeenCalled();
});

test('an interrupt during the snapshot deletes nothing', async () => {
  await fill('spared');
  const interrupt = new AbortController();
  const options = { signal: interrupt.signal, onError: () => interrupt.abort() };
  expect((await served.run(['topic', 'delete', 'spared'], options)).code).not.toBe(0);
  expect((await served.client.streams.get('spared')).nextSeq).toBe(3);
});

test('an open erasure takes the place of the promise', async () => {
  await fill('doomed');
  vi.spyOn(Erasures.prototype, 'list').mockResolvedValue([{ id: 'e1', finishedUnixMs: 0 }] as never);
  expect((await typed('topic delete doomed', 'n')).errors).toMatch(/^Erasure e1 is under way.*\nDelete topic/);
});

test('a shard of a topic is refused without a question', async () => {
  await fill('pair', 2);
  expect((await typed('stream delete pair#1')).code).not.toBe(0);
});

test('an older server promises no recovery', async () => {
  await fill('old');
  const snapshots = [{ manifest: 'm', lsn: 1e9, term: 1, archived: true, createdUnixMs: 0 }];
  vi.spyOn(Cluster.prototype, 'listSnapshots').mockResolvedValue({ snapshots, repositoryId: 'r', recoverableMs: 0 });
  expect((await script('topic delete old')).errors).toMatch(/only a restore of the whole cluster.*\n$/);
});

test('releasing a hold asks only if retention then deletes records', async () => {
  await served.client.topics.create('held');
  await script(`export create lake --topic held --to ${repository}/exports/lake`);
  await script('export pause lake');
  await fill('held');
  await script('group reset billing --topic held --to-seq 1');
  for (const bytes of ['1GiB', '0', '1GiB']) await typed(`group hold billing --topic held --bytes ${bytes}`);
  await served.client.topics.update('held', { retentionBytes: 1 });
  await typed('group hold billing --topic held --bytes 1MiB');
  for (const [line, count] of [
    ['group hold billing --topic held --bytes 0', '2 records'],
    ['group reset billing --to-seq 2', '1 record'],
    ['group delete billing', '2 records'],
    ['export delete lake', '3 records'],
  ] as const)
    expect((await typed(line, 'n')).errors).toContain(`up to ${count} of held`);
  expect((await typed('group delete billing', 'y')).errors).toContain('logboom topic recover held --before');
});

test('a lower replication factor asks a person, and warns a script', async () => {
  const line = 'cluster set replication-factor 1';
  expect(await typed(line)).toMatchObject({ code: 0, errors: '' });
  const alone = await served.client.cluster.membership();
  vi.spyOn(Cluster.prototype, 'membership').mockResolvedValue({
    ...alone,
    members: alone.members.flatMap((member) => [member, member, member]),
    settings: [{ name: 'replication-factor', value: '3', isDefault: false }],
  });
  expect((await typed(line, 'n')).code).toBe(1);
  const { text, errors } = await script(line);
  expect([text, errors]).toEqual(['replication-factor is 1\n', expect.stringContaining('2 of the 3 copies')]);
});

test('a hold below the feature level warns that there is no way back', async () => {
  const { featureLevel } = await served.client.cluster.membership();
  const hold = (level: number) => script(`cluster set feature-level-max ${level}`);
  expect((await hold(featureLevel - 1)).errors).toContain(`the feature level is ${featureLevel} already`);
  expect(await hold(featureLevel)).toMatchObject({ code: 0, errors: '' });
});

test('a hold that is stored succeeds, even if the level cannot be read afterwards', async () => {
  const { featureLevel } = await served.client.cluster.membership();
  vi.spyOn(Cluster.prototype, 'membership').mockRejectedValue(new Error('the metadata has no leader'));
  expect(await script(`cluster set feature-level-max ${featureLevel}`)).toMatchObject({ code: 0, errors: '' });
});

test('an erasure and a purge say that they end recovery, before they ask', async () => {
  await fill('secret');
  for (const line of ['erase {topic="secret"}', 'erase purge secret'])
    expect((await typed(line, 'n')).errors).toMatch(/`logboom topic recover` cannot undo.*\n.*\[y\/N\]/);
  expect(await served.client.erasures.list()).toEqual([]);
});
