/** A replica's interface to the node. replica-assembly.ts builds the components to which it delegates. */
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import type { Lsn, NodeId, PartitionId, ReplicaId, Term } from '../../../lib/base/ids.js';
import type { PurgeProgress, VersionsProgress } from '../../../lib/base/ports/purge.js';
import type { PastState, StateMachine, StateReader } from '../../../lib/base/state-machine.js';
import type { ConfChange, ConfState, RaftStatus, WireMessage } from '../../raft/types.js';
import type { StateStore, StateStoreStats } from '../../state-store/index.js';
import { LogComparison } from '../checkpoint/log-comparison.js';
import { isSampleRequest } from '../checkpoint/log-sample.js';
import type { ArchiveState } from '../common/archive-state.js';
import { highestReplicaId, highestReplicaKey } from '../common/conf-state.js';
import { notLeader } from '../common/errors.js';
import { holdsText } from '../common/trim-holds.js';
import type {
  Applied,
  PartitionReplica,
  ProposalOptions,
  ReplicaStatus,
  TrimOutcome,
  ReplicaVerification,
  VerificationProgress,
} from '../common/types.js';
import type { WatermarkValues } from '../common/watermarks.js';
import type { TransferOptions } from '../consensus/leadership-transfer.js';
import type { ReplicaSegments } from '../segments/replica-segments.js';
import { SegmentFiles, segmentsDirectory } from '../segments/segment-files.js';
import { isSegmentRequest } from '../segments/segment-messages.js';
import { LeftHistories } from '../archive/left-histories.js';
import { CorruptionHandover } from './corruption-handover.js';
import { answerSpareRequest, isSpareRequest } from './spare-replica.js';
import { answerVerifyRequest, isVerifyRequest } from './intact-peer.js';
import { answerRecordsRequest, askForRecords, isRecordsRequest } from './peer-records.js';
import { ReplicaAssembly } from './replica-assembly.js';
import { commandAt, pastState, type PastStateRequest } from './replica-history.js';
import type { ReplicaParts } from './replica-options.js';
import type { PendingProposals } from './replica-proposals.js';
import type { ReplicaReads } from './replica-reads.js';
import { checkFit, StoreGenerations } from './replica-start.js';
import { describeFault, replicaStatus } from './replica-status.js';
import { verifyReplica } from './replica-verification.js';

