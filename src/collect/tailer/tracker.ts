import path from 'node:path';
import { MismatchError } from './events.js';
import type { Loss, TailerEvent } from './events.js';
import { hostFiles } from './file-system.js';
import { fingerprintOf, noEdges } from './fingerprint.js';
import type { Fingerprint } from './fingerprint.js';
import type { Generation, GenerationRecord, NewRecord } from './generation.js';
import { copiedPart, isLongerCopy, placeGenerations } from './identity.js';
import type { Place, Placement } from './identity.js';
import { assertGenerations } from './invariants.js';
import { LogFile } from './log-file.js';
import { findByInode, isAbsence, listFiles, sourcesOf } from './paths.js';
import type { Entry, History, Listing, Obstacle } from './paths.js';
import { hasReadBytes, mayBeNoCopy, withSum } from './proof.js';
import { findSuccessions } from './succession.js';
import type { Successions } from './succession.js';
import { DeletedFile } from './writers.js';

/** What a checkpoint keeps of the files. */
export interface TrackedFiles {
  /** The sources that were looked at before. Unknown rotated files of these are new; those of others are history. */
  readonly sources: readonly string[];
  readonly generations: readonly GenerationRecord[];
}

/** How a tracker gets at files. */
export interface FileAccess {
  list(sources: ReadonlyMap<string, string>): Promise<Listing>;
  open(path: string, mayDecompress: boolean): Promise<LogFile>;
  findByInode(directory: string, inode: string): Promise<string | undefined>;
}

const directAccess: FileAccess = {
  list: listFiles,
  open: async (at, mayDecompress) => LogFile.of(await hostFiles.open(at), { mayDecompress }),
  findByInode,
};

export interface TrackerOptions {
  readonly paths: readonly string[];
  /** Which rotated files of a new source are passed over. Default: all that the first scan finds. */
  readonly history: History | undefined;
  /** Whether files that were given are decompressed. Rotated files that were found always are. */
  readonly decompress: boolean;
  /** How long a rotated or deleted file stays open after it last grew. */
  readonly lingerMs: number;
  /** A loss comes with the record of its generation. */
  readonly onEvent: (event: TailerEvent, record?: GenerationRecord) => void;
  /** A deleted file was written after it was closed. This may come at any time, also after `close`. Default: `onEvent`. */
  readonly onLateWrite?: (loss: Loss) => void;
  readonly access?: FileAccess;
  /** How many generations are remembered in case their files come back. Default: 100. */
  readonly missingMax?: number;
  /** An edited file whose new lines cannot be told is read from its start, also at the first scan. */
  readonly acceptsMismatch?: boolean;
  /** A file that was written anew with the same bytes has no new lines, so that a script may fetch and send it again. */
  readonly isImport?: boolean;
  /** A file stays open until what was read of it cannot be asked for again. Default: it never is. */
  readonly isStored?: (record: GenerationRecord) => boolean;
  /** Where to begin in an unknown file that another tracker knows. */
  readonly knownElsewhere?: (file: LogFile) => Promise<NewRecord | undefined>;
}

/** Keeps track of the generations of some logs, by looking at their files again and again. */
export class Tracker {
  generations: Generation[] = [];
  /** What the last scan could not read. */
  obstacles: readonly Obstacle[] = [];
  readonly #options: TrackerOptions;
  readonly #sourceOfPath: ReadonlyMap<string, string>;
  readonly #sources: ReadonlySet<string>;
  #seenSources = new Set<string>();
  /** By inode. */
  readonly #files = new Map<string, LogFile>();
  readonly #access: FileAccess;
  /** Open files that had lost their names before `restore`, with the last ones. */
  readonly #held = new Map<LogFile, Entry>();
  /** The open files that were deleted, as far as a generation has had them. */
  #deleted: Map<LogFile, DeletedFile> | undefined;
  #told: readonly string[] = [];
  #abandoned: readonly Generation[] = [];
  #nextId = 0;
  #isFirstScan = true;

  constructor(options: TrackerOptions, saved: TrackedFiles = { sources: [], generations: [] }) {
    this.#options = options;
    this.#sourceOfPath = sourcesOf(options.paths);
    this.#sources = new Set(this.#sourceOfPath.values());
    this.#access = options.access ?? directAccess;
    this.restore(saved);
  }

  get openFiles(): number {
    return this.#files.size;
  }

