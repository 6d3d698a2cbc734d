import { inSlices } from '../../../lib/async/steps.js';
import { LruCache } from '../../../lib/base/lru-cache.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { Lsn, PartitionId } from '../../../lib/base/ids.js';
import type { SegmentRef } from '../../../lib/base/ports/segment-codec.js';
import type { ObjectEntry, ObjectOptions } from '../../object-store/types.js';
import { fetchChunk, type ChunkSource } from './chunk-source.js';
import { Bandwidth } from '../common/bandwidth.js';
import { confirmationBytesMax, confirmationOf, requireConfirmation } from '../format/confirmation.js';
import { corrupt, needsRestore, onObject } from '../common/failures.js';
import { listAll } from '../common/listing.js';
import { JsonFieldReader } from '../format/fields.js';
import { manifestBytesMax, pagesOf, parseManifestInSteps } from '../format/manifest.js';
import {
  manifestPrefix,
  parseManifestName,
  parseNoticeName,
  parseSegmentObjectName,
  partitionPrefixes,
  restorePlanName,
  segmentPrefix,
  type PartitionPrefixes,
} from '../format/names.js';
import type {
  Manifest,
  ManifestChunk,
  ManifestEntry,
  ManifestSegment,
  SegmentPage,
  SnapshotTools,
} from '../common/types.js';
import { pageIndexOf } from '../format/segment-page.js';
import { fetchPage, listObjectsOf } from './segment-pages.js';

/** An LSN normally has one manifest. It has more if a writer retried after a lost response. */
const sameLsnMax = 8;
const restorePlanBytesMax = 16 << 20;

export const isUnusable = (error: unknown): error is LogboomError =>
  isLogboomError(error, 'SNAPSHOT_CORRUPT') ||
  isLogboomError(error, 'SNAPSHOT_NOT_FOUND') ||
  isLogboomError(error, 'SNAPSHOT_VERSION_UNSUPPORTED');

/** A `catch` handler that turns a missing, damaged or unsupported object into undefined. */
export function unlessUnusable(error: unknown): undefined {
  if (!isUnusable(error)) throw error;
  return undefined;
}

/** Repeats a read that finds its object unusable, because a transfer error must not pass for a loss. */
export const withSecondRead = <Value>(read: () => Promise<Value>): Promise<Value> =>
  read().catch((error: unknown) => {
    if (!isUnusable(error)) throw error;
    return read();
  });

/** Whether a manifest is intact, and only in the wrong place, as after its folder was renamed. */
export const isMisplaced = ({ facts }: LogboomError): boolean => 'home' in facts;

/**
 * Returns the confirmed snapshots that are newer than every manifest. A manifest is stored before its confirmation and is
 * collected only behind a newer one, so theirs are lost, as by an interrupted copy.
 *
 * @param manifests listed after the confirmations
 */
export function lostManifests(confirmed: ReadonlySet<string>, manifests: readonly ManifestEntry[]): ManifestEntry[] {
  const newest = manifests[0]?.lsn ?? 0;
  return [...confirmed].flatMap((name) => parseManifestName(name) ?? []).filter(({ lsn }) => lsn > newest);
}

/**
 * Read access to one partition's objects in the repository. All methods can reject with LogboomError
 * REPOSITORY_UNAVAILABLE or REPOSITORY_REFUSED, or with the reason of `signal`.
 */
export class ArchivedObjects implements ChunkSource {
  readonly clusterId: string;
  readonly partitionId: PartitionId;
  /** The tools are public only for the other files of this package. */
  readonly tools: SnapshotTools;
  readonly prefixes: PartitionPrefixes;
  /**
   * The names of the chunks that this process has failed to read, and of the pages of which it has missed an object. No writer
   * reuses them unchecked.
   */
  readonly doubted: Set<string> = new Set();
  /** The times of about 5,000 manifests. The collector's scans fill this cache, so a listing has few left to read. */
  readonly #times = new LruCache<number>(256 * 1024);

  constructor(tools: SnapshotTools, clusterId: string, partitionId: PartitionId) {
    this.tools = tools;
    this.clusterId = clusterId;
    this.partitionId = partitionId;
    this.prefixes = partitionPrefixes(clusterId, partitionId);
  }

