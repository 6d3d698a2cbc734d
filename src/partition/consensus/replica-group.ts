/**
 * The part of a replica that has to do with its group: the consensus core and what carries out its words, who leads, and the
 * configurations that were in force.
 */
import { assert } from '../../base/assert.js';
import type { Lsn, NodeId, PartitionId, ReplicaId, Term } from '../../base/ids.js';
import { decodeConfChange, isOnlyVoter, type RaftCore } from '../../raft/index.js';
import type {
  ConfChange,
  ConfState,
  Entry,
  Leadership,
  LogStart,
  Message,
  RaftStatus,
  RequestResult,
} from '../../raft/types.js';
import { ConfHistory } from './conf-history.js';
import { ConfDurability } from './conf-durability.js';
import { CoreDriver, type CoreDriverParts } from './core-driver.js';
import { LeadershipTransfer, type TransferOptions } from './leadership-transfer.js';
import { LoadingLog } from './loading-log.js';
import type { PartitionMetrics } from '../common/metrics.js';
import { partitionStopped, refused, shuttingDown } from '../common/errors.js';
import { StorageFaults } from './storage-faults.js';
import type { StateAgreement } from '../checkpoint/state-agreement.js';
import { Watchers } from '../common/watchers.js';
import { makeCore, type CoreSurroundings, type StartState } from './core-start.js';

/** What it needs of the replica that it is part of. */
export interface ReplicaGroupParts extends Pick<
  CoreDriverParts,
  | 'watermarks'
  | 'observer'
  | 'isInstalling'
  | 'onAppliable'
  | 'onReadConfirmed'
  | 'onReadDropped'
  | 'onSnapshotNeeded'
  | 'onFault'
> {
  readonly surroundings: CoreSurroundings;
  readonly start: StartState;
  readonly metrics: Pick<PartitionMetrics, 'leadershipGivenUp'>;
  readonly agreement: () => StateAgreement;
  /** Whether nothing is to be done here for which the group has to be awake. */
  readonly isIdle: () => boolean;
  readonly proposalsUnderWay: () => number;
  /** Why the replica has stopped; undefined when it has not. */
  readonly fault: () => Error | undefined;
  /** Role, leader or term have changed. `isLost`: this replica led, and does not any more, or not in the same term. */
  readonly onLeadership: (isLost: boolean) => void;
}

export class ReplicaGroup {
  readonly #parts: ReplicaGroupParts;
  readonly #partitionId: PartitionId;
  readonly #core: RaftCore;
  readonly #driver: CoreDriver;
  readonly #storageFaults: StorageFaults;
  readonly #transfer: LeadershipTransfer;
  readonly #confDurability = new ConfDurability(() => this.#core);
  readonly #leadershipWatchers = new Watchers();
  #confHistory: ConfHistory;
  #leadership: Leadership;
  /** Others may be quiet because it led. */
  #hasLed = false;
  #hasBegun = false;

