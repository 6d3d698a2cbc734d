/**
 * Computes when the series of a range query would have fired. It follows the same rules as state/metric-step.ts, one
 * series at a time.
 */
import type { Series } from '../../../lib/proto/generated/logboom/v1/query.js';
import { alertLimits } from '../common/limits.js';
import type { LabelSet } from '../common/ports.js';
import type { Firing, RuleReplay, ReplayRequest } from '../common/queries.js';

export const labelsOf = (pairs: Series['labels']): LabelSet =>
  Object.fromEntries(pairs.map(({ key, value }) => [key, value]));

export function replaySeries(all: readonly Series[], request: ReplayRequest): RuleReplay {
  const max = alertLimits.alertsPerRule;
  const rank = (a: Firing, b: Firing): number =>
    Number(b.resolvedMs === undefined) - Number(a.resolvedMs === undefined) || b.firedMs - a.firedMs;
  const seriesAt = new Map<number, number>();
  let firings: Firing[] = [];
  let total = 0;
  for (const series of all) {
    for (const timeMs of series.timesUnixMs) seriesAt.set(timeMs, (seriesAt.get(timeMs) ?? 0) + 1);
    const own = firingsOf(series, request);
    total += own.length;
    firings = firings.concat(own);
    if (firings.length > 4 * max) firings = firings.sort(rank).slice(0, max);
  }
  return {
    firings: firings
      .sort(rank)
      .slice(0, max)
      .sort((a, b) => a.firedMs - b.firedMs),
    total,
    stepsOverLimit: [...seriesAt.values()].filter((count) => count > request.limit).length,
  };
}

function firingsOf(series: Series, { stepMs, toMs, forMs, keepFiringForMs }: ReplayRequest): Firing[] {
  const labels = labelsOf(series.labels);
  // An alert resolves this long after the last step with its series, unless the series is back by then.
  const graceMs = stepMs + Math.ceil(keepFiringForMs / stepMs) * stepMs;
  const firings: Firing[] = [];
  let active: (Omit<Firing, 'firedMs' | 'resolvedMs'> & { firedMs: number | undefined }) | undefined;
  const end = (): void => {
    if (active?.firedMs === undefined) return;
    const resolvedMs = active.lastMs + graceMs;
    firings.push({ ...active, firedMs: active.firedMs, resolvedMs: resolvedMs <= toMs ? resolvedMs : undefined });
  };
  for (const [index, timeMs] of series.timesUnixMs.entries()) {
    if (active !== undefined && timeMs - active.lastMs > (active.firedMs === undefined ? stepMs : graceMs)) {
      end();
      active = undefined;
    }
    const value = series.values[index] ?? NaN;
    const activeMs = active?.activeMs ?? timeMs;
    const firedMs = active?.firedMs ?? (timeMs - activeMs >= forMs ? timeMs : undefined);
    active = { labels, value, activeMs, firedMs, lastMs: timeMs, sum: (active?.sum ?? 0) + value };
  }
  end();
  return firings;
}
