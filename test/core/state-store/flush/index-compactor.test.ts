import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';

import { IndexCompactor } from '../../../../src/core/state-store/flush/index-compactor.js';

/** An index of which only the number of dead keys counts. 8,192 of them are worth a compaction. */
function indexOf() {
  const index = { held: 0, flushed: 0, hasRequests: false, compactions: 0, onMeasure: (): void => {} };
  const flush = (): void => {
    index.flushed += index.held;
    index.held = 0;
    compactor.flushCompleted();
  };
  const compactor: IndexCompactor = new IndexCompactor({
    index: {
      approximateBytes: async () => {
        await Promise.resolve();
        index.onMeasure();
        return 1000 + 32 * index.flushed;
      },
      compactRange: async () => {
        index.flushed = 0;
        index.compactions += 1;
      },
    },
    tableBytes: 8 << 20,
    hasRequests: () => index.hasRequests,
    flushAcross: async () => flush(),
    // A flush that is running already covers nothing that is held.
    whileFlushed: (work) => work(),
    snapshotsEnded: () => Promise.resolve(),
    onFailure: (error) => {
      throw error;
    },
  });
  const remove = (keys: number): void => {
    index.held += keys;
    compactor.deleted(keys);
  };
  const removeAndFlush = async (keys: number): Promise<void> => {
    remove(keys);
    flush();
    await nextTurn();
  };
  return { index, remove, removeAndFlush };
}

test('a compaction between two sweeps left the requests of the last one in an idle index', async () => {
  const { index, removeAndFlush } = indexOf();
  index.hasRequests = true;
  await removeAndFlush(16_384);
  index.hasRequests = false;
  await removeAndFlush(7222);
  expect(index).toMatchObject({ flushed: 0, compactions: 2 });
});

test('few dead keys wait for more, however often requests are pending', async () => {
  const { index, removeAndFlush } = indexOf();
  index.hasRequests = true;
  for (const keys of [16_384, 100, 100, 100]) await removeAndFlush(keys);
  expect(index).toMatchObject({ flushed: 200, compactions: 2 });
});

test('a compaction counted deletions as dropped that were still in memory', async () => {
  const { index, remove, removeAndFlush } = indexOf();
  index.onMeasure = () => {
    index.onMeasure = () => {};
    remove(16_384);
  };
  await removeAndFlush(16_384);
  expect(index).toMatchObject({ held: 0, flushed: 0 });
});
