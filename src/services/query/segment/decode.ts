/** Reconstructs the batches of a segment file with columns, byte for byte. All methods throw SegmentUnreadable. */
import { crc32 } from '@node-rs/crc32';
import { ByteBuffer, fieldHeadBytesMax, scratchAllocator } from '../../../lib/base/byte-buffer.js';
import { headerAt, type BatchTable } from '../../../lib/base/ports/segment-codec.js';
import { returnedSizeOf } from '../../../lib/platform/free-bytes.js';
import { erasedShape, joinRecordSet, type RecordParts } from '../../../lib/records/parts.js';
import type { WholeBatch } from './batch-facts.js';
import { readTable } from './batch-table.js';
import type { Contents, StoredBlock, StoredRowGroup } from './directory.js';
import { findFrames, readBatchFrame } from './frames.js';
import type { PartFile } from './part-file.js';
import { unreadable, type PartReader } from './part.js';
import { erasedPlace, GroupRows, readPlaces, rowBits } from './stored-rows.js';
import { afterTopic } from '../records/fields.js';

/** Decodes all batches of the file. */
export function decodeAllBatches(
  file: PartFile & { readonly directory: Contents; readonly hasManyTopics?: boolean },
  out?: ByteBuffer,
): WholeBatch[] {
  const table = readTable(file.read(file.directory.headers), file.directory);
  const indexes = Array.from(table.lsns, (_, index) => index);
  const contents = new BatchDecoder(file, file.directory, table).decode(file, indexes, {
    hasManyTopics: file.hasManyTopics,
    out,
  });
  let end = 0;
  return indexes.map((index) => {
    const facts = headerAt(table, index);
    return { facts, content: contents.subarray(end, (end += facts.uncompressedBytes)) };
  });
}

/** Returns the text of a block, which need only be valid until the next call. */
export type TextSource = (file: PartFile, block: StoredBlock) => Buffer;

const textBuffer = scratchAllocator();
export const readText: TextSource = (file, { text }) => file.readInto(text, textBuffer);

const rowMask = 2 ** rowBits - 1;

export interface DecodeOptions {
  readonly textOf?: TextSource;
  /** Whether the file's label sets begin with their topic, which is no part of a batch. */
  readonly hasManyTopics?: boolean | undefined;
  /** A buffer to overwrite with the output. Allocating one costs about as much as copying the values. */
  readonly out?: ByteBuffer | undefined;
}

/** The decoder keeps the columns that it has read, and no text. The file need only be open during a call. */
export class BatchDecoder {
  readonly #contents: Contents;
  readonly #table: BatchTable;
  readonly #frames: PartReader;
  readonly #frameStarts: Uint32Array;
  readonly #places: Int32Array;
  readonly #groups: (GroupRows | undefined)[];

  constructor(file: PartFile, contents: Contents, table: BatchTable) {
    if (!contents.hasText) throw unreadable('it has no text');
    this.#contents = contents;
    this.#table = table;
    this.#frames = file.read(contents.frames);
    this.#frameStarts = findFrames(this.#frames, table.lsns.length);
    this.#places = readPlaces(file, contents);
    this.#groups = contents.groups.map(() => undefined);
  }

  /** The memory that the decoder holds. */
  get bytes(): number {
    const own = this.#frames.bytes.length + this.#frameStarts.byteLength + this.#places.byteLength;
    return this.#groups.reduce((sum, group) => sum + (group?.bytes ?? 0), own);
  }

