/**
 * Shards that are searched together are laid end to end, so that one number, the joint seq, names a record of any of them.
 * The shards are sorted, so joint seqs order hits as topic, shard and seq do. A single shard's joint seqs are its own.
 */

/** This is plain data, because it goes to the workers. Both arrays have an item for each shard. */
export interface JointSeqs {
  /** The joint seq of each shard's seq 0. */
  readonly starts: Float64Array;
  /** The index of each shard in its topic. */
  readonly indexes: Uint16Array;
}

export interface ShardName {
  readonly stream: string;
  readonly topic: string;
  readonly index: number;
}

/** Defines the order of hits that have the same time. */
export function compareShards(left: ShardName, right: ShardName): number {
  if (left.topic === right.topic) return left.index - right.index;
  let at = 0;
  while (at < left.topic.length && at < right.topic.length && left.topic.charCodeAt(at) === right.topic.charCodeAt(at))
    at += 1;
  // Code points are in the order of their UTF-8; the units that `<` compares are not.
  return (left.topic.codePointAt(at) ?? -1) - (right.topic.codePointAt(at) ?? -1);
}

/** One number stays unused after each shard, so the ranges of two shards never touch. */
export function jointSeqsOf(shards: readonly { readonly index: number; readonly nextSeq: number }[]): JointSeqs {
  const joint = { starts: new Float64Array(shards.length), indexes: new Uint16Array(shards.length) };
  let start = 0;
  shards.forEach(({ index, nextSeq }, at) => {
    joint.starts[at] = start;
    joint.indexes[at] = index;
    start += nextSeq + 1;
  });
  return joint;
}

export const oneShard = (index: number): JointSeqs => jointSeqsOf([{ index, nextSeq: 0 }]);

/** Returns the position, among the shards, of the one that has the joint seq. */
export function shardAt({ starts }: JointSeqs, jointSeq: number): number {
  let low = 0;
  for (let high = starts.length - 1; low < high;) {
    const middle = (low + high + 1) >>> 1;
    if ((starts[middle] as number) <= jointSeq) low = middle;
    else high = middle - 1;
  }
  return low;
}
