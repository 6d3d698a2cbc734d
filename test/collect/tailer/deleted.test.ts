import fs from 'node:fs';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { needsLinux } from '../../support/linux.js';
import { nextTick } from './job-model.js';
import { scene } from './scene.js';

test('a follower reads a deleted file to its last byte and closes it, although no new one comes', async (context) => {
  needsLinux(context, 'the open files in /proc');
  const { log, follow, stored } = await scene('one\nhalf');
  const { ino, birthtimeMs } = fs.statSync(log);
  const isOpen = (): boolean =>
    fs.readdirSync('/proc/self/fd').some((descriptor) => {
      const stats = fs.statSync(`/proc/self/fd/${descriptor}`, { throwIfNoEntry: false });
      return stats?.ino === ino && stats.birthtimeMs === birthtimeMs;
    });
  follow({ lingerMs: 0 });
  await stored('one');
  expect(isOpen()).toBe(true);
  fs.rmSync(log);
  await expect.poll(isOpen, { interval: 5 }).toBe(false);
  fs.writeFileSync(log, 'one\n');
  await stored('one', 'half', 'one');
});

test('a deleted file is followed while its writer has it open', async (context) => {
  needsLinux(context, 'the open files in /proc');
  const { log, follow, stored } = await scene('one\n');
  const writer = fs.openSync(log, 'a');
  const run = follow({ lingerMs: 0 });
  await stored('one');
  fs.rmSync(log);
  for (let looks = 0; looks < 5; looks += 1) await run.looked();
  fs.writeSync(writer, 'late\n');
  fs.closeSync(writer);
  await stored('one', 'late');
});

test('a deleted file took the archive of a later one with the same lines', async () => {
  const { log, follow, once, stored } = await scene('ok\n');
  const run = follow();
  await stored('ok');
  nextTick();
  fs.rmSync(log);
  fs.writeFileSync(log, 'ok\n');
  await stored('ok', 'ok');
  await run.stop();
  fs.writeFileSync(`${log}.1.gz`, gzipSync('ok\n'));
  fs.writeFileSync(log, 'new\n');
  expect((await once()).events).toEqual([]);
  await stored('ok', 'ok', 'new');
});

/** Follows a log that has only its header since `copytruncate`. The copy is still open. */
async function afterCopyAndTruncate(hasOnlySeconds = false) {
  const { log, follow, stored } = await scene('head\none\n');
  const run = follow({ lingerMs: 60_000 });
  await stored('head', 'one');
  fs.copyFileSync(log, `${log}.1`);
  const second = Math.floor(Date.now() / 1000);
  if (hasOnlySeconds) fs.utimesSync(`${log}.1`, second, second);
  fs.writeFileSync(log, 'head\n');
  await stored('head', 'one', 'head');
  await run.looked();
  const replaceCopy = (archivedMs: number, archived = 'head\none\n'): Promise<void> => {
    fs.writeFileSync(`${log}.2.gz`, gzipSync(archived));
    fs.utimesSync(`${log}.2.gz`, archivedMs / 1000, archivedMs / 1000);
    fs.rmSync(`${log}.1`);
    nextTick();
    fs.writeFileSync(`${log}.1`, 'head\ntwo\n');
    fs.writeFileSync(log, 'three\n');
    return run.looked();
  };
  return { copiedMs: fs.statSync(`${log}.1`).mtimeMs, replaceCopy, stored };
}

test('a file with only its header does not take the archive of a deleted one that is still open', async () => {
  const { copiedMs, replaceCopy, stored } = await afterCopyAndTruncate();
  await replaceCopy(copiedMs);
  await stored('head', 'one', 'head', 'two', 'three');
});

test.each([
  ['is later', false, 3],
  ['may be later within the second', true, 0],
])('it takes an archive that has the lines of a deleted one, and %s', async (_, hasOnlySeconds, laterMs) => {
  const { copiedMs, replaceCopy, stored } = await afterCopyAndTruncate(hasOnlySeconds);
  await replaceCopy(copiedMs + laterMs);
  await stored('head', 'one', 'head', 'one', 'head', 'two', 'three');
});

test('it takes an archive that has the time of a deleted one, and only the first of its lines', async () => {
  const { copiedMs, replaceCopy, stored } = await afterCopyAndTruncate();
  await replaceCopy(copiedMs, 'head\n');
  await stored('head', 'one', 'head', 'head', 'two', 'three');
});
