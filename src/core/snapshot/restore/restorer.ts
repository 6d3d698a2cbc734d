import { createHash } from 'node:crypto';
import { linkAbort } from '../../../lib/async/abort.js';
import { assert } from '../../../lib/base/assert.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { asLsn } from '../../../lib/base/ids.js';
import { behind, indexPages } from '../../../lib/base/index-scan.js';
import type { Disk } from '../../../lib/base/ports/disk.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import type { SegmentRef } from '../../../lib/base/ports/segment-codec.js';
import type { IndexEntry, LogicalView, StateScan } from '../../../lib/base/state-machine.js';
import type { OnWritten, Reservations } from '../../disk-space/disk-space.js';
import {
  defaultStateStoreSizes,
  type OrderedStoreProvider,
  type RecordsEntry,
  StateImport,
  StoreCorruption,
  StoreFailure,
  type StateStoreSizes,
} from '../../state-store/index.js';
import { Bandwidth } from '../common/bandwidth.js';
import {
  ChunkBuilder,
  chunkIndexEntryBytes,
  hexOf,
  indexEntriesOf,
  recordsEntriesOf,
  writeIndexEntry,
} from '../format/chunk.js';
import { fetchChunk, type ChunkSource } from '../read/chunk-source.js';
import { readAllSegments } from '../read/segment-pages.js';
import { corrupt } from '../common/failures.js';
import { readAhead } from '../common/in-flight.js';
import { isOfMachine } from '../common/state-pages.js';
import {
  contentHashOf,
  descriptorChunksOf,
  fileBytesOf,
  indexChunksOf,
  isLocal,
  localSnapshotBytes,
  manifestChecksum,
  recordsChunksOf,
} from '../format/manifest.js';
import { segmentPrefix } from '../format/names.js';
import {
  keepOnlyProgress,
  readProgress,
  removeProgress,
  type RestoreProgress,
  writeProgress,
} from './restore-progress.js';
import type {
  IndexChunk,
  Manifest,
  ManifestChunk,
  ManifestSegment,
  RecordsChunk,
  SnapshotProgress,
} from '../common/types.js';

/** The destination of a snapshot's segment files. The files stay there even if the restore fails. */
export interface SegmentTarget {
  has(segment: SegmentRef): boolean;
  /** Resolves when the file is checked and durable. */
  fetch(segment: ManifestSegment, signal: AbortSignal): Promise<void>;
}

export interface RestoreSnapshotParts {
  readonly source: ChunkSource;
  readonly manifest: Manifest;
  /** The manifest's segments, if the caller has read them. */
  readonly named?: readonly ManifestSegment[];
  /** Absolute path at which the store is built. It must contain nothing else, and its parent must exist. */
  readonly directory: string;
  readonly disk: Disk;
  readonly storeProvider: OrderedStoreProvider;
  readonly sizes?: StateStoreSizes;
  readonly crc32: Crc32;
  readonly logicalView: (state: StateScan) => Promise<LogicalView>;
  /** A target is required if the manifest has segments. */
  readonly segments?: SegmentTarget;
  readonly signal?: AbortSignal;
  readonly onProgress?: (progress: SnapshotProgress) => void;
  readonly bytesPerSecondMax?: number;
  readonly space: Reservations;
  /** A new replica can wait for space, so it leaves what appends need. */
  readonly isNewReplica?: boolean;
  /**
   * Keeps the progress file after success, so that a repeated call fetches nothing again if the installation fails. The
   * caller must call `removeProgress` before it moves the store into place.
   */
  readonly keepsProgress?: boolean;
}

