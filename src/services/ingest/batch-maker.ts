/** Turns written records into batches that are checked and compressed, so that the append need not unpack them again. */
import { crc32 } from '@node-rs/crc32';
import { fieldBytes, fieldHeadBytesMax, type ByteBuffer } from '../../lib/base/byte-buffer.js';
import { checkLabelledRecordSet, checkRecordSet } from '../../lib/records/check.js';
import { RecordSetWriter } from '../../lib/records/writer.js';
import type { StreamsLimits } from '../../core/streams/index.js';
import type { EncodedLabelSet } from './label-sets.js';

export interface EncodedBatch {
  readonly recordCount: number;
  readonly uncompressedBytes: number;
  /** The CRC-32 of the uncompressed records. */
  readonly contentCrc: number;
  readonly compressed: Uint8Array;
}

/** A batch of this size compresses well, and another node can still check it in about a millisecond. */
const batchBytesTarget = 2 ** 20;

/** A thread keeps a few writers, because a new one costs more than the records of a small request do. */
const spares: RecordSetWriter[] = [];
const sparesMax = 4;

export class BatchMaker {
  readonly #limits: StreamsLimits;
  readonly #bytesMax: number;
  readonly #check: (recordSet: Uint8Array, limits: StreamsLimits) => number;
  readonly #compress: (bytes: Buffer) => Uint8Array;

  constructor(limits: StreamsLimits, hasLabelCodec: boolean, compress: (bytes: Buffer) => Uint8Array) {
    this.#compress = compress;
    this.#limits = limits;
    this.#bytesMax = Math.min(batchBytesTarget, limits.batchBytesMax);
    this.#check = hasLabelCodec ? checkLabelledRecordSet : checkRecordSet;
  }

  /** Returns an empty writer. The caller passes it to `release` when it is done. */
  begin(): RecordSetWriter {
    return spares.pop() ?? new RecordSetWriter(16 * 1024);
  }

  hasCapacity(writer: RecordSetWriter, bytes: number, records: number): boolean {
    return (
      writer.payloadBytes + bytes <= this.#bytesMax && writer.recordCount + records <= this.#limits.batchRecordsMax
    );
  }

  /**
   * Makes a batch of the writer's records, and empties it.
   *
   * @throws LogboomError as an append of the batch would
   */
  cut(writer: RecordSetWriter): EncodedBatch {
    const { payload } = writer;
    const recordCount = this.#check(payload, this.#limits);
    const compressed = this.#compress(payload);
    const batch = { recordCount, uncompressedBytes: payload.length, contentCrc: crc32(payload), compressed };
    writer.reset();
    return batch;
  }

  release(writer: RecordSetWriter): void {
    writer.reset();
    if (spares.length < sparesMax && writer.out.bytes.length <= 2 * batchBytesTarget) spares.push(writer);
  }
}

/** The records of one request for one shard, cut into batches. */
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
