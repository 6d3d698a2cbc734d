/** The snapshot side of a replica: archiving, fetching a snapshot, and installing it. */
import { assert } from '../../../lib/base/assert.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { noReplica, type Lsn, type NodeId, type ReplicaId, type Term } from '../../../lib/base/ids.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { nextInteger } from '../../../lib/base/ports/random.js';
import type { SegmentRef } from '../../../lib/base/ports/segment-codec.js';
import type { StateMachine, StateReader } from '../../../lib/base/state-machine.js';
import { isQuorum } from '../../raft/index.js';
import type { RaftEntry, LogStart, RaftStatus } from '../../raft/types.js';
import { readProgress } from '../../snapshot/index.js';
import { ArchivePurge } from '../archive/archive-purge.js';
import { ArchivedSegments } from '../archive/archived-segments.js';
import { RemoteReads } from '../archive/remote-reads.js';
import { Archiver, type PinnedCheckpoint } from '../archive/archiver.js';
import type { ArchivingContext } from '../archive/archiving-context.js';
import { BootstrapHolds } from '../archive/bootstrap-holds.js';
import { CheckpointResponder } from '../archive/checkpoint-responder.js';
import { CommittedArchive } from '../archive/committed-archive.js';
import { EvictionProof } from '../archive/eviction-proof.js';
import { GarbageCollection } from '../archive/garbage-collection.js';
import { HistoryGuard } from '../archive/history-guard.js';
import { SnapshotSchedule } from '../archive/snapshot-schedule.js';
import { SpacePressure } from '../archive/space-pressure.js';
import { TrimProposer } from '../archive/trim-proposer.js';
import { UnarchivedAge } from '../archive/unarchived-age.js';
import { VoterAccess } from '../archive/voter-access.js';
import type { ArchiveState } from '../common/archive-state.js';
import { archivingMetrics } from '../common/archiving-metrics.js';
import { Bootstrap } from '../install/bootstrap.js';
import {
  finishInstallation,
  markReady,
  prepareInstallation,
  removeStaging,
  stagingDirectory,
  syncRemovals,
  type ImportedStart,
} from '../install/installation.js';
import { encodePartitionCommand, type PartitionCommand } from '../common/partition-command.js';
import { repositoryFirst, segmentTarget } from '../install/segment-target.js';
import type { ReplicaSegments } from '../segments/replica-segments.js';
import { SnapshotReceiver } from '../install/snapshot-receiver.js';
import { leadershipLost } from '../common/errors.js';
import type { ReplicaParts } from './replica-options.js';
import { SnapshotSender } from '../install/snapshot-sender.js';
import type { SnapshotHost } from './snapshot-host.js';
import { StateAgreement } from '../checkpoint/state-agreement.js';
import { StateComparison } from '../checkpoint/state-comparison.js';
import { isFencing } from '../common/state-errors.js';
import type { TrimHold } from '../common/trim-holds.js';
import type { TrimProposal } from '../archive/trim.js';
import type { ReplicaStatus } from '../common/types.js';
import { PendingProposals } from './replica-proposals.js';

export class ReplicaSnapshots<Result, Machine extends StateMachine<Result>> {
  readonly remoteSegments: RemoteReads;
  readonly purge: ArchivePurge;
  readonly #parts: ReplicaParts<Result, Machine>;
  readonly #replica: SnapshotHost;
  readonly #agreement: StateAgreement;
  readonly #stopping = new AbortController();
  readonly #committed: CommittedArchive;
  readonly #bootstrapHolds: BootstrapHolds;
  readonly #age: UnarchivedAge;
  readonly #pressure: SpacePressure;
  readonly #schedule: SnapshotSchedule;
  readonly #collection: GarbageCollection;
  readonly #history: HistoryGuard;
  readonly #archiver: Archiver;
  readonly #archivedSegments: ArchivedSegments;
  readonly #trimProposer: TrimProposer;
  readonly #responder: CheckpointResponder;
  readonly #bootstrap: Bootstrap;
  readonly #sender: SnapshotSender;
  readonly #comparison: StateComparison;
  readonly #checkpoints = new PendingProposals<PinnedCheckpoint>({ itemsMax: 16, bytesMax: 1 << 20 });
  readonly #archives = new PendingProposals<undefined>({ itemsMax: 16, bytesMax: 1 << 20 });
  readonly #lastLsnAtStart: Lsn;
  readonly #endWatch: () => void;
  #isInstalling = false;
  /** Total bytes sent to readers. */
  servedBytes = 0;

