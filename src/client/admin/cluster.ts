import type { CallOptions, Connection } from '../routing/connection.js';
import { ClientError, decodeResponse } from '../common/errors.js';
import { messages as messagesOf } from '../read/tail.js';
import { methods } from '../../lib/proto/methods.js';
import { unimplemented } from './table-calls.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/cluster.js';

export type NodeInfo = messages.Node;
export type Limits = messages.Limits;
export type ReplicaInfo = messages.Replica;
export type PartitionInfo = messages.Partition;

export type Cause = messages.Cause;
export type Finding = messages.Finding;
export type Growth = messages.DescribeGrowthResponse;

export type SnapshotInfo = messages.Snapshot;
export type CreatedSnapshot = messages.CreateSnapshotResponse;
export type SnapshotList = messages.ListSnapshotsResponse;
export type AdoptedRepository = messages.AdoptRepositoryResponse;
export type ForkedHistory = messages.ForkHistoryResponse;
export type LeadershipTransfer = messages.TransferLeadershipResponse;
export type GivenUpSegments = messages.GiveUpSegmentsResponse;
export type ReindexedSegment = messages.ReindexSegmentResponse;
export type OutdatedSegments = messages.OutdatedSegments;
export type TrimOutcome = messages.TrimResponse;

export type Membership = messages.DescribeMembershipResponse;
export type MemberInfo = messages.Member;
export type PendingNode = messages.PendingNode;
export type PartitionPlacement = messages.PartitionPlacement;
export type ClusterSetting = messages.ClusterSetting;

export interface ClusterInfo {
  readonly clusterId: string;
  readonly nodes: readonly NodeInfo[];
  /** The partition of each hash slot. */
  readonly slotPartitions: readonly number[];
  /**
   * The version of the partition table in this response, or 0 if it is unknown. Within one cluster, a higher version is
   * newer.
   */
  readonly tableVersion: number;
  /** The cluster's feature level, or 0 if the responding node runs 0.4.0 or an earlier release. */
  readonly featureLevel: number;
  /** The leader of each partition, as far as the responding node knows. */
  readonly leaders: readonly { readonly partition: number; readonly node: number; readonly term: number }[];
  /** The node that answered. */
  readonly answeredBy: number;
  readonly limits: Limits;
}

export interface Diagnosis {
  readonly cluster: Omit<ClusterInfo, 'slotPartitions'>;
  /** The list includes partition 0, which holds the metadata. */
  readonly partitions: readonly PartitionInfo[];
  /** The membership is undefined when the leader of the metadata could not be asked; a finding says why. */
  readonly membership: Membership | undefined;
  /** The problems that were found, worst first. The list is empty for a healthy cluster. */
  readonly findings: readonly Finding[];
}

export interface VerificationProgress {
  readonly values: number;
  readonly bytes: number;
  /** An estimate of the total number of bytes to read, or 0 if it is unknown. */
  readonly totalBytes: number;
}

export interface Verification extends VerificationProgress {
  /** The digest of the logical content at `appliedLsn`. */
  readonly digest: string;
  readonly appliedLsn: number;
  /** The number of sealed segments that were checked. */
  readonly segments: number;
  readonly damaged: readonly { readonly database: string; readonly keyHex: string; readonly problem: string }[];
}

/** The cluster, its nodes and partitions; `client.cluster`. */
export class Cluster {
  readonly #connection: Connection;
  #limits: Limits | undefined;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Asks all nodes for their state. With `ownView`, one node responds from its own knowledge instead. */
  async describe(options: CallOptions & { readonly ownView?: boolean | undefined } = {}): Promise<ClusterInfo> {
    const { ownView, signal, deadlineMs } = options;
    const request = { ownView };
    const bounds = { signal, deadlineMs, idempotent: true };
    const response = await this.#connection.unary(methods.DescribeCluster, request, bounds);
    this.#connection.learned(response);
    if (!response.limits) throw new ClientError('PROTOCOL', 'a description of the cluster without its limits');
    this.#limits = response.limits;
    return { ...response, limits: response.limits };
  }