/** One replica: its Raft group member, log, apply processor, state store and snapshots. */
export class Replica<Result, Machine extends StateMachine<Result>> implements PartitionReplica<Result, Machine> {
  readonly partitionId: PartitionId;
  readonly replicaId: ReplicaId;
  /** The store's applied LSN and the log's last LSN at open. The entries between them are replayed. */
  readonly replayed: { readonly from: Lsn; readonly to: Lsn };
  readonly segments: ReplicaSegments;
  readonly #components: ReplicaAssembly<Result, Machine>;
  readonly leftHistories: LeftHistories;
  readonly #corruptionHandover: CorruptionHandover<Result, Machine>;
  readonly #logComparison: LogComparison;
  /** The closure is allocated once, because it is called about twenty times a second. */
  readonly #tickNow = (): void => {
    const { group, reads } = this.#components;
    group.tick();
    if (group.leadership.role !== 'leader') reads.tick();
  };

  private constructor(components: ReplicaAssembly<Result, Machine>) {
    this.#components = components;
    this.partitionId = components.partitionId;
    this.replicaId = components.replicaId;
    this.segments = components.segments;
    this.leftHistories = new LeftHistories(components.partitionId, components.parts.repository, (sealLsn) =>
      this.segments.remote.holds({ sealLsn }),
    );
    this.#corruptionHandover = new CorruptionHandover(components);
    this.#logComparison = new LogComparison({
      ...components.parts,
      replica: this,
      deliver: (message) => components.group.deliver(message),
    });
    this.replayed = { from: components.watermarks.applied, to: components.parts.log.lastLsn };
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
      const components = new ReplicaAssembly(parts, store, stores, files);
      const replica = new Replica(components);
      components.begin();
      return replica;
    } catch (error) {
      await store.close({ flush: false });
      throw error;
    }
  }

  /** @throws LogboomError PARTITION_STOPPED; STATE_STORE_FAILED while a reopened store is behind earlier reads */
  get machine(): Machine {
    const { lifecycle, processor, parts } = this.#components;
    lifecycle.throwIfStopped();
    processor.throwIfBehind();
    return parts.machine;
  }

  get reader(): StateReader {
    const { lifecycle, processor } = this.#components;
    lifecycle.throwIfStopped();
    return processor.store;
  }

  served(bytes: number): void {
    this.#components.snapshots.servedBytes += bytes;
  }

  /** The store itself, for callers that flush it. */
  get store(): StateStore {
    return this.#components.processor.store;
  }

  /** The statistics for the flush scheduler, which are available even while the store is being reopened. */
  get lastStats(): StateStoreStats {
    return this.#components.processor.storeStats;
  }

  /** The consensus core's own view of the group. */
  get raftStatus(): RaftStatus {
    return this.#components.group.raftStatus;
  }

  /** The configuration that is in force. */
  get confState(): ConfState {
    return this.#components.group.confHistory.latest;
  }

  /** The highest replica id that the configuration of the group ever had, as applied here. */
  get highestReplicaId(): ReplicaId {
    return highestReplicaId(this.reader.getIndex(highestReplicaKey), this.confState);
  }

  /** See `ReplicaLifecycle.stopped`. */
  get stopped(): LogboomError | undefined {
    return this.#components.lifecycle.stopped;
  }

  get isLeader(): boolean {
    const { group, lifecycle } = this.#components;
    return group.leadership.role === 'leader' && lifecycle.fault === undefined;
  }

  /** Whether this leader rejects proposals because it is transferring leadership. */
  get isTransferringLeadership(): boolean {
    return this.isLeader && this.#components.group.isTransferringLeadership;
  }

  get leader(): ReplicaId {
    return this.#components.group.leadership.leader;
  }

  get hearsLeader(): boolean {
    return this.#components.group.hearsLeader;
  }

  get confirmedAtMs(): number {
    return this.#components.confirmedAtMs;
  }

  get term(): Term {
    return this.#components.group.leadership.term;
  }

  get readsWaiting(): ReplicaReads['waiting'] {
    return this.#components.reads.waiting;
  }

  /** This leader's unapplied proposals. */
  get proposals(): Pick<PendingProposals<Result>, 'items' | 'bytes'> {
    return this.#components.proposals.pending;
  }

  get lsns(): WatermarkValues {
    return this.#components.watermarks;
  }

  /** See {@link describeFault}. */
  get fault(): string | undefined {
    const { group, lifecycle } = this.#components;
    return describeFault(group, lifecycle.fault);
  }

  /** Whether the disk is full. The replica serves its applied state, and resumes automatically when there is space. */
  get waitsForSpace(): boolean {
    const { group, processor } = this.#components;
    return group.storageFaults.isFull || processor.heldUp?.reason === 'DISK_FULL';
  }

  get status(): ReplicaStatus {
    return replicaStatus(this.#components, this.#components.lifecycle.fault);
  }

  propose(command: Uint8Array, options?: ProposalOptions): Promise<Applied<Result>> {
    return this.#components.proposals.propose(command, options);
  }

  /**
   * Proposes a configuration change on the leader, and returns its LSN. The change takes effect when it is applied,
   * unless the core finds it invalid.
   *
   * @throws LogboomError NOT_LEADER, QUEUE_FULL, DISK_FULL, PARTITION_STOPPED, SHUTTING_DOWN
   */
  proposeConfChange(change: ConfChange): Lsn {
    return this.#components.proposals.proposeConfChange(change);
  }

  /** See {@link PartitionReplica.snapshot}. */
  async snapshot(): Promise<ArchiveState> {
    const { proposals, snapshots } = this.#components;
    proposals.requireTaking();
    if (!this.isLeader) throw notLeader(this.partitionId, this.leader);
    return snapshots.take();
  }

  /** See {@link PartitionReplica.trim}. */
  async trim({ dryRun }: { readonly dryRun: boolean }): Promise<TrimOutcome> {
    const { proposals, parts, snapshots, trimming } = this.#components;
    proposals.requireTaking();
    if (!this.isLeader) throw notLeader(this.partitionId, this.leader);
    const mode = parts.options.trimMode;
    // In this mode the log is trimmed to the persisted LSN, which a flush advances.
    if (!dryRun && mode === 'persisted') {
      await this.flush();
      this.trimPersisted();
    }
    const proposal = mode === 'archived' ? await snapshots.trim(dryRun) : undefined;
    const { trimPoint, holds } = trimming.decide(proposal?.holds);
    const { archivedLsn } = snapshots.archive;
    return { trimPoint: proposal?.trimPoint ?? trimPoint, archivedLsn, mode, holds, heldBecause: holdsText(holds) };
  }

  /**
   * Starts a leadership transfer at once. It can fail silently, so the caller must check `leader`. Appends in flight
   * may fail with LEADERSHIP_LOST; `handOver` avoids that.
   *
   * @throws LogboomError NOT_LEADER, INVALID_ARGUMENT (no voter), PARTITION_STOPPED
   */
  transferLeader(to: ReplicaId): void {
    this.#components.group.transferLeader(to);
  }

  /** See {@link GracefulTransfer.run}. */
  handOver(to: ReplicaId, options: TransferOptions): Promise<void> {
    return this.#components.group.handOver(to, options);
  }

  watch(topic: number, onChange: () => void): () => void {
    return this.#components.events.watch(topic, onChange);
  }

  watchLeadership(onChange: () => void): () => void {
    return this.#components.group.watchLeadership(onChange);
  }

  awaitLinearizable(signal?: AbortSignal): Promise<void> {
    return this.#components.awaitLinearizable(signal);
  }

  async awaitApplied(lsn: Lsn, signal?: AbortSignal): Promise<void> {
    const { lifecycle, reads } = this.#components;
    lifecycle.throwIfStopped();
    await reads.atLeast(lsn, signal);
  }

  async verify(
    onProgress?: (progress: VerificationProgress) => void,
    signal?: AbortSignal,
  ): Promise<ReplicaVerification> {
    const { lifecycle, processor, parts } = this.#components;
    lifecycle.throwIfStopped();
    const { files, remote } = this.segments;
    const isRemote = (sealLsn: number): boolean => remote.holds({ sealLsn });
    const stored = { store: processor.store, machine: parts.machine, files, isRemote };
    const verification = await verifyReplica(stored, onProgress, signal);
    // If the replica was removed meanwhile, its missing files must not be reported as damage.
    if (isLogboomError(lifecycle.fault, 'SHUTTING_DOWN')) lifecycle.throwIfStopped();
    return verification;
  }

  findCorruption(): Promise<string | undefined> {
    return this.#components.processor.lastStore.findCorruption();
  }

  /** See {@link CorruptionHandover.step}. */
  handOverIfCorrupt(): Promise<boolean> {
    return this.stopped === undefined ? this.#corruptionHandover.step() : Promise.resolve(false);
  }

  /** See {@link pastState}. */
  pastState(request: PastStateRequest): Promise<PastState | undefined> {
    const { log, repository } = this.#components.parts;
    return pastState(log, () => repository?.archive(this.partitionId), request);
  }

  /** See {@link commandAt}. */
  commandAt(lsn: Lsn): Promise<Uint8Array | undefined> {
    return commandAt(this.#components.parts.log, lsn);
  }

  /** See {@link askForRecords}. */
  recordsOfPeer(to: ReplicaId, lsn: Lsn, signal: AbortSignal): Promise<Uint8Array | undefined> {
    return askForRecords(this.#components.parts.host.ask, { partitionId: this.partitionId, to, lsn }, signal);
  }

  /** An object's absence proves nothing without this. @throws LogboomError REPOSITORY_MISMATCH, REPOSITORY_UNAVAILABLE */
  async requireOwnRepository(signal: AbortSignal): Promise<void> {
    await this.#components.parts.repository?.archive(this.partitionId).requireSameRepository({ signal });
  }

  /** A running total of the bytes applied and sent to readers, which tells how busy the replica is. */
  get movedBytes(): number {
    const { processor, snapshots } = this.#components;
    return processor.appliedBytes + snapshots.servedBytes;
  }

  async storeBytes(): Promise<number> {
    return this.#components.processor.store.sizeBytes();
  }

  /** Whether the replica has quiesced. It needs no ticks until its group wakes. */
  get isQuiet(): boolean {
    return this.#components.group.isQuiet;
  }

  tick(): void {
    this.#components.group.report(this.#tickNow);
  }

  /** A node has sent no heartbeat for `ticks`, or has changed its epoch. Also called for former members' nodes. */
  nodeSilent(nodeId: NodeId, ticks: number): void {
    this.#components.group.nodeSilent(nodeId, ticks);
  }

  sampleMetrics({ all }: { readonly all: boolean }): void {
    const { metrics, watermarks, group } = this.#components;
    metrics.sample(() => this.status, watermarks, group.leadership, all);
  }

  /** Catches up on trimming that a known second node had blocked. An idle partition has no flush to trigger it. */
  trimPersisted(): void {
    const { parts, group, trimming } = this.#components;
    if (parts.options.trimMode === 'persisted') group.report(() => trimming.trim());
  }

  /** On a leader, requests a snapshot soon, so that the partition's entries can be trimmed from the WAL. */
  snapshotSoon(): void {
    const { group, snapshots } = this.#components;
    group.report(() => snapshots.takeSoon());
  }

  /** Asks the leader to archive and trim as soon as it safely can, because this node's disk is running out. */
  askForSpace(): void {
    const { group, snapshots } = this.#components;
    group.report(() => snapshots.askForSpace());
  }

  /** Asks the leader to archive and trim up to the LSN as soon as it safely can. */
  askToPurge(lsn: Lsn): void {
    const { group, snapshots } = this.#components;
    group.report(() => snapshots.askToPurge(lsn));
  }

  purgeArchive(lsn: Lsn): PurgeProgress {
    return this.#components.snapshots.purge.onLeader(lsn, this.status);
  }

  purgeVersions(lsn: Lsn): VersionsProgress {
    return this.#components.snapshots.purge.ofVersions(lsn);
  }

  /** See {@link ArchivePurge.onReplica}. */
  purgeUploads(lsn: Lsn): PurgeProgress {
    return this.#components.snapshots.purge.onReplica(lsn);
  }

  /** Bytes applied since the newest snapshot, as far as this process knows. */
  get unarchivedBytes(): number {
    return this.#components.snapshots.unarchivedBytes;
  }

  /**
   * Responds to another replica's request. @throws LogboomError as `SnapshotSender.answer` and `ReplicaSegments.answer`
   * do
   */
  answerPeer(from: NodeId, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    if (isSampleRequest(request)) return this.#logComparison.answer(request, signal);
    if (isVerifyRequest(request)) return answerVerifyRequest(this, request, signal);
    if (isRecordsRequest(request)) return answerRecordsRequest(this, request, signal);
    if (isSpareRequest(request)) return answerSpareRequest(this.#components, request, signal);
    if (isSegmentRequest(request)) return this.segments.answer(request, signal);
    return this.#components.snapshots.answerPeer(from, request, signal);
  }

  /** Deletes the files of an interrupted import. Returns false while an import is in progress. */
  discardImport(): Promise<boolean> {
    return this.#components.snapshots.discardImport();
  }

  sampleSnapshots(): void {
    const { group, snapshots } = this.#components;
    group.report(() => snapshots.tick());
  }

  /** Delivers a message from another replica of the group. */
  deliver(message: WireMessage): void {
    const { group, snapshots } = this.#components;
    if (message.type !== 'host') this.#logComparison.receive(message);
    else if (message.to === this.replicaId) {
      group.report(() => {
        group.followerSpace.onMessage(message.from, message.payload);
        snapshots.onMessage(message.from, message.payload);
      });
    }
  }

  /** Messages sent to another replica of the group may be lost. */
  peerUnreachable(replicaId: ReplicaId): void {
    this.#components.group.peerUnreachable(replicaId);
  }

  /**
   * Resolves when all entries that were in the log at startup are applied and a leader is known. Also resolves if the
   * replica stops, or if the replay reveals other voters, because further progress then depends on them.
   */
  caughtUp(): Promise<void> {
    const { lifecycle, events } = this.#components;
    // The replica may have stopped while other partitions were being opened.
    if (lifecycle.fault !== undefined) return Promise.resolve();
    return events.caughtUp();
  }

  /** See `ReplicaLifecycle.flush`. */
  flush(): Promise<Lsn> {
    return this.#components.lifecycle.flush();
  }

  /** See `ReplicaLifecycle.drain`. */
  drain(timeoutMs: number): Promise<void> {
    return this.#components.lifecycle.drain(timeoutMs);
  }

  /** See `ReplicaLifecycle.stop`. */
  stop(options: { readonly flush: boolean } = { flush: true }): Promise<void> {
    this.#corruptionHandover.stop();
    this.#logComparison.stop();
    return this.#components.lifecycle.stop(options);
  }

  /** Whether this replica is the only voter of its group. */
  get isSoleVoter(): boolean {
    return this.#components.group.isSoleVoter;
  }

  /** See `ReplicaLifecycle.fail`. */
  fail(error: unknown): void {
    this.#components.lifecycle.fail(error);
  }
}
