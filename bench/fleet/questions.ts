/** What a dashboard asks, in both languages, and the right answers. */
import { stepMs, substring, word, type Subjects, type Tally } from './fleet.js';
import type { Bounds } from './report.js';

/** Numbers by the value of the label `by`, or else one number under the empty name. Zeros are left out. */
export type Answer = ReadonlyMap<string, number>;

export interface Question {
  readonly name: string;
  readonly logql: string;
  readonly logsql: string;
  /** The steps of a `graph` are added up, an `instant` is asked at the end, and `lines` are counted. */
  readonly kind: 'graph' | 'instant' | 'lines';
  readonly by?: string;
  readonly expected: (tally: Tally) => Answer;
  /** VictoriaLogs estimates quantiles, so such an answer may be off by this share. */
  readonly tolerance?: number;
  readonly bounds?: Bounds;
}

export interface Scope extends Subjects {
  readonly startMs: number;
  readonly endMs: number;
  /** The step of graphs, if it is not the fleet's. */
  readonly stepMs?: number;
  /** The agents give each line the time at which they read it, and no label `container`. */
  readonly isFromAgents: boolean;
}

export const linesMax = 100;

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
      bounds: [3, 0.5],
    },
    {
      name: 'count by application',
      logql: `sum by (app) (count_over_time(${all} [5m]))`,
      logsql: '* | stats by (_time:5m, app) count() n',
      kind: 'graph',
      by: 'app',
      expected: each('app'),
      bounds: [3, 0.5],
    },
    {
      name: 'a word in one pod',
      logql: `sum(count_over_time({pod="${pod}"} |= "${word}" [5m]))`,
      logsql: `{pod="${pod}"} ~"${word}" | stats by (_time:5m) count() n`,
      kind: 'graph',
      expected: total('word'),
      bounds: [12, 1],
    },
    {
      name: 'a substring everywhere',
      logql: `sum(count_over_time({namespace="infra"} |= "${substring}" [5m]))`,
      logsql: `{namespace="infra"} ~"${substring}" | stats by (_time:5m) count() n`,
      kind: 'graph',
      expected: total('substring'),
      bounds: [3, 0.8],
    },
    {
      name: 'JSON: 5xx by route',
      logql: 'sum by (route) (count_over_time({namespace="shop"} | json | status >= 500 [5m]))',
      logsql: '{namespace="shop"} status:>=500 | stats by (_time:5m, route) count() n',
      kind: 'graph',
      by: 'route',
      expected: each('failed'),
      bounds: [4, 0.8],
    },
    {
      name: 'JSON: p99 by application',
      logql: `quantile_over_time(0.99, {namespace="shop"} | json | unwrap duration_ms [${(endMs - startMs) / 60_000}m]) by (app)`,
      logsql: '{namespace="shop"} | stats by (app) quantile(0.99, duration_ms) n',
      kind: 'instant',
      by: 'app',
      expected: slowestPercent,
      tolerance: 0.1,
      bounds: [4, 0.8],
    },
    {
      name: 'a trace id',
      logql: `${all} |= "${traceId}"`,
      logsql: `trace_id:${traceId}`,
      kind: 'lines',
      expected: total('trace'),
      bounds: [6, 1],
    },
    {
      name: 'newest 100 of one pod',
      logql: `{pod="${pod}"}`,
      logsql: `{pod="${pod}"} | sort by (_time desc) limit ${linesMax}`,
      kind: 'lines',
      expected: total('of the pod', linesMax),
      bounds: [3, 0.5],
    },
    ...(isFromAgents ? [] : [recent]),
  ];
}

/** Throws unless each number of the answer is between those of `least` and `most`. */
export function check({ name, tolerance = 0 }: Question, answer: Answer, least: Answer, most: Answer): void {
  for (const key of new Set([...answer.keys(), ...most.keys()])) {
    const [got, low, high] = [answer.get(key) ?? 0, least.get(key) ?? 0, most.get(key) ?? 0];
    if (got >= low * (1 - tolerance) && got <= high * (1 + tolerance)) continue;
    throw new Error(`${name}${key && `, ${key}`}: the answer is ${got}, not ${low}${low < high ? ` to ${high}` : ''}`);
  }
}