  objectOf({ name }: ManifestChunk): string {
    return `${this.prefixes.chunks}${name}`;
  }

  getStored(chunk: ManifestChunk, signal: AbortSignal): Promise<Uint8Array> {
    return this.#getNamed(this.objectOf(chunk), chunk.storedBytes, signal);
  }

  /** Runs a check of a chunk, which becomes `doubted` if the check finds damage. */
  async doubting<Value>({ name }: ManifestChunk, check: () => Promise<Value>): Promise<Value> {
    try {
      return await check();
    } catch (error) {
      if (isUnusable(error)) this.doubted.add(name);
      throw error;
    }
  }

  /** Reads a chunk, only to check it against its hash. @throws LogboomError SNAPSHOT_CORRUPT if it is damaged or missing */
  async checkChunk(chunk: ManifestChunk, { signal = new AbortController().signal }: ObjectOptions): Promise<void> {
    await this.doubting(chunk, () => fetchChunk(this, chunk, new Bandwidth(this.tools.clock, undefined), signal));
  }

  /** @throws LogboomError SNAPSHOT_CORRUPT if it is damaged or missing */
  readPage(page: SegmentPage, options: ObjectOptions): Promise<ManifestSegment[]> {
    return this.doubting(page, () => withSecondRead(() => fetchPage(this, page, options)));
  }

  /** Reads at most one page. @throws LogboomError as `readPage` does */
  async findSegment(
    { chunks, segments }: Manifest,
    id: number,
    options: ObjectOptions,
  ): Promise<ManifestSegment | undefined> {
    const pages = pagesOf(chunks);
    const page = pages[pageIndexOf(pages, id)];
    return (page === undefined ? segments : await this.readPage(page, options)).find((segment) => segment.id === id);
  }

  /** Returns the segments of which a listing shows no object of the right size. */
  async withoutObject<Segment extends SegmentRef>(
    segments: readonly Segment[],
    options: ObjectOptions,
  ): Promise<Segment[]> {
    const { segments: prefix } = this.prefixes;
    const unseen = new Map(segments.map((segment) => [segmentPrefix(segment), segment]));
    for await (const { name, bytes } of listObjectsOf(this.tools.store, prefix, segments, options)) {
      const parsed = parseSegmentObjectName(name.slice(prefix.length));
      if (parsed && unseen.get(segmentPrefix(parsed))?.fileBytes === bytes) unseen.delete(segmentPrefix(parsed));
    }
    return [...unseen.values()];
  }

  /** Reads a segment's file, checked against its hash. @throws LogboomError SNAPSHOT_CORRUPT if it is damaged or missing */
  async readSegment(segment: ManifestSegment, signal: AbortSignal): Promise<Uint8Array> {
    const object = `${this.prefixes.segments}${segment.name}`;
    const bytes = await this.#getNamed(object, segment.fileBytes, signal);
    const hash = await this.tools.sha256(bytes);
    if (hash === segment.sha256) return bytes;
    throw corrupt(object, `is damaged: it has ${bytes.length} bytes with SHA-256 ${hash}`);
  }

  /**
   * Reads exactly `bytesMax` bytes of a segment, without checking them.
   * @throws LogboomError SNAPSHOT_CORRUPT if the object is shorter, SNAPSHOT_NOT_FOUND
   */
  async readSegmentRange(
    { name }: ManifestSegment,
    offset: number,
    bytesMax: number,
    signal: AbortSignal,
  ): Promise<Uint8Array> {
    const { store } = this.tools;
    const object = `${this.prefixes.segments}${name}`;
    const bytes = await onObject(store, object, () => store.get(object, { offset, bytesMax, signal }));
    if (bytes.length < bytesMax) throw corrupt(object, `is cut short (${store.description})`);
    return bytes;
  }

  /** Returns whether a segment's object exists and is intact. */
  async isSound(segment: ManifestSegment, signal: AbortSignal): Promise<boolean> {
    return (await withSecondRead(() => this.readSegment(segment, signal)).catch(unlessUnusable)) !== undefined;
  }

