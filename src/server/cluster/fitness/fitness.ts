/** Decides how fit a node is to lead (safety rule "Fit nodes lead"). */
import type { PartitionId } from '../../../lib/base/ids.js';

/**
 * How much each cause harms the clients of a leader. Leadership moves only to a node with a lower handicap, so it
 * cannot circle, and it stays where it is if all nodes have the same trouble.
 */
const handicaps = {
  // A sound node elsewhere leads better than one in the leader zones that has any trouble.
  OTHER_ZONE: 0.5,
  // A node that was slow is no better than one that is, because the slowness may come with a leader's load.
  RECOVERING: 1,
  SLOW_DISK: 1,
  SLOW_LINK: 1,
  UNSTEADY: 2,
  REPOSITORY: 2,
  DAMAGE: 3,
  CLOCK: 3,
  DISK_FULL: 4,
  UNREACHABLE: 4,
  STOPPING: 5,
};

export type UnfitCode = keyof typeof handicaps;

export interface UnfitCause {
  readonly code: UnfitCode;
  /** A clause about the node, such as "its disk is full". */
  readonly message: string;
  /** The only partition that the cause concerns. Without it, the cause concerns all. */
  readonly partitionId?: PartitionId;
}

export const stopping: UnfitCause = { code: 'STOPPING', message: 'it is stopping' };
export const diskFull: UnfitCause = { code: 'DISK_FULL', message: 'its disk is full' };
export const otherZone: UnfitCause = { code: 'OTHER_ZONE', message: 'its zone is not among the leader-zones' };

/** Whether the node serves well at present, so that an operator may make it lead despite this cause. */
export const yieldsToOperator = ({ code }: UnfitCause): boolean => code === 'OTHER_ZONE' || code === 'UNSTEADY';

/** Returns 0 for a node that is fit to lead the partition. Without a partition, only causes that concern all count. */
export function handicapOf(causes: readonly UnfitCause[], partitionId?: PartitionId): number {
  // A newer build may announce a code that this one does not know.
  return Math.max(0, ...causesFor(causes, partitionId).map(({ code }) => handicaps[code] ?? handicaps.RECOVERING));
}

export function causesFor(causes: readonly UnfitCause[], partitionId: PartitionId | undefined): UnfitCause[] {
  return causes.filter((cause) => cause.partitionId === undefined || cause.partitionId === partitionId);
}

/** Only a stopping or full node gets no new replicas. A node that is unfit for another cause still stores and votes. */
export function takesReplicas(causes: readonly UnfitCause[]): boolean {
  return !causes.some(({ code }) => code === 'STOPPING' || code === 'DISK_FULL');
}

export function describeCauses(causes: readonly { readonly message: string }[]): string {
  return causes.map(({ message }) => message).join('; ');
}
