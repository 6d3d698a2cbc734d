/**
 * The type that PostgreSQL gives an expression, as far as the result depends on it. DuckDB's own type is not enough:
 * its sum of bigints is an integer and its average a double, and both are `numeric` in PostgreSQL.
 */
import { each } from '../catalog/functions.js';
import { folded, type SqlNode } from '../syntax/tree.js';

type Scalar =
  | 'integer'
  | 'bigint'
  | 'numeric'
  | 'float'
  | 'text'
  | 'boolean'
  | 'bytea'
  | 'json'
  | 'date'
  | 'timestamp'
  | 'interval'
  /** A string or a parameter that takes its type from its context. */
  | 'literal'
  | 'unknown';

export type SqlKind = Scalar | `${Scalar}[]`;

export const kindOf = (node: SqlNode | undefined): SqlKind => (node?.inferred as SqlKind | undefined) ?? 'unknown';
export const withKind = (node: SqlNode, kind: SqlKind): SqlNode => ({ ...node, inferred: kind });

export const isArray = (kind: SqlKind): boolean => kind.endsWith('[]');
export const isWhole = (kind: SqlKind): boolean => kind === 'integer' || kind === 'bigint';
export const elementOf = (kind: SqlKind): SqlKind => (isArray(kind) ? (kind.slice(0, -2) as Scalar) : 'unknown');
export const arrayOf = (kind: SqlKind): SqlKind =>
  isArray(kind) ? 'unknown[]' : `${kind === 'literal' ? 'text' : (kind as Scalar)}[]`;

/** When two kinds are combined, the later one in this list wins. */
const widths: readonly SqlKind[] = ['unknown', 'literal', 'integer', 'bigint', 'numeric', 'float', 'date', 'timestamp'];
const widthOf = (kind: SqlKind): number => (widths.includes(kind) ? widths.indexOf(kind) : widths.length);

export const commonKind = (kinds: readonly SqlKind[]): SqlKind =>
  kinds.reduce((widest, kind) => (widthOf(kind) > widthOf(widest) ? kind : widest), 'unknown');

/** A value that is computed from literals alone is text. */
export const settled = (kind: SqlKind): SqlKind => (kind === 'literal' ? 'text' : kind);

const typeKinds = new Map(
  Object.entries<SqlKind>({
    ...each<SqlKind>('integer int int4 int2 smallint tinyint', 'integer'),
    ...each<SqlKind>('bigint int8 oid uinteger', 'bigint'),
    ...each<SqlKind>('decimal numeric', 'numeric'),
    ...each<SqlKind>('double float float4 float8 real', 'float'),
    ...each<SqlKind>('varchar text name char bpchar', 'text'),
    ...each<SqlKind>('boolean bool', 'boolean'),
    ...each<SqlKind>('blob bytea', 'bytea'),
    ...each<SqlKind>('json jsonb', 'json'),
    ...each<SqlKind>('timestamp timestamptz timestamp_s timestamp_ms', 'timestamp'),
    'timestamp with time zone': 'timestamp',
    date: 'date',
    interval: 'interval',
  }),
);

export const kindOfType = (name: string): SqlKind =>
  name.endsWith('[]') ? arrayOf(kindOfType(name.slice(0, -2))) : (typeKinds.get(folded(name)) ?? 'unknown');

type Result = SqlKind | ((operands: readonly SqlKind[]) => SqlKind);

const first: Result = ([kind = 'unknown']) => settled(kind);
const mean: Result = ([kind = 'unknown']) => (isWhole(kind) ? 'numeric' : kind);
const real: Result = (kinds) => (commonKind(kinds) === 'numeric' ? 'numeric' : 'float');

function arithmetic(kinds: readonly SqlKind[]): SqlKind {
  const common = commonKind(kinds);
  const hasTime = kinds.some((kind) => kind === 'date' || kind === 'timestamp');
  if (hasTime) return common === 'date' ? 'date' : 'timestamp';
  return kinds.includes('unknown') && isWhole(common) ? 'unknown' : common;
}

