/** Evaluates a rule with a metric query at one time, and stores what that changes. */
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { bytesOfLabels, labelFingerprint, joinLabels } from '../common/labels.js';
import { alertLimits } from '../common/limits.js';
import type { TemplateData } from '../common/ports.js';
import type { QueryCaller } from '../common/queries.js';
import { AlertDraft } from '../state/draft.js';
import { keys, type StoredAlert } from '../state/entries.js';
import { placeOf, raiseLoss } from '../state/log-step.js';
import { stepMetric, willFire, type RuleEvaluation, type SeenSeries } from '../state/metric-step.js';
import { alertsMaxOf, type Rule } from '../state/rule.js';
import {
  alertsPerChange,
  change,
  expandLabels,
  hasFourthLevel,
  nowMsOf,
  readableBy,
  sameLabelsError,
  type TermParts,
} from './parts.js';
import type { Presenter } from './presenter.js';
import { recordSeries } from './recorder.js';
import { findSamples } from './samples.js';

/** The limits on fetching samples in one evaluation. Further alerts get their samples in the next. */
const sampling = { alerts: 20, ms: 5000 };
const replayStepsMax = 1000;

interface Run {
  readonly rule: Rule;
  readonly atMs: number;
  readonly queryCaller: QueryCaller;
  /** The rule's active alerts before this evaluation. */
  readonly active: ReadonlyMap<string, StoredAlert>;
  readonly seen: Map<string, SeenSeries>;
}

/** What the schedule knows of the time before an evaluation. */
interface Past {
  /** This node has evaluated every tick since then. */
  readonly watchedSinceMs: number;
  /** Is called once the query has answered. Returns whether lines may be missing because of an outage. */
  readonly awaitsSenders: () => boolean;
}

interface Outcome {
  /** Nothing is stored, and the evaluation must be repeated. */
  readonly isPostponed: boolean;
  /** Describes the records or series that had to be left out. */
  readonly loss?: string | undefined;
  readonly series: readonly TemplateData[];
}

export class MetricEvaluator {
  readonly #parts: TermParts;
  readonly #presenter: Presenter;

  constructor(parts: TermParts, presenter: Presenter) {
    this.#parts = parts;
    this.#presenter = presenter;
  }

