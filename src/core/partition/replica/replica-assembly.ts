/** Builds a replica's components, and connects them to each other. */
import type { PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import { membersOf } from '../../raft/index.js';
import type { StateStore } from '../../state-store/index.js';
import { ApplyProcessor } from '../apply/processor.js';
import { LogTrimming } from '../archive/log-trimming.js';
import { partitionMetrics, type PartitionMetrics } from '../common/metrics.js';
import type { ReplicaObserver } from '../common/observer.js';
import type { Watermarks } from '../common/watermarks.js';
import { startState } from '../consensus/core-start.js';
import { ReplicaGroup } from '../consensus/replica-group.js';
import { ReplicaSegments } from '../segments/replica-segments.js';
import type { SegmentFiles } from '../segments/segment-files.js';
import type { ReplicaComponents } from './replica-components.js';
import { ReplicaEvents } from './replica-events.js';
import { ReplicaLifecycle } from './replica-lifecycle.js';
import type { ReplicaParts } from './replica-options.js';
import { ReplicaProposals } from './replica-proposals.js';
import { ReplicaReads } from './replica-reads.js';
import { ReplicaSnapshots } from './replica-snapshots.js';
import { observeStart, startWatermarks, type StoreGenerations } from './replica-start.js';
import { SnapshotHost } from './snapshot-host.js';

export class ReplicaAssembly<Result, Machine extends StateMachine<Result>> implements ReplicaComponents<
  Result,
  Machine
> {
  readonly parts: ReplicaParts<Result, Machine>;
  readonly partitionId: PartitionId;
  readonly replicaId: ReplicaId;
  readonly observer: ReplicaObserver | undefined;
  readonly metrics: PartitionMetrics;
  readonly watermarks: Watermarks;
  readonly group: ReplicaGroup;
  readonly proposals: ReplicaProposals<Result>;
  readonly reads: ReplicaReads;
  readonly processor: ApplyProcessor<Result>;
  readonly segments: ReplicaSegments;
  readonly snapshots: ReplicaSnapshots<Result, Machine>;
  readonly trimming: LogTrimming;
  readonly events: ReplicaEvents<Result, Machine>;
  readonly lifecycle: ReplicaLifecycle<Result, Machine>;
  /** See `PartitionReplica.confirmedAtMs`. */
  confirmedAtMs = -Infinity;

  constructor(parts: ReplicaParts<Result, Machine>, store: StateStore, stores: StoreGenerations, files: SegmentFiles) {
    this.parts = parts;
    this.events = new ReplicaEvents(this);
    this.lifecycle = new ReplicaLifecycle(this, this.events);
    this.partitionId = parts.log.partitionId;
    const unarchivedBytes = parts.repository && ((): number => this.snapshots.unarchivedBytes);
    this.metrics = partitionMetrics(parts.environment.metrics, this.partitionId, unarchivedBytes);
    const start = startState(parts.log, store);
    this.replicaId = start.replicaId;
    this.observer = observeStart(parts, start, store);
    this.watermarks = startWatermarks(parts.log, store);
    this.group = new ReplicaGroup({
      dependencies: parts,
      start,
      watermarks: this.watermarks,
      observer: this.observer,
      metrics: this.metrics,
      agreement: () => this.snapshots.agreement,
      isIdle: () => this.#isIdle,
      isInstalling: () => this.snapshots.isInstalling,
      proposalsInFlight: () => this.proposals.pending.items,
      fault: () => this.lifecycle.fault,
      onAppliable: (lsn) => this.processor.advanceTo(lsn),
      onReadConfirmed: (read) => this.reads.confirmed(read),
      onReadDropped: (context) => this.reads.dropped(context),
      onSnapshotNeeded: (from) => this.snapshots.onSnapshotNeeded(from),
      onLeadership: (isLost) => this.events.onLeadership(isLost),
      onFault: (error) => this.lifecycle.fail(error),
    });
    this.proposals = new ReplicaProposals({
      partitionId: this.partitionId,
      options: parts.options,
      clock: parts.environment.clock,
      metrics: this.metrics,
      group: this.group,
      stopped: () => this.lifecycle.stopped,
      heldUp: () => this.processor.heldUp,
      appendsRefused: () => parts.host.appendsRefused(),
    });
    this.reads = new ReplicaReads({
      partitionId: this.partitionId,
      options: parts.options,
      random: parts.environment.random,
      log: parts.log,
      watermarks: this.watermarks,
      leadership: () => this.group.leadership,
      isOnlyMember: () => this.group.isSoleVoter && membersOf(this.group.confHistory.latest).length === 1,
      request: (context) => this.group.readIndex(context),
      forget: (context) => this.group.forgetRead(context),
      heldUp: () => this.processor.heldUp,
      isBootstrapping: () => this.snapshots.isBootstrapping,
    });
    this.processor = new ApplyProcessor<Result>({
      environment: parts.environment,
      options: parts.options.processor,
      log: parts.log,
      machine: parts.machine,
      store,
      openStore: () => stores.open(),
      space: parts.space,
      watermarks: this.watermarks,
      metrics: this.metrics,
      events: {
        awaitCapacity: () => parts.host.awaitCapacity(),
        onConfChange: (entry) => this.group.applyConfChange(entry),
        onApplied: (appliedLsn, topics) => this.events.onApplied(appliedLsn, topics),
        onResult: (entry, result) => this.events.onResult(entry, result),
        onPartitionCommand: (entry, command) => this.snapshots.onCommand(entry, command),
        onHeldUp: (error) => this.events.onHeldUp(error),
        onStoreReopened: (appliedLsn) => this.observer?.onStoreReopened(appliedLsn),
        onFault: (error) => this.lifecycle.fail(error),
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
      fromRepository: parts.repository && ((segment, signal) => this.snapshots.readSegment(segment, signal)),
      remote: () => this.snapshots.remoteSegments,
    });
    const snapshotHost = new SnapshotHost({
      replicaId: this.replicaId,
      host: parts.host,
      log: parts.log,
      observer: this.observer,
      watermarks: this.watermarks,
      group: this.group,
      proposals: this.proposals,
      processor: this.processor,
      isStopped: () => this.lifecycle.fault !== undefined,
      awaitLinearizable: (signal) => this.awaitLinearizable(signal),
      trim: () => this.trimming.trim(),
      installed: (from) => this.events.onInstalled(from),
      fail: (error) => this.lifecycle.fail(error),
    });
    this.snapshots = new ReplicaSnapshots(parts, snapshotHost, store, this.segments);
    this.trimming = new LogTrimming({
      mode: parts.options.trimMode,
      trimmedTerms: parts.host.trimmedTerms,
      hasRepository: parts.repository !== undefined,
      log: parts.log,
      watermarks: this.watermarks,
      observer: this.observer,
      confHistory: () => this.group.confHistory,
      archive: () => this.snapshots.archive,
      leaderHolds: () => this.snapshots.holds,
      // Another member in the configuration implies another node, even if the node's own list lacks it.
      nodesKnown: () => Math.max(parts.host.nodesKnown(), membersOf(this.group.confHistory.latest).length),
    });
    parts.log.setPersistedLsn(store.persistedLsn);
    stores.onPersisted = (persistedLsn) => this.events.onPersisted(persistedLsn);
    stores.onFailed = (error) => this.lifecycle.onStoreFailed(error);
  }

  begin(): void {
    // A trim point becomes durable only with a later write, so a crash may have lost the last one.
    this.trimming.trim();
    this.group.begin();
  }

  async awaitLinearizable(signal?: AbortSignal): Promise<void> {
    this.lifecycle.throwIfStopped();
    const startMs = this.parts.environment.clock.monotonicMs();
    await this.reads.linearizable(signal);
    this.confirmedAtMs = Math.max(this.confirmedAtMs, startMs);
  }

  get #peers(): ReplicaId[] {
    const { leader } = this.group.leadership;
    const others = membersOf(this.group.confHistory.latest).filter((id) => id !== this.replicaId);
    return others.sort((a, b) => Number(b === leader) - Number(a === leader));
  }

  /** Whether this replica has no work that requires the group to stay awake. */
  get #isIdle(): boolean {
    const isBusy = this.proposals.pending.items > 0 || this.snapshots.isBusy || this.processor.heldUp !== undefined;
    return this.watermarks.persisted === this.watermarks.applied && !isBusy && this.parts.host.isSound();
  }
}
