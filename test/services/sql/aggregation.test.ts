/** Aggregating in the scan changes no value, type, name or error. Without pushdown, DuckDB gets every row and the statement as it is. */
import { DuckDBInstance } from '@duckdb/node-api';
import { expect, onTestFinished, test } from 'vitest';
import { dependsOnRows } from '../../../src/services/sql/reduction/aggregates.js';
import { SeededRandom, testSeed } from '../../integration/support/random.js';
import { rounds } from '../../support/rounds.js';
import { startTestNode, type TestNode } from '../../support/test-node.js';
import { indexCaughtUp } from '../query/naive/comparison.js';
import { aggregates, appendRaggedRows, conditions, keys, randomAggregation } from './ragged-data.js';
import { ask, clientOf, failureOf, rowsOf, type SqlAnswer } from './support.js';

/** Most records are sealed, and the newest are in derived files. */
async function raggedNode(random: SeededRandom): Promise<TestNode> {
  const sealing = ['--sealing-segment-batches=5', '--sealing-interval-ms=10'];
  const node = await startTestNode({ flags: [...sealing, '--query-block-bytes=2KiB', '--query-index-interval-ms=10'] });
  await appendRaggedRows(clientOf(node), random);
  await indexCaughtUp(node);
  return node;
}

const contentOf = ({ columns, text }: SqlAnswer): object => ({ columns, rows: text.split('\n').sort() });

async function compared(node: TestNode, statement: string): Promise<SqlAnswer['stats']> {
  const answer = await ask(node, statement);
  expect.soft(contentOf(answer), statement).toEqual(contentOf(await ask(node, statement, { noPushdown: true })));
  return answer.stats;
}

test('aggregates of ragged records are those of DuckDB on all rows', async () => {
  const random = new SeededRandom(testSeed());
  const node = await raggedNode(random);
  for (const statement of [
    ...keys.map((key) => `SELECT ${key}, count(*) FROM logs GROUP BY 1`),
    ...conditions.map((condition) => `SELECT ${condition}, count(*) FROM logs GROUP BY 1`),
    `SELECT attributes->>'app', ${aggregates.join()} FROM logs GROUP BY 1`,
    `SELECT ${aggregates.join()} FROM logs WHERE length(line) < 0`,
    "SELECT attributes->>'app', min(time), max(time), count(*) FROM logs GROUP BY 1",
    "SELECT date_trunc('day', l.time) AS time, count(*) FROM logs l GROUP BY 1 ORDER BY time",
    "SELECT line->'a'->>'b', sum((line->>'n')::INT) FROM logs WHERE (attributes->>'app') = 'json' GROUP BY 1",
    "WITH t AS (SELECT attributes->>'app' AS app FROM logs) SELECT app, count(*) FROM t GROUP BY 1",
    "SELECT try(line->>'id'), line ILIKE '%TASK%', line LIKE '%done%', count(*) FROM logs GROUP BY ALL",
    ...['{app=~"odd.*"}', '{} != "task"', '{} | json | a_b = "500"', '{} | detected_level != "warn"'].map(
      (query) => `SELECT count(*) FROM logs WHERE logql_matches(line, attributes, '${query}')`,
    ),
  ]) {
    const { recordsAggregated, recordsScanned, recordsSkipped } = await compared(node, statement);
    expect.soft(recordsAggregated, statement).toBeGreaterThan(recordsScanned / 10);
    // A statement that has failed on weighted rows is run again, and so scans twice.
    if (!statement.includes('(SELECT count')) expect.soft(recordsScanned + recordsSkipped, statement).toBe(2080);
  }
  for (const condition of conditions) await compared(node, `SELECT count(*) FROM logs WHERE ${condition}`);
  const count = rounds(12, 400);
  let aggregated = 0;
  for (let round = 0; round < count; round += 1)
    aggregated += Number((await compared(node, randomAggregation(random))).recordsAggregated > 0);
  expect(aggregated).toBeGreaterThan(count / 2);
});

