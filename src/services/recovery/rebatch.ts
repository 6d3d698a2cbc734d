/** Turns stored batches into the batches that a recovery appends. */
import { recordSetOf, type StoredRecords, type StreamsLimits } from '../../core/streams/index.js';
import { asBuffer, ByteBuffer, fieldHeadBytesMax } from '../../lib/base/byte-buffer.js';
import { Codec, type Compressor } from '../../lib/base/ports/compressor.js';
import { isErasedRecord } from '../../lib/records/erased.js';
import { RecordReader, visitAttributes, type AttributeVisitor } from '../../lib/records/reader.js';
import { beginAttribute, beginAttributeValue, RecordSetWriter, writeTimestamp } from '../../lib/records/writer.js';
import type { SeqRange } from './seq-ranges.js';

type Limits = Pick<StreamsLimits, 'recordBytesMax' | 'batchBytesMax' | 'batchRecordsMax'>;

/** A batch of this size is built in a few milliseconds, and the node does other work while it is appended. */
const batchBytesEnough = 2 ** 20;
/** A record may gain a time, a longer number of its label set, and the heads of itself and of that set. */
const growthBytesMax = 11 + 3 * fieldHeadBytesMax;

/** The records of a range of seqs, in the codec with labels, whose limits admit the records of every codec. */
export class RecoveredBatch implements SeqRange, AttributeVisitor {
  readonly records: RecordSetWriter = new RecordSetWriter(4096);
  readonly fromSeq: number;
  toSeq: number;
  erasedRecords = 0;
  untimedRecords = 0;
  readonly #limits: Limits;
  readonly #fields = new ByteBuffer(256);

  constructor(fromSeq: number, limits: Limits) {
    this.fromSeq = fromSeq;
    this.toSeq = fromSeq;
    this.#limits = limits;
  }

  hasRoomFor(record: RecordReader): boolean {
    const { batchBytesMax, batchRecordsMax } = this.#limits;
    const count = this.toSeq - this.fromSeq;
    const bytes = record.end - record.start + record.labelsEnd() - record.labelsStart() + growthBytesMax;
    const fits = this.records.payloadBytes + bytes <= Math.min(batchBytesEnough, batchBytesMax);
    return count === 0 || (count < batchRecordsMax && fits);
  }

  add(bytes: Buffer, record: RecordReader, appendNanos: bigint): void {
    this.toSeq += 1;
    if (isErasedRecord(bytes, record.start, record.end)) {
      this.erasedRecords += 1;
      return;
    }
    const { records } = this;
    const { valueStart, valueEnd } = record;
    const labels = record.labelSet === 0 ? undefined : bytes.subarray(record.labelsStart(), record.labelsEnd());
    const labelSet = labels === undefined ? 0 : records.labelSet(labels, labels.toString('latin1'));
    const ownNanos = record.timestampNanos();
    // A record without a time of its own is searched by its append time, which will now be another.
    this.#setFields(bytes, record, ownNanos ?? appendNanos);
    const recordBytes = records.recordBytes(labelSet, valueEnd - valueStart, this.#fields.length);
    if (ownNanos === undefined && recordBytes > this.#limits.recordBytesMax) {
      this.#setFields(bytes, record, undefined);
      this.untimedRecords += 1;
    }
    records.write(labelSet, bytes, valueStart, valueEnd, this.#fields);
  }

  attribute(bytes: Buffer, keyStart: number, keyEnd: number, valueStart: number, valueEnd: number): void {
    beginAttribute(this.#fields, keyEnd - keyStart, valueEnd - valueStart);
    this.#fields.copy(bytes, keyStart, keyEnd);
    beginAttributeValue(this.#fields, valueEnd - valueStart);
    this.#fields.copy(bytes, valueStart, valueEnd);
  }

  #setFields(bytes: Buffer, record: RecordReader, nanos: bigint | undefined): void {
    this.#fields.length = 0;
    if (nanos !== undefined) writeTimestamp(this.#fields, nanos);
    visitAttributes(bytes, record.attributesStart, record.attributesEnd, this);
  }
}

/** @param stored consecutive batches, of which the first has the range's first record */
export async function* rebatch(
  stored: readonly StoredRecords[],
  { fromSeq, toSeq }: SeqRange,
  compressor: Compressor,
  limits: Limits,
): AsyncGenerator<RecoveredBatch> {
  let batch = new RecoveredBatch(fromSeq, limits);
  for (const source of stored) {
    const bytes = asBuffer(await recordSetOf(source, compressor));
    const appendNanos = BigInt(source.appendTimeMs) * 1_000_000n;
    const record = new RecordReader().open(bytes, source.codec === Codec.zstdLabels, source.recordCount);
    while (batch.toSeq < toSeq && record.next(fromSeq - source.firstSeq)) {
      record.enter();
      if (!batch.hasRoomFor(record)) {
        yield batch;
        batch = new RecoveredBatch(batch.toSeq, limits);
      }
      batch.add(bytes, record, appendNanos);
    }
  }
  yield batch;
}
