/** Asks one question of each server, and times it. */
import { stepMs } from '../fleet/fleet.js';
import { call, type System } from '../fleet/systems.js';
import { spreadOf } from '../support/statistics.js';
import type { Facts } from './data-sets.js';
import { linesMax, route, wholeRange, type Question } from './question.js';

interface Series {
  readonly value?: [number, string];
  readonly values?: [unknown, string][];
}

interface LokiAnswer {
  readonly entries?: number;
  readonly data?: unknown[] | { readonly resultType: string; readonly result: Series[] };
}

const warmUpRounds = 2;
/** Times of a few milliseconds vary most, so a quick question is asked more often than a slow one. */
const wantsMore = (rounds: number, elapsedMs: number): boolean =>
  rounds < 2 || (rounds < 5 && elapsedMs < 1500) || (rounds < 23 && elapsedMs < 400);

export function logboomUrl({ pushUrl }: System, { logql }: Question, { startMs, endMs }: Facts): string {
  const [start, end] = [String(startMs / 1000), String(endMs / 1000)];
  const asked = logql.startsWith('/')
    ? logql
    : logql.includes(wholeRange)
      ? route('/query', { query: logql, time: end })
      : route('/query_range', { query: logql, step: String(stepMs / 1000), limit: String(linesMax) });
  return `${pushUrl.replace(/\/push$/, '')}${asked}&start=${start}&end=${end}`;
}

export const victoriaLogsUrl = ({ address }: System, { logsql }: Question): string =>
  `http://${address}/select/logsql${logsql.startsWith('/') ? logsql : route('/query', { query: logsql })}`;

/** Returns Logboom's answer as the one number that an oracle gives. */
export async function answerAt(url: string): Promise<number> {
  const { entries = NaN, data } = JSON.parse(await call(url)) as LokiAnswer;
  if (data === undefined || Array.isArray(data)) return data?.length ?? entries;
  const samples = data.result.flatMap(({ value, values = value ? [value] : [] }) => values);
  return data.resultType === 'streams' ? samples.length : samples.reduce((sum, [, value]) => sum + Number(value), 0);
}

export async function medianMsOf(url: string): Promise<number> {
  const timesMs: number[] = [];
  const startedMs = performance.now();
  while (wantsMore(timesMs.length, performance.now() - startedMs)) {
    const askedMs = performance.now();
    await call(url);
    timesMs.push(performance.now() - askedMs);
  }
  return spreadOf(timesMs.slice(Math.min(warmUpRounds, timesMs.length - 1))).median;
}
