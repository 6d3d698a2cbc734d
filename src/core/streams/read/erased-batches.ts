/** Erases the marked records of a batch that was read. Only such a batch is decoded on the main thread. */
import { Codec } from '../../../lib/base/ports/compressor.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { hasErasedRecord, withErased, type BatchShape } from '../../../lib/records/erased.js';
import { erasedIn, type ErasureMark } from '../common/erasures.js';
import { recordSetOf, type StoredContent } from '../format/stored-records.js';

export type BatchTools = Pick<Environment, 'compressor' | 'crc32'>;

type Batch = StoredContent & { readonly firstSeq: number; readonly recordCount: number };

const shapeOf = ({ codec, recordCount }: Batch): BatchShape => ({
  recordCount,
  hasLabelSets: codec === Codec.zstdLabels,
});

export interface ErasedContent {
  readonly payload: Uint8Array;
  readonly uncompressedBytes: number;
  /** The checksum of the new content. The old checksum would let somebody test guesses of the erased text. */
  readonly contentCrc: number;
}

/**
 * Returns undefined if no mark covers a record of the batch. The new content keeps the batch's codec. @throws
 * LogboomError DATA_CORRUPT
 */
export function erasedContent(
  batch: Batch,
  marks: readonly ErasureMark[],
  { compressor, crc32 }: BatchTools,
): Promise<ErasedContent> | undefined {
  const flags = erasedIn(marks, batch.firstSeq, batch.recordCount);
  if (flags === undefined) return undefined;
  return recordSetOf(batch, compressor).then(async (recordSet) => {
    const content = withErased(recordSet, shapeOf(batch), (index) => flags[index] === 1);
    const payload = batch.codec === Codec.none ? content : await compressor.compress(batch.codec, content);
    return { payload, uncompressedBytes: content.length, contentCrc: crc32(content) };
  });
}

/** @throws LogboomError DATA_CORRUPT */
export async function hasErased(batch: Batch, { compressor }: BatchTools): Promise<boolean> {
  return hasErasedRecord(await recordSetOf(batch, compressor), shapeOf(batch));
}
