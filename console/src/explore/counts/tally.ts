/** Counts of hits by time and labels. Some come from the hits that the page has, and the rest from the node. */
import { sumOf } from '../../lib/sum.js';
import { levelField, levels, timeMsOf, type Hit } from '../hits.js';
import { bucketsOf, type Buckets, type MetricAnswer } from '../queries.js';
import { stepMsFor, type Span } from '../time-range.js';
import type { Series } from './series.js';

export interface Tally extends MetricAnswer {
  readonly span: Span;
  /** The part of the span whose counts may still grow. It is undefined once all is counted. */
  readonly pending: Span | undefined;
}

export interface Histogram extends Omit<Buckets, 'series'>, Pick<Tally, 'pending'> {
  readonly levels: readonly { readonly level: string; readonly total: number; readonly values: (number | null)[] }[];
}

export const isIn = ({ fromMs, toMs }: Span, timeMs: number): boolean => timeMs >= fromMs && timeMs < toMs;

/** Gives each hit within the span the form that the node's count of it would have. */
export function seriesOfHits(hits: readonly Hit[], span: Span): Series[] {
  return hits.flatMap((hit) => {
    const timeMs = timeMsOf(hit);
    const labels = { ...hit.labels, ...hit.attributes, ...hit.parsed };
    return isIn(span, timeMs) ? [{ labels, times_unix_ms: [timeMs], values: [1] }] : [];
  });
}

/** Answers the buckets that a search has yet to finish. That includes the one of `reachedMs`, which may have further hits. */
export function bucketsLeft(span: Span, reachedMs: number | undefined, isOldestFirst: boolean): Span {
  if (reachedMs === undefined) return span;
  const { fromMs, toMs } = span;
  const stepMs = stepMsFor(toMs - fromMs);
  const withinMs = Math.max(fromMs, Math.min(toMs - 1, reachedMs));
  const bucketMs = withinMs - ((withinMs - fromMs) % stepMs);
  return isOldestFirst ? { fromMs: bucketMs, toMs } : { fromMs, toMs: Math.min(toMs, bucketMs + stepMs) };
}

export function histogramOf(tally: Tally): Histogram {
  const { series, ...buckets } = bucketsOf(tally.span, tally, levelField);
  const rank = (level: string): number => (levels.includes(level) ? levels.indexOf(level) : levels.length);
  const byLevel = [...series]
    .map(([level, values]) => ({ level, values, total: sumOf(values, (count) => count ?? 0) }))
    .sort((a, b) => rank(a.level) - rank(b.level));
  return { ...buckets, levels: byLevel, pending: tally.pending };
}
