/** Reads columns of the rows of a segment that may match a log query, within a time slice. */
import { ByteBuffer } from '../../../lib/base/byte-buffer.js';
import { passed, TextMissing, unsure, type BlockRows } from '../columns/block-rows.js';
import { SegmentPeriod } from '../columns/period.js';
import type { SeqRange, TimeRange } from '../common/records.js';
import { recordsIn, shifted } from '../common/spans.js';
import { readTable } from '../segment/batch-table.js';
import { groupRowsMax, type GroupPart } from '../segment/directory.js';
import { catchMissing, FetchedBytes } from '../segment/fetched-bytes.js';
import type { FetchedFile, MissingRanges } from '../../../lib/base/ports/segment-codec.js';
import { codeCounts, findState } from '../segment/scanner/scanner.js';
import { withSegmentFile, type SegmentFile } from '../segment/segment-file.js';
import { pipelineOf } from './compiled.js';
import { summaryOf } from '../segment/summary.js';
import { selectRows } from './inputs/flat-fields.js';
import { idAt, type InputReader, type RunIds } from './inputs/input-reader.js';
import { readerOf } from './inputs/readers.js';
import { RowGroups } from './inputs/row-groups.js';
import { SummaryCounter } from './merged-summaries.js';
import { rowAttributesOf } from './row-attributes.js';
import { setMicros, type Lines, type Reduction, type RowColumns, type WantedColumns } from './row-columns.js';
import { scanFailureOf, SegmentBlocks, type ScanFailure } from './segment-blocks.js';
import type { SegmentWork } from './segment-search.js';
import { SourceFilter } from './source-verdicts.js';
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
  /** A task that makes groups goes on with these local segments while it has time. */
  readonly following?: readonly Pick<BlocksInput, 'segment' | 'range'>[] | undefined;
}

interface BlocksRead {
  readonly type: 'read';
  /** The numbers of the blocks that remain for another task. */
  readonly left: readonly number[];
  readonly missing: MissingRanges | undefined;
}

interface RowsRead extends BlocksRead {
  readonly rows: readonly RowColumns[];
  /** The number of following segments that were begun. The blocks that are left belong to the last one. */
  readonly followed: number;
  /** The number of blocks that had rows to look at. */
  readonly blocksRead: number;
}

export type RowsOutput = RowsRead | ScanFailure;

/** From this share of a block's text on, it is cheaper to pass all of it on compressed than to pass on the lines alone. */
const wholeTextShare = 1 / 4;

const wholeRead: BlocksRead = { type: 'read', left: [], missing: undefined };

const chosenBuffer = new Uint16Array(groupRowsMax);

/**
 * Calls `visit` for each block whose columns leave rows which may match the query, until `budgetMs` has passed. The visitor
 * may reject further rows with `filterLines`, which can read the block's text.
 *
 * @param groups count the segment by its summary, if they can
 */
