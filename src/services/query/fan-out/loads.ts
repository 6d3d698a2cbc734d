/** Searches take turns at loading stored batches. */
import { FairQueue } from '../../../lib/async/fair-queue.js';
import { isRemoteAt, type LocalShard } from '../common/shard-search.js';
import type { Turn } from './admission.js';

/**
 * Of all searches. A load of many small batches costs the main thread some 10 ms, and those that end together do so in one turn of
 * the event loop.
 */
const loadsAtOnce = 3;
const loadedBytesPerMs = 200_000;

export class Loads {
  readonly #queue = new FairQueue(loadsAtOnce);

  inTurns(shard: LocalShard, turn: Pick<Turn, 'share' | 'hold'>, signal: AbortSignal): LocalShard {
    return {
      ...shard,
      load: async (range, storedBytesMax, options) => {
        // Loads from the repository have their own budget, and would keep these turns while they wait for it.
        const release = isRemoteAt(shard, range.fromSeq) ? undefined : await this.#queue.acquire(turn.share, signal);
        let bytes = 0;
        try {
          const batches = await shard.load(range, storedBytesMax, options);
          bytes = batches.reduce((sum, { payload }) => sum + payload.length, 0);
          turn.hold(bytes);
          return batches;
        } finally {
          release?.(bytes / loadedBytesPerMs);
        }
      },
    };
  }
}