/**
 * Builds a state store from a snapshot, with the snapshot's LSN and state hash.
 *
 * On success the directory holds only a complete, durable, closed store (but see `keepsProgress`), which the caller
 * renames into place. Until then the caller must not touch the directory. Repeating the call resumes from the last
 * checkpoint; a call with another manifest starts over.
 *
 * A records value is imported only if a live index entry points to it. Three checks cover the result:
 *
 * - Each chunk matches its SHA-256 and its number of entries.
 * - The index, as stored, matches the manifest's digest, and names exactly the manifest's segments.
 * - The number of imported values equals the number of index entries that point to one. Each entry names an LSN, no two
 *   entries name the same, and no LSN is imported twice. Equal counts therefore mean that no value is missing.
 *
 * Memory use is bounded by the chunks in flight and the names of the segments.
 *
 * @throws LogboomError SNAPSHOT_CORRUPT if a chunk is corrupt or missing, or the snapshot is inconsistent: use an older
 * one. DATA_CORRUPT if the imported data was corrupted on disk. Both remove the directory. DISK_FULL if there is not
 * enough space, before anything is written; STATE_STORE_FAILED if a database fails; the source's error if the source is
 * unreachable
 */
export async function restoreSnapshot(parts: RestoreSnapshotParts): Promise<void> {
  const { signal } = parts;
  signal?.throwIfAborted();
  const abort = new AbortController();
  const unlink = linkAbort(abort, signal);
  try {
    const segments = parts.named ?? (await readAllSegments(parts.source, parts.manifest, { signal: abort.signal }));
    await new Restore(parts, segments, abort).run();
  } catch (error) {
    signal?.throwIfAborted();
    throw error;
  } finally {
    unlink();
  }
}

const putEntries = 2000;
const putBytes = 4 << 20;

class Restore {
  readonly #parts: RestoreSnapshotParts;
  readonly #abort: AbortController;
  readonly #segments: readonly ManifestSegment[];
  readonly #sizes: StateStoreSizes;
  readonly #indexChunks: readonly IndexChunk[];
  readonly #recordsChunks: readonly RecordsChunk[];
  readonly #bandwidth: Bandwidth;
  readonly #object: string;
  readonly #bytesTotal: number;
  #wrote: OnWritten | undefined;
  #bytesDone = 0;
  #bytesSinceCheckpoint = 0;
  #progress: RestoreProgress;

