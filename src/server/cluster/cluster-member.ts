/** Assembles the components of a cluster member, and starts and stops them in order. */
import { LogboomError } from '../../lib/base/errors.js';
import { BackgroundJobs } from '../../lib/async/background-jobs.js';
import { sleep } from '../../lib/base/ports/clock.js';
import { advertisedLinkAddress, type Configuration } from '../config/index.js';
import { supportedFeatureLevel, type NodeDescription } from '../../core/metadata/index.js';
import { ClockComparison } from './clocks/clock-comparison.js';
import { ClusterView } from './common/cluster-view.js';
import { partitionsOf, type Partitions } from './common/partitions.js';
import {
  appliedState,
  asMetadataReplica,
  asStreamsReplica,
  holdsStreams,
  LocalReplicas,
  metadataPartition,
  type NodeManager,
  type NodeReplica,
  type OwnStreamsReplica,
} from './common/replicas.js';
import { MetadataProposals, notMetadataLeader, reportMethod } from './common/metadata-proposals.js';
import { metadataPlacement } from './common/replica-directory.js';
import { PeerChecks, type PeerChecksParts } from './fitness/peer-checks.js';
import { initializeMetadata } from './formation/cluster-start.js';
import { Leaders } from './leadership/leaders.js';
import { NodeLeadership } from './leadership/node-leadership.js';
import { Enrollment } from './membership/enrollment.js';
import { joinForwardedMethod, joinMethod } from './membership/join-call.js';
import { JoinHandler } from './membership/join-handler.js';
import { registerSelf, registrationHandler, registrationMethod } from './membership/registration.js';
import { keepRepositoryVerified } from './membership/repository-verification.js';
import { ScaleOut } from './membership/scale-out.js';
import { TableFollower } from './membership/table-follower.js';
import { ClusterLinks, type LinkSecurity, type PeerCalls } from './peers/cluster-links.js';
import { Installation } from './peers/installation.js';
import { ListenerAddresses } from './peers/listener-addresses.js';
import { GroupReconciler } from './placement/group-reconciler.js';
import { PlacementController } from './placement/placement-controller.js';
import { Rebuilder } from './placement/rebuilder.js';
import { ReplicaReconciler } from './placement/replica-reconciler.js';
import { RollbackGuard } from './rollback/rollback-guard.js';
import { SettingsComparison } from './settings/settings-comparison.js';
import type { PartitionId } from '../../lib/base/ids.js';
import type { RepositoryAccess } from '../../core/partition/index.js';
import type { MakeLinks } from '../../core/transport/index.js';
import type { MemberEnvironment } from './clocks/majority-clock.js';
import type { DataDirectory } from './common/data-directory.js';
import type { FormationRecord } from './common/formation-record.js';
import type { MemberOptions } from './common/partition-options.js';
import type { LoadScale } from './leadership/append-load.js';
import type { MembershipAdmin } from './membership/membership.js';
import type { RegistrationParts } from './membership/registration.js';

/** Becoming leader takes milliseconds. On a full disk it waits for space, and the node must serve reads meanwhile. */
const singleNodeLeadMs = 1000;
const otherAddressesMs = 3000;

export interface ClusterMemberParts {
  readonly environment: MemberEnvironment;
  readonly configuration: Configuration;
  readonly security: LinkSecurity;
  readonly makeLinks: MakeLinks;
  readonly directory: DataDirectory;
  readonly name: string;
  readonly version: string;
  /** The highest level that this build supports. Only the simulator overrides it. */
  readonly featureLevel?: number | undefined;
  /** Only the simulator sets this, because its runs are short and have few appends. */
  readonly loadScale?: LoadScale | undefined;
  /** The addresses advertised to clients and other nodes. */
  readonly advertisedAddresses: readonly string[];
  /**
   * Starts the node's work on a stream replica, found at startup or created later. Returns a function that stops that
   * work.
   */
  readonly onReplica: (replica: OwnStreamsReplica) => () => Promise<void>;
  /** This is called if the node cannot host its assigned replicas, or is no longer a member. */
  readonly onFatal: (error: Error) => void;
}

