/** Reads the values of batches that a cursor found. */
import { LogboomError } from '../../base/errors.js';
import type { StateReader } from '../../base/state-machine.js';
import { ForwardCursor, RecordsGone } from './batch-cursor.js';
import type { BatchRef } from './batch-cursor.js';
import type { LoadedBatch } from './slice-cutter.js';
import { beyondEnd, trimmed } from './page-token.js';
import { decodeStoredRecords, requireStoredFor, type StoredRecords } from '../format/stored-records.js';
import { requireStreamById, type StreamLookup } from '../state/stream-table.js';
import { appendTimeOf } from '../common/time-reset.js';
import type { StreamView } from '../common/types.js';

/** @throws RecordsGone, LogboomError DATA_CORRUPT */
export async function loadBatches(
  reader: StateReader,
  stream: StreamView,
  refs: readonly BatchRef[],
): Promise<LoadedBatch[]> {
  const values = await reader.getRecords(refs.map((ref) => ref.lsn));
  return refs.map((ref, index) => {
    const value = values[index];
    if (value === undefined) throw new RecordsGone(ref.firstSeq);
    const records = decodeStoredRecords(value);
    requireStoredFor(records, stream.id, ref.firstSeq, ref.recordCount);
    const appendTimeMs = appendTimeOf(stream, ref.firstSeq, records.appendTimeMs);
    return { lsn: ref.lsn, records: appendTimeMs === records.appendTimeMs ? records : { ...records, appendTimeMs } };
  });
}

/** Batches that are read at a time, at most: decoding their headers keeps the thread for a few milliseconds. */
const batchesMax = 2048;

/**
 * Whole batches as they are stored, from the one that holds `fromSeq`: up to the one that holds `toSeq - 1`, or fewer that have
 * about `storedBytesMax`; one at least.
 *
 * @throws LogboomError STREAM_NOT_FOUND, RECORD_TRIMMED, SEQ_BEYOND_END, DATA_CORRUPT
 */
export async function readBatches(
  streams: StreamLookup,
  reader: StateReader,
  streamId: number,
  {
    fromSeq,
    toSeq,
    storedBytesMax,
  }: { readonly fromSeq: number; readonly toSeq: number; readonly storedBytesMax: number },
): Promise<StoredRecords[]> {
  const stream = requireStreamById(streams, streamId);
  if (fromSeq < stream.firstSeq) throw trimmed(fromSeq, stream);
  if (fromSeq >= stream.nextSeq) throw beyondEnd(fromSeq, stream);
  try {
    const cursor = new ForwardCursor(reader, stream, fromSeq);
    const refs = await cursor.take(toSeq - fromSeq, storedBytesMax, batchesMax);
    // The cursor counts the first batch whole, also when `fromSeq` lies inside it. So it may stop early, and never late.
    return (await loadBatches(reader, stream, refs)).map(({ records }) => records);
  } catch (error) {
    throw error instanceof RecordsGone ? goneError(streams, streamId, error.seq) : error;
  }
}

/** For records that the index or the store did not have: deleted meanwhile, or damage. */
export function goneError(streams: StreamLookup, streamId: number, seq: number): LogboomError {
  const stream = requireStreamById(streams, streamId);
  if (seq < stream.firstSeq) return trimmed(seq, stream);
  const facts = { stream: stream.name, seq, first_seq: stream.firstSeq };
  const message = `Seq ${seq} of stream ${JSON.stringify(stream.name)} is missing in the store.`;
  return new LogboomError('DATA_CORRUPT', message, { facts });
}
