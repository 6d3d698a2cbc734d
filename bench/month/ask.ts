/** Asks either server one question, and reduces its answer to a number: that of the lines, or the sum of the figures. */
import { linesMax, victoriaLogsAnswer } from '../driver/answers.js';
import { call, type System } from '../driver/systems.js';
import { route } from '../questions/question.js';
import { dayMs, monthDays } from './company.js';
import { step, stepMs, type Question } from './questions.js';

export type Asker = () => Promise<number>;

interface QueryResponse {
  readonly hits: readonly unknown[];
  readonly series: readonly { readonly values: readonly unknown[] }[];
}

const sumOf = (values: readonly unknown[]): number => values.reduce<number>((sum, value) => sum + Number(value), 0);
const nanosOf = (unixMs: number): string => `${unixMs}000000`;

export async function askerOf({ node, queryUrl }: System, question: Question, endMs: number): Promise<Asker> {
  const { sql, metric, logsql, days = monthDays } = question;
  const startMs = endMs - days * dayMs;
  if (node) return sql === undefined ? queryAsker(node.apiUrl, question, startMs, endMs) : sqlAsker(node.apiUrl, sql);
  const url = route(`${queryUrl}/query`, { query: logsql, start: String(startMs / 1000), end: String(endMs / 1000) });
  const kind = (sql ?? metric) === undefined ? 'lines' : 'graph';
  return async () => victoriaLogsAnswer(await call(url), { kind }).get('') ?? 0;
}

function sqlAsker(apiUrl: string, statement: string): Asker {
  return async () => {
    const response = await call(`${apiUrl}/v1/sql`, JSON.stringify({ statement }));
    return sumOf((JSON.parse(response) as { rows: { n: unknown }[] }).rows.map(({ n }) => n));
  };
}

async function queryAsker(apiUrl: string, question: Question, startMs: number, endMs: number): Promise<Asker> {
  const { search = '', metric } = question;
  const compiled = JSON.parse(await call(route(`${apiUrl}/v1/query/compile`, { search }))) as { query: string };
  const query = metric?.(compiled.query) ?? compiled.query;
  const url = route(`${apiUrl}/v1/query`, {
    query,
    until_unix_nanos: nanosOf(endMs),
    ...(metric === undefined && { since_unix_nanos: nanosOf(startMs), reverse: 'true', limit: String(linesMax) }),
    ...(query.includes(`[${step}]`) && { since_unix_nanos: nanosOf(startMs + stepMs), step }),
  });
  return async () => {
    const { hits, series } = JSON.parse(await call(url)) as QueryResponse;
    return metric === undefined ? hits.length : sumOf(series.flatMap(({ values }) => values));
  };
}
