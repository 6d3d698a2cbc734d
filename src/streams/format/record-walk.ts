/**
 * Walks the encoded bytes of a RecordSet (proto/logboom/v1/streams.proto) without creating record objects. It validates
 * the records as strictly as decoding would, counts them, finds their offsets, and cuts out windows.
 *
 *     RecordSet  = *( 0x0a length Record / unknown field )
 *     Record     = *( 0x0a length value / 0x10 timestamp / 0x1a length Attribute / unknown field )
 *     Attribute  = *( 0x0a length key / 0x12 length value / unknown field )
 *
 * Lengths and tags are varints. The byte values above are their shortest form, and longer forms are accepted too.
 * Well-formed unknown fields stay in place: one between two records belongs to the window of the record before it.
 *
 * With the codec `zstdLabels`, and only there:
 *
 *     RecordSet  = *( 0x0a length Record / 0x12 length LabelSet )
 *     Record     = as above, with at most one ( 0x20 number of a LabelSet that came before, from 1 )
 *     LabelSet   = *( 0x1a length Attribute )
 *
 * A LabelSet has no unknown fields: its bytes are copied into records, where they would be a value or a timestamp.
 */
import { LogboomError } from '../../base/errors.js';
import { isUtf8, ProtobufError, readVarint32, skipValue, skipVarint, WireType } from '../../base/protobuf.js';
import type { StreamsLimits } from '../common/limits.js';

const lengthDelimited = WireType.lengthDelimited as number;

/** Reads tags and lengths into its own fields, so that the hot loop allocates nothing. */
class FieldCursor {
  readonly bytes: Uint8Array;
  field = 0;
  wireType = 0;
  /** The offset after the tag or length that was read last. */
  position = 0;
  length = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  readTag(at: number, end: number): void {
    const first = this.bytes[at] ?? 0;
    let tag = first;
    if (first < 0x80) this.position = at + 1;
    else {
      tag = readVarint32(this.bytes, at, end);
      if (tag < 0) throw new ProtobufError(`tag at byte ${at} is truncated or not a 32-bit varint`);
      this.position = skipVarint(this.bytes, at, end);
    }
    this.field = tag >>> 3;
    this.wireType = tag & 7;
    if (this.field === 0) throw new ProtobufError(`field number 0 at byte ${at}`);
  }

  /** Reads the length at `position` and checks that this many bytes follow. */
  readLength(end: number): void {
    const bytes = this.bytes;
    const at = this.position;
    const first = at < end ? (bytes[at] ?? 0) : 0x80;
    const second = at + 1 < end ? (bytes[at + 1] ?? 0) : 0x80;
    if (first < 0x80) {
      this.length = first;
      this.position = at + 1;
    } else if (second < 0x80) {
      this.length = (first & 0x7f) | (second << 7);
      this.position = at + 2;
    } else {
      this.length = readVarint32(bytes, at, end);
      if (this.length < 0) throw new ProtobufError(`length at byte ${at} is truncated or not a 32-bit varint`);
      this.position = skipVarint(bytes, at, end);
    }
    if (this.length > end - this.position) {
      throw new ProtobufError(`${this.length} bytes declared at byte ${at}, ${end - this.position} are left`);
    }
  }

  requireWireType(expected: number): void {
    if (this.wireType !== expected) {
      throw new ProtobufError(
        `field ${this.field} before byte ${this.position} has wire type ${this.wireType}, expected ${expected}`,
      );
    }
  }

  skip(end: number): number {
    return skipValue(this.bytes, this.position, end, this.wireType);
  }
}

/** The limits on a record's attributes. */
interface RecordRules extends Pick<StreamsLimits, 'attributesPerRecordMax' | 'attributeBytesPerRecordMax'> {
  /** The number of label sets before the record; undefined if the codec treats `label_set` as an unknown field. */
  labelSets?: number;
}

type WalkLimits = RecordRules & Pick<StreamsLimits, 'recordBytesMax' | 'batchRecordsMax'>;

/**
 * Checks an encoded RecordSet in full and returns its number of records, which may be 0.
 *
 * @throws LogboomError BATCH_MALFORMED, BATCH_TOO_LARGE (too many records), RECORD_TOO_LARGE, ATTRIBUTES_TOO_LARGE; the
 * facts name the index of the record in the batch
 */
