/** The records of one request for one shard, cut into compressed batches. */
import { labelSetNumberTag, labelSetTag, recordTag } from '../base/records/tags.js';
import { varintBytes } from '../base/varint.js';
import { compressZstd } from '../zstd/sync.js';
import { ByteBuffer, fieldBytes, fieldHeadBytesMax } from '../base/byte-buffer.js';
import type { StreamsLimits } from '../streams/index.js';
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
  readonly #open = new ByteBuffer(16 * 1024);
  /** Of the open batch, from 1. */
  readonly #numbers = new Map<LabelSet, number>();
  #recordCount = 0;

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
    if (open.length + bytes > this.#bytesMax || this.#recordCount === this.#recordsMax) this.#cut();
    open.reserve(bytes);
    const setsBefore = this.#numbers.size;
    const number = labels === undefined ? 0 : (this.#numbers.get(labels) ?? this.#define(labels));
    open.head(recordTag, fields.length + (number === 0 ? 0 : 1 + varintBytes(number)));
    open.copy(fields.bytes, 0, fields.length);
    if (number !== 0) open.head(labelSetNumberTag, number);
    this.#recordCount += 1;
    return labels !== undefined && number > setsBefore ? labels.encoded.length : 0;
  }

  finish(): EncodedBatch[] {
    this.#cut();
    return this.#batches;
  }

  #define(labels: LabelSet): number {
    const { encoded } = labels;
    this.#open.head(labelSetTag, encoded.length);
    this.#open.copy(encoded, 0, encoded.length);
    return this.#numbers.set(labels, this.#numbers.size + 1).size;
  }

  #cut(): void {
    if (this.#recordCount === 0) return;
    const { written } = this.#open;
    this.#batches.push({
      recordCount: this.#recordCount,
      uncompressedBytes: written.length,
      compressed: compressZstd(written),
    });
    this.#open.length = 0;
    this.#recordCount = 0;
    this.#numbers.clear();
  }
}

/** The most that a record takes of a batch, with its label set. */
export function batchBytesOf(fieldsBytes: number, labels: LabelSet | undefined): number {
  if (labels === undefined) return fieldBytes(fieldsBytes);
  return fieldBytes(fieldsBytes + fieldHeadBytesMax) + fieldBytes(labels.encoded.length);
}