  constructor(parts: RestoreSnapshotParts, segments: readonly ManifestSegment[], abort: AbortController) {
    const { source, manifest } = parts;
    assert(
      manifest.clusterId === source.clusterId && manifest.partitionId === source.partitionId,
      () => `a snapshot of partition ${manifest.partitionId} is restored from chunks of ${source.partitionId}`,
    );
    this.#parts = parts;
    this.#abort = abort;
    this.#segments = segments;
    this.#sizes = parts.sizes ?? defaultStateStoreSizes;
    this.#indexChunks = indexChunksOf(manifest.chunks);
    this.#recordsChunks = recordsChunksOf(manifest.chunks);
    this.#bandwidth = new Bandwidth(source.tools.clock, parts.bytesPerSecondMax);
    this.#object = `the manifest of LSN ${manifest.lsn} and term ${manifest.term}`;
    this.#bytesTotal = localSnapshotBytes(manifest);
    this.#progress = {
      manifestSha256: manifestChecksum(manifest),
      lsn: manifest.lsn,
      indexChunksDone: 0,
      recordsChunksDone: 0,
      records: 0,
      lastRecordsLsn: asLsn(0),
    };
  }

  async run(): Promise<void> {
    const { space, isNewReplica } = this.#parts;
    const isResumed = await this.#prepareDirectory();
    const local = this.#segments.filter(isLocal);
    const missing = local.filter((segment) => this.#parts.segments?.has(segment) !== true);
    this.#bytesDone += fileBytesOf(local) - fileBytesOf(missing);
    // A resumed restore has respected its floor when it began. If others have used that space since, only finishing
    // frees space: that of the store which it replaces, and of the WAL that is retained meanwhile.
    await space.reserve(isNewReplica === true && !isResumed ? 'replica' : 'recovery', this.#neededBytes, (wrote) => {
      this.#wrote = wrote;
      return this.#write(missing);
    });
  }

  async #write(missing: readonly ManifestSegment[]): Promise<void> {
    const { manifest, directory, disk } = this.#parts;
    // Write the progress first. The files may be most of the snapshot, and a retry must know that the space check has
    // passed.
    if (missing.length > 0) await writeProgress(disk, directory, this.#progress, this.#parts.crc32);
    await this.#fetchSegments(missing);
    try {
      const { lastRecordsLsn } = this.#progress;
      const { storeProvider: provider, crc32 } = this.#parts;
      const target = await StateImport.begin({ directory, provider, crc32, sizes: this.#sizes, lastRecordsLsn });
      try {
        await this.#importIndex(target);
        const { view, pointers } = await this.#verifyIndex(target);
        await this.#importRecords(target, view);
        const { records } = this.#progress;
        if (records !== pointers) {
          throw corrupt(
            this.#object,
            `is inconsistent: its index points to ${pointers} batches, but it holds ${records}`,
          );
        }
        // Checkpoint the last part too, so that a failure after this point fetches nothing again.
        if (this.#parts.keepsProgress === true) await this.#checkpoint(target);
        await target.finish({ appliedLsn: manifest.lsn, stateHash: manifest.stateHash });
      } finally {
        await target.close();
      }
    } catch (error) {
      // The imported data may itself be corrupt, so no later attempt may resume from it.
      if (isDamage(error)) await disk.removeTree(directory);
      throw this.#storeError(error);
    }
    if (this.#parts.keepsProgress !== true) await removeProgress(disk, directory);
  }

  /** Returns true if an earlier call for the same manifest can be resumed. Otherwise it empties the directory. */
  async #prepareDirectory(): Promise<boolean> {
    const { directory, disk, crc32 } = this.#parts;
    const found = (await disk.exists(directory)) ? await readProgress(disk, directory, crc32) : undefined;
    if (found !== undefined && this.#fits(found)) {
      this.#progress = found;
      this.#bytesDone = this.#doneChunks().reduce((sum, { bytes }) => sum + bytes, 0);
      // Before the first checkpoint, the databases may be half created.
      if (this.#bytesDone === 0) await keepOnlyProgress(disk, directory);
      return true;
    }
    await disk.removeTree(directory);
    await disk.makeDirectory(directory);
    return false;
  }

  #fits({ manifestSha256, indexChunksDone, recordsChunksDone }: RestoreProgress): boolean {
    return (
      manifestSha256 === this.#progress.manifestSha256 &&
      indexChunksDone <= this.#indexChunks.length &&
      recordsChunksDone <= this.#recordsChunks.length
    );
  }

  #doneChunks(): ManifestChunk[] {
    const { indexChunksDone, recordsChunksDone } = this.#progress;
    return [...this.#indexChunks.slice(0, indexChunksDone), ...this.#recordsChunks.slice(0, recordsChunksDone)];
  }

  /** The restore needs space for the remaining content, a second copy of the index for compaction, and the write buffers. */
  get #neededBytes(): number {
    const indexBytes = this.#indexChunks.reduce((sum, { bytes }) => sum + bytes, 0);
    const chunkBytes = this.#bytesTotal - fileBytesOf(this.#segments.filter(isLocal));
    const buffers = this.#sizes.records.writeBufferBytes + this.#sizes.index.writeBufferBytes;
    return this.#bytesTotal - this.#bytesDone + indexBytes + Math.min(2 * buffers, 2 * chunkBytes);
  }

  async #fetchSegments(missing: readonly ManifestSegment[]): Promise<void> {
    const { segments, source } = this.#parts;
    const { signal } = this.#abort;
    const fetch = async (segment: ManifestSegment): Promise<void> => {
      assert(segments !== undefined, () => 'a snapshot with segments is restored without a place for them');
      await this.#bandwidth.admit(segment.fileBytes, signal);
      signal.throwIfAborted();
      await segments.fetch(segment, signal);
    };
    const abandon = (): void => this.#abort.abort();
    for await (const { item } of readAhead(missing, ({ fileBytes }) => fileBytes, source.tools.sizes, fetch, abandon)) {
      this.#advance(item.fileBytes);
    }
  }

  #advance(bytes: number): void {
    this.#bytesDone += bytes;
    this.#wrote?.(bytes);
    this.#parts.onProgress?.({ bytesDone: this.#bytesDone, bytesTotal: this.#bytesTotal });
  }

  async #importIndex(target: StateImport): Promise<void> {
    const chunks = this.#indexChunks.slice(this.#progress.indexChunksDone);
    for await (const { item: chunk, result: content } of this.#fetch(chunks)) {
      const object = this.#objectOf(chunk);
      const entries = indexEntriesOf(object, chunk, content);
      for (const group of groups(entries, ({ key, value }) => chunkIndexEntryBytes(key, value)))
        await target.putIndex(group);
      this.#progress = { ...this.#progress, indexChunksDone: this.#progress.indexChunksDone + 1 };
      await this.#imported(target, chunk);
    }
  }

  /** Reads the index as it was stored. */
  async #verifyIndex(target: StateImport): Promise<{ view: LogicalView; pointers: number }> {
    const view = await this.#parts.logicalView(target);
    const digest = createHash('sha256');
    const unnamed = new Set(this.#segments.map(segmentPrefix));
    const isVerified = await this.#verifyDescriptors(target);
    let pointers = 0;
    for await (const page of indexPages(target)) {
      this.#abort.signal.throwIfAborted();
      digest.update(encodePage(page.filter(({ key }) => !isVerified(key))));
      for (const { key, value } of page) {
        if (!isOfMachine(key)) continue;
        if (!view.isLive(key, value))
          throw corrupt(this.#object, `has an entry that is not part of the state, of key ${hexOf(key)}`);
        const segment = view.segmentOf(key, value);
        if (segment !== undefined && !unnamed.delete(segmentPrefix(segment)))
          throw corrupt(this.#object, `is inconsistent: it lacks segment ${segment.id}, which its index names`);
        const lsn = view.recordsLsn(key, value);
        if (lsn === undefined) continue;
        pointers += 1;
        if (lsn > this.#parts.manifest.lsn) throw corrupt(this.#object, `has an entry that points to LSN ${lsn}`);
      }
    }
    if (unnamed.size > 0) throw corrupt(this.#object, 'is inconsistent: it has a segment that its index does not name');
    const found = digest.digest('hex');
    const { manifest } = this.#parts;
    if (found === manifest.digest) return { view, pointers };
    throw corrupt(this.#object, `is inconsistent: its digest is ${manifest.digest}, its entries give ${found}`);
  }

  /** Compares the stored entries that the digest leaves out with their chunks' hashes. Returns a test for their keys. */
  async #verifyDescriptors(target: StateImport): Promise<(key: Uint8Array) => boolean> {
    const chunks = descriptorChunksOf(this.#indexChunks);
    const start = Buffer.from(chunks[0]?.firstKeyHex ?? '', 'hex');
    let end: Uint8Array = start;
    for (const chunk of chunks) {
      this.#abort.signal.throwIfAborted();
      const range = { from: end, to: behind(Buffer.from(chunk.lastKeyHex, 'hex')) };
      const builder = new ChunkBuilder('index', chunk.bytes);
      for await (const page of indexPages(target, range)) for (const entry of page) builder.addIndex(entry);
      if ((await this.#parts.source.tools.sha256(builder.seal())) !== contentHashOf(chunk))
        throw corrupt(this.#object, `is inconsistent: the stored entries of chunk ${chunk.name} have another hash`);
      end = range.to;
    }
    return (key) => chunks.length > 0 && Buffer.compare(key, start) >= 0 && Buffer.compare(key, end) < 0;
  }

  async #importRecords(target: StateImport, view: LogicalView): Promise<void> {
    const chunks = this.#recordsChunks.slice(this.#progress.recordsChunksDone);
    for await (const { item: chunk, result: content } of this.#fetch(chunks)) {
      const object = this.#objectOf(chunk);
      const entries = recordsEntriesOf(object, chunk, content);
      let records = 0;
      for (const group of groups(entries, ({ value }) => value.length)) {
        const alive = group.filter((entry) => isAlive(object, target, view, entry));
        records += alive.length;
        if (alive.length > 0) await target.putRecords(alive);
      }
      this.#progress = {
        ...this.#progress,
        recordsChunksDone: this.#progress.recordsChunksDone + 1,
        records: this.#progress.records + records,
        lastRecordsLsn: target.lastRecordsLsn,
      };
      await this.#imported(target, chunk);
    }
  }

  #fetch<Chunk extends ManifestChunk>(chunks: readonly Chunk[]): AsyncGenerator<{ item: Chunk; result: Uint8Array }> {
    const { source } = this.#parts;
    return readAhead(
      chunks,
      ({ bytes }) => bytes,
      source.tools.sizes,
      (chunk) => fetchChunk(source, chunk, this.#bandwidth, this.#abort.signal),
      () => this.#abort.abort(),
    );
  }

  async #imported(target: StateImport, { bytes }: ManifestChunk): Promise<void> {
    this.#abort.signal.throwIfAborted();
    this.#advance(bytes);
    this.#bytesSinceCheckpoint += bytes;
    if (this.#bytesSinceCheckpoint < this.#parts.source.tools.sizes.checkpointBytes) return;
    await this.#checkpoint(target);
  }

  async #checkpoint(target: StateImport): Promise<void> {
    const { disk, directory, crc32 } = this.#parts;
    this.#bytesSinceCheckpoint = 0;
    await target.flush();
    await writeProgress(disk, directory, this.#progress, crc32);
  }

  #objectOf(chunk: ManifestChunk): string {
    return this.#parts.source.objectOf(chunk);
  }

  #storeError(error: unknown): unknown {
    if (!(error instanceof StoreFailure)) return error;
    const { directory } = this.#parts;
    return new LogboomError('STATE_STORE_FAILED', `restoring into ${directory} failed: ${error.message}`, {
      facts: { directory },
      cause: error,
    });
  }
}

const isDamage = (error: unknown): boolean =>
  isLogboomError(error, 'SNAPSHOT_CORRUPT') ||
  isLogboomError(error, 'DATA_CORRUPT') ||
  error instanceof StoreCorruption;

function isAlive(object: string, target: StateImport, view: LogicalView, { lsn, value }: RecordsEntry): boolean {
  let owner: Uint8Array;
  try {
    owner = view.ownerOf(lsn, value);
  } catch (error) {
    if (!isLogboomError(error, 'DATA_CORRUPT')) throw error;
    throw corrupt(object, `has a malformed batch at LSN ${lsn}: ${error.message}`, error);
  }
  const entry = target.getIndex(owner);
  return entry !== undefined && view.isLive(owner, entry) && view.recordsLsn(owner, entry) === lsn;
}

/** Splits entries into groups that bound the duration and size of one database write. */
function* groups<Entry>(entries: readonly Entry[], bytesOf: (entry: Entry) => number): Generator<Entry[]> {
  let group: Entry[] = [];
  let bytes = 0;
  for (const entry of entries) {
    group.push(entry);
    bytes += bytesOf(entry);
    if (group.length < putEntries && bytes < putBytes) continue;
    yield group;
    group = [];
    bytes = 0;
  }
  if (group.length > 0) yield group;
}

/** Encodes entries as an index chunk does. */
function encodePage(page: readonly IndexEntry[]): Uint8Array {
  const bytes = Buffer.allocUnsafe(page.reduce((sum, { key, value }) => sum + chunkIndexEntryBytes(key, value), 0));
  let at = 0;
  for (const { key, value } of page) {
    writeIndexEntry(bytes, at, key, value);
    at += chunkIndexEntryBytes(key, value);
  }
  return bytes;
}
