/** Implements TestRule with one range query over the past, whose series are replayed. */
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { plural } from '../../../lib/base/format.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/alerts.js';
import type { CallContext } from '../../../server/api/index.js';
import { bytesOfLabels, labelFingerprint, joinLabels, templateLabelNames } from '../common/labels.js';
import { alertLimits } from '../common/limits.js';
import type { Firing, QueryCaller, RuleAnalysis, ReplayRequest } from '../common/queries.js';
import { expandLabels, nowMsOf, type EngineParts } from '../evaluation/parts.js';
import { fitting, Presenter, type RuleAlert } from '../evaluation/presenter.js';
import { findSamples } from '../evaluation/samples.js';
import { isAboutMissingTopic, ruleWarnings, selectorWarnings, type WarnedRule } from '../evaluation/warnings.js';
import { placeOf } from '../state/log-step.js';
import { recordedLabels } from '../state/record-step.js';
import { alertsMaxOf, reaches, type Rule } from '../state/rule.js';
import { planGroups, unstoredRules, type CheckedGroup } from './validation.js';

const stepsMax = 11_000;
const seriesShownMax = 100;
const sampling = { firings: 20, ms: 10_000, atOnce: 2 };
/** Later times do not fit into the nanoseconds of a query. */
const timeMsMax = 9e12;

const invalid = (message: string): LogboomError => new LogboomError('INVALID_ARGUMENT', message);

export async function testRule(
  parts: EngineParts,
  { namespace, group, startUnixMs, endUnixMs }: messages.TestRuleRequest,
  context: CallContext,
): Promise<messages.TestRuleResponse> {
  const [definition, ...others] = group?.rules ?? [];
  if (group === undefined || definition === undefined || others.length > 0)
    throw invalid('The group must have exactly one rule.');
  const endMs = endUnixMs || nowMsOf(parts);
  if (startUnixMs <= 0 || startUnixMs >= endMs || endMs > timeMsMax)
    throw invalid('The test needs a start that is before its end.');
  const named = {
    ...group,
    name: group.name || 'test',
    rules: [{ ...definition, alert: definition.alert || (definition.record ? '' : 'Test') }],
  };
  const [checked] = (await planGroups(parts, { namespace, groups: [named] }, context)) as [CheckedGroup];
  const [warned] = unstoredRules(namespace, checked, context.caller) as [WarnedRule];
  const { rule } = warned;
  const { signal, authorization, onRead } = context;
  const queryCaller = { signal, authorization, onRead, mayRead: (topic: string) => reaches(rule, topic) };
  const request = replayOf(rule, startUnixMs, endMs);
  const { firings, total, stepsOverLimit, skipped } = await parts.queries.replay(request, queryCaller);
  const { stepMs } = request;
  const alerts = rule.isRecording ? [] : await present(parts, { rule, stepMs, endMs, queryCaller }, firings);
  const shown = fitting(alerts.reverse()).reverse();
  const series = rule.isRecording ? recordedSeries(rule, firings) : [];
  const [own = []] = await ruleWarnings(parts, [warned], signal);
  const isUnexplained = total === 0 && !own.some(isAboutMissingTopic);
  const span = { fromMs: startUnixMs, toMs: endMs };
  const warnings = [
    ...own,
    skipped !== undefined && `It would have raised LogboomRuleFailing. ${skipped}`,
    ...(isUnexplained ? await selectorWarnings(parts, checked.analyses[0] as RuleAnalysis, span, queryCaller) : []),
    stepMs > rule.intervalMs &&
      `The rule was evaluated every ${stepMs / 1000} s, so ${rule.isRecording ? 'brief series may be missing' : 'shorter firings may be missing or joined'}.`,
    stepsOverLimit > 0 &&
      `It would have had more than its ${request.limit} ${rule.isRecording ? 'series' : 'alerts'} at ${plural(stepsOverLimit, 'evaluation')}.`,
    !rule.isRecording && total > shown.length && `Only ${shown.length} of ${total} firings are shown.`,
  ].filter((warning) => warning !== false);
  return { firings: shown, series, total, stepMs, kind: rule.plan.kind, warnings };
}

