/** Implements TransferLeadership. It runs on the partition's leader, and responds once another node leads. */
import { LogboomError } from '../../../lib/base/errors.js';
import { asNodeId, asPartitionId } from '../../../lib/base/ids.js';
import { chooseSuccessor, otherVoters, unfitError, unfitnessOf } from '../../../core/partition/index.js';
import type { NodeId, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { RaftStatus } from '../../../core/raft/types.js';
import type { TransferOptions } from '../../../core/partition/index.js';
import type { CallContext } from '../common/context.js';
import type {
  TransferLeadershipRequest,
  TransferLeadershipResponse,
} from '../../../lib/proto/generated/logboom/v1/cluster.js';

/** The part of `Replica` that a transfer uses. */
export interface TransferredReplica {
  readonly raftStatus: RaftStatus;
  handOver(to: ReplicaId, options: TransferOptions): Promise<void>;
}

export interface TransferParts {
  readonly clock: Clock;
  readonly nodeId: () => NodeId;
  /** Finds the replica of any partition, including the metadata partition. @throws LogboomError PARTITION_NOT_FOUND */
  readonly replicaOf: (id: PartitionId) => TransferredReplica;
  /** Returns undefined for an unknown replica, and in a single-node cluster. */
  readonly nodeOf: (partitionId: PartitionId, replicaId: ReplicaId) => NodeId | undefined;
}

/** The timeout allows for the successor to catch up (1 s), appends in progress to end (1 s), and an election timeout. */
const transferMs = 5000;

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
    const { clock, nodeId, replicaOf, nodeOf } = this.#parts;
    const partitionId = asPartitionId(partition);
    const replica = replicaOf(partitionId);
    const formerNode = nodeId();
    const { term } = replica.raftStatus;
    if (node === formerNode) return { node, formerNode, term };
    const to = node === 0 ? this.#best(partitionId, replica) : this.#replicaOn(partitionId, replica, asNodeId(node));
    const successor = nodeOf(partitionId, to);
    const timeoutMs = Math.min(transferMs, context.deadlineUnixMs - clock.wallMs());
    await replica.handOver(to, {
      timeoutMs,
      successorName: successor === undefined ? `replica ${to}` : `node ${successor}`,
    });
    return { node: successor ?? 0, formerNode, term: replica.raftStatus.term };
  }

  #replicaOn(partitionId: PartitionId, { raftStatus }: TransferredReplica, node: NodeId): ReplicaId {
    const { nodeOf } = this.#parts;
    const found = raftStatus.progress.find(({ replica }) => nodeOf(partitionId, replica) === node);
    if (found !== undefined) return found.replica;
    throw unfitError('no-member', { partitionId, name: `node ${node}`, lacks: 0 });
  }

  /**
   * If no replica is fit, picks the best candidate anyway: it may be fit in a moment, and otherwise the error says why
   * it is not.
   */
  #best(partitionId: PartitionId, { raftStatus }: TransferredReplica): ReplicaId {
    const chosen = chooseSuccessor(raftStatus, partitionId);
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
