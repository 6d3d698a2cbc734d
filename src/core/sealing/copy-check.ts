/** Compares the batches that a segment file lists with this replica's own, before the file may replace them. */
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { headerAt, type BatchHeader, type BatchTable } from '../../lib/base/ports/segment-codec.js';
import { batchCountOf, isMarkedForErasure, type SealedSegment } from '../streams/index.js';
import { storedBatches } from './segment-loader.js';
import type { ReplicaSealingParts } from './types.js';

/**
 * Batches that the store has deleted, or cannot read, are not compared, because the file is needed to repair them.
 *
 * @throws LogboomError DATA_CORRUPT
 */
export async function requireOwnBatches(
  { replica, signal }: ReplicaSealingParts,
  segment: SealedSegment,
  table: BatchTable,
): Promise<void> {
  const { streamId, fromSeq, toSeq, batchCount } = segment;
  if (batchCountOf(table) !== batchCount || table.firstSeqs[0] !== fromSeq || table.firstSeqs[batchCount] !== toSeq) {
    throw differs(segment, 'it has another range than its descriptor');
  }
  const { machine, reader } = replica;
  const stream = machine.streamById(streamId);
  const isErased = ({ firstSeq, recordCount }: BatchHeader): boolean =>
    stream !== undefined && isMarkedForErasure(stream, firstSeq, firstSeq + recordCount);
  const ownSeq = Math.max(fromSeq, stream?.firstSeq ?? toSeq, machine.clearing.storedFrom(streamId));
  let index = table.firstSeqs.indexOf(ownSeq);
  let otherSeq = index < 0 && ownSeq < toSeq ? ownSeq : undefined;
  try {
    for await (const { batches } of storedBatches(reader, { streamId, fromSeq: ownSeq, toSeq }, signal)) {
      otherSeq ??= batches.find(({ header }) => !isSame(header, headerAt(table, index++), isErased))?.header.firstSeq;
      if (otherSeq !== undefined) break;
    }
  } catch (error) {
    if (!isLogboomError(error, 'RECORD_TRIMMED') && !isLogboomError(error, 'DATA_CORRUPT')) throw error;
  }
  if (otherSeq !== undefined) throw differs(segment, `this replica has another batch at seq ${otherSeq}`);
}

function isSame(own: BatchHeader, listed: BatchHeader, isErased: (header: BatchHeader) => boolean): boolean {
  const hasSameContent = own.uncompressedBytes === listed.uncompressedBytes && own.contentCrc === listed.contentCrc;
  return (
    own.lsn === listed.lsn &&
    own.firstSeq === listed.firstSeq &&
    own.recordCount === listed.recordCount &&
    own.appendTimeMs === listed.appendTimeMs &&
    own.codec === listed.codec &&
    (hasSameContent || isErased(own)) &&
    own.storedBytes === listed.storedBytes &&
    own.producer?.id === listed.producer?.id &&
    own.producer?.epoch === listed.producer?.epoch &&
    own.producer?.lsn === listed.producer?.lsn &&
    own.producer?.firstRecordNumber === listed.producer?.firstRecordNumber
  );
}

const differs = ({ id }: SealedSegment, problem: string): LogboomError =>
  new LogboomError('DATA_CORRUPT', `segment ${id} is refused: ${problem}`);
