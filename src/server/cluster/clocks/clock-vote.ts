/**
 * Decides which time a node uses, from one reading of each peer's clock. Every time here is an offset from this node's
 * monotonic clock, so it stays valid while time passes, and when the system clock is set.
 */

/** Clocks that differ by no more than this agree. */
export const clockToleranceMs = 30_000;

export interface ClockReading {
  readonly systemOffsetMs: number;
  /** The time of the last majority that the peer knows of. */
  readonly majorityOffsetMs: number | undefined;
  /** Half the round trip of the call. */
  readonly uncertaintyMs: number;
}

export interface ClockVote {
  /** The number of nodes in the cluster, this one included. */
  readonly members: number;
  readonly systemOffsetMs: number;
  readonly readings: readonly ClockReading[];
  /** The number of peers whose release does not tell its time. */
  readonly abstentions: number;
}

export interface ClockVerdict {
  /** The time of the last majority; undefined if the node has heard of none since its start. */
  readonly majorityOffsetMs: number | undefined;
  /** Whether the node uses that time in place of its system clock. */
  readonly isCorrected: boolean;
  /** Whether peers have shown that the system clock is wrong. A jump alone does not show that. */
  readonly isOutvoted: boolean;
  /** Whether the time is certain enough to delete by. */
  readonly isTrusted: boolean;
}

export const verdictAtStart: ClockVerdict = {
  majorityOffsetMs: undefined,
  isCorrected: false,
  isOutvoted: false,
  isTrusted: false,
};

/** Returns undefined unless more than half of all members agree. The readings need not be complete. */
export function majorityVerdict(vote: ClockVote, before: ClockVerdict): ClockVerdict | undefined {
  const dissent = dissentOf(vote, before);
  if (isMajority(vote, 1 + vote.readings.length - dissent.length)) {
    return { majorityOffsetMs: vote.systemOffsetMs, isCorrected: false, isOutvoted: false, isTrusted: true };
  }
  const majority = dissent
    .map(({ systemOffsetMs }) => dissent.filter((other) => agrees(other, systemOffsetMs, clockToleranceMs)))
    .find((group) => isMajority(vote, group.length));
  if (majority === undefined) return undefined;
  const sorted = majority.toSorted((one, other) => one.systemOffsetMs - other.systemOffsetMs);
  const median = sorted[Math.floor((sorted.length - 1) / 2)] as ClockReading;
  // The time would otherwise step back and forth with the delays of the network.
  const isUnchanged = before.majorityOffsetMs !== undefined && agrees(median, before.majorityOffsetMs, 0);
  const majorityOffsetMs = isUnchanged ? before.majorityOffsetMs : median.systemOffsetMs;
  return { majorityOffsetMs, isCorrected: true, isOutvoted: true, isTrusted: true };
}

/**
 * Decides when every peer has responded or failed, and no majority agrees. The node goes on with the time of the last
 * majority. If it has started since, it takes that time from a peer.
 */
export function verdictWithoutMajority(vote: ClockVote, before: ClockVerdict): ClockVerdict {
  const { readings, abstentions } = vote;
  const isDisputed = dissentOf(vote, before).length > 0;
  const lastMajority = [before, ...readings].find((each) => each.majorityOffsetMs !== undefined);
  // After a downgrade of most nodes, no later majority could ever replace that time.
  const majorityOffsetMs = isMajority(vote, vote.members - abstentions) ? lastMajority?.majorityOffsetMs : undefined;
  const isCorrected = majorityOffsetMs !== undefined && hasLeft(majorityOffsetMs, vote, before);
  // Silence is no reason to doubt a confirmed clock, and retention must go on beside older peers.
  const hasSupport = before.isTrusted || isMajority(vote, 1 + readings.length + abstentions);
  return {
    majorityOffsetMs,
    isCorrected,
    isOutvoted: isCorrected && (isDisputed || before.isOutvoted),
    isTrusted: hasSupport && !isDisputed && !isCorrected,
  };
}

/** Whether the system clock is too far from the last majority's time to be used. */
function hasLeft(majorityOffsetMs: number, vote: ClockVote, before: ClockVerdict): boolean {
  const distanceMs = Math.abs(majorityOffsetMs - vote.systemOffsetMs);
  // That time was one node's clock, and may itself be off by the tolerance.
  if (!before.isCorrected) return distanceMs > 2 * clockToleranceMs;
  const isWitnessed = dissentOf(vote, before).some((reading) => agrees(reading, majorityOffsetMs, clockToleranceMs));
  return isWitnessed || distanceMs > toleranceMsAfter(before);
}

/** Returns the readings that disagree with this node's system clock. */
export function dissentOf({ readings, systemOffsetMs }: ClockVote, before: ClockVerdict): ClockReading[] {
  return readings.filter((reading) => !agrees(reading, systemOffsetMs, toleranceMsAfter(before)));
}

/** An outvoted clock must come well within the tolerance, or one at its edge would make leadership flap. */
function toleranceMsAfter({ isOutvoted }: ClockVerdict): number {
  return isOutvoted ? clockToleranceMs / 2 : clockToleranceMs;
}

function agrees(reading: ClockReading, offsetMs: number, toleranceMs: number): boolean {
  return Math.abs(reading.systemOffsetMs - offsetMs) <= toleranceMs + reading.uncertaintyMs;
}

function isMajority({ members }: ClockVote, count: number): boolean {
  return count > members / 2;
}
