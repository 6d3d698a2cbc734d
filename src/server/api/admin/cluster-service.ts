/** ClusterService: the node and its partitions, as operators and clients see them. */
import { SingleFlight } from '../../../lib/async/background-jobs.js';
import { isSystemStream, isUnlisted } from '../../../lib/base/shards.js';
import { userStreamCount } from '../streams/list-streams.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { asPartitionId, type NodeId, type PartitionId } from '../../../lib/base/ids.js';
import { checkpointLimitsOf, clockToleranceMs, readLimits, type StreamsLimits } from '../../../core/streams/index.js';
import { formatStateHash } from '../../../core/state-store/index.js';
import type { ShareProblem } from '../../../core/retention/disk-share.js';
import { shareCause } from '../diagnosis/disk-findings.js';
import { totalLag } from '../diagnosis/replica-findings.js';
import { leaderOf } from '../diagnosis/reports.js';
import { rollbackCause } from '../diagnosis/rollback-findings.js';
import type { AppendRates, RollbackStatus } from '../../cluster/for-admin.js';
import type { Sealing } from '../../../core/sealing/sealing.js';
import type { ReplicaStatus } from '../../../core/partition/index.js';
import type { WalStats } from '../../../core/wal/index.js';
import type { Configuration } from '../../config/index.js';
import { metadataPartition } from '../../cluster/index.js';
import type { Leaders, NodeIdentity, Partitions, ShownReplica, StreamsReplica } from '../../cluster/index.js';
import { encodeClusterDescription } from '../wire/cold-messages.js';
import type { NodeView } from '../../../core/metadata/index.js';
import type { ClusterNodes, NodeResponse } from './cluster-nodes.js';
import { sealingMessage } from './sealing-message.js';
import type { Router } from '../common/routing.js';
import type { CallContext, MessageSink } from '../common/context.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/cluster.js';
import type { Init } from '../../../lib/proto/codec.js';
import { secondFeatureLevel } from '../../../lib/base/feature-level.js';
import { methods } from '../../../lib/proto/methods.js';

export type DiskForecast = messages.DiskForecast;

/** The node's current report about itself. Its fields are sent as those of the message `Node` with the same names. */
export interface NodeFacts {
  readonly identity: NodeIdentity;
  readonly clusterId: string;
  readonly name: string;
  readonly version: string;
  readonly startedUnixMs: number;
  readonly clockUnixMs: number;
  readonly clockCorrectionMs: number;
  readonly retentionPausedMs: number;
  readonly dataDirectory: string;
  readonly advertisedAddresses: readonly string[];
  readonly diskFreeBytes: number;
  readonly repositorySharesDisk?: boolean | undefined;
  readonly diskForecast?: DiskForecast | undefined;
  readonly diskShareProblem?: ShareProblem | undefined;
  readonly walStats: WalStats;
  readonly memoryRssBytes: number;
  /** The reason why the node refuses appends, if it does. */
  readonly problem: Pick<messages.Cause, 'code' | 'message'> | undefined;
  readonly repositoryProblem: messages.Cause | undefined;
  /** A node without streams reports this if it has no `repositoryProblem`. */
  readonly repositoryProblemIfEmpty?: messages.Cause | undefined;
  readonly certificateProblems: readonly messages.Cause[];
  readonly disconnectedPeers: readonly number[];
  readonly rollback: RollbackStatus | undefined;
}

export interface ClusterMethodsParts {
  readonly configuration: Configuration;
  readonly partitions: Partitions;
  readonly router: Router;
  readonly nodeFacts: () => NodeFacts;
  readonly sealing: Pick<Sealing, 'statusOf'>;
  readonly featureLevel: () => number;
  readonly limits: StreamsLimits;
  readonly others: ClusterNodes;
  readonly leaders: Pick<Leaders, 'leaderOf'>;
  readonly appendRates: () => AppendRates;
  readonly unfitCausesOf: (nodeId: NodeId) => readonly Init<messages.Cause>[];
}

type Known<Message, Fields extends keyof Message> = Init<Message> & Pick<Message, Fields>;
type NodeMessage = Known<messages.Node, 'id'>;
type ReplicaMessage = Known<messages.Replica, 'replicaId'> & Partial<Pick<messages.Replica, 'measuredLags'>>;
type PartitionMessage = Omit<messages.Partition, 'replicas'> & { readonly replicas: readonly ReplicaMessage[] };
type Description = Omit<Init<messages.DescribeClusterResponse>, 'nodes'> & { readonly nodes: readonly NodeMessage[] };

