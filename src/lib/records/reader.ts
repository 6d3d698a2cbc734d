/** Reads a RecordSet in place. The readers allocate nothing per record, and return ranges of its bytes. */
import { LogboomError, type ErrorFacts } from '../base/errors.js';
import { isUtf8, ProtobufError, skipVarint } from '../base/protobuf.js';
import { FieldCursor } from './cursor.js';
import * as tags from './tags.js';

// V8 folds a module's own constants into hot loops, but not imported ones.
const { recordTag, labelSetTag, valueTag, timestampTag, attributeTag, labelSetNumberTag } = tags;
const { attributeKeyTag, attributeValueTag, tagsOf } = tags;

/** Makes the error for a batch that cannot be read. */
export type ErrorOf = (problem: string, facts?: ErrorFacts) => Error;

export const corruptBatch: ErrorOf = (problem, facts = {}) =>
  new LogboomError('DATA_CORRUPT', `A stored batch cannot be read: ${problem}.`, { facts });

const translated = (error: unknown, errorOf: ErrorOf): unknown =>
  error instanceof ProtobufError ? errorOf(error.message) : error;

const noBytes = Buffer.alloc(0);
const wordValues = 2 ** 32;
/** Two words become a bigint without arithmetic on bigints. */
const int64 = new DataView(new ArrayBuffer(8));

/** `next` finds a record, and `enter` its fields. A field that the record lacks is an empty range. */
export class RecordReader {
  /** The record's place in the batch; -1 before the first. */
  index = -1;
  /** The record has its tag at `tagStart`, and its fields in `[start, end)`. */
  tagStart = 0;
  start = 0;
  end = 0;

  /** The field of the value has its tag at `valueTagStart`. */
  valueTagStart = 0;
  valueStart = 0;
  valueEnd = 0;
  /** The whole field of the timestamp. */
  timestampStart = 0;
  timestampEnd = 0;
  /** This range reaches from the first attribute to the end of the last, and may have other fields between them. */
  attributesStart = 0;
  attributesEnd = 0;
  /** Label sets count from 1, and 0 stands for none. The field that says so is `[numberStart, numberEnd)`. */
  labelSet = 0;
  numberStart = 0;
  numberEnd = 0;
  /** The number of label sets that `next` has passed. */
  labelSetCount = 0;

  readonly #cursor = new FieldCursor(noBytes);
  readonly #errorOf: ErrorOf;
  readonly #setBounds = [0, 0];
  #hasLabelSets = false;
  #recordCount: number | undefined;
  #timestampAt = -1;

  constructor(errorOf = corruptBatch) {
    this.#errorOf = errorOf;
  }

  /**
   * @param hasLabelSets whether the codec is `zstdLabels`; in the others, label sets and their numbers are unknown fields
   * @param recordCount what the batch's header says; `next` throws when it finds otherwise
   */
  open(bytes: Uint8Array, hasLabelSets: boolean, recordCount?: number): this {
    this.#cursor.bytes = bytes;
    this.#hasLabelSets = hasLabelSets;
    this.#recordCount = recordCount;
    this.index = -1;
    this.end = this.labelSetCount = 0;
    return this;
  }

