/** All nodes of a run, what connects them, and the books about them. */
import type { ConfState, StorageFault, WireMessage } from '../../src/core/raft/types.js';
import { isDiskError } from '../../src/lib/base/ports/disk.js';
import type { ReplicaObserver, ReplicaStart } from '../../src/core/partition/index.js';
import { ArchiveChecker } from '../checkers/archive-checker.js';
import { ClockChecker } from '../checkers/clock-checker.js';
import { ClusterChecker } from '../checkers/cluster-checker.js';
import { FailoverChecker } from '../checkers/failover-checker.js';
import type { ReplicaRecord } from '../checkers/replica-record.js';
import { describeConfiguration, membersOf, votersOf } from '../checkers/quorums.js';
import { SegmentChecker } from '../checkers/segment-checker.js';
import { TableChecker } from '../checkers/table-checker.js';
import { Verdict } from '../checkers/verdict.js';
import { AppliedCommands, ObservedMachine } from '../clients/observed-machine.js';
import { RandomStream } from '../engine/random.js';
import type { World } from '../engine/world.js';
import { AccessBook } from '../access/access-book.js';
import { AlertWorld } from '../alerts/alert-world.js';
import { ErasureBook } from '../erasure/erasure-book.js';
import { ExportWorld, type ExportLocations } from '../exports/export-world.js';
import type { StoredObject } from '../memory-object-store.js';
import { Network } from '../network/network.js';
import { LinkFabric } from '../network/simulated-links.js';
import { Sockets } from '../network/sockets.js';
import { StaleMessages } from '../network/stale-messages.js';
import type { SimulationMutant } from '../mutants/adapter-mutants.js';
import type { OperationCrash, Plan } from '../plan.js';
import { watchedObserver } from '../report/replica-watch.js';
import type { TimeLine } from '../report/time-line.js';
import type { Counts } from '../report/counts.js';
import { wiredClusterId } from './node-repository.js';
import type { OutagePeriod } from './object-outages.js';
import { SharedObjects } from './shared-objects.js';
import { SimulatedNode } from './simulated-node.js';
import type { Surroundings } from './surroundings.js';

const reasonOf: Readonly<Record<StorageFault, string>> = {
  hang: 'a disk that hung',
  full: 'a disk that was full',
  stall: 'applies that stalled',
};
/** From a leader's look at who has proved that it sees the repository until the trim is committed, at most. */
const proofMsMax = 30_000;
/** How long an answer may be on its way to a client: the longest deadline that simulated clients set. */
const answerAgeMsMax = 5000;

export interface Election {
  readonly partition: number;
  readonly node: number;
}

export interface ClusterParts {
  readonly world: World;
  readonly plan: Plan;
  readonly counts: Counts;
  readonly timeLine: TimeLine;
  readonly mutant: SimulationMutant | undefined;
  /** What a later cluster of the run takes over from an earlier one. */
  readonly inherited?: {
    readonly verdict: Verdict;
    readonly bucket: Map<string, StoredObject>;
    readonly exportLocations: ExportLocations;
  };
}

export class Cluster implements Surroundings {
  readonly parts: ClusterParts;
  readonly world: World;
  readonly plan: Plan;
  readonly network: Network;
  readonly staleMessages: StaleMessages | undefined;
  readonly verdict: Verdict;
  readonly checker: ClusterChecker;
  readonly failovers: FailoverChecker;
  readonly objects: SharedObjects;
  readonly exports: ExportWorld | undefined;
  readonly alerts: AlertWorld | undefined;
  readonly access: AccessBook | undefined;
  readonly erasures: ErasureBook | undefined;
  readonly fabric: LinkFabric;
  readonly sockets: Sockets;
  readonly tables: TableChecker;
  readonly archives: ArchiveChecker;
  readonly segments: SegmentChecker | undefined;
  objectsOutage: OutagePeriod | undefined;
  readonly clocks: ClockChecker;
  readonly applied: AppliedCommands;
  readonly nodes: readonly SimulatedNode[];
  readonly mutant: SimulationMutant | undefined;
  /** Indexes of streams that the keeper is to delete. */
  readonly streamsToDelete: number[] = [];
  /** Random faults happen; scheduled ones are the plan's. */
  faultsOn = false;
  readonly operationCrashes: OperationCrash[] = [];
  replaceLater: (nodeId: number) => void = () => {};
  /** A node is about to put a snapshot in the place of a replica's state. */
  onInstalling: (nodeId: number) => void = () => {};
  /** What this replica sends gets lost; the signs of life of its node do not. */
  unheard: { readonly nodeId: number; readonly partitionId: number } | undefined;
  /** Simulated time until which clients leave the cluster alone. */
  clientsWaitUntilMs = 0;
  readonly #counts: Counts;
  readonly #timeLine: TimeLine;
  #awaitingElection: ((election: Election) => void)[] = [];
  readonly #voterSinceMs = new Map<number, number>();
  readonly #randoms = new Map<string, RandomStream>();

