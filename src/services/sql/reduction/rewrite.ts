/**
 * Rewrites each SELECT that reads one table, so that its scan may send reduced rows. An input becomes
 * `CASE WHEN reduced THEN its column ELSE the expression END`, and an aggregate takes the weights into account. A whole row has
 * the weight 1, so the scan can send any record either way.
 */
import type { Reduction } from '../../query/for-tasks.js';
import { tableColumns } from '../common/sql.js';
import { call, cast, integer } from '../dialect/nodes.js';
import type { Bounds } from '../syntax/bounds.js';
import type { Constant } from '../syntax/constants.js';
import { childrenOf, folded, nodesOf, serialized, type SqlNode } from '../syntax/tree.js';
import { dependsOnRows, weighted } from './aggregates.js';
import { inputTypes, type Scope } from './inputs.js';
import { clausesOf, TableReads } from './reads.js';

export const scanFunctionName = 'scan_table';

/** The further columns of a scan have this prefix. A statement that has it is not rewritten. */
export const reservedPrefix = 'scan_table_';
export const weightColumn = `${reservedPrefix}weight`;
export const reducedColumn = `${reservedPrefix}reduced`;
export const inputColumn = (index: number): string => `${reservedPrefix}${index}`;

export interface RewriteParts {
  /** The nodes that may name a topic or an archive. */
  readonly references: ReadonlySet<SqlNode>;
  readonly constants: ReadonlyMap<SqlNode, Constant>;
  readonly bounds: ReadonlyMap<SqlNode, Bounds>;
  /** Returns the argument of the table function for a new scan. */
  readonly addScan: (reference: SqlNode, reduction: Reduction) => number;
  /** Returns the name that DuckDB gives the column of an expression without an alias. */
  readonly nameOf: (expression: SqlNode) => Promise<string>;
}

const columnNames: readonly string[] = tableColumns.map(({ name }) => name);
const column = (name: string): SqlNode => ({ class: 'COLUMN_REF', type: 'COLUMN_REF', column_names: [name] });
const aliasOf = ({ from_table: from }: SqlNode): string => from?.alias || (from?.table_name ?? '');

/** Returns undefined if no SELECT gains by it. */
export function rewritten(root: SqlNode, parts: RewriteParts): Promise<SqlNode | undefined> {
  return new Rewrite(root, parts).finish();
}

class Rewrite {
  readonly #root: SqlNode;
  readonly #parts: RewriteParts;
  readonly #nodes: readonly SqlNode[];
  readonly #commonTables: readonly { readonly key: string; readonly value: SqlNode }[];
  /** A replacement may contain original nodes, which are replaced in turn. */
  readonly #replacements = new Map<SqlNode, SqlNode>();

  constructor(root: SqlNode, parts: RewriteParts) {
    this.#root = root;
    this.#parts = parts;
    this.#nodes = nodesOf(root);
    this.#commonTables = this.#nodes.flatMap((node) => node.cte_map?.map ?? []);
  }

