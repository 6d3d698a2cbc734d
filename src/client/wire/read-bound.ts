import type { MessageValue } from '../../lib/proto/schema.js';
import type { readBound } from '../../lib/proto/hot-messages.js';

/**
 * How new the answer must be. Without either it shows everything that was acknowledged before the call, which only the leader of
 * the stream's partition can tell. With one of them any replica answers, also while nobody leads.
 */
export interface ReadBound {
  /**
   * The answer shows everything up to this LSN: the `lsn` of an append, to read one's own writes, or the `appliedLsn` of an
   * earlier answer, never to go back behind it. It counts within the partition of the stream: that of another stream says nothing.
   */
  readonly minLsn?: number | undefined;
  /** Whatever the replica has, at once. */
  readonly stale?: boolean | undefined;
}

export const isBounded = ({ minLsn, stale }: ReadBound): boolean => minLsn !== undefined || stale === true;

/** As requests carry it. @throws RangeError when both are given */
export function boundMessage({ minLsn, stale }: ReadBound): MessageValue<typeof readBound> | undefined {
  if (minLsn !== undefined && stale === true) throw new RangeError('a read cannot have both stale and minLsn');
  return isBounded({ minLsn, stale }) ? { atLeastLsn: minLsn, stale: stale ? true : undefined } : undefined;
}

/** The stream whose leader is to answer; undefined: the node that the client is connected to will do. */
export const leaderNeeded = (stream: string, bound: ReadBound): string | undefined =>
  isBounded(bound) ? undefined : stream;
