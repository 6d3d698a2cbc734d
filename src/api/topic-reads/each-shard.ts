/** Shards that one call asks at a time. */
const parallelMax = 8;

/** Does `work` for every item, a few at a time. After a failure it begins no more. */
export async function forEachShard<Item, Result>(
  items: readonly Item[],
  work: (item: Item, index: number) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  const entries = items.entries();
  let hasFailed = false;
  const worker = async (): Promise<void> => {
    try {
      for (const [index, item] of entries) if (!hasFailed) results[index] = await work(item, index);
    } catch (error) {
      hasFailed = true;
      throw error;
    }
  };
  await Promise.all(Array.from({ length: Math.min(parallelMax, items.length) }, worker));
  return results;
}

export const shardIndexes = (count: number): number[] => Array.from({ length: count }, (_, shard) => shard);
