/** Reads the batches of segments in the repository: a table or the spans by their ranges, and payloads from whole objects. */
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

/** The directory of a segment of the default size fits in it. */
const endBytes = 16 * 2 ** 10;
/** A smaller file costs one request as a whole, where its end and a part would cost two. */
const smallFileBytes = 64 * 2 ** 10;
const aheadMax = 16;
/** Prefetching starts with this read of a reader's first segment. The context of a record takes three reads, and no more follow. */
const readsPerPrefetch = 4;
const readersMax = 1024;

export class ColdBatches {
  readonly #cold: ColdReads;
  readonly #isRemote: (segment: PlacedSegment) => boolean;
  /** Positions are the seqs of whole segments. A page or a search may span several segments, and return to an earlier one. */
  readonly #readers = new SequentialReaders(aheadMax);

  constructor(cold: ColdReads, isRemote: (segment: PlacedSegment) => boolean) {
    this.#cold = cold;
    this.#isRemote = isRemote;
  }

  /** Fetches the end of the file, and then what the codec asks for. Readers share it, so it has no signal. */
  async lookUp<Value>(segment: PlacedSegment, decode: (source: SegmentSource) => Promise<Value>): Promise<Value> {
    const { id, fileBytes: size } = segment;
    const options = { isIndex: true, signal: this.#cold.signal };
    return this.#mending(segment, options.signal, async () => {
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
    const payloads = this.#mending(segment, signal, () => this.#cold.withWhole(segment, signal, decode, wanted.usage));
    this.#fetchAhead(segment, wanted);
    return payloads;
  }

  /** The further a reader has come, the more is fetched for it, so that little is wasted on one that stops. */
  #fetchAhead(segment: PlacedSegment, { neighbour, usage }: SegmentPayloadsWanted): void {
    if (neighbour === undefined || this.#cold.signal.aborted) return;
    const { reader, visit } = this.#readers.record(segment.streamId, segment.fromSeq, segment.toSeq - 1, {});
    const { all } = this.#readers;
    for (const oldest of all) if (all.size > readersMax) all.delete(oldest);
    // One that is far into a segment need not ask for the same again with each page.
    if (visit.reads !== 1 && visit.reads % readsPerPrefetch !== 0) return;
    const count = visit.ordinal === 0 ? Number(visit.reads > 1) : Math.min(aheadMax, 2 ** visit.ordinal);
    let bytes = 0;
    for (let distance = 1; distance <= count; distance += 1) {
      const ahead = neighbour((reader.step ?? 1) * distance);
      if (ahead === undefined || (bytes += ahead.fileBytes) > this.#cold.aheadBytes) return;
      if (this.#isRemote(ahead)) this.#cold.fetchAhead(ahead, usage);
    }
  }

  /** The damage may be in the cache, on the way, or in the object. */
  async #mending<Value>(segment: PlacedSegment, signal: AbortSignal, read: () => Promise<Value>): Promise<Value> {
    for (let isMended = false; ; isMended = true) {
      try {
        return await read();
      } catch (error) {
        if (!(error instanceof SegmentUnreadable)) throw error;
        if (isMended) throw stillUnreadable(segment, error);
        await this.#cold.mend(segment, signal);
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
