/** Scans of the batch index, which lacks the batches that were sealed and released. Readers use read/batch-source.ts. */
import type { IndexEntry, StateReader } from '../../../lib/base/state-machine.js';
import { decodeBatchValue, type BatchValue } from '../format/index-values.js';
import { batchKey, batchRange, keyFirstSeq } from '../format/keys.js';

export interface BatchEntry extends BatchValue {
  readonly firstSeq: number;
  /** The seq after the batch's last record. */
  readonly endSeq: number;
}

/** Returns at most `limit` batches whose first seq is in `[from, to)`, ascending. */
export async function scanStoredBatches(
  reader: StateReader,
  streamId: number,
  from: number,
  to: number,
  limit: number,
): Promise<BatchEntry[]> {
  // Each batch begins where the previous one ends, so a tailing reader finds the newest ones by key, without a scan.
  const recent: BatchEntry[] = [];
  for (let next = from; next < to && recent.length < limit;) {
    const key = batchKey(streamId, next);
    const value = reader.recentIndex?.(key);
    if (value === undefined) {
      const rest = await reader.scanIndex({ ...batchRange(streamId, next, to), limit: limit - recent.length });
      return recent.concat(rest.map(batchEntry));
    }
    const batch = batchEntry({ key, value });
    recent.push(batch);
    next = batch.endSeq;
  }
  return recent;
}

/** Returns at most `limit` batches whose first seq is in `[from, to)`, descending. */
export async function scanStoredBatchesBackward(
  reader: StateReader,
  streamId: number,
  from: number,
  to: number,
  limit: number,
): Promise<BatchEntry[]> {
  if (from >= to) return [];
  return (await reader.scanIndex({ ...batchRange(streamId, from, to), reverse: true, limit })).map(batchEntry);
}

function batchEntry({ key, value }: IndexEntry): BatchEntry {
  const batch = decodeBatchValue(value);
  const firstSeq = keyFirstSeq(key);
  return {
    lsn: batch.lsn,
    recordCount: batch.recordCount,
    storedBytes: batch.storedBytes,
    appendTimeMs: batch.appendTimeMs,
    bytesThrough: batch.bytesThrough,
    producer: batch.producer,
    firstSeq,
    endSeq: firstSeq + batch.recordCount,
  };
}
