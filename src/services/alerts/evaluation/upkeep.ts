/** The periodic maintenance of alerts. Each function does a bounded amount of work, and is called again. */
import { alertLimits } from '../common/limits.js';
import {
  isActive,
  keys,
  type AlertEntries,
  type StoredAlert,
  type StoredSilence,
  type Taken,
} from '../state/entries.js';
import { isLossRecent, raiseTrouble, troubleOf } from '../state/log-step.js';
import { rulesOf, type Rule } from '../state/rule.js';
import { alertsUnder, isAbout, isAwaited, isOver } from '../state/silences.js';
import type { RuleHealthTracker } from './health.js';
import { alertsPerChange, change, nowMsOf, type TermParts } from './parts.js';

const recordedAtOnce = 500;

/** Raises an alert for each rule that has failed for a while, and resolves it when the rule works again. */
export async function reportFailures(
  parts: TermParts,
  entries: AlertEntries,
  health: RuleHealthTracker,
): Promise<void> {
  const isMended = (alert: StoredAlert): boolean =>
    health.isHealthy(alert.ruleId) && !isLossRecent(alert, nowMsOf(parts));
  const due = [...entries.rules.keys()].filter((id) => {
    const alert = troubleOf(entries.alertsOf(id).values(), 'failing');
    return alert === undefined ? health.lastingProblem(id) !== undefined : isMended(alert);
  });
  if (due.length === 0) return;
  await change(parts, (draft) => {
    for (const rule of due.slice(0, alertsPerChange(parts)).flatMap((id) => draft.entries.rules.get(id) ?? [])) {
      const alert = troubleOf(draft.activeOf(rule).values(), 'failing');
      const problem = health.lastingProblem(rule.id);
      if (alert === undefined && problem !== undefined) raiseTrouble(draft, rule, problem);
      else if (alert !== undefined && isMended(alert)) draft.end(rule, alert);
    }
  });
}

/** Ends the alerts of deleted rules, and removes resolved ones that wait for no receiver, or that are the oldest of too many. */
export async function sweepAlerts(parts: TermParts, entries: AlertEntries): Promise<void> {
  const all = [...entries.alerts.values()];
  const resolved = all.filter((alert) => !isActive(alert));
  const nowMs = nowMsOf(parts);
  const waiting = resolved.filter((alert) => isAwaited(parts.receivers, entries, alert, nowMs));
  const excess = Math.max(0, waiting.length - alertLimits.alerts);
  const dropped = new Set(excess === 0 ? [] : waiting.toSorted((a, b) => a.serial - b.serial).slice(0, excess));
  const kept = new Set(waiting.filter((alert) => !dropped.has(alert)));
  const due = all
    .filter((alert) => (isActive(alert) ? !entries.rules.has(alert.ruleId) : !kept.has(alert)))
    .slice(0, alertsPerChange(parts));
  if (due.length === 0) return;
  await change(parts, (draft) => {
    for (const alert of due.flatMap((each) => draft.entries.alerts.get(keys.alert(each)) ?? [])) {
      const rule = draft.entries.ruleOf(alert);
      if (rule !== undefined && isActive(alert)) draft.end(rule, alert);
      else draft.remove(alert);
    }
  });
  const count = due.filter((alert) => dropped.has(alert)).length;
  if (count === 0) return;
  parts.metrics.dropped.add(count);
  parts.environment.logger.warn('resolved alerts are dropped, because too many wait for a receiver', { count });
}

/**
 * Removes the silences that are over, or whose rule has gone with all its alerts. The alerts that still fire are marked
 * first, so that every receiver is told of them again, also after a failover.
 */
export async function sweepSilences(parts: TermParts, entries: AlertEntries): Promise<void> {
  for (const key of entries.silences.keys()) {
    const dueIn = (state: AlertEntries): StoredSilence | undefined => {
      const silence = state.silences.get(key);
      if (silence === undefined || isOver(silence, nowMsOf(parts))) return silence;
      const stored = state.groups.get(keys.group(silence.namespace, silence.group));
      const hasRule = stored !== undefined && rulesOf(stored).some((rule) => isAbout(silence, rule));
      return hasRule || alertsUnder(state, silence).length > 0 ? undefined : silence;
    };
    if (dueIn(entries) === undefined) continue;
    // A resend to Alertmanager undoes that receiver's mark, so marking until none is left might never end.
    const marked = new Set<string>();
    for (let hasMore = true; hasMore;) {
      const told = await change(parts, (draft) => {
        const silence = dueIn(draft.entries);
        if (silence === undefined) return [];
        const left = alertsUnder(draft.entries, silence).filter(
          (alert) => isActive(alert) && Object.values(alert.taken).includes('firing') && !marked.has(keys.alert(alert)),
        );
        for (const alert of left.slice(0, alertsPerChange(parts))) {
          const taken = Object.fromEntries(Object.keys(alert.taken).map((name): [string, Taken] => [name, 'stale']));
          draft.update(draft.entries.ruleOf(alert) as Rule, { ...alert, taken });
        }
        if (left.length <= alertsPerChange(parts)) draft.set(key, undefined);
        return left;
      });
      for (const alert of told.slice(0, alertsPerChange(parts))) marked.add(keys.alert(alert));
      hasMore = told.length > alertsPerChange(parts);
    }
  }
}

/** Moves the changes of state from the table to their topic. */
export async function recordChanges(parts: TermParts, entries: AlertEntries, epoch: number): Promise<void> {
  while (entries.changes.size > 0) {
    const taken: string[] = [];
    let count = 0;
    const oldestFirst = [...entries.changes].sort(([a], [b]) => a.length - b.length || (a < b ? -1 : 1));
    for (const [key, changes] of oldestFirst) {
      if (count >= recordedAtOnce) break;
      // The ids come from the table, so that the next leader has the same. A key ends with the revision that has made it.
      const number = Number(key.slice(key.indexOf('/') + 1));
      const id = {
        sender: changes[0]?.sender ?? epoch,
        number,
        oldestOpen: number,
        sentMs: nowMsOf(parts),
        isRetry: false,
      };
      await parts.record(changes, (slot) => ({ ...id, slot }), parts.signal);
      taken.push(key);
      count += changes.length;
    }
    // After a compaction by another node the table reloads, and `entries` is no longer updated.
    const isSame = await change(parts, (draft) => {
      for (const key of taken) draft.set(key, undefined);
      return draft.entries === entries;
    });
    if (!isSame) return;
  }
}
