import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import { describe, expect, onTestFinished, test } from 'vitest';
import { RotatingFile } from '../../../src/lib/own-logs/rotating-file.js';
import { rotationInterval } from '../../../src/lib/own-logs/limits.js';
import { fillUp, mountSmallFileSystem } from '../../integration/support/small-file-system.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import { eventually } from '../../support/patience.js';
import { bytesOf, contentOf, filesOf, linesOf, LoggingProcess, messagesOf, numbersOf, upTo } from './support.js';
import { needsLinux } from '../../support/linux.js';

const kib = 1024;
const small = { fileBytes: 128 * kib, totalBytes: 512 * kib };
const newFile = (): string => path.join(temporaryDirectory(), 'logs', 'own.log');

test('the file has the lines of standard error, as JSON also when those are text, and a long line is cut', async () => {
  const file = newFile();
  const logging = new LoggingProcess({ file, format: 'text' });
  await logging.run(`log.logger.debug('hidden'); log.logger.warn('zwölf', { a: 'b\\nc' });
    log.logger.error('long', { text: '\\u0001'.repeat(100_000) }); process.exit(0)`);
  expect(logging.errors).toMatch(/warn {2}zwölf/);
  expect(linesOf(file)).toMatchObject([
    { level: 'warn', msg: 'zwölf', a: 'b\nc' },
    { level: 'error', msg: 'long', cutFromBytes: expect.any(Number) as number },
  ]);
  expect(bytesOf(file)).toBeLessThan(32 * kib);
  expect(statSync(file).mode & 0o007).toBe(0);
});

test('lines reach the file also if Node hides the descriptors of pipes', async () => {
  const file = newFile();
  const logging = new LoggingProcess({ file });
  const hidden = await logging.run(`process.stderr.write('');
    Object.defineProperty(Object.getPrototypeOf(process.stderr._handle), 'fd', { value: undefined });
    typeof process.stderr._handle.fd`);
  expect(hidden).toBe('undefined');
  await logging.run('count(500, 1000)');
  await eventually(() => expect(numbersOf(file)).toEqual(upTo(500)));
});

describe('rotation', () => {
  test('by size: files are compressed, none is too large, and the oldest go', async () => {
    const file = newFile();
    const logging = new LoggingProcess({ file, ...small });
    await logging.run('count(2000, 1000)');
    let peakBytes = 0;
    await eventually(() => {
      peakBytes = Math.max(peakBytes, bytesOf(file));
      expect(numbersOf(file).at(-1)).toBe(1999);
      expect(filesOf(file).filter((each) => !each.endsWith('.gz'))).toEqual([file]);
      expect(numbersOf(file)).toEqual(upTo(2000, numbersOf(file)[0]));
    });
    expect(peakBytes).toBeLessThanOrEqual(small.totalBytes);
    await eventually(() => {
      expect(filesOf(file).length).toBeGreaterThan(3);
      expect(numbersOf(file)[0]).toBeGreaterThan(1000);
      for (const each of filesOf(file)) expect(contentOf(each).length).toBeLessThanOrEqual(small.fileBytes);
    });
  });

  test('by age: without further lines, and leaving no empty files', async () => {
    const file = newFile();
    const logging = new LoggingProcess({ file, fileAgeMs: 1000 });
    await logging.run('count(1)');
    await eventually(() => expect(filesOf(file)).toEqual([expect.stringMatching(/Z\.gz$/), file]));
    const { mtimeMs } = await eventually(() => statSync(file));
    await eventually(() => expect(statSync(file).mtimeMs).toBeGreaterThan(mtimeMs));
    await eventually(() => expect(filesOf(file)).toHaveLength(2));
    await eventually(() => expect(numbersOf(file)).toEqual([0]));
  });

  test('a start rotates an old file, finishes a compression, and counts the files of earlier runs', async () => {
    const file = path.join(temporaryDirectory(), 'own.log');
    writeFileSync(`${file}.20200101T000000.000Z.gz`, gzipSync(Buffer.alloc(300 * kib), { level: 0 }));
    writeFileSync(`${file}.20200102T000000.000Z`, '{"msg":"not compressed"}\n');
    writeFileSync(`${file}.20200102T000000.000Z.gz.part`, 'half');
    writeFileSync(file, '{"msg":"of another day"}\n');
    utimesSync(file, 1e9, 1e9);
    await new LoggingProcess({ file, ...small }).run('count(1)');
    await eventually(() => {
      expect(filesOf(file).map((each) => path.extname(each))).toEqual(['.gz', '.gz', '.log']);
      expect(messagesOf(file)).toEqual(['not compressed', 'of another day', 'counted']);
    });
  });

  test.each([
    [15_000, '15s'],
    [900_000, '15m'],
    [21_600_000, '6h'],
    [7 * 86_400_000, '7d'],
    [1500, undefined],
    [90 * 60_000, undefined],
    [5 * 3_600_000, undefined],
  ])('an age of %i ms is the interval %s', (ageMs, interval) => expect(rotationInterval(ageMs)).toBe(interval));
});

