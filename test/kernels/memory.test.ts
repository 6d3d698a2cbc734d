/** A thread uses the kernels' memory for one build after another. */
import { createHash } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { kernelBuffer } from '../../src/services/query/segment/write/kernels.js';
import { codecOver, seal } from '../services/query/sealed/support.js';
import { batchOf, storedOf } from '../services/query/segment/support.js';
import { linesBeyondCaches } from './lines.js';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

it.each([1024, undefined])('frees a large memory after some small builds with blocks of %s', async (blockBytes) => {
  const large = new WeakRef(kernelBuffer(2 ** 25).buffer);
  const batches = [storedOf(batchOf(0, [{ value: 'a line', labels: { app: 'shop' } }]))];
  for (let count = 0; count < 10; count += 1) await seal(batches, blockBytes);
  await setImmediate();
  collect();
  expect(large.deref()?.byteLength).toBeUndefined();
});

/** The digests are those of a builder in plain TypeScript. That of version 1 must never change. */
it.each([
  [1, '91c36c75799fa58f96e39cc48d0a04fe'],
  [2, 'd861aa172245302347a57173087d35c5'],
])('builds the known file of derived version %i, whatever the memory held', async (version, digest) => {
  kernelBuffer(2 ** 23).fill(0xff);
  const { bytes } = await seal([storedOf(batchOf(0, linesBeyondCaches()))], 2 ** 17, codecOver(), version);
  expect(createHash('sha256').update(bytes).digest('hex').slice(0, 32)).toBe(digest);
});
