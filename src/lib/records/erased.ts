/** An erased record keeps its place in its batch, and has no field but `erased`. */
import { RecordReader } from './reader.js';
import { erasedFields, recordTag } from './tags.js';
import { LabelledRecords, recordOffsets, sliceRecords } from './windows.js';

const erasedRecord = Uint8Array.of(recordTag, erasedFields.length, ...erasedFields);

export const erasedRecordSet = (recordCount: number): Uint8Array =>
  Buffer.alloc(recordCount * erasedRecord.length, erasedRecord);

/** @param start where the record's fields begin, after its tag and length */
export const isErasedRecord = (bytes: Uint8Array, start: number, end: number): boolean =>
  end - start === 2 && bytes[start] === erasedFields[0] && bytes[start + 1] === erasedFields[1];

export interface BatchShape {
  readonly recordCount: number;
  readonly hasLabelSets: boolean;
}

/** @throws LogboomError DATA_CORRUPT */
export function hasErasedRecord(bytes: Uint8Array, { recordCount, hasLabelSets }: BatchShape): boolean {
  for (const reader = new RecordReader().open(bytes, hasLabelSets, recordCount); reader.next();)
    if (isErasedRecord(bytes, reader.start, reader.end)) return true;
  return false;
}

/**
 * The RecordSet with the chosen records erased, and without the label sets that no other record uses.
 *
 * @throws LogboomError DATA_CORRUPT when the bytes do not hold `recordCount` records
 */
export function withErased(
  bytes: Uint8Array,
  { recordCount, hasLabelSets }: BatchShape,
  isErased: (index: number) => boolean,
): Uint8Array {
  if (hasLabelSets) return new LabelledRecords(bytes, recordCount).labelled(0, recordCount, isErased);
  const offsets = recordOffsets(bytes, recordCount);
  return Buffer.concat(
    Array.from({ length: recordCount }, (_, index) =>
      isErased(index) ? erasedRecord : sliceRecords(bytes, offsets, index, 1),
    ),
  );
}
