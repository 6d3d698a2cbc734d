/** The columns of one group, each decoded when it is first asked for. All methods throw SegmentUnreadable. */
import { isAscii } from 'node:buffer';
import type { Labels } from '../common/records.js';
import { TrigramSet, trigramSetBytes } from '../filter/trigram-set.js';
import { readLabels } from '../records/fields.js';
import { groupRowsMax, nanosPerMs, type Block, type GroupPart, type RowGroup } from './directory.js';
import {
  columnsNamed,
  fieldListOf,
  listsAttribute,
  otherFields,
  type FieldKind,
  type FieldList,
} from './field-list.js';
import { readOutline, type Outline } from './outline.js';
import { PartReader, unreadable, type Part } from './part.js';
import type { RowView } from './row-view.js';
import { LabelTable, RunLabels } from './run-labels.js';
import { decodeSums } from './scanner/scanner.js';
import type { SegmentFile } from './segment-file.js';
import { readValues, type ByteValues, type StoredColumn } from './values.js';
import { runTotalsOf, type RunTotals } from './source-totals.js';

/** The rows of one source in a block: from `from` up to `to`, counted in the group. */
export interface Run {
  readonly from: number;
  readonly to: number;
  /** The total size of the run's values. */
  readonly bytes: number;
  readonly minMs: number;
  readonly maxMs: number;
  readonly labels: Labels;
  /** The run's encoded labels are `labelBytes[labelsStart, labelsEnd)` of the group. */
  readonly labelsStart: number;
  readonly labelsEnd: number;
}

/** The parts that are needed to build a record, besides the text and the lengths. */
export const recordParts = ['shapes', 'seqs', 'times', 'nanos'] as const;

/** Up to this many runs in a group, their labels are decoded at once, and mostly found in the cache of `readLabels`. */
const decodedRunsMax = 64;
const cachedRunRowsMin = { derived: 2, sealed: 16 };

export class GroupReader {
  readonly rowCount: number;
  /** A larger column of a parser counts as unknown, so that its values are taken from the lines. */
  columnBytesMax = Infinity;
  readonly #file: SegmentFile;
  readonly #group: RowGroup;
  readonly #topic: string;
  /** The first row of each block, and the end of the last. */
  readonly #firstRows = [0];
  #focus: number | undefined;
  #runBytes: Buffer | undefined;
  /** An entry says where a block's runs begin in `labelBytes`, and has the first time of the run before. It is added when the block is reached. */
  readonly #runStarts = [{ position: 0, minMs: 0 }];
  #labels: LabelTable | undefined;
  readonly #runs = new Map<Block, Run[]>();
  #seqs: NumberColumn | undefined;
  #times: NumberColumn | undefined;
  #nanos: Buffer | undefined;
  #bounds: NumberColumn | undefined;
  #shapes: ByteValues | undefined;
  #fields: FieldList | undefined;
  readonly #memory = new ColumnMemory();
  readonly #values = new Map<Part, ByteValues>();

  constructor(file: SegmentFile, group: RowGroup, topic: string) {
    let rows = 0;
    for (const { rowCount } of group.blocks) this.#firstRows.push((rows += rowCount));
    this.rowCount = rows;
    this.#file = file;
    this.#group = group;
    this.#topic = topic;
  }

  /** From now on, `seqs`, `times` and `bounds` need only have the rows of this block. */
  focusOn(block: Block): void {
    this.#focus = this.#group.blocks.indexOf(block);
  }

  /** Calls `PartFile.require` for these columns and other parts. */
  require(names: readonly GroupPart[], ...others: Part[]): void {
    this.#file.require([...names.map((name) => this.#group.parts[name]), ...others]);
  }

  /** A block has at least one run. */
  runsOf(block: Block): readonly Run[] {
    const runs = this.#runs.get(block) ?? this.#cachedRuns(block) ?? this.#readRuns(block);
    this.#runs.set(block, runs);
    return runs;
  }

