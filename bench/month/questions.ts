/** What people ask of a month. VictoriaLogs is told the field and the letter case, and Logboom gets what was typed. */
import { newest } from '../questions/question.js';
import type { Subjects } from './company.js';

export const step = '6h';
export const stepMs = 6 * 3_600_000;

export interface Question {
  readonly name: string;
  /** The words of the search box. Without `metric`, the question is for their newest lines. */
  readonly search?: string;
  /** Makes a metric query of the search's LogQL. It is a graph if its range is `step`. */
  readonly metric?: (logQuery: string) => string;
  /** It names its number `n`, as `logsql` does. */
  readonly sql?: string;
  readonly logsql: string;
  /** It covers only the last so many days. */
  readonly days?: number;
}

const lines = (name: string, search: string, filter: string): Question => ({ name, search, logsql: filter });

const graph = (name: string, search: string, filter: string): Question => ({
  name,
  search,
  metric: (logQuery) => `sum(count_over_time(${logQuery} [${step}]))`,
  logsql: `${filter} | stats by (_time:${step}) count() n`,
});

const histogram: Question = {
  name: 'the histogram by level',
  search: '',
  metric: (logQuery) => `sum by (detected_level) (count_over_time(${logQuery} [${step}]))`,
  logsql: `* | stats by (_time:${step}, level) count() n`,
};

const lookUps = ({ address, sku, user, request, job, order, mail, pod }: Subjects): Question[] => [
  lines('an absent word', 'OOMKilled', `OOMKilled ${newest}`),
  lines('a rare word', 'OutOfMemoryError', `OutOfMemoryError ${newest}`),
  lines('a request id', request, `request_id:="${request}"`),
  lines('a request id, by field', `request_id:${request}`, `request_id:="${request}"`),
  lines('an order number', `"${order}"`, `"${order}"`),
  lines('"order" and its number', `order ${order}`, `order "${order}"`),
  lines('an IP address', address, `"${address}" ${newest}`),
  lines('a user', user, `user:=${user} ${newest}`),
  lines('a user, with =', `user=${user}`, `user:=${user} ${newest}`),
  lines('an article', sku, `${sku} ${newest}`),
  lines('a short hash', `"${job}"`, `"${job}"`),
  lines('a mail address', mail, `"${mail}" ${newest}`),
  lines('a pod that is gone', `pod:${pod}`, `{pod="${pod}"} ${newest}`),
];

const counts = ({ user }: Subjects): Question[] => [
  histogram,
  {
    name: 'a facet',
    search: '',
    metric: (logQuery) => `sum by (app) (count_over_time(${logQuery} [30d]))`,
    logsql: '* | stats by (app) count() n',
  },
  graph('a comparison', 'http.status>=500', 'http.status:>=500'),
  graph('a phrase', '"payment refused"', '"payment refused"'),
  graph('a phrase in JSON', 'namespace:shop "timed out"', '{namespace="shop"} "timed out"'),
  graph('a field of logfmt', 'queue:mail', '"queue=mail"'),
  graph('a user', user, `user:=${user}`),
  {
    name: 'bytes by application',
    metric: () => `sum by (app) (bytes_over_time({namespace="edge"} [${step}]))`,
    logsql: `{namespace="edge"} | stats by (_time:${step}, app) sum_len(_msg) n`,
  },
  {
    name: 'a sum of a field',
    metric: () => `sum by (http_route) (sum_over_time({namespace="shop"} | json | unwrap took_ms [${step}]))`,
    logsql: `{namespace="shop"} | stats by (_time:${step}, http.route) sum(took_ms) n`,
  },
  {
    name: 'statuses of an access log',
    metric: () => `sum by (code) (count_over_time({namespace="edge"} | pattern \`<_>HTTP/1.1" <code> <_>\` [${step}]))`,
    logsql: `{namespace="edge"} | extract \`HTTP/1.1" <code> \` | stats by (_time:${step}, code) count() n`,
  },
];

const recent: Question[] = [
  lines('the newest lines', '', `* ${newest}`),
  { ...histogram, days: 1 },
  { ...lines('errors', 'namespace:shop level:error', `{namespace="shop"} level:=error ${newest}`), days: 1 },
];

const fromShop = "FROM logs WHERE (attributes->>'namespace') = 'shop'";

const statements = ({ order }: Subjects): Question[] => [
  {
    name: 'lines by application',
    sql: "SELECT attributes->>'app', count(*) AS n FROM logs GROUP BY 1",
    logsql: '* | stats by (app) count() n',
  },
  {
    name: 'lines by day and namespace',
    sql: "SELECT date_trunc('day', time), attributes->>'namespace', count(*) AS n FROM logs GROUP BY ALL",
    logsql: '* | stats by (_time:1d, namespace) count() n',
  },
  {
    name: 'failures by route',
    sql: `SELECT try(line->>'$.http.route'), count(*) AS n ${fromShop} AND try(line->>'level') = 'error' GROUP BY 1`,
    logsql: '{namespace="shop"} level:=error | stats by (http.route) count() n',
  },
  {
    name: 'a sum by route',
    sql: `SELECT try(line->>'$.http.route'), sum(try(line->>'took_ms')::INT) AS n ${fromShop} GROUP BY 1`,
    logsql: '{namespace="shop"} | stats by (http.route) sum(took_ms) n',
  },
  {
    name: 'a maximum by hour',
    sql: `SELECT date_trunc('hour', time), max(try(line->>'took_ms')::INT) AS n ${fromShop} GROUP BY 1`,
    logsql: '{namespace="shop"} | stats by (_time:1h) max(took_ms) n',
  },
  {
    name: 'a comparison',
    sql: "SELECT count(*) AS n FROM logs WHERE try(line->>'$.http.status')::INT >= 500",
    logsql: 'http.status:>=500 | stats count() n',
  },
  {
    name: 'the ten busiest users',
    sql: `SELECT try(line->>'user'), count(*) AS n ${fromShop} GROUP BY 1 ORDER BY n DESC LIMIT 10`,
    logsql: '{namespace="shop"} | stats by (user) count() n | sort by (n desc) limit 10',
  },
  {
    name: 'a phrase by application',
    sql: "SELECT attributes->>'app', count(*) AS n FROM logs WHERE line LIKE '%payment refused%' GROUP BY 1",
    logsql: '"payment refused" | stats by (app) count() n',
  },
  {
    name: 'an order number',
    sql: `SELECT time, line, 1 AS n FROM logs WHERE line LIKE '%order ${order}%'`,
    logsql: `"order ${order}" | stats count() n`,
  },
];

/** Returns the questions by their kinds. */
export function questionsOf(subjects: Subjects): Record<string, Question[]> {
  return { 'look-up': lookUps(subjects), count: counts(subjects), recent, sql: statements(subjects) };
}
