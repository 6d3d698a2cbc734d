import { expect, test } from 'vitest';
import { runQuietPartition } from './support/quiet-partition.js';

test("after three years, quiet topics' segments follow their text, and their tails have stayed bounded", async () => {
  const options = { segmentBytes: 64 * 1024, segmentBatches: 100, tailBatches: 3 };
  const outcome = await runQuietPartition({ topics: 3, batches: 600, lineBytes: 1000, batchesPerStep: 1, options });
  const full = (3 * 600 * 1000) / options.segmentBytes;
  expect(outcome.sealed).toBeGreaterThan(15 * full);
  expect(outcome.segments).toBeLessThanOrEqual(3 * full);
  expect(outcome.tailBatchesMax).toBeLessThanOrEqual(3);
  expect(outcome.mergesMax).toBe(2);
});
