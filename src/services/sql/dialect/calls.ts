/** Calls and operators whose translation depends on their operands. */
import { each } from '../catalog/functions.js';
import { folded, type SqlNode } from '../syntax/tree.js';
import { coerced, printed, withLetters } from './casts.js';
import { containment, jsonField, jsonPath } from './json.js';
import {
  arrayOf,
  commonKind,
  elementOf,
  isArray,
  isWhole,
  kindOf,
  kindOfCall,
  withKind,
  type SqlKind,
} from './kinds.js';
import { functions, setFunctions } from './macros.js';
import {
  call,
  cast,
  converted,
  integer,
  integerLiteralOf,
  knownText,
  macro,
  operandsOf,
  string,
  unsupported,
  withOperands,
} from './nodes.js';
import { groupCountOf, parsingFormatOf, regexpOfSimilar, timeFormatOf } from './patterns.js';
import {
  extracting,
  flagged,
  captureOperands,
  convertedPattern,
  regexp,
  requireFlags,
  separator,
} from './regexp-operands.js';
import { jsonOperators, writtenMark } from './spelling.js';

/** A rule returns undefined to leave the call unchanged. `operands` holds all operands, including `first` and `second`. */
type Rule = (first: SqlNode, second: SqlNode, operands: readonly SqlNode[], node: SqlNode) => SqlNode | undefined;

const isText = (node: SqlNode): boolean => kindOf(node) === 'text' || kindOf(node) === 'literal';
const negation = (node: SqlNode): SqlNode => ({ class: 'OPERATOR', type: 'OPERATOR_NOT', children: [node] });

export const renamedCall = (node: SqlNode, name: string): SqlNode => ({
  ...node,
  function_name: name,
  qualified_name: { path: [name] },
});

const like =
  (name: string): Rule =>
  (text, pattern, _, { function_name: operator = '' }) => {
    if (knownText(pattern) !== undefined && knownText(pattern)?.includes('\\') !== true) return undefined;
    const match = call(name, text, pattern, string('\\'));
    return operator.startsWith('!') ? negation(match) : match;
  };

const substring: Rule = (text, start, [, , length]) => {
  if (
    length === undefined &&
    isText(start) &&
    !/^\s*-?\d+\s*$/.test((start.class === 'PARAMETER' && knownText(start)) || '')
  ) {
    return macro(
      'regexp_group',
      ...captureOperands(text, start),
      integer(Math.min(1, groupCountOf(knownText(start) ?? ''))),
    );
  }
  if ((integerLiteralOf(start) ?? 0) > 0 && (length === undefined || (integerLiteralOf(length) ?? -1) >= 0))
    return undefined;
  const whole = (node: SqlNode): SqlNode => (kindOf(node) === 'literal' ? cast(node, 'INTEGER') : node);
  return length
    ? macro('substring_for', text, whole(start), whole(length))
    : macro('substring_from', text, whole(start));
};

const round: Rule = (value, digits, operands) => {
  if (operands.length === 1) return kindOf(value) === 'float' ? call('round_even', value, integer(0)) : undefined;
  const scale = integerLiteralOf(digits) ?? -1;
  if (kindOf(value) === 'float' || kindOf(value) === 'unknown' || scale < 0 || scale > 18) return undefined;
  return cast(cast(value, 'VARCHAR'), 'DECIMAL', 38, scale);
};

const secondParts = new Map(
  Object.entries({ ...each('second seconds sec secs s', '0.000001'), ...each('millisecond milliseconds ms', '0.001') }),
);

function partOf(node: SqlNode): string {
  const part = knownText(node);
  if (part === undefined)
    throw unsupported('A part of a time that is computed', 'Write it as a string or a parameter.');
  return folded(part ?? '');
}

const extract: Rule = (part, time, _, node) => {
  // The double is within half a microsecond, and the narrow decimal is the faster way to the wide one.
  const scale = kindOf(time) === 'date' ? 0 : 6;
  if (partOf(part) === 'epoch') return cast(cast(node, 'DECIMAL', 18, scale), 'DECIMAL', 38, scale);
  const unit = secondParts.get(partOf(part));
  return unit === undefined
    ? undefined
    : macro('seconds', time, cast(string(unit), 'DECIMAL', 7, unit.length - 2), part);
};