export class ClusterMember {
  readonly view: ClusterView;
  readonly enrollment: Enrollment;
  readonly rollback: RollbackGuard;
  readonly leadership: NodeLeadership;
  /** Routes the requests for a partition to its leader. */
  readonly leaders: Leaders;
  /** The partitions of this node, as the API sees them. */
  readonly partitions: Partitions;
  readonly kafkaAddresses: ListenerAddresses;
  readonly settings: SettingsComparison;
  readonly #parts: ClusterMemberParts;
  readonly #jobs = new BackgroundJobs();
  readonly #replicas = new LocalReplicas();
  readonly #links: ClusterLinks;
  readonly #clocks: ClockComparison;
  readonly #tables: TableFollower;
  readonly #proposals: MetadataProposals;
  readonly #scaleOut: ScaleOut;
  readonly #joins: JoinHandler;
  readonly #groupReconciler: GroupReconciler;
  readonly #rebuilder: Rebuilder;
  readonly #controller: PlacementController;
  /** The stop function that `onReplica` returned for each stream replica. */
  readonly #ends = new Map<PartitionId, () => Promise<void>>();
  #replicaReconciler: ReplicaReconciler | undefined;

  constructor(parts: ClusterMemberParts) {
    this.#parts = parts;
    const { environment, configuration, directory, security, makeLinks, onFatal } = parts;
    const { clock, logger } = environment;
    const { signal } = this.#jobs;
    const replicas = this.#replicas;
    const self = describe(parts);
    const nodeId = self.id;

    const formationState = (): Enrollment['formationState'] => this.enrollment.formationState;
    const installation = new Installation({
      environment,
      directory: directory.path,
      self,
      cluster: configuration.cluster,
    });
    const links = new ClusterLinks({
      environment,
      installation,
      configuration,
      security,
      makeLinks,
      self,
      formationState,
      onHeartbeat: (from, epoch) => this.leadership.onHeartbeat(from, epoch),
    });
    const enrollment = new Enrollment({
      environment,
      configuration,
      directory,
      self,
      links,
      installation,
      onJoined: (record) => this.settings.joined(record),
      signal,
    });
    const waitReason = (partitionId: PartitionId): string => this.#groupReconciler.waitReason(partitionId);
    const clocks = new ClockComparison({ environment, links, onChange: () => this.leadership.fitness.review() });
    const leadership = new NodeLeadership({
      environment,
      nodeId,
      replicas,
      links,
      clocks,
      beforeServing: async (replica, term) => {
        // A leader dates records and epochs, and a node can win an election in the moment of its start.
        await clocks.awaitCompared();
        await this.rollback.epochs.beforeServing(replica, term);
      },
      waitReason,
      strictZones: configuration.cluster.strictZones,
      electionTimeoutMs: configuration.cluster.electionTimeoutMs,
      loadScale: parts.loadScale,
      view: () => this.view,
    });
    const view = new ClusterView({ nodeId, replicas, links, installation, leadership });
    const proposals = new MetadataProposals({ clock, nodeId, view, replicas, links });
    const common = { environment, clock, nodeId, enrollment, view, replicas, links, proposals, signal };
    this.#links = links;
    this.#clocks = clocks;
    this.enrollment = enrollment;
    this.leadership = leadership;
    this.view = view;
    this.#proposals = proposals;
    this.leaders = new Leaders(leadership.routingView(view), clock);
    this.partitions = partitionsOf(view, replicas);
    this.kafkaAddresses = new ListenerAddresses('kafka', links, clock);
    this.settings = new SettingsComparison({ ...common, configuration });
    this.#tables = new TableFollower({
      ...common,
      joinAddresses: configuration.cluster.join,
      onTable: (state) => {
        this.#scaleOut.onTable();
        this.#replicaReconciler?.follow(state);
      },
      onFatal,
    });

    const hasRepository = configuration.snapshots.repository !== '';
    const { linkServerName: sharedName, electionTimeoutMs } = configuration.cluster;
    const scaleOut = new ScaleOut({ clock, logger, view, replicas, hasRepository });
    const joins = new JoinHandler({ ...common, sharedName, scaleOut });
    this.#scaleOut = scaleOut;
    this.#joins = joins;

    this.#groupReconciler = new GroupReconciler({ ...common, electionTimeoutMs });
    this.rollback = new RollbackGuard({ ...common, directory, gossip: leadership.gossip, leaders: this.leaders });
    this.#rebuilder = new Rebuilder(common);
    this.#controller = new PlacementController({
      ...common,
      featureLevel: self.featureLevel,
      joins,
      leadership,
      leaders: this.leaders,
      zones: leadership.gossip,
    });

    links.handle(reportMethod, proposals.handler);
    links.handle(joinMethod, joins.handler);
    links.handle(joinForwardedMethod, joins.forwarded);
    links.handle(
      registrationMethod,
      registrationHandler(() => replicas.metadata && enrollment.record && this.#registration(enrollment.record)),
    );
  }

  /** Whether the node was removed from the cluster, and exits in a moment. */
  get isRemoved(): boolean {
    return this.#tables.isRemoved;
  }

  /** Whether no other node has confirmed since the start that this one is still a member. */
  get isUnconfirmed(): boolean {
    return this.#tables.isUnconfirmed;
  }

  /** The channel for calls between nodes that no client has requested, and that therefore have no token. */
  get peerCalls(): PeerCalls {
    return this.#links;
  }

  /** Serves reports to the peers. The caller runs and stops the checks, because they use its gRPC connections. */
  makePeerChecks(probes: Pick<PeerChecksParts, 'repository' | 'ping' | 'takeSyncMs'>): PeerChecks {
    return new PeerChecks({
      ...probes,
      clock: this.#parts.environment.clock,
      nodeId: this.enrollment.self.id,
      view: this.view,
      links: this.#links,
      onCauses: (causes) => this.leadership.fitness.notePeerChecks(causes),
    });
  }

  /** Call when every service has registered its peer methods. */
  onServicesStarted(): void {
    this.#links.isStarting = false;
  }

  /** The admin API's access to the membership. It works on the metadata leader only. */
  get membership(): MembershipAdmin {
    return {
      state: () => {
        const state = this.view.leaderState;
        if (state === undefined) throw notMetadataLeader();
        return state;
      },
      pending: () => this.#joins.pending,
      waitReason: (id) => this.#groupReconciler.waitReason(id) || this.leadership.gossip.waitReason(id),
      hasStrictZones: () => this.leadership.gossip.hasStrictZones,
      shortByZones: () => this.#controller.shortByZones,
      propose: (command) => this.#proposals.propose(command),
      approve: (nodeId) => this.#joins.approve(nodeId),
      replace: (nodeId) => this.#joins.replace(nodeId),
      acceptRollback: (nodeId) => this.rollback.repair.accept(nodeId),
      beforeFork: () => this.rollback.epochs.beforeFork(),
      reportLostEntries: (name) => this.rollback.lostEntries.report(name),
    };
  }

  /** Returns the options for opening the node's partitions, between `enrollment.join` and `attach`. */
  partitionOptions(record: FormationRecord): MemberOptions {
    return {
      clusterId: record.clusterId,
      // The node always has its metadata replica, whatever the table says.
      replicas: [metadataPlacement(record, this.enrollment.self.id)],
      transport: this.#links,
      nodeHeartbeats: this.#links.nodeHeartbeats,
      nodesKnown: () => this.#scaleOut.nodesKnown,
      isCopy: this.#parts.directory.isCopy,
      timingsAgree: () => this.settings.timingsAgree,
      hasSeenFork: () => this.rollback.hasSeenFork,
      recordedRepository: (partitionId, replicaId) => this.view.repositoryOf(partitionId, replicaId),
    };
  }

  /** Resolves when the metadata is known here and this node's assigned replicas exist. */
  async attach(manager: NodeManager, record: FormationRecord, repository: RepositoryAccess | undefined): Promise<void> {
    const { environment, onFatal } = this.#parts;
    const { enrollment, leadership } = this;
    this.#replicas.attach(manager);
    this.#runLoop(this.rollback.epochs.run(repository, this.#tables.known));
    this.#links.attach(manager, this.rollback);
    this.#replicaReconciler = new ReplicaReconciler({
      environment,
      nodeId: enrollment.self.id,
      manager,
      enrollment,
      leaderOf: (partitionId) => (this.rollback.hasAskedAll ? leadership.gossip.leaderOf(partitionId) : undefined),
      onAdded: (replica) => this.#added(replica),
      onRemoving: (partitionId) => this.#removing(partitionId),
      onFatal,
    });
    // Add the metadata replica last: its table may immediately remove one of the other replicas.
    for (const replica of manager.replicas.toSorted((one, other) => other.partitionId - one.partitionId)) {
      this.#added(replica);
    }
    this.#tables.run();
    this.#runLoop(this.rollback.run(repository, this.#tables.known));
    this.#runLoop(this.rollback.lostEntries.run());
    this.#runLoop(this.#initializeMetadata(record));
    this.#runLoop(this.#tryOtherAddresses());
    await this.#tables.known;
    await this.#clocks.run();
    this.settings.run();
    await this.#replicaReconciler.settled;
    for (const replica of manager.replicas) {
      if (this.view.isSettled(replica.partitionId)) leadership.catchUp.watch(replica);
    }
    leadership.run();
    this.#groupReconciler.run();
    this.#rebuilder.run();
    this.#controller.run();
    // No other node could lead, so wait here and spare the first requests the wait for an election.
    if (this.#scaleOut.nodesKnown === 1) await leadership.led.awaitAll(singleNodeLeadMs);
  }

  /** Keeps this node's addresses (`host:port`) and its verified repository up to date in the metadata. */
  announce(advertisedAddresses: readonly string[], repository: RepositoryAccess | undefined): void {
    const { record } = this.enrollment;
    if (record === undefined) return;
    this.enrollment.advertise(advertisedAddresses);
    const registration = { ...this.#registration(record), self: this.enrollment.self };
    this.#runLoop(registerSelf(registration).then(() => keepRepositoryVerified(registration, repository)));
  }

  /** Stops the tasks that use replicas. Call it before the replicas are stopped. */
  async detach(): Promise<void> {
    this.#jobs.abort(stopping());
    this.#tables.unwatch();
    const tasks = [
      this.#controller,
      this.#groupReconciler,
      this.#rebuilder,
      this.#tables,
      this.#clocks,
      this.settings,
      this.leadership,
    ];
    await Promise.all(tasks.map((task) => task.stop()));
    await this.#jobs.settled();
    await this.#replicaReconciler?.stop();
    await Promise.all([...this.#ends.values()].map((end) => end()));
  }

  /** Closes the peer connections. Call it after the replicas have stopped. */
  async stop(): Promise<void> {
    this.#jobs.abort(stopping());
    await this.rollback.stop();
    await this.#links.stop();
  }

  #runLoop(loop: Promise<void>): void {
    void this.#jobs.track(loop.catch(this.#parts.onFatal));
  }

  /** Only the initial members initialize the metadata. A node that joins later finds it initialized. */
  async #initializeMetadata(record: FormationRecord): Promise<void> {
    const replica = this.#replicas.metadata;
    if (record.seat !== undefined || replica === undefined) return;
    await initializeMetadata({
      environment: this.#parts.environment,
      record,
      replica,
      isKnown: () => this.view.state !== undefined,
      isEmpty: () => this.leadership.leads(metadataPartition) && appliedState(replica) === undefined,
      others: record.members.filter(({ id }) => id !== this.enrollment.self.id),
      ask: (node) => this.#links.askFormation(node),
      signal: this.#jobs.signal,
    });
  }

  async #tryOtherAddresses(): Promise<void> {
    const { signal } = this.#jobs;
    while (!signal.aborted) {
      await sleep(this.#parts.environment.clock, otherAddressesMs, signal);
      this.#links.tryOtherAddresses();
    }
  }

  #registration({ clusterId }: FormationRecord): Omit<RegistrationParts, 'self'> {
    return {
      environment: this.#parts.environment,
      clusterId,
      view: this.view,
      proposals: this.#proposals,
      call: (nodeId, request) => this.#links.call(nodeId, registrationMethod, request),
      signal: this.#jobs.signal,
    };
  }

  #added(replica: NodeReplica): void {
    this.leadership.led.add(replica);
    if (holdsStreams(replica)) this.#ends.set(replica.partitionId, this.#parts.onReplica(asStreamsReplica(replica)));
    else this.#tables.watch(asMetadataReplica(replica));
  }

  async #removing(partitionId: PartitionId): Promise<void> {
    this.leadership.led.remove(partitionId);
    this.leadership.catchUp.forget(partitionId);
    if (partitionId === metadataPartition) this.#tables.unwatch();
    await this.#ends.get(partitionId)?.();
    this.#ends.delete(partitionId);
  }
}

function describe({
  configuration,
  directory,
  name,
  version,
  advertisedAddresses,
  featureLevel = supportedFeatureLevel,
}: ClusterMemberParts): NodeDescription {
  const { nodeId, incarnation } = directory.identity;
  return {
    id: nodeId,
    name,
    zone: configuration.zone,
    incarnation,
    advertisedAddresses,
    linkAddress: advertisedLinkAddress(configuration, advertisedAddresses),
    softwareVersion: version,
    featureLevel,
    repositoryId: '',
  };
}

/** A peer's call that the signal ends gets this as its answer. */
function stopping(): LogboomError {
  return new LogboomError('SHUTTING_DOWN', 'the node is stopping');
}
