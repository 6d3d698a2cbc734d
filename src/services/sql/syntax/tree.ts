/** DuckDB's syntax tree, as `json_serialize_sql` writes it. Only the fields that are looked at are named. */

export interface Node {
  /** Of expressions only. */
  readonly class?: string;
  readonly type?: string;
  readonly alias?: string;
  /** In bytes. */
  readonly query_location?: number;
  readonly query_location_length?: number;
  readonly qualified_name?: { readonly path: readonly string[] };

  // Queries.
  readonly cte_map?: { readonly map: readonly { readonly key: string; readonly value: Node }[] };
  readonly cte_name?: string;
  readonly from_table?: Node;
  readonly where_clause?: Node | null;
  readonly sample?: unknown;

  // Tables.
  readonly table_name?: string;
  readonly column_name_alias?: readonly string[];
  readonly join_type?: string;
  readonly ref_type?: string;
  readonly using_columns?: readonly string[];
  readonly function?: Node;
  readonly query?: Node | null;

  // Expressions.
  readonly left?: Node;
  readonly right?: Node;
  readonly child?: Node;
  readonly children?: readonly Node[];
  readonly input?: Node;
  readonly lower?: Node;
  readonly upper?: Node;
  readonly type_expr?: Node;
  readonly column_names?: readonly string[];
  readonly function_name?: string;
  readonly arguments?: readonly { readonly name: string; readonly expression: Node }[];
  readonly identifier?: string;
}

/** What the fields of a node hold, be it in lists. */
export const childrenOf = (node: Node): Node[] =>
  (Object.values(node) as unknown[])
    .flat()
    .filter((value): value is Node => typeof value === 'object' && value !== null);

/** With the root. */
export function nodesOf(root: Node): Node[] {
  const nodes = [root];
  for (const node of nodes) for (const child of childrenOf(node)) nodes.push(child);
  return nodes;
}

/** As DuckDB compares identifiers: only ASCII letters have a case. */
export const folded = (name: string): string => name.replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase());

/** Undefined for a call with a schema, as a method, or with named arguments, whose arguments may mean something else. */
export function plainCallOf(node: Node): { readonly name: string; readonly operands: Node[] } | undefined {
  const given = node.arguments ?? [];
  const isPlain = node.qualified_name?.path.length === 1 && given.every(({ name }) => name === '');
  if (node.class !== 'FUNCTION' || !isPlain) return undefined;
  return { name: folded(node.function_name ?? ''), operands: given.map(({ expression }) => expression) };
}
