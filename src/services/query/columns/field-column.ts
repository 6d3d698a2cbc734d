/**
 * The column of `field("name")`. A stored column has the first value under a LogQL name, whatever its key was. That is the
 * field's only value in most rows, and the others are left to their records.
 */
import { isBeyondAscii } from '../common/records.js';
import type { FieldCondition } from '../common/syntax.js';
import { isReservedName } from '../pipeline/field-filter.js';
import { errorLabel } from '../pipeline/stage.js';
import { namesOnPath } from '../pipeline/sent-values.js';
import { otherFields } from '../segment/field-list.js';
import { firstCode, noCode, unknownCode, type Column, type ColumnValues } from '../segment/values.js';
import { computed, perBlock, unknownColumn, type ColumnOf } from './derived.js';
import { eitherOf, firstOf } from './names.js';

export function columnOfField({ key, name }: FieldCondition): ColumnOf {
  if (isReservedName(name)) return unknownColumn;
  const names = namesOnPath(key);
  const factsOf = perBlock((rows) => ({ mayLackValues: rows.mayLackValues(names) }));
  const label: ColumnOf = (_, { labels }) => labels.get(name) ?? '';
  const attribute: ColumnOf = (rows) => rows.column('attributes', name);
  const origins = [label, attribute, parsedColumn('json', name), logfmtColumn(name)];
  // A name without `_` has only one spelling.
  const column = name.includes('_')
    ? labelFirst(label, key, onlyOf(origins, key))
    : origins.reduceRight((rest, first) => eitherOf(first, rest));
  return (rows, run) => (factsOf(rows).mayLackValues ? undefined : column(rows, run));
}

/** The column is unknown for the lines that the segment's writer has not read to their end. */
function parsedColumn(kind: 'json' | 'logfmt', name: string): ColumnOf {
  return (rows) => {
    const { group } = rows;
    // The index says nothing of collisions among the fields without a column.
    const mayCollide = name.includes('_') && group.column(kind, otherFields) !== '';
    const values = mayCollide ? group.column(kind, name) : rows.column(kind, name);
    return firstOf(onlyUnknown(group.column(kind, errorLabel)), values);
  };
}

/** A label with the very key hides the other origins. Its spelling is decoded only if they leave a doubt. */
function labelFirst(label: ColumnOf, key: string, ofAll: ColumnOf): ColumnOf {
  return (rows, run) => {
    const column = ofAll(rows, run);
    if (typeof column === 'string') return column;
    const value = label(rows, run);
    return value !== '' && rows.hasLabelKey(run, key) ? value : column;
  };
}

/** An older segment does not say how logfmt's keys were spelled, so there a value under a name with `_` may hide another. */
function logfmtColumn(name: string): ColumnOf {
  const column = parsedColumn('logfmt', name);
  if (!name.includes('_')) return column;
  const ifEmpty = computed([column], ([value]) => (value === '' ? '' : undefined));
  return (rows, run) => (rows.knowsLogfmtCollisions ? column : ifEmpty)(rows, run);
}

const unknownRows = new WeakMap<ColumnValues, ColumnValues>();

/** Returns a column that is empty where the given one is known. */
function onlyUnknown(column: Column): Column {
  if (typeof column !== 'object') return column === undefined ? undefined : '';
  if (!column.hasUnknown) return '';
  const values = unknownRows.get(column) ?? {
    codes: column.codes.map((code) => (code === unknownCode ? code : noCode)),
    size: firstCode,
    hasUnknown: true,
    text: () => '',
    plainNumber: () => NaN,
  };
  unknownRows.set(column, values);
  return values;
}

/** Where two origins of a row differ, their spellings decide. Those of a key beyond ASCII always do. */
function onlyOf(origins: readonly ColumnOf[], key: string): ColumnOf {
  const valuesMax = isBeyondAscii(key) ? 0 : 1;
  const byRow = computed(origins, (values) => {
    const [first = '', ...others] = values.filter((value) => value !== '');
    return (first !== '' && valuesMax === 0) || others.some((other) => other !== first) ? undefined : first;
  });
  return (rows, run) => {
    const columns = origins.map((origin) => origin(rows, run)).filter((column) => column !== '');
    if (columns.length === 0) return '';
    return columns.length > valuesMax ? byRow(rows, run) : columns[0];
  };
}
