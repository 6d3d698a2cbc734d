/** What needs no real PostgreSQL to be compared with: fractions, the other dialect, and the requests of applications. */
import { expect, test } from 'vitest';
import { catalogColumns } from '../../../../src/services/sql/catalog/columns.js';
import { tableColumns } from '../../../../src/services/sql/common/sql.js';
import { ask, rowsOf } from '../../sql/support.js';
import { bind, describe, execute, logIn, parse, sync } from './support/client.js';
import { startPostgresNode, tokens } from './support/postgres-node.js';

const topics = ['web', 'web-api', 'web_api'];
const columns = tableColumns.map(({ name }) => name);

test('a fraction in a parameter is never rounded', async () => {
  const node = await startPostgresNode();
  const client = await logIn(node.url, tokens.reader.token);
  for (const [sql, values, answer] of [
    ['SELECT count(*) FROM web WHERE seq > $1', ['0.5'], 2],
    ['SELECT 10 * $1', ['0.4'], 4],
    ['SELECT count(*) FROM web WHERE seq IN ($1, 0) AND shard < $1 AND line <> $2 AND $3 = $3', ['1.5', '2.5', 'x'], 1],
    ['SELECT count(*) FROM web WHERE 1.5 > $1 AND seq BETWEEN $2 AND 9', ['1.46', '1e-1'], 2],
    ['SELECT max(coalesce(nullif(seq, 2), $1)) FROM web', ['2.25'], 2.25],
  ] as const) {
    const answers = await client.ask(parse('', sql), bind('', '', values), execute(''), sync);
    expect(Number(answers[2]?.slice('row '.length)), `${sql} ${client.text}`).toBe(answer);
    const options = { authorization: `Bearer ${tokens.reader.token}`, parameters: values.map((text) => ({ text })) };
    expect(Number(await rowsOf(node, sql, options)), sql).toBe(answer);
  }
  // Its client has been told that the parameter is an integer.
  await client.ask(parse('s', 'SELECT count(*) FROM web WHERE seq > $1'), describe('S', 's'), sync);
  expect(await client.ask(bind('', 's', ['0.5']), execute(''), sync)).toEqual(['ERROR 22P02', 'ready I']);
});

test("DuckDB's dialect is that of the other interfaces, and of a session that asks for it", async () => {
  const node = await startPostgresNode();
  const client = await logIn(node.url, tokens.reader.token);
  const sql = "SELECT 7 / 2 AS half, 'a\\b' LIKE 'a\\b' AS plain, count(*) FROM web";
  const answer = await ask(node, sql, { authorization: `Bearer ${tokens.reader.token}` });
  expect(JSON.parse(answer.text)).toEqual({ half: 3.5, plain: true, 'count_star()': 3 });
  expect((await client.query(sql)).slice(0, 2)).toEqual(['columns half:23 plain:16 count:20', 'row 3|f|3']);
  await client.rows('SET dialect = postgres');
  const own = `FROM web SELECT max(COLUMNS('^seq')), '{"a":[5]}' ->> '$.a[0]', list_transform([1], lambda x: x + 1), {k: 1}.k
    WHERE regexp_matches(line, 'GET') AND time > now() - INTERVAL 1 HOUR GROUP BY ALL`;
  expect(await client.rows(own)).toEqual(['1|5|{2}|1']);
  expect(await client.rows('DESCRIBE web')).toHaveLength(columns.length);
  await client.rows('SET dialect = duckdb');
  expect((await client.query(sql)).slice(0, 2)).toEqual(['columns half:701 plain:16 count_star():20', 'row 3.5|t|3']);
  expect(await client.rows("SELECT relname FROM pg_class WHERE relname LIKE 'web\\_%'")).toEqual(['web_api']);
});

