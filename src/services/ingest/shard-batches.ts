/** The records of one request for one shard, cut into batches. */
import { fieldBytes, fieldHeadBytesMax, type ByteBuffer } from '../../lib/base/byte-buffer.js';
import type { RecordSetWriter } from '../../lib/records/writer.js';
import type { BatchMaker, EncodedBatch } from './batch-maker.js';
import type { LabelSet } from './label-sets.js';

export class ShardBatches {
  readonly full: EncodedBatch[] = [];
  /** The records behind the full batches. They may yet share a batch with those of other requests. */
  readonly open: RecordSetWriter;
  readonly #maker: BatchMaker;

  constructor(maker: BatchMaker) {
    this.#maker = maker;
    this.open = maker.begin();
  }

  /**
   * Answers the bytes of labels that the batch did not have yet.
   *
   * @param fields of the record, without its label set
   */
  add(fields: ByteBuffer, labels: LabelSet | undefined): number {
    const { open } = this;
    if (open.recordCount > 0 && !this.#maker.hasRoom(open, batchBytesOf(fields.length, labels), 1))
      this.full.push(this.#maker.cut(open));
    const setsBefore = open.labelSetCount;
    const number = labels === undefined ? 0 : open.labelSet(labels.encoded);
    open.begin(number, fields.length);
    open.out.append(fields);
    open.end(number);
    return labels !== undefined && number > setsBefore ? labels.encoded.length : 0;
  }
}

/** The most that a record takes of a batch, with its label set. */
export function batchBytesOf(fieldsBytes: number, labels: LabelSet | undefined): number {
  if (labels === undefined) return fieldBytes(fieldsBytes);
  return fieldBytes(fieldsBytes + fieldHeadBytesMax) + fieldBytes(labels.encoded.length);
}
