/** The work of a start on many logs in one directory, counted in calls to the file system. bench/agent measures its time. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { FileCollector } from '../../../../src/collect/agent/files/file-collector.js';
import { FileResources } from '../../../../src/collect/agent/files/resources.js';
import { hostFiles } from '../../../../src/collect/tailer/common/file-system.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { numbered, scene } from './scene.js';

const namesOf = (count: number): string[] => numbered('job', count).map((name) => `${name}.log`);

test('a restart after a rotation takes a few calls for each log, also in a directory that keeps changing', async () => {
  const { write, append, rename, remove, start, stop, registry, until } = await scene({ openFilesMax: 64 });
  const names = namesOf(120);
  for (const name of names) write(name, `${name} one\n`);
  await start();
  await until(() => registry.records.length).toBe(names.length);
  await stop();
  for (const name of names) {
    append(name, `${name} two\n`);
    rename(name, `${name}.1`);
    write(name, `${name} three\n`);
  }
  const real = { ...hostFiles };
  onTestFinished(() => void vi.restoreAllMocks());
  const calls = (['realpath', 'readlink', 'stat', 'open'] as const).map((call) => vi.spyOn(hostFiles, call).mock.calls);
  const readdir = vi.spyOn(hostFiles, 'readdir').mockImplementation((directory) => {
    write('scratch', '');
    remove('scratch');
    return real.readdir(directory);
  });
  // A listing must not grow old on a slow machine.
  vi.spyOn(performance, 'now').mockReturnValue(performance.now());
  await start();
  await until(() => registry.records.length).toBe(3 * names.length);
  expect(new Set(registry.texts()).size).toBe(3 * names.length);
  expect(calls.flat().length / names.length).toBeLessThan(60);
  expect(readdir.mock.calls.length).toBeLessThan(20);
});

test('a start that is interrupted does not wait for the remaining files', async () => {
  const { write, pipeline, registry } = await scene();
  const names = namesOf(120);
  for (const name of names) write(name, 'line\n');
  await registry.pause();
  const resources = new FileResources();
  const collector = new FileCollector({ registry, logger: noLogger, labels: {} }, resources);
  const real = { ...hostFiles };
  const open = vi.spyOn(hostFiles, 'open').mockImplementation((file) => {
    collector.interrupt();
    return real.open(file);
  });
  onTestFinished(() => open.mockRestore());
  await collector.apply([await pipeline()]);
  expect(open.mock.calls.length).toBeLessThan(names.length / 2);
  await collector.close();
  resources.close();
});
