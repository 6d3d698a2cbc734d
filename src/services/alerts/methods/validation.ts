/** Checks groups of rules before they are stored or tested. */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { validateTopicName } from '../../../lib/base/stream-name.js';
import type { AlertRule, RuleGroup } from '../../../lib/proto/generated/logboom/v1/alerts.js';
import type { CallContext } from '../../../server/api/index.js';
import { bytesOfLabels } from '../common/labels.js';
import { alertLimits } from '../common/limits.js';
import type { RuleAnalysis, RulePlan } from '../common/queries.js';
import type { EngineParts } from '../evaluation/parts.js';
import type { WarnedRule } from '../evaluation/warnings.js';
import { recordingProblem, ruleNameOf } from '../rules/names.js';
import { tenantOf } from '../rules/tenants.js';
import type { PlannedGroup } from '../state/definitions.js';
import { rulesOf } from '../state/rule.js';

export interface CheckedGroup extends PlannedGroup {
  /** There is one item for each rule of the group, in the same order. */
  readonly analyses: readonly RuleAnalysis[];
}

const shown = (name: string): string => JSON.stringify(name.slice(0, alertLimits.nameBytes));

function invalid(group: RuleGroup, rule: AlertRule | undefined, problem: string): LogboomError {
  const where = `Group ${shown(group.name)}${rule === undefined ? '' : `, rule ${shown(ruleNameOf(rule))}`}`;
  const facts = {
    group: group.name.slice(0, alertLimits.nameBytes),
    ...(rule && { rule: ruleNameOf(rule).slice(0, alertLimits.nameBytes) }),
  };
  return new LogboomError('RULE_INVALID', `${where}: ${problem}`, { facts });
}

const nameAdvice = `must have 1 to ${alertLimits.nameBytes} bytes, and no control character.`;
const isName = (name: string): boolean =>
  name !== '' && Buffer.byteLength(name) <= alertLimits.nameBytes && !/\p{Cc}/u.test(name);

export function requireNamespace(namespace: string): void {
  if (isName(namespace)) return;
  throw new LogboomError('RULE_INVALID', `The namespace ${nameAdvice}`, { facts: { field: 'namespace' } });
}

/** @throws LogboomError RULE_INVALID, RULE_LIMIT_REACHED; PERMISSION_DENIED if the caller may not read a topic that a rule names */
export async function planGroups(
  { queries, language }: Pick<EngineParts, 'queries' | 'language'>,
  { namespace, groups }: { readonly namespace: string; readonly groups: readonly RuleGroup[] },
  { signal, caller }: CallContext,
): Promise<CheckedGroup[]> {
  requireSize(groups);
  const tenant = tenantOf(namespace);
  for (const topic of tenant ?? []) validateTopicName(topic, 1);
  const names = new Set<string>();
  for (const group of groups) {
    if (names.has(group.name)) throw invalid(group, undefined, 'another group has the same name.');
    names.add(group.name);
    checkGroup(group);
  }
  await language.check(groups, signal);
  const all = await queries.plan(
    groups.flatMap(({ rules }) => rules.map(({ expr }) => expr)),
    signal,
  );
  return groups.map((group) => {
    const analyses = all.splice(0, group.rules.length).map((given, index) => {
      const rule = group.rules[index] as AlertRule;
      const plan = checkPlan(group, rule, given);
      return tenant === undefined ? plan : confined(group, rule, plan, tenant);
    });
    for (const topic of analyses.flatMap(({ topics }) => topics))
      caller.require({ on: 'stream', anyOf: ['read'] }, topic);
    // An alerting rule is stored as 0.3.0 stored it, so that applying it again changes nothing.
    const rules = group.rules.map(({ record, ...rule }) => (record ? { ...rule, record } : rule));
    return { group: { ...group, rules }, analyses, plans: analyses.map(storedPart) };
  });
}

/** Returns the rules as they would run if the caller applied the group. */
export function unstoredRules(
  namespace: string,
  { group, analyses }: CheckedGroup,
  caller: CallContext['caller'],
): WarnedRule[] {
  const rules = rulesOf({
    namespace,
    group,
    rules: analyses.map((plan) => ({ id: 0, plan })),
    author: '',
    appliedMs: 0,
  });
  const mayRead = (topic: string): boolean => caller.mayOn(topic, ['read']);
  return rules.map((rule, index) => ({ rule, pitfalls: analyses[index]?.pitfalls ?? [], mayRead }));
}

