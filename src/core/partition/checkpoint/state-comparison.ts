/**
 * Compares the states of a group's replicas periodically, whether or not snapshots are taken (safety rule "Replicas are
 * deterministic and compared"). Without a repository, nothing else would detect a diverged replica.
 *
 * If anything was applied since the last checkpoint, the leader proposes a new one, and the replicas compare their
 * state hashes at it as they do for a snapshot. No state is pinned or read. An idle group is woken for this only once
 * after its last append.
 */
import { linkAbort } from '../../../lib/async/abort.js';
import { SingleFlight, type BackgroundJobs } from '../../../lib/async/background-jobs.js';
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
    fail(error: unknown): void;
  };
  readonly processor: { readonly appliedBytes: number };
  readonly agreement: Pick<StateAgreement, 'compareStates'>;
  readonly metrics: Pick<ArchivingMetrics, 'statesCompared'>;
  readonly options: { readonly compareMs: number };
  readonly jobs: BackgroundJobs;
  /**
   * A snapshot that is in progress compares the states itself. Replicas remember only a few checkpoints, and those of
   * comparisons must not evict the snapshot's before it is confirmed.
   */
  readonly archiver: { readonly inProgress: object | undefined };
  readonly commands: { markCheckpoint(): Lsn };
}

export class StateComparison {
  readonly #parts: StateComparisonParts;
  /** Applied bytes at the last checkpoint. While the count is unchanged, there is nothing new to compare. */
  #bytesCompared = 0;
  #lastMs: number;
  readonly #everyMs: number;
  readonly #job: SingleFlight;
  /** A change of leadership aborts the comparison in flight. */
  #abort: AbortController | undefined;

  constructor(parts: StateComparisonParts) {
    this.#parts = parts;
    this.#job = new SingleFlight(parts.jobs);
    this.#lastMs = parts.environment.clock.monotonicMs();
    // Jitter keeps the partitions of a node from comparing at the same time.
    this.#everyMs =
      parts.options.compareMs * (0.8 + ((parts.partitionId * 7919 + parts.replica.replicaId * 104_729) % 400) / 1000);
  }

  /** Call about once a second. */
  tick(): void {
    const { environment, replica, processor, archiver, jobs } = this.#parts;
    if (jobs.signal.aborted || this.#job.isRunning || !replica.isLeader || archiver.inProgress !== undefined) return;
    const nowMs = environment.clock.monotonicMs();
    if (nowMs - this.#lastMs < this.#everyMs || processor.appliedBytes === this.#bytesCompared) return;
    if (membersOf(replica.confState).length < 2) return;
    this.#lastMs = nowMs;
    const abort = (this.#abort = new AbortController());
    const unlink = linkAbort(abort, jobs.signal);
    void this.#job.run(() => this.#compare(abort.signal).finally(unlink));
  }

  /** A checkpoint was applied. A follower counts it as compared, because its proposer checks the agreement. */
  onCheckpoint(): void {
    const { replica, processor, environment } = this.#parts;
    if (replica.isLeader) return;
    this.#bytesCompared = processor.appliedBytes;
    this.#lastMs = environment.clock.monotonicMs();
  }

  onLeadership(reason: LogboomError): void {
    this.#abort?.abort(reason);
  }

  /** The returned promise never rejects. */
  async #compare(signal: AbortSignal): Promise<void> {
    const { environment, replica, processor, agreement, metrics, commands } = this.#parts;
    // Entries applied between now and the checkpoint are compared again next time.
    const bytes = processor.appliedBytes;
    try {
      await agreement.compareStates(commands.markCheckpoint(), signal);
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
