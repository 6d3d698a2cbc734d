/** Checks the fields of requests. All functions throw INVALID_ARGUMENT or QUERY_LIMIT_EXCEEDED. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { ListSourcesRequest, QueryRequest } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { Direction } from '../../../core/streams/index.js';
import { limitExceeded } from '../common/errors.js';
import { allTime, type TimeRange } from '../common/records.js';
import type { EvaluationSteps } from '../common/shard-search.js';

/** Prometheus and Loki have the same limit. */
export const stepsMax = 11_000;
export const nanosPerMs = 1_000_000n;
const byMax = 256;

type Times = Pick<QueryRequest, 'startUnixNanos' | 'endUnixNanos'>;

export function invalidField(field: string, problem: string): LogboomError {
  return new LogboomError('INVALID_ARGUMENT', `${field} ${problem}.`, { facts: { field } });
}

export function timeOf({ startUnixNanos, endUnixNanos }: Times): TimeRange {
  const startNanos = BigInt(startUnixNanos ?? allTime.startNanos);
  const endNanos = BigInt(endUnixNanos ?? allTime.endNanos);
  if (endNanos < startNanos) throw invalidField('end_unix_nanos', `is ${endNanos}, which is before the start`);
  return { startNanos, endNanos };
}

export function directionOf(direction: number): Direction {
  if (direction !== 0 && direction !== 1) throw invalidField('direction', `is ${direction}; it must be 0 or 1`);
  return direction === 0 ? 'forward' : 'backward';
}

/** @param setting such as `query.hits` */
export function limitOf(limit: number, setting: string, max: number): number {
  if (limit < 1) throw invalidField('limit', `is ${limit}; it must be 1 to ${max}`);
  if (limit > max) throw limitExceeded(setting, max, `The limit is ${limit}`, 'Ask for less, or raise the setting.');
  return limit;
}

/** The number of names is limited, because they are copied to a worker with each task of a search. */
export function byOf({ by }: Pick<ListSourcesRequest, 'by'>): readonly string[] {
  if (by.length > byMax) throw invalidField('by', `has ${by.length} names, more than ${byMax}`);
  return by;
}

export function stepsOf(request: Times & Pick<QueryRequest, 'stepMs'>, nowUnixMs: number): EvaluationSteps {
  const { startUnixNanos, endUnixNanos = String(BigInt(Math.floor(nowUnixMs)) * nanosPerMs), stepMs } = request;
  if (stepMs === 0) return { firstNanos: BigInt(endUnixNanos), stepNanos: nanosPerMs, count: 1 };
  if (startUnixNanos === undefined) throw invalidField('start_unix_nanos', 'is required with a step');
  const { startNanos, endNanos } = timeOf({ startUnixNanos, endUnixNanos });
  const stepNanos = BigInt(stepMs) * nanosPerMs;
  const intervals = (endNanos - startNanos) / stepNanos;
  if (intervals > stepsMax) {
    const leastMs = (endNanos - startNanos) / (BigInt(stepsMax + 1) * nanosPerMs) + 1n;
    throw new LogboomError(
      'QUERY_LIMIT_EXCEEDED',
      `The query has ${intervals} steps; ${stepsMax} are allowed. Use a step of at least ${leastMs} ms, or a shorter time range.`,
      { facts: { limit: 'steps', max: stepsMax } },
    );
  }
  return { firstNanos: startNanos, stepNanos, count: Number(intervals) + 1 };
}
