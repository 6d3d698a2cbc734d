/**
 * Macros for the functions of PostgreSQL that DuckDB lacks or computes differently, and for parts of other
 * translations.
 */
import { catalogFunctions, each, type MacroBody } from '../catalog/functions.js';

export const macroParameters = (count: number, from = 1): string =>
  Array.from({ length: count - from + 1 }, (_, index) => `_${from + index}`).join(', ');

/** A JSON pointer takes a number for an index or a key, as a path of PostgreSQL does. */
const pointer = (keys: string): string =>
  `if(len(${keys}) = 0, '$', '/' || list_aggregate(list_transform(${keys},
    lambda _key: replace(replace(_key::VARCHAR, '~', '~0'), '/', '~1')), 'string_agg', '/'))`;

const ofJsonType = (type: string, value: string): string =>
  `CASE WHEN json_type(_1) <> '${type}' THEN error('The JSON value is not an ${type.toLowerCase()}.') ELSE ${value} END`;

const keys = `CASE json_type(_1) WHEN 'OBJECT' THEN json_keys(_1) WHEN 'VARCHAR' THEN [_1 ->> '$']
  ELSE list_transform(list_filter(json_extract(_1, '$[*]'), lambda _e: json_type(_e) = 'VARCHAR'), lambda _e: _e ->> '$') END`;

/** The body has the value as `_x`. A macro that named its parameter several times would grow with each level of nesting. */
const once = (value: string, body: string): string => `list_transform([${value}], lambda _x: ${body})[1]`;

/**
 * Snaps a double that stands for a `numeric` to a short decimal if the two differ only in the last bits, so that 0.7 /
 * 0.1 is exactly 7. The margin is below a microsecond in the seconds since 1970.
 */
const asDecimal = (value: string): string =>
  once(
    value,
    `CASE WHEN typeof(_x) = 'DOUBLE' AND abs(_x) BETWEEN 5e-7 AND 1e9 AND abs(_x - round(_x, 6)) <= 3.4e-16 * greatest(abs(_x), 100)
    THEN cast_to_type(round(_x, 6), _x) ELSE _x END`,
  );

/** Defines both `json_NAME` and `jsonb_NAME`. */
const json = (name: string, body: MacroBody): Record<string, MacroBody> => each(`json_${name} jsonb_${name}`, body);

/** These macros return a list. PostgreSQL's functions of these names return a row for each of its elements. */
export const setFunctions: Readonly<Record<string, MacroBody>> = {
  generate_series: (count) => `generate_series(${macroParameters(count)})`,
  generate_subscripts: 'generate_series(1, len(_1))',
  regexp_split_to_table: 'regexp_split_to_array(_1, _2)',
  ...json('object_keys', ofJsonType('OBJECT', 'json_keys(_1)')),
  ...json('array_elements', ofJsonType('ARRAY', "json_extract(_1, '$[*]')")),
  ...json('array_elements_text', ofJsonType('ARRAY', "json_extract_string(_1, '$[*]')")),
};

