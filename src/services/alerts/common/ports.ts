/** The engine's interfaces to the template language and to the receivers. The simulator has stand-ins for both. */
import type { Alert, RuleGroup } from '../../../lib/proto/generated/logboom/v1/alerts.js';

export type LabelSet = Readonly<Record<string, string>>;

/** The labels and annotations of a rule, either as templates or expanded. */
export interface RuleTexts {
  readonly labels: LabelSet;
  readonly annotations: LabelSet;
}

/** The values of `$labels` and `$value` in a template. */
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
  /** Returns one result for each item of `data`. A template that fails expands to the text of its error. */
  expand(templates: RuleTexts, data: readonly TemplateData[], signal: AbortSignal): Promise<RuleTexts[]>;
}

/** An alert for a receiver. Its `state` is firing or resolved, and its samples have their text. */
export interface AlertNotification extends Alert {
  /**
   * The time at which the alert resolved. A receiver may treat a firing alert as resolved at this time, unless it is
   * sent again.
   */
  readonly endsUnixMs: number;
  /** The rule's annotations as they were written, before their templates were filled in. */
  readonly writtenAnnotations: LabelSet;
}

/** How the engine keeps to the rate limit of a service. */
export interface Pace {
  /** The least time from the end of one attempt to the next. */
  readonly intervalMs: number;
  /** Whether one request can stand for several alerts. Otherwise an attempt has only one. */
  readonly merges: boolean;
}

export interface Receiver {
  /**
   * The name must be the same on every node, because the delivery state is stored under it. Users see it, so it holds
   * no secret.
   */
  readonly name: string;
  /** How often a firing alert is sent again. Alertmanager forgets alerts, and needs about a minute. */
  readonly resendMs: number;
  readonly pace?: Pace | undefined;
  /** Only a named receiver has this, and gets the alerts of only the rules that choose it. */
  readonly takes?: (ruleLabels: LabelSet) => boolean;
  /**
   * Makes one attempt, with its own timeout, and resolves when the receiver has accepted all notices. The engine makes
   * one call at a time, with up to 64 notices that differ in their labels, and tries again after a failure. The error's
   * message is shown to users. A `StatusError` may ask for a pause.
   */
  send(notifications: readonly AlertNotification[], signal: AbortSignal): Promise<void>;
}

export interface MetricSample {
  /** The labels include `__name__`. */
  readonly labels: LabelSet;
  readonly timeMs: number;
  readonly value: number | 'stale';
}

/** Describes the samples that a destination will never take. The cause is stored and shown, so it quotes no label. */
export interface SampleRefusal {
  readonly count: number;
  readonly cause: string;
}

/** Where the samples of recording rules go. */
export interface SampleDestination {
  /** Resolves when each sample is taken or refused. After a failure, whose message users see, all are sent again. */
  send(samples: readonly MetricSample[], signal: AbortSignal): Promise<SampleRefusal | undefined>;
}
