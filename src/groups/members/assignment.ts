/** Which member is to own which shard. Pure. */

export interface AssignedMember {
  readonly id: string;
  readonly topics: readonly string[];
}

export interface AssignableShard {
  readonly stream: string;
  readonly topic: string;
  /** The member that it should stay with. */
  readonly owner: string | undefined;
}

interface Load {
  readonly id: string;
  /** Has every topic of the member. Shards that it had before come first. */
  readonly streams: ReadonlyMap<string, string[]>;
  count: number;
}

/**
 * The member of each stream that one of them subscribes to. No member has two shards more than another that could take one of
 * them. If all have the same topics, no such assignment moves fewer shards.
 */
export function assign(members: readonly AssignedMember[], shards: readonly AssignableShard[]): Map<string, string> {
  const loads = members.map(({ id, topics }): Load => {
    return { id, streams: new Map(topics.map((topic) => [topic, []])), count: 0 };
  });
  const byId = new Map(loads.map((load) => [load.id, load]));
  const subscribers = new Map<string, Load[]>(shards.map(({ topic }) => [topic, []]));
  for (const load of loads) for (const topic of load.streams.keys()) subscribers.get(topic)?.push(load);
  const choiceOf = ({ topic }: AssignableShard): Load[] => subscribers.get(topic) ?? [];

  const free: AssignableShard[] = [];
  for (const shard of shards) {
    const owner = shard.owner === undefined ? undefined : byId.get(shard.owner);
    if (owner?.streams.has(shard.topic) === true) give(owner, shard.topic, shard.stream);
    else if (choiceOf(shard).length > 0) free.push(shard);
  }
  // Those with the least choice first, so that the others can make up for them.
  for (const shard of free.sort((one, other) => choiceOf(one).length - choiceOf(other).length)) {
    const lightest = choiceOf(shard).reduce((best, load) => (load.count < best.count ? load : best));
    give(lightest, shard.topic, shard.stream);
  }
  while (balance(loads));
  return new Map(
    loads.flatMap(({ id, streams }) => [...streams.values()].flat().map((stream) => [stream, id] as const)),
  );
}

function give(load: Load, topic: string, stream: string): void {
  load.streams.get(topic)?.push(stream);
  load.count += 1;
}

/** Moves shards from the heaviest members to the lightest, and answers whether it did. Each move lowers the sum of squares. */
function balance(loads: Load[]): boolean {
  const stuck = new Set<Load>();
  let hasMoved = false;
  while (stuck.size < loads.length) {
    loads.sort((one, other) => one.count - other.count);
    const donor = loads.findLast((load) => !stuck.has(load)) as Load;
    if (loads.some((load) => load.count + 2 <= donor.count && moveOne(donor, load))) hasMoved = true;
    else stuck.add(donor);
  }
  return hasMoved;
}

/** Takes from the topic in which the two differ most, so that a busy topic is spread too. */
function moveOne(from: Load, to: Load): boolean {
  let best: { readonly topic: string; readonly streams: string[]; readonly lead: number } | undefined;
  for (const [topic, streams] of from.streams) {
    const has = to.streams.get(topic)?.length;
    if (has === undefined || streams.length === 0) continue;
    if (best === undefined || streams.length - has > best.lead) best = { topic, streams, lead: streams.length - has };
  }
  if (best === undefined) return false;
  give(to, best.topic, best.streams.pop() as string);
  from.count -= 1;
  return true;
}
