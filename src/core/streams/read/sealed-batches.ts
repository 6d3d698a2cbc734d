/** The batches of one sealed segment, in the shapes that the store gives them. */
import type { Codec } from '../../../lib/base/ports/compressor.js';
import type { BatchHeader, BatchTable } from '../../../lib/base/ports/segment-codec.js';
import type { SealedSegment } from '../common/types.js';
import type { BatchEntry } from '../state/batch-index.js';
import { firstIndexWhere } from '../state/segment-table.js';

export interface SealedEntry extends BatchEntry {
  readonly uncompressedBytes: number;
  /** Its file has the payload as it was sent. */
  readonly isPlain: boolean;
}

export const batchCountOf = (table: BatchTable): number => table.lsns.length;

/** The index of the first batch that begins at or above `seq`; their number if there is none. */
export function indexFrom(table: BatchTable, seq: number): number {
  return firstIndexWhere(batchCountOf(table), (index) => (table.firstSeqs[index] as number) >= seq);
}

export function headerAt(table: BatchTable, index: number): BatchHeader {
  const firstSeq = table.firstSeqs[index] as number;
  const producer = table.producers[(table.producerNumbers[index] as number) - 1];
  return {
    lsn: table.lsns[index] as number,
    firstSeq,
    recordCount: (table.firstSeqs[index + 1] as number) - firstSeq,
    appendTimeMs: table.appendTimesMs[index] as number,
    codec: table.codecs[index] as Codec,
    uncompressedBytes: table.uncompressedBytes[index] as number,
    contentCrc: table.contentCrcs[index] as number,
    storedBytes: (table.bytesBefore[index + 1] as number) - (table.bytesBefore[index] as number),
    producer: producer && {
      id: producer.id,
      epoch: producer.epoch,
      lsn: producer.lsn,
      firstRecordNumber: table.firstRecordNumbers[index] as number,
    },
  };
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

/** All but the producer of a segment's last batch, from the descriptor alone. */
export function lastEntryOf({ last, toSeq, bytesThrough }: SealedSegment): Omit<BatchEntry, 'producer'> {
  return { ...last, bytesThrough, firstSeq: toSeq - last.recordCount, endSeq: toSeq };
}
