import { totalBytes } from '../../../lib/base/bytes.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { asLsn, type PartitionId } from '../../../lib/base/ids.js';
import { behind, indexPages } from '../../../lib/base/index-scan.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { LogicalView } from '../../../lib/base/state-machine.js';
import { ObjectStoreError, type ObjectEntry, type ObjectStore } from '../../object-store/types.js';
import type { StateSnapshot } from '../../state-store/index.js';
import { ArchivedObjects } from '../read/archived-objects.js';
import { ChunkBuilder } from '../format/chunk.js';
import { FreshChunks } from './fresh-chunks.js';
import { isLiveEntry, isLiveRecord } from '../common/state-pages.js';
import { contentHashOf, encodeManifest, manifestChecksum } from '../format/manifest.js';
import {
  defaultSnapshotSizes,
  type IndexChunk,
  type Manifest,
  type ManifestChunk,
  type RecordsChunk,
  type SnapshotFacts,
  type SnapshotProgress,
  type SnapshotSizes,
} from '../common/types.js';
import { SnapshotWriter } from './writer.js';

const pageEntries = 1000;
const pageBytes = 1 << 20;

export interface PinSnapshotParts {
  readonly environment: Pick<Environment, 'clock' | 'crc32' | 'sha256' | 'compressor' | 'random' | 'logger'>;
  readonly clusterId: string;
  readonly partitionId: PartitionId;
  /** The state must be exactly at `facts.lsn`. The snapshot takes ownership of it, even if pinning fails. */
  readonly state: StateSnapshot;
  readonly logicalView: (state: StateSnapshot) => Promise<LogicalView>;
  /** See `SegmentSources`. */
  readonly remoteLsn?: number;
  readonly facts: SnapshotFacts;
  readonly sizes?: Partial<SnapshotSizes>;
  readonly signal: AbortSignal;
  readonly onProgress?: (progress: SnapshotProgress) => void;
  readonly bytesPerSecondMax?: number;
}

/**
 * A snapshot that is served from a pinned state instead of being stored. One pass over the state computes the manifest,
 * and each chunk is rebuilt on request. It needs no disk space, and memory only for the manifest and the chunks in
 * flight. In return, the state is read twice.
 */
export class PinnedSnapshot {
  readonly manifest: Manifest;
  /** Two pinned snapshots have different ids, even if they are of the same state. */
  readonly id: string;
  readonly encodedManifest: Uint8Array;
  readonly #parts: PinSnapshotParts;
  readonly #view: LogicalView;
  readonly #chunks: ReadonlyMap<string, ManifestChunk>;

  private constructor(parts: PinSnapshotParts, view: LogicalView, manifest: Manifest) {
    this.#parts = parts;
    this.#view = view;
    this.manifest = manifest;
    this.id = manifestChecksum(manifest);
    this.encodedManifest = encodeManifest(manifest);
    this.#chunks = new Map(manifest.chunks.map((chunk) => [chunk.name, chunk]));
  }

  /** @throws LogboomError DATA_CORRUPT when the stored state is damaged; the reason of `signal` */
  static async of(parts: PinSnapshotParts): Promise<PinnedSnapshot> {
    const { environment, state, facts, signal, onProgress, bytesPerSecondMax } = parts;
    // Nothing is stored, so garbage collection imposes no deadline.
    const tools = { ...environment, store: new MeasuringStore(), graceMs: Infinity };
    const sizes = { ...defaultSnapshotSizes, ...parts.sizes };
    try {
      const view = await parts.logicalView(state);
      const written = await new SnapshotWriter(
        new ArchivedObjects({ ...tools, sizes }, parts.clusterId, parts.partitionId),
        {
          state,
          view,
          remoteLsn: parts.remoteLsn ?? 0,
          facts,
          signal,
          ...(onProgress === undefined ? {} : { onProgress }),
          ...(bytesPerSecondMax === undefined ? {} : { bytesPerSecondMax }),
        },
        new FreshChunks(tools),
      ).write();
      return new PinnedSnapshot(parts, view, written.manifest);
    } catch (error) {
      await state.close();
      throw error;
    }
  }

