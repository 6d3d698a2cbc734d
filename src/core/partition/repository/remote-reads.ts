/**
 * Reads segments without a local file from the repository, and converts failures into errors that name the affected
 * records.
 */
import { orAborted } from '../../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { PlacedSegment } from '../../../lib/base/ports/segment-codec.js';
import {
  isUnusable,
  needsRestore,
  unlessUnusable,
  type ManifestSegment,
  type PartitionArchive,
} from '../../snapshot/index.js';
import type { RemoteSegments } from '../segments/remote-segments.js';
import type { ArchivedSegments } from './archived-segments.js';
import type { ArchivingContext } from '../archive/archiving-context.js';
import type { EvictionProof } from './eviction-proof.js';

export interface RemoteReadsParts extends ArchivingContext {
  readonly archived: ArchivedSegments;
  readonly proof: Pick<EvictionProof, 'covers'>;
}

export class RemoteReads implements RemoteSegments {
  readonly #parts: RemoteReadsParts;

  constructor(parts: RemoteReadsParts) {
    this.#parts = parts;
  }

  get lost(): ReadonlyMap<number, string> {
    return this.#parts.archived.lost;
  }

  holds({ sealLsn }: Pick<PlacedSegment, 'sealLsn'>): boolean {
    return sealLsn <= this.#parts.committed.remoteLsn;
  }

  async readRange(segment: PlacedSegment, offset: number, length: number, signal: AbortSignal): Promise<Uint8Array> {
    const bytes = await this.#fromObject(segment, signal, (archive, object) =>
      archive.readSegmentRange(object, offset, length, signal),
    );
    if (bytes !== undefined) this.#parts.repository?.noteRead('');
    return bytes ?? (await this.#fromAnywhere(segment, signal)).slice(offset, offset + length);
  }

  async readWhole(segment: PlacedSegment, signal: AbortSignal): Promise<Uint8Array> {
    const { archived } = this.#parts;
    const bytes = await this.#fromObject(segment, signal, (_, object) => archived.read(object, signal));
    if (bytes !== undefined) this.#parts.repository?.noteRead('');
    return bytes ?? this.#fromAnywhere(segment, signal);
  }

  async isKept(segment: PlacedSegment, signal: AbortSignal): Promise<boolean> {
    const { committed, archived, proof } = this.#parts;
    if (segment.sealLsn > committed.state.archivedLsn || committed.isLost) return false;
    const object = await archived.names.current(archived.archive, segment.id, signal);
    if (object === undefined) return false;
    if (await archived.archive.isReadable(object, signal)) return proof.covers(segment.sealLsn, signal);
    archived.suspect(segment.id);
    return false;
  }

  /** Returns undefined if the object is missing, damaged or in an archive class. */
  async #fromObject(
    segment: PlacedSegment,
    signal: AbortSignal,
    read: (archive: PartitionArchive, object: ManifestSegment) => Promise<Uint8Array>,
  ): Promise<Uint8Array | undefined> {
    const { archived, repository } = this.#parts;
    // Wait for the first check of the repository: a node serves reads before that check has finished, and many readers
    // do not retry.
    if (repository !== undefined && repository.problem !== '') await orAborted(repository.firstCheck, signal);
    try {
      const { archive, names } = archived;
      const known = await names.known(archive, segment.id, signal);
      const bytes = known && (await read(archive, known).catch(unlessUnusable));
      if (bytes !== undefined) return bytes;
      // A restored cluster has no snapshot at first, and the one that a slow follower knows may have been collected.
      const named = await names.current(archive, segment.id, signal).catch(unlessUnusable);
      const object = named ?? (await archive.copiesOf(segment, { signal }))[0];
      if (object === undefined || object.name === known?.name) return undefined;
      if (named === undefined) names.guess(object);
      return await read(archive, object).catch(unlessUnusable);
    } catch (error) {
      if (needsRestore(error)) return undefined;
      if (signal.aborted || !isLogboomError(error) || error.reason === 'SHUTTING_DOWN') throw error;
      throw this.unavailable(segment, problemOf(error), error);
    }
  }

  async #fromAnywhere(segment: PlacedSegment, signal: AbortSignal): Promise<Uint8Array> {
    const { archived, segments, partitionId, repository } = this.#parts;
    archived.suspect(segment.id);
    try {
      return await segments.fetch(segment, signal);
    } catch (error) {
      if (!isLogboomError(error, 'SEGMENT_UNAVAILABLE')) throw error;
      // That error does not tell an outage from a loss, so the repository is asked once more.
      const answer = await this.#bytesOrLoss(segment, signal);
      if (answer instanceof Uint8Array) return answer;
      // Another repository than the cluster's proves no loss.
      await this.#requireOwnRepository(segment, signal);
      if (await archived.isRetired(segment.id, segment.sealLsn, signal).catch(() => false)) {
        const facts = { partition: partitionId, ...factsOf(segment) };
        const message = `${recordsOf(segment)} have just been rewritten or deleted; try again.`;
        throw new LogboomError('SEGMENT_UNAVAILABLE', message, { facts, retryAfterMs: 1000 });
      }
      archived.noteLost(segment.id, error.message);
      throw new LogboomError(
        'DATA_CORRUPT',
        `${recordsOf(segment)} are missing or damaged in the snapshot repository ${repository?.location ?? ''}: ` +
          `${error.message}. See "An object is lost" in docs/operate/tiering.md.`,
        { facts: { partition: partitionId, ...factsOf(segment) }, cause: answer },
      );
    }
  }

  async #bytesOrLoss(segment: PlacedSegment, signal: AbortSignal): Promise<Uint8Array | LogboomError> {
    try {
      return await this.#parts.archived.readAny(segment, signal);
    } catch (error) {
      if (signal.aborted || !isLogboomError(error)) throw error;
      if (needsRestore(error) || isUnusable(error)) return error;
      throw this.unavailable(segment, problemOf(error), error);
    }
  }

  async #requireOwnRepository(segment: PlacedSegment, signal: AbortSignal): Promise<void> {
    const { repository, partitionId } = this.#parts;
    try {
      await repository?.archive(partitionId).requireSameRepository({ signal });
    } catch (error) {
      throw isLogboomError(error) && !signal.aborted ? this.unavailable(segment, problemOf(error), error) : error;
    }
  }

  unavailable(segment: PlacedSegment, problem: string, cause?: unknown): LogboomError {
    const { repository, partitionId } = this.#parts;
    repository?.noteRead(problem);
    const where = ['the snapshot repository', repository?.location ?? []].flat().join(' ');
    return new LogboomError(
      'REPOSITORY_UNAVAILABLE',
      `${recordsOf(segment)} are kept in ${where}, which this node cannot read now: ${problem}`,
      { facts: { partition: partitionId, ...factsOf(segment) }, retryAfterMs: 1000, cause },
    );
  }
}

/** Strips the repository's name from the object store's message, because the reader's error includes that name already. */
function problemOf({ message, cause, facts }: LogboomError): string {
  const prefix = `${facts['repository']}: `;
  return cause instanceof Error && cause.message.startsWith(prefix) ? cause.message.slice(prefix.length) : message;
}

const recordsOf = ({ fromSeq, toSeq }: PlacedSegment): string => `The records of seqs ${fromSeq} to ${toSeq - 1}`;

const factsOf = ({ id, fromSeq, toSeq }: PlacedSegment): Record<string, number> => ({
  segment: id,
  from_seq: fromSeq,
  to_seq: toSeq,
});