  /** Reports a loss to the receivers too. */
  async evaluate(rule: Rule, atMs: number, { watchedSinceMs, awaitsSenders }: Past): Promise<Outcome> {
    const { queries, signal } = this.#parts;
    const queryCaller = { signal, mayRead: readableBy(this.#parts, rule) };
    const seriesMax = alertsMaxOf(rule);
    const request = { expr: rule.expr, atMs: atMs - rule.queryOffsetMs, seriesMax };
    const { series, topics, skipped } = await queries.evaluate(request, queryCaller);
    if (series.length > seriesMax) {
      if (seriesMax === rule.limit) await this.#clear(rule, atMs);
      const whose = seriesMax === rule.limit ? 'the limit of its group' : 'the limit of a rule';
      throw tooMany(`The query returns more than ${seriesMax} series, which is ${whose}. Aggregate by fewer labels.`);
    }
    if (rule.isRecording) {
      // A sample cannot be corrected, so it waits for the lines that an outage has held up.
      if (awaitsSenders()) return { isPostponed: true, series };
      const loss = (await recordSeries(this.#parts, rule, atMs, series)) ?? skipped;
      if (loss !== undefined) await this.reportLoss(rule, loss);
      return { isPostponed: false, loss, series };
    }
    const seen = await this.#identify(rule, series);
    const draft = await this.#draft();
    const active = draft.activeOf(rule);
    const hasNews = [...seen.keys()].some((fingerprint) => active.get(fingerprint)?.firedMs === undefined);
    if (awaitsSenders() && hasNews && (await this.#firesOnSilence(rule))) return { isPostponed: true, series };
    const added = [...seen.keys()].filter((fingerprint) => !active.has(fingerprint)).length;
    if (added > 0 && draft.activeCount + added > alertLimits.alerts)
      throw tooMany(`The cluster would have more than ${alertLimits.alerts} alerts. Aggregate by fewer labels.`);
    const tooLong = `${series.length - seen.size} of its series got no alert, for having over ${alertLimits.labelBytes} bytes of labels. Aggregate by shorter labels.`;
    const loss = seen.size < series.length ? tooLong : skipped;
    if (loss !== undefined) await this.reportLoss(rule, loss);
    const run = { rule, atMs, queryCaller, active, seen };
    await this.#checkUnwatched(run, watchedSinceMs);
    const sampled = await this.#addSamples(run);
    const lastValues = this.#presenter.values.get(rule.id) ?? new Map<string, number>();
    await this.#store(rule, { atMs, seen, lastValues }, [...rule.plan.topics, ...topics, ...sampled]);
    this.#presenter.values.set(rule.id, new Map([...seen].map(([fingerprint, { value }]) => [fingerprint, value])));
    return { isPostponed: false, loss, series };
  }

  async #firesOnSilence({ expr }: Rule): Promise<boolean> {
    const [plan] = await this.#parts.queries.plan([expr], this.#parts.signal);
    return plan !== undefined && !('problem' in plan) && plan.firesOnSilence === true;
  }

  /** Tells the receivers that an evaluation is lost for good, wholly or in part. */
  reportLoss(rule: Rule, problem: string): Promise<void> {
    return this.#change(rule, (draft) => {
      raiseLoss(draft, rule, problem);
      return false;
    });
  }

  /** Leaves out the series whose labels are too long, so that the others still fire. */
  async #identify(rule: Rule, series: readonly TemplateData[]): Promise<Map<string, SeenSeries>> {
    const expanded = await expandLabels(this.#parts, rule, series);
    const fitting = series
      .map(({ labels: source, value }, index) => ({
        source,
        value,
        labels: joinLabels(source, expanded[index] ?? {}, { alertname: rule.name }),
      }))
      .filter(({ labels, source }) => Math.max(bytesOfLabels(labels), bytesOfLabels(source)) <= alertLimits.labelBytes);
    const seen = new Map<string, SeenSeries>(fitting.map((each) => [labelFingerprint(each.labels), each]));
    if (seen.size === fitting.length) return seen;
    throw sameLabelsError();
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
        topics.push(...samples.map(({ topic }) => topic));
        seen.set(fingerprint, { ...each, found: { samples: samples.map(placeOf), leaf } });
      }
    });
    return topics;
  }

  #clear(rule: Rule, atMs: number): Promise<void> {
    return this.#store(rule, { atMs, seen: new Map(), lastValues: new Map() }, [], { ...rule, keepFiringForMs: 0 });
  }

  #store(rule: Rule, evaluation: RuleEvaluation, topics: readonly string[], as = rule): Promise<void> {
    return this.#change(rule, (draft) => {
      const hasMore = stepMetric(draft, as, evaluation, alertsPerChange(this.#parts));
      draft.addTopics(rule, topics);
      // If only a part of the evaluation is stored, the next leader repeats it.
      if (!draft.isEmpty && hasFourthLevel(this.#parts))
        draft.set(keys.tick(rule.id), evaluation.atMs - Number(hasMore));
      return hasMore;
    });
  }

  /** @param step returns whether it has more to change */
  async #change(rule: Rule, step: (draft: AlertDraft) => boolean): Promise<void> {
    const plan = (draft: AlertDraft): boolean => draft.entries.rules.get(rule.id)?.expr === rule.expr && step(draft);
    // Most evaluations change nothing, and then send no message.
    const trial = await this.#draft();
    plan(trial);
    for (let hasMore = !trial.isEmpty; hasMore;) hasMore = await change(this.#parts, plan);
  }

  async #draft(): Promise<AlertDraft> {
    return new AlertDraft(await this.#parts.table.readApplied(), nowMsOf(this.#parts), []);
  }
}

const tooMany = (message: string): LogboomError => new LogboomError('RULE_LIMIT_REACHED', message);
