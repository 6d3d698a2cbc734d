/** Rejects the undecided rows that lack the bytes of a value which the query requires, so that they are not parsed. */
import type { RequiredValue } from '../common/records.js';
import { LiteralFinder, rangeFinder } from '../filter/literal-finder.js';
import { rejected, unsure, type BlockRows } from './block-rows.js';

const finders = new WeakMap<RequiredValue, LiteralFinder>();

export function narrowToValue(rows: BlockRows, value: RequiredValue): void {
  const { states, group } = rows;
  const { names, literals } = value;
  // A row that has the name as a label or an attribute need not have the value in its line.
  const runs = rows.runs.filter((run) => rows.hasUnsureIn(run) && !names.some((name) => run.labels.has(name)));
  if (runs.length === 0 || names.some((name) => group.mayHaveAttribute(name))) return;
  const finder = finders.get(value) ?? new LiteralFinder(literals);
  finders.set(value, finder);
  const isFound = rangeFinder(finder, rows.text);
  const { bounds } = group;
  const { textStart } = rows;
  for (const { from, to } of runs)
    for (let row = from; row < to; row += 1)
      if (
        states[row] === unsure &&
        !isFound((bounds[row] as number) - textStart, (bounds[row + 1] as number) - textStart)
      )
        states[row] = rejected;
  rows.runs = rows.runs.filter((run) => rows.hasRowsIn(run));
}
