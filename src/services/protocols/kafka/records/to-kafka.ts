/** Turns stored batches into one Kafka batch for each partition, in a worker thread. from-kafka.ts has the layout. */
import { isLogboomError } from '../../../../lib/base/errors.js';
import { bigVarintBytes, varintBytes, writeBigVarint, writeVarint } from '../../../../lib/base/varint.js';
import { ByteBuffer, scratchAllocator } from '../../../../lib/base/byte-buffer.js';
import { Codec } from '../../../../lib/base/ports/compressor.js';
import { isErasedRecord } from '../../../../lib/records/erased.js';
import { RecordReader, visitAttributes, type AttributeVisitor } from '../../../../lib/records/reader.js';
import { compressZstd, decompressRecordSet } from '../../../../lib/zstd/sync.js';
import { kafkaHeaderBytes, writeKafkaHeader } from './batch-header.js';
import { zstdCodec } from './codecs.js';
import { isSame, reserved, reservedOf, trueText } from './reserved-names.js';

export interface FetchedBatch {
  readonly codec: number;
  readonly recordCount: number;
  readonly uncompressedBytes: number;
  readonly appendTimeMs: number;
  /** The number of the batch's records that precede the fetch offset. */
  readonly skip: number;
  /** The end of the batch in `payloads`. The batch begins where the previous one ends. */
  readonly end: number;
}

/** Consecutive batches of one shard. */
export interface FetchedPartition {
  readonly offset: number;
  /** The shard's current leader epoch. Records from before a restore get it too, because they are valid in it. */
  readonly leaderEpoch: number;
  readonly bytesMax: number;
  /** Readers of a compacted topic expect gaps, and fail on a record without a key. */
  readonly omitsErased?: boolean;
  readonly batches: readonly FetchedBatch[];
  readonly payloads: Uint8Array<ArrayBuffer>;
}

export interface FetchJob {
  readonly partitions: readonly FetchedPartition[];
  readonly bytesMax: number;
  /**
   * This limit replaces the others for the response's first batch, because each fetch of a part of that batch would
   * decompress all of it. Only the first record may exceed this limit too.
   */
  readonly firstBatchBytesMax: number;
  /** Whether batches are compressed with zstd, where that makes them smaller. */
  readonly compresses?: boolean;
}

/** A range of `bytes`, which is empty if no record fits. */
interface Written {
  readonly start: number;
  readonly end: number;
  readonly recordCount: number;
  /** The offsets that the range covers, with those of omitted records. */
  readonly offsetCount: number;
  readonly uncompressedBytes: number;
  /** The error message, if the batch at the fetch offset is damaged. */
  readonly damage: string | undefined;
}

export interface KafkaBatches {
  readonly bytes: Uint8Array;
  readonly partitions: readonly Written[];
}

export function toKafka(job: FetchJob): KafkaBatches {
  const { partitions, bytesMax } = job;
  let expectedBytes = 0;
  for (const { batches } of partitions) for (const batch of batches) expectedBytes += batch.uncompressedBytes;
  const out = new ByteBuffer(Math.min(expectedBytes, bytesMax) + partitions.length * kafkaHeaderBytes);
  const written = partitions.map((partition) => writePartition(out, partition, job));
  return { bytes: out.written, partitions: written };
}

/** Writes the records that fit. The next fetch goes on with the rest. */
function writePartition(
  out: ByteBuffer,
  { offset, leaderEpoch, bytesMax, omitsErased = false, batches, payloads }: FetchedPartition,
  job: FetchJob,
): Written {
  const writer = new BatchWriter(out, omitsErased);
  const endMax = Math.min(writer.start + bytesMax, job.bytesMax);
  let damage: string | undefined;
  let start = 0;
  try {
    for (const batch of batches) {
      const isFirst = writer.start === 0 && writer.recordCount === 0;
      if (!isFirst && out.length >= endMax) break;
      const recordSet = decompressRecordSet(batch, payloads.subarray(start, batch.end), decompressionBuffer);
      if (!writer.addAll(batch, recordSet, isFirst ? job.firstBatchBytesMax : endMax)) break;
      start = batch.end;
    }
  } catch (error) {
    if (!isLogboomError(error, 'DATA_CORRUPT')) throw error;
    // The records before a damaged batch are returned, and the next fetch begins with that batch.
    if (writer.offsetCount === 0) damage = error.message;
  }
  const uncompressedBytes = out.length - writer.start;
  writer.finish(offset, leaderEpoch, job.compresses === true);
  const { recordCount, offsetCount } = writer;
  return { start: writer.start, end: out.length, recordCount, offsetCount, uncompressedBytes, damage };
}

// These buffers can be shared, because a thread has one batch open at a time.
const decompressionBuffer = scratchAllocator();
const records = new RecordReader();

