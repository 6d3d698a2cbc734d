/** The rows of CSV files: finds delimiter and header, and joins the lines of a row that has line breaks in quotes. */
import { plural } from '../../../lib/base/format.js';
import { csvDelimiters, endsInQuotes, splitCsv } from '../../../lib/parsers/csv.js';
import { fieldKey, Fields, skipBlanks } from '../../../lib/parsers/fields.js';
import type { FieldKey, FieldParser } from '../../../lib/parsers/fields.js';
import type { RecordOutput } from '../common/source.js';
import { HeldEntry } from './entry.js';
import type { Entry } from './entry.js';
import type { Joiner, JoinerState } from './joiner.js';
import type { RecordWriter } from './record-writer.js';

export interface CsvOptions {
  readonly columns: readonly FieldKey[] | undefined;
  readonly delimiter: number | undefined;
}

/** A writer's buffer may end within a row. A stray quote must not hold back the rows after it forever. */
const openQuoteMs = 10_000;
/** The header is in every checkpoint of its source. */
const headerBytesMax = 64 * 1024;

/** The bits of the phase. */
const awaitsHeader = 1;
/** The header has one name, so it may be a title above the real one. */
const mayBeTitle = 2;
/** The open row is of the file before. */
const fileHasEnded = 4;

/** For rows that are examined, and not written. */
const cells = new Fields();

export class CsvRows implements Joiner {
  readonly #writer: RecordWriter;
  readonly #options: CsvOptions;
  readonly #isContainer: boolean;
  readonly #row = new HeldEntry();
  #phase = 0;
  #delimiters: readonly number[];
  #keys: readonly FieldKey[] | undefined;
  /** As it was written. */
  #header: Buffer | undefined;
  /** Columns up to the last that has a name. Spreadsheets fill rows up with empty cells. */
  #namedCount: number;
  /** The header has a space behind each delimiter, so one in a row is no part of its cell. */
  #isSpaced = false;

  constructor(writer: RecordWriter, options: CsvOptions, isContainer: boolean) {
    this.#writer = writer;
    this.#options = options;
    this.#isContainer = isContainer;
    this.#keys = options.columns;
    this.#namedCount = options.columns?.length ?? 0;
    this.#delimiters = this.#possibleDelimiters();
  }

  get flushAfterMs(): number | undefined {
    return this.#row.isOpen ? openQuoteMs : undefined;
  }

  get needsHeader(): boolean {
    return !this.#row.isOpen && (this.#keys === undefined || (this.#phase & mayBeTitle) !== 0);
  }