/** A call of one of these names becomes a call of the macro. */
export const functions: ReadonlyMap<string, MacroBody> = new Map(
  Object.entries<MacroBody>({
    ...catalogFunctions,
    ...setFunctions,
    '#>': `json_extract(_1, ${pointer('_2')})`,
    '#>>': `json_extract_string(_1, ${pointer('_2')})`,
    '?': `list_contains(${keys}, _2)`,
    '?|': `list_has_any(${keys}, _2)`,
    '?&': `list_has_all(${keys}, _2)`,
    ...json(
      'typeof',
      `CASE WHEN json_type(_1) IN ('BIGINT', 'UBIGINT', 'DOUBLE') THEN 'number'
      ELSE replace(lower(json_type(_1)), 'varchar', 'string') END`,
    ),
    ...json('array_length', ofJsonType('ARRAY', 'json_array_length(_1)')),
    ...json(
      'build_object',
      (count) => `json_object(${macroParameters(count).replace(/_\d*[13579]\b/g, '$&::VARCHAR')})`,
    ),
    ...json('build_array', (count) => `json_array(${macroParameters(count)})`),
    to_jsonb: 'to_json(_1)',
    array_lower: 'CASE WHEN len(_1) > 0 AND _2 = 1 THEN 1 END',
    array_upper: 'CASE WHEN _2 = 1 THEN nullif(len(_1), 0) END',
    array_remove: 'list_filter(_1, lambda _e: _e IS DISTINCT FROM _2)',
    string_to_array: (count) => {
      const parts = "CASE WHEN _1 = '' THEN [] WHEN _2 = '' THEN [_1] ELSE string_split(_1, coalesce(_2, '')) END";
      return count < 3 ? parts : `list_transform(${parts}, lambda _e: nullif(_e, _3))`;
    },
    array_to_string: (count) =>
      `list_reduce(list_filter(${count < 3 ? '_1::VARCHAR[]' : 'list_transform(_1::VARCHAR[], lambda _e: coalesce(_e, _3))'},
        lambda _e: _e IS NOT NULL), lambda _a, _e: _a || _2 || _e, '')[length(_2) + 1:]`,
    btrim: (count) => `trim(_1, ${count < 2 ? "' '" : '_2'})`,
    to_hex: 'lower(to_hex(_1))',
    quote_literal: `if(contains(_1::VARCHAR, '\\'), 'E', '') || '''' || replace(replace(_1::VARCHAR, '''', ''''''), '\\', '\\\\') || ''''`,
    div: `trunc(${asDecimal('_1 // _2')})`,
    sha256: 'unhex(sha256(_1))',
    date_bin: 'time_bucket(_1::INTERVAL, _2, cast_to_type(_3, _2))',
    ...each('statement_timestamp clock_timestamp', 'now()'),
  }),
);

/** DuckDB takes these abbreviations for regions, which have summer time or lie elsewhere. */
const offsetsOfZones = Object.entries({
  ...{ WET: '+00', BST: '+01', CET: '+01', MET: '+01', EET: '+02' },
  ...{ ART: '-03', NST: '-03:30', AST: '-04', ACT: '-05', CST: '-06', PST: '-08' },
})
  .map(([zone, offset]) => `WHEN ' ${zone}' THEN '${offset}'`)
  .join(' ');