// The key and the headers of the current record, in Kafka's encoding.
const key = new ByteBuffer(256);
const headers = new ByteBuffer(1024);

/** An erased record has an empty value and this header. A null value would be a tombstone. */
const erasedHeader = Buffer.from('logboom.erased');

const zigzag = (value: number): number => (value < 0 ? -2 * value - 1 : 2 * value);
const nullLength = zigzag(-1);
const lengthBytesMax = 5;
const noTimestamp = -1;

class BatchWriter implements AttributeVisitor {
  readonly start: number;
  recordCount = 0;
  offsetCount = 0;
  readonly #out: ByteBuffer;
  readonly #omitsErased: boolean;
  #baseMs = 0;
  #maxMs = -Infinity;
  /** The greatest of the timestamps that are stored in attributes. */
  #maxExactMs: bigint | undefined;
  // These fields describe the current record.
  #headerCount = 0;
  #isValueEmpty = false;
  #isValueNull = false;
  #exactMs: bigint | undefined;

  constructor(out: ByteBuffer, omitsErased: boolean) {
    this.#out = out;
    this.#omitsErased = omitsErased;
    this.start = out.length;
    out.reserve(kafkaHeaderBytes);
    out.length += kafkaHeaderBytes;
  }

  /** Returns false if a record did not fit. */
  addAll(batch: FetchedBatch, recordSet: Buffer, endMax: number): boolean {
    records.open(recordSet, batch.codec === Codec.zstdLabels, batch.recordCount);
    while (records.next(batch.skip)) {
      const isOmitted = this.#omitsErased && isErasedRecord(recordSet, records.start, records.end);
      if (!isOmitted && !this.#add(batch, recordSet, endMax)) return false;
      this.offsetCount += 1;
    }
    return true;
  }

  /** A batch of omitted records is sent empty, as after Kafka's compaction, so that the client moves past them. */
  finish(baseOffset: number, leaderEpoch: number, compresses: boolean): void {
    const { recordCount, offsetCount } = this;
    const out = this.#out;
    if (offsetCount === 0) {
      out.length = this.start;
      return;
    }
    if (recordCount === 0) this.#baseMs = this.#maxMs = noTimestamp;
    const codec = compresses && this.#compress() ? zstdCodec : 0;
    const exact = this.#maxExactMs;
    const maxTimestamp = exact !== undefined && exact > this.#maxMs ? exact : BigInt(this.#maxMs);
    const batch = out.bytes.subarray(this.start, out.length);
    writeKafkaHeader(batch, {
      baseOffset,
      leaderEpoch,
      codec,
      recordCount,
      offsetCount,
      baseTimestamp: this.#baseMs,
      maxTimestamp,
    });
  }

  attribute(bytes: Buffer, nameStart: number, nameEnd: number, start: number, end: number): void {
    const name = reservedOf(bytes, nameStart, nameEnd);
    if (name !== undefined && this.#takeReserved(name, bytes, nameStart + name.length, nameEnd, start, end)) return;
    this.#beginHeader(bytes, nameStart, nameEnd);
    writeBytes(headers, bytes, start, end);
  }

  /** Replaces the records by their compressed form, and returns true, if that is smaller. */
  #compress(): boolean {
    const out = this.#out;
    const start = this.start + kafkaHeaderBytes;
    const compressed = compressZstd(out.bytes.subarray(start, out.length));
    if (start + compressed.length >= out.length) return false;
    out.bytes.set(compressed, start);
    out.length = start + compressed.length;
    return true;
  }

  #add(batch: FetchedBatch, recordSet: Buffer, endMax: number): boolean {
    records.enter();
    const { valueStart, valueEnd } = records;
    const timeMs = records.timestampMs(batch.appendTimeMs);
    const valueBytes = valueEnd - valueStart;
    const exactMs = this.#readAttributes(recordSet);
    if (key.length === 0) writeLength(key, nullLength, 0);
    if (this.recordCount === 0) this.#baseMs = timeMs;
    const timeDelta = exactMs === undefined ? zigzag(timeMs - this.#baseMs) : bigZigzag(exactMs, this.#baseMs);
    const valueLength = this.#isValueNull ? nullLength : zigzag(valueBytes);
    const length =
      1 +
      (typeof timeDelta === 'number' ? varintBytes(timeDelta) : bigVarintBytes(timeDelta)) +
      varintBytes(zigzag(this.offsetCount)) +
      key.length +
      varintBytes(valueLength) +
      valueBytes +
      varintBytes(zigzag(this.#headerCount)) +
      headers.length;
    const out = this.#out;
    const total = varintBytes(zigzag(length)) + length;
    if (out.length + total > endMax && (this.start > 0 || this.recordCount > 0)) return false;

    out.reserve(total);
    const { bytes } = out;
    let at = writeVarint(bytes, out.length, zigzag(length));
    bytes[at++] = 0;
    at = typeof timeDelta === 'number' ? writeVarint(bytes, at, timeDelta) : writeBigVarint(bytes, at, timeDelta);
    out.length = writeVarint(bytes, at, zigzag(this.offsetCount));
    out.append(key);
    out.length = writeVarint(bytes, out.length, valueLength);
    out.copy(recordSet, valueStart, valueEnd);
    out.length = writeVarint(bytes, out.length, zigzag(this.#headerCount));
    out.append(headers);

    this.recordCount += 1;
    if (exactMs === undefined) this.#maxMs = Math.max(this.#maxMs, timeMs);
    else if (this.#maxExactMs === undefined || exactMs > this.#maxExactMs) this.#maxExactMs = exactMs;
    return true;
  }

  /** Returns the timestamp, if an attribute holds it. */
  #readAttributes(recordSet: Buffer): bigint | undefined {
    key.length = headers.length = this.#headerCount = 0;
    this.#isValueEmpty = records.valueEnd === records.valueStart;
    this.#isValueNull = false;
    this.#exactMs = undefined;
    if (records.labelSet > 0) visitAttributes(recordSet, records.labelsStart(), records.labelsEnd(), this);
    if (records.attributesEnd > 0) visitAttributes(recordSet, records.attributesStart, records.attributesEnd, this);
    if (isErasedRecord(recordSet, records.start, records.end)) {
      this.#beginHeader(erasedHeader, 0, erasedHeader.length);
      writeBytes(headers, trueText, 0, trueText.length);
    }
    return this.#exactMs;
  }

  /**
   * Returns false for an attribute with a reserved name that breaks the rules, as one from another protocol may. It
   * then stays a header, so that nothing is lost.
   */
  #takeReserved(name: Buffer, bytes: Buffer, restStart: number, restEnd: number, start: number, end: number): boolean {
    switch (name) {
      case reserved.key:
        if (key.length > 0) return false;
        writeBytes(key, bytes, start, end);
        return true;
      case reserved.binaryKey:
        if (key.length > 0 || !isBase64(bytes, start, end)) return false;
        writeBase64(key, bytes, start, end);
        return true;
      case reserved.nullValue:
        if (this.#isValueNull || !this.#isValueEmpty || !isSame(bytes, start, end, trueText)) return false;
        this.#isValueNull = true;
        return true;
      case reserved.timestamp:
        if (this.#exactMs !== undefined) return false;
        this.#exactMs = int64Of(bytes.toString('latin1', start, end));
        return this.#exactMs !== undefined;
      case reserved.binaryHeader:
        if (!isBase64(bytes, start, end)) return false;
        this.#beginHeader(bytes, restStart, restEnd);
        writeBase64(headers, bytes, start, end);
        return true;
      case reserved.nullHeader:
        if (!isSame(bytes, start, end, trueText)) return false;
        this.#beginHeader(bytes, restStart, restEnd);
        writeLength(headers, nullLength, 0);
        return true;
      default:
        this.#beginHeader(bytes, restStart, restEnd);
        writeBytes(headers, bytes, start, end);
        return true;
    }
  }

  #beginHeader(bytes: Buffer, nameStart: number, nameEnd: number): void {
    this.#headerCount += 1;
    writeBytes(headers, bytes, nameStart, nameEnd);
  }
}

/** Writes a length, and reserves space for the bytes that follow. */
function writeLength(out: ByteBuffer, encoded: number, following: number): void {
  out.reserve(lengthBytesMax + following);
  out.length = writeVarint(out.bytes, out.length, encoded);
}

function writeBytes(out: ByteBuffer, bytes: Buffer, start: number, end: number): void {
  writeLength(out, zigzag(end - start), end - start);
  out.copy(bytes, start, end);
}

function isBase64(bytes: Buffer, start: number, end: number): boolean {
  return (end - start) % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(bytes.toString('latin1', start, end));
}

function writeBase64(out: ByteBuffer, bytes: Buffer, start: number, end: number): void {
  const text = bytes.toString('latin1', start, end);
  const length = Buffer.byteLength(text, 'base64');
  writeLength(out, zigzag(length), length);
  out.length += out.bytes.write(text, out.length, length, 'base64');
}

function int64Of(text: string): bigint | undefined {
  const value = /^-?\d{1,19}$/.test(text) ? BigInt(text) : undefined;
  return value !== undefined && BigInt.asIntN(64, value) === value ? value : undefined;
}

/** The delta wraps around, as the addition does in clients. */
function bigZigzag(exactMs: bigint, baseMs: number): bigint {
  const delta = BigInt.asIntN(64, exactMs - BigInt(baseMs));
  return (delta << 1n) ^ (delta >> 63n);
}
