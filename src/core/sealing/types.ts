/** What the parts of sealing share. */
import type { Semaphore } from '../../lib/async/semaphore.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { Replica } from '../partition/index.js';
import type { StreamsResult, StreamsStateMachine } from '../streams/index.js';
import type { DiskRoom, RoomOptions } from './disk-room.js';
import type { SealingMetrics } from './metrics.js';
import type { SealingPace } from './pace.js';

export interface SealingOptions extends RoomOptions {
  /** Without it the node seals nothing as a leader, except for erasures. It still copies, reads and repairs what others seal. */
  readonly isEnabled: boolean;
  /** A stream is sealed when its tail has this weight (`weightOf`), or so many batches. */
  readonly segmentBytes: number;
  readonly segmentBatches: number;
  /** Above so many unsealed batches in a partition, its largest tails are sealed although they are smaller. */
  readonly tailBatches: number;
  readonly blockBytes: number;
  /** Files that the node builds at a time. */
  readonly builds: number;
  readonly intervalMs: number;
  /** Each file is checked against its hash once in so long. */
  readonly scrubIntervalMs: number;
  /** Appends wait when they have outrun sealing by so much; 0: never. */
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
  | 'watchLeadership'
  | 'fail'
>;

/** What a node gives the tasks of each replica. */
export interface SealingParts {
  readonly environment: Environment;
  readonly options: SealingOptions;
  /** The cluster's. */
  readonly featureLevel: () => number;
  /** One for each file whose content is in memory to be built. */
  readonly builds: Semaphore;
  /** Likewise for the files that are fetched from elsewhere. */
  readonly fetches: Semaphore;
  /** Likewise for the files that are read from the repository. It may hang, and sealing must go on. */
  readonly remoteReads: Semaphore;
  readonly room: DiskRoom;
  readonly pace: SealingPace;
}

export interface ReplicaSealingParts extends SealingParts {
  readonly replica: SealedReplica;
  readonly metrics: SealingMetrics;
  /** Gives back the space of the replica's sealed batches now. @throws LogboomError */
  readonly releaseNow: () => Promise<void>;
  /** Aborts when the replica's tasks stop. */
  readonly signal: AbortSignal;
}
