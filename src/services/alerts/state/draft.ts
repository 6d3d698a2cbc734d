/** One change of `@alerts` while it is planned. Every change of an alert goes through it, so that each is recorded and cleaned up. */
import { assert } from '../../../lib/base/assert.js';
import { fixedLabels } from '../common/labels.js';
import { isActive, keys, stateOf } from './entries.js';
import type { AlertEntries, AlertsState, RuleState, StateChange, StoredAlert, AlertTableValue } from './entries.js';
import { readsChanges, type Rule } from './rule.js';
import { isAwaited, type Addressee } from './silences.js';

/** The limit on entries that wait for the change topic. Beyond it, further changes are not recorded. */
const changesMax = 10_000;
/**
 * The limit on the stored occurrences of an alert that flaps while a receiver is down. Beyond it, the oldest two are
 * merged.
 */
const waitingTimesMax = 5;
const stateOrder = { pending: 0, firing: 1, resolved: 2 } as const;

export type NewAlert = Omit<StoredAlert, 'ruleId' | 'serial' | 'taken'>;

export class AlertDraft {
  readonly entries: AlertEntries;
  readonly epoch: number;
  readonly revision: number;
  readonly nowMs: number;
  readonly sender: number | undefined;
  readonly #receivers: readonly Addressee[];
  readonly #edits = new Map<string, AlertTableValue | undefined>();
  readonly #alerts = new Map<number, Map<string, StoredAlert>>();
  readonly #changes: StateChange[] = [];
  #activeCount: number;

  constructor(
    { entries, epoch, revision }: AlertsState,
    nowMs: number,
    receivers: readonly Addressee[],
    sender?: number,
  ) {
    this.entries = entries;
    this.epoch = epoch;
    this.revision = revision;
    this.nowMs = nowMs;
    this.sender = sender;
    this.#receivers = receivers;
    this.#activeCount = entries.activeCount;
  }

  /** The number of pending and firing alerts in the cluster. */
  get activeCount(): number {
    return this.#activeCount;
  }

  get isEmpty(): boolean {
    return this.#edits.size === 0;
  }