  constructor(parts: ClusterParts) {
    const { world, plan, counts, timeLine, inherited } = parts;
    this.parts = parts;
    this.world = world;
    this.plan = plan;
    this.mutant = parts.mutant;
    this.#counts = counts;
    this.#timeLine = timeLine;
    this.verdict =
      inherited?.verdict ??
      new Verdict(
        () => world.nowMs,
        (violation) => {
          this.note(0, `BROKEN ${violation.invariant}: ${violation.message}`);
          world.stop();
        },
      );
    this.network = new Network(world, this.random('network'), plan.network, plan.nodes);
    this.failovers = new FailoverChecker(this);
    this.staleMessages = plan.profile === 'bootstrap' ? new StaleMessages(world, this.random('stale')) : undefined;
    this.clocks = new ClockChecker(this);
    this.applied = new AppliedCommands(this.verdict, this.clocks);
    this.checker = new ClusterChecker(this.verdict, this.#events(), {
      nodesKnown: () => this.#nodesKnown,
      isPlaced: plan.membership !== undefined,
      isDamaged: (nodeId) => this.node(nodeId)?.damaged === true,
    });
    this.objects = new SharedObjects(() => world.nowMs, 'simulated://', inherited?.bucket);
    this.exports = plan.export && new ExportWorld(this, plan.export, inherited?.exportLocations);
    this.access = plan.profile === 'access' ? new AccessBook(this) : undefined;
    this.alerts = plan.alerts && new AlertWorld(this, plan.alerts);
    this.erasures = plan.erasure && new ErasureBook(this);
    this.segments = inherited === undefined ? plan.sealing && new SegmentChecker(this) : undefined;
    this.archives = new ArchiveChecker({
      verdict: this.verdict,
      objects: this.objects,
      clusterId: () => (plan.membership === undefined ? wiredClusterId : this.#formedClusterId),
      truths: this.checker.truths,
      recordsChecksum: (partitionId, lsn) => this.applied.recordsChecksum(partitionId, lsn),
    });
    const hasPower = (machine: number): boolean => this.node(machine)?.hasPower !== false;
    this.fabric = new LinkFabric(world, this.network, hasPower);
    this.sockets = new Sockets({ world, network: this.network, hasPower });
    this.tables = new TableChecker(this.verdict, (level) => {
      this.count('clusters whose feature level rose');
      this.note(0, `the feature level of the cluster is ${level} now`);
    });
    this.nodes = Array.from({ length: plan.nodes }, (_, index) => new SimulatedNode(this, index + 1));
  }

  /** Whether a client may get the answer that data is damaged. Such an answer can still be on its way when the disk is replaced. */
  get hasDamage(): boolean {
    const sinceMs = this.world.nowMs - answerAgeMsMax;
    return this.nodes.some((node) => node.damaged || node.keptDown !== undefined || node.damageEndedMs >= sinceMs);
  }

  random(subsystem: string): RandomStream {
    let random = this.#randoms.get(subsystem);
    if (random === undefined) {
      random = new RandomStream(this.plan.seed, subsystem);
      this.#randoms.set(subsystem, random);
    }
    return random;
  }

  node(id: number): SimulatedNode | undefined {
    return this.nodes[id - 1];
  }

  nodeOfReplica(partitionId: number, replicaId: number): SimulatedNode | undefined {
    return this.nodes.find((node) => node.replicaIdIn(partitionId) === replicaId);
  }

  /** The node that leads a partition as of the highest term; undefined when none does. */
  leaderOf(partitionId: number): SimulatedNode | undefined {
    let leader: { readonly node: SimulatedNode; readonly term: number } | undefined;
    for (const node of this.nodes) {
      const record = this.checker.record(partitionId, node.replicaIdIn(partitionId));
      if (record === undefined || !record.isLeader || !node.isUp) continue;
      if (leader === undefined || record.term > leader.term) leader = { node, term: record.term };
    }
    return leader?.node;
  }

  createMachine(nodeId: number, partitionId: number): ObservedMachine {
    return new ObservedMachine(partitionId, this.applied, {
      forgetsProducers: this.mutant === 'producers-forgotten-on-restart',
      notesContent: this.plan.membership !== undefined,
      watcher: this.segments?.watcherOf(nodeId, partitionId),
    });
  }

