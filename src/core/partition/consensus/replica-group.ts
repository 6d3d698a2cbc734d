/** The Raft side of a replica: the core and its driver, the current leadership, and the configuration history. */
import { assert } from '../../../lib/base/assert.js';
import type { Lsn, NodeId, PartitionId, ReplicaId, Term } from '../../../lib/base/ids.js';
import type { LinkBacklog } from '../../../lib/base/link-backlog.js';
import { decodeConfChange, isOnlyVoter, isQuorum, jointReached, membersOf, type RaftCore } from '../../raft/index.js';
import type {
  ConfChange,
  ConfState,
  Leadership,
  LogStart,
  RaftEntry,
  RaftMessage,
  RaftStatus,
  RequestResult,
} from '../../raft/types.js';
import { ConfHistory } from './conf-history.js';
import { ConfDurability } from './conf-durability.js';
import { CoreDriver, type CoreDriverParts } from './core-driver.js';
import { GracefulTransfer, type TransferOptions } from './leadership-transfer.js';
import { LoadingLog } from './loading-log.js';
import type { PartitionMetrics } from '../common/metrics.js';
import { partitionStopped, refused, shuttingDown } from '../common/errors.js';
import { FollowerSpace } from './follower-space.js';
import { StorageFaults } from './storage-faults.js';
import type { StateAgreement } from '../checkpoint/state-agreement.js';
import { Watchers } from '../common/watchers.js';
import { makeCore, type CoreDependencies, type StartState } from './core-start.js';

/** The dependencies that the replica provides. */
export interface ReplicaGroupParts
  extends
    CoreDependencies,
    Pick<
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
  readonly start: StartState;
  readonly metrics: Pick<PartitionMetrics, 'steppedDown'>;
  readonly agreement: StateAgreement;
  /** Whether this replica has no work that requires the group to stay awake. */
  readonly isIdle: () => boolean;
  readonly proposalsInFlight: () => number;
  /** The error that stopped the replica; undefined while it runs. */
  readonly fault: () => Error | undefined;
  /** Role, leader or term have changed. `isLost`: this replica was the leader, and that term's leadership has ended. */
  readonly onLeadership: (isLost: boolean) => void;
}

export class ReplicaGroup {
  readonly followerSpace: FollowerSpace;
  readonly #parts: ReplicaGroupParts;
  readonly #partitionId: PartitionId;
  readonly #core: RaftCore;
  readonly #driver: CoreDriver;
  readonly #storageFaults: StorageFaults;
  readonly #transfer: GracefulTransfer;
  readonly #confDurability = new ConfDurability(() => this.#core);
  readonly #leadershipWatchers = new Watchers();
  #confHistory: ConfHistory;
  #leadership: Leadership;
  /** Whether this replica has led, so that followers may have quiesced under it. */
  #hasLed = false;
  #hasBegun = false;

