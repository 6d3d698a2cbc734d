/** Implements ApplyRuleGroups and DeleteRuleGroups, on the node that leads `@alerts`. */
import { fourthFeatureLevel, requireFeatureLevel } from '../../../lib/base/feature-level.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import { requireNameLevel } from '../../../lib/base/stream-name.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/alerts.js';
import type { CallContext } from '../../../server/api/index.js';
import { topicsToList } from '../evaluation/log-rules.js';
import { change, hasFourthLevel, nowMsOf, type EngineParts } from '../evaluation/parts.js';
import { duplicateWarnings, ruleWarnings } from '../evaluation/warnings.js';
import {
  applyGroups,
  removeRuleGroups,
  ruleGroupsOf,
  type Application,
  type GroupChange,
  type PlannedGroup,
} from '../state/definitions.js';
import { AlertDraft } from '../state/draft.js';
import { keys, type AlertEntries, type AlertsState } from '../state/entries.js';
import type { Starts } from '../state/positions.js';
import { rulesOf, type Rule } from '../state/rule.js';
import { storeEvaluated } from '../state/ticks.js';
import { maySeeGroup, requireToChange } from './access.js';
import { planGroups, requireNamespace, unstoredRules } from './validation.js';

export async function applyRuleGroups(
  parts: EngineParts,
  { namespace, groups: given, replace, dryRun }: messages.ApplyRuleGroupsRequest,
  context: CallContext,
): Promise<messages.ApplyRuleGroupsResponse> {
  const { signal, caller } = context;
  requireNamespace(namespace);
  const groups = await planGroups(parts, { namespace, groups: given }, context);
  if (groups.some(({ analyses }) => analyses.some(({ hasLineCondition }) => hasLineCondition)))
    requireFeatureLevel('a rule with __line__ in a label filter', fourthFeatureLevel, parts.featureLevel());
  for (const { newSyntax } of groups.flatMap(({ analyses }) => analyses))
    if (newSyntax !== undefined)
      requireFeatureLevel(`a rule with ${newSyntax.name}`, newSyntax.level, parts.featureLevel());
  for (const topic of groups.flatMap(({ analyses }) => analyses.flatMap(({ topics }) => topics)))
    requireNameLevel(topic, parts.featureLevel());
  if (given.some(({ rules }) => rules.some(({ record }) => record)))
    requireFeatureLevel('a recording rule', fourthFeatureLevel, parts.featureLevel());
  const application = { namespace, groups, replace, author: caller.name ?? '', starts: {} };
  const rules = groups.map((group) => unstoredRules(namespace, group, caller));
  const texts = await ruleWarnings(parts, rules.flat(), signal);
  const state = await stoppingIfBroken(parts, parts.table.read(signal));
  const duplicates = duplicateWarnings(
    untouchedRules(state.entries, application, context),
    rules.flat().map(({ rule }) => rule),
  );
  const warnings = rules.map((own) =>
    own.flatMap(({ rule }) =>
      (texts.shift() ?? []).concat(duplicates.get(rule) ?? []).map((text) => `${rule.name}: ${text}`),
    ),
  );
  const changes = await stoppingIfBroken(parts, store(parts, state, application, dryRun, context));
  return { changes: changes.map((each, index) => ({ ...each, warnings: warnings[index] ?? [] })) };
}

/** Returns the stored rules that the application leaves as they are, and that the caller may see. */
function untouchedRules(
  entries: AlertEntries,
  { namespace, groups, replace }: Application,
  { caller }: CallContext,
): Rule[] {
  const names = new Set(groups.map(({ group }) => group.name));
  return [...entries.groups.values()]
    .filter((stored) => stored.namespace !== namespace || !(replace || names.has(stored.group.name)))
    .filter((stored) => maySeeGroup(caller, stored))
    .flatMap((stored) => rulesOf(stored));
}

