/**
 * A fork is the point at which a stream's history was cut off. The stream returns to its state in a snapshot or on an old disk,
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
 * A salt is the second of its restore, followed by random bits. Releases up to 0.2.0 drew all 53 bits at random, so
 * their salts are nearly always larger.
 */
const salts = { ofOneSecond: 2 ** 14, timedMax: 2 ** 46 };

/** @param identity a random number */
export function restoreSalt(nowMs: number, identity: number): number {
  return Math.floor(nowMs / 1000) * salts.ofOneSecond + (identity % salts.ofOneSecond) || 1;
}

/**
 * Returns the epoch after a fork, which is the same on every replica.
 *
 * @param salt the restore's salt, in [1, 2^53)
 */
export function forkedEpoch(epoch: number, salt: number): number {
  const half = 0x1_0000_0000;
  const high = (Math.floor(epoch / half) ^ Math.floor(salt / half)) >>> 0;
  const low = ((epoch % half) ^ (salt % half)) >>> 0;
  return high * half + low || (epoch === 1 ? 2 : 1);
}

/** Returns the highest position of an older epoch that is still valid; undefined if the epoch is unknown. */
export function forkSeqOf({ forks }: { readonly forks: readonly StreamFork[] }, epoch: number): Seq | undefined {
  const at = forks.findIndex((fork) => fork.epoch === epoch);
  if (at < 0) return undefined;
  return forks.slice(at).reduce((lowest, { seq }) => (seq < lowest ? seq : lowest), (forks[at] as StreamFork).seq);
}

/**
 * Returns the start of the second in which a restore replaced one epoch with the next; undefined if its salt has no
 * time.
 */
export function restoreTimeMs(endedEpoch: number, nextEpoch: number): number | undefined {
  // Two epochs differ by the salt, and an exclusive or is its own inverse.
  const salt = forkedEpoch(endedEpoch, nextEpoch);
  return salt < salts.timedMax ? Math.floor(salt / salts.ofOneSecond) * 1000 : undefined;
}
