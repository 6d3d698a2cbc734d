/** Losses that only the agent's memory knows of, and sources that share what they have. */
import { utimesSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { RecordOutput } from '../../../../src/collect/agent/common/source.js';
import { stateFilesIn } from '../../../../src/collect/agent/common/state-files.js';
import { FileSource } from '../../../../src/collect/agent/files/file-source.js';
import { FileResources } from '../../../../src/collect/agent/files/resources.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { GenerationReader } from '../../../../src/collect/tailer/reader.js';
import { needsLinux } from '../../../support/linux.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { numbered, scene, textOf } from './scene.js';

test('lines that were read, then truncated, and then not acknowledged were in no entry', async () => {
  const { write, append, start, stored, registry } = await scene();
  write('app.log', 'one\n');
  await start();
  await stored('one');
  registry.stopAcknowledging();
  append('app.log', 'second\n');
  await stored('one', 'second');
  write('app.log', 'third\n');
  await stored('one', 'second', 'third');
  write('app.log', '4\n');
  await stored('one', 'second', 'third', '4');
  await registry.rewind();
  await stored('one', '4');
  expect(registry.losses.filter(({ bytes }) => bytes > 0)).toMatchObject([
    { cause: 'truncated', offset: 4, bytes: 'second\n'.length },
    { cause: 'truncated', offset: 0, bytes: 'third\n'.length },
  ]);
});

test('deleted files that were still open at a stop during an outage were in no entry', async () => {
  const { at, write, append, remove, start, stop, stored, drained, registry, until, unread } = await scene({
    timings: { pollMs: 10 },
  });
  write('old.log', 'one\n');
  await start();
  await stored('one');
  await registry.pause();
  append('old.log', 'two\n');
  write('job.log', 'a short life\n');
  await until(unread).toBe(17);
  remove('old.log');
  remove('job.log');
  write('old.log', '3\n');
  write('job.log', '4\n');
  await until(unread).toBe(21);
  await stop();
  registry.resume();
  await start();
  expect((await drained()).toSorted()).toEqual(['3', '4', 'one']);
  expect(registry.losses.filter(({ bytes }) => bytes > 0).toSorted((a, b) => a.bytes - b.bytes)).toMatchObject([
    { file: at('old.log'), cause: 'deleted', offset: 4, bytes: 4 },
    { file: at('job.log'), cause: 'deleted', offset: 0, bytes: 13 },
  ]);
});

test('the archive of a stored file is no loss when it is deleted during an outage', async (context) => {
  needsLinux(context, 'the list of open files');
  const { write, append, rename, remove, start, stop, stored, registry, until, unread, openFiles } = await scene({
    timings: { pollMs: 10 },
  });
  write('app.log', 'one\n');
  await start();
  await stored('one');
  rename('app.log', 'app.log.1');
  write('app.log', 'two\n');
  await stored('one', 'two');
  await registry.pause();
  write('app.log.2.gz', gzipSync('one\n'));
  remove('app.log.1');
  append('app.log', 'three\n');
  await until(unread).toBe(6);
  // The original has now been quiet for long enough to be closed.
  const now = performance.now.bind(performance);
  vi.spyOn(performance, 'now').mockImplementation(() => now() + 7_200_000);
  await until(() => openFiles().toSorted()).toEqual(['app.log', 'app.log.2.gz']);
  remove('app.log.2.gz');
  rename('app.log', 'app.log.1');
  write('app.log', 'four\n');
  await until(unread).toBe(11);
  await stop();
  registry.resume();
  await start();
  await stored('one', 'two', 'three', 'four');
  expect(registry.losses).toEqual([]);
});

test('a deleted file is measured from the checkpoint that came just before the stop', async () => {
  const { at, write, append, remove, start, stop, stored, registry, until, unread } = await scene({
    timings: { pollMs: 10 },
  });
  write('app.log', 'one\n');
  await start();
  await stored('one');
  await stop();
  const { checkpoints } = registry;
  registry.checkpoints = new Map();
  await registry.pause();
  append('app.log', 'second\n');
  await start();
  await until(unread).toBe(11);
  remove('app.log');
  write('app.log', '3\n');
  await until(unread).toBe(13);
  const source = registry.sources.find(({ id }) => id.startsWith('file:'))!;
  await source.restore(checkpoints.get(source.id)!.checkpoint, registry.limits);
  await source.close();
  expect(registry.losses).toMatchObject([{ file: at('app.log'), cause: 'deleted', offset: 4, bytes: 7 }]);
});

test('an unfinished record was forgotten with its checkpoint', async () => {
  const { at, write, remove, start, stop, stored, registry, known, until } = await scene();
  write('app.log', 'first\nsecond\n  at a\n');
  await start({ multiline: { start: '^\\S', timeoutMs: 3_600_000 } });
  await stored('first');
  await stop();
  remove('app.log');
  await start({ paths: ['*.txt'] });
  await until(known).toEqual([]);
  expect(registry.losses).toMatchObject([{ file: at('app.log'), cause: 'deleted', bytes: 'second\n  at a'.length }]);
});

test('a source ended although a reload during its turn had handed its files on', async () => {
  const { at, write, pipeline, registry } = await scene();
  const resources = new FileResources();
  onTestFinished(() => resources.close());
  write('app.log', 'one\n');
  const parts = { labels: {}, resources, logger: noLogger, pipeline: await pipeline() };
  const options = { id: 'app', path: at('app.log'), format: 'plain', ...parts } as const;
  const source = new FileSource(options);
  let successor: FileSource | undefined;
  const handOn = (): void => void (successor = source.successor(options));
  const out: RecordOutput = { isFull: false, write: handOn, attribute() {}, loss() {} };
  await source.restore(new Map(), registry.limits);
  source.finish();
  const outcome = await source.read(out);
  await Promise.all([source.close(), successor?.close()]);
  expect([outcome, successor?.id]).toEqual(['idle', 'app']);
});

test('archives were decompressed from their start at every turn when many logs had a backlog', async () => {
  const { write, start, registry, until } = await scene({ turnRecords: 10, timings: { pollMs: 10 } });
  const opened = vi.spyOn(GenerationReader, 'open');
  onTestFinished(() => opened.mockRestore());
  const logs = numbered('log', 20);
  for (const log of logs) write(`${log}.log.1.gz`, gzipSync(textOf(numbered(log, 200))));
  await start({ paths: ['*.log*'] });
  await until(() => registry.records.length).toBe(20 * 200);
  for (const log of logs)
    expect(registry.texts().filter((text) => text.startsWith(`${log} `))).toEqual(numbered(log, 200));
  expect(opened.mock.calls.length).toBeLessThanOrEqual(2 * logs.length);
});

test('a log with many rotated files had more entries in its checkpoint than a batch can change', async () => {
  const { at, write, append, start, stop, stored, drained, registry } = await scene();
  const old = numbered('hour', 130);
  for (const [hour, line] of old.entries()) write(`app.log.2026-${1000 + hour}`, `${line}\n`);
  write('app.log', 'one\n');
  await start({ paths: ['app.log*'] });
  await stored(...old, 'one');
  expect(registry.checkpoints.get(`file:${at('app.log')}`)?.checkpoint.size).toBeLessThan(10);
  await stop();
  append('app.log', 'two\n');
  await start({ paths: ['app.log*'] });
  expect(await drained()).toEqual([...old, 'one', 'two']);
});

test.each(['beginning', 'end'] as const)(
  'with start: %s, a restart before the server is first reached keeps the files that were rotated meanwhile',
  async (from) => {
    const stateFiles = stateFilesIn(await temporaryDirectory());
    const { at, write, start, stop, drained, registry, until } = await scene({ stateFiles, timings: { lingerMs: 1 } });
    write('app.log.2', 'history\n');
    utimesSync(at('app.log.2'), 1000, 1000);
    await registry.pause();
    await start({ start: from });
    await stop();
    const passTick = (sinceMs = Date.now()): Promise<void> => until(() => Date.now()).toBeGreaterThan(sinceMs + 20);
    await passTick();
    write('app.log.1', 'one\n');
    write('app.log', 'two\n');
    await passTick();
    registry.resume();
    await start({ start: from });
    expect(await drained()).toEqual(['one', 'two']);
  },
);

test('the log warns once of a deleted file that is held open during an outage', async () => {
  const parts = await scene({ timings: { pollMs: 10, lingerMs: 20 } });
  const { write, append, remove, start, stored, registry, until, unread, warnings } = parts;
  write('app.log', 'one\n');
  await start();
  await stored('one');
  await registry.pause();
  append('app.log', 'two\n');
  await until(unread).toBe(4);
  remove('app.log');
  await until(() => warnings).toHaveLength(1);
  registry.resume();
  await stored('one', 'two');
  expect(warnings).toEqual([expect.stringMatching(/^A deleted file has unread lines.*app\.log/)]);
});

test('files that are deleted while the cap keeps them closed are in the ledger', async () => {
  const { write, remove, start, drained, registry, until, unread } = await scene({ openFilesMax: 4 });
  const names = numbered('f', 8).map((name) => `${name}.log`);
  for (const name of names) write(name, `${name}\n`);
  await registry.pause();
  await start();
  await until(unread).toBe(8 * 8);
  await registry.idle();
  for (const name of names) remove(name);
  registry.resume();
  const lostCount = 8 - (await drained()).length;
  expect(lostCount).toBeGreaterThan(0);
  expect(registry.losses).toMatchObject(Array(lostCount).fill({ cause: 'deleted', bytes: 8 }));
});
