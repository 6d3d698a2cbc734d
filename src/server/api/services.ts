/** The objects that implement the methods of a node, wired together. */
import type { Authenticator } from '../auth/authenticator.js';
import type { LogboomError } from '../../lib/base/errors.js';
import type { NodeId, PartitionId } from '../../lib/base/ids.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import { Semaphore, waitingReads } from '../../lib/async/semaphore.js';
import type { DiskSpace } from '../../core/disk-space/disk-space.js';
import type { Sealing } from '../../core/sealing/sealing.js';
import type { VerifyInWorker } from '../../core/streams/index.js';
import { streamsLimitsOf } from '../cluster/common/partition-options.js';
import { metadataPartition } from '../cluster/index.js';
import type { AgreedSettings, Leaders, Partitions, PeerCalls, StreamsReplica } from '../cluster/index.js';
import type { AppendLoad, MembershipAdmin } from '../cluster/for-admin.js';
import type { Configuration } from '../config/index.js';
import { routeToNode, type ClusterNodes } from './admin/cluster-nodes.js';
import { ClusterMethods, type NodeFacts } from './admin/cluster-service.js';
import { DiagnoseMethod, type DiagnoseParts } from './admin/diagnose-method.js';
import { DivergedMethods } from './admin/diverged-methods.js';
import { SegmentMethods } from './admin/segment-methods.js';
import { GrowthMethod } from './admin/growth-method.js';
import { MembershipMethods } from './admin/membership-methods.js';
import { ReachSurvey } from './admin/reach-survey.js';
import { RepositoryMethods } from './admin/repository-methods.js';
import { RepositoryMove } from './admin/repository-move.js';
import { recoverableMsAt, SnapshotMethods, type SnapshotParts } from './admin/snapshot-methods.js';
import { StreamGrowth } from './admin/stream-growth.js';
import { TransferMethod, type TransferParts, type TransferredReplica } from './admin/transfer-method.js';
import { VerifyMethod } from './admin/verify-method.js';
import { AgentMethods, type CheckPipelines } from './agents/agent-service.js';
import { AppendAdmission } from './common/admission.js';
import type { ArchiveMethods } from './common/archive-methods.js';
import { Calls } from './common/calls.js';
import { ErrorReporter } from './common/error-reporter.js';
import { QueryLimits } from './common/query-limits.js';
import { Router } from './common/routing.js';
import type { NodeServiceName, ServiceMethods } from './common/context.js';
import { NodeProofs } from './forwarding/node-proofs.js';
import { Forwarding } from './forwarding/forwarding.js';
import type { RemoteCalls } from './forwarding/remote-calls.js';
import { StaleCalls } from './stale-calls.js';
import { allStreams, type ListStreams } from './streams/list-streams.js';
import { authorizedAppends, runAppendSession, type RunSession } from './streams/append-session.js';
import { AppendHandler, LocalAppends } from './streams/appends.js';
import type { DirectRules } from './streams/direct-appends.js';
import { RateLimits } from './streams/rate-limits.js';
import { ReadBounds } from './streams/read-bounds.js';
import { Pages, Reads } from './streams/reads.js';
import { StreamMethods } from './streams/stream-service.js';
import type { SystemStreamParts } from './streams/system-stream.js';
import { Tails } from './streams/tails.js';
import { streamCalls } from './topic-reads/shard-calls.js';
import { TopicReads } from './topic-reads/topic-reads.js';
import { Audit } from './topics/audit.js';
import { LocalLimitPolicy } from './topics/local-limits.js';
import { NewTopics } from './topics/new-topics.js';
import { OwnTopics } from './topics/own-topics.js';
import { ReadAudit } from './topics/read-audit.js';
import { ReleasedLeader } from './topics/released-leader.js';
import { defaultLoadRule, ShardLoad, type LoadRule } from './topics/shard-load.js';
import { ShardReaders } from './topics/shard-readers.js';
import { ShardSteps } from './topics/shard-steps.js';
import { ShardSync } from './topics/shard-sync.js';
import { TopicCatalog } from './topics/topic-catalog.js';
import { TopicChanges } from './topics/topic-changes.js';

/** The allowance for the fields of a request besides its batch: names, tokens, tags. */
const requestOverheadBytes = 64 * 1024;