  /** Returns the server's limits, which are cached after the first call. */
  async limits({ signal, deadlineMs }: CallOptions = {}): Promise<Limits> {
    return this.#limits ?? (await this.describe({ signal, deadlineMs, ownView: true })).limits;
  }

  /**
   * Returns the partitions that hold streams. With `withMetadata`, the list begins with partition 0, the cluster's
   * metadata.
   */
  async partitions(
    options: CallOptions & { readonly withMetadata?: boolean | undefined } = {},
  ): Promise<readonly PartitionInfo[]> {
    const { withMetadata, ...bounds } = options;
    const response = await this.#connection.unary(methods.ListPartitions, {}, { ...bounds, idempotent: true });
    const { partitions, metadata } = response;
    return withMetadata === true && metadata !== undefined ? [metadata, ...partitions] : partitions;
  }

  /**
   * Returns the cluster's problems and their remedies, with the reports on which they are based.
   *
   * @throws LogboomError UNIMPLEMENTED when the node that was asked runs the first release
   */
  async diagnose(options: CallOptions = {}): Promise<Diagnosis> {
    const { cluster, partitions, membership, findings } = await this.#connection
      .unary(methods.Diagnose, {}, { ...options, idempotent: true })
      .catch(unimplemented('has no method Diagnose: upgrade it'));
    if (!cluster?.limits) throw new ClientError('PROTOCOL', 'a diagnosis without a description of the cluster');
    const { slotPartitions: _slots, ...described } = cluster;
    return { cluster: { ...described, limits: cluster.limits }, partitions, membership, findings };
  }

  /**
   * Returns the topics and sources that have grown fastest in the last minutes, among those that the token may see.
   *
   * @throws LogboomError UNIMPLEMENTED from a server before 0.3.0
   */
  growth(options: CallOptions = {}): Promise<Growth> {
    return this.#connection
      .unary(methods.DescribeGrowth, {}, { ...options, idempotent: true })
      .catch(unimplemented('has no method DescribeGrowth: upgrade it'));
  }

  /**
   * Takes a snapshot of all that a partition has acknowledged so far, and resolves when it is complete in the
   * repository, confirmed by a quorum and committed. The duration depends on the amount of new data, so the call has no
   * deadline unless one is given; `partitions` reports the progress.
   *
   * @throws LogboomError REPOSITORY_NOT_CONFIGURED, REPOSITORY_UNAVAILABLE, REPOSITORY_REFUSED, SNAPSHOT_NOT_CONFIRMED,
   *   ...
   */
  async createSnapshot(partition: number, options: CallOptions = {}): Promise<CreatedSnapshot> {
    const { signal, deadlineMs = Infinity } = options;
    // An extra snapshot does no harm, so the call is retried if its response is lost.
    return this.#connection.unary(methods.CreateSnapshot, { partition }, { signal, deadlineMs, idempotent: true });
  }

  /** Returns a partition's snapshots as the repository lists them, the newest first. Without `withTimes`, only the archived one has its time. */
  async listSnapshots(
    partition: number,
    options: CallOptions & { readonly withTimes?: boolean } = {},
  ): Promise<SnapshotList> {
    const request = { partition, withTimes: options.withTimes ?? false };
    return this.#connection.unary(methods.ListSnapshots, request, { ...options, idempotent: true });
  }

  /**
   * Makes the snapshot repository that the nodes see now the cluster's own, after a move or a loss. One that has no
   * snapshot of this cluster needs `allowEmpty`.
   *
   * @throws LogboomError REPOSITORY_MISMATCH
   */
  async adoptRepository(
    options: CallOptions & { readonly allowEmpty?: boolean | undefined } = {},
  ): Promise<AdoptedRepository> {
    const { allowEmpty = false, ...call } = options;
    return this.#connection.unary(methods.AdoptRepository, { allowEmpty }, { ...call, idempotent: true });
  }

  /**
   * Gives this copy of the cluster a prefix of its own in the repository. Take a snapshot of each partition afterwards,
   * which copies the history that has left the disks.
   *
   * @throws LogboomError FEATURE_LEVEL_UNSUPPORTED
   */
  async forkHistory(options: CallOptions = {}): Promise<ForkedHistory> {
    return this.#connection.unary(methods.ForkHistory, {}, { ...options, idempotent: true });
  }

