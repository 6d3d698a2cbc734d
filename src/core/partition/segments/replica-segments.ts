/** The sealed segments of a replica: its files, reading them, and getting them from and to the other replicas. */
import { assert } from '../../../lib/base/assert.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import { isDiskError } from '../../../lib/base/ports/disk.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import {
  SegmentUnreadable,
  type PlacedSegment,
  type SegmentCodec,
  type SegmentReader,
  type SegmentRef,
} from '../../../lib/base/ports/segment-codec.js';
import type { ReplicaTransport } from '../common/types.js';
import type { ColdCache } from './cold/cold-cache.js';
import { ColdReads } from './cold/cold-reads.js';
import type { RemoteSegments } from './remote-segments.js';
import type { SegmentFiles } from './segment-files.js';
import { decodeSegmentRequest, encodeSegmentRequest, rangeBytes } from './segment-messages.js';
import { SegmentReads, type SegmentCache } from './segment-reads.js';

export interface ReplicaSegmentsParts {
  readonly partitionId: PartitionId;
  readonly replicaId: ReplicaId;
  readonly files: SegmentFiles;
  readonly batchTools: Pick<Environment, 'compressor' | 'crc32'>;
  /** The cache is undefined on a node that seals nothing and reads no segment. */
  readonly cache: SegmentCache | undefined;
  readonly coldCache: ColdCache;
  readonly ask: ReplicaTransport['ask'];
  /** The group's other members, the leader first. */
  readonly peers: () => readonly ReplicaId[];
  /** Fetches the file without checking it. The function is undefined if no repository is configured. */
  readonly fromRepository: ((segment: SegmentRef, signal: AbortSignal) => Promise<Uint8Array>) | undefined;
  readonly remote: () => RemoteSegments;
}

/** Stores the segment that the leader is about to seal, from `holder`. For a sealed one, it tries every way to get the file. */
export type CopyHandler = (descriptor: Uint8Array, holder: ReplicaId, signal: AbortSignal) => Promise<void>;

const timeoutsMs = { range: 30_000, copy: 120_000 };
/** The answer to a request for a copy is empty, but an error counts against the limit too. */
const errorBytesMax = 2 ** 16;
/** The cache must not become a second copy of small files, which take few requests anyway. */
const overviewShareMax = 1 / 8;

export class ReplicaSegments {
  readonly files: SegmentFiles;
  readonly cold: ColdReads;
  /** Readers use these to erase marked records from a batch. */
  readonly batchTools: ReplicaSegmentsParts['batchTools'];
  /** A higher layer sets this handler, because this layer cannot decode the state machine's descriptors. */
  onCopy: CopyHandler | undefined;
  readonly #parts: ReplicaSegmentsParts;
  #reads: SegmentReads | undefined;

  constructor(parts: ReplicaSegmentsParts) {
    this.#parts = parts;
    this.files = parts.files;
    this.batchTools = parts.batchTools;
    this.cold = new ColdReads(parts.coldCache, parts.partitionId, parts.remote);
  }

  get codec(): SegmentCodec {
    return this.#cache.codec;
  }

  get remote(): RemoteSegments {
    return this.#parts.remote();
  }

  get hasRepository(): boolean {
    return this.#parts.fromRepository !== undefined;
  }

  /** @throws LogboomError SNAPSHOT_NOT_FOUND, SNAPSHOT_CORRUPT, REPOSITORY_UNAVAILABLE, REPOSITORY_NOT_CONFIGURED, ... */
  async fromRepository(segment: SegmentRef, signal: AbortSignal): Promise<Uint8Array> {
    const { fromRepository } = this.#parts;
    if (fromRepository !== undefined) return fromRepository(segment, signal);
    throw new LogboomError('REPOSITORY_NOT_CONFIGURED', 'this node has no snapshots.repository');
  }

  get reads(): SegmentReader {
    const { peers, fromRepository } = this.#parts;
    const hasOtherCopies = (): boolean => peers().length > 0 || fromRepository !== undefined;
    this.#reads ??= new SegmentReads(this.files, this.#cache, hasOtherCopies, this.cold);
    return this.#reads;
  }

