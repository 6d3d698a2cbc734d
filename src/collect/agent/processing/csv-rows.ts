/** Joins the lines of a CSV row that has line breaks in quotes. csv-lines.ts decides what each joined line is. */
import { endsInQuotes } from '../../../lib/parsers/common/csv.js';
import { hasAt } from '../../../lib/parsers/common/fields.js';
import type { RecordOutput } from '../common/source.js';
import { isComment } from './csv-header.js';
import { CsvLines } from './csv-lines.js';
import { awaitsHeader, CsvTable, isConfirmed, isDoubted, isGuess, mayBeTitle, type CsvOptions } from './csv-table.js';
import { headless, HeldEntry, TextEntry } from './entry.js';
import type { Joiner, JoinerState } from './joiner.js';
import type { RecordEmitter } from './record-emitter.js';
import type { Joint } from './record-pieces.js';

/** A writer's buffer may end within a row. A stray quote must not hold back the rows after it forever. */
const heldMs = 10_000;
const byteOrderMark = Buffer.from('\ufeff');
const openQuote = 'not CSV: a quote is not closed';

/** The following constants are the bits of `#phase`. It is saved in one number with the phase of the table. */
/** The held lines belong to the previous file. */
const fileHasEnded = 4;
/** The first held entry is the candidate. */
const hasCandidate = 8;
/** Lines are missing, so the next ones may be the rest of a quoted cell. They are held until one looks like a row. */
const mayBeInCell = 512;

export class CsvRows implements Joiner {
  readonly #writer: RecordEmitter;
  readonly #table: CsvTable;
  readonly #lines: CsvLines;
  readonly #isContainer: boolean;
  readonly #row = new HeldEntry();
  #phase = 0;
  #isRestored = false;

  constructor(writer: RecordEmitter, options: CsvOptions, isContainer: boolean) {
    this.#writer = writer;
    this.#table = new CsvTable(options, writer.redactor);
    this.#lines = new CsvLines(this.#table, writer);
    this.#isContainer = isContainer;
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
    return !this.#isHolding() && (this.#table.keys === undefined || (this.#table.phase & mayBeTitle) !== 0);
  }

  beginFile(): void {
    const table = this.#table;
    // A runtime rotates its files at any line, and the program in the container does not know of it.
    if (this.#isContainer && table.keys !== undefined && table.delimiters.length === 1) return;
    if (this.#isHolding() && !this.#isContainer) this.#phase |= fileHasEnded;
    else table.phase = awaitsHeader | (table.phase & (isConfirmed | isGuess | isDoubted));
  }

  doubtHeader(): void {
    const table = this.#table;
    if (table.header !== undefined && table.options.columns === undefined) table.doubt();
  }

  loseBeginning(lacksEnd = false): void {
    const table = this.#table;
    const canTellRows = table.keys !== undefined && table.namedCount > 1 && !table.isDeclared;
    if (this.#isHolding() || !(lacksEnd || canTellRows)) return;
    this.#row.hold(Object.assign(new TextEntry(), { problem: headless }));
    if (!lacksEnd) this.#phase |= mayBeInCell;
  }

  push(line: TextEntry, out: RecordOutput): void {
    const table = this.#table;
    const row = this.#row;
    if ((this.#phase & (mayBeInCell | fileHasEnded)) === mayBeInCell) {
      if (this.#looksLikeRow(line)) this.flush(out);
      else if (row.canTakeLine(line, this.#writer.joinedBytesMax)) return row.appendLine(line);
    }
    if (this.#phase & fileHasEnded) this.flush(out);
    else if (row.isOpen && !row.canTakeLine(line, this.#writer.joinedBytesMax)) {
      // The quote is given up as a stray one. With masks or drops, the line must also look like a row.
      const isRow = table.namedCount > 1 && table.fits(table.ownCells(line.text));
      if (this.#writer.redactor !== undefined && !isRow) return this.#continueCell(line, out);
      this.flush(out);
    }
    // Files joined with `cat` have a byte order mark at the start of each part.
    const hasMark = !row.isOpen && hasAt(line.buffer, line.start, line.end, byteOrderMark);
    if (hasMark) line.start += byteOrderMark.length;
    if (!row.isOpen && (table.isDeclared || isComment(line))) return this.#lines.take(line, out);
    const delimiters = table.isAtTop() ? table.possibleDelimiters() : table.delimiters;
    const goesOn = line.cutBytes === 0 && endsInQuotes(line.buffer, line.start, line.end, delimiters, row.isOpen);
    if (row.isOpen) row.appendLine(line);
    else if (goesOn) row.hold(line);
    else return this.#lines.take(line, out, hasMark);
    if (goesOn) return;
    this.#lines.take(row, out);
    row.close();
  }

  flush(out: RecordOutput, joint?: Joint): void {
    const hasEnded = (this.#phase & fileHasEnded) !== 0;
    this.#phase = 0;
    this.#lines.flush(out);
    if (this.#row.isOpen) {
      this.#row.problem ??= openQuote;
      this.#writer.write(this.#row, undefined, out, joint);
      this.#row.close();
    }
    if (hasEnded) this.beginFile();
  }

  save(): JoinerState {
    const { candidate } = this.#lines;
    const { phase, memory } = this.#table.save();
    const held = [candidate, this.#row].filter(({ isOpen }) => isOpen);
    const own = this.#phase | (candidate.isOpen ? hasCandidate : 0);
    return { held, phase: phase | own, memory, rememberedLine: this.#table.header };
  }

  standInFor({ text }: TextEntry): string {
    const isOpenAfter = (more: string): boolean => {
      const line = Buffer.concat([text, Buffer.from(more)]);
      return endsInQuotes(line, 0, line.length, this.#table.delimiters, this.#row.isOpen);
    };
    const cell = isOpenAfter('') ? '"' : isOpenAfter('"') ? '' : 'x';
    return `${this.#row.isOpen ? '"' : ''}${String.fromCharCode(this.#table.delimiters[0] as number)}${cell}`;
  }

  restore({ held, phase, memory }: JoinerState): void {
    this.#isRestored = true;
    const [candidate, row] = phase & hasCandidate ? held : [undefined, ...held];
    if (candidate !== undefined && candidate.problem !== headless) this.#lines.candidate.hold(candidate);
    if (row !== undefined) this.#row.hold(row);
    this.#phase = phase & (fileHasEnded | mayBeInCell);
    this.#table.restore(phase & ~(this.#phase | hasCandidate), memory);
  }

  /** The last line of a cell may have the cells of a row too, but its quotes are not in pairs. */
  #looksLikeRow({ text, problem }: TextEntry): boolean {
    const table = this.#table;
    const hasPairs = text.toString('latin1').split('"').length % 2 === 1;
    const opensCell = endsInQuotes(text, 0, text.length, table.delimiters, false);
    return problem !== headless && hasPairs && !opensCell && table.fits(table.ownCells(text));
  }

  #continueCell(line: TextEntry, out: RecordOutput): void {
    this.flush(out, '\n');
    this.#row.hold(line);
    this.#row.problem ??= openQuote;
    if (line.cutBytes > 0 || !endsInQuotes(line.buffer, line.start, line.end, this.#table.delimiters, true))
      this.flush(out);
  }

  #isHolding(): boolean {
    return this.#row.isOpen || this.#lines.candidate.isOpen;
  }
}