/** Only translated statements call these macros. */
const parts: Readonly<Record<string, MacroBody>> = {
  instead_of: 'CASE WHEN _1 IS NOT NULL THEN _2 END',
  // DuckDB would round a fraction. The appended words make the cast fail, and appear in its error.
  whole_number: `CASE WHEN regexp_matches(_1, '^[\\d\\s+-]*[.eE][\\d\\s+eE-]*$') THEN _1 || ' (not an integer: cast it to numeric)' ELSE _1 END`,
  // PostgreSQL writes an exponent sooner than DuckDB, with the fewest digits that give the number back.
  float_text: once(
    '_1',
    `regexp_replace(CASE WHEN isinf(_x) THEN replace(_x::VARCHAR, 'inf', 'Infinity') WHEN isnan(_x) THEN 'NaN'
    WHEN abs(_x) >= CASE typeof(_x) WHEN 'FLOAT' THEN 1e6 WHEN 'DOUBLE' THEN 1e15 END AND abs(_x) < 1e16
    THEN list_filter(list_transform(range(17), lambda _p: printf('%.' || _p || 'e', _x::DOUBLE)), lambda _t: cast_to_type(_t, _x) = _x)[1]
    ELSE _x::VARCHAR END, '\\.0$', '')`,
  ),
  numeric_text: `if(typeof(_1) IN ('DOUBLE', 'DECIMAL(38,12)', 'DECIMAL(38,24)'),
    regexp_replace(_1::VARCHAR, '\\.0*$|(\\.\\d*[1-9])0+$', '\\1'), _1::VARCHAR)`,
  // PostgreSQL writes a plural after -1, and a plus after a negative part.
  interval_text: `regexp_replace(regexp_replace(replace(_1::VARCHAR, 'month', 'mon'), '-1 (year|mon|day)\\b', '\\0s', 'g'),
    '(-\\d+ [a-z]+ )(\\d)', '\\1+\\2', 'g')`,
  // The first alternative passes over strings, and the second makes 1 of 1.0.
  comparable_json: `regexp_replace(json_normalize(_1)::VARCHAR, '("(?:[^"\\\\]|\\\\.)*")|(\\d)\\.0\\b', '\\1\\2', 'g')`,
  has_all: 'CASE WHEN _1 IS NOT NULL THEN list_has_all(_1, _2) AND list_count(_2) = len(_2) END',
  with_fixed_zone: once('rtrim(_1)', `coalesce(left(_x, -4) || CASE upper(right(_x, 4)) ${offsetsOfZones} END, _x)`),
  boolean_letter: 'left(_1::VARCHAR, 1)',
  bytea_text: "'\\x' || lower(hex(_1))",
  array_text: `'{' || substr(list_reduce(list_transform(_1::VARCHAR[], lambda _e: CASE WHEN _e IS NULL THEN 'NULL'
    WHEN regexp_matches(_e, '(?i)^(null)?$|[\\s{}",\\\\]') THEN '"' || regexp_replace(_e, '["\\\\]', '\\\\\\0', 'g') || '"' ELSE _e END),
    lambda _a, _e: _a || ',' || _e, ''), 2) || '}'`,
  dot_matches_all: "'(?s)' || _1",
  json_list: 'to_json(_1)',
  substring_from: 'substring(_1, if(_2 < 1, 1, _2))',
  substring_for: `CASE WHEN _3 < 0 THEN error('The length of a substring is negative.')
    ELSE substring(_1, if(_2 < 1, 1, _2), CASE WHEN _2 >= 1 THEN _3 WHEN _2 + _3 < 1 THEN 0 ELSE _2 + _3 - 1 END) END`,
  regexp_group: 'regexp_extract_all(_1, _2, _3)[1]',
  regexp_groups: (count) =>
    `CASE WHEN regexp_matches(_1, _2) THEN [${macroParameters(count, 3).replace(/_\d+/g, 'regexp_extract_all(_1, _2, $&)[1]')}] END`,
  as_decimal: asDecimal('_1'),
  whole_of_numeric: once(
    '_1',
    `CASE WHEN typeof(_x) = 'DOUBLE' AND abs(_x) > ${Number.MAX_SAFE_INTEGER}
    THEN error('A quotient or an average has about 15 digits, and this integer needs more.') ELSE round(_x) END`,
  ),
  seconds: "date_part('microseconds', _1)::DECIMAL(38, 0) * _2",
  time_json: `regexp_replace(regexp_replace(_1::VARCHAR, ' ', 'T'), '\\+00$', '+00:00')`,
  boolean_letters: 'list_transform(_1, lambda _e: left(_e::VARCHAR, 1))',
  split_part: "CASE WHEN _2 <> '' THEN split_part(_1, _2, _3) WHEN _2 = '' THEN if(abs(_3) = 1, _1, left(_1, 0)) END",
  subscript: 'CASE WHEN _1 < 1 THEN 0 ELSE _1 END',
  concatenation: 'CASE WHEN _1 IS NULL THEN _2 WHEN _2 IS NULL THEN _1 ELSE list_concat(_1, _2) END',
  json_contains: (count) =>
    Array.from({ length: (count - 1) / 2 }, (_, index) => {
      const found = `json_extract(_1, _${2 * index + 2})`;
      const wanted = `_${2 * index + 3}`;
      return `(CASE WHEN _1 IS NOT NULL THEN coalesce(${found}::VARCHAR = ${wanted}
        OR TRY_CAST(${found}::VARCHAR AS DECIMAL(38, 12)) = TRY_CAST(${wanted} AS DECIMAL(38, 12)), false) END)`;
    }).join(' AND '),
};

export const macroBodyOf = (name: string): MacroBody | undefined =>
  functions.get(name) ?? (Object.hasOwn(parts, name) ? parts[name] : undefined);
