/**
 * Reads a partition's segments from the repository for one replica, and replaces damaged objects with intact copies.
 * The leader also scrubs all objects, slowly and continuously.
 */
import { SingleFlight } from '../../../lib/async/background-jobs.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { asLsn } from '../../../lib/base/ids.js';
import { positionInCycle } from '../../../lib/base/ports/clock.js';
import type { SegmentRef } from '../../../lib/base/ports/segment-codec.js';
import {
  parseSegmentObjectName,
  unlessUnusable,
  withSecondRead,
  type ManifestSegment,
  type PartitionArchive,
} from '../../snapshot/index.js';
import { ArchivedNames, type MissingSegments } from './archived-names.js';
import { noRepository } from '../archive/archiver.js';
import type { ArchivingContext } from '../archive/archiving-context.js';
import { firstScrubMs } from './chunk-scrub.js';

export class ArchivedSegments {
  readonly names: ArchivedNames;
  /** The ids of the suspects whose objects are known to be damaged, and wait for a repair. */
  readonly damaged: Set<number> = new Set();
  /** The scrub and the repairs run as this job. */
  readonly repairs: SingleFlight;
  readonly #parts: ArchivingContext;
  readonly #lost = new Map<number, string>();
  /** The lost segments that keep a snapshot from following the one of this LSN. No manifest here need name them. */
  #absent: { readonly ids: Set<number>; readonly archivedLsn: number } | undefined;
  /** The ids of the segments that could not be read. */
  readonly #suspects = new Set<number>();
  /** The objects in an archive class that were suspected already. */
  #inArchiveClass: ReadonlySet<string> = new Set();
  /** The segments of one page that the scrub has yet to check, in reverse order, and the page's last id. */
  #left: ManifestSegment[] = [];
  #scrubbedId: number | undefined;
  #pauseMs = 0;
  #scrubAtMs: number;
  #retryAtMs = 0;

  constructor(parts: ArchivingContext) {
    this.#parts = parts;
    this.repairs = new SingleFlight(parts.jobs);
    const { environment, options, jitter, committed, signal } = parts;
    this.names = new ArchivedNames({
      committed,
      stopping: signal,
      onChanged: (missing, before) => this.#takeMarks(missing, before),
    });
    committed.onRead = (name, manifest) => {
      this.names.note(name, manifest);
      this.#suspectArchiveClass();
    };
    this.#scrubAtMs = environment.clock.monotonicMs() + jitter * Math.min(firstScrubMs, options.scrubIntervalMs);
  }

  /** See `RemoteSegments.lost`. */
  get lost(): ReadonlyMap<number, string> {
    if (this.#absent?.archivedLsn !== this.#parts.committed.state.archivedLsn) this.#forgetAbsent();
    return this.#lost;
  }

  /** The segments count as lost until a snapshot succeeds, or fails for others. */
  noteAbsent(ids: readonly number[]): void {
    this.#forgetAbsent();
    this.#absent = { ids: new Set(ids), archivedLsn: this.#parts.committed.state.archivedLsn };
    for (const id of ids)
      this.#lost.set(id, 'the repository lacks it; if that was moved or replaced, copy the old one into it');
  }

  #forgetAbsent(): void {
    for (const id of this.#absent?.ids ?? []) this.#lost.delete(id);
    this.#absent = undefined;
  }

  /** Schedules a check of the segment's object. A damaged object is repaired if any replica has the file. */
  suspect(id: number): void {
    this.#suspects.add(id);
  }

  /** The segment counts as lost until a later check finds its object intact. */
  noteLost(id: number, problem: string): void {
    if (!this.lost.has(id)) {
      const facts = { segment: id, problem };
      this.#parts.environment.logger.error('a segment is lost: neither the repository nor a replica has it', facts);
    }
    this.#lost.set(id, problem);
    this.#suspects.add(id);
    this.damaged.add(id);
  }

  /** An object keeps its class while it is restored, so only a read shows whether it is usable. One read is enough. */
  #suspectArchiveClass(): void {
    const { inArchiveClass = new Set<string>() } = this.archive;
    for (const name of inArchiveClass) {
      const id = parseSegmentObjectName(name)?.id;
      if (id !== undefined && !this.#inArchiveClass.has(name)) this.suspect(id);
    }
    this.#inArchiveClass = inArchiveClass;
  }

  #takeMarks(missing: MissingSegments, before: MissingSegments): void {
    for (const id of this.lost.keys()) if (before.has(id)) this.#lost.delete(id);
    for (const [id, problem] of missing) {
      this.#lost.set(id, problem);
      this.#absent?.ids.delete(id);
    }
  }