  /** Trims a partition's Raft log as far as is safe now. With `dryRun`, the call only reports what it would do. */
  async trim(
    partition: number,
    options: CallOptions & { readonly dryRun?: boolean | undefined } = {},
  ): Promise<TrimOutcome> {
    const { dryRun, ...bounds } = options;
    return this.#connection.unary(methods.Trim, { partition, dryRun }, { ...bounds, idempotent: true });
  }

  /**
   * Declares a partition's segments lost if no copy of them is left, or only those in `segments`. That cannot be
   * undone. A segment is left alone if a replica or the repository does not answer, unless `force` is set. The call
   * looks for copies first, so it has no deadline unless one is given.
   *
   * @throws LogboomError FEATURE_LEVEL_UNSUPPORTED, PARTITION_NOT_FOUND, INVALID_ARGUMENT
   */
  async giveUpSegments(
    partition: number,
    options: CallOptions & {
      readonly segments?: readonly number[] | undefined;
      readonly dryRun?: boolean | undefined;
      readonly force?: boolean | undefined;
    } = {},
  ): Promise<GivenUpSegments> {
    const { segments, dryRun = false, force, signal, deadlineMs = Infinity } = options;
    const request = { partition, segments, dryRun, force };
    return this.#connection.unary(methods.GiveUpSegments, request, { signal, deadlineMs, idempotent: dryRun });
  }

  /**
   * Gives a partition's newest outdated segment the newest search index, and reports what was outdated before. Call it
   * again with the result's `segment` as `belowId`, until nothing is. It has no deadline unless one is given.
   *
   * @throws LogboomError FEATURE_LEVEL_UNSUPPORTED, PARTITION_NOT_FOUND, REPOSITORY_UNAVAILABLE, DISK_FULL
   */
  async reindexSegment(
    partition: number,
    options: CallOptions & {
      readonly topics?: readonly string[] | undefined;
      readonly belowId?: number | undefined;
      readonly dryRun?: boolean | undefined;
    } = {},
  ): Promise<ReindexedSegment> {
    const { topics, belowId, dryRun, signal, deadlineMs = Infinity } = options;
    const request = { partition, topics, belowId, dryRun };
    return this.#connection.unary(methods.ReindexSegment, request, { signal, deadlineMs, idempotent: true });
  }

  /**
   * Transfers a partition's leadership, and resolves when the transfer is complete. Without `node`, the most up-to-date
   * of the fittest voters is chosen. Leader balancing leaves the leadership there for the result's `holdMs`.
   *
   * @throws LogboomError NODE_HAS_NO_REPLICA, REPLICA_IS_LEARNER, REPLICA_NOT_ANSWERING, REPLICA_BEHIND,
   *   TRANSFER_IN_PROGRESS, TRANSFER_FAILED, PARTITION_NOT_FOUND
   */
  async transferLeadership(
    partition: number,
    options: CallOptions & { readonly node?: number | undefined } = {},
  ): Promise<LeadershipTransfer> {
    const { node, ...bounds } = options;
    const request = { partition, node };
    // A retry without `node` would transfer the leadership a second time. The caller also needs to see why a transfer
    // was refused.
    return this.#connection.unary(methods.TransferLeadership, request, { ...bounds, idempotent: false });
  }

  /** Returns the members of the cluster, and the desired placement of replicas. */
  async membership(options: CallOptions = {}): Promise<Membership> {
    return this.#connection.unary(methods.DescribeMembership, {}, { ...options, idempotent: true });
  }

  /** Admits a node that waits to be approved. @throws LogboomError NODE_NOT_FOUND, NODE_LIMIT_REACHED, ... */
  async addNode(node: number, options: CallOptions = {}): Promise<MemberInfo> {
    return this.#connection.unary(methods.AddNode, { node }, { ...options, idempotent: false });
  }

