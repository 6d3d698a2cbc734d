import { setMaxListeners } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import type { Workers } from '../../../../src/lib/platform/worker-pool.js';
import { ListSourcesResponse } from '../../../../src/lib/proto/generated/logboom/v1/query.js';
import { allTime } from '../../../../src/services/query/common/records.js';
import { shardsAtOnce, ShardSearches } from '../../../../src/services/query/fan-out/shard-searches.js';
import { packBatches } from '../../../../src/services/query/scan/packing.js';
import { scanTask, scanTasks } from '../../../../src/services/query/scan/tasks.js';
import { inlineWorkers } from '../../../support/query.js';
import { limits } from '../metrics/support.js';
import { times } from '../naive/random-records.js';
import { batchOf } from '../records/batches.js';

const { signal } = new AbortController();
setMaxListeners(0, signal);

function setUp(): { readonly searches: ShardSearches; readonly messages: string[] } {
  const messages: string[] = [];
  const pool = inlineWorkers(scanTasks);
  const workers: Workers = {
    run(task, ...rest) {
      messages.push(task.name);
      return pool.run(task, ...rest);
    },
  };
  return { searches: new ShardSearches(workers, 2, signal), messages };
}

/** Returns the number of records that a scan counts in a shard with `count` of them. */
async function counted(workers: Workers, count: number, selector = '{}'): Promise<number | undefined> {
  const search = { type: 'sources', selector, time: allTime, by: [], namesOnly: false, limit: 9 } as const;
  const batches = packBatches([
    batchOf(
      0,
      times(count, () => ({ line: 'x' })),
    ),
  ]);
  const input = { search, topic: 'web', shard: 0, limits, batches, range: { fromSeq: 0, toSeq: count } };
  return ListSourcesResponse.decode((await workers.run(scanTask, input)).partial).sources[0]?.records;
}

test('the first tasks of many shards go to the workers in one message each', async () => {
  const { searches, messages } = setUp();
  const counts = times(12, (shard) => shard + 1);
  const found = await Promise.all(
    counts.map((count) => searches.run(signal, ({ workers }) => counted(workers, count))),
  );
  expect(found).toEqual(counts);
  // On a busy machine, a bundle's time may be over before its last task.
  expect(messages.filter((name) => name !== scanTask.name)).toEqual(['run-bundle', 'run-bundle']);
  expect(messages.length).toBeLessThan(counts.length + 1);
});

test('a task that is refused fails its own search alone', async () => {
  const { searches } = setUp();
  const selectors = ['{}', '{', '{}', '{}', '{}', '{}'];
  const outcomes = await Promise.allSettled(
    selectors.map((selector) => searches.run(signal, ({ workers }) => counted(workers, 3, selector))),
  );
  expect(outcomes).toMatchObject(
    selectors.map((each) => (each === '{' ? { reason: { reason: 'QUERY_INVALID' } } : { value: 3 })),
  );
});

test('only a few searches go on beyond their first tasks at a time', async () => {
  const { searches } = setUp();
  let [large, most] = [0, 0];
  const search = (): Promise<void> =>
    searches.run(signal, async ({ workers }) => {
      for (let task = 0; task < 5; task += 1) await counted(workers, 1);
      most = Math.max(most, ++large);
      for (let turn = 0; turn < 50; turn += 1) await setImmediate();
      large -= 1;
    });
  await Promise.all(times(12, search));
  expect(most).toBe(shardsAtOnce.large);
});

test('a search that is stopped while it waits leaves no slot taken', async () => {
  const { searches } = setUp();
  const stop = new AbortController();
  const stopped = times(6, () =>
    searches.run(stop.signal, async ({ awaitSlot }) => {
      await awaitSlot();
      await setImmediate();
      stop.signal.throwIfAborted();
    }),
  );
  stop.abort(new Error('stopped'));
  expect((await Promise.allSettled(stopped)).map(({ status }) => status)).toEqual(times(6, () => 'rejected'));
  let held = 0;
  const hold = (): Promise<void> =>
    searches.run(signal, async ({ awaitSlot }) => {
      await awaitSlot();
      held += 1;
      await expect.poll(() => held).toBe(shardsAtOnce.large);
    });
  await Promise.all(times(shardsAtOnce.large, hold));
});
