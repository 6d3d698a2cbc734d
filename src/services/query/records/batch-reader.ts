/** Iterates over the records of stored batches in a worker, skipping erased ones. */
import { scratchAllocator } from '../../../lib/base/byte-buffer.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import { isErasedRecord } from '../../../lib/records/erased.js';
import { RecordReader } from '../../../lib/records/reader.js';
import { decompressRecordSet } from '../../../lib/zstd/sync.js';
import { topicLabel, type QueryBatch, type Labels, type RecordView } from '../common/records.js';
import { KnownAttributes, readLabels } from './fields.js';

const noFields: Labels = new Map();

export interface RecordPlace {
  readonly seq: number;
  readonly start: number;
  readonly end: number;
}

/** The next `open` overwrites `bytes`, so callers must copy any data that they keep. */
export class BatchReader implements RecordView {
  seq = -1;
  /** The whole RecordSet. */
  bytes: Buffer = Buffer.alloc(0);
  start = 0;
  end = 0;
  /** The record as it is stored. */
  readonly stored: RecordReader;
  /** The topic of the next batch that is opened. */
  topic: string;
  readonly #bufferFor: (bytes: number) => Buffer;
  #firstSeq = 0;
  #appendTimeMs = 0;
  /** The label sets that were decoded so far, by their number. */
  readonly #sets: (Labels | undefined)[] = [undefined];
  #time: bigint | undefined;
  #attributes: Labels | undefined;
  readonly #knownAttributes = new KnownAttributes();

  /** @param bufferFor returns a Buffer of exactly the given size to decompress a batch into */
  constructor(topic: string, bufferFor = scratchAllocator()) {
    this.topic = topic;
    this.#bufferFor = bufferFor;
    this.stored = new RecordReader(this.#corrupt);
  }

  /**
   * Positions the reader before the batch's first record.
   *
   * @param bytes the buffer of another reader that has this batch open
   * @throws LogboomError DATA_CORRUPT
   */
  open(batch: QueryBatch, bytes?: Buffer): void {
    this.#firstSeq = batch.firstSeq;
    this.#appendTimeMs = batch.appendTimeMs;
    this.bytes = bytes ?? decompressRecordSet(batch, batch.payload, this.#bufferFor, this.#corrupt);
    this.stored.open(this.bytes, batch.codec === Codec.zstdLabels, batch.recordCount);
    this.seq = batch.firstSeq - 1;
    this.#knownAttributes.clear();
    if (this.#sets.length > 1) this.#sets.length = 1;
    if (this.#sets[0]?.get(topicLabel) !== this.topic) this.#sets[0] = undefined;
  }

  /**
   * Returns false when the batch has no further record.
   *
   * @throws LogboomError DATA_CORRUPT
   */
  next(): boolean {
    return this.nextFrom(0, 0);
  }

  /**
   * Advances like `next`, but skips records that end at or before `offset` in `bytes` or are below `seq`, without
   * decoding them.
   */
  nextFrom(offset: number, seq: number): boolean {
    const { stored } = this;
    let isFound = stored.next(seq > this.#firstSeq ? seq - this.#firstSeq : 0, offset);
    while (isFound && isErasedRecord(this.bytes, stored.start, stored.end)) isFound = stored.next();
    this.seq = this.#firstSeq + stored.index;
    if (isFound) this.#enter(stored.start, stored.end);
    return isFound;
  }

  place(): RecordPlace {
    return { seq: this.seq, start: this.stored.start, end: this.stored.end };
  }

  /** Moves back to a record of the open batch, after the iteration has ended. */
  returnTo({ seq, start, end }: RecordPlace): void {
    this.seq = seq;
    this.#enter(start, end);
  }

  get labels(): Labels {
    const { stored } = this;
    return (this.#sets[stored.labelSet] ??= readLabels(
      this.topic,
      this.bytes,
      stored.labelsStart(),
      stored.labelsEnd(),
    ));
  }

  timeNanos(): bigint {
    return (this.#time ??= this.stored.timestampNanos() ?? BigInt(this.#appendTimeMs) * 1_000_000n);
  }

  attributes(): Labels {
    const { attributesStart: start, attributesEnd: end } = this.stored;
    return start === end
      ? noFields
      : (this.#attributes ??= this.#knownAttributes.read(this.labels, this.bytes, start, end));
  }

  #enter(start: number, end: number): void {
    const { stored } = this;
    stored.enter(start, end);
    this.start = stored.valueStart;
    this.end = stored.valueEnd;
    this.#time = this.#attributes = undefined;
  }

  readonly #corrupt = (problem: string): LogboomError => {
    const message = `The stored batch at seq ${this.#firstSeq} of topic ${this.topic} cannot be read: ${problem}.`;
    return new LogboomError('DATA_CORRUPT', message, { facts: { seq: this.#firstSeq } });
  };
}
