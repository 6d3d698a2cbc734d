/**
 * `field("name")` has a column for each origin. A stored column has the first value under a LogQL name, whatever its key
 * was. That is the origin's only value in most blocks, and the others are left to their records.
 */
import { endPunctuation, valuesOfPair } from '../../../lib/parsers/common/logfmt.js';
import { extractedSuffix, isBeyondAscii } from '../common/records.js';
import type { FieldName } from '../common/syntax.js';
import type { LineBytes } from '../pipeline/needle.js';
import { mayBeArray, namesOnPath, valuesAmong } from '../pipeline/sent-values.js';
import { errorLabel, isReservedName } from '../pipeline/stage.js';
import { firstCode, noCode, unknownCode, type Column, type ColumnValues } from '../segment/values.js';
import { computed, perBlock, unknownColumn, type ColumnOf } from './derived.js';
import { eitherOf, firstOf } from './names.js';

export interface FieldOrigin {
  readonly column: ColumnOf;
  /** A text of the column may be that of another field with the same LogQL name. */
  readonly isDoubtful: boolean;
  /** Returns the values that a text of the column stands for. */
  readonly valuesOf: (text: string) => readonly string[];
  /** Returns true only if these bytes, which are not empty, stand for no value but themselves. */
  readonly isSingle: (text: LineBytes) => boolean;
}

type OriginName = 'label' | 'attribute' | 'displaced' | 'json' | 'logfmt';

const closingBracket = 0x5d;
const punctuationBytes = Buffer.from(endPunctuation);

/** Returns undefined if no column has the field. */
export function originsOf(field: FieldName): Readonly<Record<OriginName, FieldOrigin>> | undefined {
  const { key, name } = field;
  if (isReservedName(name)) return undefined;
  const names = namesOnPath(key);
  const factsOf = perBlock((rows) => ({
    inFields: rows.mayLackValues('fields', names),
    inLines: rows.mayLackValues('lines', names),
  }));
  const unless = (doubt: 'inFields' | 'inLines', column: ColumnOf): ColumnOf => {
    return (rows, run) => (factsOf(rows)[doubt] ? undefined : column(rows, run));
  };
  const isDoubtful = isBeyondAscii(key);
  const stored = (column: ColumnOf): FieldOrigin => ({
    column: unless('inFields', column),
    isDoubtful,
    valuesOf: (value) => (mayBeArray(value) ? valuesAmong([{ key, value }], field) : [value]),
    isSingle: ({ bytes, end }) => bytes[end - 1] !== closingBracket,
  });
  return {
    label: stored((_, { labels }) => labels.get(name) ?? ''),
    attribute: stored((rows) => rows.column('attributes', name)),
    // An attribute has this name if a label has taken its own.
    displaced: { ...stored((rows) => rows.column('attributes', name + extractedSuffix)), isDoubtful: true },
    json: {
      column: unless('inLines', parsedColumn('json', name)),
      isDoubtful,
      valuesOf: (value) => [value],
      isSingle: () => true,
    },
    logfmt: {
      column: logfmtColumn(name),
      isDoubtful,
      valuesOf: valuesOfPair,
      isSingle: ({ bytes, end }) => !punctuationBytes.includes(bytes[end - 1] as number),
    },
  };
}

/** Returns the column of the field's first value, for `label_format`. */
export function firstValueOf(field: FieldName): ColumnOf {
  const origins = originsOf(field);
  if (origins === undefined) return unknownColumn;
  const columns = Object.values(origins).map(({ column, isDoubtful, valuesOf }) =>
    computed([column], ([text = '']) => (text === '' ? '' : isDoubtful ? undefined : (valuesOf(text)[0] ?? ''))),
  );
  return columns.reduceRight((rest, first) => eitherOf(first, rest));
}

/** The column is unknown for the lines that the segment's writer has not read to their end. */
function parsedColumn(kind: 'json' | 'logfmt', name: string): ColumnOf {
  return (rows) => {
    const { group } = rows;
    // The writer does not notice that a line has several fields under a name without a column.
    const values = group.hasColumn(kind, name) ? rows.column(kind, name) : group.column(kind, name);
    return firstOf(onlyUnknown(group.column(kind, errorLabel)), values);
  };
}

/** An older segment does not say how logfmt's keys were spelled, so there a value under a name with `_` may hide another. */
function logfmtColumn(name: string): ColumnOf {
  const column = parsedColumn('logfmt', name);
  if (!name.includes('_')) return column;
  const ifEmpty = computed([column], ([value]) => (value === '' ? '' : undefined));
  return (rows, run) => (rows.knowsAllLineValues ? column : ifEmpty)(rows, run);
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