export function checkRecordSet(bytes: Uint8Array, limits: WalkLimits): number {
  const cursor = new FieldCursor(bytes);
  const end = bytes.length;
  let count = 0;
  // Includes adjacent unknown fields, because reads return them with the record.
  let recordBytes = 0;
  try {
    for (let at = 0; at < end;) {
      cursor.readTag(at, end);
      if (cursor.field !== 1) {
        const next = cursor.skip(end);
        recordBytes += next - at;
        if (recordBytes > limits.recordBytesMax) throw recordTooLarge(Math.max(0, count - 1), recordBytes, limits);
        at = next;
        continue;
      }
      cursor.requireWireType(lengthDelimited);
      cursor.readLength(end);
      recordBytes = (count === 0 ? recordBytes : 0) + cursor.length;
      if (recordBytes > limits.recordBytesMax) throw recordTooLarge(count, recordBytes, limits);
      if (count === limits.batchRecordsMax) throw tooMany('records', limits);
      at = cursor.position + cursor.length;
      checkRecord(cursor, cursor.position, at, count, limits);
      count += 1;
    }
  } catch (error) {
    throw malformed(error, count);
  }
  return count;
}

/** As `checkRecordSet`, for the codec `zstdLabels`. */
export function checkLabelledRecordSet(bytes: Uint8Array, limits: StreamsLimits): number {
  const cursor = new FieldCursor(bytes);
  const end = bytes.length;
  const rules = {
    attributesPerRecordMax: limits.labelledAttributesPerRecordMax,
    attributeBytesPerRecordMax: limits.recordBytesMax,
    labelSets: 0,
  };
  let count = 0;
  try {
    for (let at = 0; at < end;) {
      cursor.readTag(at, end);
      if (cursor.field > 2) throw new ProtobufError(`field ${cursor.field} is neither a record nor a label set`);
      cursor.requireWireType(lengthDelimited);
      cursor.readLength(end);
      at = cursor.position + cursor.length;
      if (cursor.field === 2) {
        if (rules.labelSets === limits.batchRecordsMax) throw tooMany('label sets', limits);
        rules.labelSets += 1;
        checkLabelSet(cursor, cursor.position, at, rules.labelSets, limits);
        continue;
      }
      if (cursor.length > limits.recordBytesMax) throw recordTooLarge(count, cursor.length, limits);
      if (count === limits.batchRecordsMax) throw tooMany('records', limits);
      checkRecord(cursor, cursor.position, at, count, rules);
      count += 1;
    }
  } catch (error) {
    throw malformed(error, count);
  }
  return count;
}

function checkRecord(cursor: FieldCursor, start: number, end: number, index: number, rules: RecordRules): void {
  let attributes = 0;
  let attributeBytes = 0;
  let hasLabelSet = false;
  for (let at = start; at < end;) {
    cursor.readTag(at, end);
    switch (cursor.field) {
      case 1:
        cursor.requireWireType(lengthDelimited);
        cursor.readLength(end);
        at = cursor.position + cursor.length;
        break;
      case 2:
        cursor.requireWireType(WireType.varint);
        at = skipVarint(cursor.bytes, cursor.position, end);
        break;
      case 3:
        cursor.requireWireType(lengthDelimited);
        cursor.readLength(end);
        at = cursor.position + cursor.length;
        attributes += 1;
        attributeBytes += checkAttribute(cursor, cursor.position, at);
        break;
      default:
        at = cursor.skip(end);
        if (cursor.field !== 4 || rules.labelSets === undefined) break;
        if (hasLabelSet) throw new ProtobufError('label_set occurs twice');
        hasLabelSet = true;
        checkLabelSetNumber(cursor, end, rules.labelSets);
    }
  }
  if (attributes > rules.attributesPerRecordMax) {
    const facts = { record: index, attributes, attributes_max: rules.attributesPerRecordMax };
    throw attributesTooLarge(`Record ${index}`, `${attributes} attributes`, facts);
  }
  if (attributeBytes > rules.attributeBytesPerRecordMax) {
    const facts = { record: index, bytes: attributeBytes, bytes_max: rules.attributeBytesPerRecordMax };
    throw attributesTooLarge(`Record ${index}`, `${attributeBytes} bytes of attributes`, facts);
  }
}

function checkLabelSetNumber(cursor: FieldCursor, end: number, labelSets: number): void {
  cursor.requireWireType(WireType.varint);
  const number = readVarint32(cursor.bytes, cursor.position, end);
  if (number < 0) throw new ProtobufError('label_set is not a 32-bit varint');
  if (number > labelSets) {
    throw new ProtobufError(`label_set is ${number}, and ${labelSets} label sets come before the record`);
  }
}

/** More than a label's tags and lengths need. Any further bytes, such as unknown fields, count as its text. */
const labelFramingBytes = 16;

