import { assert } from '../../../lib/base/assert.js';
import { firstIndexWhere } from '../../../lib/base/binary-search.js';
import { totalBytes } from '../../../lib/base/bytes.js';
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import { DiskError, isDiskError, type Disk, type DiskFile } from '../../../lib/base/ports/disk.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { Reservations } from '../../disk-space/disk-space.js';
import type { BlobSizes } from '../common/options.js';
import type { RecordsWrite } from '../common/types.js';
import {
  blobLsnsMax,
  blobName,
  compactedBytes,
  declaredHeaderBytes,
  decodeHeader,
  encodeHeader,
  endOf,
  extentPosition,
  fixedHeaderBytes,
  joinExtents,
  parseBlobName,
  type BlobNameKind,
  type Extent,
} from './blob-format.js';

export interface BlobFile {
  readonly firstLsn: Lsn;
  /**
   * The file has no live value at or above this LSN. For a file of an earlier instance, this is only an upper bound.
   */
  endLsn: Lsn;
  bytes: number;
  /** Whether any of the file's values were ever deleted. A `.thinned` marker file records this on disk. */
  isThinned: boolean;
}

interface Parts {
  readonly disk: Disk;
  readonly space: Reservations;
  readonly crc32: Crc32;
  readonly directory: string;
  readonly sizes: BlobSizes;
}

/** The same threshold as in the WAL; see docs/internals/performance.md. */
const uncachedBytesMin = 256 * 1024;
const copyStepBytes = 1 << 20;

/**
 * The blob files of one records database. Each is named after its first LSN. A value is in the last file that begins at
 * or below its LSN.
 *
 * Values are written in LSN order, and after a crash replay restarts above the persisted LSN. So a write at some LSN
 * makes all earlier writes at or above it obsolete, and starting a file deletes the files that begin at or above it.
 *
 * Only one store instance ever writes to a file, and no block is written twice. A torn write or a failed sync therefore
 * cannot corrupt data that was synced earlier.
 *
 * All methods reject with DiskError, and `compact` also with LogboomError DISK_FULL.
 */
export class BlobFiles {
  readonly #parts: Parts;
  /** The files are in LSN order. */
  readonly #files: BlobFile[];
  /** Serializes changes to the directory and to the newest file. */
  readonly #gate = new Semaphore(1);
  readonly #padding: Uint8Array;
  #newest: { readonly file: BlobFile; readonly handle: DiskFile; isSynced: boolean } | undefined;
  /** The kernel reports a lost write only once, and a later sync would succeed. So the first failure is kept. */
  #failure: Error | undefined;

  private constructor(parts: Parts, files: BlobFile[]) {
    this.#parts = parts;
    this.#files = files;
    this.#padding = new Uint8Array(parts.sizes.blockBytes);
  }

  static async open(parts: Parts): Promise<BlobFiles> {
    const { disk, directory } = parts;
    const files: BlobFile[] = [];
    // The listing is sorted, so a blob file comes before the other names of its LSN.
    for (const name of await disk.list(directory)) {
      const parsed = parseBlobName(name);
      if (parsed === undefined) continue;
      const { firstLsn, kind } = parsed;
      const last = files.at(-1);
      if (kind === 'blob') addFile(files, firstLsn, (await disk.status(`${directory}/${name}`)).sizeBytes);
      else if (kind === 'thinned' && last?.firstLsn === firstLsn) last.isThinned = true;
      else await disk.removeFile(`${directory}/${name}`);
    }
    return new BlobFiles(parts, files);
  }

  get all(): readonly BlobFile[] {
    return this.#files;
  }

  /** Returns the only file that may hold the value of this LSN. */
  fileOf(lsn: Lsn): BlobFile | undefined {
    const file = this.#files[this.#firstEndingAbove(lsn)];
    return file !== undefined && file.firstLsn <= lsn ? file : undefined;
  }

