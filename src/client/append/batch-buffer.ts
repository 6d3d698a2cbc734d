import {
  attributeTag,
  labelSetNumberTag,
  labelSetTag,
  recordTag,
  timestampTag,
  valueTag,
} from '../../base/records/tags.js';
import { varintBytes, bigVarintBytes, writeVarint, writeBigVarint } from '../../base/varint.js';
import { SharedLabels } from './labels.js';
import type { Labelling, Labels, LabelSet } from './labels.js';

/** A record with more than a value. */
export interface RecordFields {
  readonly value: string | Uint8Array;
  /** The producer's own time, in nanoseconds since the Unix epoch; the server stores it and does not look at it. */
  readonly timestampNanos?: bigint | undefined;
  readonly attributes?: Readonly<Record<string, string>> | undefined;
  /** Attributes that many records share, stored once per batch. They are added to those of the appender or append. */
  readonly labels?: Labels | undefined;
}

/** What can be appended. A string is stored as UTF-8; bytes are copied at once, so the caller may use them again. */
export type RecordInput = string | Uint8Array | RecordFields;

/** What stands behind the value. */
interface Tail {
  readonly bytes: Buffer;
  readonly attributeCount: number;
  /** Of keys and values alone. */
  readonly attributeBytes: number;
}

const noTail: Tail = { bytes: Buffer.alloc(0), attributeCount: 0, attributeBytes: 0 };

const noLabelling: Labelling = { shared: new SharedLabels(undefined), hasCodec: false };

/** The writers behind `Buffer.write`, without its decisions; @types/node does not name them. */
type WritableBuffer = Buffer & {
  latin1Write(text: string, position: number): number;
  utf8Write(text: string, position: number): number;
};

/** Below this a loop is quicker than making a view for a native copy. */
const loopBytesMax = 96;
/** Up to this size the way into Node costs more than a slow copy. */
const setBytesMax = 200;

/**
 * Encodes records, one after another, as a `RecordSet` in one growing buffer, with room in front for the header of the
 * request around it: the batch is encoded once, where it will be sent from.
 *
 * ```
 * | headroom, filled from its end: request, append, batch header | 0a len record | 0a len record | ... | free |
 * ```
 *
 * {@link measure} comes first and {@link add} takes the very same record, so that a batch is closed before it overflows.
 */
export class BatchBuffer {
  readonly headroomBytes: number;
  bytes: WritableBuffer;
  /** End of what is written. */
  position: number;
  recordCount = 0;
  /** Bytes of the values alone. */
  valueBytes = 0;
  readonly #shared: boolean;
  readonly #labelling: Labelling;
  /** Of the label sets that were written, by identity. */
  readonly #labelSetNumbers = new Map<string, number>();

  // Of the record measured last.
  #valueBytes = 0;
  #bodyBytes = 0;
  #tail = noTail;
  #labelSet: LabelSet | undefined;
  #labelSetNumber = 0;

  /** @param shared in memory that a worker thread can read in place */
  constructor(headroomBytes: number, capacityBytes: number, shared: boolean, labelling = noLabelling) {
    this.#labelling = labelling;
    this.#shared = shared;
    this.headroomBytes = headroomBytes;
    this.bytes = this.#allocate(headroomBytes + capacityBytes);
    this.position = headroomBytes;
  }

  get payloadBytes(): number {
    return this.position - this.headroomBytes;
  }

  get capacityBytes(): number {
    return this.bytes.length - this.headroomBytes;
  }

  get payload(): Buffer {
    return this.bytes.subarray(this.headroomBytes, this.position);
  }

  reset(): void {
    this.position = this.headroomBytes;
    this.recordCount = 0;
    this.valueBytes = 0;
    if (this.hasLabelSets) this.#labelSetNumbers.clear();
  }

  /** Then it must be sent in the codec with labels. */
  get hasLabelSets(): boolean {
    return this.#labelSetNumbers.size > 0;
  }

