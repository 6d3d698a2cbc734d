/** The snapshot side of a replica, as the rest of it sees it. This class passes events to its parts, and reports their state. */
import type { LogboomError } from '../../../lib/base/errors.js';
import type { Lsn, NodeId, ReplicaId } from '../../../lib/base/ids.js';
import type { SegmentRef } from '../../../lib/base/ports/segment-codec.js';
import type { StateMachine, StateReader } from '../../../lib/base/state-machine.js';
import type { RaftEntry, LogStart } from '../../raft/types.js';
import type { ArchivePurge } from '../archive/archive-purge.js';
import type { RemoteReads } from '../archive/remote-reads.js';
import type { TrimProposal } from '../archive/trim.js';
import { StateAgreement } from '../checkpoint/state-agreement.js';
import { encodeArchivedLsn, isArchivedLsnRequest } from '../install/archived-lsn.js';
import { StateComparison } from '../checkpoint/state-comparison.js';
import type { ArchiveState } from '../common/archive-state.js';
import { archivingMetrics } from '../common/archiving-metrics.js';
import { leadershipLost } from '../common/errors.js';
import { encodePartitionCommand, type PartitionCommand } from '../common/partition-command.js';
import type { TrimHold } from '../common/trim-holds.js';
import type { ReplicaStatus } from '../common/types.js';
import type { ReplicaSegments } from '../segments/replica-segments.js';
import { PartitionCommands } from './partition-commands.js';
import { ReplicaArchiving } from './replica-archiving.js';
import type { ReplicaParts } from './replica-options.js';
import type { SnapshotHost } from './snapshot-host.js';
import { SnapshotImport } from './snapshot-import.js';
import { SnapshotOffers } from './snapshot-offers.js';

export class ReplicaSnapshots<Result, Machine extends StateMachine<Result>> {
  /** Collects and compares the state hashes of the group's replicas. */
  readonly agreement: StateAgreement;
  readonly remoteSegments: RemoteReads;
  readonly purge: ArchivePurge;
  readonly #parts: ReplicaParts<Result, Machine>;
  readonly #stopping = new AbortController();
  readonly #commands: PartitionCommands;
  readonly #archiving: ReplicaArchiving<Result, Machine>;
  readonly #comparison: StateComparison;
  readonly #import: SnapshotImport<Result, Machine>;
  readonly #offers: SnapshotOffers<Result, Machine>;
  readonly #endWatch: () => void;
  /** Total bytes sent to readers. */
  servedBytes = 0;

  constructor(
    parts: ReplicaParts<Result, Machine>,
    replica: SnapshotHost,
    reader: StateReader,
    segments: ReplicaSegments,
  ) {
    this.#parts = parts;
    const { environment, options, log } = parts;
    const { partitionId } = log;
    const { agreementMs, compareMs } = options.archiving;
    this.#endWatch = parts.throttle.watch(() => replica.appliedBytes + this.servedBytes);
    const metrics = archivingMetrics(environment.metrics, partitionId);
    const agreement = (this.agreement = new StateAgreement({ partitionId, environment, replica, agreementMs }));
    const commands = (this.#commands = new PartitionCommands(replica));
    const context = { parts, replica, segments, agreement, commands, metrics, signal: this.#stopping.signal };
    this.#archiving = new ReplicaArchiving(context, reader, () => this.isBootstrapping);
    this.remoteSegments = this.#archiving.remoteSegments;
    this.purge = this.#archiving.purge;
    this.#comparison = new StateComparison({
      partitionId,
      environment,
      replica,
      agreement,
      metrics,
      compareMs,
      isSnapshotInProgress: () => this.#archiving.archiver.inProgress !== undefined,
      proposeCheckpoint: () => replica.propose(encodePartitionCommand({ type: 'checkpoint' })).lsn,
    });
    this.#import = new SnapshotImport(context, this.#archiving);
    this.#offers = new SnapshotOffers(context, this.#archiving);
  }

  get archive(): ArchiveState {
    return this.#archiving.committed.state;
  }

  /** The reasons why this leader cannot archive or trim; empty on other replicas. */
  get holds(): readonly TrimHold[] {
    return this.#archiving.trimProposer.holds;
  }

