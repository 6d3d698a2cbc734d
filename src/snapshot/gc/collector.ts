/**
 * Deletes what no snapshot needs. Any number of processes may collect and write at the same time, and none knows of the
 * others: a leader that was deposed may still write slowly, or collect.
 *
 * With a grace period of G, on clocks that run about equally fast and need not agree:
 *
 *  1. Every upload has a name that was never used before, and will not be again.
 *  2. A collector deletes a chunk only when it has seen it unnamed for at least G, in every run, by runs that are at most G/2
 *     apart (else it begins anew); likewise a manifest only when it has seen it superseded for G, and a confirmation only when
 *     it has seen it without its manifest for G: one list may leave out what is there.
 *     A run counts whether or not it deletes: who does not lead only looks, and has seen enough when it comes to lead.
 *  3. A writer takes note of the time before it looks for an earlier manifest, and its manifest is in place at most G/2
 *     later; chunks that it uploaded in an attempt before count as of then.
 *
 * Claim: when a manifest is in place, none of its chunks is deleted by a decision that a collector made without seeing it.
 * Let a writer begin at t, its manifest M be in place at p <= t + G/2, and let a collector list manifests at r < p, before
 * M. A chunk of M was
 *
 *  - uploaded after t. The collector cannot have seen it before t (1), so for less than G/2 at r: it does not delete it (2).
 *  - named by an earlier manifest E that was there at some moment u >= t, having come at e. E was superseded for G before
 *    anybody deleted it (2), so it was there from e to at least e + G. Look at the collector's last run before u. If it came
 *    after e, it saw the chunk named, so at r it has seen it unnamed only since a run after u >= t: for less than G/2. If it
 *    came before e, or there was none, consider its next one. Either E is still there, and it sees the chunk named; or E is
 *    gone, then more than G has passed since the run before, and it begins anew. In both cases, less than G/2 at r.
 *
 * A collector that lists manifests after p sees M. What it deletes it decides from a listing made right before, and the
 * names that it deletes can never be those of later uploads (1), however late a deletion arrives.
 *
 * What is beyond that argument is caught, not excluded: a manifest that arrives after its writer gave up (the answer was
 * lost, and the object store carried the request out hours later), a chunk that somebody deleted by hand. So the writer
 * lists its chunks before the manifest is written, `confirm` lists them again afterwards, and a snapshot whose chunk is gone
 * never counts as archived; a restore that misses a chunk says so, and its caller takes an older snapshot.
 *
 * A manifest that is damaged, or of a newer format, hides what it names: no chunk is deleted while there is one.
 *
 * A run need not read a manifest that an earlier one has read: it has not changed. What is remembered are the chunks that
 * any of them named, not which of them did, and that for G/6. So a run may still take a chunk for named whose manifest has
 * gone, and deletes it later; but of each manifest that it has listed, it sees all chunks named. That a manifest was damaged
 * since is seen after G/6, and before another one is deleted that it had superseded: then those that stay are read again.
 */
import { isLogboomError } from '../../base/errors.js';
import type { ObjectOptions } from '../../object-store/types.js';
import type { ArchivedObjects } from '../read/archived-objects.js';
import { onObject } from '../common/failures.js';
import { listAll } from '../common/listing.js';
import { NamedChunks } from './named-chunks.js';
import { type FoundManifest, superseded, unreferenced, UselessSince } from './retention.js';
import type { ManifestEntry } from '../common/types.js';

/** What one process has seen of one partition's snapshots; empty at first, and kept between the calls. */
export class CollectionMemory {
  readonly manifests = new UselessSince();
  readonly confirmations = new UselessSince();
  readonly chunks = new UselessSince();
  readonly named = new NamedChunks();
}

export interface CollectionOptions extends ObjectOptions {
  /** Whole snapshots that are kept, the newest; at least 1. */
  readonly keep: number;
  /** At least that of the repository, which counts when it is longer. */
  readonly graceMs: number;
  /** Kept whatever their age: the one that is archived, and those that a replica may be fetching. */
  readonly isPinned?: (manifest: ManifestEntry) => boolean;
  /** Deletes nothing; what it sees counts for later runs with the same memory. */
  readonly onlyLooks?: boolean;
}

export interface CollectionReport {
  /** Names of manifests that were deleted. */
  readonly deletedManifests: readonly string[];
  readonly deletedChunks: number;
  readonly deletedBytes: number;
  /** Chunks that no manifest names, with those that were deleted. */
  readonly unreferencedChunks: number;
  /** Manifests that cannot be read; while there are any, chunks stay. */
  readonly unreadableManifests: readonly string[];
}

const deletionObjects = 1000;