function recordedSeries(rule: Rule, firings: readonly Firing[]): messages.RecordedSeries[] {
  return firings
    .map(({ labels, value, lastMs }) => ({ labels: recordedLabels(rule, labels), value, timeUnixMs: lastMs }))
    .filter(({ labels }) => bytesOfLabels(labels) <= alertLimits.labelBytes)
    .slice(-seriesShownMax);
}

/** The last step is at the end of the range. A log query becomes the count of its records in each step. */
function replayOf(rule: Rule, startMs: number, endMs: number): ReplayRequest {
  const stepMs = rule.intervalMs * Math.ceil((endMs - startMs) / rule.intervalMs / stepsMax);
  const toMs = endMs - (rule.plan.kind === 'log' ? 0 : rule.queryOffsetMs);
  const common = { stepMs, toMs, forMs: rule.forMs, limit: alertsMaxOf(rule) };
  const fromMs = toMs - Math.floor((endMs - startMs - 1) / stepMs) * stepMs;
  // Nothing resolves within the range, so each series is one firing.
  if (rule.isRecording) return { ...common, fromMs, expr: rule.expr, keepFiringForMs: endMs - startMs };
  if (rule.plan.kind === 'metric') return { ...common, fromMs, expr: rule.expr, keepFiringForMs: rule.keepFiringForMs };
  // A record that a parser cannot read passes a log query, but would fail a count.
  const counted = `count_over_time(${rule.plan.leaves[0]?.query} | drop __error__, __error_details__ [${stepMs}ms])`;
  const by = templateLabelNames(rule.labels);
  const expr = by.length === 0 ? `sum(${counted})` : `sum by (${by.join(', ')}) (${counted})`;
  // For a log rule, `keep_firing_for` counts from the last record, and not from the first step without one.
  return { ...common, fromMs, expr, keepFiringForMs: Math.max(0, rule.keepFiringForMs - stepMs) };
}

interface Test {
  readonly rule: Rule;
  readonly stepMs: number;
  readonly endMs: number;
  readonly queryCaller: QueryCaller;
}

async function present(parts: EngineParts, test: Test, firings: readonly Firing[]): Promise<messages.Alert[]> {
  const { rule, stepMs, endMs, queryCaller } = test;
  const { signal } = queryCaller;
  const isLog = rule.plan.kind === 'log';
  const timeOf = (stepAtMs: number): number => stepAtMs + (isLog ? 0 : rule.queryOffsetMs);
  const found = new Map<Firing, { readonly samples: readonly messages.AlertSample[]; readonly leaf: number }>();
  await ifInTime(parts.environment.clock, { ms: sampling.ms, signal }, (limited) =>
    inParallel(
      firings.slice(-sampling.firings).reverse(),
      { width: sampling.atOnce, signal: limited },
      async (firing) => {
        const evaluated = { fromMs: timeOf(firing.firedMs) - (isLog ? stepMs : 0), toMs: timeOf(firing.firedMs) };
        found.set(
          firing,
          await findSamples(
            parts.queries,
            { rule, source: firing.labels, evaluated },
            { ...queryCaller, signal: limited },
          ),
        );
      },
    ),
  );
  // The caller has just read the samples itself.
  const presenter = new Presenter({ ...parts, rightsOf: () => () => true });
  const expanded = await expandLabels(
    { ...parts, signal },
    rule,
    firings.map(({ labels, value }) => ({ labels, value: isLog ? 1 : value })),
  );
  const alerts = firings.map((firing, index): RuleAlert => {
    const { samples = [], leaf } = found.get(firing) ?? {};
    const labels = joinLabels(isLog ? {} : firing.labels, expanded[index] ?? {}, { alertname: rule.name });
    const alert = {
      ...{
        ruleId: 0,
        serial: 0,
        taken: {},
        labels,
        fingerprint: labelFingerprint(labels),
        leaf,
        samples: samples.map(placeOf),
      },
      source: firing.labels,
      value: String(isLog ? firing.sum : firing.value),
      activeMs: timeOf(firing.activeMs),
      firedMs: timeOf(firing.firedMs),
      resolvedMs: firing.resolvedMs && timeOf(firing.resolvedMs),
      span: isLog ? { fromMs: firing.firedMs - stepMs, toMs: firing.lastMs } : undefined,
    };
    return { rule, alert };
  });
  return presenter.present(alerts, alerts.length, signal, endMs);
}
