/** One replica: its Raft group member, log, apply processor, state store and snapshots. */
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import type { Lsn, NodeId, PartitionId, ReplicaId, Term } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { PurgeProgress } from '../../../lib/base/ports/purge.js';
import type { StateMachine, StateReader } from '../../../lib/base/state-machine.js';
import { membersOf } from '../../raft/index.js';
import type { ConfChange, ConfState, Entry, LogStart, RaftStatus, WireMessage } from '../../raft/types.js';
import type { StateStore, StateStoreStats } from '../../state-store/index.js';
import type { PartitionLog } from '../../wal/types.js';
import type { ArchiveState } from '../common/archive-state.js';
import { highestReplicaId, highestReplicaKey } from '../common/conf-state.js';
import type { TransferOptions } from '../consensus/leadership-transfer.js';
import { LogTrimming } from '../archive/log-trimming.js';
import { partitionMetrics, type PartitionMetrics } from '../common/metrics.js';
import type { ReplicaObserver } from '../common/observer.js';
import { Processor } from '../apply/processor.js';
import { leadershipLost, notApplied, notLeader, partitionStopped, shuttingDown } from '../common/errors.js';
import { ReplicaGroup } from '../consensus/replica-group.js';
import type { ReplicaOptions, ReplicaParts } from './replica-options.js';
import { ReplicaProposals, type PendingProposals } from './replica-proposals.js';
import { ReplicaReads } from './replica-reads.js';
import { ReplicaSnapshots } from './replica-snapshots.js';
import { checkFit, observeStart, startWatermarks, StoreGenerations } from './replica-start.js';
import { SnapshotHost } from './snapshot-host.js';
import { holdsText } from '../common/trim-holds.js';
import type { Applied, PartitionReplica, ProposalOptions, ReplicaStatus, TrimOutcome } from '../common/types.js';
import type { ReplicaVerification, VerificationProgress } from '../common/types.js';
import { verifyReplica } from './replica-verification.js';
import { Watchers } from '../common/watchers.js';
import { statusOf, type Watermarks, type WatermarkValues } from '../common/watermarks.js';
import type { ReplicaHost } from '../common/replica-host.js';
import { startState } from '../consensus/core-start.js';
import { ReplicaSegments } from '../segments/replica-segments.js';
import { SegmentFiles, segmentsDirectory } from '../segments/segment-files.js';
import { isSegmentRequest } from '../segments/segment-messages.js';
import { AppliedWaiters } from '../apply/applied-reads.js';

/**
 * Assembles a replica's components, and is their interface to the node. It reports events of the state store and of
 * snapshots to the Raft group.
 *
 * Any failure here, other than that of a request, means a broken invariant or a failed WAL, and stops the replica. A
 * stopped replica no longer drives the core, applies, sends or acknowledges. Requests fail with the cause.
 */
export class Replica<Result, Machine extends StateMachine<Result>> implements PartitionReplica<Result, Machine> {
  readonly partitionId: PartitionId;
  readonly replicaId: ReplicaId;
  /** The store's applied LSN and the log's last LSN at open. The entries between them are replayed. */
  readonly replayed: { readonly from: Lsn; readonly to: Lsn };
  readonly segments: ReplicaSegments;
  readonly #machine: Machine;
  readonly #nodeId: NodeId;
  readonly #environment: Environment;
  readonly #options: ReplicaOptions;
  readonly #host: ReplicaHost;
  readonly #log: PartitionLog;
  readonly #group: ReplicaGroup;
  readonly #metrics: PartitionMetrics;
  readonly #watermarks: Watermarks;
  readonly #snapshots: ReplicaSnapshots<Result, Machine>;
  readonly #trimming: LogTrimming;
  readonly #processor: Processor<Result>;
  readonly #proposals: ReplicaProposals<Result>;
  readonly #reads: ReplicaReads;
  readonly #watchers = new Watchers();
  readonly #caughtUpWaiters = new AppliedWaiters();
  /** Allocated once, because it is called about twenty times a second. */
  readonly #tickNow = (): void => {
    this.#group.tick();
    if (this.#group.leadership.role !== 'leader') this.#reads.tick();
  };
  #fault: Error | undefined;
  readonly #observer: ReplicaObserver | undefined;