  /** Estimates the bytes of `from <= lsn < to`, assuming that each file's bytes are spread evenly over its LSNs. */
  approximateBytes(from: number, to: number): number {
    let sum = 0;
    for (let at = this.#firstEndingAbove(from); at < this.#files.length; at += 1) {
      const { firstLsn, endLsn, bytes } = this.#files[at] as BlobFile;
      if (firstLsn >= to) break;
      sum += (bytes * (Math.min(to, endLsn) - Math.max(from, firstLsn))) / (endLsn - firstLsn);
    }
    return Math.round(sum);
  }

  #firstEndingAbove(lsn: number): number {
    return firstIndexWhere(this.#files.length, (at) => (this.#files[at] as BlobFile).endLsn > lsn);
  }

  /** Returns each value's extent. The values are readable immediately, and durable after `sync`. */
  append(values: readonly RecordsWrite[]): Promise<Extent[]> {
    return this.#change(async () => {
      const extents: Extent[] = [];
      while (extents.length < values.length) extents.push(...(await this.#appendSome(values.slice(extents.length))));
      return extents;
    });
  }

  /** Appends as many of the values as one file can take, at least one. */
  async #appendSome(values: readonly RecordsWrite[]): Promise<Extent[]> {
    const { crc32, sizes } = this.#parts;
    const { lsn } = values[0] as RecordsWrite;
    const before = this.#newest?.file;
    assert(before === undefined || lsn >= before.endLsn, () => `a blob of LSN ${lsn}, below ${before?.endLsn}`);
    if (before !== undefined && (before.bytes >= sizes.fileBytes || !spans(before, lsn))) await this.#seal();
    const newest = (this.#newest ??= await this.#begin(lsn));
    const { file } = newest;
    const buffers = file.bytes === 0 ? [encodeHeader(crc32, [])] : [];
    const extents: Extent[] = [];
    let offset = file.bytes + totalBytes(buffers);
    for (const value of values) {
      if (!spans(file, value.lsn)) break;
      const bytes = totalBytes(value.buffers);
      buffers.push(...value.buffers);
      extents.push({ offset, bytes });
      offset += bytes;
      file.endLsn = asLsn(value.lsn + 1);
    }
    const end = Math.ceil(offset / sizes.blockBytes) * sizes.blockBytes;
    buffers.push(this.#padding.subarray(0, end - offset));
    newest.isSynced = false;
    await newest.handle.write(buffers, file.bytes, { uncached: end - file.bytes >= uncachedBytesMin });
    file.bytes = end;
    return extents;
  }

  async #begin(firstLsn: Lsn): Promise<{ file: BlobFile; handle: DiskFile; isSynced: boolean }> {
    const { disk, directory } = this.#parts;
    for (const file of this.#files.filter((each) => each.firstLsn >= firstLsn)) await this.#remove(file);
    const handle = await disk.open(this.#pathOf({ firstLsn }, 'blob'), 'create');
    await disk.syncDirectory(directory).catch(async (error: unknown) => {
      await handle.close();
      throw error;
    });
    return { file: addFile(this.#files, firstLsn, 0), handle, isSynced: true };
  }

  /** Makes all earlier appends durable. */
  sync(): Promise<void> {
    return this.#change(() => this.#sync());
  }

  async #sync(): Promise<void> {
    const newest = this.#newest;
    if (newest === undefined || newest.isSynced) return;
    await newest.handle.datasync();
    newest.isSynced = true;
  }

  async #seal(): Promise<void> {
    await this.#sync();
    await this.#closeNewest();
  }

  async #closeNewest(): Promise<void> {
    const newest = this.#newest;
    this.#newest = undefined;
    await newest?.handle.close();
  }

  /** Returns undefined for each extent that the file does not have, or that can no longer be read from it. */
  async read(file: BlobFile, extents: readonly Extent[]): Promise<(Uint8Array | undefined)[]> {
    const values = await BlobReader.with(this.#parts, this.#pathOf(file, 'blob'), (reader) => reader.read(extents));
    return values ?? extents.map(() => undefined);
  }

  /** Whether anything but padding follows the live values of a file that was never compacted. */
  async hasMoreThan(file: BlobFile, live: readonly Extent[]): Promise<boolean> {
    const offset = Math.max(0, ...live.map(endOf));
    const bytes = file.bytes - offset;
    if (live.length === 0 || bytes >= this.#parts.sizes.blockBytes) return true;
    if (bytes <= 0) return false;
    const [rest] = await this.read(file, [{ offset, bytes }]);
    return rest?.some((byte) => byte !== 0) ?? true;
  }

  /** Makes the removals and replacements of files durable. */
  syncNames(): Promise<void> {
    return this.#parts.disk.syncDirectory(this.#parts.directory);
  }

  /**
   * Call before deleting values in these files. The files get no more appends, and a durable marker tells every later
   * instance to check them for garbage.
   */
  markThinned(files: readonly BlobFile[]): Promise<void> {
    const { disk, directory } = this.#parts;
    return this.#change(async () => {
      const unmarked = files.filter(({ isThinned }) => !isThinned);
      for (const file of unmarked) {
        if (file === this.#newest?.file) await this.#seal();
        await (await disk.open(this.#pathOf(file, 'thinned'), 'create')).close();
        file.isThinned = true;
      }
      if (unmarked.length > 0) await disk.syncDirectory(directory);
    });
  }

  /** Deletes the file. None of its values may be needed, even in a state that a crash could restore. */
  remove(file: BlobFile): Promise<void> {
    return this.#gate.run(async () => {
      if (this.#files.includes(file)) await this.#remove(file);
    });
  }

  async #remove(file: BlobFile): Promise<void> {
    const { disk, directory } = this.#parts;
    await disk.removeFile(this.#pathOf(file, 'blob'));
    this.#files.splice(this.#files.indexOf(file), 1);
    if (!file.isThinned) return;
    // Make the removal durable first. If a crash restored the file without its marker, it would never be collected.
    await disk.syncDirectory(directory);
    await disk.removeFile(this.#pathOf(file, 'thinned'));
  }

  /**
   * Replaces a thinned file with one that holds only the `live` extents. Pointers do not change and are valid for both
   * files, so a crash may leave either. A failure leaves the old file.
   */
  async compact(file: BlobFile, live: readonly Extent[]): Promise<void> {
    const { disk } = this.#parts;
    const path = this.#pathOf(file, 'blob');
    const staging = this.#pathOf(file, 'compacting');
    try {
      const isDone = await BlobReader.with(this.#parts, path, async (reader) => {
        // Pointers above the persisted LSN may have survived a crash that their values have not.
        const kept = joinExtents(reader.present(live, file.bytes));
        // The margin is for the flushes that allow whole files to be deleted.
        await this.#parts.space.reserve('recovery', 2 * compactedBytes(kept), () => this.#copy(reader, kept, staging));
        await this.#gate.run(async () => {
          if (!this.#files.includes(file)) return;
          await disk.rename(staging, path);
          file.bytes = compactedBytes(kept);
        });
        return true;
      });
      if (isDone === undefined) throw new DiskError('EIO', path, 'it is missing, or its header is damaged');
    } finally {
      if (await disk.exists(staging)) await disk.removeFile(staging);
    }
  }

  async #copy(source: BlobReader, kept: readonly Extent[], path: string): Promise<void> {
    const target = await this.#parts.disk.open(path, 'create');
    try {
      const header = encodeHeader(this.#parts.crc32, kept);
      await target.write([header], 0);
      let position = header.length;
      for (const { offset, bytes } of kept) {
        for (let done = 0; done < bytes; done += copyStepBytes) {
          const [step] = await source.read([{ offset: offset + done, bytes: Math.min(copyStepBytes, bytes - done) }]);
          if (step === undefined) throw new DiskError('EIO', path, 'the blob file was truncated during its compaction');
          // Bypass the page cache, or the WAL would wait behind one large sync.
          await target.write([step], position, { uncached: true });
          position += step.length;
        }
      }
      await target.datasync();
    } finally {
      await target.close();
    }
  }

  /** Does not sync. Waits for the operation in progress. */
  close(): Promise<void> {
    this.#failure ??= new DiskError('EOTHER', this.#parts.directory, 'the blob files are closed');
    return this.#gate.run(() => this.#closeNewest());
  }

  /** Runs changes one at a time. After a failure, all later changes are rejected. */
  #change<Result>(work: () => Promise<Result>): Promise<Result> {
    return this.#gate.run(async () => {
      if (this.#failure !== undefined) throw this.#failure;
      try {
        return await work();
      } catch (error) {
        this.#failure = error as Error;
        throw error;
      }
    });
  }