test('a statement that only DuckDB takes keeps its answer and the names of its columns', async () => {
  const client = await logIn((await startPostgresNode()).url, tokens.reader.token);
  const statements = [
    "SELECT count_if(line LIKE '%404') / count(*) FROM web",
    'SELECT count(*) / 2 FROM web WHERE time > now() - INTERVAL 1 HOUR',
    "SELECT try(line->>'status'), count(*) FROM web GROUP BY 1",
    `SELECT (line->>'ms')::int FROM (SELECT '{"ms": 12.7}' line)`,
    'FROM web SELECT nullif(seq, 1) ORDER BY 1 DESC',
    'SELECT shard, count(*) FROM web GROUP BY ALL',
    'SELECT seq / 2 FROM web QUALIFY row_number() OVER (ORDER BY seq) = 2',
    "SELECT regexp_split_to_array(line, ' ')[-1] FROM web ORDER BY seq",
    "SELECT regexp_matches(line, 'GET'), regexp_extract(line, '\\d+'), substr(line, -3) FROM web ORDER BY seq",
    "SELECT count(*) FROM web WHERE regexp_matches(line, '\\bGET\\b')",
    "SELECT date_part(['year', 'month'], DATE '2024-03-01'), 7 // 2, 7 / 2",
    "SELECT format('{:.1f}%', 2.5) AS share",
  ];
  const answers = [];
  for (const sql of statements) answers.push((await client.query(sql)).filter((each) => !each.startsWith('WARNING')));
  await client.rows('SET dialect = duckdb');
  for (const [index, sql] of statements.entries()) {
    expect.soft(answers[index]?.[0], sql).toMatch(/^columns /);
    expect.soft(answers[index], sql).toEqual(await client.query(sql));
  }
  await client.rows('RESET dialect');
  expect(await client.rows("SELECT to_char(DATE '2024-03-01', 'YYYY'), try(7 / 2)")).toEqual(['2024|3']);
  expect(await client.rows(`SELECT line->>'k' LIKE 'a\\_b' FROM (SELECT '{"k": "a_b"}' line)`)).toEqual(['t']);
  await client.rows('SET dialect = postgres');
  expect(await client.rows('SELECT try(7 / 2)')).toEqual(['3']);
});

test('JSON, arrays, casts to text and time zones give the answers of PostgreSQL', async () => {
  const client = await logIn((await startPostgresNode()).url, tokens.reader.token);
  for (const [expressions, row] of [
    [`'1.0'::jsonb = '1', '[10.0, 1.01]'::jsonb = '[10, 1.01]', '"1.0"'::jsonb = '"1"'`, 't|t|f'],
    [
      "ARRAY[1, NULL] @> ARRAY[NULL::int], ARRAY[1, NULL] <@ ARRAY[1], ARRAY[1, NULL] @> '{1}', NULL::int[] @> ARRAY[NULL::int]",
      'f|f|t|NULL',
    ],
    ['(1, NULL::int) IN (SELECT 1, NULL::int), (1, 2) NOT IN (SELECT 1, NULL::int)', 'NULL|NULL'],
    [
      "(interval '-1 day 2 hours')::text, (interval '-1 year -1 month 1 day')::text",
      '-1 days +02:00:00|-1 years -1 mons +1 day',
    ],
    ['1e14::float8::text, (-1.5e15)::float8::text, 1234567::float4::text', '100000000000000|-1.5e+15|1.234567e+06'],
    [
      "string_agg(to_char(('2024-07-01 12:00:00 ' || zone)::timestamptz, 'HH24'), ' ') FROM unnest('{CET,pst,BST,Europe/Paris}'::text[]) zone",
      '11 20 11 10',
    ],
  ])
    expect.soft((await client.query(`SELECT ${expressions}`)).slice(1, -2), expressions).toEqual([`row ${row}`]);
});

test("a session is warned once of each construct whose answer may differ from PostgreSQL's", async () => {
  const client = await logIn((await startPostgresNode()).url, tokens.reader.token);
  const warningOf = async (sql: string): Promise<string> => {
    const answers = await client.query(sql);
    expect(answers.at(-2), `${sql} ${client.text}`).toMatch(/^SELECT /);
    return answers.includes('WARNING 01000') ? client.text : '';
  };
  const plain = String.raw`regexp_match(line, '^(GET|POST) (\S+)( \d+)?'), line ~ '\\y', line = '5', attributes->>'$id'`;
  expect(await warningOf(`SELECT 7 / 2, ${plain} FROM web`)).toBe('');
  expect(await warningOf("SELECT regexp_match(relname, '((a)|(ab))(b?c)') FROM pg_catalog.pg_class")).toBe('');
  for (const [expression, warning] of [
    ['try(7)', 'runs in that dialect, where some results differ'],
    ['try(7 / 2)', '7 / 2 is 3.5'],
    [String.raw`'café' ~ '\ycafé\y'`, 'beyond ASCII'],
    ["regexp_match('abc', '((a)|(ab))(b?c)')", 'may divide a match'],
    ["attributes->>'$.a'", 'is a path'],
    ['(1, NULL::int) < ANY (SELECT 1, 2)', 'largest value'],
    ['right(line, 3) = 404', 'text with a number'],
  ]) {
    const sql = `SELECT ${expression} FROM web WHERE seq = 1`;
    expect.soft(await warningOf(sql), sql).toContain(warning);
    expect.soft(await warningOf(sql), sql).toBe('');
  }
});

