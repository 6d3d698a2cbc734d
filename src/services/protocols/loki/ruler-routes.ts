/** The routes of Loki's ruler, which Grafana and lokitool call. A `/` in a name is written `%2F`. */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { TaskName } from '../../../lib/platform/worker-pool.js';
import type { Alert, RuleGroupStatus, RuleStatus } from '../../../lib/proto/generated/logboom/v1/alerts.js';
import { ruleNameOf } from '../../alerts/rules/names.js';
import type * as tasks from '../../alerts/rules/tasks.js';
import { tenantSuffix } from '../../alerts/rules/tenants.js';
import { writtenGroups } from '../../alerts/rules/written.js';
import { exponential, templateTextOf } from '../../query/for-services.js';
import type { ListenerParts } from '../common/listener.js';
import type { Exchange, HttpRoute } from '../http/server/exchange.js';
import { badParameter } from '../http/server/query.js';
import { tenantTopics } from './search/request.js';

const readRulesTask: TaskName<typeof tasks.readRulesTask> = { name: 'read-rules' };
const writeRulesTask: TaskName<typeof tasks.writeRulesTask> = { name: 'write-rules' };

/** Grafana uses the second prefix. */
const prefixes = ['/loki/api/v1/rules', '/api/prom/rules'];
const bodyBytesMax = 1024 * 1024;
const accepted = { status: 'success', data: null, errorType: '', error: '' };

export function rulerRoutes(parts: ListenerParts): HttpRoute[] {
  const route = (method: HttpRoute['method'], path: string, handler: typeof read): HttpRoute => ({
    method,
    path,
    handle: (exchange) => handler(parts, exchange),
  });
  return [
    route('GET', '/prometheus/api/v1/rules', rulesState),
    route('GET', '/prometheus/api/v1/alerts', alertsState),
    ...prefixes.flatMap((prefix) => [
      route('GET', prefix, read),
      route('GET', `${prefix}/:namespace`, read),
      route('GET', `${prefix}/:namespace/:group`, read),
      route('POST', `${prefix}/:namespace`, write),
      route('DELETE', `${prefix}/:namespace`, remove),
      route('DELETE', `${prefix}/:namespace/:group`, remove),
    ]),
  ];
}

async function read({ api, queryWorkers }: ListenerParts, exchange: Exchange): Promise<void> {
  const names = namesOf(exchange);
  const listed = await api.call('ListRuleGroups', { ...names, withoutAlerts: true }, exchange.context);
  const groups = writtenGroups(new Tenant(exchange).own(listed.groups));
  const [first] = groups;
  if (first === undefined) throw notFound(names);
  const content = await queryWorkers.run(
    writeRulesTask,
    names.group === undefined ? groups : first,
    [],
    exchange.signal,
  );
  exchange.send(200, { type: 'application/yaml', content });
}

async function write({ api, queryWorkers }: ListenerParts, exchange: Exchange): Promise<void> {
  const { namespace = '' } = namesOf(exchange);
  const body = await exchange.readBody(bodyBytesMax);
  const groups = await queryWorkers.run(readRulesTask, { body, namespace }, [], exchange.signal);
  const { changes } = await api.call('ApplyRuleGroups', { namespace, groups }, exchange.context);
  const warnings = changes.flatMap((change) => change.warnings);
  exchange.json(202, { ...accepted, ...(warnings.length > 0 && { warnings }) });
}

async function remove({ api }: ListenerParts, exchange: Exchange): Promise<void> {
  const names = namesOf(exchange);
  try {
    await api.call('DeleteRuleGroups', names, exchange.context);
  } catch (error) {
    throw isLogboomError(error, 'RULE_GROUP_NOT_FOUND') ? notFound(names) : error;
  }
  exchange.json(202, accepted);
}

interface Names {
  readonly namespace: string | undefined;
  readonly group: string | undefined;
}

/** To the API, an empty name stands for all. The router ignores a last slash, which would turn a group's path into its namespace's. */
function namesOf(exchange: Exchange): Names {
  const { params, path, request } = exchange;
  const { namespace, group } = params;
  if (namespace === '' || group === '' || (request.method === 'DELETE' && path.endsWith('/')))
    throw new LogboomError('INVALID_ARGUMENT', 'the path has an empty name: write a / in a name as %2F');
  return { namespace: new Tenant(exchange).stored(namespace), group };
}

/** Grafana looks for these words. After any other 404 it takes the ruler for absent, and lets nobody edit rules. */
function notFound({ group }: Names): LogboomError {
  return new LogboomError(
    'RULE_GROUP_NOT_FOUND',
    group === undefined ? 'no rule groups found' : 'group does not exist',
  );
}

/** Serves the state of rules and their alerts, as Prometheus' API has it. */
async function rulesState({ api }: ListenerParts, exchange: Exchange): Promise<void> {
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

async function alertsState({ api }: ListenerParts, exchange: Exchange): Promise<void> {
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

/**
 * The namespaces as the tenant of a request sees them. A request without a tenant sees all namespaces, by their stored
 * names.
 */
class Tenant {
  readonly #suffix: string;

  /** @throws LogboomError STREAM_NAME_INVALID */
  constructor(exchange: Exchange) {
    this.#suffix = tenantSuffix(tenantTopics(exchange));
  }

  stored(namespace: string | undefined): string | undefined {
    return namespace && namespace + this.#suffix;
  }

  /** Returns the tenant's own items, with their namespaces as the tenant named them. */
  own<Item extends { readonly namespace: string }>(items: readonly Item[]): Item[] {
    return items
      .filter(({ namespace }) => namespace.endsWith(this.#suffix))
      .map((item) => ({ ...item, namespace: item.namespace.slice(0, item.namespace.length - this.#suffix.length) }));
  }
}
