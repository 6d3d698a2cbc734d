/** Evaluates the rules with a metric query, each at its own ticks. */
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { backoffMs } from '../../../lib/async/backoff.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { bytesOfLabels, labelFingerprint, joinLabels } from '../common/labels.js';
import { alertLimits } from '../common/limits.js';
import type { TemplateData } from '../common/ports.js';
import type { QueryCaller } from '../common/queries.js';
import { AlertDraft } from '../state/draft.js';
import type { AlertEntries, StoredAlert } from '../state/entries.js';
import { placeOf } from '../state/log-step.js';
import { stepMetric, willFire, type RuleEvaluation, type SeenSeries } from '../state/metric-step.js';
import { alertsMaxOf, type Rule } from '../state/rule.js';
import type { RuleHealthTracker } from './health.js';
import { alertsPerChange, change, expandLabels, nowMsOf } from './parts.js';
import { problemOf, readableBy, type TermParts } from './parts.js';
import type { Presenter } from './presenter.js';
import { findSamples } from './samples.js';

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
/** The limits on fetching samples in one evaluation. Further alerts get their samples in the next. */
const sampling = { alerts: 20, ms: 5000 };
const replayStepsMax = 1000;

interface Schedule {
  rule: Rule;
  /** The time of the next evaluation; 0 means immediately. */
  dueMs: number;
  /** The time at which the evaluation was queued, or undefined once it has run. */
  beganMs: number | undefined;
  isSlow: boolean;
  failures: number;
  /** This node has evaluated every tick since then. */
  watchedSinceMs: number;
  lastMs: number;
}

interface Run {
  readonly rule: Rule;
  readonly atMs: number;
  readonly queryCaller: QueryCaller;
  /** The rule's active alerts before this evaluation. */
  readonly active: ReadonlyMap<string, StoredAlert>;
  readonly seen: Map<string, SeenSeries>;
}

/**
 * Returns the last tick at or before `nowMs`. The golden ratio spreads the ticks of consecutive ids evenly, the same on
 * every node.
 */
function tickOf({ id, intervalMs }: Rule, nowMs: number): number {
  const phaseMs = Math.floor(((id * 0.618_033_988_75) % 1) * intervalMs);
  return Math.floor((nowMs - phaseMs) / intervalMs) * intervalMs + phaseMs;
}

export class MetricRules {
  readonly #parts: TermParts;
  readonly #health: RuleHealthTracker;
  readonly #presenter: Presenter;
  readonly #slots = new Semaphore(evaluationsAtOnce);
  readonly #slowSlots = new Semaphore(1);
  readonly #schedules = new Map<number, Schedule>();

  constructor(parts: TermParts, health: RuleHealthTracker, presenter: Presenter) {
    this.#parts = parts;
    this.#health = health;
    this.#presenter = presenter;
  }

