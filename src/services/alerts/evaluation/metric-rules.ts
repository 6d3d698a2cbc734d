/** Schedules the rules with a metric query, each at its own ticks. Missed ticks are made up in order, or reported. */
import { backoffMs } from '../../../lib/async/backoff.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { plural } from '../../../lib/base/format.js';
import { alertLimits } from '../common/limits.js';
import { problemOf } from '../common/problems.js';
import { isActive, type AlertEntries } from '../state/entries.js';
import type { Rule } from '../state/rule.js';
import { evaluatedUntilMs, storeEvaluated, tickAfter, tickOf } from '../state/ticks.js';
import type { RuleHealthTracker } from './health.js';
import { LateLines } from './late-lines.js';
import { MetricEvaluator } from './metric-evaluator.js';
import { change, hasFourthLevel, nowMsOf, readableBy, type TermParts } from './parts.js';
import type { Presenter } from './presenter.js';

/** This limit leaves the other slots of `query.concurrent` to users' queries. */
const evaluationsAtOnce = 2;
/**
 * Rules whose last evaluation took longer than this share one extra slot, so that a few of them cannot delay all
 * others.
 */
const slowMs = 3000;
/** A rule is late when it has been due for longer than this and than its interval. */
const lateMs = 30_000;
/** A failed evaluation is tried again before its next tick, which may be a day away. */
const retry = { minMs: 2000, maxMs: 60_000 };
/** A tick at which the query runs out of time or memory is tried this often. */
const overloadsMax = 3;
/** The progress of the rules is stored this often. */
const lazyMs = 30_000;
/** Up to this many missed ticks cost less one by one than with a range query. */
const fewTicks = 3;
/** The clock has been set if it moves this far against the monotonic one. */
const leapMs = 60_000;
/** An evaluation that waits for the senders is repeated this often. */
const postponeMs = 5000;

interface Schedule {
  rule: Rule;
  /** Every tick up to this time has been evaluated, or reported as lost. */
  doneMs: number;
  /** The time of the next evaluation; 0 means immediately. */
  dueMs: number;
  /** The time at which the evaluation was queued, or undefined once the rule has caught up. */
  beganMs: number | undefined;
  isSlow: boolean;
  failures: number;
  /** The failures at the tick after `doneMs`. */
  attempts: number;
  /** This node has evaluated every tick since then. */
  watchedSinceMs: number;
  lastMs: number;
  /** The last time at which the query is known to have worked. */
  answeredMs: number;
  /** The rule could not be evaluated since `answeredMs`, so senders may have been cut off too. */
  hasOutage: boolean;
  /** The monotonic time until which senders may still be catching up. */
  sendersDueMs: number;
}

/** Returns whether a retry is of no use, because the records of that time cause the error. */
function isFinal(error: unknown, attempts: number): boolean {
  if (!isLogboomError(error)) return false;
  const { reason, facts } = error;
  if (reason === 'WORKER_FAILED' || facts['limit'] === 'query.timeoutMs') return attempts >= overloadsMax;
  return ['QUERY_FAILED', 'QUERY_LIMIT_EXCEEDED', 'RULE_INVALID', 'RULE_LIMIT_REACHED'].includes(reason);
}

export class MetricRules {
  readonly lateLines: LateLines;
  readonly #parts: TermParts;
  readonly #health: RuleHealthTracker;
  readonly #presenter: Presenter;
  readonly #evaluator: MetricEvaluator;
  readonly #slots = new Semaphore(evaluationsAtOnce);
  readonly #slowSlots = new Semaphore(1);
  readonly #schedules = new Map<number, Schedule>();
  #rules: AlertEntries['rules'] = new Map();
  /** The wall clock's lead over the monotonic one. */
  #leadMs: number;
  #leapedMs = 0;
  readonly #termBeganMs: number;

