/** A row of CSV may have other dates before its own time, so the header decides which cell counts. */
import { ParsedFields } from '../common/fields.js';
import { namesUtc } from '../common/log-clock.js';
import { splitCsv } from '../common/csv.js';

export interface TimeColumn {
  readonly delimiter: number;
  readonly index: number;
  readonly cellCount: number;
  readonly isUtc?: boolean;
  /** A line of words that names no time has come since the header, and may be a new one. */
  readonly isDoubted?: boolean;
}

const header =
  /^"?[a-z_@#\x80-\xff][\w .()\x80-\xff-]*"?([,;\t|])(?: ?"?[a-z_@\x80-\xff][\w .()\x80-\xff-]*"?(?:\1|$))+$/i;
const timeName = /^\W*(?:ts|(?:event|log|date|utc)?[ _]?time(?:stamp)?)(?:[ _(]*(?:utc|gmt))?\W*$/i;
const cells = new ParsedFields();

/** Returns the column that counts below the line, which may be a header. */
export function timeColumnBelow(line: string, above: TimeColumn | undefined): TimeColumn | undefined {
  const delimiter = header.exec(line)?.[1];
  if (delimiter === undefined) return above;
  const names = line.split(delimiter);
  const index = names.findIndex((name) => timeName.test(name));
  if (index < 0) return above?.delimiter === delimiter.charCodeAt(0) ? { ...above, isDoubted: true } : above;
  return { delimiter: delimiter.charCodeAt(0), index, cellCount: names.length, isUtc: namesUtc(names[index] ?? '') };
}

/** Whether the line is a directive of the W3C format, such as IIS writes, whose times are in UTC. */
export function isW3cDirective(line: string): boolean {
  return /^#(?:Fields:.* (?:cs|sc|c|s)-|Software: Microsoft (?:Internet Information|HTTP API))/.test(line);
}

/** Returns undefined for a line that is no row of the table. */
export function timeCell(column: TimeColumn, bytes: Buffer, start: number, end: number): string | undefined {
  cells.clear();
  const problem = splitCsv(bytes, start, end, column.delimiter, [], false, cells);
  return problem === undefined && cells.count === column.cellCount ? cells.text(column.index) : undefined;
}