  get labelBytes(): Buffer {
    return (this.#runBytes ??= this.#read('runs').bytes);
  }

  get seqs(): Float64Array {
    return (this.#seqs ??= this.#readNumbers('seqs', this.#decodeSeqs)).of(this.#focus);
  }

  /** The milliseconds of the event times. */
  get times(): Float64Array {
    return (this.#times ??= this.#readNumbers('times', this.#decodeTimes)).of(this.#focus);
  }

  /** Returns the nanoseconds within the row's millisecond, which few queries need. */
  nanosAt(row: number): number {
    const planes = (this.#nanos ??= this.#read('nanos').raw(3 * this.rowCount));
    const count = this.rowCount;
    const nanos =
      (planes[row] as number) | ((planes[count + row] as number) << 8) | ((planes[2 * count + row] as number) << 16);
    if (nanos >= nanosPerMs) throw unreadable('a row has too many nanoseconds');
    return nanos;
  }

  /** The value of a row is from `bounds[row]` up to `bounds[row + 1]` in the texts of all blocks, one after another. */
  get bounds(): Float64Array {
    return (this.#bounds ??= this.#readNumbers('lengths', this.#decodeBounds)).of(this.#focus);
  }

  get shapes(): ByteValues {
    return (this.#shapes ??= readValues(this.#read('shapes'), this.#memory.codes(this.rowCount)));
  }

  /** Returns the same object for the same field. */
  column(kind: FieldKind, name: string): StoredColumn {
    const columns = this.#fieldList[kind];
    const listed = columns.get(columns.has(name) ? name : otherFields);
    if (typeof listed !== 'object') return listed;
    if (listed.length > this.columnBytesMax && kind !== 'attributes') return undefined;
    if (!this.#file.has(listed)) this.#file.fetchTogether(columnsNamed(this.#file, kind, name));
    return this.#values.get(listed) ?? this.#readValues(listed, this.#file.read(listed));
  }

  /**
   * Returns the trigrams of a JSON column's values, if they are all known and ASCII. The worker keeps them, so that later searches
   * for any word need not decompress the columns that lack it.
   */
  trigramsOf(name: string): TrigramSet | undefined {
    const part = this.#fieldList.json.get(name);
    if (typeof part !== 'object') return undefined;
    return this.#file.decoded(part, trigramSetBytes / Math.max(1, part.size), (input) => {
      const { bytes, hasUnknown } = this.#values.get(part) ?? this.#readValues(part, input);
      return hasUnknown || !isAscii(bytes) ? undefined : new TrigramSet(bytes);
    });
  }

  get outline(): Outline | undefined {
    const { outline } = this.#fieldList;
    return outline && this.#file.decoded(outline, 8, readOutline);
  }

  hasColumn(kind: FieldKind, name: string): boolean {
    return this.#fieldList[kind].has(name);
  }

  mayHaveAttribute(name: string): boolean {
    return listsAttribute(this.#fieldList, name);
  }

  /** Returns undefined if the group has too many fields of the kind to list. */
  fieldNames(kind: FieldKind): string[] | undefined {
    const columns = this.#fieldList[kind];
    return columns.get(otherFields) === '' ? [...columns.keys()].filter((name) => name !== otherFields) : undefined;
  }

  /** Points the view at the row, setting everything except the value. */
  show(view: RowView, run: Run, row: number): void {
    if (this.#nanos === undefined) this.require(recordParts);
    const { codes, bytes, bounds } = this.shapes;
    const shape = codes[row] as number;
    view.seq = this.seqs[row] as number;
    view.ms = this.times[row] as number;
    view.nanos = this.nanosAt(row);
    view.labels = run.labels;
    view.setShape(bytes, bounds[shape] as number, bounds[shape + 1] as number);
  }

  /** Returns the columns' memory to the pool. The reader must not be used afterwards. */
  release(): void {
    this.#memory.release();
  }

  get #fieldList(): FieldList {
    return (this.#fields ??= fieldListOf(this.#file, this.#group));
  }

  #read(part: GroupPart): PartReader {
    return this.#file.read(this.#group.parts[part]);
  }

  #readValues(part: Part, input: PartReader): ByteValues {
    const values = readValues(input, this.#memory.codes(this.rowCount));
    this.#values.set(part, values);
    return values;
  }

  #readNumbers(part: GroupPart, decode: BlockDecoder): NumberColumn {
    const bytes = this.#file.readInto(this.#group.parts[part], (length) => this.#memory.bytes(length));
    return new NumberColumn(
      new PartReader(bytes),
      this.#group.blocks.length,
      this.#memory.numbers(part === 'lengths' ? this.rowCount + 1 : this.rowCount),
      decode,
    );
  }

  readonly #decodeSeqs: BlockDecoder = (input, block, values) => {
    const { fromSeq, toSeq } = this.#file.directory;
    const seqs = values.subarray(this.#firstRows[block], this.#firstRows[block + 1]);
    decodeSums(input, seqs, fromSeq, true);
    for (let row = 0; row < seqs.length; row += 1) {
      const seq = seqs[row] as number;
      if (seq < fromSeq || seq >= toSeq) throw unreadable('a row is outside of its range');
    }
  };

  readonly #decodeTimes: BlockDecoder = (input, block, values) =>
    decodeSums(input, values.subarray(this.#firstRows[block], this.#firstRows[block + 1]), 0, true);

  readonly #decodeBounds: BlockDecoder = (input, block, values) => {
    const from = this.#firstRows[block] as number;
    const to = this.#firstRows[block + 1] as number;
    const { blocks } = this.#group;
    const start = (values[from] = blocks.slice(0, block).reduce((sum, { text }) => sum + text.size, 0));
    decodeSums(input, values.subarray(from + 1, to + 1), start, false);
    if (values[to] !== start + (blocks[block] as Block).text.size)
      throw unreadable('the values do not fill their block');
  };

  /**
   * Most sources are in many files, so their labels are kept decoded, unless the runs are short and so the sources many. A
   * dashboard searches the derived files again and again, and there even the runs of lasting sources are short.
   */
  #cachedRuns(block: Block): Run[] | undefined {
    const runRowsMin = this.#file.hasManyTopics ? cachedRunRowsMin.derived : cachedRunRowsMin.sealed;
    if (runRowsMin * block.runCount > block.rowCount) return undefined;
    const number = this.#group.blocks.indexOf(block);
    const totals = runTotalsOf(this.#file, this.#group, this.#topic)[number] as RunTotals;
    let row = this.#firstRows[number] as number;
    return totals.sources.map((source, at) => ({
      from: row,
      to: (row += totals.records[at] as number),
      bytes: totals.bytes[at] as number,
      minMs: totals.minMs[at] as number,
      maxMs: totals.maxMs[at] as number,
      labels: totals.labelSets.at(source),
      labelsStart: totals.labelStarts[at] as number,
      labelsEnd: totals.labelEnds[at] as number,
    }));
  }

  /**
   * Decodes only one block's labels, because decoding is slow, a group can have a label set per row, and a task may
   * need no other block.
   */
  #readRuns(wanted: Block): Run[] {
    const input = new PartReader(this.labelBytes);
    const runs: Run[] = [];
    const { blocks } = this.#group;
    const starts = this.#runStarts;
    const first = Math.min(blocks.indexOf(wanted), starts.length - 1);
    const table =
      blocks.reduce((sum, { runCount }) => sum + runCount, 0) > decodedRunsMax
        ? (this.#labels ??= new LabelTable(this.#topic, input.bytes))
        : undefined;
    let { minMs } = starts[first] as (typeof starts)[number];
    input.position = starts[first]?.position ?? 0;
    let row = this.#firstRows[first] as number;
    for (let number = first; number < blocks.length; number += 1) {
      const block = blocks[number] as Block;
      const end = row + block.rowCount;
      for (let left = block.runCount; left > 0; left -= 1) {
        const labelsStart = input.skip(input.number());
        const labelsEnd = input.position;
        const from = row;
        row += input.atMost(end - row);
        const bytes = input.number();
        minMs += input.signed();
        const maxMs = minMs + input.number();
        if (block !== wanted) continue;
        const labels = table
          ? new RunLabels(table, labelsStart, labelsEnd)
          : readLabels(this.#topic, input.bytes, labelsStart, labelsEnd);
        runs.push({ from, to: row, bytes, minMs, maxMs, labels, labelsStart, labelsEnd });
      }
      if (row !== end || block.runCount === 0) throw unreadable('the runs do not fill their block');
      starts[number + 1] = { position: input.position, minMs };
      if (block === wanted) break;
    }
    return runs;
  }
}

/** A buffer holds a number for each row, and one more. */
const bufferBytes = 8 * (groupRowsMax + 1);
const spareBuffersMax = 48;
const spare: ArrayBuffer[] = [];

/**
 * A buffer pool for the columns of a group. Allocating new memory would cost more than decoding into it. The returned
 * arrays are not zeroed.
 */
class ColumnMemory {
  readonly #buffers: ArrayBuffer[] = [];

  numbers(length: number): Float64Array {
    return new Float64Array(this.#take(), 0, length);
  }

  codes(length: number): Uint16Array {
    return new Uint16Array(this.#take(), 0, length);
  }

  bytes(length: number): Buffer {
    return length > bufferBytes ? Buffer.allocUnsafe(length) : Buffer.from(this.#take(), 0, length);
  }

  /** None of the returned arrays may be used afterwards. */
  release(): void {
    for (const buffer of this.#buffers.splice(0)) if (spare.length < spareBuffersMax) spare.push(buffer);
  }

  #take(): ArrayBuffer {
    const buffer = spare.pop() ?? new ArrayBuffer(bufferBytes);
    this.#buffers.push(buffer);
    return buffer;
  }
}

/** Sets the values of a block's rows. */
type BlockDecoder = (input: PartReader, block: number, values: Float64Array) => void;

/**
 * A delta-encoded column of numbers. The encoding restarts in each block, so that a search of one block decodes no
 * other.
 */
class NumberColumn {
  readonly #values: Float64Array;
  readonly #decode: BlockDecoder;
  /** The encoded bytes of each block, until it is decoded. */
  readonly #inputs: (Buffer | undefined)[] = [];

  /** @throws SegmentUnreadable */
  constructor(input: PartReader, blockCount: number, values: Float64Array, decode: BlockDecoder) {
    this.#values = values;
    this.#decode = decode;
    while (this.#inputs.length < blockCount) this.#inputs.push(input.sized());
    if (input.left > 0) throw unreadable('a column has more blocks than its group');
  }

  /** Returns the values by row of the group. If a block is given, only its rows are certain to be set. */
  of(block: number | undefined): Float64Array {
    if (block !== undefined) this.#decodeOnce(block);
    else if (this.#inputs.length > 0) {
      this.#inputs.forEach((_, each) => this.#decodeOnce(each));
      this.#inputs.length = 0;
    }
    return this.#values;
  }

  #decodeOnce(block: number): void {
    const input = this.#inputs[block];
    if (input === undefined) return;
    this.#decode(new PartReader(input), block, this.#values);
    this.#inputs[block] = undefined;
  }
}
