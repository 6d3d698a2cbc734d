/** Cuts windows of consecutive records out of a stored RecordSet. */
import { fieldBytes, fieldHeadBytesMax } from '../base/byte-buffer.js';
import { RecordReader } from './reader.js';
import { erasedFields } from './tags.js';
import { RecordSetWriter } from './writer.js';

/**
 * Returns where each record of a checked RecordSet begins: `recordCount` offsets ascending, and the length of the bytes
 * as the last, so that record i lies in `[offsets[i], offsets[i + 1])`. Unknown fields ahead of the first record count
 * to it.
 *
 * @throws LogboomError DATA_CORRUPT when the bytes do not hold `recordCount` records
 */
export function recordOffsets(bytes: Uint8Array, recordCount: number): Uint32Array {
  const offsets = new Uint32Array(recordCount + 1);
  const reader = new RecordReader().open(bytes, false, recordCount);
  while (reader.next(1)) offsets[reader.index] = reader.tagStart;
  offsets[recordCount] = bytes.length;
  return offsets;
}

/** The encoded records `[from, from + count)` as a RecordSet of their own, without copy. */
export function sliceRecords(bytes: Uint8Array, offsets: Uint32Array, from: number, count: number): Uint8Array {
  return bytes.subarray(offsets[from], offsets[from + count]);
}

/**
 * Maximum size of the tag and value of `Record.label_set`. A batch has at most as many label sets as the record limit.
 */
const numberBytesMax = 4;

/**
 * A RecordSet with label sets. Sizes are computed before anything is written, so a window's cost depends on its own size, not
 * on that of the whole batch with labels expanded.
 */
export class LabelledRecords {
  readonly #bytes: Uint8Array;
  /** The fields of each LabelSet, by its number; none at 0. */
  readonly #sets: Uint8Array[] = [];
  /** Four offsets per record: start of its fields, start and end of its `label_set`, and end of its fields. */
  readonly #bounds: Uint32Array;
  readonly #setOfRecord: Uint32Array;
  /** Prefix sums of the record sizes. They may exceed 32 bits. */
  readonly #expandedBefore: Float64Array;
  readonly #labelledBefore: Float64Array;

  /** @throws LogboomError DATA_CORRUPT when the bytes do not hold `recordCount` records */
  constructor(bytes: Uint8Array, recordCount: number) {
    this.#bytes = bytes;
    this.#bounds = new Uint32Array(4 * recordCount);
    this.#setOfRecord = new Uint32Array(recordCount);
    this.#expandedBefore = new Float64Array(recordCount + 1);
    this.#labelledBefore = new Float64Array(recordCount + 1);
    for (const reader = new RecordReader().open(bytes, true, recordCount); reader.next();) this.#addRecord(reader);
  }

  /** The exact size of the result of `expanded`. */
  expandedBytes(from: number, to: number): number {
    return (this.#expandedBefore[to] ?? 0) - (this.#expandedBefore[from] ?? 0);
  }

  /** The records `[from, to)` as a plain RecordSet: the labels of each are its first attributes. */
  expanded(from: number, to: number): Uint8Array {
    const writer = new RecordSetWriter(this.expandedBytes(from, to) + fieldHeadBytesMax);
    for (let index = from; index < to; index++) this.#write(writer, index, 0, this.#labelsOf(index));
    return writer.payload;
  }

  /**
   * An upper bound on the size of the result of `labelled`. It counts a label set each time the records switch to it.
   */
  labelledBytesMax(from: number, to: number): number {
    if (to <= from) return 0;
    const first = this.#changesSet(from) ? 0 : this.#setBytes(from);
    return first + (this.#labelledBefore[to] ?? 0) - (this.#labelledBefore[from] ?? 0);
  }

  /** The records `[from, to)` with only the label sets that they use, renumbered. */
  labelled(from: number, to: number, isErased?: (index: number) => boolean): Uint8Array {
    const writer = new RecordSetWriter(this.labelledBytesMax(from, to) + fieldHeadBytesMax);
    for (let index = from; index < to; index++) {
      if (isErased?.(index) === true) {
        writer.begin(0, erasedFields.length);
        writer.out.copy(erasedFields, 0, erasedFields.length);
        writer.end(0);
        continue;
      }
      const number = this.#setOfRecord[index] === 0 ? 0 : writer.labelSet(this.#labelsOf(index));
      this.#write(writer, index, number);
    }
    return writer.payload;
  }

  #addRecord(reader: RecordReader): void {
    reader.enter();
    const { index, labelSet } = reader;
    const bounds = this.#bounds;
    bounds[4 * index] = reader.start;
    bounds[4 * index + 1] = reader.numberStart;
    bounds[4 * index + 2] = reader.numberEnd;
    bounds[4 * index + 3] = reader.end;
    this.#setOfRecord[index] = labelSet;
    this.#sets[labelSet] ??= this.#bytes.subarray(reader.labelsStart(), reader.labelsEnd());
    const own = this.#ownBytes(index);
    const expanded = fieldBytes(this.#labelsOf(index).length + own);
    const labelled = fieldBytes(own + numberBytesMax) + (this.#changesSet(index) ? this.#setBytes(index) : 0);
    this.#expandedBefore[index + 1] = (this.#expandedBefore[index] ?? 0) + expanded;
    this.#labelledBefore[index + 1] = (this.#labelledBefore[index] ?? 0) + labelled;
  }

  #labelsOf(index: number): Uint8Array {
    return this.#sets[this.#setOfRecord[index] ?? 0] as Uint8Array;
  }

  #changesSet(index: number): boolean {
    return index === 0 || this.#setOfRecord[index] !== this.#setOfRecord[index - 1];
  }

  #setBytes(index: number): number {
    return this.#setOfRecord[index] === 0 ? 0 : fieldBytes(this.#labelsOf(index).length);
  }

  #bound(index: number, which: number): number {
    return this.#bounds[4 * index + which] ?? 0;
  }

  /** The size of a record's fields other than `label_set`. */
  #ownBytes(index: number): number {
    return this.#bound(index, 1) - this.#bound(index, 0) + this.#bound(index, 3) - this.#bound(index, 2);
  }

  #write(writer: RecordSetWriter, index: number, labelSet: number, firstAttributes?: Uint8Array): void {
    writer.begin(labelSet, (firstAttributes?.length ?? 0) + this.#ownBytes(index));
    if (firstAttributes) writer.out.copy(firstAttributes, 0, firstAttributes.length);
    writer.out.copy(this.#bytes, this.#bound(index, 0), this.#bound(index, 1));
    writer.out.copy(this.#bytes, this.#bound(index, 2), this.#bound(index, 3));
    writer.end(labelSet);
  }
}
