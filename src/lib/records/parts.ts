/**
 * Takes a RecordSet apart, and puts it together again byte for byte.
 *
 * A record is its value, its timestamp, its label set and its _shape_: all its other bytes, with the places where those three
 * fields stood. Most records of a source have the same shape. A shape is one byte with the kinds of its holes in their order, two
 * bits each from the lowest; a varint for each hole, which counts the other bytes before it; and those other bytes.
 */
import { ByteBuffer, fieldBytes, fieldHeadBytesMax } from '../base/byte-buffer.js';
import { readVarint, varintBytes, varintBytesMax, writeVarint } from '../base/varint.js';
import { RecordReader, type ErrorOf } from './reader.js';
import { erasedFields, labelSetNumberTag, labelSetTag, recordTag, timestampTag, valueTag } from './tags.js';

const hole = { value: 1, timestamp: 2, number: 3 } as const;
const holesMax = 3;
/**
 * An unused label set may take only two bytes but costs an object in a frame, so a frame allows one per this many
 * bytes.
 */
const bytesPerUnusedSet = 64;
const unusedSetsFree = 4;

/** The parts of a RecordSet that surround its records. */
export interface RecordSetFrame {
  readonly labelSets: readonly FramedLabelSet[];
  /** Pairs of a label set's number, and how many records in a row have it. */
  readonly numbers: readonly number[];
}

export interface FramedLabelSet {
  readonly recordsBefore: number;
  /** The encoded labels, which are kept here only if no record uses the set. */
  readonly labels?: Uint8Array | undefined;
}

export class RecordSetSplitter {
  /** The reader is positioned at the record that `next` found. */
  readonly reader = new RecordReader();
  readonly shape = new ByteBuffer(256);
  #bytes: Uint8Array = new Uint8Array(0);
  #isExact = true;
  #end = 0;
  #recordsBefore: number[] = [];
  #numbers: number[] = [];
  /** Each hole has three numbers: its kind, its start and its end. */
  readonly #holes = new Int32Array(3 * holesMax);
  #holeCount = 0;

  open(bytes: Uint8Array, hasLabelSets: boolean, recordCount: number): void {
    this.reader.open(bytes, hasLabelSets, recordCount);
    this.#bytes = bytes;
    this.#isExact = true;
    this.#end = 0;
    this.#recordsBefore = [];
    this.#numbers = [];
  }

  next(): boolean {
    const { reader } = this;
    if (!reader.next()) {
      this.#passLabelSets(reader.index + 1, this.#bytes.length);
      return false;
    }
    this.#passLabelSets(reader.index, reader.tagStart);
    this.#end = reader.end;
    this.#isExact &&= reader.end - reader.tagStart === fieldBytes(reader.end - reader.start);
    reader.enter();
    const numbers = this.#numbers;
    if (numbers.length > 0 && numbers[numbers.length - 2] === reader.labelSet)
      (numbers[numbers.length - 1] as number)++;
    else numbers.push(reader.labelSet, 1);
    this.#findHoles();
    this.#writeShape();
    return true;
  }

