/** Which position a run goes on from: the server's, the local one, or a count of lines. */
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { MismatchError } from '../../../src/collect/tailer/common/events.js';
import { scene } from './scene.js';

function rotate(log: string, last: string, next: string): void {
  fs.appendFileSync(log, last);
  fs.renameSync(log, `${log}.1`);
  fs.writeFileSync(log, next);
}

test.each([
  { limits: { entries: 100, bytes: 100_000 }, gone: 'state' },
  { limits: { entries: 100, bytes: 100 }, gone: 'log' },
  { limits: undefined, gone: 'log' },
] as const)('a killed run is completed without its $gone when the server takes $limits', async ({ limits, gone }) => {
  const { stream, follow, once, stored, ...paths } = await scene('0\n1\n2\n3\n4\n');
  Object.assign(stream, { checkpointLimits: limits, batchLinesMax: 2, losesAnswers: true, linesMax: 2 });
  const run = follow();
  await stored('0', '1');
  await run.kill();
  fs.rmSync(paths[gone], { recursive: true });
  stream.trim();
  stream.losesAnswers = false;
  await once();
  expect(stream.lines).toEqual(['0', '1', '2', '3', '4']);
});

test.each([0, 1, 2, 3])(
  'a checkpoint in the released layout is taken over when %i of its 3 lines are stored',
  async (count) => {
    const { log, state, stream, once } = await scene('a\nb\nc\nd\n');
    await once();
    const file = path.join(state, fs.readdirSync(state).join());
    const { files } = JSON.parse(fs.readFileSync(file, 'utf8').slice(64)) as { files: unknown };
    const body = `\n${JSON.stringify({ version: 1, key: {}, firstNumber: 1, files })}\n\x01\0\0\0b\x01\0\0\0c\x01\0\0\0d`;
    fs.writeFileSync(file, createHash('sha256').update(body).digest('hex') + body);
    stream.expireProducer();
    stream.append(...stream.lines.splice(0).slice(0, 1 + count));
    stream.batchLinesMax = 2;
    await once();
    fs.rmSync(state, { recursive: true });
    rotate(log, 'e\n', 'f\n');
    await once();
    expect(stream.lines.join('')).toBe('abcdef');
  },
);

test('a position is not used after the producer has appended without it', async () => {
  const { log, stream, once } = await scene('a\n');
  await once();
  fs.appendFileSync(log, 'b\nc\n');
  stream.append('b');
  await once();
  expect(stream.lines.join('')).toBe('abc');
});

test("another machine's file of the same name is refused, and no loss is told", async () => {
  const { directory, log, state, stream, once, follow } = await scene('ours\n');
  await once();
  fs.rmSync(state, { recursive: true });
  fs.mkdirSync(path.join(directory, 'away'));
  fs.renameSync(log, path.join(directory, 'away', 'app.log'));
  fs.writeFileSync(log, 'theirs\nmore\n');
  const run = follow();
  await expect(run.ended).rejects.toThrow(MismatchError);
  expect([stream.lines, run.events]).toEqual([['ours'], []]);
});

test('lines that only a killed run had read are told as lost when their file is gone', async () => {
  const { log, state, stream, follow, once, stored } = await scene('a\n');
  const run = follow();
  await stored('a');
  stream.isAway = true;
  const checkpoint = path.join(state, fs.readdirSync(state).sort()[0] ?? '');
  const withoutLines = fs.readFileSync(checkpoint);
  fs.appendFileSync(log, 'b\n');
  await run.looked();
  await run.kill();
  // The kill came before the line had reached the checkpoint.
  fs.writeFileSync(checkpoint, withoutLines);
  fs.rmSync(log);
  stream.isAway = false;
  expect((await once()).events).toContainEqual(expect.objectContaining({ type: 'loss', cause: 'deleted', offset: 2 }));
});

test('lines reach the local checkpoint without waiting for a timer, and outlive a kill and their file', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const { log, state, stream, follow, once } = await scene('a\nb\n');
  stream.isAway = true;
  const run = follow();
  await run.looked();
  const saved = (): string => fs.readFileSync(path.join(state, fs.readdirSync(state).sort()[0] ?? ''), 'utf8');
  while (!saved().endsWith('b')) await turn();
  vi.useRealTimers();
  await run.kill();
  fs.rmSync(log);
  stream.isAway = false;
  await once();
  expect(stream.lines).toEqual(['a', 'b']);
});

test('a run that was refused for its files stopped the follower with the same producer', async () => {
  const { directory, log, follow, once, stored } = await scene('a\n');
  const other = path.join(directory, 'other.log');
  fs.writeFileSync(other, 'other\n');
  follow();
  await stored('a');
  await expect(once({ paths: [other] })).rejects.toThrow(MismatchError);
  fs.appendFileSync(log, 'b\n');
  await stored('a', 'b');
});
