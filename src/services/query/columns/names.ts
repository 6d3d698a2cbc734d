/**
 * Resolves a label name to its column after a stage. The rules mirror the views of pipeline/, and yield unknown where
 * they could differ. A column is computed only when it is read.
 */
import type { Stage } from '../common/syntax.js';
import { detectedLevelLabel } from '../pipeline/detected-level.js';
import { compileDropOrKeep } from '../pipeline/drop-keep.js';
import { effectsOf, errorLabels, namesListedIn } from '../pipeline/effects.js';
import type { ImpliedNames } from '../pipeline/implied.js';
import type { LineBytes } from '../pipeline/needle.js';
import { StoredView } from '../pipeline/plain-entry.js';
import { errorDetailsLabel, errorLabel, isErrorLabel, type StagePosition, type View } from '../pipeline/stage.js';
import type { Budget } from '../pipeline/templates/values.js';
import type { Run } from '../segment/group-reader.js';
import { firstCode, noCode, unknownCode, type Column, type ColumnValues } from '../segment/values.js';
import type { BlockRows } from './block-rows.js';
import { computed, emptyColumn, type ColumnOf } from './derived.js';

/** The column is valid for the rows of the run that have passed the stages so far. */
export type ColumnResolver = (rows: BlockRows, run: Run, name: string) => Column;

/** The labels at one place in a pipeline. */
export interface Names {
  readonly column: (name: string) => ColumnOf;
  /** Returns the column as it is before the first stage. */
  readonly stored: (name: string) => ColumnOf;
  /** Returns every name that a row of the run may have besides its error, or undefined if they cannot be listed. */
  readonly list: (rows: BlockRows, run: Run) => readonly string[] | undefined;
  /** Whether a stage may have removed or replaced the record's own value. A parser still cannot use that name. */
  readonly mayBeChanged: (name: string) => boolean;
}

/** A query that keeps all labels asks for the names in the records, whose number has no limit. */
const cachedNamesMax = 1024;

function byName(columnOf: Names['column']): Names['column'] {
  const known = new Map<string, ColumnOf>();
  return (name) => {
    let column = known.get(name);
    if (column !== undefined) return column;
    if (known.size === cachedNamesMax) known.clear();
    known.set(name, (column = columnOf(name)));
    return column;
  };
}

export function storedNames(implied: ImpliedNames | undefined): Names {
  const column = byName((name) => {
    if (isErrorLabel(name)) return emptyColumn;
    const own: ColumnOf = (rows, { labels }) => labels.get(name) ?? rows.column('attributes', name);
    if (implied === undefined || name === detectedLevelLabel) return own;
    return eitherOf(own, (rows, { labels }) => implied.ofSource(labels, name, (each) => rows.mayHaveAttribute(each)));
  });
  const list: Names['list'] = ({ group }, { labels }) => {
    const attributes = group.fieldNames('attributes');
    return attributes && [...labels.keys(), ...attributes, ...(implied?.namesBeside(attributes) ?? [])];
  };
  return { column, stored: column, list, mayBeChanged: () => false };
}

/** `columnOf` is not called for the error details label, whose value can only be computed from the whole record. */
export function namesAfter(before: Names, columnOf: Names['column'], list = before.list): Names {
  const column: Names['column'] = byName((name) =>
    name === errorDetailsLabel
      ? computed([column(errorLabel)], ([error]) => (error === '' ? '' : undefined))
      : columnOf(name),
  );
  return { ...before, column, list };
}

/** Presents one row of columns as a record, so that a stage that was written for records can process it. */
export class ColumnValuesView extends StoredView {
  rowLine: LineBytes | undefined;
  #names: readonly string[] = [];
  #values: readonly string[] = [];
  #budget: Budget | undefined;

  setRow(names: readonly string[], values: readonly string[], budget?: Budget): void {
    this.#names = names;
    this.#values = values;
    this.#budget = budget;
  }

