/**
 * Adds the API, the services, health, the free-space monitor and the drain to a `NodeStorage`. It uses ports only, so
 * that the simulator runs the same class as `NodeProcess` does.
 */
import { setMaxListeners } from 'node:events';
import { sleep } from '../lib/base/ports/clock.js';
import {
  shuttingDown,
  type Api,
  type CallContext,
  type FetchFindings,
  type Finding,
  type NodeService,
  type NodeServiceName,
  type NodeServiceParts,
} from '../server/api/index.js';
import { openClusterAccess } from './cluster-access.js';
import { advertisedLinkAddress } from '../server/config/index.js';
import { AccessService } from '../services/access/access.js';
import type { SignIns } from '../services/access/common/sign-ins.js';
import { AlertService, type AlertPorts } from '../services/alerts/alerts.js';
import type { ErasureSearch } from '../services/erasure/common/ports.js';
import { DashboardService } from '../services/dashboards/dashboards.js';
import type { NameTopics } from '../services/dashboards/panel-topics.js';
import { ErasureService } from '../services/erasure/erasures.js';
import {
  EmptyTopics,
  EncodedApi,
  IngestApi,
  LocalApi,
  makeServices,
  makeSharedServices,
  noArchives,
  PassSharing,
  serveAgentFindings,
  ShareRetention,
  TopicFinisher,
  TopicGrowth,
  settingsFindings,
} from '../server/api/for-node.js';
import type { NodeFacts, Services, ServicesParts } from '../server/api/for-node.js';
import { ExportService } from '../services/export/exports.js';
import { FreeSpaceMonitor } from './free-space-monitor.js';
import { GroupService } from '../services/groups/groups.js';
import { OwnerService } from '../services/owners/owners.js';
import { RecoveryService } from '../services/recovery/recovery.js';
import { Health, type ObservedReplica } from './health.js';
import type { RuleSource } from '../services/ingest/rules.js';
import { IngestRuleService, type RuleWorkers } from '../services/ingest-rules/ingest-rules.js';
import { CallWindows } from '../lib/async/call-windows.js';
import { formatAddress, reachableAddress } from '../lib/platform/listen.js';
import { NodeStorage, type NodeStorageParts } from './node-storage.js';
import { grpcHandlers, guardReceiver, type GrpcHandler } from '../services/protocols/grpc/handlers.js';
import { opened } from './opened.js';
import { repositoryProbe } from './snapshots.js';
import { StopSequence } from './stop-sequence.js';
import type { MakeGrpcClient } from '../client/common/channels.js';
import type { ClusterMember, PeerChecks } from '../server/cluster/for-node.js';
import type { NodeManager } from '../server/cluster/index.js';
import { PartFiles } from '../services/protocols/shippers/fluent/part-files.js';
import type { MakeGrpcServer, ServesGrpc } from '../services/protocols/grpc/grpc-server.js';
import type { ArchiveService, ArchiveServiceParts } from '../services/export/archive/archive-service.js';
import type { ExportPorts } from '../services/export/common/ports.js';
import type { NodeSecurity } from '../server/auth/node-security.js';
import type { SearchService } from '../services/query/for-node.js';
import type { TableParts } from '../services/sql/feed/tables.js';
import type { SqlService } from '../services/sql/sql-service.js';

/** How long clients that were asked to leave may take before their connections are closed. */
const leaveMs = 500;

