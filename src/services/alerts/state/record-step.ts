/** Turns one evaluation of a recording rule into numbered samples. Within a series, their times only go up. */
import { LogboomError } from '../../../lib/base/errors.js';
import { joinLabels, withClassicNames } from '../common/labels.js';
import { alertLimits } from '../common/limits.js';
import type { LabelSet, TemplateData } from '../common/ports.js';
import type { AlertDraft } from './draft.js';
import { recordingKeys, type RecordedTick, type SampleRecord, type StoredSeries } from './recordings.js';
import type { Rule } from './rule.js';

/** A record of this many samples fits into the smallest batch. */
const samplesPerRecord = 500;
/** A stored time that is further ahead comes from a wrong clock, and must not stop a rule until that time. */
const aheadMsMax = 3_600_000;
/** While this much waits for the topic, evaluations fail. They are made up later. */
const outboxMax = { records: 10_000, samples: 200_000 };

type Samples = SampleRecord['samples'][number][];

/** As in Prometheus, the labels of a recording rule are not templates. */
export const recordedLabels = (rule: Rule, source: LabelSet): LabelSet =>
  joinLabels(withClassicNames(joinLabels(source, rule.labels)), { __name__: rule.name });

/**
 * Returns the number of series that are left out because another rule records them.
 * @param seen by `seriesKeyOf`
 * @throws LogboomError RULE_LIMIT_REACHED, QUEUE_FULL
 */
export function stepRecording(
  draft: AlertDraft,
  rule: Rule,
  atMs: number,
  seen: ReadonlyMap<string, TemplateData>,
): number {
  const { recordings, rules } = draft.entries;
  const timeMs = atMs - rule.queryOffsetMs;
  const follows = (lastMs = 0): boolean => timeMs > lastMs || lastMs > draft.nowMs + aheadMsMax;
  if (!follows(recordings.ticks.get(rule.id)?.timeMs)) return 0;
  const vanished = new Set(recordings.liveOf(rule.id));
  const samples: Samples = [];
  let added = 0;
  let foreign = 0;
  for (const [key, { labels, value }] of seen) {
    const known = recordings.seriesByKey.get(key);
    const id = known?.id ?? recordings.nextNumber + samples.length;
    if (known === undefined || !vanished.delete(known)) {
      const isForeign = known !== undefined && known.ended === undefined && rules.has(known.ruleId);
      foreign += Number(isForeign);
      if (isForeign || !follows(known && (known.ended?.timeMs ?? recordings.seenMsOf(known)))) continue;
      draft.set(recordingKeys.series(id), { id, ruleId: rule.id, labels });
      added += 1;
    }
    samples.push([id, String(value)]);
  }
  requireRoom(draft, added - vanished.size);
  draft.set(recordingKeys.tick(rule.id), { atMs, timeMs });
  emit(draft, { metric: rule.name, timeMs }, samples, vanished);
  return foreign;
}

/** Marks the series of a deleted rule as stale. */
export function endRecording(draft: AlertDraft, ruleId: number, last: RecordedTick): void {
  const live = draft.entries.recordings.liveOf(ruleId);
  const timeMs = last.timeMs + Math.max(1, draft.nowMs - last.atMs);
  emit(draft, { metric: live[0]?.labels['__name__'] ?? '', timeMs }, [], live);
  draft.set(recordingKeys.tick(ruleId), undefined);
}

function requireRoom({ entries: { recordings } }: AlertDraft, addedSeries: number): void {
  if (addedSeries > 0 && recordings.liveCount + addedSeries > alertLimits.series) {
    const message = `The cluster would record more than ${alertLimits.series} series. Aggregate by fewer labels.`;
    throw new LogboomError('RULE_LIMIT_REACHED', message);
  }
  const waiting = recordings.nextNumber - recordings.appendedNumber;
  if (recordings.outbox.size >= outboxMax.records || waiting >= outboxMax.samples)
    throw new LogboomError('QUEUE_FULL', `${waiting} samples wait for their topic. \`logboom status\` shows why.`);
}

function emit(
  draft: AlertDraft,
  { metric, timeMs }: Pick<SampleRecord, 'metric' | 'timeMs'>,
  values: Samples,
  vanished: Iterable<StoredSeries>,
): void {
  const { recordings } = draft.entries;
  const { next, epoch, fork } = recordings.countIn(draft.epoch);
  const samples = [...values];
  for (const series of vanished) {
    const ended = { seenMs: recordings.seenMsOf(series), timeMs, number: next + samples.length };
    draft.set(recordingKeys.series(series.id), { ...series, ended });
    samples.push([series.id, null]);
  }
  for (let at = 0; at < samples.length; at += samplesPerRecord) {
    const record = { metric, timeMs, epoch, first: next + at, samples: samples.slice(at, at + samplesPerRecord) };
    draft.set(recordingKeys.record(record.first), { ...record, sender: draft.sender });
  }
  if (samples.length > 0) draft.set(recordingKeys.count, { next: next + samples.length, epoch, fork });
}
