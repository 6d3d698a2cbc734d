/**
 * Reads all of a partition's manifests, confirmations and referenced chunks and segments, and reports the corrupt ones. A shared
 * object is read once. Whether the entries form a consistent state is checked only by a restore, which has the state
 * machine.
 *
 * A cluster may write and collect garbage meanwhile. Objects that it collects during the scan are not errors.
 */
import { createHash } from 'node:crypto';
import { linkAbort } from '../../../lib/async/abort.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import type { ObjectOptions } from '../../object-store/types.js';
import { isMisplaced, lostManifests, unlessUnusable, type ArchivedObjects } from './archived-objects.js';
import { Bandwidth } from '../common/bandwidth.js';
import { chunkHeaderBytes, indexEntriesOf, recordsEntriesOf } from '../format/chunk.js';
import { fetchChunk } from './chunk-source.js';
import { onObject } from '../common/failures.js';
import { readAhead } from '../common/in-flight.js';
import { indexChunksOf, pagesOf, snapshotBytes } from '../format/manifest.js';
import { decodePage } from '../format/segment-page.js';
import { noticeName, parseSegmentObjectName } from '../format/names.js';
import type { Manifest, ManifestChunk, ManifestEntry, ManifestSegment, SnapshotProgress } from '../common/types.js';

export interface VerifiedSnapshot extends ManifestEntry {
  /** This is false if no quorum has confirmed the snapshot. It is then never used. */
  readonly isConfirmed: boolean;
  /** This is undefined when the manifest cannot be read. */
  readonly createdUnixMs: number | undefined;
  /** Uncompressed size of its chunks, and the size of its segments. */
  readonly bytes: number;
  /** This is empty if the snapshot is intact. */
  readonly problems: readonly string[];
}

export interface DamagedObject {
  readonly object: string;
  readonly problem: string;
  /** This is set if the object holds a segment that the replicas may have evicted from their disks. */
  readonly mayBeOnlyCopy?: true;
}

export interface ArchiveVerification {
  /** The newest snapshot comes first. */
  readonly snapshots: readonly VerifiedSnapshot[];
  /** The number of chunks that were read. */
  readonly chunks: number;
  /** The number of segments that were read. */
  readonly segments: number;
  /** Stored size of those chunks and segments. */
  readonly storedBytes: number;
  /** The number of chunks that no manifest references. They belong to unfinished or deleted snapshots. */
  readonly unreferencedChunks: number;
  /** The number of segment objects that no manifest references. */
  readonly unreferencedSegments: number;
  /** Objects that exist but have the wrong content. */
  readonly damaged: readonly DamagedObject[];
}

export interface VerificationOptions extends ObjectOptions {
  readonly onProgress?: (progress: SnapshotProgress) => void;
  readonly bytesPerSecondMax?: number;
}

interface FoundManifest extends ManifestEntry {
  readonly manifest: Manifest | undefined;
  readonly isConfirmed: boolean;
  readonly problems: string[];
  /** This is set if only its confirmation is left. */
  readonly isLost?: true;
}

/** @throws LogboomError REPOSITORY_UNAVAILABLE, REPOSITORY_REFUSED; the reason of the signal */
export async function verifyArchive(
  archive: ArchivedObjects,
  options: VerificationOptions = {},
): Promise<ArchiveVerification> {
  return new Verification(archive, options).run();
}

const manifestsAtOnce = 8;
/**
 * A digest takes another read of the whole index, and a partition may have thousands of snapshots. So only the newest get
 * that check. The chunks of all are checked against their own hashes.
 */
const digestsMax = 8;

class Verification {
  readonly #archive: ArchivedObjects;
  readonly #options: VerificationOptions;
  readonly #abort = new AbortController();
  readonly #bandwidth: Bandwidth;
  readonly #damaged = new Map<string, string>();
  /** Maps each chunk that was read to its problem; empty if it has none. */
  readonly #read = new Map<string, string>();
  /** Maps each segment object that was read to its problem; empty if it has none. */
  readonly #readSegments = new Map<string, string>();
  /** The segments of each sound page. */
  readonly #pages = new Map<string, readonly ManifestSegment[]>();
  /** The problems of the segments in each list that was checked. Snapshots share the lists of their pages. */
  readonly #listProblems = new Map<readonly ManifestSegment[], string[]>();
  /** Manifests repeat most of their lines, and each is kept in memory once. */
  readonly #lines = new Map<string, object>();
  #storedBytes = 0;
  #bytesDone = 0;
  #bytesTotal = 0;

  constructor(archive: ArchivedObjects, options: VerificationOptions) {
    this.#archive = archive;
    this.#options = options;
    this.#bandwidth = new Bandwidth(archive.tools.clock, options.bytesPerSecondMax);
  }

