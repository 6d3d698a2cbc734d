/** The requests that a search of the repository makes do not grow with a segment's groups. */
import { expect, test } from 'vitest';
import { allTime } from '../../../../src/services/query/common/records.js';
import type { ShardSearch } from '../../../../src/services/query/common/shard-search.js';
import { withSegmentFile } from '../../../../src/services/query/segment/segment-file.js';
import { SeededRandom } from '../../../integration/support/random.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { roundsOf } from './fetching.js';
import { writeLines } from './support.js';

const minute = 60_000_000_000n;
const samplesOf = (query: string): ShardSearch => ({
  type: 'samples',
  query,
  leaf: 0,
  steps: { firstNanos: minute, stepNanos: minute, count: 10 },
});
const hitsOf = (query: string): ShardSearch => ({
  type: 'hits',
  query,
  time: allTime,
  direction: 'backward',
  limit: 100,
  bytesMax: 1e9,
});

test('an aggregation takes one request for each column, and a look-up that finds nothing reads only the index', async () => {
  const random = new SeededRandom(1);
  const lines = Array.from({ length: 6000 }, (_, at) => ({
    value: JSON.stringify({
      level: random.pick(['info', 'warn']),
      status: random.pick([200, 500]),
      trace_id: random.bytes(64).toString('hex'),
    }),
    timeNanos: 1n + BigInt(at) * 90_000_000n,
    labels: { pod: `pod-${at % 8}` },
  }));
  const { segment, fileBytes } = writeLines(await temporaryDirectory(), lines, { blockBytes: 2 ** 13 });
  expect(withSegmentFile(segment, ({ directory }) => directory.groups.length)).toBeGreaterThan(7);

  for (const query of [
    'sum by (detected_level) (count_over_time({pod=~".+"} [1m]))',
    'sum by (status) (count_over_time({pod=~".+"} | json [1m]))',
  ])
    expect(roundsOf(segment, samplesOf(query)).flat().length, query).toBeLessThanOrEqual(7);
  for (const query of ['{} |= "OOMKilled"', '{} | json | status="404"']) {
    const requests = roundsOf(segment, hitsOf(query)).flat();
    expect(requests.length, query).toBeLessThanOrEqual(4);
    expect(
      requests.reduce((sum, { length }) => sum + length, 0),
      query,
    ).toBeLessThan(0.05 * fileBytes);
  }
});
