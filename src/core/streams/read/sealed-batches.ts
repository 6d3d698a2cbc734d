/** The batches of one sealed segment, in the shapes that the store gives them. */
import { headerAt, type BatchTable } from '../../../lib/base/ports/segment-codec.js';
import type { SealedSegment } from '../common/types.js';
import type { BatchEntry } from '../state/batch-index.js';
import { firstIndexWhere } from '../../../lib/base/binary-search.js';

export interface SealedEntry extends BatchEntry {
  readonly uncompressedBytes: number;
  /** Whether the segment's file has the payload as it was sent. */
  readonly isPlain: boolean;
}

export const batchCountOf = (table: BatchTable): number => table.lsns.length;

/** Returns the index of the first batch that begins at or above `seq`, or the number of batches if there is none. */
export function indexFrom(table: BatchTable, seq: number): number {
  return firstIndexWhere(batchCountOf(table), (index) => (table.firstSeqs[index] as number) >= seq);
}

export function entryAt(segment: SealedSegment, table: BatchTable, index: number): SealedEntry {
  const { lsn, firstSeq, recordCount, storedBytes, appendTimeMs, producer, uncompressedBytes } = headerAt(table, index);
  return {
    lsn,
    recordCount,
    storedBytes,
    appendTimeMs,
    bytesThrough: segment.bytesBefore + (table.bytesBefore[index + 1] as number),
    producer: producer && { lsn: producer.lsn, firstNumber: producer.firstRecordNumber },
    firstSeq,
    endSeq: firstSeq + recordCount,
    uncompressedBytes,
    isPlain: segment.search === undefined,
  };
}

/** Describes a segment's last batch, except for its producer, from the descriptor alone. */
export function lastEntryOf({ last, toSeq, bytesThrough }: SealedSegment): Omit<BatchEntry, 'producer'> {
  return { ...last, bytesThrough, firstSeq: toSeq - last.recordCount, endSeq: toSeq };
}
