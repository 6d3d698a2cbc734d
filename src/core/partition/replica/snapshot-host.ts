/** The interface through which the snapshot code reads and controls the rest of its replica. */
import type { Lsn, ReplicaId, Term } from '../../../lib/base/ids.js';
import type { ConfState, LogStart, RaftStatus } from '../../raft/types.js';
import type { StateStore } from '../../state-store/index.js';
import type { PartitionLog } from '../../wal/types.js';
import type { ReplicaObserver } from '../common/observer.js';
import type { ApplyProcessor } from '../apply/processor.js';
import type { ReplicaGroup } from '../consensus/replica-group.js';
import type { ReplicaProposals } from './replica-proposals.js';
import type { WatermarkValues } from '../common/watermarks.js';
import type { ReplicaHost } from '../common/replica-host.js';

export interface SnapshotHostParts {
  readonly replicaId: ReplicaId;
  readonly host: Pick<ReplicaHost, 'send'>;
  readonly log: PartitionLog;
  readonly observer: ReplicaObserver | undefined;
  readonly watermarks: WatermarkValues;
  readonly group: ReplicaGroup;
  readonly proposals: Pick<ReplicaProposals<unknown>, 'proposeOwn'>;
  readonly processor: Pick<ApplyProcessor<unknown>, 'appliedBytes' | 'lastStore' | 'replaceStore'>;
  readonly isStopped: () => boolean;
  readonly awaitLinearizable: (signal: AbortSignal) => Promise<void>;
  /** Called when the archived LSN or the trim point may have advanced. */
  readonly trim: () => void;
  /** State and log begin at `start`. */
  readonly installed: (start: LogStart) => void;
  readonly fail: (error: unknown) => void;
}

export class SnapshotHost {
  readonly replicaId: ReplicaId;
  readonly observer: ReplicaObserver | undefined;
  readonly #parts: SnapshotHostParts;

  constructor(parts: SnapshotHostParts) {
    this.#parts = parts;
    this.replicaId = parts.replicaId;
    this.observer = parts.observer;
  }

  get isStopped(): boolean {
    return this.#parts.isStopped();
  }

  get isLeader(): boolean {
    return this.#parts.group.leadership.role === 'leader' && !this.isStopped;
  }

  get confState(): ConfState {
    return this.#parts.group.confHistory.latest;
  }

  get raftStatus(): RaftStatus {
    return this.#parts.group.raftStatus;
  }

  get lastLsn(): Lsn {
    return this.#parts.group.lastLsn;
  }

  get persistedLsn(): Lsn {
    return this.#parts.watermarks.persisted;
  }

  get appliedBytes(): number {
    return this.#parts.processor.appliedBytes;
  }

  get trimPoint(): Lsn {
    return this.#parts.log.trimPoint;
  }

  /** The current or most recent store instance. */
  get store(): StateStore {
    return this.#parts.processor.lastStore;
  }

  confStateAt(lsn: Lsn): ConfState {
    return this.#parts.group.confHistory.at(lsn);
  }

  /** @throws LogboomError NOT_LEADER, QUEUE_FULL, DISK_FULL, STATE_STORE_FAILED, PARTITION_STOPPED, SHUTTING_DOWN */
  propose(command: Uint8Array): { readonly lsn: Lsn; readonly term: Term } {
    return this.#parts.proposals.proposeOwn(command);
  }

  sendToHost(to: ReplicaId, payload: Uint8Array): void {
    const { host, log, group, replicaId: from } = this.#parts;
    host.send(log.partitionId, [{ type: 'host', from, to, term: group.leadership.term, payload }]);
  }

  trim(): void {
    this.#parts.trim();
  }

  awaitLinearizable(signal: AbortSignal): Promise<void> {
    return this.#parts.awaitLinearizable(signal);
  }

  /** A failed flush is ignored here, because the store reports it through `onFailed`. */
  flushAndTrim(): void {
    this.store.flush().catch(() => {});
    this.#parts.group.report(this.#parts.trim);
  }

  /** Resolves when all pending log writes are durable, or the replica has stopped. */
  logSettled(): Promise<void> {
    return this.#parts.group.logSettled();
  }

  /** Closes the store, and continues with the one that `swap` puts in its place. */
  replaceStore(swap: () => Promise<void>, read: (store: StateStore) => void): Promise<boolean> {
    return this.#parts.processor.replaceStore(swap, read);
  }

  /** Asks the core whether the state and the log may be replaced. @throws LogboomError PARTITION_STOPPED */
  beginSnapshot(start: LogStart): boolean {
    return this.#parts.group.beginSnapshot(start);
  }

  /** Notifies the core that the state and the log now begin at `start`. */
  installed(start: LogStart): void {
    this.#parts.installed(start);
  }

  fail(error: unknown): void {
    this.#parts.fail(error);
  }
}
