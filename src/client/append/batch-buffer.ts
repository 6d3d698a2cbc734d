import { types } from 'node:util';
import { ByteBuffer, fieldBytes } from '../../lib/base/byte-buffer.js';
import { RecordSetWriter, writeAttributes, writeTimestamp } from '../../lib/records/writer.js';
import { bytesOrTextOf, pairsOf, textOrBytes, wrongType } from '../wire/input.js';
import { SharedLabels, type Labelling, type Labels, type LabelSet } from './labels.js';

/** A record with more than a value. */
export interface RecordFields {
  readonly value: string | Uint8Array;
  /** The producer's own time, in nanoseconds since the Unix epoch; the server stores it and does not look at it. */
  readonly timestampNanos?: bigint | undefined;
  readonly attributes?: Readonly<Record<string, string>> | undefined;
  /** Attributes that many records share, stored once per batch. They are added to those of the appender or append. */
  readonly labels?: Labels | undefined;
}

/** A record to append. A string is stored as UTF-8; bytes are copied at once, so the caller may use them again. */
export type RecordInput = string | Uint8Array | RecordFields;

/** Returns undefined for a record that is only a value. @throws TypeError */
export function fieldsOf<Fields extends RecordFields>(record: string | Uint8Array | Fields): Fields | undefined {
  if (typeof record === 'string' || record instanceof Uint8Array) return undefined;
  if ((record as Partial<Fields> | null | undefined)?.value !== undefined) return record;
  // Test runners such as Jest have a Uint8Array class of their own.
  if (types.isUint8Array(record)) return undefined;
  const advice = typeof record === 'object' && record !== null ? 'use JSON.stringify()' : undefined;
  throw wrongType('a record', 'a string, a Uint8Array or { value }', record, advice);
}

/** The encoded fields that follow a record's value. */
interface Tail {
  readonly fields: ByteBuffer;
  readonly attributeCount: number;
  /** Only keys and values count. */
  readonly attributeBytes: number;
}

const noTail: Tail = { fields: new ByteBuffer(0), attributeCount: 0, attributeBytes: 0 };

const noLabelling: Labelling = { shared: new SharedLabels(undefined), hasCodec: false };

/**
 * A batch with space in front for the header of its request, so that it is encoded once, where it will be sent from.
 *
 * {@link measure} comes first and {@link add} takes the very same record, so that a batch is closed before it
 * overflows.
 */
export class BatchBuffer extends RecordSetWriter {
  /** The total size of the values, without their other fields. */
  valueBytes = 0;
  readonly #labelling: Labelling;
  #scratch: ByteBuffer | undefined;

  // These describe the record that was measured last.
  #valueBytes = 0;
  #bodyBytes = 0;
  #tail = noTail;
  #labelSet: LabelSet | undefined;
  #labelSetNumber = 0;

  /** @param shared whether to use memory that a worker thread can read in place */
  constructor(headroomBytes: number, capacityBytes: number, shared: boolean, labelling = noLabelling) {
    super(capacityBytes, { headroomBytes, isShared: shared });
    this.#labelling = labelling;
  }

  override reset(): void {
    super.reset();
    this.valueBytes = 0;
  }

  /** The label set of the measured record, or undefined if it has no labels or they are written as attributes. */
  get measuredLabelSet(): LabelSet | undefined {
    return this.#labelSet;
  }

  /** The encoded size of the record message itself, which is what the server's record limit counts. */
  get measuredRecordBytes(): number {
    return this.#bodyBytes;
  }

  get measuredAttributeCount(): number {
    return this.#tail.attributeCount;
  }

  /** The size of the keys and values, as the server's limit counts them. */
  get measuredAttributeBytes(): number {
    return this.#tail.attributeBytes;
  }