test('a statement that needs every row gets them in order, and errors are those of DuckDB', async () => {
  const node = await raggedNode(new SeededRandom(testSeed()));
  for (const statement of [
    `SELECT seq, ${keys.slice(0, 12).join()} FROM logs`,
    "SELECT time, line FROM logs WHERE try(line->>'$.a.b')::VARCHAR > '300'",
    "SELECT median(try(line->>'f')::DOUBLE), count(*), list(attributes->>'zone') FROM logs",
    "SELECT count(*) OVER (), attributes->>'app' FROM logs",
    "SELECT count(*) FROM (SELECT attributes->>'app' FROM logs LIMIT 50)",
    "WITH t AS (SELECT attributes->>'app' AS app FROM logs) SELECT count(*), (SELECT count(*) FROM t) FROM t",
    'SELECT count(DISTINCT time), count(DISTINCT uuid()) FROM logs',
    'SELECT sum(line.length()), count(DISTINCT logs) FROM logs',
    "SELECT sum(list_sum(list_transform(['a'], lambda line: length(line)))) FROM logs",
    'SELECT alias(count(*)) FROM logs',
    'SELECT length(line) FROM logs ORDER BY COLUMNS(* EXCLUDE (time, seq, shard, append_time)) DESC LIMIT 3',
    'SELECT sum((SELECT length(line))) FROM logs',
    'SELECT (SELECT sum(x) FROM logs LIMIT 1) FROM range(3) t(x)',
  ]) {
    const { text, columns, stats } = await ask(node, statement);
    expect.soft(await ask(node, statement, { noPushdown: true }), statement).toMatchObject({ text, columns });
    expect.soft(stats.recordsAggregated, statement).toBe(0);
  }
  for (const statement of [
    "SELECT line->>'s', count(*) FROM logs GROUP BY 1",
    "SELECT sum(try(line->>'n')::INT) FROM logs",
    "SELECT sum(attributes->>'app') FROM logs",
  ]) {
    const { reason, message, facts } = await failureOf(ask(node, statement, { noPushdown: true }));
    expect.soft(await failureOf(ask(node, statement)), statement).toMatchObject({ reason, message, facts });
  }
});

test('try catches the errors of a subexpression that the statement repeats', async () => {
  const node = await startTestNode();
  const client = clientOf(node);
  await client.topics.create('logs');
  await client.append('logs', ['{"a":{"x":"1","y":"b"}}', 'text']);
  for (const [selected, row] of [
    ["try(line->'a'->>'x'), try(line->'a'->>'y')", ['1', 'b']],
    ["try(upper(line::JSON->>'$.a.y')), try(line::JSON->>'$.a.y')", ['B', 'b']],
    ["try((line->>'$.a.x')::INT + 1), max(try(line->>'$.a.x'))", [2, '1']],
  ] as const) {
    for (const noPushdown of [false, true]) {
      const rows = await rowsOf(node, `SELECT ${selected} FROM logs GROUP BY ALL ORDER BY 1`, { noPushdown });
      expect(rows, selected).toEqual([row, [null, null]]);
    }
  }
});

test('a scan follows logql_matches where a search would tell labels from attributes', async () => {
  const node = await startTestNode({ flags: ['--query-block-bytes=2KiB', '--query-index-interval-ms=10'] });
  const client = clientOf(node);
  await client.topics.create('logs');
  const fields: Record<string, string>[] = [{ lvl: 'fatal' }, { stream: 'stderr' }, { zone: 'stderr' }];
  const records = Array.from({ length: 300 }, (_, at) => ({
    value: `request ${at}`,
    attributes: fields[at % 3] ?? {},
  }));
  for (const labels of [{ severity: 'warn' }, { app: 'web' }, { app_level: 'debug' }])
    await client.append('logs', records, { labels });
  await indexCaughtUp(node);
  for (const query of ['{detected_level="fatal"} |= "7"', '{detected_level="debug"}', '{} |= anywhere "stderr"']) {
    for (const selected of ['seq', "count(*), count_if(line LIKE '%1%'), max(length(line))"]) {
      const stats = await compared(
        node,
        `SELECT ${selected} FROM logs WHERE logql_matches(line, attributes, '${query}')`,
      );
      expect.soft(stats.recordsSkipped, query).toBeGreaterThan(0);
    }
  }
});

