/** A rule as its form holds it. What the user does not touch comes back as it was. */
import type { Rule, Texts } from '../../alerts/alerts.js';

export type Pair = readonly [name: string, value: string];

export interface Draft {
  readonly name: string;
  /** A search, or LogQL. */
  readonly text: string;
  readonly pendingFor: string;
  readonly keepFiringFor: string;
  readonly labels: readonly Pair[];
  readonly annotations: readonly Pair[];
}

const unitsMs: Readonly<Record<string, number>> = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 };

export const durationPattern = String.raw`0|(\d{1,7}(ms|[dhms]) ?)*`;

function durationText(ms = 0): string {
  let [text, rest] = ['', ms];
  for (const [unit, unitMs] of Object.entries(unitsMs)) {
    if (rest >= unitMs) text += `${Math.floor(rest / unitMs)}${unit}`;
    rest %= unitMs;
  }
  return text;
}

const durationMsOf = (text: string): number =>
  [...text.matchAll(/(\d+)(ms|[dhms])/g)].reduce(
    (sum, [, count, unit = '']) => sum + Number(count) * (unitsMs[unit] ?? 0),
    0,
  );

export const draftOf = (rule: Rule): Draft => ({
  name: rule.alert,
  text: rule.expr,
  pendingFor: durationText(rule.for_ms),
  keepFiringFor: durationText(rule.keep_firing_for_ms),
  labels: Object.entries(rule.labels ?? {}),
  annotations: Object.entries(rule.annotations ?? {}),
});

const textsOf = (pairs: readonly Pair[]): Texts => Object.fromEntries(pairs.filter(([name]) => name !== ''));

/** @param isMetric a rule on a log query cannot wait */
export const ruleOf = (before: Rule, draft: Draft, expr: string, isMetric: boolean): Rule => ({
  ...before,
  alert: draft.name === before.alert ? draft.name : draft.name.trim(),
  expr,
  for_ms: isMetric ? durationMsOf(draft.pendingFor) : 0,
  keep_firing_for_ms: durationMsOf(draft.keepFiringFor),
  labels: textsOf(draft.labels),
  annotations: textsOf(draft.annotations),
});

/** @throws Error if one value would replace another */
export function requireUniqueKeys({ labels, annotations }: Draft): void {
  for (const [kind, pairs] of Object.entries({ labels, annotations })) {
    const names = pairs.map(([name]) => name);
    const repeated = names.find((name, at) => name !== '' && names.indexOf(name) < at);
    if (repeated !== undefined) throw new Error(`Two ${kind} are called "${repeated}". Rename or remove one.`);
  }
}
