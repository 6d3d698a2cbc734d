/** Tracks the outcome of each rule's last evaluation in memory. A failure is stored, as an alert, if it lasts or loses an evaluation. */
import { withoutLogText } from '../common/problems.js';
import { troubleOf } from '../state/log-step.js';
import type { AlertEntries } from '../state/entries.js';

export interface RuleOutcome {
  readonly atMs: number;
  readonly tookMs: number;
  /** The error's message, or undefined after a success. */
  readonly problem: string | undefined;
}

export interface RuleHealth {
  readonly health: 'ok' | 'err' | 'unknown';
  readonly lastError: string;
  /** The rule works again, and the alert about this error has not resolved yet. */
  readonly recentError: string | undefined;
  readonly lastEvaluationUnixMs: number;
  readonly evaluationMs: number;
}

/** An election, or a node that restarts, fails queries for less than this. */
const graceMs = 30_000;

export class RuleHealthTracker {
  readonly #outcomes = new Map<number, RuleOutcome & { readonly failingSinceMs: number }>();

  note(ruleId: number, outcome: RuleOutcome): void {
    const before = this.#outcomes.get(ruleId);
    const failingSinceMs = before?.problem === undefined ? outcome.atMs : before.failingSinceMs;
    this.#outcomes.set(ruleId, { ...outcome, failingSinceMs });
  }

  isHealthy(ruleId: number): boolean {
    const outcome = this.#outcomes.get(ruleId);
    return outcome !== undefined && outcome.problem === undefined;
  }

  /** Returns the rule's error if the rule has been failing for at least `graceMs`. */
  lastingProblem(ruleId: number): string | undefined {
    const outcome = this.#outcomes.get(ruleId);
    return outcome !== undefined && outcome.atMs - outcome.failingSinceMs >= graceMs ? outcome.problem : undefined;
  }

  of(ruleId: number, entries: AlertEntries): RuleHealth {
    const outcome = this.#outcomes.get(ruleId);
    const stored = (trouble: 'failing' | 'missed'): string | undefined => {
      const alert = troubleOf(entries.alertsOf(ruleId).values(), trouble);
      return alert && withoutLogText(alert.source['problem'] ?? '');
    };
    const problem = (outcome === undefined ? stored('failing') : outcome.problem) ?? stored('missed');
    return {
      health: problem !== undefined ? 'err' : outcome === undefined ? 'unknown' : 'ok',
      lastError: problem ?? '',
      recentError: problem === undefined ? stored('failing') : undefined,
      lastEvaluationUnixMs: outcome?.atMs ?? 0,
      evaluationMs: outcome?.tookMs ?? 0,
    };
  }

  forgetDeleted({ rules }: AlertEntries): void {
    for (const id of this.#outcomes.keys()) if (!rules.has(id)) this.#outcomes.delete(id);
  }
}
