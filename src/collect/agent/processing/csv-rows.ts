/**
 * Parses CSV files: finds delimiter and header, and joins the lines of a row that has line breaks in quotes. A line
 * that may be a header waits for the next one, and is stored unless the two show that it is.
 */
import { plural } from '../../../lib/base/format.js';
import { csvDelimiters, endsInQuotes, splitCsv, splitUnquoted } from '../../../lib/parsers/common/csv.js';
import { hasAt, indexOfByte, skipBlanks } from '../../../lib/parsers/common/fields.js';
import type { FieldKey, FieldParser } from '../../../lib/parsers/common/fields.js';
import { textProblemOf } from '../../../lib/parsers/common/valid-text.js';
import type { RecordOutput } from '../common/source.js';
import {
  areAlike,
  areUsualNames,
  bestSplit,
  csvCellsOf,
  couldAllBeNames,
  countsColumns,
  declaredColumns,
  hasValues,
  hashNames,
  haveValuesMoved,
  headsCrossTable,
  isNamed,
  isPlainRow,
  isSeries,
  keysOf,
  mayBeNames,
  mayBeNewNames,
  mayHeadCrossTable,
  mayMixWithWords,
  namesNumber,
  orderOf,
  Shape,
  rowShapeOf,
  showsHeader,
  usualShare,
  valuesBelowWords,
  widthOf,
} from './csv-header.js';
import type { Cells, HashedNames } from './csv-header.js';
import { headless, HeldEntry, TextEntry } from './entry.js';
import type { Joiner, JoinerState } from './joiner.js';
import type { RecordEmitter } from './record-emitter.js';
import type { Joint } from './record-pieces.js';

export interface CsvOptions {
  readonly columns: readonly FieldKey[] | undefined;
  readonly delimiter: number | undefined;
}

/** A `renamed` line may be a header whose names the given columns replace. It is stored, because it may be a row. */
type LineKind = 'header' | 'renamed' | 'candidate' | 'title' | 'row';

/** A writer's buffer may end within a row. A stray quote must not hold back the rows after it forever. */
const heldMs = 10_000;
/** The header is in every checkpoint of its source. */
const headerBytesMax = 64 * 1024;
const [tab, space, hash] = [0x09, 0x20, 0x23];
const byteOrderMark = Buffer.from('\ufeff');

/** The following constants are the bits of `#phase`. */
const awaitsHeader = 1;
/** The header has one name, so it may be a title above the real one. */
const mayBeTitle = 2;
/** The held lines belong to the previous file. */
const fileHasEnded = 4;
/** The first held entry is the candidate. */
const hasCandidate = 8;
/** A row has shown the header to be one, which its names alone do not. */
const isShown = 16;
/** Only its position suggests that the line is a header, so the rows are marked. */
const isGuess = 32;
/** A line `sep=;` has given the delimiter. */
const hasSeparator = 64;
/** The file began with a row, and has had no header since. */
const lacksHeader = 128;
/** Another header may have come since this one, so the rows are marked. */
const isDoubted = 256;
/** Lines are missing, so the next ones may be the rest of a quoted cell. They are held until one looks like a row. */
const mayBeInCell = 512;
/**
 * A saved phase has the shape above its own bits. The shape of a table of words is saved as 0, or release 0.2.0 would
 * expect a header.
 */
const shapeShift = 10;

const openQuote = 'not CSV: a quote is not closed';
const mayBeRow = 'the line is taken for the header, but may be a row; name the columns';

export class CsvRows implements Joiner {
  readonly #writer: RecordEmitter;
  readonly #options: CsvOptions;
  readonly #isContainer: boolean;
  readonly #row = new HeldEntry();
  /** A line that may be a header. */
  readonly #candidate = new HeldEntry();
  #phase = 0;
  #delimiters: readonly number[];
  #keys: readonly FieldKey[] | undefined;
  /** The header line, exactly as written. */
  #header: Buffer | undefined;
  #names: readonly string[] = [];
  #hashedNames: HashedNames;
  /** The shape of the first row below the header, or 0. */
  #shape = 0;
  #hasUsualNames = false;
  /** The header is a directive, so every line with `#` is one too, and no row has several lines. */
  #isDeclared = false;
  /** The header has other names than the given columns, and is kept only to notice a change. */
  #isRenamed = false;
  #namedCount: number;
  /** The header has a space after each delimiter, so such a space in a row is not part of the cell. */
  #isSpaced = false;
  #isRestored = false;

