/**
 * Kafka's clients learn from a partition's leader epoch that its log may have been truncated. An election loses no
 * record that a reader has seen, so here the epoch changes only when the shard has gone back, or is created again.
 *
 * Clients ignore an epoch that is lower than one they know. A count of restores would not do: it is the same after two
 * restores from one snapshot, and restarts with the topic. So an epoch is the second at which it began.
 */
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import type { StreamEpoch } from '../../../../lib/proto/generated/logboom/v1/streams.js';

export interface LeaderEpoch {
  readonly leaderEpoch: number;
  /** The records that a client has read in this epoch are still valid below this offset. */
  readonly endOffset: number;
  /** Another topic may have had the name just before this epoch. */
  readonly recovered?: boolean | undefined;
}

export const noEpoch = -1;

/** Epochs have 31 bits, which last until 2088. */
const epochClock = { fromUnixMs: Date.UTC(2020, 0), secondsMax: 2 ** 31 - 100 };
/** This number exceeds the elections of any Kafka partition, and is below the seconds of any clock that is set. */
const electionsMax = 10_000_000;

/** Returns ascending epochs above 0. The result is empty if a node of an earlier release has responded. */
export function leaderEpochsOf(epochs: readonly StreamEpoch[]): LeaderEpoch[] {
  let leaderEpoch = 0;
  return epochs.map(({ beganUnixMs, endSeq, recovered }) => {
    const seconds = Math.min(Math.floor((beganUnixMs - epochClock.fromUnixMs) / 1000), epochClock.secondsMax);
    leaderEpoch = Math.max(leaderEpoch + 1, seconds);
    return { leaderEpoch, endOffset: endSeq, recovered };
  });
}

export const currentEpoch = (epochs: readonly LeaderEpoch[]): number => epochs.at(-1)?.leaderEpoch ?? noEpoch;

/** Some clients leave an epoch that they do not know at 0. */
export const isEpoch = (leaderEpoch: number): boolean => leaderEpoch > 0;

/** Offsets that are copied from a Kafka cluster come with its epochs, which count elections and say nothing about a shard. */
export const isOwnEpoch = (leaderEpoch: number): boolean => leaderEpoch > electionsMax;

/**
 * A later epoch passes. `stream reset-time` lowers the epoch of a shard that was created under a fast clock, and a client that
 * knows the higher one would send it for ever.
 *
 * @throws KafkaRefusal, on which the client asks for metadata and checks its position
 */
export function requireCurrentEpoch(epochs: readonly LeaderEpoch[], ofClient: number): void {
  if (isEpoch(ofClient) && ofClient < currentEpoch(epochs)) throw new KafkaRefusal(ErrorCode.fencedLeaderEpoch);
}

/**
 * Returns where the shard's records cease to be those that a client has read in its epoch. An epoch that the shard does
 * not have counts as the one before it, but nothing is left of another topic that had the name before the shard was
 * created or recovered. Returns undefined if the client has no epoch.
 */
export function endOfEpoch(epochs: readonly LeaderEpoch[], ofClient: number): LeaderEpoch | undefined {
  if (!isEpoch(ofClient)) return undefined;
  const at = epochs.findLastIndex(({ leaderEpoch }) => leaderEpoch <= ofClient);
  const [own, next] = [epochs[at], epochs[at + 1]];
  const isOfOtherTopic = own === undefined || (own.leaderEpoch < ofClient && next?.recovered === true);
  return isOfOtherTopic ? { leaderEpoch: ofClient, endOffset: 0 } : own;
}

/** Works like `endOfEpoch`, but only if a restore or a deletion has cut off records before the client's offset. */
export function truncationOf(
  epochs: readonly LeaderEpoch[],
  ofClient: number,
  offset: number,
): LeaderEpoch | undefined {
  const end = ofClient < currentEpoch(epochs) ? endOfEpoch(epochs, ofClient) : undefined;
  return end !== undefined && end.endOffset < offset ? end : undefined;
}
