/** A rule as the engine runs it: its definition, with what it inherits from its group. */
import { alertTopic } from '../../../lib/base/shards.js';
import type { AlertRule, RuleGroup } from '../../../lib/proto/generated/logboom/v1/alerts.js';
import { alertLimits, defaultIntervalMs, defaultQuietMs } from '../common/limits.js';
import type { RuleTexts } from '../common/ports.js';
import type { RulePlan } from '../common/queries.js';
import { tenantOf } from '../rules/tenants.js';

export interface StoredRule {
  /** Later rules have higher ids. */
  readonly id: number;
  readonly plan: RulePlan;
  /** The id of the `starts` entry that has the shards' ends at the time when this log rule was applied. */
  readonly starts?: number | undefined;
}

export interface StoredRuleGroup {
  readonly namespace: string;
  readonly group: RuleGroup;
  /** There is one item for each rule of `group`, in the same order. */
  readonly rules: readonly StoredRule[];
  /** The name of the token that applied the group, or an empty string if tokens were off. */
  readonly author: string;
  readonly appliedMs: number;
}

export interface Rule extends StoredRule, RuleTexts {
  readonly namespace: string;
  readonly group: string;
  readonly name: string;
  /** If this is set, `name` is that of a metric. */
  readonly isRecording?: true;
  readonly author: string;
  readonly appliedMs: number;
  readonly expr: string;
  readonly forMs: number;
  readonly keepFiringForMs: number;
  readonly intervalMs: number;
  readonly queryOffsetMs: number;
  /** The group's limit on alerts per rule; 0 means no limit. */
  readonly limit: number;
}

const known = new WeakMap<StoredRuleGroup, readonly Rule[]>();

/** Returns the same objects for as long as the group is unchanged. */
export function rulesOf(stored: StoredRuleGroup): readonly Rule[] {
  const rules = known.get(stored) ?? stored.rules.map((rule, index) => ruleOf(stored, rule, index));
  known.set(stored, rules);
  return rules;
}

function ruleOf({ namespace, group, author, appliedMs }: StoredRuleGroup, stored: StoredRule, index: number): Rule {
  const { alert, record, expr, forMs, keepFiringForMs, labels, annotations } = group.rules[index] as AlertRule;
  // A receiver tells alerts apart by their labels alone, and tenants often have the same rules.
  const tenant = tenantOf(namespace)?.join('|');
  return {
    ...stored,
    ...{ namespace, group: group.name, name: alert, author, appliedMs, expr, forMs, annotations },
    ...(record ? { name: record, isRecording: true as const } : {}),
    labels: { ...(tenant && { rule_tenant: tenant }), ...group.labels, ...labels },
    keepFiringForMs: keepFiringForMs || (stored.plan.kind === 'log' ? defaultQuietMs : 0),
    intervalMs: group.intervalMs || defaultIntervalMs,
    queryOffsetMs: group.queryOffsetMs,
    limit: group.limit,
  };
}

export const alertsMaxOf = ({ limit }: Rule): number => Math.min(limit || Infinity, alertLimits.alertsPerRule);

/**
 * A rule reads the change topic only if it names that topic. The rule's own changes are then not recorded, so that it
 * cannot trigger itself.
 */
export const readsChanges = ({ plan }: StoredRule): boolean => plan.topics.includes(alertTopic);

/** The main thread parses no query, so a rule whose patterns are not stored may ask for any topic if it has that word. */
export const patternsOf = ({ patterns, isOpen }: RulePlan, expr: string): readonly string[] =>
  patterns ?? (isOpen && expr.includes('topic') ? ['*'] : []);

/** Returns whether the rule covers the topic, regardless of its author's permissions. */
export const reaches = ({ plan }: StoredRule, topic: string): boolean =>
  plan.topics.includes(topic) || (plan.isOpen && topic !== alertTopic);
