/** Valid rules that are likely mistakes, and their correct neighbours. */
import { expect, test } from 'vitest';
import { RuleGroup } from '../../../../src/lib/proto/generated/logboom/v1/alerts.js';
import type { RuleAnalysis } from '../../../../src/services/alerts/common/queries.js';
import { ruleWarnings } from '../../../../src/services/alerts/methods/warnings.js';
import { planRulesTask } from '../../../../src/services/alerts/search/tasks.js';

const count = 'sum by (host) (count_over_time({topic="t"} [5m]))';

async function warnings(expr: string, labels = {}): Promise<string[]> {
  const group = RuleGroup.fromPartial({ rules: [{ alert: 'R', expr, labels }] });
  return ruleWarnings(group, (await planRulesTask.run([expr])) as RuleAnalysis[], new Set()).flat();
}

test.each([
  [`${count} == 0`, {}, 'absent_over_time'],
  [`${count} < 10`, {}, 'absent_over_time'],
  ['1 > rate({topic="t"} [5m])', {}, 'absent_over_time'],
  [`${count} > bool 5`, {}, 'Remove `bool`'],
  [`${count} > 5`, { n: '{{ $value | humanize }}' }, 'The label n has the value'],
])('%s with %o is warned of', async (expr, labels, text) => {
  expect(await warnings(expr, labels)).toEqual([expect.stringContaining(text)]);
});

test.each([
  [`${count} == 1`, {}],
  [`0 < ${count}`, {}],
  [`(${count} or vector(0)) == 0`, {}],
  [`${count} < 10 or absent_over_time({topic="t"} [5m])`, {}],
  ['min_over_time({topic="t"} | logfmt | unwrap free [5m]) < 10', {}],
  [`${count} > 5`, { severity: '{{ if gt $value 50.0 }}page{{ else }}mail{{ end }}' }],
])('%s with %o is not', async (expr, labels) => {
  expect(await warnings(expr, labels)).toEqual([]);
});