  /** Moves to the next record that is at `indexMin` or later and ends after `offset`. Returns false if there is none. */
  next(indexMin = 0, offset = 0): boolean {
    const cursor = this.#cursor;
    const { length } = cursor.bytes;
    const declared = this.#recordCount;
    let { index } = this;
    try {
      for (let at = this.end; at < length;) {
        const tagStart = at;
        const tag = cursor.tag(at, length);
        if (tag !== recordTag) {
          at = this.#betweenRecords(tag, length);
          continue;
        }
        at = cursor.range(length);
        index += 1;
        if (at <= offset || index < indexMin || (declared !== undefined && index >= declared)) continue;
        this.index = index;
        this.tagStart = tagStart;
        this.start = cursor.position;
        this.end = at;
        return true;
      }
    } catch (error) {
      throw translated(error, this.#errorOf);
    }
    this.index = index;
    this.end = length;
    if (declared === undefined || declared === index + 1) return false;
    const facts = { records: index + 1, records_declared: declared };
    throw this.#errorOf(`it has ${index + 1} records, its header says ${declared}`, facts);
  }

  /** Finds the fields of the current record, or of one that `next` has passed. */
  enter(start = this.start, end = this.end): void {
    const cursor = this.#cursor;
    this.valueTagStart = this.valueStart = this.valueEnd = start;
    this.timestampStart = this.timestampEnd = 0;
    this.numberStart = this.numberEnd = end;
    this.labelSet = this.attributesStart = this.attributesEnd = 0;
    this.#timestampAt = -1;
    try {
      for (let at = start; at < end;) {
        const tag = cursor.tag(at, end);
        if (tag === valueTag) {
          this.valueTagStart = at;
          at = this.valueEnd = cursor.range(end);
          this.valueStart = cursor.position;
        } else if (tag === timestampTag) {
          this.#timestampAt = cursor.position;
          this.timestampStart = at;
          at = this.timestampEnd = skipVarint(cursor.bytes, cursor.position, end);
        } else if (tag === attributeTag) {
          if (this.attributesEnd === 0) this.attributesStart = at;
          at = this.attributesEnd = cursor.range(end);
        } else if (tag === labelSetNumberTag && this.#hasLabelSets) {
          this.numberStart = at;
          this.labelSet = cursor.labelSet(end, this.labelSetCount);
          at = this.numberEnd = cursor.position;
        } else at = cursor.skip(tag, end, this.#hasLabelSets ? tagsOf.labelledRecord : tagsOf.record);
      }
    } catch (error) {
      throw translated(error, this.#errorOf);
    }
  }

  /** A label set's labels are encoded as attributes, in `[labelsStart, labelsEnd)`. */
  labelsStart(labelSet = this.labelSet): number {
    return this.#setBounds[2 * labelSet] ?? 0;
  }

  labelsEnd(labelSet = this.labelSet): number {
    return this.#setBounds[2 * labelSet + 1] ?? 0;
  }

  timestampNanos(): bigint | undefined {
    return this.#loadTimestamp() ? int64.getBigInt64(0, true) : undefined;
  }

  /** Rounds down. The division is done word by word, because the nanoseconds exceed the precision of a number. */
  timestampMs(otherwise: number): number {
    if (!this.#loadTimestamp()) return otherwise;
    const high = int64.getInt32(4, true);
    const upper = Math.floor(high / 1e6);
    return upper * wordValues + Math.floor(((high - upper * 1e6) * wordValues + int64.getUint32(0, true)) / 1e6);
  }

  /** The nanoseconds that `timestampMs` has just rounded away. They are few, so the lower words are enough. */
  nanosAfter(timestampMs: number): number {
    return this.#timestampAt < 0 ? 0 : (int64.getInt32(0, true) - Math.imul(timestampMs, 1e6)) | 0;
  }

  #loadTimestamp(): boolean {
    if (this.#timestampAt < 0) return false;
    const { bytes } = this.#cursor;
    let low = 0;
    let high = 0;
    for (let at = this.#timestampAt, shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
      byte = bytes[at++] ?? 0;
      const bits = byte & 0x7f;
      if (shift < 32) low |= bits << shift;
      else high |= bits << (shift - 32);
      if (shift === 28) high = bits >>> 4;
    }
    int64.setInt32(0, low, true);
    int64.setInt32(4, high, true);
    return true;
  }

  /** Skips a label set or an unknown field, and returns where it ends. */
  #betweenRecords(tag: number, length: number): number {
    const cursor = this.#cursor;
    if (!this.#hasLabelSets) return cursor.skip(tag, length, tagsOf.set);
    if (tag !== labelSetTag) return cursor.skip(tag, length, tagsOf.labelledSet);
    const end = cursor.range(length);
    this.labelSetCount += 1;
    this.#setBounds[2 * this.labelSetCount] = cursor.position;
    this.#setBounds[2 * this.labelSetCount + 1] = end;
    return end;
  }
}

/**
 * Returns where the value starts if the record in `[start, end)` has nothing but a short value, as most have; otherwise
 * -1.
 */
export function soleValueStart(bytes: Uint8Array, start: number, end: number): number {
  if (bytes[start] !== valueTag) return -1;
  let at = start + 2;
  let length = bytes[start + 1] ?? 0;
  if (length >= 0x80) length = (length & 0x7f) | ((bytes[at++] ?? 0) << 7);
  return length < 0x4000 && at + length === end ? at : -1;
}

export interface AttributeVisitor {
  attribute(bytes: Buffer, keyStart: number, keyEnd: number, valueStart: number, valueEnd: number): void;
}

/** One cursor serves all visits, so a visitor must not start another. */
const attributeCursor = new FieldCursor(noBytes);

/** Visits the attributes of a record, or the labels of a label set, in `bytes[start, end)`. */
export function visitAttributes(
  bytes: Buffer,
  start: number,
  end: number,
  visitor: AttributeVisitor,
  errorOf = corruptBatch,
): void {
  const cursor = attributeCursor;
  cursor.bytes = bytes;
  try {
    for (let at = start; at < end;) {
      const outerTag = cursor.tag(at, end);
      if (outerTag !== attributeTag) {
        at = cursor.skip(outerTag, end, tagsOf.labelSet);
        continue;
      }
      const attributeEnd = cursor.range(end);
      let keyStart = 0;
      let keyEnd = 0;
      let valueStart = 0;
      let valueEnd = 0;
      for (at = cursor.position; at < attributeEnd;) {
        const tag = cursor.tag(at, attributeEnd);
        if (tag === attributeKeyTag) {
          at = keyEnd = cursor.range(attributeEnd);
          keyStart = cursor.position;
        } else if (tag === attributeValueTag) {
          at = valueEnd = cursor.range(attributeEnd);
          valueStart = cursor.position;
        } else at = cursor.skip(tag, attributeEnd, tagsOf.attribute);
      }
      visitor.attribute(bytes, keyStart, keyEnd, valueStart, valueEnd);
    }
  } catch (error) {
    throw translated(error, errorOf);
  }
}

/** Decodes what `visitAttributes` visits. */
export function readAttributes(
  bytes: Buffer,
  start: number,
  end: number,
  errorOf?: ErrorOf,
): { key: string; value: string }[] {
  const list = new AttributeList();
  visitAttributes(bytes, start, end, list, errorOf);
  return list.attributes;
}

class AttributeList implements AttributeVisitor {
  readonly attributes: { key: string; value: string }[] = [];

  attribute(bytes: Buffer, keyStart: number, keyEnd: number, valueStart: number, valueEnd: number): void {
    this.attributes.push({ key: textOf(bytes, keyStart, keyEnd), value: textOf(bytes, valueStart, valueEnd) });
  }
}

function textOf(bytes: Buffer, start: number, end: number): string {
  const text = bytes.toString(undefined, start, end);
  if (!text.includes('\ufffd') || isUtf8(bytes, start, end)) return text;
  throw new ProtobufError(`the attribute at byte ${start} is not valid UTF-8`);
}
