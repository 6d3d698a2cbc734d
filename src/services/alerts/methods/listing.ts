/** Implements ListRuleGroups and ListAlerts, on the node that evaluates the rules. */
import type * as messages from '../../../lib/proto/generated/logboom/v1/alerts.js';
import type { CallContext } from '../../../server/api/index.js';
import type { Caller } from '../../../server/auth/authenticator.js';
import { mayWatch } from '../../../server/auth/watching.js';
import { fitting, type RuleAlert } from '../evaluation/presenter.js';
import type { AlertEngine } from '../evaluation/engine.js';
import { nowMsOf } from '../evaluation/parts.js';
import { defaultIntervalMs } from '../common/limits.js';
import { ruleNameOf } from '../rules/names.js';
import { isActive, stateOf, type AlertEntries, type StoredAlert } from '../state/entries.js';
import { rulesOf, type Rule, type StoredRuleGroup } from '../state/rule.js';
import { maySeeAny, maySeeGroup } from './access.js';
import { sampleFindings } from './findings.js';
import { shownSilences } from './silences.js';

const shownMax = 2000;
const withLinesMax = 100;

/** The author's rights may have been wider when the alerts were raised. */
function shownOf(caller: Caller, entries: AlertEntries, rule: Rule, alerts: readonly StoredAlert[]): RuleAlert[] {
  if (alerts.length === 0 || !mayWatch(caller, { topics: entries.stateOf(rule.id)?.topics ?? [] })) return [];
  return alerts.map((alert) => ({ rule, alert }));
}

/** An alert's labels and annotations are made of records. */
function noteReads(entries: AlertEntries, shown: readonly RuleAlert[], onRead: CallContext['onRead']): void {
  if (onRead === undefined) return;
  for (const id of new Set(shown.map(({ rule }) => rule.id)))
    for (const topic of entries.stateOf(id)?.topics ?? []) onRead(topic);
}

const fits = (filter: string, name: string): boolean => filter === '' || filter === name;

function groupsFor(
  caller: Caller,
  entries: AlertEntries,
  filter: { namespace: string; group: string; rule: string },
): StoredRuleGroup[] {
  return [...entries.groups.values()]
    .filter(({ namespace, group }) => fits(filter.namespace, namespace) && fits(filter.group, group.name))
    .filter(({ group }) => filter.rule === '' || group.rules.some((rule) => ruleNameOf(rule) === filter.rule))
    .filter((stored) => maySeeGroup(caller, stored))
    .sort((a, b) => ((a.namespace === b.namespace ? a.group.name < b.group.name : a.namespace < b.namespace) ? -1 : 1));
}

/** Renders the newest alerts that fit into one response. */
async function present(
  engine: AlertEngine,
  all: RuleAlert[],
  withLines: number,
  signal: AbortSignal,
): Promise<[RuleAlert, messages.Alert][]> {
  const sorted = all.sort((a, b) => b.alert.activeMs - a.alert.activeMs);
  const newest = await engine.withdrawals.review(sorted.slice(0, shownMax), signal);
  const alerts = fitting(await engine.presenter.present(newest, withLines, signal));
  const { entries } = await engine.parts.table.readApplied();
  const nowMs = nowMsOf(engine.parts);
  const rules = new Set(newest.map(({ rule }) => rule));
  const silences = new Map([...rules].map((rule) => [rule, shownSilences(entries, rule, nowMs)]));
  return alerts.map((alert, index) => {
    const item = newest[index] as RuleAlert;
    const silence = silences.get(item.rule)?.find(({ fingerprint }) => ['', alert.fingerprint].includes(fingerprint));
    return [item, { ...alert, ...(silence && { silence }) }];
  });
}

/** Those who look after the cluster must not take it for quiet. A count by a filter would confirm the guess of a name. */
function countInHiddenGroups(caller: Caller, entries: AlertEntries, request: messages.ListAlertsRequest): number {
  if (!maySeeAny(caller) || request.namespace + request.group + request.rule + request.fingerprint !== '') return 0;
  return [...entries.groups.values()]
    .filter((stored) => !maySeeGroup(caller, stored))
    .flatMap(rulesOf)
    .reduce((sum, { id }) => sum + [...entries.alertsOf(id).values()].filter(isActive).length, 0);
}

