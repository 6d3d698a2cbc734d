/** Two histories of one cluster: a backup that is put back, and a copy that runs beside its original. */
import { cp, readdir, rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import type { ManifestEntry, PartitionArchive } from '../../../src/core/snapshot/index.js';
import { noLogger, type Logger } from '../../../src/lib/base/ports/logger.js';
import { nodeClock } from '../../../src/lib/platform/node-clock.js';
import type { StartOptions } from '../../../src/node/index.js';
import { excludedHistory } from '../../../src/server/restore/histories.js';
import { runHere, type CommandResult } from '../../cli/command-runner.js';
import { isSoak, rounds } from '../../support/rounds.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode, type TestNode } from '../../support/test-node.js';

const linesOf = (word: string, count: number): string[] => Array.from({ length: count }, (_, at) => `${word} ${at}`);
const old = linesOf('old', 20);
const command = ({ node }: TestNode, ...args: string[]): Promise<CommandResult> =>
  runHere(args, { env: { LOGBOOM_ADDRESS: node.addresses.grpc } });
const read = async (node: TestNode): Promise<string[]> =>
  (await command(node, 'read', 's')).text.match(/(old|new) \d+/g) ?? [];
const snapshot = ({ node }: TestNode): Promise<unknown> => node.api.call('CreateSnapshot', { partition: 1 }, {});
const findingsOf = async ({ node }: TestNode): Promise<string[]> =>
  (await node.api.call('Diagnose', {}, {})).findings
    .map(({ code }) => code)
    .filter((code) => /^(HIST|SEGM)/.test(code));
const objectsIn = async (folder: string): Promise<string[]> => (await readdir(folder, { recursive: true })).sort();

function watchForCopies(): { readonly logger: Logger; readonly copiesSeen: () => number } {
  const warnings: string[] = [];
  const logger: Logger = { ...noLogger, warn: (message) => void warnings.push(message), child: () => logger };
  return { logger, copiesSeen: () => warnings.filter((message) => message.includes('directory is a copy')).length };
}

/** A stopped node whose two segments have left its disk, and a copy of its directory. */
async function backedUp() {
  const directory = await temporaryDirectory();
  const repository = `${directory}/repository`;
  const flags = [
    '--partitions=1',
    `--snapshots-repository=${repository}`,
    '--sealing-segment-batches=10',
    '--sealing-interval-ms=20',
    '--state-store-flush-age-ms=100',
    '--trim-delay-ms=0',
    '--trim-margin-entries=0',
  ];
  const start = async (name: string, options: StartOptions = {}): Promise<TestNode> => {
    const started = await startTestNode({ flags, directory: `${directory}/${name}`, start: options });
    await expect.poll(() => started.node.api.call('ListSnapshots', { partition: 1 }, {})).toBeDefined();
    return started;
  };
  const node = await start('data');
  await node.call('createStream', { name: 's', config: { retentionAgeMs: 0, retentionBytes: 0, localBytes: 1 } });
  for (const line of old) await node.append('s', [line]);
  const sealed = async (): Promise<unknown> =>
    (await node.node.api.call('ListPartitions', {}, {})).partitions[0]?.replicas[0]?.sealing?.segments;
  await expect.poll(sealed).toBe(2);
  await snapshot(node);
  await expect.poll(() => readdir(`${directory}/data/partitions/1.segments`)).toEqual([]);
  // The log must not have the records, or it would rebuild a lost segment. The trim point is stored with the next write.
  await expect.poll(async () => (await node.node.api.call('Trim', { partition: 1 }, {})).trimPoint).toBeGreaterThan(0);
  await node.call('createStream', { name: 'other' });
  const { clusterId } = await node.node.api.call('DescribeCluster', {}, {});
  await node.stop();
  await cp(`${directory}/data`, `${directory}/copy`, { recursive: true });
  return { directory, repository, flags, start, clusterId, prefix: `${repository}/${clusterId}` };
}

test('a backup that is put back writes nothing until it is forked, and a restore asks which history', async () => {
  const { directory, flags, start, clusterId, prefix } = await backedUp();
  const original = await start('data');
  await original.call('deleteStream', { name: 's' });
  await snapshot(original);
  await original.stop();
  const before = await objectsIn(prefix);

  const node = await start('copy');
  await expect.poll(() => findingsOf(node)).toEqual(['HISTORY_DIVERGED']);
  for (const line of linesOf('new', 5)) await node.append('s', [line]);
  const all = [...old, ...linesOf('new', 5)];
  await expect(snapshot(node)).rejects.toMatchObject({ reason: 'HISTORY_DIVERGED' });
  expect(await read(node)).toEqual(all);

  const forked = await command(node, 'snapshot', 'fork', '-o', 'json');
  expect([forked.code, forked.errors]).toEqual([0, '']);
  const { history } = JSON.parse(forked.text.split('\n')[0]!) as { history: string };
  expect(await findingsOf(node)).not.toContain('HISTORY_DIVERGED');
  await node.call('createStream', { name: 'secret' });
  await node.append('secret', ['hunter2']);
  await node.call('deleteStream', { name: 'secret' });
  const purged = await command(node, 'erase', 'purge', 'secret', '--wait');
  expect(purged.text + purged.errors).toContain(`The history ${clusterId}/`);
  expect(await objectsIn(prefix)).toEqual(before);
  await node.stop();
  const again = await start('copy');
  await snapshot(again);
  await expect(again.node.api.call('SetClusterSetting', { name: '@forks' }, {})).rejects.toThrow('no cluster setting');
  await again.stop();

  const restore = (...args: string[]): Promise<CommandResult> =>
    runHere(['snapshot', 'restore', ...flags, `--data-dir=${directory}/restored`, ...args]);
  const asked = await restore();
  expect(asked.code).not.toBe(0);
  expect(asked.errors).toMatch(new RegExp(`${clusterId} \\(newest snapshot 2`));
  expect(asked.errors).toMatch(new RegExp(`${history} \\(newest snapshot .*a fork of cluster ${clusterId}`));
  await rm(prefix, { recursive: true });
  expect(await restore('--cluster', history)).toMatchObject({ code: 0 });
  expect(await read(await start('restored'))).toEqual(all);
});

test('a copy that starts beside its idle original is noticed, and its fork goes on around a lost segment', async () => {
  const { start, prefix } = await backedUp();
  const claims = await objectsIn(`${prefix}/1/claims`);
  const original = await start('data');
  await expect.poll(() => objectsIn(`${prefix}/1/claims`)).not.toEqual(claims);
  const copy = await start('copy');
  await expect.poll(() => findingsOf(copy)).toEqual(['HISTORY_DIVERGED']);
  await snapshot(original);
  expect([await findingsOf(original), await read(original)]).toEqual([[], old]);

  await rm(`${prefix}/1/segments/${(await objectsIn(`${prefix}/1/segments`))[0]}`);
  await copy.node.api.call('ForkHistory', {}, {});
  await snapshot(copy);
  await expect.poll(() => findingsOf(copy)).toContain('SEGMENT_LOST');
});

test.runIf(isSoak)(
  'an erasure on a clone waits for its fork, and spares the history of the stopped original',
  async () => {
    const { start, prefix } = await backedUp();
    const objects = await objectsIn(`${prefix}/1/segments`);
    const { logger, copiesSeen } = watchForCopies();
    let skippedMs = 0;
    const clock = { ...nodeClock, monotonicMs: () => nodeClock.monotonicMs() + skippedMs };
    const first = await start('copy', { logger });
    expect(copiesSeen()).toBe(1);
    await snapshot(first);
    await first.stop();

    const clone = await start('copy', { logger, environment: { clock } });
    expect(copiesSeen()).toBe(1);
    skippedMs = 45_000;
    expect(await command(clone, 'erase', '{topic="s"} |= "old 3"', '--yes')).toMatchObject({ code: 0 });
    const erasure = async () => (await clone.node.api.call('ListErasures', {}, {})).erasures[0]!;
    await expect.poll(async () => (await erasure()).waitsFor).toContain('is the clone, run `logboom snapshot fork`');
    expect(await command(clone, 'snapshot', 'fork')).toMatchObject({ code: 0 });
    await expect.poll(erasure).toMatchObject({ state: 'done' });
    await clone.stop();
    expect(await objectsIn(`${prefix}/1/segments`)).toEqual(expect.arrayContaining(objects));
    expect(await read(await start('data', { logger }))).toEqual(old);
    expect(copiesSeen()).toBe(1);
  },
);

test.each(rounds(['the command'], ['the command', 'the leader alone']))(
  'erasures on a clone cost its stopped original only the erased records, after a fork by %s',
  async (by) => {
    const { directory, flags, start, prefix } = await backedUp();
    const objects = await objectsIn(`${prefix}/1/segments`);
    let skippedMs = 0;
    const clock = { ...nodeClock, monotonicMs: () => nodeClock.monotonicMs() + skippedMs };
    const { logger, copiesSeen } = watchForCopies();
    const clone = await start('copy', { logger, environment: { clock } });
    // A running original would have objected by then.
    skippedMs = 45_000;
    await snapshot(clone);
    expect([copiesSeen(), (await objectsIn(`${prefix}/1/objections`)).length]).toEqual([1, 1]);
    // The operator takes the original for gone.
    await rm(`${prefix}/1/objections`, { recursive: true });
    for (const line of linesOf('new', 3)) await clone.append('s', [line]);
    for (const text of ['old 3', 'old 5']) {
      const erased = await command(clone, 'erase', `{topic="s"} |= "${text}"`, '--yes', '--wait');
      expect(erased.code, erased.errors).toBe(0);
    }
    await clone.stop();
    const left = await objectsIn(`${prefix}/1/segments`);
    expect(objects.filter((name) => !left.includes(name))).toHaveLength(1);

    const original = await start('data');
    await expect.poll(() => findingsOf(original)).toContain('HISTORY_DIVERGED');
    expect((await command(original, 'partition', 'give-up', '1', '--yes')).text).not.toContain('declared lost');
    const kept = old.filter((_, seq) => seq !== 3 && seq !== 5);
    if (by === 'the command') {
      expect(await command(original, 'snapshot', 'fork')).toMatchObject({ code: 0 });
    } else {
      await original.node.api.call('ForkHistory', {}, {});
      await snapshot(original);
      await expect.poll(() => findingsOf(original)).not.toContain('SEGMENT_LOST');
    }
    expect(await read(original)).toEqual(kept);
    await snapshot(original);
    await original.stop();

    await rm(prefix, { recursive: true });
    expect(await runHere(['snapshot', 'restore', ...flags, `--data-dir=${directory}/restored`])).toMatchObject({
      code: 0,
    });
    expect(await read(await start('restored'))).toEqual(kept);
  },
);

test.runIf(isSoak)(
  'a fork does not bring back a record that it has erased from the history that it has left',
  async () => {
    const { repository, start } = await backedUp();
    let skippedMs = 0;
    const clock = { ...nodeClock, monotonicMs: () => nodeClock.monotonicMs() + skippedMs };
    const erase = async (node: TestNode, text: string): Promise<void> =>
      expect(await command(node, 'erase', `{topic="s"} |= "${text}"`, '--yes', '--wait')).toMatchObject({ code: 0 });
    const keeper = await start('data', { environment: { clock } });
    await snapshot(keeper);
    const fork = await start('copy', { environment: { clock } });
    await expect.poll(() => findingsOf(fork)).toContain('HISTORY_DIVERGED');
    const forked = await command(fork, 'snapshot', 'fork');
    expect(forked.code).toBe(0);
    expect(forked.errors).toContain('groups and exports may now repeat');
    skippedMs = 45_000;
    await Promise.all([erase(fork, 'old 3'), erase(keeper, 'old 5').then(() => erase(keeper, 'old 6'))]);
    await expect.poll(() => readdir(`${fork.directory}/partitions/1.segments`)).toEqual([]);
    const folder = `${repository}/${(await readdir(repository)).find((name) => /\.[0-9a-f]{8}$/.test(name))}/1/segments`;
    await rm(`${folder}/${(await readdir(folder)).sort((one, other) => parseInt(one) - parseInt(other)).at(-1)}`);
    await snapshot(fork);

    expect((await command(fork, 'partition', 'give-up', '1', '--yes')).text).toMatch(/^declared lost: .*seqs 0 to 9/);
    expect(await read(fork)).toEqual(old.slice(10));
  },
);

/** A snapshot with a low LSN has the latest time. */
function outOfOrder(softwareVersion: string, isClaimed: boolean) {
  const minutes = { long: 30, earlier: 20, putBack: 40, shared: 10 };
  const lsns = { long: 900, earlier: 500, putBack: 200, shared: 100 };
  const entries = Object.entries(lsns).map(([name, lsn]) => ({ name, lsn, term: 2 }) as ManifestEntry);
  const archive = {
    read: async (name: keyof typeof minutes) => ({ createdUnixMs: minutes[name] * 60_000, nodeId: 1, softwareVersion }),
    claims: { newest: async () => (isClaimed ? { number: 1, token: 'token' } : undefined) },
  } as unknown as PartitionArchive;
  const excluded = async (without: string[], confirmed = entries): Promise<string[]> => [
    ...(await excludedHistory(archive, confirmed, { without, signal: new AbortController().signal })),
  ];
  return { archive, entries, excluded };
}

test.each([
  ['0.3.0', false],
  ['0.3.0', true],
  ['0.4.0', false],
])(
  'of two histories that %s has mixed in one prefix, the operator chooses (claims: %s)',
  async (version, isClaimed) => {
    const { entries, excluded } = outOfOrder(version, isClaimed);
    await expect(excluded([])).rejects.toThrow(/LSN 200, .*--without long; .*LSN 900, .*--without putBack$/);
    expect(await excluded(['long'])).toEqual(['long', 'earlier']);
    expect(await excluded(['putBack'])).toEqual([]);
    expect(await excluded([], entries.toSpliced(2, 1))).toEqual([]);
  },
);

test('in a prefix with claims, a clock that was set back does not make two histories, and a later term does', async () => {
  const { entries, excluded } = outOfOrder('0.4.0', true);
  expect(await excluded([])).toEqual([]);
  await expect(excluded([], entries.with(2, { ...entries[2]!, term: 3 }))).rejects.toThrow(/two histories/);
});

test('a restore to a time does not go by times that are out of order', async () => {
  const { archive, entries } = outOfOrder('0.4.0', true);
  const options = { without: [], beforeUnixMs: 25 * 60_000, signal: new AbortController().signal };
  await expect(excludedHistory(archive, entries, options)).rejects.toThrow(/a clock was set back/);
});