  /** Begins to move everything off a node, or with `cancel` lets it be used again. @throws LogboomError NODE_NOT_FOUND, REPLICATION_FACTOR_TOO_HIGH */
  async drainNode(
    node: number,
    options: CallOptions & { readonly cancel?: boolean | undefined } = {},
  ): Promise<MemberInfo> {
    const { cancel, ...bounds } = options;
    return this.#connection.unary(methods.DrainNode, { node, cancel }, { ...bounds, idempotent: true });
  }

  /** Permanently removes a node without replicas. @throws LogboomError NODE_NOT_FOUND, NODE_HAS_REPLICAS, QUORUM_WOULD_BE_LOST, ... */
  async removeNode(node: number, options: CallOptions = {}): Promise<MemberInfo> {
    return this.#connection.unary(methods.RemoveNode, { node }, { ...options, idempotent: true });
  }

  /**
   * Abandons a node's data, and admits the empty node that waits with the same id. @throws LogboomError NODE_NOT_FOUND,
   * QUORUM_WOULD_BE_LOST
   */
  async replaceNode(node: number, options: CallOptions = {}): Promise<MemberInfo> {
    return this.#connection.unary(methods.ReplaceNode, { node }, { ...options, idempotent: false });
  }

  /**
   * Lets a node that waits with DISK_ROLLED_BACK vote with its old data directory. Acknowledged records may be lost.
   *
   * @throws LogboomError NODE_NOT_FOUND, NODE_UNREACHABLE, INVALID_ARGUMENT
   */
  async acceptRollback(node: number, options: CallOptions = {}): Promise<void> {
    await this.#connection.unary(methods.AcceptRollback, { node }, { ...options, idempotent: false });
  }

  /**
   * Schedules the move of a replica. `membership` shows when the move is complete. @throws LogboomError
   * PLACEMENT_INVALID, PLACEMENT_IN_PROGRESS
   */
  async movePartition(
    move: { readonly partition: number; readonly fromNode: number; readonly toNode: number },
    options: CallOptions = {},
  ): Promise<PartitionPlacement> {
    return this.#connection.unary(methods.MovePartition, move, { ...options, idempotent: false });
  }

  /** An undefined `value` restores the default. @throws LogboomError CONFIGURATION_INVALID, REPLICATION_FACTOR_TOO_HIGH */
  async setSetting(name: string, value: string | undefined, options: CallOptions = {}): Promise<ClusterSetting> {
    return this.#connection.unary(methods.SetClusterSetting, { name, value }, { ...options, idempotent: true });
  }

  /**
   * Reads every stored value of one replica of a partition, and verifies its checksum. The replica is the one on
   * `node`, or by default on the node that receives the call. The duration depends on the amount of data, so the call
   * has no default deadline.
   *
   * @throws LogboomError NODE_NOT_FOUND, NODE_HAS_NO_REPLICA, REPLICA_NOT_ANSWERING, PARTITION_NOT_FOUND
   */
  async verifyPartition(
    partition: number,
    options: CallOptions & {
      readonly node?: number | undefined;
      readonly onProgress?: ((progress: VerificationProgress) => void) | undefined;
    } = {},
  ): Promise<Verification> {
    const { node, signal, deadlineMs, onProgress } = options;
    signal?.throwIfAborted();
    const request = methods.VerifyPartition.request.encode({ partition, node });
    const call = { what: 'VerifyPartition', idempotent: true };
    return this.#connection.retrying(call, { signal }, async (route) => {
      const call = this.#connection.serverStream(methods.VerifyPartition, request, route, deadlineMs);
      let abandoned: Error | undefined;
      const onSilence = (error: Error): void => void (abandoned = error);
      try {
        for await (const bytes of messagesOf(this.#connection, call, route, { signal, onSilence })) {
          const progress = decodeResponse(methods.VerifyPartition.response, bytes);
          if (progress.done) return progress;
          onProgress?.(progress);
        }
      } catch (error) {
        signal?.throwIfAborted();
        throw abandoned ?? error;
      }
      throw new ClientError('CONNECTION_LOST', 'the verification ended without an outcome');
    });
  }
}