  beginFile(): void {
    // A runtime rotates its files at any line, and the program in the container does not know of it.
    if (this.#isContainer && this.#keys !== undefined && this.#delimiters.length === 1) return;
    this.#phase = awaitsHeader | (this.#row.isOpen && !this.#isContainer ? fileHasEnded : 0);
  }

  push(line: Entry, out: RecordOutput): void {
    const row = this.#row;
    if (row.isOpen && (this.#phase & fileHasEnded || !row.canTakeLine(line, this.#writer.joinedBytesMax)))
      this.flush(out);
    const delimiters = this.#phase & (awaitsHeader | mayBeTitle) ? this.#possibleDelimiters() : this.#delimiters;
    const goesOn = line.cutBytes === 0 && endsInQuotes(line.buffer, line.start, line.end, delimiters, row.isOpen);
    if (row.isOpen) row.appendLine(line);
    else if (goesOn) row.hold(line);
    else return this.#take(line, out);
    if (goesOn) return;
    this.#take(row, out);
    row.close();
  }

  flush(out: RecordOutput): void {
    if (!this.#row.isOpen) return;
    this.#row.problem ??= 'not CSV: a quote is not closed';
    this.#writer.write(this.#row, undefined, out);
    this.#row.close();
    this.#phase &= ~fileHasEnded;
  }

  /** The memory is the delimiter, 0 while it is not known, and the header. */
  save(): JoinerState {
    const delimiter = Buffer.of(this.#delimiters.length === 1 ? (this.#delimiters[0] as number) : 0);
    const memory = this.#header === undefined ? delimiter : Buffer.concat([delimiter, this.#header]);
    return { held: this.#row.isOpen ? [this.#row] : [], phase: this.#phase, memory };
  }

  restore({ held: [row], phase, memory }: JoinerState): void {
    if (row !== undefined) this.#row.hold(row);
    this.#phase = phase;
    const delimiter = memory?.[0];
    if (!delimiter) return;
    this.#delimiters = [delimiter];
    if (memory.length > 1) this.#setHeader(memory.subarray(1), delimiter);
  }

  readonly #parse: FieldParser = (bytes, start, end, fields) => {
    const keys = this.#keys;
    if (keys === undefined) return "the file's header was not read; name the columns";
    let problem = splitCsv(bytes, start, end, this.#delimiters[0] as number, keys, this.#isSpaced, fields);
    while (fields.count > this.#namedCount && fields.starts[fields.count - 1] === fields.ends[fields.count - 1])
      fields.count -= 1;
    if (fields.count < this.#namedCount || fields.count > keys.length)
      problem ??= `the row has ${plural(fields.count, 'cell')} for ${plural(keys.length, 'column')}`;
    if (problem === undefined) return undefined;
    fields.clear();
    return `not CSV: ${problem}`;
  };

  #take(row: Entry, out: RecordOutput): void {
    const { buffer, start, end } = row;
    const header = this.#header;
    const isWhole = row.cutBytes === 0 && row.problem === undefined;
    // A program that starts again writes its header again.
    if (isWhole && header?.length === end - start && header.compare(buffer, start, end) === 0) {
      this.#phase &= ~awaitsHeader;
      return;
    }
    const mayBeHeader = this.#phase !== 0 || (this.#delimiters.length > 1 && this.#keys !== undefined);
    if (!mayBeHeader || !isWhole || end - start > headerBytesMax || skipBlanks(buffer, start, end) === end)
      return this.#writer.write(row, this.#parse, out);
    const kind = this.#examine(buffer.subarray(start, end));
    if (kind === 'doubtful') row.problem = 'the line is taken for the header, but may be a row; name the columns';
    if (kind !== 'header') this.#writer.write(row, kind === 'row' ? this.#parse : undefined, out);
  }

  /** Classifies a line at the top of a file. Only one that surely is the header is no record. */
  #examine(line: Buffer): 'header' | 'doubtful' | 'title' | 'row' {
    const { columns } = this.#options;
    const { delimiter, names } = this.#split(line);
    const filled = names.filter((name) => name !== '');
    const known = this.#keys?.map(({ text }) => text) ?? [];
    if (
      filled.length === 0 ||
      (this.#phase & awaitsHeader && /^(#.* |sep=.$)/.test(line.toString()) && filled.length < 2)
    )
      return 'title';
    if (columns !== undefined) {
      if (names.length < columns.length) return 'row';
      this.#delimiters = [delimiter];
      this.#phase = 0;
      if (!columns.every(({ text }, index) => text.toLowerCase() === names[index]?.toLowerCase())) return 'row';
      this.#setHeader(line, delimiter);
      return 'header';
    }
    const isFirst = (this.#phase & awaitsHeader) !== 0;
    const hasValues = filled.some((name) => /^[-+]?\d[\d\s.,:/TZ+-]*$/.test(name));
    const fitsKnown = names.length === known.length && delimiter === this.#delimiters[0];
    // After copytruncate a program goes on without a new header.
    if (isFirst ? fitsKnown && hasValues : filled.length < 2 || hasValues) {
      if (hasValues) this.#phase = 0;
      return 'row';
    }
    const isUnlikeKnown = 2 * filled.filter((name) => known.includes(name)).length < filled.length;
    this.#setHeader(line, delimiter);
    this.#phase = filled.length < 2 ? mayBeTitle : 0;
    // What seemed to be a title may have been the header of a single column, and this line a row of it.
    if (filled.length < 2 || !isFirst) return 'title';
    return hasValues || (fitsKnown && isUnlikeKnown) ? 'doubtful' : 'header';
  }

  /** At the delimiter that gives as many cells as there are named columns, or else the most. */
  #split(line: Buffer): { delimiter: number; names: string[] } {
    const splits = this.#possibleDelimiters().map((delimiter) => ({ delimiter, names: namesOf(line, delimiter) }));
    const fitting = splits.find(({ names }) => names.length === this.#options.columns?.length);
    return fitting ?? splits.reduce((best, split) => (split.names.length > best.names.length ? split : best));
  }

  #setHeader(line: Buffer, delimiter: number): void {
    this.#header = Buffer.from(line);
    this.#delimiters = [delimiter];
    const names = namesOf(line, delimiter);
    const [, ...others] = line.toString().split(String.fromCharCode(delimiter));
    this.#keys = this.#options.columns ?? keysOf(names);
    this.#namedCount = this.#options.columns?.length ?? names.findLastIndex((name) => name !== '') + 1;
    this.#isSpaced = others.length > 0 && others.every((text) => text.startsWith(' '));
  }

  #possibleDelimiters(): readonly number[] {
    return this.#options.delimiter === undefined ? csvDelimiters : [this.#options.delimiter];
  }
}

function namesOf(line: Buffer, delimiter: number): string[] {
  cells.clear();
  if (splitCsv(line, 0, line.length, delimiter, [], false, cells) !== undefined) return [line.toString()];
  return Array.from({ length: cells.count }, (_, index) => cells.text(index).trim());
}

/** A column without a name is `column_3`, and one whose name is taken `name_3`. */
function keysOf(names: readonly string[]): FieldKey[] {
  const taken = new Set<string>();
  return names.map((name, index) => {
    const unique = name === '' || taken.has(name) ? `${name || 'column'}_${index + 1}` : name;
    taken.add(unique);
    return fieldKey(unique);
  });
}
