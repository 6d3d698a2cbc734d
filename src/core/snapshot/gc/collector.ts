/**
 * Garbage collection of the snapshot repository. Any number of processes may collect and write at the same time,
 * without coordination: a deposed leader may still be doing either.
 *
 * Let G be the grace period. Clocks must run at about the same rate, but need not agree. There are three rules:
 *
 * - Unique names. No two uploads ever have the same name.
 * - Grace. A collector deletes a chunk only if all of its own runs over at least G saw the chunk unreferenced. If two
 *   runs are more than G/2 apart, it discards its observations. The same wait applies to a superseded manifest, and to
 *   a confirmation without a manifest, because a single listing may omit an object. Runs that delete nothing count too,
 *   so a follower has its observations ready when it becomes leader.
 * - Deadline. A writer notes the time before it looks for an earlier manifest, and stores its own manifest at most G/2
 *   later. If it reuses uploads of an earlier attempt, the time of that attempt counts.
 *
 * Claim: a collector never deletes a chunk of a stored manifest M because it listed the manifests too early to see M.
 *
 * Proof. The writer starts at t and stores M at p <= t + G/2 (deadline). The collector lists manifests at r < p. It is
 * enough to show that all its current observations of the chunk as unreferenced are later than t. They then span less
 * than G/2, so it keeps the chunk (grace). A chunk of M is either new or reused:
 *
 * 1. It was uploaded after t. No collector saw that name before t (unique names).
 * 2. It belongs to an earlier manifest E, which was stored at e and read by the writer at u >= t. E exists from e until
 *    at least e + G (grace), and at least until u. Take the collector's last run before u:
 *    - If that run was after e, it saw the chunk referenced. Only runs after u can count.
 *    - If it was before e, or there was none, take the next run, which is after u. Either E still exists, and that run
 *      sees the chunk referenced. Or E is gone, so more than G has passed, and the collector discards its observations.
 *
 * A collector that lists manifests after p sees M. A delayed delete request cannot hit a later upload (unique names).
 *
 * A new process goes on with the ages that the last one has stored. The time in between does not count, so no wall clock is
 * needed. But E may have come and gone in that time, and the chunk then has an age from before the first manifest that named it.
 * That age is below G/2 (deadline), and so is what the runs can add between the deletion of E and p. There is no third such span:
 * a replica's writer reuses only the archived manifest, and if that is deleted meanwhile, a later one is archived and M never is.
 *
 * Segments are collected like chunks, but a writer may also reuse one that an interrupted attempt has left, however
 * long ago. Its name has the LSN of that attempt. A collector counts it as unreferenced only after it has seen a
 * confirmation of that LSN or a later one, and a writer reuses it only if it sees none after t. The newest confirmation
 * stays, so again all observations are later than t. A lost segment is stored again under its name, but only while a
 * manifest references it, as in case 2.
 *
 * Pages are chunks, and a manifest references the segments of its pages. A writer that reuses a page unread takes all of them
 * from E, as in case 2. A run looks at only some objects of segments (segment-window.ts). All objects of one segment fall into the
 * range of one page, and the run reads every page of every manifest whose range has an object that it looks at, unless the
 * previous run knew that this immutable page lacks the segment. So it judges these objects as if it had read all pages. It forgets
 * its observations of all others, so those of one object come from consecutive runs, as the proof assumes.
 *
 * A purge deletes manifests sooner (sweep.ts), but only below an archived one, from which all later writers take their
 * chunks. A run that finds a listed manifest gone may have missed that successor, so it counts no chunk as
 * unreferenced.
 *
 * Two cases break these assumptions: the object store executes a manifest's upload long after the writer abandoned it,
 * or a person deletes a chunk. They are detected, not prevented. The writer lists its chunks before it writes the
 * manifest, and `readBack` lists them again afterwards, so a snapshot with a missing chunk is not marked archived. A
 * restore that misses a chunk fails, and its caller tries an older snapshot.
 *
 * A segment's object may be its only copy, so two kinds stay although no manifest names them: all segments while the
 * archived manifest is gone, and other objects of a segment whose named object is gone or damaged (spare-objects.ts).
 *
 * The references of a manifest that is corrupt, or in a newer format, are unknown. No chunk is deleted while one
 * exists, or by a run that cannot read a page that it needs.
 *
 * Manifests are immutable, so the set of chunks that they reference is cached for G/6. The cache has every chunk of
 * every listed manifest. It may also have chunks of deleted manifests, which only delays their collection. A manifest
 * that becomes corrupt is noticed when the cache expires. The manifests that stay are also read again before any other
 * is deleted.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import { trustedWallMs } from '../../../lib/base/ports/clock.js';
import type { ObjectOptions } from '../../object-store/types.js';
import { unlessUnusable, type ArchivedObjects } from '../read/archived-objects.js';
import { onObject } from '../common/failures.js';
import { hashOfChunkName, newestLsn } from '../format/names.js';
import { NamedChunks, referencesOf, segmentOf, segmentsFolder } from './named-chunks.js';
import {
  recoverable,
  superseded,
  unreferenced,
  UselessSince,
  type Ages,
  type FoundManifest,
  type RetentionRule,
} from './retention.js';
import { SegmentWindow } from './segment-window.js';
import { SpareObjects } from './spare-objects.js';
import type { SegmentPage } from '../common/types.js';

export type UnusedAges = Readonly<Record<'manifests' | 'confirmations' | 'chunks', Ages>>;

/** One process's observations of one partition's snapshots. It must be kept between collections. */
export class CollectionMemory {
  readonly manifests: UselessSince;
  readonly confirmations: UselessSince;
  readonly chunks: UselessSince;
  readonly named = new NamedChunks();
  readonly spares = new SpareObjects(this.named);
  readonly window: SegmentWindow;

