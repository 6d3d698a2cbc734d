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

/** A log of which `head` was read, beside the still open copy of its earlier lines. */
async function afterCopyAndTruncate() {
  const { log, follow, stored } = await scene('head\none\n');
  const run = follow({ lingerMs: 60_000 });
  await stored('head', 'one');
  fs.copyFileSync(log, `${log}.1`);
  fs.writeFileSync(log, 'head\n');
  await stored('head', 'one', 'head');
  await run.looked();
  return { log, run, stored };
}

test('a file with only its header does not take the archive of a deleted one that is still open', async () => {
  const { log, run, stored } = await afterCopyAndTruncate();
  fs.writeFileSync(`${log}.2.gz`, gzipSync('head\none\n'));
  fs.rmSync(`${log}.1`);
  fs.writeFileSync(`${log}.1`, 'head\ntwo\n');
  fs.writeFileSync(log, 'three\n');
  await run.looked();
  await stored('head', 'one', 'head', 'two', 'three');
});

test('it takes an archive with the lines of that deleted file when no other file fits', async () => {
  const { log, run, stored } = await afterCopyAndTruncate();
  fs.rmSync(`${log}.1`);
  fs.writeFileSync(`${log}.1.gz`, gzipSync('head\none\n'));
  fs.writeFileSync(log, 'three\n');
  await run.looked();
  await stored('head', 'one', 'head', 'one', 'three');
});