  constructor(writer: RecordEmitter, options: CsvOptions, isContainer: boolean) {
    this.#writer = writer;
    this.#options = options;
    this.#isContainer = isContainer;
    this.#keys = options.columns;
    this.#namedCount = options.columns?.length ?? 0;
    this.#hashedNames = this.#hashedColumns();
    this.#delimiters = this.#possibleDelimiters();
  }

  get flushAfterMs(): number | undefined {
    return this.#isHolding() ? heldMs : undefined;
  }

  get lacksEnd(): boolean {
    return this.#row.isOpen;
  }

  get needsHeader(): boolean {
    // Only the lines above show whether reading begins within a quoted cell.
    if (this.#writer.redactor !== undefined && !this.#isRestored && !this.#isHolding()) return true;
    return !this.#isHolding() && (this.#keys === undefined || (this.#phase & mayBeTitle) !== 0);
  }

  beginFile(): void {
    // A runtime rotates its files at any line, and the program in the container does not know of it.
    if (this.#isContainer && this.#keys !== undefined && this.#delimiters.length === 1) return;
    if (this.#isHolding() && !this.#isContainer) this.#phase |= fileHasEnded;
    else this.#phase = awaitsHeader | (this.#phase & (isShown | isGuess | isDoubted));
  }

  doubtHeader(): void {
    if (this.#header !== undefined && this.#options.columns === undefined) this.#phase |= isDoubted;
  }

  loseBeginning(lacksEnd = false): void {
    const canTellRows = this.#keys !== undefined && this.#namedCount > 1 && !this.#isDeclared;
    if (this.#isHolding() || !(lacksEnd || canTellRows)) return;
    this.#row.hold(Object.assign(new TextEntry(), { problem: headless }));
    if (!lacksEnd) this.#phase |= mayBeInCell;
  }

  push(line: TextEntry, out: RecordOutput): void {
    const row = this.#row;
    if ((this.#phase & (mayBeInCell | fileHasEnded)) === mayBeInCell) {
      if (this.#looksLikeRow(line)) this.flush(out);
      else if (row.canTakeLine(line, this.#writer.joinedBytesMax)) return row.appendLine(line);
    }
    if (this.#phase & fileHasEnded) this.flush(out);
    else if (row.isOpen && !row.canTakeLine(line, this.#writer.joinedBytesMax)) {
      // The quote is given up as a stray one. With masks or drops, the line must also look like a row.
      const isRow = this.#namedCount > 1 && this.#fits(this.#ownCells(textOf(line)));
      if (this.#writer.redactor !== undefined && !isRow) return this.#continueCell(line, out);
      this.flush(out);
    }
    // Files joined with `cat` have a byte order mark at the start of each part.
    if (!row.isOpen && hasAt(line.buffer, line.start, line.end, byteOrderMark)) line.start += byteOrderMark.length;
    if (!row.isOpen && (this.#isDeclared || isComment(line))) return this.#take(line, out);
    const delimiters = this.#isAtTop() ? this.#possibleDelimiters() : this.#delimiters;
    const goesOn = line.cutBytes === 0 && endsInQuotes(line.buffer, line.start, line.end, delimiters, row.isOpen);
    if (row.isOpen) row.appendLine(line);
    else if (goesOn) row.hold(line);
    else return this.#take(line, out);
    if (goesOn) return;
    this.#take(row, out);
    row.close();
  }

  flush(out: RecordOutput, joint?: Joint): void {
    const hasEnded = (this.#phase & fileHasEnded) !== 0;
    this.#phase &= ~mayBeInCell;
    if (this.#candidate.isOpen) this.#settle(undefined, out);
    if (this.#row.isOpen) {
      this.#row.problem ??= openQuote;
      this.#writer.write(this.#row, undefined, out, joint);
      this.#row.close();
    }
    if (hasEnded) this.beginFile();
  }

  /** `memory` holds the delimiter, or 0 while that is unknown, followed by the header. */
  save(): JoinerState {
    const delimiter = Buffer.of(this.#delimiters.length === 1 ? (this.#delimiters[0] as number) : 0);
    const memory = this.#header === undefined ? delimiter : Buffer.concat([delimiter, this.#header]);
    const held = [this.#candidate, this.#row].filter(({ isOpen }) => isOpen);
    const shape = this.#header === undefined ? 0 : this.#shape ^ Shape.isKnown;
    const phase = this.#phase | (this.#candidate.isOpen ? hasCandidate : 0) | (shape << shapeShift);
    return { held, phase, memory, rememberedLine: this.#header };
  }

  standInFor({ text }: TextEntry): string {
    const isOpenAfter = (more: string): boolean => {
      const line = Buffer.concat([text, Buffer.from(more)]);
      return endsInQuotes(line, 0, line.length, this.#delimiters, this.#row.isOpen);
    };
    const cell = isOpenAfter('') ? '"' : isOpenAfter('"') ? '' : 'x';
    return `${this.#row.isOpen ? '"' : ''}${String.fromCharCode(this.#delimiters[0] as number)}${cell}`;
  }

  restore({ held, phase, memory }: JoinerState): void {
    this.#isRestored = true;
    const [candidate, row] = phase & hasCandidate ? held : [undefined, ...held];
    if (candidate !== undefined && candidate.problem !== headless) this.#candidate.hold(candidate);
    if (row !== undefined) this.#row.hold(row);
    this.#phase = phase & ~hasCandidate & ((1 << shapeShift) - 1);
    const delimiter = memory?.[0];
    if (!delimiter) return;
    this.#delimiters = [delimiter];
    if (memory.length === 1) return;
    this.#setHeader(memory.subarray(1), delimiter);
    this.#shape = (phase >> shapeShift) ^ Shape.isKnown;
    // Version 0.2.0 could mistake rows, and directives other than `#Fields`, for headers.
    const isWrong = !(phase & isShown || mayBeNames(this.#names)) || isOtherDirective(memory.subarray(1));
    if (isWrong && !this.#isDeclared && this.#options.columns === undefined) this.#forgetHeader();
  }

  readonly #parse: FieldParser = (bytes, start, end, fields) => {
    const keys = this.#keys;
    if (keys === undefined)
      return `${this.#phase & lacksHeader ? 'no header comes before the line' : "the file's header was not read"}; name the columns`;
    const delimiter = this.#delimiters[0] as number;
    // CloudFront has spaces between its names and tabs between its cells. Neither it nor Zeek knows quotes.
    const hasTabs = this.#isDeclared && delimiter <= space && indexOfByte(bytes, tab, start, end) >= 0;
    let problem: string | undefined;
    if (hasTabs) splitUnquoted(bytes, start, end, tab, keys, fields);
    else problem = splitCsv(bytes, start, end, delimiter, keys, this.#isSpaced, fields);
    while (fields.count > this.#namedCount && fields.starts[fields.count - 1] === fields.ends[fields.count - 1])
      fields.count -= 1;
    if (fields.count < this.#namedCount || fields.count > keys.length)
      problem ??= `the row has ${plural(fields.count, 'cell')} for ${plural(keys.length, 'column')}`;
    if (problem === undefined) {
      if (this.#phase & isDoubted)
        return `the header may have changed at or above this line; ${this.#options.columns ? 'check' : 'name'} the columns`;
      return this.#phase & isGuess ? 'the names of the fields are a guess; name the columns' : undefined;
    }
    fields.clear();
    return `not CSV: ${problem}`;
  };

  /** The last line of a cell may have the cells of a row too, but its quotes are not in pairs. */
  #looksLikeRow({ text, problem }: TextEntry): boolean {
    const hasPairs = text.toString('latin1').split('"').length % 2 === 1;
    const opensCell = endsInQuotes(text, 0, text.length, this.#delimiters, false);
    return problem !== headless && hasPairs && !opensCell && this.#fits(this.#ownCells(text));
  }

  #continueCell(line: TextEntry, out: RecordOutput): void {
    this.flush(out, '\n');
    this.#row.hold(line);
    this.#row.problem ??= openQuote;
    if (line.cutBytes > 0 || !endsInQuotes(line.buffer, line.start, line.end, this.#delimiters, true)) this.flush(out);
  }

  #take(row: TextEntry, out: RecordOutput): void {
    const { buffer, start, end } = row;
    const isPlain =
      row.cutBytes === 0 &&
      row.problem === undefined &&
      end - start <= headerBytesMax &&
      skipBlanks(buffer, start, end) < end;
    if (this.#candidate.isOpen) this.#settle(isPlain && !isComment(row) ? textOf(row) : undefined, out);
    const isSettled = (this.#phase & ~(isShown | isDoubted)) === 0 && this.#delimiters.length === 1;
    const header = this.#header;
    // A program that starts again writes its header again.
    const isRepeated = isPlain && header?.length === end - start && header.compare(buffer, start, end) === 0;
    if (isRepeated && this.#isRenamed) this.#phase &= ~(awaitsHeader | hasSeparator | isDoubted);
    else if (isRepeated && !this.#isDeclared) {
      this.#phase &= ~(awaitsHeader | hasSeparator | isDoubted);
      if (this.#hasUsualNames || this.#options.columns !== undefined) return;
      if (this.#phase & isShown && namesNumber(this.#names, this.#shape)) return;
      row.problem = mayBeRow;
    } else if (
      isPlain &&
      (!isSettled ||
        buffer[start] === hash ||
        !isPlainRow(row, this.#delimiters[0] as number, this.#hashedNames, this.#shape))
    ) {
      const kind = this.#examine(row);
      if (kind === 'header') return;
      if (kind === 'candidate') return this.#candidate.hold(row);
      if (kind === 'title') return this.#writer.write(row, undefined, out);
      if (kind === 'renamed') return this.#writer.write(row, this.#parse, out);
    }
    if (isPlain && !isRepeated && this.#shape === 0) this.#learnShape(textOf(row));
    this.#writer.write(row, this.#parse, out);
  }

  #learnShape(line: Buffer): void {
    if (this.#header !== undefined) this.#shape = this.#shapeOf(line);
  }

  #shapeOf(line: Buffer): number {
    return rowShapeOf(csvCellsOf(line, this.#delimiters[0] as number));
  }

  #examine(row: TextEntry): LineKind {
    const line = textOf(row);
    if (this.#readDirective(line)) return 'title';
    const { columns } = this.#options;
    const isAtTop = this.#isAtTop();
    if (columns !== undefined && !isAtTop && this.#delimiters.length === 1)
      return this.#isDeclared ? 'row' : this.#examineNames(line, this.#ownCells(line), columns);
    const split = bestSplit(line, this.#possibleDelimiters(), columns?.length);
    const { cells } = split;
    const filledCount = cells.filter((cell) => cell !== '').length;
    if (isAtTop && (filledCount === 0 || (line[0] === hash && filledCount < 2) || isOtherDirective(line)))
      return 'title';
    if (columns !== undefined) return this.#examineForColumns(line, split, columns);
    if (isComment(row) && (isAtTop ? hasValues(cells) : !hasValues(cells))) return 'title';
    const own = this.#ownCells(line);
    const fits = this.#fits(own);
    if (this.#mayBeNames(cells, own)) {
      if (filledCount > 1 && this.#mayBeHeader(cells, fits)) return 'candidate';
      if (filledCount < 2 && this.#phase & awaitsHeader && !fits) {
        this.#setHeader(line, split.delimiter);
        this.#phase = mayBeTitle | (this.#phase & hasSeparator);
        return 'title';
      }
    } else if (this.#phase & awaitsHeader && mayHeadCrossTable(cells)) return 'candidate';
    if (!(this.#phase & mayBeTitle)) this.#noteRow(own);
    else if (filledCount > 2) this.#forgetHeader();
    return 'row';
  }

  /** Splits the line as a row of the current table. */
  #ownCells(line: Buffer): string[] {
    return this.#keys === undefined ? [] : csvCellsOf(line, this.#delimiters[0] as number);
  }

  #mayBeNames(cells: readonly string[], own: readonly string[]): boolean {
    return mayBeNames(cells) && !(this.#fits(own) && hasValues(own));
  }

  #noteRow(own: readonly string[]): void {
    if (this.#fits(own)) {
      // After copytruncate a program continues without a new header.
      this.#phase &= ~awaitsHeader;
      if (!this.#isHeaderSure() && showsHeader(this.#names, own)) this.#phase = isShown;
    } else if (this.#phase & awaitsHeader && this.#keys === undefined) this.#forgetHeader();
  }

  #examineForColumns(line: Buffer, { cells, delimiter }: Cells, columns: readonly FieldKey[]): LineKind {
    if (cells.length < columns.length || this.#isDeclared) return 'row';
    if (delimiter !== this.#delimiters[0]) this.#forgetHeader();
    this.#delimiters = [delimiter];
    // A file that begins with a row goes on under the header before it.
    this.#phase &= isDoubted;
    const kind = this.#examineNames(line, cells, columns);
    const isWords = !hasValues(cells) && couldAllBeNames(cells);
    if (kind === 'header' || this.#header !== undefined || !isWords) return kind;
    this.#setHeader(line, delimiter);
    return 'renamed';
  }

  /** A header with the given columns is followed, in any order. Any other new header marks the rows. */
  #examineNames(line: Buffer, cells: readonly string[], columns: readonly FieldKey[]): 'header' | 'row' {
    const order = orderOf(columns, cells);
    if (order.length === columns.length) {
      this.#setHeader(line, this.#delimiters[0] as number);
      this.#phase = 0;
      return 'header';
    }
    // The user may have renamed columns, so only a name in another place shows a change.
    const isMoved = order.some((key) => !isNamed(key, cells[columns.indexOf(key)]));
    const standsOut = (this.#shape & Shape.isTyped) !== 0 && this.#fits(cells) && mayBeNewNames(cells);
    if (((isMoved && order.length > 1) || standsOut) && !hasValues(cells)) this.#phase |= isDoubted;
    return 'row';
  }

  #readDirective(line: Buffer): boolean {
    if (line[0] === hash) {
      const declared = declaredColumns(line);
      if (declared === undefined) return this.#isDeclared;
      this.#setHeader(line, this.#options.delimiter ?? declared.delimiter);
      this.#phase = 0;
      return true;
    }
    const separator = line.length < 8 ? /^"?sep=([\t !#-~])"?$/i.exec(line.toString())?.[1] : undefined;
    if (separator === undefined) return false;
    this.#forgetHeader();
    this.#delimiters = [this.#options.delimiter ?? separator.charCodeAt(0)];
    this.#phase = awaitsHeader | hasSeparator;
    return true;
  }

  #mayBeHeader(cells: readonly string[], fits: boolean): boolean {
    if (this.#phase & (awaitsHeader | mayBeTitle)) return true;
    if (hasValues(cells) || this.#isDeclared) return false;
    if (this.#keys === undefined) return (this.#phase & lacksHeader) !== 0;
    if (!fits || this.#sharesNames(cells) || this.#standsOut(cells)) return true;
    return areUsualNames(cells) && cells.some((cell) => cell.length > 1);
  }

  /** Whether these words come among rows that have values. */
  #standsOut(words: readonly string[]): boolean {
    return this.#shape > Shape.isKnown && mayBeNewNames(words);
  }

  /** Judges a line of words in the middle of a file that would also fit as a row. */
  #classifyFitting(cells: readonly string[], row: readonly string[]): 'header' | 'doubt' | 'row' {
    const [isKnown, isUsual, below] = [this.#sharesNames(cells), areUsualNames(cells), rowShapeOf(row)];
    const isTyped = ((this.#shape | below) & Shape.isTyped) !== 0;
    if (isKnown && (isTyped || showsHeader(cells, row) || this.#names.every((name) => cells.includes(name))))
      return 'header';
    if (isUsual && (!this.#isHeaderSure() || (isTyped && showsHeader(cells, row)))) return 'header';
    if (!this.#standsOut(cells) || areAlike(cells, row)) return isKnown ? 'doubt' : 'row';
    if (isKnown || haveValuesMoved(this.#shape, below)) return 'header';
    return isTyped || isUsual || !mayMixWithWords(cells, row, this.#shape) ? 'doubt' : 'row';
  }

  /**
   * Decides whether the candidate is a header, a title or a row.
   * @param next the following line, if it has arrived and may be a row
   */
  #settle(next: Buffer | undefined, out: RecordOutput): void {
    const candidate = this.#candidate;
    const line = textOf(candidate);
    const { cells, delimiter } = bestSplit(line, this.#possibleDelimiters());
    const row = next === undefined || next.equals(line) ? [] : csvCellsOf(next, delimiter);
    if (!this.#mayBeNames(cells, this.#ownCells(line))) return this.#settleCrossTable({ cells, delimiter }, row, out);
    const isShownByRow = showsHeader(cells, row);
    const isUsual = areUsualNames(cells);
    const isKnown = this.#sharesNames(cells);
    const followsTitle = (this.#phase & mayBeTitle) !== 0;
    const fits = !followsTitle && delimiter === this.#delimiters[0] && this.#fits(cells);
    const isFirst = (this.#phase & (awaitsHeader | mayBeTitle)) !== 0;
    const verdict = fits && !isFirst ? this.#classifyFitting(cells, row) : undefined;
    const isHeader = isFirst
      ? isShownByRow ||
        isUsual ||
        isKnown ||
        countsColumns(cells) ||
        !(areAlike(cells, row) || (fits && !couldAllBeNames(cells) && valuesBelowWords(cells, row).length === 0))
      : fits
        ? verdict === 'header'
        : isShownByRow || isKnown || (isUsual && (!this.#isHeaderSure() || row.length === cells.length));

    if (isFirst && !isShownByRow && !fits && this.#isTitle(cells, next)) this.#writer.write(candidate, undefined, out);
    else if (isHeader) {
      const isSure = (isUsual || (isShownByRow && namesNumber(cells, rowShapeOf(row)))) && !areAlike(cells, row);
      const mayReplace = isFirst ? !fits || isKnown : isShownByRow && (isKnown || (isUsual && !fits));
      this.#setHeader(line, delimiter);
      this.#phase = isUsual ? 0 : isShownByRow ? isShown : isKnown || isLikelyHeader(cells, row) ? 0 : isGuess;
      if (!isSure || !mayReplace) candidate.problem = mayBeRow;
      const misencoded = textProblemOf(line, 0, line.length);
      if (misencoded !== undefined) candidate.problem = `${misencoded}; set the source's encoding`;
      // The supposed title may have been the header of a single column, and this line a row of it.
      if (followsTitle || candidate.problem !== undefined) this.#writer.write(candidate, undefined, out);
    } else {
      if (isFirst && !fits) this.#forgetHeader();
      this.#phase &= ~awaitsHeader;
      if (verdict === 'doubt') this.#phase |= isDoubted;
      // Two rows of words show that the values of the first row were chance.
      else if (fits && (this.#shape === 0 || (row.length > 0 && !hasValues(row)))) this.#learnShape(line);
      this.#writer.write(candidate, this.#parse, out);
    }
    candidate.close();
  }

  /** Decides on a first line that has values. */
  #settleCrossTable({ cells, delimiter }: Cells, row: readonly string[], out: RecordOutput): void {
    const candidate = this.#candidate;
    const line = textOf(candidate);
    if (headsCrossTable(cells, row)) {
      this.#setHeader(line, delimiter);
      this.#phase = isShown;
      candidate.problem = mayBeRow;
    } else {
      this.#noteRow(this.#ownCells(line));
      if (this.#shape === 0) this.#learnShape(line);
    }
    this.#writer.write(candidate, this.#parse, out);
    candidate.close();
  }

  /** Whether the next line is a better header than the candidate. */
  #isTitle(cells: readonly string[], next: Buffer | undefined): boolean {
    if (areUsualNames(cells)) return false;
    if (isComment(this.#candidate)) return true;
    const below = next === undefined ? [] : bestSplit(next, this.#possibleDelimiters()).cells;
    return areUsualNames(below) || (widthOf(below) > widthOf(cells) && !hasValues(below));
  }

  #sharesNames(cells: readonly string[]): boolean {
    const names = new Set(this.#names.map((name) => name.toLowerCase()));
    const count = new Set(cells.filter((cell) => cell !== '' && names.has(cell.toLowerCase()))).size;
    return this.#isHeaderSure() && count > 1 && 2 * count >= Math.min(widthOf(cells), this.#namedCount);
  }

  #fits(cells: readonly string[]): boolean {
    return this.#keys !== undefined && cells.length >= this.#namedCount && widthOf(cells) <= this.#keys.length;
  }

  #isHeaderSure(): boolean {
    return (
      this.#hasUsualNames || this.#isDeclared || (this.#phase & isShown) !== 0 || this.#options.columns !== undefined
    );
  }

  #isAtTop(): boolean {
    return (this.#phase & (awaitsHeader | mayBeTitle | lacksHeader)) !== 0;
  }

  #isHolding(): boolean {
    return this.#row.isOpen || this.#candidate.isOpen;
  }

  #setHeader(line: Buffer, delimiter: number): void {
    const declared = declaredColumns(line);
    const names = declared?.cells ?? csvCellsOf(line, delimiter);
    const [, ...others] = line.toString().split(String.fromCharCode(delimiter));
    this.#header = Buffer.from(line);
    this.#delimiters = [delimiter];
    this.#names = names;
    this.#hashedNames = hashNames(names);
    this.#shape = 0;
    this.#hasUsualNames = areUsualNames(names);
    this.#isDeclared = declared !== undefined;
    // The names are masked, because the supposed header may really be a row.
    const { columns } = this.#options;
    const order = columns && orderOf(columns, names);
    const own = (): FieldKey[] => keysOf(this.#maskedNames(line, delimiter, names));
    if (columns === undefined) this.#keys = own();
    // A further column at the end leaves the others where they are, and its rows are marked for their length.
    else if (
      order?.length !== columns.length ||
      order.every((key, index) => key === columns[index] && isNamed(key, names[index]))
    )
      this.#keys = columns;
    else this.#keys = own().map((key, index) => columns.find((column) => isNamed(column, names[index])) ?? key);
    this.#namedCount = this.#keys === columns ? columns.length : widthOf(names);
    this.#isRenamed = !this.#isDeclared && order?.length !== columns?.length;
    if (this.#isRenamed) this.#hashedNames = this.#hashedColumns();
    this.#isSpaced = !this.#isRenamed && others.length > 0 && others.every((text) => text.startsWith(' '));
  }

  /** A mask may match across cells, so the line is masked whole. Columns that a mask has merged get no names. */
  #maskedNames(line: Buffer, delimiter: number, names: readonly string[]): readonly string[] {
    const { redactor } = this.#writer;
    if (redactor === undefined) return names;
    const { bytes } = redactor.mask(line);
    const masked = bytes === line ? names : (declaredColumns(bytes)?.cells ?? csvCellsOf(bytes, delimiter));
    return names.map((_, index) => (masked.length === names.length ? redactor.maskText(masked[index] ?? '') : ''));
  }

  #forgetHeader(): void {
    this.#header = undefined;
    this.#names = [];
    this.#hashedNames = this.#hashedColumns();
    this.#shape = 0;
    this.#keys = this.#options.columns;
    this.#namedCount = this.#keys?.length ?? this.#namedCount;
    this.#hasUsualNames = this.#isDeclared = this.#isRenamed = this.#isSpaced = false;
    this.#phase = lacksHeader | (this.#phase & (hasSeparator | fileHasEnded));
  }

  #hashedColumns(): HashedNames {
    return hashNames(this.#options.columns?.map(({ text }) => text) ?? []);
  }

  #possibleDelimiters(): readonly number[] {
    if (this.#phase & hasSeparator) return this.#delimiters;
    return this.#options.delimiter === undefined ? csvDelimiters : [this.#options.delimiter];
  }
}

function isLikelyHeader(names: readonly string[], row: readonly string[]): boolean {
  if (isSeries(names)) return countsColumns(names);
  if (hasValues(names)) return widthOf(names) > 2 && !/^\d+$/.test(row[0] ?? '');
  return valuesBelowWords(names, row).length > 0 || usualShare(names) > 0;
}

function textOf({ buffer, start, end }: TextEntry): Buffer {
  return buffer.subarray(start, end);
}

/** A row may begin with `#` too, as in `#12` or `#general`. */
function isComment({ buffer, start, end }: TextEntry): boolean {
  return end - start > 1 && buffer[start] === hash && (buffer[start + 1] === space || buffer[start + 1] === hash);
}

/** Whether the line is one of the W3C or Zeek directives that precede the list of fields. */
function isOtherDirective(line: Buffer): boolean {
  return /^#([A-Z][\w -]*:|(set_separator|empty_field|unset_field|path|open)\t[^\t]*$)/.test(line.toString());
}
