import path from 'node:path';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { hostFiles, type FileSystem } from '../../tailer/common/file-system.js';
import { isAbsence } from '../../tailer/common/paths.js';
import type { DirectoryListing } from './directories.js';
import { isWithin, type Globs } from './globs.js';
import type { FileResources } from './resources.js';
import type { WatchHandle } from './watcher.js';

export interface FileFinderOptions {
  readonly globs: readonly Globs[];
  readonly files?: FileSystem | undefined;
  readonly resources: FileResources;
  /**
   * Receives matching names, which may already be known or may not be files. The callback must not throw.
   * @param isAll whether the names are the result of a full search
   */
  readonly onFound: (paths: readonly string[], isAll: boolean) => Promise<void>;
}

interface Visited {
  watch: WatchHandle | undefined;
  /** The inodes of the directory and its searched ancestors, to detect loops. */
  inodes: readonly string[];
  searchId: number;
  /** The listing, and those of its names that match or may lead to a match. */
  matched?: { readonly listing: DirectoryListing; readonly matches: string[]; readonly ways: string[] };
}

/** Links can make a small tree endless without a loop. */
const directoriesMax = 20_000;
/**
 * Scanning an unchanged directory takes about 100 µs of processor time. The search interval grows by this much per
 * directory, which keeps the total cost constant.
 */
const directoryGapMs = 30;

/**
 * Finds the names that match some globs. Watches report them quickly, and periodic searches catch those that watches
 * miss.
 */
