/**
 * Follows logs through rotation. Each scan has four steps:
 *
 * 1. List and open the files (observation.ts).
 * 2. Find the file of each known generation by its content (identity.ts), also after an edit (succession.ts).
 * 3. Create generations for the remaining files (unknown-files.ts).
 * 4. If the files did not change meanwhile, update the generations (transitions.ts) and close unneeded files (open-files.ts).
 */
import { assert } from '../../../lib/base/assert.js';
import { MismatchError, type TailerEvent, type TailerLoss } from '../common/events.js';
import type { Fingerprint } from '../common/fingerprint.js';
import { fromStart, isReadHere, lastWriteOf } from './generation.js';
import type { FileGeneration, GenerationRecord, NewRecord } from './generation.js';
import { placeGenerations } from './identity.js';
import type { TailedFile } from '../common/tailed-file.js';
import { observeFiles } from './observation.js';
import { OpenFiles, type FileAccess } from './open-files.js';
import { sourcesOf } from '../common/paths.js';
import type { FileEntry, HistoryFilter, FileListing, UnreadablePath } from '../common/paths.js';
import { hasReadBytes, mayBeNoCopy, withSum } from './proof.js';
import { findSuccessions } from './succession.js';
import { markMissing, moveGeneration } from './transitions.js';
import { classifyUnknown, unreadableHistory, type ScanContext } from './unknown-files.js';

/** The part of a tracker's state that is saved in a checkpoint. */
export interface TrackedFiles {
  /**
   * The sources that were scanned before. An unknown rotated file is new if it belongs to one of these, and otherwise
   * history.
   */
  readonly sources: readonly string[];
  readonly generations: readonly GenerationRecord[];
}

export interface TrackerOptions {
  readonly paths: readonly string[];
  /** Selects the rotated files of a new source to skip. By default, all that the first scan finds are skipped. */
  readonly history: HistoryFilter | undefined;
  /** Whether files that were given are decompressed. Rotated files that were found always are. */
  readonly decompress: boolean;
  /** How long a rotated or deleted file stays open after it last grew. */
  readonly lingerMs: number;
  /** A loss comes with the record of its generation. */
  readonly onEvent: (event: TailerEvent, record?: GenerationRecord) => void;
  /**
   * Reports a write to a deleted file after it was closed. This may run at any time, even after `close`. Default:
   * `onEvent`.
   */
  readonly onLateWrite?: (loss: TailerLoss) => void;
  readonly access?: FileAccess;
  /** How many generations are remembered in case their files come back. Default: 100. */
  readonly missingMax?: number;
  /** If set, an edited file whose new lines cannot be identified is read from its start, even at the first scan. */
  readonly acceptsMismatch?: boolean;
  /** A file that was rewritten with the same bytes has no new lines, so that a script may fetch and send it again. */
  readonly isImport?: boolean;
  /**
   * Whether the lines read from a generation are stored. Its file stays open until then, in case they must be reread.
   * Default: true.
   */
  readonly isStored?: (record: GenerationRecord) => boolean;
  /** Returns the starting point in an unknown file, if another tracker knows the file. */
  readonly knownElsewhere?: (file: TailedFile) => Promise<NewRecord | undefined>;
}

export class FileTracker {
  generations: FileGeneration[] = [];
  /** The paths that the last scan could not read. */
  obstacles: readonly UnreadablePath[] = [];
  readonly #options: TrackerOptions;
  readonly #sourceOfPath: ReadonlyMap<string, string>;
  readonly #sources: ReadonlySet<string>;
  #seenSources = new Set<string>();
  readonly #files: OpenFiles;
  #reported: readonly string[] = [];
  #abandoned: readonly FileGeneration[] = [];
  #nextId = 0;
  #isFirstScan = true;

