/**
 * `shop.2.log` may be a rotation of `shop.log`, or the log of another program. Where it has a source of its own, both
 * sources list it. The source of `shop.log`, the parent, scans first and keeps the file if it finds one of its
 * generations there. Otherwise it leaves the file to the other source, and only keeps track of it.
 */
import type { Logger } from '../../../lib/base/ports/logger.js';
import { fingerprintOfEdges, noEdges } from '../../tailer/common/fingerprint.js';
import { isReadHere } from '../../tailer/tracking/generation.js';
import type { FileGeneration, GenerationRecord, NewRecord } from '../../tailer/tracking/generation.js';
import type { TailedFile } from '../../tailer/common/tailed-file.js';
import type { FileEntry } from '../../tailer/common/paths.js';
import { beside } from './naming.js';
import { resumePointOf, unclaimedId, type Owners } from './owners.js';
import type { FileTimings } from './resources.js';

/** The parent has not decided about a file yet. The scan must be repeated later. */
export class ParentUndecided extends Error {
  override readonly name = 'ParentUndecided';
}

const guessWarning = 'A file is taken for a rotation by its name; if it is a log of its own, spell it out in paths';
const fromStart = { position: fingerprintOfEdges(noEdges), lines: 0, lacksLineFeed: false };

/** Resolves these conflicts for one log, in its roles as a parent and as a look-alike. */
export class LookAlikes {
  readonly #source: string;
  readonly #owners: Owners;
  readonly #timings: FileTimings;
  readonly #logger: Logger;
  /** The generations as they were before the current scan, by id. */
  #before = new Map<number, GenerationRecord>();
  /** The files that this run has known under the live name. A late writer may still add to them. */
  #liveInodes: string[] = [];
  /** This is known before rotated files are classified, because the tracker asks about the live file first. */
  #hasNewLiveFile = false;
  readonly #classifiedInodes = new Set<string>();
  #waitingSinceMs: number | undefined;

  constructor(source: string, owners: Owners, timings: FileTimings, logger: Logger) {
    this.#source = source;
    this.#owners = owners;
    this.#timings = timings;
    this.#logger = logger;
  }

