/** Walks a statement from its tables outward, so that each expression is translated with the kinds of its columns. */
import { catalogColumns } from '../catalog/columns.js';
import { bareFunctions } from '../catalog/functions.js';
import { catalogSchema } from '../catalog/relations.js';
import { sqlNotAllowed } from '../common/errors.js';
import { tableColumns, type Parameter } from '../common/sql.js';
import { isQuery } from '../syntax/guard.js';
import { folded, type SqlNode } from '../syntax/tree.js';
import { isSetFunction, translateCallAsList } from './calls.js';
import { requireOrdered, setOfMatches, translateExpression } from './expressions.js';
import { jsonEachQuery } from './json.js';
import {
  commonKind,
  elementOf,
  isKnownFunction,
  kindOf,
  kindOfCall,
  kindOfType,
  settled,
  withKind,
  type SqlKind,
} from './kinds.js';
import { functions } from './macros.js';
import { defaultName } from './names.js';
import { call, integerLiteralOf, macro, operandsOf, withOperands } from './nodes.js';
import { writtenMark } from './spelling.js';

interface Column {
  readonly table?: string;
  readonly name: string;
  readonly kind: SqlKind;
  /** The table's name also refers to this column. */
  readonly isWholeRow?: boolean;
}

interface Scope {
  /** The visible columns, with those of the innermost query first. */
  readonly columns: readonly Column[];
  /** The common table expressions in scope, by name. */
  readonly tables: ReadonlyMap<string, readonly Column[]>;
}

type Translated = readonly [node: SqlNode, columns: readonly Column[]];

const columnsOf = (list: readonly { readonly name: string; readonly type: string }[]): Column[] =>
  list.map(({ name, type }) => ({ name, kind: kindOfType(type) }));

const renamed = (columns: readonly Column[], names: readonly string[] = []): Column[] =>
  columns.map((column, index) => ({ ...column, name: folded(names[index] ?? column.name) }));

const within = (scope: Scope, columns: readonly Column[]): Scope => ({
  ...scope,
  columns: [...columns, ...scope.columns],
});

/** Returns the columns of a UNION or of VALUES. */
const merged = (branches: readonly (readonly Column[])[]): Column[] =>
  (branches[0] ?? []).map(({ name }, index) => ({
    name,
    kind: commonKind(branches.map((branch) => branch[index]?.kind ?? 'unknown')),
  }));

/** Gives a column of VALUES the name that it has in PostgreSQL. */
const valuesColumn = ({ name }: Column, index: number): SqlNode => ({
  class: 'COLUMN_REF',
  type: 'COLUMN_REF',
  column_names: [name],
  alias: `column${index + 1}`,
});

export class Translator {
  readonly #parameters: readonly Parameter[];
  readonly #quotedNames: ReadonlySet<string>;

  /** @param quotedNames the names that keep their case. PostgreSQL writes other names in lower case. */
  constructor(parameters: readonly Parameter[], quotedNames: ReadonlySet<string>) {
    this.#parameters = parameters;
    this.#quotedNames = quotedNames;
  }

  statement(root: SqlNode): SqlNode {
    return this.#query(root, { columns: [], tables: new Map() })[0];
  }