const datePart: Rule = (part, time, operands, node) => {
  const seconds = partOf(part) === 'epoch' ? undefined : extract(part, time, operands, node);
  return seconds && cast(seconds, 'DOUBLE');
};

const format: Rule = (template, _, [, ...values]) => {
  const text = knownText(template) ?? '';
  // A format with braces and a lone percent sign, such as `{:.1f}%`, is in DuckDB's notation.
  if (!text.includes('%') || /^[^%]*\}\s*%(?![\w%*-])[^%]*$/.test(text)) return undefined;
  const pieces = text.split(/(%[^]?)/).map((piece) => {
    if (!piece.startsWith('%') || piece === '%%') return string(piece.replace('%%', '%'));
    const value = values.shift();
    if (value === undefined || !/[sIL]$/.test(piece))
      throw unsupported('This format', 'Use %s, %I and %L, with a value for each.');
    if (piece === '%s') return shown(value);
    return piece === '%I'
      ? macro('quote_ident', value)
      : call('ifnull', macro('quote_literal', shown(value)), string('NULL'));
  });
  return macro('instead_of', template, call('concat', ...pieces));
};

/** Prints a value as a result column shows it. A cast to text would spell a boolean out. */
const shown = (node: SqlNode): SqlNode => (kindOf(node) === 'boolean' ? macro('boolean_letter', node) : printed(node));

const concatenation: Rule = (left, right, operands, node) => {
  const kind = operands.map(kindOf).find(isArray);
  if (kind === undefined) {
    if (operands.every((each) => kindOf(each) === 'json')) throw unsupported('|| of JSON', 'Use json_merge_patch.');
    const isBytes =
      operands.some((each) => kindOf(each) === 'bytea') && !operands.some((each) => kindOf(each) === 'text');
    return withOperands(node, ...operands.map((each) => (isBytes ? coerced(each, 'bytea') : printed(each))));
  }
  const list = (each: SqlNode): SqlNode =>
    isArray(kindOf(each)) || ['literal', 'unknown'].includes(kindOf(each))
      ? coerced(each, kind)
      : call('list_value', each);
  return macro('concatenation', list(left), list(right));
};

const alike: Rule = (_, __, operands, node) => {
  const kind = commonKind(operands.map(kindOf));
  return withOperands(node, ...operands.map((each) => coerced(each, kind)));
};

/** DuckDB ignores the nulls among the wanted elements, which no array contains in PostgreSQL. */
const hasAll: Rule = (all, wanted, operands, node) => {
  const kind = commonKind(operands.map(kindOf));
  return isArray(kind)
    ? macro('has_all', coerced(all, kind), coerced(wanted, kind))
    : alike(all, wanted, operands, node);
};

/** Beside a constant, DuckDB cannot choose the type of a parameter. A fraction beside an integer is left to child/fractions.ts. */
function typedBeside(node: SqlNode, other: SqlNode): SqlNode {
  if (node.class !== 'PARAMETER' || kindOf(node) !== 'literal' || other.class !== 'CONSTANT') return node;
  const text = knownText(node) ?? '0';
  if (isWhole(kindOf(other)) && /^-?\d{1,18}$/.test(text)) return withKind(cast(node, 'BIGINT'), 'bigint');
  const isDecimal = kindOf(other) === 'numeric' && /^-?\d{1,18}(\.\d{1,12})?$/.test(text);
  return isDecimal ? withKind(cast(node, 'DECIMAL', 38, 12), 'numeric') : node;
}

const arithmetic: Rule = (left, right, given, node) => {
  const operands = given.length === 2 ? [typedBeside(left, right), typedBeside(right, left)] : given;
  // psycopg sends 60 as a smallint, and DuckDB would make one of the 1000 beside it too.
  const hasSmall = operands.some((each) => folded(each.type_expr?.type_name ?? '') === 'smallint');
  const widened = operands.map((each) =>
    hasSmall && each.class === 'CONSTANT' && kindOf(each) === 'integer'
      ? withKind(cast(each, 'INTEGER'), 'integer')
      : each,
  );
  const result = alike(left, right, widened, node) ?? node;
  const kinds = operands.map(kindOf);
  const isNumeric =
    kinds.length === 2 && kinds.includes('numeric') && kinds.every((kind) => kind === 'numeric' || isWhole(kind));
  return isNumeric ? macro('as_decimal', result) : result;
};

