/**
 * An {@link ObjectStore} in a directory, with one file per object, under the object's name. Any number of processes and
 * nodes may share the directory.
 *
 * An object is written to a randomly named file in `.staging`, synced, and only then given its name by a hard link. A
 * link is the only file system operation that names a complete file and fails if the name is taken (a rename would
 * replace it). So a visible name always has all of the object's bytes, a crash leaves only a staging file, and the file
 * system picks the winner of a race for a name. A put syncs the directory before it returns `exists`, because the
 * writer that created the name may not have synced it yet.
 */
import { createHash } from 'node:crypto';
import { orAborted } from '../../lib/async/abort.js';
import { totalBytes } from '../../lib/base/bytes.js';
import type { Clock } from '../../lib/base/ports/clock.js';
import {
  isDiskError,
  parentOf,
  syncIfThere,
  type Disk,
  type DiskEntry,
  type DiskFile,
} from '../../lib/base/ports/disk.js';
import { nextIdentity, type Random } from '../../lib/base/ports/random.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import { checkListing, checkObjectName, isObjectName } from './names.js';
import { splitIntoChunks } from './parts.js';
import {
  ObjectStoreError,
  type DeleteOptions,
  type GetOptions,
  type ListOptions,
  type ObjectEntry,
  type ObjectOptions,
  type ObjectStore,
  type PutOptions,
  type UnfinishedUpload,
} from './types.js';

/** This name cannot collide with an object, because object names never begin with a dot. */
const stagingName = '.staging';
/**
 * The age, by the file system's clock, at which any process may delete a staging file. An upload that takes longer
 * fails with UNAVAILABLE and can be retried.
 */
const staleStagingMs = 60 * 60 * 1000;
const writeBytesMax = 4 * 1024 * 1024;
const knownDirectoriesMax = 10_000;
/**
 * A call to a hung file server blocks its thread even after the caller has abandoned it. The WAL and the state stores
 * share the same sixteen threads, so some must stay free.
 */
const operationsMax = 4;

export interface FileObjectStoreOptions {
  /** The absolute path of the directory, which is created if it is missing. */
  readonly directory: string;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  /** Opens the directory without creating anything in it, so it need not be writable. */
  readonly onlyRead?: boolean;
  /**
   * Listings follow symbolic links to files, and those to folders in this many levels, so that a circle ends. By default they
   * leave all links out.
   */
  readonly linkLevels?: number;
}

export class FileObjectStore implements ObjectStore {
  readonly description: string;
  /** Each listing reads whole directories, so pages of 1,000 would read a directory of 100,000 chunks a hundred times. */
  readonly pageObjects = 1_000_000;
  readonly #root: string;
  readonly #staging: string;
  /** A path that exists as long as the file system is mounted. */
  #mark: string;
  readonly #linkLevels: number;
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #random: Random;
  /** Directories whose own names are known to be durable. */
  readonly #durable = new Set<string>();
  /** An operation makes its disk calls one after another, so limiting operations also limits threads. */
  readonly #operations = new Semaphore(operationsMax);
  #cleanedMs = Number.NEGATIVE_INFINITY;

  private constructor({ directory, disk, clock, random, onlyRead = false, linkLevels = 0 }: FileObjectStoreOptions) {
    this.description = `file://${directory}`;
    this.#root = directory === '/' ? '' : directory.replace(/\/+$/, '');
    this.#staging = `${this.#root}/${stagingName}`;
    this.#mark = onlyRead ? directory : this.#staging;
    this.#linkLevels = linkLevels;
    this.#disk = disk;
    this.#clock = clock;
    this.#random = random;
  }

