import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { expect, onTestFinished, test, vi } from 'vitest';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { isTransient } from '../../../src/services/ingest/errors.js';
import { WorkerPool } from '../../../src/lib/platform/worker-pool.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const built = (file: string): string => JSON.stringify(new URL(`../../../dist/${file}`, import.meta.url).href);

const source = `
import { serveTasks } from ${built('lib/platform/worker-pool.js')};
import { LogboomError } from ${built('lib/base/errors.js')};
let calls = 0;
serveTasks([
  { name: 'count', run: () => ++calls },
  { name: 'double', run: (number) => 2 * number },
  { name: 'refuse', run() { throw new LogboomError('INVALID_ARGUMENT', 'no', { facts: { field: 'a' } }); } },
  { name: 'throw', run() { throw new TypeError('a bug'); } },
  { name: 'grow', run() { for (const all = []; ; ) all.push(new Array(10000).fill(0.5)); } },
  { name: 'hang', run() { for (;;); } },
]);
`;

async function startPool(timeoutMs: number, module = source, idleMs = 60_000): Promise<WorkerPool> {
  const file = path.join(await temporaryDirectory(), 'worker.mjs');
  writeFileSync(file, module);
  const pool = new WorkerPool({
    module: pathToFileURL(file),
    threads: 1,
    heapBytes: 32 * 2 ** 20,
    timeoutMs,
    idleMs,
    wording: { section: 'workers', advice: 'send less at a time' },
    logger: noLogger,
  });
  onTestFinished(() => pool.stop());
  return pool;
}

test('a task that is refused, fails or runs out of memory costs only itself', async () => {
  const pool = await startPool(60_000);
  const outcomes = await Promise.allSettled(
    ['refuse', 'throw', 'grow', 'double'].map((name) => pool.run({ name }, 21)),
  );
  expect(outcomes).toMatchObject([
    { reason: { reason: 'INVALID_ARGUMENT', message: 'no', facts: { field: 'a' } } },
    { reason: { reason: 'WORKER_FAILED' } },
    { reason: { reason: 'WORKER_FAILED', message: expect.stringContaining('workers.heapBytes') as string } },
    { value: 42 },
  ]);
});

test('a thread is kept for as long as the pool is told', async () => {
  const counts = async (idleMs: number): Promise<unknown[]> => {
    const pool = await startPool(60_000, source, idleMs);
    const first = await pool.run({ name: 'count' }, 0);
    await setTimeout(5);
    return [first, await pool.run({ name: 'count' }, 0)];
  };
  expect(await Promise.all([counts(1), counts(60_000)])).toEqual([
    [1, 1],
    [1, 2],
  ]);
});

test('a thread that cannot start is not the fault of the request', async () => {
  const pool = await startPool(60_000, "throw new Error('EMFILE: too many open files');");
  await expect(pool.run({ name: 'double' }, 1)).rejects.toSatisfy(isTransient);
});

test('a task that does not end is stopped, and so is the pool', async () => {
  const pool = await startPool(300);
  // The time limit includes the start of a thread, which takes long on a busy machine.
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  await pool.run({ name: 'double' }, 1);
  const late = expect(pool.run({ name: 'hang' }, 0)).rejects.toMatchObject({ reason: 'DEADLINE_EXCEEDED' });
  await vi.advanceTimersByTimeAsync(300);
  await late;
  const underWay = expect(pool.run({ name: 'hang' }, 0)).rejects.toMatchObject({ reason: 'SHUTTING_DOWN' });
  await pool.stop();
  await underWay;
});

test('tasks that nobody waits for any more give their thread to the next', async () => {
  const pool = await startPool(600_000);
  await pool.run({ name: 'double' }, 1);
  const left = new AbortController();
  const abandoned = Promise.allSettled([0, 1, 2].map(() => pool.run({ name: 'hang' }, 0, [], left.signal)));
  const next = pool.run({ name: 'double' }, 21);
  left.abort('gone');
  expect(await abandoned).toEqual(Array(3).fill({ status: 'rejected', reason: 'gone' }));
  expect(await next).toBe(42);
});
