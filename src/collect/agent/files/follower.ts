import path from 'node:path';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { Logger } from '../../../lib/base/ports/logger.js';
import type { TailerEvent } from '../../tailer/common/events.js';
import type { FileSystem } from '../../tailer/common/file-system.js';
import { isReadHere, type GenerationRecord } from '../../tailer/tracking/generation.js';
import { listFiles, withoutArchiveSuffix, type FileEntry, type FileListing } from '../../tailer/common/paths.js';
import { FileTracker, type TrackedFiles } from '../../tailer/tracking/tracker.js';
import { mayBeArchiveOf, openAllowed } from './access.js';
import type { Holder } from './descriptors.js';
import { LookAlikes, ParentUndecided } from './look-alikes.js';
import { lateWriteOf, Losses, type FileLoss } from './losses.js';
import { OwnerUndecided, type Owners } from './owners.js';
import type { FileResources, Polled } from './resources.js';
import { recordsAtEnd } from './start.js';
import type { WatchHandle } from './watcher.js';

export interface FollowerOptions {
  readonly path: string;
  readonly files: FileSystem;
  readonly encoding: string | undefined;
  readonly resources: FileResources;
  readonly logger: Logger;
  readonly owners: Owners | undefined;
  /** Selects the existing rotated files to skip if the log has no checkpoint. */
  readonly isHistory: ((entry: FileEntry) => boolean) | undefined;
  readonly notesEnd: boolean;
}

/** The source that reads the files. */
export interface FollowerUser {
  mayRead(realPath: string): boolean;
  isStored(record: GenerationRecord): boolean;
  wake(): void;
  /** Reports a loss outside of a slice, because the source may have ended. */
  lose(loss: FileLoss): void;
}

/** After a change that no event announced, as on a network file system, a log is polled often for this long. */
const distrustMs = 60_000;
const askParentEveryMs = 100;
const scanAttemptsMax = 4;
/** After this many failed scans in a row, the follower reports a problem and retries only when polled. */
const failedScansMax = 50;

/** Keeps the files of one log open and its tracker up to date, whether or not they are being read. */
export class Follower implements Holder, Polled {
  readonly tracker: FileTracker;
  readonly losses = new Losses();
  /** Resolves when the first scan is over. */
  readonly opened: Promise<void>;
  user: FollowerUser;
  /** The generations of the first scan, positioned after their last lines. */
  endRecords: GenerationRecord[] | undefined;
  readonly #options: FollowerOptions;
  readonly #lookAlikes: LookAlikes | undefined;
  /** The watches by live path: the log's own path, and the targets of its links. */
  readonly #watches = new Map<string, WatchHandle | undefined>();
  #listing: FileListing = { entries: [], obstacles: [], names: [] };
  /** The rotated files of the first scan. Which of them are history may be known only later. */
  #firstRotated: readonly FileEntry[] | undefined;
  /** Until the first restore, the tracker keeps all files open, because it does not know yet which were read. */
  #isRestored = false;
  #change: 'none' | 'growth' | 'any' = 'any';
  #isReleased = false;
  #failure: Error | undefined;
  #failedScans = 0;
  #timer: NodeJS.Timeout | undefined;
  #refreshedAtMs = -Infinity;
  #namesChangedAtMs = -Infinity;
  #queuedRefresh: Promise<unknown> | undefined;
  /** Caches whether an archive may be made from the plain file beside it, by the stamps of both. */
  #archivePairs: Map<string, boolean> | undefined;
  #scannedAtMs = -Infinity;
  #distrustUntilMs = 0;
  #hasWarnedOfDeleted = false;
  #isClosed = false;