  constructor(parts: TermParts, health: RuleHealthTracker, presenter: Presenter) {
    this.#parts = parts;
    this.#health = health;
    this.#presenter = presenter;
    this.#evaluator = new MetricEvaluator(parts, presenter);
    this.lateLines = new LateLines(parts);
    this.#termBeganMs = nowMsOf(parts);
    this.#leadMs = this.#termBeganMs - parts.environment.clock.monotonicMs();
  }

  /** The rules that miss ticks because evaluations take too long. */
  get late(): Rule[] {
    const nowMs = this.#parts.environment.clock.monotonicMs();
    return [...this.#schedules.values()]
      .filter(({ rule, beganMs = nowMs }) => nowMs - beganMs > Math.max(lateMs, rule.intervalMs))
      .map(({ rule }) => rule);
  }

  /** Begins the evaluations that are due. */
  round(entries: AlertEntries): void {
    const nowMs = nowMsOf(this.#parts);
    const leadMs = nowMs - this.#parts.environment.clock.monotonicMs();
    // The times that a clock leaps over have no records, so their ticks are not missed.
    if (Math.abs(leadMs - this.#leadMs) > leapMs) this.#leapedMs = nowMs;
    [this.#rules, this.#leadMs] = [entries.rules, leadMs];
    for (const id of this.#schedules.keys()) {
      if (this.#rules.has(id)) continue;
      this.#schedules.delete(id);
      this.#presenter.values.delete(id);
    }
    for (const rule of this.#rules.values()) {
      if (rule.plan.kind !== 'metric') continue;
      const schedule = this.#schedules.get(rule.id) ?? this.#newSchedule(entries, rule, nowMs);
      this.#schedules.set(rule.id, schedule);
      if (schedule.beganMs !== undefined) continue;
      // A new query is not evaluated at times before it was applied.
      const sinceMs = Math.max(this.#leapedMs, schedule.rule.expr === rule.expr ? 0 : rule.appliedMs);
      schedule.doneMs = Math.min(nowMs, Math.max(schedule.doneMs, sinceMs));
      // The rule has changed, or the clock has gone back.
      if (schedule.rule !== rule || schedule.dueMs > nowMs + rule.intervalMs)
        Object.assign(schedule, { rule, dueMs: 0 });
      if (schedule.dueMs <= nowMs) void this.#catchUp(schedule);
    }
  }

  /** Stores how far the rules have come, if that is due. */
  async storeProgress({ evaluated }: AlertEntries): Promise<void> {
    if (this.#schedules.size === 0 || !hasFourthLevel(this.#parts)) return;
    if (Math.abs(nowMsOf(this.#parts) - (evaluated?.untilMs ?? 0)) < lazyMs) return;
    await change(this.#parts, (draft) => storeEvaluated(draft, ({ id }) => this.#schedules.get(id)?.doneMs));
  }

  #newSchedule(entries: AlertEntries, rule: Rule, nowMs: number): Schedule {
    const storedMs = evaluatedUntilMs(entries, rule);
    return {
      ...{ rule, doneMs: storedMs ?? nowMs, dueMs: 0, beganMs: undefined },
      ...{ isSlow: false, failures: 0, attempts: 0, watchedSinceMs: 0, lastMs: 0 },
      ...{
        answeredMs: storedMs ?? nowMs,
        hasOutage: storedMs !== undefined && rule.appliedMs <= this.#termBeganMs,
        sendersDueMs: 0,
      },
    };
  }

  /** Ends the outage, if there is one. Senders back off for longer the longer they were refused. */
  #awaitsSenders(schedule: Schedule): boolean {
    const nowMs = nowMsOf(this.#parts);
    const monotonicMs = this.#parts.environment.clock.monotonicMs();
    if (schedule.hasOutage) {
      const waitMs = Math.min(2 * (nowMs - schedule.answeredMs), alertLimits.catchUpMs);
      schedule.sendersDueMs = Math.max(schedule.sendersDueMs, monotonicMs + waitMs);
    }
    [schedule.answeredMs, schedule.hasOutage] = [nowMs, false];
    return monotonicMs < schedule.sendersDueMs;
  }

  /** Evaluates until the rule has reached the present. Each evaluation waits for a slot, so that other rules get their turns. */
  async #catchUp(schedule: Schedule): Promise<void> {
    const { environment, signal } = this.#parts;
    const { rule } = schedule;
    const isBehind = (): boolean => schedule.dueMs <= nowMsOf(this.#parts) && this.#rules.get(rule.id) === rule;
    schedule.beganMs = environment.clock.monotonicMs();
    let endMs: number | undefined;
    let isLast = false;
    let changesMs: readonly number[] | undefined;
    do {
      // The wait ignores the signal, which would get thousands of listeners. After the term, each waiter releases its
      // slot at once.
      const release = await (schedule.isSlow ? this.#slowSlots : this.#slots).acquire(1);
      try {
        if (signal.aborted) return;
        endMs ??= environment.clock.monotonicMs() + alertLimits.makeUp.forMs;
        isLast = environment.clock.monotonicMs() >= endMs;
        await this.#run(schedule, isLast ? 0 : alertLimits.makeUp.backMs);
        if (rule.isRecording || schedule.failures > 0 || !isBehind()) continue;
        changesMs ??= await this.#findChanges(schedule);
        await this.#skipUnchanged(schedule, changesMs);
      } catch (error) {
        this.#parts.stopIfBroken(error);
        changesMs = [];
      } finally {
        release();
      }
    } while (!isLast && isBehind());
    schedule.beganMs = undefined;
  }

  /** Evaluates the oldest open tick from `backMs` ago on, or else the present. */
  async #run(schedule: Schedule, backMs: number): Promise<void> {
    const { environment, metrics, signal } = this.#parts;
    const { rule } = schedule;
    const nowMs = nowMsOf(this.#parts);
    const startedMs = environment.clock.monotonicMs();
    const atMs = Math.min(nowMs, Math.max(tickAfter(rule, schedule.doneMs), tickOf(rule, nowMs - backMs)));
    if (schedule.dueMs > 0 && schedule.failures === 0) metrics.delaySeconds.observe((nowMs - atMs) / 1000);
    if (atMs - schedule.lastMs > rule.intervalMs) schedule.watchedSinceMs = atMs;
    const { problem, isDone } = await this.#attempt(schedule, atMs, backMs === 0);
    if (signal.aborted) return;
    const tookMs = environment.clock.monotonicMs() - startedMs;
    schedule.isSlow = tookMs > slowMs;
    this.#health.note(rule.id, { atMs: nowMs, tookMs, problem });
    metrics.evaluations.add(1, { outcome: problem === undefined ? 'ok' : 'failed' });
    metrics.evaluationSeconds.observe(tookMs / 1000);
    schedule.attempts = isDone || problem === undefined ? 0 : schedule.attempts + 1;
    schedule.failures = problem === undefined ? 0 : schedule.failures + 1;
    if (isDone) schedule.doneMs = atMs;
    const endedMs = nowMsOf(this.#parts);
    schedule.dueMs = tickAfter(rule, isDone ? atMs : endedMs);
    if (problem !== undefined) schedule.dueMs = Math.min(schedule.dueMs, endedMs + backoffMs(retry, schedule.failures));
    else if (!isDone) schedule.dueMs = Math.min(schedule.dueMs, endedMs + postponeMs);
  }

  /** A tick is done once it is evaluated, or once the alert about its loss is stored. */
  async #attempt(
    schedule: Schedule,
    atMs: number,
    isOutOfTime: boolean,
  ): Promise<{ problem: string | undefined; isDone: boolean }> {
    const { rule } = schedule;
    try {
      await this.#giveUpBefore(schedule, atMs, isOutOfTime);
      const past = { watchedSinceMs: schedule.watchedSinceMs, awaitsSenders: () => this.#awaitsSenders(schedule) };
      const { isPostponed, loss, series } = await this.#parts.inFlight.track(
        this.#evaluator.evaluate(rule, atMs, past),
      );
      if (isPostponed) return { problem: loss, isDone: false };
      schedule.lastMs = atMs;
      this.lateLines.note(rule, atMs, series);
      return { problem: loss, isDone: true };
    } catch (error) {
      this.#parts.stopIfBroken(error);
      const problem = problemOf(error);
      if (!isFinal(error, schedule.attempts + 1)) {
        schedule.hasOutage = true;
        return { problem, isDone: false };
      }
      const isDone = await this.#evaluator.reportLoss(rule, problem).then(
        () => true,
        (cause: unknown) => {
          this.#parts.stopIfBroken(cause);
          return false;
        },
      );
      return { problem, isDone };
    }
  }

  async #giveUpBefore(schedule: Schedule, atMs: number, isOutOfTime: boolean): Promise<void> {
    const { rule, doneMs } = schedule;
    const firstMs = tickAfter(rule, doneMs);
    if (atMs <= firstMs) return;
    const count = Math.round((atMs - firstMs) / rule.intervalMs);
    const period = [firstMs, atMs].map((timeMs) => new Date(timeMs).toISOString()).join(' to ');
    const cause = isOutOfTime ? 'The rules take too long to catch up.' : 'Only those of the last hour are made up.';
    const effect = rule.isRecording ? 'Its series have a gap.' : '`logboom alert test` shows what would have fired.';
    const problem = `It missed ${plural(count, 'evaluation')} from ${period}. ${cause} ${effect}`;
    // The windows of a slow rule may still cover every record. ALERT_RULES_LATE is then enough.
    const isCovered = isOutOfTime && rule.plan.leaves.every(({ rangeMs }) => rangeMs >= atMs - doneMs);
    if (!isCovered || rule.isRecording) await this.#evaluator.reportLoss(rule, problem);
    this.#parts.metrics.evaluations.add(count, { outcome: 'skipped' });
    schedule.doneMs = atMs - 1;
  }

  /**
   * Returns the missed ticks at which a series comes or goes, and then the last missed tick. One range query finds them.
   * The list is empty if every tick must be evaluated.
   */
  async #findChanges({ rule, doneMs: fromMs }: Schedule): Promise<number[]> {
    const { queries, signal } = this.#parts;
    const { expr, intervalMs: stepMs, queryOffsetMs } = rule;
    const toMs = tickOf(rule, nowMsOf(this.#parts));
    if (toMs - fromMs <= fewTicks * stepMs || tickOf(rule, fromMs) !== fromMs) return [];
    const span = { fromMs: fromMs - queryOffsetMs, toMs: toMs - queryOffsetMs, stepMs };
    const request = { ...span, expr, forMs: 0, keepFiringForMs: 0, limit: Infinity };
    const { firings, total, skipped } = await queries.replay(request, {
      signal,
      mayRead: readableBy(this.#parts, rule),
    });
    if (total > firings.length || skipped !== undefined) return [];
    const timesMs = firings.flatMap(({ activeMs, resolvedMs = activeMs }) => [activeMs, resolvedMs]);
    return [...timesMs.map((timeMs) => timeMs + queryOffsetMs), toMs].sort((a, b) => a - b);
  }

  /** While the series stay the same, a tick can only change an alert that waits for `for` or `keep_firing_for`. */
  async #skipUnchanged(schedule: Schedule, changesMs: readonly number[]): Promise<void> {
    const { rule } = schedule;
    const nextMs = changesMs.find((timeMs) => timeMs > schedule.doneMs);
    if (nextMs === undefined) return;
    const { entries } = await this.#parts.table.readApplied();
    const own = [...entries.alertsOf(rule.id).values()].filter(
      (alert) => isActive(alert) && alert.trouble === undefined,
    );
    if (own.some(({ firedMs, quietSinceMs }) => firedMs === undefined || quietSinceMs !== undefined)) return;
    schedule.doneMs = schedule.lastMs = nextMs - rule.intervalMs;
  }
}
