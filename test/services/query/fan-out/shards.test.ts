import { expect, test } from 'vitest';
import { errorOfGap, gapOf } from '../../../../src/services/query/fan-out/shards.js';

test.each([
  ['SEGMENT_UNAVAILABLE', 'Try again later'],
  ['DATA_CORRUPT', 'Search another time range'],
])('a search that fails with %s says: %s', (reason, advice) => {
  const { message } = errorOfGap(gapOf({ stream: 'web', topic: 'web', index: 0 }, { reason, message: 'no file.' }));
  expect(message).toBe(`Shard 0 of topic "web" cannot be searched: no file. ${advice}, or allow partial results.`);
});
