/**
 * Detects a statement that was written for DuckDB, as those for 0.2 were. PostgreSQL would reject it, and a translation
 * would change the result that it has always had: `count_if(failed) / count(*)` would be 0. No sign of DuckDB may occur
 * in valid PostgreSQL.
 */
import type { SqlToken } from '../catalog/tokens.js';

const anyOf = (patterns: string): string => `(?:${patterns.trim().split(/\s+/).join('|')})`;

/** The usual ones among the functions that only DuckDB has. */
export const duckdbFunctions = anyOf(String.raw`
  try try_cast columns if ifnull typeof hash
  count_?if count_star arg_?m(?:in|ax)\w* m(?:in|ax)_by median quantile\w* approx_\w+ reservoir_quantile histogram\w* mad mean
  first last arbitrary list listagg group_concat product entropy
  list_\w+ struct_\w+ map_\w+ array_(?:contains|has\w*|slice|distinct|extract|filter|transform) flatten len
  contains ends_with prefix suffix instr strlen printf format_bytes bar lcase ucase string_split\w* str_split\w* split
  regexp_extract\w* regexp_full_match regexp_escape url_(?:de|en)code (?:from|to)_base64 hex levenshtein
  json_(?:extract|extract_string|valid|keys|type|contains|structure|transform|tree|group_\w+|merge_patch) from_json
  strftime (?:try_)?strptime epoch\w* time_bucket date_?diff date_?sub datepart datetrunc today last_day
  year month week day hour minute dayname monthname dayof\w+ weekday to_(?:days|hours|minutes|(?:milli|micro)?seconds)`);

/** After any other word a name with parentheses may be an alias with its columns. */
const beforeCall = anyOf(String.raw`
  [-+*/%<>=|(,[] select distinct where and or not by having on case when then else between from join like`);

/** These patterns are matched against the statement's outline, in which literals are replaced by placeholders. */
const signsOfDuckdb = new RegExp(
  [
    // A common table expression has a list of columns too.
    String.raw` ${beforeCall} ${duckdbFunctions} \((?![^()]*\) as (?:not )?(?:materialized )?\()`,
    String.raw` (?:where|and|or|not|when) regexp_matches \(| (?:from|join) range \(| count \( \)`,
    String.raw`^ (?:from|describe|summarize|pivot|unpivot) |(?<! trim) \( from |, from `,
    String.raw` interval 0 | order by all | group by all (?:$|\)|;|order |having |limit )`,
    String.raw`(?<! as| \.) qualify | asof (?:left )?join | using sample | union (?:all )?by name `,
    String.raw` (?:select|\.) \* (?:exclude|replace|rename) | :: (?:double(?! precision)|u?hugeint|ubigint|string) `,
    String.raw` / / | = = | \{ | (?:\(|=|select|in) \[ `,
    // PostgreSQL needs parentheses around a call that has a subscript.
    String.raw` (?:array_agg|string_to_array|regexp_split_to_array) \([^()]*\) \[ `,
  ].join('|'),
);

/** DuckDB refuses these constructs without translation, so a statement with signs of both dialects is translated. */
const signsOfPostgres = new RegExp(
  String.raw` (?:jsonb|# >|\?) | ${anyOf(String.raw`
    to_char to_date to_jsonb date_bin btrim div every quote_literal array_(?:lower|upper|remove) (?:statement|clock)_timestamp
    regexp_(?:like|count|match) jsonb_\w+ json_(?:agg|build_\w+|object_keys|array_elements\w*|each_text|typeof)`)} \(`,
);

const placeholders: Partial<Record<SqlToken['kind'], string>> = { string: "'", quoted: '"', number: '0' };

export function isWrittenForDuckdb(tokens: readonly SqlToken[]): boolean {
  const outline = ` ${tokens.map(({ kind, value }) => `${placeholders[kind] ?? value} `).join('')}`;
  // In PostgreSQL text has no fields, but the statement may give that name to a JSON value.
  const readsFieldOfText = outline.includes(' line - > > ') && !/ as line | json /.test(outline);
  // `readsFieldOfText` is the weakest sign, and `\_` overrides it: that escape means PostgreSQL's LIKE, and DuckDB's
  // would find nothing.
  const escapes = tokens.some(({ kind, value }) => kind === 'string' && value.includes('\\_'));
  return ((readsFieldOfText && !escapes) || signsOfDuckdb.test(outline)) && !signsOfPostgres.test(outline);
}