export interface ServicesParts {
  readonly environment: Environment;
  readonly configuration: Configuration;
  readonly partitions: Partitions;
  readonly space: DiskSpace;
  /** Aborts when the node drains: sessions and tails end. */
  readonly drain: AbortSignal;
  readonly nodeFacts: () => NodeFacts;
  readonly sealing: Pick<Sealing, 'statusOf' | 'bytesOf' | 'admitAppend' | 'declareLost' | 'reindex'>;
  /** Finds the replica of any partition, including the metadata partition. @throws LogboomError PARTITION_NOT_FOUND */
  readonly replicaOf: (id: PartitionId) => ReturnType<SnapshotParts['replicaOf']> & TransferredReplica;
  readonly repository: SnapshotParts['repository'];
  readonly cluster: ClusterAccess;
  readonly authenticator: Authenticator;
  /** `methodsOf` and `archives` are functions, because their results are built later, on these services. */
  readonly methodsOf: <Name extends NodeServiceName>(service: Name) => ServiceMethods<Name>;
  readonly archives: () => ArchiveMethods;
  readonly verifyInWorker?: VerifyInWorker | undefined;
  /** The simulator has no real random numbers, and so names the secret of node-proofs.ts. */
  readonly proofSecret?: string | undefined;
  /** The simulator lets topics grow under a small load. */
  readonly loadRule?: LoadRule | undefined;
  readonly checkPipelines: CheckPipelines;
  readonly serviceFindings: DiagnoseParts['serviceFindings'];
}

export interface ClusterAccess {
  readonly leaders: Leaders;
  readonly leadership: TransferParts['leadership'] & { readonly load: Pick<AppendLoad, 'count' | 'rates'> };
  readonly remote: RemoteCalls;
  readonly nodes: ClusterNodes;
  readonly membership: MembershipAdmin;
  readonly peers: PeerCalls;
  readonly settings: AgreedSettings;
  readonly featureLevel: () => number;
  /** The feature level that a node's build supports, as it last reported. */
  readonly levelOfNode: (nodeId: NodeId) => number;
  /** @throws LogboomError DISK_FULL if too many of the partition's other replicas are short of disk space */
  readonly requireSpace: (partitionId: PartitionId) => void;
}

interface AuditServices {
  readonly ownTopics: OwnTopics;
  readonly audit: Audit;
  readonly readAudit: ReadAudit | undefined;
  readonly proofs: NodeProofs;
}

/** A node builds these first, then the ingest rules on them, and then the path of an append with the rules' masks. */
export interface SharedServices extends AuditServices, Pick<ServicesParts, 'methodsOf' | 'archives' | 'drain'> {
  readonly calls: Calls;
  readonly staleCalls: StaleCalls;
  readonly router: Router;
  /** The dependencies of every `SystemTable`. */
  readonly tableParts: SystemStreamParts;
  readonly admission: AppendAdmission;
  readonly readBudget: Semaphore;
  readonly remoteReadBudget: Semaphore;
  readonly forwarding: Forwarding;
  /** Whether this node has a replica of a partition, which may be the metadata partition. */
  readonly hasReplica: (partitionId: PartitionId) => boolean;
  /** An error of one append of a session, as its caller may see it. */
  readonly sessionError: (error: unknown) => LogboomError;
  /** The size of the largest encoded request. */
  readonly requestBytesMax: number;
}

interface StreamServices {
  readonly featureLevel: () => number;
  readonly streams: StreamMethods;
  readonly listStreams: ListStreams;
  readonly masks: DirectRules | undefined;
  /** These two are undefined unless topics may grow. */
  readonly shardLoad: ShardLoad | undefined;
  readonly shardReaders: ShardReaders | undefined;
  readonly appender: AppendHandler;
  readonly runSession: RunSession;
  readonly reads: Reads;
  readonly tails: Tails;
}

export type Services = SharedServices &
  StreamServices &
  Readonly<ReturnType<typeof topicServices>> &
  Readonly<ReturnType<typeof adminServices>> & { readonly agents: AgentMethods };

export function makeServices(parts: ServicesParts, shared: SharedServices, masks: DirectRules | undefined): Services {
  const streams = streamServices(parts, shared, masks);
  const agents = new AgentMethods({ ...parts, ...shared, ...shared.tableParts });
  return {
    ...shared,
    ...streams,
    ...topicServices(parts, shared, streams),
    ...adminServices(parts, shared, streams),
    agents,
  };
}

