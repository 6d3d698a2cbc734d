/** The request of the Patterns tab. */
import { api } from '../../lib/api.js';
import { searchParamsOf } from '../../lib/router.js';
import { loadLogQuery, nanosText, type Gap, type Run } from '../queries.js';
import { boundsOf, isValidRange, spanOf, type Span } from '../time-range.js';
import type { View } from '../view.js';

export interface Pattern {
  readonly pattern: string;
  readonly filter: string;
  readonly count: number;
  readonly level: string;
  readonly trend: readonly number[];
  readonly example: string;
  readonly change?: 'new' | 'gone' | 'surging';
  readonly count_before?: number;
  readonly expected?: number;
  readonly labels?: readonly { readonly name: string; readonly value: string; readonly share: number }[];
}

export interface Patterns {
  readonly patterns: readonly Pattern[];
  readonly summary: {
    readonly records: number;
    readonly records_read: number;
    readonly records_before: number;
    readonly sampled: boolean;
    readonly compared_ms: number;
  };
  readonly gaps: readonly Gap[];
}

/** Less says little of what is usual. */
const comparedMsMin = 15 * 60_000;

export function spikeOf({ spike }: View): Span | undefined {
  const [from = '', to = ''] = spike.split('/');
  return to !== '' && isValidRange({ from, to }) ? spanOf({ from, to }, 0) : undefined;
}

/** A spike is compared with what the chart shows before it, or with more if that is short. */
export async function loadPatterns({ view, nowMs }: Run, signal: AbortSignal): Promise<Patterns> {
  const [spike, bounds] = [spikeOf(view), boundsOf(view, nowMs)];
  const { fromMs, toMs } = spike ?? bounds;
  const compareMs =
    spike && Math.max(comparedMsMin, spike.toMs - spike.fromMs, spike.fromMs - (bounds.fromMs ?? spike.fromMs));
  const body = searchParamsOf({
    query: await loadLogQuery(view, signal),
    topic: view.topic,
    since_unix_nanos: nanosText(fromMs),
    until_unix_nanos: nanosText(toMs),
    compare: compareMs === undefined ? undefined : `${compareMs}ms`,
    allow_partial: view.allowsPartial || undefined,
  });
  return api('/v1/query/patterns', { body, signal });
}
