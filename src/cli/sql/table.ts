/** Prints a result as a table while it arrives. */
import type { SqlColumn, SqlPage, SqlValue } from '../../client/index.js';
import type { CommandContext } from '../common/context.js';
import { displayWidthOf, escapeControls } from '../common/format.js';

/** The first rows, up to either limit, decide how wide the columns are. */
const sampleRows = 1000;
const sampleCharacters = 1_000_000;
/** A longer cell shifts the rest of its own row, not of all rows. No cell is cut. */
const widthMax = 60;

const numericType = /^(U?(TINY|SMALL|BIG|HUGE)INT|U?INTEGER|FLOAT|DOUBLE|DECIMAL\([\d, ]+\))$/;

/** Cells are escaped in a pipe too, so that each row is one line. */
const asCell = (text: string): string => escapeControls(text).replaceAll('\t', '\\t');

function cellOf(value: SqlValue): string {
  if (value === null) return 'NULL';
  if (value instanceof Uint8Array) return `\\x${Buffer.from(value).toString('hex')}`;
  return asCell(typeof value === 'object' ? JSON.stringify(value) : String(value));
}

/** Returns the number of rows. */
export async function printTable({ output, palette }: CommandContext, pages: AsyncIterable<SqlPage>): Promise<number> {
  let columns: readonly SqlColumn[] = [];
  let held: string[][] = [];
  let characters = 0;
  let count = 0;
  let line: ((cells: readonly string[]) => string) | undefined;
  const printHeld = async (): Promise<void> => {
    if (line === undefined) {
      const header = columns.map(({ name }) => asCell(name));
      line = layoutOf(columns, [header, ...held]);
      await output.write(`${palette.bold(line(header))}\n`);
    }
    const lines = held.map(line);
    held = [];
    await output.write(lines.map((text) => `${text}\n`).join(''));
  };
  for await (const page of pages) {
    ({ columns } = page);
    for (const row of page.rows) {
      const cells = row.map(cellOf);
      held.push(cells);
      characters += cells.reduce((sum, { length }) => sum + length, 0);
    }
    count += page.rows.length;
    if (count >= sampleRows || characters >= sampleCharacters) await printHeld();
  }
  await printHeld();
  return count;
}

function layoutOf(
  columns: readonly SqlColumn[],
  sample: readonly (readonly string[])[],
): (cells: readonly string[]) => string {
  const layout = columns.map(({ type }, index) => ({
    isNumeric: numericType.test(type),
    width: Math.min(
      widthMax,
      sample.reduce((width, cells) => Math.max(width, displayWidthOf(cells[index] ?? '')), 0),
    ),
  }));
  return (cells) =>
    layout
      .map(({ isNumeric, width }, index) => {
        const cell = cells[index] ?? '';
        if (!isNumeric && index === layout.length - 1) return cell;
        const padding = ' '.repeat(Math.max(0, width - displayWidthOf(cell)));
        return isNumeric ? padding + cell : cell + padding;
      })
      .join('  ');
}
