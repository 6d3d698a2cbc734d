/** Assigns shards to members. The functions are pure. */
import { assert } from '../../../lib/base/assert.js';

export interface AssignedMember {
  readonly id: string;
  readonly topics: readonly string[];
}

export interface AssignableShard {
  readonly stream: string;
  readonly topic: string;
  /** The member that should keep the shard if possible. */
  readonly owner: string | undefined;
}

interface Load {
  readonly id: string;
  readonly topics: ReadonlySet<string>;
  /** The member's streams by topic. Those that it owned before come first. */
  readonly streams: Map<string, string[]>;
  count: number;
  /** Marks the last call of `findTakers` that found this member. */
  foundBy: object | undefined;
}

/** The subscribed members of each topic. */
type Subscribers = ReadonlyMap<string, readonly Load[]>;

/**
 * Returns the owner of each stream that has a subscriber. No member has two shards more than another that could take
 * one of them. If all have the same topics, no such assignment moves fewer shards.
 */
export function assign(members: readonly AssignedMember[], shards: readonly AssignableShard[]): Map<string, string> {
  const loads = members.map(({ id, topics }): Load => {
    return { id, topics: new Set(topics), streams: new Map(), count: 0, foundBy: undefined };
  });
  const byId = new Map(loads.map((load) => [load.id, load]));
  const subscribers = new Map<string, Load[]>(shards.map(({ topic }) => [topic, []]));
  for (const load of loads) for (const topic of load.topics) subscribers.get(topic)?.push(load);
  const choiceOf = ({ topic }: AssignableShard): Load[] => subscribers.get(topic) ?? [];

  const free: AssignableShard[] = [];
  for (const shard of shards) {
    const owner = shard.owner === undefined ? undefined : byId.get(shard.owner);
    if (owner?.topics.has(shard.topic) === true) give(owner, shard.topic, shard.stream);
    else if (choiceOf(shard).length > 0) free.push(shard);
  }
  // Shards with the fewest subscribers go first, so that the other shards can even out the load.
  for (const shard of free.sort((one, other) => choiceOf(one).length - choiceOf(other).length))
    give(lightestOf(choiceOf(shard)) as Load, shard.topic, shard.stream);
  while (balance(loads, subscribers));
  const owners = new Map<string, string>();
  for (const { id, streams } of loads) for (const own of streams.values()) for (const one of own) owners.set(one, id);
  const wanted = shards.filter((shard) => choiceOf(shard).length > 0).length;
  assert(owners.size === wanted, () => `${owners.size} shards are assigned, and ${wanted} have a subscriber`);
  return owners;
}

function give(load: Load, topic: string, stream: string): void {
  if (!load.streams.has(topic)) load.streams.set(topic, []);
  load.streams.get(topic)?.push(stream);
  load.count += 1;
}

function lightestOf(loads: readonly Load[]): Load | undefined {
  let best = loads[0];
  for (const load of loads) if (load.count < (best as Load).count) best = load;
  return best;
}

/**
 * Moves shards from the heaviest members to the lightest, and returns whether it did. Each move lowers the sum of
 * squares.
 */
function balance(loads: readonly Load[], subscribers: Subscribers): boolean {
  // No move makes a member lighter than this.
  const countMin = lightestOf(loads)?.count ?? 0;
  const donors = loads.filter(({ count }) => count >= countMin + 2);
  const takersOf = new Map<Load, Load[]>();
  let hasMoved = false;
  while (donors.length > 0) {
    const donor = donors.reduce((best, load) => (load.count >= best.count ? load : best));
    const takers = takersOf.get(donor) ?? findTakers(donor, subscribers);
    takersOf.set(donor, takers);
    const taker = lightestOf(takers);
    if (taker === undefined || taker.count + 2 > donor.count) donors.splice(donors.indexOf(donor), 1);
    else if (moveOne(donor, taker)) hasMoved = true;
    else takers.splice(takers.indexOf(taker), 1);
  }
  return hasMoved;
}

/** Returns the members that could take one of the donor's shards. Marks are cheaper than a `Set` for each donor. */
function findTakers(donor: Load, subscribers: Subscribers): Load[] {
  const takers: Load[] = [];
  for (const [topic, streams] of donor.streams) {
    if (streams.length === 0) continue;
    for (const load of subscribers.get(topic) ?? []) {
      if (load.foundBy !== takers) takers.push(load);
      load.foundBy = takers;
    }
  }
  return takers;
}

/** Takes from the topic in which the two differ most, so that a busy topic is spread too. */
function moveOne(from: Load, to: Load): boolean {
  let best: { readonly topic: string; readonly streams: string[]; readonly lead: number } | undefined;
  for (const [topic, streams] of from.streams) {
    if (streams.length === 0 || !to.topics.has(topic)) continue;
    const lead = streams.length - (to.streams.get(topic)?.length ?? 0);
    if (best === undefined || lead > best.lead) best = { topic, streams, lead };
  }
  if (best === undefined) return false;
  give(to, best.topic, best.streams.pop() as string);
  from.count -= 1;
  return true;
}
