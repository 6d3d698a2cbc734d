import fc from 'fast-check';
import { expect, test } from 'vitest';
import { noLabels } from '../../../../src/services/query/metrics/label-sets.js';
import { leafAt } from '../../../../src/services/query/metrics/push-down.js';
import { slidingQuantile } from '../../../../src/services/query/metrics/quantiles.js';
import { SampleTable } from '../../../../src/services/query/metrics/sample-table.js';
import { mergeSamplesTask } from '../../../../src/services/query/metrics/tasks.js';
import { ValueList } from '../../../../src/services/query/metrics/value-list.js';
import { limits, metricQuery, nanos, partialsOf, seriesOf, stepsOf } from './support.js';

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

test('a node that cannot unpack sums gets them as JSON, and all else as frames', async () => {
  for (const [operation, isJson] of [
    ['avg', true],
    ['max', false],
  ] as const) {
    const query = `${operation}_over_time({} | logfmt | unwrap v [30s])`;
    const partials = partialsOf(query, records, steps);
    const whole = await seriesOf(query, partials, steps);
    const merged = await mergeSamplesTask.run({ query, leaf: 0, steps, limits, partials, asJson: 'sums' });
    expect([merged[0] === 0x5b, await seriesOf(query, [merged], steps)]).toEqual([isJson, whole]);
  }
});

test('the quantiles of narrow and of wide windows are those of their sorted values', () => {
  const value = fc.oneof(fc.nat(5), fc.nat(1000), fc.constant(NaN));
  const items = fc.array(fc.array(value, { minLength: 1, maxLength: 6 }), { minLength: 80, maxLength: 80 });
  fc.assert(
    fc.property(items, fc.integer({ min: 1, max: 60 }), fc.constantFrom(0, 0.25, 0.5, 1), (lists, width, quantile) => {
      const slider = slidingQuantile(
        lists.map((list) => new ValueList(Float64Array.from(list))),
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

test('lists whose equal values are counted give the same quantiles', () => {
  const value = fc.oneof(fc.nat(3), fc.constantFrom(NaN, Infinity, 0.1, 0.1 + 2 ** -56));
  const piece = fc.oneof(
    fc.array(value, { minLength: 64, maxLength: 90 }),
    fc.array(fc.nat(1e6), { minLength: 1, maxLength: 9 }),
  );
  const items = fc.array(fc.array(piece, { minLength: 1, maxLength: 3 }), { minLength: 50, maxLength: 50 });
  const countedOf = (pieces: number[][]): ValueList => {
    const all = new ValueList(new Float64Array(0));
    for (const values of pieces) all.append(new ValueList(Float64Array.from(values))).compact();
    return all;
  };
  fc.assert(
    fc.property(items, fc.constantFrom(1, 45), fc.constantFrom(0, 0.3, 0.55, 0.9, 1), (lists, width, quantile) => {
      const counted = lists.map(countedOf);
      expect(counted.some((list) => list.counted.length > 0)).toBe(true);
      const plain = lists.map((pieces) => new ValueList(Float64Array.from(pieces.flat())));
      const [actual, expected] = [counted, plain].map((each) => {
        const slider = slidingQuantile(each, quantile);
        return lists.map((_, at) => slider(Math.max(0, at + 1 - width), at + 1));
      });
      expect(actual).toEqual(expected);
    }),
    { numRuns: 15 },
  );
});

const quantileQuery = 'quantile_over_time(0.99, {} | logfmt | unwrap v [30s]) by ()';
const oneStep = stepsOf(20);

/** Ten partial results of 100,000 values each. */
function quantilePartials(valueAt: (at: number) => number): Uint8Array[] {
  return Array.from({ length: 10 }, (_, piece) => {
    const table = new SampleTable(leafAt(metricQuery(quantileQuery), 0).range, limits);
    const values = Float64Array.from({ length: 100_000 }, (_, at) => valueAt(100_000 * piece + at));
    table.add(table.seriesOf(noLabels), 0, new ValueList(values));
    return table.toPartial();
  });
}

const mergeQuantiles = async (partials: Uint8Array[], bounds = limits, asJson = false): Promise<Uint8Array> =>
  mergeSamplesTask.run({ query: quantileQuery, leaf: 0, steps: oneStep, limits: bounds, partials, asJson });

test('a million values of which a thousand differ take as much room as the thousand', async () => {
  const partials = (): Uint8Array[] => quantilePartials((at) => at % 1000);
  const merged = await mergeQuantiles(partials());
  for (const { length } of [...partials(), merged]) expect(length).toBeLessThan(17_000);
  for (const partial of [merged, await mergeQuantiles(partials(), limits, true)])
    expect((await seriesOf(quantileQuery, [partial], oneStep))[0]?.values[0]).toBeCloseTo(989.01, 6);
  // Whether a query is refused must not depend on how its samples were split.
  await expect(mergeQuantiles(partials(), { ...limits, resultBytes: 7e6 })).rejects.toThrow('keeps every value');
});

test('partial results with values that all differ are freed when they have been merged or evaluated', async () => {
  const partials = quantilePartials((at) => at / 4);
  const merged = await mergeQuantiles(partials);
  expect(merged.length).toBeLessThan(8_000_100);
  expect((await seriesOf(quantileQuery, [merged], oneStep))[0]?.values[0]).toBeCloseTo((0.99 * 999_999) / 4, 6);
  expect([...partials, merged].map(({ length }) => length)).toEqual(Array(11).fill(0));
});
