import { expect, test } from 'vitest';
import { freeBytes } from '../../../src/lib/platform/free-bytes.js';

test('a large buffer is emptied, and one from the pool is left to its neighbours', () => {
  const [large, small, neighbour] = [Buffer.alloc(2 * Buffer.poolSize), Buffer.from('small'), Buffer.from('neighbour')];
  freeBytes(large.subarray(5));
  freeBytes(small);
  expect([large.length, neighbour.toString()]).toEqual([0, 'neighbour']);
});
