/** Files that are edited after they were read, and new files that only look so. */
import fs from 'node:fs';
import { describe, expect, test } from 'vitest';
import { MismatchError } from '../../../src/collect/tailer/common/events.js';
import { replace } from './job-model.js';
import { scene } from './scene.js';

const linesOf = (count: number, name = 'line'): string[] =>
  Array.from({ length: count }, (_, index) => `${name} ${index}`);
const textOf = (lines: string[]): string => `${lines.join('\n')}\n`;

describe.each<[string, number, (lines: string[]) => string[]]>([
  ['its fifth line is deleted', 1000, (lines) => lines.toSpliced(4, 1)],
  ['its oldest lines are cut off', 1000, (lines) => lines.slice(300)],
  ['only its last lines are kept', 1000, (lines) => lines.slice(-10)],
  ['it is short and its fifth line is deleted', 20, (lines) => lines.toSpliced(4, 1)],
])('a file is continued when %s', (_, count, edit) => {
  const lines = linesOf(count);
  const edited = textOf([...edit(lines), 'new']);

  test('between two runs', async () => {
    const { log, stream, once } = await scene(textOf(lines));
    await once();
    fs.writeFileSync(log, edited);
    expect((await once()).events).toMatchObject([{ type: 'edited', keptLines: edit(lines).length }]);
    expect((await once()).events).toEqual([]);
    expect(stream.lines).toEqual([...lines, 'new']);
  });

  test('under a follower', async () => {
    const { log, follow, stored } = await scene(textOf(lines));
    const run = follow();
    await stored(...lines);
    replace(log, edited);
    await stored(...lines, 'new');
    expect(run.events.map(({ type }) => type)).toEqual(['edited']);
  });
});

test('a file that was edited and then rotated is continued', async () => {
  const lines = linesOf(1000);
  const { log, stream, once } = await scene(textOf(lines));
  await once();
  replace(log, textOf([...lines.slice(1), 'old']));
  fs.renameSync(log, `${log}.1`);
  fs.writeFileSync(log, 'new\n');
  await once();
  expect(stream.lines).toEqual([...lines, 'old', 'new']);
});

test('a writer that goes on with the file that an edit has replaced is still followed', async () => {
  const lines = linesOf(1000);
  const { log, follow, stored } = await scene(textOf(lines));
  const run = follow();
  await stored(...lines);
  const writer = fs.openSync(log, 'a');
  fs.writeSync(writer, 'late\n');
  replace(log, textOf(lines.slice(1)));
  await run.looked();
  fs.writeSync(writer, 'later\n');
  fs.closeSync(writer);
  await stored(...lines, 'late', 'later');
});

test('an edited file in UTF-16 is continued at a whole character', async () => {
  const lines = linesOf(1000);
  const encoded = (some: string[]): Buffer => Buffer.from(`\ufeff${textOf(some)}`, 'utf16le');
  const { log, stream, once } = await scene(encoded(lines));
  await once();
  replace(log, encoded([...lines.slice(1), 'new']));
  await once();
  expect(stream.lines).toEqual([...lines, 'new']);
});

test('a short file that is replaced by a longer version of itself is continued', async () => {
  const { log, follow, stored } = await scene('one\n');
  follow();
  await stored('one');
  replace(log, 'one\ntwo\n');
  await stored('one', 'two');
});

test('an edit that hides where the new lines begin is refused at the start, and told by a running follower', async () => {
  const lines = linesOf(20);
  const edited = lines.with(19, 'changed');
  const { log, stream, follow, once, stored } = await scene(textOf(lines));
  const run = follow();
  await stored(...lines);
  replace(log, textOf(edited));
  await stored(...lines, ...edited);
  expect(run.events).toContainEqual({ type: 'edited', file: fs.realpathSync(log), keptLines: undefined });
  await run.stop();
  replace(log, textOf(lines));
  await expect(once()).rejects.toThrow(MismatchError);
  await expect(follow().ended).rejects.toThrow(MismatchError);
  expect(stream.lines).toHaveLength(40);
});

test('a new file that repeats the stack trace at the end of a deleted one is read from its start', async () => {
  const trace = linesOf(200, '    at some.method.of.a.framework');
  const [old, next] = [linesOf(500, 'old'), linesOf(3, 'new')].map((lines) => [...lines, ...trace]) as [
    string[],
    string[],
  ];
  const { log, stream, once } = await scene(textOf(old));
  await once();
  replace(log, textOf(next));
  await once();
  expect(stream.lines).toEqual([...old, ...next]);
});

test('a changed line before the last ones was never stored', async () => {
  const lines = linesOf(1000);
  const [first, second] = [lines.with(4, 'something else'), lines.with(4, 'a third thing')];
  const { log, once, follow, stored } = await scene(textOf(lines));
  await once();
  fs.writeFileSync(log, textOf(first));
  const run = follow();
  await stored(...lines, ...first);
  replace(log, textOf(second));
  await stored(...lines, ...first, ...second);
  const notice = { type: 'edited', file: fs.realpathSync(log), keptLines: undefined };
  expect(run.events.filter(({ type }) => type === 'edited')).toEqual([notice, notice]);
});

test('a long file that loses lines under a follower is compared with its old version, and continued', async () => {
  const lines = linesOf(5000, 'x'.repeat(150));
  const { log, follow, stored } = await scene(textOf(lines));
  follow();
  await stored(...lines);
  replace(log, textOf([...lines.slice(100).toSpliced(3000, 500), 'new']));
  await stored(...lines, 'new');
});

test('an import that is run again on a file that was fetched again appends nothing', async () => {
  const { log, stream, once } = await scene('one\n');
  await once();
  replace(log, 'one\n');
  await once();
  expect(stream.lines).toEqual(['one']);
});