/** The number of damaged values that one message names. */
const damagedMax = 1000;

export class ClusterMethods {
  readonly #parts: ClusterMethodsParts;

  constructor(parts: ClusterMethodsParts) {
    this.#parts = parts;
  }

  /** Describes all nodes, or only this one if another node has forwarded the call. */
  async describeCluster({ ownView }: messages.DescribeClusterRequest, context: CallContext): Promise<Buffer> {
    // The slots are read before any wait, so that they match the table version in the response.
    const { slotPartitions } = this.#parts.partitions;
    return encodeClusterDescription(await this.#describe(ownView, context), slotPartitions);
  }

  async #describe(ownView: boolean, context: CallContext): Promise<Description> {
    const { caller } = context;
    // Every caller gets the fields that clients need to find leaders and to size batches.
    const isForClients = ownView && !caller.mayOnCluster(['read', 'admin']);
    if (!ownView) caller.require({ on: 'cluster', anyOf: ['read', 'admin'] }, '');
    const own = this.#describeSelf(isForClients);
    const { others } = this.#parts;
    if (context.isForwarded) return own;
    if (ownView) return { ...own, nodes: [...own.nodes, ...others.known.map(knownNode)].toSorted(byId) };
    const answers = await others.ask(methods.DescribeCluster, context);
    const nodes = answers.map((asked) =>
      'answer' in asked
        ? (asked.answer.nodes[0] ?? unreachableNode(asked.node, 'its answer is empty'))
        : {
            ...unreachableNode(asked.node, asked.failure, asked.details),
            unfitCauses: this.#parts.unfitCausesOf(asked.node.id),
          },
    );
    return { ...own, nodes: withLoadShares([...own.nodes, ...nodes].toSorted(byId)) };
  }

  #describeSelf(isForClients: boolean): Description {
    const { configuration, nodeFacts, others } = this.#parts;
    const facts = nodeFacts();
    const { limits, zone } = configuration;
    const { identity, name, version, advertisedAddresses } = facts;
    const { nodeId: id, incarnation } = identity;
    const forClients = { id, name, zone, version, advertisedAddresses, incarnation };
    return {
      clusterId: facts.clusterId,
      nodes: [isForClients ? forClients : { ...forClients, ...this.#forOperators(facts) }],
      tableVersion: others.tableVersion,
      featureLevel: this.#parts.featureLevel(),
      answeredBy: id,
      leaders: this.#partitionIds.flatMap((partitionId) => this.#leaderOf(partitionId)),
      limits: {
        recordBytes: limits.recordBytes,
        batchBytes: limits.batchBytes,
        batchRecords: limits.batchRecords,
        pageRecords: Math.min(limits.pageRecords, readLimits.recordsMax),
        attributesPerRecord: limits.attributesPerRecord,
        attributeBytesPerRecord: limits.attributeBytesPerRecord,
        labels: this.#labelLimits(),
        checkpoints: this.#checkpointLimits(),
      },
    };
  }

  #forOperators({ identity, walStats, repositoryProblemIfEmpty, ...facts }: NodeFacts): Omit<NodeMessage, 'id'> {
    const { configuration, router, partitions } = this.#parts;
    let streamCount = 0;
    for (const replica of router.replicas()) streamCount += streamCountOf(replica);
    return {
      ...facts,
      diskShareProblem: facts.diskShareProblem && shareCause(facts.diskShareProblem),
      walBytes: walStats.bytes,
      walSegments: walStats.segments,
      streamCount,
      state: facts.problem?.message ?? 'ok',
      repositoryProblem: facts.repositoryProblem ?? (streamCount === 0 ? repositoryProblemIfEmpty : undefined),
      lacksRepository: configuration.snapshots.repository === '',
      repositorySharesDisk: facts.repositorySharesDisk || undefined,
      rollback: facts.rollback && rollbackCause(facts.rollback),
      unfitCauses: this.#parts.unfitCausesOf(identity.nodeId),
      load: this.#parts.appendRates(),
      divergedStates: partitions.storage?.listDivergedStates() ?? [],
    };
  }