export function makeSharedServices(parts: ServicesParts): SharedServices {
  const { environment, configuration, partitions, cluster, drain, authenticator } = parts;
  const { append, read, limits } = configuration;
  const { clock } = environment;
  const router = new Router(partitions, environment.crc32);
  const staleCalls = new StaleCalls({ ...cluster, clock, router, nodeId: () => parts.nodeFacts().identity.nodeId });
  const errors = new ErrorReporter(environment, (error, method) =>
    staleCalls.explained(cluster.leaders.explained(error), method),
  );
  const sessionError = (error: unknown): LogboomError => errors.publicError(error, 'AppendSession');
  const admission = new AppendAdmission({
    // The largest batch must pass alone.
    inFlightBytesMax: append.inFlightBytes + requestOverheadBytes,
    inFlightItemsMax: append.inFlightItems,
    space: parts.space,
  });
  const readBudget = new Semaphore(read.inFlightBytes, waitingReads(read.waitingItems));
  const remoteReadBudget = new Semaphore(read.inFlightBytes / 2, waitingReads(read.waitingItems));
  const isMemoryAwaited = (): boolean => readBudget.isAwaited || remoteReadBudget.isAwaited;
  const hasStreamsReplica = (id: PartitionId): boolean => partitions.replicaOf(id) !== undefined;
  const queryLimits = new QueryLimits(environment.metrics);
  const audits = auditServices(parts, { router, admission });
  return {
    ...audits,
    calls: new Calls({
      ...audits,
      errors,
      clock,
      authenticator,
      queryLimits,
      sendTimeoutMs: read.sendTimeoutMs,
      isMemoryAwaited,
    }),
    staleCalls,
    methodsOf: parts.methodsOf,
    archives: parts.archives,
    tableParts: { environment, router, featureLevel: cluster.featureLevel, limits: streamsLimitsOf(configuration) },
    drain,
    router,
    admission,
    readBudget,
    remoteReadBudget,
    forwarding: new Forwarding({
      ...cluster,
      clock,
      admission,
      partitionOf: (stream) => router.partitionOf(stream),
      hasReplica: hasStreamsReplica,
      publicError: sessionError,
      drain,
    }),
    hasReplica: (id) => id === metadataPartition || hasStreamsReplica(id),
    sessionError,
    requestBytesMax: limits.batchBytes + requestOverheadBytes,
  };
}

function auditServices(parts: ServicesParts, shared: Pick<SharedServices, 'router' | 'admission'>): AuditServices {
  const { environment, configuration, cluster } = parts;
  const own = { ...cluster, ...shared, environment, clock: environment.clock, limits: streamsLimitsOf(configuration) };
  const ownTopics = new OwnTopics(own);
  const { auditReads } = configuration.security;
  const proofs = new NodeProofs(own, auditReads, parts.proofSecret);
  const readAudit = auditReads ? new ReadAudit({ ...own, ownTopics, proofs }) : undefined;
  return { ownTopics, audit: new Audit({ ...own, ownTopics }), readAudit, proofs };
}

function streamServices(parts: ServicesParts, shared: SharedServices, masks: DirectRules | undefined): StreamServices {
  const { environment, configuration, cluster, drain, sealing } = parts;
  const { router, admission, readBudget: budget, forwarding, sessionError, hasReplica } = shared;
  const { append, read, limits } = configuration;
  const { clock, metrics, crc32 } = environment;
  // The leader confirms the read, on whichever node it is. The wait for a leader is the same as for a forwarded
  // request.
  const confirm = (replica: StreamsReplica, signal: AbortSignal): Promise<void> => {
    const ask = (): Promise<void> => replica.awaitLinearizable(signal);
    return cluster.leaders.run(replica.partitionId, { signal, isForwarded: false }, { local: ask, remote: ask });
  };
  const bounds = new ReadBounds({ clock, confirm });
  const { featureLevel } = cluster;
  const writing = { environment, router, admission, featureLevel, limits: streamsLimitsOf(configuration) };
  const hasDiskShare = configuration.retention.diskPercent > 0;
  const streams = new StreamMethods({ ...writing, sealing, hasDiskShare, streamsMax: limits.streams, bounds, confirm });
  // The largest request of a listener must pass whole, even if the rate limit has gone into debt meanwhile.
  const rateLimits = new RateLimits(environment, 2 * configuration.ingest.bodyBytes);
  const mayGrow = configuration.newTopics.maxShards > 1;
  const shardLoad = mayGrow ? new ShardLoad(parts.loadRule ?? defaultLoadRule, clock.monotonicMs()) : undefined;
  const appender = new AppendHandler({
    ...writing,
    sealing,
    rateLimits,
    masks,
    shardLoad,
    proofs: shared.proofs,
    verifyInWorker: parts.verifyInWorker,
    requireSpace: cluster.requireSpace,
    countLoad: (partitionId, bytes) => cluster.leadership.load.count(partitionId, bytes),
    kafkaBatchRecordsMax: configuration.kafka.batchRecords,
  });
  const sessionOptions = {
    inFlightBytesMax: append.sessionInFlightBytes,
    inFlightItemsMax: append.sessionInFlightItems,
    drain,
  };
  const pages = new Pages(environment, Math.max(1, Math.floor(read.inFlightBytes / limits.batchBytes)));
  const pageLimits = { pageRecordsMax: limits.pageRecords, recordBytesMax: limits.recordBytes };
  const tailLimits = { tailsMax: read.tails, messageBytesMax: read.tailBytes, keepaliveMs: read.tailKeepaliveMs };
  return {
    featureLevel,
    streams,
    listStreams: allStreams({
      ...cluster,
      crc32,
      elsewhere: () => cluster.nodes.partitions.map(({ id }) => id).filter((id) => !hasReplica(id)),
      local: (request, context) => streams.listStreams(request, context),
    }),
    masks,
    shardLoad,
    shardReaders: mayGrow ? new ShardReaders(clock) : undefined,
    appender,
    runSession: (channel, context) => {
      const localAppends = new LocalAppends(appender, sessionError, context);
      const appends = authorizedAppends(context.caller, forwarding.session(localAppends, context), sessionError);
      return runAppendSession(channel, context, appends, sessionOptions);
    },
    reads: new Reads(
      { environment, router, budget, remoteBudget: shared.remoteReadBudget, bounds, ...pageLimits },
      pages,
    ),
    tails: new Tails({ clock, metrics, router, pages, budget, bounds, drain, ...tailLimits }),
  };
}

