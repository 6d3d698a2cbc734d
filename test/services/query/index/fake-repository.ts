/** The repository of a `SealedBench`: a second folder of files, which counts what is asked of it. */
import type { SegmentFiles } from '../../../../src/core/partition/segments/segment-files.js';
import { Semaphore } from '../../../../src/lib/async/semaphore.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import type {
  ByteRange,
  ColdReadOptions,
  ColdSegments,
  PlacedSegment,
  SegmentReader,
} from '../../../../src/lib/base/ports/segment-codec.js';

export class FakeRepository implements ColdSegments {
  /** The segment's first seq, for each call. */
  readonly asked: number[] = [];
  callsAtOnceMax = 0;
  isAway = false;
  memory = new Semaphore(2 ** 27);
  /** By id. What `ranges` gives of these is wrong until they are mended. */
  readonly spoilt = new Set<number>();
  /** By id. */
  readonly lost = new Set<number>();
  readonly #objects: SegmentFiles;
  readonly #reads: SegmentReader;
  readonly #bytes = new Map<number, Uint8Array>();
  #calls = 0;
  #archivedLsn = -1;

  constructor(objects: SegmentFiles, reads: SegmentReader) {
    this.#objects = objects;
    this.#reads = reads;
  }

  async put(segment: PlacedSegment, bytes: Uint8Array): Promise<void> {
    await this.#objects.store(segment, { bytes: () => Promise.resolve(bytes) });
    this.#bytes.set(segment.id, bytes);
    this.#archivedLsn = Math.max(this.#archivedLsn, segment.sealLsn);
  }

  holds({ sealLsn }: Pick<PlacedSegment, 'sealLsn'>): boolean {
    return sealLsn <= this.#archivedLsn;
  }

  async ranges(
    segment: PlacedSegment,
    ranges: readonly ByteRange[],
    { usage }: ColdReadOptions,
  ): Promise<Uint8Array[]> {
    await this.#ask(segment);
    const bytes = this.#bytes.get(segment.id)!;
    return ranges.map(({ offset, length }) => {
      if (usage !== undefined) Object.assign(usage, { requests: usage.requests + 1, bytes: usage.bytes + length });
      // Only the first part of a file is a block's text for certain.
      const isWrong = this.spoilt.has(segment.id) && offset === 0;
      return isWrong ? new Uint8Array(length) : bytes.subarray(offset, offset + length);
    });
  }

  reserve(bytes: number, signal: AbortSignal): Promise<() => void> {
    return this.memory.acquire(bytes, signal);
  }

  async repair(segment: PlacedSegment): Promise<void> {
    await this.#ask(segment);
    this.spoilt.delete(segment.id);
  }

  /** Reads batches from a replica's file, or else from here. */
  behind(files: SegmentFiles, local: SegmentReader): SegmentReader {
    const isRemote = (segment: PlacedSegment): boolean => !files.has(segment) && this.holds(segment);
    const read = async <Value>(segment: PlacedSegment, from: (reads: SegmentReader) => Promise<Value>) => {
      try {
        if (!isRemote(segment)) return await from(local);
      } catch (error) {
        if (!isRemote(segment)) throw error;
      }
      await this.#ask(segment);
      return from(this.#reads);
    };
    return {
      isRemote,
      table: (segment) => read(segment, (reads) => reads.table(segment)),
      producerSpans: (segment) => read(segment, (reads) => reads.producerSpans(segment)),
      payloads: (segment, wanted) => read(segment, (reads) => reads.payloads(segment, wanted)),
    };
  }

  async #ask({ id, fromSeq }: PlacedSegment): Promise<void> {
    this.asked.push(fromSeq);
    this.callsAtOnceMax = Math.max(this.callsAtOnceMax, ++this.#calls);
    await new Promise((resolve) => setTimeout(resolve, 1));
    this.#calls -= 1;
    const facts = { segment: id };
    if (this.isAway) throw new LogboomError('REPOSITORY_UNAVAILABLE', 'it is away', { facts });
    if (this.lost.has(id)) throw new LogboomError('DATA_CORRUPT', `it has lost seq ${fromSeq}`, { facts });
  }
}