  /**
   * Must be called after the last record. Returns undefined if the parts would not reproduce the bytes (padded varints,
   * or fields between records), or if there are too many unused label sets.
   */
  frame(): RecordSetFrame | undefined {
    if (!this.#isExact) return undefined;
    const { reader } = this;
    const isUsed = new Array<boolean>(this.#recordsBefore.length + 1).fill(false);
    for (let at = 0; at < this.#numbers.length; at += 2) isUsed[this.#numbers[at] as number] = true;
    const unused = isUsed.reduce((count, is, number) => count + Number(!is && number > 0), 0);
    if (unused > unusedSetsFree + this.#bytes.length / bytesPerUnusedSet) return undefined;
    const labelSets = this.#recordsBefore.map((recordsBefore, at) => ({
      recordsBefore,
      labels: isUsed[at + 1] ? undefined : this.#bytes.subarray(reader.labelsStart(at + 1), reader.labelsEnd(at + 1)),
    }));
    return { labelSets, numbers: this.#numbers };
  }

  #passLabelSets(recordsBefore: number, until: number): void {
    const { reader } = this;
    let end = this.#end;
    while (this.#recordsBefore.length < reader.labelSetCount) {
      const number = this.#recordsBefore.push(recordsBefore);
      end += fieldBytes(reader.labelsEnd(number) - reader.labelsStart(number));
    }
    this.#isExact &&= end === until;
  }

  #findHoles(): void {
    const { valueTagStart, valueStart, valueEnd, timestampStart, timestampEnd, numberStart, numberEnd } = this.reader;
    this.#holeCount = 0;
    if (valueEnd > valueTagStart) {
      this.#addHole(hole.value, valueTagStart, valueEnd);
      this.#isExact &&= valueEnd - valueTagStart === fieldBytes(valueEnd - valueStart);
    }
    if (timestampEnd > timestampStart) {
      this.#addHole(hole.timestamp, timestampStart, timestampEnd);
      this.#isExact &&= isShortestTimestamp(this.#bytes, timestampStart, timestampEnd);
    }
    if (numberEnd > numberStart) {
      this.#addHole(hole.number, numberStart, numberEnd);
      this.#isExact &&= numberEnd - numberStart === 1 + varintBytes(this.reader.labelSet);
    }
  }

  /** Keeps the holes in the order of their places. */
  #addHole(kind: number, start: number, end: number): void {
    const holes = this.#holes;
    let at = 3 * this.#holeCount++;
    for (; at > 0 && (holes[at - 2] as number) > start; at -= 3) {
      holes[at] = holes[at - 3] as number;
      holes[at + 1] = holes[at - 2] as number;
      holes[at + 2] = holes[at - 1] as number;
    }
    holes[at] = kind;
    holes[at + 1] = start;
    holes[at + 2] = end;
  }

  #writeShape(): void {
    const { shape, reader } = this;
    const holes = this.#holes;
    const count = this.#holeCount;
    shape.length = 0;
    shape.reserve(1 + holesMax * varintBytesMax);
    let kinds = 0;
    let cut = reader.start;
    shape.length = 1;
    for (let index = 0; index < count; index += 1) {
      kinds |= (holes[3 * index] as number) << (2 * index);
      shape.length = writeVarint(shape.bytes, shape.length, (holes[3 * index + 1] as number) - cut);
      cut += (holes[3 * index + 2] as number) - (holes[3 * index + 1] as number);
    }
    shape.bytes[0] = kinds;
    if (cut === reader.end) return;
    shape.reserve(reader.end - cut);
    let from = reader.start;
    for (let index = 0; index < count; index += 1) {
      shape.copy(this.#bytes, from, holes[3 * index + 1] as number);
      from = holes[3 * index + 2] as number;
    }
    shape.copy(this.#bytes, from, reader.end);
  }
}

function isShortestTimestamp(bytes: Uint8Array, start: number, end: number): boolean {
  const last = bytes[end - 1];
  if ((bytes[start] as number) >= 0x80) return false;
  return end - start === 11 ? last === 1 : end - start === 2 || last !== 0;
}

/**
 * Returns where the other bytes of the shape at `start` begin. `visitAttributes` reads the record's attributes from
 * there to its end.
 */
export function shapeFieldsStart(bytes: Uint8Array, start: number): number {
  let at = start + 1;
  for (let kinds = bytes[start] ?? 0; kinds !== 0; kinds >>= 2) while ((bytes[at++] ?? 0) >= 0x80);
  return at;
}

/** An erased record has no holes, so its shape is the whole record. */
export const erasedShape: Uint8Array = Buffer.from([0, ...erasedFields]);

/** The parts of one record at a time. */
export interface RecordParts {
  /** Moves to the record at an index of the batch. */
  moveTo(index: number): void;
  readonly valueBytes: number;
  /** The shape is `shapes[shapeStart, shapeEnd)`. */
  readonly shapes: Uint8Array;
  readonly shapeStart: number;
  readonly shapeEnd: number;
  /** The timestamp is these milliseconds and the nanoseconds after them. */
  readonly ms: number;
  readonly nanos: number;
  /** Returns the record's labels, encoded as in a label set. */
  labelBytes(): Uint8Array;
  /** Receives the offset in the output at which the record's value belongs. */
  placeValue(at: number): void;
}

