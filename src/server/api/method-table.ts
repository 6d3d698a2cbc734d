/**
 * Every method of the API: the permission that it requires, the node that carries it out, and its implementation. The
 * compiler demands a row for each method of proto/, and every adapter serves what is here.
 */
import type { ClusterPermission, Requirement, StreamPermission } from '../auth/permissions.js';
import { isLogboomError } from '../../lib/base/errors.js';
import type { MethodName, MethodNameOf, ServerStreamMethodName, UnaryMethodName } from '../../lib/proto/methods.js';
import type { CallContext, MessageSink, MethodInput, MethodOutput, NodeServiceName } from './common/context.js';
import * as routes from './routes.js';
import type { Services } from './services.js';
import { sessionRequirement, type SessionChannel } from './streams/append-session.js';
import { decodeGetContextRequest, decodeReadRequest } from './wire/requests.js';
import { streamNameOf } from './wire/stream-name.js';

export interface UnaryRow<Request, Response> {
  readonly requires: Requirement;
  readonly route: routes.Route<Request>;
  readonly handle: (services: Services, request: Request, context: CallContext) => Promise<Response>;
}

/** A streaming method has no route, because its implementation does its own forwarding. */
export interface StreamRow<Request, Response> {
  readonly requires: Requirement;
  readonly handle: (
    services: Services,
    request: Request,
    sink: MessageSink<Response>,
    context: CallContext,
  ) => Promise<void>;
}

export interface SessionRow {
  readonly requires: Requirement;
  readonly handle: (services: Services, channel: SessionChannel, context: CallContext) => Promise<void>;
}

type Row<Name extends MethodName> = Name extends UnaryMethodName
  ? UnaryRow<MethodInput<Name>, MethodOutput<Name>>
  : Name extends ServerStreamMethodName
    ? StreamRow<MethodInput<Name>, MethodOutput<Name>>
    : SessionRow;

/** The row of a `NodeService`'s method has no `handle`, because the service has a function of the method's name. */
type MethodTable = {
  readonly [Name in MethodName]: Name extends MethodNameOf<NodeServiceName> ? Omit<Row<Name>, 'handle'> : Row<Name>;
};

const anyToken: Requirement = { on: 'token' };
const onStream = (...anyOf: StreamPermission[]): Requirement => ({ on: 'stream', anyOf });
const onCluster = (...anyOf: ClusterPermission[]): Requirement => ({ on: 'cluster', anyOf });

/**
 * The node that has stored such a change waits for all nodes to confirm it, which takes seconds if one is down. No later leader
 * can repeat its answer, such as a new token's secret.
 */
const confirmedByAll = { isIdempotent: false, outlivesLeadership: true };

/** Waits for a read of the stream or topic that `bytes` name. When retention has deleted its records, an export may have them. */
async function pointingToExports<Answer>(
  { archives }: Services,
  bytes: Buffer,
  context: CallContext,
  read: Promise<Answer>,
): Promise<Answer> {
  try {
    return await read;
  } catch (error) {
    if (!isLogboomError(error, 'RECORD_TRIMMED') || 'archive' in error.facts) throw error;
    throw await archives().pointToExport(error, streamNameOf(bytes) ?? '', context);
  }
}

