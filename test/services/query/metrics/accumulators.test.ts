import fc from 'fast-check';
import { expect, test } from 'vitest';
import type { RecordView } from '../../../../src/services/query/common/records.js';
import type { RangeAggregation } from '../../../../src/services/query/common/syntax.js';
import { parseQuery } from '../../../../src/services/query/logql/parse.js';
import { accumulatorOf } from '../../../../src/services/query/metrics/accumulators.js';

const noRecord = {} as RecordView;
const counts = fc.nat(1e6);
const doubles = fc
  .oneof(
    fc.double(),
    fc.maxSafeInteger(),
    fc.integer().map((value) => value / 1000),
  )
  .map((value) => value + 0);
const unwrapped = ['sum', 'avg', 'stdvar', 'stddev', 'min', 'max'].map((name) => `${name}_over_time(`);

test.each([
  ...['count_over_time', 'bytes_over_time', 'rate'].map((name) => [`${name}({a="b"} [1m])`, counts] as const),
  ...[...unwrapped, 'rate(', 'quantile_over_time(0.9, '].map(
    (start) => [`${start}{a="b"} | unwrap x [1m])`, doubles] as const,
  ),
])('%s takes many values at once as it takes each', (query, value) => {
  const accumulator = accumulatorOf(parseQuery(query) as RangeAggregation);
  const valueOf = (state: unknown): number => accumulator.slider([state])(0, 1, 0n);
  fc.assert(
    fc.property(fc.array(value, { minLength: 1, maxLength: 40 }), (values) => {
      const each = values.map((one) => accumulator.of(one, noRecord, 0)).reduce((a, b) => accumulator.merge(a, b));
      const array = Float64Array.from(values);
      const all = accumulator.ofAll?.(array, 0, array.length);
      array.fill(-1);
      expect(valueOf(all)).toBe(valueOf(each));
      expect(accumulator.bytes(all)).toBe(accumulator.bytes(each));
    }),
    { numRuns: 300 },
  );
});
