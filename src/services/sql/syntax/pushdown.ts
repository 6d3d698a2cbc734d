/**
 * Finds the bounds that WHERE clauses put on each table of their SELECT. DuckDB still applies every condition, so the
 * only requirement is to omit no row that could change the result. A condition that is not understood gives no bounds.
 */
import { extractionOf } from './attributes.js';
import {
  both,
  containing,
  either,
  fieldBoundsOf,
  fieldLike,
  fieldOtherThan,
  havingMember,
  matching,
  memberBoundsOf,
  memberComparing,
  memberContaining,
  passing,
  unbounded,
} from './bounds.js';
import type { Bounds, ClosedInterval } from './bounds.js';
import type { Constant } from './constants.js';
import { jsonFieldOf } from './json-paths.js';
import { folded, nodesOf, plainCallOf, type SqlNode } from './tree.js';

/** The keys of the result are the nodes of table references. */
export function boundsOfTables(root: SqlNode, constants: ReadonlyMap<SqlNode, Constant>): Map<SqlNode, Bounds> {
  const bounds = new Map<SqlNode, Bounds>();
  for (const { type, where_clause: where, from_table: from, sample } of nodesOf(root)) {
    // A sample is taken before the condition is applied.
    if (type !== 'SELECT_NODE' || !where || from === undefined || sample) continue;
    const mergesColumns = nodesOf(from).some((node) => node.ref_type === 'NATURAL' || node.using_columns?.length);
    for (const table of filteredTables(from)) {
      bounds.set(table, new Conditions(table, mergesColumns, constants).boundsOf(where));
    }
  }
  return bounds;
}

/** Whether the statement has a LIMIT without ordering or grouping. This is a guess, on which only speed depends. */
export const hasPlainLimit = (root: SqlNode): boolean =>
  nodesOf(root).some(
    ({ modifiers = [], group_expressions: groups = [], aggregate_handling: handling }) =>
      modifiers[0]?.type === 'LIMIT_MODIFIER' && groups.length === 0 && handling !== 'FORCE_AGGREGATES',
  );

/**
 * Outer joins count too. Without a row of the table they may make rows with NULL in its place, but NULL meets none of the conditions
 * that are understood here.
 */
function filteredTables(from: SqlNode | undefined): SqlNode[] {
  if (from === undefined || from.sample) return [];
  if (from.type === 'BASE_TABLE') return from.column_name_alias?.length ? [] : [from];
  const isPlainJoin =
    from.type === 'JOIN' &&
    !from.alias &&
    ['REGULAR', 'CROSS', 'NATURAL'].includes(from.ref_type ?? '') &&
    ['INNER', 'LEFT', 'RIGHT', 'FULL', 'OUTER'].includes(from.join_type ?? '');
  return isPlainJoin ? [...filteredTables(from.left), ...filteredTables(from.right)] : [];
}

type Relation = 'equal' | 'atLeast' | 'atMost';

/** For each comparison, the relation of the left operand to the right, and that of the right to the left. */
const relations: Readonly<Record<string, readonly [Relation, Relation]>> = {
  COMPARE_EQUAL: ['equal', 'equal'],
  COMPARE_GREATERTHAN: ['atLeast', 'atMost'],
  COMPARE_GREATERTHANOREQUALTO: ['atLeast', 'atMost'],
  COMPARE_LESSTHAN: ['atMost', 'atLeast'],
  COMPARE_LESSTHANOREQUALTO: ['atMost', 'atLeast'],
};

export const timeTypes = new Set(['VARCHAR', 'DATE', 'TIMESTAMP', 'TIMESTAMP WITH TIME ZONE']);

/** The pieces that a text consists of when the function holds, with anything between them. */
const piecesByFunction = new Map<string, (argument: string) => string[]>([
  ['contains', (text) => ['', text, '']],
  ...['starts_with', 'prefix', '^@'].map((name) => [name, (text: string) => [text, '']] as const),
  ...['ends_with', 'suffix'].map((name) => [name, (text: string) => ['', text]] as const),
  // Whether a backslash escapes or not, the pieces around it are there.
  ...['~~', '~~*'].map((name) => [name, (text: string) => text.split(/[%_\\]/)] as const),
]);

