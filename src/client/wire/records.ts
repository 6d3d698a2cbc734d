import { inspect, type InspectOptions } from 'node:util';
import { Codec, isCodec, type Compressor } from '../../lib/base/ports/compressor.js';
import { isErasedRecord } from '../../lib/records/erased.js';
import { readAttributes, RecordReader, soleValueStart } from '../../lib/records/reader.js';
import { ClientError } from '../common/errors.js';
import type { BatchSliceMessage } from '../../lib/proto/hot-messages.js';
import { keepAssignedKey, storedKey } from './stored-key.js';
import { printedValue, type PrintedValue } from './printing.js';

export interface RecordAttribute {
  readonly key: string;
  readonly value: string;
}

/** A record's producer, and the record's place in that producer's own numbering. */
export interface RecordProducer {
  readonly id: string;
  readonly epoch: number;
  readonly recordNumber: number;
}

/** A record as `JSON.stringify` writes it. A field is left out where the record has nothing for it. */
export type RecordJson = PrintedValue & {
  readonly topic?: string;
  readonly shard: number;
  readonly seq: number;
  readonly appendTimeMs: number;
  /** In decimal digits, because a JSON number would round it. */
  readonly timestampNanos?: string;
  readonly labels?: readonly RecordAttribute[];
  /** As on the record, these begin with the labels. */
  readonly attributes?: readonly RecordAttribute[];
  readonly erased?: true;
  readonly lost?: true;
};

const noValue = Buffer.alloc(0);
const noAttributes: readonly RecordAttribute[] = Object.freeze([]);

const malformed = (problem: string): Error => new ClientError('PROTOCOL', `malformed record: ${problem}`);

/** Records share the reader of their batch, which is no part of the public interface. */
let readerOf: (batch: BatchRecords) => RecordReader;

/**
 * One record of a page. It is a view: `value` shares memory with the page, and everything but its position is decoded
 * when it is asked for. To keep single records for long, copy their values.
 */
export class LogRecord {
  readonly seq: number;
  readonly #batch: BatchRecords;
  readonly #start: number;
  readonly #end: number;

  constructor(batch: BatchRecords, seq: number, start: number, end: number) {
    this.#batch = batch;
    this.seq = seq;
    this.#start = start;
    this.#end = end;
  }

  /** The batch is no own property, so that whatever copies or walks a record does not take its neighbours along. */
  get batch(): BatchRecords {
    return this.#batch;
  }

  /** The time the server gave to the record, in milliseconds since the Unix epoch; it never goes back within a stream. */
  get appendTimeMs(): number {
    return this.#batch.appendTimeMs;
  }

  /**
   * In a read of a topic and in a consumer, the shard whose positions `seq` counts. The value is 0 in a read of a
   * stream.
   */
  get shard(): number {
    return this.#batch.origin?.shard ?? this.#batch.shard;
  }

  /** The record's topic in a consumer, or an empty text in a read. */
  get topic(): string {
    return this.#batch.origin?.topic ?? '';
  }

  get lsn(): number {
    return this.#batch.lsn;
  }

  /** The producer, or undefined if the record was appended without one. */
  get producer(): RecordProducer | undefined {
    const { producer, firstSeq } = this.#batch;
    if (!producer) return undefined;
    return { id: producer.id, epoch: producer.epoch, recordNumber: producer.firstRecordNumber + this.seq - firstSeq };
  }

