import path from 'node:path';
import type { FileSystem } from '../../tailer/common/file-system.js';
import { byLiveName, factsOf, liveNamesOf } from '../../tailer/common/paths.js';

/** The file or directory that a name resolves to. */
export interface Target {
  readonly inode: string;
  readonly isDirectory: boolean;
}

/** The names of a directory at one moment. Derived values are cached. */
export class DirectoryListing {
  readonly inode: string;
  readonly names: readonly string[];
  readonly #path: string;
  readonly #files: FileSystem;
  readonly #targets = new Map<string, Target>();
  /** This cache is inherited from the previous listing, because most names stay. */
  #liveNames: ReadonlyMap<string, readonly string[]>;
  #rotated: Map<string, string[]> | undefined;
  #byInode: Promise<Map<string, string>> | undefined;

  constructor(files: FileSystem, at: string, inode: string, names: string[], former: DirectoryListing | undefined) {
    this.#files = files;
    this.#path = at;
    this.inode = inode;
    this.names = names.sort();
    this.#liveNames = former ? former.#liveNames : new Map();
  }

  rotatedNames(liveName: string): readonly string[] {
    if (!this.#rotated) {
      this.#liveNames = new Map(this.names.map((name) => [name, this.#liveNames.get(name) ?? liveNamesOf(name)]));
      this.#rotated = byLiveName(this.names, (name) => this.#liveNames.get(name) ?? []);
    }
    return this.#rotated.get(liveName) ?? [];
  }

  /** @throws as `stat` does */
  async target(name: string): Promise<Target> {
    const known = this.#targets.get(name);
    if (known) return known;
    const stats = await this.#files.stat(path.join(this.#path, name));
    const target = { inode: factsOf(stats).inode, isDirectory: stats.isDirectory() };
    this.#targets.set(name, target);
    return target;
  }

  async pathOfInode(inode: string): Promise<string | undefined> {
    this.#byInode ??= this.#indexInodes();
    return (await this.#byInode).get(inode);
  }

  async #indexInodes(): Promise<Map<string, string>> {
    const paths = new Map<string, string>();
    for (const name of this.names) {
      const target = await this.target(name).catch(() => undefined);
      if (target?.isDirectory === false) paths.set(target.inode, path.join(this.#path, name));
    }
    return paths;
  }
}

interface Cached {
  listing?: DirectoryListing;
  /** The local time at which the names were read, and the directory's ctime before that read. */
  read?: { readonly atMs: number; readonly changedNs: bigint };
  stamp?: string;
  stampSeenAtMs: number;
  /** The names were read a tick of the file system's clock after the stamp was first seen, so a change would show in it. */
  isSettled: boolean;
  running: Promise<unknown>;
  next?: Promise<DirectoryListing> | undefined;
}

const cachedMax = 20_000;
/** A listing with this many names is expensive, so it counts as recent for a time proportional to its size. */
const large = { names: 200, recentMsPerName: 1 };

/** Caches directory listings. Otherwise each of a thousand logs in a directory would read the thousand names. */
export class Directories {
  readonly #files: FileSystem;
  readonly #cached = new Map<string, Cached>();

  constructor(files: FileSystem) {
    this.#files = files;
  }

  /** Returns a listing that is no older than this call. Callers that arrive during a scan share the next one. */
  list(directory: string): Promise<DirectoryListing> {
    if (this.#cached.size >= cachedMax) this.#cached.clear();
    const cached = this.#cached.get(directory) ?? { stampSeenAtMs: 0, isSettled: false, running: Promise.resolve() };
    this.#cached.set(directory, cached);
    if (cached.next) return cached.next;
    const next = cached.running.then(() => {
      cached.next = undefined;
      return this.#scan(directory, cached);
    });
    cached.next = next;
    cached.running = next.catch(() => this.forget(directory));
    return next;
  }

  /**
   * The last listing of a large directory, if it is recent and was begun after `sinceMs`. It shows all changes before `changedNs`.
   * Where files come and go all the time, each log would otherwise have all names read again.
   */
  recent(directory: string, sinceMs: number): { listing: DirectoryListing; changedNs: bigint } | undefined {
    const { listing, read } = this.#cached.get(directory) ?? {};
    if (!listing || !read || listing.names.length < large.names) return undefined;
    const oldestMs = Math.max(sinceMs, performance.now() - listing.names.length * large.recentMsPerName);
    return read.atMs > oldestMs ? { listing, changedNs: read.changedNs } : undefined;
  }

  forget(directory: string): void {
    this.#cached.delete(directory);
  }

  async #scan(directory: string, cached: Cached): Promise<DirectoryListing> {
    const { inode, changedNs, modifiedNs } = factsOf(await this.#files.stat(directory));
    const stamp = `${inode} ${changedNs} ${modifiedNs}`;
    if (stamp !== cached.stamp) Object.assign(cached, { stamp, stampSeenAtMs: performance.now(), isSettled: false });
    if (cached.listing && cached.isSettled) return cached.listing;
    const tickMs = changedNs % 1_000_000_000n === 0n ? 2000 : 25;
    const isSettled = performance.now() - cached.stampSeenAtMs > tickMs;
    const read = { atMs: performance.now(), changedNs };
    const names = await this.#files.readdir(directory);
    cached.read = read;
    cached.listing = new DirectoryListing(this.#files, directory, inode, names, cached.listing);
    cached.isSettled = isSettled;
    return cached.listing;
  }
}
