/** The partial results of tasks or of shards, which a worker merges before they take much memory. */
import { assert } from '../../../lib/base/assert.js';
import { freeBytes, hasOwnMemory } from '../../../lib/platform/free-bytes.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import { withinLimit } from '../common/masked-pages.js';
import { isJsonPartial } from '../metrics/partial-format.js';
import type { SearchTaskInput } from '../scan/compiled-search.js';
import { mergeSamplesTask, mergeSourcesTask } from './pool-tasks.js';

const heldMax = 64;
const heldBytesDefault = 4 * 2 ** 20;

/** @param isLast its result will not be held, so it need not be small */
type Merge = (partials: Uint8Array[], isLast: boolean) => Promise<Uint8Array>;

export class Partials {
  readonly #merge: Merge;
  readonly #held: { readonly rank: number; readonly bytes: Uint8Array }[] = [];
  /** The threshold is twice the last merged result, so that a large one is not merged again for each small one. */
  #heldBytesMax: number;
  readonly #heldBytesMin: number;

  constructor(merge: Merge, heldBytes: number) {
    this.#merge = merge;
    this.#heldBytesMin = this.#heldBytesMax = heldBytes;
  }

  get bytes(): number {
    return this.#held.reduce((sum, held) => sum + held.bytes.length, 0);
  }

  /** Takes ownership of the bytes. The caller waits for any merge, which applies backpressure. */
  async add(rank: number, bytes: Uint8Array): Promise<void> {
    if (bytes.length === 0) return;
    this.#held.push({ rank, bytes });
    if (this.#held.length >= heldMax || this.bytes >= this.#heldBytesMax) await this.#mergeHeld(false);
  }

  /** This must be called after the last `add` has resolved. The result is empty if all inputs were. */
  async finish(): Promise<Uint8Array> {
    await this.#mergeHeld(true);
    return this.#held[0]?.bytes ?? new Uint8Array(0);
  }

  async #mergeHeld(isLast: boolean): Promise<void> {
    if (this.#held.length < 2) return;
    // Results are merged by rank, not by arrival, because the rounding of a sum depends on the order.
    const held = this.#held.splice(0).sort((left, right) => left.rank - right.rank);
    const bytes = await this.#merge(
      held.map((each) => each.bytes),
      isLast,
    );
    this.#heldBytesMax = Math.max(this.#heldBytesMin, 2 * bytes.length);
    this.#held.push({ rank: held[0]?.rank ?? 0, bytes });
  }
}

/**
 * Returns the buffers to transfer to the last task that needs them. Small results may share their memory, and are
 * omitted.
 */
export const buffersOf = (partials: readonly Uint8Array[]): ArrayBuffer[] =>
  partials.filter(hasOwnMemory).map(({ buffer }) => buffer as ArrayBuffer);

function joined(partials: readonly Uint8Array[]): Uint8Array {
  const all = Buffer.concat(partials);
  partials.forEach(freeBytes);
  return all;
}

/** @param heldBytes the size up to which results are held without a merge */
export function partialsOf(
  workers: Workers,
  { search, limits }: Pick<SearchTaskInput, 'search' | 'limits'>,
  signal: AbortSignal,
  heldBytes = heldBytesDefault,
): Partials {
  return new Partials((partials, isLast) => {
    if (search.type === 'sources') return workers.run(mergeSourcesTask, { partials, limit: search.limit }, [], signal);
    if (search.type === 'shapes') return Promise.resolve(withinLimit(joined(partials), search.bytesMax));
    assert(search.type === 'samples', () => 'hits have no partial results');
    // Concatenation is enough, because the consumer merges the results anyway.
    if (isLast && !partials.some(isJsonPartial)) return Promise.resolve(joined(partials));
    return workers.run(mergeSamplesTask, { ...search, limits, partials }, buffersOf(partials), signal);
  }, heldBytes);
}