  constructor(
    parts: ReplicaParts<Result, Machine>,
    replica: SnapshotHost,
    reader: StateReader,
    segments: ReplicaSegments,
  ) {
    this.#parts = parts;
    this.#replica = replica;
    const { environment, options, repository, log, machine } = parts;
    this.#lastLsnAtStart = log.lastLsn;
    this.#endWatch = parts.throttle.watch(() => replica.appliedBytes + this.servedBytes);
    const metrics = archivingMetrics(environment.metrics, log.partitionId);
    this.#agreement = new StateAgreement({
      partitionId: log.partitionId,
      environment,
      replica,
      agreementMs: options.archiving.agreementMs,
    });
    const { partitionId } = log;
    const { signal } = this.#stopping;
    const propose = (archive: ArchiveState): Promise<void> => this.#proposeArchive(archive);
    this.#committed = new CommittedArchive({ partitionId, propose, signal }, reader);
    const context: ArchivingContext = {
      partitionId,
      environment,
      options: options.archiving,
      replica,
      agreement: this.#agreement,
      committed: this.#committed,
      repository,
      trims: options.trimMode === 'archived',
      jitter: 0.8 + nextInteger(environment.random, 400) / 1000,
      signal,
    };
    this.#bootstrapHolds = new BootstrapHolds(options.archiving.bootstrapHoldMs);
    this.#age = new UnarchivedAge({ ...context, log, timeOf: (command) => machine.timeOf?.(command) });
    if (repository !== undefined) this.#age.beginAt(reader.appliedLsn);
    this.#pressure = new SpacePressure(context, (demandedLsn) => this.#onPressed(demandedLsn));
    const history = new HistoryGuard({
      ...context,
      isRestarted: log.lastLsn > 0,
      getIndex: (key) => replica.store.getIndex(key),
      propose: (claim) => this.#proposeCommand({ type: 'claim', ...claim }, this.#archives),
      awaitLinearizable: (waiting) => replica.awaitLinearizable(waiting),
    });
    this.#history = history;
    this.#collection = new GarbageCollection({
      ...context,
      history,
      bootstrapHolds: this.#bootstrapHolds,
      onDamagedSegment: (id) => this.#archivedSegments.suspect(id),
    });
    this.#schedule = new SnapshotSchedule({
      ...context,
      age: this.#age,
      pressure: this.#pressure,
      collection: this.#collection,
    });
    this.#responder = new CheckpointResponder({ ...context, pressure: this.#pressure });
    this.#archivedSegments = new ArchivedSegments({ ...context, segments });
    const voters = new VoterAccess({ ...context, recordedRepository: parts.recordedRepository });
    const proof = new EvictionProof({ ...context, voters, history });
    this.remoteSegments = new RemoteReads({ ...context, segments, proof, archived: this.#archivedSegments });
    this.#archiver = new Archiver({
      ...context,
      segments,
      history,
      wasLostBeforeFork: (segment, loading) => this.#archivedSegments.wasLostBeforeFork(segment, loading),
      onAbsent: (ids) => this.#archivedSegments.noteAbsent(ids),
      schedule: this.#schedule,
      collection: this.#collection,
      throttle: parts.throttle,
      metrics,
      facts: { nodeId: parts.nodeId, softwareVersion: parts.softwareVersion },
      checkpoint: () => this.#checkpoint(),
      logicalView: (state) => machine.logicalView(state),
    });
    this.#trimProposer = new TrimProposer({
      ...context,
      archiver: this.#archiver,
      pressure: this.#pressure,
      bootstrapHolds: this.#bootstrapHolds,
      voters,
    });
    this.purge = new ArchivePurge({
      ...context,
      archiver: this.#archiver,
      history,
      repairs: this.#archivedSegments,
      trimProposer: this.#trimProposer,
      pressure: this.#pressure,
      awaitLinearizable: (waiting) => replica.awaitLinearizable(waiting),
      flushAndTrim: () => replica.flushAndTrim(),
    });
    this.#comparison = new StateComparison({
      partitionId,
      environment,
      replica,
      agreement: this.#agreement,
      metrics,
      compareMs: options.archiving.compareMs,
      isSnapshotInProgress: () => this.#archiver.inProgress !== undefined,
      proposeCheckpoint: () => replica.propose(encodePartitionCommand({ type: 'checkpoint' })).lsn,
    });
    const leader = (): ReplicaId | undefined => {
      const { leader: id } = replica.raftStatus;
      return id === noReplica || id === replica.replicaId ? undefined : id;
    };
    this.#bootstrap = new Bootstrap({
      partitionId: log.partitionId,
      environment,
      repository,
      metrics,
      permits: parts.importPermits,
      retryMsMin: options.archiving.retryMsMin,
      retryMsMax: options.archiving.retryMsMax,
      restore: (source, manifest, restoreOptions, from) =>
        parts.restoreSnapshot(source, manifest, {
          ...restoreOptions,
          segments: segmentTarget(
            segments.files,
            from === undefined
              ? repositoryFirst(this.#archivedSegments, segments, leader)
              : (segment, fetching) => segments.fetch(segment, fetching, from),
          ),
          bytesPerSecondMax: options.archiving.bytesPerSecondMax,
          directory: stagingDirectory(parts.directory),
          logicalView: (state) => machine.logicalView(state),
        }),
      removeStaging: () => removeStaging(environment.disk, parts.directory),
      discardSegments: () => segments.files.discardAbove(replica.lastLsn),
      stagedLsn: async () => {
        const { disk, crc32 } = environment;
        return (await readProgress(disk, stagingDirectory(parts.directory), crc32))?.lsn;
      },
      leader,
      openPeer: (from, minLsn, openOptions) =>
        SnapshotReceiver.open(
          {
            partitionId: log.partitionId,
            clusterId: parts.clusterId,
            environment,
            ask: parts.host.ask,
            sizes: parts.snapshotSizes,
          },
          from,
          minLsn,
          openOptions,
        ),
      isNeeded: (start) => this.#isNeeded(start),
      install: (start, from) => this.#install(start, from),
    });
    this.#sender = new SnapshotSender({
      partitionId: log.partitionId,
      clusterId: parts.clusterId,
      environment,
      facts: { replicaId: replica.replicaId, nodeId: parts.nodeId, softwareVersion: parts.softwareVersion },
      isLeader: () => replica.isLeader,
      pin: (signal) => this.#pin(signal),
      logicalView: (state) => machine.logicalView(state),
      pinSegments: () => segments.files.pin(replica.raftStatus.applied),
      remoteLsn: () => this.#committed.remoteLsn,
      slots: parts.offerSlots,
      sizes: parts.snapshotSizes,
      bytesPerSecondMax: options.archiving.bytesPerSecondMax,
      idleMs: options.archiving.offerIdleMs,
      maxAgeMs: options.archiving.offerMaxAgeMs,
    });
  }

  get archive(): ArchiveState {
    return this.#committed.state;
  }

  /** Collects and compares the state hashes of the group's replicas. */
  get agreement(): StateAgreement {
    return this.#agreement;
  }

  /** The reasons why this leader cannot archive or trim; empty on other replicas. */
  get holds(): readonly TrimHold[] {
    return this.#trimProposer.holds;
  }

  /** Whether the state and the log are being replaced. The core's output is held back until that is done. */
  get isInstalling(): boolean {
    return this.#isInstalling;
  }

  get status(): Pick<
    ReplicaStatus,
    'archivedLsn' | 'groupTrimPoint' | 'archivedManifest' | 'snapshot' | 'snapshotFailure' | 'bootstrap' | 'unarchived'
  > {
    const { archivedLsn, trimPoint, manifest } = this.archive;
    return {
      archivedLsn: archivedLsn === 0 ? undefined : archivedLsn,
      groupTrimPoint: trimPoint,
      archivedManifest: manifest,
      snapshot: this.#archiver.inProgress,
      snapshotFailure: this.#archiver.lastFailure,
      bootstrap: this.#bootstrap.status,
      unarchived: this.#unarchived,
    };
  }

  get #unarchived(): ReplicaStatus['unarchived'] {
    const { automatic, ageMs } = this.#parts.options.archiving;
    return this.#parts.repository && { ageMs: this.#age.ageMs, ageMsMax: automatic ? ageMs : undefined };
  }

  /** Whether a snapshot is being fetched or installed. */
  get isBootstrapping(): boolean {
    return this.#isInstalling || this.#bootstrap.status !== undefined;
  }

  /** Whether a snapshot is being taken, fetched or installed. */
  get isBusy(): boolean {
    return this.isBootstrapping || this.#archiver.inProgress !== undefined;
  }

  get unarchivedBytes(): number {
    return this.#schedule.unarchivedBytes;
  }

  async discardImport(): Promise<boolean> {
    if (!(await this.#bootstrap.discardImport())) return false;
    await syncRemovals(this.#parts.environment.disk, this.#parts.directory);
    return true;
  }

  takeSoon(): void {
    this.#schedule.request();
  }

  askForSpace(): void {
    this.#pressure.ask();
  }

  askToPurge(lsn: Lsn): void {
    this.#pressure.askToPurge(lsn);
  }

  #onPressed(demandedLsn: number): void {
    if (demandedLsn > (this.#committed.isLost ? 0 : this.archive.archivedLsn)) this.#archiver.demand();
    // The archived snapshot, or the one in progress, may free enough.
    if (!this.#archiver.isBusy && this.#pressure.neededLsn > this.archive.archivedLsn) this.#schedule.request();
    // Tick now, because a quiesced replica is rarely ticked.
    this.#tickArchiving();
  }

  /** Reads a segment's file from the repository. @throws LogboomError as `ArchivedSegments.readAny` does */
  readSegment(segment: SegmentRef, signal: AbortSignal): Promise<Uint8Array> {
    return this.#archivedSegments.readAny(segment, signal);
  }

  take(): Promise<ArchiveState> {
    return this.#archiver.snapshot();
  }

  trim(dryRun: boolean): Promise<TrimProposal> {
    return this.#trimProposer.trim(dryRun);
  }

  tick(): void {
    if (!this.#stopping.signal.aborted) this.#tickArchiving();
    // The comparison ticks after the archiver: if a snapshot is due too, it starts first and compares the states
    // itself.
    this.#comparison.tick();
    this.#sender.tick();
    if (!this.#isInstalling) this.#bootstrap.tick();
    // The log has grown since startup, so an earlier process's partial import is not needed.
    if (this.#replica.lastLsn > this.#lastLsnAtStart) this.#bootstrap.discardLeftovers();
  }

  #tickArchiving(): void {
    const { environment, repository } = this.#parts;
    const replica = this.#replica;
    if (replica.isLeader) this.#bootstrapHolds.note(replica.raftStatus.progress, environment.clock.monotonicMs());
    // Tick the collection before the archiver, which waits for it. Under load, the next snapshot is due as soon as the
    // previous one ends.
    if (repository !== undefined) this.#collection.tick(repository, this.#archiver.isBusy);
    this.#history.tick();
    this.#archiver.tick();
    this.#trimProposer.tick();
    if (!this.isBootstrapping) this.#archivedSegments.tick();
  }

  /** Responds to another replica's snapshot request. @throws LogboomError as `SnapshotSender.answer` does */
  answerPeer(from: NodeId, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    return this.#sender.answer(from, request, signal);
  }

  onMessage(from: ReplicaId, payload: Uint8Array): void {
    this.#responder.onMessage(from, payload);
  }

  onLeadership(): void {
    this.#agreement.reports.clear();
    this.#trimProposer.onLeadership();
    this.#bootstrapHolds.clear();
    this.#collection.onLeadership();
    this.#history.onLeadership();
    this.#archiver.onLeadership();
    this.#comparison.onLeadership(leadershipLost());
  }

  /** The leader has trimmed entries that this replica needs. */
  onSnapshotNeeded(start: LogStart): void {
    this.#bootstrap.begin(start);
  }

  /** Rejects pending proposals of partition commands. Called whenever the replica rejects its other proposals. */
  rejectAll(error: LogboomError): void {
    this.#checkpoints.rejectAll(error);
    this.#archives.rejectAll(error);
  }

  onMachineCommand(entry: RaftEntry): void {
    this.#age.onCommand(entry);
  }

  /** A partition command was applied. A checkpoint is always the last entry of its apply group. */
  onCommand({ lsn, term }: RaftEntry, command: PartitionCommand): void {
    if (command.type !== 'checkpoint') {
      if (command.type === 'archive') this.#readArchive();
      this.#archives.applied(lsn, term, undefined);
      return;
    }
    this.#schedule.onCheckpoint(lsn);
    this.#age.onCheckpoint(lsn);
    this.#comparison.onCheckpoint();
    if (!this.#checkpoints.awaits(lsn, term)) return;
    this.#resolveCheckpoint(lsn, term).catch((error: unknown) => this.#replica.fail(error));
  }

  /** Resolves the proposal with a view of the store as of this call, even if more is applied before it is ready. */
  async #resolveCheckpoint(lsn: Lsn, term: Term): Promise<void> {
    const confState = this.#replica.confStateAt(lsn);
    try {
      const state = await this.#replica.store.snapshot();
      assert(state.appliedLsn === lsn, () => `a checkpoint of LSN ${lsn} got the state of ${state.appliedLsn}`);
      // Leadership may have been lost meanwhile.
      if (!this.#checkpoints.awaits(lsn, term)) return await state.close();
      this.#checkpoints.applied(lsn, term, { state, lsn, term, confState });
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      this.#checkpoints.rejectAll(error);
    }
  }

  /** Aborts all work, including waits for entries that may never be applied. Nothing is proposed afterwards. */
  halt(reason: LogboomError): void {
    this.#endWatch();
    this.#stopping.abort(reason);
    this.#comparison.halt(reason);
    this.#bootstrap.halt(reason);
    this.#sender.halt(reason);
    this.rejectAll(reason);
  }

  /** Resolves when nothing is in progress any more, after `halt`. */
  async ended(): Promise<void> {
    const archiving = [this.#archiver, this.#trimProposer, this.#collection, this.#responder, this.#age, this.#history];
    const others = [this.#archivedSegments, this.#comparison, this.#bootstrap, this.#sender, this.purge];
    // An aborted snapshot or trim rejects. Its caller gets that error, so it is ignored here.
    await Promise.all([
      Promise.allSettled(archiving.map((part) => part.ended())),
      ...others.map((part) => part.ended()),
    ]);
  }

  #readArchive(): void {
    this.#committed.update(this.#replica.store);
    this.#replica.observer?.onArchive(this.archive);
    this.#replica.trim();
  }

  async #checkpoint(): Promise<PinnedCheckpoint> {
    return this.#proposeCommand({ type: 'checkpoint' }, this.#checkpoints);
  }

  /** Pins a state and checks it against the other replicas, to send it to a replica that needs it. */
  async #pin(signal: AbortSignal): Promise<PinnedCheckpoint> {
    const replica = this.#replica;
    const asOfCheckpoint = this.#canCommit(() => true) ? await this.#pinCheckpoint(signal) : undefined;
    signal.throwIfAborted();
    // No checkpoint was committed. Fail if the responding replicas could commit one. Otherwise the others may be gone
    // permanently, and the group needs the replica that waits for this state, so pin the state without a checkpoint.
    if (asOfCheckpoint === undefined && this.#canCommit(({ recentActive }) => recentActive)) throw this.#notCommitted();
    const checkpoint = asOfCheckpoint ?? (await this.#pinAsItIs());
    try {
      if (asOfCheckpoint === undefined) await this.#agreement.requireNoOther(signal);
      else await this.#agreement.confirmState(checkpoint.lsn, signal);
      return checkpoint;
    } catch (error) {
      await checkpoint.state.close();
      if (isFencing(error)) replica.fail(error);
      throw error;
    }
  }

  /** Whether there is a quorum without the replicas that wait for a snapshot, which accept no entries until then. */
  #canCommit(isThere: (progress: RaftStatus['progress'][number]) => boolean): boolean {
    const { replicaId, confState, raftStatus } = this.#replica;
    const able = raftStatus.progress.filter((each) => each.state !== 'snapshot' && isThere(each));
    const ids = new Set([replicaId, ...able.map(({ replica }) => replica)]);
    return isQuorum(confState, (each) => ids.has(each));
  }

  async #pinAsItIs(): Promise<PinnedCheckpoint> {
    const state = await this.#replica.store.snapshot();
    const lsn = state.appliedLsn;
    const term = this.#parts.log.termAt(lsn);
    assert(term !== undefined, () => `the log does not know the term of LSN ${lsn}, which is applied`);
    return { state, lsn, term, confState: this.#replica.confStateAt(lsn) };
  }

  /** Returns undefined if the checkpoint is not committed in time. */
  async #pinCheckpoint(signal: AbortSignal): Promise<PinnedCheckpoint | undefined> {
    const { environment, options } = this.#parts;
    const checkpoint = this.#checkpoint();
    const isThere = new AbortController();
    const limit = AbortSignal.any([signal, isThere.signal]);
    const late = sleep(environment.clock, options.archiving.agreementMs, limit).then(() => undefined);
    const first = await Promise.race([checkpoint, late]).finally(() => isThere.abort());
    // The checkpoint may still commit later. Its view must then be closed.
    if (first === undefined) checkpoint.then(({ state }) => state.close()).catch(() => {});
    return first;
  }

  #notCommitted(): LogboomError {
    const { log, options } = this.#parts;
    return new LogboomError(
      'SNAPSHOT_NOT_CONFIRMED',
      `nothing was committed in partition ${log.partitionId} within ${options.archiving.agreementMs} ms: the ` +
        'leader needs a quorum before it can send a snapshot',
      { facts: { partition: log.partitionId }, retryAfterMs: 1000 },
    );
  }

  async #proposeArchive(archive: ArchiveState): Promise<void> {
    await this.#proposeCommand({ type: 'archive', ...archive }, this.#archives);
  }

  async #proposeCommand<Value>(command: PartitionCommand, pending: PendingProposals<Value>): Promise<Value> {
    const bytes = encodePartitionCommand(command);
    pending.admit(bytes.length);
    const { lsn, term } = this.#replica.propose(bytes);
    const { result } = await pending.wait(lsn, term, bytes.length);
    return result;
  }

  /** Whether the replica still lacks entries that the leader has trimmed. If not, the core cancels the bootstrap. */
  #isNeeded(start: LogStart): boolean {
    const replica = this.#replica;
    if (replica.isStopped) return false;
    if (replica.raftStatus.commit < start.lsn) return true;
    return replica.beginSnapshot(start);
  }

  /**
   * Replaces this replica's state with the staged one. Once the core accepts the snapshot, it still gets messages and
   * ticks, but its output is held back until the state, the log and the core all begin at the snapshot. From then on
   * there is no rollback: a failure stops the replica, and the next start finishes the installation. Resolves with
   * false if nothing was installed, for example because the log has caught up.
   */
  async #install(imported: ImportedStart, from: ReplicaId | undefined): Promise<boolean> {
    const replica = this.#replica;
    const { environment, directory, log } = this.#parts;
    // A failure here only fails this attempt: the replica is still unchanged.
    await prepareInstallation(environment.disk, directory, imported);
    if (replica.isStopped || !replica.beginSnapshot(imported)) return false;
    this.#isInstalling = true;
    try {
      // Pending WAL writes belong to the old log. Wait for them, so that they are not reported durable for the new one.
      await replica.logSettled();
      replica.observer?.onInstalling(imported, from);
      const swap = async (): Promise<void> => {
        await markReady(environment.disk, directory);
        await finishInstallation(environment.disk, directory, log, replica.raftStatus);
      };
      const isInUse = await replica.replaceStore(swap, (store) => {
        this.#committed.installed(store);
        this.#age.beginAt(store.appliedLsn);
      });
      // The next start finishes the installation.
      if (!isInUse || replica.isStopped) return false;
      log.setPersistedLsn(imported.lsn);
    } catch (error) {
      replica.fail(error);
      return false;
    }
    this.#isInstalling = false;
    replica.installed(imported);
    environment.logger.info('snapshot installed', { lsn: imported.lsn, term: imported.term });
    return true;
  }
}
