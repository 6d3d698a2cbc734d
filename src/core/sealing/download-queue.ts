/**
 * The segments that belong on a replica's disk and are yet to be downloaded, because the replica is new or the local
 * limits were raised. Meanwhile they are read from the repository.
 */
import { assert } from '../../lib/base/assert.js';
import type { FileFacts } from './tiers.js';

export class DownloadQueue {
  /** The queued segments by id, in download order. */
  readonly #segments = new Map<number, FileFacts>();
  /** The queued file bytes of each stream id. */
  readonly #streamBytes = new Map<number, number>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  bytesOf(streamId: number): number {
    return this.#streamBytes.get(streamId) ?? 0;
  }

  /** The iterator is live: it reflects segments that are added or deleted meanwhile. */
  values(): Iterable<FileFacts> {
    return this.#segments.values();
  }

  /** Queues the segments newest first, because most reads are of recent records. */
  add(segments: readonly FileFacts[]): void {
    for (const segment of segments.toSorted((one, other) => other.id - one.id)) {
      if (this.#segments.has(segment.id)) continue;
      this.#segments.set(segment.id, segment);
      this.#count(segment, segment.fileBytes);
    }
  }

  delete({ id }: Pick<FileFacts, 'id'>): void {
    const segment = this.#segments.get(id);
    this.#segments.delete(id);
    if (segment !== undefined) this.#count(segment, -segment.fileBytes);
  }

  clear(): void {
    this.#segments.clear();
    this.#streamBytes.clear();
    this.#bytes = 0;
  }

  #count({ streamId }: FileFacts, bytes: number): void {
    const sum = this.bytesOf(streamId) + bytes;
    assert(sum >= 0, () => `stream ${streamId} has ${sum} bytes to download, after a change by ${bytes}`);
    if (sum === 0) this.#streamBytes.delete(streamId);
    else this.#streamBytes.set(streamId, sum);
    this.#bytes += bytes;
  }
}
