/** What the engine needs of the rules' language and of the receivers. The simulator has stand-ins for both. */
import type { Alert, RuleGroup } from '../../../lib/proto/generated/logboom/v1/alerts.js';

export type LabelSet = Readonly<Record<string, string>>;

/** The templates of a rule, or what they expand to. */
export interface RuleTexts {
  readonly labels: LabelSet;
  readonly annotations: LabelSet;
}

/** `$labels` and `$value`. */
export interface TemplateData {
  readonly labels: LabelSet;
  readonly value: number;
}

/** Users' templates and regular expressions must not stall the thread that runs consensus, so both methods work in the query pool. */
export interface RuleLanguage {
  /**
   * Checks the names of labels and annotations, and that the templates parse. The engine itself checks `expr`, the names of groups and
   * rules, durations and sizes (limits.ts).
   *
   * @throws LogboomError RULE_INVALID, which names the group and the rule
   */
  check(groups: readonly RuleGroup[], signal: AbortSignal): Promise<void>;
  /** One result for each item of `data`. A template that fails expands to the text of its error. */
  expand(templates: RuleTexts, data: readonly TemplateData[], signal: AbortSignal): Promise<RuleTexts[]>;
}

/** An alert for a receiver. Its `state` is firing or resolved, and its samples have their text. */
export interface Notice extends Alert {
  /** When it resolved. For a firing alert, when the receiver may take it for resolved unless it is sent again. */
  readonly endsUnixMs: number;
}

export interface Receiver {
  /** The same on every node: what a receiver has taken is stored under it. It is shown to users, so it holds no secret. */
  readonly name: string;
  /** How often a firing alert is sent again. Alertmanager forgets alerts, and needs about a minute. */
  readonly resendMs: number;
  /**
   * One attempt, with a time limit of its own. It resolves when the receiver has taken all. The engine makes one call at a time, with
   * up to 64 notices that differ in their labels, and tries again after a failure. The error's message is shown to users.
   */
  send(notices: readonly Notice[], signal: AbortSignal): Promise<void>;
}
