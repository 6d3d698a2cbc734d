/** The routes of Loki's ruler, which Grafana and lokitool call. A `/` in a name is written `%2F`. */
import { isLogboomError, LogboomError } from '../../../../lib/base/errors.js';
import type { TaskName } from '../../../../lib/platform/worker-pool.js';
import type * as tasks from '../../../alerts/rules/tasks.js';
import { writtenGroups } from '../../../alerts/rules/written.js';
import type { ListenerParts } from '../../common/listener.js';
import type { Exchange, HttpRoute } from '../../http/server/exchange.js';
import { alertsState, rulesState } from './state.js';
import { Tenant } from './tenant.js';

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
