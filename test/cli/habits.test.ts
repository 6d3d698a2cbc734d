import { expect, test } from 'vitest';
import { completeAddresses } from '../../src/cli/common/address.js';
import { formatTable } from '../../src/cli/common/format.js';
import { progressLine } from '../../src/cli/output/progress.js';

test.each([
  ['logs', 'logs:7400'],
  ['10.0.0.1, b:1', '10.0.0.1:7400,b:1'],
  ['::1,[::1],[::1]:1', '[::1]:7400,[::1]:7400,[::1]:1'],
  [':8400,8410', '127.0.0.1:8400,127.0.0.1:8410'],
  ['http://a,a:', 'http://a,a:'],
])('the address %s is %s', (given, expected) => {
  expect(completeAddresses(given)).toBe(expected);
});

test('a table that is too wide goes on below, with its key column', () => {
  const table = (columns: number): string => formatTable(['ID', 'NAME', 'STATE'], [[1, 'first', 'ok']], columns);
  expect(table(16)).toBe('ID  NAME   STATE\n 1  first  ok\n');
  expect(table(15)).toBe('ID  NAME\n 1  first\n\nID  STATE\n 1  ok\n');
});

test('progress shortens its bar rather than cut off the time that is left', () => {
  const state = { records: 123_456_789, bytes: 2 ** 34, totalBytes: 2 ** 35 };
  expect(progressLine(state, 200_000, 80)).toBe(
    '[########-------]  50 %  123,456,789 records  16.0 GiB  81.9 MiB/s  3m 20s left',
  );
  expect(progressLine(state, 200_000, 40)).toBe(' 50 %  123,456,789 records  16.0 GiB');
});
