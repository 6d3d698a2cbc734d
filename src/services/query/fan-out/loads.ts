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

  queued(shard: LocalShard, permit: Pick<QueryPermit, 'share' | 'hold'>, signal: AbortSignal): LocalShard {
    return {
      ...shard,
      load: async (range, storedBytesMax, options) => {
        // Loads from the repository have their own budget, and would otherwise hold these slots while they wait.
        const release = isRemoteAt(shard, range.fromSeq) ? undefined : await this.#queue.acquire(permit.share, signal);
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
