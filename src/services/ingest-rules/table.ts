/** The entries of `@ingest-rules`, and the pure steps that change them. */
import { LogboomError } from '../../lib/base/errors.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/ingest_rules.js';
import type { TableEdits } from '../../server/api/index.js';
import { byName, type MaskSet, type RuleSet } from './rule-set.js';

export interface StoredSet extends Omit<messages.IngestRuleSet, 'name' | 'seesFewerFields'> {
  readonly set: RuleSet;
}

/** A leader needs the earlier versions of the sets with `allWriters` to recognize a retry. The newest comes first. */
interface EarlierMasks {
  readonly versions: readonly (readonly MaskSet[])[];
}

export type Entry = StoredSet | EarlierMasks;
export type Entries = ReadonlyMap<string, Entry>;

interface Planned<Result> {
  readonly edits: TableEdits<Entry>;
  readonly result: Result;
}

const setsMax = 100;
/** Every job of a worker carries all sets. */
const bytesMax = 128 * 1024;

/** No rule set can have this name. */
const earlierKey = '@earlier-masks';
const earlierVersionsMax = 10;

const isSet = (entry: Entry | undefined): entry is StoredSet => entry !== undefined && 'set' in entry;

export const inOrder = (entries: ReadonlyMap<string, Entry | undefined>): StoredSet[] =>
  [...entries.values()].filter(isSet).sort((left, right) => byName(left.set, right.set));

export const setNamed = (entries: Entries, name: string): StoredSet | undefined => [entries.get(name)].find(isSet);

export const maskSetsOf = (stored: readonly StoredSet[]): MaskSet[] =>
  stored.flatMap(({ set: { name, topics, mask, allWriters } }) => (allWriters ? [{ name, topics, mask }] : []));

export const earlierMasksOf = (entries: Entries): EarlierMasks['versions'] =>
  (entries.get(earlierKey) as EarlierMasks | undefined)?.versions ?? [];

/** Adds the present masks for all writers to the earlier ones, if the edits change them. */
function withEarlierMasks(entries: Entries, edits: TableEdits<Entry>): TableEdits<Entry> {
  const present = maskSetsOf(inOrder(entries));
  const next = maskSetsOf(inOrder(new Map([...entries, ...edits])));
  if (present.length === 0 || JSON.stringify(present) === JSON.stringify(next)) return edits;
  const versions = [present, ...earlierMasksOf(entries)].slice(0, earlierVersionsMax);
  while (versions.length > 1 && Buffer.byteLength(JSON.stringify(versions)) > 2 * bytesMax) versions.pop();
  return new Map([...edits, [earlierKey, { versions }]]);
}

export function requireWithinLimits(definitions: readonly string[]): void {
  if (definitions.length <= setsMax && Buffer.byteLength(definitions.join('')) <= bytesMax) return;
  const message = `a cluster can have ${setsMax} sets of ingest rules, of 128KiB together (a fixed limit); join or delete some`;
  throw new LogboomError('CONFIGURATION_INVALID', message);
}

/**
 * A set goes on seeing fewer fields until the conditions of its drops change, so that no other edit makes them delete more.
 * A set without such conditions does so until its drops or routes change.
 */
function withReach(given: RuleSet, old: RuleSet | undefined, canSeeAllFields: boolean): RuleSet {
  const { seesAllFields: _, ...narrow } = given;
  const selectionOf = ({ drop, route }: RuleSet): string => {
    const conditions = drop.filter((rule) => typeof rule !== 'string');
    return JSON.stringify(conditions.length > 0 ? { conditions } : { drop, route });
  };
  const isKept = old !== undefined && !old.seesAllFields && selectionOf(old) === selectionOf(given);
  return canSeeAllFields && !isKept ? given : narrow;
}

/**
 * @param sets the validated form of each of the request's definitions
 * @param canSeeAllFields whether every node knows `seesAllFields`
 */
export function planApply(
  entries: Entries,
  { definitions, resetTopics }: messages.ApplyIngestRulesRequest,
  sets: readonly RuleSet[],
  stamp: Pick<StoredSet, 'changedBy' | 'changedUnixMs'>,
  canSeeAllFields: boolean,
): Planned<(messages.IngestRuleChange & { readonly stored: StoredSet })[]> {
  const edits = new Map<string, StoredSet>();
  const result = sets.map((given, index) => {
    const { name } = given;
    const old = setNamed(entries, name);
    const set = withReach(given, old?.set, canSeeAllFields);
    const routedTopics = resetTopics ? [] : (old?.routedTopics ?? []);
    if (old?.routedTopics.length === routedTopics.length && JSON.stringify(old.set) === JSON.stringify(set))
      return { name, change: 'unchanged', stored: old };
    const stored = {
      set,
      definition: definitions[index] as string,
      version: (old?.version ?? 0) + 1,
      routedTopics,
      ...stamp,
    };
    edits.set(name, stored);
    return { name, change: old === undefined ? 'created' : 'updated', stored };
  });
  requireWithinLimits(inOrder(new Map([...entries, ...edits])).map(({ definition }) => definition));
  return { edits: withEarlierMasks(entries, edits), result };
}

export function planDelete(entries: Entries, name: string): Planned<StoredSet> {
  const result = setNamed(entries, name);
  if (result === undefined)
    throw new LogboomError('INGEST_RULES_NOT_FOUND', `there is no set of ingest rules ${JSON.stringify(name)}`);
  return { edits: withEarlierMasks(entries, new Map([[name, undefined]])), result };
}

/** The result has those of the topics that the set may route to. */
export function planClaim(entries: Entries, name: string, topics: readonly string[]): Planned<string[]> {
  const stored = setNamed(entries, name);
  if (stored === undefined) return { edits: new Map(), result: [] };
  const routed = new Set(stored.routedTopics);
  for (const topic of topics) if (routed.size < stored.set.maxTopics) routed.add(topic);
  return {
    edits: new Map(routed.size > stored.routedTopics.length ? [[name, { ...stored, routedTopics: [...routed] }]] : []),
    result: topics.filter((topic) => routed.has(topic)),
  };
}
