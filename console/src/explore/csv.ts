/** Writes hits as CSV, with the columns of the list. A cell that a spreadsheet might run as a formula is marked as text. */
import { csvCell, spreadsheetSafe } from '../../../src/lib/base/format.js';
import { columnTitlesOf, levelOf, lineOf, sourceOf, valueOf, type Hit } from './hits.js';

/**
 * A spreadsheet that splits at `;` or at tabs ignores our quotes, so a cell may begin after each of those and after a line break.
 * A dash or a negative number between two of them is harmless, and common in logs.
 */
const beforeFormula = /([;\t\r\n])(?!-[\d.]*\1)(?=(?:"|[^\S\t\r\n])*[=+\-@＝＋－＠])/g;

const cellOf = (text: string): string => text && csvCell(spreadsheetSafe(text).replace(beforeFormula, "$1'"));

const rowOf = (cells: readonly string[]): string => `${cells.map(cellOf).join(',')}\r\n`;

export const csvHeadOf = (columns: readonly string[], sample: readonly Hit[]): string =>
  rowOf(['time', 'level', 'source', ...columnTitlesOf(columns, sample), 'line']);

export const csvRowOf = (hit: Hit, columns: readonly string[]): string =>
  rowOf([hit.time, levelOf(hit), sourceOf(hit), ...columns.map((name) => valueOf(hit, name)), lineOf(hit)]);
