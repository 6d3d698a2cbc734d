/** Reads columns of the rows of a segment that may match a log query, within a time slice. */
import { ByteBuffer } from '../../../lib/base/byte-buffer.js';
import { rejected, TextMissing, type BlockRows } from '../columns/block-rows.js';
import { SegmentPeriod } from '../columns/period.js';
import type { SeqRange, TimeRange } from '../common/records.js';
import { recordsIn, shifted } from '../common/spans.js';
import { readTable } from '../segment/batch-table.js';
import { groupRowsMax, type GroupPart } from '../segment/directory.js';
import { catchMissing, FetchedBytes } from '../segment/fetched-bytes.js';
import type { FetchedFile, MissingRanges } from '../../../lib/base/ports/segment-codec.js';
import { withSegmentFile, type SegmentFile } from '../segment/segment-file.js';
import { columnQueriesOf, pipelineOf, type ColumnQuery } from './compiled.js';
import { rowAttributesOf } from './row-attributes.js';
import type { Lines, RowColumns, WantedColumns } from './row-columns.js';
import { scanFailureOf, SegmentBlocks, type ScanFailure } from './segment-blocks.js';
import type { SegmentWork } from './segment-search.js';
import { wantedRangesOf, WantedRecords } from '../common/wanted-records.js';

export interface BlocksInput extends Pick<SegmentWork, 'segment' | 'blocks'> {
  readonly query: string;
  readonly topic: string;
  /** The range must lie within the segment. */
  readonly range: SeqRange;
  readonly time: TimeRange;
  /** The ranges fetched so far, if the segment is read from the repository. */
  readonly fetched?: FetchedFile | undefined;
}

export interface RowsInput extends BlocksInput {
  readonly wanted: WantedColumns;
  /** After this time, the task stops at the end of the current block. */
  readonly budgetMs: number;
}

interface BlocksRead {
  readonly type: 'read';
  /** The numbers of the blocks that remain for another task. */
  readonly left: readonly number[];
  readonly missing: MissingRanges | undefined;
}

export type RowsOutput = (BlocksRead & { readonly rows: readonly RowColumns[] }) | ScanFailure;

/** From this share of a block's text on, it is cheaper to pass all of it on compressed than to pass on the lines alone. */
const wholeTextShare = 1 / 4;

const chosenBuffer = new Uint16Array(groupRowsMax);

/** Calls `visit` for each block that has rows which may match the query, until `budgetMs` has passed. */
export function visitBlocks(
  input: BlocksInput,
  budgetMs: number,
  visit: (rows: BlockRows, file: SegmentFile) => void,
): BlocksRead | ScanFailure {
  const { query, topic, range, time } = input;
  const fetched = input.fetched && new FetchedBytes(input.fetched);
  const read = (file: SegmentFile): BlocksRead => {
    const untilMs = performance.now() + budgetMs;
    const { columns } = columnQueriesOf(query)[0] as ColumnQuery;
    const period = new SegmentPeriod(time);
    const blocks = new SegmentBlocks(file, topic, new WantedRecords(wantedRangesOf(input.segment, range)));
    const pipeline = pipelineOf(query);
    const numbers = input.blocks ?? blocks.select(pipeline, period);
    fetched?.leaveIndex();
    const readBlock = (number: number): void => {
      const rows = blocks.rowsOf(number);
      columns.select(rows, period);
      columns.filterLines(rows, pipeline.requirements.values);
      if (rows.runs.length > 0) visit(rows, file);
    };
    const left = numbers.filter(
      (number, at) => (at > 0 && performance.now() >= untilMs) || catchMissing(() => readBlock(number)) !== undefined,
    );
    blocks.close();
    return { type: 'read', left, missing: fetched?.needed?.missing };
  };
  try {
    return withSegmentFile(input.segment, read, fetched);
  } catch (error) {
    return scanFailureOf(error);
  }
}

export function readSegmentRows(input: RowsInput): RowsOutput {
  const rows: RowColumns[] = [];
  let reader: RowsReader | undefined;
  const output = visitBlocks(input, input.budgetMs, (block, file) =>
    rows.push((reader ??= new RowsReader(file, input)).columnsOf(block)),
  );
  return output.type === 'read' ? { ...output, rows } : output;
}

class RowsReader {
  readonly #file: SegmentFile;
  readonly #input: RowsInput;
  /** The input's range, in the seqs of the file. */
  readonly #range: SeqRange;
  /** The append times, indexed by seq relative to the start of the range. */
  #appendTimesMs: Float64Array | undefined;

