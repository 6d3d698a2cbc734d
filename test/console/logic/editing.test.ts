/** Completion, the form of a rule, and what a field's values are taken for. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { draftOf, durationPattern, ruleOf } from '../../../console/src/explore/alert/draft.js';
import { completionsOf, wordAt } from '../../../console/src/explore/box/completion.js';
import { traceIdOf, unitOf } from '../../../console/src/explore/fields/values.js';

test.each([
  ['a -(se‸', ['user', 'service', 'host'], ['a -(service:‸', 'a -(user:‸']],
  ['ho‸x:a b', ['host'], ['host:‸a b']],
  ['(host!=W‸x) b', ['web-1', 'db'], ['(host!=web-1 ‸) b']],
  ['"a" msg:"b ‸" c', ['b "*"'], [String.raw`"a" msg:"b \"*\"" ‸c`]],
  ['"a ho‸', ['host'], undefined],
  ['{} | ho‸', ['host'], undefined],
])('%s is completed from %j', (typed, candidates, expected) => {
  const text = typed.replace('‸', '');
  const word = wordAt(text, typed.indexOf('‸'));
  const offered = word && completionsOf(text, word, candidates);
  expect(offered?.map((each) => `${each.text.slice(0, each.caret)}‸${each.text.slice(each.caret)}`)).toEqual(expected);
});

test('a rule comes back from its form as it was', () => {
  const texts = fc.dictionary(fc.string({ minLength: 1 }), fc.string());
  const ms = fc.integer({ min: 0, max: 365 * 86_400_000 });
  const rules = fc.record({
    alert: fc.string(),
    expr: fc.string(),
    for_ms: ms,
    keep_firing_for_ms: ms,
    labels: texts,
    annotations: texts,
  });
  fc.assert(
    fc.property(rules, (rule) => {
      expect(draftOf(rule).pendingFor).toMatch(new RegExp(`^(${durationPattern})$`));
      expect(ruleOf(rule, draftOf(rule), rule.expr, true)).toEqual(rule);
    }),
  );
});

test('values have a unit, and records a trace', () => {
  const lists = [['1.5', '-'], ['1m30s'], ['2 MiB'], ['a', 'b', '1'], []];
  expect(lists.map(unitOf)).toEqual(['number', 'duration', 'bytes', undefined, undefined]);
  const fields = Object.entries({ stacktrace: 'a', trace_id: '0000', traceparent: '00-4bf9-00f0-01' });
  expect(traceIdOf(fields.map(([name, value]) => ({ name, value })))).toBe('4bf9');
});
