/** Templates and `label_format` on columns. The rules mirror pipeline/format.ts. */
import type { LabelAssignment } from '../common/syntax.js';
import { inputsOf } from '../pipeline/effects.js';
import { errorLabel, type StagePosition } from '../pipeline/stage.js';
import { compileTemplate } from '../pipeline/templates/template.js';
import { Budget } from '../pipeline/templates/values.js';
import { computed, emptyColumn, knownOf, oncePerRun, unknownColumn, type ColumnOf } from './derived.js';
import { firstValueOf } from './field-column.js';
import { eitherOf, ColumnValuesView, namesAfter, type Names } from './names.js';

/**
 * Compiles the templates of one pipeline, from the left. A result is unknown where its template fails, so the record
 * gives the error.
 */
export class ColumnTemplates {
  /** A record's templates share one budget. If each needs only this part of the smallest, all succeed together. */
  readonly #share: number;
  /** The columns that are unknown where an earlier template may have used up that budget. */
  readonly #spenders: ColumnOf[] = [];

  constructor(count: number) {
    this.#share = 1 / (2 * count);
  }

  columnOf(source: string, place: StagePosition, names: Names): ColumnOf {
    const { reads, isOfLabels, isPlain } = inputsOf(source);
    const column = isOfLabels ? this.#compile(source, place, reads, names) : unknownColumn;
    if (!isPlain) this.#spenders.push(knownOf(column));
    return column;
  }

  #compile(source: string, place: StagePosition, reads: readonly string[], names: Names): ColumnOf {
    const template = compileTemplate(source, place);
    const view = new ColumnValuesView();
    return computed([...reads.map((name) => names.column(name)), ...this.#spenders.slice(-1)], (values) => {
      view.setRow(reads, values, new Budget(0, this.#share));
      const result = template(view);
      return typeof result === 'string' ? result : undefined;
    });
  }
}

/** The error is unknown where the result of one of the templates is. */
export function namesAfterTemplates(before: Names, results: readonly ColumnOf[]): Names {
  const error = results.map(knownOf).reduce(eitherOf, before.column(errorLabel));
  return namesAfter(before, (name) => (name === errorLabel ? error : before.column(name)));
}

export function namesAfterAssignments(
  assignments: readonly LabelAssignment[],
  before: Names,
  compile: (template: string, names: Names) => ColumnOf,
): Names {
  const results: ColumnOf[] = [];
  let names = before;
  let seenByTemplates: Names | undefined;
  for (const assignment of assignments) {
    const { name } = assignment;
    const changes = new Map<string, ColumnOf>();
    if ('from' in assignment) {
      const value = oncePerRun(eitherOf(names.column(assignment.from), names.column(name)));
      changes.set(assignment.from, emptyColumn).set(name, value);
    } else if ('field' in assignment) changes.set(name, firstValueOf(assignment.field));
    else {
      const result = compile(assignment.template, (seenByTemplates ??= names));
      results.push(result);
      changes.set(name, result);
    }
    names = withChanges(names, changes);
  }
  return namesAfterTemplates(names, results);
}

function withChanges(before: Names, changes: ReadonlyMap<string, ColumnOf>): Names {
  const names = namesAfter(
    before,
    (name) => changes.get(name) ?? before.column(name),
    (rows, run) => before.list(rows, run)?.concat([...changes.keys()]),
  );
  return { ...names, mayBeChanged: (name) => changes.has(name) || before.mayBeChanged(name) };
}