/** PostgreSQL sorts the values to find the distinct ones, and queries rely on that. */
function sortedIfDistinct(node: SqlNode): SqlNode {
  if (node.distinct !== true || node.class !== 'FUNCTION' || (node.order_bys?.orders?.length ?? 0) > 0) return node;
  const order = { type: 'ASCENDING', null_order: 'NULLS_LAST', expression: operandsOf(node)[0] ?? {} };
  return { ...node, order_bys: { type: 'ORDER_MODIFIER', orders: [order] } };
}

const inJson = (node: SqlNode): SqlNode => (kindOf(node) === 'timestamp' ? macro('time_json', node) : node);

const rules = new Map(
  Object.entries<Rule>({
    ...each('+ *', arithmetic),
    ...each('% && greatest least nullif', alike),
    '-': (left, right, operands, node) =>
      kindOf(left) === 'date' && kindOf(right) === 'literal'
        ? withOperands(node, left, cast(right, 'DATE'))
        : arithmetic(left, right, operands, node),
    '/': (left, right, operands, node) => {
      // Dashboards divide the seconds of every row. The cast to a decimal is skipped, because both the seconds and the
      // quotient are doubles.
      const seconds = left.child?.child;
      if (seconds?.function_name === 'date_part' && left.child?.inferred === undefined && isWhole(kindOf(right)))
        return withOperands(node, seconds, right);
      const isExact = operands.some((each) => ['numeric', 'float', 'interval'].includes(kindOf(each)));
      // `//` cuts off the fraction only if both are integers.
      return arithmetic(left, right, operands, isExact ? node : renamedCall(node, '//'));
    },
    '||': concatenation,
    '@>': (left, right, operands, node) =>
      kindOf(left) === 'json' ? containment(left, right) : hasAll(left, right, operands, node),
    '<@': (left, right, operands, node) => hasAll(right, left, operands, node),
    ...each<Rule>('-> ->>', (json, key, _, node) => jsonField(node, json, key)),
    ...each<Rule>('#> #>> ?| ?&', (json, keys, _, node) =>
      macro(node.function_name ?? '', json, coerced(keys, 'text[]')),
    ),
    ...each<Rule>('json_extract_path jsonb_extract_path', (json, _, [, ...keys], node) =>
      jsonPath(node, '#>', json, keys),
    ),
    ...each<Rule>('json_extract_path_text jsonb_extract_path_text', (json, _, [, ...keys], node) =>
      jsonPath(node, '#>>', json, keys),
    ),
    ...each<Rule>('json_agg jsonb_agg', (value, _, __, node) =>
      macro(
        'json_list',
        sortedIfDistinct(withOperands(renamedCall(node, 'array_agg'), node.distinct ? value : inJson(value))),
      ),
    ),
    ...each<Rule>('array_agg string_agg', (_, __, ___, node) => sortedIfDistinct(node)),
    ...each<Rule>('to_json to_jsonb', (value, _, operands) =>
      operands.length === 1 ? call('to_json', inJson(value)) : undefined,
    ),
    ...each<Rule>('json_build_object jsonb_build_object json_build_array jsonb_build_array', (_, __, operands, node) =>
      macro(folded(node.function_name ?? ''), ...operands.map(inJson)),
    ),

    ...each('~~ !~~', like('like_escape')),
    ...each('~~* !~~*', like('ilike_escape')),
    regexp_full_match: (text, pattern, [, , escape]) => {
      const character = escape === undefined ? '\\' : knownText(escape);
      if (escape !== undefined && escape.class !== 'CONSTANT')
        throw unsupported('This ESCAPE', 'Write it as a string.');
      return call(
        'regexp_full_match',
        text,
        convertedPattern(pattern, (each) => regexpOfSimilar(each, character ?? '')),
      );
    },
    regexp_matches: (text, pattern, [, , ...flags], node) => withOperands(node, text, regexp(pattern), ...flags),
    regexp_like: (text, pattern, [, , flags]) => call('regexp_matches', text, flagged(pattern, flags)),
    regexp_count: (text, pattern, operands) =>
      operands.length === 2
        ? call('len', call('regexp_extract_all', text, extracting(pattern, undefined, { isRepeated: true })))
        : undefined,
    regexp_match: (text, pattern, [, , flags]) => {
      const count = groupCountOf(knownText(pattern) ?? '');
      const groups = count === 0 ? [0] : Array.from({ length: count }, (_, index) => index + 1);
      return macro('regexp_groups', ...captureOperands(text, pattern, flags), ...groups.map(integer));
    },
    regexp_replace: (text, pattern, [, , replacement = {}, ...flags], node) => {
      requireFlags(flags[0], /^[gic]*$/);
      const whole = (each: string): string => each.replace(/\\[^]/g, (escape) => (escape === '\\&' ? '\\0' : escape));
      const known = knownText(replacement) === undefined ? replacement : converted(replacement, 'A replacement', whole);
      const isRepeated = knownText(flags[0])?.includes('g') === true && knownText(replacement) !== '';
      const hasGroups = knownText(replacement) === undefined || /\\[1-9]/.test(knownText(replacement) ?? '');
      return flags.length > 1 || replacement.class === undefined
        ? undefined
        : withOperands(node, text, extracting(pattern, flags[0], { isRepeated, hasGroups }), known, ...flags);
    },
    regexp_split_to_array: (text, pattern, [, , flags], node) => withOperands(node, text, separator(pattern, flags)),
    regexp_split_to_table: (text, pattern, [, , flags]) =>
      macro('regexp_split_to_table', text, separator(pattern, flags)),

    ...each('substring substr', substring),
    // DuckDB also removes the other spaces of Unicode.
    ...each<Rule>('trim ltrim rtrim', (text, _, operands, node) =>
      operands.length === 1 ? withOperands(node, text, string(' ')) : undefined,
    ),
    ...each<Rule>('concat concat_ws', (_, __, operands, node) => withOperands(node, ...operands.map(shown))),
    format,
    octet_length: (value) => (isText(value) ? call('strlen', value) : undefined),
    length: (value) => (kindOf(value) === 'bytea' ? call('octet_length', value) : undefined),
    every: (_, __, ___, node) => renamedCall(node, 'bool_and'),
    round,
    split_part: (_, delimiter, operands) =>
      operands.length === 3 && !(delimiter.class === 'CONSTANT' && knownText(delimiter))
        ? macro('split_part', ...operands)
        : undefined,
    to_hex: (value) =>
      kindOf(value) === 'integer' ? macro('to_hex', call('&', cast(value, 'BIGINT'), integer(2 ** 32 - 1))) : undefined,
    array_to_string: (list, _, [, ...rest]) => macro('array_to_string', withLetters(list), ...rest),
    corr: (_, __, ___, node) => call('nullif', node, cast(string('NaN'), 'DOUBLE')),
    ...each<Rule>('lpad rpad', (text, length, operands, node) =>
      operands.length === 2 ? withOperands(node, text, length, string(' ')) : undefined,
    ),
    generate_series: (_, __, operands) =>
      macro('generate_series', ...operands.map((each) => (kindOf(each) === 'date' ? cast(each, 'TIMESTAMPTZ') : each))),

    array_length: (list, dimension, operands) =>
      operands.length === 2 ? macro('array_upper', list, dimension) : undefined,
    cardinality: (list) => (isArray(kindOf(list)) ? call('len', list) : undefined),
    unnest: (list, _, operands, node) =>
      operands.length === 1 ? withOperands(node, coerced(list, 'text[]')) : undefined,

    date_part: extract,
    [`${writtenMark}date_part`]: datePart,
    date_trunc: (part, time, [, , zone], node) => {
      if (/^(cent|mil+enni)/.test(partOf(part)))
        throw unsupported('date_trunc to a century or a millennium', 'Use extract.');
      if (zone !== undefined)
        return call('timezone', requireZone(zone), call('date_trunc', part, call('timezone', zone, time)));
      return kindOf(time) === 'date' ? withOperands(node, part, cast(time, 'TIMESTAMPTZ')) : undefined;
    },
    timezone: (zone, time, operands, node) =>
      operands.length === 2
        ? withOperands(node, requireZone(zone), kindOf(time) === 'date' ? cast(time, 'TIMESTAMPTZ') : time)
        : undefined,
    to_char: (time, pattern) => {
      if (!['timestamp', 'date', 'unknown'].includes(kindOf(time)))
        throw unsupported('to_char of this type', 'Use round or printf.');
      return call('strftime', time, converted(pattern, 'A format', timeFormatOf));
    },
    to_timestamp: (text, pattern, operands) =>
      operands.length === 2 ? cast(parsedTime(text, pattern), 'TIMESTAMPTZ') : undefined,
    to_date: (text, pattern) => cast(parsedTime(text, pattern), 'DATE'),
  }),
);