  /** Every configuration that some replica has in force: what a quorum of must be there for the cluster to go on. */
  configurations(partitionId: number): readonly ConfState[] {
    const found = [...this.checker.records]
      .filter((record) => record.partitionId === partitionId && !record.discarded)
      .map(({ confState }) => confState);
    const newest = this.checker.truth(partitionId)?.newestConfiguration;
    return newest === undefined ? found : [newest, ...found];
  }

  isMember(partitionId: number, replicaId: number): boolean {
    return this.configurations(partitionId).some((confState) => membersOf(confState).includes(replicaId));
  }

  /** Resolves when the next leader is elected. */
  nextElection(): Promise<Election> {
    return new Promise((resolve) => this.#awaitingElection.push(resolve));
  }

  get networkCounts(): Record<string, number> {
    return Object.fromEntries(
      Object.entries(this.network.counts).map(([name, count]) => [`messages ${name}`, count as number]),
    );
  }

  /** A node that the cluster lets go has nothing that a group counts on; what is on its disk is of no use any more. */
  nodeExpelled(nodeId: number): void {
    const { checker, tables, verdict } = this;
    const known = tables.node(nodeId);
    verdict.require(
      known?.state === 'removed',
      'removed-nodes-hold-nothing',
      () => `node ${nodeId} is told that it was removed, and is ${known?.state ?? 'unknown'}`,
    );
    for (const [partitionId, { newestConfiguration }] of checker.truths) {
      const held = [...checker.records].find(
        (record) => record.partitionId === partitionId && record.nodeId === nodeId && !record.discarded,
      );
      verdict.require(
        held === undefined || !votersOf(newestConfiguration).includes(held.replicaId),
        'placement-keeps-majorities',
        () => `node ${nodeId} ends, and replica ${held?.replicaId} of partition ${partitionId} still votes`,
      );
    }
    checker.nodeLost(nodeId);
  }

  count(what: string, by = 1): void {
    this.#counts.add(what, by);
  }

  note(nodeId: number, text: string): void {
    this.world.trace.mix(nodeId);
    this.world.trace.mixText(text);
    this.#timeLine.event(this.world.nowMs, nodeId, text);
  }

  get isWatched(): boolean {
    return this.#timeLine.isKept;
  }

  remark(nodeId: number, text: string): void {
    this.#timeLine.event(this.world.nowMs, nodeId, text);
  }

  tell(nodeId: number, partitionId: number, text: string): void {
    this.#timeLine.step(this.world.nowMs, nodeId, partitionId, text);
  }

  observe(nodeId: number, start: ReplicaStart): ReplicaObserver {
    const { checker, world } = this;
    const timeLine = this.#timeLine;
    return timeLine.isKept
      ? watchedObserver({ checker, timeLine, nowMs: () => world.nowMs, nodeId, start })
      : checker.observe(nodeId, start);
  }

  checkSent(partitionId: number, message: WireMessage): void {
    this.checker.checkSent(partitionId, message);
    this.failovers.sent(partitionId, message);
  }

  trace(nodeId: number, partitionId: number, message: WireMessage): void {
    this.world.trace.mix(nodeId * 1000 + partitionId);
    this.world.trace.mix(message.from * 1_000_000 + message.term);
    this.world.trace.mixText(message.type);
    this.#timeLine.message(this.world.nowMs, nodeId, partitionId, message);
  }

  #events(): ConstructorParameters<typeof ClusterChecker>[1] {
    const { plan } = this;
    return {
      onLeader: (record) => {
        this.count('elections');
        this.failovers.elected(record.partitionId, record.replicaId, record.term);
        this.segments?.merges.meets('an election', record.partitionId);
        if (record.confState.votersOutgoing.length > 0) this.count('elections under a joint configuration');
        this.note(record.nodeId, `leads partition ${record.partitionId} in term ${record.term}`);
        // Clients know nothing of the metadata.
        if (record.partitionId === 0) return;
        const awaiting = this.#awaitingElection;
        this.#awaitingElection = [];
        for (const resolve of awaiting) resolve({ partition: record.partitionId, node: record.nodeId });
      },
      onTruncation: (record, { firstLsn, replaced, by }) => {
        this.count('log truncations');
        const entries = ({ lastLsn, term }: typeof by): string => `${firstLsn}..${lastLsn} (term ${term})`;
        this.note(record.nodeId, `p${record.partitionId}: replaces entries ${entries(replaced)} by ${entries(by)}`);
      },
      onCommit: () => this.count('commits'),
      onConfiguration: (record, confState) => {
        this.#noteVoters(confState);
        this.count('configuration changes');
        this.note(0, `partition ${record.partitionId} now has ${describeConfiguration(confState)}`);
      },
      onStoreReopened: (record) => {
        this.count('stores reopened');
        this.failovers.fault();
        this.note(record.nodeId, `store of partition ${record.partitionId} reopened at ${record.applied}`);
      },
      onSteppedDown: (_record, fault) => {
        this.count(`leaders that stepped down for ${reasonOf[fault]}`);
        this.failovers.fault();
      },
      onTrim: (record) => {
        this.count('trims');
        if (plan.snapshots === undefined || this.#nodesKnown === 1) return;
        this.count('trims by archived LSN');
        this.archives.trimmed(record.partitionId, record.name, record.trimPoint);
      },
      onGroupTrim: (record, trimPoint) => this.#checkSight(record, trimPoint),
      onPersisted: () => this.count('flushes'),
      onArchived: (record, archive) => {
        this.count('snapshots archived');
        this.note(record.nodeId, `partition ${record.partitionId} is archived up to ${record.archivedLsn}`);
        this.archives.archived(record.partitionId, archive);
        const manifest = `${this.#formedClusterId}/${record.partitionId}/manifests/${archive.manifest}`;
        this.segments?.objects.archived(record.partitionId, archive.archivedLsn, manifest);
        this.segments?.tiers.archived(record);
        this.segments?.merges.meets('a snapshot', record.partitionId);
      },
      onInstalling: (record, lsn, isOfPeer) => {
        if (!isOfPeer) this.segments?.tiers.installs(record, lsn);
        this.onInstalling(record.nodeId);
      },
      onInstalled: (record, isOfPeer) => {
        this.count('snapshots installed');
        this.segments?.merges.meets('an install', record.partitionId);
        if (isOfPeer) this.count('bootstraps from a peer');
        this.note(record.nodeId, `partition ${record.partitionId} goes on from a snapshot at ${record.applied}`);
        if (this.faultsOn)
          this.count(
            'old appends that arrived behind a snapshot',
            this.staleMessages?.deliver(record.nodeId, record.partitionId) ?? 0,
          );
      },
      onFault: (record, error) => this.#onFault(record, error),
    };
  }

  /** A node that is alone trims its log to what it has persisted; from the moment a second one is known none does. */
  get #nodesKnown(): number {
    const { plan } = this;
    return plan.membership === undefined ? plan.nodes : (this.tables.newest?.nodes.size ?? plan.initialVoters.length);
  }

