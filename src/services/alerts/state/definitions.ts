/** Applies and deletes groups of rules. */
import { assert } from '../../../lib/base/assert.js';
import { isDeepStrictEqual } from 'node:util';
import { LogboomError } from '../../../lib/base/errors.js';
import type { AlertRule, RuleGroup, RuleGroupChange } from '../../../lib/proto/generated/logboom/v1/alerts.js';
import { alertLimits } from '../common/limits.js';
import type { RulePlan } from '../common/queries.js';
import type { AlertDraft } from './draft.js';
import { keys, type AlertEntries } from './entries.js';
import type { Starts } from './positions.js';
import { patternsOf, rulesOf, type Rule, type StoredRuleGroup, type StoredRule } from './rule.js';

export interface PlannedGroup {
  readonly group: RuleGroup;
  /** There is one plan for each rule of the group, in the same order. */
  readonly plans: readonly RulePlan[];
}

export interface Application {
  readonly namespace: string;
  readonly groups: readonly PlannedGroup[];
  readonly author: string;
  readonly replace: boolean;
  /** The start positions of the new rules with a log query. */
  readonly starts: Starts;
}

export type GroupChange = Omit<RuleGroupChange, 'warnings'>;

export const ruleGroupsOf = (entries: AlertEntries, namespace: string): StoredRuleGroup[] =>
  [...entries.groups.values()]
    .filter((stored) => stored.namespace === namespace)
    .sort((a, b) => (a.group.name < b.group.name ? -1 : 1));

/** @throws LogboomError RULE_LIMIT_REACHED */
export function applyGroups(draft: AlertDraft, application: Application): GroupChange[] {
  const { namespace, groups, author, replace, starts } = application;
  const { entries } = draft;
  const next = new Map(entries.groups);
  const firstId = entries.lastId + 1;
  let lastId = entries.lastId;
  const changes = groups.map(({ group, plans }): GroupChange => {
    const key = keys.group(namespace, group.name);
    const before = entries.groups.get(key);
    const { name } = group;
    const isSame = before?.author === author && isDeepStrictEqual(before.group, group);
    // Applying a group of 0.4.0 again stores its patterns, so that more readers may see it.
    const hasPatterns = ({ plan, expr }: Rule, index: number): boolean =>
      isDeepStrictEqual(patternsOf(plan, expr), patternsOf(plans[index] as RulePlan, expr));
    if (isSame && rulesOf(before).every(hasPatterns)) return { name, change: 'unchanged' };
    const kept = continued(before, { group, plans });
    const rules = plans.map((plan, index): StoredRule => {
      const rule = kept[index] ?? { id: ++lastId, starts: plan.kind === 'log' ? firstId : undefined };
      return { ...rule, plan };
    });
    next.set(key, { namespace, group, rules, author, appliedMs: draft.nowMs });
    return { name, change: before === undefined ? 'created' : 'updated' };
  });
  const names = new Set(groups.map(({ group }) => group.name));
  for (const { group } of replace ? ruleGroupsOf(entries, namespace) : []) {
    if (names.has(group.name)) continue;
    next.delete(keys.group(namespace, group.name));
    changes.push({ name: group.name, change: 'deleted' });
  }
  requireCapacity(next);
  if (lastId >= firstId) draft.set(keys.lastId, lastId);
  if (storeGroups(draft, next).has(firstId)) draft.set(keys.starts(firstId), starts);
  return changes;
}

/**
 * Returns the names of the deleted groups.
 * @param name an empty name means all groups of the namespace
 * @throws LogboomError RULE_GROUP_NOT_FOUND
 */
export function removeRuleGroups(draft: AlertDraft, namespace: string, name: string): string[] {
  const names = ruleGroupsOf(draft.entries, namespace)
    .map(({ group }) => group.name)
    .filter((each) => name === '' || each === name);
  if (names.length === 0) {
    const what = name === '' ? 'no group of rules' : `no group of rules ${JSON.stringify(name)}`;
    const message = `The namespace ${JSON.stringify(namespace)} has ${what}. \`logboom alert list\` shows the groups.`;
    throw new LogboomError('RULE_GROUP_NOT_FOUND', message, { facts: { namespace, group: name } });
  }
  const next = new Map(draft.entries.groups);
  for (const each of names) next.delete(keys.group(namespace, each));
  storeGroups(draft, next);
  return names;
}