  /**
   * Fetches a verified copy of the file, from another replica or else from the repository.
   *
   * @param holder is asked first, even if this replica does not know it as a member yet
   * @throws LogboomError SEGMENT_UNAVAILABLE, which lists the failure of each source; the signal's reason
   */
  async fetch(segment: SegmentRef, signal: AbortSignal, holder?: ReplicaId): Promise<Uint8Array> {
    const { partitionId, peers, fromRepository } = this.#parts;
    const replicas = new Set(holder === undefined ? peers() : [holder, ...peers()]);
    const sources = new Map(Array.from(replicas, (id) => [`replica ${id}`, () => this.#fromPeer(id, segment, signal)]));
    if (fromRepository !== undefined) sources.set('the repository', () => fromRepository(segment, signal));
    const problems: string[] = [];
    for (const [source, read] of sources) {
      try {
        const bytes = await read();
        if (await this.files.matches(segment, bytes)) return bytes;
        problems.push(`${source}: its copy is damaged`);
      } catch (error) {
        signal.throwIfAborted();
        if (!isLogboomError(error)) throw error;
        problems.push(`${source}: ${error.message}`);
      }
    }
    const why = problems.join('; ') || 'there is no other replica and no snapshot repository';
    throw new LogboomError(
      'SEGMENT_UNAVAILABLE',
      `segment ${segment.id} of partition ${partitionId} cannot be fetched: ${why}`,
      {
        facts: { partition: partitionId, segment: segment.id },
        retryAfterMs: 1000,
      },
    );
  }

  /**
   * Returns this replica's own file, or another copy if that is missing or damaged. @throws LogboomError as `fetch`
   * does
   */
  async load(segment: SegmentRef, signal: AbortSignal): Promise<Uint8Array> {
    return (await this.files.readChecked(segment)) ?? this.fetch(segment, signal);
  }

  /** Copies the directory and the summary of a file into the cold cache. A failure costs later searches two requests. */
  async keepOverview(segment: PlacedSegment, isLive: () => boolean, signal: AbortSignal): Promise<void> {
    if (!this.#parts.coldCache.usesDisk || !this.files.has(segment)) return;
    try {
      const ranges = await this.codec.overview(this.files.pathOf(segment), signal);
      if (ranges.reduce((sum, { length }) => sum + length, 0) > overviewShareMax * segment.fileBytes) return;
      for (const { offset, length } of ranges) {
        const bytes = await this.files.read(segment, offset, length);
        if (bytes?.length === length) await this.cold.keep(segment, { offset, bytes }, isLive);
      }
    } catch (error) {
      if (!(error instanceof SegmentUnreadable || isLogboomError(error) || isDiskError(error))) throw error;
    }
  }

  /** Resolves when the other replica has the file synced. @throws LogboomError as `ReplicaTransport.ask` */
  async askToCopy(to: ReplicaId, descriptor: Uint8Array, signal: AbortSignal): Promise<void> {
    const { ask, partitionId, replicaId: holder } = this.#parts;
    const request = encodeSegmentRequest({ type: 'copy', holder, descriptor });
    await ask(partitionId, to, request, { signal, timeoutMs: timeoutsMs.copy, answerBytesMax: errorBytesMax });
  }

  /** @throws LogboomError SEGMENT_UNAVAILABLE, DATA_CORRUPT, DISK_FULL, ... */
  async answer(bytes: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const request = decodeSegmentRequest(bytes);
    if (request.type === 'copy') {
      if (this.onCopy === undefined) throw new LogboomError('SEGMENT_UNAVAILABLE', 'it is starting or stopping');
      await this.onCopy(request.descriptor, request.holder, signal);
      return new Uint8Array(0);
    }
    const { segment, offset } = request;
    const range = await this.files.read(segment, offset, Math.max(0, Math.min(rangeBytes, segment.fileBytes - offset)));
    if (range === undefined) throw new LogboomError('SEGMENT_UNAVAILABLE', 'it has no sound copy');
    return range;
  }

  get #cache(): SegmentCache {
    const { cache } = this.#parts;
    assert(cache !== undefined, () => 'this node was started without a codec for segments');
    return cache;
  }

  async #fromPeer(peer: ReplicaId, segment: SegmentRef, signal: AbortSignal): Promise<Uint8Array> {
    const { ask, partitionId } = this.#parts;
    const options = { signal, timeoutMs: timeoutsMs.range, answerBytesMax: rangeBytes };
    const bytes = Buffer.allocUnsafeSlow(segment.fileBytes);
    for (let offset = 0; offset < bytes.length;) {
      const range = await ask(partitionId, peer, encodeSegmentRequest({ type: 'range', segment, offset }), options);
      if (range.length === 0 || offset + range.length > bytes.length) return bytes.subarray(0, offset);
      bytes.set(range, offset);
      offset += range.length;
    }
    return bytes;
  }
}