test('the catalog tells nothing of a topic that the token may not read', async () => {
  const client = await logIn((await startPostgresNode()).url, tokens.reader.token);
  const rows = [...catalogColumns.keys()].map((name) => `SELECT t::text AS whole FROM ${name} t`).join(' UNION ALL ');
  const sql = `SELECT bool_or(whole LIKE '%audit%'), bool_or(whole LIKE '%web-api%'), to_regclass('audit') FROM (${rows})`;
  expect(await client.rows(sql)).toEqual(['f|t|NULL']);
  for (const refused of [
    'SELECT * FROM pg_class, pg_catalog.audit',
    "SELECT format('%s', (SELECT min(line) FROM audit))",
    'WITH pg_class AS (SELECT * FROM audit) SELECT * FROM pg_class',
  ])
    expect.soft(await client.query(refused), refused).toContain('ERROR 42501');
  expect(await client.query("SELECT * FROM pg_class, pg_catalog.query('SELECT 1')")).toContain('ERROR 25006');
});

test('every relation of the catalog can be read, and no other name is taken for one', async () => {
  const client = await logIn((await startPostgresNode()).url, tokens.reader.token);
  const counts = [...catalogColumns.keys()].map(
    (name) => `SELECT '${name}', count(*) FROM (SELECT DISTINCT * FROM ${name})`,
  );
  expect(await client.rows(counts.join(' UNION ALL '))).toEqual(
    expect.arrayContaining(['pg_class|3', 'pg_range|0', 'information_schema.columns|18']),
  );
  const others =
    "WITH pg_type AS (SELECT 1 AS version) SELECT t.version, 'pg_class', 2 AS current_user FROM pg_type t -- version()";
  expect(await client.rows(others)).toEqual(['1|pg_class|2']);
  expect(await client.query('SELECT * FROM public.pg_class')).toContain('ERROR 42501');
});

/** These are not the applications' own requests. They use the same relations, functions and constructs. */
const searchPath = `SELECT CASE WHEN trim(parts[n]) = '"$user"' THEN user ELSE trim(parts[n]) END
  FROM generate_series(array_lower(string_to_array(current_setting('search_path'), ','), 1),
    array_upper(string_to_array(current_setting('search_path'), ','), 1)) AS n,
  string_to_array(current_setting('search_path'), ',') parts`;