export async function collectGarbage(
  archive: ArchivedObjects,
  memory: CollectionMemory,
  options: CollectionOptions,
): Promise<CollectionReport> {
  const graceMs = Math.max(options.graceMs, archive.tools.graceMs);
  const { onlyLooks = false } = options;
  const { clock } = archive.tools;
  const run = new CollectionRun(archive, memory.named, options.signal);
  /** Answers what may be deleted. */
  const observe = (since: UselessSince, useless: ReadonlySet<string>, beganMs: number): string[] => {
    since.observe(useless, { beganMs, endedMs: clock.monotonicMs(), gapMsMax: graceMs / 2 });
    return onlyLooks ? [] : since.forAtLeast(graceMs);
  };

  // Chunks first: one that comes later is not seen, and one whose manifest comes in between is seen named.
  const chunks = await run.listChunks();
  await run.listConfirmations();
  let beganMs = clock.monotonicMs();
  const found = await run.findManifests(chunks);
  const old = new Set(superseded(found, options).map(({ name }) => name));
  const expired = new Set(observe(memory.manifests, old, beganMs));
  let deletedManifests = [...old].filter((name) => expired.has(name));
  if (deletedManifests.length > 0) {
    // What superseded them may have been damaged since it was read.
    for (const { name } of found) if (!old.has(name)) memory.named.manifests.delete(name);
    const still = new Set(superseded(await run.findManifests(chunks), options).map(({ name }) => name));
    deletedManifests = deletedManifests.filter((name) => still.has(name));
  }
  // One at a time, so that whatever happens in between the older ones go first.
  for (const name of deletedManifests) await run.delete([`${archive.prefixes.manifests}${name}`]);

  // Again, after a time in which others may have written or deleted some.
  beganMs = clock.monotonicMs();
  if (memory.named.isOlderThan(graceMs / 6, beganMs)) memory.named.clear();
  const left = (await run.findManifests(chunks)).map(({ name }) => name);
  const unreadableManifests = left.filter((name) => run.isUnreadable(name));
  const useless =
    unreadableManifests.length === 0 ? unreferenced(chunks.keys(), [memory.named.chunks.keys()]) : new Set<string>();
  const deleted = observe(memory.chunks, useless, beganMs);
  await run.deleteConfirmations(observe(memory.confirmations, run.orphans(left), beganMs));
  const objects = deleted.map((name) => `${archive.prefixes.chunks}${name}`);
  for (let at = 0; at < objects.length; at += deletionObjects) {
    await run.delete(objects.slice(at, at + deletionObjects));
  }
  return {
    deletedManifests,
    deletedChunks: deleted.length,
    deletedBytes: deleted.reduce((sum, name) => sum + (chunks.get(name) ?? 0), 0),
    unreferencedChunks: useless.size,
    unreadableManifests,
  };
}

/** Holds one manifest at a time: of a large partition each has megabytes, and there may be thousands. */
class CollectionRun {
  readonly #archive: ArchivedObjects;
  readonly #options: ObjectOptions;
  readonly #named: NamedChunks;
  readonly #flawed = new Map<string, 'damaged' | 'unreadable'>();
  /** Names of manifests. */
  #confirmed: ReadonlySet<string> = new Set();

  constructor(archive: ArchivedObjects, named: NamedChunks, signal: AbortSignal | undefined) {
    this.#archive = archive;
    this.#named = named;
    this.#options = signal === undefined ? {} : { signal };
  }

  /** Name to bytes. */
  async listChunks(): Promise<Map<string, number>> {
    const { prefixes, tools } = this.#archive;
    const chunks = new Map<string, number>();
    for await (const { name, bytes } of listAll(tools.store, prefixes.chunks, this.#options)) {
      chunks.set(name.slice(prefixes.chunks.length), bytes);
    }
    // Some manifest is damaged that was whole, or has gone.
    if (!this.#named.areAllIn(chunks)) this.#named.clear();
    return chunks;
  }

  /** Newest first. */
  async findManifests(chunks: ReadonlyMap<string, number>): Promise<FoundManifest[]> {
    const found: FoundManifest[] = [];
    for (const entry of await this.#archive.manifests(this.#options)) {
      const isKnown = this.#named.manifests.has(entry.name) || this.isUnreadable(entry.name);
      if (!isKnown && !(await this.#readOne(entry.name, chunks))) continue;
      const state = this.#flawed.has(entry.name) ? 'damaged' : 'whole';
      found.push({ ...entry, state: this.#confirmed.has(entry.name) ? state : 'unconfirmed' });
    }
    return found;
  }

  async listConfirmations(): Promise<void> {
    this.#confirmed = await this.#archive.confirmations(this.#options);
  }

  /**
   * Confirmations whose manifest is gone, by its name: it is there before its confirmation, and its name does not come back.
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

  /** False when it was deleted meanwhile. */
  async #readOne(name: string, there: ReadonlyMap<string, number>): Promise<boolean> {
    try {
      const { chunks } = await this.#archive.read(name, this.#options);
      this.#named.add(name, chunks, this.#archive.tools.clock.monotonicMs());
      if (!chunks.every((chunk) => there.get(chunk.name) === chunk.storedBytes)) this.#flawed.set(name, 'damaged');
      return true;
    } catch (error) {
      if (isLogboomError(error, 'SNAPSHOT_NOT_FOUND')) return false;
      const isUnreadable =
        isLogboomError(error, 'SNAPSHOT_CORRUPT') || isLogboomError(error, 'SNAPSHOT_VERSION_UNSUPPORTED');
      if (!isUnreadable) throw error;
      this.#flawed.set(name, 'unreadable');
      return true;
    }
  }

  async delete(objects: readonly string[]): Promise<void> {
    const { store } = this.#archive.tools;
    await onObject(store, objects[0] ?? '', () => store.delete(objects, this.#options));
  }
}
