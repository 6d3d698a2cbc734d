/**
 * Tells the headers, titles and rows of a CSV file apart. A line that may be a header waits for the next one, and is
 * stored unless the two show that it is.
 */
import { skipBlanks, type FieldKey } from '../../../lib/parsers/common/fields.js';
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
  haveValuesMoved,
  headsCrossTable,
  isComment,
  isLikelyHeader,
  isNamed,
  isOtherDirective,
  isPlainRow,
  mayBeNames,
  mayBeNewNames,
  mayHeadCrossTable,
  mayMixWithWords,
  namesNumber,
  orderOf,
  Shape,
  rowShapeOf,
  showsHeader,
  valuesBelowWords,
  widthOf,
} from './csv-header.js';
import type { Cells } from './csv-header.js';
import { awaitsHeader, hasSeparator, isConfirmed, isDoubted, isGuess, lacksHeader, mayBeTitle } from './csv-table.js';
import type { CsvTable } from './csv-table.js';
import { HeldEntry, type TextEntry } from './entry.js';
import type { RecordEmitter } from './record-emitter.js';

/** A `renamed` line may be a header whose names the given columns replace. It is stored, because it may be a row. */
type LineKind = 'header' | 'renamed' | 'candidate' | 'title' | 'row';

/** The header is in every checkpoint of its source. */
const headerBytesMax = 64 * 1024;
const hash = 0x23;
const mayBeRow = 'the line is taken for the header, but may be a row; name the columns';

export class CsvLines {
  /** A line that may be a header. */
  readonly candidate = new HeldEntry();
  readonly #table: CsvTable;
  readonly #writer: RecordEmitter;

  constructor(table: CsvTable, writer: RecordEmitter) {
    this.#table = table;
    this.#writer = writer;
  }

  /** Decides on the candidate without a line below it. */
  flush(out: RecordOutput): void {
    if (this.candidate.isOpen) this.#settle(undefined, out);
  }

  /** @param hasMark the line began with a byte order mark */
  take(row: TextEntry, out: RecordOutput, hasMark = false): void {
    const table = this.#table;
    const { buffer, start, end } = row;
    const isBlank = skipBlanks(buffer, start, end) >= end;
    const isPlain = row.cutBytes === 0 && row.problem === undefined && end - start <= headerBytesMax && !isBlank;
    if (this.candidate.isOpen) this.#settle(isPlain && !isComment(row) ? row.text : undefined, out);
    if ((isBlank || hasMark) && table.mayBeOfWords()) table.words.noteBreak();
    const isSettled = (table.phase & ~(isConfirmed | isDoubted)) === 0 && table.delimiters.length === 1;
    const header = table.header;
    // A program that starts again writes its header again.
    const isRepeated = isPlain && header?.length === end - start && header.compare(buffer, start, end) === 0;
    if (isRepeated) table.words.endBreak(false);
    if (isRepeated && table.isRenamed) table.phase &= ~(awaitsHeader | hasSeparator | isDoubted);
    else if (isRepeated && !table.isDeclared) {
      table.phase &= ~(awaitsHeader | hasSeparator | isDoubted);
      if (table.hasUsualNames || table.options.columns !== undefined) return;
      if (table.phase & isConfirmed && namesNumber(table.names, table.shape)) return;
      row.problem = mayBeRow;
    } else if (
      isPlain &&
      (!isSettled ||
        buffer[start] === hash ||
        this.#hasForeignWords(row) ||
        !isPlainRow(row, table.delimiters[0] as number, table.hashedNames, table.shape))
    ) {
      const kind = this.#examine(row);
      if (kind === 'header') return;
      if (kind === 'candidate') return this.candidate.hold(row);
      if (kind === 'title') return this.#writer.write(row, undefined, out);
      if (kind === 'renamed') return this.#writer.write(row, table.parse, out);
    }
    if (isPlain && !isRepeated && table.shape === 0) this.#learnShape(row.text);
    if (isPlain && !isRepeated) this.#learnWords(row);
    this.#writer.write(row, table.parse, out);
  }

