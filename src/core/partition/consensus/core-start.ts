/** Starts the Raft core of a replica from its log and its state store. */
import type { ReplicaId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { DiskSpace } from '../../disk-space/disk-space.js';
import { RaftCore } from '../../raft/index.js';
import type { ConfState, HardState, QuietOptions, RaftLimits, RaftOptions } from '../../raft/types.js';
import type { StateStore } from '../../state-store/index.js';
import type { PartitionLog } from '../../wal/index.js';
import { confStateKey, decodeConfState } from '../common/conf-state.js';
import type { ReplicaHost, ReplicaNodeHeartbeats } from '../common/replica-host.js';

export interface StartState {
  readonly replicaId: ReplicaId;
  readonly hardState: HardState;
  readonly confState: ConfState;
}

export function startState(log: PartitionLog, store: StateStore): StartState {
  const { recovered } = log;
  const stored = store.getIndex(confStateKey);
  return {
    replicaId: recovered.replicaId,
    hardState: recovered.hardState,
    // If the store has applied no configuration entry, the configuration stored with the trim point is still in force.
    confState: stored === undefined ? recovered.confState : decodeConfState(stored),
  };
}

/** The dependencies of a Raft core: its node and its log. */
export interface CoreDependencies {
  readonly environment: Environment;
  readonly host: ReplicaHost;
  readonly log: PartitionLog;
  readonly space: DiskSpace;
  readonly options: CoreOptions;
}

export interface CoreOptions {
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** A group with nothing to do for this many ticks quiesces. */
  readonly quietAfterTicks: number;
  readonly raftLimits: Partial<RaftLimits>;
  /** The options for confirming reads. Unset ones have the core's defaults. */
  readonly reads: Pick<RaftOptions, 'readMode' | 'clockDriftBound' | 'leaseClock' | 'mayUseLeases'>;
}

/** Creates a Raft core from the replica's options and its initial state. */
export function makeCore(
  { options, environment, host }: CoreDependencies,
  start: StartState & Pick<RaftOptions, 'log' | 'applied'>,
  isIdle: () => boolean,
): RaftCore {
  const { replicaId: id, ...rest } = start;
  const { nodeHeartbeats } = host;
  const quiet = nodeHeartbeats && quietOptions(nodeHeartbeats, options.quietAfterTicks, isIdle);
  return new RaftCore({
    id,
    ...rest,
    electionTicks: options.electionTicks,
    heartbeatTicks: options.heartbeatTicks,
    random: environment.random,
    limits: options.raftLimits,
    linkTakes: (to, isCommitted) => host.backlogTo(to)?.[isCommitted ? 'takesCommitted' : 'takesEntries'] ?? true,
    ...options.reads,
    ...(quiet === undefined ? {} : { quiet }),
  });
}

function quietOptions(nodeHeartbeats: ReplicaNodeHeartbeats, afterTicks: number, isIdle: () => boolean): QuietOptions {
  return {
    afterTicks,
    epoch: () => nodeHeartbeats.epoch,
    epochOf: (replicaId) => {
      const nodeId = nodeHeartbeats.nodeOf(replicaId);
      return nodeId === undefined ? undefined : nodeHeartbeats.epochOf(nodeId);
    },
    isIdle,
  };
}
