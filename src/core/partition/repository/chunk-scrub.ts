/**
 * Reads the chunks of the archived snapshot in turn, on the leader. Other checks compare only sizes, so without this every later
 * snapshot would reuse a corrupt chunk until a restore needed it.
 */
import { SingleFlight } from '../../../lib/async/background-jobs.js';
import { positionInCycle } from '../../../lib/base/ports/clock.js';
import { unlessUnusable } from '../../snapshot/index.js';
import type { ArchivingContext } from '../archive/archiving-context.js';
import type { RepositoryAccess } from '../archive/repository-access.js';

/** A restore needs every chunk, and most snapshots have few, so a long `scrubIntervalMs` does not slow the scrub below this. */
const pauseMsMax = 3_600_000;
/** The scrubs of the repository begin about this long after a start, so that a node which is often restarted runs them too. */
export const firstScrubMs = 600_000;

export class ChunkScrub {
  readonly #parts: ArchivingContext;
  readonly #job: SingleFlight;
  /** The scrub goes by names, because a chunk's place differs from one manifest to the next. */
  #lastName: string | undefined;
  #dueMs: number;

  constructor(parts: ArchivingContext) {
    this.#parts = parts;
    this.#job = new SingleFlight(parts.jobs);
    const { environment, options, jitter } = parts;
    this.#dueMs = environment.clock.monotonicMs() + Math.min(jitter * firstScrubMs, options.scrubIntervalMs);
  }

  /** Call about once a second. */
  tick(): void {
    const { environment, options, replica, repository, committed } = this.#parts;
    if (!replica.isLeader || options.scrubIntervalMs === 0 || this.#job.isRunning) return;
    if (environment.clock.monotonicMs() < this.#dueMs || committed.state.archivedLsn === 0 || committed.isLost) return;
    if (repository?.problem !== '' || repository.pin?.isKnown === false) return;
    this.#schedule(1);
    this.#job.start(
      () => this.#checkNext(repository),
      (error) => {
        const message = committed.isLost
          ? 'the newest snapshot is damaged, and the next one replaces it; check the object store'
          : 'a chunk in the snapshot repository could not be checked';
        environment.logger.warn(message, { error: String(error) });
      },
    );
  }

  #schedule(chunkCount: number): void {
    const { environment, options, jitter } = this.#parts;
    this.#dueMs = environment.clock.monotonicMs() + Math.min(jitter * pauseMsMax, options.scrubIntervalMs / chunkCount);
  }

  async #checkNext(repository: RepositoryAccess): Promise<void> {
    const { partitionId, environment, options, committed, signal } = this.#parts;
    const archive = repository.archive(partitionId);
    const manifest = await archive.read(committed.state.manifest, { signal });
    const chunks = manifest.chunks.toSorted((one, other) => (one.name < other.name ? -1 : 1));
    const [first] = chunks;
    if (first === undefined) return;
    // The clock gives the start, so that restarts do not make it read the same chunks again.
    const passMs = Math.min(chunks.length * pauseMsMax, options.scrubIntervalMs);
    const after = this.#lastName ?? chunks[positionInCycle(environment.clock, passMs, chunks.length)]?.name ?? '';
    const chunk = chunks.find(({ name }) => name > after) ?? first;
    this.#lastName = chunk.name;
    this.#schedule(chunks.length);
    await archive.checkChunk(chunk, { signal }).catch(unlessUnusable);
    // The verification reads a doubted chunk again, which rules out a transfer error.
    if (archive.doubted.has(chunk.name)) await committed.verify(repository, committed.state);
  }
}
