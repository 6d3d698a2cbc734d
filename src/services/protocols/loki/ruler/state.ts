/** The state of rules and alerts, as Prometheus' API has it. */
import type { Alert, RuleGroupStatus, RuleStatus } from '../../../../lib/proto/generated/logboom/v1/alerts.js';
import { ruleNameOf } from '../../../alerts/rules/names.js';
import { exponential, templateTextOf } from '../../../query/pipeline/templates/values.js';
import type { ListenerParts } from '../../common/listener.js';
import type { Exchange } from '../../http/server/exchange.js';
import { badParameter } from '../../http/server/query.js';
import { Tenant } from './tenant.js';

export async function rulesState({ api }: ListenerParts, exchange: Exchange): Promise<void> {
  const { query, context } = exchange;
  const type = query.get('type')?.toLowerCase() ?? '';
  if (!['', 'alert', 'record'].includes(type)) throw badParameter('type', 'must be alert or record');
  const wanted = (name: string): string[] => [...query.getAll(name), ...query.getAll(`${name}[]`)].filter(Boolean);
  const namespaces = wanted('file');
  const groupNames = wanted('rule_group');
  const ruleNames = wanted('rule_name');
  const only = (names: string[]): string | undefined => (names.length === 1 ? names[0] : undefined);
  const isAmong = (names: string[], name = ''): boolean => names.length === 0 || names.includes(name);
  const isWanted = ({ rule }: RuleStatus): boolean =>
    isAmong(ruleNames, ruleNameOf(rule)) && type !== (rule?.record ? 'alert' : 'record');
  const withoutAlerts = query.get('exclude_alerts') === 'true';
  const tenant = new Tenant(exchange);
  const request = {
    namespace: tenant.stored(only(namespaces)),
    group: only(groupNames),
    rule: only(ruleNames),
    withoutAlerts,
  };
  const groups = tenant
    .own((await api.call('ListRuleGroups', request, context)).groups)
    .filter(({ namespace, group }) => isAmong(namespaces, namespace) && isAmong(groupNames, group?.name))
    .map((group) => ({ ...group, rules: group.rules.filter(isWanted) }))
    .filter(
      ({ rules, group }) =>
        rules.length > 0 || (type !== 'record' && ruleNames.length === 0 && group?.rules.length === 0),
    );
  const warnings = groups
    .flatMap(({ rules }) => rules)
    .flatMap(({ rule, warnings: own }) => own.map((text) => `${ruleNameOf(rule)}: ${text}`));
  exchange.json(200, {
    status: 'success',
    data: { groups: groups.map(groupState) },
    ...(warnings.length > 0 && { warnings }),
  });
}

export async function alertsState({ api }: ListenerParts, exchange: Exchange): Promise<void> {
  const { alerts } = await api.call('ListAlerts', {}, exchange.context);
  exchange.json(200, { status: 'success', data: { alerts: new Tenant(exchange).own(alerts).map(alertState) } });
}

function groupState({ namespace, group, rules, intervalMs }: RuleGroupStatus): object {
  return {
    name: group?.name,
    file: namespace,
    interval: intervalMs / 1000,
    limit: group?.limit,
    lastEvaluation: timeOf(Math.max(0, ...rules.map((rule) => rule.lastEvaluationUnixMs))),
    evaluationTime: rules.reduce((sum, rule) => sum + rule.evaluationMs, 0) / 1000,
    rules: rules.map(ruleState),
  };
}

function ruleState({ rule, state, health, lastError, alerts, ...status }: RuleStatus): object {
  const common = {
    name: ruleNameOf(rule),
    query: rule?.expr,
    labels: rule?.labels,
    health,
    lastError,
    lastEvaluation: timeOf(status.lastEvaluationUnixMs),
    evaluationTime: status.evaluationMs / 1000,
  };
  if (rule?.record) return { type: 'recording', ...common };
  return {
    type: 'alerting',
    ...common,
    duration: (rule?.forMs ?? 0) / 1000,
    keepFiringFor: (rule?.keepFiringForMs ?? 0) / 1000,
    annotations: rule?.annotations,
    state,
    alerts: alerts.map(alertState),
  };
}

function alertState({ labels, annotations, state, activeUnixMs, value }: Alert): object {
  const text = Number.isFinite(value) ? exponential(value) : templateTextOf(value);
  return { labels, annotations, state, activeAt: timeOf(activeUnixMs), value: text };
}

/** Go's zero time stands for never. */
function timeOf(unixMs: number): string {
  return unixMs === 0 ? '0001-01-01T00:00:00Z' : new Date(unixMs).toISOString();
}
