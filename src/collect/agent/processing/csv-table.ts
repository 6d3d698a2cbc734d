/** Holds what is known of a CSV table: its delimiter, its header, and how sure that header is. It parses the rows. */
import { plural } from '../../../lib/base/format.js';
import { csvDelimiters, splitCsv, splitUnquoted } from '../../../lib/parsers/common/csv.js';
import { indexOfByte, type FieldKey, type FieldParser } from '../../../lib/parsers/common/fields.js';
import type { Redactor } from '../../../server/pipelines/redactor.js';
import {
  areUsualNames,
  csvCellsOf,
  declaredColumns,
  hashNames,
  isNamed,
  isOtherDirective,
  keysOf,
  mayBeNames,
  orderOf,
  Shape,
  widthOf,
} from './csv-header.js';
import type { HashedNames } from './csv-header.js';
import { CsvWords } from './csv-words.js';

export interface CsvOptions {
  readonly columns: readonly FieldKey[] | undefined;
  readonly delimiter: number | undefined;
}

const tab = 0x09;
const space = 0x20;

/** The following constants are the bits of `phase`. A saved phase has those of csv-rows.ts between them. */
export const awaitsHeader = 1;
/** The header has one name, so it may be a title above the real one. */
export const mayBeTitle = 2;
/** The values in a row have confirmed the header, whose names alone left open whether the line is one. */
export const isConfirmed = 16;
/** Only its position suggests that the line is a header, so the rows are marked. */
export const isGuess = 32;
/** A line `sep=;` has given the delimiter. */
export const hasSeparator = 64;
/** The file began with a row, and has had no header since. */
export const lacksHeader = 128;
/** Another header may have come since this one, so the rows are marked. */
export const isDoubted = 256;
/**
 * A saved phase is one integer, with the flags in its low bits and the shape of the first row above them. A row without
 * numbers is saved as shape 0, because release 0.2.0 looks for a header whenever the phase is not 0.
 */
const shapeShift = 10;

export class CsvTable {
  readonly options: CsvOptions;
  readonly #redactor: Redactor | undefined;
  phase = 0;
  delimiters: readonly number[];
  keys: readonly FieldKey[] | undefined;
  /** The header line, exactly as written. */
  header: Buffer | undefined;
  names: readonly string[] = [];
  hashedNames: HashedNames;
  /** The shape of the first row below the header, or 0. */
  shape = 0;
  /** A doubt of the header ends with a row that continues these words. A doubt that no row can end clears them. */
  words = new CsvWords();
  hasUsualNames = false;
  /** The header is a directive, so every line with `#` is one too, and no row has several lines. */
  isDeclared = false;
  /** The header has other names than the given columns, and is kept only to notice a change. */
  isRenamed = false;
  namedCount: number;
  /** The header has a space after each delimiter, so such a space in a row is not part of the cell. */
  #isSpaced = false;

  constructor(options: CsvOptions, redactor: Redactor | undefined) {
    this.options = options;
    this.#redactor = redactor;
    this.keys = options.columns;
    this.namedCount = options.columns?.length ?? 0;
    this.hashedNames = this.#hashedColumns();
    this.delimiters = this.possibleDelimiters();
  }

  /**
   * `memory` holds the delimiter, or 0 while that is unknown, followed by the header. Any words come first, behind a 0,
   * which makes releases up to 0.5.0 read the header again.
   */
  save(): { phase: number; memory: Buffer } {
    const delimiter = Buffer.of(this.delimiters.length === 1 ? (this.delimiters[0] as number) : 0);
    const words = this.words.isEmpty ? [] : [Buffer.of(0), this.words.save()];
    const memory = this.header === undefined ? delimiter : Buffer.concat([...words, delimiter, this.header]);
    const shape = this.header === undefined ? 0 : this.shape ^ Shape.isKnown;
    return { phase: this.phase | (shape << shapeShift), memory };
  }

  restore(phase: number, saved: Buffer | undefined): void {
    const words = new CsvWords();
    const memory = saved?.[0] === 0 ? words.restore(saved.subarray(1)) : saved;
    this.phase = phase & ((1 << shapeShift) - 1);
    const delimiter = memory?.[0];
    if (!delimiter) return;
    this.delimiters = [delimiter];
    if (memory.length === 1) return;
    this.setHeader(memory.subarray(1), delimiter);
    this.words = words;
    this.shape = (phase >> shapeShift) ^ Shape.isKnown;
    // Version 0.2.0 could mistake rows, and directives other than `#Fields`, for headers.
    const isWrong = !(phase & isConfirmed || mayBeNames(this.names)) || isOtherDirective(memory.subarray(1));
    if (isWrong && !this.isDeclared && this.options.columns === undefined) this.forgetHeader();
  }

