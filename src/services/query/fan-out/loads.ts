/** Shares the loading of stored batches fairly among searches. */
import { FairQueue } from '../../../lib/async/fair-queue.js';
import { isRemoteAt, type LocalShard } from '../common/shard-search.js';
import type { QueryPermit } from './admission.js';

/**
 * The limit applies to all searches together. A load of many small batches costs the main thread some 10 ms, and those
 * that end together do so in one turn of the event loop.
 */
const loadsAtOnce = 3;
const loadedBytesPerMs = 200_000;

export class Loads {
  readonly #queue = new FairQueue(loadsAtOnce);

  /** @param awaitSlot is awaited unless the load is the first, and from this node's disk */
  queued(
    shard: LocalShard,
    permit: Pick<QueryPermit, 'share' | 'hold'>,
    signal: AbortSignal,
    awaitSlot?: () => Promise<void>,
  ): LocalShard {
    let loads = 0;
    return {
      ...shard,
      load: async (range, storedBytesMax, options) => {
        const isRemote = isRemoteAt(shard, range.fromSeq);
        if (awaitSlot !== undefined && (loads++ > 0 || isRemote)) await awaitSlot();
        // Loads from the repository have their own budget, and would otherwise hold these slots while they wait.
        const release = isRemote ? undefined : await this.#queue.acquire(permit.share, signal);
        let bytes = 0;
        try {
          const batches = await shard.load(range, storedBytesMax, options);
          bytes = batches.reduce((sum, { payload }) => sum + payload.length, 0);
          permit.hold(bytes);
          return batches;
        } finally {
          release?.(bytes / loadedBytesPerMs);
        }
      },
    };
  }
}
