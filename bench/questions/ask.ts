/** Asks one question of each server, and times it. */
import { linesMax, lokiAnswer } from '../driver/answers.js';
import { call, type System } from '../driver/systems.js';
import { stepMs } from '../fleet/fleet.js';
import { medianMsOf } from '../support/statistics.js';
import type { Facts } from './data-sets.js';
import { route, wholeRange, type Question } from './question.js';

interface LokiAnswer {
  readonly entries?: number;
  readonly data?: unknown[] | { readonly resultType: string };
}

function urlOf({ node, queryUrl }: System, { logql, logsql }: Question, { startMs, endMs }: Facts): string {
  if (!node) return queryUrl + (logsql.startsWith('/') ? logsql : route('/query', { query: logsql }));
  const [start, end] = [String(startMs / 1000), String(endMs / 1000)];
  const asked = logql.startsWith('/')
    ? logql
    : logql.includes(wholeRange)
      ? route('/query', { query: logql, time: end })
      : route('/query_range', { query: logql, step: String(stepMs / 1000), limit: String(linesMax) });
  return `${queryUrl}${asked}&start=${start}&end=${end}`;
}

/** Returns Logboom's answer as the one number that an oracle gives. */
async function answerAt(url: string): Promise<number> {
  const response = await call(url);
  const { entries = NaN, data } = JSON.parse(response) as LokiAnswer;
  if (data === undefined || Array.isArray(data)) return data?.length ?? entries;
  return lokiAnswer(response, { kind: data.resultType === 'streams' ? 'lines' : 'graph' }).get('') ?? 0;
}

/** Returns the median time in milliseconds. Throws if Logboom's answer differs from the oracle's. */
export async function checkAndTime(system: System, question: Question, facts: Facts): Promise<number> {
  const url = urlOf(system, question, facts);
  const expected = facts.answers[question.logql];
  if (system.node && expected !== undefined) {
    const answer = await answerAt(url);
    if (answer !== expected) throw new Error(`the answer is ${answer}, not ${expected}`);
  }
  return medianMsOf(() => call(url));
}
