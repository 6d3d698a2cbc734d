/** Rules of the kinds that teams write, about the fleet's pods and applications. Few of them fire. */
import type { RuleGroup } from '../../src/client/index.js';
import { substring, type Pod } from '../fleet/fleet.js';

type Query = (labels: Pod['labels'], number: number) => string;

const rulesPerGroup = 50;

const logQueries: readonly Query[] = [
  ({ app }, number) => `{app="${app}"} |= "panic in worker ${number}"`,
  ({ pod }) => `{pod="${pod}"} |~ "(?i)out of memory|segfault"`,
  ({ namespace }, number) => `{namespace="${namespace}"} |= "license ${number} has expired"`,
  ({ pod }) => `{pod="${pod}"} |= "request completed" | json | status >= 500`,
];

const metricQueries: readonly Query[] = [
  ({ pod }) => `sum(count_over_time({pod="${pod}"} |= "${substring}" [5m])) > 100`,
  ({ app }) => `sum by (pod) (rate({app="${app}"} [1m])) > 1000`,
  ({ pod }) => `absent_over_time({pod="${pod}"} [5m])`,
  ({ pod }) =>
    `sum by (route) (count_over_time({pod="${pod}"} |= "request completed" | json | status >= 500 [5m])) > 5`,
];

/** Half of the rules have a log query, and half a metric query. */
export function fleetRules(pods: readonly Pod[], count: number, intervalMs: number): RuleGroup[] {
  const rules = Array.from({ length: count }, (_, number) => {
    const isLog = number % 2 === 0;
    const queries = isLog ? logQueries : metricQueries;
    const { labels } = pods[Math.floor(number / 2 / queries.length) % pods.length] as Pod;
    return {
      alert: `Rule${number}`,
      expr: (queries[Math.floor(number / 2) % queries.length] as Query)(labels, number),
      forMs: isLog ? 0 : intervalMs,
      labels: { team: labels.app },
      annotations: { summary: 'The value is {{ $value }}.' },
    };
  });
  return Array.from({ length: Math.ceil(count / rulesPerGroup) }, (_, index) => ({
    name: `group-${index}`,
    intervalMs,
    rules: rules.slice(index * rulesPerGroup, (index + 1) * rulesPerGroup),
  }));
}
