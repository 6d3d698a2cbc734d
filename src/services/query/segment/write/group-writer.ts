/** Writes the blocks and the columns of one group. */
import type { Labels } from '../../common/records.js';
import { BlockKeys } from '../../filter/block-keys.js';
import { noFilter, type BloomFilter, type FilterKind } from '../../filter/bloom.js';
import { alphabets } from '../../filter/words.js';
import { readLabels } from '../../records/fields.js';
import type { DraftGroup } from './column-layout.js';
import { Dictionary } from '../dictionary.js';
import type { Block } from '../directory.js';
import { FieldColumns } from './field-columns.js';
import { otherFields } from '../field-list.js';
import type { SegmentFileWriter } from './file-writer.js';
import type { RowRange } from './grouping.js';
import { writeNumberColumn } from '../number-column.js';
import { PartWriter, type Part } from '../part.js';
import { RowView } from '../row-view.js';
import { extremesOf, type SegmentRows } from '../rows.js';
import { firstCode, writeValues } from '../values.js';
import type { WordListWriter } from './word-list-writer.js';

/** The state that all groups of a segment share while it is written. */
export interface SegmentWriteState {
  readonly file: SegmentFileWriter;
  /** The columns of fields, the times and the runs wait here until all groups are written. In derived version 1 it is `file`. */
  readonly staged: SegmentFileWriter;
  readonly rows: SegmentRows;
  readonly order: Uint32Array;
  readonly topic: string;
  readonly fromSeq: number;
  readonly hasText: boolean;
  readonly derivedVersion: number;
  /** The filters of the blocks written so far. */
  readonly filters: Readonly<Record<FilterKind, BloomFilter>>[];
  /** Derived version 1 has no list of words, and no filters of values and letters. */
  readonly words: WordListWriter | undefined;
  /** The attribute names of the groups written so far. The set includes `otherFields` if a group has too many to list. */
  readonly attributeNames: Set<string>;
  /** A block's text is put together here. */
  readonly text: PartWriter;
}

/** The compression ratio that is assumed for labels and attributes when sizing a filter. */
const fieldCompression = 3;
/**
 * The columns of fields whose values are mostly distinct may together take these shares of the group's text. The longer
 * the lines are, the more a column saves.
 */
const optionalShares = { ofSize: 1 / 48, ofStored: 1 / 4 };

export function writeGroup(draft: SegmentWriteState, blocks: readonly RowRange[]): DraftGroup {
  return new GroupWriter(draft, draft.order.subarray(blocks[0]?.from, blocks.at(-1)?.to)).write(blocks);
}

class GroupWriter {
  readonly #draft: SegmentWriteState;
  /** The index of each row's record. */
  readonly #records: Uint32Array;
  readonly #runs = new PartWriter(1024);
  readonly #fields: FieldColumns;
  readonly #view = new RowView();
  #lastMinMs = 0;

  constructor(draft: SegmentWriteState, records: Uint32Array) {
    this.#draft = draft;
    this.#records = records;
    this.#fields = new FieldColumns(records.length, draft.derivedVersion >= 2);
  }

