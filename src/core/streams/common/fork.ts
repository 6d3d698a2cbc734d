/**
 * A fork is the point at which a restore cut off a stream's history. The stream returns to its state in a snapshot,
 * later records are lost, and their seqs are reused. The stream therefore gets a new epoch, and records where the old
 * one ended. A position of the old epoch is still valid at or below the fork, and invalid above it.
 */
import type { Seq } from '../../../lib/base/ids.js';

export interface StreamFork {
  /** The epoch that ended. */
  readonly epoch: number;
  /** Records below this seq were kept. Those from this seq on were lost. */
  readonly seq: Seq;
}

/** Older forks are forgotten, and their page tokens are then treated as those of an unknown epoch. */
export const forksKept = 8;

/**
 * The epoch after a fork, the same on every replica.
 *
 * @param salt the restore's random value, in [1, 2^53)
 */
export function forkedEpoch(epoch: number, salt: number): number {
  const half = 0x1_0000_0000;
  const high = (Math.floor(epoch / half) ^ Math.floor(salt / half)) >>> 0;
  const low = ((epoch % half) ^ (salt % half)) >>> 0;
  return high * half + low || (epoch === 1 ? 2 : 1);
}

/** The highest position of an older epoch that is still valid; undefined if the epoch is unknown. */
export function forkSeqOf({ forks }: { readonly forks: readonly StreamFork[] }, epoch: number): Seq | undefined {
  const at = forks.findIndex((fork) => fork.epoch === epoch);
  if (at < 0) return undefined;
  return forks.slice(at).reduce((lowest, { seq }) => (seq < lowest ? seq : lowest), (forks[at] as StreamFork).seq);
}