function checkLabelSet(cursor: FieldCursor, start: number, end: number, number: number, limits: StreamsLimits): void {
  let labels = 0;
  let bytes = 0;
  try {
    for (let at = start; at < end; labels += 1) {
      const labelStart = at;
      cursor.readTag(at, end);
      if (cursor.field !== 3) throw new ProtobufError(`field ${cursor.field} is not a label`);
      cursor.requireWireType(lengthDelimited);
      cursor.readLength(end);
      at = cursor.position + cursor.length;
      bytes += Math.max(checkAttribute(cursor, cursor.position, at), at - labelStart - labelFramingBytes);
    }
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    const message = `Label set ${number} of the batch is malformed: ${error.message}.`;
    throw new LogboomError('BATCH_MALFORMED', message, { facts: { label_set: number }, cause: error });
  }
  if (labels > limits.labelsPerSetMax) {
    const facts = { label_set: number, attributes: labels, attributes_max: limits.labelsPerSetMax };
    throw attributesTooLarge(`Label set ${number}`, `${labels} labels`, facts);
  }
  if (bytes > limits.labelBytesPerSetMax) {
    const facts = { label_set: number, bytes, bytes_max: limits.labelBytesPerSetMax };
    throw attributesTooLarge(`Label set ${number}`, `${bytes} bytes of labels`, facts);
  }
}

/** Checks an Attribute and returns the size of its key and value. */
function checkAttribute(cursor: FieldCursor, start: number, end: number): number {
  let textBytes = 0;
  for (let at = start; at < end;) {
    cursor.readTag(at, end);
    if (cursor.field === 1 || cursor.field === 2) {
      cursor.requireWireType(lengthDelimited);
      cursor.readLength(end);
      at = cursor.position + cursor.length;
      if (!isUtf8(cursor.bytes, cursor.position, at)) {
        throw new ProtobufError(
          `attribute ${cursor.field === 1 ? 'key' : 'value'} at byte ${cursor.position} is not valid UTF-8`,
        );
      }
      textBytes += cursor.length;
    } else at = cursor.skip(end);
  }
  return textBytes;
}

/**
 * Where each record of a checked RecordSet begins: `recordCount` offsets ascending, and the length of the bytes as the
 * last, so that record i lies in `[offsets[i], offsets[i + 1])`. Unknown fields ahead of the first record count to it.
 *
 * @throws LogboomError DATA_CORRUPT when the bytes do not hold `recordCount` records
 */
export function recordOffsets(bytes: Uint8Array, recordCount: number): Uint32Array {
  const offsets = new Uint32Array(recordCount + 1);
  const cursor = new FieldCursor(bytes);
  const end = bytes.length;
  let count = 0;
  try {
    for (let at = 0; at < end;) {
      cursor.readTag(at, end);
      if (cursor.field === 1) {
        if (count < recordCount) offsets[count] = count === 0 ? 0 : at;
        count += 1;
      }
      if (cursor.wireType === lengthDelimited) {
        cursor.readLength(end);
        at = cursor.position + cursor.length;
      } else at = cursor.skip(end);
    }
  } catch (error) {
    throw new LogboomError('DATA_CORRUPT', `A stored batch cannot be parsed: ${String(error)}`, { cause: error });
  }
  requireRecordCount(count, recordCount);
  offsets[recordCount] = end;
  return offsets;
}

/** @throws LogboomError DATA_CORRUPT */
export function requireRecordCount(found: number, declared: number): void {
  if (found === declared) return;
  throw new LogboomError('DATA_CORRUPT', `A stored batch has ${found} records, its header says ${declared}.`, {
    facts: { records: found, records_declared: declared },
  });
}

/** The encoded records `[from, from + count)` as a RecordSet of their own, without copy. */
export function sliceRecords(bytes: Uint8Array, offsets: Uint32Array, from: number, count: number): Uint8Array {
  return bytes.subarray(offsets[from], offsets[from + count]);
}

function malformed(error: unknown, record: number): unknown {
  if (!(error instanceof ProtobufError)) return error;
  return new LogboomError('BATCH_MALFORMED', `Record ${record} of the batch is malformed: ${error.message}.`, {
    facts: { record },
    cause: error,
  });
}

function recordTooLarge(record: number, bytes: number, limits: WalkLimits): LogboomError {
  return new LogboomError(
    'RECORD_TOO_LARGE',
    `Record ${record} of the batch has ${bytes} bytes, the limit is ${limits.recordBytesMax}.`,
    { facts: { record, bytes, bytes_max: limits.recordBytesMax } },
  );
}

function tooMany(what: string, limits: WalkLimits): LogboomError {
  return new LogboomError('BATCH_TOO_LARGE', `The batch has more than ${limits.batchRecordsMax} ${what}; split it.`, {
    facts: { records_max: limits.batchRecordsMax },
  });
}

function attributesTooLarge(who: string, what: string, facts: Record<string, number>): LogboomError {
  const limit = facts['attributes_max'] ?? facts['bytes_max'] ?? 0;
  return new LogboomError('ATTRIBUTES_TOO_LARGE', `${who} of the batch has ${what}, the limit is ${limit}.`, { facts });
}
