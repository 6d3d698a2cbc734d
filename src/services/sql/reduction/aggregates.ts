/** Rewrites aggregates for rows that each stand for several records. */
import { call, cast, integer } from '../dialect/nodes.js';
import { folded, plainCallOf, type SqlNode } from '../syntax/tree.js';

const setOf = (names: string): ReadonlySet<string> => new Set(names.trim().split(/\s+/));

/** How often a value occurs makes no difference to these. */
const duplicateInsensitive = setOf('min max bool_and bool_or bit_and bit_or approx_count_distinct');
const additive = setOf('count count_star count_if countif sum avg mean');
/** DuckDB's other aggregates, its macros of aggregates, and the functions that must be called for each record. */
const needingAllRows = setOf(`
  any_value approx_quantile approx_top_k arbitrary arg_max arg_max_null arg_max_nulls_last arg_min arg_min_null
  arg_min_nulls_last argmax argmin array_agg bit_xor bitstring_agg combine_aggr corr covar_pop covar_samp decimal_average
  entropy favg first fsum group_concat histogram histogram_exact kahan_sum kurtosis kurtosis_pop last list listagg lttb mad
  max_by median min_by mode percentile_cont percentile_disc product quantile quantile_cont quantile_disc regr_avgx regr_avgy
  regr_count regr_intercept regr_r2 regr_slope regr_sxx regr_sxy regr_syy reservoir_quantile sem skewness stddev stddev_pop
  stddev_samp string_agg sum_no_overflow sumkahan var_pop var_samp variance variant_group_object
  geomean geometric_mean json_group_array json_group_object json_group_structure variant_group_array wavg weighted_avg
  gen_random_uuid pg_sleep random setseed sleep_ms stats uuid uuidv4 uuidv7 vector_type`);

/**
 * The database must have these macros. A term is widened to the type of its sum before it is multiplied. DuckDB finishes
 * an average of integers or decimals itself, from its unscaled sum, because it divides with more digits than a double has.
 */
export const weightMacros = `
  CREATE MACRO memory.main.weighted_term(term, weight) AS cast_to_type(term, list_sum([term])) * weight;
  CREATE MACRO memory.main.weighted_mean(total, terms, term) AS CASE WHEN typeof(total) = 'DOUBLE' THEN total / terms
    WHEN terms > 0 THEN finalize(to_aggregate_state(
      {count: terms, value: TRY_CAST(replace(total::VARCHAR, '.', '') AS HUGEINT)}, 'avg',
      [CASE WHEN typeof(term) = 'SMALLINT' OR typeof(term) LIKE 'DECIMAL%' THEN typeof(term) ELSE typeof(total) END])) END`;

const weightMacro = (name: string, ...operands: SqlNode[]): SqlNode => ({
  ...call(name, ...operands),
  qualified_name: { path: ['memory', 'main', name] },
});

/** Whether the node is a call whose result can depend on the number of rows. */
export function dependsOnRows(node: SqlNode): boolean {
  const name = node.class === 'FUNCTION' ? folded(node.function_name ?? '') : '';
  return duplicateInsensitive.has(name) || additive.has(name) || needingAllRows.has(name);
}

/** Returns the aggregate for weighted rows, which has the same type, or undefined if there is none. */
export function weighted(node: SqlNode, weight: SqlNode): SqlNode | undefined {
  const { name = '', operands: [term, ...more] = [] } = plainCallOf(node) ?? {};
  if (more.length > 0 || node.export_state === true) return undefined;
  if (duplicateInsensitive.has(name) || (additive.has(name) && node.distinct === true)) return node;
  if (!additive.has(name) || node.order_bys?.orders?.length) return undefined;

  const aggregate = (called: string, operand: SqlNode): SqlNode => ({
    ...call(called, operand),
    filter: node.filter ?? null,
  });
  const countWhere = (condition: SqlNode): SqlNode =>
    aggregate('sum', call('multiply', cast(condition, 'BIGINT'), weight));
  const asCount = (sum: SqlNode): SqlNode => cast(operator('COALESCE', sum, integer(0)), 'BIGINT');
  if (term === undefined) return asCount(aggregate('sum', weight));
  if (name === 'count_if' || name === 'countif') return countWhere(cast(term, 'BOOLEAN'));
  const terms = countWhere(operator('IS_NOT_NULL', term));
  if (name === 'count') return asCount(terms);
  const total = aggregate('sum', weightMacro('weighted_term', term, weight));
  return name === 'sum' ? total : weightMacro('weighted_mean', total, terms, aggregate('min', term));
}

const operator = (name: string, ...children: SqlNode[]): SqlNode => ({
  class: 'OPERATOR',
  type: `OPERATOR_${name}`,
  children,
});
