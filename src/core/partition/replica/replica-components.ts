import type { PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import type { ApplyProcessor } from '../apply/processor.js';
import type { LogTrimming } from '../archive/log-trimming.js';
import type { PartitionMetrics } from '../common/metrics.js';
import type { ReplicaObserver } from '../common/observer.js';
import type { Watermarks } from '../common/watermarks.js';
import type { ReplicaGroup } from '../consensus/replica-group.js';
import type { ReplicaSegments } from '../segments/replica-segments.js';
import type { ReplicaParts } from './replica-options.js';
import type { ReplicaProposals } from './replica-proposals.js';
import type { ReplicaReads } from './replica-reads.js';
import type { ReplicaSnapshots } from './replica-snapshots.js';

/** The components of one replica. They refer to each other, so none may be used until `ReplicaAssembly` has built all. */
export interface ReplicaComponents<Result, Machine extends StateMachine<Result>> {
  readonly parts: ReplicaParts<Result, Machine>;
  readonly partitionId: PartitionId;
  readonly replicaId: ReplicaId;
  readonly observer: ReplicaObserver | undefined;
  readonly metrics: PartitionMetrics;
  readonly watermarks: Watermarks;
  readonly group: ReplicaGroup;
  readonly proposals: ReplicaProposals<Result>;
  readonly reads: ReplicaReads;
  readonly processor: ApplyProcessor<Result>;
  readonly segments: ReplicaSegments;
  readonly snapshots: ReplicaSnapshots<Result, Machine>;
  readonly trimming: LogTrimming;
}
