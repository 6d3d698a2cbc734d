import { secondMs, minuteMs } from '../../../lib/base/units.js';

export interface ArchivingOptions {
  /** Whether snapshots are taken automatically, and not only on request. */
  readonly automatic: boolean;
  /** A snapshot is due when this many bytes of entries were applied since the last one. */
  readonly logBytes: number;
  /** A snapshot is also due in time to archive the oldest unarchived command before it has this age. */
  readonly ageMs: number;
  /** Exponential backoff after a failure. */
  readonly retryMsMin: number;
  readonly retryMsMax: number;
  /** How long a quorum may take to report its state hashes at a checkpoint. */
  readonly agreementMs: number;
  /** Approximate interval of state comparisons. They run only if something was applied and no snapshot is running. */
  readonly compareMs: number;
  /** How often the voters' nodes are asked again whether they can read the repository. */
  readonly verifyAccessMs: number;
  /** Bandwidth limit for each snapshot that is taken, fetched, or read to be sent to another replica. */
  readonly bytesPerSecondMax: number;
  /** A node that applies and serves at least this many bytes per second is busy, and throttles its snapshots. */
  readonly busyBytesPerSecond: number;
  /** A busy node works on snapshots for this fraction of the time. See snapshot-throttle.ts. */
  readonly busyShare: number;
  readonly manifestsKept: number;
  /** In addition, the first snapshot of each hour is kept, for this many hours that have one. */
  readonly hoursKept: number;
  /** Every snapshot stays for this long after the next one was taken, so that a deletion can be undone. */
  readonly recoverableMs: number;
  /** Minimum interval between garbage collections. */
  readonly collectEveryMs: number;
  readonly graceMs: number;
  /** Garbage collection follows these values instead, because another node's settings may keep more. */
  readonly keptByCluster?: () => KeptSnapshots;
  /** The leader reads all segments and chunks of the archived snapshot at least once in this time. 0 disables this scrub. */
  readonly scrubIntervalMs: number;
  readonly trimMarginEntries: number;
  readonly trimDelayMs: number;
  /**
   * How long a replica that fetches a snapshot may block trimming. The limit grows if it is too short; see
   * bootstrap-holds.ts.
   */
  readonly bootstrapHoldMs: number;
  /** A state pinned for other replicas is released after this long without a request. */
  readonly offerIdleMs: number;
  /** A pinned state is released at this age, even if it is still being requested. */
  readonly offerMaxAgeMs: number;
}

export type KeptSnapshots = Pick<ArchivingOptions, 'manifestsKept' | 'hoursKept' | 'recoverableMs' | 'graceMs'>;

export const defaultArchivingOptions: ArchivingOptions = {
  automatic: true,
  logBytes: 256 << 20,
  ageMs: 5 * minuteMs,
  retryMsMin: secondMs,
  retryMsMax: minuteMs,
  agreementMs: 30 * secondMs,
  compareMs: 10 * minuteMs,
  verifyAccessMs: 60 * secondMs,
  bytesPerSecondMax: Infinity,
  busyBytesPerSecond: 64 << 10,
  busyShare: 1 / 8,
  manifestsKept: 3,
  hoursKept: 0,
  recoverableMs: 0,
  collectEveryMs: 10 * minuteMs,
  graceMs: 360 * minuteMs,
  scrubIntervalMs: 30 * 24 * 60 * minuteMs,
  trimMarginEntries: 0,
  trimDelayMs: 10 * minuteMs,
  bootstrapHoldMs: 30 * minuteMs,
  offerIdleMs: 5 * minuteMs,
  offerMaxAgeMs: 24 * 60 * minuteMs,
};
