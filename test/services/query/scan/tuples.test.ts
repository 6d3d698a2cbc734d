import { expect, test } from 'vitest';
import { Tuples } from '../../../../src/services/query/scan/inputs/tuples.js';

test('tuples keep their numbers and items while the tables grow', () => {
  const tuples = new Tuples();
  const pairs = Array.from({ length: 30_000 }, (_, at) => [at % 7, at % 5003] as const);
  const numbersOf = (): number[] => pairs.map(([first, last]) => tuples.extended(tuples.extended(0, first), last));
  const numbers = numbersOf();
  expect(numbersOf()).toEqual(numbers);
  expect(numbers.map((tuple) => [tuples.lastOf(tuples.withoutLast(tuple)), tuples.lastOf(tuple)])).toEqual(pairs);
});