  /** Whether the state and the log are being replaced. The core's output is held back until that is done. */
  get isInstalling(): boolean {
    return this.#import.isInstalling;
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
      snapshot: this.#archiving.archiver.inProgress,
      snapshotFailure: this.#archiving.archiver.lastFailure,
      bootstrap: this.#import.bootstrap.status,
      unarchived: this.#unarchived,
    };
  }

  get #unarchived(): ReplicaStatus['unarchived'] {
    const { automatic, ageMs } = this.#parts.options.archiving;
    return this.#parts.repository && { ageMs: this.#archiving.age.ageMs, ageMsMax: automatic ? ageMs : undefined };
  }

  /** Whether a snapshot is being fetched or installed. */
  get isBootstrapping(): boolean {
    return this.#import.isInProgress;
  }

  /** Whether a snapshot is being taken, fetched or installed. */
  get isBusy(): boolean {
    return this.isBootstrapping || this.#archiving.archiver.inProgress !== undefined;
  }

  get unarchivedBytes(): number {
    return this.#archiving.schedule.unarchivedBytes;
  }

  discardImport(): Promise<boolean> {
    return this.#import.discard();
  }

  takeSoon(): void {
    this.#archiving.schedule.request();
  }

  askForSpace(): void {
    this.#archiving.pressure.ask();
  }

  askToPurge(lsn: Lsn): void {
    this.#archiving.pressure.askToPurge(lsn);
  }

  /** Reads a segment's file from the repository. @throws LogboomError as `ArchivedSegments.readAny` does */
  readSegment(segment: SegmentRef, signal: AbortSignal): Promise<Uint8Array> {
    return this.#archiving.archivedSegments.readAny(segment, signal);
  }

  take(): Promise<ArchiveState> {
    return this.#archiving.archiver.snapshot();
  }

  trim(dryRun: boolean): Promise<TrimProposal> {
    return this.#archiving.trimProposer.trim(dryRun);
  }

  tick(): void {
    if (!this.#stopping.signal.aborted) this.#archiving.tick();
    // The comparison ticks after the archiver: if a snapshot is due too, it starts first and compares the states
    // itself.
    this.#comparison.tick();
    this.#offers.sender.tick();
    this.#import.tick();
    const { status } = this.#import.bootstrap;
    if (status?.problemCode === 'DISK_FULL' && status.progress === undefined) this.#archiving.pressure.reportNoRoom();
  }

  /** Responds to another replica's snapshot request. @throws LogboomError as `SnapshotSender.answer` does */
  answerPeer(from: NodeId, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    if (isArchivedLsnRequest(request)) return Promise.resolve(encodeArchivedLsn(this.archive.archivedLsn));
    return this.#offers.sender.answer(from, request, signal);
  }

  onMessage(from: ReplicaId, payload: Uint8Array): void {
    this.#archiving.responder.onMessage(from, payload);
  }

  onLeadership(): void {
    this.agreement.reports.clear();
    this.#archiving.onLeadership();
    this.#comparison.onLeadership(leadershipLost());
  }

  /** The leader has trimmed entries that this replica needs. */
  onSnapshotNeeded(start: LogStart): void {
    this.#import.bootstrap.begin(start);
  }

  /** Rejects pending proposals of partition commands. Called whenever the replica rejects its other proposals. */
  rejectAll(error: LogboomError): void {
    this.#commands.rejectAll(error);
  }

  onMachineCommand(entry: RaftEntry): void {
    this.#archiving.age.onCommand(entry);
  }

  /** A partition command was applied. */
  onCommand(entry: RaftEntry, command: PartitionCommand): void {
    if (command.type === 'archive') this.#archiving.onArchive();
    if (command.type === 'checkpoint') {
      this.#archiving.schedule.onCheckpoint(entry.lsn);
      this.#archiving.age.onCheckpoint(entry.lsn);
      this.#comparison.onCheckpoint();
    }
    this.#commands.onApplied(entry, command);
  }

  /** Aborts all work, including waits for entries that may never be applied. Nothing is proposed afterwards. */
  halt(reason: LogboomError): void {
    this.#endWatch();
    this.#stopping.abort(reason);
    this.#comparison.halt(reason);
    this.#import.bootstrap.halt(reason);
    this.#offers.sender.halt(reason);
    this.rejectAll(reason);
  }

  /** Resolves when nothing is in progress any more, after `halt`. */
  async ended(): Promise<void> {
    const parts = [this.#archiving, this.#comparison, this.#import.bootstrap, this.#offers.sender];
    await Promise.all(parts.map((part) => part.ended()));
  }
}
