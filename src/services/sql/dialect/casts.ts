/** Casts, written or implied, with PostgreSQL's results. */
import { invalidStatement } from '../common/errors.js';
import { arrayElementsOf, duckdbListText } from '../postgres/arrays.js';
import { folded, type SqlNode } from '../syntax/tree.js';
import { arrayOf, elementOf, isArray, isWhole, kindOf, kindOfType, withKind, type SqlKind } from './kinds.js';
import { call, cast, converted, integer, integerLiteralOf, knownText, macro, typeNode, unsupported } from './nodes.js';

/**
 * A `numeric` without a scale has as many digits as it needs, and DuckDB's has three. Two decimals of this scale can
 * still be multiplied.
 */
const defaultScale = 12;

const renamed = new Map(Object.entries({ jsonb: 'JSON', name: 'VARCHAR', bpchar: 'VARCHAR', xid: 'BIGINT' }));

/** The functions from a name to its OID, and back. */
const objectTypes = new Map([
  ['regclass', ['to_regclass', 'pg_regclass_name']],
  ['regtype', ['to_regtype', 'format_type']],
  ['regnamespace', ['to_regnamespace', 'pg_regnamespace_name']],
  ['regproc', ['pg_regproc_name', 'pg_regproc_name']],
] as const);

const texts: Partial<Record<SqlKind, string>> = {
  float: 'float_text',
  numeric: 'numeric_text',
  interval: 'interval_text',
  bytea: 'bytea_text',
};

const numberTypes: Partial<Record<SqlKind, string>> = {
  integer: 'INTEGER',
  bigint: 'BIGINT',
  numeric: 'DECIMAL',
  float: 'DOUBLE',
};

const duckdbTypes: Partial<Record<SqlKind, string>> = {
  ...numberTypes,
  numeric: 'DOUBLE',
  boolean: 'BOOLEAN',
  date: 'DATE',
  timestamp: 'TIMESTAMPTZ',
  interval: 'INTERVAL',
};

/** Converts a value to text as PostgreSQL prints it, where DuckDB would print it in another way. */
export function printed(node: SqlNode): SqlNode {
  const kind = kindOf(node);
  const name = isArray(kind) ? 'array_text' : texts[kind];
  return name === undefined ? node : withKind(macro(name, withLetters(node)), 'text');
}

/** PostgreSQL prints the booleans of an array as letters. */
export const withLetters = (node: SqlNode): SqlNode =>
  kindOf(node) === 'boolean[]' ? macro('boolean_letters', node) : node;

/** PostgreSQL counts the offset in `UTC+2` westward, and takes an abbreviation such as CET for one without summer time. */
function requirePlainZone(text: string | null | undefined): void {
  const [, zone] = /:\d[\d.]*\s*(?:[ap]m\s+)?([a-z]{2,4}(?:[+-][\d:]+)?)\s*$/i.exec(text?.slice(-100) ?? '') ?? [];
  if (zone !== undefined && !/^(utc|gmt|[ap]m|bc)$/i.test(zone))
    throw unsupported(
      `The time zone ${JSON.stringify(zone)}`,
      'Write an offset such as +02:00, or a name such as Europe/Paris.',
    );
}