  override line(): LineBytes {
    return this.rowLine ?? super.line();
  }

  override label(name: string): string {
    return this.#values[this.#names.indexOf(name)] ?? '';
  }

  override budget(): Budget {
    return this.#budget ?? super.budget();
  }
}

export function namesAfterDrop(
  stage: Stage & { readonly type: 'drop' | 'keep' },
  place: StagePosition,
  before: Names,
): Names {
  const effects = effectsOf(stage);
  const input = new ColumnValuesView();
  const output = compileDropOrKeep(stage, place, input).output as View;
  const columnOf = (name: string): ColumnOf => {
    if (effects.removes(name)) return emptyColumn;
    if (!effects.writes(name)) return before.column(name);
    return computed([before.column(name)], (values) => {
      input.setRow([name], values);
      return output.label(name);
    });
  };
  const kept = namesListedIn(stage);
  return {
    ...namesAfter(before, columnOf, stage.type === 'keep' ? () => kept : before.list),
    mayBeChanged: (name) => effects.writes(name) || before.mayBeChanged(name),
  };
}

/** Returns each name once, with those of an error. */
export const withErrors = (names: readonly string[]): string[] => [...new Set([...names, ...errorLabels])];

/** Whether no later value can override the column in any row. */
export const isWhole = (column: Column): boolean =>
  column === undefined || (typeof column === 'string' && column !== '');

/** Like `firstOf`, but reads the second column only if a row may need it. */
export function eitherOf(first: ColumnOf, second: ColumnOf): ColumnOf {
  return (rows, run) => {
    const column = first(rows, run);
    return isWhole(column) ? column : firstOf(column, second(rows, run));
  };
}

/** Joined columns are cached for as long as their group lives. */
const joined = new WeakMap<ColumnValues, Map<Column, ColumnValues>>();

/** Returns a column with the first non-empty value of each row. */
export function firstOf(first: Column, second: Column): Column {
  if (typeof first !== 'object') return first === '' ? second : first;
  if (second === '') return first;
  if (first.size + (typeof second === 'object' ? second.size : 1) > 2 ** 16) return undefined;
  const known = joined.get(first) ?? new Map<Column, ColumnValues>();
  const values = known.get(second) ?? join(first, second);
  joined.set(first, known.set(second, values));
  return values;
}

function join(first: ColumnValues, second: Column): ColumnValues {
  const { size } = first;
  if (typeof second !== 'object') {
    return {
      codes: second === undefined ? filledWith(first, unknownCode) : filledWithText(first),
      size: size + 1,
      hasUnknown: first.hasUnknown || second === undefined,
      text: (code) => (code < size ? first.text(code) : (second ?? '')),
      plainNumber: (code) => (code < size ? first.plainNumber(code) : NaN),
      show: (code, into) => (code < size ? first.show?.(code, into) : undefined),
    };
  }
  const moved = (code: number): number => (code < firstCode ? code : size + code);
  return {
    codes: first.codes.map((code, row) => (code === noCode ? moved(second.codes[row] as number) : code)),
    size: size + second.size,
    hasUnknown: first.hasUnknown || second.hasUnknown,
    text: (code) => (code < size ? first.text(code) : second.text(code - size)),
    plainNumber: (code) => (code < size ? first.plainNumber(code) : second.plainNumber(code - size)),
    show: (code, into) => (code < size ? first.show?.(code, into) : second.show?.(code - size, into)),
  };
}

const filledWith = ({ codes }: ColumnValues, other: number): Uint16Array =>
  codes.map((code) => (code === noCode ? other : code));

/** Each of a group's thousands of sources may imply another text, so those share their codes. */
const filled = new WeakMap<ColumnValues, Uint16Array>();

function filledWithText(values: ColumnValues): Uint16Array {
  const codes = filled.get(values) ?? filledWith(values, values.size);
  filled.set(values, codes);
  return codes;
}
