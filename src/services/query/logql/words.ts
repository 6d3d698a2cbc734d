/** The words and operators of LogQL. */

function setOf(words: string): ReadonlySet<string> {
  return new Set(words.split(/\s+/));
}

export const comparisonOperators = setOf('= == != =~ !~ < <= > >=');
/** Binary operators, from the loosest to the tightest. */
export const precedence: readonly (readonly string[])[] = [
  ['or'],
  ['and', 'unless'],
  ['==', '!=', '>', '>=', '<', '<='],
  ['+', '-'],
  ['*', '/', '%'],
  ['^'],
];
export const stageWords = setOf(
  'json logfmt unpack pattern regexp unwrap label_format line_format decolorize drop keep',
);
/** The keywords that are followed by a list of label names in parentheses. */
export const listWords = setOf('by without on ignoring group_left group_right');
export const rangeFunctions = setOf(`count_over_time rate rate_counter bytes_over_time bytes_rate absent_over_time
  sum_over_time avg_over_time min_over_time max_over_time first_over_time last_over_time stddev_over_time stdvar_over_time
  quantile_over_time`);
export const vectorFunctions = setOf('sum avg min max count stddev stdvar topk bottomk sort sort_desc');

export const keywords: ReadonlySet<string> = new Set([
  ...stageWords,
  ...listWords,
  ...rangeFunctions,
  ...vectorFunctions,
  ...setOf('and or unless bool offset vector label_replace ip bytes duration duration_seconds'),
]);

/** The characters that a backslash and a letter stand for, in the strings of a query and of its templates. */
export const namedEscapes: ReadonlyMap<string, string> = new Map(
  Object.entries({ a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v', '\\': '\\', '"': '"' }),
);
