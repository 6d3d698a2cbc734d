/** The rows of one block, each with its state in the search. A thread searches one block at a time. */
import type { IndexCondition, Labels, RecordView } from '../common/records.js';
import { probeBuffer } from '../filter/byte-probe.js';
import type { StageParser } from '../pipeline/parser.js';
import { errorLabel } from '../pipeline/stage.js';
import type { Block, GroupPart } from '../segment/directory.js';
import type { FieldPlace } from '../segment/block-filters.js';
import type { FieldKind } from '../segment/field-list.js';
import type { GroupReader, Run } from '../segment/group-reader.js';
import { RowView } from '../segment/row-view.js';
import { RunLabels } from '../segment/run-labels.js';
import type { SegmentFile } from '../segment/segment-file.js';
import type { Column } from '../segment/values.js';
import { LineColumns } from './line-columns.js';
import type { SegmentPeriod } from './period.js';
import { changeState, countState, findState, rowStates, skipState } from '../segment/scanner/scanner.js';
import type { WantedRecords } from '../common/wanted-records.js';

export const rejected = 0;
/** The row has passed all column filters so far. */
export const passed = 1;
/** The columns cannot decide, so the stages of the query are run on the record. */
export const unsure = 2;

/** The search needs the values of a segment that has none. */
export class TextMissing extends Error {}

export class BlockRows {
  readonly group: GroupReader;
  readonly block: Block;
  readonly wanted: WantedRecords;
  /** The runs that may still have a row which is not rejected. */
  runs: readonly Run[];
  /** The state of each row of the group. Only the rows in `runs` are set. */
  readonly states = rowStates;
  /**
   * Returns false only if the index shows that no row of the block meets the condition. This is undefined where it does
   * not pay to read other parts in order to avoid the text.
   */
  readonly mayMeet: ((condition: IndexCondition) => boolean) | undefined;
  /** This does the same for a condition of a label filter. The columns depend on that, so it pays in more cases. */
  readonly mayMeetInFilter: BlockRows['mayMeet'];
  /** This is `BlockFilters.mayLackValues` for the block. */
  readonly mayLackValues: (place: FieldPlace, names: readonly string[]) => boolean;
  readonly #file: SegmentFile;
  readonly #isAllWanted: boolean;
  readonly #firstRow: number;
  #madeView: RowView | undefined;
  #text: Buffer | undefined;
  #lineColumns: LineColumns | undefined;
  /** The runs as they were before `joinRuns`. */
  #unjoined: readonly Run[] | undefined;

  constructor(
    file: SegmentFile,
    group: GroupReader,
    block: Block,
    wanted: WantedRecords,
    { mayMeet, mayMeetInFilter, mayLackValues }: Pick<BlockRows, 'mayMeet' | 'mayMeetInFilter' | 'mayLackValues'>,
  ) {
    this.mayLackValues = mayLackValues;
    this.#file = file;
    this.mayMeet = mayMeet;
    this.mayMeetInFilter = mayMeetInFilter;
    this.group = group;
    this.block = block;
    this.wanted = wanted;
    this.#isAllWanted = wanted.hasAll(block);
    group.focusOn(block);
    this.runs = group.runsOf(block);
    this.#firstRow = this.runs[0]?.from ?? 0;
  }

  get isTextRead(): boolean {
    return this.#text !== undefined;
  }