  constructor(options: TrackerOptions, saved: TrackedFiles = { sources: [], generations: [] }) {
    this.#options = options;
    this.#sourceOfPath = sourcesOf(options.paths);
    this.#sources = new Set(this.#sourceOfPath.values());
    this.#files = new OpenFiles(options);
    this.restore(saved);
  }

  get openFiles(): number {
    return this.#files.byInode.size;
  }

  /** This includes the files that have no generation yet after `restore`. */
  get holdsDeletedFiles(): boolean {
    return [...this.#files.byInode.values()].some(({ facts }) => facts.isDeleted);
  }

  /** Resets to saved positions. The files stay open, so the next scan also finds those that have been deleted. */
  restore(saved: TrackedFiles): void {
    this.#files.hold(this.generations);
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
  readable(): FileGeneration[] {
    const sources = [...this.#sourceOfPath.values()];
    const rank = ({ entry, record }: FileGeneration): number =>
      entry?.givenIndex ?? sources.indexOf(record.source) - 0.5;
    return this.generations
      .filter(({ file, record }) => file && isReadHere(record) && record.finishedStamp !== file.facts.stamp)
      .sort((a, b) => rank(a) - rank(b));
  }

  /** Whether the writer has moved on to a newer file, so that this one is not expected to grow. */
  isSuperseded({ record, entry }: FileGeneration): boolean {
    const isNewer = (other: FileGeneration): boolean =>
      other.record.source === record.source &&
      other.record.copyOf === undefined &&
      (other.entry?.bytes ?? 0) > 0 &&
      other.entry?.isLive === true;
    return entry?.isLive !== true && this.generations.some(isNewer);
  }

  /** Whether the file was deleted and has no writer, so that it is closed once it is read. */
  isAbandoned(generation: FileGeneration): boolean {
    return this.#abandoned.includes(generation);
  }

  /**
   * Updates the generations from the files. Returns false if the files were being rotated, in which case nothing may be
   * read until another scan succeeds.
   *
   * @throws MismatchError at the first scan, if a file was edited so that its new lines cannot be identified
   */
  async scan(): Promise<boolean> {
    // A copy stands for lines that were read from its original. A copy that extends beyond those is classified again.
    const offsets = new Map(this.generations.map(({ record }) => [record.id, record.position.offset]));
    this.generations = this.generations.filter(
      ({ record }) => record.position.offset <= (offsets.get(record.copyOf ?? record.id) ?? Infinity),
    );
    try {
      return await this.#scan();
    } finally {
      await this.#files.closeUnused(this.generations);
      for (const { file, entry } of this.generations) if (entry?.isLive) await file?.confirmReads();
    }
  }

  /** Scans cheaply when the caller knows that only the live file was written. Returns false if a full scan is needed. */
  async scanGrowth(): Promise<boolean> {
    const live = this.generations.find(({ entry }) => entry?.isLive);
    if (!live?.entry || !live.file || live.record.owner) return false;
    if (this.generations.some(({ file, entry }) => file && !entry)) return false;
    if (!(await live.file.grow()) || !(await hasReadBytes(live.file, live.record))) return false;
    live.entry = { ...live.entry, ...live.file.facts };
    live.activeAtMs = performance.now();
    Object.assign(live.record, { seen: live.file.seen, finishedStamp: undefined }, lastWriteOf(live.file));
    return true;
  }

  /** Closes the files that the next scan can open again by their names. */
  async release(): Promise<void> {
    for (const generation of this.generations) if (generation.entry) generation.file = undefined;
    await this.#files.closeUnused(this.generations);
  }

  /** @param isLogGone whether the caller keeps running and wants late writes to be reported */
  close(isLogGone = false): Promise<void> {
    return this.#files.closeAll(isLogGone);
  }

  async #scan(): Promise<boolean> {
    const observation = await observeFiles(this.#files, this.#sourceOfPath, this.generations);
    if (!observation) return false;
    const { listing, unchanged, byInode, places, obstacles, unreadable } = observation;
    const unsettled = this.generations.filter((generation) => !unchanged.has(generation));
    const placed = await placeGenerations(unsettled, places, this.#sources, this.#options.isImport ?? false);
    const taken = new Set([...placed.values()].map(({ file }) => file));
    const unknown = places.filter((place) => !taken.has(place.file));
    const nameless = unsettled.filter((generation) => !byInode.has(placed.get(generation)?.file.facts.inode ?? ''));
    const successions = await findSuccessions(unknown, nameless, placed);
    const { doubts, predecessors, edits } = successions;
    const context = this.#scanContext();
    const added = await classifyUnknown(context, unknown, placed, successions);
    const positions = new Map<GenerationRecord, Fingerprint>();
    for (const [{ record }, { file, entry }] of placed)
      if (entry?.isLive && isReadHere(record)) positions.set(record, await withSum(record.position, file));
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
    for (const { record } of repeated) this.#reportRepeat(record);
    for (const [record, position] of positions) record.position = position;
    for (const [generation, entry] of unchanged) this.#keepUnchanged(generation, entry);
    for (const [generation, place] of placed)
      moveGeneration(generation, place, predecessors.has(generation), this.#options.onEvent);
    for (const generation of unsettled)
      if (!placed.has(generation) && !predecessors.has(generation)) this.#lose(generation, added);
    this.generations = this.generations.filter((generation) => placed.has(generation) || !predecessors.has(generation));
    this.generations.push(...added);
    this.#putLiveLast(added);
    this.generations.push(...unreadableHistory(context, unreadable));
    this.#files.releaseHeld(this.generations);
    this.#reportUnavailable(listing);
    await this.#noteWriters();
    this.#forget();
    for (const source of this.#sources) this.#seenSources.add(source);
    await this.#doubtCopies();
    assertGenerations(this.generations, this.#files.byInode);
    return true;
  }

  #scanContext(): ScanContext {
    return {
      seenSources: this.#seenSources,
      held: this.#files.held,
      isFirstScan: this.#isFirstScan,
      history: this.#options.history,
      knownElsewhere: this.#options.knownElsewhere,
      nextId: () => this.#nextId++,
    };
  }

  async #doubtCopies(): Promise<void> {
    for (const copy of this.generations) {
      const { record } = copy;
      if (record.copyOf === undefined) continue;
      const original = this.generations.find((other) => other.record.id === record.copyOf);
      if (!original || !(await mayBeNoCopy(copy, original))) continue;
      Object.assign(record, fromStart, { copyOf: undefined, repeatsUntil: record.position.offset });
      this.#reportRepeat(record);
    }
  }

  #reportRepeat({ path: file }: GenerationRecord): void {
    this.#options.onEvent({ type: 'edited', file, keptLines: undefined });
  }

  /**
   * Puts a live generation that is new or unread after the rotated ones that were just found, also by id, which gives
   * the order of saved generations. An empty live file is known by its inode alone, so it may have been filled, copied
   * and truncated since.
   */
  #putLiveLast(added: readonly FileGeneration[]): void {
    for (const generation of added.length > 0 ? this.generations : []) {
      const { id, source, state, position } = generation.record;
      const isOlder = ({ record }: FileGeneration): boolean =>
        record.source === source && record.state === 'rotated' && record.copyOf === undefined;
      if (state !== 'live' || (position.offset > 0 && !added.includes(generation)) || !added.some(isOlder)) continue;
      const newId = this.#nextId++;
      for (const { record } of this.generations) if (record.copyOf === id) Object.assign(record, { copyOf: newId });
      Object.assign(generation.record, { id: newId });
      this.generations = [...this.generations.filter((other) => other !== generation), generation];
    }
  }

  #keepUnchanged(generation: FileGeneration, entry: FileEntry): void {
    Object.assign(generation.record, { path: entry.path, inode: entry.inode, source: entry.source, state: 'rotated' });
    generation.entry = entry;
    if (this.#hasLingered(generation) || generation.file?.facts.inode !== entry.inode) generation.file = undefined;
  }

  /** Handles a generation that no file holds. */
  #lose(generation: FileGeneration, added: readonly FileGeneration[]): void {
    const { record, file } = generation;
    generation.entry = generation.file = undefined;
    if (record.state === 'missing' || this.obstacles.some(({ source }) => source === record.source)) return;
    const { mayReturn, loss } = markMissing(record, file, added);
    if (!mayReturn) this.generations = this.generations.filter((other) => other !== generation);
    if (loss && this.#sources.has(record.source)) this.#options.onEvent(loss, record);
  }

  #reportUnavailable({ entries }: FileListing): void {
    const events: TailerEvent[] = this.obstacles.map(({ path: file, error }) => ({ type: 'unreadable', file, error }));
    for (const file of this.#sources) {
      const isThere = entries.some((entry) => entry.source === file && entry.isLive);
      if (!isThere && !this.obstacles.some(({ source }) => source === file)) events.push({ type: 'absent', file });
    }
    const keyOf = ({ type, file }: TailerEvent): string => `${type} ${file}`;
    for (const event of events) if (!this.#reported.includes(keyOf(event))) this.#options.onEvent(event);
    this.#reported = events.map(keyOf);
  }

  async #noteWriters(): Promise<void> {
    const abandoned: FileGeneration[] = [];
    for (const generation of this.generations) {
      const { file, record, activeAtMs } = generation;
      if (!file?.facts.isDeleted) continue;
      const deleted = this.#files.markDeleted(file, record.path);
      await deleted.noteGrowth();
      if (performance.now() - activeAtMs < this.#options.lingerMs) continue;
      if (this.isSuperseded(generation) && !deleted.hasGrown) continue;
      if (await deleted.hasWriter(activeAtMs)) generation.activeAtMs = performance.now();
      // The writer may have added its last lines during the search.
      else if (!(await file.hasChanged())) abandoned.push(generation);
    }
    this.#abandoned = abandoned;
  }

  /** Releases fully read deleted files, which frees their disk space, and limits the number of missing generations. */
  #forget(): void {
    for (const generation of this.generations) {
      const { record, entry, file } = generation;
      const isDone = file && !entry && (record.finishedStamp === file.facts.stamp || !isReadHere(record));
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

  #hasLingered({ activeAtMs, record }: FileGeneration): boolean {
    const { lingerMs, isStored } = this.#options;
    return performance.now() - activeAtMs >= lingerMs && (isStored?.(record) ?? true);
  }
}

/** Checks the invariants after every scan. A violation would skip or repeat lines, so it must not reach a checkpoint. */
function assertGenerations(generations: readonly FileGeneration[], openFiles: ReadonlyMap<string, TailedFile>): void {
  const records = new Map(generations.map(({ record }) => [record.id, record]));
  assert(records.size === generations.length, () => `${generations.length} generations have ${records.size} ids`);
  const taken = new Set<TailedFile>();
  for (const { record, file, entry } of generations) {
    const { id, path, state, copyOf, position, inode } = record;
    const name = (): string => `the ${state} generation ${id} of ${path}`;
    if (copyOf !== undefined)
      assert(
        copyOf !== id && (records.get(copyOf)?.state ?? 'missing') !== 'missing',
        () => `${name()} is skipped as a copy of ${copyOf}, which nobody reads`,
      );
    assert(state !== 'missing' || (!file && !entry), () => `${name()} has a file`);
    assert(!entry || entry.isLive === (state === 'live'), () => `${name()} is at ${entry?.path}`);
    assert(position.offset > 0 || record.lines === 0, () => `${name()} has ${record.lines} lines in no bytes`);
    if (!file) continue;
    assert(!taken.has(file), () => `${name()} shares its file with another`);
    assert(openFiles.get(inode) === file, () => `${name()} has the inode ${inode}, and reads ${file.facts.inode}`);
    taken.add(file);
  }
}