  constructor(parts: ReplicaGroupParts) {
    this.#parts = parts;
    const { surroundings, start, watermarks, observer, metrics } = parts;
    const { environment, host, options } = surroundings;
    this.#partitionId = surroundings.log.partitionId;
    this.#confHistory = new ConfHistory(watermarks.applied, start.confState);
    // The rest of the replica may fail on a damaged store: a load that was asked for meanwhile then has nobody to tell.
    const log = new LoadingLog(surroundings.log, {
      onLoaded: () => this.#hasBegun && this.#driver.report(() => this.#core.onLogLoaded()),
      onFailed: (error) => this.#hasBegun && parts.onFault(error),
    });
    this.#core = makeCore(surroundings, { ...start, log, applied: watermarks.applied }, parts.isIdle);
    this.#storageFaults = new StorageFaults({
      core: this.#core,
      host,
      watermarks,
      agreement: parts.agreement,
      electionTicks: options.electionTicks,
      logger: environment.logger,
      onLeadershipGivenUp: (fault) => {
        metrics.leadershipGivenUp(fault);
        observer?.onLeadershipGivenUp(fault);
        this.#withdraw();
      },
    });
    this.#leadership = { role: this.#core.role, leader: this.#core.leader, term: this.#core.term };
    this.#driver = new CoreDriver({
      core: this.#core,
      log: surroundings.log,
      watermarks,
      observer,
      send: (messages) => host.send(this.#partitionId, messages),
      isInstalling: parts.isInstalling,
      isStopped: () => parts.fault() !== undefined,
      onAppliable: parts.onAppliable,
      onReadConfirmed: parts.onReadConfirmed,
      onReadDropped: parts.onReadDropped,
      onSnapshotNeeded: parts.onSnapshotNeeded,
      onLeadership: (leadership) => this.#onLeadership(leadership),
      onQuiet: (isQuiet) => host.onQuiet(this.#partitionId, isQuiet),
      atEndOfTurn: (work) => host.atEndOfTurn(work),
      onFault: parts.onFault,
    });
    this.#transfer = new LeadershipTransfer({
      partitionId: this.#partitionId,
      clock: environment.clock,
      raftStatus: () => this.raftStatus,
      leadership: () => this.#leadership,
      fault: parts.fault,
      proposalsUnderWay: parts.proposalsUnderWay,
      transferInCore: (to) => this.transferLeader(to),
      onRefusing: () => this.#leadershipWatchers.wakeAll(),
    });
  }

  /** Once the replica is whole. */
  begin(): void {
    this.#hasBegun = true;
    this.#campaignAsSoleVoter();
    this.#driver.schedulePump();
  }

  /** The replica has stopped. */
  end(): void {
    this.#driver.end();
    this.#leadershipWatchers.wakeAll();
  }

  /** The consensus core's own view of the group. */
  get raftStatus(): RaftStatus {
    return this.#confDurability.shown(this.#core.status());
  }

  get leadership(): Leadership {
    return this.#leadership;
  }

  get confHistory(): ConfHistory {
    return this.#confHistory;
  }

  get lastLsn(): Lsn {
    return this.#core.lastLsn;
  }

  /** What is wrong with the node's disk, or with the applies. */
  get storageFaults(): Pick<StorageFaults, 'diskFault' | 'isFull' | 'stall'> {
    return this.#storageFaults;
  }

  /** Nothing is proposed now, for another replica is about to lead. */
  get isTransferringLeadership(): boolean {
    return this.#transfer.isRefusing;
  }

  /** Whether this replica is the only voter. */
  get isSoleVoter(): boolean {
    return isOnlyVoter(this.#confHistory.latest, this.#parts.start.replicaId);
  }

  /** See `RaftCore.hearsLeader`. */
  get hearsLeader(): boolean {
    return this.#core.hearsLeader;
  }

  get isQuiet(): boolean {
    return this.#core.isQuiet;
  }

  /** Something happens to the replica that the core may have to say something to. */
  report(event: () => void): void {
    this.#driver.report(event);
  }

  /** Within a report. */
  tick(): void {
    this.#core.tick();
    if (this.#core.isMute) this.#withdraw();
    this.#storageFaults.tick();
    this.#confDurability.tick(this.#parts.watermarks.applied);
  }

  deliver(message: Message): void {
    this.#driver.report(() => this.#core.step(message));
  }

  peerUnreachable(replicaId: ReplicaId): void {
    this.#driver.report(() => this.#core.onUnreachable(replicaId));
  }

  nodeSilent(nodeId: NodeId, ticks: number): void {
    const { nodeHeartbeats } = this.#parts.surroundings.host;
    const isSilent = (member: ReplicaId): boolean => (nodeHeartbeats?.nodeOf(member) ?? nodeId) === nodeId;
    if (this.isQuiet) this.#driver.report(() => this.#core.onSilence(isSilent, ticks));
  }

  /** Within a report. */
  applied(lsn: Lsn): void {
    this.#core.onApplied(lsn);
    this.#campaignAsSoleVoter();
  }

  /** @throws LogboomError NOT_LEADER, QUEUE_FULL, DISK_FULL, BATCH_TOO_LARGE, PARTITION_STOPPED */
  propose(command: Uint8Array): { readonly lsn: Lsn; readonly term: Term } {
    const answer = this.#request(() => this.#core.propose([command]));
    if (!answer.ok) throw refused(this.#partitionId, answer);
    return { lsn: answer.lastLsn, term: answer.term };
  }

  /** @throws LogboomError NOT_LEADER, QUEUE_FULL, DISK_FULL, PARTITION_STOPPED */
  proposeConfChange(change: ConfChange): Lsn {
    const answer = this.#request(() => this.#core.proposeConfChange(change));
    if (!answer.ok) throw refused(this.#partitionId, answer);
    return answer.lastLsn;
  }

  /** Answers the configuration in force after the entry; on a replay the same once more. */
  applyConfChange(entry: Entry): ConfState {
    const known = this.#confHistory.covers(entry.lsn) ? this.#confHistory.at(entry.lsn) : undefined;
    const confState = known ?? this.#request(() => this.#core.applyConfChange(decodeConfChange(entry.data)));
    if (known === undefined) this.#confHistory.changed(entry.lsn, confState);
    this.#confDurability.changed();
    this.#parts.observer?.onConfChange(entry.lsn, entry.term, confState);
    return confState;
  }

  /** @throws LogboomError PARTITION_STOPPED */
  readIndex(context: number): RequestResult {
    return this.#request(() => this.#core.readIndex(context));
  }

  forgetRead(context: number): void {
    this.#core.forgetRead(context);
  }

  /** @throws LogboomError NOT_LEADER, INVALID_ARGUMENT (no voter), PARTITION_STOPPED */
  transferLeader(to: ReplicaId): void {
    const answer = this.#request(() => this.#core.transferLeader(to));
    if (!answer.ok && answer.reason !== 'forwarded') throw refused(this.#partitionId, answer);
  }

  /** See {@link LeadershipTransfer.run}. */
  handOver(to: ReplicaId, options: TransferOptions): Promise<void> {
    return this.#transfer.run(to, options);
  }

  watchLeadership(onChange: () => void): () => void {
    return this.#leadershipWatchers.watch(0, onChange);
  }

  /** Resolves when all that the log was given is durable, or the replica has stopped. To be called while installing. */
  logSettled(): Promise<void> {
    return this.#driver.settled();
  }

  /** Whether state and log may be replaced. @throws LogboomError PARTITION_STOPPED */
  beginSnapshot(start: LogStart): boolean {
    return this.#request(() => this.#core.beginSnapshot(start));
  }

  /** State and log begin at the snapshot: so do the core, and what is known of configurations. Within a report. */
  installed(start: LogStart): void {
    this.#confHistory = new ConfHistory(start.lsn, start.confState);
    const isTaken = this.#core.onSnapshotDone(start);
    assert(isTaken, () => `the core does not take the snapshot at LSN ${start.lsn} that it had agreed to`);
    this.#driver.schedulePump();
  }

  /** @throws LogboomError PARTITION_STOPPED */
  #request<Answer>(call: () => Answer): Answer {
    const answer = this.#driver.request(call);
    if (answer === undefined) throw partitionStopped(this.#partitionId, this.#parts.fault() ?? shuttingDown());
    return answer.value;
  }

  /**
   * The only voter need not wait for anybody. At the start the core may have to: for the committed entries above the
   * store's, which can hold a change of configuration. Each group applied may have been the last of them.
   */
  #campaignAsSoleVoter(): void {
    if (this.#leadership.leader === 0 && this.isSoleVoter && this.#core.role === 'follower') this.#core.campaign();
  }

  /** It cannot keep what its node promises of a replica that has led: see src/raft/quiet.ts. */
  #withdraw(): void {
    if (this.#hasLed) this.#parts.surroundings.host.nodeHeartbeats?.withdraw();
    this.#hasLed = this.#core.role === 'leader';
  }

  #onLeadership(leadership: Leadership): void {
    const before = this.#leadership;
    const isLost = before.role === 'leader' && (leadership.role !== 'leader' || leadership.term !== before.term);
    this.#leadership = leadership;
    this.#hasLed ||= leadership.role === 'leader';
    const { logger } = this.#parts.surroundings.environment;
    logger.debug('leadership', { partition: this.#partitionId, ...leadership });
    this.#parts.onLeadership(isLost);
    this.#leadershipWatchers.wakeAll();
  }
}
