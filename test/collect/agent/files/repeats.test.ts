/** Files that have lines of an earlier one: those are skipped on proof, and otherwise stored with a mark. */
import fs from 'node:fs';
import { execFileSync } from 'node:child_process';
import { gzipSync } from 'node:zlib';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { FileCheckpointEncoder, filesOf } from '../../../../src/collect/agent/files/checkpoint.js';
import { TailedFile } from '../../../../src/collect/tailer/common/tailed-file.js';
import { needsLinux } from '../../../support/linux.js';
import { nextTick, replace } from '../../tailer/job-model.js';
import type { MemoryRegistry } from '../support/memory-registry.js';
import { numbered, scene, textOf } from './scene.js';

const report = numbered('mirrored photo', 1200);
const changed = report.with(600, 'ERROR at photo 600');
/** Together they fill one block of a disk. */
const block = numbered('x'.repeat(509), 8);
const overwrite = (log: string, text: string): void => fs.writeFileSync(log, text);
const recreate = (log: string, text: string): void => {
  fs.rmSync(log);
  fs.writeFileSync(log, text);
};
const marked = ({ records }: MemoryRegistry): string[] =>
  records.filter(({ attributes }) => attributes.possible_repeat === 'true').map(({ text }) => text);

describe.each(['runs', 'is down'])('while the agent %s', (state) => {
  test.each([
    ['another first line', overwrite, ['Monday', ...report], ['Tuesday: ERROR', ...report], []],
    ['another first line, by a rename', replace, ['Monday', ...report], ['Tuesday: ERROR', ...report], []],
    ['another middle and the same length', overwrite, report, changed, []],
    ['another middle and more lines', overwrite, report, changed, ['more']],
    ['another middle, by a rename', replace, report, changed, ['more']],
    ['the same content', overwrite, ['backup done'], ['backup done'], []],
    ['the same content of 4,096 bytes', overwrite, block, block, []],
    ['the same content, after it was deleted', recreate, report, report, []],
    ['the same banner, after it was deleted', recreate, ['started'], ['started'], ['more']],
  ])('a file that is written anew with %s is stored and marked', async (_, rewrite, first, again, more) => {
    const { at, write, start, stop, stored, drained, registry } = await scene({ turnRecords: 500 });
    write('app.log', textOf(first));
    await start();
    await stored(...first);
    if (state === 'is down') await stop();
    nextTick();
    rewrite(at('app.log'), textOf([...again, ...more]));
    if (state === 'is down') await start();
    await stored(...first, ...again, ...more);
    await stop();
    await start();
    expect(await drained()).toEqual([...first, ...again, ...more]);
    expect(marked(registry)).toEqual(again);
    const entries = registry.losses.filter(({ cause }) => cause === 'repeated');
    expect(entries.map(({ file, bytes }) => [file, bytes])).toEqual(again.map(({ length }) => [at('app.log'), length]));
  });

  test.each([
    ['in place', overwrite],
    ['after it was deleted', recreate],
  ])('a large file that was written anew %s with the same content was skipped in silence', async (_, rewrite) => {
    const { at, write, start, stop, stored, drained, registry, until } = await scene({ turnRecords: 500 });
    const lines = numbered('x'.repeat(11_000), 100);
    write('app.log', textOf(lines));
    await start();
    await stored(...lines);
    if (state === 'is down') await stop();
    nextTick();
    rewrite(at('app.log'), textOf(lines));
    if (state === 'is down') await start();
    await until(() => registry.losses).toHaveLength(1);
    await stop();
    await start();
    expect(await drained()).toEqual(lines);
    expect(registry.losses).toMatchObject([
      { file: at('app.log'), detail: expect.stringContaining('first 100 lines equal stored ones') as string },
    ]);
  });

  test('touch repeats nothing, also after a restart', async () => {
    const { at, write, start, stop, stored, drained, registry, until } = await scene();
    const log = at('app.log');
    write('app.log', 'one\n');
    await start();
    await stored('one');
    await stop();
    if (state === 'runs') await start().then(() => registry.idle());
    nextTick();
    execFileSync('touch', [log]);
    if (state === 'is down') await start();
    const saved = () => filesOf(registry.checkpoints.get(`file:${log}`)!.checkpoint, log).generations[0]?.modified;
    await until(saved).toBe(String(fs.statSync(log, { bigint: true }).mtimeNs));
    await stop();
    await start();
    expect([await drained(), registry.losses]).toEqual([['one'], []]);
  });
});

