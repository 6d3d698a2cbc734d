/**
 * Validates a RecordSet from a producer, without creating record objects. Every version must accept and refuse the same
 * bytes: all nodes must store and read a batch that one has accepted.
 */
import { LogboomError } from '../base/errors.js';
import { isUtf8, ProtobufError, skipVarint } from '../base/protobuf.js';
import { FieldCursor } from './cursor.js';
import * as tags from './tags.js';

// V8 folds a module's own constants into hot loops, but not imported ones.
const { recordTag, labelSetTag, valueTag, timestampTag, attributeTag, labelSetNumberTag } = tags;
const { attributeKeyTag, attributeValueTag, tagsOf } = tags;

interface RecordRules {
  readonly attributesPerRecordMax: number;
  readonly attributeBytesPerRecordMax: number;
  /** The number of label sets before the record; undefined if the codec treats `label_set` as an unknown field. */
  labelSets?: number;
}

interface Limits extends RecordRules {
  readonly recordBytesMax: number;
  readonly batchRecordsMax: number;
}

interface LabelLimits extends Limits {
  readonly labelledAttributesPerRecordMax: number;
  readonly labelsPerSetMax: number;
  readonly labelBytesPerSetMax: number;
}

/**
 * Checks an encoded RecordSet in full and returns its number of records, which may be 0.
 *
 * @throws LogboomError BATCH_MALFORMED, BATCH_TOO_LARGE (too many records), RECORD_TOO_LARGE, ATTRIBUTES_TOO_LARGE; the
 * facts name the index of the record in the batch
 */
export function checkRecordSet(bytes: Uint8Array, limits: Limits): number {
  const cursor = new FieldCursor(bytes);
  const end = bytes.length;
  let count = 0;
  // The size includes adjacent unknown fields, because reads return them with the record.
  let recordBytes = 0;
  try {
    for (let at = 0; at < end;) {
      const tag = cursor.tag(at, end);
      if (tag !== recordTag) {
        const next = cursor.skip(tag, end, tagsOf.set);
        recordBytes += next - at;
        if (recordBytes > limits.recordBytesMax) throw recordTooLarge(Math.max(0, count - 1), recordBytes, limits);
        at = next;
        continue;
      }
      at = cursor.range(end);
      recordBytes = (count === 0 ? recordBytes : 0) + at - cursor.position;
      if (recordBytes > limits.recordBytesMax) throw recordTooLarge(count, recordBytes, limits);
      if (count === limits.batchRecordsMax) throw tooMany('records', limits);
      checkRecord(cursor, cursor.position, at, count, limits);
      count += 1;
    }
  } catch (error) {
    throw malformed(error, count);
  }
  return count;
}

/** Works like `checkRecordSet`, for the codec `zstdLabels`. */
export function checkLabelledRecordSet(bytes: Uint8Array, limits: LabelLimits): number {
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
      const tag = cursor.tag(at, end);
      if (tag !== recordTag && tag !== labelSetTag) {
        cursor.skip(tag, end, tagsOf.labelledSet);
        throw new ProtobufError(`field ${tag >>> 3} is neither a record nor a label set`);
      }
      at = cursor.range(end);
      if (tag === labelSetTag) {
        if (rules.labelSets === limits.batchRecordsMax) throw tooMany('label sets', limits);
        rules.labelSets += 1;
        checkLabelSet(cursor, cursor.position, at, rules.labelSets, limits);
        continue;
      }
      if (at - cursor.position > limits.recordBytesMax) throw recordTooLarge(count, at - cursor.position, limits);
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
    const tag = cursor.tag(at, end);
    if (tag === valueTag) at = cursor.range(end);
    else if (tag === timestampTag) at = skipVarint(cursor.bytes, cursor.position, end);
    else if (tag === attributeTag) {
      at = cursor.range(end);
      attributes += 1;
      attributeBytes += checkAttribute(cursor, cursor.position, at);
    } else if (rules.labelSets === undefined) at = cursor.skip(tag, end, tagsOf.record);
    else if (tag === labelSetNumberTag) {
      if (hasLabelSet) throw new ProtobufError('label_set occurs twice');
      hasLabelSet = true;
      cursor.labelSet(end, rules.labelSets);
      at = cursor.position;
    } else at = cursor.skip(tag, end, tagsOf.labelledRecord);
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

/**
 * An upper bound on the size of a label's tags and lengths. Any further bytes, such as unknown fields, count as its
 * text.
 */
const labelFramingBytes = 16;

function checkLabelSet(cursor: FieldCursor, start: number, end: number, number: number, limits: LabelLimits): void {
  let labels = 0;
  let bytes = 0;
  try {
    for (let at = start; at < end; labels += 1) {
      const labelStart = at;
      const tag = cursor.tag(at, end);
      if (tag !== attributeTag) {
        cursor.skip(tag, end, tagsOf.labelSet);
        throw new ProtobufError(`field ${tag >>> 3} is not a label`);
      }
      at = cursor.range(end);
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
    const tag = cursor.tag(at, end);
    if (tag === attributeKeyTag || tag === attributeValueTag) {
      at = cursor.range(end);
      if (!isUtf8(cursor.bytes, cursor.position, at)) {
        throw new ProtobufError(
          `attribute ${tag === attributeKeyTag ? 'key' : 'value'} at byte ${cursor.position} is not valid UTF-8`,
        );
      }
      textBytes += at - cursor.position;
    } else at = cursor.skip(tag, end, tagsOf.attribute);
  }
  return textBytes;
}

function malformed(error: unknown, record: number): unknown {
  if (!(error instanceof ProtobufError)) return error;
  return new LogboomError('BATCH_MALFORMED', `Record ${record} of the batch is malformed: ${error.message}.`, {
    facts: { record },
    cause: error,
  });
}

function recordTooLarge(record: number, bytes: number, limits: Limits): LogboomError {
  return new LogboomError(
    'RECORD_TOO_LARGE',
    `Record ${record} of the batch has ${bytes} bytes, the limit is ${limits.recordBytesMax}.`,
    { facts: { record, bytes, bytes_max: limits.recordBytesMax } },
  );
}

function tooMany(what: string, limits: Limits): LogboomError {
  return new LogboomError('BATCH_TOO_LARGE', `The batch has more than ${limits.batchRecordsMax} ${what}; split it.`, {
    facts: { records_max: limits.batchRecordsMax },
  });
}

function attributesTooLarge(who: string, what: string, facts: Record<string, number>): LogboomError {
  const limit = facts['attributes_max'] ?? facts['bytes_max'] ?? 0;
  return new LogboomError('ATTRIBUTES_TOO_LARGE', `${who} of the batch has ${what}, the limit is ${limit}.`, { facts });
}
