/** Turns rows back into batches of the stored form. Runs in a worker thread. */
import { labelSetNumberTag, labelSetTag, recordTag, timestampTag, valueTag } from '../../base/records/tags.js';
import { Codec } from '../../base/ports/compressor.js';
import { bigVarintBytes, varintBytes, writeBigVarint, writeVarint } from '../../base/varint.js';
import { compressZstd } from '../../zstd/sync.js';
import type { Batch } from '../../query/common/records.js';
import { PairEncoder } from './pairs.js';
import type { Row } from './rows.js';

/** A page that takes a part of a batch decompresses all of it. */
const batchBytesMax = 256 * 1024;
/** Less is not worth compressing. */
const compressedBytesMin = 1024;
/** Tags, lengths, a timestamp and a label set's number, at most. */
const rowOverheadBytes = 48;

/** A batch has rows of consecutive seqs and one append time. */
export function batchesOf(rows: readonly Row[]): Batch[] {
  const batches: Batch[] = [];
  const set = new RecordSet();
  let first: Row | undefined;
  for (const row of rows) {
    if (first !== undefined) {
      const follows = row.seq === first.seq + set.count && row.appendTimeMs === first.appendTimeMs;
      if (!follows || set.length + row.line.length > batchBytesMax) batches.push(set.take(first));
    }
    if (set.count === 0) first = row;
    set.add(row);
  }
  if (first !== undefined) batches.push(set.take(first));
  return batches;
}

class RecordSet {
  count = 0;
  length = 0;
  #bytes = Buffer.allocUnsafe(2 * batchBytesMax);
  readonly #pairs = new PairEncoder();
  readonly #labelSets = new Map<Uint8Array, number>();

  add(row: Row): void {
    const { line, nanos } = row;
    const labels = this.#pairs.labelsOf(row);
    const attributes = this.#pairs.attributesOf(row);
    this.#reserve(rowOverheadBytes + line.length + labels.length + attributes.length);
    const number = labels.length === 0 ? 0 : this.#numberOf(labels);
    const valueBytes = 1 + varintBytes(line.length) + line.length;
    const timeBytes = nanos === null ? 0 : 1 + bigVarintBytes(nanos);
    this.#field(recordTag, valueBytes + timeBytes + attributes.length + (number === 0 ? 0 : 1 + varintBytes(number)));
    this.#field(valueTag, line.length);
    this.#append(line);
    if (nanos !== null) {
      this.#bytes[this.length] = timestampTag;
      this.length = writeBigVarint(this.#bytes, this.length + 1, nanos);
    }
    this.#append(attributes);
    if (number !== 0) this.#field(labelSetNumberTag, number);
    this.count += 1;
  }

  /** Leaves it empty. */
  take({ seq, appendTimeMs }: Row): Batch {
    const content = this.#bytes.subarray(0, this.length);
    const plain = this.length < compressedBytesMin ? Codec.none : Codec.zstd;
    const codec = this.#labelSets.size > 0 ? Codec.zstdLabels : plain;
    const payload = codec === Codec.none ? Buffer.from(content) : compressZstd(content);
    const batch = {
      firstSeq: seq,
      recordCount: this.count,
      appendTimeMs,
      codec,
      uncompressedBytes: this.length,
      payload,
    };
    this.count = this.length = 0;
    this.#labelSets.clear();
    return batch;
  }

  #numberOf(labels: Uint8Array): number {
    const known = this.#labelSets.get(labels);
    if (known !== undefined) return known;
    this.#field(labelSetTag, labels.length);
    this.#append(labels);
    return this.#labelSets.set(labels, this.#labelSets.size + 1).size;
  }

  #field(tag: number, value: number): void {
    this.#bytes[this.length] = tag;
    this.length = writeVarint(this.#bytes, this.length + 1, value);
  }

  #append(bytes: Uint8Array): void {
    if (bytes.length > 0) this.#bytes.set(bytes, this.length);
    this.length += bytes.length;
  }

  #reserve(bytes: number): void {
    if (this.length + bytes <= this.#bytes.length) return;
    this.#bytes = Buffer.concat([this.#bytes.subarray(0, this.length)], this.length + bytes);
  }
}
