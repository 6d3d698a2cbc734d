/**
 * Reads the batches of segments in the repository. Batch tables and producer spans are fetched as ranges, payloads as
 * whole objects.
 */
import { LogboomError } from '../../../../lib/base/errors.js';
import {
  RangesNeeded,
  SegmentUnreadable,
  withRanges,
  type ByteRange,
  type FetchedRange,
  type PlacedSegment,
  type SegmentPayloadsWanted,
  type SegmentSource,
} from '../../../../lib/base/ports/segment-codec.js';
import { SequentialReaders } from '../../../../lib/base/sequential-readers.js';
import type { ColdReads } from './cold-reads.js';

/** The number of bytes fetched from the end of a file, enough for the directory of a segment of the default size. */
const endBytes = 16 * 2 ** 10;
/** A file up to this size is fetched whole in one request, because fetching its end and then a part would take two. */
const smallFileBytes = 64 * 2 ** 10;
const prefetchMax = 16;
/** Prefetching starts with this read of a reader's first segment. The context of a record takes three reads, and no more follow. */
const readsPerPrefetch = 4;
const readersMax = 1024;

export class ColdBatches {
  readonly #cold: ColdReads;
  readonly #isRemote: (segment: PlacedSegment) => boolean;
  /** Positions are the seqs of whole segments. A page or a search may span several segments, and return to an earlier one. */
  readonly #readers = new SequentialReaders({ visitsMax: prefetchMax, prefersForward: true });

  constructor(cold: ColdReads, isRemote: (segment: PlacedSegment) => boolean) {
    this.#cold = cold;
    this.#isRemote = isRemote;
  }

  /**
   * Fetches the end of the file, and then the ranges that the codec needs. Readers share the call, so it takes no
   * signal.
   */
  async lookUp<Value>(segment: PlacedSegment, decode: (source: SegmentSource) => Promise<Value>): Promise<Value> {
    const { id, fileBytes: size } = segment;
    const options = { isIndex: true, signal: this.#cold.signal };
    return this.#withRepair(segment, options.signal, async () => {
      let ranges: FetchedRange[] = [];
      const length = size <= smallFileBytes ? size : endBytes;
      for (let missing: readonly ByteRange[] = [{ offset: size - length, length }]; ;) {
        ranges = withRanges(ranges, missing, await this.#cold.ranges(segment, missing, options));
        try {
          return await decode({ path: `${id}-`, size, ranges });
        } catch (error) {
          if (!(error instanceof RangesNeeded)) throw error;
          missing = error.missing.ranges;
        }
      }
    });
  }

  payloads(
    segment: PlacedSegment,
    wanted: SegmentPayloadsWanted,
    signal: AbortSignal,
    decode: (source: SegmentSource) => Promise<Uint8Array[]>,
  ): Promise<Uint8Array[]> {
    const payloads = this.#withRepair(segment, signal, () =>
      this.#cold.withWhole(segment, signal, decode, wanted.usage),
    );
    // Looking up a neighbour throws once the store is closed, and then nobody waits for this read.
    payloads.catch(() => {});
    this.#prefetch(segment, wanted);
    return payloads;
  }

  /** The prefetch window doubles with each segment read, so that little is wasted on a reader that stops early. */
  #prefetch(segment: PlacedSegment, { neighbour, usage }: SegmentPayloadsWanted): void {
    if (neighbour === undefined || this.#cold.signal.aborted) return;
    const { reader, visit } = this.#readers.record(segment.streamId, segment.fromSeq, segment.toSeq - 1, {});
    const { all } = this.#readers;
    for (const oldest of all) if (all.size > readersMax) all.delete(oldest);
    // A reader within one segment need not repeat the same prefetch with every page.
    if (visit.reads !== 1 && visit.reads % readsPerPrefetch !== 0) return;
    const count = visit.ordinal === 0 ? Number(visit.reads > 1) : Math.min(prefetchMax, 2 ** visit.ordinal);
    let bytes = 0;
    for (let distance = 1; distance <= count; distance += 1) {
      const ahead = neighbour((reader.step ?? 1) * distance);
      if (ahead === undefined || (bytes += ahead.fileBytes) > this.#cold.prefetchBytes) return;
      if (this.#isRemote(ahead)) this.#cold.prefetch(ahead, usage);
    }
  }

  /**
   * Refetches the segment and retries once if it is unreadable. The damage may be in the cache, the transfer or the
   * object.
   */
  async #withRepair<Value>(segment: PlacedSegment, signal: AbortSignal, read: () => Promise<Value>): Promise<Value> {
    for (let isRepaired = false; ; isRepaired = true) {
      try {
        return await read();
      } catch (error) {
        if (!(error instanceof SegmentUnreadable)) throw error;
        if (isRepaired) throw stillUnreadable(segment, error);
        await this.#cold.repair(segment, signal);
      }
    }
  }
}

/** The object has the right hash, so the next attempt may succeed. */
const stillUnreadable = ({ id }: PlacedSegment, cause: SegmentUnreadable): LogboomError =>
  new LogboomError(
    'SEGMENT_UNAVAILABLE',
    `This node's copy of segment ${id} from the repository cannot be read: ${cause.message}. Try again, and check the node's disk.`,
    { facts: { segment: id }, retryAfterMs: 1000, cause },
  );
