/** Applies matching records to a rule's alerts, and raises the server's own alerts about a rule. */
import { bytesOfLabels, labelFingerprint, fixedLabels, joinLabels } from '../common/labels.js';
import { alertLimits } from '../common/limits.js';
import type { LabelSet } from '../common/ports.js';
import type { RuleMatches } from '../common/queries.js';
import type { AlertDraft } from './draft.js';
import type { SamplePosition, StoredAlert } from './entries.js';
import { alertsMaxOf, type Rule } from './rule.js';

/** How long the alert about missed records fires. */
const missedMs = 15 * 60_000;
/** How long the alert about a lost evaluation fires at least. Alertmanager drops one that ends within its `group_wait`. */
const lostMs = 2 * 60_000;
const troubleNames = { failing: 'LogboomRuleFailing', missed: 'LogboomRuleMissedRecords' } as const;

export interface Counted {
  readonly matches: RuleMatches;
  /** The rule's labels, expanded. Undefined if the records are beyond a limit. */
  readonly labels: LabelSet | undefined;
}

export const placeOf = ({ topic, shard, seq, timeUnixMs }: SamplePosition): SamplePosition => ({
  topic,
  shard,
  seq,
  timeUnixMs,
});

/** Past a limit, records count toward the rule's overflow alert, so that every match raises some alert. */
export function countMatches(draft: AlertDraft, rule: Rule, all: readonly Counted[]): void {
  const active = draft.activeOf(rule);
  const named = (labels: LabelSet): LabelSet => joinLabels(labels, { alertname: rule.name });
  const fits = (labels: LabelSet): boolean => {
    if (active.has(labelFingerprint(labels))) return true;
    const own = [...active.values()].filter(({ trouble }) => trouble === undefined).length;
    const hasCapacity = own === 0 || (own < alertsMaxOf(rule) && draft.activeCount < alertLimits.alerts);
    return hasCapacity && bytesOfLabels(labels) <= alertLimits.labelBytes;
  };
  for (const { matches, labels: expanded } of all) {
    const isOwn = expanded !== undefined && fits(named(expanded));
    const labels = named(isOwn ? expanded : { ...fixedLabels(rule.labels), alert_overflow: 'true' });
    const fingerprint = labelFingerprint(labels);
    const before = active.get(fingerprint);
    const { fromMs, toMs } = before?.span ?? matches;
    const counted = {
      value: String(Number(before?.value ?? 0) + matches.count),
      quietSinceMs: draft.nowMs,
      span: { fromMs: Math.min(fromMs, matches.fromMs), toMs: Math.max(toMs, matches.toMs) },
      samples: firstAndLast([...(before?.samples ?? []), ...matches.samples.map(placeOf)]),
    };
    if (before === undefined) {
      const source = (isOwn && matches.labels) || {};
      const { nowMs } = draft;
      active.set(
        fingerprint,
        draft.add(rule, { fingerprint, labels, source, activeMs: nowMs, firedMs: nowMs, ...counted }),
      );
    } else {
      active.set(fingerprint, { ...before, ...counted });
      draft.update(rule, { ...before, ...counted });
    }
  }
}

/** Keeps the records that started the alert, and the latest record. */
const firstAndLast = (samples: readonly SamplePosition[]): readonly SamplePosition[] =>
  samples.filter((_, index) => index < alertLimits.samples - 1 || index === samples.length - 1);

/** Returns the time at which the alert resolves unless another record matches. */
export function quietUntilMs(rule: Rule, { trouble, quietSinceMs = Infinity }: StoredAlert): number {
  return quietSinceMs + (trouble === 'missed' ? missedMs : rule.keepFiringForMs);
}

export function troubleOf(alerts: Iterable<StoredAlert>, trouble: StoredAlert['trouble']): StoredAlert | undefined {
  return [...alerts].find((alert) => alert.trouble === trouble && alert.resolvedMs === undefined);
}

/** @param missed the number of missed records, which is added to the alert's value */
export function raiseTrouble(draft: AlertDraft, rule: Rule, problem: string, missed?: number): void {
  const trouble = missed === undefined ? 'failing' : 'missed';
  const before = troubleOf(draft.activeOf(rule).values(), trouble);
  const { nowMs } = draft;
  const now = {
    source: { problem },
    value: String(missed === undefined ? 1 : missed + Number(before?.value ?? 0)),
    quietSinceMs: missed === undefined ? undefined : nowMs,
  };
  if (before !== undefined) return draft.update(rule, { ...before, ...now });
  // The rule's own labels route this alert to the people who would have received the rule's alerts.
  const labels = joinLabels(fixedLabels(rule.labels), {
    alertname: troubleNames[trouble],
    rule_namespace: rule.namespace,
    rule_group: rule.group,
    rule: rule.name,
  });
  draft.add(rule, { ...now, trouble, labels, fingerprint: labelFingerprint(labels), activeMs: nowMs, firedMs: nowMs });
}

/** Raises the alert about a failing rule, and keeps it up even if the next evaluation works. */
export function raiseLoss(draft: AlertDraft, rule: Rule, problem: string): void {
  const alertOf = (): StoredAlert | undefined => troubleOf(draft.activeOf(rule).values(), 'failing');
  // A rule that fails at every tick writes only now and then.
  if (Math.abs(draft.nowMs - (alertOf()?.quietSinceMs ?? 0)) < lostMs / 2) return;
  raiseTrouble(draft, rule, problem);
  draft.update(rule, { ...(alertOf() as StoredAlert), quietSinceMs: draft.nowMs });
}

export const isLossRecent = ({ quietSinceMs = 0 }: StoredAlert, nowMs: number): boolean =>
  Math.abs(nowMs - quietSinceMs) < lostMs;
