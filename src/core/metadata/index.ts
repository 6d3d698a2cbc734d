/**
 * Metadata: the state machine of partition 0, which holds the cluster's nodes, partitions and settings (the "table"),
 * and the pure functions that make placement decisions from it.
 *
 * To make a change, on the leader of partition 0 (apply validates it):
 *
 *     const command = { type: 'drain-node', nodeId, drain: true, expectedVersion: node.version };
 *     const { result } = await replica.propose(encodeCommand(command, { timeMs: clock.wallMs() }));
 *     const { tableVersion } = expectApplied(result);
 *
 * `encodeCommand` takes the cluster's feature level, and rejects a command that not every node can read. A command
 * whose outcome is unknown is proposed again unchanged.
 *
 * In the background:
 *
 * - The leader of partition 0 proposes the result of `nextMove` as `set-placement`, and sends the results of
 *   `leaderTransfers` to the partitions' leaders.
 * - The leader of every partition executes the result of `nextReconcileStep`, and proposes the results of `placementReports` to
 *   partition 0.
 * - Every node creates and runs the replicas that the table assigns to it. It deletes those that are `lost` or no
 *   longer in the table.
 *
 * Readers watch the topic `tableTopic` and read `machine.state`. Nodes without a replica of partition 0 receive the
 * state as `encodePartitionTable(state)`.
 */
export type * from './common/types.js';
export { metadataLimits, metadataPartitionId, sizeLimitsOf } from './common/limits.js';
export { nextFeatureLevel, supportedFeatureLevel } from './feature-level.js';

export { encodeCommand } from './commands/codec.js';
export type * from './commands/commands.js';
export { expectApplied, MetadataMachine, tableTopic } from './metadata-machine.js';

export { presentNodes } from './present-nodes.js';
export { hasPrivateRepositories, historiesOf, repositoryOfCluster, repositoryOfNode } from './repository-pin.js';
export { isCounted, isNeededForQuorum, losesQuorum } from './commands/replica-edits.js';
export { clusterSettings, forksSetting, settingRules } from './common/settings.js';
export { initialSlotPattern, partitionsOfSlots } from './common/slots.js';

export { initialPlacement } from './placement/initial-placement.js';
export { leaderTransfers } from './placement/leader-transfers.js';
export type { LeaderTransfer } from './placement/leader-transfers.js';
export { leadersByLoad, meanLoad } from './placement/load-balance.js';
export type { LoadedPartition, LoadSample } from './placement/load-balance.js';
export { verdictOn } from './placement/liveness.js';
export type { Liveness } from './placement/liveness.js';
export { nextMove, shortByZones } from './placement/next-move.js';
export { crowdsZone, leaderZoneNodes, majorityZone } from './placement/zones.js';
export { preferredLeaderMove } from './placement/move.js';
export type { Move } from './placement/move.js';

export { nextReconcileStep, placementReports } from './reconcile.js';
export type { ActualConfiguration, GroupStatus, ReconcileStep } from './reconcile.js';

export { decodePartitionTable, encodePartitionTable } from './routing.js';