  constructor(options: FollowerOptions, user: FollowerUser) {
    this.#options = options;
    this.user = user;
    const { path: source, files, encoding, resources, owners } = options;
    const directories = resources.directoriesOf(files);
    this.#lookAlikes = owners && new LookAlikes(source, owners, resources.timings, options.logger);
    this.tracker = new FileTracker({
      paths: [source],
      history: (entry) => this.#isRestored && this.#isHistory(entry),
      decompress: true,
      lingerMs: resources.timings.lingerMs,
      missingMax: 4,
      acceptsMismatch: true,
      onEvent: (event, record) => this.#onEvent(event, record),
      onLateWrite: (loss) => this.user.lose(lateWriteOf(loss)),
      isStored: (record) => this.user.isStored(record),
      knownElsewhere: async (file) =>
        this.#isRestored ? this.#lookAlikes?.classify(file, this.#listing.entries) : undefined,
      access: {
        list: async () => (this.#listing = await this.#list()),
        open: (at, mayDecompress) =>
          openAllowed(files, at, (real) => this.user.mayRead(real), { mayDecompress, padding: { encoding } }),
        findByInode: async (directory, inode) =>
          (await directories.list(directory).catch(() => undefined))?.pathOfInode(inode),
      },
    });
    owners?.join(source, this);
    resources.startPolling(this);
    this.opened = this.#refreshInBackground();
  }

  get openFiles(): number {
    return this.tracker.openFiles;
  }

  get unreadBytes(): number {
    return this.tracker.generations.reduce((sum, { record, entry }) => {
      if (!isReadHere(record) || record.state === 'missing' || record.finishedStamp !== undefined) return sum;
      // Only the size of an archive is known.
      const bytes = record.position.offset === 0 ? Math.max(record.seen.offset, entry?.bytes ?? 0) : record.seen.offset;
      return sum + Math.max(0, bytes - record.position.offset);
    }, 0);
  }

  get isCaughtUp(): boolean {
    return this.#change === 'none' && this.unreadBytes === 0;
  }

  get isUnwatched(): boolean {
    for (const watch of this.#watches.values()) if (!watch?.isActive) return true;
    const isSilent = this.tracker.generations.some(({ file, entry }) => file && (!entry || file.isPadded));
    return isSilent || performance.now() < this.#distrustUntilMs;
  }

  get problem(): string | undefined {
    const obstacles = this.tracker.obstacles.map(({ path: at, error }) => `cannot read ${at}: ${error.message}`);
    return this.#failure?.message ?? (obstacles.join('; ') || undefined);
  }

  /** The generations that would be lost if their files were closed. */
  get deleted(): GenerationRecord[] {
    const { generations } = this.tracker;
    return generations.flatMap(({ record, file }) => {
      if (!file?.facts.isDeleted || !isReadHere(record) || record.isHistory) return [];
      const hasCopy = generations.some((other) => other.record.copyOf === record.id);
      return hasCopy || (!this.#isRestored && this.#isHistory({ ...file.facts, path: record.path })) ? [] : [record];
    });
  }

  /** Runs `work` while nothing else touches the files. */
  use<Result>(work: () => Promise<Result>): Promise<Result> {
    return this.#options.resources.descriptors.use(this, work);
  }

  /**
   * Scans again if the cap has closed the files, because the first restore would forget one that is gone meanwhile, and its loss.
   * It must be called within `use`, and returns what `refresh` does.
   */
  async prepareRestore(): Promise<boolean> {
    return this.#isRestored || !this.#isReleased || this.refresh();
  }

  /** Must be called within `use`. */
  restore(saved: TrackedFiles): void {
    this.losses.restore(saved.generations);
    this.tracker.restore(saved);
    this.#options.owners?.saved(this.#options.path, saved.generations, true);
    this.#isRestored = true;
    this.#change = 'any';
  }

  /** Schedules a full scan. */
  notice(): void {
    this.#noticed('any');
  }

  /** Makes the next `refresh` a full scan. Must be called within `use`. */
  invalidate(): void {
    this.#change = 'any';
  }

  /**
   * Brings the tracker up to date, and must be called within `use`. Returns false if nothing may be read now, in which
   * case the user is woken later.
   *
   * @param hasBacklog whether there is enough to read, so that growth can be ignored for now
   */
  async refresh(hasBacklog = false): Promise<boolean> {
    const change = this.#isReleased ? 'any' : this.#change;
    if (change === 'none' || (change === 'growth' && hasBacklog)) return true;
    this.#change = 'none';
    this.#refreshedAtMs = performance.now();
    try {
      if (change === 'growth' && (await this.tracker.scanGrowth())) {
        // Lines that are missing from a copy must not be read before the copy is known. The copy's event is older than
        // those lines, and arrives within two turns of the event loop.
        await nextTurn().then(() => nextTurn());
        if (!this.#needsScan()) return true;
        this.#change = 'none';
      }
      for (let attempt = 0; attempt < scanAttemptsMax; attempt += 1) {
        if (await this.#scan()) return true;
        await sleep(attempt);
      }
      if (++this.#failedScans > failedScansMax) throw new Error('its files change during every scan, so none is read');
      this.notice();
    } catch (error) {
      if (error instanceof ParentUndecided) {
        this.#noticed('any', askParentEveryMs);
        return false;
      }
      if (!this.#failure) this.#options.logger.warn('A file cannot be read', { cause: (error as Error).message });
      this.#failure = error as Error;
      this.#change = 'any';
    }
    return false;
  }

  async poll(): Promise<void> {
    if (this.#isClosed) return;
    const { lingerMs } = this.#options.resources.timings;
    // A scan closes the rotated files whose time is up.
    const isLingering = this.tracker.generations.some(({ file, entry }) => file && !entry?.isLive);
    const isDue = isLingering && performance.now() - this.#scannedAtMs > lingerMs / 2;
    for (const watch of this.#watches.values()) if (watch && !watch.isActive) watch.renew();
    if (!isDue && this.#change === 'none' && this.tracker.obstacles.length === 0) {
      const refreshedAtMs = this.#refreshedAtMs;
      if (!(await this.#hasChanged().catch(() => true))) return;
      // If an event announced the change meanwhile, the watch still works.
      if (this.#change !== 'none' || this.#refreshedAtMs !== refreshedAtMs) return;
      this.#distrustUntilMs = performance.now() + distrustMs;
      for (const watch of this.#watches.values()) watch?.renew();
    }
    this.#change = 'any';
    await this.#refreshInBackground();
  }

  async release(): Promise<void> {
    this.#isReleased = true;
    await this.tracker.release();
  }

  async close(isForgotten: boolean): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#options.resources.stopPolling(this);
    for (const watch of this.#watches.values()) watch?.close();
    await this.use(() => this.tracker.close(isForgotten));
    this.#options.owners?.leave(this.#options.path, isForgotten);
  }

  #needsScan(): boolean {
    return this.#change === 'any';
  }

  #noticed(change: 'growth' | 'any', gapMs = this.#options.resources.timings.debounceMs): void {
    if (this.#change !== 'any') this.#change = change;
    if (this.#timer || this.#isClosed) return;
    const delayMs = this.#refreshedAtMs + gapMs - performance.now();
    const act = (): void => {
      this.#timer = undefined;
      if (this.#needsScan()) void this.#refreshInBackground();
      else this.user.wake();
    };
    this.#timer = setTimeout(act, Math.max(0, delayMs));
  }

  async #refreshInBackground(): Promise<void> {
    // Growth is left to the next slice, which needs the new bytes anyway.
    await (this.#queuedRefresh ??= this.#options.resources.descriptors.useInBackground(this, async () => {
      this.#queuedRefresh = undefined;
      if (!this.#isClosed && this.#needsScan()) await this.refresh();
    }));
    if (!this.#isClosed) this.user.wake();
  }

  async #scan(): Promise<boolean> {
    const { owners, path: source, notesEnd, encoding } = this.#options;
    const { tracker } = this;
    owners?.follow(tracker.generations);
    const lookAlikes = this.#isRestored ? this.#lookAlikes : undefined;
    lookAlikes?.beforeScan(tracker.generations);
    try {
      if (!(await tracker.scan())) return false;
      lookAlikes?.afterScan(tracker.generations, (record) => this.user.isStored(record));
      if (this.#isRestored) owners?.publish(source, tracker.generations);
    } catch (error) {
      if (error instanceof OwnerUndecided) return false;
      throw error;
    } finally {
      owners?.withdraw(source);
    }
    if (notesEnd && !(this.endRecords ??= await recordsAtEnd(tracker.generations, encoding))) return false;
    this.#scannedAtMs = performance.now();
    this.#isReleased = false;
    this.#failure = undefined;
    this.#failedScans = 0;
    this.#firstRotated ??= this.#listing.entries.filter(({ isLive }) => !isLive);
    const isKnown = (entry: FileEntry): boolean =>
      tracker.generations.some(({ record }) => record.inode === entry.inode);
    this.losses.noteUnreadable(tracker.obstacles, this.#listing, (entry) => isKnown(entry) || this.#isHistory(entry));
    this.#warnOfDeleted();
    return true;
  }

  /** A stop reports these files to the ledger, but a kill leaves no trace of their size. */
  #warnOfDeleted(): void {
    const { logger, resources, path: file } = this.#options;
    const unread = this.deleted.filter(({ seen, position }) => seen.offset > position.offset);
    const isHeld = this.tracker.generations.some(
      ({ record, activeAtMs }) =>
        unread.includes(record) && performance.now() - activeAtMs >= resources.timings.lingerMs,
    );
    if (isHeld && !this.#hasWarnedOfDeleted)
      logger.warn('A deleted file has unread lines, which are lost if the agent stops before it can store them', {
        file,
      });
    this.#hasWarnedOfDeleted = isHeld;
  }

  /** An archive has a different stamp from its original, but the same time, at least to the second. */
  #isHistory({ stamp, modifiedNs, path: file }: Pick<FileEntry, 'stamp' | 'modifiedNs' | 'path'>): boolean {
    const isArchiveOf = (old: FileEntry): boolean =>
      path.extname(file) !== path.extname(old.path) &&
      /\.[a-z]\w*$/.test(file) &&
      old.modifiedNs / 1_000_000_000n === modifiedNs / 1_000_000_000n;
    const { isHistory } = this.#options;
    const first = this.#firstRotated ?? this.#listing.entries.filter(({ isLive }) => !isLive);
    return first.some((old) => (old.stamp === stamp || isArchiveOf(old)) && isHistory?.(old));
  }

  async #list(mayUseRecent = true): Promise<FileListing> {
    const { path: source, files, resources, owners } = this.#options;
    const directories = resources.directoriesOf(files);
    const livePaths = new Set<string>();
    const listedNs: bigint[] = [];
    const rotatedNames = async (directory: string, liveName: string): Promise<readonly string[]> => {
      livePaths.add(path.join(directory, liveName));
      await this.#watch(directory, liveName);
      const recent = mayUseRecent ? directories.recent(directory, this.#namesChangedAtMs) : undefined;
      if (recent) listedNs.push(recent.changedNs);
      const all = recent?.listing ?? (await directories.list(directory));
      const names = all.rotatedNames(liveName);
      for (const name of names)
        if (all.rotatedNames(name).some((other) => withoutArchiveSuffix(other) !== name && other.startsWith(name)))
          owners?.naming.separate(source, path.join(directory, name));
      return names;
    };
    const pairs = new Map<string, boolean>();
    const listing = await listFiles(new Map([[source, source]]), files, rotatedNames, async (archive, original) => {
      const key = `${archive.stamp} ${original.stamp}`;
      const isPair =
        this.#archivePairs?.get(key) ??
        (await mayBeArchiveOf(files, archive.path, original.path, (real) => this.user.mayRead(real)));
      pairs.set(key, isPair);
      return isPair;
    });
    this.#archivePairs = pairs.size > 0 ? pairs : undefined;
    // A rotation changes or removes one of the files, so a cached listing is valid while all its files exist unchanged.
    const isOutdated = (atNs: bigint): boolean =>
      listing.entries.length <= listing.names.length || listing.entries.some(({ changedNs }) => changedNs >= atNs);
    if (listedNs.some(isOutdated)) return this.#list(false);
    for (const [livePath, watch] of this.#watches)
      if (!livePaths.has(livePath) && this.#watches.delete(livePath)) watch?.close();
    const entries = [...listing.entries];
    for (const { path: at } of owners?.lentTo(source) ?? []) {
      const [entry] = (await listFiles(new Map([[at, source]]), files, () => Promise.resolve([]))).entries;
      if (entry && !entries.some(({ inode }) => inode === entry.inode))
        entries.push({ ...entry, isLive: false, givenIndex: undefined, isLent: true });
    }
    return { ...listing, entries };
  }

  async #watch(directory: string, liveName: string): Promise<void> {
    const livePath = path.join(directory, liveName);
    if (this.#watches.get(livePath)) return;
    const at = await this.#options.files.watchPath?.(directory).catch(() => undefined);
    if (this.#isClosed || this.#watches.get(livePath)) return;
    const onEvent = (name: string | undefined, isWrite: boolean): void => {
      if (!isWrite) this.#namesChangedAtMs = performance.now();
      this.#noticed(isWrite && name === liveName && !this.problem ? 'growth' : 'any');
    };
    this.#watches.set(livePath, at === undefined ? at : this.#options.resources.watcher.watch(at, liveName, onEvent));
  }

  async #hasChanged(): Promise<boolean> {
    const { generations } = this.tracker;
    const stampsOf = (entries: readonly FileEntry[]): string => entries.map(({ path: at, stamp }) => at + stamp).join();
    const live = generations.find(({ entry }) => entry?.isLive)?.entry;
    const known = this.#listing.entries.map((entry) => (entry.isLive && live ? live : entry));
    const { entries, obstacles } = await this.#list();
    if (obstacles.length > 0 || stampsOf(entries) !== stampsOf(known)) return true;
    for (const { file, entry } of generations)
      if (file && (!entry || file.isPadded) && (await file.hasChanged())) return true;
    return false;
  }

  #onEvent(event: TailerEvent, record: GenerationRecord | undefined): void {
    const { logger } = this.#options;
    if (event.type === 'edited') this.losses.noteEdit(event);
    if (event.type === 'doubted') this.losses.noteDoubt(event.file, event.keptLines);
    if (event.type === 'loss') this.losses.add(event, record);
    else if (event.type === 'unreadable')
      logger.warn('A file cannot be read', { file: event.file, cause: event.error.message });
    else if (event.type === 'edited' && event.keptLines === undefined)
      logger.warn('A file was written anew or edited, and is read again; lines may be repeated', { file: event.file });
    else logger.debug('A file has changed', { file: event.file, change: event.type });
  }
}