const parsedTime = (text: SqlNode, pattern: SqlNode): SqlNode =>
  call('strptime', text, converted(pattern, 'A format', parsingFormatOf));

/** PostgreSQL counts an offset westward, and takes an abbreviation such as CET for one without summer time. */
function requireZone(zone: SqlNode): SqlNode {
  const name = knownText(zone);
  if (typeof name !== 'string' || /^(utc|gmt|z)$|\/|^[a-z-]{5,}$/i.test(name)) return zone;
  throw unsupported(
    `The time zone ${JSON.stringify(name.slice(0, 100))}`,
    "Write its full name, such as 'Europe/Paris'.",
  );
}

/** Restores a JSON operator that spelling.ts disguised for the parser. */
function writtenCall(node: SqlNode): SqlNode {
  const [left, right = {}] = operandsOf(node);
  const [json, marker] = node.function_name === '->>' && left?.function_name === '->>' ? operandsOf(left) : [];
  const operator = marker?.column_names?.[0] ?? '';
  return json !== undefined && jsonOperators.includes(operator)
    ? withOperands(renamedCall(node, operator), json, right)
    : node;
}

export const isSetFunction = (name: string): boolean => Object.hasOwn(setFunctions, name);

/** Translates a call. A set-returning function becomes one that returns a list. */
export function translateCallAsList(given: SqlNode): SqlNode {
  const node = writtenCall(given);
  const name = folded(node.function_name ?? '');
  const operands = operandsOf(node);
  const plain = name.startsWith(writtenMark) ? renamedCall(node, name.slice(writtenMark.length)) : node;
  const isPlain =
    (node.qualified_name?.path.length ?? 1) === 1 && (node.arguments ?? []).every((each) => each.name === '');
  if (!isPlain) return plain;
  const [first, second = {}] = operands;
  const ruled = first === undefined ? undefined : rules.get(name)?.(first, second, operands, plain);
  // With WITHIN GROUP, the aggregated values are in the ORDER BY clause.
  const ordered = /^(mode|quantile_(cont|disc))$/.test(name)
    ? node.order_bys?.orders?.map((order) => order.expression ?? {})
    : [];
  const kind = kindOfCall(name, (ordered?.length ? ordered : operands).map(kindOf));
  if (name === 'quantile_cont' && ordered?.length === 1) return continuousPercentile(node, kind);
  return withKind(ruled ?? (functions.has(name) ? macro(name, ...operands) : plain), kind);
}

/** DuckDB keeps the scale of a decimal, and so cuts the interpolated value. */
function continuousPercentile(node: SqlNode, kind: SqlKind): SqlNode {
  const orders = (node.order_bys?.orders ?? []).map(({ expression = {}, ...order }) => ({
    ...order,
    expression: kindOf(expression) === 'numeric' ? cast(expression, 'DOUBLE') : expression,
  }));
  const result = isArray(kindOf(operandsOf(node)[0])) ? arrayOf(kind) : kind;
  return withKind({ ...node, order_bys: { ...node.order_bys, orders } }, result);
}

export function translateCall(node: SqlNode): SqlNode {
  const result = translateCallAsList(node);
  const isSet = isSetFunction(folded(node.function_name ?? ''));
  return isSet ? withKind(call('unnest', result), elementOf(kindOf(result))) : result;
}
