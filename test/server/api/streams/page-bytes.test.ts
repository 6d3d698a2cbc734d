/** What a read reserves of the memory for pages. */
import { expect, test } from 'vitest';
import { pageBytes } from '../../../../src/server/api/streams/reads.js';

test('thousands of reads of a kilobyte each held a mebibyte each, which nobody had counted', () => {
  const recordBytesMax = 1 << 20;
  expect(pageBytes(1024, recordBytesMax)).toBe(recordBytesMax);
  expect(pageBytes(2 << 20, recordBytesMax)).toBe(2 << 20);
  expect(pageBytes(undefined, recordBytesMax)).toBe(3 << 20);
  expect(pageBytes(2 ** 40, recordBytesMax)).toBe(64 << 20);
});