  /** The rules that miss ticks because evaluations take too long. */
  get late(): Rule[] {
    const nowMs = this.#parts.environment.clock.monotonicMs();
    return [...this.#schedules.values()]
      .filter(({ rule, beganMs = nowMs }) => nowMs - beganMs > Math.max(lateMs, rule.intervalMs))
      .map(({ rule }) => rule);
  }

  /** Begins the evaluations that are due. */
  round({ rules }: AlertEntries): void {
    const nowMs = nowMsOf(this.#parts);
    for (const id of this.#schedules.keys()) {
      if (rules.has(id)) continue;
      this.#schedules.delete(id);
      this.#presenter.values.delete(id);
    }
    for (const rule of rules.values()) {
      if (rule.plan.kind !== 'metric') continue;
      const fresh = { rule, dueMs: 0, beganMs: undefined, isSlow: false, failures: 0, watchedSinceMs: 0, lastMs: 0 };
      const schedule = this.#schedules.get(rule.id) ?? fresh;
      this.#schedules.set(rule.id, schedule);
      if (schedule.beganMs !== undefined) continue;
      // The rule has changed, or the clock has gone back.
      if (schedule.rule !== rule || schedule.dueMs > nowMs + rule.intervalMs)
        Object.assign(schedule, { rule, dueMs: 0 });
      if (schedule.dueMs <= nowMs) void this.#runInSlot(schedule);
    }
  }

  async #runInSlot(schedule: Schedule): Promise<void> {
    schedule.beganMs = this.#parts.environment.clock.monotonicMs();
    // The wait ignores the signal, which would get thousands of listeners. After the term, each waiter releases its
    // slot at once.
    const release = await (schedule.isSlow ? this.#slowSlots : this.#slots).acquire(1);
    try {
      if (!this.#parts.signal.aborted) await this.#run(schedule);
    } finally {
      release();
      schedule.beganMs = undefined;
    }
  }

  async #run(schedule: Schedule): Promise<void> {
    const { environment, metrics, signal } = this.#parts;
    const { rule } = schedule;
    const [nowMs, startedMs] = [nowMsOf(this.#parts), environment.clock.monotonicMs()];
    const isTick = schedule.dueMs > 0 && schedule.failures === 0;
    const atMs = isTick ? tickOf(rule, nowMs) : nowMs;
    if (isTick) metrics.delaySeconds.observe(Math.max(0, nowMs - schedule.dueMs) / 1000);
    if (isTick && atMs > schedule.dueMs)
      metrics.evaluations.add(Math.round((atMs - schedule.dueMs) / rule.intervalMs), { outcome: 'skipped' });
    if (atMs - schedule.lastMs > rule.intervalMs) schedule.watchedSinceMs = atMs;
    const problem = await this.#evaluate(rule, atMs, schedule.watchedSinceMs).then(
      () => undefined,
      (error: unknown) => {
        this.#parts.stopIfBroken(error);
        return problemOf(error);
      },
    );
    if (signal.aborted) return;
    const tookMs = environment.clock.monotonicMs() - startedMs;
    schedule.isSlow = tookMs > slowMs;
    this.#health.note(rule.id, { atMs: nowMs, tookMs, problem });
    metrics.evaluations.add(1, { outcome: problem === undefined ? 'ok' : 'failed' });
    metrics.evaluationSeconds.observe(tookMs / 1000);
    schedule.dueMs = tickOf(rule, atMs) + rule.intervalMs;
    schedule.failures = problem === undefined ? 0 : schedule.failures + 1;
    if (problem === undefined) schedule.lastMs = atMs;
    else schedule.dueMs = Math.min(schedule.dueMs, nowMsOf(this.#parts) + backoffMs(retry, schedule.failures));
  }

  async #evaluate(rule: Rule, atMs: number, watchedSinceMs: number): Promise<void> {
    const { queries, signal } = this.#parts;
    const queryCaller = { signal, mayRead: readableBy(this.#parts, rule) };
    const seriesMax = alertsMaxOf(rule);
    const request = { expr: rule.expr, atMs: atMs - rule.queryOffsetMs, seriesMax };
    const { series, topics } = await queries.evaluate(request, queryCaller);
    if (series.length > seriesMax) {
      if (seriesMax === rule.limit) await this.#clear(rule, atMs);
      const whose = seriesMax === rule.limit ? 'the limit of its group' : 'the limit of a rule';
      throw tooMany(`The query returns more than ${seriesMax} series, which is ${whose}. Aggregate by fewer labels.`);
    }
    const seen = await this.#identify(rule, series);
    const draft = await this.#draft();
    const active = draft.activeOf(rule);
    const added = [...seen.keys()].filter((fingerprint) => !active.has(fingerprint)).length;
    if (added > 0 && draft.activeCount + added > alertLimits.alerts)
      throw tooMany(`The cluster would have more than ${alertLimits.alerts} alerts. Aggregate by fewer labels.`);
    const run = { rule, atMs, queryCaller, active, seen };
    await this.#checkUnwatched(run, watchedSinceMs);
    const sampled = await this.#addSamples(run);
    const lastValues = this.#presenter.values.get(rule.id) ?? new Map<string, number>();
    await this.#store(rule, { atMs, seen, lastValues }, [...rule.plan.topics, ...topics, ...sampled]);
    this.#presenter.values.set(rule.id, new Map([...seen].map(([fingerprint, { value }]) => [fingerprint, value])));
  }

  async #identify(rule: Rule, series: readonly TemplateData[]): Promise<Map<string, SeenSeries>> {
    const expanded = await expandLabels(this.#parts, rule, series);
    const seen = new Map<string, SeenSeries>();
    for (const [index, { labels: source, value }] of series.entries()) {
      const labels = joinLabels(source, expanded[index] ?? {}, { alertname: rule.name });
      if (Math.max(bytesOfLabels(labels), bytesOfLabels(source)) > alertLimits.labelBytes)
        throw tooMany(`An alert has over ${alertLimits.labelBytes} bytes of labels. Aggregate by fewer labels.`);
      seen.set(labelFingerprint(labels), { labels, source, value });
    }
    if (seen.size === series.length) return seen;
    const message =
      "Two series have the same labels once the rule's are applied. Do not override a label in which they differ.";
    throw new LogboomError('RULE_INVALID', message);
  }

  /**
   * A period without evaluations counts toward `for` only as far as the series existed, which a range query over the
   * logs shows. If that query fails, the alert fires.
   */
  async #checkUnwatched({ rule, atMs, queryCaller, active, seen }: Run, watchedSinceMs: number): Promise<void> {
    const fromMs = atMs - rule.forMs;
    const due = [...seen].filter(([fingerprint, each]) => {
      const alert = active.get(fingerprint);
      return alert !== undefined && alert.firedMs === undefined && willFire(rule, alert, each, atMs);
    });
    if (due.length === 0 || watchedSinceMs <= fromMs) return;
    const stepMs = rule.intervalMs * Math.ceil(rule.forMs / rule.intervalMs / replayStepsMax);
    const toMs = atMs - rule.queryOffsetMs;
    const span = { fromMs: toMs - Math.floor(rule.forMs / stepMs) * stepMs, toMs, stepMs };
    const request = { ...span, expr: rule.expr, forMs: 0, keepFiringForMs: 0, limit: Infinity };
    const replay = await this.#parts.queries.replay(request, queryCaller).catch(() => undefined);
    const lasting = (replay?.firings ?? []).filter(({ resolvedMs }) => resolvedMs === undefined);
    const sinceOf = new Map(lasting.map(({ labels, activeMs }) => [labelFingerprint(labels), activeMs]));
    for (const [fingerprint, each] of due) {
      const sinceMs = sinceOf.get(labelFingerprint(each.source)) ?? span.fromMs;
      if (sinceMs > span.fromMs) seen.set(fingerprint, { ...each, sinceMs: sinceMs + rule.queryOffsetMs });
    }
  }

  /** Returns the topics of the samples. */
  async #addSamples({ rule, atMs, queryCaller, active, seen }: Run): Promise<string[]> {
    const { queries, environment, signal } = this.#parts;
    const unsampled = [...seen].filter(([fingerprint, each]) => {
      const alert = active.get(fingerprint);
      return alert?.samples === undefined && willFire(rule, alert, each, atMs);
    });
    const topics: string[] = [];
    if (unsampled.length === 0) return topics;
    await ifInTime(environment.clock, { ms: sampling.ms, signal }, async (limited) => {
      for (const [fingerprint, each] of unsampled.slice(0, sampling.alerts)) {
        const wanted = { rule, source: each.source, evaluated: { fromMs: atMs, toMs: atMs } };
        const { samples, leaf } = await findSamples(queries, wanted, { ...queryCaller, signal: limited });
        limited.throwIfAborted();
        this.#presenter.remember(rule, samples);
        topics.push(...samples.map(({ topic }) => topic));
        seen.set(fingerprint, { ...each, found: { samples: samples.map(placeOf), leaf } });
      }
    });
    return topics;
  }

  #clear(rule: Rule, atMs: number): Promise<void> {
    return this.#store(rule, { atMs, seen: new Map(), lastValues: new Map() }, [], { ...rule, keepFiringForMs: 0 });
  }

  async #store(rule: Rule, evaluation: RuleEvaluation, topics: readonly string[], as = rule): Promise<void> {
    const step = (draft: AlertDraft): boolean => {
      if (draft.entries.rules.get(rule.id)?.expr !== rule.expr) return false;
      const hasMore = stepMetric(draft, as, evaluation, alertsPerChange(this.#parts));
      draft.addTopics(rule, topics);
      return hasMore;
    };
    // Most evaluations change nothing, and then send no message.
    const trial = await this.#draft();
    step(trial);
    for (let hasMore = !trial.isEmpty; hasMore;) hasMore = await change(this.#parts, step);
  }

  async #draft(): Promise<AlertDraft> {
    return new AlertDraft(await this.#parts.table.readApplied(), nowMsOf(this.#parts), []);
  }
}

const tooMany = (message: string): LogboomError => new LogboomError('RULE_LIMIT_REACHED', message);