  /** @param earlier the `ages` of an earlier process */
  constructor(earlier?: UnusedAges) {
    this.manifests = new UselessSince(earlier?.manifests);
    this.confirmations = new UselessSince(earlier?.confirmations);
    this.chunks = new UselessSince(earlier?.chunks);
    this.window = new SegmentWindow(Object.keys(earlier?.chunks ?? {}));
  }

  get ages(): UnusedAges {
    return { manifests: this.manifests.ages, confirmations: this.confirmations.ages, chunks: this.chunks.ages };
  }
}

export interface CollectionOptions extends ObjectOptions, RetentionRule {
  /** A confirmed snapshot stays for this long after the next one was taken. Its grace period runs meanwhile. */
  readonly recoverableMs?: number;
  /** The repository's grace period is used instead if it is longer. */
  readonly graceMs: number;
  /** The name of the group's archived manifest. */
  readonly archived?: string;
  /** Scan without deleting. The observations count for later runs with the same memory. */
  readonly isScanOnly?: boolean;
}

export interface CollectionReport {
  /** Names of manifests that were deleted. */
  readonly deletedManifests: readonly string[];
  /** Segments count as chunks, here and below. */
  readonly deletedChunks: number;
  readonly deletedBytes: number;
  /** The number of chunks that the run found unreferenced, including the deleted ones. */
  readonly unreferencedChunks: number;
  /** Manifests that cannot be read. No chunk is deleted while there are any. */
  readonly unreadableManifests: readonly string[];
  /** Ids of the segments whose named object is damaged or could not be read. Their other objects stay. */
  readonly damagedSegments: readonly number[];
  /** Whether other snapshots may have segments or records that the archived one has not. */
  readonly keepsDeletedHistory: boolean;
}

const deletionObjects = 1000;
/** If pages have made the cache larger than this many names, it does not outlast its run. */
const cachedNamesMax = 50_000;

