/** Situations that the model does not play, above all those in which something is lost and must be reported. */
import fs from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { MismatchError, TakenOverError } from '../../../src/collect/tailer/common/events.js';
import { replace } from './job-model.js';
import { scene } from './scene.js';

test('files that were rotated before the first run are read only when they are given, also once compressed', async () => {
  const { log, stream, once } = await scene('new\n');
  fs.writeFileSync(`${log}.2.gz`, gzipSync('oldest\n'));
  fs.writeFileSync(`${log}.1`, 'old\n');
  await once();
  fs.renameSync(`${log}.2.gz`, `${log}.3.gz`);
  fs.writeFileSync(`${log}.2.gz`, gzipSync('old\n'));
  fs.rmSync(`${log}.1`);
  await once();
  expect(stream.lines).toEqual(['new']);
  await once({ paths: [`${log}.3.gz`, `${log}.2.gz`, log] });
  expect(stream.lines).toEqual(['new', 'oldest', 'old']);
});

test('logs of other programs with similar names are not read', async () => {
  const { directory, stream, once } = await scene('one\n');
  await once();
  for (const name of ['app-2.log', 'app.log.lock', 'app.logger', 'app.error.log'])
    fs.writeFileSync(path.join(directory, name), 'other\n');
  await once();
  expect(stream.lines).toEqual(['one']);
});

test('a file that got any other name in its directory between two runs is finished', async () => {
  const { directory, log, stream, once } = await scene('one\n');
  await once();
  fs.appendFileSync(log, 'two');
  fs.renameSync(log, path.join(directory, 'kept'));
  fs.writeFileSync(log, 'three\n');
  expect((await once()).events).toEqual([]);
  expect(stream.lines).toEqual(['one', 'two', 'three']);
});

test('a file that is replaced by a longer version of itself is continued', async () => {
  const one = 'x'.repeat(5000);
  const { log, follow, stored } = await scene(`${one}\n`);
  follow();
  await stored(one);
  replace(log, `${one}\ntwo\n`);
  await stored(one, 'two');
});

test('a new file with the same lines as the renamed one is read', async () => {
  const { log, follow, stored } = await scene('started\n');
  follow();
  await stored('started');
  fs.renameSync(log, `${log}.1`);
  fs.writeFileSync(log, 'started\n');
  await stored('started', 'started');
});

test('files that are rotated and deleted during an outage are read afterwards', async () => {
  const { log, stream, follow, stored } = await scene('0\n');
  stream.isAway = true;
  const run = follow({ lingerMs: 0 });
  for (const line of ['1', '2', '3']) {
    await run.looked();
    fs.rmSync(log);
    fs.writeFileSync(log, `${line}\n`);
  }
  stream.isAway = false;
  await stored('0', '1', '2', '3');
});

test('what a truncation without a copy destroys is reported with its size', async () => {
  const { log, stream, follow, stored } = await scene('one\n');
  stream.isAway = true;
  const run = follow();
  await run.looked();
  await run.looked();
  fs.appendFileSync(log, 'never read\n');
  await run.looked();
  fs.writeFileSync(log, 'longer than all that was there\n');
  await run.looked();
  stream.isAway = false;
  await stored('one', 'longer than all that was there');
  expect(run.events).toEqual([{ type: 'loss', file: fs.realpathSync(log), cause: 'truncated', bytes: 11, offset: 4 }]);
});

test('lines that were read between the copy and the truncation are not read again from the copy', async () => {
  const { log, follow, stored } = await scene('one\n');
  const run = follow();
  await stored('one');
  fs.copyFileSync(log, `${log}.1`);
  fs.appendFileSync(log, 'in the gap\n');
  await stored('one', 'in the gap');
  fs.writeFileSync(log, 'two\n');
  await run.looked();
  await stored('one', 'in the gap', 'two');
});