/**
 * Appends the RecordSet to `out`, with a gap for each value. The caller fills them, in whatever order it has the values.
 *
 * @param errorOf makes the error for parts that do not fit together
 */
export function joinRecordSet(
  out: ByteBuffer,
  { labelSets, numbers }: RecordSetFrame,
  parts: RecordParts,
  errorOf: ErrorOf,
): void {
  const firstRecords = new Array<number | undefined>(labelSets.length + 1);
  for (let at = 0, index = 0; at < numbers.length; index += numbers[at + 1] as number, at += 2) {
    if ((numbers[at] as number) > labelSets.length) throw errorOf('a record has a label set that is not there');
    firstRecords[numbers[at] as number] ??= index;
  }
  let written = 0;
  const writeLabelSets = (recordsBefore: number): void => {
    for (let set = labelSets[written]; set?.recordsBefore === recordsBefore; set = labelSets[written]) {
      const first = firstRecords[++written];
      if (first !== undefined) parts.moveTo(first);
      const labels = first === undefined ? set.labels : parts.labelBytes();
      if (labels === undefined) throw errorOf(`label set ${written} has no labels`);
      out.reserve(fieldBytes(labels.length));
      out.head(labelSetTag, labels.length);
      out.copy(labels, 0, labels.length);
    }
  };
  let index = 0;
  for (let at = 0; at < numbers.length; at += 2) {
    for (const end = index + (numbers[at + 1] as number); index < end; index += 1) {
      if (written < labelSets.length && labelSets[written]?.recordsBefore === index) writeLabelSets(index);
      parts.moveTo(index);
      writeRecord(out, parts, numbers[at] as number, errorOf);
    }
  }
  writeLabelSets(index);
}

function writeRecord(out: ByteBuffer, parts: RecordParts, labelSet: number, errorOf: ErrorOf): void {
  const { shapes, shapeStart, shapeEnd, valueBytes, ms, nanos } = parts;
  // The product is too large to be exact, but it is off by far less than the higher word's unit.
  const low = (Math.imul(ms, 1e6) + nanos) >>> 0;
  const high = Math.round((ms * 1e6 + nanos - low) / 2 ** 32);
  const fieldsStart = shapeFieldsStart(shapes, shapeStart);
  let bytes = shapeEnd - fieldsStart;
  if (bytes < 0) throw errorOf('a shape is cut short');
  for (let kinds = shapes[shapeStart] as number; kinds !== 0; kinds >>= 2) {
    if ((kinds & 3) === hole.timestamp) bytes += 1 + wordsBytes(low, high);
    else bytes += (kinds & 3) === hole.number ? 1 + varintBytes(labelSet) : fieldBytes(valueBytes);
  }
  out.reserve(fieldHeadBytesMax + bytes);
  out.head(recordTag, bytes);
  let from = fieldsStart;
  for (let kinds = shapes[shapeStart] as number, at = shapeStart + 1; kinds !== 0; kinds >>= 2) {
    // Most shapes have nothing but holes.
    if (fieldsStart < shapeEnd) {
      const before = readVarint(shapes, at, errorOf);
      const to = fieldsStart + before;
      if (to < from || to > shapeEnd) throw errorOf('a shape has a hole outside of it');
      if (to > from) out.copy(shapes, from, to);
      from = to;
      at += varintBytes(before);
    }
    if ((kinds & 3) === hole.timestamp) out.words(timestampTag, low, high);
    else if ((kinds & 3) === hole.number) out.head(labelSetNumberTag, labelSet);
    else {
      out.head(valueTag, valueBytes);
      parts.placeValue(out.length);
      out.length += valueBytes;
    }
  }
  if (shapeEnd > from) out.copy(shapes, from, shapeEnd);
}

/** Returns the varint size of a 64-bit integer that is given as two words. */
const wordsBytes = (low: number, high: number): number =>
  high === 0 ? varintBytes(low) : ((70 - Math.clz32(high)) / 7) | 0;
