/** `append` stores the rows of a CSV file as lines, so it tells of the command that gives them fields. */
import { csvDelimiters, splitCsv } from '../../lib/parsers/common/csv.js';
import { ParsedFields } from '../../lib/parsers/common/fields.js';
import type { LineObserver } from './times.js';

/** A title and empty rows may stand above the header. */
const headLines = 10;
const lineBytesMax = 16 * 1024;
const csvName = /\.[ct]sv(?:\.gz|\.zst)?$/i;
/** A column's name has a few words. After a space it has one, so that the parts of a sentence are no names. */
const columnName = /^(?:[\p{L}_@#][\p{L}\p{M}\p{N}_./%-]*(?: [\p{L}\p{M}\p{N}_./%()-]+){0,3}| [\p{L}\d_]+|)$/u;

function isHeaderOf(header: Buffer, row: Buffer, delimiter: number): boolean {
  const cells = new ParsedFields();
  splitCsv(header, 0, header.length, delimiter, [], false, cells);
  const names = cells.buffers.map((bytes, at) => bytes.toString('utf8', cells.starts[at], cells.ends[at]).trimEnd());
  if (names.filter(Boolean).length < 3 || !names.every((name) => columnName.test(name))) return false;
  cells.clear();
  // A quoted cell may continue on the next line.
  const isWhole = splitCsv(row, 0, row.length, delimiter, [], false, cells) === undefined;
  return isWhole ? cells.count === names.length : cells.count < names.length;
}

/** Wraps `next` in an observer that gives a single hint if a file has the name of a CSV file, or a header and a row. */
export function withCsvHint(next: LineObserver, onHint: (hint: string) => void): LineObserver {
  let previous = Buffer.alloc(0);
  let isTold = false;
  return (line, file, lineNumber, hasTime) => {
    next(line, file, lineNumber, hasTime);
    if (lineNumber === 1) previous = Buffer.alloc(0);
    if (isTold || lineNumber > headLines || line.end - line.start <= 1) return;
    const row = Buffer.from(line.buffer.subarray(line.start, Math.min(line.end, line.start + lineBytesMax)));
    isTold = csvName.test(file) || csvDelimiters.some((delimiter) => isHeaderOf(previous, row, delimiter));
    previous = row;
    if (isTold)
      onHint(
        `${file} looks like CSV, and append stores its rows without fields. To search by column, send the file to another topic, ` +
          'and stop with Ctrl-C: logboom agent --topic TOPIC --parser csv --time auto FILE',
      );
  };
}
