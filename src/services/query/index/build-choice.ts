/**
 * The rule for derived files. In each pass, the unindexed records of all streams go into one file. A stream that has more than
 * two blocks of them is left to the sealer while it grows or its partition seals, unless it gets no segment for 30 intervals.
 * A record in a derived file is built again when it is sealed, which only searches repay. So a growing stream that nobody
 * searches waits longer: a small gap for every 30th pass, and a large one for its segment.
 * Small files are merged when together they make a final one, and a file is written anew once most of it is no longer needed.
 */
import { segmentWeightOf, type SearchSegment } from '../common/segments.js';

/** These weights are multiples of `query.blockBytes`. */
export const blocks = {
  /** Less than this costs a search little, and would make many tiny files. */
  fileMin: 1 / 8,
  large: 2,
  /** This much of a node's records may wait for want of searches, which bounds what the next search must scan. */
  unwatchedMax: 128,
};

/** These durations are multiples of `query.indexIntervalMs`. */
export const intervals = {
  /** A stream counts as growing for this long after an append. */
  growing: 3,
  /** A stream counts as watched for this long after a search, which spans the pauses of a live dashboard. */
  watched: 15,
  sealer: 30,
  /** A replaced file is kept this long for the searches that still use it. */
  grace: 5,
  sweep: 60,
  retryMax: 600,
  /** A file keeps deleted records this long. */
  deleted: 3600,
  /** A follower is indexed for this long after a search. */
  searched: 3600,
};

/** A node with little memory has small sealed segments, and a derived file must take no more to build. */
export const fileWeightMaxOf = (blockBytes: number, sealedBytes = Infinity): number =>
  Math.min(segmentWeightOf(blockBytes), Math.max(sealedBytes, 4 * 2 ** 20));

/** A file of this weight is never merged. Larger ones would take much memory to build, and their records are soon sealed. */
export const finalWeightOf = (blockBytes: number, sealedBytes?: number): number =>
  fileWeightMaxOf(blockBytes, sealedBytes) / 4;

/** New files make a final one before there are more than this. What retention has left of older ones may never do so. */
const smallFilesMax = 64;

/** Returns the oldest small files that together make a final one or are too many, or none. */
export function toBeMerged<File extends { readonly segment: SearchSegment }>(
  files: readonly File[],
  finalWeight: number,
): File[] {
  const small = files.filter(({ segment }) => segment.weight < finalWeight);
  let weight = 0;
  const last = small.findIndex(({ segment }, at) => (weight += segment.weight) >= finalWeight || at === smallFilesMax);
  return small.slice(0, last + 1);
}