export class FileFinder {
  readonly #options: FileFinderOptions;
  readonly #files: FileSystem;
  readonly #visited = new Map<string, Visited>();
  #problems = new Map<string, string>();
  /** A search that is under way has not met all problems again, and one that vanished would get a second ledger entry. */
  #shownProblems = this.#problems;
  /** The paths named by events. A trailing slash marks a directory in which anything may have changed. */
  readonly #announced = new Set<string>();
  readonly #work = new Semaphore(1);
  #searchId = 0;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: FileFinderOptions) {
    this.#options = options;
    this.#files = options.files ?? hostFiles;
  }

  /** Returns the problem of each directory that cannot be searched, by path. */
  problems(): ReadonlyMap<string, string> {
    return this.#shownProblems;
  }

  /** Searches everything now, and from then on periodically. */
  search(): Promise<void> {
    return this.#inOrder(async () => {
      clearTimeout(this.#timer);
      this.#searchId += 1;
      this.#problems = new Map();
      const found: string[] = [];
      for (const root of await this.#roots()) await this.#visit(root, [], found, true);
      for (const [directory, { searchId }] of this.#visited) if (searchId !== this.#searchId) this.#leave(directory);
      this.#shownProblems = this.#problems;
      await this.#options.onFound(found, true);
      const { searchMs, pollMs } = this.#options.resources.timings;
      const isWatched = [...this.#visited.values()].every(({ watch }) => watch?.isActive);
      const delayMs = Math.max(
        isWatched ? searchMs : pollMs,
        this.#visited.size * directoryGapMs * (isWatched ? 1 : 0.1),
      );
      if (!this.#isClosed) this.#timer = setTimeout(() => void this.search(), delayMs);
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    await this.#work.drained();
    for (const directory of this.#visited.keys()) this.#leave(directory);
  }

  #inOrder(work: () => Promise<void>): Promise<void> {
    return this.#work.run(() => (this.#isClosed ? undefined : work()));
  }

  /** The base of each glob or, while that is absent, the nearest directory above it. */
  async #roots(): Promise<Set<string>> {
    const isAbsent = (at: string): Promise<boolean> => this.#files.stat(at).then(() => false, isAbsence);
    const roots = new Set<string>();
    for (let base of this.#options.globs.flatMap(({ bases }) => bases).sort()) {
      while (base !== '/' && (await isAbsent(base))) base = path.dirname(base);
      roots.add(base);
    }
    return roots;
  }

  /** @param isDeep whether to also descend into known directories */
  async #visit(directory: string, above: readonly string[], found: string[], isDeep: boolean): Promise<void> {
    const known = this.#visited.get(directory);
    if (this.#isClosed || (isDeep && known?.searchId === this.#searchId && above.length === 0)) return;
    if (!known && this.#visited.size >= directoriesMax) {
      const advice = 'narrow the globs, or exclude directories';
      return void this.#problems.set(
        '',
        `only ${directoriesMax} directories are searched, not ${directory}; ${advice}`,
      );
    }
    const visited = known ?? { watch: undefined, inodes: [], searchId: 0 };
    this.#visited.set(directory, visited);
    visited.searchId = this.#searchId;
    // The watch comes first, so that no name falls between the listing and the first event.
    visited.watch ??= await this.#watch(directory);
    let listing;
    try {
      listing = await this.#options.resources.directoriesOf(this.#files).list(directory);
    } catch (error) {
      if (!isAbsence(error)) this.#problems.set(directory, `cannot search ${directory}: ${(error as Error).message}`);
      return this.#leave(directory);
    }
    if (above.includes(listing.inode)) return this.#leave(directory);
    if (!visited.watch?.isActive || (known && visited.inodes.at(-1) !== listing.inode)) visited.watch?.renew();
    visited.inodes = [...above, listing.inode];
    if (visited.matched?.listing !== listing) {
      const paths = listing.names.map((name) => path.join(directory, name));
      const matches = paths.filter((at) => this.#matches(at));
      visited.matched = { listing, matches, ways: paths.filter((at) => this.#leadsTo(at)) };
    }
    const { matches, ways } = visited.matched;
    for (const at of matches) found.push(at);
    for (const at of ways)
      if ((isDeep || !this.#visited.has(at)) && (await this.#isDirectory(listing, at)))
        await this.#visit(at, visited.inodes, found, isDeep);
  }

  async #isDirectory(listing: DirectoryListing, at: string): Promise<boolean> {
    try {
      return (await listing.target(path.basename(at))).isDirectory;
    } catch (error) {
      // A name that matches is reported as a file.
      if (!isAbsence(error) && !this.#matches(at))
        this.#problems.set(at, `cannot search ${at}: ${(error as Error).message}`);
      return false;
    }
  }

  async #watch(directory: string): Promise<WatchHandle | undefined> {
    const at = await this.#files.watchPath?.(directory).catch(() => undefined);
    if (at === undefined) return undefined;
    return this.#options.resources.watcher.watch(at, undefined, (name, isWrite) => {
      if (isWrite) return;
      if (this.#announced.size === 0) void this.#inOrder(() => this.#scanAnnounced());
      this.#announced.add(name === undefined ? `${directory}/` : path.join(directory, name));
    });
  }

  async #scanAnnounced(): Promise<void> {
    const announced = [...this.#announced];
    this.#announced.clear();
    const named = announced.filter((at) => !at.endsWith('/') && this.#matches(at));
    if (named.length > 0) await this.#options.onFound(named, false);
    const found: string[] = [];
    for (const at of announced) {
      const directory = path.resolve(at);
      const isNamed = !at.endsWith('/');
      if (isNamed && !this.#leadsTo(at)) continue;
      if (!(await this.#files.stat(directory).catch(() => undefined))?.isDirectory()) {
        if (this.#visited.has(directory)) await this.#leaveTree(directory, found);
      } else await this.#visit(directory, this.#visited.get(path.dirname(directory))?.inodes ?? [], found, false);
    }
    if (found.length > 0) await this.#options.onFound(found, false);
  }

  /** If `top` was the base of a glob, its nearest existing ancestor is watched from now on. */
  async #leaveTree(top: string, found: string[]): Promise<void> {
    for (const directory of this.#visited.keys()) if (isWithin(directory, top)) this.#leave(directory);
    for (const root of await this.#roots()) if (!this.#visited.has(root)) await this.#visit(root, [], found, false);
  }

  #leave(directory: string): void {
    this.#visited.get(directory)?.watch?.close();
    this.#visited.delete(directory);
    this.#options.resources.directoriesOf(this.#files).forget(directory);
  }

  #matches(at: string): boolean {
    return this.#options.globs.some((globs) => globs.matches(at));
  }

  #leadsTo(at: string): boolean {
    return this.#options.globs.some((globs) => globs.leadsTo(at));
  }
}