test('statements in the dialect of PostgreSQL are aggregated too', async () => {
  const { node } = await raggedNode(new SeededRandom(testSeed()));
  const session = { id: 1, user: 'reader', version: '16', settings: new Map([['dialect', 'postgres']]) };
  const text = `SELECT floor(extract(epoch FROM time) / 300) * 300 AS time, date_bin('1 hour', time, '2001-01-01') AS hour,
      time::date AS day, line::jsonb->'a'->>'b' AS b, count(*), sum((line::json->>'n')::int), avg((line::json->>'f')::numeric)
    FROM logs WHERE attributes->>'app' = $1 AND time BETWEEN $2 AND now() GROUP BY 1, 2, 3, 4 ORDER BY 1, 4`;
  const statement = { text, session, parameters: [{ value: 'json' }, { value: '2023-11-01T00:00:00Z' }] };
  const answerOf = async (noPushdown: boolean): Promise<{ rows: string; isAggregated: boolean }> => {
    const answer = { rows: '', isAggregated: false };
    for await (const event of node.sql.execute({ ...statement, noPushdown, encoding: { kind: 'json' } }, {})) {
      if (event.type === 'rows') answer.rows += event.bytes.toString();
      if (event.type === 'done') answer.isAggregated = event.stats.recordsAggregated > 0;
    }
    return answer;
  };
  expect(await answerOf(false)).toEqual({ ...(await answerOf(true)), isAggregated: true });
});

test('neither the counts of a failed metric query nor a seed reach the next statement', async () => {
  const node = await startTestNode({
    flags: ['--query-threads=1', '--query-series=2', '--query-block-bytes=2KiB', '--query-index-interval-ms=10'],
  });
  const client = clientOf(node);
  await client.topics.create('logs');
  await client.append(
    'logs',
    Array.from({ length: 1000 }, (_, at) => `{"n":${at % 10}}`),
  );
  await indexCaughtUp(node);
  const metric = client.search.metrics('sum by (n) (count_over_time({} | json [1h]))');
  await expect(metric).rejects.toMatchObject({ reason: 'QUERY_LIMIT_EXCEEDED' });
  expect(await compared(node, "SELECT line->>'n', count(*) FROM logs GROUP BY 1 ORDER BY ALL")).toMatchObject({
    recordsAggregated: 1000,
  });

  const afterSeed = (): Promise<unknown> =>
    ask(node, 'SELECT setseed(0.5)').then(() => rowsOf(node, 'SELECT random()'));
  expect(await afterSeed()).not.toEqual(await afterSeed());
});

test('every aggregate of DuckDB is known, since an unknown one would ignore the weights', async () => {
  const instance = await DuckDBInstance.create(':memory:', { autoinstall_known_extensions: 'false' });
  const connection = await instance.connect();
  onTestFinished(() => {
    connection.closeSync();
    instance.closeSync();
  });
  const reader = await connection.runAndReadAll(String.raw`
    WITH known AS (FROM duckdb_functions()), names AS (SELECT function_name FROM known WHERE function_type = 'aggregate')
    FROM names UNION SELECT function_name FROM known WHERE function_type = 'macro' AND macro_definition NOT LIKE '%SELECT%'
      AND list_has_any(regexp_extract_all(macro_definition, '(\w+)"?\(', 1), (SELECT list(function_name) FROM names))`);
  const names = reader.getRows().map(([name]) => String(name));
  expect(names).toEqual(expect.arrayContaining(['median', 'geomean']));
  expect(names.filter((name) => !dependsOnRows({ class: 'FUNCTION', function_name: name }))).toEqual([]);
});