  #hasForeignWords(row: TextEntry): boolean {
    const table = this.#table;
    if (!table.isOfWords() || !table.words.mayBeForeign(row.buffer[row.start] as number)) return false;
    return this.#areForeign(table.ownCells(row.text));
  }

  #areForeign(cells: readonly string[]): boolean {
    const table = this.#table;
    if (!table.isOfWords() || table.phase & isDoubted) return false;
    return table.fits(cells) && table.words.areForeign(cells) && !hasValues(cells);
  }

  #learnWords(row: TextEntry): void {
    const table = this.#table;
    table.words.endBreak(true);
    if (!table.isOfWords() || !(table.words.isLearning || table.phase & isDoubted)) return;
    const cells = table.ownCells(row.text);
    if (!table.fits(cells)) return;
    if (table.phase & isDoubted && table.words.areContinuedBy(cells)) table.phase &= ~isDoubted;
    if (!(table.phase & isDoubted)) table.words.learn(cells, table.names);
  }

  #learnShape(line: Buffer): void {
    if (this.#table.header !== undefined) this.#table.shape = this.#shapeOf(line);
  }

  #shapeOf(line: Buffer): number {
    return rowShapeOf(csvCellsOf(line, this.#table.delimiters[0] as number));
  }

  #examine(row: TextEntry): LineKind {
    const table = this.#table;
    const line = row.text;
    if (this.#readDirective(line)) return 'title';
    const { columns } = table.options;
    const isAtTop = table.isAtTop();
    if (columns !== undefined && !isAtTop && table.delimiters.length === 1)
      return table.isDeclared ? 'row' : this.#examineNames(line, table.ownCells(line), columns);
    const split = bestSplit(line, table.possibleDelimiters(), columns?.length);
    const { cells } = split;
    const filledCount = cells.filter((cell) => cell !== '').length;
    if (isAtTop && (filledCount === 0 || (line[0] === hash && filledCount < 2) || isOtherDirective(line)))
      return 'title';
    if (columns !== undefined) return this.#examineForColumns(line, split, columns);
    if (isComment(row) && (isAtTop ? hasValues(cells) : !hasValues(cells))) return 'title';
    const own = table.ownCells(line);
    const fits = table.fits(own);
    if (this.#mayBeNames(cells, own)) {
      if (filledCount > 1 && this.#mayBeHeader(cells, fits)) return 'candidate';
      if (filledCount < 2 && table.phase & awaitsHeader && !fits) {
        table.setHeader(line, split.delimiter);
        table.phase = mayBeTitle | (table.phase & hasSeparator);
        return 'title';
      }
    } else if (table.phase & awaitsHeader && mayHeadCrossTable(cells)) return 'candidate';
    if (!(table.phase & mayBeTitle)) this.#noteRow(own);
    else if (filledCount > 2) table.forgetHeader();
    return 'row';
  }

  #mayBeNames(cells: readonly string[], own: readonly string[]): boolean {
    return mayBeNames(cells) && !(this.#table.fits(own) && hasValues(own));
  }

  #noteRow(own: readonly string[]): void {
    const table = this.#table;
    if (table.fits(own)) {
      // After copytruncate a program continues without a new header.
      table.phase &= ~awaitsHeader;
      if (!table.isHeaderSure() && showsHeader(table.names, own)) table.phase = isConfirmed;
    } else if (table.phase & awaitsHeader && table.keys === undefined) table.forgetHeader();
  }

  #examineForColumns(line: Buffer, { cells, delimiter }: Cells, columns: readonly FieldKey[]): LineKind {
    const table = this.#table;
    if (cells.length < columns.length || table.isDeclared) return 'row';
    if (delimiter !== table.delimiters[0]) table.forgetHeader();
    table.delimiters = [delimiter];
    // A file that begins with a row goes on under the header before it.
    table.phase &= isDoubted;
    const kind = this.#examineNames(line, cells, columns);
    const isWords = !hasValues(cells) && couldAllBeNames(cells);
    if (kind === 'header' || table.header !== undefined || !isWords) return kind;
    table.setHeader(line, delimiter);
    return 'renamed';
  }

  /** A header with the given columns is followed, in any order. Any other new header marks the rows. */
  #examineNames(line: Buffer, cells: readonly string[], columns: readonly FieldKey[]): 'header' | 'row' {
    const table = this.#table;
    const order = orderOf(columns, cells);
    if (order.length === columns.length) {
      table.setHeader(line, table.delimiters[0] as number);
      table.phase = 0;
      return 'header';
    }
    // The user may have renamed columns, so only a name in another place shows a change.
    const isMoved = order.some((key) => !isNamed(key, cells[columns.indexOf(key)]));
    const standsOut = (table.shape & Shape.isTyped) !== 0 && table.fits(cells) && mayBeNewNames(cells);
    if (((isMoved && order.length > 1) || standsOut) && !hasValues(cells)) table.doubt();
    return 'row';
  }

  #readDirective(line: Buffer): boolean {
    const table = this.#table;
    if (line[0] === hash) {
      const declared = declaredColumns(line);
      if (declared === undefined) return table.isDeclared;
      table.setHeader(line, table.options.delimiter ?? declared.delimiter);
      table.phase = 0;
      return true;
    }
    const separator = line.length < 8 ? /^"?sep=([\t !#-~])"?$/i.exec(line.toString())?.[1] : undefined;
    if (separator === undefined) return false;
    table.forgetHeader();
    table.delimiters = [table.options.delimiter ?? separator.charCodeAt(0)];
    table.phase = awaitsHeader | hasSeparator;
    return true;
  }

  #mayBeHeader(cells: readonly string[], fits: boolean): boolean {
    const table = this.#table;
    if (table.phase & (awaitsHeader | mayBeTitle)) return true;
    if (hasValues(cells) || table.isDeclared) return false;
    if (table.keys === undefined) return (table.phase & lacksHeader) !== 0;
    if (!fits || table.repeatsNames(cells) || this.#standsOut(cells) || this.#areForeign(cells)) return true;
    return areUsualNames(cells) && cells.some((cell) => cell.length > 1);
  }

  /** Whether these words come among rows that have values. */
  #standsOut(words: readonly string[]): boolean {
    return this.#table.shape > Shape.isKnown && mayBeNewNames(words);
  }

  /** Judges a line of words in the middle of a file that would also fit as a row. */
  #classifyFitting(cells: readonly string[], row: readonly string[]): 'header' | 'doubt' | 'row' {
    const table = this.#table;
    const isKnown = table.sharesNames(cells);
    const isUsual = areUsualNames(cells);
    const below = rowShapeOf(row);
    const isTyped = ((table.shape | below) & Shape.isTyped) !== 0;
    if (isKnown && (isTyped || showsHeader(cells, row) || table.names.every((name) => cells.includes(name))))
      return 'header';
    if (isUsual && (!table.isHeaderSure() || (isTyped && showsHeader(cells, row)))) return 'header';
    if (!this.#standsOut(cells) || areAlike(cells, row)) return table.repeatsNames(cells) ? 'doubt' : 'row';
    if (isKnown || haveValuesMoved(table.shape, below)) return 'header';
    return isTyped || isUsual || table.repeatsNames(cells) || !mayMixWithWords(cells, row, table.shape)
      ? 'doubt'
      : 'row';
  }

  /**
   * Decides whether the candidate is a header, a title or a row.
   * @param next the following line, if it has arrived and may be a row
   */
  #settle(next: Buffer | undefined, out: RecordOutput): void {
    const table = this.#table;
    const candidate = this.candidate;
    const line = candidate.text;
    const { cells, delimiter } = bestSplit(line, table.possibleDelimiters());
    const row = next === undefined || next.equals(line) ? [] : csvCellsOf(next, delimiter);
    if (!this.#mayBeNames(cells, table.ownCells(line))) return this.#settleCrossTable({ cells, delimiter }, row, out);
    const isConfirmedByRow = showsHeader(cells, row);
    const isUsual = areUsualNames(cells);
    const isKnown = table.sharesNames(cells);
    const followsTitle = (table.phase & mayBeTitle) !== 0;
    const fits = !followsTitle && delimiter === table.delimiters[0] && table.fits(cells);
    const isFirst = (table.phase & (awaitsHeader | mayBeTitle)) !== 0;
    const verdict = fits && !isFirst ? this.#classifyFitting(cells, row) : undefined;
    const isHeader = isFirst
      ? isConfirmedByRow ||
        isUsual ||
        isKnown ||
        countsColumns(cells) ||
        !(areAlike(cells, row) || (fits && !couldAllBeNames(cells) && valuesBelowWords(cells, row).length === 0))
      : fits
        ? verdict === 'header'
        : isConfirmedByRow || isKnown || (isUsual && (!table.isHeaderSure() || row.length === cells.length));

    if (isFirst && !isConfirmedByRow && !fits && this.#isTitle(cells, next))
      this.#writer.write(candidate, undefined, out);
    else if (isHeader) {
      const isSure = (isUsual || (isConfirmedByRow && namesNumber(cells, rowShapeOf(row)))) && !areAlike(cells, row);
      const mayReplace = isFirst ? !fits || isKnown : isConfirmedByRow && (isKnown || (isUsual && !fits));
      table.setHeader(line, delimiter);
      table.phase = isUsual ? 0 : isConfirmedByRow ? isConfirmed : isKnown || isLikelyHeader(cells, row) ? 0 : isGuess;
      if (!isSure || !mayReplace) candidate.problem = mayBeRow;
      const misencoded = textProblemOf(line, 0, line.length);
      if (misencoded !== undefined) candidate.problem = `${misencoded}; set the source's encoding`;
      // The supposed title may have been the header of a single column, and this line a row of it.
      if (followsTitle || candidate.problem !== undefined) this.#writer.write(candidate, undefined, out);
    } else {
      if (isFirst && !fits) table.forgetHeader();
      table.phase &= ~awaitsHeader;
      if (verdict === 'doubt') table.doubt();
      else if (verdict === 'row' && this.#areForeign(cells) && !table.words.areContinuedBy(row))
        table.phase |= isDoubted;
      // Two rows of words show that the values of the first row were chance.
      else if (fits && (table.shape === 0 || (row.length > 0 && !hasValues(row)))) this.#learnShape(line);
      this.#learnWords(candidate);
      this.#writer.write(candidate, table.parse, out);
    }
    candidate.close();
  }

  /** Decides on a first line that has values. */
  #settleCrossTable({ cells, delimiter }: Cells, row: readonly string[], out: RecordOutput): void {
    const table = this.#table;
    const candidate = this.candidate;
    const line = candidate.text;
    if (headsCrossTable(cells, row)) {
      table.setHeader(line, delimiter);
      table.phase = isConfirmed;
      candidate.problem = mayBeRow;
    } else {
      this.#noteRow(table.ownCells(line));
      if (table.shape === 0) this.#learnShape(line);
    }
    this.#writer.write(candidate, table.parse, out);
    candidate.close();
  }

  /** Whether the next line is a better header than the candidate. */
  #isTitle(cells: readonly string[], next: Buffer | undefined): boolean {
    if (areUsualNames(cells)) return false;
    if (isComment(this.candidate)) return true;
    const below = next === undefined ? [] : bestSplit(next, this.#table.possibleDelimiters()).cells;
    return areUsualNames(below) || (widthOf(below) > widthOf(cells) && !hasValues(below));
  }
}
