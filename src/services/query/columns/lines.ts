/** The line of each row after a stage, for the parsers and filters that read it. */
import { lineOf, type LineBytes } from '../pipeline/needle.js';
import type { StageParser } from '../pipeline/parser.js';
import { errorLabel } from '../pipeline/stage.js';
import type { BlockRows } from './block-rows.js';
import { computed, perBlock, type ColumnOf } from './derived.js';

export interface Lines {
  /** Whether the block's lines are known to be as they are stored, so that the segment's columns describe them. */
  areStored(rows: BlockRows): boolean;
  /** Whether `areStored` holds, or may hold once the block's lines have been read. */
  mayBeStored(rows: BlockRows): boolean;
  /** Returns the columns of the parser's fields, with its failure under `__error__`. */
  parsedBy(parser: StageParser): (name: string) => ColumnOf;
}

export const storedLines: Lines = {
  areStored: () => true,
  mayBeStored: () => true,
  parsedBy: (parser) => (name) => (rows) => rows.parsedColumn(parser, name),
};

/** @param sign a byte without which `change` leaves a line as it is */
export function changedLines(before: Lines, change: (line: LineBytes) => LineBytes, sign?: number): Lines {
  const factsOf = perBlock((rows) => ({
    areStored: sign !== undefined && rows.readsLines && before.areStored(rows) && !rows.text.includes(sign),
  }));
  const areStored = (rows: BlockRows): boolean => factsOf(rows).areStored;
  return {
    areStored,
    mayBeStored: (rows) => (rows.readsLines ? areStored(rows) : sign !== undefined && before.mayBeStored(rows)),
    parsedBy(parser) {
      const unchanged = storedLines.parsedBy(parser);
      const changed = before.parsedBy({ ...parser, required: undefined, read: (line) => parser.read(change(line)) });
      return (name) => {
        const ofUnchanged = unchanged(name);
        const ofChanged = changed(name);
        return (rows, run) => (areStored(rows) ? ofUnchanged : ofChanged)(rows, run);
      };
    },
  };
}

/** Lines that a template has made are parsed once for each distinct text. */
export const linesOfColumn = (column: ColumnOf): Lines => ({
  areStored: () => false,
  mayBeStored: () => false,
  parsedBy: (parser) => (name) => computed([column], ([text = '']) => fieldOf(parser, lineOf(text), name)),
});

function fieldOf(parser: StageParser, line: LineBytes, name: string): string {
  const failure = parser.read(line);
  if (name === errorLabel) return failure?.error ?? '';
  for (let index = 0, count = parser.count(); index < count; index += 1) {
    const value = (parser.hasName?.(index, name) ?? parser.name(index) === name) ? parser.value(index) : '';
    if (value !== '') return value;
  }
  return '';
}
