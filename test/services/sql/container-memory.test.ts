import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { limitingGroup, isNearLimit, thisMachine } from '../../../src/lib/platform/container.js';
import { EngineProcess } from '../../../src/services/sql/engine-process.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const gib = 2 ** 30;

/** The files of a control group whose limit is filled, mostly by `kind`. */
async function containerFullOf(kind: 'anon' | 'file', more: Record<string, string> = {}) {
  const root = await temporaryDirectory();
  const group = path.join(root, 'sys/fs/cgroup/pod/server');
  for (const directory of [group, path.join(root, 'proc/self')]) mkdirSync(directory, { recursive: true });
  writeFileSync(path.join(root, 'proc/self/cgroup'), '0::/pod/server\n');
  const files = {
    max: gib,
    current: gib,
    stat: `${kind} ${gib - 4096}\nshmem 4096\nanon_thp ${gib}`,
    ...more,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(path.join(group, `memory.${name}`), `${text}\n`);
  return { root, group };
}

test('only a group with a limit is watched', async () => {
  const { root, group } = await containerFullOf('anon');
  expect(limitingGroup(root)).toBe(group);
  expect(limitingGroup((await containerFullOf('anon', { max: 'max' })).root)).toBeUndefined();
  expect(limitingGroup(await temporaryDirectory())).toBeUndefined();
});

test('caches do not count, and a group without a limit is never near it', async () => {
  expect(isNearLimit((await containerFullOf('file')).group, 0)).toBe(false);
  expect(isNearLimit((await containerFullOf('anon', { max: 'max' })).group, 0)).toBe(false);
});

test('a large process is near the limit before a small one', async () => {
  const { group } = await containerFullOf('anon', { stat: `rss 0\ntotal_rss ${gib - 80e6}\ntotal_rss_huge ${gib}` });
  expect([isNearLimit(group, 80e6), isNearLimit(group, 300e6)]).toEqual([false, true]);
});

test.each([
  [
    '0::/pod/a',
    { 'pod/memory.max': gib, 'pod/a/memory.max': 2 * gib, 'pod/cpu.max': '50000 100000', 'cpu.max': 'max 100000' },
  ],
  ['0::/', { 'memory.max': gib, 'cpu.max': '100000 100000' }],
  [
    '5:cpuset:/\n4:memory:/docker/a\n2:cpu,cpuacct:/docker/a\n0::/',
    { 'memory/memory.limit_in_bytes': gib, 'cpu/cpu.cfs_quota_us': 50_000, 'cpu/cpu.cfs_period_us': 100_000 },
  ],
])('the limits of %j are found', async (memberships, files) => {
  const root = await temporaryDirectory();
  for (const [name, text] of Object.entries({ ...files, '../../../proc/self/cgroup': memberships })) {
    const file = path.join(root, 'sys/fs/cgroup', name);
    mkdirSync(path.dirname(file), { recursive: true });
    writeFileSync(file, `${text}\n`);
  }
  expect(thisMachine(root)).toMatchObject({ cores: 1, limitBytes: gib });
});

test("a statement's process ends itself near the container's limit, and says why", async () => {
  const { group } = await containerFullOf('anon');
  const engine = new EngineProcess({ memoryBytes: gib, threads: 1, group }, noLogger);
  onTestFinished(() => engine.kill());
  await expect(engine.receive()).rejects.toMatchObject({
    reason: 'WORKER_FAILED',
    message: expect.stringContaining("container's memory limit") as string,
  });
});
