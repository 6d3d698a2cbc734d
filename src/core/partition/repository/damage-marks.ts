/**
 * Keeps what a replica knows of damage in the repository beyond its process and its leadership. Every replica stores a mark for
 * each damaged object that it has met. The leader checks the marked objects, and deletes the marks of those that are intact or
 * no longer needed. A mark is only a hint: a wrong one costs one check.
 */
import { SingleFlight } from '../../../lib/async/background-jobs.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { PartitionArchive } from '../../snapshot/index.js';
import type { ArchivedSegments } from './archived-segments.js';
import type { ArchivingContext } from '../archive/archiving-context.js';
import type { HistoryGuard } from './history-guard.js';
import type { RepositoryAccess } from '../archive/repository-access.js';

export interface DamageMarksParts extends ArchivingContext {
  readonly archived: Pick<ArchivedSegments, 'damaged' | 'names' | 'suspect'>;
  readonly history: Pick<HistoryGuard, 'verify'>;
}

const isSegmentId = (name: string): boolean => /^\d+$/.test(name);

export class DamageMarks {
  readonly #parts: DamageMarksParts;
  readonly #job: SingleFlight;
  /** The findings of this process that have a mark. */
  readonly #marked = new Set<string>();
  #checkAtMs = 0;
  #retryAtMs = 0;

  constructor(parts: DamageMarksParts) {
    this.#parts = parts;
    this.#job = new SingleFlight(parts.jobs);
  }

  /** Call about once a second, unless the replica is fetching a snapshot. */
  tick(): void {
    const { partitionId, environment, options, replica, repository, committed, archived } = this.#parts;
    const nowMs = environment.clock.monotonicMs();
    if (this.#job.isRunning || nowMs < this.#retryAtMs || committed.state.archivedLsn === 0) return;
    if (repository?.problem !== '' || repository.pin?.isKnown === false) return;
    const archive = repository.archive(partitionId);
    const findings = new Set([...archive.doubted, ...Array.from(archived.damaged, String)]);
    for (const name of this.#marked) if (!findings.has(name)) this.#marked.delete(name);
    // A lost snapshot is about to be replaced, and only the next one tells which marks still matter.
    const isCheckDue = replica.isLeader && nowMs >= this.#checkAtMs && !committed.isLost;
    if (findings.size === this.#marked.size && !isCheckDue) return;
    this.#job.start(
      () =>
        (isCheckDue ? this.#check(repository, archive) : Promise.resolve()).finally(() =>
          this.#mark(archive, findings),
        ),
      (error) => {
        this.#retryAtMs = environment.clock.monotonicMs() + options.retryMsMax;
        // This is no warning, because the scrubs already report the damage, and `RepositoryConnection` reports an outage.
        environment.logger.debug('damage marks in the snapshot repository not updated', { error: String(error) });
      },
    );
  }

  onLeadership(): void {
    [this.#checkAtMs, this.#retryAtMs] = [0, 0];
  }

  async #mark(archive: PartitionArchive, findings: ReadonlySet<string>): Promise<void> {
    const names = [...findings].filter((name) => !this.#marked.has(name));
    if (names.length > 0) await this.#requireOwnPrefix(archive);
    for (const name of names) {
      await archive.markDamage(name, { signal: this.#parts.signal });
      this.#marked.add(name);
    }
  }

  async #check(repository: RepositoryAccess, archive: PartitionArchive): Promise<void> {
    const { environment, options, signal } = this.#parts;
    const names = await archive.damageMarks({ signal });
    if (names.length > 0) {
      // A new leader may not have applied the newest snapshot yet, and would take its objects for unneeded.
      await this.#parts.replica.awaitLinearizable(signal);
      await this.#requireOwnPrefix(archive);
    }
    for (const name of names.filter(isSegmentId))
      if (!(await this.#isSegmentDamaged(archive, Number(name)))) await this.#unmark(archive, name);
    const chunkNames = names.filter((name) => !isSegmentId(name));
    if (chunkNames.length > 0) await this.#requireChunks(repository, archive, new Set(chunkNames));
    for (const name of chunkNames) await this.#unmark(archive, name);
    this.#checkAtMs = environment.clock.monotonicMs() + options.collectEveryMs;
  }

  /**
   * Every object seems to be missing from a file system that is not mounted. And the marks in a prefix that another copy of the
   * cluster has taken belong to that copy (safety rule "A prefix holds one history").
   */
  async #requireOwnPrefix(archive: PartitionArchive): Promise<void> {
    const { history, signal } = this.#parts;
    await archive.requireSameRepository({ signal });
    await history.verify(archive, signal);
  }

  /** A bucket may refuse deletions. A mark that stays must not keep the later ones from being checked. */
  async #unmark(archive: PartitionArchive, name: string): Promise<void> {
    await archive.unmarkDamage(name, { signal: this.#parts.signal }).catch((error: unknown) => {
      if (!isLogboomError(error, 'REPOSITORY_REFUSED')) throw error;
    });
  }

  /** Hands a damaged segment to the repair, which reports it as lost if no replica has it. */
  async #isSegmentDamaged(archive: PartitionArchive, id: number): Promise<boolean> {
    const { archived, signal } = this.#parts;
    if (archived.damaged.has(id)) return true;
    const segment = await archived.names.current(archive, id, signal);
    if (segment === undefined || (await archive.isReadable(segment, signal))) return false;
    archived.suspect(id);
    return true;
  }

  /**
   * All marked chunks are doubted before the first is read, so that one new snapshot replaces them all.
   *
   * @throws LogboomError SNAPSHOT_CORRUPT if the archived snapshot needs a damaged chunk, which makes a new one due
   */
  async #requireChunks(
    repository: RepositoryAccess,
    archive: PartitionArchive,
    names: ReadonlySet<string>,
  ): Promise<void> {
    const { committed, signal } = this.#parts;
    const { state } = committed;
    const { chunks } = await archive.read(state.manifest, { signal });
    const needed = chunks.filter(({ name }) => names.has(name));
    for (const { name } of needed) archive.doubted.add(name);
    if (needed.length > 0) await committed.verify(repository, state);
  }
}
