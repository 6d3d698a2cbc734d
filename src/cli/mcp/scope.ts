/** The search and the time range that most tools take. */
import * as z from 'zod';
import type { LogboomClient, QueryOptions } from '../../client/index.js';
import { parseDurationMs, type Quantity } from '../../lib/base/units.js';
import { parseRequestTime } from '../../lib/parsers/time/request-time.js';
import { UsageError } from '../common/failure.js';
import { formatTime } from '../common/format.js';
import { meaningsToName, meaningText } from '../search/other-meanings.js';
import { msToNanos } from '../search/query-run.js';
import type { Answer } from './answer.js';
import type { LongSearch } from './long-search.js';

export interface ToolCall {
  readonly client: LogboomClient;
  readonly answer: Answer;
  readonly search: LongSearch;
  readonly options: Pick<QueryOptions, 'signal' | 'deadlineMs' | 'stale' | 'onGap' | 'onStaleness'>;
}

export const scopeInput = {
  query: z
    .string()
    .default('')
    .describe(
      'Words, "phrases" and fields, such as: timeout topic:web level>=warn status>=500 path:/api/* -user:* (a OR b). ' +
        'A field is a label, or a JSON or logfmt key. LogQL works too. Empty: all records.',
    ),
  since: z.string().default('1h').describe('An age such as 15m or 7d, an ISO 8601 time (UTC by default), or "all".'),
  until: z.string().optional().describe('An age or a time, which is excluded.'),
};

type ScopeInput = z.output<z.ZodObject<typeof scopeInput>>;

export interface Scope {
  readonly logql: string;
  /** This log query also extracts the fields of the lines. */
  readonly withFields: string;
  readonly isMetric: boolean;
  readonly sinceMs: number | undefined;
  readonly untilMs: number | undefined;
  readonly request: QueryOptions;
  /** Adds a note on why nothing was found. */
  explainEmpty(): Promise<void>;
}

function accepted(name: string, quantity: Quantity): number {
  if (typeof quantity !== 'number') throw new UsageError(`${name} ${quantity.problem}`);
  return quantity;
}

export function lengthMsOf(name: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  return accepted(name, parseDurationMs(text) || { problem: 'must be longer than 0' });
}

function timeMsOf(name: string, text: string | undefined, nowMs: number): number | undefined {
  if (text === undefined || text === 'all') return undefined;
  const time = parseRequestTime(text, nowMs, 'utc');
  return Math.floor(accepted(name, 'problem' in time ? time : time.unixMs));
}

export async function scopeOf(input: ScopeInput, call: ToolCall, takesMetrics = false): Promise<Scope> {
  const { client, answer, options, search } = call;
  const sinceMs = timeMsOf('since', input.since, search.nowMs);
  const untilMs = timeMsOf('until', input.until, search.nowMs);
  if (sinceMs !== undefined && untilMs !== undefined && sinceMs >= untilMs)
    throw new UsageError(`since (${formatTime(sinceMs)}) is not before until (${formatTime(untilMs)})`);
  const { mode, query, parsesLines, otherMeanings } = await client.search.compile(input.query, options);
  const isMetric = mode === 'metric';
  if (isMetric && !takesMetrics) throw new UsageError('this is a metric query; give it to the tool count');
  const request = { ...options, startNanos: msToNanos(sinceMs), endNanos: msToNanos(untilMs), allowPartial: true };
  for (const meaning of await meaningsToName(client, otherMeanings, request)) answer.note(meaningText(meaning));
  return {
    ...{ logql: query, isMetric, sinceMs, untilMs, request },
    withFields: parsesLines ? query : `${query}\n| json | logfmt | drop __error__`,
    async explainEmpty() {
      if (search.unfinished !== undefined) return answer.note('No match so far.');
      // The result stands without its explanation.
      const why = await client.search.whyEmpty(input.query, { ...request, knownEmpty: true }).catch(() => undefined);
      answer.note(why?.message ?? 'No records match.');
      if (why?.suggestion) answer.note(`This query has matches: ${why.suggestion}`);
    },
  };
}