  /**
   * Reads the segment from any object that holds it, also in a history from which the cluster has forked.
   * @throws LogboomError SNAPSHOT_NOT_FOUND, SNAPSHOT_CORRUPT, REPOSITORY_UNAVAILABLE, ...
   */
  async readAny(segment: SegmentRef, signal: AbortSignal): Promise<Uint8Array> {
    let failure = new LogboomError('SNAPSHOT_NOT_FOUND', 'it has no copy');
    const { partitionId, repository } = this.#parts;
    const own = this.archive;
    for (const archive of [own, ...(repository?.inherited(partitionId) ?? [])]) {
      for (const copy of await archive.copiesOf(segment, { signal })) {
        try {
          return await withSecondRead(() =>
            archive === own ? this.read(copy, signal) : archive.readSegment(copy, signal),
          );
        } catch (error) {
          if (!isLogboomError(error, 'SNAPSHOT_CORRUPT')) throw error;
          failure = error;
        }
      }
    }
    throw failure;
  }

  /**
   * Returns undefined unless this is the first snapshot after a fork, and the history before it is here. If that lacks the segment, this
   * stores the fork point for left-histories.ts, because the snapshot is about to replace the archived LSN that tells it.
   */
  async loadFromBeforeFork(segment: SegmentRef, signal: AbortSignal): Promise<Uint8Array | 'lost' | undefined> {
    const { partitionId, repository, committed } = this.#parts;
    const { remoteLsn } = committed;
    const inherited = repository?.inherited(partitionId) ?? [];
    const lsns = await Promise.all(inherited.map(({ claims }) => claims.confirmedLsn({ signal })));
    if (lsns.every((lsn) => lsn === 0) || (await this.archive.claims.confirmedLsn({ signal })) > 0) return undefined;
    const bytes = await this.readAny(segment, signal).catch(unlessUnusable);
    if (bytes !== undefined) return bytes;
    await repository?.archive(partitionId).claims.storeForkPoint(remoteLsn, { signal });
    return 'lost';
  }

  /** @throws LogboomError SNAPSHOT_CORRUPT, REPOSITORY_UNAVAILABLE, ... */
  async read(segment: ManifestSegment, signal: AbortSignal): Promise<Uint8Array> {
    try {
      return await this.archive.readSegment(segment, signal);
    } catch (error) {
      if (isLogboomError(error, 'SNAPSHOT_CORRUPT')) this.#suspects.add(segment.id);
      throw error;
    }
  }

  /**
   * Whether the newest snapshot shows that the log has retired a segment, which this replica or a reader may not know yet. A purge
   * deletes the object at once.
   *
   * @param sealedLsn an LSN at which the segment was sealed
   */
  async isRetired(id: number, sealedLsn: number, signal: AbortSignal): Promise<boolean> {
    const [newest] = await this.archive.candidates(asLsn(sealedLsn), { signal });
    const manifest = newest && (await this.archive.read(newest.name, { signal }).catch(unlessUnusable));
    return (
      manifest !== undefined &&
      (await this.archive.findSegment(manifest, id, { signal }).then(Boolean, unlessUnusable)) === false
    );
  }