  private constructor(
    parts: ReplicaParts<Result, Machine>,
    store: StateStore,
    stores: StoreGenerations,
    files: SegmentFiles,
  ) {
    this.partitionId = parts.log.partitionId;
    this.#machine = parts.machine;
    this.#nodeId = parts.nodeId;
    this.#environment = parts.environment;
    this.#options = parts.options;
    this.#host = parts.host;
    this.#log = parts.log;
    const unarchivedBytes = parts.repository && ((): number => this.unarchivedBytes);
    this.#metrics = partitionMetrics(parts.environment.metrics, this.partitionId, unarchivedBytes);
    const start = startState(parts.log, store);
    this.replayed = { from: store.appliedLsn, to: parts.log.lastLsn };
    this.replicaId = start.replicaId;
    this.#observer = observeStart(parts, start, store);
    this.#watermarks = startWatermarks(parts.log, store);
    this.#group = new ReplicaGroup({
      surroundings: parts,
      start,
      watermarks: this.#watermarks,
      observer: this.#observer,
      metrics: this.#metrics,
      agreement: () => this.#snapshots.agreement,
      isIdle: () => this.#isIdle,
      isInstalling: () => this.#snapshots.isInstalling,
      proposalsUnderWay: () => this.#proposals.pending.items,
      fault: () => this.#fault,
      onAppliable: (lsn) => this.#processor.advanceTo(lsn),
      onReadConfirmed: (read) => this.#reads.confirmed(read),
      onReadDropped: (context) => this.#reads.dropped(context),
      onSnapshotNeeded: (from) => this.#snapshots.onSnapshotNeeded(from),
      onLeadership: (isLost) => this.#onLeadership(isLost),
      onFault: (error) => this.fail(error),
    });
    this.#proposals = new ReplicaProposals({
      partitionId: this.partitionId,
      options: parts.options,
      clock: parts.environment.clock,
      metrics: this.#metrics,
      group: this.#group,
      stopped: () => this.stopped,
      heldUp: () => this.#processor.heldUp,
      appendsRefused: () => parts.host.appendsRefused(),
    });
    this.#reads = new ReplicaReads({
      partitionId: this.partitionId,
      options: parts.options,
      random: parts.environment.random,
      log: parts.log,
      watermarks: this.#watermarks,
      leadership: () => this.#group.leadership,
      isOnlyMember: () => this.isSoleVoter && membersOf(this.confState).length === 1,
      request: (context) => this.#group.readIndex(context),
      forget: (context) => this.#group.forgetRead(context),
      heldUp: () => this.#processor.heldUp,
      isBootstrapping: () => this.#snapshots.isBootstrapping,
    });
    this.#processor = new Processor<Result>({
      environment: parts.environment,
      options: parts.options.processor,
      log: parts.log,
      machine: parts.machine,
      store,
      openStore: () => stores.open(),
      freeBytes: parts.freeBytes,
      watermarks: this.#watermarks,
      metrics: this.#metrics,
      events: {
        awaitRoom: () => parts.host.awaitRoom(),
        onConfChange: (entry) => this.#group.applyConfChange(entry),
        onApplied: (appliedLsn, topics) => this.#onApplied(appliedLsn, topics),
        onResult: (entry, result) => this.#onResult(entry, result),
        onPartitionCommand: (entry, command) => this.#snapshots.onCommand(entry, command),
        onHeldUp: (error) => this.#onHeldUp(error),
        onStoreReopened: (appliedLsn) => this.#observer?.onStoreReopened(appliedLsn),
        onFault: (error) => this.fail(error),
      },
    });
    this.segments = new ReplicaSegments({
      partitionId: this.partitionId,
      replicaId: this.replicaId,
      files,
      batchTools: parts.environment,
      cache: parts.segmentCache,
      coldCache: parts.coldCache,
      ask: parts.host.ask,
      peers: () => this.#peers,
      fromRepository: parts.repository && ((segment, signal) => this.#snapshots.readSegment(segment, signal)),
      remote: () => this.#snapshots.remoteSegments,
    });
    const snapshotted = new SnapshotHost({
      replicaId: this.replicaId,
      host: parts.host,
      log: parts.log,
      observer: this.#observer,
      watermarks: this.#watermarks,
      group: this.#group,
      proposals: this.#proposals,
      processor: this.#processor,
      isStopped: () => this.#fault !== undefined,
      awaitLinearizable: (signal) => this.awaitLinearizable(signal),
      trim: () => this.#trimming.trim(),
      installed: (from) => this.#installed(from),
      fail: (error) => this.fail(error),
    });
    this.#snapshots = new ReplicaSnapshots(parts, snapshotted, store, this.segments);
    this.#trimming = new LogTrimming({
      mode: parts.options.trimMode,
      hasRepository: parts.repository !== undefined,
      log: parts.log,
      watermarks: this.#watermarks,
      observer: this.#observer,
      confHistory: () => this.#group.confHistory,
      archive: () => this.#snapshots.archive,
      leaderHolds: () => this.#snapshots.holds,
      // Another member in the configuration implies another node, even if the node's own list lacks it.
      nodesKnown: () => Math.max(parts.host.nodesKnown(), membersOf(this.confState).length),
    });
    parts.log.setPersistedLsn(store.persistedLsn);
    stores.onPersisted = (persistedLsn) => this.#onPersisted(persistedLsn);
    stores.onFailed = (error) => this.#onStoreFailed(error);
  }

  /**
   * Opens the store, loads the machine, and starts the core. The only voter of its group campaigns at once.
   *
   * @throws LogboomError STATE_STORE_CORRUPT when store and log do not fit
   */
  static async open<Result, Machine extends StateMachine<Result>>(
    parts: ReplicaParts<Result, Machine>,
  ): Promise<Replica<Result, Machine>> {
    const files = await SegmentFiles.open(parts.environment, segmentsDirectory(parts.directory));
    const stores = new StoreGenerations(parts.openStore);
    const store = await stores.open();
    try {
      checkFit(parts.log, store);
      await parts.machine.load(store);
      const replica = new Replica<Result, Machine>(parts, store, stores, files);
      replica.#begin();
      return replica;
    } catch (error) {
      await store.close({ flush: false });
      throw error;
    }
  }

  /** @throws LogboomError PARTITION_STOPPED; STATE_STORE_FAILED while a reopened store is behind earlier reads */
  get machine(): Machine {
    this.#throwIfStopped();
    this.#processor.throwIfBehind();
    return this.#machine;
  }

  get reader(): StateReader {
    this.#throwIfStopped();
    return this.#processor.store;
  }

  served(bytes: number): void {
    this.#snapshots.servedBytes += bytes;
  }

  /** The store itself, for callers that flush it. */
  get store(): StateStore {
    return this.#processor.store;
  }

  /** Statistics for the flush scheduler. Available even while the store is being reopened. */
  get lastStats(): StateStoreStats {
    return this.#processor.storeStats;
  }

  /** The consensus core's own view of the group. */
  get raftStatus(): RaftStatus {
    return this.#group.raftStatus;
  }

  /** The configuration that is in force. */
  get confState(): ConfState {
    return this.#group.confHistory.latest;
  }

  /** The highest replica id that the configuration of the group ever had, as applied here. */
  get highestReplicaId(): ReplicaId {
    return highestReplicaId(this.reader.getIndex(highestReplicaKey), this.confState);
  }

  /** The error that requests get after the replica has stopped; undefined while it runs. */
  get stopped(): LogboomError | undefined {
    return this.#fault === undefined ? undefined : partitionStopped(this.partitionId, this.#fault);
  }

  get isLeader(): boolean {
    return this.#group.leadership.role === 'leader' && this.#fault === undefined;
  }

  /** Whether this leader rejects proposals because it is transferring leadership. */
  get isTransferringLeadership(): boolean {
    return this.isLeader && this.#group.isTransferringLeadership;
  }

  get leader(): ReplicaId {
    return this.#group.leadership.leader;
  }

  get hearsLeader(): boolean {
    return this.#group.hearsLeader;
  }

  get term(): Term {
    return this.#group.leadership.term;
  }

  get readsWaiting(): ReplicaReads['waiting'] {
    return this.#reads.waiting;
  }

  /** This leader's unapplied proposals. */
  get proposals(): Pick<PendingProposals<Result>, 'items' | 'bytes'> {
    return this.#proposals.pending;
  }

  get lsns(): WatermarkValues {
    return this.#watermarks;
  }

  /** Why the replica has stopped, or cannot lead or store; undefined if it is healthy or only waits for space. */
  get fault(): string | undefined {
    const { isFull, diskFault } = this.#group.storageFaults;
    return this.#fault?.message ?? (isFull ? undefined : diskFault);
  }

  /** Whether the disk is full. The replica serves its applied state, and resumes automatically when there is space. */
  get waitsForSpace(): boolean {
    return this.#group.storageFaults.isFull || this.#processor.heldUp?.reason === 'DISK_FULL';
  }

  get status(): ReplicaStatus {
    const { leadership, storageFaults } = this.#group;
    const { holds } = this.#trimming.decide();
    return {
      partitionId: this.partitionId,
      replicaId: this.replicaId,
      nodeId: this.#nodeId,
      role: this.#fault === undefined ? leadership.role : 'stopped',
      leader: leadership.leader,
      term: leadership.term,
      firstLsn: this.#log.firstLsn,
      ...statusOf(this.#watermarks),
      ...this.#snapshots.status,
      trimPoint: this.#log.durableTrimPoint,
      trimMode: this.#options.trimMode,
      trimHolds: holds,
      trimHeldBecause: holdsText(holds),
      stateHash: this.#processor.lastStore.stateHash,
      dirtyBytes: this.#processor.storeStats.dirtyBytes,
      fault: this.fault ?? storageFaults.diskFault ?? storageFaults.stall,
    };
  }

  propose(command: Uint8Array, options?: ProposalOptions): Promise<Applied<Result>> {
    return this.#proposals.propose(command, options);
  }

  /**
   * Proposes a configuration change on the leader, and returns its LSN. The change takes effect when it is applied,
   * unless the core finds it invalid.
   *
   * @throws LogboomError NOT_LEADER, QUEUE_FULL, DISK_FULL, PARTITION_STOPPED, SHUTTING_DOWN
   */
  proposeConfChange(change: ConfChange): Lsn {
    return this.#proposals.proposeConfChange(change);
  }

  /** See {@link PartitionReplica.snapshot}. */
  async snapshot(): Promise<ArchiveState> {
    this.#proposals.requireTaking();
    if (!this.isLeader) throw notLeader(this.partitionId, this.leader);
    return this.#snapshots.take();
  }

  /** See {@link PartitionReplica.trim}. */
  async trim({ dryRun }: { readonly dryRun: boolean }): Promise<TrimOutcome> {
    this.#proposals.requireTaking();
    if (!this.isLeader) throw notLeader(this.partitionId, this.leader);
    const mode = this.#options.trimMode;
    // In this mode the log is trimmed to the persisted LSN, which a flush advances.
    if (!dryRun && mode === 'persisted') {
      await this.flush();
      this.trimPersisted();
    }
    const proposal = mode === 'archived' ? await this.#snapshots.trim(dryRun) : undefined;
    const { trimPoint, holds } = this.#trimming.decide(proposal?.holds);
    const { archivedLsn } = this.#snapshots.archive;
    return { trimPoint: proposal?.trimPoint ?? trimPoint, archivedLsn, mode, holds, heldBecause: holdsText(holds) };
  }

  /**
   * Starts a leadership transfer at once. It can fail silently, so the caller must check `leader`. Appends in flight
   * may fail with LEADERSHIP_LOST; `handOver` avoids that.
   *
   * @throws LogboomError NOT_LEADER, INVALID_ARGUMENT (no voter), PARTITION_STOPPED
   */
  transferLeader(to: ReplicaId): void {
    this.#group.transferLeader(to);
  }

  /** See {@link LeadershipTransfer.run}. */
  handOver(to: ReplicaId, options: TransferOptions): Promise<void> {
    return this.#group.handOver(to, options);
  }

  watch(topic: number, onChange: () => void): () => void {
    return this.#watchers.watch(topic, onChange);
  }

  watchLeadership(onChange: () => void): () => void {
    return this.#group.watchLeadership(onChange);
  }

  async awaitLinearizable(signal?: AbortSignal): Promise<void> {
    this.#throwIfStopped();
    await this.#reads.linearizable(signal);
  }

  async awaitApplied(lsn: Lsn, signal?: AbortSignal): Promise<void> {
    this.#throwIfStopped();
    await this.#reads.atLeast(lsn, signal);
  }

  async verify(
    onProgress?: (progress: VerificationProgress) => void,
    signal?: AbortSignal,
  ): Promise<ReplicaVerification> {
    this.#throwIfStopped();
    const { files, remote } = this.segments;
    const isRemote = (sealLsn: number): boolean => remote.holds({ sealLsn });
    const parts = { store: this.#processor.store, machine: this.#machine, files, isRemote };
    const verification = await verifyReplica(parts, onProgress, signal);
    // The files of a replica that was removed meanwhile are gone, which is no damage.
    if (isLogboomError(this.#fault, 'SHUTTING_DOWN')) this.#throwIfStopped();
    return verification;
  }

  /** A running total of the bytes applied and sent to readers, which tells how busy the replica is. */
  get movedBytes(): number {
    return this.#processor.appliedBytes + this.#snapshots.servedBytes;
  }

  storeBytes(): Promise<number> {
    return this.#processor.store.sizeBytes();
  }

  /** Whether the replica has quiesced. It needs no ticks until its group wakes. */
  get isQuiet(): boolean {
    return this.#group.isQuiet;
  }

  tick(): void {
    this.#group.report(this.#tickNow);
  }

  /** A node has sent no heartbeat for `ticks`, or has changed its epoch. Also called for former members' nodes. */
  nodeSilent(nodeId: NodeId, ticks: number): void {
    this.#group.nodeSilent(nodeId, ticks);
  }

  sampleMetrics({ all }: { readonly all: boolean }): void {
    this.#metrics.sample(() => this.status, this.#watermarks, this.#group.leadership, all);
  }

  /** Catches up on trimming that a known second node had blocked. An idle partition has no flush to trigger it. */
  trimPersisted(): void {
    if (this.#options.trimMode === 'persisted') this.#group.report(() => this.#trimming.trim());
  }

  /** On a leader, requests a snapshot soon, so that the partition's entries can be trimmed from the WAL. */
  snapshotSoon(): void {
    this.#group.report(() => this.#snapshots.takeSoon());
  }

  /** Has the leader archive and trim as soon as it safely can, because this node's disk is running out. */
  askForSpace(): void {
    this.#group.report(() => this.#snapshots.askForSpace());
  }

  /** Has the leader archive and trim up to the LSN as soon as it safely can. */
  askToPurge(lsn: Lsn): void {
    this.#group.report(() => this.#snapshots.askToPurge(lsn));
  }

  purgeArchive(lsn: Lsn): PurgeProgress {
    return this.#snapshots.purge.onLeader(lsn, this.status);
  }

  /** See {@link ArchivePurge.onReplica}. */
  purgeUploads(lsn: Lsn): PurgeProgress {
    return this.#snapshots.purge.onReplica(lsn);
  }

  /** Bytes applied since the newest snapshot, as far as this process knows. */
  get unarchivedBytes(): number {
    return this.#snapshots.unarchivedBytes;
  }

  /** Answers another replica. @throws LogboomError as `SnapshotSender.answer` and `ReplicaSegments.answer` do */
  answerPeer(from: NodeId, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    if (isSegmentRequest(request)) return this.segments.answer(request, signal);
    return this.#snapshots.answerPeer(from, request, signal);
  }

  /** Deletes what an interrupted import has left. Answers false while one is under way. */
  discardImport(): Promise<boolean> {
    return this.#snapshots.discardImport();
  }

  sampleSnapshots(): void {
    this.#group.report(() => this.#snapshots.tick());
  }

  /** A message of another replica of the group. */
  deliver(message: WireMessage): void {
    if (message.type !== 'host') this.#group.deliver(message);
    else if (message.to === this.replicaId)
      this.#group.report(() => this.#snapshots.onMessage(message.from, message.payload));
  }

  /** Messages sent to another replica of the group may be lost. */
  peerUnreachable(replicaId: ReplicaId): void {
    this.#group.peerUnreachable(replicaId);
  }

  /**
   * Resolves when all entries that were in the log at startup are applied and a leader is known. Also resolves if the
   * replica stops, or if the replay reveals other voters, because further progress then depends on them.
   */
  caughtUp(): Promise<void> {
    // It may have stopped while other partitions were being opened.
    if (this.#fault !== undefined) return Promise.resolve();
    const lsn = this.#log.lastLsn;
    if (this.#watermarks.applied >= lsn && this.leader !== 0) return Promise.resolve();
    return this.#caughtUpWaiters.wait(lsn);
  }

  /**
   * Flushes the state store, then trims the log as far as the safety rules allow. After a failed flush the store is
   * reopened. A broken invariant stops the replica.
   */
  async flush(): Promise<Lsn> {
    this.#throwIfStopped();
    return this.#processor.lastStore.flush();
  }

  #onStoreFailed(error: Error): void {
    const store = this.#processor.lastStore;
    // Not awaited, because reopening can take as long as the disk stays full.
    if (isLogboomError(error, 'STATE_STORE_FAILED')) void this.#processor.reopenStore(store, error);
    else this.fail(error);
  }

  /** Rejects new proposals, and waits up to `timeoutMs` for those in flight. The rest fail with an unknown outcome. */
  async drain(timeoutMs: number): Promise<void> {
    await this.#proposals.drain(timeoutMs);
    this.#rejectProposals(shuttingDown());
  }

  /**
   * Flushes, unless the replica is being removed, and closes the store. Requests in flight fail with SHUTTING_DOWN. The
   * log stays open.
   */
  async stop({ flush }: { readonly flush: boolean } = { flush: true }): Promise<void> {
    if (!flush) this.#observer?.onDiscarded();
    this.#proposals.takeNoMore();
    this.#snapshots.halt(shuttingDown());
    this.segments.cold.stop(shuttingDown());
    // Halt the processor first, because an import may be waiting for a store that cannot be opened.
    this.#processor.halt();
    await this.#snapshots.ended();
    await this.segments.files.settled();
    await this.#processor.stop();
    if (flush && this.#fault === undefined) {
      await this.flush().catch((error: unknown) => {
        const facts = { error: String(error) };
        this.#environment.logger.warn('final state store flush failed; the next start replays more of the WAL', facts);
      });
    }
    this.#fault ??= shuttingDown();
    this.#endWaiting(shuttingDown());
    await this.#processor.lastStore.close({ flush: false });
  }

  /** Whether this replica is the only voter of its group. */
  get isSoleVoter(): boolean {
    return this.#group.isSoleVoter;
  }

  /**
   * Stops the replica after a fault. Waiting requests are rejected. Reads stop too, because after a broken invariant
   * even the applied state may be wrong.
   */
  fail(error: unknown): void {
    if (this.#fault !== undefined) return;
    const fault = error instanceof Error ? error : new Error(String(error));
    this.#fault = fault;
    this.#processor.halt();
    this.#snapshots.halt(partitionStopped(this.partitionId, fault));
    this.#observer?.onFault(fault);
    this.#environment.logger.error('partition stopped after a fault', { error: fault.message, stack: fault.stack });
    this.#endWaiting(partitionStopped(this.partitionId, fault));
    this.#host.onFault(this.partitionId, fault);
  }

  #begin(): void {
    // A trim point becomes durable only with a later write, so a crash may have lost the last one.
    this.#trimming.trim();
    this.#group.begin();
  }

  get #peers(): ReplicaId[] {
    const others = membersOf(this.confState).filter((id) => id !== this.replicaId);
    return others.sort((a, b) => Number(b === this.leader) - Number(a === this.leader));
  }

  /** Whether this replica has no work that requires the group to stay awake. */
  get #isIdle(): boolean {
    const isBusy = this.#proposals.pending.items > 0 || this.#snapshots.isBusy || this.#processor.heldUp !== undefined;
    return this.#watermarks.persisted === this.#watermarks.applied && !isBusy && this.#host.isSound();
  }

  #onPersisted(persistedLsn: Lsn): void {
    this.#group.report(() => {
      this.#watermarks.persistedAdvanced(persistedLsn);
      this.#observer?.onPersisted(persistedLsn);
      this.#log.setPersistedLsn(persistedLsn);
      this.#trimming.trim();
    });
  }

  #onApplied(appliedLsn: Lsn, topics: Iterable<number>): void {
    this.#group.report(() => {
      this.#observer?.onApplied(appliedLsn, this.#processor.lastStore.stateHash);
      this.#group.applied(appliedLsn);
      this.#reads.applied();
      this.#watchers.changed(topics);
      this.#settleCaughtUp();
    });
  }

  #onResult(entry: Entry, result: Result): void {
    this.#snapshots.onMachineCommand(entry);
    this.#proposals.pending.applied(entry.lsn, entry.term, result);
  }

  #onLeadership(isLost: boolean): void {
    if (isLost) this.#rejectProposals(leadershipLost());
    this.#snapshots.onLeadership();
    this.#settleCaughtUp();
  }

  /**
   * Releases the requests that wait for entries which cannot be applied, because they would otherwise wait for as long
   * as the disk is full. Appends fail with an unknown outcome. Reads get everything acknowledged so far, or fail and
   * must use another replica.
   */
  #onHeldUp(error: LogboomError): void {
    this.#rejectProposals(notApplied(error));
    this.#reads.applied();
  }

  #settleCaughtUp(): void {
    if (!this.isSoleVoter) this.#caughtUpWaiters.releaseAll();
    else if (this.leader !== 0) this.#caughtUpWaiters.applied(this.#watermarks.applied);
  }

  #rejectProposals(error: LogboomError): void {
    this.#proposals.pending.rejectAll(error);
    this.#snapshots.rejectAll(error);
  }

  /** A snapshot has replaced the state and the log. Resets the Raft side of the replica to it. */
  #installed(start: LogStart): void {
    this.#group.report(() => {
      this.#observer?.onInstalled(start, this.#processor.lastStore.stateHash);
      this.#group.installed(start);
      this.#reads.applied();
      this.#watchers.wakeAll();
      this.#settleCaughtUp();
    });
  }

  #endWaiting(error: LogboomError): void {
    this.#rejectProposals(error);
    this.#reads.rejectAll(error);
    this.#caughtUpWaiters.releaseAll();
    this.#watchers.wakeAll();
    this.#group.end();
  }

  #throwIfStopped(): void {
    if (this.stopped !== undefined) throw this.stopped;
  }
}
