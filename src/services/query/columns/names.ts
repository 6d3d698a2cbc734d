/**
 * Resolves a label name to its column after a stage. The rules mirror the views of pipeline/, and yield unknown where
 * they could differ.
 */
import { labelName } from '../common/records.js';
import { serviceLabel } from '../common/service-name.js';
import type { Stage } from '../common/syntax.js';
import { detectedLevelLabel } from '../pipeline/detected-level.js';
import type { ImpliedNames } from '../pipeline/implied.js';
import { errorDetailsLabel, errorLabel, extractedSuffix, isErrorLabel } from '../pipeline/stage.js';
import type { Run } from '../segment/group-reader.js';
import { firstCode, noCode, unknownCode, type Column, type ColumnValues } from '../segment/values.js';
import type { BlockRows } from './block-rows.js';

/** The column is valid for the rows of the run that have passed the stages so far. */
export type ColumnResolver = (rows: BlockRows, run: Run, name: string) => Column;

export function storedNames(implied: ImpliedNames | undefined): ColumnResolver {
  return (rows, { labels }, name) => {
    if (isErrorLabel(name)) return '';
    const stored = labels.get(name) ?? rows.column('attributes', name);
    if (implied === undefined || name === detectedLevelLabel || isWhole(stored)) return stored;
    return firstOf(
      stored,
      implied.ofSource(labels, name, (attribute) => rows.mayHaveAttribute(attribute)),
    );
  };
}

/** Returns undefined for a stage that compares values. */
export function namesAfterDrop(
  { type, labels }: Stage & { readonly type: 'drop' | 'keep' },
  before: ColumnResolver,
): ColumnResolver | undefined {
  if (labels.some((label) => typeof label !== 'string')) return undefined;
  const listed = new Set(labels);
  if (type === 'drop' && listed.has(errorLabel)) listed.add(errorDetailsLabel);
  return (rows, run, name) => {
    const isRemoved = type === 'drop' ? listed.has(name) : !listed.has(name) && !isErrorLabel(name);
    return isRemoved ? '' : before(rows, run, name);
  };
}

interface ParserPlace {
  readonly before: ColumnResolver;
  readonly implied: ImpliedNames | undefined;
  /** Whether an earlier stage may have removed an attribute. The parser still cannot use that attribute's name. */
  readonly isBehindDrop: boolean;
}

/**
 * The result applies to rows whose `__error__` for this parser is known. Returns undefined for a stage that parses
 * lines differently from the segment's writer.
 */
export function namesAfterParser(
  stage: Stage & { readonly type: 'json' | 'logfmt' },
  { before, implied, isBehindDrop }: ParserPlace,
): ColumnResolver | undefined {
  const { type, extractions } = stage;
  if (type === 'logfmt' && stage.isStrict) return undefined;
  const keyOf = type === 'json' ? topLevelKeyOf : labelName;
  const keys = new Map(extractions.map(({ name, expression }) => [name, keyOf(expression)]));
  if (keys.size < extractions.length || [...keys.values()].some((key) => key === '' || isErrorLabel(key)))
    return undefined;
  return (rows, run, name) => {
    const earlier = before(rows, run, name);
    if (isErrorLabel(name)) {
      if (type === 'logfmt' || isWhole(earlier)) return earlier;
      return name === errorLabel ? firstOf(earlier, rows.column(type, name)) : undefined;
    }
    if (name.endsWith(extractedSuffix)) return isWhole(earlier) ? earlier : undefined;
    const key = keys.size === 0 ? name : keys.get(name);
    if (key === undefined || name === detectedLevelLabel || run.labels.has(name)) return earlier;
    const isCompound = type === 'json' && keys.size > 0 && rows.column('compoundKeys', key) !== '';
    const parsed = isCompound ? undefined : rows.column(type, key);
    if (parsed === '') return earlier;
    const mayBeImplied =
      implied !== undefined &&
      (name === serviceLabel || implied.ofSource(run.labels, name, (each) => rows.mayHaveAttribute(each)) !== '');
    return mayBeImplied || (isBehindDrop && rows.mayHaveAttribute(name)) ? undefined : firstOf(earlier, parsed);
  };
}

/**
 * Returns the key of `key`, or of `["key"]` as Grafana writes it. Returns '' for other expressions, and for a key that
 * is no valid name.
 */
function topLevelKeyOf(expression: string): string {
  const [, bare, quoted] = /^(?:([a-zA-Z_]\w*)|\["([a-zA-Z_]\w*)"\])$/.exec(expression) ?? [];
  return bare ?? quoted ?? '';
}

/** Whether no later value can override the column in any row. */
const isWhole = (column: Column): boolean => column === undefined || (typeof column === 'string' && column !== '');

/** Joined columns are cached for as long as their group lives. */
const joined = new WeakMap<ColumnValues, Map<Column, ColumnValues>>();

/** Returns a column with the first non-empty value of each row. */
function firstOf(first: Column, second: Column): Column {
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
