/** `/v1/rules`, `/v1/alerts` and `/v1/silences`: the methods of AlertService, with the field names of proto/. */
import * as z from 'zod';
import type { Api } from '../../../server/api/for-protocols.js';
import { isSet } from './records/read-query.js';
import type { HttpRoute } from './server/exchange.js';
import { bodyOf, route, withApiNames } from './server/json-route.js';

/** Parsing a body of this size takes a few milliseconds of the thread that runs consensus. */
const bodyBytesMax = 1024 * 1024;

const count = z.int().min(0).optional();
const texts = z.record(z.string(), z.string()).optional();

const rule = z.strictObject({
  alert: z.string().optional(),
  record: z.string().optional(),
  expr: z.string(),
  for_ms: count,
  keep_firing_for_ms: count,
  labels: texts,
  annotations: texts,
});

const group = z.strictObject({
  name: z.string().optional(),
  interval_ms: count,
  limit: z.uint32().optional(),
  query_offset_ms: count,
  labels: texts,
  rules: z.array(rule),
});

const apply = z.strictObject({
  namespace: z.string(),
  groups: z.array(group),
  replace: z.boolean().optional(),
  dry_run: z.boolean().optional(),
});

const test = z.strictObject({
  namespace: z.string().optional(),
  group,
  start_unix_ms: z.int().min(0),
  end_unix_ms: count,
});

const silence = z.strictObject({
  namespace: z.string(),
  group: z.string(),
  rule: z.string(),
  fingerprint: z.string().optional(),
  duration_ms: z.int().min(0),
});

/** Names may have slashes, so they are parameters and not parts of the path. */
export function alertRoutes(api: Api): HttpRoute[] {
  return [
    route('GET', '/v1/rules', ['namespace', 'group', 'rule', 'without_alerts'], async ({ context }, query) => {
      const names = { namespace: query.text('namespace'), group: query.text('group'), rule: query.text('rule') };
      const withoutAlerts = isSet(query, 'without_alerts');
      return [200, await api.call('ListRuleGroups', { ...names, withoutAlerts }, context)];
    }),
    route('POST', '/v1/rules', [], async (exchange) => {
      const request = withApiNames(await bodyOf(exchange, apply, bodyBytesMax));
      return [200, await api.call('ApplyRuleGroups', request, exchange.context)];
    }),
    route('DELETE', '/v1/rules', ['namespace', 'group'], async ({ context }, query) => [
      200,
      await api.call('DeleteRuleGroups', { namespace: query.text('namespace'), group: query.text('group') }, context),
    ]),
    route('POST', '/v1/rules/test', [], async (exchange) => {
      const request = withApiNames(await bodyOf(exchange, test, bodyBytesMax));
      return [200, await api.call('TestRule', request, exchange.context)];
    }),
    route('GET', '/v1/alerts', ['namespace', 'group', 'rule', 'fingerprint', 'with_lines'], async (exchange, query) => {
      const names = { namespace: query.text('namespace'), group: query.text('group'), rule: query.text('rule') };
      const request = { ...names, fingerprint: query.text('fingerprint'), withLines: isSet(query, 'with_lines') };
      return [200, await api.call('ListAlerts', request, exchange.context)];
    }),
    route('POST', '/v1/silences', [], async (exchange) => {
      const request = withApiNames(await bodyOf(exchange, silence, bodyBytesMax));
      return [200, await api.call('SilenceAlerts', request, exchange.context)];
    }),
    route('DELETE', '/v1/silences', ['namespace', 'group', 'rule', 'fingerprint'], async ({ context }, query) => {
      const names = { namespace: query.text('namespace'), group: query.text('group'), rule: query.text('rule') };
      return [200, await api.call('EndSilence', { ...names, fingerprint: query.text('fingerprint') }, context)];
    }),
  ];
}
