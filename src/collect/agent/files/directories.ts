import path from 'node:path';
import type { FileSystem } from '../../tailer/file-system.js';
import { factsOf, liveNamesOf } from '../../tailer/paths.js';

/** What a name stands for, behind any symbolic links. */
export interface Target {
  readonly inode: string;
  readonly isDirectory: boolean;
}

/** The names of a directory at one moment. What is derived from them is computed once. */
export class DirectoryListing {
  readonly inode: string;
  readonly names: readonly string[];
  readonly #path: string;
  readonly #files: FileSystem;
  readonly #targets = new Map<string, Target>();
  /** Taken over from the former listing, since most names stay. */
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
      this.#rotated = new Map();
      this.#liveNames = new Map(this.names.map((name) => [name, this.#liveNames.get(name) ?? liveNamesOf(name)]));
      for (const [name, liveNames] of this.#liveNames)
        for (const live of liveNames)
          if (this.#rotated.get(live)?.push(name) === undefined) this.#rotated.set(live, [name]);
    }
    return this.#rotated.get(liveName) ?? [];
  }

  /** Undefined for a name that leads nowhere now. */
  async target(name: string): Promise<Target | undefined> {
    if (!this.#targets.has(name)) {
      const stats = await this.#files.stat(path.join(this.#path, name)).catch(() => undefined);
      if (stats) this.#targets.set(name, { inode: factsOf(stats).inode, isDirectory: stats.isDirectory() });
    }
    return this.#targets.get(name);
  }

  async pathOfInode(inode: string): Promise<string | undefined> {
    this.#byInode ??= this.#indexInodes();
    return (await this.#byInode).get(inode);
  }

  async #indexInodes(): Promise<Map<string, string>> {
    const paths = new Map<string, string>();
    for (const name of this.names) {
      const target = await this.target(name);
      if (target?.isDirectory === false) paths.set(target.inode, path.join(this.#path, name));
    }
    return paths;
  }
}

interface Cached {
  listing?: DirectoryListing;
  stamp?: string;
  stampSeenAtMs: number;
  /** The names were read a tick of the file system's clock after the stamp was first seen, so a change would show in it. */
  isSettled: boolean;
  running: Promise<unknown>;
  next?: Promise<DirectoryListing> | undefined;
}

const cachedMax = 20_000;

/** Lists directories for many callers. Without it, each of a thousand files in a directory would read the thousand names. */
export class Directories {
  readonly #files: FileSystem;
  readonly #cached = new Map<string, Cached>();

  constructor(files: FileSystem) {
    this.#files = files;
  }

  /** No older than this call. Those who ask while a look is in progress share the next one. */
  list(directory: string): Promise<DirectoryListing> {
    if (this.#cached.size >= cachedMax) this.#cached.clear();
    const cached = this.#cached.get(directory) ?? { stampSeenAtMs: 0, isSettled: false, running: Promise.resolve() };
    this.#cached.set(directory, cached);
    if (cached.next) return cached.next;
    const next = cached.running.then(() => {
      cached.next = undefined;
      return this.#look(directory, cached);
    });
    cached.next = next;
    cached.running = next.catch(() => this.forget(directory));
    return next;
  }

  forget(directory: string): void {
    this.#cached.delete(directory);
  }

  async #look(directory: string, cached: Cached): Promise<DirectoryListing> {
    const { inode, changedNs, modifiedNs } = factsOf(await this.#files.stat(directory));
    const stamp = `${inode} ${changedNs} ${modifiedNs}`;
    if (stamp !== cached.stamp) Object.assign(cached, { stamp, stampSeenAtMs: performance.now(), isSettled: false });
    if (cached.listing && cached.isSettled) return cached.listing;
    const tickMs = changedNs % 1_000_000_000n === 0n ? 2000 : 25;
    const isSettled = performance.now() - cached.stampSeenAtMs > tickMs;
    const names = await this.#files.readdir(directory);
    cached.listing = new DirectoryListing(this.#files, directory, inode, names, cached.listing);
    cached.isSettled = isSettled;
    return cached.listing;
  }
}
