import { createHash } from 'node:crypto';
import { linkAbort } from '../../../lib/async/abort.js';
import { inSlices } from '../../../lib/async/steps.js';
import { assert } from '../../../lib/base/assert.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import { indexPages } from '../../../lib/base/index-scan.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import type { IndexEntry, LogicalView, NamedSegment, SealedSummary } from '../../../lib/base/state-machine.js';
import type { ObjectOptions } from '../../object-store/types.js';
import { equalStateHashes, type StateSnapshot } from '../../state-store/index.js';
import {
  ChunkBuilder,
  chunkHeaderBytes,
  chunkIndexEntryBytes,
  chunkRecordsEntryBytes,
  hexOf,
} from '../format/chunk.js';
import { isUnusable, type ArchivedObjects } from '../read/archived-objects.js';
import { Bandwidth } from '../common/bandwidth.js';
import { onObject } from '../common/failures.js';
import type { FreshChunks } from './fresh-chunks.js';
import { TasksInFlight } from '../common/in-flight.js';
import { KeyCuts } from './key-cuts.js';
import { listAll } from '../common/listing.js';
import { isLiveEntry, isLiveRecord, isOfMachine } from '../common/state-pages.js';
import {
  contentHashOf,
  encodeManifestInSteps,
  fileBytesOf,
  pagesOf,
  recordsChunksOf,
  snapshotBytes,
} from '../format/manifest.js';
import { chunkName, manifestName, segmentObjectName } from '../format/names.js';
import { StepThrottle } from './step-throttle.js';
import { RecordsPlan, type RecordsStep } from './records-plan.js';
import { PagedSegments } from './paged-segments.js';
import {
  findNewObjects,
  findObjects,
  isEvicted,
  keepSegment,
  reportAbsent,
  type FindObject,
  type SegmentSources,
} from './segment-objects.js';
import type {
  ChunkRange,
  Manifest,
  ManifestChunk,
  ManifestSegment,
  SnapshotFacts,
  SnapshotProgress,
  WrittenSnapshot,
} from '../common/types.js';

export interface WriteSnapshotParts extends ObjectOptions, SegmentSources {
  /** The state must be exactly at `facts.lsn`. The writer does not close it. */
  readonly state: StateSnapshot;
  /** The logical view of `state`. */
  readonly view: LogicalView;
  readonly facts: SnapshotFacts;
  readonly onProgress?: (progress: SnapshotProgress) => void;
  readonly bytesPerSecondMax?: number;
  /** The fraction of time for which the writer may work, above 0 and at most 1. Polled repeatedly. Default: 1. */
  readonly share?: () => number;
  /**
   * Whether this manifest's chunks may be reused. An unconfirmed manifest may come from a diverged replica, so return
   * false unless it is known to be correct. Default: true.
   */
  readonly mayReuse?: (manifestName: string) => boolean;
  /** No chunk is reused that holds a batch which has since been deleted or sealed. Default: false. */
  readonly isOnlyLive?: boolean;
  /** The segments of `state`. Without this the snapshot has no pages, which releases up to 0.3.0 cannot read. */
  readonly sealed?: SealedSummary | undefined;
}

const pageEntries = 1000;
const pageBytes = 1 << 20;
/** The maximum number of earlier manifests tried as the base for chunk reuse. */
const previousMax = 8;
type Hash = ReturnType<typeof createHash>;

/**
 * Writes one snapshot. It holds in memory the chunks in flight, one page of the store, and two manifests' chunk lists.
 *
 * The manifest is written last, and only within half the grace period after the first of its chunks was found or
 * uploaded. src/core/snapshot/gc/collector.ts proves that none of its chunks can then be collected.
 */
