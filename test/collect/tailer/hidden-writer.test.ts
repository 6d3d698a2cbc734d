/** A follower that may not inspect the writer, as when that belongs to another user. */
import fs from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { needsLinux } from '../../support/linux.js';
import { scene } from './scene.js';

vi.mock('node:fs/promises', async (original) => {
  const real = await original<typeof fs.promises>();
  const refusal = Object.assign(new Error('permission denied'), { code: 'EACCES' });
  const readdir = (at: string, encoding?: BufferEncoding): Promise<string[]> =>
    /^\/proc\/\d+\/fd$/.test(String(at)) ? Promise.reject(refusal) : real.readdir(at, encoding);
  return { ...real, readdir };
});

async function deletedLog(lingerMs: number) {
  const { log, follow, stored } = await scene('one\n');
  const writer = fs.openSync(log, 'a');
  onTestFinished(() => fs.closeSync(writer));
  const { ino, dev } = fs.fstatSync(writer);
  const isFollowed = (): boolean =>
    fs.readdirSync('/proc/self/fd').some((descriptor) => {
      const stats = fs.statSync(`/proc/self/fd/${descriptor}`, { throwIfNoEntry: false });
      return Number(descriptor) !== writer && stats?.ino === ino && stats.dev === dev;
    });
  const run = follow({ lingerMs });
  await stored('one');
  fs.rmSync(log);
  await run.looked();
  return { writer, run, stored, isFollowed };
}

test('a write after the follower has closed the file is told as a loss', async (context) => {
  needsLinux(context, 'inotify');
  const { writer, run, isFollowed } = await deletedLog(0);
  await expect.poll(isFollowed, { interval: 5 }).toBe(false);
  const losses = (): unknown[] => run.events.filter(({ type }) => type === 'loss');
  await run.looked();
  expect(losses()).toEqual([]);
  fs.writeSync(writer, 'late\n');
  await expect.poll(losses, { interval: 5 }).toMatchObject([{ cause: 'deleted', offset: 4 }]);
});

test('a file that has grown since its deletion stays open through a pause of ten minutes', async (context) => {
  needsLinux(context, 'the open files in /proc');
  const { writer, run, stored, isFollowed } = await deletedLog(60_000);
  const now = performance.now.bind(performance);
  let skippedMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + skippedMs);
  onTestFinished(() => clock.mockRestore());
  fs.writeSync(writer, 'late\n');
  await stored('one', 'late');
  skippedMs += 5 * 60_000;
  await run.looked();
  await run.looked();
  fs.writeSync(writer, 'later\n');
  await stored('one', 'late', 'later');
  skippedMs += 11 * 60_000;
  await expect.poll(isFollowed, { interval: 5 }).toBe(false);
});
