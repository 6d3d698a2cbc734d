/**
 * Stores exports as entries of `@groups`. Each is a consumer group that no request can name. Its positions are the
 * group's checkpoints, so retention waits for an export just as it does for a group.
 */
import { requireAsListed, type OwnedItem, type OwnedItems, type TableEdits } from '../../../server/api/index.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { shardIndexOf, shardName, systemStreams } from '../../../lib/base/shards.js';
import type { GroupsState, GroupTable } from '../../groups/table/draft.js';
import {
  exportGroupOf,
  groupKeyOf,
  kinds,
  type GroupPosition,
  type GroupTableValue,
} from '../../groups/table/group-entries.js';
import type { StepRequest } from '../common/calls.js';
import { firstProgress, type Definition, type ExportProgress, type ExportShardState } from '../common/state.js';
import { locationsOverlap, parseLocation } from '../locations/allowed.js';
import { unusable } from '../locations/stores.js';

const exportsMax = 100;

export function definitionOf({ entries }: GroupsState, name: string): Definition | undefined {
  const [definition] = entries.group(exportGroupOf(name)).export.values();
  return definition as Definition | undefined;
}

/** Returns the definitions sorted by name. */
export function exportDefinitionsOf({ entries }: Pick<GroupsState, 'entries'>): Definition[] {
  return [...entries.exportGroups].sort().flatMap((group) => [...entries.group(group).export.values()] as Definition[]);
}

export function shardStateOf({ entries }: GroupsState, definition: Definition, stream: string): ExportShardState {
  const stored = entries.group(exportGroupOf(definition.name));
  const checkpoint = stored.checkpoint.get(stream);
  return {
    position: checkpoint && { seq: checkpoint.seq, epoch: checkpoint.epoch },
    progress: (stored.progress.get(stream) as ExportProgress | undefined) ?? firstProgress(definition),
  };
}

/** Counts the shards up to the highest one that has a position. */
export function knownShardCount({ entries }: GroupsState, { name }: Definition): number {
  return 1 + Math.max(0, ...[...entries.group(exportGroupOf(name)).checkpoint.keys()].map(shardIndexOf));
}

/** @throws LogboomError EXPORT_ALREADY_EXISTS, EXPORT_LIMIT_REACHED, EXPORT_LOCATION_UNUSABLE */
export function requireCreatable(state: GroupsState, { name, location }: Pick<Definition, 'name' | 'location'>): void {
  if (definitionOf(state, name) !== undefined)
    throw new LogboomError('EXPORT_ALREADY_EXISTS', `there is an export ${name} already`, { facts: { export: name } });
  const others = exportDefinitionsOf(state);
  if (others.length >= exportsMax) {
    const message = `there can be ${exportsMax} exports; check which are no longer used, and delete one`;
    throw new LogboomError('EXPORT_LIMIT_REACHED', message, { facts: { max: exportsMax } });
  }
  if (others.some((other) => locationsOverlap(parseLocation(other.location), parseLocation(location))))
    throw unusable('the location overlaps that of another export; give each export a directory or prefix of its own');
}

export const definitionEdit = (definition: Definition): [string, GroupTableValue] => [
  groupKeyOf('export', definition.topic, exportGroupOf(definition.name)),
  definition,
];

/** @param starts is indexed by shard */
export function creationEdits(definition: Definition, starts: readonly GroupPosition[]): TableEdits<GroupTableValue> {
  const { name, topic, holdBytes, createdUnixMs: timeMs } = definition;
  const group = exportGroupOf(name);
  const edits = new Map([definitionEdit(definition)]);
  if (holdBytes > 0) edits.set(groupKeyOf('hold', topic, group), holdBytes);
  for (const [shard, start] of starts.entries())
    edits.set(groupKeyOf('checkpoint', shardName(topic, shard), group), { ...start, timeMs });
  return edits;
}

/** Deletes all entries in one change, because an export that had lost only its positions would begin again. */
export function deletionEdits({ entries }: GroupsState, name: string): TableEdits<GroupTableValue> {
  const group = exportGroupOf(name);
  const keys = kinds.flatMap((kind) =>
    [...entries.group(group)[kind].keys()].map((each) => groupKeyOf(kind, each, group)),
  );
  return new Map(keys.map((key) => [key, undefined]));
}

/** Returns no edits if the step is refused. */
export function stepEdits(
  table: GroupsState,
  { name, id, stream, state }: StepRequest,
  timeMs: number,
): TableEdits<GroupTableValue> {
  const edits = new Map<string, GroupTableValue>();
  const definition = definitionOf(table, name);
  if (definition?.id !== id || (definition.isPaused && state.progress.intent !== undefined)) return edits;
  if (state.progress.revision !== shardStateOf(table, definition, stream).progress.revision + 1) return edits;
  const group = exportGroupOf(name);
  if (state.position !== undefined) edits.set(groupKeyOf('checkpoint', stream, group), { ...state.position, timeMs });
  return edits.set(groupKeyOf('progress', stream, group), state.progress);
}

export function ownedExports(table: GroupTable): OwnedItems {
  const itemOf = ({ name, topic, owner = '' }: Definition): OwnedItem => ({
    kind: 'export',
    key: name,
    name,
    owner,
    topics: [topic],
    isOpen: false,
  });
  return {
    stream: systemStreams.groups,
    list: async (signal) => exportDefinitionsOf(await table.read(signal)).map(itemOf),
    give: (item, owner, signal) =>
      table.change(signal, (state) => {
        const definition = requireAsListed(item, definitionOf(state, item.key), itemOf);
        return { edits: new Map([definitionEdit({ ...definition, owner })]), result: undefined };
      }),
  };
}