export function visitBlocks(
  input: BlocksInput,
  budgetMs: number,
  visit: (rows: BlockRows, filterLines: () => void, file: SegmentFile) => void,
  groups?: RowGroups,
): BlocksRead | ScanFailure {
  const { query, topic, range, time } = input;
  const fetched = input.fetched && new FetchedBytes(input.fetched);
  const read = (file: SegmentFile): BlocksRead => {
    const untilMs = performance.now() + budgetMs;
    const period = new SegmentPeriod(time);
    const blocks = new SegmentBlocks(file, topic, new WantedRecords(wantedRangesOf(input.segment, range)));
    const pipeline = pipelineOf(query);
    const isWhole = input.blocks === undefined && blocks.wanted.hasAll(file.directory);
    if (isWhole && groups?.mayUseSummaries === true && pipeline.requirements.literals.length === 0) {
      const summary = summaryOf(file, blocks.topic);
      if (summary && groups.addSummary(summary, pipeline, period)) return wholeRead;
    }
    if (fetched && input.blocks === undefined && new SourceFilter(pipeline).rulesOut(file, topic)) return wholeRead;
    const numbers = input.blocks ?? blocks.select(pipeline, period);
    fetched?.leaveIndex();
    const readBlock = (number: number): void => {
      const rows = blocks.rowsOf(number, groups !== undefined && fetched === undefined);
      const filterLines = selectRows(rows, query, period);
      if (rows.runs.length > 0) visit(rows, filterLines, file);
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
  const { reduction, time } = input.wanted;
  // A metric query that was interrupted has left its counts there.
  codeCounts.fill(0);
  const groups = reduction?.grouping && new RowGroups(reduction.inputs, reduction.grouping, time);
  const untilMs = performance.now() + input.budgetMs;
  const rows: RowColumns[] = [];
  const { following = [] } = input;
  const counter = groups && following.length > 0 ? new SummaryCounter(input, reduction, groups) : undefined;
  let blocksRead = 0;
  for (let followed = 0, current = input; ; followed += 1) {
    let reader: RowsReader | undefined;
    const visit = (block: BlockRows, filterLines: () => void, file: SegmentFile): void => {
      blocksRead += 1;
      rows.push(...(reader ??= new RowsReader(file, current, groups)).read(block, filterLines));
    };
    const mayCount = counter !== undefined && current.blocks === undefined;
    const counted = mayCount ? counter.count([current, ...following.slice(followed)], untilMs) : 0;
    const output = counted > 0 ? wholeRead : visitBlocks(current, untilMs - performance.now(), visit, groups);
    if (output.type !== 'read') return output;
    followed += Math.max(0, counted - 1);
    const next = following[followed];
    if (next === undefined || output.left.length > 0 || performance.now() >= untilMs) {
      const grouped = groups?.finish();
      return { ...output, followed, blocksRead, rows: grouped?.weights?.length ? [...rows, grouped] : rows };
    }
    current = { ...input, ...next, blocks: undefined };
  }
}

class RowsReader {
  readonly #file: SegmentFile;
  readonly #input: RowsInput;
  readonly #groups: RowGroups | undefined;
  /** The input's range, in the seqs of the file. */
  readonly #range: SeqRange;
  /** The append times, indexed by seq relative to the start of the range. */
  #appendTimesMs: Float64Array | undefined;

  constructor(file: SegmentFile, input: RowsInput, groups: RowGroups | undefined) {
    this.#file = file;
    this.#groups = groups;
    this.#input = input;
    this.#range = shifted(input.range, input.segment.shared?.shift ?? 0);
  }

  /** Returns the rows of the block that have not gone into groups. */
  read(rows: BlockRows, filterLines: () => void): RowColumns[] {
    const { wanted } = this.#input;
    const { reduction } = wanted;
    if (reduction !== undefined && this.#groups !== undefined)
      return this.#group(rows, filterLines, reduction, this.#groups);
    filterLines();
    if (reduction === undefined || rows.runs.length === 0) {
      for (const run of rows.runs) rows.change(run, passed, unsure);
      return this.#wholeRowsOf(rows);
    }
    const readers = reduction.inputs.map(readerOf);
    const ids = idsOf(rows, readers);
    const whole = this.#wholeRowsOf(rows);
    const chosen = rowsIn(rows, passed);
    if (chosen.length === 0) return whole;
    const inputs = readers.map((reader, at) => reader.valuesOf(chosenIds(rows, chosen, ids[at] ?? [])));
    const { line, attributes } = reduction.kept;
    const kept = { ...wanted, line: wanted.line && line, attributes: wanted.attributes && attributes };
    return [...whole, { ...this.#columnsOf(rows, chosen, kept), inputs }];
  }

  #group(rows: BlockRows, filterLines: () => void, { inputs }: Reduction, groups: RowGroups): RowColumns[] {
    // DuckDB applies every condition anyway, so the text is not searched if the stored columns give all inputs.
    const testsLines = inputs.some(({ kind }) => kind === 'test' || kind === 'search');
    let ids = testsLines ? undefined : idsOf(rows, groups.readers);
    let whole: RowColumns[] = [];
    if (ids === undefined || rows.runs.some((run) => rows.hasUnsureIn(run))) {
      filterLines();
      if (rows.runs.length === 0) return [];
      ids = idsOf(rows, groups.readers);
      whole = this.#wholeRowsOf(rows);
    }
    groups.addBlock(rows, ids);
    return whole;
  }

  #wholeRowsOf(rows: BlockRows): RowColumns[] {
    const chosen = rowsIn(rows, unsure);
    return chosen.length === 0 ? [] : [this.#columnsOf(rows, chosen, this.#input.wanted)];
  }

  #columnsOf(rows: BlockRows, chosen: Uint16Array, wanted: WantedColumns): RowColumns {
    const range = this.#range;
    const { group } = rows;
    const parts: GroupPart[] = wanted.time ? ['seqs', 'times', 'nanos'] : ['seqs'];
    if (wanted.attributes) parts.push(wanted.attributeNames === undefined ? 'shapes' : 'fields');
    if (wanted.line) rows.requireText(parts);
    else group.require(parts);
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
    // The statement's process must get no text of other topics. Groups also leave the node, and then no expired text may.
    const isOwn = (!this.#file.hasOthers && this.#groups === undefined) || rows.wanted.hasAll(block);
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

const idsOf = (rows: BlockRows, readers: readonly InputReader[]): RunIds[][] =>
  readers.map((reader) => reader.read(rows));

function chosenIds({ runs }: BlockRows, chosen: Uint16Array, idsOfRuns: readonly RunIds[]): Uint32Array {
  const result = new Uint32Array(chosen.length);
  let at = 0;
  for (const [number, { to }] of runs.entries()) {
    const ids = idsOfRuns[number] as RunIds;
    for (; at < chosen.length && (chosen[at] as number) < to; at += 1) result[at] = idAt(ids, chosen[at] as number);
  }
  return result;
}

/** Returns the rows that are in the state. The array is valid until the next call. */
function rowsIn({ runs, states }: BlockRows, state: number): Uint16Array {
  let count = 0;
  for (const { from, to } of runs)
    for (let row = findState(from, to, state); row < to; row += 1)
      if (states[row] === state) chosenBuffer[count++] = row;
  return chosenBuffer.subarray(0, count);
}

function timesOf({ group }: BlockRows, chosen: Uint16Array): Int32Array {
  const { times } = group;
  const words = new Int32Array(2 * chosen.length);
  for (let at = 0; at < chosen.length; at += 1) {
    const row = chosen[at] as number;
    setMicros(words, at, times[row] as number, group.nanosAt(row));
  }
  return words;
}