/** Leaves the times of a write that has added nothing. */
function advanceTime(log: string, seconds: number): void {
  const { mtimeMs } = fs.statSync(log);
  fs.utimesSync(log, 0, mtimeMs / 1000 + seconds);
}
const doubts = ({ losses }: MemoryRegistry): unknown[] =>
  losses.filter(({ detail }) => detail?.includes('a new time and no new bytes'));

test.each([
  ['at the end of a line', textOf(block), [...block, ...block]],
  ['in the middle of a line', `${textOf(block).trimEnd()}x`, block.slice(0, -1)],
])('writes that fail %s repeat a file once at most, and get one entry', async (_, text, expected) => {
  const { at, write, start, stored, registry, until } = await scene();
  write('app.log', text);
  await start();
  await stored(...text.split('\n').slice(0, -1));
  advanceTime(at('app.log'), 1);
  await stored(...expected);
  advanceTime(at('app.log'), 1);
  await until(() => doubts(registry)).toHaveLength(1);
  advanceTime(at('app.log'), 1);
  await registry.idle();
  expect([registry.texts(), doubts(registry).length]).toEqual([expected, 1]);
});

test('on a file server, a new time gets an entry soon after a write, and a marked repeat later', async () => {
  const remote = vi.spyOn(TailedFile.prototype, 'isRemote', 'get').mockReturnValue(true);
  onTestFinished(() => remote.mockRestore());
  const { at, write, start, stored, registry, until } = await scene();
  write('app.log', 'backup done\n');
  await start();
  await stored('backup done');
  advanceTime(at('app.log'), 30);
  await until(() => doubts(registry)).toHaveLength(1);
  await stored('backup done');
  advanceTime(at('app.log'), 3600);
  await stored('backup done', 'backup done');
  expect(marked(registry)).toEqual(['backup done']);
});

test('a write to a deleted file that the agent has closed gets an entry', async (context) => {
  needsLinux(context, 'inotify');
  const { at, write, start, stored, registry, until, openFiles } = await scene({
    timings: { pollMs: 5, lingerMs: 20 },
  });
  write('app.log', 'one\n');
  const writer = fs.openSync(at('app.log'), 'a');
  await start();
  await stored('one');
  recreate(at('app.log'), 'two\n');
  await stored('one', 'two');
  await until(() => openFiles().sort()).toEqual(['app.log', 'app.log (deleted)']);
  fs.writeSync(writer, 'late\n');
  fs.closeSync(writer);
  await until(() => registry.losses).toMatchObject([{ cause: 'deleted', file: at('app.log'), offset: 4 }]);
});

test('a position without a sum is resumed, and gets one', async () => {
  const { at, write, start, stop, stored, drained, registry, until } = await scene();
  const id = `file:${at('app.log')}`;
  const saved = () => filesOf(registry.checkpoints.get(id)!.checkpoint, at('app.log')).generations[0]!;
  write('app.log', textOf(report));
  await start();
  await stored(...report);
  await stop();
  const { sum, ...position } = saved().position;
  const writer = new FileCheckpointEncoder(new Map());
  writer.write([{ ...saved(), position }], undefined);
  registry.checkpoints.set(id, { topic: 'logs', checkpoint: writer.checkpoint });
  replace(at('app.log'), textOf(report));
  await start();
  await until(() => saved().position.sum).toBe(sum);
  expect(await drained()).toEqual(report);
});

