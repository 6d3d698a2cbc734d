/** Turns written records into batches that are checked and compressed, so that the append need not unpack them again. */
import { crc32 } from '@node-rs/crc32';
import { checkLabelledRecordSet, checkRecordSet } from '../../lib/records/check.js';
import { RecordSetWriter } from '../../lib/records/writer.js';
import type { StreamsLimits } from '../../core/streams/index.js';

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