  #checkpointLimits(): messages.CheckpointLimits | undefined {
    const { featureLevel, limits } = this.#parts;
    return featureLevel() < secondFeatureLevel ? undefined : checkpointLimitsOf(limits);
  }

  #labelLimits(): messages.LabelLimits | undefined {
    const { featureLevel, limits } = this.#parts;
    if (featureLevel() < secondFeatureLevel) return undefined;
    return {
      labelsPerSet: limits.labelsPerSetMax,
      labelBytesPerSet: limits.labelBytesPerSetMax,
      attributesPerRecord: limits.labelledAttributesPerRecordMax,
    };
  }

  /** The partitions of the whole cluster. */
  get #partitionIds(): readonly PartitionId[] {
    return this.#parts.others.partitions.map(({ id }) => id);
  }

  /** Returns an empty list for a partition without a known leader. */
  #leaderOf(partitionId: PartitionId): readonly messages.PartitionLeader[] {
    const { leaders, partitions, others } = this.#parts;
    const replica = partitions.replicaOf(partitionId);
    const node = leaders.leaderOf(partitionId);
    const term = replica?.status.term ?? others.termOf(partitionId) ?? 0;
    return node === undefined ? [] : [{ partition: partitionId, node, term }];
  }

  /** Lists the replicas of all nodes, or only those of this one if another node has forwarded the call. */
  async listPartitions(context: CallContext): Promise<Init<messages.ListPartitionsResponse>> {
    const own = await this.#ownPartitions();
    const { others } = this.#parts;
    if (context.isForwarded) return metadataApart(own);
    const ownOf = (id: number): PartitionMessage => own.find((one) => one.id === id) ?? this.#partitionWithout(id);
    const partitions = new Map([metadataPartition, ...this.#partitionIds].map((id: number) => [id, ownOf(id)]));
    const answers = await others.ask(methods.ListPartitions, context);
    for (const asked of answers) {
      for (const { id, replicas, streamCount, leaderNode = 0 } of partitionsOf(asked, others)) {
        const known = partitions.get(id);
        if (known === undefined) continue;
        const all = [...known.replicas, ...replicas].toSorted(byReplicaId);
        partitions.set(id, {
          ...known,
          replicas: all,
          streamCount: Math.max(known.streamCount, streamCount),
          leaderNode: known.leaderNode || leaderNode,
        });
      }
    }
    const answer = metadataApart([...partitions.values()].map((partition) => withLags(this.#withLearners(partition))));
    // If a node does not report its metadata replica, the metadata partition is left out. It would look as if it had
    // lost its majority.
    const isWhole = answers.every((asked) => !('answer' in asked) || asked.answer.metadata !== undefined);
    return isWhole ? answer : { partitions: answer.partitions };
  }

  #withLearners(partition: PartitionMessage): PartitionMessage {
    const learners = this.#parts.others.replicas.filter(
      ({ partitionId, isLearner }) => isLearner && partitionId === partition.id,
    );
    const isLearner = (id: number): boolean => learners.some(({ replicaId }) => replicaId === id);
    const replicas = partition.replicas.map((replica) => ({ ...replica, learner: isLearner(replica.replicaId) }));
    return { ...partition, replicas };
  }

  /** Describes a partition that has no replica here. */
  #partitionWithout(id: number): PartitionMessage {
    return {
      id,
      replicas: [],
      slotCount: this.#slotCounts.get(id) ?? 0,
      streamCount: 0,
      leaderNode: this.#linkedLeaderOf(asPartitionId(id)),
    };
  }

  /** Returns 0 if there is none. A follower remembers a dead leader until the election, so the connection must be up. */
  #linkedLeaderOf(partitionId: PartitionId): number {
    const { leaders, others } = this.#parts;
    const nodeId = leaders.leaderOf(partitionId);
    return nodeId !== undefined && others.isLinked(nodeId) ? nodeId : 0;
  }

  get #slotCounts(): ReadonlyMap<number, number> {
    const slots = new Map<number, number>();
    for (const partitionId of this.#parts.partitions.slotPartitions) {
      slots.set(partitionId, (slots.get(partitionId) ?? 0) + 1);
    }
    return slots;
  }

  /** The result includes the metadata partition, even if this node has no replica of it. */
  async #ownPartitions(): Promise<PartitionMessage[]> {
    const { router, partitions, nodeFacts } = this.#parts;
    const slots = this.#slotCounts;
    const { metadata } = partitions;
    const replicas = metadata === undefined ? [] : [await replicaMessage(metadata)];
    const { clockUnixMs } = nodeFacts();
    const messages = [...router.replicas()].map(async (replica) => ({
      id: replica.partitionId,
      replicas: [{ ...(await this.#withSealing(replica)), streamsAhead: streamsAheadOf(replica, clockUnixMs) }],
      slotCount: slots.get(replica.partitionId) ?? 0,
      streamCount: streamCountOf(replica),
      leaderNode: this.#linkedLeaderOf(replica.partitionId),
    }));
    return [{ ...this.#partitionWithout(metadataPartition), replicas }, ...(await Promise.all(messages))];
  }

  async #withSealing(replica: StreamsReplica): Promise<ReplicaMessage> {
    const message = await replicaMessage(replica);
    const status = ifReadable(() => this.#parts.sealing.statusOf(replica.partitionId));
    if (status === undefined) return message;
    const storeBytes = (message.storeBytes ?? 0) + status.localBytes;
    return { ...message, storeBytes, sealing: ifReadable(() => sealingMessage(status, replica)) };
  }

  async verifyPartition(
    { partition }: messages.VerifyPartitionRequest,
    sink: MessageSink<Init<messages.VerifyPartitionResponse>>,
    { signal }: CallContext,
  ): Promise<void> {
    const id = asPartitionId(partition);
    const { partitions } = this.#parts;
    const replica = id === metadataPartition ? partitions.metadata : partitions.replicaOf(id);
    if (replica === undefined) {
      throw new LogboomError('PARTITION_NOT_FOUND', `there is no partition ${id} on this node`, {
        facts: { partition },
      });
    }
    const totalBytes = await replica.storeBytes();
    // Progress is best effort: while one message is being sent, further ones are dropped.
    const writing = new SingleFlight();
    let failure: unknown;
    const onProgress = (done: { values: number; bytes: number }): void =>
      void writing.run(() =>
        sink.write({ totalBytes, ...done, done: false }).catch((error: unknown) => void (failure = error)),
      );
    const { damaged, ...outcome } = await replica.verify(onProgress, signal);
    await writing.running;
    if (signal.aborted || failure !== undefined) throw signal.reason ?? failure;
    await sink.write({ ...outcome, totalBytes: outcome.bytes, done: true, damaged: damaged.slice(0, damagedMax) });
  }
}

/** The metadata partition has a field of its own, because clients expect streams in every listed partition. */
function metadataApart(all: readonly PartitionMessage[]): {
  readonly partitions: readonly PartitionMessage[];
  readonly metadata: PartitionMessage | undefined;
} {
  return {
    partitions: all.filter(({ id }) => id !== metadataPartition),
    metadata: all.find(({ id }) => id === metadataPartition),
  };
}

/** Gives each follower the lag that its leader has measured, together with the rest of a snapshot that it fetches. */
function withLags(partition: PartitionMessage): PartitionMessage {
  const leader = leaderOf(partition);
  const replicas = partition.replicas.map(({ measuredLags, ...replica }) => {
    const measured = leader?.measuredLags?.[replica.replicaId];
    if (measured === undefined) return replica;
    // The replica's own report is newer than the leader's sample.
    if ((replica.appliedLsn ?? 0) >= (leader?.commitLsn ?? 0)) return { ...replica, lag: { ageMs: 0, bytes: 0 } };
    const snapshot = measuredLags?.[replica.replicaId];
    return { ...replica, lag: totalLag(snapshot ? [measured, snapshot] : [measured]) };
  });
  return { ...partition, replicas };
}

type FoundPartition = Pick<PartitionMessage, 'id' | 'replicas' | 'streamCount' | 'leaderNode'>;

function partitionsOf(
  asked: NodeResponse<messages.ListPartitionsResponse>,
  nodes: ClusterNodes,
): readonly FoundPartition[] {
  if ('answer' in asked) return [...asked.answer.partitions, ...(asked.answer.metadata ? [asked.answer.metadata] : [])];
  const nodeId = asked.node.id;
  const placed = nodes.replicas.filter((replica) => replica.nodeId === nodeId);
  return placed.map(({ partitionId, replicaId }) => {
    const replica = { replicaId, nodeId, role: 'unreachable', fault: `node ${nodeId}: ${asked.failure}` };
    return { id: partitionId, replicas: [replica], streamCount: 0 };
  });
}

/** Describes a node from the metadata alone. */
function knownNode({
  id,
  name,
  zone,
  softwareVersion: version,
  advertisedAddresses,
  incarnation,
}: NodeView): NodeMessage {
  return { id, name, zone, version, advertisedAddresses, incarnation };
}

function unreachableNode(node: NodeView, failure: string, details: messages.Cause['details'] = {}): NodeMessage {
  return {
    ...knownNode(node),
    state: `unreachable: ${failure}`,
    problem: { code: 'UNREACHABLE', message: failure, details },
  };
}

function withLoadShares(nodes: readonly NodeMessage[]): NodeMessage[] {
  const shareOf = (load: Init<messages.NodeLoad>, rate: keyof AppendRates): number => {
    const total = nodes.reduce((sum, node) => sum + (node.load?.[rate] ?? 0), 0);
    return total === 0 ? 0 : (load[rate] ?? 0) / total;
  };
  return nodes.map(({ load, ...node }) => ({
    ...node,
    load: load && {
      ...load,
      appendShare: shareOf(load, 'appendsPerSecond'),
      byteShare: shareOf(load, 'bytesPerSecond'),
    },
  }));
}

const byId = (left: NodeMessage, right: NodeMessage): number => left.id - right.id;
const byReplicaId = (left: ReplicaMessage, right: ReplicaMessage): number => left.replicaId - right.replicaId;

const streamCountOf = (replica: StreamsReplica): number => countOrZero(() => userStreamCount(replica.machine));

const streamsAheadOf = (replica: StreamsReplica, nowMs: number): number =>
  countOrZero(
    () =>
      [...replica.machine.streams()].filter(
        (one) => one.lastAppendMs > nowMs + clockToleranceMs && !isSystemStream(one.name) && !isUnlisted(one),
      ).length,
  );

const countOrZero = (count: () => number): number => ifReadable(count) ?? 0;

/** A stopped replica must not fail the listing, which operators need most in just that case. */
function ifReadable<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch (error) {
    if (!isLogboomError(error)) throw error;
    return undefined;
  }
}

/** The fields of the status that need no conversion have the names of the message's. */
async function replicaMessage(replica: ShownReplica): Promise<ReplicaMessage> {
  const { status } = replica;
  return {
    ...status,
    stateHash: formatStateHash(status.stateHash),
    // A replica whose store is closed or being reopened has no size to report, and status must show it all the same.
    storeBytes: await replica.storeBytes().catch(() => 0),
    fault: status.fault ?? '',
    corruption: (await replica.findCorruption()) ?? '',
    ...unarchivedMessage(status),
    measuredLags: Object.fromEntries(status.lags.map(({ replicaId, ...lag }) => [replicaId, lag])),
    snapshot: status.snapshot && progressMessage(status.snapshot.lsn, status.snapshot.progress),
    bootstrap: status.bootstrap && {
      neededLsn: status.bootstrap.neededLsn,
      progress: progressMessage(status.bootstrap.snapshotLsn, status.bootstrap.progress),
      problem: status.bootstrap.problem,
      problemCode: status.bootstrap.problemCode,
      fromReplica: status.bootstrap.fromReplica ?? 0,
      preparing: status.bootstrap.isPreparing,
      waiting: status.bootstrap.isWaiting,
    },
  };
}

function unarchivedMessage({ unarchived }: ReplicaStatus): Omit<ReplicaMessage, 'replicaId'> {
  if (unarchived === undefined) return {};
  const { ageMs, ageMsMax = 0 } = unarchived;
  return { unarchivedAgeMs: ageMs === undefined ? 0 : Math.max(1, Math.round(ageMs)), snapshotMaxAgeMs: ageMsMax };
}

function progressMessage(
  lsn: number | undefined,
  progress: NonNullable<ReplicaStatus['snapshot']>['progress'],
): messages.SnapshotProgress {
  return { lsn: lsn ?? 0, bytesDone: progress?.bytesDone ?? 0, bytesTotal: progress?.bytesTotal ?? 0 };
}
