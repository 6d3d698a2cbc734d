/**
 * Sends the alerts to one receiver, at least once. Unless a silence holds it back, the receiver gets an alert's firing
 * before its resolution, however late.
 */
import { assert } from '../../../lib/base/assert.js';
import { orAborted } from '../../../lib/async/abort.js';
import { jitteredBackoffMs } from '../../../lib/async/backoff.js';
import type { AlertNotification, Receiver } from '../common/ports.js';
import { problemOf } from '../common/problems.js';
import { StatusError } from '../common/status-error.js';
import { isActive, keys, takenBy, type AlertEntries, type AlertsState, type StoredAlert } from '../state/entries.js';
import { owedTo, silencesOf } from '../state/silences.js';
import { alertsPerChange, change, nowMsOf, type TermParts } from './parts.js';
import type { Presenter, RuleAlert } from './presenter.js';
import type { Withdrawals } from './withdrawals.js';

const noticesMax = 64;
const retry = { minMs: 250, maxMs: 15_000 };
/** The pause after a 429 that names none, for a paced receiver. PagerDuty counts the events of the last minute. */
const throttledPauseMs = 60_000;
/** A receiver that asks for pauses is in order, until they add up to this without a success between them. */
const throttledMsMax = 10 * 60_000;
/**
 * Alertmanager notifies nobody of an alert that resolves within its `group_wait`. So when a firing is delivered late,
 * its resolution follows only after the alert's real duration, up to this limit.
 */
const heldMsMax = 2 * 60_000;
/**
 * A receiver with a resend interval up to this may have missed a resend during the failover, so it gets the alerts at
 * once. It also gets the resends during a silence, because it would otherwise announce that the alert has resolved.
 */
const forgetfulMs = 5 * 60_000;

interface Due extends RuleAlert {
  readonly state: 'firing' | 'resolved';
  /**
   * The alert has resolved, but another rule's alert with its labels has fired all along. For the receiver, nothing has
   * ended.
   */
  readonly isSuperseded: boolean;
  readonly isSilenced: boolean;
}

/** An alert that the receiver knows, or must be told of. */
interface Concern extends RuleAlert {
  readonly owed: Due['state'] | undefined;
  readonly isSilenced: boolean;
}

function outlasts(other: StoredAlert, { ruleId, resolvedMs = 0 }: StoredAlert): boolean {
  return other.ruleId !== ruleId && isActive(other) && (other.firedMs ?? Infinity) <= resolvedMs;
}

function assertSendable(due: readonly Due[], receiver: string): void {
  const { size } = new Set(due.map(({ alert }) => alert.fingerprint));
  assert(size === due.length, () => `${due.length} alerts for ${receiver} have only ${size} fingerprints`);
  for (const { alert, state, isSilenced } of due) {
    assert(
      state === 'firing' || (takenBy(alert, receiver) ?? (isSilenced ? 'firing' : 'resolved')) !== 'resolved',
      () => `${keys.alert(alert)} is sent to ${receiver} as resolved after ${takenBy(alert, receiver) ?? 'nothing'}`,
    );
  }
}

export class AlertSender {
  readonly receiver: Receiver;
  /** The last error since the last success, or an empty string. A request for a short pause does not count. */
  lastError = '';
  readonly #parts: TermParts;
  readonly #presenter: Presenter;
  readonly #withdrawals: Withdrawals;
  /** The time at which to resend the alerts that an earlier leader has sent. */
  readonly #firstResendMs: number;
  /** The monotonic time of the next resend, by fingerprint, because a receiver distinguishes alerts by nothing else. */
  readonly #resendMs = new Map<string, number>();
  /** The time at which the receiver accepted the firing, by the alert's key. */
  readonly #firingSentMs = new Map<string, number>();
  /** The number of failed attempts, by the alert's key. */
  readonly #attempts = new Map<string, number>();
  #failures = 0;
  #throttledMs = 0;
  #hasLoggedPause = false;
  /** The monotonic time before which no attempt is made. */
  #nextAttemptMs = 0;
  #idle = { revision: -1, untilMs: 0 };

  constructor(parts: TermParts, presenter: Presenter, withdrawals: Withdrawals, receiver: Receiver) {
    this.#parts = parts;
    this.#presenter = presenter;
    this.#withdrawals = withdrawals;
    this.receiver = receiver;
    const { resendMs } = receiver;
    this.#firstResendMs = parts.environment.clock.monotonicMs() + (resendMs > forgetfulMs ? resendMs : 0);
  }

