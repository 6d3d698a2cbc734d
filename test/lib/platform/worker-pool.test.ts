import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import { ClassicLevel } from 'classic-level';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { isTransient } from '../../../src/services/ingest/errors.js';
import { WorkerPool } from '../../../src/lib/platform/worker-pool.js';
import { isRunning } from '../../integration/support/child-processes.js';
import { needsLinux } from '../../support/linux.js';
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
  { name: 'litter', run: () => Buffer.alloc(20e6, 1).length },
  { name: 'buffers', run: () => process.memoryUsage().arrayBuffers },
  { name: 'echo', run: (value) => value },
  { name: 'pid', run: () => process.pid },
  { name: 'environment', run: () => ({ ...process.env }) },
  { name: 'overshoot', run: () => 'x'.repeat(2 ** 28).split('').length },
  { name: 'outgrow', run() { for (const all = []; ; ) all.push(Buffer.alloc(2 ** 24, 1)); } },
  { name: 'abort', run: () => process.kill(process.pid, 'SIGKILL') },
]);
`;

async function poolOf(
  inProcesses: boolean,
  timeoutMs: number,
  module = source,
  idleMs = 60_000,
  threads = 1,
  sparesCore = false,
): Promise<WorkerPool> {
  const file = path.join(await temporaryDirectory(), 'worker.mjs');
  writeFileSync(file, module);
  const pool = new WorkerPool({
    module: pathToFileURL(file),
    inProcesses,
    threads,
    sparesCore,
    heapBytes: 32 * 2 ** 20,
    timeoutMs,
    idleMs,
    wording: { section: 'workers', advice: 'send less at a time' },
    logger: noLogger,
  });
  onTestFinished(() => pool.stop());
  return pool;
}

describe.each([false, true])('in processes: %s', (inProcesses) => {
  const startPool = poolOf.bind(undefined, inProcesses);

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

  test('a worker is kept for as long as the pool is told', async () => {
    const pools = await Promise.all([1000, 1001, Infinity].map((idleMs) => startPool(60_000, source, idleMs)));
    // Real timers of different lengths fire in any order when the process has been held up.
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const counts = (): Promise<unknown[]> => Promise.all(pools.map((pool) => pool.run({ name: 'count' }, 0)));
    expect(await counts()).toEqual([1, 1, 1]);
    await vi.advanceTimersByTimeAsync(1000);
    expect(await counts()).toEqual([1, 2, 2]);
    await vi.advanceTimersByTimeAsync(86_400_000);
    expect(await counts()).toEqual([1, 1, 3]);
  });

  test('a worker that cannot start is not the fault of the request', async () => {
    const pool = await startPool(60_000, "throw new Error('EMFILE: too many open files');");
    await expect(pool.run({ name: 'double' }, 1)).rejects.toSatisfy(isTransient);
  });

  test('a task that does not end is stopped, and so is the pool', async () => {
    const pool = await startPool(300);
    // The time limit includes the start of a worker, which takes long on a busy machine.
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

  test('tasks that nobody waits for any more give their worker to the next', async () => {
    const pool = await startPool(600_000);
    await pool.run({ name: 'double' }, 1);
    const left = new AbortController();
    const abandoned = Promise.allSettled([0, 1, 2].map(() => pool.run({ name: 'hang' }, 0, [], left.signal)));
    const next = pool.run({ name: 'double' }, 21);
    left.abort('gone');
    expect(await abandoned).toEqual(Array(3).fill({ status: 'rejected', reason: 'gone' }));
    expect(await next).toBe(42);
  });

  test('plain data arrives whole, each array with its kind and without a Buffer', async () => {
    const pool = await startPool(60_000);
    const large = Float64Array.from({ length: 300_000 }, (_, index) => index / 3);
    const value = {
      arrays: [
        large,
        large.subarray(7, 5000),
        new Uint8Array(0),
        BigInt64Array.of(-1n),
        new Uint8Array(16_384).fill(3),
      ],
      others: [2n ** 70n, new Map([['a', undefined]]), NaN, '\ud800'],
    };
    const echoed = await pool.run<object, typeof value & { bytes: Uint8Array }>(
      { name: 'echo' },
      { ...value, bytes: Buffer.from('ab') },
    );
    expect(isDeepStrictEqual(echoed, { ...value, bytes: Uint8Array.of(97, 98) })).toBe(true);
  });
});

test.each([
  // In a thread, V8 ends the whole process for this.
  ['overshoot', 'workers.heapBytes'],
  ['outgrow', 'workers.heapBytes'],
  ['abort', 'a worker process failed'],
])('a task that is fatal to its process costs only itself: %s', async (name, words) => {
  const pool = await poolOf(true, 60_000);
  expect(await Promise.allSettled([pool.run({ name }, 0), pool.run({ name: 'double' }, 21)])).toMatchObject([
    { reason: { reason: 'WORKER_FAILED', message: expect.stringContaining(words) as string } },
    { value: 42 },
  ]);
});

test('a second worker starts only when tasks keep waiting, and ends although short bursts go on', async (context) => {
  needsLinux(context, 'the state of a process in /proc');
  const pool = await poolOf(true, 600_000, source, Infinity, 2);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const pid = (): Promise<number> => pool.run({ name: 'pid' }, 0);
  const burst = async (): Promise<number[]> => [...new Set(await Promise.all([pid(), pid(), pid()]))];
  const [first, ...others] = await burst();
  expect(others).toEqual([]);

  process.kill(first!, 'SIGSTOP');
  const [stuck, waiting] = [pid(), pid()];
  await vi.advanceTimersByTimeAsync(1000);
  const second = await waiting;
  process.kill(first!, 'SIGCONT');
  expect(await stuck).not.toBe(second);

  // The first worker has the fuller caches, so it gets a lone task even if the second has worked last.
  const [ofFirst, ofSecond] = [pid(), pid()];
  process.kill(second, 'SIGSTOP');
  await ofFirst;
  process.kill(second, 'SIGCONT');
  await ofSecond;
  expect(await pid()).toBe(first);

  const sizes: number[] = [];
  for (let round = 0; round < 3; round += 1) {
    await vi.advanceTimersByTimeAsync(20_000);
    sizes.push((await burst()).length);
  }
  expect(sizes).toEqual([2, 2, 1]);
  vi.useRealTimers();
  await expect.poll(() => [first!, second].filter(isRunning)).toHaveLength(1);
});

test('a pool that spares a core starts its last worker once its owner is quiet', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const owner = { idle: 0, active: 0, utilization: 0.9 };
  performance.eventLoopUtilization = () => owner;
  const pool = await poolOf(false, 600_000, source, 600_000, 2, true);
  await pool.run({ name: 'count' }, 0);
  const onWorker = vi.fn();
  process.on('worker', onWorker);
  onTestFinished(() => void process.off('worker', onWorker));

  pool.run({ name: 'hang' }, 0).catch(() => {});
  const waiting = pool.run({ name: 'double' }, 4);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(onWorker).not.toHaveBeenCalled();
  owner.utilization = 0.1;
  await vi.advanceTimersByTimeAsync(1000);
  expect(onWorker).toHaveBeenCalledOnce();
  expect(await waiting).toBe(8);
});

test('a worker frees its dead buffers in a pause', async () => {
  // V8 would free them too in the end, as the heap is small.
  const module = `(await import('node:v8')).setFlagsFromString('--no-incremental-marking');${source}`;
  const pool = await poolOf(true, 60_000, module);
  await pool.run({ name: 'litter' }, 0);
  await expect.poll(() => pool.run({ name: 'buffers' }, 0), { interval: 700 }).toBeLessThan(5e6);
});

test("a process gets none of the node's credentials", async () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'a secret').stubEnv('LOGBOOM_TOKEN', 'a secret').stubEnv('TZ', 'Asia/Kolkata');
  const pool = await poolOf(true, 60_000);
  const environment = await pool.run<number, NodeJS.ProcessEnv>({ name: 'environment' }, 0);
  expect([Object.values(environment).includes('a secret'), environment['TZ']]).toEqual([false, 'Asia/Kolkata']);
});

test("a process keeps none of LevelDB's files open", async (context) => {
  needsLinux(context, 'the descriptors of a process in /proc');
  const directory = await temporaryDirectory();
  const database = new ClassicLevel(directory);
  await database.open();
  onTestFinished(() => database.close());
  const pool = await poolOf(true, 60_000);
  const descriptors = `/proc/${await pool.run<number, number>({ name: 'pid' }, 0)}/fd`;
  const targetOf = (name: string): string => {
    try {
      return readlinkSync(path.join(descriptors, name));
    } catch {
      // The watchdog is still loading its modules.
      return '';
    }
  };
  const files = readdirSync(descriptors).map(targetOf);
  expect(files.filter((file) => file.includes(path.basename(directory)))).toEqual([]);
});

test('busy and idle processes end with a parent that is killed', async (context) => {
  needsLinux(context, 'the state of a process in /proc');
  const file = path.join(await temporaryDirectory(), 'worker.mjs');
  writeFileSync(file, source);
  const program = `
    import { WorkerPool } from ${built('lib/platform/worker-pool.js')};
    const module = new URL(${JSON.stringify(pathToFileURL(file).href)});
    const pool = new WorkerPool({ module, inProcesses: true, threads: 2, heapBytes: 2 ** 25, timeoutMs: 600000 });
    const pids = [await pool.run({ name: 'pid' })];
    void pool.run({ name: 'hang' });
    pids.push(await pool.run({ name: 'pid' }));
    console.log(JSON.stringify(pids));`;
  const parent = spawn(process.execPath, ['--input-type=module', '-e', program]);
  onTestFinished(() => void parent.kill('SIGKILL'));
  const pids = JSON.parse(String(await once(parent.stdout, 'data'))) as number[];
  expect(pids.map(isRunning)).toEqual([true, true]);
  parent.kill('SIGKILL');
  await expect.poll(() => pids.map(isRunning)).toEqual([false, false]);
});
