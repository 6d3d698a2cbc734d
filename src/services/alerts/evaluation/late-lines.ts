/**
 * Notices lines that arrive after a metric rule has evaluated their time. One range query repeats some minutes of a rule's
 * evaluations, and its totals are compared with those that the rule saw.
 */
import type { TemplateData } from '../common/ports.js';
import type { Firing } from '../common/queries.js';
import type { AlertEntries } from '../state/entries.js';
import type { Rule } from '../state/rule.js';
import { nowMsOf, readableBy, type TermParts } from './parts.js';

/** An evaluation is repeated once it is this old, and a rule costs one query in this time. */
const waitMs = 600_000;
const shownMs = 24 * 3_600_000;
/** Without an offset, every sample lacks the lines of its last seconds, which is worth no warning. */
const toleratedShare = 0.05;

/** Consecutive evaluations of a rule. */
interface Span {
  readonly fromMs: number;
  toMs: number;
  /** The number of series and the sum of their values, over all evaluations. */
  points: number;
  sum: number;
}

export class LateLines {
  readonly #parts: TermParts;
  readonly #spans = new WeakMap<Rule, Span[]>();
  readonly #changed = new WeakMap<Rule, Span>();

  constructor(parts: TermParts) {
    this.#parts = parts;
  }

  note(rule: Rule, atMs: number, series: readonly TemplateData[]): void {
    const spans = this.#spans.get(rule) ?? [];
    this.#spans.set(rule, spans);
    let span = spans.at(-1);
    if (span === undefined || span.toMs + rule.intervalMs !== atMs || atMs - span.fromMs >= waitMs)
      spans.push((span = { fromMs: atMs, toMs: atMs, points: 0, sum: 0 }));
    span.toMs = atMs;
    span.points += series.length;
    for (const { value } of series) span.sum += value;
  }

  warningsOf(rule: Rule): string[] {
    const span = this.#changed.get(rule);
    return span === undefined || nowMsOf(this.#parts) - span.toMs > shownMs ? [] : [warningOf(span)];
  }

  async round({ rules }: AlertEntries): Promise<void> {
    for (const rule of rules.values()) {
      const spans = this.#spans.get(rule) ?? [];
      const due = spans.filter(({ toMs }) => nowMsOf(this.#parts) - toMs >= waitMs);
      this.#spans.set(rule, spans.slice(due.length));
      for (const span of due) await this.#check(rule, span);
    }
  }

  async #check(rule: Rule, span: Span): Promise<void> {
    const { queries, environment, signal, stopIfBroken } = this.#parts;
    const { expr, intervalMs: stepMs, queryOffsetMs } = rule;
    const [fromMs, endMs] = [span.fromMs - queryOffsetMs, span.toMs - queryOffsetMs];
    // A further step shows whether the series of an alert goes on, if that step is in the past.
    const toMs = rule.isRecording || stepMs > waitMs ? endMs : endMs + stepMs;
    const request = { fromMs, toMs, stepMs, expr, forMs: 0, keepFiringForMs: 0, limit: Infinity };
    try {
      const queryCaller = { signal, mayRead: readableBy(this.#parts, rule) };
      const { firings, total, topics = [] } = await queries.replay(request, queryCaller);
      if (total > firings.length) return;
      if (!(rule.isRecording ? hasOtherSum(span, firings) : hasOtherAlerts(rule, span, firings))) return;
      if (await this.#isTrimmed(rule, topics, fromMs)) return;
    } catch (error) {
      // The rule's own evaluations report a query that fails.
      return stopIfBroken(error);
    }
    if (this.warningsOf(rule).length === 0) {
      const facts = { namespace: rule.namespace, group: rule.group, rule: rule.name, problem: warningOf(span) };
      environment.logger.warn('a rule has missed lines that arrived late', facts);
    }
    this.#changed.set(rule, span);
  }

  /** Whether retention may have deleted lines that the evaluations from `fromMs` on have seen. */
  async #isTrimmed({ plan }: Rule, topics: readonly string[], fromMs: number): Promise<boolean> {
    const { queries, signal } = this.#parts;
    const readFromMs = fromMs - Math.max(...plan.leaves.map(({ rangeMs, offsetMs }) => rangeMs + offsetMs));
    for (const topic of new Set([...plan.topics, ...topics])) {
      if (!(await queries.shardState(topic, signal))?.firstSeq) continue;
      if (((await queries.oldestMs(topic, signal)) ?? Infinity) > readFromMs) return true;
    }
    return false;
  }
}

function hasOtherSum(span: Span, firings: readonly Firing[]): boolean {
  const sum = firings.reduce((all, firing) => all + firing.sum, 0);
  return Math.abs(sum - span.sum) > toleratedShare * Math.abs(sum);
}

/**
 * An alert depends only on whether its series exists. Any line takes a moment to arrive, so a series that lasts may have
 * been seen one evaluation later, and a single evaluation fires no alert that has `for`.
 */
function hasOtherAlerts({ intervalMs, queryOffsetMs, forMs }: Rule, span: Span, firings: readonly Firing[]): boolean {
  const endMs = span.toMs - queryOffsetMs;
  let points = 0;
  let tolerated = Number(forMs > 0);
  for (const { activeMs, lastMs } of firings) {
    points += (Math.min(lastMs, endMs) - activeMs) / intervalMs + 1;
    if (lastMs > activeMs) tolerated += 1;
  }
  return Math.abs(points - span.points) > tolerated;
}

function warningOf({ fromMs, toMs }: Span): string {
  const period = [fromMs, toMs].map((timeMs) => new Date(timeMs).toISOString()).join(' to ');
  return `Its evaluations from ${period} would give another result now, because lines arrived late or were deleted. Raise query_offset to wait for late lines.`;
}