export class SnapshotWriter {
  readonly #archive: ArchivedObjects;
  readonly #parts: WriteSnapshotParts;
  readonly #fresh: FreshChunks;
  readonly #bandwidth: Bandwidth;
  readonly #throttle: StepThrottle;
  readonly #abort = new AbortController();
  readonly #tasks: TasksInFlight;
  /** The deadline is a monotonic time. It moves earlier when a chunk from an earlier attempt is reused. */
  #deadlineMs: number;
  /** The earlier snapshot's chunks that still exist, by content hash. */
  readonly #earlier = new Map<string, ManifestChunk>();
  /** The chunks are in manifest order. Each slot is filled when its upload ends. */
  readonly #chunks: (ManifestChunk | undefined)[] = [];
  #earlierSnapshot: { readonly name: string; readonly manifest: Manifest } | undefined;
  /** The earlier snapshot, if this one looks only at the segments that have changed since. */
  #base: Manifest | undefined;
  #paged: PagedSegments | undefined;
  /** The segments that the index references, apart from those of the base. */
  #sealed: NamedSegment[] = [];
  /** The manifest of this process's previous attempt. */
  readonly #lastManifest: string | undefined;
  #uploadedBytes = 0;
  #reusedBytes = 0;
  #bytesDone = 0;
  #bytesTotal = 0;

  constructor(archive: ArchivedObjects, parts: WriteSnapshotParts, fresh: FreshChunks) {
    const { clock, graceMs, sizes } = archive.tools;
    this.#archive = archive;
    this.#parts = parts;
    this.#fresh = fresh;
    this.#lastManifest = fresh.lastManifest;
    fresh.lastManifest = undefined;
    this.#bandwidth = new Bandwidth(clock, parts.bytesPerSecondMax);
    this.#tasks = new TasksInFlight(sizes, (error) => this.#abort.abort(error));
    this.#deadlineMs = clock.monotonicMs() + graceMs / 2;
    // The writer is not throttled in the last quarter of a grace period before the deadline. Reusing chunks of an
    // earlier attempt may leave only that much time.
    const hasTime = (): boolean => clock.monotonicMs() + graceMs / 4 < this.#deadlineMs;
    this.#throttle = new StepThrottle(clock, () => (hasTime() ? (parts.share?.() ?? 1) : 1));
    const { state, facts } = parts;
    assert(
      state.appliedLsn === facts.lsn && equalStateHashes(state.stateHash, facts.stateHash),
      () => `a snapshot of LSN ${facts.lsn} is written from a state of LSN ${state.appliedLsn}, or another hash`,
    );
  }

  get followsChanges(): boolean {
    return this.#base !== undefined;
  }

  async write(): Promise<WrittenSnapshot> {
    const { signal } = this.#parts;
    signal?.throwIfAborted();
    const unlink = linkAbort(this.#abort, signal);
    try {
      return await this.#write();
    } catch (error) {
      this.#abort.abort(error);
      await this.#tasks.settled();
      signal?.throwIfAborted();
      throw error;
    } finally {
      unlink();
    }
  }

  async #write(): Promise<WrittenSnapshot> {
    const { facts } = this.#parts;
    const { sizes } = this.#archive.tools;
    this.#fresh.beginAttempt(facts.term);
    const usable = await this.#findEarlier();
    await this.#preparePages(usable);
    const plan = new RecordsPlan(recordsChunksOf(usable), facts.lsn, sizes.recordsChunkBytes);
    const digest = await this.#writeIndex(plan);
    const steps = plan.steps(this.#parts.isOnlyLive);
    this.#bytesTotal = this.#bytesDone + steps.reduce((sum, step) => sum + bytesOf(step), fileBytesOf(this.#sealed));
    // The segments go first, because a later attempt can reuse their uploads however old they are.
    const segments = await this.#writeSegments();
    for (const step of steps) {
      if ('reuse' in step) this.#reuse(this.#chunks.push(undefined) - 1, step.reuse);
      else await this.#writeRecords(step);
    }
    await this.#tasks.finish();
    // Only now is it known which segments are missing.
    await this.#paged?.writePages(segments);
    await this.#tasks.finish();
    return { ...(await this.#writeManifest(digest, segments)), hasDeadRecords: plan.reusesDead(steps) };
  }

  async #preparePages(usable: readonly ManifestChunk[]): Promise<void> {
    const { state, view, sealed: summary } = this.#parts;
    const archive = this.#archive;
    const { signal } = this.#abort;
    if (view.descriptors === undefined || summary === undefined || summary.count <= archive.tools.sizes.pageSegments)
      return;
    const earlier = this.#earlierSnapshot;
    if (earlier?.manifest.chunks.length === usable.length && this.#canFollow(earlier.manifest, summary)) {
      this.#base = earlier.manifest;
      await archive.settleDoubts(`${archive.prefixes.manifests}${earlier.name}`, earlier.manifest, { signal });
    }
    this.#paged = new PagedSegments({
      archive,
      state,
      view,
      keys: view.descriptors,
      summary,
      base: this.#base,
      signal,
      keep: (chunk) => this.#reuse(this.#chunks.push(undefined) - 1, chunk),
      store: (builder, range) => this.#finishChunk(builder, range),
    });
    this.#sealed = this.#paged.added;
  }