  /**
   * The values of all rows. The text is held in the literal finder's memory, so other bytes must be searched before it
   * is read.
   *
   * @throws TextMissing
   */
  get text(): Buffer {
    if (!this.#file.directory.hasText) throw new TextMissing();
    if (this.#text === undefined) this.requireText();
    return (this.#text ??= this.#file.readInto(this.block.text, probeBuffer));
  }

  /** Announces that the text and these columns are about to be read, so that they are fetched together. */
  requireText(parts: readonly GroupPart[] = []): void {
    this.group.require(['lengths', ...parts], this.block.text);
  }

  /** The offset at which `text` begins in the group's `bounds`. */
  get textStart(): number {
    return this.group.bounds[this.#firstRow] as number;
  }

  /**
   * From now on, columns that the segment does not store are made from the block's bytes. A row that is rejected must
   * stay so, because those columns omit it.
   */
  readLines(): void {
    this.#lineColumns ??= new LineColumns(this);
  }

  get readsLines(): boolean {
    return this.#lineColumns !== undefined;
  }

  /** Returns the same object for the same field, until `readLines` is called. */
  column(kind: FieldKind, name: string): Column {
    const stored = this.group.column(kind, name);
    return this.#lineColumns === undefined ? stored : this.#lineColumns.completed(kind, name, stored);
  }

  /**
   * Returns the parser's first non-empty value of the name in each stored line, or its failure under `__error__`.
   * The column is unknown until `readLines` is called, and once the block has too many.
   */
  parsedColumn(parser: StageParser, name: string): Column {
    return this.#lineColumns?.parsed(parser, name);
  }

  /** Returns the names of the fields that the parser finds in the stored lines, or undefined if they cannot be listed. */
  fieldNames(kind: 'json' | 'logfmt'): string[] | undefined {
    // Version 1 does not say whether a line has a field with the name of an error label.
    if (this.#file.directory.derivedVersion < 2) return undefined;
    return this.group.fieldNames(kind)?.filter((name) => name !== errorLabel);
  }

  /** From derived version 3 on, `mayLackValues` also knows of repeated keys, and of the keys of logfmt that give one name. */
  get knowsAllLineValues(): boolean {
    return this.#file.directory.derivedVersion >= 3;
  }

  mayHaveAttribute(name: string): boolean {
    return this.group.mayHaveAttribute(name);
  }

  /** Visits the rows that are not rejected. */
  eachRow(visit: (row: number, run: Run) => void): void {
    const { states } = this;
    for (const run of this.runs)
      for (let row = run.from; row < run.to; row += 1) if (states[row] !== rejected) visit(row, run);
  }

  hasUnsureIn({ from, to }: Run): boolean {
    return findState(from, to, unsure) < to;
  }

  /**
   * Joins neighbouring runs that have the same labels under these names, because a run of a few rows costs more than its
   * rows do. A joined run has the labels of its first source, and its rows are not in the order of their seqs. A record
   * keeps its own labels, since any of them may state its level.
   */
  joinRuns(names: ReadonlySet<string>): void {
    const joined: { -readonly [Field in keyof Run]: Run[Field] }[] = [];
    let last: (typeof joined)[number] | undefined;
    for (const run of this.runs) {
      if (last === undefined || !agree(run.labels, last.labels, names)) {
        // A spread would give the copy another hidden class, and so slow down all code that reads runs.
        const { from, to, bytes, minMs, maxMs, labels, labelsStart, labelsEnd } = run;
        joined.push((last = { from, to, bytes, minMs, maxMs, labels, labelsStart, labelsEnd }));
        continue;
      }
      last.to = run.to;
      last.bytes += run.bytes;
      last.minMs = Math.min(last.minMs, run.minMs);
      last.maxMs = Math.max(last.maxMs, run.maxMs);
    }
    this.#unjoined = this.runs;
    this.runs = joined;
  }

  /** Marks the run's wanted rows within the period as passed, and rejects the others. */
  begin(run: Run, period: SegmentPeriod): void {
    const { states, group, wanted } = this;
    if (this.#isAllWanted) states.fill(passed, run.from, run.to);
    else {
      const { seqs } = group;
      for (let row = run.from; row < run.to; row += 1)
        states[row] = wanted.has(seqs[row] as number) ? passed : rejected;
    }
    if (period.holds(run.minMs, run.maxMs)) return;
    const { times } = group;
    const startMs = period.start.ms;
    const endMs = period.end.ms;
    for (let row = run.from; row < run.to; row += 1) {
      const ms = times[row] as number;
      if (ms > startMs && ms < endMs) continue;
      if (ms < startMs || ms > endMs || period.place(ms, group.nanosAt(row)) !== 0) states[row] = rejected;
    }
  }

  /** Counts the block's wanted rows, whatever their state. */
  countWanted(): number {
    const { block, wanted } = this;
    if (this.#isAllWanted) return block.rowCount;
    const seqs = this.group.seqs.subarray(this.#firstRow, this.#firstRow + block.rowCount);
    return seqs.reduce((count, seq) => count + Number(wanted.has(seq)), 0);
  }

  /** Returns the size of the text, without that of other shards. */
  ownTextBytes(): number {
    const { block, wanted, group } = this;
    if (this.#isAllWanted || !this.#file.hasOthers) return block.text.size;
    const { seqs, bounds } = group;
    let bytes = 0;
    for (let row = this.#firstRow; row < this.#firstRow + block.rowCount; row += 1)
      if (wanted.has(seqs[row] as number)) bytes += (bounds[row + 1] as number) - (bounds[row] as number);
    return bytes;
  }

  /** Moves the run's rows from state `before` to state `after`. */
  change({ from, to }: Run, before: number, after: number): void {
    changeState(from, to, before, after);
  }

  hasRowsIn({ from, to }: Run): boolean {
    return skipState(from, to, rejected) < to;
  }

  /** Returns the number of the run's rows that have passed, and the bytes of their values. */
  totalsOf(run: Run): { readonly records: number; readonly bytes: number } {
    const { states } = this;
    const records = countState(run.from, run.to, passed);
    if (records === 0 || records === run.to - run.from) return { records, bytes: records === 0 ? 0 : run.bytes };
    const { bounds } = this.group;
    let bytes = 0;
    for (let row = run.from; row < run.to; row += 1)
      if (states[row] === passed) bytes += (bounds[row + 1] as number) - (bounds[row] as number);
    return { records, bytes };
  }

  /** The view is valid until the next call of `recordAt` or `lineAt`. */
  recordAt(run: Run, row: number): RecordView {
    this.group.show(this.#view, this.#ownRun(run, row), row);
    this.#view.seq = this.wanted.shardSeqOf(this.#view.seq);
    return this.lineAt(row);
  }

  labelsAt(run: Run, row: number): Labels {
    return this.#ownRun(run, row).labels;
  }

  shardSeqAt(row: number): number {
    return this.wanted.shardSeqOf(this.group.seqs[row] as number);
  }

  shardIndexAt(row: number): number {
    return this.wanted.shardIndexOf(this.group.seqs[row] as number);
  }

  jointSeqAt(row: number): number {
    return this.wanted.jointSeqOf(this.group.seqs[row] as number);
  }

  get #view(): RowView {
    return (this.#madeView ??= new RowView());
  }

  #ownRun(run: Run, row: number): Run {
    return this.#unjoined === undefined ? run : runOf(this.#unjoined, row);
  }

  /** Returns a view with only the value set, which avoids decoding the other columns. */
  lineAt(row: number): RecordView {
    const view = this.#view;
    const { bounds } = this.group;
    const { textStart } = this;
    view.bytes = this.text;
    view.start = (bounds[row] as number) - textStart;
    view.end = (bounds[row + 1] as number) - textStart;
    return view;
  }
}

function agree(one: Labels, other: Labels, names: ReadonlySet<string>): boolean {
  if (one instanceof RunLabels) return one.agreesWith(other, names);
  for (const name of names) if (one.get(name) !== other.get(name)) return false;
  return true;
}

/** The runs must be in order, and one of them must have the row. */
export function runOf(runs: readonly Run[], row: number): Run {
  let low = 0;
  for (let high = runs.length - 1; low < high;) {
    const middle = (low + high) >>> 1;
    if ((runs[middle] as Run).to <= row) low = middle + 1;
    else high = middle;
  }
  return runs[low] as Run;
}
