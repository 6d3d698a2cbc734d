/** Shares the loading of stored batches fairly among searches. */
import { FairQueue } from '../../../lib/async/fair-queue.js';
import { isRemoteAt, type LocalShard, type LocalShards } from '../common/shard-search.js';
import type { QueryPermit } from './admission.js';
import type { QueryBatch } from '../common/records.js';

/**
 * The limit applies to all searches together. A load of many small batches costs the main thread some 10 ms, and those
 * that end together do so in one turn of the event loop.
 */
const loadsAtOnce = 3;
const loadedBytesPerMs = 200_000;

type Permit = Pick<QueryPermit, 'share' | 'hold'>;

const bytesOf = (batches: readonly QueryBatch[]): number =>
  batches.reduce((sum, { payload }) => sum + payload.length, 0);

export class Loads {
  readonly #queue = new FairQueue(loadsAtOnce);

  /** @param awaitSlot is awaited unless the load is the first, and from this node's disk */
  queued(shard: LocalShard, permit: Permit, signal: AbortSignal, awaitSlot?: () => Promise<void>): LocalShard {
    let loads = 0;
    return {
      ...shard,
      load: async (range, storedBytesMax, options) => {
        const isRemote = isRemoteAt(shard, range.fromSeq);
        if (awaitSlot !== undefined && (loads++ > 0 || isRemote)) await awaitSlot();
        // Loads from the repository have their own budget, and would otherwise hold these slots while they wait.
        const load = (): Promise<QueryBatch[]> => shard.load(range, storedBytesMax, options);
        return this.#run(load, bytesOf, permit, isRemote ? undefined : signal);
      },
    };
  }

  allQueued(shards: LocalShards, permit: Permit, signal: AbortSignal, awaitSlot?: () => Promise<void>): LocalShards {
    const bytesOfAll = (all: (QueryBatch[] | undefined)[]): number =>
      all.reduce((sum, each = []) => sum + bytesOf(each), 0);
    return {
      ...shards,
      open: (at) => this.queued(shards.open(at), permit, signal, awaitSlot),
      loadShort: (ranges) => this.#run(() => shards.loadShort(ranges), bytesOfAll, permit, signal),
    };
  }

  /** @param signal ends the wait for a slot. Without it, the load takes none. */
  async #run<Loaded>(
    load: () => Promise<Loaded>,
    sizeOf: (loaded: Loaded) => number,
    permit: Permit,
    signal: AbortSignal | undefined,
  ): Promise<Loaded> {
    const release = signal && (await this.#queue.acquire(permit.share, signal));
    let bytes = 0;
    try {
      const loaded = await load();
      permit.hold((bytes = sizeOf(loaded)));
      return loaded;
    } finally {
      release?.(bytes / loadedBytesPerMs);
    }
  }
}