  /** Returns the rule's pending and firing alerts, by fingerprint. */
  activeOf(rule: Rule): Map<string, StoredAlert> {
    const alerts = (this.#alerts.get(rule.id) ?? this.entries.alertsOf(rule.id)).values();
    return new Map([...alerts].filter(isActive).map((alert) => [alert.fingerprint, alert]));
  }

  set(key: string, value: AlertTableValue | undefined): void {
    this.#edits.set(key, value);
  }

  add(rule: Rule, alert: NewAlert): StoredAlert {
    const added = { ...alert, ruleId: rule.id, serial: this.revision, taken: {} };
    this.#put(rule, added);
    return added;
  }

  /** An alert that has resolved is removed once every receiver knows. */
  update(rule: Rule, alert: StoredAlert): void {
    const key = keys.alert(alert);
    assert(alert.ruleId === rule.id, () => `${key} is changed by rule ${rule.id}`);
    const from = stateOf(this.#alertsOf(rule.id).get(key) ?? alert);
    const to = stateOf(alert);
    assert(stateOrder[from] <= stateOrder[to], () => `${key} goes back from ${from} to ${to}`);
    this.#put(rule, alert);
  }

  /** A firing alert resolves, and a pending one is forgotten. */
  end(rule: Rule, alert: StoredAlert, atMs = this.nowMs): void {
    assert(isActive(alert), () => `${keys.alert(alert)} ends at ${atMs}, but has resolved at ${alert.resolvedMs}`);
    if (alert.firedMs === undefined) {
      this.#record(rule, alert, 'inactive');
      return this.remove(alert);
    }
    // Clocks of nodes differ, and Alertmanager refuses an alert that ends before it starts.
    this.update(rule, { ...alert, resolvedMs: Math.max(atMs, alert.firedMs) });
    const times = [...this.#alertsOf(rule.id).values()].filter((each) => each.fingerprint === alert.fingerprint);
    const [oldest, next] = times.sort((a, b) => a.serial - b.serial);
    if (times.length <= waitingTimesMax || oldest === undefined || next === undefined) return;
    this.remove(oldest);
    const value = next.span === undefined ? next.value : String(Number(oldest.value) + Number(next.value));
    const { activeMs, firedMs } = oldest;
    this.update(rule, { ...next, value, activeMs, firedMs });
  }

  remove(alert: StoredAlert): void {
    this.#store(alert, undefined);
  }

  /** Records the topics that the rule's alerts come from, which decide who may see the alerts. */
  addTopics(rule: Rule, topics: readonly string[]): void {
    const state = this.#stateOf(rule.id);
    const all = new Set([...(state?.topics ?? []), ...topics]);
    const hasAlerts = (this.#alerts.get(rule.id) ?? this.entries.alertsOf(rule.id)).size > 0;
    if (hasAlerts && all.size > (state?.topics.length ?? 0))
      this.set(keys.rule(rule.id), { ...state, topics: [...all] });
  }

  /**
   * Keeps a copy of a deleted rule that has alerts. Its alerts are ended later, a few at a time, so that a deletion is
   * never too large.
   */
  retire(rule: Rule): void {
    if (this.entries.alertsOf(rule.id).size === 0) return;
    this.set(keys.rule(rule.id), { topics: this.#stateOf(rule.id)?.topics ?? [], deleted: rule });
  }

  discard(): void {
    this.#edits.clear();
    this.#alerts.clear();
    this.#changes.length = 0;
  }

  finish(): ReadonlyMap<string, AlertTableValue | undefined> {
    assert(this.#activeCount >= 0, () => `revision ${this.revision} leaves ${this.#activeCount} active alerts`);
    for (const [ruleId, alerts] of this.#alerts) {
      if (alerts.size === 0 && this.#stateOf(ruleId) !== undefined) this.set(keys.rule(ruleId), undefined);
    }
    if (this.#changes.length > 0 && this.entries.changes.size < changesMax)
      this.set(keys.changes(this.revision), this.#changes);
    return this.#edits;
  }

  #stateOf(ruleId: number): RuleState | undefined {
    const key = keys.rule(ruleId);
    return this.#edits.has(key) ? (this.#edits.get(key) as RuleState | undefined) : this.entries.stateOf(ruleId);
  }

  #alertsOf(ruleId: number): Map<string, StoredAlert> {
    const alerts = this.#alerts.get(ruleId) ?? new Map(this.entries.alertsOf(ruleId));
    this.#alerts.set(ruleId, alerts);
    return alerts;
  }

  #put(rule: Rule, alert: StoredAlert): void {
    const before = this.#alertsOf(rule.id).get(keys.alert(alert));
    if (before === undefined || stateOf(before) !== stateOf(alert)) this.#record(rule, alert, stateOf(alert));
    const isDone = !isActive(alert) && !isAwaited(this.#receivers, this.entries, alert, this.nowMs, rule);
    this.#store(alert, isDone ? undefined : alert);
  }

  #store(which: StoredAlert, alert: StoredAlert | undefined): void {
    const key = keys.alert(which);
    const alerts = this.#alertsOf(which.ruleId);
    const before = alerts.get(key);
    if (before !== undefined && isActive(before)) this.#activeCount -= 1;
    if (alert !== undefined && isActive(alert)) this.#activeCount += 1;
    if (alert === undefined) alerts.delete(key);
    else alerts.set(key, alert);
    this.set(key, alert);
  }

  #record(rule: Rule, { fingerprint, labels: all }: StoredAlert, state: StateChange['state']): void {
    if (readsChanges(rule)) return;
    const { namespace, group, name } = rule;
    const labels = { ...fixedLabels(rule.labels), alertname: all['alertname'] ?? name };
    const { nowMs: timeMs, sender } = this;
    this.#changes.push({ timeMs, namespace, group, rule: name, fingerprint, state, labels, sender });
  }
}
