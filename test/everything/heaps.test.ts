import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { eventually } from '../support/patience.js';
import { Heaps } from './heaps.js';

const mebibyte = 2 ** 20;

test('a heap has what its thread keeps, and not what that has dropped', async () => {
  const holding = (kept: number): string =>
    `globalThis.kept = new ArrayBuffer(${kept * mebibyte}); new ArrayBuffer(${20 * mebibyte}); setInterval(() => {}, 1000);`;
  // A node starts its threads without its own flags too.
  const worker = `new (require('node:worker_threads').Worker)(${JSON.stringify(holding(80))}, { eval: true, execArgv: [] });`;
  const heaps = new Heaps(100);
  const child = spawn(process.execPath, ['-e', holding(40) + worker], { env: heaps.environment, stdio: 'ignore' });
  const exited = once(child, 'exit');
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await exited;
  });
  const twenties = (bytes: number): number => Math.floor(bytes / mebibyte / 20);
  await eventually(() => expect([heaps.mainBytes, heaps.workerBytes].map(twenties)).toEqual([2, 4]));
});