  constructor(parts: ReplicaGroupParts) {
    this.#parts = parts;
    const { environment, host, options, start, watermarks, observer, metrics } = parts;
    this.#partitionId = parts.log.partitionId;
    this.#confHistory = new ConfHistory(watermarks.applied, start.confState);
    // Constructing the replica can still fail on a corrupt store, so loads that finish before `begin` are ignored.
    const log = new LoadingLog(parts.log, {
      onLoaded: () => this.#hasBegun && this.#driver.report(() => this.#core.onLogLoaded()),
      onFailed: (error) => this.#hasBegun && parts.onFault(error),
    });
    this.#core = makeCore(parts, { ...start, log, applied: watermarks.applied }, parts.isIdle);
    this.followerSpace = new FollowerSpace({ raftStatus: () => this.raftStatus, ...parts });
    this.#storageFaults = new StorageFaults({
      core: this.#core,
      host,
      watermarks,
      agreement: parts.agreement,
      electionTicks: options.electionTicks,
      logger: environment.logger,
      onSteppedDown: (fault) => {
        metrics.steppedDown(fault);
        observer?.onSteppedDown(fault);
        this.#withdraw();
      },
    });
    this.#leadership = { role: this.#core.role, leader: this.#core.leader, term: this.#core.term };
    this.#driver = new CoreDriver({
      core: this.#core,
      log: parts.log,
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
    this.#transfer = new GracefulTransfer({
      partitionId: this.#partitionId,
      clock: environment.clock,
      raftStatus: () => this.raftStatus,
      leadership: () => this.#leadership,
      fault: parts.fault,
      proposalsInFlight: parts.proposalsInFlight,
      transferInCore: (to) => this.transferLeader(to),
      onRefusing: () => this.#leadershipWatchers.wakeAll(),
    });
  }

  /** Call once the replica is fully constructed. */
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

  /** Faults of the node's disk, and stalled applies. */
  get storageFaults(): Pick<StorageFaults, 'diskFault' | 'isFull' | 'stall'> {
    return this.#storageFaults;
  }

  /** Whether proposals are rejected because leadership is being transferred. */
  get isTransferringLeadership(): boolean {
    return this.#transfer.isRefusing;
  }

  /** Whether this replica is the only voter. */
  get isSoleVoter(): boolean {
    return isOnlyVoter(this.#confHistory.latest, this.#parts.start.replicaId);
  }

  /** Whether this replica is the only voter, and has no learners either. */
  get isOnlyMember(): boolean {
    return this.isSoleVoter && membersOf(this.#confHistory.latest).length === 1;
  }

  /** The group's other members, the leader first. */
  get peers(): ReplicaId[] {
    const { leader } = this.#leadership;
    const others = membersOf(this.#confHistory.latest).filter((id) => id !== this.#parts.start.replicaId);
    return others.sort((a, b) => Number(b === leader) - Number(a === leader));
  }

  /** See `RaftCore.hearsLeader`. */
  get hearsLeader(): boolean {
    return this.#core.hearsLeader;
  }

  /** Whether the replica has quiesced. It needs no ticks until its group wakes. */
  get isQuiet(): boolean {
    return this.#core.isQuiet;
  }

  /** See {@link PartitionReplica.linkRoom}. */
  linkRoom(bytes: number): number {
    const { backlogTo } = this.#parts.host;
    const hasBacklog = this.#confHistory.latest.voters.some((voter) => backlogTo(voter) !== undefined);
    // A stopped replica refuses the append, which the sender must not wait for.
    if (!hasBacklog || this.#parts.fault() !== undefined) return Infinity;
    return linkRoom(this.#core.status(), backlogTo, bytes);
  }

  /** Runs an event that may cause the core to produce output. See `CoreDriver.report`. */
  report(event: () => void): void {
    this.#driver.report(event);
  }

  /** Must be called inside `report`. */
  tick(): void {
    this.#core.tick();
    if (this.#core.isMute) this.#withdraw();
    this.#storageFaults.tick();
    this.#confDurability.tick(this.#parts.watermarks.applied);
  }

  deliver(message: RaftMessage): void {
    if (message.type === 'append' && !this.followerSpace.accepts(message)) return;
    this.#driver.report(() => this.#core.step(message));
  }

  /** Messages sent to another replica of the group may be lost. */
  peerUnreachable(replicaId: ReplicaId): void {
    this.#driver.report(() => this.#core.onUnreachable(replicaId));
  }

  /** A node has sent no heartbeat for `ticks`, or has changed its epoch. Also called for former members' nodes. */
  nodeSilent(nodeId: NodeId, ticks: number): void {
    const { nodeHeartbeats } = this.#parts.host;
    const isSilent = (member: ReplicaId): boolean => (nodeHeartbeats?.nodeOf(member) ?? nodeId) === nodeId;
    if (this.isQuiet) this.#driver.report(() => this.#core.onSilence(isSilent, ticks));
  }

  /** Must be called inside `report`. */
  applied(lsn: Lsn): void {
    this.#core.onApplied(lsn);
    this.#campaignAsSoleVoter();
  }

  /** @throws LogboomError NOT_LEADER, QUEUE_FULL, DISK_FULL, BATCH_TOO_LARGE, PARTITION_STOPPED */
  propose(command: Uint8Array): { readonly lsn: Lsn; readonly term: Term } {
    const result = this.#request(() => this.#core.propose([command]));
    if (!result.ok) throw refused(this.#partitionId, result);
    this.#driver.onProposed(command.length);
    return { lsn: result.lastLsn, term: result.term };
  }

  /** @throws LogboomError NOT_LEADER, QUEUE_FULL, DISK_FULL, PARTITION_STOPPED */
  proposeConfChange(change: ConfChange): Lsn {
    const result = this.#request(() => this.#core.proposeConfChange(change));
    if (!result.ok) throw refused(this.#partitionId, result);
    return result.lastLsn;
  }

  /** Returns the configuration in force after the entry. A replay returns the same one again. */
  applyConfChange(entry: RaftEntry): ConfState {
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

  /**
   * Starts a leadership transfer at once. It can fail silently, so the caller must check `leadership`. Appends in flight
   * may fail with LEADERSHIP_LOST; `handOver` avoids that.
   *
   * @throws LogboomError NOT_LEADER, INVALID_ARGUMENT (no voter), PARTITION_STOPPED
   */
  transferLeader(to: ReplicaId): void {
    const result = this.#request(() => this.#core.transferLeader(to));
    if (!result.ok && result.reason !== 'forwarded') throw refused(this.#partitionId, result);
  }

  /** See {@link GracefulTransfer.run}. */
  handOver(to: ReplicaId, options: TransferOptions): Promise<void> {
    return this.#transfer.run(to, options);
  }

  watchLeadership(onChange: () => void): () => void {
    return this.#leadershipWatchers.watch(0, onChange);
  }

  /** Resolves when all pending log writes are durable, or the replica has stopped. Call only while installing. */
  logSettled(): Promise<void> {
    return this.#driver.settled();
  }

  /** Whether state and log may be replaced. @throws LogboomError PARTITION_STOPPED */
  beginSnapshot(start: LogStart): boolean {
    return this.#request(() => this.#core.beginSnapshot(start));
  }

  /** Resets the core and the configuration history to an installed snapshot. Must be called inside `report`. */
  installed(start: LogStart): void {
    this.#confHistory = new ConfHistory(start.lsn, start.confState);
    const isTaken = this.#core.onSnapshotDone(start);
    assert(isTaken, () => `the core does not take the snapshot at LSN ${start.lsn} that it had agreed to`);
    this.#driver.schedulePump();
  }

  /** @throws LogboomError PARTITION_STOPPED */
  #request<Value>(call: () => Value): Value {
    const result = this.#driver.request(call);
    if (result === undefined) throw partitionStopped(this.#partitionId, this.#parts.fault() ?? shuttingDown());
    return result.value;
  }

  /**
   * A sole voter need not wait for an election timeout. At startup the core may refuse to campaign until the committed
   * entries above the store's LSN are applied, because they can contain a configuration change. So this is retried
   * after every apply group.
   */
  #campaignAsSoleVoter(): void {
    if (this.#leadership.leader === 0 && this.isSoleVoter && this.#core.role === 'follower') this.#core.campaign();
  }

  /** Changes the node's epoch if this replica has led, as it can no longer wake its followers (src/core/raft/quiet.ts). */
  #withdraw(): void {
    if (this.#hasLed) this.#parts.host.nodeHeartbeats?.withdraw();
    this.#hasLed = this.#core.role === 'leader';
  }

  #onLeadership(leadership: Leadership): void {
    const before = this.#leadership;
    const isLost = before.role === 'leader' && (leadership.role !== 'leader' || leadership.term !== before.term);
    this.#leadership = leadership;
    this.#hasLed ||= leadership.role === 'leader';
    const { logger } = this.#parts.environment;
    logger.debug('leadership', { partition: this.#partitionId, ...leadership });
    this.#parts.onLeadership(isLost);
    this.#leadershipWatchers.wakeAll();
  }
}

/**
 * Tells a leader's senders to slow down when the links that its entries must cross are full.
 *
 * Returns how many more bytes the links to a quorum take, as seen by an append of `bytes`. A slow follower holds up
 * nobody while the others are a quorum.
 */
export function linkRoom(
  { id, role, offeredLsn, progress, confState }: RaftStatus,
  backlogTo: (replicaId: ReplicaId) => LinkBacklog | undefined,
  bytes: number,
): number {
  if (role !== 'leader') return Infinity;
  const isInStep = (replica: ReplicaId): boolean =>
    replica === id ||
    progress.some((each) => each.replica === replica && each.state === 'replicate' && each.next > offeredLsn);
  // If a link whose node is behind in other partitions counted too, the leader could commit some partitions by one
  // follower and the rest by the other. Both would then fall further behind for as long as the load lasts.
  const isLevel = (replica: ReplicaId): boolean => isInStep(replica) && backlogTo(replica)?.isCatchingUp !== true;
  const counts = isQuorum(confState, isLevel) ? isLevel : isInStep;
  return jointReached(confState.voters, confState.votersOutgoing, (replica) => {
    if (!counts(replica)) return 0;
    const backlog = backlogTo(replica);
    return backlog === undefined || bytes <= backlog.passingBytes ? Infinity : backlog.roomBytes;
  });
}
