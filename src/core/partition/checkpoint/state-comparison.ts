/**
 * Compares the states of a group's replicas periodically, whether or not snapshots are taken (safety rule "Replicas are
 * deterministic and compared"). Without a repository, nothing else would detect a diverged replica.
 *
 * If anything was applied since the last checkpoint, the leader proposes a new one, and the replicas compare their
 * state hashes at it as they do for a snapshot. No state is pinned or read. An idle group is woken for this only once
 * after its last append.
 */
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import type { Lsn, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { membersOf } from '../../raft/index.js';
import type { ConfState } from '../../raft/types.js';
import type { ArchivingMetrics } from '../common/archiving-metrics.js';
import type { StateAgreement } from './state-agreement.js';
import { isFencing } from '../common/state-errors.js';

export interface StateComparisonParts {
  readonly partitionId: PartitionId;
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  readonly replica: {
    readonly replicaId: ReplicaId;
    readonly isLeader: boolean;
    readonly confState: ConfState;
    readonly appliedBytes: number;
    fail(error: unknown): void;
  };
  readonly agreement: Pick<StateAgreement, 'compareStates'>;
  readonly metrics: Pick<ArchivingMetrics, 'statesCompared'>;
  readonly compareMs: number;
  /**
   * A snapshot is in progress, and compares the states itself. Replicas remember only a few checkpoints, and those of
   * comparisons must not evict the snapshot's before it is confirmed.
   */
  readonly isSnapshotInProgress: () => boolean;
  /** @throws LogboomError NOT_LEADER, QUEUE_FULL, ... */
  readonly proposeCheckpoint: () => Lsn;
}

export class StateComparison {
  readonly #parts: StateComparisonParts;
  /** Applied bytes at the last checkpoint. While the count is unchanged, there is nothing new to compare. */
  #bytesCompared = 0;
  #lastMs: number;
  readonly #everyMs: number;
  #inProgress: { readonly done: Promise<void>; readonly abort: AbortController } | undefined;
  #halted = false;

  constructor(parts: StateComparisonParts) {
    this.#parts = parts;
    this.#lastMs = parts.environment.clock.monotonicMs();
    // Jitter keeps the partitions of a node from comparing at the same time.
    this.#everyMs =
      parts.compareMs * (0.8 + ((parts.partitionId * 7919 + parts.replica.replicaId * 104_729) % 400) / 1000);
  }

  /** Call about once a second. */
  tick(): void {
    const { environment, replica, isSnapshotInProgress } = this.#parts;
    if (this.#halted || this.#inProgress !== undefined || !replica.isLeader || isSnapshotInProgress()) return;
    const nowMs = environment.clock.monotonicMs();
    if (nowMs - this.#lastMs < this.#everyMs || replica.appliedBytes === this.#bytesCompared) return;
    if (membersOf(replica.confState).length < 2) return;
    this.#lastMs = nowMs;
    const abort = new AbortController();
    const done = this.#compare(abort.signal).finally(() => (this.#inProgress = undefined));
    this.#inProgress = { done, abort };
  }

  /** A checkpoint was applied. A follower counts it as compared, because its proposer checks the agreement. */
  onCheckpoint(): void {
    const { replica, environment } = this.#parts;
    if (replica.isLeader) return;
    this.#bytesCompared = replica.appliedBytes;
    this.#lastMs = environment.clock.monotonicMs();
  }

  onLeadership(reason: LogboomError): void {
    this.#inProgress?.abort.abort(reason);
  }

  halt(reason: LogboomError): void {
    this.#halted = true;
    this.#inProgress?.abort.abort(reason);
  }

  /** Resolves when no comparison is in progress any more, after `halt`. */
  async ended(): Promise<void> {
    await this.#inProgress?.done;
  }

  /** The returned promise never rejects. */
  async #compare(signal: AbortSignal): Promise<void> {
    const { environment, replica, agreement, metrics, proposeCheckpoint } = this.#parts;
    // Entries applied between now and the checkpoint are compared again next time.
    const bytes = replica.appliedBytes;
    try {
      await agreement.compareStates(proposeCheckpoint(), signal);
      this.#bytesCompared = bytes;
      metrics.statesCompared('agreed');
    } catch (error) {
      if (signal.aborted) return;
      if (isFencing(error) || !isLogboomError(error)) return replica.fail(error);
      // Too few replicas have reported, so none is fenced. The next comparison will decide.
      metrics.statesCompared('open');
      environment.logger.info('replica state comparison did not complete', { error: error.message });
    }
  }
}