  /** An erased record keeps its position, append time and producer. Its value is empty, and it has no other time or attribute. */
  get erased(): boolean {
    return isErasedRecord(this.#batch.bytes, this.#start, this.#end);
  }

  /** The record had no copy, and was declared lost. It counts as erased too, and its append time is approximate. */
  get lost(): boolean {
    return this.lsn === 0 && this.erased;
  }

  get value(): Buffer {
    const { bytes } = this.#batch;
    const start = soleValueStart(bytes, this.#start, this.#end);
    if (start >= 0) return bytes.subarray(start, this.#end);
    const { valueStart, valueEnd } = this.#enter();
    return bytes.subarray(valueStart, valueEnd);
  }

  /** The value as UTF-8 text. Invalid bytes become U+FFFD. */
  get text(): string {
    return this.value.toString('utf8');
  }

  /**
   * The key that a Kafka producer gave, or any sender as the attribute `kafka.key`. The `key` that a topic appender takes
   * only chooses the shard, and is not stored.
   */
  get key(): Buffer | undefined {
    return storedKey(this.attributes);
  }

  set key(value: Buffer | undefined) {
    keepAssignedKey(this, value);
  }

  /** The producer's own time, in nanoseconds since the Unix epoch. */
  get timestampNanos(): bigint | undefined {
    return this.#enter().timestampNanos();
  }

  /** The record's labels, and then its own attributes. */
  get attributes(): readonly RecordAttribute[] {
    const { labels, ownAttributes } = this;
    return labels.length === 0 ? ownAttributes : [...labels, ...ownAttributes];
  }

  /**
   * The attributes that the record shares with the other records of its source. Records of one batch and source share
   * the list.
   */
  get labels(): readonly RecordAttribute[] {
    if (!this.#batch.hasLabelSets) return noAttributes;
    const number = this.#enter().labelSet;
    return number === 0 ? noAttributes : this.#batch.labelSet(number);
  }

  /** The record's attributes, without its labels. */
  get ownAttributes(): readonly RecordAttribute[] {
    const { attributesStart: start, attributesEnd: end } = this.#enter();
    return start === end ? noAttributes : readAttributes(this.#batch.bytes, start, end, malformed);
  }

  toJSON(): RecordJson {
    const { topic, shard, seq, appendTimeMs, timestampNanos, labels, attributes } = this;
    return {
      ...(topic !== '' && { topic }),
      shard,
      seq,
      appendTimeMs,
      ...printedValue(this.value),
      ...(timestampNanos !== undefined && { timestampNanos: String(timestampNanos) }),
      ...(labels.length > 0 && { labels }),
      ...(attributes.length > 0 && { attributes }),
      ...(this.erased && { erased: true }),
      ...(this.lost && { lost: true }),
    };
  }

  [inspect.custom](_depth: number, options: InspectOptions): string {
    return `LogRecord ${inspect(this.toJSON(), options)}`;
  }

  #enter(): RecordReader {
    const reader = readerOf(this.#batch);
    reader.enter(this.#start, this.#end);
    return reader;
  }
}

/** The records of one batch, or the part of them that belongs to a page. */
export class BatchRecords {
  /** The position of the first record in `bytes`, which may lie before the page. */
  readonly firstSeq: number;
  readonly appendTimeMs: number;
  readonly lsn: number;
  readonly shard: number;
  readonly producer: BatchSliceMessage['producer'];
  /** The encoded RecordSet. */
  readonly bytes: Buffer;
  readonly windowOffset: number;
  readonly recordCount: number;
  /** Whether the batch came in the codec with labels. In the other codecs, the fields of label sets are unknown fields. */
  readonly hasLabelSets: boolean;
  /** The shard from which a consumer read the batch. The consumer sets this field. */
  origin: { readonly topic: string; readonly shard: number } | undefined;
  #window: Window | undefined;
  readonly #labelSets: (readonly RecordAttribute[])[] = [];

  static {
    readerOf = (batch) => batch.#found().reader;
  }

  constructor(slice: BatchSliceMessage, bytes: Buffer) {
    this.firstSeq = slice.firstSeq;
    this.appendTimeMs = slice.appendTimeUnixMs;
    this.lsn = slice.lsn;
    this.shard = slice.shard;
    this.producer = slice.producer;
    this.bytes = bytes;
    this.windowOffset = slice.windowOffset;
    this.recordCount = slice.windowCount;
    this.hasLabelSets = slice.batch?.codec === Codec.zstdLabels;
  }

  /** @param number as a record names it, from 1 */
  labelSet(number: number): readonly RecordAttribute[] {
    return (this.#labelSets[number] ??= this.#decodeLabelSet(number));
  }

  /** Yields the records in ascending order, or from the end of the window when `backward`. */
  *records(backward = false): Generator<LogRecord> {
    const offsets = this.#found().offsets;
    const count = this.recordCount;
    for (let step = 0; step < count; step += 1) yield this.#record(offsets, backward ? count - 1 - step : step);
  }

  /** Returns the record at `index` of the window. */
  at(index: number): LogRecord {
    return this.#record(this.#found().offsets, index);
  }

  /** Only the window is shown, because `bytes` also holds records that the caller did not ask for. */
  toJSON(): LogRecord[] {
    return [...this.records()];
  }

  [inspect.custom](_depth: number, options: InspectOptions): string {
    return `BatchRecords ${inspect(this.toJSON(), options)}`;
  }

  #record(offsets: Uint32Array, index: number): LogRecord {
    const seq = this.firstSeq + this.windowOffset + index;
    return new LogRecord(this, seq, offsets[index * 2] as number, offsets[index * 2 + 1] as number);
  }

  #found(): Window {
    return (this.#window ??= findWindow(this));
  }

  #decodeLabelSet(number: number): readonly RecordAttribute[] {
    const { reader } = this.#found();
    while (number > reader.labelSetCount && reader.next());
    if (number < 1 || number > reader.labelSetCount)
      throw new ClientError('PROTOCOL', `a record names label set ${number}, which is missing`);
    const labels = readAttributes(this.bytes, reader.labelsStart(number), reader.labelsEnd(number), malformed);
    return Object.freeze(labels.map((label) => Object.freeze(label)));
  }
}

interface Window {
  /** The reader has passed the window's records and their label sets. */
  readonly reader: RecordReader;
  /** The start and the end of each record. */
  readonly offsets: Uint32Array;
}

/** @throws ClientError PROTOCOL when the bytes do not hold the window */
function findWindow({ bytes, hasLabelSets, windowOffset, recordCount }: BatchRecords): Window {
  const reader = new RecordReader(malformed).open(bytes, hasLabelSets);
  const offsets = new Uint32Array(recordCount * 2);
  for (let index = 0; index < recordCount; index += 1) {
    if (!reader.next(windowOffset)) {
      const message = `a batch holds ${reader.index + 1} records, its window ends at ${windowOffset + recordCount}`;
      throw new ClientError('PROTOCOL', message);
    }
    offsets[index * 2] = reader.start;
    offsets[index * 2 + 1] = reader.end;
  }
  return { reader, offsets };
}

/** A RecordSet in memory is never larger than this, whatever a peer declares. */
const batchBytesMax = 256 * 1024 * 1024;

/** Decompresses the slices of a page concurrently. */
export async function unpackBatches(
  slices: readonly BatchSliceMessage[],
  compressor: Compressor,
): Promise<BatchRecords[]> {
  return Promise.all(slices.map((slice) => unpackBatch(slice, compressor)));
}

async function unpackBatch(slice: BatchSliceMessage, compressor: Compressor): Promise<BatchRecords> {
  const { batch } = slice;
  if (!batch) throw new ClientError('PROTOCOL', `a slice at ${slice.firstSeq} comes without its batch`);
  if (batch.codec === Codec.none) return new BatchRecords(slice, batch.records ?? noValue);
  if (!isCodec(batch.codec) || !batch.compressed)
    throw new ClientError(
      'PROTOCOL',
      `a slice at ${slice.firstSeq} comes in codec ${batch.codec}, which was not asked for`,
    );
  if (batch.uncompressedBytes > batchBytesMax)
    throw new ClientError('PROTOCOL', `a slice at ${slice.firstSeq} declares ${batch.uncompressedBytes} bytes`);
  try {
    const bytes = await compressor.decompress(batch.codec, batch.compressed, batch.uncompressedBytes);
    return new BatchRecords(slice, Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
  } catch (error) {
    throw new ClientError('PROTOCOL', `a slice at ${slice.firstSeq} cannot be decompressed: ${String(error)}`, {
      cause: error,
    });
  }
}
