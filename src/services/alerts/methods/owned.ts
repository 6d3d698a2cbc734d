/** A group of rules is owned by its author. With a new one it keeps its ids, and so its alerts and positions. */
import { systemStreams } from '../../../lib/base/shards.js';
import {
  requireAsListed,
  watchedByAll,
  type OwnedItem,
  type OwnedItems,
} from '../../../server/api/common/owned-items.js';
import { keys, type AlertTable } from '../state/entries.js';
import { rulesOf, type StoredRuleGroup } from '../state/rule.js';
import { watchedBy } from './access.js';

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

export const ownedRuleGroups = (table: AlertTable): OwnedItems => ({
  stream: systemStreams.alerts,
  list: async (signal) => [...(await table.read(signal)).entries.groups.values()].map(itemOf),
  give: (item, author, signal) =>
    table.change(signal, ({ entries }) => {
      const stored = requireAsListed(item, entries.groups.get(item.key), itemOf);
      return { edits: new Map([[item.key, { ...stored, author }]]), result: undefined };
    }),
});
