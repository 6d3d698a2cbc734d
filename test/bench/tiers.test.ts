import { expect, test } from 'vitest';
import { verdictOf } from '../../bench/fleet/report.js';
import { metricIn } from '../../bench/tiers/nodes.js';

test('a cost must stay below its bounds, and a rate above them', () => {
  expect([0.01, 0.1, 0.2].map((ratio) => verdictOf(ratio, [0.1, 0.05]))).toEqual(['goal met', 'floor met', 'MISSED']);
  expect([2, 0.8, 0.7].map((ratio) => verdictOf(ratio, [0.8, 2]))).toEqual(['goal met', 'floor met', 'MISSED']);
  expect([verdictOf(Number.NaN, [0.8, 2]), verdictOf(1, undefined)]).toEqual(['', '']);
});

test('a metric is the sum of its own series', () => {
  const text = '# HELP logboom_a 9\nlogboom_a{partition="1"} 2\nlogboom_a{partition="2"} 3\nlogboom_a_total 7\n';
  expect(['a', 'a_total', 'b'].map((name) => metricIn(text, name))).toEqual([5, 7, 0]);
});
