/** DuckDB's syntax tree, as `json_serialize_sql` writes it. Only the fields that are looked at are named. */

export interface SqlNode {
  /** Only expressions have a class. */
  readonly class?: string;
  readonly type?: string;
  readonly alias?: string;
  /** The node's offset in the statement, in bytes. */
  readonly query_location?: number;
  readonly query_location_length?: number;
  readonly qualified_name?: { readonly path: readonly string[] };

  // These fields belong to queries.
  readonly cte_map?: { readonly map: readonly { readonly key: string; readonly value: SqlNode }[] };
  readonly cte_name?: string;
  readonly from_table?: SqlNode;
  readonly where_clause?: SqlNode | null;
  readonly having?: SqlNode | null;
  readonly distinct_on_targets?: readonly SqlNode[];
  readonly sample?: unknown;
  readonly select_list?: readonly SqlNode[];
  readonly group_expressions?: readonly SqlNode[];
  readonly group_sets?: readonly (readonly number[])[];
  readonly aggregate_handling?: string;
  readonly modifiers?: readonly SqlNode[];
  readonly orders?: readonly SqlNode[];
  readonly null_order?: string;
  readonly expression?: SqlNode;
  readonly aliases?: readonly string[];
  readonly query_node?: SqlNode;
  readonly subquery?: { readonly node?: SqlNode };

  // These fields belong to tables.
  readonly schema_name?: string;
  readonly table_name?: string;
  readonly values?: readonly (readonly SqlNode[])[];
  readonly with_ordinality?: string;
  readonly column_name_alias?: readonly string[];
  readonly join_type?: string;
  readonly ref_type?: string;
  readonly using_columns?: readonly string[];
  readonly function?: SqlNode;
  readonly query?: SqlNode | null;

  // These fields belong to expressions.
  readonly left?: SqlNode;
  readonly right?: SqlNode;
  readonly child?: SqlNode;
  readonly children?: readonly SqlNode[];
  readonly lhs?: SqlNode;
  readonly expr?: SqlNode;
  readonly syntax_type?: string;
  readonly input?: SqlNode;
  readonly lower?: SqlNode;
  readonly upper?: SqlNode;
  readonly type_expr?: SqlNode;
  readonly column_names?: readonly string[];
  readonly function_name?: string;
  readonly arguments?: readonly { readonly name: string; readonly expression: SqlNode }[];
  readonly identifier?: string;
  readonly literal?: { readonly kind: string; readonly text?: string };
  readonly type_name?: string;
  readonly try_cast?: boolean;
  readonly distinct?: boolean;
  readonly filter?: SqlNode | null;
  readonly export_state?: boolean;
  readonly order_bys?: SqlNode;
  readonly case_checks?: readonly { readonly then_expr: SqlNode }[];
  readonly else_expr?: SqlNode;
  readonly subquery_type?: string;
  readonly comparison_type?: string;
  readonly relation_name?: string;
  readonly columns?: boolean;

  // dialect/ adds these annotations, which DuckDB never sees. Nodes are wrapped in functions to hide them from walks of
  // the tree.
  /** The expression's `SqlKind`. */
  readonly inferred?: string;
  /** The value of a parameter. */
  readonly bound?: string | null;
  /** The type that PostgreSQL would infer for an untyped parameter. */
  readonly wanted?: string;
  /** The string or parameter that an array was made from. */
  readonly written?: () => SqlNode;
  /** Says how the expression's result may differ from PostgreSQL's. */
  readonly warning?: string;
  /** Both forms of a `regclass` or the like. */
  readonly object?: () => { readonly oid: SqlNode; readonly name: SqlNode };
}

/** Serializes a tree for `json_deserialize_sql`. */
export const serialized = (root: SqlNode, replace: (node: SqlNode) => SqlNode = (node) => node): string =>
  JSON.stringify({ statements: [{ node: root }] }, (key, value: SqlNode | null) => {
    // Locations are dropped, because an unknown one is 2^64 - 1, which a JavaScript number cannot hold.
    if (key.startsWith('query_location') || ['inferred', 'bound', 'wanted', 'warning'].includes(key)) return undefined;
    return value?.class === undefined ? value : replace(value);
  });

/** Returns the objects in a node's fields, including those in lists. */
export const childrenOf = (node: SqlNode): SqlNode[] =>
  (Object.values(node) as unknown[])
    .flat()
    .filter((value): value is SqlNode => typeof value === 'object' && value !== null);

/** Returns the root and all its descendants. */
export function nodesOf(root: SqlNode): SqlNode[] {
  const nodes = [root];
  for (const node of nodes) for (const child of childrenOf(node)) nodes.push(child);
  return nodes;
}

/** Folds case as DuckDB does for identifiers: only ASCII letters change. */
export const folded = (name: string): string => name.replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase());

/**
 * Returns undefined for a call with a schema, as a method, or with named arguments, whose arguments may mean something
 * else.
 */
export function plainCallOf(node: SqlNode): { readonly name: string; readonly operands: SqlNode[] } | undefined {
  const given = node.arguments ?? [];
  const isPlain = node.qualified_name?.path.length === 1 && given.every(({ name }) => name === '');
  if (node.class !== 'FUNCTION' || !isPlain) return undefined;
  return { name: folded(node.function_name ?? ''), operands: given.map(({ expression }) => expression) };
}