  /** Undefined also when its labels are written as attributes. */
  get measuredLabelSet(): LabelSet | undefined {
    return this.#labelSet;
  }

  /** Encoded size of the record message itself, which is what the server's record limit counts. */
  get measuredRecordBytes(): number {
    return this.#bodyBytes;
  }

  get measuredAttributeCount(): number {
    return this.#tail.attributeCount;
  }

  /** Bytes of keys and values, as the server's limit counts them. */
  get measuredAttributeBytes(): number {
    return this.#tail.attributeBytes;
  }

  /** Bytes that the record takes in the batch, with its label set when that is new there. */
  measure(record: RecordInput): number {
    if (typeof record === 'string') return this.measureBytes(Buffer.byteLength(record, 'utf8'));
    if (record instanceof Uint8Array) return this.measureBytes(record.length);
    const { value } = record;
    const valueBytes = typeof value === 'string' ? Buffer.byteLength(value, 'utf8') : value.length;
    return this.#measured(valueBytes, encodeTail(record), this.#labelling.shared.with(record.labels));
  }

  /** The same for a record that is a part of a larger buffer. */
  measureBytes(length: number): number {
    return this.#measured(length, noTail, this.#labelling.shared.set);
  }

  /** The same for what `other` measured, when the record goes into this buffer instead. */
  copyMeasure(other: BatchBuffer): number {
    return this.#measured(other.#valueBytes, other.#tail, other.#labelSet);
  }