test('the hole that a writer without O_APPEND leaves after a truncation is no line', async () => {
  const { log, follow, stored } = await scene('');
  const writer = fs.openSync(log, 'w');
  fs.writeSync(writer, 'first line\n');
  follow();
  await stored('first line');
  fs.truncateSync(log);
  fs.writeSync(writer, 'second\n');
  fs.closeSync(writer);
  await stored('first line', 'second');
});

test.each([
  { holeBytes: 10, first: `${'\0'.repeat(10)}one` },
  { holeBytes: 100_001, first: 'one' },
  { holeBytes: 3_000_000, first: 'one' },
])('$holeBytes NULs from before the first run are kept only if a line can hold them', async ({ holeBytes, first }) => {
  const { log, stream, once } = await scene(`${'\0'.repeat(holeBytes)}one\n`);
  await once();
  fs.appendFileSync(log, 'two\n');
  await once();
  expect(stream.lines).toEqual([first, 'two']);
});

test('a damaged rotated file is reported once, and the others are read', async () => {
  const { log, stream, once } = await scene('one\n');
  await once();
  fs.renameSync(log, `${log}.2`);
  fs.writeFileSync(`${log}.1.gz`, gzipSync('two\n').subarray(0, -4));
  fs.writeFileSync(log, 'three\n');
  expect((await once()).events).toMatchObject([{ type: 'loss', cause: 'damaged', offset: 4 }]);
  expect((await once()).events).toEqual([]);
  expect(stream.lines).toEqual(['one', 'two', 'three']);
});

test('a file that cannot be read for a while is continued, not taken for lost', async () => {
  const { directory, log, follow, once, stored } = await scene('one\n');
  await once();
  const hidden = path.join(directory, 'state', 'hidden');
  fs.renameSync(log, hidden);
  // Unlike a lack of permission, this stops root too.
  fs.symlinkSync(log, log);
  const run = follow();
  await run.looked();
  fs.appendFileSync(hidden, 'two\n');
  fs.renameSync(hidden, log);
  await stored('one', 'two');
  expect(run.events.map(({ type }) => type)).toEqual(['unreadable']);
});

test('UTF-16 is resumed at its own offsets', async () => {
  const { log, stream, once } = await scene(Buffer.from('\ufeffüno\ndo', 'utf16le'));
  await once();
  fs.appendFileSync(log, Buffer.from('s\n', 'utf16le'));
  await once();
  expect(stream.lines).toEqual(['üno', 'dos']);
});

test('a batch that was not confirmed at a stop is sent by the next run, even if its file is gone', async () => {
  const { log, stream, follow, once } = await scene('one\n');
  stream.isAway = true;
  const run = follow();
  await run.looked();
  await run.looked();
  await run.stop();
  expect(run.totals.unsentLines).toBe(1);
  fs.rmSync(log);
  stream.isAway = false;
  await once();
  expect(stream.lines).toEqual(['one']);
});

test('a producer that expires under a running follower goes on', async () => {
  const { log, stream, follow, stored } = await scene('one\n');
  follow();
  await stored('one');
  stream.expireProducer();
  fs.appendFileSync(log, 'two\n');
  await stored('one', 'two');
});

test('a damaged checkpoint is not trusted: the stored lines say where to go on', async () => {
  const { log, state, stream, once } = await scene('one\ntwo\n');
  stream.checkpointLimits = undefined;
  await once();
  const checkpoint = path.join(state, fs.readdirSync(state).join());
  fs.writeFileSync(checkpoint, fs.readFileSync(checkpoint, 'utf8').replace('"offset":8', '"offset":4'));
  fs.appendFileSync(log, 'three\n');
  await once();
  expect(stream.lines).toEqual(['one', 'two', 'three']);
});

test('a follower ends when another process has written its checkpoint', async () => {
  const { directory, log, state, stream, follow, once, stored } = await scene('one\n');
  const first = follow();
  await stored('one');
  await expect
    .poll(() => fs.readFileSync(path.join(state, fs.readdirSync(state).sort()[0] ?? ''), 'utf8'))
    .toMatch(/}\n$/);
  fs.writeFileSync(path.join(directory, 'other.log'), 'two\n');
  await once({ paths: [log, path.join(directory, 'other.log')] });
  fs.appendFileSync(log, 'three\n');
  await expect(first.ended).rejects.toThrow(TakenOverError);
  expect(stream.lines).toEqual(['one', 'two']);
  await once();
  expect(stream.lines).toEqual(['one', 'two', 'three']);
});

