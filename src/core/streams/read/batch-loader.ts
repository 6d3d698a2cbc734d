/** Reads the values of batches that a cursor found. */
import { asSeq } from '../../../lib/base/ids.js';
import { LogboomError } from '../../../lib/base/errors.js';
import type { HistoryReader } from './history.js';
import { BackwardCursor, ForwardCursor, RecordsGone, type BatchRef } from './batch-cursor.js';
import type { LoadedBatch } from './slice-cutter.js';
import { beyondEnd, trimmed } from './page-token.js';
import { getBatches } from './batch-source.js';
import { requireStoredFor, type StoredRecords } from '../format/stored-records.js';
import { requireStreamById, type StreamLookup } from '../state/stream-table.js';
import { appendTimeOf } from '../common/time-reset.js';
import type { StreamView } from '../common/types.js';

/** @throws RecordsGone, LogboomError DATA_CORRUPT, SEGMENT_UNAVAILABLE */
export async function loadBatches(
  reader: HistoryReader,
  stream: StreamView,
  refs: readonly BatchRef[],
): Promise<LoadedBatch[]> {
  const found = await getBatches(reader, stream.id, refs);
  return refs.map((ref, index) => {
    const records = found[index];
    if (records === undefined) throw new RecordsGone(ref.firstSeq);
    requireStoredFor(records, stream.id, ref.firstSeq, ref.recordCount);
    const appendTimeMs = appendTimeOf(stream, ref.firstSeq, records.appendTimeMs);
    return { lsn: ref.lsn, records: appendTimeMs === records.appendTimeMs ? records : { ...records, appendTimeMs } };
  });
}

/** The most batches read at a time. Decoding this many headers blocks the thread for a few milliseconds. */
const batchesMax = 2048;

interface BatchesRequest {
  readonly fromSeq: number;
  readonly toSeq: number;
  readonly storedBytesMax: number;
}

/**
 * Reads whole stored batches, from the one that holds `fromSeq` to the one that holds `toSeq - 1`. Stops earlier at
 * about `storedBytesMax`, but returns at least one.
 *
 * @throws LogboomError STREAM_NOT_FOUND, RECORD_TRIMMED, SEQ_BEYOND_END, DATA_CORRUPT
 */
export async function readBatches(
  streams: StreamLookup,
  reader: HistoryReader,
  streamId: number,
  { fromSeq, toSeq, storedBytesMax }: BatchesRequest,
): Promise<StoredRecords[]> {
  const stream = requireStreamById(streams, streamId);
  if (fromSeq < stream.firstSeq) throw trimmed(fromSeq, stream);
  if (fromSeq >= stream.nextSeq) throw beyondEnd(fromSeq, stream);
  try {
    // The cursor looks ahead, and a later segment may be in the repository, or lost.
    const nextSeq = asSeq(Math.min(stream.nextSeq, Math.max(toSeq, fromSeq + 1)));
    const cursor = new ForwardCursor(reader, { id: streamId, nextSeq }, fromSeq);
    const refs = await cursor.take(toSeq - fromSeq, storedBytesMax, batchesMax);
    // The cursor counts the whole first batch even if `fromSeq` is inside it, so it may stop early but never late.
    return (await loadBatches(reader, stream, refs)).map(({ records }) => records);
  } catch (error) {
    throw error instanceof RecordsGone ? goneError(streams, streamId, error.seq) : error;
  }
}

/**
 * Reads whole stored batches, newest first, from the one that holds `toSeq - 1` to the one that holds `fromSeq`. Stops earlier at
 * about `storedBytesMax`, but returns at least one.
 *
 * @throws LogboomError as `readBatches`
 */
export async function readBatchesBackward(
  streams: StreamLookup,
  reader: HistoryReader,
  streamId: number,
  { fromSeq, toSeq, storedBytesMax }: BatchesRequest,
): Promise<LoadedBatch[]> {
  const stream = requireStreamById(streams, streamId);
  if (fromSeq < stream.firstSeq) throw trimmed(fromSeq, stream);
  if (toSeq > stream.nextSeq) throw beyondEnd(toSeq, stream);
  try {
    const cursor = new BackwardCursor(reader, stream, toSeq, fromSeq);
    return await loadBatches(reader, stream, await cursor.take(toSeq - fromSeq, storedBytesMax, batchesMax));
  } catch (error) {
    throw error instanceof RecordsGone ? goneError(streams, streamId, error.seq) : error;
  }
}

/**
 * Returns the error for records that are missing from the index or the store: they were deleted meanwhile, or the store
 * is corrupt.
 */
export function goneError(streams: StreamLookup, streamId: number, seq: number): LogboomError {
  const stream = requireStreamById(streams, streamId);
  if (seq < stream.firstSeq) return trimmed(seq, stream);
  const facts = { stream: stream.name, seq, first_seq: stream.firstSeq };
  const message = `Seq ${seq} of stream ${JSON.stringify(stream.name)} is missing in the store.`;
  return new LogboomError('DATA_CORRUPT', message, { facts });
}