  #query({ cte_map: common, ...node }: SqlNode, outer: Scope): Translated {
    if (!isQuery(node)) throw sqlNotAllowed('The statement changes data.');
    const tables = new Map(outer.tables);
    const scope = { ...outer, tables };
    const map = (common?.map ?? []).map(({ key, value }) => {
      const [query, columns] = this.#query(value.query_node ?? {}, scope);
      tables.set(folded(key), renamed(columns, value.aliases));
      return { key, value: { ...value, query_node: query } };
    });
    const [query, columns] = node.type === 'SELECT_NODE' ? this.#select(node, scope) : this.#union(node, scope);
    return [{ ...query, cte_map: { map } }, columns];
  }

  #union({ left, right, children, ...node }: SqlNode, scope: Scope): Translated {
    if (left && right) {
      const [start, columns] = this.#query(left, scope);
      const tables = new Map(scope.tables).set(folded(node.cte_name ?? ''), renamed(columns, node.aliases));
      return [{ ...node, left: start, right: this.#query(right, { ...scope, tables })[0] }, columns];
    }
    const branches = (children ?? []).map((child) => this.#query(child, scope));
    const columns = merged(branches.map((branch) => branch[1]));
    return [{ ...this.#fields(node, within(scope, columns)), children: branches.map((branch) => branch[0]) }, columns];
  }

  #select({ from_table: table = {}, select_list: items = [], ...rest }: SqlNode, outer: Scope): Translated {
    const [from, available] = this.#table(table, outer);
    const scope = within(outer, available);
    const isValues = table.type === 'EXPRESSION_LIST' && table.alias === 'valueslist' && items[0]?.class === 'STAR';
    const list = (isValues ? available.map(valuesColumn) : items).map((item) => {
      if (item.function_name === `${writtenMark}regexp_matches`) throw setOfMatches();
      const node = this.#expression(item, scope);
      const isNamed = item.class === 'COLUMN_REF' && node.column_names?.at(-1) === item.column_names?.at(-1);
      const alias = item.alias ? this.#name(item.alias) : isNamed ? '' : defaultName(item);
      return { ...node, alias: alias ?? '' };
    });
    const columns = list.flatMap((item): Column[] =>
      item.class === 'STAR'
        ? available
            .filter((column) => !item.relation_name || column.table === folded(item.relation_name))
            .map(({ name, kind }) => ({ name, kind }))
        : [{ name: folded(item.alias || (item.column_names?.at(-1) ?? '')), kind: settled(kindOf(item)) }],
    );
    const clauses = this.#fields(rest, { ...scope, columns: [...available, ...columns, ...outer.columns] });
    for (const { expression } of (clauses.modifiers ?? []).flatMap(({ orders = [] }) => orders)) {
      requireOrdered(withKind({}, columns[(integerLiteralOf(expression) ?? 0) - 1]?.kind ?? 'unknown'));
    }
    const tableOf = (name: string): string | undefined => available.find((column) => column.name === name)?.table;
    return [withDistinctGroups({ ...clauses, from_table: from, select_list: list }, tableOf), columns];
  }

  #name(name: string): string {
    return this.#quotedNames.has(name) ? name : folded(name);
  }

  #table(node: SqlNode, scope: Scope): Translated {
    if (node.type === 'JOIN') {
      const { left: first = {}, right: second = {}, ...rest } = node;
      const [left, before] = this.#table(first, scope);
      const [right, after] = this.#table(second, within(scope, before));
      const columns = [...before, ...after];
      return [{ ...this.#fields(rest, within(scope, columns)), left, right }, columns];
    }
    const [table, columns] = this.#source(node, scope);
    const alias = folded(table.alias || (table.table_name ?? ''));
    const names = table.column_name_alias?.map((name) => this.#name(name)) ?? [];
    return [
      { ...table, column_name_alias: names },
      renamed(columns, names).map((column) => ({ ...column, table: alias })),
    ];
  }

  #source(node: SqlNode, scope: Scope): Translated {
    switch (node.type ?? '') {
      case 'BASE_TABLE': {
        const name = (node.qualified_name?.path ?? []).map(folded).join('.');
        const common = scope.tables.get(name);
        const relation = catalogColumns.get(name);
        if (common !== undefined || relation === undefined) return [node, common ?? columnsOf(tableColumns)];
        return [catalogTable(node, name), columnsOf(relation)];
      }
      case 'SUBQUERY': {
        const [query, columns] = this.#query(node.subquery?.node ?? {}, scope);
        return [{ ...node, subquery: { ...node.subquery, node: query } }, columns];
      }
      case 'EXPRESSION_LIST': {
        const values = (node.values ?? []).map((row) => row.map((value) => this.#expression(value, scope)));
        const rows = values.map((row) => row.map((value, at) => ({ name: `col${at}`, kind: kindOf(value) })));
        const columns = merged(rows).map(({ name, kind }) => ({ name, kind: settled(kind) }));
        return [{ ...node, values }, columns];
      }
      case 'TABLE_FUNCTION':
        return this.#tableFunction(node, scope);
      default:
        return [this.#fields(node, scope), []];
    }
  }

  /** In PostgreSQL any function can be a table, whose only column has the table's name. */
  #tableFunction(node: SqlNode, scope: Scope): Translated {
    const written = this.#fields(node.function ?? {}, scope);
    const name = folded(written.function_name ?? '');
    const alias = node.alias || name;
    const [given, ordinal = 'ordinality'] = node.column_name_alias ?? [];
    if (name === 'pg_get_keywords') {
      return [{ ...node, alias, function: call('duckdb_keywords'), column_name_alias: ['word', 'catdesc'] }, []];
    }
    const [json, ...others] = operandsOf(written);
    const isOfPairs = /^json(b_each|b?_each_text)$/.test(name) && node.with_ordinality !== 'WITH_ORDINALITY';
    if (isOfPairs && json !== undefined && others.length === 0) {
      const asText = name.endsWith('_text');
      const [key = 'key', value = 'value'] = node.column_name_alias ?? [];
      return [
        { type: 'SUBQUERY', alias, subquery: { node: jsonEachQuery(json, asText) }, column_name_alias: [key, value] },
        [
          { name: key, kind: 'text' },
          { name: value, kind: asText ? 'text' : 'json' },
        ],
      ];
    }
    if (name === `${writtenMark}regexp_matches`) throw setOfMatches();
    const isOfDuckdb = name === 'repeat' || !(isKnownFunction(name) || functions.has(name));
    if (isOfDuckdb || (name === 'unnest' && operandsOf(written).length > 1))
      return [{ ...node, function: written }, []];
    const result = translateCallAsList(written);
    // DuckDB's own table functions make their rows one by one.
    const isOwn = name === 'unnest' || name === 'generate_series';
    const source =
      name === 'unnest'
        ? result
        : isOwn
          ? withOperands(written, ...operandsOf(result))
          : call('unnest', isSetFunction(name) ? result : call('list_value', result));
    const kind = isSetFunction(name) ? elementOf(kindOf(result)) : kindOf(result);
    const columns: Column[] = [
      { name: given ?? (name.includes('array_elements') ? 'value' : alias), kind, isWholeRow: true },
    ];
    if (node.with_ordinality === 'WITH_ORDINALITY') columns.push({ name: ordinal, kind: 'bigint' });
    return [{ ...node, alias, function: source, column_name_alias: columns.map((column) => column.name) }, columns];
  }

  #expression(node: SqlNode, scope: Scope): SqlNode {
    if (node.class === 'TYPE') return node;
    if (node.class === 'COLUMN_REF') return columnIn(node, scope);
    if (node.class !== 'PARAMETER') return translateExpression(this.#fields(withoutRows(node), scope));
    const { value = null, type } = this.#parameters[Number(node.identifier) - 1] ?? {};
    return {
      ...node,
      bound: value instanceof Uint8Array ? null : value,
      inferred: type === undefined ? 'literal' : 'unknown',
    };
  }

  /** Translates the expressions and queries that a node holds. */
  #fields(node: SqlNode, scope: Scope): SqlNode {
    const translated = (value: unknown): unknown => {
      if (Array.isArray(value)) return value.map(translated);
      if (typeof value !== 'object' || value === null) return value;
      const child: SqlNode = value;
      if (child.class !== undefined) return this.#expression(child, scope);
      return child.cte_map === undefined ? this.#fields(child, scope) : this.#query(child, scope)[0];
    };
    const result: SqlNode = Object.fromEntries(Object.entries(node).map(([key, value]) => [key, translated(value)]));
    if (result.null_order === undefined) return result;
    requireOrdered(result.expression ?? {});
    // In PostgreSQL null is the largest value.
    return result.type === 'DESCENDING' && result.null_order === 'ORDER_DEFAULT'
      ? { ...result, null_order: 'NULLS_FIRST' }
      : result;
  }
}

function columnIn(node: SqlNode, { columns }: Scope): SqlNode {
  const [name = '', table] = (node.column_names ?? []).map(folded).reverse();
  const column = columns.find((each) => each.name === name && (table === undefined || each.table === table));
  if (column !== undefined || table !== undefined) return withKind(node, column?.kind ?? 'unknown');
  const whole = columns.find((each) => each.isWholeRow === true && each.table === name);
  if (whole !== undefined) return withKind({ ...node, column_names: [name, whole.name] }, whole.kind);
  if (bareFunctions.includes(name)) return withKind(macro(name), 'text');
  return /^(current_|local)/.test(name) ? withKind(node, kindOfCall(name, [])) : node;
}

const catalogTable = (node: SqlNode, name: string): SqlNode => ({
  ...node,
  alias: node.alias || (node.table_name ?? ''),
  schema_name: catalogSchema,
  table_name: name,
  qualified_name: { path: [catalogSchema, name] },
});

/**
 * DuckDB tells the expressions of grouping sets apart by how they are written, so `ROLLUP (1), CUBE (name)` would have two.
 *
 * Merges the grouping expressions that mean the same.
 *
 * @param tableOf returns the table of a column, or undefined if none of the query's tables has it
 */
function withDistinctGroups(query: SqlNode, tableOf: (name: string) => string | undefined): SqlNode {
  const { group_expressions: groups = [], group_sets: sets = [], select_list: items = [] } = query;
  if (sets.length < 2) return query;
  const meant = (node: SqlNode): SqlNode => {
    const [name, more] = (node.column_names ?? []).map(folded);
    if (name !== undefined && more === undefined && tableOf(name) === undefined)
      return items.find(({ alias = '' }) => folded(alias) === name) ?? node;
    const before = items.slice(0, integerLiteralOf(node) ?? 0);
    return before.length === integerLiteralOf(node) && before.every((item) => item.class !== 'STAR')
      ? (before.at(-1) ?? node)
      : node;
  };
  const keyOf = (node: SqlNode): string =>
    JSON.stringify(meant(node), (key, value: unknown) => {
      if (key !== 'column_names') return key === 'alias' || key.startsWith('query_location') ? undefined : value;
      const names = (value as string[]).map(folded);
      return names.length === 1 ? [tableOf(names.join()), ...names] : names;
    });
  const keys = groups.map(keyOf);
  const distinct = [...new Set(keys)];
  return {
    ...query,
    group_expressions: distinct.map((key) => groups[keys.indexOf(key)] ?? {}),
    group_sets: sets.map((set) => [...new Set(set.map((index) => distinct.indexOf(keys[index] ?? '')))]),
  };
}

const fieldsOf = (node: SqlNode | undefined): SqlNode[] => (node?.function_name === 'row' ? operandsOf(node) : []);
const joined = (word: 'AND' | 'OR', children: readonly SqlNode[]): SqlNode =>
  children.length === 1 ? (children[0] ?? {}) : { class: 'CONJUNCTION', type: `CONJUNCTION_${word}`, children };

function compared(type: string, left: readonly SqlNode[], right: readonly SqlNode[]): SqlNode {
  const field = (relation: string, at: number): SqlNode => ({
    class: 'COMPARISON',
    type: relation,
    left: left[at] ?? {},
    right: right[at] ?? {},
  });
  if (!type.includes('THAN'))
    return joined(
      type === 'COMPARE_EQUAL' ? 'AND' : 'OR',
      left.map((_, at) => field(type, at)),
    );
  const from = (at: number): SqlNode =>
    at === left.length - 1
      ? field(type, at)
      : joined('OR', [
          field(type.replace('OREQUALTO', ''), at),
          joined('AND', [field('COMPARE_EQUAL', at), from(at + 1)]),
        ]);
  return from(0);
}

/**
 * Expands a condition on rows, as in `(time, seq) > ($1, $2)`, field by field, because DuckDB takes null in a row for a
 * value. Any other expression is unchanged.
 */
function withoutRows(node: SqlNode): SqlNode {
  const type = node.type ?? '';
  const [first = [], ...others] = (node.class === 'COMPARISON' ? [node.left, node.right] : (node.children ?? [])).map(
    fieldsOf,
  );
  if (first.length === 0 || others.some(({ length }) => length !== first.length)) return node;
  if (/^OPERATOR_IS_(NOT_)?NULL$/.test(type))
    return joined(
      'AND',
      first.map((field) => ({ ...node, children: [field] })),
    );
  if (type === 'COMPARE_IN')
    return joined(
      'OR',
      others.map((row) => compared('COMPARE_EQUAL', first, row)),
    );
  return /EQUAL|THAN/.test(type) ? compared(type, first, others[0] ?? []) : node;
}
