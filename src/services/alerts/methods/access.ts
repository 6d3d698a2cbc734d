/** Decides who sees, changes and owns a group of rules. */
import { LogboomError } from '../../../lib/base/errors.js';
import { systemStreams } from '../../../lib/base/shards.js';
import { requireAsListed, watchedByAll, type OwnedItem, type OwnedItems } from '../../../server/api/index.js';
import type { Caller } from '../../../server/auth/authenticator.js';
import { mayWatch, type Watched } from '../../../server/auth/watching.js';
import { keys, type AlertTable } from '../state/entries.js';
import { patternsOf, rulesOf, type Rule, type StoredRuleGroup } from '../state/rule.js';

export const watchedBy = ({ plan, expr, author }: Rule): Watched => ({
  topics: plan.topics,
  patterns: patternsOf(plan, expr),
  isOpen: plan.isOpen,
  author,
});

export const maySeeAny = (caller: Caller): boolean => caller.mayOnCluster(['read', 'admin', 'alerts']);

/** A group that watches nothing, such as one with `vector(1)`, belongs to the cluster. */
export const maySeeGroup = (caller: Caller, stored: StoredRuleGroup): boolean =>
  rulesOf(stored).every((rule) => mayWatch(caller, watchedBy(rule))) &&
  (maySeeAny(caller) ||
    (caller.mayReadSome === true && stored.rules.some(({ plan }) => plan.isOpen || plan.topics.length > 0)));

/** Whoever passes reads all that the group reads now, so the group loses no topic by getting that caller as its author. */
export const mayChangeGroup = (caller: Caller, stored: StoredRuleGroup): boolean =>
  caller.mayOnCluster(['admin', 'alerts']) && maySeeGroup(caller, stored);

/**
 * The error names neither the group's topics nor a group that the request has not named.
 * @throws LogboomError PERMISSION_DENIED
 */
export function requireToChange(caller: Caller, stored: StoredRuleGroup, isNamed: boolean): void {
  if (mayChangeGroup(caller, stored)) return;
  const { name: token = '' } = caller;
  const { namespace, group } = stored;
  const what = `${isNamed ? `the group ${JSON.stringify(group.name)}` : 'every group'} of the namespace ${JSON.stringify(namespace)}`;
  const message =
    `token ${token} may not change or delete ${what}, because it may not read all topics that the stored rules watch. ` +
    'A rule that names no exact topic watches all that its owner may read. If this token replaces one that is gone, ' +
    `have an administrator who may read * run \`logboom owner change OLD ${token}\`; \`logboom owner list\` shows OLD. ` +
    'For rules of your own, choose another namespace.';
  throw new LogboomError('PERMISSION_DENIED', message, { facts: { token, right: 'read', namespace } });
}

function itemOf(stored: StoredRuleGroup): OwnedItem {
  const { namespace, group, author } = stored;
  return {
    kind: 'rules',
    key: keys.group(namespace, group.name),
    name: `${namespace}/${group.name}`,
    owner: author,
    ...watchedByAll(rulesOf(stored).map(watchedBy)),
  };
}

/** A group of rules is owned by its author. With a new one it keeps its ids, and so its alerts and positions. */
export const ownedRuleGroups = (table: AlertTable): OwnedItems => ({
  stream: systemStreams.alerts,
  list: async (signal) => [...(await table.read(signal)).entries.groups.values()].map(itemOf),
  give: (item, author, signal) =>
    table.change(signal, ({ entries }) => {
      const stored = requireAsListed(item, entries.groups.get(item.key), itemOf);
      return { edits: new Map([[item.key, { ...stored, author }]]), result: undefined };
    }),
});
