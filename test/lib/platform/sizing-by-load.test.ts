import { execFileSync } from 'node:child_process';
import { describe, expect, test } from 'vitest';
import { HeapSizing } from '../../../src/lib/platform/heap-sizing.js';
import { surplusMs, WorkerDemand } from '../../../src/lib/platform/worker-demand.js';
import { needsLinux } from '../../support/linux.js';

const mib = 2 ** 20;
const built = (name: string): string => new URL(`../../../dist/${name}.js`, import.meta.url).href;
const outputOf = (program: string): string =>
  execFileSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8', stdio: 'pipe' }).trim();

describe('workers', () => {
  /** One worker runs tasks of 10 ms, while `waiting` others wait. Returns the workers that are needed then. */
  function burst(demand: WorkerDemand, fromMs: number, lengthMs: number, waiting = 9, transitMs = 0): number {
    for (let atMs = fromMs; atMs < fromMs + lengthMs; atMs += 10) {
      demand.begin(atMs);
      demand.end(atMs + 10, transitMs);
    }
    return demand.needed(fromMs + lengthMs, waiting);
  }

  test.each([
    ['a short burst', 300, 9, 0, 1],
    ['a long one', 500, 9, 0, 2],
    ['one task at a time', 5000, 1, 0, 1],
    ['tasks that mostly wait for the main thread', 5000, 9, 7, 1],
  ])('for %s', (_, lengthMs, waiting, transitMs, needed) => {
    expect(burst(new WorkerDemand(400), 0, lengthMs, waiting, transitMs)).toBe(needed);
  });

  test('a dashboard does not keep the worker that one large query needed', () => {
    const demand = new WorkerDemand(400);
    burst(demand, 0, 1000);
    for (let atMs = 5000; atMs < surplusMs; atMs += 5000) burst(demand, atMs, 200);
    expect([demand.neededRecently(surplusMs), demand.neededRecently(surplusMs + 1000)]).toEqual([2, 1]);
  });
});

describe('the heap', () => {
  const flagsAfter = (generation: 'young' | 'old', intervalMs: number, youngBytes: number): string | undefined => {
    const sizing = new HeapSizing();
    return Array.from({ length: 500 }, (_, n) => sizing.after(generation, n * intervalMs, youngBytes)).at(-1);
  };

  test.each([
    ['young', 20, 4, 'growth-factor=2 --no-optimize-for-size'],
    ['young', 400, 32, 'growth-factor=1 --no-optimize-for-size'],
    ['young', 2000, 32, 'growth-factor=1 --optimize-for-size'],
    ['young', 2000, 4, 'growth-factor=1 --no-optimize-for-size'],
    ['old', 500, 4, 'percent=300 '],
    ['old', 30_000, 4, 'percent=30 '],
  ] as const)('%s collections every %i ms, with %i MiB for young objects', (generation, intervalMs, size, flags) => {
    expect(`${flagsAfter(generation, intervalMs, size * mib)} `).toContain(flags);
  });
});

test('memory that is freed between live buffers goes back to the kernel', (context) => {
  needsLinux(context, 'glibc');
  const program = `
    import { returnFreedMemory } from '${built('lib/platform/malloc')}';
    import { freeBytes } from '${built('lib/platform/free-bytes')}';
    let tick;
    globalThis.setInterval = (callback) => ((tick = callback), { unref() {} });
    const error = returnFreedMemory();
    if (error) throw error;
    const buffers = Array.from({ length: 401 }, () => Buffer.alloc(100_000, 1));
    buffers.filter((_, index) => index % 20 > 0).forEach(freeBytes);
    const before = process.memoryUsage.rss();
    tick();
    console.log(String(before - process.memoryUsage.rss()));`;
  expect(Number(outputOf(program))).toBeGreaterThan(25e6);
});

test('without koffi, the reason is returned and the process goes on', (context) => {
  needsLinux(context, 'glibc');
  const program = `
    import Module from 'node:module';
    import { returnFreedMemory } from '${built('lib/platform/malloc')}';
    Module.prototype.require = (name) => { throw new Error('no ' + name); };
    console.log(returnFreedMemory().message);`;
  expect(outputOf(program)).toBe('no koffi');
});

describe('flags that change after the start', () => {
  const youngBytesWith = (flags: string): number =>
    Number(
      outputOf(`
      import v8 from 'node:v8';
      v8.setFlagsFromString('${flags}');
      globalThis.kept = Array.from({ length: 500_000 }, (_, n) => [n].slice());
      console.log(String(v8.getHeapSpaceStatistics().find((space) => space.space_name === 'new_space').space_size));`),
    );

  test('V8 heeds them, and ignores one that it does not know', () => {
    expect(youngBytesWith(new HeapSizing().after('young', 0, mib))).toBeLessThan(youngBytesWith('--no-such-flag') / 2);
  });

  test.each([true, false])('an agent collects its dead buffers only if V8 exposes its collector (%s)', (isExposed) => {
    const program = `
      import { syncBuiltinESMExports } from 'node:module';
      import v8 from 'node:v8';
      import { collectDeadBuffers } from '${built('collect/agent/dead-buffers')}';
      if (!${isExposed}) v8.setFlagsFromString = () => {};
      syncBuiltinESMExports();
      let check;
      globalThis.setTimeout = (callback) => ((check = callback), { unref() {} });
      collectDeadBuffers();
      check?.();
      globalThis.kept = Buffer.alloc(${4 * mib});
      const profiler = new v8.GCProfiler();
      profiler.start();
      check?.();
      console.log(String(profiler.stop().statistics.length > 0));`;
    expect(outputOf(program)).toBe(String(isExposed));
  });
});
