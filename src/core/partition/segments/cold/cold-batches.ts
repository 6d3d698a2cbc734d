/** Reads the batches of segments in the repository: a table or the spans by their ranges, and payloads from whole objects. */
import { LogboomError } from '../../../../lib/base/errors.js';
import {
  RangeNeeded,
  SegmentUnreadable,
  type ByteRange,
  type FetchedRange,
  type PlacedSegment,
  type SegmentPayloadsWanted,
  type SegmentSource,
} from '../../../../lib/base/ports/segment-codec.js';
import type { ColdReads } from './cold-reads.js';

/** The directory of a segment of the default size fits in it. */
const endBytes = 16 * 2 ** 10;
/** A smaller file costs one request as a whole, where its end and a part would cost two. */
const smallFileBytes = 64 * 2 ** 10;
const aheadMax = 16;
/** The lines around a record take three calls, and nothing follows them. */
const callsMin = 4;
const visitsMax = 1024;

/** What readers have done in a segment. */
interface Visit {
  calls: number;
  /** How many segments in a row were read before it; negative if that went backward. */
  readonly run: number;
}

export class ColdBatches {
  readonly #cold: ColdReads;
  readonly #isRemote: (segment: PlacedSegment) => boolean;
  /** By id. The newest comes last. */
  readonly #visits = new Map<number, Visit>();

  constructor(cold: ColdReads, isRemote: (segment: PlacedSegment) => boolean) {
    this.#cold = cold;
    this.#isRemote = isRemote;
  }

  /** Fetches the end of the file, and then what the codec asks for. Readers share it, so it has no signal. */
  async lookUp<Value>(segment: PlacedSegment, decode: (source: SegmentSource) => Promise<Value>): Promise<Value> {
    const { id, fileBytes: size } = segment;
    const options = { isIndex: true, signal: this.#cold.signal };
    return this.#mending(segment, options.signal, async () => {
      const ranges: FetchedRange[] = [];
      const length = size <= smallFileBytes ? size : endBytes;
      for (let needed: ByteRange = { offset: size - length, length }; ;) {
        const [bytes] = await this.#cold.ranges(segment, [needed], options);
        // A view would take all of its buffer along to the codec's thread.
        ranges.push({ offset: needed.offset, bytes: new Uint8Array(bytes as Uint8Array) });
        try {
          return await decode({ path: `${id}-`, size, ranges });
        } catch (error) {
          if (!(error instanceof RangeNeeded)) throw error;
          needed = error.range;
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
    const visit = this.#visits.get(segment.id) ?? { calls: 0, run: this.#runTo(neighbour) };
    this.#visits.set(segment.id, visit);
    for (const id of this.#visits.keys()) if (this.#visits.size > visitsMax) this.#visits.delete(id);
    visit.calls += 1;
    // One that is far into a segment need not ask for the same again with each page.
    if (visit.calls !== 1 && visit.calls % callsMin !== 0) return;
    const count = visit.run === 0 ? Number(visit.calls >= callsMin) : Math.min(aheadMax, 2 ** Math.abs(visit.run));
    let bytes = 0;
    for (let distance = 1; distance <= count; distance += 1) {
      const ahead = neighbour(visit.run < 0 ? -distance : distance);
      if (ahead === undefined || (bytes += ahead.fileBytes) > this.#cold.aheadBytes) return;
      if (this.#isRemote(ahead)) this.#cold.fetchAhead(ahead, usage);
    }
  }

  #runTo(neighbour: NonNullable<SegmentPayloadsWanted['neighbour']>): number {
    const [before, after] = [-1, 1].map((step) => this.#visits.get(neighbour(step)?.id ?? -1));
    if (before !== undefined) return Math.max(0, before.run) + 1;
    return after === undefined ? 0 : Math.min(0, after.run) - 1;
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