  add(record: RecordInput): void {
    const value = typeof record === 'string' || record instanceof Uint8Array ? record : record.value;
    const at = this.#begin();
    if (typeof value !== 'string') this.#copy(value, at);
    else if (value.length === this.#valueBytes) this.bytes.latin1Write(value, at);
    else this.bytes.utf8Write(value, at);
    this.#end(at);
  }

  addBytes(source: Buffer, start: number, end: number): void {
    const at = this.#begin();
    if (end - start <= loopBytesMax) {
      const target = this.bytes;
      for (let from = start, to = at; from < end; from += 1, to += 1) target[to] = source[from] as number;
    } else this.#copy(source.subarray(start, end), at);
    this.#end(at);
  }

  /** V8 copies into shared memory byte by byte, unless both sides are aligned alike; `fill` is Node's, and fifteen times as fast. */
  #copy(source: Uint8Array, at: number): void {
    if (this.#shared && source.length > setBytesMax) this.bytes.fill(source, at, at + source.length);
    else this.bytes.set(source, at);
  }

  #measured(valueBytes: number, tail: Tail, labelSet: LabelSet | undefined): number {
    if (labelSet !== undefined && !this.#labelling.hasCodec)
      return this.#measured(valueBytes, withLabels(tail, labelSet), undefined);
    const valueField = valueBytes === 0 ? 0 : 1 + varintBytes(valueBytes) + valueBytes;
    this.#valueBytes = valueBytes;
    this.#tail = tail;
    this.#labelSet = labelSet;
    this.#bodyBytes = valueField + tail.bytes.length;
    if (labelSet === undefined) return fieldBytes(this.#bodyBytes);
    const known = this.#labelSetNumbers.get(labelSet.identity);
    this.#labelSetNumber = known ?? this.#labelSetNumbers.size + 1;
    this.#bodyBytes += 1 + varintBytes(this.#labelSetNumber);
    return fieldBytes(this.#bodyBytes) + (known === undefined ? fieldBytes(labelSet.bytes.length) : 0);
  }

  #addLabelSet({ bytes, identity }: LabelSet): void {
    const needed = this.position + fieldBytes(bytes.length);
    if (needed > this.bytes.length) this.#grow(needed);
    this.position = writeBytesField(this.bytes, this.position, labelSetTag, bytes);
    this.#labelSetNumbers.set(identity, this.#labelSetNumber);
  }

  /** Writes what stands before the value; answers where the value goes. */
  #begin(): number {
    if (this.#labelSet && this.#labelSetNumber > this.#labelSetNumbers.size) this.#addLabelSet(this.#labelSet);
    const needed = this.position + this.#bodyBytes + 12;
    if (needed > this.bytes.length) this.#grow(needed);
    const bytes = this.bytes;
    bytes[this.position] = recordTag;
    let at = writeVarint(bytes, this.position + 1, this.#bodyBytes);
    if (this.#valueBytes > 0) {
      bytes[at] = valueTag;
      at = writeVarint(bytes, at + 1, this.#valueBytes);
    }
    return at;
  }

  #end(valueAt: number): void {
    let at = valueAt + this.#valueBytes;
    const tail = this.#tail.bytes;
    if (tail.length > 0) {
      this.bytes.set(tail, at);
      at += tail.length;
    }
    if (this.#labelSet) {
      this.bytes[at] = labelSetNumberTag;
      at = writeVarint(this.bytes, at + 1, this.#labelSetNumber);
    }
    this.position = at;
    this.recordCount += 1;
    this.valueBytes += this.#valueBytes;
  }

  #grow(neededBytes: number): void {
    const grown = this.#allocate(Math.max(neededBytes, this.bytes.length * 2));
    grown.set(this.bytes.subarray(this.headroomBytes, this.position), this.headroomBytes);
    this.bytes = grown;
  }

  #allocate(size: number): WritableBuffer {
    const memory: Buffer = this.#shared ? Buffer.from(new SharedArrayBuffer(size)) : Buffer.allocUnsafeSlow(size);
    return memory as WritableBuffer;
  }
}

const fieldBytes = (length: number): number => 1 + varintBytes(length) + length;

function withLabels(tail: Tail, { bytes, count, textBytes }: LabelSet): Tail {
  return {
    bytes: tail === noTail ? bytes : Buffer.concat([bytes, tail.bytes]),
    attributeCount: count + tail.attributeCount,
    attributeBytes: textBytes + tail.attributeBytes,
  };
}

/** Timestamp and attributes, which most records lack. */
function encodeTail(record: RecordFields): Tail {
  const { timestampNanos, attributes } = record;
  if (timestampNanos === undefined && attributes === undefined) return noTail;
  const pairs: { key: Buffer; value: Buffer; bodyBytes: number }[] = [];
  let size = timestampNanos === undefined ? 0 : 1 + bigVarintBytes(timestampNanos);
  let attributeBytes = 0;
  for (const [name, text] of Object.entries(attributes ?? {})) {
    const key = Buffer.from(name, 'utf8');
    const value = Buffer.from(text, 'utf8');
    const bodyBytes = 2 + varintBytes(key.length) + key.length + varintBytes(value.length) + value.length;
    pairs.push({ key, value, bodyBytes });
    size += 1 + varintBytes(bodyBytes) + bodyBytes;
    attributeBytes += key.length + value.length;
  }
  const tail = Buffer.allocUnsafe(size);
  let at = 0;
  if (timestampNanos !== undefined) {
    if (BigInt.asIntN(64, timestampNanos) !== timestampNanos)
      throw new RangeError(`timestampNanos is not a signed 64-bit integer: ${timestampNanos}`);
    tail[at] = timestampTag;
    at = writeBigVarint(tail, at + 1, timestampNanos);
  }
  for (const { key, value, bodyBytes } of pairs) {
    tail[at] = attributeTag;
    at = writeVarint(tail, at + 1, bodyBytes);
    at = writeBytesField(tail, at, 0x0a, key);
    at = writeBytesField(tail, at, 0x12, value);
  }
  return { bytes: tail, attributeCount: pairs.length, attributeBytes };
}

function writeBytesField(target: Buffer, position: number, tag: number, bytes: Buffer): number {
  target[position] = tag;
  const at = writeVarint(target, position + 1, bytes.length);
  target.set(bytes, at);
  return at + bytes.length;
}