  waiting(entries: AlertEntries): number {
    return [...entries.alerts.values()].filter((alert) => owedTo(this.receiver, entries, alert)).length;
  }

  /** Sends until nothing is due, or the next attempt must wait. */
  async round(): Promise<void> {
    const { table, signal, environment } = this.#parts;
    while (environment.clock.monotonicMs() >= this.#nextAttemptMs) {
      if (this.#next(await table.readApplied()).length === 0) return;
      // A node that has been deposed must not send what its successor has resolved.
      const reviewed = await this.#withdrawals.review(this.#next(await table.read(signal)), signal);
      // The choice follows the review, so that an alert in doubt does not hold up the others.
      const due = this.receiver.pace?.merges === false ? reviewed.slice(0, 1) : reviewed;
      if (due.length === 0) return;
      const notified = due.filter(({ isSuperseded }) => !isSuperseded);
      if (notified.length === 0 || (await this.#send(notified))) await this.#store(due);
    }
  }

  #next({ entries, revision }: AlertsState): Due[] {
    const nowMs = this.#parts.environment.clock.monotonicMs();
    if (this.#idle.revision === revision && nowMs < this.#idle.untilMs) return [];
    const byFingerprint = new Map<string, Concern[]>();
    for (const alert of entries.alerts.values()) {
      const rule = entries.ruleOf(alert);
      const owed = owedTo(this.receiver, entries, alert, rule);
      const isKnown = isActive(alert) && takenBy(alert, this.receiver.name) !== undefined;
      if (rule === undefined || (owed === undefined && !isKnown)) continue;
      const concern = { rule, alert, owed, isSilenced: silencesOf(entries, rule, alert).length > 0 };
      byFingerprint.set(alert.fingerprint, [...(byFingerprint.get(alert.fingerprint) ?? []), concern]);
    }
    for (const known of this.#resendMs.keys()) if (!byFingerprint.has(known)) this.#resendMs.delete(known);
    for (const map of [this.#firingSentMs, this.#attempts])
      for (const key of map.keys()) if (!entries.alerts.has(key)) map.delete(key);
    const due: (Due & { readonly rank: number })[] = [];
    let untilMs = Infinity;
    for (const concerns of byFingerprint.values()) {
      const { rule, alert, owed, isSilenced, atMs } = this.#firstOf(concerns);
      const state = owed ?? 'firing';
      const rank = 2 * (this.#attempts.get(keys.alert(alert)) ?? 0) + Number(owed === undefined);
      const isSuperseded = state === 'resolved' && concerns.some((other) => outlasts(other.alert, alert));
      if (atMs > nowMs) untilMs = Math.min(untilMs, atMs);
      else due.push({ rule, alert, state, isSuperseded, isSilenced, rank });
    }
    if (due.length === 0) this.#idle = { revision, untilMs };
    // A receiver may refuse one alert permanently. So each failure shrinks the batch, and the alerts with the fewest
    // failures go first.
    const count = Math.max(1, Math.min(alertsPerChange(this.#parts), noticesMax >> Math.min(2 * this.#failures, 8)));
    return due.sort((a, b) => a.rank - b.rank).slice(0, count);
  }

  /** Picks the next notification among the alerts that share one set of labels, and the time to send it. */
  #firstOf(concerns: Concern[]): Concern & { readonly atMs: number } {
    const orderOf = ({ alert, owed, isSilenced }: Concern): number =>
      !isActive(alert) ? 0 : owed !== undefined ? 1 : 2 + Number(isSilenced);
    const first = concerns.sort((a, b) => orderOf(a) - orderOf(b) || a.alert.serial - b.alert.serial)[0] as Concern;
    const { alert, owed, isSilenced } = first;
    if (owed === 'firing') return { ...first, atMs: 0 };
    if (owed === undefined && isSilenced && this.receiver.resendMs > forgetfulMs) return { ...first, atMs: Infinity };
    if (owed === undefined) return { ...first, atMs: this.#resendMs.get(alert.fingerprint) ?? this.#firstResendMs };
    const { firedMs = 0, resolvedMs = 0 } = alert;
    const heldUntilMs =
      (this.#firingSentMs.get(keys.alert(alert)) ?? -Infinity) + Math.min(resolvedMs - firedMs, heldMsMax);
    return { ...first, atMs: concerns.length > 1 ? 0 : heldUntilMs };
  }

  async #send(due: readonly Due[]): Promise<boolean> {
    const { environment, metrics, signal } = this.#parts;
    const { name, resendMs, pace } = this.receiver;
    assertSendable(due, name);
    const alerts = await this.#presenter.present(due, due.length, signal);
    const nowMs = nowMsOf(this.#parts);
    const notifications = alerts.map((alert, index): AlertNotification => {
      const { state, rule } = due[index] as Due;
      const notice = { ...alert, writtenAnnotations: rule.annotations };
      // Alertmanager would keep an alert that fired under a clock that was ahead until that time comes.
      if (state === 'resolved') return { ...notice, endsUnixMs: Math.min(alert.resolvedUnixMs, nowMs) };
      return { ...notice, state, resolvedUnixMs: 0, endsUnixMs: nowMs + 4 * Math.max(rule.intervalMs, resendMs) };
    });
    try {
      await orAborted(this.receiver.send(notifications, signal), signal);
    } catch (error) {
      signal.throwIfAborted();
      this.#noteFailure(due, error);
      metrics.notifications.add(1, { receiver: name, outcome: 'failed' });
      return false;
    }
    [this.#failures, this.#throttledMs, this.lastError] = [0, 0, ''];
    this.#nextAttemptMs = environment.clock.monotonicMs() + (pace?.intervalMs ?? 0);
    metrics.notifications.add(1, { receiver: name, outcome: 'ok' });
    return true;
  }

  #noteFailure(due: readonly Due[], error: unknown): void {
    const { clock, logger, random } = this.#parts.environment;
    const { name, pace } = this.receiver;
    const response = error instanceof StatusError ? error : undefined;
    const isThrottled = response?.status === 429;
    let pauseMs = Math.max(response?.retryAfterMs ?? 0, pace?.intervalMs ?? 0);
    if (isThrottled && pace !== undefined) {
      // The alerts are not to blame, so they keep their turn and their batch.
      if (response.retryAfterMs === undefined) pauseMs = throttledPauseMs;
    } else {
      pauseMs = Math.max(pauseMs, jitteredBackoffMs(retry, ++this.#failures, random));
      for (const { alert } of due)
        this.#attempts.set(keys.alert(alert), (this.#attempts.get(keys.alert(alert)) ?? 0) + 1);
    }
    this.#nextAttemptMs = clock.monotonicMs() + pauseMs;
    if (isThrottled) this.#throttledMs += pauseMs;
    if (isThrottled && this.#throttledMs <= throttledMsMax) {
      if (!this.#hasLoggedPause)
        logger.warn('a receiver asks for a pause; its alerts wait', { receiver: name, pauseMs: Math.round(pauseMs) });
      this.#hasLoggedPause = true;
      return;
    }
    if (this.lastError === '')
      logger.warn('a receiver does not take alerts', { receiver: name, detail: problemOf(error) });
    this.lastError = problemOf(error);
  }

  async #store(sent: readonly Due[]): Promise<void> {
    const { name, resendMs } = this.receiver;
    const nowMs = this.#parts.environment.clock.monotonicMs();
    for (const { alert, state } of sent.filter(({ isSuperseded }) => !isSuperseded)) {
      this.#attempts.delete(keys.alert(alert));
      // A resolution also ends another rule's alert with the same labels, which is then sent again at once.
      this.#resendMs.set(alert.fingerprint, state === 'resolved' ? 0 : nowMs + resendMs);
      if (takenBy(alert, name) === undefined) this.#firingSentMs.set(keys.alert(alert), nowMs);
    }
    const news = sent.filter(({ alert, state }) => takenBy(alert, name) !== state);
    if (news.length === 0) return;
    await change(this.#parts, (draft) => {
      for (const { rule, alert: notified, state } of news) {
        const alert = draft.entries.alerts.get(keys.alert(notified));
        // If an earlier occurrence has been merged into the alert meanwhile, the receiver does not know the new count
        // yet.
        if (alert === undefined || alert.firedMs !== notified.firedMs) continue;
        draft.update(rule, { ...alert, taken: { ...alert.taken, [name]: state } });
      }
    });
  }
}