  async finish(): Promise<SqlNode | undefined> {
    // These make names of columns from the text of expressions, or show that text.
    const showsText = (node: SqlNode): boolean =>
      node.type === 'PIVOT' ||
      node.type === 'SHOW_REF' ||
      ['alias', 'current_query'].includes(folded(node.function_name ?? ''));
    if (this.#nodes.some(showsText)) return undefined;
    for (const node of this.#nodes)
      if (this.#isOfTable(node) && this.#namesItsColumns(node, columnNames)) this.#reduce(node);
    const replacements = this.#replacements;
    if (replacements.size === 0) return undefined;
    for (const item of this.#nodes.flatMap((node) => node.select_list ?? [])) {
      if (item.alias || !nodesOf(item).some((node) => replacements.has(node))) continue;
      replacements.set(item, { ...(replacements.get(item) ?? item), alias: await this.#parts.nameOf(item) });
    }
    const copy = (value: unknown): unknown => {
      if (typeof value !== 'object' || value === null) return value;
      if (Array.isArray(value)) return value.map(copy);
      return Object.fromEntries(
        Object.entries(replacements.get(value) ?? value).map(([key, each]) => [key, copy(each)]),
      );
    };
    return copy(this.#root) as SqlNode;
  }

  #reduce(select: SqlNode): void {
    const { constants, bounds, addScan } = this.#parts;
    const table = select.from_table as SqlNode;
    // In some clauses, such an alias hides the column.
    if (select.select_list?.some(({ alias = '' }) => ['line', 'attributes'].includes(folded(alias)))) return;
    const columnOf: Scope['columnOf'] = (node) => ownColumnOf(node, select, columnNames);
    const reads = new TableReads(select, { constants, search: bounds.get(table)?.search, columnOf });
    const grouping = reads.grouping && this.#weigh(select, columnNames) ? reads.grouping : undefined;
    const { inputs, columns } = reads;
    const kept = { line: columns.has('line'), attributes: columns.has('attributes') };
    // DuckDB tests and measures a line that it gets anyway faster than a scan does.
    if (grouping === undefined && inputs.every(({ kind }) => kept.line && (kind === 'test' || kind === 'length')))
      return;

    for (const [node, input] of reads.expressions) {
      const value = cast(column(inputColumn(inputs.indexOf(input))), inputTypes[input.kind]);
      const checks = [{ when_expr: column(reducedColumn), then_expr: value }];
      this.#replace(node, { class: 'CASE', type: 'CASE_EXPR', case_checks: checks, else_expr: { ...node, alias: '' } });
    }
    const scan = call(scanFunctionName, integer(addScan(table, { inputs, kept, grouping })));
    this.#replacements.set(table, { type: 'TABLE_FUNCTION', alias: aliasOf(select), function: scan });
  }

  /** Makes the SELECT take weighted rows with these columns. Changes nothing and returns false if it needs every row. */
  #weigh(select: SqlNode, names: readonly string[]): boolean {
    const nodes = ownNodesOf(select);
    const aggregates = new Map<SqlNode, SqlNode>();
    for (const node of nodes.filter(dependsOnRows)) {
      const replacement = weighted(node, column(weightColumn));
      // An aggregate of the columns of an outer query belongs to that query.
      const references = nodesOf(node).filter((each) => each.class === 'COLUMN_REF');
      const isOwn = references.length === 0 || references.some((each) => ownColumnOf(each, select, names));
      if (replacement === undefined || !isOwn) return false;
      aggregates.set(node, replacement);
    }
    for (const [node, replacement] of aggregates) if (replacement !== node) this.#replace(node, replacement);
    if (aggregates.size > 0 || select.group_expressions?.length) return true;
    if (select.having || select.group_sets?.length || nodes.some((node) => node.class === 'WINDOW')) return false;
    const [first, next] = select.modifiers ?? [];
    if (first === undefined) return select.aggregate_handling === 'STANDARD_HANDLING' && this.#passWeights(select);
    // An order by a value that is not selected takes it from the first row.
    const selected = (select.select_list ?? []).map(shapeOf);
    const isSelected = ({ expression = {} }: SqlNode): boolean =>
      !nodes.includes(expression) || expression.class === 'CONSTANT' || selected.includes(shapeOf(expression));
    return (
      first.type === 'DISTINCT_MODIFIER' && !first.distinct_on_targets?.length && (next?.orders ?? []).every(isSelected)
    );
  }

  /** Hands the weights of a plain subquery or common table on to the one SELECT that reads it. */
  #passWeights(select: SqlNode): boolean {
    const common = this.#commonTables.find(({ value }) => value.query_node === select);
    const isSource = (node: SqlNode): boolean =>
      common === undefined ? node.subquery?.node === select : folded(node.table_name ?? '') === folded(common.key);
    const [source, other] = this.#nodes.filter(isSource);
    const reader = source && this.#nodes.find((node) => node.from_table === source);
    if (source === undefined || reader === undefined || other !== undefined || this.#parts.references.has(source))
      return false;
    if (common && (common.value.aliases?.length || this.#commonTablesNamed(common.key) > 1)) return false;
    const items = select.select_list ?? [];
    const names = items.map((item) => folded(item.alias || (item.column_names?.at(-1) ?? '')));
    if (!this.#namesItsColumns(reader, names) || !this.#weigh(reader, names)) return false;
    this.#replacements.set(select, { ...select, select_list: [...items, column(weightColumn)] });
    return true;
  }

  #replace(node: SqlNode, replacement: SqlNode): void {
    this.#replacements.set(node, { ...replacement, alias: node.alias ?? '' });
  }

  #commonTablesNamed(name: string): number {
    return this.#commonTables.filter(({ key }) => folded(key) === folded(name)).length;
  }

  #isOfTable({ from_table: from = {} }: SqlNode): boolean {
    const isPlain = this.#parts.references.has(from) && !from.column_name_alias?.length;
    return isPlain && this.#commonTablesNamed(from.table_name ?? '') === 0;
  }

  /** Whether the SELECT takes all rows of its source, and reads their columns only by their plain names. */
  #namesItsColumns(select: SqlNode, names: readonly string[]): boolean {
    const { from_table: from = {} } = select;
    if (select.sample || from.sample || from.column_name_alias?.length) return false;
    const wholes = [...names, folded(aliasOf(select)) || 'unnamed_subquery'];
    return ownNodesOf(select).every((node) => {
      if (node.class === 'STAR' || node.class === 'POSITIONAL_REFERENCE') return false;
      if (node.subquery !== undefined) return this.#isUncorrelated(node.subquery);
      // The qualifier of a function's name may be its first argument, as in a method call.
      const path = node.column_names ?? node.qualified_name?.path.slice(0, -1) ?? [];
      return ownColumnOf(node, select, names) !== undefined || !path.some((name) => wholes.includes(folded(name)));
    });
  }

  #isUncorrelated({ node: select = {} }: NonNullable<SqlNode['subquery']>): boolean {
    if (!this.#isOfTable(select) || select.cte_map?.map.length || !this.#namesItsColumns(select, columnNames))
      return false;
    return ownNodesOf(select).every((node) => !node.column_names || ownColumnOf(node, select, columnNames));
  }
}

/** Returns the nodes of a SELECT's expressions, without those of subqueries. */
function ownNodesOf(select: SqlNode): SqlNode[] {
  const nodes = clausesOf(select);
  for (const node of nodes) for (const child of childrenOf(node)) if (child !== node.subquery) nodes.push(child);
  return nodes;
}

function ownColumnOf(node: SqlNode | undefined, select: SqlNode, names: readonly string[]): string | undefined {
  const path = node?.column_names?.map(folded) ?? [];
  const isOwn = path.length === 1 || (path.length === 2 && path[0] === folded(aliasOf(select)));
  return isOwn ? names.find((name) => name === path.at(-1)) : undefined;
}

const shapeOf = (expression: SqlNode): string => serialized({ ...expression, alias: '' });
