/** Counts the records that a retention would delete from a shard. The command line and the HTTP API share this. */

export interface ForecastShard {
  readonly firstSeq: number;
  readonly nextSeq: number;
  readonly storedBytes: number;
}

export type ForecastRead = { readonly limit: number; readonly maxBytes?: number } & (
  { readonly sinceMs: number } | { readonly fromSeq: number }
);

/** Returns the positions that a page of the shard has of its first batch, or undefined if the page is empty. */
export type ReadFirstBatch = (
  read: ForecastRead,
) => Promise<{ readonly fromSeq: number; readonly count: number } | undefined>;

export interface ExpiringRecords {
  readonly records: number;
  /**
   * Whether the count depends on the size limit. Such a count is inexact, because the API does not report each
   * batch's stored size.
   */
  readonly isEstimate: boolean;
}

export interface ShardForecast extends ExpiringRecords {
  /** The time before which records expire, or undefined if none is that old. */
  readonly beforeMs: number | undefined;
  readonly isTooLarge: boolean;
}

export async function countExpiring(
  shard: ForecastShard,
  { retentionAgeMs, retentionBytes }: { readonly retentionAgeMs: number; readonly retentionBytes: number },
  nowMs: number,
  read: ReadFirstBatch,
): Promise<ShardForecast> {
  const { firstSeq, nextSeq, storedBytes } = shard;
  const total = nextSeq - firstSeq;
  const sinceMs = Math.max(0, nowMs - retentionAgeMs);
  let byAge = 0;
  if (retentionAgeMs > 0 && total > 0) {
    const oldestKept = await read({ sinceMs, limit: 1 });
    byAge = Math.min(oldestKept?.fromSeq ?? nextSeq, nextSeq) - firstSeq;
  }
  const isTooLarge = retentionBytes > 0 && storedBytes > retentionBytes;
  const bySize = isTooLarge ? await estimateBySize(shard, retentionBytes, read) : 0;
  const isEstimate = isTooLarge && byAge < total;
  return { records: Math.max(byAge, bySize), isEstimate, beforeMs: byAge > 0 ? sinceMs : undefined, isTooLarge };
}

export const sumOfExpiring = (shards: readonly ExpiringRecords[]): ExpiringRecords => ({
  records: shards.reduce((sum, { records }) => sum + records, 0),
  isEstimate: shards.some(({ isEstimate }) => isEstimate),
});

/** Estimates from the average record size, and rounds up to the end of a batch, because retention deletes whole batches. */
async function estimateBySize(
  { firstSeq, nextSeq, storedBytes }: ForecastShard,
  retentionBytes: number,
  read: ReadFirstBatch,
): Promise<number> {
  const records = Math.ceil((nextSeq - firstSeq) * (1 - retentionBytes / storedBytes));
  const batch = await read({ fromSeq: firstSeq + records - 1, limit: 10_000, maxBytes: 8 * 2 ** 20 });
  return batch === undefined ? records : batch.fromSeq + batch.count - firstSeq;
}
