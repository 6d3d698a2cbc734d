/**
 * One replica of a partition, and the loop on which Logboom rests:
 *
 * ```
 * committed ──▶ applied ──┬──▶ persisted ────────────────┬──▶ the log is trimmed ──▶ a replica that lacks trimmed
 * by the group  by the    │    by a flush of the store   │    to the lower one       entries installs a snapshot
 *               processor └──▶ archived ──▶ trim point ──┘
 *                              the leader proposes both
 * ```
 *
 * The constructor connects the components. The section "The loop", which follows it, has one method for each step.
 */
import { setMaxListeners } from 'node:events';
import { BackgroundJobs } from '../../../lib/async/background-jobs.js';
import { assert } from '../../../lib/base/assert.js';
import { firstIndexWhere } from '../../../lib/base/binary-search.js';
import { asError, isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import { asLsn, type Lsn, type NodeId, type PartitionId, type ReplicaId } from '../../../lib/base/ids.js';
import type { PurgeProgress, VersionsProgress } from '../../../lib/base/ports/purge.js';
import { nextInteger } from '../../../lib/base/ports/random.js';
import type { StateMachine, StateReader } from '../../../lib/base/state-machine.js';
import { membersOf } from '../../raft/index.js';
import type { ConfState, LogStart, RaftEntry, RaftStatus, WireMessage } from '../../raft/types.js';
import type { PartitionArchive } from '../../snapshot/index.js';
import type { StateStore } from '../../state-store/index.js';
import { ApplyProcessor } from '../apply/processor.js';
import { ReplicaReads } from '../apply/replica-reads.js';
import { Archiving } from '../archive/archiving.js';
import { CommittedArchive } from '../archive/committed-archive.js';
import { decideTrim, type TrimDecision } from '../archive/trim.js';
import { LogComparison } from '../checkpoint/log-comparison.js';
import { isSampleRequest } from '../checkpoint/log-sample.js';
import { StateAgreement } from '../checkpoint/state-agreement.js';
import { StateComparison } from '../checkpoint/state-comparison.js';
import type { ArchiveState } from '../common/archive-state.js';
import { archivingMetrics } from '../common/archiving-metrics.js';
import { highestReplicaId, highestReplicaKey } from '../common/conf-state.js';
import { leadershipLost, notApplied, partitionStopped, shuttingDown } from '../common/errors.js';
import { partitionMetrics, type PartitionMetrics } from '../common/metrics.js';
import type { ReplicaObserver } from '../common/observer.js';
import type { PartitionCommand } from '../common/partition-command.js';
import { holdsText } from '../common/trim-holds.js';
import type { Applied, PartitionReplica, ProposalOptions, ReplicaStatus, TrimOutcome } from '../common/types.js';
import type { LogEnd, ReplicaVerification, VerificationProgress } from '../common/types.js';
import type { Watermarks } from '../common/watermarks.js';
import { startState } from '../consensus/core-start.js';
import { PartitionCommands } from '../consensus/partition-commands.js';
import { ReplicaProposals } from '../consensus/proposals.js';
import { ReplicaGroup } from '../consensus/replica-group.js';
import { encodeArchivedLsn, isArchivedLsnRequest } from '../install/archived-lsn.js';
import { SnapshotImport } from '../install/snapshot-import.js';
import { SnapshotSender } from '../install/snapshot-sender.js';
import { ReplicaRepair } from '../repair/replica-repair.js';
import { ArchivePurge } from '../repository/archive-purge.js';
import { RepositoryUpkeep } from '../repository/upkeep.js';
import { ReplicaSegments } from '../segments/replica-segments.js';
import { SegmentFiles, segmentsDirectory } from '../segments/segment-files.js';
import { isSegmentRequest } from '../segments/segment-messages.js';
import { ReplicaLags } from './replica-lags.js';
import type { ReplicaParts } from './replica-options.js';
import { checkFit, observeStart, startWatermarks, StoreGenerations } from './replica-start.js';
import { replicaStatus } from './replica-status.js';

export class Replica<Result, Machine extends StateMachine<Result>> implements PartitionReplica<Result, Machine> {
  readonly partitionId: PartitionId;
  readonly replicaId: ReplicaId;
  /** The store's applied LSN and the log's last LSN at open. The entries between them are replayed. */
  readonly replayed: { readonly from: Lsn; readonly to: Lsn };
  readonly lsns: Watermarks;
  readonly group: ReplicaGroup;
  readonly processor: ApplyProcessor<Result>;
  readonly proposals: ReplicaProposals<Result>;
  readonly reads: ReplicaReads;
  readonly segments: ReplicaSegments;
  readonly archiving: Archiving;
  readonly snapshotImport: SnapshotImport;
  readonly purge: ArchivePurge;
  readonly repair: ReplicaRepair;
  readonly lags: ReplicaLags;
  confirmedAtMs = -Infinity;
  readonly #parts: ReplicaParts<Result, Machine>;
  readonly #observer: ReplicaObserver | undefined;
  readonly #metrics: PartitionMetrics;
  readonly #agreement: StateAgreement;
  readonly #commands: PartitionCommands;
  readonly #committed: CommittedArchive;
  readonly #upkeep: RepositoryUpkeep;
  readonly #sender: SnapshotSender;
  readonly #stateComparison: StateComparison;
  readonly #logComparison: LogComparison;
  readonly #jobs = new BackgroundJobs();
  /** The error that stopped the replica; undefined while it runs. */
  #fault: Error | undefined;
  #servedBytes = 0;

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
      const replica = new Replica(parts, store, stores, files);
      // A trim point becomes durable only with a later write, so a crash may have lost the last one.
      replica.#trimLog();
      replica.group.begin();
      return replica;
    } catch (error) {
      await store.close({ flush: false });
      throw error;
    }
  }

  private constructor(
    parts: ReplicaParts<Result, Machine>,
    store: StateStore,
    stores: StoreGenerations,
    files: SegmentFiles,
  ) {
    const { environment, options, host, log, repository } = parts;
    const jobs = this.#jobs;
    const start = startState(log, store);
    this.#parts = parts;
    const partitionId = (this.partitionId = log.partitionId);
    this.replicaId = start.replicaId;
    this.replayed = { from: store.appliedLsn, to: log.lastLsn };
    const unarchivedBytes = repository && ((): number => this.archiving.schedule.unarchivedBytes);
    const metrics = (this.#metrics = partitionMetrics(environment.metrics, partitionId, unarchivedBytes));
    const observer = (this.#observer = observeStart(parts, start, store));
    const watermarks = (this.lsns = startWatermarks(log, store));
    // No object here begins with a spread. Node.js 20 would give it a hidden class for each replica, and slow all that read it.
    const shared = { partitionId, replica: this, watermarks, observer, metrics, jobs, signal: jobs.signal, ...parts };
    setMaxListeners(0, jobs.signal);

    const agreement = (this.#agreement = new StateAgreement({ agreementMs: options.archiving.agreementMs, ...shared }));
    const group = (this.group = new ReplicaGroup({
      start,
      ...shared,
      agreement,
      isIdle: () => this.#isIdle,
      isInstalling: () => this.snapshotImport.isInstalling,
      proposalsInFlight: () => this.proposals.pending.items,
      fault: () => this.#fault,
      onAppliable: (lsn) => this.#onCommitted(lsn),
      onSnapshotNeeded: (logStart) => this.#onSnapshotNeeded(logStart),
      onReadConfirmed: (read) => this.reads.linearizable.confirmed(read),
      onReadDropped: (context) => this.reads.linearizable.dropped(context),
      onLeadership: (isLost) => this.#onLeadership(isLost),
      onFault: (error) => this.fail(error),
    }));
    const processor = (this.processor = new ApplyProcessor<Result>({
      store,
      ...shared,
      options: options.processor,
      openStore: () => stores.open(),
      events: {
        awaitCapacity: () => host.awaitCapacity(),
        onConfChange: (entry) => group.applyConfChange(entry),
        onApplied: (appliedLsn, topics) => this.#onApplied(appliedLsn, topics),
        onResult: (entry, result) => this.#onResult(entry, result),
        onPartitionCommand: (entry, command) => this.#onPartitionCommand(entry, command),
        onHeldUp: (error) => this.#onHeldUp(error),
        onStoreReopened: (appliedLsn) => observer?.onStoreReopened(appliedLsn),
        onFault: (error) => this.fail(error),
      },
    }));
    stores.onPersisted = (persistedLsn) => this.#onPersisted(persistedLsn);
    stores.onFailed = (error) => this.#onStoreFailed(error);
    const proposals = (this.proposals = new ReplicaProposals({ group, processor, ...shared }));
    const commands = (this.#commands = new PartitionCommands({ group, processor, proposals, ...shared }));
    this.reads = new ReplicaReads({
      group,
      ...shared,
      processor,
      isBootstrapping: () => this.snapshotImport.isInProgress,
    });
    const segments = (this.segments = new ReplicaSegments({
      partitionId,
      replicaId: this.replicaId,
      files,
      batchTools: environment,
      cache: parts.segmentCache,
      coldCache: parts.coldCache,
      ask: host.ask,
      peers: () => group.peers,
      fromRepository: repository && ((segment, signal) => this.#upkeep.archivedSegments.readAny(segment, signal)),
      remote: () => this.#upkeep.remoteReads,
    }));

    const context = {
      group,
      processor,
      proposals,
      commands,
      agreement,
      committed: (this.#committed = new CommittedArchive({ commands, ...shared }, store)),
      segments,
      ...shared,
      options: options.archiving,
      metrics: archivingMetrics(environment.metrics, partitionId),
      trims: options.trimMode === 'archived',
      jitter: 0.8 + nextInteger(environment.random, 400) / 1000,
    };
    const upkeep = (this.#upkeep = new RepositoryUpkeep(context));
    const archiving = (this.archiving = new Archiving(context, upkeep, () => this.#tickRepositoryWork()));
    this.snapshotImport = new SnapshotImport({
      age: archiving.age,
      ...context,
      readSegment: (segment, signal) => upkeep.archivedSegments.read(segment, signal),
      onInstalled: (logStart) => this.#onInstalled(logStart),
    });
    this.#sender = new SnapshotSender(context);
    this.purge = new ArchivePurge({ archiving, upkeep, flushAndTrim: () => this.#flushAndTrim(), ...context });
    this.repair = new ReplicaRepair(context);
    const archivedLsn = (): Lsn => this.#committed.state.archivedLsn;
    this.lags = new ReplicaLags({ clock: environment.clock, log, machine: parts.machine, archivedLsn, jobs });
    this.#stateComparison = new StateComparison({ archiver: archiving.archiver, ...context });
    this.#logComparison = new LogComparison({ deliver: (message) => group.deliver(message), ...shared });
    const unwatch = parts.throttle.watch(() => this.movedBytes);
    jobs.signal.addEventListener('abort', unwatch);
    log.setPersistedLsn(store.persistedLsn);
  }

  // The loop. `group.report` stops the replica if a step throws, and then lets the Raft core act on what has changed.

  /** The entries up to the LSN are durable here and on a quorum, so they may be applied. */
  #onCommitted(commitLsn: Lsn): void {
    this.processor.advanceTo(commitLsn);
  }

  /** The store shows the effects of the entries up to the LSN, but a power loss would still take them back. */
  #onApplied(appliedLsn: Lsn, topics: Iterable<number>): void {
    this.group.report(() => {
      this.#observer?.onApplied(appliedLsn, this.processor.lastStore.stateHash);
      this.group.applied(appliedLsn);
      this.reads.applied(topics);
    });
  }

  /** A command of the state machine was applied. Its proposer gets the result, and its age counts toward the next snapshot. */
  #onResult(entry: RaftEntry, result: Result): void {
    this.archiving.age.onCommand(entry);
    this.proposals.pending.applied(entry.lsn, entry.term, result);
  }

  /** The store has flushed, so a restart of this replica will not replay the entries up to the LSN. */
  #onPersisted(persistedLsn: Lsn): void {
    this.group.report(() => {
      this.lsns.persistedAdvanced(persistedLsn);
      this.#observer?.onPersisted(persistedLsn);
      this.#parts.log.setPersistedLsn(persistedLsn);
      this.#trimLog();
    });
  }

  /**
   * Archiving goes through the log, so that every replica learns of it. The leader takes a snapshot at a `checkpoint` entry, and
   * then proposes an `archive` entry with the archived LSN (archive/archiver.ts), and later one with a trim point
   * (archive/trim-proposer.ts).
   */
  #onPartitionCommand(entry: RaftEntry, command: PartitionCommand): void {
    if (command.type === 'archive') this.#onArchived();
    if (command.type === 'checkpoint') {
      this.archiving.schedule.onCheckpoint(entry.lsn);
      this.archiving.age.onCheckpoint(entry.lsn);
      this.#stateComparison.onCheckpoint();
    }
    this.#commands.onApplied(entry, command);
  }

  /** An `archive` entry was applied. Unless it was out of date, it has raised the archived LSN or the group's trim point. */
  #onArchived(): void {
    this.#committed.update(this.processor.lastStore);
    this.#observer?.onArchive(this.#committed.state);
    this.#trimLog();
  }

  /**
   * This is the only place that trims this replica's own log. The replica will not replay entries up to its persisted LSN, and
   * another one that lacks entries up to the archived LSN installs the snapshot (safety rules "A replica keeps what it must
   * replay" and "A cluster trims only what is archived" in docs/internals/safety.md).
   */
  #trimLog(): void {
    const { log, host, options } = this.#parts;
    const { trimPoint } = this.#decideTrim();
    if (trimPoint <= log.trimPoint) return;
    const { persisted } = this.lsns;
    const { archivedLsn } = this.#committed.state;
    assert(trimPoint <= persisted, () => `trim point ${trimPoint} is above the persisted LSN ${persisted}`);
    assert(
      options.trimMode !== 'archived' || trimPoint <= archivedLsn,
      () => `trim point ${trimPoint} is above the archived LSN ${archivedLsn}`,
    );
    if (this.#nodesKnown > 1) host.trimmedTerms.beforeTrim(log, trimPoint);
    this.#observer?.onTrimPoint(trimPoint);
    log.setTrimPoint(trimPoint, this.group.confHistory.atTrimPoint(trimPoint));
    this.group.confHistory.forgetBelow(trimPoint);
  }

  #decideTrim(leaderHolds = this.archiving.trimProposer.holds): TrimDecision {
    const { log, options, repository } = this.#parts;
    return decideTrim({
      mode: options.trimMode,
      hasRepository: repository !== undefined,
      trimPoint: log.trimPoint,
      persistedLsn: this.lsns.persisted,
      archive: this.#committed.state,
      leaderHolds,
      nodesKnown: this.#nodesKnown,
    });
  }

  /** The leader has trimmed entries that this replica lacks, so it fetches a snapshot to replace its state and its log. */
  #onSnapshotNeeded(start: LogStart): void {
    this.snapshotImport.bootstrap.begin(start);
  }

  /** The state, the log and all LSNs of this replica begin at the snapshot. The leader sends the entries after it. */
  #onInstalled(start: LogStart): void {
    this.group.report(() => {
      this.#observer?.onInstalled(start, this.processor.lastStore.stateHash);
      this.group.installed(start);
      this.reads.installed();
    });
  }

  // What moves the loop on: the node's timers, other replicas, and callers.

  /** Advances the Raft core's time. */
  tick(): void {
    this.group.report(this.#tickNow);
  }

  /** The closure is allocated once, because it is called about twenty times a second. */
  readonly #tickNow = (): void => {
    this.group.tick();
    if (this.group.leadership.role !== 'leader') this.reads.linearizable.tick();
  };

  /** Starts the snapshots, trims and checks that are due. Call about once a second. */
  tickBackground(): void {
    this.group.report(() => {
      if (!this.#jobs.signal.aborted) this.#tickRepositoryWork();
      // A snapshot that is due has started above, and compares the states itself.
      this.#stateComparison.tick();
      this.#sender.tick();
      this.snapshotImport.tick();
      if (this.snapshotImport.bootstrap.lacksSpace) this.archiving.pressure.reportNoRoom();
    });
  }

  #tickRepositoryWork(): void {
    this.archiving.tick();
    this.#upkeep.tick(this.snapshotImport.isInProgress);
  }

  /** Delivers a message from another replica of the group. */
  deliver(message: WireMessage): void {
    if (message.type !== 'host') this.#logComparison.receive(message);
    else if (message.to === this.replicaId) {
      this.group.report(() => {
        this.group.followerSpace.onMessage(message.from, message.payload);
        this.archiving.responder.onMessage(message.from, message.payload);
      });
    }
  }

  /** Responds to another replica's request. @throws LogboomError as the component that answers does */
  answerPeer(from: NodeId, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    if (isSampleRequest(request)) return this.#logComparison.answer(request, signal);
    if (isSegmentRequest(request)) return this.segments.answer(request, signal);
    if (isArchivedLsnRequest(request)) return Promise.resolve(encodeArchivedLsn(this.#committed.state.archivedLsn));
    return this.repair.answer(request, signal) ?? this.#sender.answer(from, request, signal);
  }

  propose(command: Uint8Array, options?: ProposalOptions): Promise<Applied<Result>> {
    return this.proposals.propose(command, options);
  }

  linkRoom(bytes: number): number {
    return this.group.linkRoom(bytes);
  }

  /** Flushes the state store, which leads to `#onPersisted`. After a failed flush the store is reopened. */
  async flush(): Promise<Lsn> {
    this.#throwIfStopped();
    return this.processor.lastStore.flush();
  }

  async snapshot(): Promise<ArchiveState> {
    this.proposals.requireLeading();
    return this.archiving.archiver.snapshot();
  }

  async trim({ dryRun }: { readonly dryRun: boolean }): Promise<TrimOutcome> {
    this.proposals.requireLeading();
    const mode = this.#parts.options.trimMode;
    // In this mode the log is trimmed to the persisted LSN, which a flush advances.
    if (!dryRun && mode === 'persisted') {
      await this.flush();
      this.trimPersisted();
    }
    const proposal = mode === 'archived' ? await this.archiving.trimProposer.trim(dryRun) : undefined;
    const { trimPoint, holds } = this.#decideTrim(proposal?.holds);
    const { archivedLsn } = this.#committed.state;
    return { trimPoint: proposal?.trimPoint ?? trimPoint, archivedLsn, mode, holds, heldBecause: holdsText(holds) };
  }

  /** Catches up on trimming that a known second node had blocked. An idle partition has no flush to trigger it. */
  trimPersisted(): void {
    if (this.#parts.options.trimMode === 'persisted') this.group.report(() => this.#trimLog());
  }

  /** A failed flush is ignored here, because the store reports it to `#onStoreFailed`. */
  #flushAndTrim(): void {
    this.processor.lastStore.flush().catch(() => {});
    this.group.report(() => this.#trimLog());
  }

  purgeArchive(lsn: Lsn): PurgeProgress {
    return this.purge.onLeader(lsn, this.status);
  }

  purgeVersions(lsn: Lsn): VersionsProgress {
    return this.purge.ofVersions(lsn);
  }

  /** On a leader, requests a snapshot soon, so that the partition's entries can be trimmed from the WAL. */
  snapshotSoon(): void {
    this.group.report(() => this.archiving.schedule.request());
  }

  /** Asks the leader to archive and trim as soon as it safely can, because this node's disk is running out. */
  askForSpace(): void {
    this.group.report(() => this.archiving.pressure.ask());
  }

  /** Asks the leader to archive and trim up to the LSN as soon as it safely can. */
  askToPurge(lsn: Lsn): void {
    this.group.report(() => this.archiving.pressure.askToPurge(lsn));
  }

  // Changes of leadership, faults and stopping.

  #onLeadership(isLost: boolean): void {
    if (isLost) this.#rejectProposals(leadershipLost());
    this.#agreement.reports.clear();
    this.archiving.onLeadership();
    this.#upkeep.onLeadership();
    this.#stateComparison.onLeadership(leadershipLost());
    this.reads.settleCaughtUp();
  }

  #onStoreFailed(error: Error): void {
    // Not awaited, because reopening can take as long as the disk stays full.
    if (isLogboomError(error, 'STATE_STORE_FAILED')) void this.processor.reopenStore(this.processor.lastStore, error);
    else this.fail(error);
  }

  /**
   * Releases the requests that wait for entries which cannot be applied, because they would otherwise wait for as long
   * as the disk is full. Appends fail with an unknown outcome. Reads get everything acknowledged so far, or fail and
   * must use another replica.
   */
  #onHeldUp(error: LogboomError): void {
    this.#rejectProposals(notApplied(error));
    this.reads.recheck();
  }

  /** Rejects new proposals, and waits up to `timeoutMs` for those in flight. The rest fail with an unknown outcome. */
  async drain(timeoutMs: number): Promise<void> {
    await this.proposals.drain(timeoutMs);
    this.#rejectProposals(shuttingDown());
  }

  /**
   * Flushes, unless the replica is being removed, and closes the store. Requests in flight fail with SHUTTING_DOWN. The
   * log stays open.
   */
  async stop({ flush }: { readonly flush: boolean } = { flush: true }): Promise<void> {
    const { environment, repository } = this.#parts;
    if (!flush) this.#observer?.onDiscarded();
    this.proposals.takeNoMore();
    this.#halt(shuttingDown());
    this.segments.cold.stop(shuttingDown());
    await this.#jobs.stop();
    // The node must not go on reporting a snapshot as missing that only this replica has looked for.
    repository?.noteArchived(this.partitionId, true);
    await this.segments.files.settled();
    await this.processor.stop();
    if (flush && this.#fault === undefined) {
      await this.flush().catch((error: unknown) => {
        const facts = { error: String(error) };
        environment.logger.warn('final state store flush failed; the next start replays more of the WAL', facts);
      });
    }
    this.#fault ??= shuttingDown();
    this.#onStopped(shuttingDown());
    await this.processor.lastStore.close({ flush: false });
  }

  /**
   * Stops the replica after a broken invariant or a failed WAL. It no longer drives the core, applies, sends or acknowledges.
   * Reads stop too, because even the applied state may be wrong. Requests fail with the cause.
   */
  fail(error: unknown): void {
    const { environment, host } = this.#parts;
    if (this.#fault !== undefined) return;
    const fault = (this.#fault = asError(error));
    this.#halt(partitionStopped(this.partitionId, fault));
    this.#observer?.onFault(fault);
    environment.logger.error('partition stopped after a fault', { error: fault.message, stack: fault.stack });
    this.#onStopped(partitionStopped(this.partitionId, fault));
    host.onFault(this.partitionId, fault);
  }

  /** Aborts the background jobs, and ends what they may wait for: entries that are never applied, or a store that cannot be opened. */
  #halt(reason: LogboomError): void {
    this.#jobs.abort(reason);
    this.#commands.rejectAll(reason);
    this.processor.halt();
  }

  #onStopped(error: LogboomError): void {
    this.#rejectProposals(error);
    this.reads.end(error);
    this.group.end();
  }

  #rejectProposals(error: LogboomError): void {
    this.proposals.pending.rejectAll(error);
    this.#commands.rejectAll(error);
  }

  #throwIfStopped(): void {
    if (this.stopped !== undefined) throw this.stopped;
  }

  // The state of the replica, and reading it. `PartitionReplica` describes the members that have no comment here.

  /** The error that requests get after the replica has stopped; undefined while it runs. */
  get stopped(): LogboomError | undefined {
    return this.#fault && partitionStopped(this.partitionId, this.#fault);
  }

  get status(): ReplicaStatus {
    return replicaStatus(this, this.#parts, this.#fault, this.#decideTrim().holds);
  }

  /** Why the replica has stopped, or cannot lead or store; undefined if it is healthy or only waits for space. */
  get fault(): string | undefined {
    const { isFull, diskFault } = this.group.storageFaults;
    return this.#fault?.message ?? (isFull ? undefined : diskFault);
  }

  /** Whether the disk is full. The replica serves its applied state, and resumes automatically when there is space. */
  get waitsForSpace(): boolean {
    return this.group.storageFaults.isFull || this.processor.heldUp?.reason === 'DISK_FULL';
  }

  get isLeader(): boolean {
    return this.group.leadership.role === 'leader' && this.#fault === undefined;
  }

  /** The group's leader; 0 if none is known. */
  get leader(): ReplicaId {
    return this.group.leadership.leader;
  }

  get hearsLeader(): boolean {
    return this.group.hearsLeader;
  }

  get raftStatus(): RaftStatus {
    return this.group.raftStatus;
  }

  get logEnd(): LogEnd {
    const { log } = this.#parts;
    return { lsn: log.lastLsn, term: log.termAt(log.lastLsn) ?? 0 };
  }

  /** Returns the last LSN of the entries that a log with that end may have had. A later leader may have replaced its newest ones. */
  lastLsnWithin(end: LogEnd): number {
    const { log } = this.#parts;
    const lastLsn = Math.min(end.lsn, log.lastLsn);
    const trimmed = Math.min(lastLsn, log.firstLsn - 1);
    const isNewer = (at: number): boolean => (log.termAt(asLsn(trimmed + 1 + at)) ?? 0) > end.term;
    return trimmed + firstIndexWhere(lastLsn - trimmed, isNewer);
  }

  /** The configuration that is in force. */
  get confState(): ConfState {
    return this.group.confHistory.latest;
  }

  /** The highest replica id that the configuration of the group ever had, as applied here. */
  get highestReplicaId(): ReplicaId {
    return highestReplicaId(this.reader.getIndex(highestReplicaKey), this.confState);
  }

  get machine(): Machine {
    this.#throwIfStopped();
    this.processor.throwIfBehind();
    return this.#parts.machine;
  }

  get reader(): StateReader {
    this.#throwIfStopped();
    return this.processor.store;
  }

  /** The store itself, for callers that flush it. */
  get store(): StateStore {
    return this.processor.store;
  }

  async storeBytes(): Promise<number> {
    return this.store.sizeBytes();
  }

  watch(topic: number, onChange: () => void): () => void {
    return this.reads.watchers.watch(topic, onChange);
  }

  watchLeadership(onChange: () => void): () => void {
    return this.group.watchLeadership(onChange);
  }

  async awaitLinearizable(signal?: AbortSignal): Promise<void> {
    this.#throwIfStopped();
    const startMs = this.#parts.environment.clock.monotonicMs();
    await this.reads.linearizable.wait(signal);
    this.confirmedAtMs = Math.max(this.confirmedAtMs, startMs);
  }

  async awaitApplied(lsn: Lsn, signal?: AbortSignal): Promise<void> {
    this.#throwIfStopped();
    await this.reads.bounded.wait(lsn, signal);
  }

  verify(onProgress?: (progress: VerificationProgress) => void, signal?: AbortSignal): Promise<ReplicaVerification> {
    return this.repair.verify(onProgress, signal);
  }

  /** @throws LogboomError HISTORY_DIVERGED, and as `HistoryGuard.verify` does */
  verifyHistory(archive: PartitionArchive, signal: AbortSignal): Promise<void> {
    return this.#upkeep.history.verify(archive, signal);
  }

  /** See {@link LogComparison.compareBeforeRemoval}. */
  compareBeforeRemoval(leader: ReplicaId | undefined): Promise<boolean> {
    return this.#logComparison.compareBeforeRemoval(leader);
  }

  findCorruption(): Promise<string | undefined> {
    return this.processor.lastStore.findCorruption();
  }

  served(bytes: number): void {
    this.#servedBytes += bytes;
  }

  /** A running total of the bytes applied and sent to readers, which tells how busy the replica is. */
  get movedBytes(): number {
    return this.processor.appliedBytes + this.#servedBytes;
  }

  sampleMetrics({ all }: { readonly all: boolean }): void {
    const fetched = this.snapshotImport.bootstrap.status;
    this.lags.sample(this.raftStatus, fetched?.isPreparing ? undefined : fetched?.progress);
    this.#metrics.sample(() => this.status, this.lsns, this.group.leadership, all);
  }

  /** Whether this replica has no work that requires the group to stay awake. */
  get #isIdle(): boolean {
    const hasSnapshotWork = this.snapshotImport.isInProgress || this.archiving.archiver.inProgress !== undefined;
    const isBusy = this.proposals.pending.items > 0 || hasSnapshotWork || this.processor.heldUp !== undefined;
    return this.lsns.persisted === this.lsns.applied && !isBusy && this.#parts.host.isSound();
  }

  /** Another member in the configuration implies another node, even if the node's own list lacks it. */
  get #nodesKnown(): number {
    return Math.max(this.#parts.host.nodesKnown(), membersOf(this.confState).length);
  }
}