test('half a line of an earlier run is ended, and a deleted directory is made again', async () => {
  const file = path.join(temporaryDirectory(), 'own.log');
  writeFileSync(file, '{"half');
  const logging = new LoggingProcess({ file });
  await logging.run('count(1)');
  await eventually(() => expect(readFileSync(file, 'utf8')).toMatch(/^\{"half\n\{"level".*\n$/));
  rmSync(path.dirname(file), { recursive: true });
  await logging.run('count(1)');
  await eventually(() => expect(numbersOf(file)).toEqual([1]));
});

describe('a shared volume', () => {
  test('nodes with {name} keep their own files, also when one name begins with the other', async () => {
    const directory = temporaryDirectory();
    const settings = { file: path.join(directory, '{name}'), ...small };
    const [busy, quiet] = [new LoggingProcess(settings, 'node'), new LoggingProcess(settings, 'node-1/..')];
    const [busyFile, quietFile] = [path.join(directory, 'node'), path.join(directory, 'node-1%2F..')];
    await quiet.run('count(200, 1000)');
    await eventually(() => expect(numbersOf(quietFile)).toEqual(upTo(200)));
    await busy.run('count(1000, 1000)');
    await eventually(() => {
      expect(numbersOf(busyFile).at(-1)).toBe(999);
      expect(numbersOf(busyFile)[0]).toBeGreaterThan(0);
      expect(new Set(linesOf(busyFile).map(({ name }) => name))).toEqual(new Set(['node']));
    });
    await eventually(() => expect(numbersOf(quietFile)).toEqual(upTo(200)));
  });

  test('of two nodes with the same path, the second writes beside the first, and says so', async () => {
    const file = newFile();
    await new LoggingProcess({ file }, 'first').run('count(1)');
    await eventually(() => expect(numbersOf(file)).toEqual([0]));
    const second = new LoggingProcess({ file }, 'second');
    await second.run('count(2)');
    await eventually(() => expect(numbersOf(path.join(path.dirname(file), 'own.second.log'))).toEqual([0, 1]));
    await eventually(() => expect(second.errors).toMatch(/"owner":"first".*put \{name\} into the path/));
    expect(linesOf(file)).toMatchObject([{ name: 'first' }]);
  });
});

describe('the last lines are in the file', () => {
  test.each([
    ['an uncaught error', "throw new Error('boom')", 'exiting after an uncaught error', 'boom'],
    ['an unhandled rejection', "void Promise.reject(new Error('boom'))", 'exiting after an uncaught error', 'boom'],
    ['SIGKILL', "process.kill(process.pid, 'SIGKILL')", 'the process ended abruptly', 'killed'],
    ['out of memory', 'for (const all = []; ; ) all.push([all.length, {}])', 'a fatal Node.js error', 'out of memory'],
  ])('after %s', async (_, code, message, cause) => {
    const file = newFile();
    const logging = new LoggingProcess({ file }, 'one', ['--max-old-space-size=24']);
    await logging.run(`count(100, 100); ${code}`);
    expect((await logging.exited)[0]).not.toBe(0);
    await eventually(() => expect(linesOf(file).at(-1)?.['msg']).toContain(message));
    expect(JSON.stringify(linesOf(file).at(-1))).toContain(cause);
    expect(numbersOf(file)).toEqual(upTo(100));
  });
});

test('a writer that is killed is replaced, and no line is lost', async (context) => {
  needsLinux(context, 'the child processes in /proc');
  const file = newFile();
  const logging = new LoggingProcess({ file });
  await logging.run('count(1)');
  await eventually(() => expect(numbersOf(file)).toEqual([0]));
  process.kill(logging.writerPid, 'SIGKILL');
  await logging.run('count(9)');
  await eventually(() => expect([...new Set(numbersOf(file))]).toEqual(upTo(10)));
  expect(logging.errors).toContain('log file writer exited');
});

test('a path that is a directory is reported, and nothing is written into it', async () => {
  const directory = path.join(temporaryDirectory(), 'logs');
  mkdirSync(directory);
  const logging = new LoggingProcess({ file: directory });
  await eventually(() => expect(logging.errors).toMatch(/is not a regular file.*cannot be written/));
  expect(readdirSync(directory)).toEqual([]);
  // The writer goes on as soon as it can.
  rmSync(directory, { recursive: true });
  await eventually(() => expect(messagesOf(directory)).toContain('the log file is written again'));
});

describe('a full volume', () => {
  test('lines wait, then are dropped and counted; afterwards the file has whole lines and the gap', async ({
    skip,
  }) => {
    const volume = path.join(temporaryDirectory(), 'volume');
    const refusal = mountSmallFileSystem(volume, 16 * kib * kib);
    if (refusal !== undefined) skip(refusal);
    const file = path.join(volume, 'own.log');
    const logging = new LoggingProcess({ file });
    await logging.run('count(1)');
    await eventually(() => expect(numbersOf(file)).toEqual([0]));
    fillUp(path.join(volume, 'other'));
    await logging.run('count(1, 10_000)');
    await eventually(() => expect(logging.errors).toMatch(/ENOSPC.*cannot be written/));
    await logging.run('count(498, 10_000)');
    const dropped = await logging.run("log.dropped.get('file')");

    rmSync(path.join(volume, 'other'));
    await eventually(() => expect(messagesOf(file)).toContain('log lines were dropped'));
    await logging.run('count(1)');
    await eventually(() => expect(numbersOf(file).at(-1)).toBe(500));
    const kept = numbersOf(file).length - 1;
    expect(kept).toBeGreaterThan(400);
    expect(numbersOf(file)).toEqual([...upTo(kept), 500]);
    expect(dropped).toBeGreaterThanOrEqual(500 - kept);
    // What standard error has and the file lacks is exactly what was counted.
    const { lines } = linesOf(file).find(({ msg }) => msg === 'log lines were dropped') ?? {};
    expect(await logging.run("log.dropped.get('file')")).toBe(lines);
    await eventually(() => expect(logging.errors.split('\n').length - 1 - linesOf(file).length).toBe(lines));
  });

  test('loses no line when the write that fills it also rotates the file', async ({ skip }) => {
    const volume = path.join(temporaryDirectory(), 'volume');
    const refusal = mountSmallFileSystem(volume, 80 * kib);
    if (refusal !== undefined) skip(refusal);
    const file = path.join(volume, 'own.log');
    const rotating = new RotatingFile(
      { file, name: 'one', fileBytes: 128 * kib, fileAgeMs: 86_400_000, totalBytes: 384 * kib },
      () => {},
    );
    onTestFinished(() => rotating.close());
    const lines = upTo(90).map((n) => `${JSON.stringify({ n }).padEnd(999)}\n`);
    const written: number[] = [];
    for (const from of [0, 30, 60])
      written.push(await rotating.write(Buffer.from(lines.slice(from, from + 30).join(''))));
    expect(written).toEqual([30_000, 30_000, 21_000]);
    expect(numbersOf(file)).toEqual(upTo(81));
    expect(bytesOf(file)).toBe(81_000);
  });

  test('that is smaller than totalBytes loses its oldest files, not the newest lines', async ({ skip }) => {
    const volume = path.join(temporaryDirectory(), 'volume');
    const refusal = mountSmallFileSystem(volume, 400 * kib);
    if (refusal !== undefined) skip(refusal);
    const file = path.join(volume, 'own.log');
    await new LoggingProcess({ file, fileBytes: 128 * kib }).run('count(700, 1000)');
    await eventually(() => {
      expect(numbersOf(file)).toEqual(upTo(700, numbersOf(file)[0]));
      expect(numbersOf(file)[0]).toBeGreaterThan(0);
    });
  });
});