export const methodTable: MethodTable = {
  CreateStream: {
    requires: onStream('admin'),
    route: routes.checkingName(routes.checkingConfig(routes.streamLeader({ isIdempotent: false }))),
    handle: async ({ newTopics, streams }, request) =>
      streams.createStream(await newTopics.withDefaultRetention(request)),
  },
  GetStream: {
    // Any permission on a stream allows reading its state.
    requires: onStream('append', 'read', 'admin'),
    route: routes.streamLeader({ isIdempotent: true, takesBound: true }),
    handle: ({ streams }, request, context) => streams.getStream(request, context),
  },
  ListStreams: {
    // The method lists the streams on which the token has any permission.
    requires: anyToken,
    route: routes.thisNode,
    handle: ({ listStreams }, request, context) => listStreams(request, context),
  },
  UpdateStream: {
    requires: onStream('admin'),
    route: routes.checkingConfig<MethodInput<'UpdateStream'>>(
      routes.checkingDeletion(routes.streamLeader({ isIdempotent: false })),
    ),
    handle: ({ audit, streams }, request, context) =>
      audit.update(request, context, () => streams.updateStream(request, context)),
  },
  DeleteStream: {
    requires: onStream('admin'),
    route: routes.streamLeader({ isIdempotent: false }),
    handle: ({ audit, shards }, request, context) =>
      audit.deletion(request.name, context, () => shards.deleteStream(request, context)),
  },
  GetProducer: {
    requires: onStream('append', 'read', 'admin'),
    route: routes.streamLeader({ isIdempotent: true }),
    handle: async ({ streams, masks }, request, context) => {
      const producer = await streams.getProducer(request, context);
      return (await masks?.isMasked(request.stream)) ? { ...producer, masked: true } : producer;
    },
  },
  FenceProducer: {
    requires: onStream('append'),
    route: routes.streamLeader({ isIdempotent: true }),
    handle: ({ appender }, request, { signal }) => appender.fenceProducer(request, signal),
  },
  ReadCheckpoint: {
    requires: onStream('append', 'read', 'admin'),
    route: routes.checkpointLeader,
    handle: ({ reads }, request, context) => reads.readCheckpoint(request, context),
  },
  Append: {
    requires: onStream('append'),
    route: routes.appendLeader,
    handle: ({ appender }, bytes, context) => appender.appendUnary(bytes, context),
  },
  AppendSession: {
    requires: sessionRequirement,
    handle: ({ runSession }, channel, context) => runSession(channel, context),
  },
  Read: {
    requires: onStream('read'),
    route: routes.pageSource(decodeReadRequest),
    handle: (services, bytes, context) =>
      pointingToExports(services, bytes, context, services.reads.read(bytes, context)),
  },
  Tail: {
    requires: onStream('read'),
    handle: (services, bytes, sink, context) => {
      const tail = services.forwarding.tail((...local) => services.tails.tail(...local));
      return pointingToExports(services, bytes, context, tail(bytes, sink, context));
    },
  },
  GetContext: {
    requires: onStream('read'),
    route: routes.pageSource(decodeGetContextRequest),
    handle: (services, bytes, context) =>
      pointingToExports(services, bytes, context, services.reads.getContext(bytes, context)),
  },

  CreateTopic: {
    requires: onStream('admin'),
    route: routes.checkingName(
      routes.checkingConfig(
        routes.topicLeader({ isIdempotent: false }, ({ releasedLeader }, ...call) => releasedLeader.create(...call)),
      ),
    ),
    handle: async ({ newTopics, topicChanges }, request, context) =>
      topicChanges.create(await newTopics.withDefaultRetention(request), context),
  },
  EnsureTopic: {
    requires: onStream('append', 'admin'),
    route: routes.checkingName(
      routes.topicLeader<MethodInput<'EnsureTopic'>>({ isIdempotent: true }, ({ releasedLeader, newTopics }, ...call) =>
        newTopics.ensure(...call, releasedLeader),
      ),
    ),
    handle: ({ newTopics }, request, context) => newTopics.ensure(request, context),
  },
  GetTopic: {
    requires: onStream('append', 'read', 'admin'),
    route: routes.topicLeader({ isIdempotent: true }, ({ releasedLeader }, ...call) => releasedLeader.get(...call)),
    handle: ({ topicCatalog }, request, context) => topicCatalog.get(request, context),
  },
  ListTopics: {
    requires: anyToken,
    route: routes.thisNode,
    handle: ({ topicCatalog }, request, context) => topicCatalog.list(request, context),
  },
  UpdateTopic: {
    requires: onStream('admin'),
    route: routes.checkingConfig(
      routes.topicLeader({ isIdempotent: false }, ({ releasedLeader }, ...call) => releasedLeader.update(...call)),
    ),
    handle: ({ audit, topicChanges }, request, context) =>
      audit.update(request, context, () => topicChanges.update(request, context)),
  },
  DeleteTopic: {
    requires: onStream('admin'),
    route: routes.topicLeader({ isIdempotent: false }, ({ releasedLeader }, ...call) => releasedLeader.delete(...call)),
    handle: ({ audit, topicChanges }, request, context) =>
      audit.deletion(request.name, context, () => topicChanges.delete(request, context)),
  },
  ReadTopic: {
    requires: onStream('read'),
    route: routes.thisNode,
    handle: (services, bytes, context) =>
      pointingToExports(services, bytes, context, services.topicReads.read(bytes, context)),
  },
  TailTopic: {
    requires: onStream('read'),
    handle: (services, bytes, sink, context) =>
      pointingToExports(services, bytes, context, services.topicReads.tail(bytes, sink, context)),
  },
  ReadArchive: {
    requires: onStream('read'),
    route: routes.thisNode,
    handle: ({ archives }, bytes, context) => archives().read(bytes, context),
  },
  GetShardPlan: {
    // GetShardPlan and SyncShard are steps of EnsureTopic too.
    requires: onStream('append', 'admin'),
    route: routes.streamLeader({ isIdempotent: true }),
    handle: ({ shards }, { name }, context) => shards.plan(name, context),
  },
  SyncShard: {
    requires: onStream('append', 'admin'),
    route: routes.streamLeader({ isIdempotent: true }),
    handle: async ({ shards, newTopics }, { name }, context) => {
      // The method deletes a shard that a restore has left without its topic, so `append` counts only where it creates
      // topics.
      context.caller.require(onStream(...newTopics.rightsToCreate), name);
      await shards.sync(name, context);
      return {};
    },
  },

  GroupHeartbeat: {
    // A group has no permissions of its own. The methods of groups check those on its topics.
    requires: anyToken,
    route: routes.heartbeatTo(routes.groupCoordinator),
  },
  LeaveGroup: {
    requires: anyToken,
    route: routes.groupCoordinator({ isIdempotent: true }),
  },
  CommitCheckpoints: {
    requires: anyToken,
    // A commit without a member, sent again, could undo a later one.
    route: routes.groupCoordinator({ isIdempotent: false }),
  },
  GetCheckpoints: {
    requires: anyToken,
    route: routes.groupCoordinator({ isIdempotent: true }),
  },
  ListGroups: {
    requires: anyToken,
    route: routes.groupCoordinator({ isIdempotent: true }),
  },
  DescribeGroup: {
    requires: anyToken,
    route: routes.groupCoordinator({ isIdempotent: true }),
  },
  UpdateGroup: {
    requires: anyToken,
    route: routes.groupCoordinator({ isIdempotent: true }),
  },
  ResetGroup: {
    requires: anyToken,
    route: routes.groupCoordinator({ isIdempotent: false }),
  },
  DeleteGroup: {
    requires: anyToken,
    route: routes.groupCoordinator({ isIdempotent: false }),
  },

  CreateExport: {
    // An export has no permissions of its own. The methods of exports check those on its topic.
    requires: anyToken,
    route: routes.groupCoordinator({ isIdempotent: false }),
  },
  ListExports: {
    requires: anyToken,
    route: routes.groupCoordinator({ isIdempotent: true }),
  },
  DescribeExport: {
    requires: anyToken,
    route: routes.groupCoordinator({ isIdempotent: true }),
  },
  PauseExport: {
    requires: anyToken,
    route: routes.groupCoordinator({ isIdempotent: true }),
  },
  ResumeExport: {
    requires: anyToken,
    route: routes.groupCoordinator({ isIdempotent: true }),
  },
  FlushExport: {
    requires: anyToken,
    route: routes.heartbeatTo(routes.groupCoordinator),
  },
  DeleteExport: {
    requires: anyToken,
    route: routes.groupCoordinator({ isIdempotent: false }),
  },

  Query: {
    // Query, FindPatterns, TailQuery and ListSources leave out the topics that the token may not read.
    requires: anyToken,
  },
  FindPatterns: {
    requires: anyToken,
  },
  TailQuery: {
    requires: anyToken,
  },
  ListSources: {
    requires: anyToken,
    route: routes.thisNode,
  },
  CompileSearch: {
    requires: anyToken,
    route: routes.thisNode,
  },
  ExplainEmptySearch: {
    requires: anyToken,
    route: routes.thisNode,
  },
  GetSourceContext: {
    requires: onStream('read'),
  },
  SearchShard: {
    requires: onStream('read'),
  },

  ExecuteSql: {
    // The method checks the permission to read on each table.
    requires: anyToken,
  },
  SelectShardRanges: {
    requires: onStream('read'),
    route: routes.streamLeaderOrShare,
  },
  LoadShardRange: {
    requires: onStream('read'),
    route: routes.streamLeader({ isIdempotent: true }),
  },

  ApplyRuleGroups: {
    requires: onCluster('alerts', 'admin'),
    route: routes.alertsLeader({ isIdempotent: true }),
  },
  DeleteRuleGroups: {
    requires: onCluster('alerts', 'admin'),
    route: routes.alertsLeader({ isIdempotent: false }),
  },
  SilenceAlerts: {
    requires: onCluster('alerts', 'admin'),
    route: routes.alertsLeader({ isIdempotent: true }),
  },
  EndSilence: {
    requires: onCluster('alerts', 'admin'),
    route: routes.alertsLeader({ isIdempotent: true }),
  },
  ListRuleGroups: {
    // ListRuleGroups, ListAlerts and TestRule leave out data from topics that the token may not read.
    requires: anyToken,
    route: routes.alertsLeader({ isIdempotent: true }),
  },
  ListAlerts: {
    requires: anyToken,
    route: routes.alertsLeader({ isIdempotent: true }),
  },
  TestRule: {
    requires: anyToken,
    route: routes.thisNode,
  },

  ListOwned: { requires: onCluster('admin'), route: routes.thisNode },
  // The method also checks the permissions on the topics of what it gives.
  ChangeOwner: { requires: onCluster('admin'), route: routes.thisNode },

  Erase: {
    // The method checks the permission to erase on each topic that it covers.
    requires: anyToken,
    route: routes.erasuresLeader({ isIdempotent: false, isLasting: true }),
  },
  ListErasures: {
    requires: anyToken,
    route: routes.erasuresLeader({ isIdempotent: true }),
  },

  // These three also check the permissions to read the topic and to append to the target.
  PlanRecovery: { requires: onStream('admin'), route: routes.recoveryLeader({ isIdempotent: true, isLasting: true }) },
  RecoverRecords: {
    requires: onStream('admin'),
    route: routes.recoveryLeader({ isIdempotent: true, isLasting: true }),
  },
  RecoverStreams: {
    requires: onStream('admin'),
    route: routes.checkingConfig(routes.recoveryLeader({ isIdempotent: true, isLasting: true })),
  },

  ApplyIngestRules: { requires: onCluster('admin'), route: routes.ingestRulesLeader({ isIdempotent: true }) },
  ListIngestRules: { requires: onCluster('admin'), route: routes.ingestRulesLeader({ isIdempotent: true }) },
  DeleteIngestRules: { requires: onCluster('admin'), route: routes.ingestRulesLeader(confirmedByAll) },

  CreateToken: { requires: onCluster('access'), route: routes.accessLeader(confirmedByAll) },
  ListTokens: { requires: onCluster('access'), route: routes.accessLeader({ isIdempotent: true }) },
  RevokeToken: { requires: onCluster('access'), route: routes.accessLeader(confirmedByAll) },
  SetRole: { requires: onCluster('access'), route: routes.accessLeader({ isIdempotent: true }) },
  ListRoles: { requires: onCluster('access'), route: routes.accessLeader({ isIdempotent: true }) },
  DeleteRole: { requires: onCluster('access'), route: routes.accessLeader(confirmedByAll) },
  ListUsers: { requires: onCluster('access'), route: routes.accessLeader({ isIdempotent: true }) },
  SignOutUser: { requires: onCluster('access'), route: routes.accessLeader({ isIdempotent: true }) },
  RemoveUser: { requires: onCluster('access'), route: routes.accessLeader(confirmedByAll) },
  WhoAmI: { requires: anyToken, route: routes.thisNode },

  // A view's owner and the topics of its panels decide what these four allow.
  ApplyViews: { requires: anyToken, route: routes.dashboardsLeader({ isIdempotent: true }) },
  ListViews: { requires: anyToken, route: routes.dashboardsLeader({ isIdempotent: true }) },
  GetView: { requires: anyToken, route: routes.dashboardsLeader({ isIdempotent: true }) },
  DeleteView: { requires: anyToken, route: routes.dashboardsLeader({ isIdempotent: false }) },

  ApplyPipelines: {
    requires: onCluster('pipelines'),
    route: routes.pipelinesLeader({ isIdempotent: true }),
    handle: ({ agents }, ...call) => agents.apply(...call),
  },
  ListPipelines: {
    requires: onCluster('pipelines'),
    route: routes.pipelinesLeader({ isIdempotent: true }),
    handle: ({ agents }, ...call) => agents.list(...call),
  },
  GetPipeline: {
    requires: onCluster('pipelines'),
    route: routes.pipelinesLeader({ isIdempotent: true }),
    handle: ({ agents }, ...call) => agents.get(...call),
  },
  DeletePipeline: {
    requires: onCluster('pipelines'),
    route: routes.pipelinesLeader({ isIdempotent: false }),
    handle: ({ agents }, ...call) => agents.delete(...call),
  },
  RollbackPipeline: {
    requires: onCluster('pipelines'),
    route: routes.pipelinesLeader({ isIdempotent: false }),
    handle: ({ agents }, ...call) => agents.rollback(...call),
  },
  Heartbeat: {
    requires: { on: 'group' },
    route: routes.heartbeatTo(routes.pipelinesLeader),
    handle: ({ agents }, ...call) => agents.heartbeat(...call),
  },
  ListAgents: {
    requires: onCluster('pipelines', 'read', 'admin'),
    route: routes.pipelinesLeader({ isIdempotent: true }),
    handle: ({ agents }, ...call) => agents.listAgents(...call),
  },

  DescribeCluster: {
    // Any client needs the leaders and the limits. The rest of the response requires a permission on the cluster.
    requires: anyToken,
    route: routes.thisNode,
    handle: ({ cluster }, request, context) => cluster.describeCluster(request, context),
  },
  ListPartitions: {
    requires: onCluster('read', 'admin'),
    route: routes.thisNode,
    handle: ({ cluster }, _request, context) => cluster.listPartitions(context),
  },
  Diagnose: {
    requires: onCluster('read', 'admin'),
    route: routes.thisNode,
    handle: ({ diagnosis }, _request, context) => diagnosis.diagnose(context),
  },
  DescribeGrowth: {
    // The method lists the topics on which the token has any permission, and the sources of those that it may read.
    requires: anyToken,
    route: routes.thisNode,
    handle: ({ growth }, _request, context) => growth.describe(context),
  },
  VerifyPartition: {
    requires: onCluster('admin'),
    handle: ({ verification }, request, sink, context) => verification.verify(request, sink, context),
  },
  CreateSnapshot: {
    requires: onCluster('admin'),
    route: routes.partitionLeader({ isIdempotent: true }),
    handle: async ({ repositoryMove, snapshots }, request, context) => {
      await repositoryMove.finish(request.partition, context);
      return snapshots.create(request, context);
    },
  },
  ListSnapshots: {
    requires: onCluster('read', 'admin'),
    route: routes.anyReplica,
    handle: ({ snapshots }, request, context) => snapshots.list(request, context),
  },
  AdoptRepository: {
    requires: onCluster('admin'),
    route: routes.metadataLeader({ isIdempotent: true }),
    handle: ({ repository }, request, context) => repository.adopt(request, context),
  },
  ForkHistory: {
    requires: onCluster('admin'),
    route: routes.metadataLeader({ isIdempotent: true }),
    handle: ({ repository }, _request, context) => repository.fork(context),
  },
  Trim: {
    requires: onCluster('admin'),
    route: routes.partitionLeader({ isIdempotent: true }),
    handle: ({ snapshots }, request, context) => snapshots.trim(request, context),
  },
  GiveUpSegments: {
    requires: onCluster('admin'),
    // A second attempt would not report what the first has declared lost.
    route: routes.partitionLeader({ isIdempotent: false }),
    handle: ({ segments }, request, context) => segments.declareLost(request, context),
  },
  CompareDivergedState: {
    requires: onCluster('admin'),
    route: routes.namedNode,
    handle: ({ diverged }, request, context) => diverged.compare(request, context),
  },
  ReadDivergedState: {
    requires: onCluster('admin'),
    route: routes.namedNode,
    handle: ({ diverged }, request, context) => diverged.read(request, context),
  },
  DeleteDivergedState: {
    requires: onCluster('admin'),
    route: routes.namedNode,
    handle: ({ diverged }, request) => diverged.delete(request),
  },
  ReindexSegment: {
    requires: onCluster('admin'),
    route: routes.partitionLeader({ isIdempotent: true }),
    handle: ({ segments }, request, context) => segments.reindex(request, context),
  },
  TransferLeadership: {
    requires: onCluster('admin'),
    // A second attempt may meet another leader, which would transfer once more.
    route: routes.partitionLeader({ isIdempotent: false, outlivesLeadership: true }),
    handle: ({ transfers }, request, context) => transfers.transfer(request, context),
  },
  DescribeMembership: {
    requires: onCluster('read', 'admin'),
    route: routes.metadataLeader({ isIdempotent: true }),
    handle: ({ membership }) => membership.describe(),
  },
  AddNode: {
    requires: onCluster('admin'),
    route: routes.metadataLeader({ isIdempotent: false }),
    handle: ({ membership }, request) => membership.add(request),
  },
  DrainNode: {
    requires: onCluster('admin'),
    route: routes.metadataLeader({ isIdempotent: true }),
    handle: ({ membership }, request) => membership.drain(request),
  },
  RemoveNode: {
    requires: onCluster('admin'),
    route: routes.metadataLeader({ isIdempotent: true }),
    handle: ({ membership }, request) => membership.remove(request),
  },
  ReplaceNode: {
    requires: onCluster('admin'),
    route: routes.metadataLeader({ isIdempotent: false }),
    handle: ({ membership }, request) => membership.replace(request),
  },
  AcceptRollback: {
    requires: onCluster('admin'),
    route: routes.thisNode,
    handle: ({ membership }, request) => membership.acceptRollback(request),
  },
  MovePartition: {
    requires: onCluster('admin'),
    route: routes.metadataLeader({ isIdempotent: false }),
    handle: ({ membership }, request) => membership.move(request),
  },
  SetClusterSetting: {
    requires: onCluster('admin'),
    route: routes.metadataLeader({ isIdempotent: true }),
    handle: ({ membership }, request) => membership.set(request),
  },
};