function difference(kinds: readonly SqlKind[]): SqlKind {
  const [left, right] = kinds;
  if (left === 'date' && (right === 'date' || right === 'literal')) return 'integer';
  return right === 'timestamp' || right === 'date' ? 'interval' : arithmetic(kinds);
}

const results = new Map(
  Object.entries<Result>({
    ...each<Result>('+ * / %', arithmetic),
    '-': difference,
    '||': (kinds) => kinds.find(isArray) ?? (kinds.every((kind) => kind === 'bytea') ? 'bytea' : 'text'),
    ...each<Result>('^ power pow sqrt exp ln log log10', real),
    ...each<Result>('round trunc floor ceil ceiling sign', (kinds) => (kinds.length > 1 ? 'numeric' : real(kinds))),
    ...each<Result>('avg stddev stddev_samp stddev_pop variance var_samp var_pop', mean),
    sum: ([kind = 'unknown']) => (kind === 'integer' ? 'bigint' : kind === 'bigint' ? 'numeric' : kind),
    ...each<Result>('min max abs nullif lag lead first_value last_value nth_value mode quantile_disc', first),
    ...each<Result>('array_append array_cat array_remove & | << >>', first),
    ...each<Result>('greatest least mod', (kinds) => settled(commonKind(kinds))),
    array_agg: ([kind = 'unknown']) => arrayOf(kind),
    unnest: ([kind = 'unknown']) => elementOf(kind),
    generate_series: (kinds) =>
      arrayOf(commonKind(kinds.slice(0, 2).map((kind) => (kind === 'date' ? 'timestamp' : kind)))),
    ...each<Result>(
      `length char_length character_length octet_length bit_length strpos position ascii ntile array_length array_lower
      array_upper array_position cardinality json_array_length jsonb_array_length regexp_count`,
      'integer',
    ),
    ...each<Result>('count count_star row_number rank dense_rank', 'bigint'),
    ...each<Result>('date_part div', 'numeric'),
    sha256: 'bytea',
    ...each<Result>(
      'written:date_part random pi percent_rank cume_dist corr cbrt sin cos tan degrees radians',
      'float',
    ),
    quantile_cont: (kinds) => (kinds[0] === 'interval' ? 'interval' : 'float'),
    ...each<Result>(
      `->> #>> lower upper trim btrim ltrim rtrim substring substr left right lpad rpad replace translate repeat reverse
      concat concat_ws split_part string_agg array_to_string regexp_replace md5 chr to_hex to_char format quote_ident
      quote_literal format_type current_setting json_typeof jsonb_typeof json_extract_path_text jsonb_extract_path_text
      current_schema current_database current_user version pg_get_serial_sequence`,
      'text',
    ),
    ...each<Result>(
      `string_to_array regexp_split_to_array regexp_split_to_table regexp_match parse_ident current_schemas json_object_keys
      jsonb_object_keys json_array_elements_text jsonb_array_elements_text`,
      'text[]',
    ),
    ...each<Result>(
      '-> #> json_extract_path jsonb_extract_path to_json to_jsonb json_build_object jsonb_build_object',
      'json',
    ),
    ...each<Result>('json_array_elements jsonb_array_elements', 'json[]'),
    ...each<Result>(
      'now date_trunc date_bin timezone to_timestamp make_timestamp current_timestamp localtimestamp',
      'timestamp',
    ),
    ...each<Result>('to_date make_date current_date date written:date', 'date'),
    ...each<Result>('age to_years to_months to_days to_hours to_minutes to_seconds', 'interval'),
    ...each<Result>(
      '~~ !~~ ~~* !~~* regexp_matches regexp_full_match regexp_like starts_with bool_and bool_or every',
      'boolean',
    ),
  }),
);

/** For a set-returning function, the result is the kind of the list of its rows. */
export function kindOfCall(name: string, operands: readonly SqlKind[]): SqlKind {
  const result = results.get(name) ?? 'unknown';
  return typeof result === 'string' ? result : result(operands);
}

export const isKnownFunction = (name: string): boolean => results.has(name);
