/** Decides whether a shard's records can return to their own seqs, or only as copies. */
import { forkSeqOf, isRecovering } from '../../core/streams/index.js';
import { difference, type SeqRange } from './seq-ranges.js';
import type { LiveShard } from './shard-steps.js';
import type { ShardVersion, Timeline } from './timeline.js';

export interface Place {
  /** The stream that has the name, if it is the very one or was recovered from it. Without it, the stream is created again. */
  readonly live: LiveShard | undefined;
  /** Below this seq, the stream is to have the records of the snapshots. */
  readonly sharedSeq: number;
  /** Those of them that it has. */
  readonly present: readonly SeqRange[];
}

export interface PastShard {
  readonly first: ShardVersion | undefined;
  readonly timeline: Timeline;
  readonly live: LiveShard | undefined;
}

const freeName: Place = { live: undefined, sharedSeq: Infinity, present: [] };

/** Returns undefined for each shard that gets copies. An empty shard is replaced only if its whole topic has no records of its own. */
export async function placesOf(shards: readonly PastShard[]): Promise<(Place | undefined)[]> {
  // The recovery finishes an interrupted deletion first.
  if (shards[0]?.live?.isDeleting === true) return shards.map(() => freeName);
  const places: (Place | undefined)[] = [];
  for (const shard of shards) places.push(await placeIn(shard));
  const isTaken = ({ first, live }: PastShard, shard: number): boolean =>
    live !== undefined &&
    places[shard] === undefined &&
    (isRecovering(live) ? first !== undefined : live.nextSeq > 0 || live.isReserved);
  const isFree = !shards.some(isTaken);
  return places.map((place) => place ?? (isFree ? freeName : undefined));
}

async function placeIn({ first, timeline, live }: PastShard): Promise<Place | undefined> {
  if (first === undefined || live === undefined || live.isReserved) return undefined;
  const last = await timeline.lastWhere(first, () => true);
  const sharedSeq =
    live.id === first.stream.id
      ? Math.max(live.firstSeq, live.recovery?.belowSeq ?? 0)
      : (forkSeqOf(live, last.stream.epoch) ?? forkSeqOf(live, first.stream.epoch));
  // Beyond its cut, a recovered stream has had records of its own.
  if (sharedSeq === undefined || live.firstSeq > sharedSeq) return undefined;
  return { live, sharedSeq, present: difference({ fromSeq: live.firstSeq, toSeq: sharedSeq }, live.lost) };
}
