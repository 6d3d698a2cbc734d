/** What a dashboard asks, in both languages, and the right answers. */
import { linesMax, type Answer, type Query } from '../driver/answers.js';
import { stepMs, substring, word, type Subjects, type Tally } from './fleet.js';

export interface Question extends Query {
  readonly name: string;
  readonly expected: (tally: Tally) => Answer;
  /** VictoriaLogs estimates quantiles, so such an answer may be off by this share. */
  readonly tolerance?: number;
}

export interface Scope extends Subjects {
  readonly startMs: number;
  readonly endMs: number;
  /** The agents give each line the time at which they read it, and no label `container`. */
  readonly isFromAgents: boolean;
}

export const total =
  (name: string, max = Infinity) =>
  (tally: Tally): Answer =>
    new Map(tally.has(name) ? [['', Math.min(max, tally.get(name) ?? 0)]] : []);

export const each =
  (prefix: string) =>
  (tally: Tally): Answer =>
    new Map(
      [...tally]
        .filter(([name]) => name.startsWith(`${prefix} `))
        .map(([name, n]) => [name.slice(prefix.length + 1), n]),
    );

function slowestPercent(tally: Tally): Answer {
  const durations = new Map<string, number[]>();
  for (const [name, n] of each('duration')(tally)) {
    const [app = '', ms] = name.split(' ');
    const list = durations.get(app) ?? [];
    for (let copy = 0; copy < n; copy += 1) list.push(Number(ms));
    durations.set(app, list);
  }
  return new Map(
    [...durations].map(([app, list]) => [app, Float64Array.from(list).sort()[Math.floor(0.99 * list.length)] ?? 0]),
  );
}

export function questionsOf({ pod, traceId, startMs, endMs, isFromAgents }: Scope): Question[] {
  const all = isFromAgents ? '{host=~".+"}' : '{container="main"}';
  const byLevel = `sum by (detected_level) (count_over_time(${all} [5m]))`;
  const recent: Question = {
    name: 'the last five minutes by level',
    logql: byLevel,
    logsql: `_time:[${new Date(endMs - stepMs).toISOString()}, ${new Date(endMs).toISOString()}) | stats by (level) count() n`,
    kind: 'instant',
    expected: total('recent'),
  };
  return [
    {
      name: 'histogram by level',
      logql: byLevel,
      logsql: '* | stats by (_time:5m, level) count() n',
      kind: 'graph',
      expected: total('lines'),
    },
    {
      name: 'count by application',
      logql: `sum by (app) (count_over_time(${all} [5m]))`,
      logsql: '* | stats by (_time:5m, app) count() n',
      kind: 'graph',
      by: 'app',
      expected: each('app'),
    },
    {
      name: 'a word in one pod',
      logql: `sum(count_over_time({pod="${pod}"} |= "${word}" [5m]))`,
      logsql: `{pod="${pod}"} ~"${word}" | stats by (_time:5m) count() n`,
      kind: 'graph',
      expected: total('word'),
    },
    {
      name: 'a substring everywhere',
      logql: `sum(count_over_time({namespace="infra"} |= "${substring}" [5m]))`,
      logsql: `{namespace="infra"} ~"${substring}" | stats by (_time:5m) count() n`,
      kind: 'graph',
      expected: total('substring'),
    },
    {
      name: 'JSON: 5xx by route',
      logql: 'sum by (route) (count_over_time({namespace="shop"} | json | status >= 500 [5m]))',
      logsql: '{namespace="shop"} status:>=500 | stats by (_time:5m, route) count() n',
      kind: 'graph',
      by: 'route',
      expected: each('failed'),
    },
    {
      name: 'JSON: p99 by application',
      logql: `quantile_over_time(0.99, {namespace="shop"} | json | unwrap duration_ms [${(endMs - startMs) / 60_000}m]) by (app)`,
      logsql: '{namespace="shop"} | stats by (app) quantile(0.99, duration_ms) n',
      kind: 'instant',
      by: 'app',
      expected: slowestPercent,
      tolerance: 0.1,
    },
    {
      name: 'a trace id',
      logql: `${all} |= "${traceId}"`,
      logsql: `trace_id:${traceId}`,
      kind: 'lines',
      expected: total('trace'),
    },
    {
      name: 'newest 100 of one pod',
      logql: `{pod="${pod}"}`,
      logsql: `{pod="${pod}"} | sort by (_time desc) limit ${linesMax}`,
      kind: 'lines',
      expected: total('of the pod', linesMax),
    },
    ...(isFromAgents ? [] : [recent]),
  ];
}