/** Returns the ids of the `starts` entries that the rules still need. */
function storeGroups(draft: AlertDraft, next: ReadonlyMap<string, StoredRuleGroup>): Set<number | undefined> {
  const { groups } = draft.entries;
  const rules = [...next.values()].flatMap((stored) => stored.rules);
  const ids = new Set(rules.map(({ id }) => id));
  const starts = new Set(rules.map((rule) => rule.starts));
  assert(ids.size === rules.length, () => `${rules.length} rules have only ${ids.size} ids`);
  for (const key of new Set([...groups.keys(), ...next.keys()])) {
    const before = groups.get(key);
    if (before === next.get(key)) continue;
    draft.set(key, next.get(key));
    for (const rule of before === undefined ? [] : rulesOf(before)) {
      if (!ids.has(rule.id)) draft.retire(rule);
      if (!ids.has(rule.id) && draft.entries.tickOf(rule.id) !== undefined) draft.set(keys.tick(rule.id), undefined);
      if (rule.starts !== undefined && !starts.has(rule.starts)) draft.set(keys.starts(rule.starts), undefined);
    }
  }
  return starts;
}

/**
 * Returns, for each rule, the stored rule that it continues. A metric query may change, as when a threshold is tuned,
 * but positions belong to one log query. Rules may share a name, so the closest matches are made first.
 */
function continued(before: StoredRuleGroup | undefined, { group, plans }: PlannedGroup): (StoredRule | undefined)[] {
  const likenesses = [
    ({ expr, labels }: AlertRule): unknown => [expr, labels],
    ({ labels }: AlertRule): unknown => labels,
    (): unknown => null,
  ];
  const kept = group.rules.map((): StoredRule | undefined => undefined);
  const taken = new Set<StoredRule>();
  for (const likeness of likenesses) {
    const keyOf = (rule: AlertRule, plan: RulePlan | undefined): string =>
      JSON.stringify([rule.alert, rule.record, plan?.kind === 'log' ? rule.expr : null, likeness(rule)]);
    const free = new Map<string, StoredRule[]>();
    for (const [index, stored] of before?.rules.entries() ?? []) {
      const key = keyOf(before?.group.rules[index] as AlertRule, stored.plan);
      if (!taken.has(stored)) free.set(key, [...(free.get(key) ?? []), stored]);
    }
    for (const [index, rule] of group.rules.entries()) {
      const stored = (kept[index] ??= free.get(keyOf(rule, plans[index]))?.shift());
      if (stored !== undefined) taken.add(stored);
    }
  }
  return kept;
}

const sizes = new WeakMap<StoredRuleGroup, number>();

function bytesOf(stored: StoredRuleGroup): number {
  const bytes = sizes.get(stored) ?? Buffer.byteLength(JSON.stringify(stored.group));
  sizes.set(stored, bytes);
  return bytes;
}

function requireCapacity(groups: ReadonlyMap<string, StoredRuleGroup>): void {
  const check = (limit: string, max: number, sizeOf: (stored: StoredRuleGroup) => number): void => {
    const used = [...groups.values()].reduce((sum, stored) => sum + sizeOf(stored), 0);
    if (used <= max) return;
    const message = `The cluster would have ${used} ${limit}, and ${max} are allowed. Check which groups are no longer used, and delete those.`;
    throw new LogboomError('RULE_LIMIT_REACHED', message, { facts: { limit, used, max } });
  };
  // An empty group counts as a rule, so that their number has a limit too.
  check('rules', alertLimits.rules, ({ rules }) => Math.max(1, rules.length));
  check('bytes of rules', alertLimits.definitionBytes, bytesOf);
}
