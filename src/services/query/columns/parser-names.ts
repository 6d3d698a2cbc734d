/** The columns of labels after a parser. The rules mirror pipeline/parser.ts, and yield unknown where they could differ. */
import { labelName } from '../common/records.js';
import { serviceLabel } from '../common/service-name.js';
import type { Stage } from '../common/syntax.js';
import { detectedLevelLabel } from '../pipeline/detected-level.js';
import type { ImpliedNames } from '../pipeline/implied.js';
import { parsePath } from '../pipeline/json.js';
import type { StageParser } from '../pipeline/parser.js';
import { errorLabel, extractedSuffix, isErrorLabel, type StagePosition } from '../pipeline/stage.js';
import { spellingOf } from '../segment/field-list.js';
import type { Run } from '../segment/group-reader.js';
import type { BlockRows } from './block-rows.js';
import type { ColumnStep } from './comparison.js';
import { leaveUnknown } from './conditions.js';
import { computed, emptyColumn, unknownColumn, type ColumnOf } from './derived.js';
import type { Lines } from './lines.js';
import { firstOf, isWhole, namesAfter, type Names } from './names.js';

/** What a parser finds in the lines, before names that are taken get their suffix. */
export interface Fields {
  readonly parser: StageParser;
  column(name: string): ColumnOf;
  /** Returns undefined if the names cannot be listed. */
  list(rows: BlockRows): readonly string[] | undefined;
  /** The columns apply only to the rows that this step leaves `passed`. */
  readonly step?: ColumnStep;
}

/** Takes a field from the segment's column where that has the same values, and otherwise from the lines. */
export function fieldsOf(stage: Stage, place: StagePosition, parser: StageParser, lines: Lines): Fields {
  const parsed = lines.parsedBy(parser);
  const ofLines: Fields = { parser, column: parsed, list: () => parser.names };
  if (stage.type !== 'json' && (stage.type !== 'logfmt' || stage.isStrict)) return ofLines;
  const { type, extractions } = stage;
  const paths = extractions.map(({ expression }) => (type === 'json' ? parsePath(expression, place) : [expression]));
  // Such a parser also accepts an array as the line, which is an error in the segment's column.
  if (paths.some(([first]) => typeof first === 'number')) return ofLines;

  const storedOf = (name: string, fallback: ColumnOf): ColumnOf => {
    if (extractions.length === 0 || name === errorLabel) return (rows) => rows.column(type, name);
    const [path = [], ...others] = paths.filter((_, at) => extractions[at]?.name === name);
    const key = labelName(path.join('.'));
    if (others.length > 0 || isErrorLabel(key)) return fallback;
    return type === 'json' ? jsonColumnOf(path, key, fallback) : (rows) => rows.column(type, key);
  };
  return {
    parser,
    column(name) {
      const fallback = parsed(name);
      const stored = storedOf(name, fallback);
      return (rows, run) => (lines.areStored(rows) ? stored : fallback)(rows, run);
    },
    list: (rows) => parser.names ?? (lines.areStored(rows) ? rows.fieldNames(type) : undefined),
    step(rows, run) {
      // A run whose rows have all passed does not take this step again after the lines have been read.
      if (lines.mayBeStored(rows)) leaveUnknown(rows, run, rows.group.column(type, errorLabel));
    },
  };
}

function jsonColumnOf(path: readonly (string | number)[], key: string, fallback: ColumnOf): ColumnOf {
  const isPlain = (step: string | number): step is string => typeof step === 'string' && /^[^\ufffd]+$/.test(step);
  if (!path.every(isPlain) || (path.length > 1 && path.some((step) => step.includes('.')))) return fallback;
  const [first = ''] = path;
  const spelling = first === key ? '' : spellingOf(path.join('.'), path.length - 1);
  return (rows, run) => {
    if (rows.group.column('compoundKeys', key) === spelling) return rows.column('json', key);
    const hasNoParent =
      path.length > 1 && first === labelName(first) && rows.group.column('compoundKeys', first) === '';
    return hasNoParent ? '' : fallback(rows, run);
  };
}

