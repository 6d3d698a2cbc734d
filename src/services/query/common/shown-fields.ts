/**
 * Names the odd fields of a hit or an SQL row. They are shown besides the fields that LogQL sees, whose names programs
 * rely on.
 *
 * An odd field has its sender's name. If that is taken, or is a name of LogQL and so may mean another field, it gets a
 * number: `a_b#2`. Loki's readers accept only LogQL's names, so there a hidden field is `a_b_2`.
 */
import { labelName, type OddField } from './records.js';

type Pair = readonly [name: string, value: string];

/** @param taken the names that are in use, to which the new ones are added */
export function shownPairsOf(odd: readonly OddField[], taken: Set<string>, isAsInLoki = false): Pair[] {
  const lastNumbers = new Map<string, number>();
  return odd
    .filter(({ isHidden }) => isHidden || !isAsInLoki)
    .map(({ key, name, value }) => {
      const plain = isAsInLoki ? name : key;
      let shown = plain;
      let number = lastNumbers.get(plain) ?? 1;
      while (taken.has(shown) || shown === labelName(key)) shown = `${plain}${isAsInLoki ? '_' : '#'}${++number}`;
      lastNumbers.set(plain, number);
      taken.add(shown);
      return [shown, value];
    });
}

/** Returns the sender's name of a field that is shown under this one. */
export const keyOfShown = (shown: string): string => shown.replace(/#\d+$/, '');

/** Leaves out each field under a name of LogQL that is there under its sender's name too. */
export function withoutAliases<Field extends Pair>(fields: readonly Field[]): Field[] {
  const aliases = new Set<string>();
  for (const [shown, value] of fields) {
    const key = keyOfShown(shown);
    if (key !== labelName(key)) aliases.add(`${labelName(key)}=${value}`);
  }
  return fields.filter(([name, value]) => !aliases.has(`${name.replace(/_extracted$/, '')}=${value}`));
}