  /**
   * Reads a segment from its object, or else from any object that holds it, which rules out a transfer error too. Returns
   * undefined if none is intact.
   */
  async readIntact(segment: ManifestSegment, signal: AbortSignal): Promise<Uint8Array | undefined> {
    let bytes = await this.readSegment(segment, signal).catch(unlessUnusable);
    if (bytes !== undefined) return bytes;
    for (const copy of await this.copiesOf(segment, { signal }))
      bytes ??= await this.readSegment(copy, signal).catch(unlessUnusable);
    return bytes;
  }

  /** Like `isSound`, but false instead of an error for an object in an archive class. */
  isReadable(segment: ManifestSegment, signal: AbortSignal): Promise<boolean> {
    return this.isSound(segment, signal).catch((error: unknown) => {
      if (!needsRestore(error)) throw error;
      return false;
    });
  }

  /** The objects whose names say that they hold the segment, whether or not a snapshot names them. */
  async copiesOf(segment: SegmentRef, options: ObjectOptions): Promise<ManifestSegment[]> {
    const { id, sha256, fileBytes } = segment;
    const { segments: prefix } = this.prefixes;
    const copies: ManifestSegment[] = [];
    for await (const { name } of listAll(this.tools.store, `${prefix}${segmentPrefix(segment)}`, options))
      copies.push({ id, sha256, fileBytes, name: name.slice(prefix.length) });
    return copies;
  }

  /** Whether the cluster was restored within this repository. */
  async hasRestorePlan(signal: AbortSignal): Promise<boolean> {
    const { store } = this.tools;
    const object = `${this.clusterId}/${restorePlanName}`;
    return (await onObject(store, object, () => store.list(object, { signal, limit: 1 }))).length > 0;
  }

  /** Returns the id of the cluster from which this one was restored, if this repository still has objects of it. */
  async remainingRestoreSource(signal: AbortSignal): Promise<string | undefined> {
    if (!(await this.hasRestorePlan(signal))) return undefined;
    const { store } = this.tools;
    const object = `${this.clusterId}/${restorePlanName}`;
    const plan = JsonFieldReader.parse(object, await this.#getNamed(object, restorePlanBytesMax, signal));
    const source = plan.text('sourceClusterId', /^\w[\w.-]*$/);
    const objects = await onObject(store, source, () => store.list(`${source}/`, { signal, limit: 1 }));
    return objects.length > 0 ? source : undefined;
  }

  /** The size of each object below one of the prefixes, by the rest of its name. */
  async sizesBelow(prefix: string, options: ObjectOptions): Promise<Map<string, number>> {
    const sizes = new Map<string, number>();
    for await (const { name, bytes } of listAll(this.tools.store, prefix, options))
      sizes.set(name.slice(prefix.length), bytes);
    return sizes;
  }

  async #getNamed(object: string, bytesMax: number, signal: AbortSignal): Promise<Uint8Array> {
    const { store } = this.tools;
    try {
      return await onObject(store, object, () => store.get(object, { bytesMax, signal }));
    } catch (error) {
      if (!isLogboomError(error, 'SNAPSHOT_NOT_FOUND')) throw error;
      throw corrupt(object, `is missing (${store.description})`, error);
    }
  }

  /** Lists the manifests, newest first. */
  async manifests(options: ObjectOptions = {}): Promise<ManifestEntry[]> {
    const { manifests: prefix } = this.prefixes;
    const entries: ManifestEntry[] = [];
    for await (const { name } of listAll(this.tools.store, prefix, options)) {
      const entry = parseManifestName(name.slice(prefix.length));
      if (entry !== undefined) entries.push(entry);
    }
    return entries;
  }

  /** Returns when a snapshot was completed, or undefined if its manifest is gone or cannot be parsed. */
  async createdUnixMs(name: string, options: ObjectOptions = {}): Promise<number | undefined> {
    return this.#times.get(name) ?? (await this.read(name, options).catch(unlessUnusable))?.createdUnixMs;
  }

