/**
 * Cuts windows out of a verified RecordSet with label sets (record-walk.ts has the grammar). Sizes are computed before
 * anything is written, so a window's cost depends on its own size, not on that of the whole batch with labels expanded.
 */
import { labelSetNumberTag, labelSetTag, recordTag } from '../../base/records/tags.js';
import { LogboomError } from '../../base/errors.js';
import { ProtobufError, ProtobufReader } from '../../base/protobuf.js';
import { requireRecordCount } from './record-walk.js';

/**
 * Maximum size of the tag and value of `Record.label_set`. A batch has at most as many label sets as the record limit.
 */
const numberBytesMax = 4;

export class LabelledRecords {
  readonly #bytes: Uint8Array;
  /** The fields of each LabelSet, by its number; none at 0. */
  readonly #sets: Uint8Array[] = [new Uint8Array(0)];
  /** Four offsets per record: start of its fields, start and end of its `label_set`, and end of its fields. */
  readonly #bounds: Uint32Array;
  readonly #setOfRecord: Uint32Array;
  /** Prefix sums of the record sizes. They may exceed 32 bits. */
  readonly #expandedBefore: Float64Array;
  readonly #labelledBefore: Float64Array;

  /** @throws LogboomError DATA_CORRUPT when the bytes do not hold `recordCount` records */
  constructor(bytes: Uint8Array, recordCount: number) {
    this.#bytes = bytes;
    this.#bounds = new Uint32Array(4 * recordCount);
    this.#setOfRecord = new Uint32Array(recordCount);
    this.#expandedBefore = new Float64Array(recordCount + 1);
    this.#labelledBefore = new Float64Array(recordCount + 1);
    let count = 0;
    try {
      const reader = new ProtobufReader(bytes);
      while (reader.next()) {
        if (reader.field === 2) this.#sets.push(reader.bytes());
        else this.#addRecord(count++, reader.message(), reader.position);
      }
    } catch (error) {
      throw new LogboomError('DATA_CORRUPT', `A stored batch cannot be parsed: ${String(error)}`, { cause: error });
    }
    requireRecordCount(count, recordCount);
  }

  /** The exact size of the result of `expanded`. */
  expandedBytes(from: number, to: number): number {
    return (this.#expandedBefore[to] ?? 0) - (this.#expandedBefore[from] ?? 0);
  }

  /** The records `[from, to)` as a plain RecordSet: the labels of each are its first attributes. */
  expanded(from: number, to: number): Uint8Array {
    const out = new Uint8Array(this.expandedBytes(from, to));
    let at = 0;
    for (let index = from; index < to; index++) {
      const labels = this.#labelsOf(index);
      at = writeHead(out, at, recordTag, labels.length + this.#ownBytes(index));
      out.set(labels, at);
      at = this.#copyOwn(index, out, at + labels.length);
    }
    return out;
  }

  /**
   * An upper bound on the size of the result of `labelled`. It counts a label set each time the records switch to it.
   */
  labelledBytesMax(from: number, to: number): number {
    if (to <= from) return 0;
    const first = this.#changesSet(from) ? 0 : this.#setBytes(from);
    return first + (this.#labelledBefore[to] ?? 0) - (this.#labelledBefore[from] ?? 0);
  }

  /** The records `[from, to)` with only the label sets that they use, renumbered. */
  labelled(from: number, to: number): Uint8Array {
    const out = new Uint8Array(this.labelledBytesMax(from, to));
    const numbers = new Map<number, number>([[0, 0]]);
    let at = 0;
    for (let index = from; index < to; index++) {
      const set = this.#setOfRecord[index] ?? 0;
      let number = numbers.get(set);
      if (number === undefined) {
        number = numbers.size;
        numbers.set(set, number);
        const labels = this.#labelsOf(index);
        at = writeHead(out, at, labelSetTag, labels.length);
        out.set(labels, at);
        at += labels.length;
      }
      at = writeHead(out, at, recordTag, this.#ownBytes(index) + (number === 0 ? 0 : headBytes(number)));
      at = this.#copyOwn(index, out, at);
      if (number !== 0) at = writeHead(out, at, labelSetNumberTag, number);
    }
    return out.subarray(0, at);
  }

  #addRecord(index: number, record: ProtobufReader, end: number): void {
    const bounds = this.#bounds;
    bounds[4 * index] = record.position;
    bounds[4 * index + 1] = bounds[4 * index + 2] = bounds[4 * index + 3] = end;
    for (let at = record.position; record.next(); at = record.position) {
      if (record.field !== 4) {
        record.skip();
        continue;
      }
      const set = record.uint32();
      if (set >= this.#sets.length) throw new ProtobufError(`record ${index} names label set ${set}, which is missing`);
      this.#setOfRecord[index] = set;
      bounds[4 * index + 1] = at;
      bounds[4 * index + 2] = record.position;
    }
    const own = this.#ownBytes(index);
    const expanded = fieldBytes(this.#labelsOf(index).length + own);
    const labelled = fieldBytes(own + numberBytesMax) + (this.#changesSet(index) ? this.#setBytes(index) : 0);
    this.#expandedBefore[index + 1] = (this.#expandedBefore[index] ?? 0) + expanded;
    this.#labelledBefore[index + 1] = (this.#labelledBefore[index] ?? 0) + labelled;
  }

  #labelsOf(index: number): Uint8Array {
    return this.#sets[this.#setOfRecord[index] ?? 0] as Uint8Array;
  }

  #changesSet(index: number): boolean {
    return index === 0 || this.#setOfRecord[index] !== this.#setOfRecord[index - 1];
  }

  #setBytes(index: number): number {
    return this.#setOfRecord[index] === 0 ? 0 : fieldBytes(this.#labelsOf(index).length);
  }

  #bound(index: number, which: number): number {
    return this.#bounds[4 * index + which] ?? 0;
  }

  /** The size of a record's fields other than `label_set`. */
  #ownBytes(index: number): number {
    return this.#bound(index, 1) - this.#bound(index, 0) + this.#bound(index, 3) - this.#bound(index, 2);
  }

  #copyOwn(index: number, out: Uint8Array, start: number): number {
    let at = start;
    for (let part = 0; part < 4; part += 2) {
      const from = this.#bound(index, part);
      const to = this.#bound(index, part + 1);
      if (to > from) out.set(this.#bytes.subarray(from, to), at);
      at += to - from;
    }
    return at;
  }
}

/** The size of a one-byte tag plus a varint. */
const headBytes = (value: number): number => 1 + Math.max(1, Math.ceil((32 - Math.clz32(value)) / 7));

const fieldBytes = (length: number): number => headBytes(length) + length;

function writeHead(out: Uint8Array, start: number, tag: number, value: number): number {
  let at = start;
  out[at++] = tag;
  let rest = value;
  for (; rest >= 0x80; rest >>>= 7) out[at++] = (rest & 0x7f) | 0x80;
  out[at++] = rest;
  return at;
}