  async run(): Promise<ArchiveVerification> {
    const { signal } = this.#options;
    signal?.throwIfAborted();
    const unlink = linkAbort(this.#abort, signal);
    try {
      return await this.#run();
    } catch (error) {
      signal?.throwIfAborted();
      throw error;
    } finally {
      unlink();
    }
  }

  async #run(): Promise<ArchiveVerification> {
    // List chunks before manifests, so that a snapshot completed between the two listings adds no unreferenced chunks.
    const { prefixes } = this.#archive;
    const chunks = await this.#archive.sizesBelow(prefixes.chunks, this.#reading);
    const segments = await this.#archive.sizesBelow(prefixes.segments, this.#reading);
    const found = await this.#findManifests();
    const manifests = found.flatMap(({ manifest }) => manifest ?? []);
    for (const page of manifests.flatMap((manifest) => pagesOf(manifest.chunks)))
      if (!this.#read.has(page.name)) await this.#contentOf(page);
    const lists = [...manifests.map((manifest) => manifest.segments), ...this.#pages.values()];
    const digested = new Set(manifests.slice(0, digestsMax));
    this.#estimate(manifests, digested, lists);
    const snapshots: VerifiedSnapshot[] = [];
    for (const one of found) {
      if (one.manifest !== undefined) {
        await this.#verify(one.manifest, digested.has(one.manifest), one.problems);
        await this.#verifySegments(one.manifest, one.problems);
      }
      if (one.problems.length > 0 && !one.isLost && (await this.#isGone(one.name))) continue;
      const { name, lsn, term, isConfirmed, problems, manifest } = one;
      const bytes = manifest === undefined ? 0 : snapshotBytes(manifest);
      snapshots.push({ name, lsn, term, isConfirmed, createdUnixMs: manifest?.createdUnixMs, bytes, problems });
    }
    const named = new Set(found.flatMap(({ manifest }) => manifest?.chunks.map(({ name }) => name) ?? []));
    const remote = new Set(lists.flatMap((list) => remoteObjectsOf(this.#archive, list)));
    if (this.#damaged.size > 0)
      for (const object of await remoteObjectsNow(this.#archive, this.#reading)) remote.add(object);
    return {
      snapshots,
      chunks: this.#read.size,
      segments: this.#readSegments.size,
      storedBytes: this.#storedBytes,
      unreferencedChunks: [...chunks.keys()].filter((name) => !named.has(name)).length,
      unreferencedSegments: [...segments.keys()].filter((name) => !this.#readSegments.has(name)).length,
      damaged: [...this.#damaged].map(([object, problem]) => ({
        object,
        problem,
        ...(remote.has(object) && { mayBeOnlyCopy: true }),
      })),
    };
  }

  get #reading(): ObjectOptions {
    return { signal: this.#abort.signal };
  }

  async #findManifests(): Promise<FoundManifest[]> {
    const archive = this.#archive;
    const confirmed = await archive.confirmations(this.#reading);
    const manifests = await archive.manifests(this.#reading);
    const found = lostManifests(confirmed, manifests).map((entry): FoundManifest => {
      const problems = [`${archive.prefixes.manifests}${entry.name} of the snapshot repository is missing`];
      return { ...entry, manifest: undefined, isConfirmed: true, problems, isLost: true };
    });
    const stored = await inParallel(manifests, { ...this.#reading, width: manifestsAtOnce }, async (entry, signal) => {
      const problems: string[] = [];
      const isConfirmed = confirmed.has(entry.name);
      const read = await this.#attempt(problems, `${archive.prefixes.manifests}${entry.name}`, () =>
        archive.read(entry.name, { signal }),
      );
      if (read !== undefined && isConfirmed) {
        await this.#attempt(problems, `${archive.prefixes.confirmations}${entry.name}`, () =>
          archive.requireConfirmed(read, entry.name, { signal }),
        );
      }
      const manifest = read && { ...read, chunks: this.#shared(read.chunks), segments: this.#shared(read.segments) };
      return { ...entry, manifest, isConfirmed, problems };
    });
    return [...found, ...stored];
  }

  #shared<Line extends object>(lines: readonly Line[]): Line[] {
    return lines.map((line) => {
      const key = JSON.stringify(line);
      if (!this.#lines.has(key)) this.#lines.set(key, line);
      return this.#lines.get(key) as Line;
    });
  }

  /** Reads a corrupt or missing object twice, to rule out a transfer error. After two failures it returns undefined. */
  async #attempt<Value>(problems: string[], object: string, read: () => Promise<Value>): Promise<Value | undefined> {
    try {
      return await read().catch((error: unknown) => (isDamage(error) ? read() : Promise.reject(error as Error)));
    } catch (error) {
      if (!isDamage(error) && !isLogboomError(error, 'SNAPSHOT_VERSION_UNSUPPORTED')) throw error;
      problems.push(error.message);
      if (isLogboomError(error, 'SNAPSHOT_CORRUPT') && !isMissing(error) && !isMisplaced(error))
        this.#damaged.set(object, error.message);
      return undefined;
    }
  }

  #estimate(
    manifests: readonly Manifest[],
    digested: ReadonlySet<Manifest>,
    lists: readonly (readonly ManifestSegment[])[],
  ): void {
    const shared = new Map<string, number>();
    for (const segments of lists) for (const { name, fileBytes } of segments) shared.set(name, fileBytes);
    for (const chunk of manifests.flatMap(({ chunks }) => chunks)) {
      if (chunk.kind !== 'segments') shared.set(chunk.name, chunk.bytes);
    }
    for (const chunk of [...digested].flatMap(({ chunks }) => chunks.filter(isInDigest))) {
      shared.delete(chunk.name);
      this.#bytesTotal += chunk.bytes;
    }
    for (const bytes of shared.values()) this.#bytesTotal += bytes;
    this.#progress(0);
  }

  async #verify(manifest: Manifest, checksDigest: boolean, problems: string[]): Promise<void> {
    const digest = createHash('sha256');
    const toRead = manifest.chunks.filter(
      (chunk) => (checksDigest && isInDigest(chunk)) || !this.#read.has(chunk.name),
    );
    const contents = readAhead(
      toRead,
      ({ bytes }) => bytes,
      this.#archive.tools.sizes,
      (chunk) => this.#contentOf(chunk),
      () => this.#abort.abort(),
    );
    for await (const { item, result } of contents) {
      this.#abort.signal.throwIfAborted();
      if (isInDigest(item) && result !== undefined) digest.update(result.subarray(chunkHeaderBytes));
      this.#progress(item.bytes);
    }
    const own = manifest.chunks.flatMap(({ name }) => this.#read.get(name) || []);
    problems.push(...own);
    const isIndexWhole = indexChunksOf(manifest.chunks).every(({ name }) => this.#read.get(name) === '');
    if (!checksDigest || !isIndexWhole || digest.digest('hex') === manifest.digest) return;
    problems.push(`the digest of its index is not ${manifest.digest}, as its manifest says`);
  }

  async #verifySegments(manifest: Manifest, problems: string[]): Promise<void> {
    for (const list of [
      manifest.segments,
      ...pagesOf(manifest.chunks).map(({ name }) => this.#pages.get(name) ?? []),
    ]) {
      const found = this.#listProblems.get(list) ?? (await this.#problemsOf(list));
      this.#listProblems.set(list, found);
      for (const problem of found) problems.push(problem);
    }
  }

  async #problemsOf(segments: readonly ManifestSegment[]): Promise<string[]> {
    const checked = readAhead(
      segments.filter(({ name }) => !this.#readSegments.has(name)),
      ({ fileBytes }) => fileBytes,
      this.#archive.tools.sizes,
      (segment) => this.#problemOf(segment),
      () => this.#abort.abort(),
    );
    for await (const { item, result } of checked) {
      this.#readSegments.set(item.name, result);
      this.#storedBytes += item.fileBytes;
      this.#progress(item.fileBytes);
    }
    return segments.flatMap(({ name }) => this.#readSegments.get(name) || []);
  }

  async #problemOf(segment: ManifestSegment): Promise<string> {
    const { signal } = this.#abort;
    const problems: string[] = [];
    await this.#attempt(problems, `${this.#archive.prefixes.segments}${segment.name}`, async () => {
      await this.#bandwidth.admit(segment.fileBytes, signal);
      return this.#archive.readSegment(segment, signal);
    });
    return problems.join('; ');
  }

  /** Returns undefined, and records the problem, if the chunk is corrupt or missing. */
  async #contentOf(chunk: ManifestChunk): Promise<Uint8Array | undefined> {
    const object = `${this.#archive.prefixes.chunks}${chunk.name}`;
    const problems: string[] = [];
    const content = await this.#attempt(problems, object, async () => {
      const bytes = await fetchChunk(this.#archive, chunk, this.#bandwidth, this.#abort.signal);
      if (chunk.kind === 'index') indexEntriesOf(object, chunk, bytes);
      else if (chunk.kind === 'records') recordsEntriesOf(object, chunk, bytes);
      else this.#pages.set(chunk.name, decodePage(object, chunk, bytes));
      return bytes;
    });
    if (!this.#read.has(chunk.name)) this.#storedBytes += chunk.storedBytes;
    this.#read.set(chunk.name, problems.join('; '));
    return content;
  }

  /** A running cluster may have garbage-collected the manifest during the scan. */
  async #isGone(name: string): Promise<boolean> {
    const prefix = `${this.#archive.prefixes.manifests}${name}`;
    const { store } = this.#archive.tools;
    const there = await onObject(store, prefix, () => store.list(prefix, { ...this.#reading, limit: 1 }));
    return there.length === 0;
  }

  #progress(bytes: number): void {
    this.#bytesDone += bytes;
    this.#options.onProgress?.({ bytesDone: this.#bytesDone, bytesTotal: this.#bytesTotal });
  }
}

const isInDigest = (chunk: ManifestChunk): boolean => chunk.kind === 'index' && chunk.descriptors === undefined;

const isDamage = (error: unknown): error is LogboomError =>
  isLogboomError(error, 'SNAPSHOT_CORRUPT') || isLogboomError(error, 'SNAPSHOT_NOT_FOUND');

/** A missing chunk is reported as SNAPSHOT_CORRUPT, with the store's SNAPSHOT_NOT_FOUND as its cause. */
const isMissing = ({ cause }: LogboomError): boolean => isLogboomError(cause, 'SNAPSHOT_NOT_FOUND');

/**
 * Deletes objects that were found to be corrupt. The cluster's next check of its snapshots finds them missing, and
 * takes a new snapshot, which does not use those chunks and uploads those segments again. A segment that may be the only
 * copy stays, because its sound blocks can still be read. So does one that a node has repaired since the scan.
 *
 * @returns the objects that were deleted
 */
export async function removeDamaged(
  archive: ArchivedObjects,
  damaged: readonly DamagedObject[],
  options: ObjectOptions = {},
): Promise<string[]> {
  const { store } = archive.tools;
  const removed: string[] = [];
  const remote = damaged.length > 0 ? await remoteObjectsNow(archive, options) : undefined;
  for (const { object, mayBeOnlyCopy } of damaged) {
    if (mayBeOnlyCopy || remote?.has(object) || !(await isStillDamaged(archive, object, options))) continue;
    await onObject(store, object, () => store.delete([object], options));
    removed.push(object);
  }
  await leaveNotices(archive, removed, options);
  return removed;
}

/** The audit of pages would reach the removed segments only in its turn. */
async function leaveNotices(
  archive: ArchivedObjects,
  removed: readonly string[],
  options: ObjectOptions,
): Promise<void> {
  const { prefixes, tools } = archive;
  const ids = removed.flatMap((object) => parseSegmentObjectName(object.slice(prefixes.segments.length))?.id ?? []);
  const [newest] = ids.length === 0 ? [] : await archive.manifests(options);
  const manifest = newest && (await archive.read(newest.name, options).catch(unlessUnusable));
  if (manifest?.paging === undefined) return;
  for (const id of ids) {
    const object = `${prefixes.chunks}${noticeName(id)}`;
    await onObject(tools.store, object, () => tools.store.putIfAbsent(object, [Buffer.from(`${id}\n`)], options));
  }
}

const remoteObjectsOf = ({ prefixes }: ArchivedObjects, segments: readonly ManifestSegment[] | undefined): string[] =>
  segments?.flatMap(({ name, place }) => (place === undefined ? [] : `${prefixes.segments}${name}`)) ?? [];

/** A segment may have left the disks during the scan. */
async function remoteObjectsNow(archive: ArchivedObjects, options: ObjectOptions): Promise<Set<string>> {
  const remote = new Set<string>();
  const pages = new Set<string>();
  for (const { name } of await archive.manifests(options)) {
    const manifest = await archive.read(name, options).catch((error: unknown) => {
      if (isDamage(error) || isLogboomError(error, 'SNAPSHOT_VERSION_UNSUPPORTED')) return undefined;
      throw error;
    });
    for (const object of remoteObjectsOf(archive, manifest?.segments)) remote.add(object);
    for (const page of pagesOf(manifest?.chunks ?? [])) {
      if (pages.has(page.name)) continue;
      pages.add(page.name);
      const segments = await archive.readPage(page, options).catch(unlessUnusable);
      for (const object of remoteObjectsOf(archive, segments)) remote.add(object);
    }
  }
  return remote;
}

/** The scan may have taken hours. Nodes replace only the objects of segments, and may rely on one as soon as it is repaired. */
async function isStillDamaged(archive: ArchivedObjects, object: string, options: ObjectOptions): Promise<boolean> {
  const { segments: prefix } = archive.prefixes;
  const name = object.slice(prefix.length);
  const segment = object.startsWith(prefix) ? parseSegmentObjectName(name) : undefined;
  if (segment === undefined) return true;
  const fileBytes = (await archive.sizesBelow(object, options)).get('');
  // A node may be about to store a missing one again.
  if (fileBytes === undefined) return false;
  const { signal = new AbortController().signal } = options;
  return !(await archive.isSound({ id: segment.id, sha256: segment.sha256, fileBytes, name }, signal));
}