  /**
   * Whether a replica could install a snapshot of that LSN: a confirmed manifest exists, and passes
   * `requireObjects`. The manifest alone is not enough: while a repository is being copied, a manifest may arrive before its
   * chunks.
   */
  async hasSnapshotOf(lsn: Lsn, options: ObjectOptions = {}): Promise<boolean> {
    const { manifests } = this.prefixes;
    for (const name of await this.#manifestsOf(lsn, options)) {
      try {
        const manifest = await this.readConfirmed(name, options);
        await this.requireObjects(`${manifests}${name}`, manifest, options);
        return true;
      } catch (error) {
        if (!isUnusable(error)) throw error;
      }
    }
    return false;
  }

  /**
   * Whether a manifest of that LSN exists. This takes one small listing, for callers that have checked the full
   * snapshot.
   */
  async hasManifestOf(lsn: Lsn, options: ObjectOptions = {}): Promise<boolean> {
    return (await this.#manifestsOf(lsn, options)).length > 0;
  }

  async #manifestsOf(lsn: Lsn, options: ObjectOptions): Promise<string[]> {
    const { store } = this.tools;
    const { manifests } = this.prefixes;
    const prefix = `${manifests}${manifestPrefix(lsn)}`;
    const found = await onObject(store, prefix, () => store.list(prefix, { ...options, limit: sameLsnMax }));
    return found.map(({ name }) => name.slice(manifests.length));
  }

  /** Names of the manifests that have a confirmation. Neither its content nor the manifest's existence is checked. */
  async confirmations(options: ObjectOptions = {}): Promise<Set<string>> {
    const { confirmations: prefix } = this.prefixes;
    const names = new Set<string>();
    for await (const { name } of listAll(this.tools.store, prefix, options)) names.add(name.slice(prefix.length));
    return names;
  }

  /**
   * A snapshot that a quorum of its group has confirmed.
   *
   * @throws LogboomError SNAPSHOT_CORRUPT, SNAPSHOT_NOT_FOUND, SNAPSHOT_VERSION_UNSUPPORTED
   */
  async readConfirmed(name: string, options: ObjectOptions = {}): Promise<Manifest> {
    const manifest = await this.read(name, options);
    await this.requireConfirmed(manifest, name, options);
    return manifest;
  }

  /** @throws LogboomError SNAPSHOT_CORRUPT, SNAPSHOT_NOT_FOUND, SNAPSHOT_VERSION_UNSUPPORTED */
  async requireConfirmed(manifest: Manifest, name: string, options: ObjectOptions = {}): Promise<void> {
    const { store } = this.tools;
    const object = `${this.prefixes.confirmations}${name}`;
    const limits = { ...options, bytesMax: confirmationBytesMax };
    await withSecondRead(async () => {
      const bytes = await onObject(store, object, () => store.get(object, limits));
      requireConfirmation(object, bytes, confirmationOf(manifest, name));
    });
  }

  /** @throws LogboomError SNAPSHOT_CORRUPT, SNAPSHOT_NOT_FOUND, SNAPSHOT_VERSION_UNSUPPORTED */
  async read(name: string, options: ObjectOptions = {}): Promise<Manifest> {
    const entry = parseManifestName(name);
    const object = `${this.prefixes.manifests}${name}`;
    if (entry === undefined) {
      throw new LogboomError('SNAPSHOT_NOT_FOUND', `'${name}' is not a manifest name`, { facts: { object } });
    }
    const { store } = this.tools;
    const manifest = await withSecondRead(async () => {
      const bytes = await onObject(store, object, () => store.get(object, { ...options, bytesMax: manifestBytesMax }));
      return inSlices(this.tools.clock, parseManifestInSteps(object, bytes));
    });
    if (manifest.clusterId !== this.clusterId || manifest.partitionId !== this.partitionId) {
      const owner = `partition ${manifest.partitionId} of cluster ${manifest.clusterId}`;
      const home = `${manifest.clusterId}/${manifest.partitionId}/`;
      throw new LogboomError(
        'SNAPSHOT_CORRUPT',
        `${object} of the snapshot repository belongs to ${owner}: its folder must be named ${home}`,
        { facts: { object, home } },
      );
    }
    if (manifest.lsn !== entry.lsn || manifest.term !== entry.term) {
      throw corrupt(object, `has LSN ${manifest.lsn} and term ${manifest.term}, which is not what its name says`);
    }
    this.#times.set(name, manifest.createdUnixMs, 8);
    return manifest;
  }

