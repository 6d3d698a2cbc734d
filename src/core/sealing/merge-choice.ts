/**
 * Decides which neighbouring segments of a stream become one. Only segments of at most half the full size take part. A run of
 * them is merged if it is complete, which means that the next segment cannot join it. Until then, a part of it is merged if
 * that is eight times as large as its largest segment.
 *
 * A complete run is not merged again under the same limits, and every other merge multiplies the size of a byte's segment by eight.
 * Five such steps fit between one batch and half a segment. So a byte is rewritten at most six times, and once more when it
 * passes local limits.
 */
import { weightOf } from '../../lib/base/ports/segment-codec.js';
import type { StreamView } from '../streams/index.js';

export interface MergeCandidate {
  /** See `sizeOf`. It is Infinity for a segment that must stay as it is. */
  readonly size: number;
  readonly storedBytes: number;
  /** The append times of the first and the last batch, after time resets. */
  readonly firstMs: number;
  readonly lastMs: number;
}

/** The most that a merged segment may have. */
export interface MergeLimits {
  readonly size: number;
  readonly storedBytes: number;
  readonly spanMs: number;
}

export interface MergeChoice {
  /** So many of the first candidates will never be merged under these limits. */
  readonly settled: number;
  /** The indexes of the first candidate to merge, and of the one after the last. */
  readonly run: { readonly from: number; readonly to: number } | undefined;
}

/** One choice looks at so many segments at most, which also bounds the files that a merge reads. */
export const candidatesMax = 256;
/**
 * A segment spans at most this fraction of the retention age, and a merged one also of the other limits. A file goes only with
 * its last record, so this bounds how long the first record outlives a limit.
 */
export const limitShareMax = 1 / 4;
const growthMin = 8;
const batchWeight = weightOf({ uncompressedBytes: 0, recordCount: 0 });

/**
 * Returns the weight of a segment's records or that of its batches, whichever is greater. With their sum, or with the limit of
 * `sealing.segmentBatches`, segments of one-line batches would hold little text.
 */
export const sizeOf = (weight: number, batchCount: number): number =>
  Math.max(weight - batchWeight * batchCount, batchWeight * batchCount);

/** @param isCold whether the segments are beyond the local limits, which then no longer concern them */
export function mergeLimitsOf(config: StreamView['config'], segmentBytes: number, isCold: boolean): MergeLimits {
  const within = (retention: number, local = 0): number =>
    limitShareMax * Math.min(retention || Infinity, (isCold ? 0 : local) || Infinity);
  return {
    size: segmentBytes,
    storedBytes: within(config.retentionBytes, config.localBytes),
    spanMs: within(config.retentionAgeMs, config.localAgeMs),
  };
}

/** @param candidates up to `candidatesMax` consecutive segments, from the first that is not settled */
export function chooseMerge(candidates: readonly MergeCandidate[], limits: MergeLimits): MergeChoice {
  for (let from = 0; from < candidates.length; from += 1) {
    const to = endOfRun(candidates, from, limits);
    if (to < candidates.length) {
      if (to - from > 1) return { settled: from, run: { from, to } };
      continue;
    }
    const run = grownRun(candidates, from, limits.size / 2);
    // Sizes that defeat the rule must not hide the segments behind them.
    return { settled: run === undefined && to - from === candidatesMax ? 1 : from, run };
  }
  return { settled: candidates.length, run: undefined };
}

/** Whether merging the run multiplies the size of each part by eight, which keeps the bound on rewrites wherever the run begins. */
export const hasGrown = (run: readonly MergeCandidate[]): boolean =>
  run.reduce((sum, { size }) => sum + size, 0) >= growthMin * Math.max(...run.map(({ size }) => size));

/** Returns the index of the first candidate that cannot join the run. */
function endOfRun(candidates: readonly MergeCandidate[], from: number, limits: MergeLimits): number {
  const untilMs = (candidates[from] as MergeCandidate).firstMs + limits.spanMs;
  let size = 0;
  let storedBytes = 0;
  for (let at = from; at < candidates.length; at += 1) {
    const next = candidates[at] as MergeCandidate;
    size += next.size;
    storedBytes += next.storedBytes;
    const fits = size <= limits.size && storedBytes <= limits.storedBytes && next.lastMs <= untilMs;
    if (!fits || next.size > limits.size / 2) return at;
  }
  return candidates.length;
}

/** Returns the first and longest run that has grown enough. It stays within `sizeMax`, so that it can still be completed. */
function grownRun(candidates: readonly MergeCandidate[], start: number, sizeMax: number): MergeChoice['run'] {
  for (let from = start; from + growthMin <= candidates.length; from += 1) {
    let size = 0;
    let largest = 0;
    let to = 0;
    for (let at = from; at < candidates.length; at += 1) {
      const next = (candidates[at] as MergeCandidate).size;
      size += next;
      largest = Math.max(largest, next);
      if (size > sizeMax) break;
      if (size >= growthMin * largest) to = at + 1;
    }
    if (to > 0) return { from, to };
  }
  return undefined;
}