  /**
   * Returns the number of bytes that the record takes in the batch, with its label set when that is new there.
   *
   * @throws TypeError for a field of a wrong type; the batch is then unchanged
   */
  measure(record: RecordInput): number {
    if (typeof record === 'string') return this.measureBytes(Buffer.byteLength(record, 'utf8'));
    const fields = fieldsOf(record);
    if (fields === undefined) return this.measureBytes((record as Uint8Array).length);
    const value = textOrBytes(fields.value, 'value');
    const valueBytes = typeof value === 'string' ? Buffer.byteLength(value, 'utf8') : value.length;
    return this.#measure(valueBytes, this.#labelling.shared.with(fields.labels), fields);
  }

  /** Measures a record that has only a value of `length` bytes. */
  measureBytes(length: number): number {
    const { set } = this.#labelling.shared;
    return set === undefined ? this.#measured(length, noTail, set) : this.#measure(length, set);
  }

  /** Takes over the measurement from `other`, when the record goes into this buffer instead. */
  copyMeasure(other: BatchBuffer): number {
    return this.#measured(other.#valueBytes, other.#tail, other.#labelSet);
  }

  add(record: RecordInput): void {
    const value = textOrBytes(fieldsOf(record)?.value ?? record, 'value');
    if (typeof value === 'string') this.writeText(this.#admit(), value, this.#valueBytes, this.#tail.fields);
    else this.addBytes(value, 0, value.length);
  }

  addBytes(source: Uint8Array, start: number, end: number): void {
    this.write(this.#admit(), source, start, end, this.#tail.fields);
  }

  /** Counts the measured record, and returns the number of its label set. */
  #admit(): number {
    this.valueBytes += this.#valueBytes;
    const set = this.#labelSet;
    return set && this.#labelSetNumber > this.labelSetCount
      ? this.labelSet(set.bytes, set.identity)
      : this.#labelSetNumber;
  }

  #measure(valueBytes: number, labelSet: LabelSet | undefined, record?: RecordFields): number {
    if (labelSet !== undefined && !this.#labelling.hasCodec)
      return this.#measured(valueBytes, this.#encodeTail(record, labelSet), undefined);
    const hasTail = record?.timestampNanos !== undefined || record?.attributes !== undefined;
    return this.#measured(valueBytes, hasTail ? this.#encodeTail(record) : noTail, labelSet);
  }

  #measured(valueBytes: number, tail: Tail, labelSet: LabelSet | undefined): number {
    const known = labelSet === undefined ? 0 : this.knownLabelSet(labelSet.identity);
    this.#valueBytes = valueBytes;
    this.#tail = tail;
    this.#labelSet = labelSet;
    this.#labelSetNumber = known ?? this.labelSetCount + 1;
    this.#bodyBytes = this.recordBytes(this.#labelSetNumber, valueBytes, tail.fields.length);
    return fieldBytes(this.#bodyBytes) + (labelSet && known === undefined ? fieldBytes(labelSet.bytes.length) : 0);
  }

  /** @param labels become the first attributes */
  #encodeTail({ timestampNanos, attributes }: Partial<RecordFields> = {}, labels?: LabelSet): Tail {
    const pairs = pairsOf(attributes, 'attributes');
    for (const pair of pairs)
      if (typeof pair[1] !== 'string') pair[1] = bytesOrTextOf(pair[1], `attributes.${pair[0]}`).toString();
    const fields = (this.#scratch ??= new ByteBuffer(256));
    fields.length = 0;
    if (labels !== undefined) {
      fields.reserve(labels.bytes.length);
      fields.copy(labels.bytes, 0, labels.bytes.length);
    }
    if (timestampNanos !== undefined) {
      if (typeof timestampNanos !== 'bigint')
        throw wrongType('timestampNanos', 'a bigint', timestampNanos, 'use BigInt(milliseconds) * 1_000_000n');
      if (BigInt.asIntN(64, timestampNanos) !== timestampNanos)
        throw new RangeError(`timestampNanos is not a signed 64-bit integer: ${timestampNanos}`);
      writeTimestamp(fields, timestampNanos);
    }
    const attributeBytes = (labels?.textBytes ?? 0) + writeAttributes(fields, pairs);
    return { fields, attributeCount: (labels?.count ?? 0) + pairs.length, attributeBytes };
  }
}
