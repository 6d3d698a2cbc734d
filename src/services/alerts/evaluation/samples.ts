/** Finds sample records for an alert, and builds the console link to its records. */
import { minuteMs } from '../../../lib/base/units.js';
import { type AlertSample } from '../../../lib/proto/generated/logboom/v1/alerts.js';
import { templateLabelNames, onlyLabels } from '../common/labels.js';
import type { LabelSet } from '../common/ports.js';
import type { AlertQueries, RuleLeaf, QueryCaller, TimeSpan } from '../common/queries.js';
import type { StoredAlert } from '../state/entries.js';
import type { Rule } from '../state/rule.js';

/** With `or`, a series may come from any of the expression's log queries. At most this many are tried. */
const leavesMax = 3;

/** Returns the labels that tell the alert's records from others. Release 0.3.0 has stored more for a log query. */
export const seriesLabels = ({ plan, labels }: Rule, source: LabelSet): LabelSet =>
  plan.kind === 'log' ? onlyLabels(source, templateLabelNames(labels)) : source;

/** Returns the leaf's query, narrowed to the records of one series. */
function seriesQuery(rule: Rule, leaf: RuleLeaf, source: LabelSet): string {
  const own = Object.entries(seriesLabels(rule, source)).filter(([name]) => !rule.plan.madeLabels.includes(name));
  return [leaf.query, ...own.map(([name, value]) => `${name}=${JSON.stringify(value)}`)].join(' | ');
}

/** Returns the event times that evaluations from `fromMs` to `toMs` see. */
function coveredBy(rule: Rule, leaf: RuleLeaf, { fromMs, toMs }: TimeSpan): TimeSpan {
  const offsetMs = rule.plan.kind === 'log' ? 0 : rule.queryOffsetMs + leaf.offsetMs;
  return { fromMs: fromMs - offsetMs - leaf.rangeMs, toMs: toMs - offsetMs };
}

export async function findSamples(
  queries: AlertQueries,
  { rule, source, evaluated }: { readonly rule: Rule; readonly source: LabelSet; readonly evaluated: TimeSpan },
  queryCaller: QueryCaller,
): Promise<{ readonly samples: readonly AlertSample[]; readonly leaf: number }> {
  for (const [index, leaf] of rule.plan.leaves.slice(0, leavesMax).entries()) {
    const samples = await queries.samples(
      seriesQuery(rule, leaf, source),
      coveredBy(rule, leaf, evaluated),
      queryCaller,
    );
    if (samples.length > 0) return { samples, leaf: index };
  }
  return { samples: [], leaf: 0 };
}

/** docs/read/console.md has the parameters of Explore. */
export function linkOf(rule: Rule, alert: StoredAlert, nowMs: number): string {
  const leaf = rule.plan.leaves[alert.leaf ?? 0];
  if (leaf === undefined || alert.trouble !== undefined) return '/#/alerts';
  const evaluated = { fromMs: alert.activeMs, toMs: alert.resolvedMs ?? nowMs };
  const { fromMs, toMs } = alert.span ?? coveredBy(rule, leaf, evaluated);
  const minute = (timeMs: number): string =>
    new Date(Math.max(0, Math.floor(timeMs / minuteMs) * minuteMs)).toISOString();
  const view = { q: seriesQuery(rule, leaf, alert.source), from: minute(fromMs), to: minute(toMs + minuteMs) };
  return `/#/explore?${new URLSearchParams(view).toString()}`;
}