export async function listAlerts(
  engine: AlertEngine,
  request: messages.ListAlertsRequest,
  { caller, signal, onRead }: CallContext,
): Promise<messages.ListAlertsResponse> {
  const { entries } = await engine.parts.table.read(signal);
  let count = countInHiddenGroups(caller, entries, request);
  const shown = groupsFor(caller, entries, request)
    .flatMap(rulesOf)
    .filter(({ name }) => fits(request.rule, name))
    .flatMap((rule) => {
      const alerts = [...entries.alertsOf(rule.id).values()].filter(
        (alert) => isActive(alert) && fits(request.fingerprint, alert.fingerprint),
      );
      const visible = shownOf(caller, entries, rule, alerts);
      // A count by fingerprint would confirm a guess of the labels.
      count += request.fingerprint === '' ? alerts.length : visible.length;
      return visible;
    });
  noteReads(entries, shown, onRead);
  const alerts = (await present(engine, shown, request.withLines ? withLinesMax : 0, signal)).map(([, alert]) => alert);
  return { alerts, hiddenAlerts: count - alerts.length };
}

export async function listRuleGroups(
  engine: AlertEngine,
  request: messages.ListRuleGroupsRequest,
  { caller, signal, onRead }: CallContext,
): Promise<messages.ListRuleGroupsResponse> {
  const { entries } = await engine.parts.table.read(signal);
  const groups = groupsFor(caller, entries, request);
  const ownOf = ({ id }: Rule): StoredAlert[] =>
    [...entries.alertsOf(id).values()].filter((alert) => isActive(alert) && !alert.trouble);
  const own = new Map(groups.flatMap(rulesOf).map((rule) => [rule, ownOf(rule)]));
  const shown = request.withoutAlerts
    ? []
    : [...own].flatMap(([rule, alerts]) => shownOf(caller, entries, rule, alerts));
  noteReads(entries, shown, onRead);
  const presented = new Map([...own.keys()].map((rule): [Rule, messages.Alert[]] => [rule, []]));
  for (const [{ rule }, alert] of await present(engine, shown, 0, signal)) presented.get(rule)?.push(alert);
  const statusOf = (rule: Rule, definition: messages.AlertRule | undefined): messages.RuleStatus => {
    const states = (own.get(rule) ?? []).map(stateOf);
    const alerts = presented.get(rule) ?? [];
    const { recentError, ...health } = engine.health.of(rule.id, entries);
    const warnings = [
      ...(recentError === undefined ? [] : [`It has failed lately. ${recentError}`]),
      ...engine.warnings.of(rule),
      ...engine.metricRules.lateLines.warningsOf(rule),
      ...(rule.isRecording && maySeeAny(caller) ? sampleFindings(engine, entries).map(({ what }) => what) : []),
    ];
    return {
      ...{ rule: definition, kind: rule.plan.kind, alerts, hiddenAlerts: states.length - alerts.length, ...health },
      silences: shownSilences(entries, rule, nowMsOf(engine.parts)),
      state: states.includes('firing') ? 'firing' : (states[0] ?? 'inactive'),
      warnings,
      ...(rule.isRecording && { series: entries.recordings.liveOf(rule.id).length }),
    };
  };
  return {
    groups: groups.map((stored) => ({
      ...{ namespace: stored.namespace, group: stored.group, author: stored.author, appliedUnixMs: stored.appliedMs },
      intervalMs: stored.group.intervalMs || defaultIntervalMs,
      rules: rulesOf(stored).map((rule, index) => statusOf(rule, stored.group.rules[index])),
    })),
    hiddenReceivers: maySeeAny(caller) ? 0 : engine.senders.length,
    receivers: (maySeeAny(caller) ? engine.senders : []).map((sender) => ({
      name: sender.receiver.name,
      waiting: sender.waiting(entries),
      lastError: sender.lastError,
    })),
  };
}