  /** Call about once a second, unless the replica is fetching a snapshot. */
  tick(): void {
    const { environment, options, replica, repository, committed } = this.#parts;
    const nowMs = environment.clock.monotonicMs();
    // Another leader moves the scrub on, so this replica's place in it is out of date.
    if (!replica.isLeader && this.#scrubbedId !== undefined) [this.#left, this.#scrubbedId] = [[], undefined];
    const isScrubDue = replica.isLeader && options.scrubIntervalMs > 0 && nowMs >= this.#scrubAtMs;
    if ((!isScrubDue && !this.#hasDoubts) || this.repairs.isRunning || nowMs < this.#retryAtMs) return;
    if (repository?.problem !== '' || repository.pin?.isKnown === false || committed.state.archivedLsn === 0) return;
    this.repairs.start(
      () => (isScrubDue ? this.#scrub() : Promise.resolve()).then(() => this.#repairSuspects()),
      (error) => {
        this.#retryAtMs = environment.clock.monotonicMs() + options.retryMsMax;
        environment.logger.warn('a segment in the snapshot repository could not be checked or repaired', {
          error: String(error),
        });
      },
    );
  }

  /** The archive to read from. @throws LogboomError REPOSITORY_NOT_CONFIGURED, REPOSITORY_UNAVAILABLE */
  get archive(): PartitionArchive {
    const { repository, partitionId } = this.#parts;
    if (repository === undefined) throw noRepository(partitionId);
    return repository.readable(partitionId);
  }

  /**
   * Whether there is anything to check. Followers do not normally read new manifests, but one with lost segments must,
   * to learn that an object is back.
   */
  get #hasDoubts(): boolean {
    return this.#suspects.size > 0 || (this.#lost.size > 0 && !this.names.isCurrent);
  }

  async #scrub(): Promise<void> {
    const { environment, options, signal } = this.#parts;
    if (this.#left.length === 0) {
      await this.names.update(this.archive, signal);
      const position = positionInCycle(environment.clock, options.scrubIntervalMs, this.names.count);
      const all = await this.names.following(this.archive, this.#scrubbedId, position);
      this.#scrubbedId = all.at(-1)?.id;
      this.#left = all.toReversed();
      this.#pauseMs = options.scrubIntervalMs / Math.max(1, this.names.count);
    }
    const segment = this.#left.pop();
    this.#scrubAtMs = environment.clock.monotonicMs() + this.#pauseMs;
    if (segment !== undefined && !(await this.archive.isReadable(segment, signal))) this.#suspects.add(segment.id);
  }

  /**
   * A suspect segment that the archived snapshot does not reference is skipped: it has been retired, or the next
   * snapshot will store it.
   */
  async #repairSuspects(): Promise<void> {
    if (!this.#hasDoubts) return;
    const { signal } = this.#parts;
    await this.names.update(this.archive, signal);
    for (const id of [...this.#suspects]) {
      this.#suspects.delete(id);
      try {
        const segment = await this.names.current(this.archive, id, signal);
        if (segment !== undefined) await this.#repair(segment);
        this.damaged.delete(id);
        if (segment !== undefined || this.#absent?.ids.has(id) !== true) this.#lost.delete(id);
      } catch (error) {
        if (isLogboomError(error, 'SEGMENT_UNAVAILABLE')) this.noteLost(id, error.message);
        // The segment goes to the back of the queue, so that it does not block the repair of the others.
        this.#suspects.add(id);
        throw error;
      }
    }
  }

  async #repair(segment: ManifestSegment): Promise<void> {
    const { partitionId, environment, repository, segments, committed, signal } = this.#parts;
    if (await this.archive.isReadable(segment, signal)) return;
    if (await this.isRetired(segment.id, committed.state.archivedLsn, signal)) return;
    this.damaged.add(segment.id);
    const own = repository?.archive(partitionId);
    await own?.requireSameRepository({ signal });
    const bytes = await segments.load(segment, signal);
    await own?.repairSegment(segment, bytes, signal);
    environment.logger.warn('a damaged or missing segment in the snapshot repository was repaired', {
      object: segment.name,
    });
  }
}
