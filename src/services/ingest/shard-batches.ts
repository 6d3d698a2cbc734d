/** The records of one request for one shard, cut into batches. */
import { fieldBytes, fieldHeadBytesMax, type ByteBuffer } from '../../lib/base/byte-buffer.js';
import type { RecordSetWriter } from '../../lib/records/writer.js';
import type { BatchMaker, EncodedBatch } from './batch-maker.js';
import type { EncodedLabelSet } from './label-sets.js';

export class ShardBatches {
  readonly full: EncodedBatch[] = [];
  /** The records that follow the full batches. They may yet share a batch with those of other requests. */
  readonly open: RecordSetWriter;
  readonly #maker: BatchMaker;

  constructor(maker: BatchMaker) {
    this.#maker = maker;
    this.open = maker.begin();
  }

  /**
   * Returns the size of the label set if it is new to the batch, and otherwise 0.
   *
   * @param fields the encoded record, without its label set
   */
  add(fields: ByteBuffer, labels: EncodedLabelSet | undefined): number {
    const { open } = this;
    if (open.recordCount > 0 && !this.#maker.hasCapacity(open, batchBytesOf(fields.length, labels), 1))
      this.full.push(this.#maker.cut(open));
    const setsBefore = open.labelSetCount;
    const number = labels === undefined ? 0 : open.labelSet(labels.encoded);
    open.begin(number, fields.length);
    open.out.append(fields);
    open.end(number);
    return labels !== undefined && number > setsBefore ? labels.encoded.length : 0;
  }
}

/** Returns an upper bound on the bytes that a record and its label set take in a batch. */
export function batchBytesOf(fieldsBytes: number, labels: EncodedLabelSet | undefined): number {
  if (labels === undefined) return fieldBytes(fieldsBytes);
  return fieldBytes(fieldsBytes + fieldHeadBytesMax) + fieldBytes(labels.encoded.length);
}