  constructor(file: SegmentFile, input: RowsInput) {
    this.#file = file;
    this.#input = input;
    this.#range = shifted(input.range, input.segment.shared?.shift ?? 0);
  }

  columnsOf(rows: BlockRows): RowColumns {
    const { wanted } = this.#input;
    const range = this.#range;
    const { group } = rows;
    const parts: GroupPart[] = wanted.time ? ['seqs', 'times', 'nanos'] : ['seqs'];
    if (wanted.attributes) parts.push(wanted.attributeNames === undefined ? 'shapes' : 'fields');
    if (wanted.line) rows.requireText(parts);
    else group.require(parts);
    const chosen = notRejected(rows);
    const seqs = new Uint32Array(chosen.length);
    const all = group.seqs;
    for (let at = 0; at < seqs.length; at += 1) seqs[at] = (all[chosen[at] as number] as number) - range.fromSeq;
    return {
      seqs,
      times: wanted.time ? timesOf(rows, chosen) : undefined,
      appendTimes: wanted.appendTime ? this.#appendTimesOf(seqs) : undefined,
      lines: wanted.line ? this.#linesOf(rows, chosen) : undefined,
      attributes: wanted.attributes ? rowAttributesOf(group, rows.runs, chosen, wanted.attributeNames) : undefined,
    };
  }

  #appendTimesOf(seqs: Uint32Array): Int32Array {
    const timesMs = (this.#appendTimesMs ??= this.#readAppendTimes());
    const words = new Int32Array(2 * seqs.length);
    for (let at = 0; at < seqs.length; at += 1) setMicros(words, at, timesMs[seqs[at] as number] as number, 0);
    return words;
  }

  #readAppendTimes(): Float64Array {
    const range = this.#range;
    const timesMs = new Float64Array(recordsIn(range));
    const { directory } = this.#file;
    const { firstSeqs, appendTimesMs } = readTable(this.#file.read(directory.headers), directory);
    const placeOf = (batch: number): number => Math.max(0, (firstSeqs[batch] as number) - range.fromSeq);
    appendTimesMs.forEach((ms, batch) => timesMs.fill(ms, placeOf(batch), placeOf(batch + 1)));
    return timesMs;
  }

  #linesOf(rows: BlockRows, chosen: Uint16Array): Lines {
    if (!this.#file.directory.hasText) throw new TextMissing();
    const { textStart, block, group } = rows;
    const all = group.bounds;
    const bounds = new Uint32Array(2 * chosen.length);
    let size = 0;
    for (let at = 0; at < chosen.length; at += 1) {
      const start = all[chosen[at] as number] as number;
      const end = all[(chosen[at] as number) + 1] as number;
      bounds[2 * at] = start - textStart;
      bounds[2 * at + 1] = end - textStart;
      size += end - start;
    }
    // The statement's process must get no text of other topics.
    const isOwn = !this.#file.hasOthers || rows.wanted.hasAll(block);
    if (isOwn && size >= Math.max(block.text.length, wholeTextShare * block.text.size)) {
      // A part whose size is its length is checked, and left as it is stored.
      return { stored: this.#file.bytesOf({ ...block.text, size: block.text.length }), size: block.text.size, bounds };
    }
    const { text } = rows;
    const lines = new ByteBuffer(size);
    for (let at = 0; at < bounds.length; at += 2) {
      const start = lines.length;
      lines.copy(text, bounds[at] as number, bounds[at + 1] as number);
      bounds[at] = start;
      bounds[at + 1] = lines.length;
    }
    return { stored: lines.written, size, bounds };
  }
}

/** Returns the passed and the undecided rows. The array is valid until the next call. */
function notRejected({ runs, states }: BlockRows): Uint16Array {
  let count = 0;
  for (const { from, to } of runs)
    for (let row = from; row < to; row += 1) if (states[row] !== rejected) chosenBuffer[count++] = row;
  return chosenBuffer.subarray(0, count);
}

function timesOf({ group }: BlockRows, chosen: Uint16Array): Int32Array {
  const { times } = group;
  const words = new Int32Array(2 * chosen.length);
  for (let at = 0; at < chosen.length; at += 1) {
    const row = chosen[at] as number;
    setMicros(words, at, times[row] as number, Math.floor(group.nanosAt(row) / 1000));
  }
  return words;
}

/** The sum may exceed 2^53, but the product is exact because 8 divides it. */
function setMicros(words: Int32Array, at: number, ms: number, micros: number): void {
  const whole = 1000 * ms;
  const high = Math.floor(whole / 2 ** 32);
  const low = whole - high * 2 ** 32 + micros;
  words[2 * at] = low;
  words[2 * at + 1] = low < 2 ** 32 ? high : high + 1;
}
