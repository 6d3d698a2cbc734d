/** Describes segments for the choice of merges. */
import { LruCache } from '../../lib/base/lru-cache.js';
import { weightOf } from '../../lib/base/ports/segment-codec.js';
import { appendTimeOf, type SealedSegment, type StreamView } from '../streams/index.js';
import { compressionMax } from './seal-choice.js';
import type { ReplicaSealingParts } from './types.js';
import { sizeOf, type MergeCandidate } from './merge-choice.js';

/** The table of a remote file takes a request each for the footer, the directory and the headers. */
const tableRequests = 3;
const sizeCacheBytes = 2 ** 21;
const cachedSizeBytes = 100;

export class Candidates {
  readonly #parts: ReplicaSealingParts;
  readonly #mayRequest: (streamId: number, requests: number) => boolean;
  /** The sizes of plain files by id. Their descriptors have no weight. */
  readonly #plainSizes: LruCache<number>;

  constructor(parts: ReplicaSealingParts, mayRequest: (streamId: number, requests: number) => boolean) {
    this.#parts = parts;
    this.#mayRequest = mayRequest;
    this.#plainSizes = new LruCache(sizeCacheBytes);
  }

  /**
   * The result ends before the first segment whose size cannot be found now.
   * @param heldBack collects, by id, the segments that `isHeldBack` names
   * @throws LogboomError as `SegmentReader` does
   */
  async of(
    stream: StreamView,
    segments: readonly SealedSegment[],
    signal: AbortSignal,
    heldBack?: Map<number, SealedSegment>,
  ): Promise<MergeCandidate[]> {
    const candidates: MergeCandidate[] = [];
    for (const segment of segments) {
      if (this.isHeldBack(segment)) heldBack?.set(segment.id, segment);
      const size = this.#knownSize(stream, segment) ?? (await this.#readSize(segment, signal));
      if (size === undefined) break;
      candidates.push({
        size,
        storedBytes: segment.bytesThrough - segment.bytesBefore,
        firstMs: appendTimeOf(stream, segment.fromSeq, segment.firstAppendTimeMs),
        lastMs: appendTimeOf(stream, segment.toSeq - 1, segment.last.appendTimeMs),
      });
    }
    return candidates;
  }

  /** Whether merging goes around the segment until its file is repaired or fetched. */
  isHeldBack(segment: SealedSegment): boolean {
    const { replica, options } = this.#parts;
    const { files, remote, reads } = replica.segments;
    if (!reads.isRemote(segment)) return files.problemOf(segment) !== undefined;
    const { id, search, fileBytes } = segment;
    const isSizeKnown = search !== undefined || this.#plainSizes.get(String(id)) !== undefined;
    // A remote file that may be full is not worth the requests that would tell.
    return remote.lost.has(id) || (!isSizeKnown && fileBytes > options.segmentBytes / compressionMax);
  }

  #knownSize({ firstSeq }: StreamView, segment: SealedSegment): number | undefined {
    const { id, search, batchCount, fileBytes } = segment;
    // A merge would keep expired records for longer.
    if (segment.isLost || segment.fromSeq < firstSeq) return Infinity;
    if (this.isHeldBack(segment)) return Infinity;
    if (search !== undefined) return sizeOf(search.weight, batchCount);
    return (
      this.#plainSizes.get(String(id)) ?? (fileBytes > this.#parts.options.segmentBytes / 2 ? Infinity : undefined)
    );
  }

  async #readSize(segment: SealedSegment, signal: AbortSignal): Promise<number | undefined> {
    const { files, reads } = this.#parts.replica.segments;
    const { id, streamId, fromSeq, toSeq, batchCount, bytesBefore, bytesThrough } = segment;
    if (!(reads.isRemote(segment) ? this.#mayRequest(streamId, tableRequests) : files.has(segment))) return undefined;
    const { uncompressedBytes } = await reads.table(segment, signal);
    const textBytes = uncompressedBytes.reduce((sum, bytes) => sum + bytes, 0);
    // A build holds the payloads too, and a zstd frame may be padded to any size.
    const heldBytes = Math.max(textBytes, bytesThrough - bytesBefore);
    const weight = weightOf({ uncompressedBytes: heldBytes, recordCount: toSeq - fromSeq });
    const ofOtherBatches = (batchCount - 1) * weightOf({ uncompressedBytes: 0, recordCount: 0 });
    return this.#plainSizes.set(String(id), sizeOf(weight + ofOtherBatches, batchCount), cachedSizeBytes);
  }
}
