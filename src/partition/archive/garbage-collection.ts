/**
 * Lets go of what no snapshot of a partition needs. What is deleted its process must have seen to be without use for the whole
 * grace period (src/snapshot/collector.ts), and a leadership may be shorter. So every replica looks, and only the leader deletes.
 * While it takes a snapshot, or waits for its turn to, it only looks: that may last so long that what it has seen would not count.
 */
import type { PartitionId } from '../../base/ids.js';
import type { Environment } from '../../base/ports/environment.js';
import { CollectionMemory, type ManifestEntry } from '../../snapshot/index.js';
import type { RepositoryAccess } from './repository-access.js';
import type { ArchivingOptions } from '../common/snapshot-options.js';

export interface GarbageCollectionParts {
  readonly partitionId: PartitionId;
  readonly environment: Environment;
  readonly options: Pick<ArchivingOptions, 'collectEveryMs' | 'graceMs' | 'manifestsKept'>;
  /** 0.8 to 1.2: spreads the looks at partitions that were started together. */
  readonly jitter: number;
  readonly isLeader: () => boolean;
  readonly isPinned: (manifest: ManifestEntry) => boolean;
  /** Before a leader deletes: finds out whether what is archived is there, and has it replaced when it is not. */
  readonly confirmArchived: (repository: RepositoryAccess) => Promise<void>;
  readonly signal: AbortSignal;
}

export class GarbageCollection {
  readonly #parts: GarbageCollectionParts;
  readonly #memory = new CollectionMemory();
  /** Where nothing is deleted: seldom, for all manifests are read, but well within half the grace period. */
  readonly #lookEveryMs: number;
  #nextMs: number;
  /** While a snapshot is under way. */
  #nextLookMs: number;
  #underWay: Promise<void> | undefined;

  constructor(parts: GarbageCollectionParts) {
    this.#parts = parts;
    const { environment, options, jitter } = parts;
    this.#lookEveryMs = Math.max(options.collectEveryMs, (jitter * options.graceMs) / 4);
    this.#nextMs = environment.clock.monotonicMs() + this.#lookEveryMs;
    this.#nextLookMs = this.#nextMs;
  }

  /** About once a second. */
  tick(repository: RepositoryAccess, isSnapshotUnderWay: boolean): void {
    const { environment, options, isLeader, signal } = this.#parts;
    const nowMs = environment.clock.monotonicMs();
    const dueMs = isSnapshotUnderWay ? this.#nextLookMs : this.#nextMs;
    if (nowMs < dueMs || this.#underWay !== undefined || repository.problem !== '') return;
    this.#nextLookMs = nowMs + this.#lookEveryMs;
    // A look puts off no collection that is due when the snapshot has ended.
    if (!isSnapshotUnderWay) this.#nextMs = isLeader() ? nowMs + options.collectEveryMs : this.#nextLookMs;
    this.#underWay = this.#collect(repository, isSnapshotUnderWay || !isLeader())
      .catch((error: unknown) => {
        if (signal.aborted) return;
        this.#bringForward();
        environment.logger.warn('old snapshots could not be collected', { error: String(error) });
      })
      .finally(() => {
        this.#underWay = undefined;
        this.#forgetNames();
      });
  }

  onLeadership(): void {
    if (this.#parts.isLeader()) this.#bringForward();
    else this.#forgetNames();
  }

  /** Resolves when nothing is under way. */
  async ended(): Promise<void> {
    await this.#underWay;
  }

  async #collect(repository: RepositoryAccess, onlyLooks: boolean): Promise<void> {
    const { partitionId, environment, options, isPinned, confirmArchived, signal } = this.#parts;
    if (!onlyLooks) await confirmArchived(repository);
    const { manifestsKept: keep, graceMs } = options;
    const archive = repository.archive(partitionId);
    const report = await archive.collect(this.#memory, { keep, graceMs, isPinned, onlyLooks, signal });
    environment.logger.debug('snapshots collected', { ...report });
  }

  #bringForward(): void {
    const { environment, options } = this.#parts;
    const soonMs = environment.clock.monotonicMs() + options.collectEveryMs;
    this.#nextMs = Math.min(this.#nextMs, soonMs);
    this.#nextLookMs = Math.min(this.#nextLookMs, soonMs);
  }

  /** Names of chunks, of which there may be very many: only a leader comes back to them soon. */
  #forgetNames(): void {
    if (this.#underWay === undefined && !this.#parts.isLeader()) this.#memory.named.clear();
  }
}
