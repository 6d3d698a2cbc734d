/** Implements ListRuleGroups and ListAlerts, on the node that evaluates the rules. */
import type * as messages from '../../../lib/proto/generated/logboom/v1/alerts.js';
import type { CallContext } from '../../../server/api/common/context.js';
import type { Caller } from '../../../server/auth/authenticator.js';
import { fitting, type RuleAlert } from '../evaluation/presenter.js';
import type { AlertEngine } from '../evaluation/engine.js';
import { defaultIntervalMs } from '../common/limits.js';
import { ruleNameOf } from '../rules/names.js';
import { isActive, stateOf, type AlertEntries, type StoredAlert } from '../state/entries.js';
import { rulesOf, type Rule, type StoredRuleGroup } from '../state/rule.js';
import { sampleFindings } from './findings.js';

const shownMax = 2000;
const withLinesMax = 100;

const mayRead = (caller: Caller, topics: readonly string[]): boolean =>
  topics.every((topic) => caller.mayOn(topic, ['read']));

/** Only a pattern that matches every topic matches `*`. */
const mayReadAllOf = (caller: Caller, { plan, author }: Rule): boolean =>
  mayRead(caller, plan.topics) && (!plan.isOpen || caller.name === author || mayRead(caller, ['*']));

const maySeeAny = (caller: Caller): boolean => caller.mayOnCluster(['read', 'admin', 'alerts']);

const maySeeGroup = (caller: Caller, stored: StoredRuleGroup): boolean =>
  maySeeAny(caller) ||
  (stored.rules.some(({ plan }) => plan.isOpen || plan.topics.length > 0) &&
    rulesOf(stored).every((rule) => mayReadAllOf(caller, rule)));

/**
 * An alert about a failing rule needs permission on all of the rule's topics, because the query's error may name a
 * series of any.
 */
function shownOf(caller: Caller, entries: AlertEntries, rule: Rule, alerts: readonly StoredAlert[]): RuleAlert[] {
  if (alerts.length === 0 || !mayRead(caller, entries.stateOf(rule.id)?.topics ?? [])) return [];
  return alerts
    .filter(({ trouble }) => trouble !== 'failing' || mayReadAllOf(caller, rule))
    .map((alert) => ({ rule, alert }));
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
  return alerts.map((alert, index) => [newest[index] as RuleAlert, alert]);
}

export async function listAlerts(
  engine: AlertEngine,
  request: messages.ListAlertsRequest,
  { caller, signal, onRead }: CallContext,
): Promise<messages.ListAlertsResponse> {
  const { entries } = await engine.parts.table.read(signal);
  let count = 0;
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
      ...(rule.isRecording && maySeeAny(caller) ? sampleFindings(engine, entries).map(({ what }) => what) : []),
    ];
    const isHidden = health.lastError !== '' && !mayReadAllOf(caller, rule);
    return {
      ...{ rule: definition, kind: rule.plan.kind, alerts, hiddenAlerts: states.length - alerts.length, ...health },
      state: states.includes('firing') ? 'firing' : (states[0] ?? 'inactive'),
      warnings: mayReadAllOf(caller, rule) ? warnings : [],
      ...(rule.isRecording && { series: entries.recordings.liveOf(rule.id).length }),
      ...(isHidden && { lastError: "Only a token that may read the rule's topics is shown the error." }),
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
