import type { MessageValue } from '../../lib/proto/schema.js';
import type { readBound } from '../../lib/proto/hot-messages.js';

/**
 * How fresh a read must be. Without either field, it shows everything that was acknowledged before the call, which only
 * the leader of the stream's partition can guarantee. With one of them, any replica can respond, even while there is no
 * leader.
 */
export interface ReadBound {
  /**
   * The read shows everything up to this LSN. Use the `lsn` of an append to read your own writes, or the `appliedLsn`
   * of an earlier response for monotonic reads. LSNs count within a partition, so one from another stream is
   * meaningless here.
   */
  readonly minLsn?: number | undefined;
  /** Returns the replica's current state without waiting. */
  readonly stale?: boolean | undefined;
}

export const isBounded = ({ minLsn, stale }: ReadBound): boolean => minLsn !== undefined || stale === true;

/** Returns the bound as requests carry it. @throws RangeError when both are given */
export function boundMessage({ minLsn, stale }: ReadBound): MessageValue<typeof readBound> | undefined {
  if (minLsn !== undefined && stale === true) throw new RangeError('a read cannot have both stale and minLsn');
  return isBounded({ minLsn, stale }) ? { atLeastLsn: minLsn, stale: stale ? true : undefined } : undefined;
}

/** Returns the stream whose leader must respond, or undefined if any node may. */
export const leaderNeeded = (stream: string, bound: ReadBound): string | undefined =>
  isBounded(bound) ? undefined : stream;
