/** Translates one expression whose operands are translated already. */
import { translateCall } from './calls.js';
import { coerced, translateCast } from './casts.js';
import { arrayOf, commonKind, elementOf, isArray, isWhole, kindOf, settled, withKind, type SqlKind } from './kinds.js';
import { call, cast, integerLiteralOf, macro, operandsOf, string, unsupported, warned, withOperands } from './nodes.js';
import type { SqlNode } from '../syntax/tree.js';

function kindOfConstant({ literal }: SqlNode): SqlKind {
  if (literal?.kind === 'INTEGER') return Math.abs(Number(literal.text)) < 2 ** 31 ? 'integer' : 'bigint';
  return ({ NUMERIC: 'numeric', STRING: 'literal', BOOLEAN: 'boolean' } as const)[literal?.kind ?? ''] ?? 'unknown';
}

/** DuckDB takes `1e9` for a double. */
function constant(node: SqlNode): SqlNode {
  const { kind, text = '' } = node.literal ?? {};
  const isWholePower = kind === 'NUMERIC' && /^-?\d+e\+?\d+$/i.test(text) && Number.isSafeInteger(Number(text));
  return withKind(isWholePower ? cast(node, 'DECIMAL', 38, 0) : node, kindOfConstant(node));
}

const isProcedure = (node: SqlNode): boolean =>
  kindOf(node) === 'text' &&
  /^typ(input|output|receive|send|modin|modout|analyze)$/.test(node.column_names?.at(-1) ?? '');

/** DuckDB would compare the texts, in which 9 comes after 10. */
export function requireOrdered(node: SqlNode): void {
  if (kindOf(node) === 'json') throw unsupported('An order of JSON values', 'Take the value with ->> and cast it.');
}

const isNumber = (kind: SqlKind): boolean => isWhole(kind) || kind === 'numeric' || kind === 'float';
const textAsNumber =
  "PostgreSQL refuses to compare text with a number. Here the text is converted, so '05' equals 5. Write a cast or quotes to say what you mean.";

/** Converts operands to the form in which they are compared. */
function comparable(operands: readonly SqlNode[], type = ''): SqlNode[] {
  const [first = {}, second] = operands;
  // The catalog has the names of a type's functions as text, and drivers compare them with OID 0, which means none.
  if (operands.length === 2 && isProcedure(first) && integerLiteralOf(second) === 0)
    return [call('ifnull', first, string('-')), string('-')];
  const kind = commonKind(operands.map(kindOf));
  const isMixed = kind === 'text' && operands.some((each) => isNumber(kindOf(each)));
  if (kind !== 'json') return operands.map((each) => warned(coerced(each, kind), isMixed && textAsNumber));
  if (/THAN|BETWEEN/.test(type)) operands.forEach(requireOrdered);
  // A text operand is left alone, because comparing it with JSON has a meaning only in DuckDB.
  return operands.map((each) => (kindOf(each) === 'text' ? each : macro('comparable_json', each)));
}

const nullInRow =
  'Unlike in PostgreSQL, null counts as the largest value where a row is ordered against a subquery. Compare the fields one by one.';

function subquery(node: SqlNode): SqlNode {
  const query = node.subquery?.node ?? {};
  const [first = {}] = query.select_list ?? [];
  if (node.subquery_type === 'SCALAR') return withKind(node, settled(kindOf(first)));
  if (node.child?.function_name === 'row' && node.comparison_type?.includes('THAN'))
    return warned(withKind(node, 'boolean'), nullInRow);
  // The parser makes `ANY(x)` into `ANY(SELECT unnest(x))`.
  const [list] = first.function_name === 'unnest' ? operandsOf(first) : [];
  if (list?.written === undefined) return withKind(node, 'boolean');
  const typed = withOperands(first, coerced(list.written(), arrayOf(kindOf(node.child))));
  return withKind({ ...node, subquery: { ...node.subquery, node: { ...query, select_list: [typed] } } }, 'boolean');
}

function operator(node: SqlNode): SqlNode {
  const children = node.children ?? [];
  const [first = {}, ...others] = children;
  const common = commonKind(children.map(kindOf));
  switch (node.type ?? '') {
    case 'COMPARE_IN':
    case 'COMPARE_NOT_IN':
      return withKind({ ...node, children: comparable(children) }, 'boolean');
    case 'OPERATOR_COALESCE':
      return withKind({ ...node, children: children.map((each) => coerced(each, common)) }, settled(common));
    case 'ARRAY_CONSTRUCTOR':
      return withKind(node, arrayOf(common));
    case 'ARRAY_EXTRACT':
    case 'ARRAY_SLICE': {
      if (first.function_name === 'regexp_matches') throw setOfMatches();
      if (!isArray(kindOf(first))) return node;
      // DuckDB counts a negative index from the end.
      const indexes = others.map((each) =>
        (integerLiteralOf(each) ?? -1) >= 0 || each.function_name === 'list_value' ? each : macro('subscript', each),
      );
      const kind = node.type === 'ARRAY_SLICE' ? kindOf(first) : elementOf(kindOf(first));
      return withKind({ ...node, children: [first, ...indexes] }, kind);
    }
    case 'OPERATOR_TRY':
      return withKind(node, kindOf(first));
    default:
      return /^OPERATOR_(NOT|IS_)/.test(node.type ?? '') ? withKind(node, 'boolean') : node;
  }
}

/** `regexp_matches` returns rows of arrays in PostgreSQL, but a boolean in DuckDB. */
export const setOfMatches = (): Error =>
  unsupported('regexp_matches as a value', 'Use regexp_match for the groups, or ~ for a condition.');

export function translateExpression(node: SqlNode): SqlNode {
  switch (node.class ?? '') {
    case 'CONSTANT':
      return constant(node);
    case 'CAST':
      return translateCast(node);
    case 'FUNCTION':
    case 'WINDOW':
      return translateCall(node);
    case 'COMPARISON': {
      const [left = {}, right = {}] = comparable([node.left ?? {}, node.right ?? {}], node.type);
      return withKind({ ...node, left, right }, 'boolean');
    }
    case 'BETWEEN': {
      const [input = {}, lower = {}, upper = {}] = comparable(
        [node.input ?? {}, node.lower ?? {}, node.upper ?? {}],
        node.type,
      );
      return withKind({ ...node, input, lower, upper }, 'boolean');
    }
    case 'CONJUNCTION':
      return withKind(node, 'boolean');
    case 'CASE': {
      const results = [...(node.case_checks ?? []).map((check) => check.then_expr), node.else_expr];
      return withKind(node, settled(commonKind(results.map(kindOf))));
    }
    case 'SUBQUERY':
      return subquery(node);
    case 'OPERATOR':
      return operator(node);
    default:
      return node;
  }
}