function storedPart({ kind, topics, isOpen, patterns, leaves, madeLabels }: RuleAnalysis): RulePlan {
  return { kind, topics, isOpen, ...(isOpen && patterns && { patterns }), leaves, madeLabels };
}

function requireSize(groups: readonly RuleGroup[]): void {
  const requireAtMost = (limit: string, used: number, max: number): void => {
    if (used <= max) return;
    const message = `The request has ${used} ${limit}, and ${max} are allowed. Split it into several namespaces.`;
    throw new LogboomError('RULE_LIMIT_REACHED', message, { facts: { limit, used, max } });
  };
  requireAtMost(
    'rules',
    groups.reduce((sum, { rules }) => sum + Math.max(1, rules.length), 0),
    alertLimits.rules,
  );
  requireAtMost('bytes', Buffer.byteLength(JSON.stringify(groups)), alertLimits.applyBytes);
}

function checkGroup(group: RuleGroup): void {
  const { intervalMs: interval, durationMs, rulesPerGroup, exprBytes, templateBytes, templates } = alertLimits;
  const refuse = (problem: string, rule?: AlertRule): never => {
    throw invalid(group, rule, problem);
  };
  if (!isName(group.name)) refuse(`the name ${nameAdvice}`);
  if (group.intervalMs !== 0 && (group.intervalMs < interval.min || group.intervalMs > interval.max))
    refuse('the interval must be 1s to 24h.');
  if (group.queryOffsetMs > durationMs) refuse('query_offset must be at most 365d.');
  if (group.rules.length > rulesPerGroup)
    refuse(`it has ${group.rules.length} rules, and ${rulesPerGroup} are allowed. Split it.`);
  const shared = bytesOfLabels(group.labels);
  for (const rule of group.rules) {
    if (!isName(ruleNameOf(rule))) refuse(`the name ${nameAdvice}`, rule);
    if (rule.expr.trim() === '' || Buffer.byteLength(rule.expr) > exprBytes)
      refuse(`expr must have 1 to ${exprBytes} bytes.`, rule);
    if (Math.max(rule.forMs, rule.keepFiringForMs) > durationMs)
      refuse('for and keep_firing_for must be at most 365d.', rule);
    if (shared + bytesOfLabels(rule.labels) + bytesOfLabels(rule.annotations) > templateBytes)
      refuse(`its labels and annotations have more than ${templateBytes} bytes.`, rule);
    if ([group.labels, rule.labels, rule.annotations].flatMap(Object.keys).length > templates)
      refuse(`it has more than ${templates} labels and annotations.`, rule);
  }
}

/**
 * Restricts the plan to the tenant's topics. The leaves name the topics too, so that the link of an alert leads to the
 * tenant's records.
 */
function confined(group: RuleGroup, rule: AlertRule, plan: RuleAnalysis, tenant: readonly string[]): RuleAnalysis {
  const foreign = plan.topics.find((topic) => !tenant.includes(topic));
  if (foreign !== undefined) {
    const advice = 'Use that topic as the tenant (X-Scope-OrgID), or no tenant.';
    throw invalid(group, rule, `the tenant ${tenant.join('|')} cannot read the topic ${foreign}. ${advice}`);
  }
  if (!plan.isOpen) return plan;
  const matcher = tenant.length === 1 ? `topic="${tenant[0]}"` : `topic=~"${tenant.join('|').replaceAll('.', '[.]')}"`;
  const leaves = plan.leaves.map(({ query, ...leaf }) => ({
    ...leaf,
    query: `{${matcher}${query.startsWith('{}') ? '' : ', '}${query.slice(1)}`,
  }));
  return { ...plan, topics: tenant, isOpen: false, leaves };
}

function checkPlan(group: RuleGroup, rule: AlertRule, plan: RuleAnalysis | { readonly problem: string }): RuleAnalysis {
  if ('problem' in plan) throw invalid(group, rule, `expr: ${plan.problem}`);
  const problem = recordingProblem(rule, plan.kind === 'log');
  if (problem !== undefined) throw invalid(group, rule, `${problem}.`);
  if (plan.kind === 'log' && rule.forMs > 0) {
    const advice = 'Remove `for`, or count the records: count_over_time(QUERY [5m]) > 0.';
    throw invalid(group, rule, `a log query fires on the first matching record, so it cannot wait. ${advice}`);
  }
  try {
    for (const topic of plan.topics) validateTopicName(topic, 1);
  } catch (error) {
    throw isLogboomError(error) ? invalid(group, rule, `expr: ${error.message}`) : error;
  }
  return plan;
}
