/** The context in which a command is applied, and its possible results. */
import type { ErrorFacts, Reason } from '../../../lib/base/errors.js';
import type { HeaderField, HeaderReader } from '../../../lib/base/header-reader.js';
import type { Lsn, NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { TableDraft } from '../common/cluster-table.js';
import type { NodeView, PartitionView, RefusedResult } from '../common/types.js';

export interface ApplyContext {
  readonly lsn: Lsn;
  /** Entry time: the leader's timestamp, but never earlier than the time of the last change. */
  readonly timeMs: number;
  readonly draft: TableDraft;
}

export interface Accepted {
  readonly type: 'accepted';
  readonly nodeId?: NodeId;
  readonly partitionId?: PartitionId;
}
export type CommandVerdict = Accepted | RefusedResult;

export const accepted: Accepted = { type: 'accepted' };
export const acceptedNode = (node: NodeView): Accepted => ({ type: 'accepted', nodeId: node.id });
export const acceptedPartition = (partition: PartitionView): Accepted => ({
  type: 'accepted',
  partitionId: partition.id,
});

export function refused(reason: Reason, message: string, facts: ErrorFacts = {}): RefusedResult {
  return { type: 'refused', reason, message, facts };
}

export function nodeNotFound(nodeId: number): RefusedResult {
  return refused('NODE_NOT_FOUND', `The cluster has no node ${nodeId}.`, { node: nodeId });
}

export function partitionNotFound(partitionId: number): RefusedResult {
  return refused('PARTITION_NOT_FOUND', `The cluster has no partition ${partitionId}.`, { partition: partitionId });
}

/**
 * Checks a compare-and-set. Returns a rejection if the version differs, and undefined if it matches or none is
 * expected.
 */
export function versionRefusal(
  what: string,
  version: number,
  expectedVersion: number | undefined,
): RefusedResult | undefined {
  if (expectedVersion === undefined || expectedVersion === version) return undefined;
  return refused(
    'METADATA_VERSION_MISMATCH',
    `${what} is at version ${version}, not the expected ${expectedVersion}: it was changed in the meantime.`,
    { version, expected_version: expectedVersion },
  );
}

/** How one command is encoded, decoded and applied. Each command has its own file. */
export interface CommandDefinition<Command> {
  /** The type number in the entry envelope. A number is never reused for another command. */
  readonly type: number;
  readonly version: number;
  /** The command must not be proposed below this cluster feature level, because older builds could not decode it. */
  readonly sinceFeatureLevel: number;
  /** Returns the header fields that follow the version and the time. */
  encode(command: Command): readonly HeaderField[];
  /** @throws InvariantViolation */
  decode(header: HeaderReader): Command;
  apply(command: Command, context: ApplyContext): CommandVerdict;
}
