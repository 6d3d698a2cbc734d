/** Finds the rows that are new, gone or surging, and ranks them. */
import { levelOf, shownLines, trendOf, totalWeightOf, type SampledLine, type PatternRow } from './rows.js';

export interface Lengths {
  readonly nowMs: number;
  readonly beforeMs: number;
  readonly isBeforeSampled: boolean;
}

export interface Change {
  readonly row: PatternRow;
  readonly change: 'new' | 'gone' | 'surging';
  /** The count that the row would have at its usual rate in the earlier period. */
  readonly expected: number;
  readonly score: number;
}

/** Traffic swings by less than this without anything being wrong. */
const surgeFactor = 3;
/** The minimum log-likelihood ratio for each kind of change. Chance gives a ratio of 10 about once in 100,000 times. */
const evidence = { new: 6, gone: 8, surging: 10 };
/** A pattern that is absent from an unsampled earlier period of this length is new, even if it has only one line. */
const longMs = 10 * 60_000;
const stepsBefore = 20;
/** An excess of fewer lines than this in a step counts as chance, not as a burst. */
const burstLines = 5;
const severities: Readonly<Record<string, number>> = { fatal: 16, critical: 16, error: 8, warn: 3 };

export function changesOf(rows: readonly PatternRow[], lengths: Lengths): Change[] {
  if (lengths.beforeMs === 0 || lengths.nowMs === 0) return [];
  const usual = {
    now: meanWeight(rows.flatMap(({ lines }) => lines)) ?? 1,
    before: meanWeight(rows.flatMap(({ linesBefore }) => linesBefore)) ?? 1,
  };
  const changes = rows.flatMap((row) => changeOf(row, lengths, usual) ?? []);
  return withCauseFirst(changes.sort((a, b) => b.score - a.score || (a.row.pattern < b.row.pattern ? -1 : 1)));
}

const meanWeight = (lines: readonly SampledLine[]): number | undefined =>
  lines.length === 0 ? undefined : totalWeightOf(lines) / lines.length;

/** The evidence is computed from the lines that were read, because scaling a sample up does not make it more certain. */
function changeOf(row: PatternRow, lengths: Lengths, usual: { now: number; before: number }): Change | undefined {
  const { lines, linesBefore } = row;
  const { nowMs, beforeMs } = lengths;
  const level = levelOf(shownLines(row));
  const severity = Object.hasOwn(severities, level) ? (severities[level] as number) : 1;
  const weightNow = meanWeight(lines) ?? usual.now;
  const weightBefore = meanWeight(linesBefore) ?? usual.before;
  const exposure = nowMs / weightNow;
  const against = (count: number, lengthMs: number): { expected: number; ratio: number } => ({
    expected: (count * nowMs) / lengthMs,
    ratio: likelihoodRatio(lines.length, count / weightBefore, exposure / (exposure + lengthMs / weightBefore)),
  });
  if (linesBefore.length === 0) {
    const { ratio } = against(0, beforeMs);
    const isNew = ratio >= evidence.new || (beforeMs >= longMs && !lengths.isBeforeSampled);
    return isNew ? { row, change: 'new', expected: 0, score: ratio * severity } : undefined;
  }
  const stepMs = beforeMs / stepsBefore;
  const steps = trendOf(linesBefore, -beforeMs, stepMs, stepsBefore).sort((a, b) => a - b);
  const median = steps[stepsBefore / 2 - 1] as number;
  if (lines.length === 0) {
    // The median rate must give evidence too, so that a burst that has ended is not reported as gone.
    const { expected, ratio } = against(totalWeightOf(linesBefore), beforeMs);
    const isGone = Math.min(ratio, (median * exposure) / stepMs) >= evidence.gone;
    return isGone ? { row, change: 'gone', expected, score: ratio } : undefined;
  }
  // Bursts of warnings and errors are excluded from the usual rate, because they were incidents. Bursts of other lines
  // may be normal.
  const calm =
    severity === 1 ? steps : steps.filter((count) => count <= surgeFactor * median + burstLines * weightBefore);
  const calmCount = calm.reduce((sum, count) => sum + count, 0);
  const { expected, ratio } = against(Math.max(weightBefore, calmCount), calm.length * stepMs);
  const isSurging = totalWeightOf(lines) >= surgeFactor * expected && ratio >= evidence.surging;
  return isSurging ? { row, change: 'surging', expected, score: ratio * severity } : undefined;
}

/**
 * Returns the log-likelihood ratio of a rate for each period against one common rate, which would put `share` of the
 * lines into the current period.
 */
function likelihoodRatio(now: number, before: number, share: number): number {
  const term = (seen: number, part: number): number =>
    seen === 0 ? 0 : seen * Math.log(seen / ((now + before) * part));
  return term(now, share) + term(before, 1 - share);
}

/** Changes whose score is at least this share of the highest are treated as one incident. */
const incident = { scoreShare: 0.6, changesMax: 8 };

/**
 * Each caller logs a failure again, so its effects are about as frequent as the failure. The change whose lines the
 * others follow closely is taken as the cause.
 */
function withCauseFirst(ranked: readonly Change[]): Change[] {
  const least = incident.scoreShare * (ranked[0]?.score ?? 0);
  const top = ranked.slice(0, incident.changesMax).filter(({ score }) => score >= least);
  const times = top.map(({ row }) => row.lines.map(({ offsetMs }) => offsetMs).sort((a, b) => a - b));
  const followers = times.map((own) => times.filter((other) => 2 * lagMs(own, other) < lagMs(other, own)).length);
  const order = [...top.keys()].sort((a, b) => (followers[b] as number) - (followers[a] as number));
  return [...order.map((index) => top[index] as Change), ...ranked.slice(top.length)];
}

/** Returns the median time from a line of `leading` to the next line of `following`. Both lists must be ascending. */
function lagMs(leading: readonly number[], following: readonly number[]): number {
  let next = 0;
  const lags = leading.map((timeMs) => {
    while ((following[next] ?? Infinity) < timeMs) next += 1;
    return (following[next] ?? Number.MAX_VALUE) - timeMs;
  });
  return lags.sort((a, b) => a - b)[Math.floor(lags.length / 2)] ?? Number.MAX_VALUE;
}
