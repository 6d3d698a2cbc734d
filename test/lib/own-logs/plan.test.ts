/** The command. test/integration/own-logs/plan.long.test.ts holds its results against a real cluster. */
import { expect, test } from 'vitest';
import { runHere } from '../../cli/command-runner.js';
import { batchOf, randomHex, writeBatches } from '../../services/query/segment/support.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

type Plan = Record<'data' | 'logs' | 'shared_logs' | 'snapshots', Volume>;
interface Volume {
  readonly parts: Readonly<Record<string, number>>;
  readonly needed_bytes: number;
  readonly volume_bytes: number;
}

const gib = 2 ** 30;
const run = (flags: string): ReturnType<typeof runHere> => runHere(['plan', ...flags.split(' ')]);
const plan = async (flags = ''): Promise<Plan> =>
  JSON.parse((await run(`--rate 5MB/s --retention 14d -o json ${flags}`.trim())).text) as Plan;
/** 1 MB/s as stored, for 14 days and one check of retention. */
const kept = 1e6 * (14 * 86_400 + 10);

test('every node of three holds all records, and the repository one copy', async () => {
  const { data, snapshots, logs, shared_logs: shared } = await plan();
  expect(data.parts).toMatchObject({ records: kept, outage: 86_400e6, install: kept / 8 });
  expect(snapshots.parts['records']).toBe(1.6 * kept);
  expect((await plan('--sealing-enabled=false')).snapshots.parts['records']).toBe(kept);
  expect([logs.needed_bytes, shared.needed_bytes]).toEqual([gib / 2, 1.5 * gib]);
  expect(data.volume_bytes * 0.9).toBeGreaterThanOrEqual(data.needed_bytes);
  const { text } = await run('--rate 432GB/day --retention 2w');
  expect(text).toMatch(new RegExp(`^data +${data.volume_bytes / gib}Gi +for each node$`, 'm'));
});

test('the search index of a short retention has room for segments that are partly deleted', async () => {
  // The workload of the long test. Each of its two shards has a whole segment more than its records, and one that was merged.
  const { parts } = (await plan('--rate 2MB/s --retention 1min --compression 6.7 --partitions 2')).data;
  const { records = 0, search_index: index } = parts;
  expect(index).toBeGreaterThan(records + (2 * 2 * 28 * 2 ** 20) / 6.7);
  expect(index).toBeLessThan(4 * records);
});

test('the search index is planned somewhat larger than segments of ordinary lines are', async () => {
  const hex = randomHex(1);
  const lines = Array.from({ length: 5000 }, () => ({
    value: JSON.stringify({ msg: 'done', route: `/${hex(1)}`, bytes: parseInt(hex(4), 16), trace: hex(32) }),
  }));
  const batch = batchOf(0, lines);
  const share = writeBatches(await temporaryDirectory(), [batch]).fileBytes / batch.payload.length;
  const planned = ((await plan('--sealing-enabled=false')).data.parts['search_index'] ?? 0) / kept;
  expect(planned / share).toBeGreaterThan(1);
  expect(planned / share).toBeLessThan(1.5);
});

test('sealed records are stored once, and leave little to reclaim', async () => {
  const { records = 0, search_index: index = 0, deleted } = (await plan()).data.parts;
  expect((records + index) / kept).toBeCloseTo(1.6, 2);
  expect(deleted).toBeLessThan(gib);
});

test('local limits bound the disks whatever the retention, and the repository holds it all', async () => {
  const day = 86_400e6;
  const year = await plan('--retention 365d --local-age 2d');
  expect((year.data.parts['records'] ?? 0) / day).toBeCloseTo(2, 1);
  expect(year.data.parts).toMatchObject({ outage: day, unarchived: 1.6 * day, cache: gib });
  expect(year.data).toEqual((await plan('--local-age 2d')).data);
  expect(year.snapshots).toEqual((await plan('--retention 365d')).snapshots);
  expect(await plan('--retention 365d --new-topics-local-age-ms 2d --snapshots-repository /r')).toMatchObject(year);
  const { records = 0, search_index: index = 0 } = (await plan('--local-bytes 50GiB')).data.parts;
  expect((records + index) / (8 * 50 * gib)).toBeCloseTo(1, 1);
  expect((await plan('--local-age 30d')).data).toEqual((await plan()).data);
  expect((await run('--rate 5MB/s --retention 1d --local-age 1h')).text).toContain(
    'history beyond 1h only in the repository',
  );
  for (const limit of ['--local-age 2d', '--local-bytes 1TiB'])
    expect((await run(`--rate 5MB/s --retention 1d ${limit}`)).text).toContain('all history on the disks');
});

test('a planned volume keeps the free space that the index and the cache need', async () => {
  expect((await plan()).data.parts['low_water_mark']).toBe(960 * 2 ** 20);
  expect((await plan('--local-age 2d')).data.parts['low_water_mark']).toBe(1280 * 2 ** 20);
});

test.each([
  ['--nodes 6', { records: kept / 2 }],
  ['--nodes 5', { records: (kept * 5) / 8 }],
  ['--nodes 6 --shards 1', { records: kept, install: kept }],
  ['--nodes 4 --replication-factor 1 --partitions 16', { records: kept / 4, install: kept / 16 }],
  ['--compression 10', { records: kept / 2 }],
  ['--trim-mode persisted', { records: kept, outage: 0, install: 0 }],
])('%s', async (flags, parts) => expect((await plan(flags)).data.parts).toMatchObject(parts));

test.each([
  ['--retention 1d', '--rate'],
  ['--rate 5MB --retention 1d', 'such as 5MB/s'],
  ['--rate 40Mb/s --retention 1d', 'bits'],
  ['--rate 0MB/s --retention 1d', 'above 0'],
  ['--rate 5MB/s --retention 0', 'above 0'],
  ['--rate 5MB/s --retention 14', 'has no unit'],
  ['--rate 5MB/s --retention 1d --nodes 2 --replication-factor 3', 'needs as many nodes'],
  ['--rate 5MB/s --retention 1d --nodes 65', 'at most 64 nodes'],
  ['--rate 5MB/s --retention 1d --local-age 1h --trim-mode persisted', 'need a snapshot repository'],
  ['--rate 5MB/s --retention 1d --trim-mode none', 'grows for ever'],
  ['--rate 5MB/s --retention 1d --log-total-bytes 20MiB', 'three files'],
  ['--rate 5MB/s --retention 1d --log-file-age-ms 5h', 'must divide'],
  ['--rate 5MB/s --retention 1d --log-file data/logs/a.log', 'inside dataDir'],
  ['--rate 5MB/s --retention 1d --sealing-backlog-growth-bytes 30MiB', 'twice sealing.segmentBytes'],
  ['--rate 5MB/s --retention 1d --log-topic --security-tokens-file t', 'log.tokenFile'],
])('%s is refused', async (flags, message) => {
  expect(await run(flags)).toMatchObject({ code: 2, text: '', errors: expect.stringContaining(message) as string });
});
