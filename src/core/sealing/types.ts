/** The options and dependencies that the tasks of sealing share. */
import type { Semaphore } from '../../lib/async/semaphore.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { DiskSpace } from '../disk-space/disk-space.js';
import type { Replica } from '../partition/index.js';
import type { SealedSegment, StreamsResult, StreamsStateMachine } from '../streams/index.js';
import type { SealingMetrics } from './metrics.js';
import type { SealingThrottle } from './throttle.js';

export interface SealingOptions {
  /**
   * If false, the node seals nothing as a leader, except for erasures. It still copies, reads and repairs the segments
   * that other nodes seal.
   */
  readonly isEnabled: boolean;
  /** Whether the leader gives the files on its disk the newest index in the background. */
  readonly reindex: boolean;
  /** Whether the leader merges small segments in the background. */
  readonly merge: boolean;
  /** The leader looks so often for segments to merge, and for tails that are beyond local limits. */
  readonly mergeIntervalMs: number;
  /** The read requests that the merges of one partition may send to the repository. */
  readonly mergeFetchesPerHour: number;
  /** A stream is sealed when its tail has this weight (`weightOf`), or `segmentBatches` batches. */
  readonly segmentBytes: number;
  readonly segmentBatches: number;
  /** If a partition has more unsealed batches than this, its largest tails are sealed before they fill a segment. */
  readonly tailBatches: number;
  readonly blockBytes: number;
  /** The number of files that the node builds concurrently. */
  readonly builds: number;
  readonly intervalMs: number;
  /** Each file is checked against its hash once in this interval. */
  readonly scrubIntervalMs: number;
  /** Appends wait when they have outrun sealing by this many bytes. 0 disables the limit. */
  readonly backlogGrowthBytes: number;
}

export type SealedReplica = Pick<
  Replica<StreamsResult, StreamsStateMachine>,
  | 'partitionId'
  | 'replicaId'
  | 'machine'
  | 'reader'
  | 'lsns'
  | 'movedBytes'
  | 'segments'
  | 'isLeader'
  | 'confState'
  | 'propose'
  | 'awaitApplied'
  | 'askToPurge'
  | 'repair'
  | 'findCorruption'
  | 'watchLeadership'
  | 'fail'
>;

/** The dependencies that all replicas of a node share. */
export interface SealingParts {
  readonly environment: Environment;
  readonly options: SealingOptions;
  /** Returns the cluster's feature level. */
  readonly featureLevel: () => number;
  /** A build holds one of these permits while its file's content is in memory. */
  readonly builds: Semaphore;
  /** These permits limit the files that are fetched concurrently, for copies and repairs. */
  readonly fetches: Semaphore;
  /**
   * Downloads and checks in the repository have separate permits, so that a repository that hangs does not block
   * sealing.
   */
  readonly remoteReads: Semaphore;
  /** A merge holds the node's one permit while it has files from the repository in memory. */
  readonly remoteMerges: Semaphore;
  readonly space: DiskSpace;
  readonly throttle: SealingThrottle;
}

export interface ReplicaSealingParts extends SealingParts {
  readonly replica: SealedReplica;
  readonly metrics: SealingMetrics;
  /** Reclaims the space of the replica's sealed batches now. @throws LogboomError */
  readonly releaseNow: () => Promise<void>;
  /** Aborts when the replica's tasks stop. */
  readonly signal: AbortSignal;
}

export interface DeclareLostRequest {
  /** Without any id, everything is examined that the leader knows to be missing, damaged or lost. */
  readonly segmentIds: readonly number[];
  readonly dryRun: boolean;
  /** Whether to declare a segment lost although a source has not answered. */
  readonly force: boolean;
}

export interface ExaminedSegment {
  /** The id is 0 for batches that were not sealed. */
  readonly segment: SealedSegment;
  /** `in-doubt` means that a source has not answered. In a dry run, `declared-lost` means that it would be. */
  readonly outcome: 'recovered' | 'declared-lost' | 'in-doubt';
  readonly problem: string;
}
