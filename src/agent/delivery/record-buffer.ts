import { labelSetNumberTag, labelSetTag, recordTag, timestampTag, valueTag } from '../../base/records/tags.js';
import { bigVarintBytes, varintBytes, writeBigVarint, writeVarint } from '../../base/varint.js';
import { readVarint32, skipVarint } from '../../base/protobuf.js';
import type { LabelSet } from '../../client/append/labels.js';

/** Up to this size a loop is quicker than making a view for a native copy, and leaves no garbage. */
const loopBytesMax = 512;
/** A whole turn fits. Pages that are never written take no memory. */
const capacityBytes = 576 * 1024;
const keptBuffersMax = 12;

const viewOf = (bytes: Buffer): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/**
 * Encodes a `RecordSet` with label sets. Unlike the client's `BatchBuffer` it allocates nothing for a record with labels and
 * attributes, and can take over the records of another buffer. The number of the label set is the last field of every record.
 */
export class RecordBuffer {
  recordCount = 0;
  /** Of the encoding. */
  bytes = 0;
  #buffer: Buffer = Buffer.allocUnsafeSlow(capacityBytes);
  #view = viewOf(this.#buffer);
  #sets: LabelSet[] = [];
  readonly #numbers = new Map<string, number>();
  #source = this.#buffer;
  #sourceView = this.#view;

  get payload(): Buffer {
    return this.#buffer.subarray(0, this.bytes);
  }

  get hasGrown(): boolean {
    return this.#buffer.length > capacityBytes;
  }

  reset(): void {
    this.recordCount = 0;
    this.bytes = 0;
    this.#sets = [];
    this.#numbers.clear();
    this.#source = this.#buffer;
    this.#sourceView = this.#view;
  }

  /** The number that records name the set by. It is written when it is new here. */
  numberOf(set: LabelSet | undefined): number {
    if (set === undefined) return 0;
    const known = this.#numbers.get(set.identity);
    if (known !== undefined) return known;
    this.#begin(labelSetTag, set.bytes.length);
    this.bytes += set.bytes.copy(this.#buffer, this.bytes);
    this.#numbers.set(set.identity, this.#sets.push(set));
    return this.#sets.length;
  }

  /** @param attributes its first `attributeBytes` are encoded attributes */
  add(
    labelSet: number,
    value: Buffer,
    start: number,
    end: number,
    timeNanos: bigint | undefined,
    attributes: DataView,
    attributeBytes: number,
  ): void {
    const valueBytes = end - start;
    const timeBytes = timeNanos === undefined ? 0 : 1 + bigVarintBytes(timeNanos);
    const fieldBytes = 1 + varintBytes(valueBytes) + valueBytes + timeBytes + attributeBytes;
    this.#begin(recordTag, fieldBytes + 1 + varintBytes(labelSet));
    this.#field(valueTag, valueBytes);
    this.#copy(value, start, end);
    if (timeNanos !== undefined) {
      this.#buffer[this.bytes] = timestampTag;
      this.bytes = writeBigVarint(this.#buffer, this.bytes + 1, timeNanos);
    }
    if (attributeBytes > 0) this.#copyWords(attributes, 0, attributeBytes);
    this.#field(labelSetNumberTag, labelSet);
    this.recordCount += 1;
  }

  /** Appends the records of `other`, with the numbers that their label sets have here. */
  addAll(other: RecordBuffer): void {
    const numbers = [0, ...other.#sets.map((set) => this.numberOf(set))];
    const from = other.#buffer;
    for (let at = 0; at < other.bytes;) {
      const isRecord = from[at] === recordTag;
      const start = skipVarint(from, at + 1, other.bytes);
      at = start + readVarint32(from, at + 1, other.bytes);
      if (!isRecord) continue;
      let tagAt = at - 2;
      while ((from[tagAt] as number) >= 0x80) tagAt -= 1;
      const number = numbers[readVarint32(from, tagAt + 1, at)] as number;
      this.#begin(recordTag, tagAt - start + 1 + varintBytes(number));
      this.#copy(from, start, tagAt);
      this.#field(labelSetNumberTag, number);
    }
    this.recordCount += other.recordCount;
  }

  /** Makes room for a field of this length, and writes its head. */
  #begin(tag: number, length: number): void {
    const neededBytes = this.bytes + length + 6;
    if (neededBytes > this.#buffer.length) {
      const grown = Buffer.allocUnsafeSlow(Math.max(neededBytes, 2 * this.#buffer.length));
      this.#buffer.copy(grown, 0, 0, this.bytes);
      this.#buffer = grown;
      this.#view = viewOf(grown);
    }
    this.#field(tag, length);
  }

  #field(tag: number, value: number): void {
    this.#buffer[this.bytes] = tag;
    this.bytes = writeVarint(this.#buffer, this.bytes + 1, value);
  }

  #copy(source: Buffer, start: number, end: number): void {
    if (end - start > loopBytesMax) {
      this.bytes += source.copy(this.#buffer, this.bytes, start, end);
      return;
    }
    if (source !== this.#source) {
      this.#source = source;
      this.#sourceView = viewOf(source);
    }
    this.#copyWords(this.#sourceView, start, end);
  }

  #copyWords(source: DataView, start: number, end: number): void {
    const target = this.#view;
    let from = start;
    let to = this.bytes;
    for (; from + 8 <= end; from += 8, to += 8) {
      target.setInt32(to, source.getInt32(from, true), true);
      target.setInt32(to + 4, source.getInt32(from + 4, true), true);
    }
    for (; from < end; from += 1, to += 1) target.setUint8(to, source.getUint8(from));
    this.bytes = to;
  }
}

export class BufferPool {
  readonly #free: RecordBuffer[] = [];

  take(): RecordBuffer {
    return this.#free.pop() ?? new RecordBuffer();
  }

  /** Nobody may read it any more. */
  give(buffer: RecordBuffer | undefined): void {
    if (buffer === undefined || buffer.hasGrown || this.#free.length === keptBuffersMax) return;
    buffer.reset();
    this.#free.push(buffer);
  }
}