  readonly parse: FieldParser = (bytes, start, end, fields) => {
    const keys = this.keys;
    if (keys === undefined)
      return `${this.phase & lacksHeader ? 'no header comes before the line' : "the file's header was not read"}; name the columns`;
    const delimiter = this.delimiters[0] as number;
    // CloudFront has spaces between its names and tabs between its cells. Neither it nor Zeek knows quotes.
    const hasTabs = this.isDeclared && delimiter <= space && indexOfByte(bytes, tab, start, end) >= 0;
    let problem: string | undefined;
    if (hasTabs) splitUnquoted(bytes, start, end, tab, keys, fields);
    else problem = splitCsv(bytes, start, end, delimiter, keys, this.#isSpaced, fields);
    while (fields.count > this.namedCount && fields.starts[fields.count - 1] === fields.ends[fields.count - 1])
      fields.count -= 1;
    if (fields.count < this.namedCount || fields.count > keys.length)
      problem ??= `the row has ${plural(fields.count, 'cell')} for ${plural(keys.length, 'column')}`;
    if (problem === undefined) {
      if (this.phase & isDoubted)
        return `the header may have changed at or above this line; ${this.options.columns ? 'check' : 'name'} the columns`;
      return this.phase & isGuess ? 'the names of the fields are a guess; name the columns' : undefined;
    }
    fields.clear();
    return `not CSV: ${problem}`;
  };

  /** Splits the line as a row of the current table. */
  ownCells(line: Buffer): string[] {
    return this.keys === undefined ? [] : csvCellsOf(line, this.delimiters[0] as number);
  }

  fits(cells: readonly string[]): boolean {
    return this.keys !== undefined && cells.length >= this.namedCount && widthOf(cells) <= this.keys.length;
  }

  sharesNames(cells: readonly string[]): boolean {
    const count = this.#countNames(cells);
    return this.isHeaderSure() && count > 1 && 2 * count >= Math.min(widthOf(cells), this.namedCount);
  }

  /** Whether the cells have some of the header's names. That speaks against a row, however sure the header is. */
  repeatsNames(cells: readonly string[]): boolean {
    return this.#countNames(cells) > (areUsualNames(cells) ? 0 : 1);
  }

  isHeaderSure(): boolean {
    return (
      this.hasUsualNames || this.isDeclared || (this.phase & isConfirmed) !== 0 || this.options.columns !== undefined
    );
  }

  /** Whether no value sets the rows apart from a header, and they are not marked for a guess anyway. */
  isOfWords(): boolean {
    return this.shape === Shape.isKnown && this.mayBeOfWords();
  }

  /** This is also true before the first row. */
  mayBeOfWords(): boolean {
    const hasOwnNames = this.header !== undefined && this.options.columns === undefined && !this.isDeclared;
    return this.shape <= Shape.isKnown && hasOwnNames && this.namedCount > 1 && !(this.phase & isGuess);
  }

  /** Marks the rows up to the next header. */
  doubt(): void {
    this.phase |= isDoubted;
    this.words.clear();
  }

  isAtTop(): boolean {
    return (this.phase & (awaitsHeader | mayBeTitle | lacksHeader)) !== 0;
  }

  possibleDelimiters(): readonly number[] {
    if (this.phase & hasSeparator) return this.delimiters;
    return this.options.delimiter === undefined ? csvDelimiters : [this.options.delimiter];
  }

  setHeader(line: Buffer, delimiter: number): void {
    const declared = declaredColumns(line);
    const names = declared?.cells ?? csvCellsOf(line, delimiter);
    const [, ...others] = line.toString().split(String.fromCharCode(delimiter));
    this.header = Buffer.from(line);
    this.delimiters = [delimiter];
    this.names = names;
    this.hashedNames = hashNames(names);
    this.shape = 0;
    this.words.clear();
    this.hasUsualNames = areUsualNames(names);
    this.isDeclared = declared !== undefined;
    // The names are masked, because the supposed header may really be a row.
    const { columns } = this.options;
    const order = columns && orderOf(columns, names);
    const own = (): FieldKey[] => keysOf(this.#maskedNames(line, delimiter, names));
    if (columns === undefined) this.keys = own();
    // A further column at the end leaves the others where they are, and its rows are marked for their length.
    else if (
      order?.length !== columns.length ||
      order.every((key, index) => key === columns[index] && isNamed(key, names[index]))
    )
      this.keys = columns;
    else this.keys = own().map((key, index) => columns.find((column) => isNamed(column, names[index])) ?? key);
    this.namedCount = this.keys === columns ? columns.length : widthOf(names);
    this.isRenamed = !this.isDeclared && order?.length !== columns?.length;
    if (this.isRenamed) this.hashedNames = this.#hashedColumns();
    this.#isSpaced = !this.isRenamed && others.length > 0 && others.every((text) => text.startsWith(' '));
  }

  forgetHeader(): void {
    this.header = undefined;
    this.names = [];
    this.hashedNames = this.#hashedColumns();
    this.shape = 0;
    this.words.clear();
    this.keys = this.options.columns;
    this.namedCount = this.keys?.length ?? this.namedCount;
    this.hasUsualNames = this.isDeclared = this.isRenamed = this.#isSpaced = false;
    this.phase = lacksHeader | (this.phase & hasSeparator);
  }

  #countNames(cells: readonly string[]): number {
    const names = new Set(this.names.map((name) => name.toLowerCase()));
    return new Set(cells.filter((cell) => cell !== '' && names.has(cell.toLowerCase()))).size;
  }

  /** A mask may match across cells, so the line is masked whole. Columns that a mask has merged get no names. */
  #maskedNames(line: Buffer, delimiter: number, names: readonly string[]): readonly string[] {
    const redactor = this.#redactor;
    if (redactor === undefined) return names;
    const { bytes } = redactor.mask(line);
    const masked = bytes === line ? names : (declaredColumns(bytes)?.cells ?? csvCellsOf(bytes, delimiter));
    return names.map((_, index) => (masked.length === names.length ? redactor.maskText(masked[index] ?? '') : ''));
  }

  #hashedColumns(): HashedNames {
    return hashNames(this.options.columns?.map(({ text }) => text) ?? []);
  }
}