async function store(
  parts: EngineParts,
  state: AlertsState,
  application: Application,
  dryRun: boolean,
  { signal, caller }: CallContext,
): Promise<GroupChange[]> {
  const { namespace, groups, replace } = application;
  const names = new Set(groups.map(({ group }) => group.name));
  const applyTo = (draft: AlertDraft, starts: Starts = {}): GroupChange[] => {
    for (const stored of ruleGroupsOf(draft.entries, namespace)) {
      const isNamed = names.has(stored.group.name);
      if (isNamed || replace) requireToChange(caller, stored, isNamed);
    }
    return applyGroups(draft, { ...application, starts });
  };
  const trial = new AlertDraft(state, nowMsOf(parts), []);
  const changes = applyTo(trial);
  if (dryRun || trial.isEmpty) return changes;
  // Existing rules need no listing, so they can be edited while a shard is unavailable.
  const hasStarts = (draft: AlertDraft): boolean => draft.finish().has(keys.starts(draft.entries.lastId + 1));
  const hasTicks = hasFourthLevel(parts) && groups.some(({ plans }) => plans.some(({ kind }) => kind === 'metric'));
  for (let starts = hasStarts(trial) ? await startsOf(parts, groups, signal) : undefined; ;) {
    const stored = await change({ ...parts, signal }, (draft) => {
      const planned = applyTo(draft, starts);
      // Without this entry, the first ticks would be lost if this node failed before it stores its progress.
      if (hasTicks && draft.entries.evaluated === undefined) storeEvaluated(draft, () => undefined);
      if (starts !== undefined || !hasStarts(draft)) return planned;
      // A concurrent change has deleted a log rule, which is now new and needs start positions.
      draft.discard();
      return undefined;
    });
    if (stored !== undefined) return stored;
    starts = await startsOf(parts, groups, signal);
  }
}

/**
 * @throws LogboomError of a shard that does not respond: a rule that began at its first record would fire on all its
 *   history
 */
async function startsOf(
  { queries }: EngineParts,
  groups: readonly PlannedGroup[],
  signal: AbortSignal,
): Promise<Starts> {
  const plans = groups.flatMap((group) => group.plans).filter(({ kind }) => kind === 'log');
  const { ends, gaps } = await queries.listShards(topicsToList(plans.map((plan) => ({ plan }))), signal);
  const isOpen = plans.some((plan) => plan.isOpen);
  const named = new Set(plans.flatMap(({ topics }) => topics));
  // The last gap stands for a whole partition, and so names no topic that the caller may not read.
  const gap = gaps.findLast(({ topic }) => isOpen || topic === '' || named.has(topic));
  if (gap !== undefined) throw gap.error;
  const read = [...ends].filter(([stream, { seq }]) => seq > 0 && (isOpen || named.has(topicOfStream(stream))));
  // The starts of all shards must fit into one change, so they have no append times.
  return Object.fromEntries(read.map(([stream, { epoch, seq }]) => [stream, { epoch, seq }]));
}

export async function deleteRuleGroups(
  parts: EngineParts,
  { namespace, group }: messages.DeleteRuleGroupsRequest,
  { signal, caller }: CallContext,
): Promise<messages.DeleteRuleGroupsResponse> {
  requireNamespace(namespace);
  const deleted = change({ ...parts, signal }, (draft) => {
    for (const stored of ruleGroupsOf(draft.entries, namespace))
      if (group === '' || group === stored.group.name) requireToChange(caller, stored, group !== '');
    return removeRuleGroups(draft, namespace, group);
  });
  return { groups: await stoppingIfBroken(parts, deleted) };
}

/** Without this, a broken invariant would fail only the request, and the engine would go on with the same state. */
const stoppingIfBroken = <Result>({ stopIfBroken }: EngineParts, work: Promise<Result>): Promise<Result> =>
  work.catch((error: unknown) => {
    stopIfBroken(error);
    throw error;
  });
