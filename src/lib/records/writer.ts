/**
 * Writes a RecordSet. The functions write single fields, which callers collect in a buffer before they know a record's
 * size.
 *
 * The same input must give the same bytes in every version, because their CRC distinguishes a repeated append from a
 * conflict.
 */
import { ByteBuffer, fieldBytes, fieldHeadBytesMax, utf8Bytes } from '../base/byte-buffer.js';
import { isUtf8 } from '../base/protobuf.js';
import { varintBytes } from '../base/varint.js';
import { FieldCursor } from './cursor.js';
import { RecordReader } from './reader.js';
import * as tags from './tags.js';

// V8 folds a module's own constants into hot loops, but not imported ones.
const { recordTag, labelSetTag, valueTag, timestampTag, attributeTag, labelSetNumberTag } = tags;
const { attributeKeyTag, attributeValueTag } = tags;

const timestampFieldBytesMax = 11;
/** A bigint becomes two words without arithmetic on bigints. */
const int64 = new DataView(new ArrayBuffer(8));

/** Reserves space for a value and writes its tag and length. The caller then writes the bytes. */
export function beginValue(out: ByteBuffer, valueBytes: number): void {
  out.reserve(fieldHeadBytesMax + valueBytes);
  out.head(valueTag, valueBytes);
}

/** @param nanos a signed 64-bit integer */
export function writeTimestamp(out: ByteBuffer, nanos: bigint): void {
  int64.setBigInt64(0, nanos, true);
  writeTimestampWords(out, int64.getInt32(0, true), int64.getInt32(4, true));
}

export function writeTimestampWords(out: ByteBuffer, low: number, high: number): void {
  out.reserve(timestampFieldBytesMax);
  out.words(timestampTag, low, high);
}

/**
 * Reserves space for an attribute and writes it up to its key. The caller then writes the key, calls
 * `beginAttributeValue`, and writes the value.
 *
 * @param tag the field's tag, in a message other than a record or a label set
 */
export function beginAttribute(out: ByteBuffer, keyBytes: number, valueBytes: number, tag = attributeTag): void {
  out.reserve(3 * fieldHeadBytesMax + keyBytes + valueBytes);
  out.head(tag, fieldBytes(keyBytes) + fieldBytes(valueBytes));
  out.head(attributeKeyTag, keyBytes);
}

export function beginAttributeValue(out: ByteBuffer, valueBytes: number): void {
  out.head(attributeValueTag, valueBytes);
}

export function writeAttribute(
  out: ByteBuffer,
  key: string,
  keyBytes: number,
  value: string,
  valueBytes: number,
  tag?: number,
): void {
  beginAttribute(out, keyBytes, valueBytes, tag);
  out.text(key, keyBytes);
  beginAttributeValue(out, valueBytes);
  out.text(value, valueBytes);
}

/**
 * Bytes that are not UTF-8 become U+FFFD. The function copies as if all were ASCII, and starts over in the rare case
 * that this was wrong.
 */
export function writeBytesAttribute(out: ByteBuffer, key: string, value: Buffer, start: number, end: number): void {
  const before = out.length;
  beginAttribute(out, key.length, end - start);
  const { bytes } = out;
  let at = out.length;
  let keyBits = 0;
  let valueBits = 0;
  for (let from = 0; from < key.length; from += 1) keyBits |= bytes[at++] = key.charCodeAt(from);
  out.length = at;
  beginAttributeValue(out, end - start);
  at = out.length;
  for (let from = start; from < end; from += 1) valueBits |= bytes[at++] = value[from] as number;
  out.length = at;
  if (keyBits < 0x80 && (valueBits < 0x80 || isUtf8(value, start, end))) return;
  out.length = before;
  writeAttributes(out, [[key, value.toString('utf8', start, end)]]);
}

type Pair = readonly [key: string, value: string];

/** Returns the total size of the keys and values, which is the size that limits apply to. */
export function writeAttributes(out: ByteBuffer, pairs: Iterable<Pair>, tag?: number): number {
  let textBytes = 0;
  for (const [key, value] of pairs) {
    const keyBytes = utf8Bytes(key);
    const valueBytes = utf8Bytes(value);
    writeAttribute(out, key, keyBytes, value, valueBytes, tag);
    textBytes += keyBytes + valueBytes;
  }
  return textBytes;
}

/** Replaces the value and the attributes among a record's fields, and keeps its time. `value` must not be a view of them. */
export function replaceContent(fields: ByteBuffer, value: Uint8Array, attributes: Iterable<Pair>): void {
  const cursor = new FieldCursor(fields.bytes);
  timestampField.length = 0;
  for (let at = 0, end = 0; at < fields.length; at = end) {
    const tag = cursor.tag(at, fields.length);
    end = cursor.skip(tag, fields.length, []);
    if (tag !== timestampTag) continue;
    timestampField.length = 0;
    timestampField.copy(fields.bytes, at, end);
  }
  fields.length = 0;
  beginValue(fields, value.length);
  fields.copy(value, 0, value.length);
  fields.reserve(timestampFieldBytesMax);
  fields.append(timestampField);
  writeAttributes(fields, attributes);
}

/** Sorts the pairs by key first, so that a label set has one encoding, and so one shard, whoever sends it. */
export function writeLabels(out: ByteBuffer, pairs: Pair[]): number {
  pairs.sort(([left], [right]) => (left < right ? -1 : left > right ? 1 : 0));
  return writeAttributes(out, pairs);
}

