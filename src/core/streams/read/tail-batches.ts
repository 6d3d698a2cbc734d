/** Reads batches from the store alone and as they were stored, for sealing. */
import { asLsn } from '../../../lib/base/ids.js';
import type { TailBatch } from '../../../lib/base/ports/segment-codec.js';
import type { StateReader } from '../../../lib/base/state-machine.js';
import { decodeStoredRecords, requireStoredFor } from '../format/stored-records.js';
import type { BatchEntry } from '../state/batch-index.js';

/**
 * Returns undefined for each batch that is gone.
 *
 * @throws LogboomError DATA_CORRUPT
 */
export async function readTailBatches(
  reader: StateReader,
  streamId: number,
  entries: readonly BatchEntry[],
): Promise<(TailBatch | undefined)[]> {
  const values = await reader.getRecords(entries.map(({ lsn }) => asLsn(lsn)));
  return entries.map(({ lsn, firstSeq, recordCount, producer: indexed }, at) => {
    const value = values[at];
    if (value === undefined) return undefined;
    const records = decodeStoredRecords(value);
    requireStoredFor(records, streamId, firstSeq, recordCount);
    const { appendTimeMs, codec, uncompressedBytes, contentCrc, payload } = records;
    const producer = records.producer && { ...records.producer, lsn: indexed?.lsn ?? 0 };
    const storedBytes = payload.length;
    return {
      header: { lsn, firstSeq, recordCount, appendTimeMs, codec, uncompressedBytes, contentCrc, storedBytes, producer },
      payload,
    };
  });
}
