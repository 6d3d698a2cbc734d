/** The segments that a replica reads from the repository although they belong on its disk: it is new, or the limits were raised. */
import { assert } from '../../lib/base/assert.js';
import type { SealedSegment } from '../streams/index.js';

export class Returning {
  /** By id, in the order in which they are fetched. */
  readonly #segments = new Map<number, SealedSegment>();
  /** By stream id. */
  readonly #streamBytes = new Map<number, number>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  bytesOf(streamId: number): number {
    return this.#streamBytes.get(streamId) ?? 0;
  }

  /** It follows changes while it is iterated. */
  values(): Iterable<SealedSegment> {
    return this.#segments.values();
  }

  /** Readers mostly want what is recent, so that comes first. */
  add(segments: readonly SealedSegment[]): void {
    for (const segment of segments.toSorted((one, other) => other.id - one.id)) {
      if (this.#segments.has(segment.id)) continue;
      this.#segments.set(segment.id, segment);
      this.#count(segment, segment.fileBytes);
    }
  }

  delete(segment: SealedSegment): void {
    if (this.#segments.delete(segment.id)) this.#count(segment, -segment.fileBytes);
  }

  clear(): void {
    this.#segments.clear();
    this.#streamBytes.clear();
    this.#bytes = 0;
  }

  #count({ streamId }: SealedSegment, bytes: number): void {
    const sum = this.bytesOf(streamId) + bytes;
    assert(sum >= 0, () => `stream ${streamId} has ${sum} bytes to download, after a change by ${bytes}`);
    if (sum === 0) this.#streamBytes.delete(streamId);
    else this.#streamBytes.set(streamId, sum);
    this.#bytes += bytes;
  }
}