/** Rewrites `LIKE ... ESCAPE '\'` as a plain LIKE. The bounds that `#match` derives hold for both forms. */
function withoutBackslashEscape(node: SqlNode): SqlNode {
  const call = plainCallOf(node);
  const isEscaped = /^i?like_escape$/.test(call?.name ?? '') && call?.operands[2]?.literal?.text === '\\';
  if (!isEscaped) return node;
  return {
    ...node,
    function_name: call.name === 'like_escape' ? '~~' : '~~*',
    arguments: node.arguments?.slice(0, 2) ?? [],
  };
}

/** `try` only turns an error into NULL, which meets no condition. */
const withoutTry = (node: SqlNode): SqlNode => (node.type === 'OPERATOR_TRY' ? (node.children?.[0] ?? node) : node);

class Conditions {
  readonly #alias: string;
  readonly #mergesColumns: boolean;
  readonly #constants: ReadonlyMap<SqlNode, Constant>;

  constructor(table: SqlNode, mergesColumns: boolean, constants: ReadonlyMap<SqlNode, Constant>) {
    this.#alias = folded(table.alias || (table.table_name ?? ''));
    this.#mergesColumns = mergesColumns;
    this.#constants = constants;
  }

  boundsOf(node: SqlNode): Bounds {
    const [first, ...others] = node.children ?? [];
    switch (node.type) {
      case 'CONJUNCTION_AND':
        return (node.children ?? []).map((child) => this.boundsOf(child)).reduce(both);
      case 'CONJUNCTION_OR':
        return (node.children ?? []).map((child) => this.boundsOf(child)).reduce(either);
      case 'COMPARE_IN':
        return others.length === 0
          ? unbounded
          : others.map((each) => this.#compare(first, 'equal', each)).reduce(either);
      case 'OPERATOR_NOT': {
        const [subject, ...list] = first?.type === 'COMPARE_IN' ? (first.children ?? []) : [];
        return list.map((each) => this.#differ(subject, each)).reduce(both, unbounded);
      }
      case 'OPERATOR_TRY':
        return first === undefined ? unbounded : this.boundsOf(first);
      case 'COMPARE_NOTEQUAL':
        return both(this.#differ(node.left, node.right), this.#differ(node.right, node.left));
      case 'OPERATOR_IS_NOT_NULL':
        return this.#differ(first, undefined);
      case 'COMPARE_BETWEEN':
        return both(this.#compare(node.input, 'atLeast', node.lower), this.#compare(node.input, 'atMost', node.upper));
      case 'FUNCTION':
        return this.#match(node);
      default: {
        const relation = node.class === 'COMPARISON' ? relations[node.type ?? ''] : undefined;
        if (relation === undefined) return unbounded;
        return both(
          this.#compare(node.left, relation[0], node.right),
          this.#compare(node.right, relation[1], node.left),
        );
      }
    }
  }

  #compare(subject: SqlNode | undefined, relation: Relation, other: SqlNode | undefined): Bounds {
    const constant = other && this.#constants.get(other);
    if (subject === undefined || constant === undefined) return unbounded;
    const column = this.#columnOf(subject);
    const within = (name: 'time' | 'seq' | 'shard', [low, high]: ClosedInterval): Bounds => {
      const [min, max] = unbounded[name];
      return both(unbounded, {
        ...unbounded,
        [name]: [relation === 'atMost' ? min : low, relation === 'atLeast' ? max : high],
      });
    };
    const { type, text, unixMicros } = constant;
    if (column === 'time' && timeTypes.has(type) && unixMicros !== undefined) {
      return within(column, [unixMicros * 1000n, unixMicros * 1000n + 999n]);
    }
    // A FLOAT would make the comparison inexact from 2^24 on.
    if ((column === 'seq' || column === 'shard') && type !== 'FLOAT' && /^-?\d{1,15}(?:\.\d+)?$/.test(text)) {
      return within(column, [BigInt(Math.floor(Number(text))), BigInt(Math.ceil(Number(text)))]);
    }
    if (/^(INTEGER|BIGINT|DECIMAL)/.test(type) && /^\d{1,9}(?:\.\d{1,6})?$/.test(text))
      return this.#compareNumber(subject, `${{ equal: '==', atLeast: '>=', atMost: '<=' }[relation]} ${text}`);
    if (relation !== 'equal' || type !== 'VARCHAR') return unbounded;
    const keys = this.#keysOf(subject);
    return keys === undefined ? this.#consisting(subject, [text], false) : memberBoundsOf(keys, text);
  }

  /** Returns the bounds of a cast field that meets the comparison. Without `try`, a line that is no JSON must still fail. */
  #compareNumber(subject: SqlNode, comparison: string): Bounds {
    const { child = {}, type_expr: type } = withoutTry(subject);
    const keys = type && this.#keysOf(child);
    if (keys === undefined) return unbounded;
    const isTried = [subject, child].some((node) => withoutTry(node) !== node);
    return both(
      memberComparing(keys, folded(type?.type_name ?? ''), comparison),
      isTried ? havingMember(keys) : unbounded,
    );
  }

  /** Returns the bounds of a subject that is not NULL and differs from `other`. */
  #differ(subject: SqlNode | undefined, other: SqlNode | undefined): Bounds {
    const name = subject && this.#attributeOf(subject);
    if (name === undefined) return unbounded;
    const constant = other && this.#constants.get(other);
    return constant?.type === 'VARCHAR' ? fieldOtherThan(name, constant.text) : fieldBoundsOf(name);
  }

  /** Returns the bounds of a call `NAME(subject, 'TEXT')`. */
  #match(node: SqlNode): Bounds {
    const { name = '', operands: [subject, ...others] = [] } = plainCallOf(withoutBackslashEscape(node)) ?? {};
    const [text, options = '', ...more] = others.map((other) => {
      const constant = this.#constants.get(other);
      return constant?.type === 'VARCHAR' ? constant.text : null;
    });
    if (name === 'logql_matches') {
      const columns = [subject, others[0]].map((operand) => operand && this.#columnOf(operand));
      return columns[0] === 'line' && columns[1] === 'attributes' && options ? passing(options) : unbounded;
    }
    if (subject === undefined || typeof text !== 'string' || more.length > 0) return unbounded;
    const pieces = piecesByFunction.get(name)?.(text);
    if (pieces !== undefined) return others.length > 1 ? unbounded : this.#consisting(subject, pieces, name === '~~*');
    // An escape could name U+FFFD or a single byte.
    const isRegexp = (name === 'regexp_matches' || name === 'regexp_full_match') && !/\uFFFD|\\[xC0-7]/.test(text);
    if (!isRegexp || (options !== '' && options !== 'i')) return unbounded;
    return this.#within(subject, (boundsOfPieces) => matching(options === 'i' ? `(?i)${text}` : text, boundsOfPieces));
  }

  /** Returns the bounds of a subject that consists of the pieces, with any text between them. */
  #consisting(subject: SqlNode, pieces: readonly string[], ignoresCase: boolean): Bounds {
    const name = ignoresCase ? undefined : this.#attributeOf(subject);
    if (name !== undefined) return fieldBoundsOf(name, pieces);
    const { name: outer, operands: [inner, ...more] = [] } = plainCallOf(subject) ?? {};
    if (outer === 'lower' && inner !== undefined && more.length === 0) return this.#consisting(inner, pieces, true);
    return this.#within(subject, (boundsOfPieces) => boundsOfPieces(pieces, { ignoresCase }));
  }