export interface NodeServerParts extends Omit<NodeStorageParts, 'advertisedAddresses' | 'holdsOf'> {
  readonly security: NodeStorageParts['security'] &
    Pick<NodeSecurity, 'authenticator' | 'serverCredentials' | 'channelCredentials' | 'onGrpcRenewal'> &
    // The simulator has no certificates.
    Partial<Pick<NodeSecurity, 'certificateProblems'>>;
  readonly makeGrpcServer: MakeGrpcServer;
  /** Creates the clients for calls to other nodes. */
  readonly makeGrpcClient: MakeGrpcClient;
  readonly memoryRssBytes: () => number;
  /** The simulator has no worker threads, so it omits search, archives and SQL. */
  readonly startSearch?: (parts: NodeServiceParts) => SearchService;
  readonly startArchives?: (parts: Omit<ArchiveServiceParts, 'workers'>) => ArchiveService;
  readonly startSql?: (parts: Omit<TableParts, 'workers'>, search: SearchService) => SqlService;
  /** Only the simulator omits the ports of exports or alerts, in runs that do not use them. */
  readonly exportPorts?: ExportPorts | undefined;
  readonly alertPorts?: AlertPorts | undefined;
  /** The simulator omits this, and has no dashboards. */
  readonly nameTopics?: NameTopics;
  /** Without a search the node accepts no new erasures, but still takes part in those that other nodes coordinate. */
  readonly erasureSearch?: ((parts: NodeServiceParts, pass: PassSharing) => ErasureSearch) | undefined;
  readonly checkPipelines: ServicesParts['checkPipelines'];
  /** Without this the node has no ingest rules, as in most profiles of the simulator. */
  readonly ruleWorkers?: RuleWorkers;
  readonly verifyInWorker?: ServicesParts['verifyInWorker'];
  readonly proofSecret?: ServicesParts['proofSecret'];
  readonly loadRule?: ServicesParts['loadRule'];
  /** Runs when `api` can be used, before gRPC listens and the node is ready. Returns further methods for the gRPC port. */
  readonly onApi?: () => Promise<readonly GrpcHandler[]>;
}

/** The compiler demands an entry for each service of proto/. An entry is undefined only in the simulator. */
type NodeServices = { readonly [Name in NodeServiceName]: NodeService<Name> | undefined };

export class NodeServer {
  readonly storage: NodeStorage;
  readonly health: Health;
  readonly #parts: NodeServerParts;
  readonly #stops: StopSequence;
  readonly #drain = new AbortController();
  #startedUnixMs = 0;
  #freeSpace: FreeSpaceMonitor | undefined;
  #peerChecks: PeerChecks | undefined;
  #shareRetention: ShareRetention | undefined;
  #topicGrowth: TopicGrowth | undefined;
  #services: Services | undefined;
  #ingestApi: IngestApi | undefined;
  #ingestRules: IngestRuleService | undefined;
  #pass: PassSharing | undefined;
  #api: Api | undefined;
  #agentFindings: FetchFindings | undefined;
  #nodeServices: NodeServices | undefined;
  #access: AccessService | undefined;
  #groups: GroupService | undefined;
  #archives: ArchiveService | undefined;
  #sql: SqlService | undefined;
  #grpc: ServesGrpc | undefined;
  #advertised: readonly string[] = [];
  #draining: Promise<void> | undefined;