  /**
   * A read-only directory that holds objects is opened for reading, until `prepareWrites` succeeds.
   *
   * @throws ObjectStoreError DENIED, FULL or UNAVAILABLE when the directory cannot be made or written
   */
  static async open(options: FileObjectStoreOptions, request: ObjectOptions = {}): Promise<FileObjectStore> {
    const store = new FileObjectStore(options);
    await store.#run(request, async () => {
      if (options.onlyRead === true) return store.#checkPresent();
      await store.#makeStaging().catch(async (error: unknown) => {
        const names = isDiskError(error, 'EACCES') ? await store.#disk.list(options.directory).catch(() => []) : [];
        // An empty directory may be a bare mount point, which must not look like an empty store.
        const name = names.find((each) => isObjectName(each));
        if (name === undefined) throw error;
        store.#mark = store.#pathOf(name);
      });
    });
    return store;
  }

  /** Makes the staging directory if `open` could not. @throws ObjectStoreError as `open` */
  async prepareWrites(options: ObjectOptions = {}): Promise<void> {
    if (this.#mark === this.#staging) return;
    await this.#run(options, async () => {
      await this.#checkPresent();
      await this.#makeStaging();
    });
  }

  putIfAbsent(name: string, parts: readonly Uint8Array[], options: PutOptions = {}): Promise<'created' | 'exists'> {
    return this.#run(options, () => {
      checkObjectName(name);
      return options.isRepair ? this.#replace(name, parts, options.signal) : this.#put(name, parts, options.signal);
    });
  }

  get(name: string, options: GetOptions): Promise<Uint8Array> {
    return this.#run(options, () => {
      checkObjectName(name);
      return this.#get(name, options);
    });
  }

  list(prefix: string, options: ListOptions): Promise<ObjectEntry[]> {
    const { after = '', limit, signal } = options;
    return this.#run(options, async () => {
      checkListing(prefix, after, limit);
      await this.#checkPresent();
      const found: ObjectEntry[] = [];
      await this.#walk('', { prefix, after, limit, signal, found });
      return found;
    });
  }

  describe(names: readonly string[], options: ObjectOptions = {}): Promise<ObjectEntry[]> {
    return this.#run(options, async () => {
      const found: ObjectEntry[] = [];
      for (const name of names) {
        checkObjectName(name);
        options.signal?.throwIfAborted();
        const entry = await this.#entry(name);
        if (entry !== undefined) found.push(entry);
      }
      return found;
    });
  }

  delete(names: readonly string[], options: DeleteOptions = {}): Promise<void> {
    return this.#run(options, async () => {
      for (const name of names) checkObjectName(name);
      await this.#checkPresent();
      const paths = names.map((name) => this.#pathOf(name));
      const links = options.isPurge ? await this.#linksAmong(paths) : new Set<string>();
      for (const path of paths) {
        options.signal?.throwIfAborted();
        if (!links.has(path)) await this.#delete(path);
      }
      // A power loss must not bring back a purged object, not even under its staging name.
      for (const folder of new Set([...paths.map(parentOf), this.#staging])) await syncIfThere(this.#disk, folder);
      if (links.size === 0) return;
      // Another repository may use the target, so only the operator can delete it.
      const more = links.size > 1 ? `, and so are ${links.size - 1} more` : '';
      const advice = 'Check that nothing else needs its target, and delete the target and the link';
      throw new ObjectStoreError(
        'DENIED',
        `${this.description}: ${[...links][0]} is a symbolic link${more}. ${advice}.`,
      );
    });
  }

  /** Earlier releases did not tag staging files with their folder, so untagged files count for every folder. */
  unfinished(folder: string, options: ObjectOptions = {}): Promise<UnfinishedUpload[]> {
    return this.#run(options, async () => {
      await this.#checkPresent();
      const tag = tagOf(folder);
      const names = (await this.#disk.list(this.#staging)).filter(
        (name) => name.startsWith(tag) || !name.includes('_'),
      );
      // A purge treats a file that it does not find as deleted. An aborted upload or an interrupted deletion has not
      // synced its directory, so the directories are synced here.
      for (const each of [this.#staging, parentOf(this.#pathOf(folder))]) await syncIfThere(this.#disk, each);
      return names.map((name) => ({
        name: `${stagingName}/${name}`,
        discard: (discarding = {}) =>
          this.#run(discarding, async () => {
            await this.#delete(`${this.#staging}/${name}`);
            await this.#disk.syncDirectory(this.#staging);
          }),
      }));
    });
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  async #makeStaging(): Promise<void> {
    await this.#disk.makeDirectory(this.#staging);
    await this.#syncUpwards();
    await this.#cleanStaging();
    this.#mark = this.#staging;
  }

  async #put(name: string, parts: readonly Uint8Array[], signal?: AbortSignal): Promise<'created' | 'exists'> {
    const path = this.#pathOf(name);
    if (this.#clock.monotonicMs() - this.#cleanedMs > staleStagingMs) await this.#cleanStaging();
    if (await this.#isThere(path, name)) {
      await this.#makeDurable(path);
      return 'exists';
    }
    const staging = await this.#stage(name, parts, signal);
    try {
      return await this.#publish(staging, path, name, signal);
    } finally {
      await this.#discard(staging);
    }
  }

  async #replace(name: string, parts: readonly Uint8Array[], signal?: AbortSignal): Promise<'created'> {
    const path = this.#pathOf(name);
    const staging = await this.#stage(name, parts, signal);
    try {
      await this.#makeParents(path, name);
      signal?.throwIfAborted();
      await this.#disk.rename(staging, path);
    } catch (error) {
      await this.#discard(staging);
      throw error;
    }
    await this.#makeDurable(path);
    return 'created';
  }

  /** Returns the path of a synced file that has no other name yet. */
  async #stage(name: string, parts: readonly Uint8Array[], signal?: AbortSignal): Promise<string> {
    const file = await this.#createStagingFile(name);
    try {
      let position = 0;
      for (const chunk of splitIntoChunks(parts, writeBytesMax)) {
        signal?.throwIfAborted();
        await file.write(chunk, position);
        position += totalBytes(chunk);
      }
      await file.datasync();
      await file.close();
    } catch (error) {
      await file.close().catch(() => {});
      await this.#discard(file.path);
      throw error;
    }
    return file.path;
  }

  /**
   * A missing staging directory is not re-created, because after an unmount the store would write below the mount
   * point.
   */
  async #createStagingFile(name = ''): Promise<DiskFile> {
    const identity = (): string => nextIdentity(this.#random).toString(36);
    try {
      return await this.#disk.open(`${this.#staging}/${tagOf(name)}${identity()}-${identity()}`, 'create');
    } catch (error) {
      if (isDiskError(error, 'ENOENT')) throw this.#vanished(error);
      throw error;
    }
  }

  async #publish(
    staging: string,
    path: string,
    name: string,
    signal: AbortSignal | undefined,
  ): Promise<'created' | 'exists'> {
    for (let attempt = 1; ; attempt++) {
      await this.#makeParents(path, name);
      signal?.throwIfAborted();
      try {
        await this.#disk.link(staging, path);
      } catch (error) {
        if (isDiskError(error, 'EEXIST') && (await this.#isThere(path, name))) {
          await this.#makeDurable(path);
          return 'exists';
        }
        // ENOENT means that a parent directory was removed, or that the staging file was deleted as stale. Only the
        // first case can be retried.
        if (isDiskError(error, 'ENOENT') && attempt === 1 && (await this.#disk.exists(staging))) {
          this.#durable.clear();
          continue;
        }
        throw error;
      }
      await this.#makeDurable(path);
      return 'created';
    }
  }

  async #get(name: string, { bytesMax, offset }: GetOptions): Promise<Uint8Array> {
    const path = this.#pathOf(name);
    if (!(await this.#isFile(path))) throw await this.#notFound(name);
    let file: DiskFile;
    try {
      file = await this.#disk.open(path, 'read');
    } catch (error) {
      if (isDiskError(error, 'ENOENT')) throw await this.#notFound(name);
      throw error;
    }
    try {
      const wholeBytes = await file.sizeBytes();
      const sizeBytes = offset === undefined ? wholeBytes : Math.max(0, Math.min(bytesMax, wholeBytes - offset));
      if (sizeBytes > bytesMax) {
        throw new ObjectStoreError(
          'TOO_LARGE',
          `${this.description}: ${name} has ${sizeBytes} bytes, more than ${bytesMax}.`,
        );
      }
      const bytes = new Uint8Array(sizeBytes);
      const read = await file.read(bytes, offset ?? 0);
      if (read === sizeBytes) return bytes;
      throw new ObjectStoreError('CORRUPT', `${this.description}: ${name} ended after ${read} of ${sizeBytes} bytes.`);
    } finally {
      await file.close();
    }
  }

  /**
   * Children sort as their names do in whole object names: a directory with its `/`, so that `a-b` comes before `a/b`.
   * Whole directories outside of the prefix, or before the position, are not read.
   */
  async #walk(above: string, request: WalkRequest): Promise<void> {
    const { prefix, after, limit, signal, found } = request;
    // A directory may have 100,000 files, so all but the cheapest work on each is done between the calls to the disk.
    const rest = prefix.slice(above.length);
    const children = (await this.#entries(above, rest))
      .map(({ name, kind }) => ({ own: kind === 'directory' ? `${name}/` : name, kind }))
      .filter(({ own, kind }) => kind !== 'other' && (own.startsWith(rest) || rest.startsWith(own)))
      .sort((a, b) => (a.own < b.own ? -1 : 1));
    for (const { own, kind } of children) {
      if (found.length >= limit) return;
      signal?.throwIfAborted();
      const name = above + own;
      if (kind === 'directory') {
        const isBefore = after > name && !after.startsWith(name);
        if (!isBefore && isObjectName(name.slice(0, -1))) await this.#walk(name, request);
      } else if (name.startsWith(prefix) && name > after && isObjectName(name)) {
        const entry = await this.#entry(name);
        if (entry !== undefined) found.push(entry);
      }
    }
  }

  /** @param rest the part of the listing's prefix below this directory; links outside of it are not followed */
  async #entries(above: string, rest: string): Promise<readonly DiskEntry[]> {
    let entries: DiskEntry[];
    try {
      entries = await this.#disk.entries(`${this.#root}/${above}`.replace(/\/$/, '') || '/');
    } catch (error) {
      if (isDiskError(error, 'ENOENT')) return [];
      throw error;
    }
    if (this.#linkLevels === 0) return entries;
    const followsFolders = above.split('/').length <= this.#linkLevels;
    for (const [at, { name, kind }] of entries.entries()) {
      if (kind !== 'other' || !isObjectName(name)) continue;
      if (!`${name}/`.startsWith(rest) && !rest.startsWith(`${name}/`)) continue;
      const behind = await this.#kindBehind(this.#pathOf(above + name));
      if (behind === 'file' || followsFolders) entries[at] = { name, kind: behind };
    }
    return entries;
  }

  /** A link without a target must not look like an empty folder, because the target may be unmounted. */
  async #kindBehind(link: string): Promise<DiskEntry['kind']> {
    try {
      return (await this.#disk.status(link)).kind;
    } catch (error) {
      if (!isDiskError(error, 'ENOENT')) throw error;
      throw new ObjectStoreError(
        'UNAVAILABLE',
        `${this.description}: the target of the symbolic link ${link} is missing: mount it, or delete the link.`,
        { cause: error },
      );
    }
  }

  /** Returns undefined if the file has just been deleted. */
  async #entry(name: string): Promise<ObjectEntry | undefined> {
    try {
      const { sizeBytes, modifiedUnixMs } = await this.#disk.status(this.#pathOf(name));
      return { name, bytes: sizeBytes, modifiedUnixMs };
    } catch (error) {
      if (isDiskError(error, 'ENOENT')) return undefined;
      throw error;
    }
  }

  async #linksAmong(paths: readonly string[]): Promise<Set<string>> {
    const links = new Set<string>();
    for (const folder of new Set(paths.map(parentOf))) {
      const entries = (await this.#disk.exists(folder)) ? await this.#disk.entries(folder) : [];
      for (const { name, kind } of entries) if (kind === 'other') links.add(`${folder}/${name}`);
    }
    return new Set(paths.filter((path) => links.has(path)));
  }

  async #delete(path: string): Promise<void> {
    try {
      await this.#disk.removeFile(path);
    } catch (error) {
      // A directory is not an object, and operating systems return different errors for unlinking one.
      if (!isDiskError(error, 'ENOENT') && (await this.#isFile(path))) throw error;
    }
  }

  async #isFile(path: string): Promise<boolean> {
    try {
      return (await this.#disk.status(path)).kind === 'file';
    } catch (error) {
      if (isDiskError(error, 'ENOENT')) return false;
      throw error;
    }
  }

  /** @throws ObjectStoreError INVALID if the name is a folder of other objects */
  async #isThere(path: string, name: string): Promise<boolean> {
    try {
      if ((await this.#disk.status(path)).kind === 'file') return true;
    } catch (error) {
      if (isDiskError(error, 'ENOENT')) return false;
      throw error;
    }
    throw new ObjectStoreError('INVALID', `${this.description}: ${name} is a folder of other objects.`);
  }

  async #makeParents(path: string, name: string): Promise<void> {
    if (this.#durable.size > knownDirectoriesMax) this.#durable.clear();
    for (const directory of this.#foldersOf(path)) {
      if (this.#durable.has(directory)) continue;
      try {
        await this.#disk.makeDirectory(directory);
      } catch (error) {
        if (!isDiskError(error, 'EEXIST')) throw error;
        throw new ObjectStoreError('INVALID', `${this.description}: a folder of ${name} is an object.`, {
          cause: error,
        });
      }
    }
  }

  /** Syncs the directory that holds the name, and those above it where that was not done yet. */
  async #makeDurable(path: string): Promise<void> {
    await this.#disk.syncDirectory(parentOf(path));
    for (const directory of this.#foldersOf(path).reverse()) {
      if (this.#durable.has(directory)) break;
      await this.#disk.syncDirectory(parentOf(directory));
    }
    for (const directory of this.#foldersOf(path)) this.#durable.add(directory);
  }

  /** Returns the directories between the root and a path, the highest first. */
  #foldersOf(path: string): string[] {
    const folders: string[] = [];
    for (let at = path.indexOf('/', this.#root.length + 1); at !== -1; at = path.indexOf('/', at + 1))
      folders.push(path.slice(0, at));
    return folders;
  }

  /**
   * Syncs the root and its ancestors. An unreadable directory is skipped, because this process has created nothing in
   * it.
   */
  async #syncUpwards(): Promise<void> {
    for (let directory = this.#root || '/'; ; directory = parentOf(directory)) {
      try {
        await this.#disk.syncDirectory(directory);
      } catch (error) {
        if (!isDiskError(error, 'EACCES')) throw error;
      }
      if (directory === '/') return;
    }
  }

  /**
   * Deletes the staging files that crashes left. Errors are ignored: nothing depends on the cleanup, and the next write
   * reports them.
   */
  async #cleanStaging(): Promise<void> {
    this.#cleanedMs = this.#clock.monotonicMs();
    const names = await this.#disk.list(this.#staging).catch(() => []);
    if (names.length === 0) return;
    // If no file can be created, stale files may have filled the disk, so the cleanup goes on by the local clock.
    const nowUnixMs = await this.#timeOfStore().catch(() => this.#clock.wallMs());
    for (const name of names) {
      const path = `${this.#staging}/${name}`;
      const status = await this.#disk.status(path).catch(() => undefined);
      if (status === undefined || nowUnixMs - status.modifiedUnixMs < staleStagingMs) continue;
      await this.#discard(path);
    }
  }

  /** Returns the modification time of a new file, because a file server has its own clock, which may be hours off. */
  async #timeOfStore(): Promise<number> {
    const file = await this.#createStagingFile();
    try {
      return (await this.#disk.status(file.path)).modifiedUnixMs;
    } finally {
      await file.close().catch(() => {});
      await this.#discard(file.path);
    }
  }

  /** Ignores errors, because `#cleanStaging` deletes leftover files later. */
  async #discard(staging: string): Promise<void> {
    await this.#disk.removeFile(staging).catch(() => {});
  }

  async #notFound(name: string): Promise<ObjectStoreError> {
    await this.#checkPresent();
    // The walk fails at a link whose target is away, behind which the object may well exist.
    if (this.#linkLevels > 0) await this.#walk('', { prefix: name, after: '', limit: 1, signal: undefined, found: [] });
    return new ObjectStoreError('NOT_FOUND', `${this.description}: there is no object ${name}.`);
  }

  /** An unmounted file system must not look like an empty store. */
  async #checkPresent(): Promise<void> {
    if (!(await this.#disk.exists(this.#mark))) throw this.#vanished();
  }

  #vanished(cause?: unknown): ObjectStoreError {
    const ifMounted = this.#mark === this.#staging ? ' If it is, and only that directory was lost, create it.' : '';
    return new ObjectStoreError(
      'UNAVAILABLE',
      `${this.description}: the directory is gone (${this.#mark} is missing); is it mounted?${ifMounted}`,
      { cause },
    );
  }

  #pathOf(name: string): string {
    return `${this.#root}/${name}`;
  }

  async #run<Result>({ signal }: ObjectOptions, work: () => Promise<Result>): Promise<Result> {
    const release = await this.#operations.acquire(1, signal);
    return orAborted(this.#mapped(async () => work()).finally(release), signal);
  }

  async #mapped<Result>(work: () => Promise<Result>): Promise<Result> {
    try {
      return await work();
    } catch (error) {
      if (!isDiskError(error)) throw error;
      const code = error.code === 'ENOSPC' ? 'FULL' : error.code === 'EACCES' ? 'DENIED' : undefined;
      throw new ObjectStoreError(
        code ?? (error.code === 'ENOTSUP' ? 'INVALID' : 'UNAVAILABLE'),
        `${this.description}: ${error.message}`,
        { cause: error },
      );
    }
  }
}

interface WalkRequest {
  readonly prefix: string;
  readonly after: string;
  readonly limit: number;
  readonly signal: AbortSignal | undefined;
  readonly found: ObjectEntry[];
}

/** Returns the prefix of a staging file's name, which identifies the object's folder. */
function tagOf(name: string): string {
  const folder = name.slice(0, name.lastIndexOf('/') + 1);
  return `${createHash('sha256').update(folder).digest('hex').slice(0, 16)}_`;
}