const numbers = Array.from({ length: 1500 }, (_, index) => String(index));
const numbersText = `${numbers.join('\n')}\n`;

test('a file that was edited between two runs is refused, not stored again', async () => {
  const { log, stream, once } = await scene(numbersText);
  await once();
  fs.writeFileSync(`${log}~`, numbersText.replace('\n1400\n', '\n'));
  fs.renameSync(`${log}~`, log);
  await expect(once()).rejects.toThrow(MismatchError);
  await expect(once()).rejects.toThrow(MismatchError);
  expect(stream.lines).toEqual(numbers);
});

test('an archive that is first seen with only its header is still known as the copy of its file', async () => {
  const { directory, log, follow, stored } = await scene(numbersText);
  let scans = 0;
  const run = follow({ onScan: () => void (scans += 1), lingerMs: 60_000 });
  const scanned = async (): Promise<void> => {
    const before = scans;
    await expect.poll(() => scans, { interval: 2 }).toBeGreaterThan(before + 2);
  };
  await stored(...numbers);
  const [temporary, archive, bytes] = [path.join(directory, 'tmp'), `${log}.1.gz`, gzipSync(numbersText)];
  fs.renameSync(log, temporary);
  fs.writeFileSync(log, 'new\n');
  fs.writeFileSync(archive, bytes.subarray(0, 10));
  await scanned();
  fs.appendFileSync(archive, bytes.subarray(10));
  fs.rmSync(temporary);
  await scanned();
  fs.appendFileSync(log, 'last\n');
  await stored(...numbers, 'new', 'last');
  expect(run.events.filter(({ type }) => type === 'loss')).toEqual([]);
});

test('a copy of an archive in the inode of its file is not taken for that file', async () => {
  const { directory, log, stream, once } = await scene(numbersText);
  await once();
  // The same inode under another name, with the archive as its content.
  const backup = path.join(directory, 'backup.gz');
  fs.renameSync(log, backup);
  fs.writeFileSync(backup, gzipSync(numbersText));
  fs.writeFileSync(`${log}.1.gz`, gzipSync(numbersText));
  fs.writeFileSync(log, 'new\n');
  await once();
  expect(stream.lines).toEqual([...numbers, 'new']);
});

test('the last line of a live file waits for its end, also when its rotated files are named after it', async () => {
  const { log, stream, once } = await scene('one\nhal');
  fs.writeFileSync(`${log}.1`, 'old\n');
  await once({ paths: [log, `${log}.1`] });
  fs.appendFileSync(log, 'f\n');
  await once({ paths: [log, `${log}.1`] });
  expect(stream.lines).toEqual(['one', 'old', 'half']);
});

test('the half line of a rotated file waits for its writer, and the new file waits behind it', async () => {
  const { log, follow, stored } = await scene('one\nhal');
  const run = follow({ halfLineMs: 60_000 });
  await stored('one');
  fs.renameSync(log, `${log}.1`);
  fs.writeFileSync(log, 'new\n');
  await run.looked();
  fs.appendFileSync(`${log}.1`, 'f\n');
  await stored('one', 'half', 'new');
});

/** Only the signature counts: the content of such an archive is never read. */
function archive(file: string, signature: Buffer, modifiedSeconds: number): void {
  fs.writeFileSync(`${file}.xz`, Buffer.concat([signature, fs.readFileSync(file)]));
  fs.utimesSync(`${file}.xz`, modifiedSeconds, modifiedSeconds);
  fs.rmSync(file);
}
const xz = Buffer.from('fd377a585a00', 'hex');

