import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { FairShare } from '../../../../src/lib/async/fair-queue.js';
import type { LocalShard } from '../../../../src/services/query/common/shard-search.js';
import { Loads } from '../../../../src/services/query/fan-out/local-searches.js';

test('all searches together load a few runs of batches at a time, and a newcomer passes those that wait', async () => {
  const loads = new Loads();
  const begun: number[] = [];
  let [loading, most, held] = [0, 0, 0];
  const shard = {
    lostIn: () => undefined,
    archivedAt: (seq) => (seq >= 100 ? { isLocal: false } : undefined),
    async load({ fromSeq }) {
      begun.push(fromSeq);
      most = Math.max(most, ++loading);
      await setImmediate();
      loading -= 1;
      return [{ payload: new Uint8Array(1000) }];
    },
  } as LocalShard;
  const load = (fromSeq: number): Promise<unknown> =>
    loads
      .queued(shard, { share: new FairShare(), hold: (bytes) => (held += bytes) }, new AbortController().signal)
      .load({ fromSeq, toSeq: fromSeq + 1 }, 1);
  await Promise.all(Array.from({ length: 10 }, (_, seq) => load(seq)));
  expect([most, held, begun.slice(0, 4)]).toEqual([3, 10_000, [0, 1, 2, 9]]);

  // Loads from the repository take none of the turns.
  await Promise.all([100, 101, 102, 103, 0].map(load));
  expect(most).toBe(5);
});
