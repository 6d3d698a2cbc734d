/**
 * The files of one replica's sealed segments. The files lie beside the state store, so that a snapshot can replace the
 * store and keep them.
 *
 * Invariant: a file that has its final name is whole and was checked, and `has` is true only once that name is durable.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import { isDiskError, parentOf } from '../../../lib/base/ports/disk.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { SegmentRef } from '../../../lib/base/ports/segment-codec.js';
import { FileNames, idOf, isFileName, nameOf } from './file-names.js';

export const segmentsDirectory = (stateDirectory: string): string => `${stateDirectory}.segments`;

const partSuffix = '.part';
/** After a load, each sweep compares the names of this many files with their descriptors, which it must read. */
const checksPerSweep = 32;

/** The files that the replica's state refers to at one applied LSN. */
export interface SegmentClaims {
  readonly appliedLsn: number;
  readonly persistedLsn: number;
  sealed(ids: ReadonlySet<number>): readonly SegmentRef[];
  isBegun(id: number): boolean;
}

export interface SegmentDamage {
  readonly segment: SegmentRef;
  readonly problem: string;
}

export class SegmentFiles {
  readonly directory: string;
  readonly #environment: Pick<Environment, 'disk' | 'sha256' | 'logger'>;
  #names = new FileNames([]);
  /** The files below this id have not been candidates since the state was loaded. */
  #uncheckedBelowId = Infinity;
  /**
   * The damaged files, by name. Each stays until an intact copy replaces it, because most of a damaged file can still
   * be read.
   */
  readonly #damaged = new Map<string, SegmentDamage>();
  /** The candidates for deletion, each with the applied LSN at which the state was first found not to refer to it. */
  readonly #deletionCandidates = new Map<string, number | undefined>();
  readonly #storing = new Map<string, Promise<void>>();
  readonly #removals = new Map<string, Promise<void>>();
  readonly #pins = new Set<{ readonly lsn: number }>();

  private constructor(environment: Pick<Environment, 'disk' | 'sha256' | 'logger'>, directory: string) {
    this.#environment = environment;
    this.directory = directory;
  }

  /** @throws DiskError */
  static async open(
    environment: Pick<Environment, 'disk' | 'sha256' | 'logger'>,
    directory: string,
  ): Promise<SegmentFiles> {
    const { disk } = environment;
    const files = new SegmentFiles(environment, directory);
    const names = await files.#list();
    // A process that was killed after a rename leaves a name that is visible but not durable.
    if (names.length > 0) await files.#syncNames();
    files.#names = new FileNames(names.filter(isFileName));
    for (const name of names) if (name.endsWith(partSuffix)) await disk.removeFile(`${directory}/${name}`);
    return files;
  }

  pathOf(segment: SegmentRef): string {
    return `${this.directory}/${nameOf(segment)}`;
  }

  /** Whether the file is here, synced, and not known to be damaged. */
  has(segment: SegmentRef): boolean {
    const name = nameOf(segment);
    return this.#names.has(name) && !this.#damaged.has(name);
  }

  /** Whether the file may be on disk, damaged or not. */
  takesSpace(segment: SegmentRef): boolean {
    return this.#names.has(nameOf(segment));
  }

  /** Works like `takesSpace` without a descriptor. In rare cases the file is from another history, until a sweep finds that. */
  hasId(id: number): boolean {
    return this.#names.hasId(id);
  }

  /**
   * Deletes a file that the repository keeps. `has` is false at once, so a reader that misses it reports no damage.
   * @throws DiskError
   */
  async evict(segment: SegmentRef): Promise<void> {
    const name = nameOf(segment);
    const removal = this.#remove(name);
    // A fetch of the same file must not end before the removal does.
    this.#removals.set(name, removal);
    try {
      await removal;
    } catch (error) {
      this.#names.add(name);
      throw error;
    } finally {
      this.#removals.delete(name);
    }
  }