  constructor(parts: NodeServerParts) {
    this.#parts = parts;
    const { environment, configuration } = parts;
    // Every session and every tail listens to this signal; Node would take more than ten listeners for a leak.
    setMaxListeners(0, this.#drain.signal);
    this.#stops = new StopSequence(environment.logger);
    this.health = this.#makeHealth();
    this.storage = new NodeStorage({
      ...parts,
      advertisedAddresses: this.#addressesAt(configuration.port),
      holdsOf: async (stream) => this.#groups?.holds.of(stream),
      onDirectory: async () => {
        // Health checks start early, because the node may wait long for others. A supervisor should find it alive but
        // not ready meanwhile.
        this.health.run();
        this.#stops.push(() => this.health.stop());
        await parts.onDirectory?.();
      },
    });
  }

  /** `api`, `groups` and `sql` are available once `onApi` is called. */
  get api(): Api {
    return opened(this.#api);
  }

  get pass(): PassSharing {
    return opened(this.#pass);
  }

  get ingestApi(): IngestApi {
    return opened(this.#ingestApi);
  }

  get ingestRules(): RuleSource {
    return opened(this.#ingestRules).rules;
  }

  get groups(): GroupService {
    return opened(this.#groups);
  }

  get audit(): Services['audit'] {
    return opened(this.#services).audit;
  }

  get signIns(): SignIns {
    return opened(this.#access).signIns;
  }

  get sql(): SqlService {
    return opened(this.#sql);
  }

  get clusterId(): string {
    return this.storage.member?.enrollment.record?.clusterId ?? '';
  }

  /** The addresses that clients are given. The list is empty before the node listens. */
  get advertisedAddresses(): readonly string[] {
    return this.#advertised;
  }

  /**
   * The advertised `HOST:PORT` for peer connections. It is empty if nothing listens, or if the port is chosen at
   * random.
   */
  get linkAddress(): string {
    return advertisedLinkAddress(this.#parts.configuration);
  }

  /**
   * Resolves with `HOST:PORT` of gRPC when the node serves. After a failure, `stop` releases the resources.
   *
   * @throws LogboomError as `NodeStorage.start`
   */
  async start(): Promise<string> {
    this.#stops.push(() => this.storage.stop());
    const { clock } = this.#parts.environment;
    const startedMs = clock.monotonicMs();
    await this.storage.start();
    // Only now has the node compared its clock with those of its peers.
    this.#startedUnixMs = Math.floor(clock.wallMs() - (clock.monotonicMs() - startedMs));
    const encodedApi = await this.#startServices(opened(this.storage.member));
    const otherHandlers = await this.#parts.onApi?.();
    opened(this.storage.member).onServicesStarted();
    const address = await this.#listen(encodedApi, otherHandlers ?? []);
    this.health.setPhase('serving');
    return address;
  }

  /** Reports NOT_SERVING, refuses new calls and ends tails. Resolves when the calls in flight have finished. */
  drain(): Promise<void> {
    this.#draining ??= this.#runDrain();
    return this.#draining;
  }

  /** Closes everything and releases the data directory. Call `drain` first to let the calls in flight finish. */
  stop(): Promise<void> {
    return this.#stops.run();
  }

  async #startServices(member: ClusterMember): Promise<EncodedApi> {
    const { environment, configuration, security, dataDirectory, makeGrpcClient } = this.#parts;
    const { clock } = environment;
    const { nodeId } = this.storage.directory.identity;
    const cluster = openClusterAccess({
      windowBudgetBytes: this.#parts.configuration.read.inFlightBytes,
      nodeId,
      clock,
      member,
      security,
      makeGrpcClient,
    });
    this.#stops.push(() => cluster.close());
    const { space } = this.storage;
    const common = {
      environment,
      configuration,
      dataDirectory,
      space,
      cluster: cluster.access,
      drain: this.#drain.signal,
    };
    const parts: ServicesParts = {
      ...common,
      partitions: member.partitions,
      nodeFacts: () => this.#facts(),
      sealing: this.storage.sealing,
      replicaOf: (id) => this.#openedManager().replicaOf(id),
      repository: this.storage.repository?.connection,
      authenticator: security.authenticator,
      methodsOf: (name) => opened<NodeService<typeof name>>(opened(this.#nodeServices)[name]).methods,
      archives: () => this.#archives ?? noArchives,
      serviceFindings: (context) => this.#serviceFindings(context),
      verifyInWorker: this.#parts.verifyInWorker,
      proofSecret: this.#parts.proofSecret,
      loadRule: this.#parts.loadRule,
      checkPipelines: this.#parts.checkPipelines,
    };
    const shared = makeSharedServices(parts);
    const { ruleWorkers } = this.#parts;
    const ruleParts = { ...common, services: shared, nodeId, isLevelUnconfirmed: () => member.isUnconfirmed };
    this.#ingestRules = ruleWorkers && new IngestRuleService(ruleParts, ruleWorkers);
    // The rules answer peers from now on, so they must also stop if the start fails before they run.
    this.#stops.push(() => this.#ingestRules?.stop());
    const services = makeServices(parts, shared, this.#ingestRules?.rules.allWriters);
    this.#services = services;
    this.#stops.push(() => services.readAudit?.stop());
    this.#run(services.streamGrowth);
    this.#stops.push(() => services.audit.stop());
    security.authenticator.watchFile?.((...entries) => services.audit.tokensFile(this.#parts.name, ...entries));
    const encodedApi = new EncodedApi(services);
    this.#api = new LocalApi(encodedApi, clock);
    const { authenticator } = security;
    this.#ingestApi = new IngestApi({ ...cluster.access, environment, api: this.#api, services, authenticator });
    const { walHealth } = this.#openedManager();
    walHealth.onSpaceChanged = () => member.leadership.fitness.review();
    this.#peerChecks = member.makePeerChecks({
      repository: repositoryProbe(this.storage.repository, clock),
      ping: (node, timeoutMs) => cluster.access.remote.ping(node, timeoutMs),
      takeSyncMs: () => walHealth.takeSyncMs(),
    });
    const monitoring = { space, directory: dataDirectory, checkIntervalMs: configuration.disk.checkIntervalMs };
    const freeSpace = new FreeSpaceMonitor(environment, monitoring);
    this.#freeSpace = freeSpace;
    await freeSpace.run();
    this.#stops.push(() => freeSpace.stop());
    this.#nodeServices = this.#startNodeServices({ ...common, services, api: this.#api });
    const { consumedTopics, kafkaTopics, groupTopics } = this.groups;
    const { partitions } = member;
    const topicParts = { ...common, ...services, ...cluster.access, partitions, consumedTopics };
    this.#run(new TopicFinisher(topicParts));
    this.#run(new EmptyTopics(topicParts));
    this.#topicGrowth = this.#run(new TopicGrowth({ ...topicParts, kafkaTopics, groupTopics }));
    this.#shareRetention = this.#run(
      new ShareRetention({
        ...common,
        nodeId,
        view: member.view,
        settings: member.settings,
        peers: member.peerCalls,
        audit: services.audit,
        tasks: () => this.storage.retentionTasks,
      }),
    );
    return encodedApi;
  }

  /** The services start in the order in which they stand here, and stop in reverse. Each may use those before it. */
  #startNodeServices(parts: NodeServiceParts): NodeServices {
    const { exportPorts, alertPorts, startArchives, startSearch, startSql, erasureSearch, name } = this.#parts;
    const { authenticator } = this.#parts.security;
    const { nodeId } = this.storage.directory.identity;
    const { readBudget } = parts.services;
    const pass = new PassSharing({ ...parts.cluster, clock: parts.environment.clock, authenticator, nodeId });
    this.#pass = pass;
    if (this.#ingestRules) this.#run(this.#ingestRules);
    this.#agentFindings = serveAgentFindings(parts);
    this.#access = this.#run(new AccessService({ ...parts, authenticator, nodeId }));
    this.#groups = this.#run(new GroupService(parts));
    const exports = exportPorts && this.#run(new ExportService({ ...parts, ...this.#groups.shared, ...exportPorts }));
    this.#archives = exports && startArchives?.({ ...parts, catalog: exports.catalog, readBudget });
    const search = startSearch && this.#run(startSearch(parts));
    this.storage.addPurgedPart((lsns) => search?.purge(lsns) ?? { isDone: true, waitsFor: '' });
    this.#sql = search && startSql && this.#run(startSql({ ...parts, archives: () => opened(this.#archives) }, search));
    const alerts = alertPorts && this.#run(new AlertService({ ...parts, ports: alertPorts, pass, authenticator }));
    const { nameTopics } = this.#parts;
    const dashboards = nameTopics && this.#run(new DashboardService(parts, nameTopics));
    const owned = [alerts, exports, dashboards].flatMap((service) => service?.owned ?? []);
    const partFiles = new PartFiles(parts.environment, parts.dataDirectory);
    const erasures = this.#run(
      new ErasureService({
        ...parts,
        node: { id: nodeId, name },
        clusterId: () => this.clusterId,
        sealing: this.storage.sealing,
        purge: (lsns) => this.storage.purge(lsns),
        unsearched: () => partFiles.describeLeft(),
        scrubAlerts: alerts?.scrub,
        search: erasureSearch?.(parts, pass),
        exportedFiles: async (...call) => (await this.#archives?.filesWith(...call)) ?? [],
      }),
    );
    const { segmentCodec: codec } = this.#parts;
    const repository = this.storage.repository?.connection;
    return {
      AccessService: this.#access,
      GroupService: this.#groups,
      IngestRuleService: this.#ingestRules,
      ExportService: exports,
      QueryService: search,
      SqlService: this.#sql,
      AlertService: alerts,
      DashboardService: dashboards,
      OwnerService: this.#run(new OwnerService(parts, authenticator, owned)),
      ErasureService: erasures,
      RecoveryService:
        codec &&
        this.#run(
          new RecoveryService({
            ...parts,
            repository,
            codec,
            sealing: this.storage.sealing,
            copyLock: erasures.copyLock,
          }),
        ),
    };
  }

  #run<Service extends Pick<NodeService<NodeServiceName>, 'run' | 'stop'>>(service: Service): Service {
    service.run?.();
    this.#stops.push(() => service.stop());
    return service;
  }

  async #serviceFindings(context: CallContext): Promise<Finding[]> {
    // Every service listens to this signal, and some do so once for each node.
    setMaxListeners(0, context.signal);
    const { settings } = opened(this.storage.member);
    const services = [
      ...Object.values(opened(this.#nodeServices)),
      { findings: this.#agentFindings },
      this.#topicGrowth,
      { findings: () => settingsFindings(settings.reports, settings.overdue) },
    ];
    return (await Promise.all(services.map(async (service) => (await service?.findings?.(context)) ?? []))).flat();
  }

  async #listen(encodedApi: EncodedApi, otherHandlers: readonly GrpcHandler[]): Promise<string> {
    const { environment, configuration, security, makeGrpcServer } = this.#parts;
    const { id: nodeId, linkAddress } = opened(this.storage.member).enrollment.self;
    const self = { clusterId: this.clusterId, nodeId, linkAddress };
    const grpc = makeGrpcServer({
      self,
      host: configuration.host,
      port: configuration.port,
      messageBytesMax: encodedApi.requestBytesMax,
      ...configuration.grpc,
      windows: new CallWindows(environment.clock, configuration.append.inFlightBytes),
      credentials: security.serverCredentials,
      authenticator: security.authenticator,
      handlers: guardReceiver(self, [...grpcHandlers(encodedApi, environment), ...otherHandlers]),
    });
    this.#grpc = grpc;
    const port = await grpc.run();
    this.#stops.push(() => grpc.stop());
    this.#advertised = this.#addressesAt(port);
    this.storage.member?.announce(this.#advertised, this.storage.repository?.connection);
    this.#peerChecks?.run(opened(this.#advertised[0]));
    this.#stops.push(() => this.#peerChecks?.stop());
    return formatAddress(configuration.host, port);
  }

  #addressesAt(port: number): readonly string[] {
    const { host, advertisedAddresses } = this.#parts.configuration;
    return advertisedAddresses.length > 0 ? advertisedAddresses : [reachableAddress(host, port)];
  }

  #makeHealth(): Health {
    const { clock, logger } = this.#parts.environment;
    return new Health({
      clock,
      replicas: () => this.#observedReplicas(),
      unreachedPartitions: () =>
        (this.storage.manager?.replicas ?? [])
          .filter(({ partitionId, leader }) => leader === 0 && this.storage.member?.view.isJoining(partitionId))
          .map(({ partitionId }) => partitionId),
      silentNodes: () => this.storage.member?.view.silentNodes ?? [],
      isRemoved: () => this.storage.member?.isRemoved ?? false,
      isUnconfirmed: () => this.storage.member?.isUnconfirmed ?? false,
      degraded: () => this.#problem()?.message,
      onChange: (ready) => {
        this.#grpc?.setServing(ready);
        logger.info('readiness has changed', { ready, reasons: this.health.readiness.reasons });
      },
    });
  }

  async #runDrain(): Promise<void> {
    const { clock, logger } = this.#parts.environment;
    const { drainMs: timeoutMs } = this.#parts.configuration.shutdown;
    const services = opened(this.#services);
    logger.info('the node is draining calls in flight', { timeoutMs });
    this.health.setPhase('draining');
    await this.#peerChecks?.stop();
    // The node resigns while it still forwards requests, so that they reach the new leaders.
    await this.storage.member?.leadership.resign();
    void services.admission.close();
    this.#drain.abort(shuttingDown());
    const left = opened(this.#grpc).drain();
    const timeout = new AbortController();
    const ended = services.calls.close().then(() => timeout.abort());
    await sleep(clock, timeoutMs, timeout.signal);
    if (!timeout.signal.aborted) {
      logger.warn('drain timed out; cancelling the remaining calls', { timeoutMs });
      services.calls.abortAll();
      // Aborting a call does not end a proposal that waits for a majority.
      await this.storage.manager?.drain(0);
      await ended;
    }
    const leaving = new AbortController();
    void left.then(() => leaving.abort());
    await sleep(clock, leaveMs, leaving.signal);
    await this.storage.manager?.drain(timeoutMs);
  }

  *#observedReplicas(): Iterable<ObservedReplica> {
    const { member } = this.storage;
    for (const replica of this.storage.manager?.replicas ?? []) {
      const { partitionId, lsns, leader, fault, waitsForSpace } = replica;
      // A replica that is joining or leaving is no reason to send clients elsewhere: its group does not count on it.
      if (member?.view.isSettled(partitionId) === false) continue;
      const catchesUp = member?.leadership.isBehind(partitionId) ?? false;
      const { commit: commitLsn, applied: appliedLsn } = lsns;
      yield { partitionId, commitLsn, appliedLsn, hasLeader: leader !== 0, catchesUp, fault, waitsForSpace };
    }
  }

  #problem(): NodeFacts['problem'] {
    if (this.#drain.signal.aborted) return { code: 'SHUTTING_DOWN', message: 'draining' };
    if (this.storage.space.isFull) {
      return {
        code: 'DISK_FULL',
        message: 'disk full: free space fell below disk.lowWaterMarkBytes',
      };
    }
    const refusal = this.storage.manager?.walHealth.appendsRefused();
    return refusal && { code: refusal.reason, message: refusal.message };
  }

  #facts(): NodeFacts {
    const { name, version, dataDirectory, memoryRssBytes } = this.#parts;
    const { clock } = this.#parts.environment;
    return {
      identity: this.storage.directory.identity,
      clusterId: this.clusterId,
      name,
      version,
      startedUnixMs: this.#startedUnixMs,
      clockUnixMs: Math.floor(clock.system.wallMs()),
      clockCorrectionMs: clock.verdict.isOutvoted ? clock.correctionMs() : 0,
      retentionPausedMs: Math.ceil(this.storage.retentionPausedMs),
      dataDirectory,
      advertisedAddresses: this.#advertised,
      diskFreeBytes: this.storage.space.freeBytes ?? 0,
      diskForecast: this.#freeSpace?.forecast,
      diskShareProblem: this.#shareRetention?.problem,
      walStats: this.#openedManager().walStats,
      memoryRssBytes: memoryRssBytes(),
      problem: this.#problem(),
      repositoryProblem: this.storage.repository?.problem?.(),
      repositorySharesDisk: this.storage.repository?.sharesDisk?.(),
      repositoryProblemIfEmpty: this.storage.repository?.problemIfEmpty?.(),
      rollback: this.storage.member?.rollback.repair.status,
      certificateProblems: this.#parts.security.certificateProblems ?? [],
      disconnectedPeers: this.storage.member?.view.silentNodes ?? [],
    };
  }

  #openedManager(): NodeManager {
    return opened(this.storage.manager);
  }
}
