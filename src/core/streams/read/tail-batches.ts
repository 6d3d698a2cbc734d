/** Reads batches with their headers, for sealing. */
import { asLsn } from '../../../lib/base/ids.js';
import type { TailBatch } from '../../../lib/base/ports/segment-codec.js';
import type { StateReader } from '../../../lib/base/state-machine.js';
import { decodeStoredRecords, requireStoredFor, type StoredRecords } from '../format/stored-records.js';
import type { BatchEntry } from '../state/batch-index.js';
import { getBatches } from './batch-source.js';
import type { HistoryReader } from './history.js';

/**
 * Reads from the store alone, and returns undefined for each batch that is gone.
 *
 * @throws LogboomError DATA_CORRUPT
 */
export async function readTailBatches(
  reader: StateReader,
  streamId: number,
  entries: readonly BatchEntry[],
): Promise<(TailBatch | undefined)[]> {
  const values = await reader.getRecords(entries.map(({ lsn }) => asLsn(lsn)));
  return entries.map((entry, at) => values[at] && batchOf(streamId, entry, decodeStoredRecords(values[at])));
}

/** Works like `readTailBatches`, but reads the segments too, and erases the marked records. @throws as `getBatches` */
export async function readBatchesToSeal(
  reader: HistoryReader,
  streamId: number,
  entries: readonly BatchEntry[],
): Promise<(TailBatch | undefined)[]> {
  const places = entries.map(({ lsn, firstSeq }) => ({ lsn: asLsn(lsn), firstSeq }));
  const found = await getBatches(reader, streamId, places);
  return entries.map((entry, at) => found[at] && batchOf(streamId, entry, found[at]));
}

function batchOf(streamId: number, entry: BatchEntry, records: StoredRecords): TailBatch {
  const { lsn, firstSeq, recordCount, storedBytes } = entry;
  requireStoredFor(records, streamId, firstSeq, recordCount);
  const { appendTimeMs, codec, uncompressedBytes, contentCrc, payload } = records;
  const producer = records.producer && { ...records.producer, lsn: entry.producer?.lsn ?? 0 };
  return {
    header: { lsn, firstSeq, recordCount, appendTimeMs, codec, uncompressedBytes, contentCrc, storedBytes, producer },
    payload,
  };
}
