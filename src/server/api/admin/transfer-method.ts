/** Implements TransferLeadership. It runs on the partition's leader, and responds once another node leads. */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { asNodeId, asPartitionId, type NodeId, type PartitionId, type ReplicaId } from '../../../lib/base/ids.js';
import { otherVoters, unfitError, unfitnessOf, type TransferOptions } from '../../../core/partition/index.js';
import { causesFor, describeCauses, handicapOf, nextSuccessor, yieldsToOperator } from '../../cluster/for-admin.js';
import type { NodeLeadership, UnfitCause } from '../../cluster/for-admin.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { RaftStatus } from '../../../core/raft/types.js';
import type { CallContext } from '../common/context.js';
import type {
  TransferLeadershipRequest,
  TransferLeadershipResponse,
} from '../../../lib/proto/generated/logboom/v1/cluster.js';

/** The part of `Replica` that a transfer uses. */
export interface TransferredReplica {
  readonly partitionId: PartitionId;
  readonly isLeader: boolean;
  readonly raftStatus: RaftStatus;
  readonly group: { handOver(to: ReplicaId, options: TransferOptions): Promise<void> };
}

export interface TransferParts {
  readonly clock: Clock;
  readonly leadership: Pick<NodeLeadership, 'causesOf' | 'handicapOf' | 'holds'>;
  readonly nodeId: () => NodeId;
  /** Finds the replica of any partition, including the metadata partition. @throws LogboomError PARTITION_NOT_FOUND */
  readonly replicaOf: (id: PartitionId) => TransferredReplica;
  /** Returns undefined for an unknown replica, and in a single-node cluster. */
  readonly nodeOf: (partitionId: PartitionId, replicaId: ReplicaId) => NodeId | undefined;
}

/** The timeout allows for the successor to catch up (1 s), appends in progress to end (1 s), and an election timeout. */
const transferMs = 5000;
/** This is enough to look into the former leader or restart it, and a forgotten transfer does not unbalance the cluster for long. */
const operatorHoldMs = 600_000;

export class TransferMethod {
  readonly #parts: TransferParts;

  constructor(parts: TransferParts) {
    this.#parts = parts;
  }

  /**
   * Resolves when the target node leads, and at once if it leads already.
   *
   * @throws LogboomError NOT_LEADER, PARTITION_NOT_FOUND, NODE_HAS_NO_REPLICA, REPLICA_IS_LEARNER,
   *   REPLICA_NOT_ANSWERING, REPLICA_BEHIND, TRANSFER_IN_PROGRESS, TRANSFER_FAILED
   */
  async transfer(
    { partition, node }: TransferLeadershipRequest,
    context: Pick<CallContext, 'deadlineUnixMs'>,
  ): Promise<TransferLeadershipResponse> {
    const { clock, nodeId, replicaOf, nodeOf, leadership } = this.#parts;
    const partitionId = asPartitionId(partition);
    const replica = replicaOf(partitionId);
    const formerNode = nodeId();
    const { term } = replica.raftStatus;
    if (node === formerNode) return { node, formerNode, term, ...(await this.#hold(partitionId, formerNode)) };
    const to = node === 0 ? await this.#best(replica) : this.#replicaOn(partitionId, replica, asNodeId(node));
    const successor = nodeOf(partitionId, to);
    if (successor === undefined) throw unfitError('no-member', { partitionId, name: `replica ${to}`, lacks: 0 });
    this.#requireNoLessFit(partitionId, successor);
    const timeoutMs = Math.min(transferMs, context.deadlineUnixMs - clock.wallMs());
    // The hold is sent first, so that balancing has no moment in which to undo the transfer.
    const hold = this.#hold(partitionId, successor);
    try {
      await replica.group.handOver(to, { timeoutMs, successorName: `node ${successor}` });
    } catch (error) {
      // After an overlapping transfer the successor may lead all the same, and must keep that one's hold.
      const hasStayed = replica.isLeader && !isLogboomError(error, 'TRANSFER_IN_PROGRESS');
      if (hasStayed) void hold.then(() => leadership.holds.set(successor, partitionId, 0));
      throw error;
    }
    await leadership.holds.set(formerNode, partitionId, 0);
    return { node: successor, formerNode, term: replica.raftStatus.term, ...(await hold) };
  }

  async #hold(
    partitionId: PartitionId,
    node: NodeId,
  ): Promise<Pick<TransferLeadershipResponse, 'holdMs' | 'unfitCause'>> {
    const causes = this.#causesOf(partitionId, node);
    const isHeld = causes.length === 0 && (await this.#parts.leadership.holds.set(node, partitionId, operatorHoldMs));
    return { holdMs: isHeld ? operatorHoldMs : 0, unfitCause: describeCauses(causes) };
  }

  /** A node that is less fit than this one would hand the leadership back at once. */
  #requireNoLessFit(partitionId: PartitionId, node: NodeId): void {
    const causes = this.#causesOf(partitionId, node);
    const own = this.#causesOf(partitionId, this.#parts.nodeId());
    if (handicapOf(causes, partitionId) <= handicapOf(own, partitionId)) return;
    throw new LogboomError(
      'TRANSFER_FAILED',
      `node ${node} is unfit to lead partition ${partitionId}: ${describeCauses(causes)}`,
      {
        facts: { partition: partitionId, node },
      },
    );
  }

  /** A node that has just restarted may still be known as stopping. If it really stops, the transfer fails by itself. */
  #causesOf(partitionId: PartitionId, node: NodeId): UnfitCause[] {
    const causes = causesFor(this.#parts.leadership.causesOf(node), partitionId);
    return causes.filter((cause) => cause.code !== 'STOPPING' && !yieldsToOperator(cause));
  }

  #replicaOn(partitionId: PartitionId, { raftStatus }: TransferredReplica, node: NodeId): ReplicaId {
    const { nodeOf } = this.#parts;
    const found = raftStatus.progress.find(({ replica }) => nodeOf(partitionId, replica) === node);
    if (found !== undefined) return found.replica;
    throw unfitError('no-member', { partitionId, name: `node ${node}`, lacks: 0 });
  }

  /**
   * If no replica is ready, picks the best candidate anyway: it may be ready in a moment, and otherwise the error says why
   * it is not.
   */
  async #best(replica: TransferredReplica): Promise<ReplicaId> {
    const { clock, leadership } = this.#parts;
    const { partitionId, raftStatus } = replica;
    const untilMs = clock.monotonicMs() + transferMs;
    const chosen = await nextSuccessor(replica, new Set(), { clock, handicapOf: leadership.handicapOf, untilMs });
    if (chosen !== undefined) return chosen;
    const [best] = otherVoters(raftStatus).toSorted(
      (left, right) =>
        Number(unfitnessOf(raftStatus, left) === 'silent') - Number(unfitnessOf(raftStatus, right) === 'silent'),
    );
    if (best !== undefined) return best;
    throw new LogboomError('NODE_HAS_NO_REPLICA', `partition ${partitionId} has no other replica that could lead it`, {
      facts: { partition: partitionId },
    });
  }
}