  /** Applies a search for texts to the line, an attribute or a field of the line. */
  #within(subject: SqlNode, search: (boundsOfPieces: typeof containing) => Bounds): Bounds {
    if (this.#columnOf(subject) === 'line') return search(containing);
    const name = this.#attributeOf(subject);
    if (name !== undefined) return fieldLike(name, search(containing));
    return this.#keysOf(subject) === undefined ? unbounded : search(memberContaining);
  }

  /** Returns the keys in `line->'a'->>'b'`, or undefined for any other expression. */
  #keysOf(node: SqlNode): readonly string[] | undefined {
    const field = jsonFieldOf(withoutTry(node), this.#constants);
    return field && this.#columnOf(field.subject) === 'line' ? field.keys : undefined;
  }

  /** Returns the name in `attributes->>'name'`, or undefined for any other expression. */
  #attributeOf(node: SqlNode): string | undefined {
    const extraction = extractionOf(node, this.#constants);
    return extraction && this.#columnOf(extraction.subject) === 'attributes' ? extraction.name : undefined;
  }

  /** An unqualified name either belongs to this table or is an ambiguity error, unless a join merges columns. */
  #columnOf(node: SqlNode): string | undefined {
    const names = node.class === 'COLUMN_REF' ? (node.column_names ?? []).map(folded) : [];
    if (names.length === 1) return this.#mergesColumns ? undefined : names[0];
    return names.length === 2 && names[0] === this.#alias ? names[1] : undefined;
  }
}