  /** The files that were stored here and were later found damaged or missing. */
  get damaged(): readonly SegmentDamage[] {
    return [...this.#damaged.values()];
  }

  problemOf(segment: SegmentRef): string | undefined {
    return this.#damaged.get(nameOf(segment))?.problem;
  }

  noteDamage(segment: SegmentRef, problem: string): void {
    if (!this.has(segment)) return;
    this.#damaged.set(nameOf(segment), { segment, problem });
    this.#environment.logger.error('a sealed segment is damaged or missing', { path: this.pathOf(segment), problem });
  }

  /** Whether the bytes are those of the segment. */
  async matches(segment: SegmentRef, bytes: Uint8Array): Promise<boolean> {
    return bytes.length === segment.fileBytes && (await this.#environment.sha256(bytes)) === segment.sha256;
  }

  /**
   * Reads the whole file and checks its hash. Returns undefined if the file is missing or damaged, and records the
   * damage.
   */
  async readChecked(segment: SegmentRef): Promise<Uint8Array | undefined> {
    const bytes = await this.read(segment, 0, segment.fileBytes + 1);
    if (bytes === undefined || (await this.matches(segment, bytes))) return bytes;
    this.noteDamage(segment, 'it has another hash than was sealed');
    return undefined;
  }

  /** Reads up to `length` bytes without checking them. Returns undefined if the file is missing or known to be damaged. */
  async read(segment: SegmentRef, offset: number, length: number): Promise<Uint8Array | undefined> {
    return this.has(segment) ? this.#read(segment, offset, length) : undefined;
  }

  /**
   * Rereads a file that counts as damaged or missing, and returns it if it is intact: the error was transient, or the
   * file was restored.
   */
  async readAgain(segment: SegmentRef): Promise<Uint8Array | undefined> {
    const bytes = await this.#read(segment, 0, segment.fileBytes + 1).catch(() => undefined);
    return bytes !== undefined && (await this.matches(segment, bytes)) ? bytes : undefined;
  }

  async #read(segment: SegmentRef, offset: number, length: number): Promise<Uint8Array | undefined> {
    try {
      const file = await this.#environment.disk.open(this.pathOf(segment), 'read');
      try {
        const bytes = Buffer.allocUnsafeSlow(length);
        return bytes.subarray(0, await file.read(bytes, offset));
      } finally {
        await file.close();
      }
    } catch (error) {
      // Other failures, such as too many open files, say nothing about the file.
      if (!isDiskError(error, 'ENOENT') && !isDiskError(error, 'EIO')) throw error;
      this.noteDamage(segment, error.message);
      return undefined;
    }
  }

  /**
   * Makes sure that the file is here. Concurrent calls for one segment share the work of the first.
   *
   * @param source `bytes` must have been checked against the hash. `check` may inspect the synced file before it gets
   *   its name
   * @throws LogboomError DISK_FULL; DiskError; as `source`
   */
  async store(
    segment: SegmentRef,
    source: { bytes(): Promise<Uint8Array>; check?(path: string): Promise<void> },
  ): Promise<void> {
    if (this.has(segment)) return;
    const name = nameOf(segment);
    let storing = this.#storing.get(name);
    if (storing === undefined) {
      storing = this.#store(segment, source).finally(() => this.#storing.delete(name));
      this.#storing.set(name, storing);
    }
    await storing;
  }

  /** Resolves when no file is being written. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#storing.values());
  }

  /** Keeps the files that the state referred to at `lsn`, for a snapshot. Returns the function that releases them. */
  pin(lsn: number): () => void {
    const pin = { lsn };
    this.#pins.add(pin);
    return () => this.#pins.delete(pin);
  }

  /** Makes the file a candidate for deletion, because the state may no longer refer to it. */
  markForSweep({ id }: Pick<SegmentRef, 'id'>): void {
    for (const name of [...this.#names.between(id, id + 1), ...this.#storing.keys()])
      if (idOf(name) === id) this.#deletionCandidates.set(name, undefined);
  }

  /** @param liveIds the ascending ids of a state that was just loaded */
  markAllForSweep(liveIds: Float64Array): void {
    for (const name of this.#deletionCandidates.keys()) {
      if (this.#names.has(name)) this.#deletionCandidates.delete(name);
      else this.#deletionCandidates.set(name, undefined);
    }
    let at = 0;
    for (const id of this.#names.ids) {
      while ((liveIds[at] ?? Infinity) < id) at += 1;
      if (liveIds[at] === id) at += 1;
      else this.markForSweep({ id });
    }
    this.#uncheckedBelowId = Infinity;
  }

  /**
   * Deletes the candidates that the log has aborted or retired, once no crash can bring back a state that names them. A
   * file whose entry is not applied yet stays: replay will need it, or the snapshot that is being installed.
   *
   * @param claimsNow is called again after each wait
   */
  async sweep(claimsNow: () => SegmentClaims): Promise<void> {
    const fromId = this.#names.ids[this.#names.countBelow(this.#uncheckedBelowId) - checksPerSweep] ?? 0;
    for (const name of this.#names.between(fromId, this.#uncheckedBelowId))
      if (!this.#deletionCandidates.has(name)) this.#deletionCandidates.set(name, undefined);
    this.#uncheckedBelowId = fromId;
    const claims = claimsNow();
    const isDecided = (id: number): boolean => id <= claims.appliedLsn && !claims.isBegun(id);
    const due = [...this.#deletionCandidates.keys()].filter(
      (name) => isDecided(idOf(name)) && !this.#storing.has(name),
    );
    const named = new Set(claims.sealed(new Set(due.map(idOf))).map(nameOf));
    for (const name of due) {
      if (named.has(name)) this.#deletionCandidates.delete(name);
      else this.#deletionCandidates.set(name, this.#deletionCandidates.get(name) ?? claims.appliedLsn);
    }
    for (const name of due) if (!this.#storing.has(name)) await this.#retire(name, claimsNow());
  }

  /** Frees space by deleting the files of an unfinished import. @param lastLsn the last LSN of the replica's log */
  async discardAbove(lastLsn: number): Promise<void> {
    for (const name of this.#names.between(lastLsn + 1, Infinity)) await this.#remove(name);
  }

  /** Returns the ids of the files that are here, are being written, or are being deleted. */
  ids(): number[] {
    const names = [this.#storing.keys(), this.#deletionCandidates.keys(), this.#removals.keys()];
    return [...this.#names.ids, ...names.flatMap((some) => Array.from(some, idOf))];
  }

  /** Deletes the temporary files of failed writes, and makes all deletions durable. @throws DiskError */
  async dropUnfinished(): Promise<void> {
    const { disk } = this.#environment;
    for (const part of (await this.#list()).filter((name) => name.endsWith(partSuffix))) {
      const name = part.slice(0, -partSuffix.length);
      if (this.#storing.has(name) || this.#removals.has(name)) continue;
      const removal = disk.removeTree(`${this.directory}/${part}`);
      this.#removals.set(name, removal);
      await removal.finally(() => this.#removals.delete(name));
    }
    if (await disk.exists(this.directory)) await disk.syncDirectory(this.directory);
  }

  /** Records the files that were deleted from outside as damaged. */
  async noteMissing(segmentsWith: (ids: ReadonlySet<number>) => Iterable<SegmentRef>): Promise<void> {
    const gone = new Set(this.#names.between(0, Infinity));
    for (const name of [...(await this.#list()), ...this.#damaged.keys()]) gone.delete(name);
    if (gone.size === 0) return;
    for (const segment of segmentsWith(new Set(Array.from(gone, idOf))))
      if (gone.has(nameOf(segment))) this.noteDamage(segment, 'the file is gone');
  }

  async #retire(name: string, { persistedLsn }: SegmentClaims): Promise<void> {
    const unnamedLsn = this.#deletionCandidates.get(name) ?? Infinity;
    if (unnamedLsn > Math.min(persistedLsn, ...Array.from(this.#pins, ({ lsn }) => lsn))) return;
    await this.#remove(name);
  }

  async #remove(name: string): Promise<void> {
    this.#names.delete(name);
    this.#damaged.delete(name);
    await this.#environment.disk.removeTree(`${this.directory}/${name}`);
    this.#deletionCandidates.delete(name);
  }

  async #store(segment: SegmentRef, source: Parameters<SegmentFiles['store']>[1]): Promise<void> {
    const { disk } = this.#environment;
    const name = nameOf(segment);
    const path = this.pathOf(segment);
    const part = `${path}${partSuffix}`;
    const bytes = await source.bytes();
    await this.#removals.get(name);
    try {
      await this.#write(part, bytes);
      await source.check?.(part);
      await disk.rename(part, path);
      this.#deletionCandidates.set(name, undefined);
      await this.#syncNames();
    } catch (error) {
      await disk.removeTree(part).catch(() => {});
      if (!isDiskError(error, 'ENOSPC')) throw error;
      throw new LogboomError('DISK_FULL', `the disk has no room for the segment ${path}; enlarge it`, { cause: error });
    }
    this.#names.add(name);
    this.#damaged.delete(name);
  }

  async #write(path: string, bytes: Uint8Array): Promise<void> {
    const { disk } = this.#environment;
    if (!(await disk.exists(this.directory))) {
      await disk.makeDirectory(this.directory).catch((error: unknown) => {
        if (!isDiskError(error, 'EEXIST')) throw error;
      });
    }
    await disk.removeTree(path);
    const file = await disk.open(path, 'create');
    try {
      await file.write([bytes], 0);
      await file.datasync();
    } finally {
      await file.close();
    }
  }

  async #syncNames(): Promise<void> {
    const { disk } = this.#environment;
    await disk.syncDirectory(this.directory);
    await disk.syncDirectory(parentOf(this.directory));
  }

  async #list(): Promise<string[]> {
    try {
      return await this.#environment.disk.list(this.directory);
    } catch (error) {
      if (isDiskError(error, 'ENOENT')) return [];
      throw error;
    }
  }
}