test.each([
  ['a heartbeat is read', ['alive', 'alive'], ['alive', 'alive']],
  ['distinct lines is a backup', report, []],
  ['long distinct lines is a backup', numbered('x'.repeat(2000), 20), []],
])('a copy whose original was not seen truncated: one of %s', async (_, lines, again) => {
  const { at, write, start, stop, stored, drained, registry } = await scene();
  write('app.log', textOf(lines));
  await start();
  await stored(...lines);
  await stop();
  fs.copyFileSync(at('app.log'), at('app.log.1'));
  nextTick();
  write('app.log', textOf([...lines, 'alive']));
  const anHourLater = vi.spyOn(TailedFile.prototype, 'quietMs', 'get').mockReturnValue(3_600_000);
  onTestFinished(() => anHourLater.mockRestore());
  await start();
  expect([await drained(), marked(registry)]).toEqual([[...lines, ...again, 'alive'], again]);
});

test.each(['', '.gz'])('app.log.1%s was taken for the deleted one with the same lines', async (suffix) => {
  const { at, write, append, rename, remove, start, stop, stored, drained } = await scene();
  const rotate = (next: string): void => {
    nextTick();
    rename('app.log', 'app.log.1');
    write('app.log', next);
    if (suffix === '') return;
    replace(at('app.log.1.gz'), gzipSync(fs.readFileSync(at('app.log.1'))));
    remove('app.log.1');
  };
  write('app.log', 'ok\nok\n');
  rotate('ok\n');
  await start({ paths: ['app.log*'] });
  await stored('ok', 'ok', 'ok');
  await stop();
  append('app.log', 'ok\n');
  rotate('end\n');
  await start({ paths: ['app.log*'] });
  expect(await drained()).toEqual(['ok', 'ok', 'ok', 'ok', 'end']);
});

test.each([
  ['the same long header', ['#'.repeat(5000), 'old'], ['#'.repeat(5000), 'new']],
  ['some of the same lines', numbered('step', 10), numbered('step', 10).slice(3)],
])('a log that was rotated and compressed between two looks, with %s, was taken for an edit', async (_, old, next) => {
  const { at, write, rename, remove, start, stored, registry } = await scene();
  write('app.log', textOf(old));
  await start();
  await stored(...old);
  rename('app.log', 'app.log.1');
  write('app.log', textOf(next));
  write('app.log.1.gz', gzipSync(fs.readFileSync(at('app.log.1'))));
  nextTick();
  remove('app.log.1');
  await stored(...old, ...next);
  expect([marked(registry), registry.losses]).toEqual([[], []]);
});

test('a line that leaves no room for the mark stays whole', async () => {
  const { at, write, start, stored, registry } = await scene({ limits: { recordBytes: 1000 } });
  const lines = ['x'.repeat(1000), 'short'];
  write('app.log', textOf(lines));
  await start();
  await stored(...lines);
  nextTick();
  recreate(at('app.log'), textOf(lines));
  await stored(...lines, ...lines);
  expect(marked(registry)).toEqual(['short']);
});

test('a deleted file stayed open while the new one was empty', async (context) => {
  needsLinux(context, 'the open files in /proc');
  const { at, write, start, stored, until, openFiles } = await scene({ timings: { pollMs: 5, lingerMs: 20 } });
  write('app.log', 'one\n');
  await start();
  await stored('one');
  recreate(at('app.log'), '');
  await until(openFiles).toEqual(['app.log']);
});

test("a possible repeat gets its time by the topic's setting, as other lines do", async () => {
  const { write, start, stop, stored, registry } = await scene();
  const line = '2021-03-04 07:00:00 backup done';
  registry.topicTime = { time: 'auto', timeZone: 'Europe/Berlin' };
  write('app.log', textOf([line]));
  await start();
  await stored(line);
  await stop();
  nextTick();
  write('app.log', textOf([line]));
  await start();
  await stored(line, line);
  const six = BigInt(Date.parse('2021-03-04T06:00:00Z')) * 1_000_000n;
  expect(marked(registry)).toEqual([line]);
  expect(registry.records.map(({ timeNanos }) => timeNanos)).toEqual([six, six]);
});
