import { expect, test } from 'vitest';
import { CompareBudget } from '../../../src/collect/tailer/tracking/proof.js';

test.each([
  { count: 1, megabytesPerSecond: 0.064 },
  { count: 300, megabytesPerSecond: 2.048 },
])('$count growing files share $megabytesPerSecond MB a second for comparisons', ({ count, megabytesPerSecond }) => {
  const budget = new CompareBudget();
  const files = Array.from({ length: count }, () => ({ dueMs: -Infinity, megabytes: 0 }));
  for (let nowMs = 0; nowMs < 3_600_000; nowMs += 1000)
    for (const file of files.filter(({ dueMs }) => dueMs <= nowMs)) {
      file.dueMs = budget.charge(1_000_000, file.dueMs, nowMs);
      file.megabytes += 1;
    }
  for (const { megabytes } of files) expect(Math.abs(megabytes - (3660 * megabytesPerSecond) / count)).toBeLessThan(3);
});