  /**
   * Checks that each chunk and segment exists in the repository with the right size, unless it is marked as missing.
   * Of a manifest with pages it checks only those that are audited or have a notice, unless it is from another repository.
   *
   * @param owner the manifest that references them, for errors
   * @returns the full names of those that are in an archive class
   * @throws LogboomError SNAPSHOT_CORRUPT
   */
  async requireObjects(
    owner: string,
    { chunks, segments, paging, repositoryId }: Pick<Manifest, 'chunks' | 'segments' | 'paging' | 'repositoryId'>,
    options: ObjectOptions,
  ): Promise<string[]> {
    const { prefixes, tools } = this;
    const listed: ObjectEntry[] = [];
    for await (const entry of listAll(tools.store, prefixes.chunks, options)) listed.push(entry);
    const chunkSizes = new Map(chunks.map(({ name, storedBytes }) => [name, storedBytes]));
    const found = [await this.#requireAmong(listed, prefixes.chunks, owner, chunkSizes)];
    if (segments.length > 0) {
      const objects = listAll(tools.store, prefixes.segments, options);
      found.push(await this.#requireAmong(objects, prefixes.segments, owner, sizesOf(segments)));
    }
    const pages = pagesOf(chunks);
    const noticed = listed.flatMap(({ name }) => parseNoticeName(name.slice(prefixes.chunks.length)) ?? []);
    const due = new Set([...(paging?.audited ?? []), ...noticed].map((id) => pageIndexOf(pages, id)));
    const isCopied = repositoryId !== tools.repositoryId;
    for (const [at, page] of pages.entries())
      if (isCopied || due.has(at)) found.push(await this.#audit(owner, page, options));
    return found.flat();
  }

  /** Reads the manifest's doubted chunks again, and audits the pages among them. @throws LogboomError SNAPSHOT_CORRUPT */
  async settleDoubts(owner: string, { chunks }: Manifest, options: ObjectOptions): Promise<void> {
    for (const chunk of chunks) {
      if (!this.doubted.has(chunk.name)) continue;
      await (chunk.kind === 'segments' ? this.#audit(owner, chunk, options) : this.checkChunk(chunk, options));
      this.doubted.delete(chunk.name);
    }
  }

  async #audit(owner: string, page: SegmentPage, options: ObjectOptions): Promise<string[]> {
    const { store } = this.tools;
    const { segments: prefix } = this.prefixes;
    const segments = await this.readPage(page, options);
    const sizes = sizesOf(segments);
    const names = [...sizes.keys()].map((name) => `${prefix}${name}`);
    const described = await onObject(store, prefix, async () => store.describe?.(names, options));
    // Only a listing tells a missing object from a file system that is away.
    const entries = described?.length === names.length ? described : listObjectsOf(store, prefix, segments, options);
    const inArchiveClass = await this.doubting(page, () => this.#requireAmong(entries, prefix, owner, sizes));
    this.doubted.delete(page.name);
    return inArchiveClass;
  }

  async #requireAmong(
    entries: AsyncIterable<ObjectEntry> | Iterable<ObjectEntry>,
    prefix: string,
    owner: string,
    expected: Map<string, number>,
  ): Promise<string[]> {
    const inArchiveClass: string[] = [];
    for await (const { name, bytes, needsRestore: isInArchiveClass } of entries) {
      const rest = name.slice(prefix.length);
      const storedBytes = expected.get(rest);
      if (storedBytes === undefined) continue;
      if (storedBytes !== bytes) throw corrupt(name, `has ${bytes} bytes; ${owner} says ${storedBytes}`);
      if (isInArchiveClass) inArchiveClass.push(name);
      expected.delete(rest);
    }
    for (const name of expected.keys()) throw corrupt(`${prefix}${name}`, `is missing; ${owner} names it`);
    return inArchiveClass;
  }
}

function sizesOf(segments: readonly ManifestSegment[]): Map<string, number> {
  const sizes = new Map<string, number>();
  for (const { name, fileBytes, place } of segments) if (place !== 'missing') sizes.set(name, fileBytes);
  return sizes;
}
