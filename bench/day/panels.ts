/** The dashboard's four panels, in both languages, with their right answers. */
import { linesMax } from '../driver/answers.js';
import { substring } from '../fleet/fleet.js';
import { each, total, type Question } from '../fleet/questions.js';

export const panelStepMs = 10_000;

export function panelsOf(pod: string, rangeMs: number): Question[] {
  const [range, step] = [`_time:${rangeMs / 1000}s`, `${panelStepMs / 1000}s`];
  const newest = `sort by (_time desc) limit ${linesMax}`;
  return [
    {
      name: 'histogram by level',
      logql: `sum by (detected_level) (count_over_time({container="main"} [${step}]))`,
      logsql: `${range} | stats by (_time:${step}, level) count() n`,
      kind: 'graph',
      expected: total('lines'),
    },
    {
      name: '5xx by route',
      logql: `sum by (route) (count_over_time({namespace="shop"} | json | status >= 500 [${step}]))`,
      logsql: `${range} {namespace="shop"} status:>=500 | stats by (_time:${step}, route) count() n`,
      kind: 'graph',
      by: 'route',
      expected: each('failed'),
    },
    {
      name: 'newest lines with a substring',
      logql: `{namespace="infra"} |= "${substring}"`,
      logsql: `${range} {namespace="infra"} ~"${substring}" | ${newest}`,
      kind: 'lines',
      expected: total('substring', linesMax),
    },
    {
      name: 'newest lines of one pod',
      logql: `{pod="${pod}"}`,
      logsql: `${range} {pod="${pod}"} | ${newest}`,
      kind: 'lines',
      expected: total('of the pod', linesMax),
    },
  ];
}
