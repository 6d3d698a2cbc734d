/** An export outlives its topic. This module finds the exported shards of earlier topics with the same name. */
import { inParallel } from '../../../lib/async/in-parallel.js';
import { topicShardsMax } from '../../../lib/base/shards.js';
import type { ObjectStore } from '../../../core/object-store/index.js';
import { shardsAtOnce } from '../../../server/api/topic-reads/each-shard.js';
import {
  areRelated,
  entriesFrom,
  epochsOf,
  otherHistories,
  storedForks,
  type StoredHistory,
} from '../files/stored-histories.js';
import type { ExportedShard } from './types.js';

interface EarlierShard extends ExportedShard {
  readonly shard: number;
}

/** @param present is indexed by shard. An earlier topic may have had more shards. */
export async function earlierHistories(
  store: ObjectStore,
  present: readonly ExportedShard[],
  signal: AbortSignal,
): Promise<StoredHistory[]> {
  const ofShards = await inParallel(present, { width: shardsAtOnce }, async ({ epoch, forks = [] }, _, shard) => {
    const others = await otherHistories(
      store,
      { fromShard: shard, toShard: shard + 1 },
      epochsOf({ epoch, forks }),
      signal,
    );
    // The forks of a stream that is deleted, or does not respond, are known only from the index.
    const own = others.length > 0 && forks.length === 0 ? await storedForks(store, { shard, epoch }, signal) : forks;
    return others.filter((other) => !areRelated(other, { epoch, forks: own }));
  });
  const beyond = await otherHistories(store, { fromShard: present.length, toShard: topicShardsMax }, [], signal);
  return [...ofShards.flat(), ...beyond];
}

/**
 * Returns one shard for each stream, oldest first. Where restores have left a stream several histories, the one that
 * was appended to last counts.
 */
export async function earlierShards(
  store: ObjectStore,
  histories: readonly StoredHistory[],
  signal: AbortSignal,
): Promise<EarlierShard[]> {
  const isContinued = ({ shard, epoch }: StoredHistory): boolean =>
    histories.some((other) => other.shard === shard && other.forks.some((fork) => fork.epoch === epoch));
  const heads = histories.filter((history) => !isContinued(history));
  const ends = await inParallel(heads, { width: shardsAtOnce }, async (history) => {
    let end = { nextSeq: 0, lastAppendMs: 0 };
    for await (const { toSeq, lastAppendMs } of entriesFrom(store, history, 0, signal))
      end = { nextSeq: toSeq, lastAppendMs };
    return { ...history, ...end };
  });
  ends.sort((one, other) => one.lastAppendMs - other.lastAppendMs);
  return ends.filter(
    (end, at) => !ends.slice(at + 1).some((later) => later.shard === end.shard && areRelated(later, end)),
  );
}
