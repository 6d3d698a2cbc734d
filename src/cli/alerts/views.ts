/**
 * Formats rules and alerts. Lines, labels and annotations come from logs, so all output must go through `printEscaped`
 * or `ruleTable`, which escape it.
 */
import type { Alert, RuleStatus, RuleTest, Silence } from '../../client/index.js';
import { durationText } from '../../services/alerts/rules/written.js';
import { asData, toEscapedJsonLine, type CommandContext } from '../common/context.js';
import { escapeControls, formatFields, formatTable, formatTime, plural } from '../common/format.js';

export interface RuleView extends RuleStatus {
  readonly namespace: string;
  readonly group: string;
  readonly name: string;
  readonly intervalMs: number;
  readonly author: string;
}

/** A rule test returns sample lines for this many firings. */
const firingsShown = 20;

export function printEscaped(
  { format, output }: CommandContext,
  value: object,
  lines: readonly string[],
): Promise<void> {
  if (format !== 'json') return output.write(lines.map((line) => `${escapeControls(line)}\n`).join(''));
  markLabels(value);
  return output.write(toEscapedJsonLine(value));
}

/** The names of labels and annotations stay as they are in JSON. */
function markLabels(value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  for (const [key, inner] of Object.entries(value))
    if (key === 'labels' || key === 'annotations') asData(inner as object);
    else markLabels(inner);
}

const stateText = (state: string, series: number | undefined): string =>
  series === undefined ? state : `records ${series} series`;

export function silenceText({ fingerprint, author, untilUnixMs }: Silence): string {
  return `until ${formatTime(untilUnixMs)}${author && ` by ${author}`}${fingerprint && ` (alert ${fingerprint})`}`;
}

export function ruleTable(rules: readonly RuleView[], columns: number | undefined): string {
  const hasSilences = rules.some(({ silences }) => silences.length > 0);
  const rows = rules.map(({ name, namespace, group, state, alerts, hiddenAlerts, health, series, silences }) => [
    ...[name, namespace, group].map(escapeControls),
    stateText(state, series),
    alerts.length + hiddenAlerts,
    health,
    ...(hasSilences ? [escapeControls(silences.map(silenceText).join(', '))] : []),
  ]);
  const titles = ['RULE', 'NAMESPACE', 'GROUP', 'STATE', 'ALERTS', 'HEALTH', ...(hasSilences ? ['SILENCED'] : [])];
  return formatTable(titles, rows, columns);
}

export function ruleLines(view: RuleView): string[] {
  const { rule, kind, hiddenAlerts, lastEvaluationUnixMs } = view;
  const duration = (ms = 0): string => (ms === 0 ? '' : durationText(ms));
  const fields = [
    ['rule', view.name],
    ['namespace', view.namespace],
    ['group', view.group],
    ...(rule?.expr.trim().split('\n') ?? []).map((line, index) => [index === 0 ? 'query' : '', line]),
    ['every', kind === 'log' ? '' : duration(view.intervalMs)],
    ['for', duration(rule?.forMs)],
    ['keep firing for', duration(rule?.keepFiringForMs)],
    ['applied by', view.author],
    ['state', stateText(view.state, view.series)],
    ...view.silences.map((silence) => ['silenced', silenceText(silence)]),
    ['health', view.lastError === '' ? view.health : `${view.health}: ${view.lastError}`],
    ...view.warnings.map((warning) => ['warning', warning]),
    ['evaluated', lastEvaluationUnixMs === 0 ? '' : formatTime(lastEvaluationUnixMs)],
    [
      'not shown',
      hiddenAlerts === 0 ? '' : `${plural(hiddenAlerts, 'alert')}: of topics that you may not read, or too many`,
    ],
  ];
  return [
    ...formatFields(
      fields.filter(([, value]) => value !== ''),
      17,
    ),
    ...view.alerts.flatMap((alert) => ['', ...alertLines(alert, kind), indented(`fingerprint: ${alert.fingerprint}`)]),
  ];
}

export function testLines(name: string, { firings, total, kind, stepMs, warnings }: RuleTest): string[] {
  const shown = firings.slice(-firingsShown);
  const outcome = total === 0 ? 'would not have fired' : `would have fired ${plural(total, 'time')}`;
  const rest = total > shown.length ? `; the last ${shown.length} follow, and -o json has more` : '';
  return [
    `${name}: ${outcome} (in steps of ${durationText(stepMs)})${rest}`,
    ...[...warnings.map((warning) => `warning: ${warning}`), ...shown.flatMap((alert) => alertLines(alert, kind))].map(
      indented,
    ),
  ];
}

export function recordingTestLines(name: string, { series, total, stepMs, warnings }: RuleTest): string[] {
  const shown = series.slice(-firingsShown).map(({ labels, value, timeUnixMs }) => {
    const pairs = Object.entries(labels).flatMap(([key, its]) =>
      key === '__name__' ? [] : `${key}=${JSON.stringify(its)}`,
    );
    return `{${pairs.sort().join(', ')}} ${value} at ${formatTime(timeUnixMs)}`;
  });
  const rest = total > shown.length ? `; ${shown.length} follow, and -o json has more` : '';
  return [
    `${name}: would have recorded ${total} series (in steps of ${durationText(stepMs)})${rest}`,
    ...[...warnings.map((warning) => `warning: ${warning}`), ...shown].map(indented),
  ];
}

function alertLines(alert: Alert, kind: string): string[] {
  const { state, value, resolvedUnixMs, link } = alert;
  const start = formatTime(alert.firedUnixMs || alert.activeUnixMs);
  const period =
    resolvedUnixMs === 0 ? `${state} since ${start}` : `fired from ${start} to ${formatTime(resolvedUnixMs)}`;
  const labels = Object.entries(alert.labels)
    .filter(([name, its]) => name !== 'alertname' || its !== alert.rule)
    .map(([name, its]) => `${name}=${JSON.stringify(its)}`);
  const details = [
    ...(alert.silence === undefined ? [] : [`silenced ${silenceText({ ...alert.silence, fingerprint: '' })}`]),
    ...(labels.length === 0 ? [] : [`{${labels.sort().join(', ')}}`]),
    ...Object.entries(alert.annotations).map(([name, text]) => `${name}: ${text.trimEnd()}`),
    ...alert.samples.map(
      ({ timeUnixMs, topic, shard, seq, line }) =>
        `> ${formatTime(timeUnixMs)} ${line || `(${topic}, shard ${shard}, seq ${seq})`}`,
    ),
    ...(link === '' ? [] : [`in the console: ${link}`]),
  ];
  return [`${period}, ${kind === 'log' ? plural(value, 'line') : `value ${value}`}`, ...details.map(indented)];
}

const indented = (line: string): string => `  ${line}`;