  write(places: readonly RowRange[]): DraftGroup {
    const { file, staged, rows } = this.#draft;
    const records = this.#records;
    const first = places[0]?.from ?? 0;
    const blocks = places.map(({ from, to }) => this.#writeBlock(from - first, to - first));
    const spareBytes = blocks.reduce(
      (sum, { text }) => sum + Math.min(optionalShares.ofSize * text.size, optionalShares.ofStored * text.length),
      0,
    );
    const fields = this.#fields.finish({ store: staged.storeWithin, spareBytes }, file.store);
    for (const [name, column] of fields.attributes)
      if (name !== otherFields || column !== '') this.#draft.attributeNames.add(name);
    const recordsOfBlocks = places.map(({ from, to }) => records.subarray(from - first, to - first));
    const byBlock = (write: (out: PartWriter, own: Uint32Array) => void, target = file): Part =>
      target.store((out) => writeNumberColumn(out, recordsOfBlocks, write));
    const parts = {
      runs: staged.storeBytes(this.#runs.written),
      seqs: byBlock((out, own) => writeDifferences(out, own, (record) => record)),
      times: byBlock((out, own) => writeDifferences(out, own, (record) => rows.times[record] as number), staged),
      nanos: file.store((out) => writePlanes(out, records, rows.nanos)),
      lengths: byBlock((out, own) => own.forEach((record) => out.number(rows.lengths[record] as number))),
      shapes: file.store((out) => writeShapes(out, records, rows)),
    };
    return { blocks, parts, fields };
  }

  #writeBlock(from: number, to: number): Block {
    const { file, rows, fromSeq, hasText, filters, words } = this.#draft;
    const records = this.#records.subarray(from, to);
    const text = this.#joinValues(records);
    const keys = new BlockKeys(text, words?.beginBlock(text));
    this.#view.bytes = text;
    this.#view.end = 0;
    this.#view.forgetAttributes();
    let [runCount, fieldBytes] = [0, 0];
    for (let row = from, end = from; row < to; row = end, runCount += 1) {
      const source = rows.sources[this.#records[row] as number];
      while (end < to && rows.sources[this.#records[end] as number] === source) end += 1;
      fieldBytes += this.#writeRun(row, end, keys);
    }
    const part = hasText ? file.storeBytes(text) : { offset: 0, length: 0, size: text.length, crc: 0 };
    const storedBytes = (hasText ? part.length : text.length) + fieldBytes / fieldCompression;
    const { grams, values } = keys.finish(storedBytes);
    const { alphabet = 0, filter: letters = noFilter } = words?.endBlock(storedBytes) ?? {};
    filters.push({ grams, values, letters });
    const { earliest, latest, lowest, highest } = extremesOf(records, rows);
    return {
      rowCount: to - from,
      runCount,
      fromSeq: fromSeq + lowest,
      toSeq: fromSeq + highest + 1,
      minMs: rows.times[earliest] as number,
      minNanos: rows.nanos[earliest] as number,
      maxMs: rows.times[latest] as number,
      maxNanos: rows.nanos[latest] as number,
      traits: keys.traits,
      grams,
      values,
      letters,
      unlistedAlphabet: keys.isRandom ? alphabets.all : alphabet,
      text: part,
    };
  }

  #joinValues(records: Uint32Array): Buffer {
    const { text, rows } = this.#draft;
    const { contents, batches, starts, lengths } = rows;
    text.reset(0);
    for (let row = 0; row < records.length; row += 1) {
      const record = records[row] as number;
      const start = starts[record] as number;
      text.raw(contents[batches[record] as number] as Buffer, start, start + (lengths[record] as number));
    }
    return text.written;
  }

  /**
   * A run is the rows of one source in a block. Returns the bytes of its labels, and of its attributes where they
   * change.
   */
  #writeRun(from: number, to: number, keys: BlockKeys): number {
    const { rows, topic } = this.#draft;
    const { labelSets, shapeList } = rows;
    const view = this.#view;
    const source = rows.sources[this.#records[from] as number] as number;
    const [labelsStart, labelsEnd] = [labelSets.start(source), labelSets.end(source)];
    view.labels = readLabels(topic, labelSets.content.bytes, labelsStart, labelsEnd);
    keys.addFields(view.labels);
    const textStart = view.end;
    let fieldBytes = labelsEnd - labelsStart;
    let [minMs, maxMs, shape] = [Infinity, -Infinity, -1];
    let attributes: Labels | undefined;
    for (let row = from; row < to; row += 1) {
      const record = this.#records[row] as number;
      const ms = rows.times[record] as number;
      if (ms < minMs) minMs = ms;
      if (ms > maxMs) maxMs = ms;
      view.start = view.end;
      view.end += rows.lengths[record] as number;
      if (rows.shapes[record] !== shape) {
        shape = rows.shapes[record] as number;
        view.setShape(shapeList.content.bytes, shapeList.start(shape), shapeList.end(shape));
      }
      keys.addValue(view.start, view.end);
      if (view.attributes() !== attributes) {
        keys.addFields((attributes = view.attributes()));
        fieldBytes += view.shapeEnd - view.shapeStart;
      }
      this.#fields.add(row, view, keys);
    }
    const runs = this.#runs;
    runs.sized(labelSets.content.bytes, labelsStart, labelsEnd);
    runs.number(to - from);
    runs.number(view.end - textStart);
    runs.signed(minMs - this.#lastMinMs);
    runs.number(maxMs - minMs);
    this.#lastMinMs = minMs;
    return fieldBytes;
  }
}

function writeDifferences(out: PartWriter, records: Uint32Array, valueOf: (record: number) => number): void {
  for (let row = 0, last = 0; row < records.length; row += 1) {
    const value = valueOf(records[row] as number);
    out.signed(value - last);
    last = value;
  }
}

/** Writes the low bytes of all rows, then the middle bytes, then the high bytes, which vary little. */
function writePlanes(out: PartWriter, records: Uint32Array, values: Uint32Array): void {
  const count = records.length;
  out.reserve(3 * count);
  const { bytes, length: start } = out;
  for (let row = 0; row < count; row += 1) {
    const value = values[records[row] as number] as number;
    bytes[start + row] = value;
    bytes[start + count + row] = value >> 8;
    bytes[start + 2 * count + row] = value >> 16;
  }
  out.length += 3 * count;
}

function writeShapes(out: PartWriter, records: Uint32Array, { shapes, shapeList }: SegmentRows): void {
  const own = new Dictionary();
  const codes = new Uint16Array(records.length);
  for (let row = 0, shape = -1, code = 0; row < records.length; row += 1) {
    if (shapes[records[row] as number] !== shape) {
      shape = shapes[records[row] as number] as number;
      code = firstCode + own.add(shapeList.content.bytes, shapeList.start(shape), shapeList.end(shape));
    }
    codes[row] = code;
  }
  writeValues(out, own, codes);
}