test.each([
  ['xz', xz, 1000.5],
  ['bzip2, which keeps only the second,', Buffer.from('BZh91AY&SY'), 1000],
])('an archive of %s is a loss only if its file was written after it was read', async (_, signature, archived) => {
  const { log, stream, once } = await scene('one\n');
  const rotate = (modifiedSeconds: number, next: string): void => {
    if (fs.existsSync(`${log}.1.xz`)) fs.renameSync(`${log}.1.xz`, `${log}.2.xz`);
    fs.renameSync(log, `${log}.1`);
    fs.writeFileSync(log, next);
    fs.utimesSync(log, 2000, 2000);
    archive(`${log}.1`, signature, modifiedSeconds);
  };
  fs.utimesSync(log, 1000.5, 1000.5);
  await once();
  rotate(archived, 'two\n');
  expect((await once()).events).toEqual([]);
  fs.appendFileSync(log, 'never read\n');
  rotate(2001, 'three\n');
  const damaged = (await once()).events.filter((event) => event.type === 'loss' && event.bytes > 0);
  expect(damaged).toMatchObject([{ file: fs.realpathSync(`${log}.1.xz`) }]);
  expect(stream.lines).toEqual(['one', 'two', 'three']);
});

test('a follower that has read a file reports no loss when that is compressed with xz', async () => {
  const { log, follow, stored } = await scene('one\n');
  const run = follow({ lingerMs: 0 });
  await stored('one');
  fs.appendFileSync(log, 'two\n');
  fs.utimesSync(log, 1000, 1000);
  fs.renameSync(log, `${log}.1`);
  archive(`${log}.1`, xz, 1000);
  fs.writeFileSync(log, 'three\n');
  await stored('one', 'two', 'three');
  await run.looked();
  await run.looked();
  expect(run.events.filter(({ type }) => type === 'loss')).toEqual([]);
});

test('several appends are under way at once, and a run that is killed between them is completed', async () => {
  const { log, state, stream, follow, once, stored } = await scene('0\n1\n2\n3\n4\n5\n6\n');
  stream.batchLinesMax = 2;
  stream.losesAnswers = true;
  stream.linesMax = 4;
  const run = follow();
  await stored('0', '1', '2', '3');
  // Lines that wait for the server reach the local checkpoint.
  await expect
    .poll(() => fs.readFileSync(path.join(state, fs.readdirSync(state).sort()[0] ?? ''), 'utf8'))
    .toMatch(/6$/);
  await run.kill();
  fs.rmSync(log);
  stream.losesAnswers = false;
  await once();
  expect(stream.lines).toEqual(['0', '1', '2', '3', '4', '5', '6']);
});

test('a run that was stopped in the middle of an archive is continued there', async () => {
  const { log, stream, follow, once } = await scene(gzipSync(numbersText));
  stream.batchLinesMax = 50;
  stream.linesMax = 800;
  stream.losesAnswers = true;
  const run = follow({ follow: false });
  await expect.poll(() => stream.lines.length, { interval: 2 }).toBeGreaterThan(0);
  await run.kill();
  expect(stream.lines.length).toBeLessThan(numbers.length);
  stream.losesAnswers = false;
  stream.trim();
  fs.renameSync(log, `${log}.1.gz`);
  await once();
  expect(stream.lines).toEqual(numbers);
});

test('lines that a run sends for an earlier one are not counted as appended before', async () => {
  const { log, stream, follow, once } = await scene('one\n');
  await once();
  fs.appendFileSync(log, 'two\n');
  stream.isAway = true;
  const run = follow();
  await run.looked();
  await run.looked();
  await run.stop();
  stream.isAway = false;
  expect((await once()).totals.skipped).toBe(1);
  expect(stream.lines).toEqual(['one', 'two']);
});

test('a follower told of a file that is no text at every look', async () => {
  const { log, follow, stored } = await scene('SQLite format 3\0');
  const run = follow();
  await run.looked();
  await run.looked();
  expect(run.events).toMatchObject([{ type: 'loss', cause: 'damaged', bytes: 16 }]);
  fs.writeFileSync(log, 'text\n');
  await stored('text');
});
