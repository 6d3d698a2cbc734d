import { readdir, rm } from 'node:fs/promises';
import { ClassicLevel } from 'classic-level';
import { expect, onTestFinished, test, vi } from 'vitest';

import { StoreFailure } from '../../../../src/core/state-store/index.js';
import { onLevelDb } from '../opened-stores.js';
import { smallSizes } from '../small-sizes.js';
import { bytes } from '../support.js';

test.each([{ limit: 2 }, { limit: 2, reverse: true }, { limit: 100, maxBytes: 3 }])(
  'a scan that is full does not pass over a table that cannot be opened (%o)',
  async (bounds) => {
    const { provider, directory } = await onLevelDb();
    const first = await provider.open(directory, smallSizes.index);
    for (const key of ['a', 'b', 'c'].map(bytes)) {
      await first.write([{ type: 'put', key, value: key }]);
      await first.flush();
    }
    await first.close();
    const store = await provider.open(directory, smallSizes.index);
    onTestFinished(() => store.close());
    const [, middle] = (await readdir(directory)).filter((name) => name.endsWith('.ldb')).sort();
    await rm(`${directory}/${middle}`);
    await expect(store.scan({ from: bytes('a'), to: bytes('z'), ...bounds })).rejects.toThrow(StoreFailure);
  },
);

test('closing a store during a scan that ends at its limit does not abort the process', async () => {
  const { provider, directory } = await onLevelDb();
  const store = await provider.open(directory, smallSizes.index);
  await store.write(['a', 'b', 'c'].map(bytes).map((key) => ({ type: 'put', key, value: key })));
  const range = { from: bytes('a'), to: bytes('z'), limit: 2 };
  const [entries] = await Promise.all([store.scan(range), store.close()]);
  expect(entries).toHaveLength(2);
  await expect(store.scan(range)).rejects.toThrow(StoreFailure);
});

test('a scan of a closed snapshot does not hand its freed memory to LevelDB', async () => {
  const { provider, directory } = await onLevelDb();
  const store = await provider.open(directory, smallSizes.index);
  onTestFinished(() => store.close());
  const snapshot = store.snapshot();
  await snapshot.close();
  const iterator = vi.spyOn(ClassicLevel.prototype, 'iterator');
  onTestFinished(() => iterator.mockRestore());
  await expect(snapshot.scan({ from: bytes('a'), to: bytes('z'), limit: 2 })).rejects.toThrow(StoreFailure);
  expect(iterator).not.toHaveBeenCalled();
});

test('a full scan fails, and is not returned unchecked, if the private step of classic-level is missing', async () => {
  const { provider, directory } = await onLevelDb();
  const store = await provider.open(directory, smallSizes.index);
  onTestFinished(() => store.close());
  const publicPart = { nextv: () => Promise.resolve([[bytes('a'), bytes('a')]]), close: () => Promise.resolve() };
  vi.spyOn(ClassicLevel.prototype, 'iterator').mockReturnValueOnce(publicPart as never);
  await expect(store.scan({ from: bytes('a'), to: bytes('z'), limit: 1 })).rejects.toThrow(StoreFailure);
});