  /**
   * Returns the concatenated RecordSets of the batches. Consecutive records lie in different blocks, so the decoder
   * first writes everything except the values, and then decompresses each needed block once.
   *
   * @param indexes must be distinct
   */
  decode(
    file: PartFile,
    indexes: readonly number[],
    { textOf = readText, out: given, hasManyTopics = false }: DecodeOptions = {},
  ): Buffer {
    const { firstSeqs, uncompressedBytes, contentCrcs } = this.#table;
    const bytes = indexes.reduce((sum, index) => sum + (uncompressedBytes[index] as number), fieldHeadBytesMax);
    const out = given ?? new ByteBuffer(returnedSizeOf(bytes));
    out.reset(0);
    out.reserve(bytes);
    const rows = new RowsBySeq(this.#places, (number) => this.#group(file, number));
    rows.hasManyTopics = hasManyTopics;
    for (const index of indexes) {
      const end = out.length + (uncompressedBytes[index] as number);
      this.#join(file, index, rows, out);
      if (out.length !== end) throw unreadable(`the batch at seq ${firstSeqs[index]} has another size than it says`);
    }
    const { length } = out;
    rows.touched.forEach((touched, number) => {
      const group = this.#contents.groups[number] as StoredRowGroup;
      if (touched) fillValues(out, group, touched, (block) => textOf(file, block));
    });
    let end = 0;
    for (const index of indexes)
      if (crc32(out.bytes.subarray(end, (end += uncompressedBytes[index] as number))) !== contentCrcs[index])
        throw unreadable(`the batch at seq ${firstSeqs[index]} fails its checksum`);
    return out.bytes.subarray(0, length);
  }

  #join(file: PartFile, index: number, rows: RowsBySeq, out: ByteBuffer): void {
    const { firstSeqs } = this.#table;
    const firstSeq = firstSeqs[index] as number;
    this.#frames.position = this.#frameStarts[index] as number;
    const frame = readBatchFrame(this.#frames, (firstSeqs[index + 1] as number) - firstSeq);
    if ('copy' in frame) {
      const copy = file.readInto(frame.copy, textBuffer);
      out.reserve(copy.length);
      out.copy(copy, 0, copy.length);
    } else {
      rows.first = firstSeq - this.#contents.fromSeq;
      joinRecordSet(out, frame, rows, unreadable);
    }
  }

  #group(file: PartFile, number: number): GroupRows {
    return (this.#groups[number] ??= new GroupRows(file, this.#contents.groups[number] as StoredRowGroup));
  }
}

interface TouchedGroup {
  readonly rows: GroupRows;
  /** The output offset of each row's value, or 0 if the row is not needed. */
  readonly targets: Uint32Array;
}

class RowsBySeq implements RecordParts {
  /** The batch's first seq, relative to the segment's first. */
  first = 0;
  hasManyTopics = false;
  valueBytes = 0;
  shapes: Uint8Array = Buffer.alloc(0);
  shapeStart = 0;
  shapeEnd = 0;
  ms = NaN;
  nanos = 0;
  readonly touched: (TouchedGroup | undefined)[] = [];
  readonly #places: Int32Array;
  readonly #rowsOf: (group: number) => GroupRows;
  #group: TouchedGroup | undefined;
  #row = 0;

  constructor(places: Int32Array, rowsOf: (group: number) => GroupRows) {
    this.#places = places;
    this.#rowsOf = rowsOf;
  }

  moveTo(index: number): void {
    const place = this.#places[this.first + index] as number;
    if (place === erasedPlace) return this.#moveToErased();
    const row = (this.#row = place & rowMask);
    const { rows } = (this.#group = this.touched[place >> rowBits] ?? this.#touch(place >> rowBits));
    const { bounds, nanos, rowCount, shapes } = rows;
    const shape = shapes.codes[row] as number;
    this.valueBytes = (bounds[row + 1] as number) - (bounds[row] as number);
    this.shapes = shapes.bytes;
    this.shapeStart = shapes.bounds[shape] as number;
    this.shapeEnd = shapes.bounds[shape + 1] as number;
    this.ms = rows.times[row] as number;
    this.nanos =
      (nanos[row] as number) | ((nanos[rowCount + row] as number) << 8) | ((nanos[2 * rowCount + row] as number) << 16);
  }

  labelBytes(): Uint8Array {
    const { runBytes, runOfRow, labelBounds } = (this.#group as TouchedGroup).rows;
    const run = runOfRow[this.#row] as number;
    const start = labelBounds[2 * run] as number;
    return runBytes.subarray(this.hasManyTopics ? afterTopic(runBytes, start) : start, labelBounds[2 * run + 1]);
  }

  placeValue(at: number): void {
    (this.#group as TouchedGroup).targets[this.#row] = at;
  }

  #moveToErased(): void {
    this.shapes = erasedShape;
    this.shapeEnd = erasedShape.length;
    this.shapeStart = this.valueBytes = this.ms = this.nanos = 0;
  }

  #touch(number: number): TouchedGroup {
    const rows = this.#rowsOf(number);
    return (this.touched[number] = { rows, targets: new Uint32Array(rows.rowCount) });
  }
}

function fillValues(
  out: ByteBuffer,
  { blocks }: StoredRowGroup,
  { rows: { bounds }, targets }: TouchedGroup,
  textOf: (block: StoredBlock) => Buffer,
): void {
  let end = 0;
  for (const block of blocks) {
    let row = end;
    const textStart = bounds[row] as number;
    for (end += block.rowCount; row < end && targets[row] === 0;) row += 1;
    if (row < end) copyValues(out, textOf(block), textStart, bounds.subarray(row, end + 1), targets.subarray(row, end));
  }
}

function copyValues(out: ByteBuffer, text: Buffer, textStart: number, bounds: Uint32Array, targets: Uint32Array): void {
  // Within one memory, a native copy needs no view for each value.
  const memory = text.buffer === out.bytes.buffer ? new Uint8Array(text.buffer) : undefined;
  const outOffset = out.bytes.byteOffset;
  const shift = (memory === undefined ? 0 : text.byteOffset) - textStart;
  for (let row = 0; row < targets.length; row += 1) {
    if ((out.length = targets[row] as number) === 0) continue;
    const start = (bounds[row] as number) + shift;
    const end = (bounds[row + 1] as number) + shift;
    if (memory === undefined) out.copy(text, start, end);
    else memory.copyWithin(outOffset + out.length, start, end);
  }
}