export async function collectGarbage(
  archive: ArchivedObjects,
  memory: CollectionMemory,
  options: CollectionOptions,
): Promise<CollectionReport> {
  const graceMs = Math.max(options.graceMs, archive.tools.graceMs);
  const { isScanOnly = false, recoverableMs = 0 } = options;
  const { clock } = archive.tools;
  const run = new CollectionRun(archive, memory, options.signal);
  /** Records an observation, and returns the names that may be deleted. */
  const observe = (since: UselessSince, useless: ReadonlySet<string>, beganMs: number): string[] => {
    since.observe(useless, { beganMs, endedMs: clock.monotonicMs(), gapMsMax: graceMs / 2 });
    return isScanOnly ? [] : since.forAtLeast(graceMs);
  };

  // List chunks before manifests. A chunk uploaded later is not seen, and a chunk whose manifest is stored between the
  // two listings is seen as referenced.
  const chunks = await run.listChunks();
  await run.listConfirmations();
  let beganMs = clock.monotonicMs();
  const found = await run.findManifests(chunks);
  const old = new Set(superseded(found, options).map(({ name }) => name));
  const expired = new Set(observe(memory.manifests, old, beganMs));
  if (recoverableMs > 0)
    for (const name of recoverable(found, (trustedWallMs(clock) ?? 0) - recoverableMs)) expired.delete(name);
  let deletedManifests = [...old].filter((name) => expired.has(name));
  if (deletedManifests.length > 0) {
    // Reread the manifests that supersede these, because they may have become corrupt since they were read.
    for (const { name } of found) if (!old.has(name)) memory.named.manifests.delete(name);
    const still = new Set(superseded(await run.findManifests(chunks), options).map(({ name }) => name));
    deletedManifests = deletedManifests.filter((name) => still.has(name));
  }
  // Delete one at a time, oldest first, so that an interruption leaves the newer ones.
  for (const name of deletedManifests) await run.delete([`${archive.prefixes.manifests}${name}`]);

  // List the manifests again, because other processes may have written or deleted some meanwhile.
  beganMs = clock.monotonicMs();
  if (memory.named.isOlderThan(graceMs / 6, beganMs)) memory.named.clear();
  const left = (await run.findManifests(chunks)).map(({ name }) => name);
  const unreadableManifests = left.filter((name) => run.isUnreadable(name));
  const hasArchived = options.archived === undefined || left.includes(options.archived);
  const useless =
    unreadableManifests.length === 0 && !run.hasMissedManifest
      ? unreferenced(run.collectable(chunks, hasArchived), [memory.named.chunks.keys()])
      : new Set<string>();
  const due = observe(memory.chunks, useless, beganMs);
  await run.deleteConfirmations(observe(memory.confirmations, run.orphans(left), beganMs));
  const objectOf = (name: string): string =>
    `${name.startsWith(segmentsFolder) ? archive.prefixes.partition : archive.prefixes.chunks}${name}`;
  const { spared, others: deleted } = memory.spares.among(due);
  for (let at = 0; at < deleted.length; at += deletionObjects)
    await run.delete(deleted.slice(at, at + deletionObjects).map(objectOf));
  const damagedSegments: number[] = [];
  for await (const { id, spares, isSound } of memory.spares.check(archive, spared, options.signal)) {
    if (isSound) {
      await run.delete(spares.map(objectOf));
      deleted.push(...spares);
    } else damagedSegments.push(id);
  }
  const remaining = new Map([...useless].map((name) => [name, chunks.get(name) ?? 0]));
  for (const name of deleted) remaining.delete(name);
  const outcome = {
    unreferenced: remaining,
    spares: memory.spares.among([...remaining.keys()]).spared.flatMap(({ spares }) => spares),
    pages: new Set(left.flatMap((name) => memory.named.pagesOf(name))),
  };
  memory.window.close(outcome, archive.tools.random);
  for (const name of archive.doubted) if (!chunks.has(name)) archive.doubted.delete(name);
  const keepsDeletedHistory = memory.named.hasHistoryBeyond(options.archived ?? '');
  if (memory.named.pagesRead.size > 0 && memory.named.chunks.size > cachedNamesMax) memory.named.clear();
  return {
    deletedManifests,
    deletedChunks: deleted.length,
    deletedBytes: deleted.reduce((sum, name) => sum + (chunks.get(name) ?? 0), 0),
    unreferencedChunks: useless.size,
    unreadableManifests,
    damagedSegments,
    keepsDeletedHistory,
  };
}

/** Holds one manifest in memory at a time: a large partition may have thousands, of several megabytes each. */
class CollectionRun {
  /** A manifest was deleted between its listing and its reading. */
  hasMissedManifest = false;
  readonly #archive: ArchivedObjects;
  readonly #options: ObjectOptions;
  readonly #named: NamedChunks;
  readonly #window: SegmentWindow;
  /** The flaws of manifests and pages, by name. */
  readonly #flawed = new Map<string, 'damaged' | 'unreadable'>();
  /** The names of the manifests that have a confirmation. */
  #confirmed: ReadonlySet<string> = new Set();

  constructor(archive: ArchivedObjects, { named, window }: CollectionMemory, signal: AbortSignal | undefined) {
    this.#archive = archive;
    this.#named = named;
    this.#window = window;
    this.#options = signal === undefined ? {} : { signal };
  }