  /** The metadata may be archived before it holds anything: the nodes know by then what they have formed. */
  get #formedClusterId(): string {
    const ids = this.nodes.map(({ memberProgram }) => memberProgram?.member?.enrollment.record?.clusterId);
    return this.tables.newest?.clusterId ?? ids.find((id) => id !== undefined) ?? '';
  }

  #noteVoters({ voters, votersOutgoing }: ConfState): void {
    for (const voter of [...voters, ...votersOutgoing]) {
      if (!this.#voterSinceMs.has(voter)) this.#voterSinceMs.set(voter, this.world.nowMs);
    }
  }

  /** A leader asks for proof before it proposes: of a voter that was added since then it has none. */
  #checkSight(record: ReplicaRecord, trimPoint: number): void {
    const { voters, votersOutgoing } = record.confState;
    for (const voter of [...voters, ...votersOutgoing]) {
      const node = this.nodeOfReplica(record.partitionId, voter);
      const isNew = this.world.nowMs - (this.#voterSinceMs.get(voter) ?? 0) < proofMsMax;
      this.verdict.require(
        node === undefined || isNew || node.repository?.hasSeenIt === true,
        'trims-where-all-voters-see-the-repository',
        () => `${record.name}: the group trims to ${trimPoint}, and node ${node?.id} has never seen the repository`,
      );
    }
  }

  #onFault(record: { readonly nodeId: number; readonly partitionId: number }, error: Error): void {
    const node = this.node(record.nodeId);
    if (node === undefined || node.state === 'down') return;
    this.note(record.nodeId, `partition ${record.partitionId} stops: ${error.message}`);
    const reason = (error as { reason?: string }).reason;
    if (reason === 'WAL_FAILED' || reason === 'SHUTTING_DOWN') return;
    const isDetected =
      reason === 'STATE_STORE_CORRUPT' || reason === 'DATA_CORRUPT' || reason === 'WAL_CORRUPT' || isDiskError(error);
    if (node.damaged && isDetected && this.plan.membership !== undefined) {
      // The rest of the server goes on without that replica, until somebody replaces the node.
      if (this.faultsOn) this.count('replicas that stopped for damage');
      return;
    }
    if (node.damaged && isDetected) {
      this.world.after(0, () => {
        if (node.state === 'down') return;
        node.crash('process', undefined);
        node.refusedToServe();
      });
      return;
    }
    this.verdict.broken(
      'assertion',
      `node ${record.nodeId}, partition ${record.partitionId}: ${error.stack ?? error.message}`,
    );
  }
}
