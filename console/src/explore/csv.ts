/** Writes hits as CSV, with the columns of the list. A cell that a spreadsheet might run as a formula is marked as text. */
import { csvCell, spreadsheetSafe } from '../../../src/lib/base/format.js';
import { columnTitlesOf, levelOf, lineOf, sourceOf, valueOf, type Hit } from './hits.js';

const rowOf = (cells: readonly string[]): string =>
  `${cells.map((cell) => cell && csvCell(spreadsheetSafe(cell))).join(',')}\r\n`;

export const csvHeadOf = (columns: readonly string[], sample: readonly Hit[]): string =>
  rowOf(['time', 'level', 'source', ...columnTitlesOf(columns, sample), 'line']);

export const csvRowOf = (hit: Hit, columns: readonly string[]): string =>
  rowOf([hit.time, levelOf(hit), sourceOf(hit), ...columns.map((name) => valueOf(hit, name)), lineOf(hit)]);
