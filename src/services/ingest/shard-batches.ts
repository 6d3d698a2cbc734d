/** The records of one request for one shard, cut into compressed batches. */
import { RecordSetWriter } from '../../lib/records/writer.js';
import { compressZstd } from '../../lib/zstd/sync.js';
import { fieldBytes, fieldHeadBytesMax, type ByteBuffer } from '../../lib/base/byte-buffer.js';
import type { StreamsLimits } from '../../core/streams/index.js';
import type { LabelSet } from './label-sets.js';

export interface EncodedBatch {
  readonly recordCount: number;
  readonly uncompressedBytes: number;
  readonly compressed: Uint8Array;
}

/** Large enough to compress well, small enough that checking it keeps the main thread for about a millisecond. */
const batchBytesTarget = 2 ** 20;

export class ShardBatches {
  readonly #bytesMax: number;
  readonly #recordsMax: number;
  readonly #batches: EncodedBatch[] = [];
  readonly #open = new RecordSetWriter(16 * 1024);

  constructor(limits: StreamsLimits) {
    this.#bytesMax = Math.min(batchBytesTarget, limits.batchBytesMax);
    this.#recordsMax = limits.batchRecordsMax;
  }

  /**
   * Answers the bytes of labels that the batch did not have yet.
   *
   * @param fields of the record, without its label set
   */
  add(fields: ByteBuffer, labels: LabelSet | undefined): number {
    const open = this.#open;
    const bytes = batchBytesOf(fields.length, labels);
    if (open.payloadBytes + bytes > this.#bytesMax || open.recordCount === this.#recordsMax) this.#cut();
    const setsBefore = open.labelSetCount;
    const number = labels === undefined ? 0 : open.labelSet(labels.encoded);
    open.begin(number, fields.length);
    open.out.append(fields);
    open.end(number);
    return labels !== undefined && number > setsBefore ? labels.encoded.length : 0;
  }

  finish(): EncodedBatch[] {
    this.#cut();
    return this.#batches;
  }

  #cut(): void {
    const { payload, recordCount } = this.#open;
    if (recordCount === 0) return;
    this.#batches.push({ recordCount, uncompressedBytes: payload.length, compressed: compressZstd(payload) });
    this.#open.reset();
  }
}

/** The most that a record takes of a batch, with its label set. */
export function batchBytesOf(fieldsBytes: number, labels: LabelSet | undefined): number {
  if (labels === undefined) return fieldBytes(fieldsBytes);
  return fieldBytes(fieldsBytes + fieldHeadBytesMax) + fieldBytes(labels.encoded.length);
}
