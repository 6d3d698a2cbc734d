import fc from 'fast-check';
import { expect, test } from 'vitest';
import { slidingQuantile } from '../../../../src/services/query/metrics/quantiles.js';
import { mergeSamplesTask } from '../../../../src/services/query/metrics/tasks.js';
import { limits, nanos, partialsOf, seriesOf, stepsOf } from './support.js';

const records = ['1.5', '-2', 'NaN', '+Inf', '7', '1e300'].map((value, index) => ({
  timeNanos: nanos(10 * index),
  labels: { app: index % 3 === 2 ? 'a\n"b' : 'é𝐚' },
  line: `v=${value}`,
}));
const steps = stepsOf(20, 20, 3);

test.each([
  'count_over_time({} [30s])',
  'max_over_time({} | logfmt | unwrap v [30s])',
  'stddev_over_time({} | logfmt | unwrap v [30s])',
  'last_over_time({} | logfmt | unwrap v [30s])',
  'quantile_over_time(0.5, {} | logfmt | unwrap v [30s])',
  'rate_counter({} | logfmt | unwrap v [30s])',
])('partial results of %s can be joined, and merged from and to JSON', async (query) => {
  const merged = async (partials: Uint8Array[], asJson: boolean): Promise<Uint8Array> =>
    mergeSamplesTask.run({ query, leaf: 0, steps, limits, partials, asJson });
  const whole = await seriesOf(query, partialsOf(query, records, steps), steps);
  const pieces = records.flatMap((record) => partialsOf(query, [record], steps));
  const unaligned = Buffer.concat([Buffer.alloc(3), ...pieces]).subarray(3);
  const mixed = await merged([await merged(pieces.slice(0, 3), true), ...pieces.slice(3)], false);
  expect(whole).toHaveLength(2);
  for (const partial of [unaligned, mixed]) expect(await seriesOf(query, [partial], steps)).toEqual(whole);
});

test('the quantiles of narrow and of wide windows are those of their sorted values', () => {
  const value = fc.oneof(fc.nat(5), fc.nat(1000), fc.constant(NaN));
  const items = fc.array(fc.array(value, { minLength: 1, maxLength: 6 }), { minLength: 80, maxLength: 80 });
  fc.assert(
    fc.property(items, fc.integer({ min: 1, max: 60 }), fc.constantFrom(0, 0.25, 0.5, 1), (lists, width, quantile) => {
      const slider = slidingQuantile(
        lists.map((list) => Float64Array.from(list)),
        quantile,
      );
      for (let to = 1; to <= lists.length; to++) {
        const from = Math.max(0, to - width);
        const sorted = lists
          .slice(from, to)
          .flat()
          .sort((a, b) => (Number.isNaN(a) ? -1 : a) - (Number.isNaN(b) ? -1 : b));
        const rank = quantile * (sorted.length - 1);
        const [below, above] = [sorted[Math.floor(rank)]!, sorted[Math.ceil(rank)]!];
        expect(slider(from, to)).toBe(below + (above - below) * (rank % 1));
      }
    }),
    { numRuns: 40 },
  );
});
