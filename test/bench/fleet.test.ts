import { expect, test } from 'vitest';
import { check } from '../../bench/driver/answers.js';
import { addTo, Fleet, stepMs, type Tally } from '../../bench/fleet/fleet.js';
import { questionsOf } from '../../bench/fleet/questions.js';

const plan = { lines: 4003, linesPerRequest: 10, seed: 1, startMs: 0, endMs: 4 * stepMs };
const pieces = [{ service: 'Store', bytes: Buffer.from('INFO sealed 1234567\r\nan error\n{"msg":"error"}\n') }];

test("the fleet's counts are those of its lines, and a seed gives the same lines again", () => {
  const fleet = new Fleet(plan, pieces);
  const bursts = [...fleet.bursts()];
  const tally: Tally = new Map();
  for (const burst of bursts) addTo(tally, burst.tally);
  const entries = bursts.flatMap((burst) => burst.entries);
  const counted = (pattern: RegExp): number => entries.filter(([, line]) => pattern.test(line)).length;
  const totals = questionsOf({ ...fleet.subjects, ...plan, isFromAgents: false }).map(({ name, expected }) => [
    name,
    [...expected(tally).values()].reduce((sum, count) => sum + count, 0),
  ]);
  expect(Object.fromEntries(totals)).toMatchObject({
    'histogram by level': plan.lines,
    'count by application': plan.lines,
    'a substring everywhere': counted(/^an error/),
    'JSON: 5xx by route': counted(/"status":5/),
    'a trace id': 1,
    'the last five minutes by level': entries.filter(([nanos]) => Number(nanos) > 3 * stepMs * 1e6).length,
  });
  expect([entries.length, counted(new RegExp(fleet.subjects.traceId))]).toEqual([plan.lines, 1]);
  expect([...new Fleet(plan, pieces).bursts()].flatMap((burst) => burst.entries)).toEqual(entries);
});

test('a number that is wrong, missing or surplus fails the check', () => {
  const right = new Map([['cart', 2]]);
  const checking = (answer: Record<string, number>) => () =>
    check({ name: 'count' }, new Map(Object.entries(answer)), right, right);
  expect(checking({ cart: 2 })).not.toThrow();
  expect(checking({ cart: 3 })).toThrow('count, cart: the answer is 3, not 2');
  expect(checking({})).toThrow('the answer is 0');
  expect(checking({ cart: 2, other: 1 })).toThrow('count, other');
});
