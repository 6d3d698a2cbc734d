/** Stores the results of recording rules, and removes the series that are no longer needed or whose records are erased. */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { bytesOfLabels } from '../common/labels.js';
import { alertLimits } from '../common/limits.js';
import type { TemplateData } from '../common/ports.js';
import type { AlertEntries } from '../state/entries.js';
import { endRecording, recordedLabels, stepRecording } from '../state/record-step.js';
import { recordingKeys, seriesKeyOf, type Recordings, type StoredSeries } from '../state/recordings.js';
import type { Rule } from '../state/rule.js';
import { tickOf } from '../state/ticks.js';
import { change, nowMsOf, readableBy, sameLabelsError, type TermParts } from './parts.js';

/** An ended series is remembered for this long, so that a rule that takes it over writes nothing before its end. */
const endedMs = 3_600_000;
const removedAtOnce = 1000;
/** After this many queries, an erasure removes ended series unchecked, so that a long outage cannot hold it up. */
const checksMax = 1000;
/** What a series and its sample add to a change besides the labels. */
const seriesOverheadBytes = 200;

/**
 * Stores the samples of a tick. An evaluation between two ticks only shows the rule's health.
 * @returns a description of the series that are left out
 * @throws LogboomError RULE_INVALID, RULE_LIMIT_REACHED
 */
export async function recordSeries(
  parts: TermParts,
  rule: Rule,
  atMs: number,
  series: readonly TemplateData[],
): Promise<string | undefined> {
  const fitting = series
    .map(({ labels, value }) => ({ labels: recordedLabels(rule, labels), value }))
    .filter(({ labels }) => bytesOfLabels(labels) <= alertLimits.labelBytes);
  const seen = new Map(fitting.map((each) => [seriesKeyOf(each.labels), each]));
  if (seen.size < fitting.length) throw sameLabelsError();
  // The next change may have to end all of these series and begin as many.
  const bytes = [...seen.keys()].reduce((sum, key) => sum + Buffer.byteLength(key) + seriesOverheadBytes, 0);
  if (2 * bytes > parts.table.changeBytesMax) {
    const message = `Its series take ${bytes} bytes, more than half of limits.batchBytes. Aggregate by fewer labels.`;
    throw new LogboomError('RULE_LIMIT_REACHED', message);
  }
  if (tickOf(rule, atMs) === atMs) {
    const foreign = await change(parts, (draft) =>
      draft.entries.rules.has(rule.id) ? stepRecording(draft, rule, atMs, seen) : 0,
    );
    if (foreign > 0) return `Another rule records ${foreign} of its series. Give one of them another name or label.`;
  }
  if (seen.size === series.length) return undefined;
  return `${series.length - seen.size} of its series got no sample, for having over ${alertLimits.labelBytes} bytes of labels. Aggregate by shorter labels.`;
}

const isNeeded = ({ destination }: TermParts, { checkpoint }: Recordings, { ended }: StoredSeries): boolean =>
  ended === undefined || (destination !== undefined && ended.number >= checkpoint.next);

/** Ends the series of deleted rules, and removes ended ones that no sample needs, or that are the oldest of too many. */
export async function sweepSeries(parts: TermParts, { recordings, rules }: AlertEntries): Promise<void> {
  for (const id of [...recordings.ticks.keys()].filter((each) => !rules.has(each)))
    await change(parts, (draft) => {
      const last = draft.entries.recordings.ticks.get(id);
      if (last !== undefined && !draft.entries.rules.has(id)) endRecording(draft, id, last);
    });
  const ended = [...recordings.series.values()].filter((series) => series.ended !== undefined);
  const excess = ended.length - alertLimits.series;
  const oldMs = nowMsOf(parts) - endedMs;
  if (excess > 0) ended.sort((a, b) => (a.ended?.number ?? 0) - (b.ended?.number ?? 0));
  const due = ended.filter(
    (series, index) => index < excess || ((series.ended?.timeMs ?? 0) < oldMs && !isNeeded(parts, recordings, series)),
  );
  await removeSeries(
    parts,
    due.map((series) => [series, recordings.seenMsOf(series)]),
  );
}

type Sighting = readonly [series: StoredSeries, seenMs: number];

/** A series that has had another value meanwhile stays. */
async function removeSeries(parts: TermParts, all: readonly Sighting[]): Promise<void> {
  for (let at = 0; at < all.length; at += removedAtOnce)
    await change(parts, (draft) => {
      const { recordings } = draft.entries;
      for (const [{ id }, seenMs] of all.slice(at, at + removedAtOnce)) {
        const series = recordings.series.get(id);
        if (series && recordings.seenMsOf(series) === seenMs) draft.set(recordingKeys.series(id), undefined);
      }
    });
}

/**
 * Removes the series whose labels may be derived from erased records. A series stays only if its rule still returns it
 * for the time of its last value. The evaluations from before the erasure must have ended.
 */
export async function scrubSeries(parts: TermParts): Promise<void> {
  const { recordings, rules } = (await parts.table.read(parts.signal)).entries;
  const all = [...recordings.series.values()].map((series): Sighting => [series, recordings.seenMsOf(series)]);
  const gone: Sighting[] = [];
  let checks = 0;
  let last: { rule: Rule; seenMs: number; keys: ReadonlySet<string> } | undefined;
  for (const [series, seenMs] of all.sort(([a, aMs], [b, bMs]) => a.ruleId - b.ruleId || aMs - bMs)) {
    const rule = rules.get(series.ruleId);
    const key = seriesKeyOf(series.labels);
    if (rule !== undefined && isNeeded(parts, recordings, series) && (!series.ended || checks < checksMax)) {
      if (key === seriesKeyOf(recordedLabels(rule, {}))) continue;
      if (last?.rule !== rule || last.seenMs !== seenMs) {
        last = { rule, seenMs, keys: await keysAt(parts, rule, seenMs) };
        checks += 1;
      }
      if (last.keys.has(key)) continue;
    }
    gone.push([series, seenMs]);
  }
  await removeSeries(parts, gone);
}

async function keysAt(parts: TermParts, rule: Rule, atMs: number): Promise<Set<string>> {
  const { queries, signal } = parts;
  try {
    const request = { expr: rule.expr, atMs, seriesMax: alertLimits.alertsPerRule };
    const { series } = await queries.evaluate(request, { signal, mayRead: readableBy(parts, rule) });
    return new Set(series.map(({ labels }) => seriesKeyOf(recordedLabels(rule, labels))));
  } catch (error) {
    // A broken rule must not hold up an erasure.
    if (isLogboomError(error) && !error.retryable && !signal.aborted) return new Set();
    throw error;
  }
}
