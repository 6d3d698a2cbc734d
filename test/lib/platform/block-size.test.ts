/** The unit of the blocks that statfs counts. */
import { statfs } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { expect, test, vi } from 'vitest';
import { BlockSizes } from '../../../src/lib/platform/block-size.js';

const mebibyte = 1 << 20;
const report = (line: string): string => `Filesystem 1024-blocks Used Available Capacity Mounted on\n${line}\n`;

test('the real df corrects a bsize that is not the unit', async () => {
  const real = await statfs(tmpdir());
  const unit = await new BlockSizes().of(tmpdir(), real);
  expect(await new BlockSizes().of(tmpdir(), { ...real, bsize: 256 * unit })).toBe(unit);
});

test.each([
  ['Docker Desktop', mebibyte, 1_000_000, '/run/host_mark/Users 4000000 3000000 1000000 75% /data', 4096],
  ['NFS', mebibyte, 1000, 'files:/export 2 3   1024000  24000  1000000   3% /mnt/logs 1 2 3', mebibyte],
  ['ZFS, grown meanwhile', 131_072, 1000, 'tank/logs 129000 1000 128000 1% /tank/logs', 131_072],
])('%s: df is asked once', async (_, bsize, blocks, line, unit) => {
  const df = vi.fn(() => Promise.resolve(report(line)));
  const sizes = new BlockSizes(df);
  for (let look = 0; look < 2; look++) expect(await sizes.of(tmpdir(), { type: 1, bsize, blocks })).toBe(unit);
  expect(df).toHaveBeenCalledTimes(1);
});

test('without an answer of df it is bsize, and df is tried three times', async () => {
  const df = vi.fn(() => Promise.resolve('')).mockRejectedValueOnce(new Error('spawn df ENOENT'));
  const sizes = new BlockSizes(df);
  expect(await sizes.of(tmpdir(), { type: 1, bsize: 4096, blocks: 9 })).toBe(4096);
  expect(df).not.toHaveBeenCalled();
  for (let look = 0; look < 5; look++) {
    expect(await sizes.of(tmpdir(), { type: 1, bsize: mebibyte, blocks: 9 })).toBe(mebibyte);
  }
  expect(df).toHaveBeenCalledTimes(3);
});
