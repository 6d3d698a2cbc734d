/** What a read reserves of the memory for pages. */
import { expect, test } from 'vitest';
import { pageShareBytes } from '../../../../src/server/api/streams/reads.js';

test('thousands of reads of a kilobyte each held a mebibyte each, which nobody had counted', () => {
  const recordBytesMax = 1 << 20;
  expect(pageShareBytes(1024, recordBytesMax)).toBe(recordBytesMax);
  expect(pageShareBytes(2 << 20, recordBytesMax)).toBe(2 << 20);
  expect(pageShareBytes(undefined, recordBytesMax)).toBe(3 << 20);
  expect(pageShareBytes(2 ** 40, recordBytesMax)).toBe(64 << 20);
});
