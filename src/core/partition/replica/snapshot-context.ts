import type { StateMachine } from '../../../lib/base/state-machine.js';
import type { StateAgreement } from '../checkpoint/state-agreement.js';
import type { ArchivingMetrics } from '../common/archiving-metrics.js';
import type { ReplicaSegments } from '../segments/replica-segments.js';
import type { PartitionCommands } from './partition-commands.js';
import type { ReplicaParts } from './replica-options.js';
import type { SnapshotHost } from './snapshot-host.js';

/** The dependencies that archiving, importing and offering a snapshot share. */
export interface SnapshotContext<Result, Machine extends StateMachine<Result>> {
  readonly parts: ReplicaParts<Result, Machine>;
  readonly replica: SnapshotHost;
  readonly segments: ReplicaSegments;
  readonly agreement: StateAgreement;
  readonly commands: PartitionCommands;
  readonly metrics: ArchivingMetrics;
  /** Aborts when the replica halts. */
  readonly signal: AbortSignal;
}
