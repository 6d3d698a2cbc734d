import { isLogboomError } from '../../lib/base/errors.js';
import type { Lsn, PartitionId } from '../../lib/base/ids.js';
import type { ObjectOptions } from '../object-store/types.js';
import { ArchivedObjects } from './read/archived-objects.js';
import {
  collectGarbage,
  type CollectionMemory,
  type CollectionOptions,
  type CollectionReport,
} from './gc/collector.js';
import { confirmationOf, encodeConfirmation } from './format/confirmation.js';
import { corrupt, onObject } from './common/failures.js';
import { Claims } from './write/claims.js';
import { FreshChunks } from './write/fresh-chunks.js';
import type { Manifest, ManifestEntry, ManifestSegment, SnapshotTools, WrittenSnapshot } from './common/types.js';
import { UnfitBase } from './write/paged-segments.js';
import { storeSegment } from './write/segment-objects.js';
import { SnapshotWriter, type WriteSnapshotParts } from './write/writer.js';

/**
 * The snapshots of one partition. Within one process, writing a snapshot and deleting old ones must not overlap, but
 * scans may run at any time. Different processes may do anything concurrently.
 */
export class PartitionArchive extends ArchivedObjects {
  /**
   * Reads the repository's id again, because a file system can be unmounted or swapped at any time.
   *
   * @throws LogboomError REPOSITORY_MISMATCH if the location holds another repository now, or none
   */
  readonly requireSameRepository: (options: ObjectOptions) => Promise<void>;
  /** The objects of segments that the last `readBack` found in an archive class, by their names in the manifest. */
  inArchiveClass: ReadonlySet<string> | undefined;
  readonly claims: Claims = new Claims(this);
  readonly #fresh: FreshChunks;

  constructor(
    tools: SnapshotTools,
    clusterId: string,
    partitionId: PartitionId,
    requireSameRepository: PartitionArchive['requireSameRepository'],
  ) {
    super(tools, clusterId, partitionId);
    this.requireSameRepository = requireSameRepository;
    this.#fresh = new FreshChunks(tools);
  }

  /**
   * The confirmed snapshots at or above `minLsn`, newest first. A replica can start from any of them if the log has the
   * entries above `minLsn`. Read them with {@link readConfirmed}.
   */
  async candidates(minLsn: Lsn, options: ObjectOptions = {}): Promise<ManifestEntry[]> {
    const confirmed = await this.confirmations(options);
    const entries = await this.manifests(options);
    return entries.filter(({ lsn, name }) => lsn >= minLsn && confirmed.has(name));
  }

  /**
   * Writes the chunks and segments, then the manifest. A retry after a failure reuses the chunks that this process has uploaded, and
   * the segments that any process has.
   *
   * @throws LogboomError DATA_CORRUPT if the stored state is corrupt (nothing of it is archived then); SNAPSHOT_EXPIRED
   * if it took too long; SNAPSHOT_CORRUPT if a chunk is missing or has the wrong size before the manifest is written
   */
  async write(parts: WriteSnapshotParts): Promise<WrittenSnapshot> {
    const writer = new SnapshotWriter(this, parts, this.#fresh);
    try {
      return await writer.write();
    } catch (error) {
      const isOfBase = error instanceof UnfitBase || isLogboomError(error, 'SNAPSHOT_CORRUPT');
      if (!isOfBase || !writer.followsChanges) throw error;
      this.tools.logger.info('this snapshot checks every segment', {
        partition: this.partitionId,
        reason: error.message,
      });
      const sealed = parts.sealed && { ...parts.sealed, written: undefined };
      return new SnapshotWriter(this, { ...parts, sealed }, this.#fresh).write();
    }
  }

  /** Replaces a damaged or missing object with an intact copy. @throws LogboomError as `storeSegment` does */
  repairSegment(segment: ManifestSegment, bytes: Uint8Array, signal: AbortSignal): Promise<void> {
    return storeSegment(this, segment, bytes, signal);
  }

  /** Returns the names that were given to `markDamage`. */
  async damageMarks(options: ObjectOptions): Promise<string[]> {
    return [...(await this.sizesBelow(this.prefixes.damage, options)).keys()];
  }

  /** Asks every later leader to check an object. @param name a chunk's name, or a segment's id */
  async markDamage(name: string, options: ObjectOptions): Promise<void> {
    const { store } = this.tools;
    const object = `${this.prefixes.damage}${name}`;
    await onObject(store, object, () => store.putIfAbsent(object, [new Uint8Array(0)], options));
  }

  async unmarkDamage(name: string, options: ObjectOptions): Promise<void> {
    const { store } = this.tools;
    const object = `${this.prefixes.damage}${name}`;
    await onObject(store, object, () => store.delete([object], options));
  }

  /**
   * Reads a manifest back, and checks its objects as `requireObjects` and `settleDoubts` do.
   *
   * @throws LogboomError as {@link read} does, and SNAPSHOT_CORRUPT when one of them is missing
   */
  async readBack(name: string, options: ObjectOptions = {}): Promise<Manifest> {
    const manifest = await this.read(name, options);
    const { manifests, chunks, segments } = this.prefixes;
    const objects = await this.requireObjects(`${manifests}${name}`, manifest, options);
    await this.settleDoubts(`${manifests}${name}`, manifest, options);
    // The next snapshot writes such a chunk again.
    const chunk = objects.find((object) => object.startsWith(chunks));
    if (chunk !== undefined)
      throw corrupt(chunk, 'is in an archive class; remove the rule of the bucket that moves it');
    this.inArchiveClass = new Set(objects.map((object) => object.slice(segments.length)));
    return manifest;
  }

  /**
   * Records in the repository that a quorum has this snapshot's state. Call it before anything relies on the snapshot.
   * It is idempotent, and may be repeated in case the repository has lost the confirmation.
   *
   * @throws LogboomError SNAPSHOT_CORRUPT if a confirmation with different content exists
   */
  async confirm(manifest: Manifest, name: string, options: ObjectOptions = {}): Promise<void> {
    const { store } = this.tools;
    const object = `${this.prefixes.confirmations}${name}`;
    const bytes = encodeConfirmation(confirmationOf(manifest, name));
    await onObject(store, object, () => store.putIfAbsent(object, [bytes], options));
    await this.requireConfirmed(manifest, name, options);
  }

  /**
   * Deletes old manifests and unreferenced chunks and segments. An object is deleted only after calls with the same memory, at most
   * half a grace period apart, have seen it unused for the whole period. A process that may not delete yet must still
   * call that often, with `isScanOnly`.
   */
  collect(memory: CollectionMemory, options: CollectionOptions): Promise<CollectionReport> {
    return collectGarbage(this, memory, options);
  }
}
