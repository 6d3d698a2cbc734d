/** Finds the rows that are new, gone or surging, and ranks them. */
import { levelOf, shownLines, trendOf, weightOf, type Line, type Row } from './rows.js';

export interface Lengths {
  readonly nowMs: number;
  readonly beforeMs: number;
  readonly isBeforeSampled: boolean;
}

export interface Change {
  readonly row: Row;
  readonly change: 'new' | 'gone' | 'surging';
  /** The count at the usual rate of the time before. */
  readonly expected: number;
  readonly score: number;
}

/** Traffic swings by less than this without anything being wrong. */
const surgeFactor = 3;
/** The least log-likelihood ratios. At 10, chance explains one in 100,000. */
const evidence = { new: 6, gone: 8, surging: 10 };
/** What is absent from this much time, all of it read, is new even with a single line. */
const longMs = 10 * 60_000;
const stepsBefore = 20;
/** Fewer lines than this in a step are chance, and no burst. */
const burstLines = 5;
const severities: Readonly<Record<string, number>> = { fatal: 16, critical: 16, error: 8, warn: 3 };

export function changesOf(rows: readonly Row[], lengths: Lengths): Change[] {
  if (lengths.beforeMs === 0 || lengths.nowMs === 0) return [];
  const usual = {
    now: meanWeight(rows.flatMap(({ lines }) => lines)) ?? 1,
    before: meanWeight(rows.flatMap(({ linesBefore }) => linesBefore)) ?? 1,
  };
  const changes = rows.flatMap((row) => changeOf(row, lengths, usual) ?? []);
  return withCauseFirst(changes.sort((a, b) => b.score - a.score || (a.row.pattern < b.row.pattern ? -1 : 1)));
}

const meanWeight = (lines: readonly Line[]): number | undefined =>
  lines.length === 0 ? undefined : weightOf(lines) / lines.length;

/** The evidence is in the lines that were read: an estimate from a sample is no surer for being large. */
function changeOf(row: Row, lengths: Lengths, usual: { now: number; before: number }): Change | undefined {
  const { lines, linesBefore } = row;
  const { nowMs, beforeMs } = lengths;
  const level = levelOf(shownLines(row));
  const severity = Object.hasOwn(severities, level) ? (severities[level] as number) : 1;
  const [weightNow, weightBefore] = [meanWeight(lines) ?? usual.now, meanWeight(linesBefore) ?? usual.before];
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
    // By the median, since a burst that is over has not gone missing.
    const { expected, ratio } = against(weightOf(linesBefore), beforeMs);
    const isGone = Math.min(ratio, (median * exposure) / stepMs) >= evidence.gone;
    return isGone ? { row, change: 'gone', expected, score: ratio } : undefined;
  }
  // An earlier incident does not make errors usual. Of other lines, bursts may be.
  const calm =
    severity === 1 ? steps : steps.filter((count) => count <= surgeFactor * median + burstLines * weightBefore);
  const calmCount = calm.reduce((sum, count) => sum + count, 0);
  const { expected, ratio } = against(Math.max(weightBefore, calmCount), calm.length * stepMs);
  const isSurging = weightOf(lines) >= surgeFactor * expected && ratio >= evidence.surging;
  return isSurging ? { row, change: 'surging', expected, score: ratio * severity } : undefined;
}

/** Of two rates against one, which would put `share` of the lines into the range. */
function likelihoodRatio(now: number, before: number, share: number): number {
  const term = (seen: number, part: number): number =>
    seen === 0 ? 0 : seen * Math.log(seen / ((now + before) * part));
  return term(now, share) + term(before, 1 - share);
}

/** Changes this near to the strongest are taken for one incident. */
const incident = { scoreShare: 0.6, changesMax: 8 };

/** A failure is logged again by each caller, about as often. The cause is the one whose lines the others follow closely. */
function withCauseFirst(ranked: readonly Change[]): Change[] {
  const least = incident.scoreShare * (ranked[0]?.score ?? 0);
  const top = ranked.slice(0, incident.changesMax).filter(({ score }) => score >= least);
  const times = top.map(({ row }) => row.lines.map(({ offsetMs }) => offsetMs).sort((a, b) => a - b));
  const followers = times.map((own) => times.filter((other) => 2 * lagMs(own, other) < lagMs(other, own)).length);
  const order = [...top.keys()].sort((a, b) => (followers[b] as number) - (followers[a] as number));
  return [...order.map((index) => top[index] as Change), ...ranked.slice(top.length)];
}

/** The median time from a line of `leading` to the next line of `following`. Both are ascending. */
function lagMs(leading: readonly number[], following: readonly number[]): number {
  let next = 0;
  const lags = leading.map((timeMs) => {
    while ((following[next] ?? Infinity) < timeMs) next += 1;
    return (following[next] ?? Number.MAX_VALUE) - timeMs;
  });
  return lags.sort((a, b) => a - b)[Math.floor(lags.length / 2)] ?? Number.MAX_VALUE;
}