  #pathOf({ firstLsn }: { readonly firstLsn: Lsn }, kind: BlobNameKind): string {
    return `${this.#parts.directory}/${blobName(firstLsn, kind)}`;
  }
}

const spans = ({ firstLsn }: BlobFile, lsn: Lsn): boolean => lsn < firstLsn + blobLsnsMax;

/** Adds a file after all others, and caps the previous file's `endLsn` at `firstLsn`. */
function addFile(files: BlobFile[], firstLsn: Lsn, bytes: number): BlobFile {
  const last = files.at(-1);
  if (last !== undefined && last.endLsn > firstLsn) last.endLsn = firstLsn;
  const file = { firstLsn, endLsn: asLsn(firstLsn + blobLsnsMax), bytes, isThinned: false };
  files.push(file);
  return file;
}

/**
 * One open blob file. The header and the values are read through one descriptor, so a compaction can safely replace the
 * file meanwhile.
 */
class BlobReader {
  readonly #file: DiskFile;
  readonly #kept: readonly Extent[];

  private constructor(file: DiskFile, kept: readonly Extent[]) {
    this.#file = file;
    this.#kept = kept;
  }

  /**
   * @returns undefined when the file is missing, or its header is corrupt
   * @throws DiskError
   */
  static async with<Result>(
    { disk, crc32 }: { readonly disk: Disk; readonly crc32: Crc32 },
    path: string,
    use: (reader: BlobReader) => Promise<Result>,
  ): Promise<Result | undefined> {
    const file = await disk.open(path, 'read').catch((error: unknown) => {
      if (!isDiskError(error, 'ENOENT')) throw error;
    });
    if (file === undefined) return undefined;
    try {
      let header = Buffer.alloc(fixedHeaderBytes);
      await file.read(header, 0);
      if (declaredHeaderBytes(header) > header.length) {
        header = Buffer.alloc(declaredHeaderBytes(header));
        await file.read(header, 0);
      }
      const kept = decodeHeader(crc32, header);
      return kept && (await use(new BlobReader(file, kept)));
    } finally {
      await file.close();
    }
  }

  /** Returns the extents that are fully present in a file of this size. */
  present(extents: readonly Extent[], fileBytes: number): Extent[] {
    return extents.filter((extent) => (extentPosition(this.#kept, extent) ?? fileBytes) + extent.bytes <= fileBytes);
  }

  /** Adjacent extents are read in one call. Returns undefined for each extent that the file does not have. */
  async read(extents: readonly Extent[]): Promise<(Uint8Array | undefined)[]> {
    const runs: (Extent & { readonly content: Buffer })[] = [];
    for (const run of joinExtents(extents)) {
      const position = extentPosition(this.#kept, run);
      if (position === undefined) continue;
      const content = Buffer.allocUnsafe(run.bytes);
      runs.push({ offset: run.offset, bytes: await this.#file.read(content, position), content });
    }
    return extents.map((extent) => {
      const run = runs.find((each) => each.offset <= extent.offset && endOf(extent) <= endOf(each));
      return run?.content.subarray(extent.offset - run.offset, endOf(extent) - run.offset);
    });
  }
}