  /** The stored size of each chunk and of the window's segments, by the names of `referencesOf`. */
  async listChunks(): Promise<Map<string, number>> {
    const { prefixes } = this.#archive;
    const chunks = await this.#archive.sizesBelow(prefixes.chunks, this.#options);
    for (const [name, bytes] of await this.#window.open(this.#archive, this.#options)) chunks.set(name, bytes);
    // If a cached chunk is missing or has changed size, its manifest is now corrupt or deleted, so drop the cache.
    if (this.#lacksAny(this.#named.chunks, chunks)) this.#named.clear();
    return chunks;
  }

  #lacksAny(references: Iterable<[string, number | undefined]>, there: ReadonlyMap<string, number>): boolean {
    for (const [name, bytes] of references)
      if (bytes !== undefined && there.get(name) !== bytes && this.#window.covers(name)) return true;
    return false;
  }

  /**
   * Leaves out the segments that wait for their first confirmed snapshot, and those that may be an only copy. Files with other
   * names than ours stay too, because the folder may be a link to a directory that has other uses.
   */
  collectable(there: ReadonlyMap<string, number>, hasArchived: boolean): string[] {
    const confirmedLsn = newestLsn(this.#confirmed);
    const missing = new Set<number | undefined>();
    for (const [name, bytes] of this.#named.chunks)
      if (bytes === undefined || (there.get(name) !== bytes && this.#window.covers(name)))
        missing.add(segmentOf(name)?.id);
    return [...there.keys()].filter((name) => {
      if (this.#named.chunks.has(name)) return false;
      if (!name.startsWith(segmentsFolder)) return hashOfChunkName(name) !== undefined;
      const { id, snapshotLsn = Infinity } = segmentOf(name) ?? {};
      return hasArchived && snapshotLsn <= confirmedLsn && !missing.has(id);
    });
  }

  /** Returns the manifests, newest first. */
  async findManifests(chunks: ReadonlyMap<string, number>): Promise<FoundManifest[]> {
    const found: FoundManifest[] = [];
    for (const entry of await this.#archive.manifests(this.#options)) {
      const isKnown = this.#named.manifests.has(entry.name) || this.isUnreadable(entry.name);
      if (!isKnown && !(await this.#readOne(entry.name, chunks))) continue;
      await this.#readPages(entry.name, chunks);
      const state = this.#flawed.has(entry.name) ? 'damaged' : 'whole';
      const createdUnixMs = this.#named.manifests.get(entry.name);
      found.push({ ...entry, createdUnixMs, state: this.#confirmed.has(entry.name) ? state : 'unconfirmed' });
    }
    return found;
  }

  async listConfirmations(): Promise<void> {
    this.#confirmed = await this.#archive.confirmations(this.#options);
  }

  /**
   * The names of confirmations whose manifest was deleted. A manifest is stored before its confirmation, and its name
   * is never reused, so a missing manifest cannot be one that is still to be uploaded.
   *
   * @param manifests listed after the confirmations
   */
  orphans(manifests: readonly string[]): Set<string> {
    const there = new Set(manifests);
    return new Set([...this.#confirmed].filter((name) => !there.has(name)));
  }

  async deleteConfirmations(manifests: readonly string[]): Promise<void> {
    for (let at = 0; at < manifests.length; at += deletionObjects) {
      const names = manifests.slice(at, at + deletionObjects);
      await this.delete(names.map((name) => `${this.#archive.prefixes.confirmations}${name}`));
    }
  }

  isUnreadable(name: string): boolean {
    return this.#flawed.get(name) === 'unreadable';
  }

  /** Returns false if the manifest was deleted meanwhile. */
  async #readOne(name: string, there: ReadonlyMap<string, number>): Promise<boolean> {
    try {
      const manifest = await this.#archive.read(name, this.#options);
      this.#named.add(name, manifest, this.#archive.tools.clock.monotonicMs());
      if (this.#lacksAny(referencesOf(manifest), there)) this.#flawed.set(name, 'damaged');
      return true;
    } catch (error) {
      if (isLogboomError(error, 'SNAPSHOT_NOT_FOUND')) {
        this.hasMissedManifest = true;
        return false;
      }
      const isUnreadable =
        isLogboomError(error, 'SNAPSHOT_CORRUPT') || isLogboomError(error, 'SNAPSHOT_VERSION_UNSUPPORTED');
      if (!isUnreadable) throw error;
      this.#flawed.set(name, 'unreadable');
      return true;
    }
  }

  /** Reads the pages that the window needs. The manifest takes on their flaws. */
  async #readPages(manifest: string, there: ReadonlyMap<string, number>): Promise<void> {
    for (const page of this.#named.pagesOf(manifest)) {
      const isKnown = this.#named.pagesRead.has(page.name) || this.isUnreadable(page.name);
      if (!isKnown && this.#window.touches(page)) await this.#readPage(page, there);
      const flaw = this.#flawed.get(page.name);
      if (flaw !== undefined && !this.isUnreadable(manifest)) this.#flawed.set(manifest, flaw);
    }
  }

  async #readPage(page: SegmentPage, there: ReadonlyMap<string, number>): Promise<void> {
    const segments = await this.#archive.readPage(page, this.#options).catch(unlessUnusable);
    if (segments === undefined) return void this.#flawed.set(page.name, 'unreadable');
    this.#named.addPage(page, segments);
    if (!this.#lacksAny(referencesOf({ chunks: [], segments }), there)) return;
    this.#flawed.set(page.name, 'damaged');
    this.#archive.doubted.add(page.name);
  }

  async delete(objects: readonly string[]): Promise<void> {
    const { store } = this.#archive.tools;
    await onObject(store, objects[0] ?? '', () => store.delete(objects, this.#options));
  }
}
