/** The names that PostgreSQL gives to the columns of a result. */
import { folded, nodesOf, type SqlNode } from '../syntax/tree.js';
import { operandsOf } from './nodes.js';
import { writtenMark } from './spelling.js';

/** Maps the names that DuckDB's parser produces to PostgreSQL's names. */
const written = new Map(
  Object.entries({
    count_star: 'count',
    date_part: 'extract',
    trim: 'btrim',
    quantile_cont: 'percentile_cont',
    quantile_disc: 'percentile_disc',
    integer: 'int4',
    bigint: 'int8',
    smallint: 'int2',
    decimal: 'numeric',
    double: 'float8',
    float: 'float4',
    boolean: 'bool',
    'timestamp with time zone': 'timestamptz',
  }),
);
const operators = new Set(['regexp_matches', 'regexp_full_match', 'like_escape', 'ilike_escape']);

const spelled = (name = ''): string => written.get(folded(name)) ?? folded(name).replace(writtenMark, '');

/** Returns the name of a column or a function, which a cast and a CASE pass on. */
function ownName(node: SqlNode | undefined): string | undefined {
  switch (node?.class) {
    case 'COLUMN_REF':
      return node.column_names?.at(-1);
    case 'FUNCTION':
    case 'WINDOW':
      return /^[a-z_]/i.test(node.function_name ?? '') && !operators.has(node.function_name ?? '')
        ? spelled(node.function_name)
        : undefined;
    case 'CAST':
      return ownName(node.child);
    case 'CASE':
      return ownName(node.else_expr);
    case 'SUBQUERY': {
      if (node.subquery_type !== 'SCALAR') return node.subquery_type === 'EXISTS' ? 'exists' : undefined;
      const [first = {}] = node.subquery?.node?.select_list ?? [];
      return isArrayOfQuery(first) ? 'array' : first.alias || defaultName(first);
    }
    default:
      if (node?.type === 'ARRAY_EXTRACT' || node?.type === 'ARRAY_SLICE') return ownName(node.children?.[0]);
      if (node?.type === 'STRUCT_EXTRACT') return node.children?.[1]?.literal?.text;
      return { OPERATOR_COALESCE: 'coalesce', ARRAY_CONSTRUCTOR: 'array', GROUPING_FUNCTION: 'grouping' }[
        node?.type ?? ''
      ];
  }
}

/** The parser makes `ARRAY(SELECT ...)` into a query that aggregates the first column. */
const isArrayOfQuery = ({ else_expr: aggregate }: SqlNode): boolean =>
  aggregate?.function_name === 'array_agg' && operandsOf(aggregate)[0]?.class === 'POSITIONAL_REFERENCE';

/** Returns undefined for an expression that stands for several columns. */
export function defaultName(node: SqlNode): string | undefined {
  if (
    node.class !== 'SUBQUERY' &&
    nodesOf(node).some((each) => each.class === 'STAR' && (each === node || each.columns === true))
  )
    return undefined;
  const type = node.type_expr?.type_name === 'list' ? node.type_expr.children?.[0] : node.type_expr;
  const fallback = node.class === 'CASE' ? 'case' : node.class === 'CAST' ? spelled(type?.type_name) : '?column?';
  return ownName(node) ?? fallback;
}