  /** Also those that no generation has yet, after `restore`. */
  get holdsDeletedFiles(): boolean {
    return [...this.#files.values()].some(({ facts }) => facts.isDeleted);
  }

  /** Goes to other positions. The files stay open, so the next scan also finds those that have been deleted. */
  restore(saved: TrackedFiles): void {
    for (const { file, record } of this.generations) {
      if (!file || record.copyOf !== undefined) continue;
      this.#held.set(file, {
        path: record.path,
        source: record.source,
        isLive: false,
        givenIndex: undefined,
        ...file.facts,
      });
    }
    this.#seenSources = new Set(saved.sources);
    this.generations = saved.generations.map((record) => ({
      // The record gets more fields later, which would give a spread copy a hidden class of its own.
      record: Object.assign({}, record),
      entry: undefined,
      file: undefined,
      activeAtMs: -Infinity,
    }));
    this.#nextId = saved.generations.reduce((next, { id }) => Math.max(next, id + 1), 0);
  }

  snapshot(): TrackedFiles {
    return { sources: [...this.#seenSources], generations: this.generations.map(({ record }) => ({ ...record })) };
  }

  /** The generations that may have lines to read: in the order of the given paths, each after its rotated files. */
  readable(): Generation[] {
    const sources = [...this.#sourceOfPath.values()];
    const rank = ({ entry, record }: Generation): number => entry?.givenIndex ?? sources.indexOf(record.source) - 0.5;
    return this.generations
      .filter(({ file, record }) => file && isOwn(record) && record.finishedStamp !== file.facts.stamp)
      .sort((a, b) => rank(a) - rank(b));
  }

  /** Whether the writer has gone on to a newer file, so that this one is not expected to grow. */
  isSuperseded({ record, entry }: Generation): boolean {
    const isNewer = (other: Generation): boolean =>
      other.record.source === record.source &&
      other.record.copyOf === undefined &&
      (other.entry?.bytes ?? 0) > 0 &&
      other.entry?.isLive === true;
    return entry?.isLive !== true && this.generations.some(isNewer);
  }

  /** Whether its file was deleted and nobody writes to it, so that it is closed once it is read. */
  isAbandoned(generation: Generation): boolean {
    return this.#abandoned.includes(generation);
  }

  /**
   * Looks at the files. False when they were being rotated at that moment: then nothing may be read before another scan.
   *
   * @throws MismatchError at the first scan, when a file was edited so that its new lines cannot be told
   */
  async scan(): Promise<boolean> {
    // A copy stands for lines that were taken from its original. One that reaches further is judged anew.
    const offsets = new Map(this.generations.map(({ record }) => [record.id, record.position.offset]));
    this.generations = this.generations.filter(
      ({ record }) => record.position.offset <= (offsets.get(record.copyOf ?? record.id) ?? Infinity),
    );
    try {
      return await this.#scan();
    } finally {
      await this.#closeUnused();
      for (const { file, entry } of this.generations) if (entry?.isLive) await file?.confirmReads();
    }
  }

  /** A cheap `scan`, for a caller who knows that only the live file was written. False when a scan is needed after all. */
  async scanGrowth(): Promise<boolean> {
    const live = this.generations.find(({ entry }) => entry?.isLive);
    if (!live?.entry || !live.file || live.record.owner) return false;
    if (this.generations.some(({ file, entry }) => file && !entry)) return false;
    if (!(await live.file.grow()) || !(await hasReadBytes(live.file, live.record))) return false;
    live.entry = { ...live.entry, ...live.file.facts };
    live.activeAtMs = performance.now();
    Object.assign(live.record, { seen: live.file.seen, finishedStamp: undefined }, timeOf(live.file));
    return true;
  }

  /** Closes the files that the next scan can open again by their names. */
  async release(): Promise<void> {
    for (const generation of this.generations) if (generation.entry) generation.file = undefined;
    await this.#closeUnused();
  }

  /** @param isLogGone the caller runs on, and wants to hear of late writes */
  async close(isLogGone = false): Promise<void> {
    for (const file of this.#files.values()) await (isLogGone ? this.#letGo(file) : file.close());
    this.#files.clear();
  }

  #letGo(file: LogFile): Promise<void> {
    const lastPath = this.#deleted?.get(file)?.path;
    if (lastPath === undefined) return file.close();
    this.#deleted?.delete(file);
    const { onEvent, onLateWrite = onEvent } = this.#options;
    const loss: Loss = { type: 'loss', file: lastPath, cause: 'deleted', bytes: 0, offset: file.facts.bytes };
    return file.abandon(() => onLateWrite(loss));
  }

  async #closeUnused(): Promise<void> {
    const needed = new Set(this.generations.map(({ file }) => file));
    for (const [inode, file] of this.#files)
      if (!needed.has(file) && !this.#held.has(file)) {
        this.#files.delete(inode);
        await this.#letGo(file);
      }
  }

  async #scan(): Promise<boolean> {
    const listing = await this.#access.list(this.#sourceOfPath);
    const resting = this.#restingGenerations(listing);
    const restingEntries = new Set(resting.values());
    const entries = listing.entries.filter((entry) => !restingEntries.has(entry));
    const obstacles = [...listing.obstacles];
    const unreadable: Entry[] = [];
    for (const entry of entries)
      try {
        if (!(await this.#open(entry.path, entry.inode, entry.givenIndex !== undefined))) return false;
      } catch (error) {
        if (isAbsence(error)) return false;
        obstacles.push({ source: entry.source, path: entry.path, error: error as Error, entry });
        unreadable.push(entry);
      }
    await this.#openRenamed(listing);
    // Live files first, and the names last: whenever a live file has changed after it was copied, the whole copy is seen.
    const byInode = new Map(entries.map((entry) => [entry.inode, entry]));
    const isLive = (file: LogFile): number => Number(byInode.get(file.facts.inode)?.isLive ?? false);
    for (const file of [...this.#files.values()].sort((a, b) => isLive(b) - isLive(a))) await file.refresh();
    for (const file of this.#files.values()) if (isLive(file) && !(await file.confirmReads())) return false;
    const later = await this.#access.list(this.#sourceOfPath);
    if (namesOf(later) !== namesOf(listing)) return false;
    // A copy that overwrites a finished file keeps its name and inode.
    const stamps = new Set(later.entries.map(({ stamp }) => stamp));
    if ([...restingEntries].some(({ stamp }) => !stamps.has(stamp))) return false;

    const restingInodes = new Set([...restingEntries].map(({ inode }) => inode));
    const archives = await this.#archivesOfHeld(entries);
    const indexes = new Map<Entry | undefined, number>(entries.map((entry, index) => [entry, index]));
    const indexOf = ({ file, entry }: Place): number => {
      const archive = archives.get(file);
      return (indexes.get(archive ?? entry) ?? -1) - (archive ? 0.5 : 0);
    };
    const places = [...this.#files]
      .filter(([inode]) => !restingInodes.has(inode))
      .map(([inode, file]): Place => ({ file, entry: byInode.get(inode) ?? this.#held.get(file) }))
      .sort((a, b) => isLive(a.file) - isLive(b.file) || indexOf(a) - indexOf(b));
    const unrested = this.generations.filter((generation) => !resting.has(generation));
    const placed = await placeGenerations(unrested, places, this.#sources, this.#options.isImport ?? false);
    const taken = new Set([...placed.values()].map(({ file }) => file));
    const unknown = places.filter((place) => !taken.has(place.file));
    const nameless = unrested.filter((generation) => !byInode.has(placed.get(generation)?.file.facts.inode ?? ''));
    const successions = await findSuccessions(unknown, nameless, placed);
    const { doubts, predecessors, edits } = successions;
    const added = await this.#judgeUnknown(unknown, placed, successions);
    const positions = new Map<GenerationRecord, Fingerprint>();
    for (const [{ record }, { file, entry }] of placed)
      if (entry?.isLive && isOwn(record)) positions.set(record, await withSum(record.position, file));
    // After a truncation in the middle of this scan, the copy would have been taken for a new generation.
    for (const { file } of places) if (!(await file.hasSeen())) return false;

    const repeated = added.filter(({ record }) => record.repeatsUntil !== undefined);
    const unclear = repeated.find(({ file }) => file && doubts.get(file)?.isMismatch);
    if (unclear && this.#isFirstScan && !this.#options.acceptsMismatch)
      throw new MismatchError(
        `${unclear.record.path} contains many of the lines that were already appended, but that part of it was edited`,
      );
    this.#isFirstScan = false;
    this.obstacles = obstacles;
    for (const edit of edits) this.#options.onEvent(edit);
    for (const { record } of repeated) this.#tellOfRepeat(record);
    for (const [record, position] of positions) record.position = position;
    for (const [generation, entry] of resting) this.#rest(generation, entry);
    for (const [generation, place] of placed) this.#move(generation, place, predecessors.has(generation));
    for (const generation of unrested)
      if (!placed.has(generation) && !predecessors.has(generation)) this.#lose(generation, added);
    this.generations = this.generations.filter((generation) => placed.has(generation) || !predecessors.has(generation));
    this.generations.push(...added);
    this.#putLiveLast(added);
    for (const entry of unreadable)
      if (this.#isHistory(entry))
        this.generations.push(
          this.#make(entry, undefined, { ...fromStart, isHistory: true, finishedStamp: entry.stamp }),
        );
    for (const generation of this.generations)
      if (generation.file && generation.entry === this.#held.get(generation.file)) generation.entry = undefined;
    this.#held.clear();
    this.#tellAbout(listing);
    await this.#noteWriters();
    this.#forget();
    for (const source of this.#sources) this.#seenSources.add(source);
    await this.#doubtCopies();
    assertGenerations(this.generations, this.#files);
    return true;
  }

  async #doubtCopies(): Promise<void> {
    for (const copy of this.generations) {
      const { record } = copy;
      if (record.copyOf === undefined) continue;
      const original = this.generations.find((other) => other.record.id === record.copyOf);
      if (!original || !(await mayBeNoCopy(copy, original))) continue;
      Object.assign(record, fromStart, { copyOf: undefined, repeatsUntil: record.position.offset });
      this.#tellOfRepeat(record);
    }
  }

  #tellOfRepeat({ path: file }: GenerationRecord): void {
    this.#options.onEvent({ type: 'edited', file, keptLines: undefined });
  }

  /**
   * Puts a live generation that is new or unread behind the rotated ones that were just found, also by id, which gives the order of
   * saved generations. An empty live file is known by its inode alone, so it may have been filled, copied and truncated since.
   */
  #putLiveLast(added: readonly Generation[]): void {
    for (const generation of added.length > 0 ? this.generations : []) {
      const { id, source, state, position } = generation.record;
      const isOlder = ({ record }: Generation): boolean =>
        record.source === source && record.state === 'rotated' && record.copyOf === undefined;
      if (state !== 'live' || (position.offset > 0 && !added.includes(generation)) || !added.some(isOlder)) continue;
      const newId = this.#nextId++;
      for (const { record } of this.generations) if (record.copyOf === id) Object.assign(record, { copyOf: newId });
      Object.assign(generation.record, { id: newId });
      this.generations = [...this.generations.filter((other) => other !== generation), generation];
    }
  }

  /** A held file that has lost its name is the oldest, unless it was compressed: then its archive tells its place. */
  async #archivesOfHeld(entries: readonly Entry[]): Promise<Map<LogFile, Entry>> {
    const archives = new Map<LogFile, Entry>();
    for (const file of this.#held.keys()) {
      if (entries.some(({ inode }) => inode === file.facts.inode)) continue;
      for (const entry of entries) {
        const archive = this.#files.get(entry.inode);
        if (!archive?.isCompressed || !(await copiedPart(archive, { file, entry: undefined }))) continue;
        archives.set(file, entry);
        break;
      }
    }
    return archives;
  }

  /** Finished generations whose files have not changed. */
  #restingGenerations({ entries }: Listing): Map<Generation, Entry> {
    const byStamp = new Map(entries.filter(({ isLive }) => !isLive).map((entry) => [entry.stamp, entry]));
    const resting = new Map<Generation, Entry>();
    for (const generation of this.generations) {
      const { finishedStamp = '', copyOf, isHistory, lines, state } = generation.record;
      const entry = byStamp.get(finishedStamp);
      if (!entry || copyOf !== undefined || state === 'live') continue;
      if (isHistory && lines === 0 && entry.givenIndex !== undefined) continue;
      resting.set(generation, entry);
      byStamp.delete(finishedStamp);
    }
    return resting;
  }

  /** False when another file is at that path by now. */
  async #open(at: string, inode: string, isGiven: boolean): Promise<boolean> {
    if (this.#files.has(inode)) return true;
    const file = await this.#access.open(at, this.#options.decompress || !isGiven);
    if (file.facts.inode === inode) this.#files.set(inode, file);
    else await file.close();
    return this.#files.has(inode);
  }

  /** Finds files that got an unusual name, or lost their symbolic link, while nobody had them open. */
  async #openRenamed({ entries }: Listing): Promise<void> {
    for (const { record, file } of this.generations) {
      const isFinished = record.state !== 'live' && record.finishedStamp !== undefined;
      if (file || isFinished || record.state === 'missing' || !this.#sources.has(record.source)) continue;
      if (this.#files.has(record.inode) || entries.some(({ inode }) => inode === record.inode)) continue;
      const found = await this.#access.findByInode(path.dirname(record.path), record.inode);
      // If it cannot be opened it is reported as lost.
      if (found !== undefined) await this.#open(found, record.inode, false).catch(() => false);
    }
  }

  /** A file that holds no known generation is a new one, a copy of another, or history. */
  async #judgeUnknown(
    unknown: readonly Place[],
    placed: ReadonlyMap<Generation, Place>,
    { starts, doubts }: Successions,
  ): Promise<Generation[]> {
    const { knownElsewhere } = this.#options;
    const originals = [...placed].map(([{ record }, { file, entry }]) => ({ record, file, entry }));
    const anew = (file: LogFile): NewRecord => ({ repeatsUntil: doubts.get(file)?.repeatsUntil, ...fromStart });
    const live: Generation[] = [];
    const rotated: Generation[] = [];
    for (const { entry, file } of unknown)
      if (entry?.isLive) {
        const generation = this.#make(entry, file, (await knownElsewhere?.(file)) ?? starts.get(file) ?? anew(file));
        live.push(generation);
        originals.push({ record: generation.record, file, entry });
      }
    for (const { entry, file } of unknown) {
      const isHeld = entry === this.#held.get(file);
      // An empty one may be a copy that has just been begun.
      if (!entry || entry.isLive || entry.isLent || (file.facts.bytes === 0 && !isHeld)) continue;
      // So may an archive that shows no content yet, while a file of that source is open under a temporary name.
      const isBegun = file.isCompressed && !file.isOpaque && file.seen.offset === 0;
      if (isBegun && originals.some((other) => !other.entry && other.record.source === entry.source)) continue;
      let start = starts.get(file);
      if (entry.givenIndex === undefined || this.#seenSources.has(entry.source))
        for (const original of originals) {
          if (start || original.record.source !== entry.source || original.record.copyOf !== undefined) continue;
          const position = await copiedPart(file, original);
          if (!position) continue;
          // Rotation makes one copy of a file. A second may be another generation with the same lines.
          const isTwin = ({ record, file: other }: Pick<Generation, 'record' | 'file'>): boolean =>
            record.copyOf === original.record.id &&
            record.position.offset === position.offset &&
            other?.isCompressed === file.isCompressed &&
            !other.facts.isDeleted;
          if (!original.entry?.isLive && [...originals, ...rotated].some(isTwin))
            doubts.set(file, { repeatsUntil: position.offset });
          else start = { position, copyOf: original.record.id };
        }
      const shorter = start ? undefined : await shorterVersionOf({ file, entry }, placed);
      if (shorter) {
        const { position, lines, lacksLineFeed } = shorter.record;
        if (position.offset === shorter.file.seen.offset) start = { position, lines, lacksLineFeed };
        // It waits until the shorter one is read, or is replaced and moves here. A first scan may be the only one.
        else if (!this.#isFirstScan) continue;
      }
      start ??= await knownElsewhere?.(file);
      if (!start && this.#isHistory(entry)) {
        // An archive is known by its stamp: it is not worth decompressing.
        start = {
          position: file.isCompressed ? fromStart.position : file.seen,
          isHistory: true,
          finishedStamp: file.facts.stamp,
        };
      }
      const generation = this.#make(entry, file, start ?? anew(file));
      rotated.push(generation);
      if (isHeld) originals.push({ record: generation.record, file, entry: undefined });
    }
    return [...rotated, ...live];
  }

  #isHistory(entry: Entry): boolean {
    if (entry.givenIndex !== undefined || this.#seenSources.has(entry.source)) return false;
    return this.#options.history?.(entry) ?? true;
  }

  #make(entry: Entry, file: LogFile | undefined, start: NewRecord): Generation {
    const record: GenerationRecord = {
      id: this.#nextId++,
      source: entry.source,
      path: entry.path,
      inode: entry.inode,
      born: String(entry.bornNs),
      state: entry.isLive ? 'live' : 'rotated',
      lines: 0,
      seen: file === undefined || start.isHistory || start.copyOf !== undefined ? start.position : file.seen,
      mayHaveHole: this.#seenSources.has(entry.source),
      ...(file && timeOf(file)),
      ...start,
    };
    return { record, entry, file, activeAtMs: entry.isLive ? performance.now() : -Infinity };
  }

  #rest(generation: Generation, entry: Entry): void {
    Object.assign(generation.record, { path: entry.path, inode: entry.inode, source: entry.source, state: 'rotated' });
    generation.entry = entry;
    if (this.#hasLingered(generation) || generation.file?.facts.inode !== entry.inode) generation.file = undefined;
  }

  #move(generation: Generation, placement: Placement, hasSuccessor: boolean): void {
    const { file, entry, isWhole, isRewritten, isDoubted } = placement;
    const { record } = generation;
    const { inode, bornNs } = file.facts;
    if (record.state === 'live' && !entry?.isLive && generation.file && !hasSuccessor) {
      const isCopied = generation.file.facts.inode !== inode && !generation.file.facts.isDeleted && !file.isCompressed;
      this.#options.onEvent({ type: isCopied ? 'truncated' : 'replaced', file: record.source });
    }
    if (isRewritten)
      this.#options.onEvent({
        type: 'edited',
        file: entry?.path ?? record.path,
        keptLines: record.lines,
        isOldGone: true,
      });
    if (isDoubted) {
      generation.doubtedAtMs = performance.now();
      this.#options.onEvent({ type: 'doubted', file: entry?.path ?? record.path, keptLines: record.lines });
    }
    if (!isWhole) {
      // A shorter copy lacks what was written between the copy and the truncation.
      const isShortCopy = inode !== record.inode && !file.isCompressed && file.seen.offset < record.seen.offset;
      const { offset } = isShortCopy ? file.seen : record.position;
      const bytes = record.seen.offset - offset;
      if (!record.owner)
        this.#options.onEvent({ type: 'loss', file: record.path, cause: 'truncated', bytes, offset }, record);
      record.seen = record.position;
    }
    if (record.state === 'live' || file.seen.offset > record.seen.offset) generation.activeAtMs = performance.now();
    if (record.isHistory && record.lines === 0 && entry?.givenIndex !== undefined)
      Object.assign(record, fromStart, { seen: file.seen, isHistory: false, finishedStamp: undefined });
    // A live file may be rewritten to the same size within one tick of the clock.
    if (entry?.isLive && !file.isCompressed) record.finishedStamp = undefined;
    Object.assign(record, { inode, born: String(bornNs), state: entry?.isLive ? 'live' : 'rotated' });
    if (entry) Object.assign(record, { path: entry.path, source: entry.source });
    if (!file.isCompressed) record.seen = file.seen;
    if (!entry?.isLive) record.trail = undefined;
    Object.assign(record, timeOf(file));
    generation.entry = entry;
    generation.file = file;
  }

  /** No file holds this generation. */
  #lose(generation: Generation, added: readonly Generation[]): void {
    const { record, file } = generation;
    generation.entry = generation.file = undefined;
    if (record.state === 'missing' || this.obstacles.some(({ source }) => source === record.source)) return;
    const { offset } = record.position;
    const wasLive = record.state === 'live';
    record.state = 'missing';
    const successors = added.filter((other) => other.record.source === record.source);
    const isTruncated =
      file !== undefined ||
      successors.some((other) => other.record.born === record.born && other.record.inode === record.inode);
    // What is known to be gone cannot come back.
    if (isTruncated || offset === 0 || record.copyOf !== undefined)
      this.generations = this.generations.filter((other) => other !== generation);
    if (!this.#sources.has(record.source) || !isOwn(record) || record.isHistory) return;
    const bytes = record.finishedStamp === undefined || wasLive ? Math.max(0, record.seen.offset - offset) : 0;
    // A file that was last seen empty has no content to be recognized by. A new rotated file is taken for its archive.
    const isArchived =
      record.seen.offset === 0 && successors.some((other) => other.record.state === 'rotated' && isOwn(other.record));
    if (bytes === 0 && (!wasLive || isArchived)) return;
    const cause = isTruncated ? 'truncated' : 'deleted';
    this.#options.onEvent({ type: 'loss', file: record.path, cause, bytes, offset }, record);
  }

  #tellAbout({ entries }: Listing): void {
    const events: TailerEvent[] = this.obstacles.map(({ path: file, error }) => ({ type: 'unreadable', file, error }));
    for (const file of this.#sources) {
      const isThere = entries.some((entry) => entry.source === file && entry.isLive);
      if (!isThere && !this.obstacles.some(({ source }) => source === file)) events.push({ type: 'absent', file });
    }
    const keyOf = ({ type, file }: TailerEvent): string => `${type} ${file}`;
    for (const event of events) if (!this.#told.includes(keyOf(event))) this.#options.onEvent(event);
    this.#told = events.map(keyOf);
  }

  async #noteWriters(): Promise<void> {
    const abandoned: Generation[] = [];
    for (const generation of this.generations) {
      const { file, record, activeAtMs } = generation;
      if (!file?.facts.isDeleted) continue;
      const deleted =
        (this.#deleted ??= new Map<LogFile, DeletedFile>()).get(file) ?? new DeletedFile(file, record.path);
      this.#deleted.set(file, deleted);
      await deleted.noteGrowth();
      if (performance.now() - activeAtMs < this.#options.lingerMs) continue;
      if (this.isSuperseded(generation) && !deleted.hasGrown) continue;
      if (await deleted.hasWriter(activeAtMs)) generation.activeAtMs = performance.now();
      // The writer may have added its last lines during the search.
      else if (!(await file.hasChanged())) abandoned.push(generation);
    }
    this.#abandoned = abandoned;
  }

  /** Lets go of deleted files that are read to their end, so that their space is freed, and bounds what is remembered. */
  #forget(): void {
    for (const generation of this.generations) {
      const { record, entry, file } = generation;
      const isDone = file && !entry && (record.finishedStamp === file.facts.stamp || !isOwn(record));
      if (!isDone || !this.#hasLingered(generation)) continue;
      if (!this.isSuperseded(generation) && !this.isAbandoned(generation)) continue;
      record.state = 'missing';
      generation.file = undefined;
      for (const { record: copy } of this.generations)
        if (copy.copyOf === record.id) copy.storedBytes = Math.min(copy.position.offset, record.position.offset);
    }
    const missing = this.generations.filter(({ record }) => record.state === 'missing');
    const forgotten = new Set(missing.slice(0, -(this.#options.missingMax ?? 100)));
    this.generations = this.generations.filter((generation) => !forgotten.has(generation));
    const present = new Set(this.generations.map(({ record }) => record.state !== 'missing' && record.id));
    for (const { record } of this.generations)
      if (record.copyOf !== undefined && !present.has(record.copyOf)) record.copyOf = undefined;
  }

  #hasLingered({ activeAtMs, record }: Generation): boolean {
    const { lingerMs, isStored } = this.#options;
    return performance.now() - activeAtMs >= lingerMs && (isStored?.(record) ?? true);
  }
}

const fromStart: NewRecord = { position: fingerprintOf(noEdges) };

/** Whether its lines are read here, and not in its original or by another tracker. */
export function isOwn({ copyOf, owner }: GenerationRecord): boolean {
  return copyOf === undefined && owner === undefined;
}

/** The live or deleted file of which an unknown one is a longer copy. */
async function shorterVersionOf(
  copy: Place,
  placed: ReadonlyMap<Generation, Place>,
): Promise<{ record: GenerationRecord; file: LogFile } | undefined> {
  for (const [{ record }, { file, entry }] of placed)
    if ((entry?.isLive || file.facts.isDeleted) && isOwn(record) && (await isLongerCopy(copy, file, record.source)))
      return { record, file };
  return undefined;
}

function timeOf({
  facts: { modifiedNs },
  isPadded,
}: LogFile): Pick<GenerationRecord, 'modified' | 'isQuiet' | 'isPadded'> {
  return { modified: String(modifiedNs), isQuiet: Date.now() - Number(modifiedNs / 1_000_000n) > 2000, isPadded };
}

function namesOf({ entries, names }: Listing): string {
  return [...entries.map((entry) => `${entry.inode} ${entry.path}`), ...names].sort().join('\n');
}