export function namesAfterParser(fields: Fields, before: Names, implied: ImpliedNames | undefined): Names {
  const { parser } = fields;
  const gives = (name: string): boolean => parser.names?.includes(name) ?? true;
  const impliedAt = (rows: BlockRows, { labels }: Run, name: string): string | undefined =>
    implied === undefined ? '' : implied.ofSource(labels, name, (each) => rows.mayHaveAttribute(each));
  const attributeOf =
    (name: string): ColumnOf =>
    (rows) =>
      rows.column('attributes', name);

  /** Returns the field in the rows whose record stores its name, or in those whose record does not. */
  function fieldWhere(isTaken: boolean, name: string): ColumnOf {
    if (!gives(name)) return emptyColumn;
    // The segment's columns of these names are not those of the fields.
    if (isErrorLabel(name)) return (rows) => (fields.list(rows)?.includes(name) === false ? '' : undefined);
    const field = fields.column(name);
    const [ifTaken, ifFree] = isTaken ? [field, emptyColumn] : [emptyColumn, field];
    const isFirm = implied?.isFirm(name) === true;
    if (name === detectedLevelLabel || (isFirm && name === serviceLabel)) return ifTaken;
    const byRow = computed([attributeOf(name), field], ([own, value]) => ((own !== '') === isTaken ? value : ''));
    return (rows, run) => {
      if (run.labels.has(name)) return ifTaken(rows, run);
      if (isFirm && impliedAt(rows, run, name) !== '') return field(rows, run) === '' ? '' : undefined;
      if (!rows.mayHaveAttribute(name)) return ifFree(rows, run);
      if (field(rows, run) === '') return '';
      // An attribute that no stage has touched hides the field anyway.
      return !isTaken && !before.mayBeChanged(name) ? field(rows, run) : byRow(rows, run);
    };
  }

  function parsedAs(name: string): ColumnOf {
    const own = fieldWhere(false, name);
    if (!name.endsWith(extractedSuffix)) return own;
    const displaced = fieldWhere(true, name.slice(0, -extractedSuffix.length));
    // The earlier field wins if two get the same name. Columns do not know the order, so the record decides then.
    const both = computed([own, displaced], ([one, other]) => (one === '' ? other : other === '' ? one : undefined));
    return (rows, run) => (own(rows, run) === '' ? displaced : both)(rows, run);
  }

  function columnOf(name: string): ColumnOf {
    const earlier = before.column(name);
    if (name === errorLabel ? !parser.canFail : !gives(name) && !name.endsWith(extractedSuffix)) return earlier;
    const parsed = name === errorLabel ? fields.column(name) : parsedAs(name);
    const mayYield = name !== errorLabel && implied?.isFirm(name) === false;
    const isUntouched = earlier === before.stored(name);
    const attribute = isUntouched ? attributeOf(name) : unknownColumn;
    const isSuffixed = name.endsWith(extractedSuffix);
    return (rows, run) => {
      const first = earlier(rows, run);
      // A parsed field replaces such an attribute, unless an earlier parser has done so. The record decides that.
      if (isSuffixed && !run.labels.has(name) && rows.mayHaveAttribute(name) && parsed(rows, run) !== '')
        return undefined;
      const impliedValue = mayYield && !run.labels.has(name) ? impliedAt(rows, run, name) : '';
      if (impliedValue === '') return isWhole(first) ? first : firstOf(first, parsed(rows, run));
      const value = parsed(rows, run);
      return value === '' ? first : firstOf(firstOf(attribute(rows, run), value), impliedValue);
    };
  }

  return namesAfter(before, columnOf, (rows, run) => {
    const earlier = before.list(rows, run);
    const own = fields.list(rows);
    if (earlier === undefined || own === undefined) return undefined;
    const mayBeTaken = (name: string): boolean =>
      run.labels.has(name) || rows.mayHaveAttribute(name) || isErrorLabel(name) || implied?.isFirm(name) === true;
    return [...earlier, ...own, ...own.filter(mayBeTaken).map((name) => name + extractedSuffix)];
  });
}