interface WriterOptions {
  /** This much stays free before the records, for the header of a request around them. */
  readonly headroomBytes?: number;
  /** A worker thread can read the bytes in place. */
  readonly isShared?: boolean;
  /** An empty value and the label set number 0 are written, not left out. */
  readonly writesDefaults?: boolean;
}

const timestampField = new ByteBuffer(timestampFieldBytesMax);

/** Collects the records and label sets of one batch in a growing buffer. */
export class RecordSetWriter {
  readonly out: ByteBuffer;
  readonly headroomBytes: number;
  recordCount = 0;
  readonly #writesDefaults: boolean;
  readonly #labelSets = new Map<unknown, { readonly number: number; readonly labels: Uint8Array }>();

  constructor(capacityBytes: number, { headroomBytes = 0, isShared, writesDefaults = false }: WriterOptions = {}) {
    this.out = new ByteBuffer(headroomBytes + capacityBytes, isShared);
    this.out.length = this.headroomBytes = headroomBytes;
    this.#writesDefaults = writesDefaults;
  }

  /** A view that is valid until the next write. */
  get payload(): Buffer {
    return this.out.bytes.subarray(this.headroomBytes, this.out.length);
  }

  get payloadBytes(): number {
    return this.out.length - this.headroomBytes;
  }

  /** A batch with label sets needs the codec `zstdLabels`. */
  get hasLabelSets(): boolean {
    return this.#labelSets.size > 0;
  }

  get labelSetCount(): number {
    return this.#labelSets.size;
  }

  reset(): void {
    this.out.reset(this.headroomBytes);
    this.recordCount = 0;
    if (this.hasLabelSets) this.#labelSets.clear();
  }

  knownLabelSet(identity: unknown): number | undefined {
    return this.#labelSets.get(identity)?.number;
  }

  /** Returns the number by which records refer to the set, and writes the set if its identity is new to this batch. */
  labelSet(labels: Uint8Array, identity: unknown = labels): number {
    const known = this.knownLabelSet(identity);
    if (known !== undefined) return known;
    this.out.reserve(fieldBytes(labels.length));
    this.out.head(labelSetTag, labels.length);
    this.out.copy(labels, 0, labels.length);
    return this.#labelSets.set(identity, { number: this.#labelSets.size + 1, labels }).size;
  }

  /** The size of a record that `write` makes, as the record limit counts it. */
  recordBytes(labelSet: number, valueBytes: number, fieldsBytes: number): number {
    let bytes = fieldsBytes;
    if (valueBytes > 0 || this.#writesDefaults) bytes += 1 + varintBytes(valueBytes) + valueBytes;
    if (labelSet > 0 || this.#writesDefaults) bytes += 1 + varintBytes(labelSet);
    return bytes;
  }

  /** Writes a record: the value `source[start, end)`, the timestamp if any, the encoded `fields`, and the label set's number. */
  write(labelSet: number, source: Uint8Array, start: number, end: number, fields: ByteBuffer, nanos?: bigint): void {
    timestampField.length = 0;
    if (nanos !== undefined) writeTimestamp(timestampField, nanos);
    this.#beginWithValue(labelSet, end - start, timestampField.length + fields.length);
    this.out.copy(source, start, end);
    if (nanos !== undefined) this.out.append(timestampField);
    if (fields.length > 0) this.out.append(fields);
    this.end(labelSet);
  }

  /** Works like `write`, for a value of `textBytes` in UTF-8. */
  writeText(labelSet: number, text: string, textBytes: number, fields: ByteBuffer): void {
    this.#beginWithValue(labelSet, textBytes, fields.length);
    this.out.text(text, textBytes);
    if (fields.length > 0) this.out.append(fields);
    this.end(labelSet);
  }

  /** Writes the records of `other`, with the numbers that their label sets have here. */
  writeAll(other: RecordSetWriter): void {
    const numbers = [0];
    for (const [identity, { labels }] of other.#labelSets) numbers.push(this.labelSet(labels, identity));
    const { payload } = other;
    for (const reader = new RecordReader().open(payload, true); reader.next();) {
      reader.enter();
      const number = numbers[reader.labelSet] as number;
      this.begin(number, reader.numberStart - reader.start);
      this.out.copy(payload, reader.start, reader.numberStart);
      this.end(number);
    }
  }

  /**
   * Reserves space for a record and writes its tag and length. The caller then writes `fieldsBytes` to `out`, and calls
   * `end`.
   */
  begin(labelSet: number, fieldsBytes: number): void {
    const length = fieldsBytes + (labelSet > 0 || this.#writesDefaults ? 1 + varintBytes(labelSet) : 0);
    this.out.reserve(fieldHeadBytesMax + length);
    this.out.head(recordTag, length);
  }

  end(labelSet: number): void {
    if (labelSet > 0 || this.#writesDefaults) this.out.head(labelSetNumberTag, labelSet);
    this.recordCount += 1;
  }

  #beginWithValue(labelSet: number, valueBytes: number, fieldsBytes: number): void {
    const { out } = this;
    const length = this.recordBytes(labelSet, valueBytes, fieldsBytes);
    out.reserve(fieldHeadBytesMax + length);
    out.head(recordTag, length);
    if (valueBytes > 0 || this.#writesDefaults) out.head(valueTag, valueBytes);
  }
}