const requests = {
  Grafana: [
    ["SELECT current_setting('server_version_num')::int / 100 AS version", ['1400']],
    ["SELECT extversion FROM pg_extension WHERE extname = 'timescaledb'", []],
    [
      `SELECT CASE WHEN quote_ident(table_schema) IN (${searchPath}) THEN quote_ident(table_name) ELSE 'elsewhere' END AS "table"
      FROM information_schema.tables WHERE quote_ident(table_schema) NOT IN ('information_schema', 'pg_catalog') ORDER BY table_name`,
      ['web', '"web-api"', 'web_api'],
    ],
    [
      `SELECT column_name AS "column" FROM information_schema.columns WHERE CASE WHEN array_length(parse_ident('public.web'), 1) = 2
      THEN quote_ident(table_schema) = (parse_ident('public.web'))[1] AND quote_ident(table_name) = (parse_ident('public.web'))[2]
      ELSE quote_ident(table_schema) IN (${searchPath}) END ORDER BY ordinal_position`,
      columns,
    ],
  ],
  Metabase: [
    [
      `SELECT c.relname, CASE c.relkind WHEN 'r' THEN 'TABLE' END, d.description, NULLIF(s.n_live_tup, 0)
      FROM pg_catalog.pg_class AS c JOIN pg_catalog.pg_namespace AS n ON n.oid = c.relnamespace
      LEFT JOIN pg_catalog.pg_description AS d ON d.objoid = c.oid AND d.objsubid = 0 AND d.classoid = 'pg_class'::regclass
      LEFT JOIN pg_stat_user_tables AS s ON s.schemaname = n.nspname AND s.relname = c.relname
      WHERE n.nspname !~ '^pg_' AND c.relkind IN ('r', 'p', 'v') ORDER BY 1`,
      topics.map((name) => `${name}|TABLE|NULL|NULL`),
    ],
    [
      `SELECT t.tablename FROM pg_catalog.pg_tables t WHERE pg_catalog.has_schema_privilege(current_user, t.schemaname, 'usage')
      AND pg_catalog.has_any_column_privilege(current_user, '"' || t.schemaname || '"."' || t.tablename || '"', 'select')
      UNION SELECT viewname FROM pg_catalog.pg_views UNION SELECT matviewname FROM pg_catalog.pg_matviews ORDER BY 1`,
      topics,
    ],
    [
      `SELECT c.column_name, col_description(CAST(CAST(format('%I.%I', CAST(c.table_schema AS text), CAST(c.table_name AS text)) AS regclass) AS oid),
        c.ordinal_position), c.is_identity <> 'NO' OR c.is_generated <> 'NEVER' OR coalesce(c.column_default LIKE '%nextval(%', false), k.column_name
      FROM information_schema.columns c LEFT JOIN (SELECT u.table_name, u.column_name FROM information_schema.table_constraints t
        JOIN information_schema.key_column_usage u USING (constraint_name) WHERE t.constraint_type = 'PRIMARY KEY') k
        ON k.table_name = c.table_name AND k.column_name = c.column_name
      WHERE c.table_schema !~ '^information_schema|pg_' AND c.table_name = 'web-api' ORDER BY c.ordinal_position`,
      columns.map((name) => `${name}|NULL|f|NULL`),
    ],
    [
      `SELECT a.attname FROM pg_constraint c JOIN pg_attribute a ON a.attrelid = c.conrelid AND a.attnum = ANY(c.conkey)
      WHERE c.contype = 'f'::char UNION SELECT typname FROM pg_type WHERE oid IN (SELECT enumtypid FROM pg_enum)`,
      [],
    ],
  ],
  DBeaver: [
    ['SELECT current_schema(), session_user', ['public|reader']],
    [
      'SELECT db.datname FROM (SELECT d.oid, d.* FROM pg_catalog.pg_database d WHERE datallowconn AND NOT datistemplate) db',
      ['logboom'],
    ],
    [
      "SELECT string_agg(word, ',') LIKE '%pivot%' FROM pg_catalog.pg_get_keywords() WHERE word <> ALL ('{a,abs}'::text[])",
      ['t'],
    ],
    [
      `SELECT t.typcategory, format_type(nullif(t.typbasetype, 0), t.typtypmod), c.relkind FROM pg_catalog.pg_type t
      LEFT JOIN pg_catalog.pg_type e ON e.oid = t.typelem LEFT JOIN pg_catalog.pg_class c ON c.oid = t.typrelid
      WHERE t.typname = 'int8' AND (e.typcategory IS NULL OR e.typcategory <> 'C')`,
      ['N|NULL|NULL'],
    ],
    [
      `SELECT c.relname, pg_catalog.pg_get_expr(c.relpartbound, c.oid), pg_catalog.pg_get_partkeydef(c.oid) FROM pg_catalog.pg_class c
      LEFT OUTER JOIN pg_catalog.pg_description d ON d.objoid = c.oid AND d.classoid = 'pg_class'::regclass
      WHERE c.relnamespace = 'public'::regnamespace AND c.relkind NOT IN ('i', 'I', 'c') ORDER BY 1`,
      topics.map((name) => `${name}|NULL|NULL`),
    ],
    [
      `SELECT a.attname, pg_catalog.pg_get_expr(ad.adbin, ad.adrelid, true), dep.objid FROM pg_catalog.pg_attribute a
      LEFT OUTER JOIN pg_catalog.pg_attrdef ad ON ad.adrelid = a.attrelid AND ad.adnum = a.attnum
      LEFT OUTER JOIN pg_depend dep ON dep.refobjid = a.attrelid AND dep.refobjsubid = a.attnum AND dep.classid = dep.refclassid
      WHERE NOT a.attisdropped AND a.attrelid::regclass::text = 'web' ORDER BY a.attnum`,
      columns.map((name) => `${name}|NULL|NULL`),
    ],
  ],
} as const;

test('requests in the shape of those of Grafana, Metabase and DBeaver list tables and columns', async () => {
  const client = await logIn((await startPostgresNode()).url, tokens.reader.token);
  for (const [sql, rows] of Object.values(requests).flat())
    expect.soft(await client.rows(sql).catch(String), sql).toEqual(rows);
});