function topicServices(parts: ServicesParts, shared: SharedServices, local: StreamServices) {
  const { forwarding, readBudget, router } = shared;
  const { streams, listStreams, featureLevel } = local;
  const { clock, crc32 } = parts.environment;
  const shards = new ShardSync(streams, forwarding, parts.environment.logger);
  const shardSteps = new ShardSteps({ ...parts.cluster, environment: parts.environment, router, streams, shards });
  const catalog = new TopicCatalog({ streams, listStreams, forwarding, crc32 });
  const localLimits = new LocalLimitPolicy(parts.cluster.settings, featureLevel);
  const changes = new TopicChanges({ streams, shards, shardSteps, featureLevel, catalog, forwarding, localLimits });
  return {
    localLimits,
    shards,
    shardSteps,
    releasedLeader: new ReleasedLeader(streams, forwarding),
    topicCatalog: catalog,
    topicChanges: changes,
    newTopics: new NewTopics(
      { get: catalog.get.bind(catalog), create: changes.create.bind(changes) },
      parts.cluster.settings,
    ),
    topicReads: new TopicReads({
      ...streamCalls(forwarding, local),
      clock,
      crc32,
      explain: (error) => parts.cluster.leaders.explained(error),
      budget: readBudget,
      settings: parts.configuration.read,
      pageRecordsMax: parts.configuration.limits.pageRecords,
    }),
  };
}

function adminServices(parts: ServicesParts, shared: SharedServices, local: StreamServices) {
  const { environment, configuration, nodeFacts } = parts;
  const { leaders, leadership, remote, nodes, featureLevel } = parts.cluster;
  const nodeId = (): NodeId => nodeFacts().identity.nodeId;
  const common = { ...parts, ...parts.cluster, ...shared, clock: environment.clock, nodeId, others: nodes };
  const membership = new MembershipMethods(parts.cluster.membership, environment.random);
  const cluster = new ClusterMethods({
    ...common,
    appendRates: () => leadership.load.rates,
    unfitCausesOf: (id) => leadership.causesOf(id),
    limits: streamsLimitsOf(configuration),
  });
  const repository = new RepositoryMethods(common);
  const reach = new ReachSurvey(common);
  const streamGrowth = new StreamGrowth(common);
  return {
    cluster,
    streamGrowth,
    growth: new GrowthMethod({ ...common, streams: streamGrowth, queries: () => parts.methodsOf('QueryService') }),
    diagnosis: new DiagnoseMethod({ ...common, cluster, membership, reach }),
    snapshots: new SnapshotMethods({ ...common, recoverableMs: () => recoverableMsAt(featureLevel(), configuration) }),
    segments: new SegmentMethods(common),
    diverged: new DivergedMethods({ ...common, streams: streamCalls(shared.forwarding, local) }),
    toNode: routeToNode(nodeId, nodes, remote),
    repository,
    repositoryMove: new RepositoryMove({ ...common, adoption: repository }),
    transfers: new TransferMethod({ ...common, nodeOf: (...replica) => leaders.nodeOf(...replica) }),
    verification: new VerifyMethod({
      ...common,
      local: (request, sink, context) => cluster.verifyPartition(request, sink, context),
    }),
    membership,
  };
}