  /** A snapshot that was copied from another repository may have come without some of its segments. */
  #canFollow({ lsn, paging, repositoryId }: Manifest, { sinceLsn, written }: SealedSummary): boolean {
    if (repositoryId !== this.#archive.tools.repositoryId) return false;
    return paging?.isSettled === true && lsn === sinceLsn && written !== undefined;
  }

  /**
   * The existing chunks of the newest usable manifest at or below this LSN. A manifest above this LSN may lack records
   * that this snapshot needs.
   */
  async #findEarlier(): Promise<readonly ManifestChunk[]> {
    const { facts, mayReuse } = this.#parts;
    const options = { signal: this.#abort.signal };
    // Filter before applying the limit, so that many non-reusable manifests cannot hide a reusable one.
    const entries = (await this.#archive.manifests(options)).filter(
      ({ lsn, name }) => lsn <= facts.lsn && mayReuse?.(name) !== false,
    );
    for (const { name } of entries.slice(0, previousMax)) {
      const manifest = await this.#readEarlier(name);
      if (manifest === undefined) continue;
      this.#bytesTotal = snapshotBytes(manifest);
      this.#earlierSnapshot = { name, manifest };
      return this.#present(manifest);
    }
    return [];
  }

  async #readEarlier(name: string): Promise<Manifest | undefined> {
    try {
      return await this.#archive.read(name, { signal: this.#abort.signal });
    } catch (error) {
      if (!isUnusable(error)) throw error;
      this.#archive.tools.logger.warn('an earlier snapshot cannot be the base of an incremental one', {
        name,
        error: error.message,
      });
      return undefined;
    }
  }

  async #present(manifest: Manifest): Promise<readonly ManifestChunk[]> {
    const { prefixes, tools, doubted } = this.#archive;
    // A doubted page gets an audit instead, because without it the snapshot would have to check every segment.
    const trusted = manifest.chunks.filter(({ kind, name }) => kind === 'segments' || !doubted.has(name));
    const expected = new Map(trusted.map((chunk) => [chunk.name, chunk]));
    const present = new Set<ManifestChunk>();
    for await (const { name, bytes, needsRestore } of listAll(tools.store, prefixes.chunks, {
      signal: this.#abort.signal,
    })) {
      const chunk = expected.get(name.slice(prefixes.chunks.length));
      if (chunk?.storedBytes === bytes && !needsRestore) present.add(chunk);
    }
    for (const chunk of present) this.#earlier.set(contentHashOf(chunk), chunk);
    return manifest.chunks.filter((chunk) => present.has(chunk));
  }

  /** Writes the index chunks and returns their digest. Also counts the live values for `plan`. */
  async #writeIndex(plan: RecordsPlan): Promise<string> {
    const digest = createHash('sha256');
    const paged = this.#paged;
    if (paged === undefined) {
      await this.#writeEntries({}, plan, digest);
    } else {
      await this.#writeEntries({ to: paged.keys.from }, plan, digest);
      await paged.writeDescriptors();
      await this.#writeEntries({ from: paged.keys.to }, plan, digest);
    }
    return digest.digest('hex');
  }

  async #writeEntries(range: { from?: Uint8Array; to?: Uint8Array }, plan: RecordsPlan, digest: Hash): Promise<void> {
    const { state, view, facts } = this.#parts;
    const { crc32, sizes } = this.#archive.tools;
    const cuts = new KeyCuts(crc32, sizes.indexChunkBytes);
    let builder = new ChunkBuilder('index');
    let firstKeyHex = '';
    let lastKeyHex = '';
    const end = async (): Promise<void> => {
      if (builder.entries > 0) await this.#finishChunk(builder, { kind: 'index', firstKeyHex, lastKeyHex }, digest);
      builder = new ChunkBuilder('index');
    };
    const isLive = (entry: IndexEntry): boolean => isLiveEntry(view, entry);
    for await (const page of indexPages(state, { to: view.endKey, ...range })) {
      this.#abort.signal.throwIfAborted();
      for (const entry of page) {
        if (!isLive(entry)) continue;
        const { key, value } = entry;
        if (isOfMachine(key)) {
          const lsn = view.recordsLsn(key, value);
          if (lsn !== undefined) plan.countLive(requireLsn(lsn, facts.lsn), view.recordsBytes(key, value));
          const segment = view.segmentOf(key, value);
          if (segment !== undefined) this.#sealed.push(segment);
        }
        if (builder.entries === 0) firstKeyHex = hexOf(key);
        builder.addIndex(entry);
        if (!cuts.endsBehind(key, chunkIndexEntryBytes(key, value), builder.bytes)) continue;
        lastKeyHex = hexOf(key);
        await end();
      }
      const last = page.findLast(isLive);
      if (last !== undefined) lastKeyHex = hexOf(last.key);
      await this.#throttle.pause(this.#abort.signal);
    }
    await end();
  }

  /** Resolves when the last upload has begun. An upload may still mark its element of the returned array as missing. */
  async #writeSegments(): Promise<ManifestSegment[]> {
    if (this.#sealed.length === 0) {
      // After a restore or a move of the repository, these are the names of all segments.
      this.#fresh.segments.clear();
      return [];
    }
    const { facts, loadSegment, remoteLsn = 0 } = this.#parts;
    const { signal } = this.#abort;
    const find = await this.#findObjects();
    const segments: ManifestSegment[] = [];
    for (const [at, sealed] of this.#sealed.sort((one, other) => one.id - other.id).entries()) {
      const { id, sha256, fileBytes, tieredLsn = Infinity } = sealed;
      const found = find(sealed);
      const name = found.name ?? segmentObjectName(sealed, facts.lsn, this.#archive.tools.random);
      const isRemote =
        loadSegment === undefined
          ? tieredLsn <= remoteLsn
          : tieredLsn !== Infinity || isEvicted(sealed, found, this.#parts);
      const segment: ManifestSegment = { id, sha256, fileBytes, name, ...(isRemote && { place: 'remote' }) };
      segments.push(segment);
      if (at % pageEntries === pageEntries - 1) await sleep(this.#archive.tools.clock, 0);
      if (loadSegment === undefined || found.state === 'sound') {
        this.#reusedBytes += fileBytes;
        this.#progress(fileBytes);
        continue;
      }
      const admit = async (): Promise<void> => {
        this.#throttle.waited(await this.#bandwidth.admit(fileBytes, signal));
        signal.throwIfAborted();
        this.#requireTime();
      };
      await this.#start(fileBytes, async () => {
        const kept = await keepSegment(this.#archive, { sealed, segment, found, admit }, this.#parts, signal).catch(
          (error: unknown) => {
            reportAbsent(error, this.#sealed, find, this.#parts);
            throw error;
          },
        );
        if (kept === 'missing') segments[at] = { ...segment, place: kept };
        else this.#noteKept(segment, kept);
        this.#progress(fileBytes);
      });
    }
    return segments;
  }

  #findObjects(): Promise<FindObject> {
    const base = this.#base;
    const { signal } = this.#abort;
    if (base === undefined) return findObjects(this.#archive, this.#earlierSnapshot, this.#fresh.segments, signal);
    const isFirstAttempt = this.#lastManifest === this.#earlierSnapshot?.name && base.term === this.#parts.facts.term;
    const sought = isFirstAttempt ? [] : this.#sealed;
    return findNewObjects(this.#archive, { base, sought }, this.#fresh.segments, signal);
  }

  #noteKept(segment: ManifestSegment, how: 'found' | 'uploaded'): void {
    this.#fresh.segments.add(segment.name);
    if (how === 'uploaded') this.#uploadedBytes += segment.fileBytes;
    else this.#reusedBytes += segment.fileBytes;
  }

  async #writeRecords({ from, to, live }: Extract<RecordsStep, { from: Lsn }>): Promise<void> {
    const { state, view } = this.#parts;
    const { recordsChunkBytes } = this.#archive.tools.sizes;
    let leftBytes = chunkHeaderBytes + live.bytes;
    const nextBuilder = (): ChunkBuilder => new ChunkBuilder('records', Math.min(leftBytes, recordsChunkBytes));
    let builder = nextBuilder();
    let firstLsn = from;
    let lastLsn = from;
    let written = 0;
    const end = async (): Promise<void> => {
      leftBytes -= builder.bytes - chunkHeaderBytes;
      if (builder.entries > 0) await this.#finishChunk(builder, { kind: 'records', firstLsn, lastLsn });
      builder = nextBuilder();
    };
    for (let start = from; ;) {
      this.#abort.signal.throwIfAborted();
      const page = await state.scanRecords({ from: start, to, limit: pageEntries, maxBytes: pageBytes });
      for (const entry of page) {
        if (!isLiveRecord(state, view, entry)) continue;
        if (builder.bytes + chunkRecordsEntryBytes(entry.value.length) > recordsChunkBytes) await end();
        if (builder.entries === 0) firstLsn = entry.lsn;
        lastLsn = entry.lsn;
        builder.addRecords(entry);
        written += 1;
      }
      const last = page.at(-1);
      if (last === undefined) break;
      start = asLsn(last.lsn + 1);
      await this.#throttle.pause(this.#abort.signal);
    }
    await end();
    if (written === live.entries) return;
    throw new LogboomError(
      'DATA_CORRUPT',
      `the state store has ${written} of the ${live.entries} batches from LSN ${from} to ${to - 1} that its ` +
        'index points to; no snapshot is made of it',
      { facts: { from_lsn: from, to_lsn: to - 1, expected: live.entries, found: written } },
    );
  }

  async #finishChunk(builder: ChunkBuilder, range: ChunkRange, digest?: Hash): Promise<void> {
    const { entries } = builder;
    const content = builder.seal();
    digest?.update(content.subarray(chunkHeaderBytes));
    const at = this.#chunks.push(undefined) - 1;
    await this.#start(content.length, () => this.#store(at, content, entries, range));
  }

  async #start(bytes: number, task: () => Promise<void>): Promise<void> {
    await this.#tasks.start(bytes, task);
    if (!this.#throttle.isThrottling) return;
    // While throttled, store objects one at a time, so that the time for each counts toward a step.
    await this.#tasks.finish();
    await this.#throttle.pause(this.#abort.signal);
  }

  async #store(at: number, content: Uint8Array, entries: number, range: ChunkRange): Promise<void> {
    const sha256 = await this.#archive.tools.sha256(content);
    this.#abort.signal.throwIfAborted();
    const known = this.#known(sha256, range);
    if (known === undefined) await this.#upload(at, content, sha256, entries, range);
    else this.#reuse(at, { ...range, name: known.name, bytes: known.bytes, storedBytes: known.storedBytes, entries });
  }

  /** An existing chunk with the same content, if any. */
  #known(sha256: string, range: ChunkRange): ManifestChunk | undefined {
    const earlier = this.#earlier.get(sha256);
    if (earlier?.kind === range.kind && !this.#archive.doubted.has(earlier.name)) return earlier;
    const fresh = this.#fresh.get(sha256);
    if (fresh?.chunk.kind !== range.kind) return undefined;
    this.#deadlineMs = Math.min(this.#deadlineMs, fresh.uploadedMs + this.#archive.tools.graceMs / 2);
    return fresh.chunk;
  }

  #reuse(at: number, chunk: ManifestChunk): void {
    this.#chunks[at] = chunk;
    this.#reusedBytes += chunk.storedBytes;
    this.#progress(chunk.bytes);
  }

  async #upload(at: number, content: Uint8Array, sha256: string, entries: number, range: ChunkRange): Promise<void> {
    const { tools, prefixes } = this.#archive;
    const { signal } = this.#abort;
    const object = await tools.compressor.compress(Codec.zstd, content);
    this.#throttle.waited(await this.#bandwidth.admit(object.length, signal));
    signal.throwIfAborted();
    this.#requireTime();
    const chunk = {
      ...range,
      name: chunkName(sha256, tools.random),
      bytes: content.length,
      storedBytes: object.length,
      entries,
    };
    const uploadedMs = tools.clock.monotonicMs();
    await this.#put(`${prefixes.chunks}${chunk.name}`, object);
    this.#fresh.add(sha256, chunk, uploadedMs);
    this.#chunks[at] = chunk;
    this.#progress(content.length);
  }

  async #writeManifest(
    digest: string,
    segments: readonly ManifestSegment[],
  ): Promise<Omit<WrittenSnapshot, 'hasDeadRecords'>> {
    const { clusterId, partitionId, prefixes, tools } = this.#archive;
    const { facts } = this.#parts;
    const chunks = this.#chunks.filter((chunk) => chunk !== undefined);
    assert(chunks.length === this.#chunks.length, () => 'a chunk of a snapshot was not written');
    const createdUnixMs = Math.max(0, Math.floor(tools.clock.wallMs()));
    const { repositoryId } = tools;
    const paging = this.#paged?.finish(chunks, segments, this.#earlierSnapshot?.manifest);
    const owner = {
      clusterId,
      partitionId,
      ...((segments.length > 0 || paging !== undefined) && repositoryId !== undefined && { repositoryId }),
    };
    const named = paging === undefined ? { segments } : { segments: [], paging };
    const manifest: Manifest = { ...pick(facts), ...owner, createdUnixMs, digest, chunks, ...named };
    const name = manifestName(facts, tools.random);
    const object = `${prefixes.manifests}${name}`;
    try {
      const stored = this.#parts.loadSegment === undefined || this.followsChanges ? [] : segments;
      await this.#archive.requireObjects(object, { ...manifest, segments: stored }, { signal: this.#abort.signal });
    } catch (error) {
      if (isLogboomError(error, 'SNAPSHOT_CORRUPT')) this.#fresh.forget();
      throw error;
    }
    const bytes = await inSlices(tools.clock, encodeManifestInSteps(manifest));
    this.#abort.signal.throwIfAborted();
    this.#requireTime();
    await this.#put(object, bytes);
    // The upload may have finished after the deadline. Failing here leaves the manifest unconfirmed.
    this.#requireTime();
    this.#fresh.forget();
    this.#fresh.lastManifest = name;
    if (paging !== undefined) this.#reusedBytes += fileBytesOf(pagesOf(chunks)) - fileBytesOf(segments);
    this.#bytesTotal = this.#bytesDone;
    this.#progress(0);
    return { name, manifest, uploadedBytes: this.#uploadedBytes, reusedBytes: this.#reusedBytes };
  }

  /**
   * Names are unique, so `exists` means that an earlier try of this same upload succeeded. The later listing checks the
   * size.
   */
  async #put(object: string, bytes: Uint8Array): Promise<void> {
    const { store } = this.#archive.tools;
    await onObject(store, object, () => store.putIfAbsent(object, [bytes], { signal: this.#abort.signal }));
    this.#uploadedBytes += bytes.length;
  }

  #requireTime(): void {
    const { clock, graceMs } = this.#archive.tools;
    const lateMs = clock.monotonicMs() - this.#deadlineMs;
    if (lateMs <= 0) return;
    throw new LogboomError(
      'SNAPSHOT_EXPIRED',
      `the snapshot of LSN ${this.#parts.facts.lsn} took longer than half the grace period of ${graceMs} ms, so ` +
        'garbage collection may delete its chunks. The next attempt keeps the segments that it has uploaded. If this ' +
        'recurs, raise snapshots.bytesPerSecond or snapshots.collectGraceMs',
      { facts: { lsn: this.#parts.facts.lsn, grace_ms: graceMs } },
    );
  }

  #progress(bytes: number): void {
    this.#bytesDone += bytes;
    this.#bytesTotal = Math.max(this.#bytesTotal, this.#bytesDone);
    this.#parts.onProgress?.({ bytesDone: this.#bytesDone, bytesTotal: this.#bytesTotal });
  }
}

const bytesOf = (step: RecordsStep): number => ('reuse' in step ? step.reuse.bytes : step.live.bytes);

function requireLsn(lsn: Lsn, appliedLsn: Lsn): Lsn {
  if (lsn > 0 && lsn <= appliedLsn) return lsn;
  throw new LogboomError(
    'DATA_CORRUPT',
    `an index entry points to the records of LSN ${lsn} in a state of LSN ${appliedLsn}`,
  );
}

/** Picks the caller's facts that belong in a manifest. */
function pick({ lsn, term, confState, stateHash, replicaId, nodeId, softwareVersion }: WriteSnapshotParts['facts']) {
  return { lsn, term, confState, stateHash, replicaId, nodeId, softwareVersion };
}
