/** A row of CSV may have other dates before its own time, so the header decides which cell counts. */
import { ParsedFields } from '../common/fields.js';
import { splitCsv } from '../common/csv.js';

export interface TimeColumn {
  readonly delimiter: number;
  readonly index: number;
  readonly cellCount: number;
}

const header = /^"?[a-z_@#][\w .()-]*"?([,;\t|])(?: ?"?[a-z_@][\w .()-]*"?(?:\1|$))+$/i;
const timeName = /^\W*(?:ts|(?:event|log|date)?[ _]?time(?:stamp)?)\W*$/i;
const cells = new ParsedFields();

/** Returns undefined unless the line is a header that names a time. */
export function timeColumnOf(line: string): TimeColumn | undefined {
  const delimiter = header.exec(line)?.[1];
  if (delimiter === undefined) return undefined;
  const names = line.split(delimiter);
  const index = names.findIndex((name) => timeName.test(name));
  return index >= 0 ? { delimiter: delimiter.charCodeAt(0), index, cellCount: names.length } : undefined;
}

/** Returns undefined for a line that is no row of the table. */
export function timeCell(column: TimeColumn, bytes: Buffer, start: number, end: number): string | undefined {
  cells.clear();
  const problem = splitCsv(bytes, start, end, column.delimiter, [], false, cells);
  return problem === undefined && cells.count === column.cellCount ? cells.text(column.index) : undefined;
}