function listOf(text: string, element: SqlKind): string {
  // This is DuckDB's own list notation, which no array of PostgreSQL has.
  if (/^\s*\[[^=]*$/.test(text)) return text;
  const items = text.trim().startsWith('{') ? arrayElementsOf(text) : undefined;
  if (items === undefined) throw unsupported(`The array ${JSON.stringify(text.slice(0, 100))}`, 'Write ARRAY[...].');
  if (isWhole(element)) items.forEach(requireWhole);
  return duckdbListText(items);
}

function requireWhole(text: string | null | undefined): void {
  if (!/^\s*[+-]?(\d*\.\d*(e[+-]?\d+)?|\d+e[+-]?\d+)\s*$/i.test(text ?? '')) return;
  throw invalidStatement(`"${text}" is not an integer. Write it without quotes, or cast it to numeric.`, 'Conversion');
}

/** Coerces a string literal or an untyped parameter to `kind`. Other nodes are unchanged. */
export function coerced(node: SqlNode, kind: SqlKind): SqlNode {
  if (kindOf(node) !== 'literal') return node;
  const text = node.class === 'CONSTANT' ? knownText(node) : undefined;
  if (isWhole(kind)) requireWhole(text);
  if (kind === 'timestamp') requirePlainZone(knownText(node));
  if (kind === 'numeric' && typeof text === 'string') return toNumeric(node);
  if (kind === 'bytea') return withKind(toBytes(node), kind);
  if (!isArray(kind)) return numberTypes[kind] === undefined ? node : { ...node, wanted: numberTypes[kind] };
  const element = elementOf(kind);
  const list = converted(node, 'An array', (written) => listOf(written, element));
  return { ...withKind(cast(list, `${duckdbTypes[element] ?? 'VARCHAR'}[]`), kind), written: () => node };
}

const toBytes = (node: SqlNode): SqlNode =>
  cast(
    converted(node, 'A bytea', (text) => (/^\\x[\da-f]*$/i.test(text) ? text.slice(2).replace(/../g, '\\x$&') : text)),
    'BLOB',
  );

function toNumeric(child: SqlNode): SqlNode {
  const kind = kindOf(child);
  if (kind === 'numeric' || kind === 'float') return withKind(child, 'numeric');
  const digits = /^\s*[+-]?\d*(?:\.(\d{0,30}))?\s*$/.exec((child.class === 'CONSTANT' && knownText(child)) || 'other');
  const scale = isWhole(kind) ? 0 : digits === null ? defaultScale : (digits[1]?.length ?? 0);
  return withKind(cast(child, 'DECIMAL', 38, scale), 'numeric');
}

function toWhole(child: SqlNode, isTry: boolean): SqlNode {
  const kind = kindOf(child);
  // A double that stands for a `numeric` would be rounded to even.
  if (kind === 'numeric') return macro('whole_of_numeric', child);
  if (kind === 'json') return call('round', cast(child, 'DECIMAL', 38, defaultScale));
  return kind === 'text' && !isTry ? macro('whole_number', child) : coerced(child, 'integer');
}

/** An OID that came from a name is shown as the name again, and the other way round. */
function toObject(child: SqlNode, [toOid, toName]: readonly [string, string]): SqlNode {
  const isName = ['literal', 'text'].includes(kindOf(child));
  const node = macro(isName ? toOid : toName, child);
  const [oid, name] = isName ? [node, macro(toName, node)] : [child, node];
  return { ...withKind(node, isName && toOid !== toName ? 'integer' : 'text'), object: () => ({ oid, name }) };
}

function toArray(node: SqlNode, child: SqlNode, element: SqlNode): SqlNode {
  const name = folded(element.type_name ?? '');
  const kind = arrayOf(kindOfType(name));
  const isBare = name === 'decimal' && element.children?.length === 0;
  const replacement = name.startsWith('reg') ? 'VARCHAR' : isBare ? 'DOUBLE' : renamed.get(name);
  const list =
    kindOf(child) === 'literal' ? converted(child, 'An array', (text) => listOf(text, elementOf(kind))) : child;
  return withKind(
    { ...node, child: list, type_expr: typeNode('list', replacement ? typeNode(replacement) : element) },
    kind,
  );
}

export function translateCast(node: SqlNode): SqlNode {
  const { child = {}, type_expr: type = {} } = node;
  const name = folded(type.type_name ?? '');
  const [modifier] = type.children ?? [];
  const from = kindOf(child);
  const to = kindOfType(name);
  const object = objectTypes.get(name as 'regclass');
  if (object !== undefined) return toObject(child, object);
  if (name === 'bit' && isWhole(from)) throw unsupported('A cast of an integer to bit', 'Use to_hex, & or >>.');
  if (to === 'timestamp') requirePlainZone(knownText(child));
  if (name === 'list' && modifier !== undefined) return toArray(node, child, modifier);
  const replacement = renamed.get(name);
  const of = (operand: SqlNode): SqlNode =>
    withKind({ ...node, child: operand, type_expr: replacement ? typeNode(replacement) : type }, to);
  switch (to) {
    case 'integer':
    case 'bigint':
      return of(child.object?.().oid ?? toWhole(child, node.try_cast === true));
    case 'numeric':
      if (modifier === undefined)
        return node.try_cast === true ? { ...toNumeric(child), try_cast: true } : toNumeric(child);
      // The cast goes through text, so that 1.005 is not rounded as the slightly smaller double.
      return of(from === 'float' || from === 'numeric' ? cast(child, 'VARCHAR') : child);
    case 'text': {
      const text = of(child.object?.().name ?? printed(child));
      const length = integerLiteralOf(modifier);
      return length === undefined ? text : withKind(call('left', text, integer(length)), to);
    }
    case 'bytea':
      return from === 'literal' ? withKind(toBytes(child), to) : of(child);
    case 'timestamp':
      return of(from === 'text' && /tz$|zone$/.test(name) ? macro('with_fixed_zone', child) : child);
    default:
      return of(name === 'time' && from === 'timestamp' ? cast(child, 'TIMESTAMP') : child);
  }
}
