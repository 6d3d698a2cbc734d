import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { groupKilledTogether, isNearLimit } from '../../../src/lib/platform/container-memory.js';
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
    'oom.group': 1,
    max: gib,
    current: gib,
    stat: `${kind} ${gib - 4096}\nshmem 4096\nanon_thp ${gib}`,
    ...more,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(path.join(group, `memory.${name}`), `${text}\n`);
  return { root, group };
}

test('only a group that is killed as a whole is watched', async () => {
  const { root, group } = await containerFullOf('anon');
  expect(groupKilledTogether(root)).toBe(group);
  expect(groupKilledTogether((await containerFullOf('anon', { 'oom.group': '0' })).root)).toBeUndefined();
  expect(groupKilledTogether(await temporaryDirectory())).toBeUndefined();
});

test('caches do not count, and a group without a limit is never near it', async () => {
  expect(isNearLimit((await containerFullOf('file')).group)).toBe(false);
  expect(isNearLimit((await containerFullOf('anon', { max: 'max' })).group)).toBe(false);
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
