/** Reads the segments of which a replica has no file. */
import { inParallel } from '../../../lib/async/in-parallel.js';
import type { ByteRange, ColdReadOptions, ColdSegments, PlacedSegment } from '../../../lib/base/ports/segment-codec.js';
import { joinRanges } from './joined-ranges.js';
import type { RemoteSegments } from './remote-segments.js';

const joinLimits = { gapBytes: 16 * 2 ** 10, requestBytes: 4 * 2 ** 20 };
const width = 16;

export class ColdReads implements ColdSegments {
  readonly #remote: () => RemoteSegments;
  #mended: { readonly id: number; readonly bytes: Uint8Array } | undefined;

  constructor(remote: () => RemoteSegments) {
    this.#remote = remote;
  }

  holds(segment: PlacedSegment): boolean {
    return this.#remote().holds(segment);
  }

  async ranges(segment: PlacedSegment, ranges: readonly ByteRange[], options: ColdReadOptions): Promise<Uint8Array[]> {
    const { signal, usage } = options;
    const mended = this.#mended;
    if (mended?.id === segment.id)
      return ranges.map(({ offset, length }) => mended.bytes.subarray(offset, offset + length));
    const answers: Uint8Array[] = [];
    await inParallel(joinRanges(ranges, joinLimits), { width, signal }, async (request, laneSignal) => {
      const bytes = await this.#remote().readRange(segment, request.offset, request.length, laneSignal);
      if (usage !== undefined) {
        usage.requests++;
        usage.bytes += bytes.length;
      }
      for (const place of request.members) {
        const { offset, length } = ranges[place] as ByteRange;
        answers[place] = bytes.subarray(offset - request.offset, offset - request.offset + length);
      }
    });
    return answers;
  }

  async mend(segment: PlacedSegment, signal: AbortSignal): Promise<void> {
    this.#mended = { id: segment.id, bytes: await this.#remote().readWhole(segment, signal) };
  }
}
