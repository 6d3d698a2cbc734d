/** The same kinds of question on nested JSON. VictoriaLogs is told the field in which a word stands, as it needs to be. */
import type { Subjects } from '../fleet/fleet.js';
import type { NestedFields } from './nested-lines.js';
import { distinctOf, newest, pageOf, perStep, route, sumOf, topTenOf, wholeRange, type Question } from './question.js';

const all = '{container="main"}';
const team = '{namespace="team-3"}';

export const nestedQuestions = ({ traceId, pod }: Subjects): Question<NestedFields>[] => [
  {
    kind: 'look-up',
    name: 'a word that is nowhere',
    logql: `${all} |= "OOMKilled"`,
    logsql: `OOMKilled ${newest}`,
    oracle: pageOf(({ text }) => text.includes('OOMKilled')),
  },
  {
    kind: 'look-up',
    name: 'a rare word in any case',
    logql: `${all} |~ "(?i)deadlock"`,
    logsql: `i(deadlock) ${newest}`,
    oracle: pageOf(({ text }) => /deadlock/i.test(text)),
  },
  {
    kind: 'look-up',
    name: 'a nested trace id',
    logql: `${all} | json | trace_id="${traceId}"`,
    logsql: `trace.id:=${traceId}`,
    oracle: pageOf(({ json }) => json?.trace.id === traceId),
  },
  {
    kind: 'look-up',
    name: 'a named nested field',
    logql: `${all} | json id="user.id" | id="31337"`,
    logsql: 'user.id:=31337',
    oracle: pageOf(({ json }) => json?.user.id === 31_337),
  },
  {
    kind: 'look-up',
    name: 'one address',
    logql: `${all} | json | client_ip="10.1.17.42"`,
    logsql: 'client.ip:="10.1.17.42"',
    oracle: pageOf(({ json }) => json?.client.ip === '10.1.17.42'),
  },
  {
    kind: 'look-up',
    name: 'two tenants that failed',
    logql: `${all} | json | user_tenant=~"tenant-7|tenant-300" | http_response_status >= 500`,
    logsql: `user.tenant:in("tenant-7", "tenant-300") http.response.status:>=500 ${newest}`,
    oracle: pageOf(
      ({ json }) => json && ['tenant-7', 'tenant-300'].includes(json.user.tenant) && json.http.response.status >= 500,
    ),
  },
  {
    kind: 'look-up',
    name: 'the lines of one pod',
    logql: `{pod="${pod}"}`,
    logsql: `{pod="${pod}"} ${newest}`,
    oracle: pageOf(({ labels }) => labels['pod'] === pod),
  },
  {
    kind: 'fields',
    name: 'by status',
    logql: `sum by (http_response_status) (count_over_time(${all} | json [5m]))`,
    logsql: '* | stats by (_time:5m, http.response.status) count()',
    oracle: sumOf(() => true),
  },
  {
    kind: 'fields',
    name: 'top ten addresses',
    logql: `topk(10, sum by (client_ip) (count_over_time(${all} | json ${wholeRange})))`,
    logsql: '* | top 10 (client.ip)',
    oracle: topTenOf(({ json }) => json?.client.ip),
  },
  {
    kind: 'fields',
    name: 'top ten paths',
    logql: `topk(10, sum by (path) (count_over_time(${all} | json path="http.request.path" ${wholeRange})))`,
    logsql: '* | top 10 (http.request.path)',
    oracle: topTenOf(({ json }) => json?.http.request.path),
  },
  {
    kind: 'fields',
    name: 'distinct users of a namespace',
    logql: `count(sum by (user_email) (count_over_time(${team} | json ${wholeRange})))`,
    logsql: `${team} | stats count_uniq(user.email)`,
    oracle: distinctOf(({ json, labels }) => labels['namespace'] === 'team-3' && json?.user.email),
  },
  {
    kind: 'fields',
    name: 'p99 by namespace',
    logql: `quantile_over_time(0.99, ${all} | json | unwrap http_response_seconds [5m]) by (namespace)`,
    logsql: '* | stats by (_time:5m, namespace) quantile(0.99, http.response.seconds)',
  },
  {
    kind: 'fields',
    name: 'errors by application',
    logql: `topk(10, sum by (app) (count_over_time(${all} | json | level="error" ${wholeRange})))`,
    logsql: 'level:=error | top 10 (app)',
    oracle: topTenOf(({ json, labels }) => json?.level === 'error' && labels['app']),
  },
  {
    kind: 'fields',
    name: 'the busiest pods',
    logql: `topk(10, sum by (pod) (count_over_time(${all} ${wholeRange})))`,
    logsql: '* | top 10 (pod)',
    oracle: topTenOf(({ labels }) => labels['pod']),
  },
  {
    kind: 'scan',
    name: 'a frequent word',
    logql: `sum(count_over_time(${all} |= "Firefox" [5m]))`,
    logsql: `client.agent:Firefox ${perStep}`,
    oracle: sumOf(({ text }) => text.includes('Firefox')),
  },
  {
    kind: 'scan',
    name: 'words in any case',
    logql: `sum by (namespace) (count_over_time(${all} |~ "(?i)(timed out|refused)" [5m]))`,
    logsql: '(i("timed out") or i(refused)) | stats by (_time:5m, namespace) count()',
    oracle: sumOf(({ text }) => /timed out|refused/i.test(text)),
  },
  {
    kind: 'scan',
    name: 'an expression on a field',
    logql: `sum(count_over_time(${all} | json | http_request_path=~".*/invoices/1[0-9]*" [5m]))`,
    logsql: `http.request.path:~"/invoices/1[0-9]*$" ${perStep}`,
    oracle: sumOf(({ json }) => json && /\/invoices\/1\d*$/.test(json.http.request.path)),
  },
  { kind: 'small', name: 'label names', logql: route('/labels'), logsql: route('/stream_field_names', { query: '*' }) },
  {
    kind: 'small',
    name: 'values of a label',
    logql: route('/label/namespace/values'),
    logsql: route('/stream_field_values', { field: 'namespace', query: '*' }),
    oracle: distinctOf(({ labels }) => labels['namespace']),
  },
  {
    kind: 'small',
    name: 'series of one namespace',
    logql: route('/series', { 'match[]': team }),
    logsql: route('/streams', { query: team }),
    oracle: distinctOf(({ labels }) => labels['namespace'] === 'team-3' && labels['pod']),
  },
  {
    kind: 'small',
    name: 'how many lines',
    logql: route('/index/stats', { query: all }),
    logsql: '* | stats count()',
    oracle: sumOf(() => true),
  },
  {
    kind: 'small',
    name: 'volumes',
    logql: route('/index/volume', { query: '{namespace=~".+"}' }),
    logsql: '* | stats by (namespace) count()',
  },
  {
    kind: 'small',
    name: 'field names',
    logql: route('/detected_fields', { query: team }),
    logsql: route('/field_names', { query: team }),
  },
];
