/**
 * The times at which metric rules are evaluated, and how far they have come. That is stored lazily for all rules, and
 * at once for a rule whose alerts change. So the next leader repeats only evaluations that changed nothing.
 */
import type { AlertDraft } from './draft.js';
import { keys, type AlertEntries } from './entries.js';
import type { Rule } from './rule.js';

/**
 * Returns the last tick at or before `timeMs`. The golden ratio spreads the ticks of consecutive ids evenly, the same on
 * every node.
 */
export function tickOf({ id, intervalMs }: Rule, timeMs: number): number {
  const phaseMs = Math.floor(((id * 0.618_033_988_75) % 1) * intervalMs);
  return Math.floor((timeMs - phaseMs) / intervalMs) * intervalMs + phaseMs;
}

export const tickAfter = (rule: Rule, timeMs: number): number => tickOf(rule, timeMs) + rule.intervalMs;

/** Returns the time up to which the rule's ticks are known to be evaluated. Below feature level 4 nothing is known. */
export function evaluatedUntilMs(entries: AlertEntries, { id, appliedMs, isRecording }: Rule): number | undefined {
  if (isRecording) return entries.recordings.ticks.get(id)?.atMs ?? appliedMs;
  const { evaluated } = entries;
  return evaluated && Math.max(evaluated.behind[id] ?? Math.max(evaluated.untilMs, appliedMs), entries.tickOf(id) ?? 0);
}

/** @param doneMs returns what the evaluating node knows of a rule */
export function storeEvaluated(draft: AlertDraft, doneMs: (rule: Rule) => number | undefined): void {
  const { entries, nowMs } = draft;
  const behind: Record<number, number> = {};
  for (const rule of entries.rules.values()) {
    if (rule.plan.kind !== 'metric' || rule.isRecording) continue;
    const untilMs = doneMs(rule) ?? evaluatedUntilMs(entries, rule) ?? nowMs;
    if (tickAfter(rule, untilMs) <= nowMs) behind[rule.id] = untilMs;
    // A time from a clock that was ahead would hide the missed ticks until that time.
    if ((entries.tickOf(rule.id) ?? 0) > nowMs) draft.set(keys.tick(rule.id), nowMs);
  }
  draft.set(keys.evaluated, { untilMs: nowMs, behind });
}