  beforeScan(generations: readonly FileGeneration[]): void {
    const records = generations.map(({ record }) => record);
    this.#before = new Map(records.map((record) => [record.id, { ...record }]));
    this.#hasNewLiveFile = false;
    this.#classifiedInodes.clear();
    const wasLive = new Set(this.#liveInodes);
    this.#liveInodes = records.flatMap(({ state, inode }) => (state === 'live' || wasLive.has(inode) ? inode : []));
  }

  /**
   * Works like `Owners.claim`, for a file that holds none of this log's generations.
   *
   * @throws ParentUndecided
   */
  async classify(file: TailedFile, entries: readonly FileEntry[]): Promise<NewRecord | undefined> {
    const { naming } = this.#owners;
    const entry = entries.find(({ inode }) => inode === file.facts.inode);
    this.#classifiedInodes.add(file.facts.inode);
    if (entry?.isLive) this.#hasNewLiveFile = true;
    if (entry && !entry.isLive && naming.isOthers(this.#source, entry.path) && !this.#isMissedRotation(entry, entries))
      return { ...fromStart, owner: { source: entry.path, id: unclaimedId } };
    let start = await this.#owners.claim(this.#source, file);
    // A file that was held open may have lost its name.
    const parents = naming.parentsOf(this.#source, entry?.path, file.facts.changedNs);
    for (const parent of parents) start ??= await this.#ask(parent, file);
    return start;
  }

  /** Hands over the files that were taken for rotations, and have turned out to be logs. */
  afterScan(generations: readonly FileGeneration[], isStored: (record: GenerationRecord) => boolean): void {
    const { naming } = this.#owners;
    this.#waitingSinceMs = undefined;
    for (const { record, entry, file } of generations) {
      if (!entry || entry.isLive || entry.isLent || record.owner) continue;
      const isGuessed = !this.#before.has(record.id) && isReadHere(record) && !record.isHistory;
      if (isGuessed && naming.mayBeLog(this.#source, entry.path))
        this.#logger.warn(guessWarning, { file: entry.path, log: this.#source });
      const hasGrown = !file?.isCompressed && this.#hasGrown(record);
      const isCopyApart = record.copyOf !== undefined && naming.isNamedApart(this.#source, entry.path);
      if (hasGrown || isCopyApart) naming.separate(this.#source, entry.path);
      // A file that the tracker no longer trusts to be a copy would be read here from its start.
      const isDoubted = isReadHere(record) && record.position.offset === 0 && this.#wasCopy(record);
      const isTaken =
        isDoubted || (record.copyOf !== undefined && this.#owners.isReadAs(beside(this.#source, entry.path), record));
      if (!(hasGrown || isTaken || record.isHistory) || !naming.isOthers(this.#source, entry.path)) continue;
      if (isTaken || (record.isHistory && naming.isNamedApart(this.#source, entry.path)))
        Object.assign(record, fromStart);
      // The other log resumes at this position, so all lines before it must be stored first.
      else if (record.lines > 0 && !isStored(record)) continue;
      Object.assign(record, { owner: { source: entry.path, id: unclaimedId }, copyOf: undefined, isHistory: false });
    }
    for (const { record, entry } of generations)
      if (entry && this.#isLeft(generations, record)) naming.handOver(this.#source, entry.path);
    this.#before.clear();
  }

  /** Whether a file, or the one that it is a copy of, is left to a log that does not read it yet. */
  #isLeft(generations: readonly FileGeneration[], { owner, copyOf }: GenerationRecord): boolean {
    const original = copyOf === undefined ? undefined : generations.find(({ record }) => record.id === copyOf);
    const other = owner ?? original?.record.owner;
    return other !== undefined && !this.#owners.hasGeneration(other);
  }

  /** The tracker calls `classify` for every new file except a copy. */
  #wasCopy({ id, inode }: GenerationRecord): boolean {
    const before = this.#before.get(id);
    return before ? before.copyOf !== undefined : !this.#classifiedInodes.has(inode);
  }

  #hasGrown(record: GenerationRecord): boolean {
    const before = this.#before.get(record.id);
    if (before?.inode !== record.inode || this.#liveInodes.includes(record.inode)) return false;
    return isReadHere(record) && record.seen.offset > before.seen.offset;
  }

  /** A log that was rotated twice between two scans has a generation that it has never seen. */
  #isMissedRotation(entry: FileEntry, entries: readonly FileEntry[]): boolean {
    const before = [...this.#before.values()];
    const was = before.find(({ state }) => state === 'live');
    if (before.length === 0 || entry.modifiedNs + 1_000_000_000n < BigInt(was?.modified ?? 0)) return false;
    const isRotated =
      this.#hasNewLiveFile || (was?.seen.offset === 0 && before.length > 1) || !entries.some(({ isLive }) => isLive);
    return isRotated && this.#owners.naming.isLikelyRotation(this.#source, entry.path);
  }

  async #ask(parent: string, file: TailedFile): Promise<NewRecord | undefined> {
    const record = await this.#owners.recordOf(parent, file);
    if (record?.owner?.id === unclaimedId) return resumePointOf(record);
    // The parent's position in the file of another log may be ahead of what is stored, so only that log knows the
    // position.
    if (record?.owner) return record.owner.source === this.#source ? undefined : { ...fromStart, owner: record.owner };
    if (record && isReadHere(record) && !record.isHistory)
      return { ...resumePointOf(record), owner: { source: parent, id: record.id } };

    if (!this.#owners.isRunning(parent)) return undefined;
    // A copy is a rotation only if its original is truncated soon. An empty file may become one.
    const { copyMs, lingerMs } = this.#timings;
    const isSettled = (record !== undefined || file.facts.bytes === 0) && file.quietMs >= copyMs;
    if (this.#waitingSinceMs === undefined) this.#owners.notify(parent);
    this.#waitingSinceMs ??= performance.now();
    if (isSettled || performance.now() - this.#waitingSinceMs >= lingerMs) return undefined;
    throw new ParentUndecided();
  }
}
