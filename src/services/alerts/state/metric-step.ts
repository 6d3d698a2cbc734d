/** Applies one evaluation of a metric query to a rule's alerts. The semantics are those of Prometheus. */
import type { LabelSet } from '../common/ports.js';
import type { AlertDraft } from './draft.js';
import type { SamplePosition, StoredAlert } from './entries.js';
import type { Rule } from './rule.js';

/** A series of the result. */
export interface SeenSeries {
  readonly labels: LabelSet;
  readonly source: LabelSet;
  readonly value: number;
  /** The time at which the series reappeared, if it was absent during a period without evaluations. */
  readonly sinceMs?: number | undefined;
  readonly found?: { readonly samples: readonly SamplePosition[]; readonly leaf: number } | undefined;
}

export interface RuleEvaluation {
  readonly atMs: number;
  /** The series of the result, by fingerprint. */
  readonly seen: ReadonlyMap<string, SeenSeries>;
  /** The values of the previous evaluation, which are not stored. */
  readonly lastValues: ReadonlyMap<string, number>;
}

/** Whether the series fires once this evaluation is applied. */
export function willFire(rule: Rule, alert: StoredAlert | undefined, seen: SeenSeries, atMs: number): boolean {
  return alert?.firedMs !== undefined || atMs - activeSince(alert, seen, atMs) >= rule.forMs;
}

const activeSince = (alert: StoredAlert | undefined, { sinceMs = 0 }: SeenSeries, atMs: number): number =>
  Math.min(atMs, Math.max(alert?.activeMs ?? atMs, sinceMs));

/**
 * Applying the same evaluation again changes nothing, so it can be applied in parts. Returns whether alerts are left to
 * change.
 */
export function stepMetric(draft: AlertDraft, rule: Rule, evaluation: RuleEvaluation, changesMax: number): boolean {
  const active = draft.activeOf(rule);
  let changes = 0;
  for (const fingerprint of new Set([...evaluation.seen.keys(), ...active.keys()])) {
    if (changes === changesMax) return true;
    const alert = active.get(fingerprint);
    const seen = evaluation.seen.get(fingerprint);
    if (alert?.trouble !== undefined) continue;
    if (seen !== undefined) changes += Number(stepPresent(draft, rule, { fingerprint, alert, seen }, evaluation.atMs));
    else if (alert !== undefined) changes += Number(stepAbsent(draft, rule, alert, evaluation));
  }
  return false;
}

interface Present {
  readonly fingerprint: string;
  readonly alert: StoredAlert | undefined;
  readonly seen: SeenSeries;
}

function stepPresent(draft: AlertDraft, rule: Rule, { fingerprint, alert, seen }: Present, atMs: number): boolean {
  const { labels, source, found } = seen;
  const firedMs = alert?.firedMs ?? (willFire(rule, alert, seen, atMs) ? atMs : undefined);
  const activeMs = alert?.firedMs === undefined ? activeSince(alert, seen, atMs) : alert.activeMs;
  const now = { fingerprint, labels, source, value: String(seen.value), activeMs, firedMs, ...found };
  if (alert === undefined) {
    draft.add(rule, now);
    return true;
  }
  const isSame =
    firedMs === alert.firedMs &&
    activeMs === alert.activeMs &&
    alert.quietSinceMs === undefined &&
    (found === undefined || alert.samples !== undefined);
  if (!isSame) draft.update(rule, { ...alert, ...now, quietSinceMs: undefined });
  return !isSame;
}

function stepAbsent(draft: AlertDraft, rule: Rule, alert: StoredAlert, { atMs, lastValues }: RuleEvaluation): boolean {
  // A time from a clock that was ahead would keep the alert firing until that time.
  const quietSinceMs = Math.min(alert.quietSinceMs ?? atMs, atMs);
  const last = { ...alert, quietSinceMs, value: String(lastValues.get(alert.fingerprint) ?? alert.value) };
  if (alert.firedMs === undefined || atMs - quietSinceMs >= rule.keepFiringForMs) draft.end(rule, last, atMs);
  else if (alert.quietSinceMs !== quietSinceMs) draft.update(rule, last);
  else return false;
  return true;
}