  /**
   * A chunk as it would be stored.
   *
   * @throws LogboomError SNAPSHOT_NOT_FOUND if there is no such chunk; DATA_CORRUPT if the state no longer yields the
   * same content
   */
  async chunk(name: string): Promise<Uint8Array> {
    const chunk = this.#chunks.get(name);
    if (chunk === undefined || chunk.kind === 'segments') {
      throw new LogboomError('SNAPSHOT_NOT_FOUND', `the snapshot of LSN ${this.manifest.lsn} has no chunk '${name}'`, {
        facts: { lsn: this.manifest.lsn, chunk: name },
      });
    }
    const { compressor, sha256 } = this.#parts.environment;
    const content = await (chunk.kind === 'index' ? this.#indexChunk(chunk) : this.#recordsChunk(chunk));
    const hash = await sha256(content);
    if (hash !== contentHashOf(chunk)) {
      throw new LogboomError(
        'DATA_CORRUPT',
        `chunk ${name} of the snapshot of LSN ${this.manifest.lsn} changed when it was read again: its content ` +
          `has SHA-256 ${hash}`,
        { facts: { lsn: this.manifest.lsn, chunk: name } },
      );
    }
    return compressor.compress(Codec.zstd, content);
  }

  close(): Promise<void> {
    return this.#parts.state.close();
  }

  async #indexChunk({ firstKeyHex, lastKeyHex, bytes }: IndexChunk): Promise<Uint8Array> {
    const { state } = this.#parts;
    const builder = new ChunkBuilder('index', bytes);
    const range = { from: Buffer.from(firstKeyHex, 'hex'), to: behind(Buffer.from(lastKeyHex, 'hex')) };
    for await (const page of indexPages(state, range))
      for (const entry of page) if (isLiveEntry(this.#view, entry)) builder.addIndex(entry);
    return builder.seal();
  }

  async #recordsChunk({ firstLsn, lastLsn, bytes }: RecordsChunk): Promise<Uint8Array> {
    const { state } = this.#parts;
    const builder = new ChunkBuilder('records', bytes);
    const to = asLsn(lastLsn + 1);
    for (let from = firstLsn; ;) {
      const page = await state.scanRecords({ from, to, limit: pageEntries, maxBytes: pageBytes });
      for (const entry of page) if (isLiveRecord(state, this.#view, entry)) builder.addRecords(entry);
      const last = page.at(-1);
      if (last === undefined) return builder.seal();
      from = asLsn(last.lsn + 1);
    }
  }
}

/** An object store that keeps only each object's name and size. It measures a snapshot without using the space. */
export class MeasuringStore implements ObjectStore {
  readonly description = 'nowhere';
  /** List everything in one page, because each listing sorts all names and blocks the event loop. */
  readonly pageObjects = Number.MAX_SAFE_INTEGER;
  readonly #bytes = new Map<string, number>();

  putIfAbsent(name: string, parts: readonly Uint8Array[]): Promise<'created' | 'exists'> {
    if (this.#bytes.has(name)) return Promise.resolve('exists');
    this.#bytes.set(name, totalBytes(parts));
    return Promise.resolve('created');
  }

  get(name: string): Promise<Uint8Array> {
    return Promise.reject(new ObjectStoreError('NOT_FOUND', `${name} was measured and not stored`));
  }

  list(
    prefix: string,
    { after = '', limit }: { readonly after?: string; readonly limit: number },
  ): Promise<ObjectEntry[]> {
    const names = [...this.#bytes.keys()].filter((name) => name.startsWith(prefix) && name > after).sort();
    return Promise.resolve(
      names.slice(0, limit).map((name) => ({ name, bytes: this.#bytes.get(name) ?? 0, modifiedUnixMs: 0 })),
    );
  }

  delete(names: readonly string[]): Promise<void> {
    for (const name of names) this.#bytes.delete(name);
    return Promise.resolve();
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}
