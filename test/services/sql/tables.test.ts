import { expect, test } from 'vitest';
import { SqlFormat, type SqlValue } from '../../../src/lib/proto/generated/logboom/v1/sql.js';
import { tableColumns } from '../../../src/services/sql/common/sql.js';
import { indexCaughtUp } from '../query/naive/comparison.js';
import { startTestNode, type TestNode } from '../../support/test-node.js';
import { ask, clientOf, failureOf, metricOf, rowsIn, rowsOf } from './support.js';

const second = 1_000_000_000n;
const start = 1_700_000_000n * second;

// One node and one process for all of it: a start of DuckDB takes longer than the statements.
test('topics are tables', async () => {
  const node = await startTestNode({ flags: ['--query-block-bytes=1KiB', '--query-index-interval-ms=10'] });
  await columnsAndNames(node);
  await pushdown(node);
  await pushdownOfFields(node);
  await longScans(node);
  await parameters(node);
  await formats(node);
  await valuesStayAsTheyAre(node);
  expect(await metricOf(node, 'logboom_sql_process_starts_total')).toBe(1);
  expect(await metricOf(node, 'logboom_sql_statements_total', 'outcome="SQL_INVALID"')).toBeGreaterThan(0);

  // Last, because it ends the process: a record that looks like an error of DuckDB.
  const line = `{"exception_type": None, "trace": "${'x'.repeat(9000)}"}`;
  const { reason, message } = await failureOf(ask(node, 'SELECT error($1)', { parameters: [{ text: line }] }));
  expect({ reason, message }).toEqual({ reason: 'SQL_FAILED', message: `${line.slice(0, 1500)}...` });
});

async function columnsAndNames(node: TestNode): Promise<void> {
  const client = clientOf(node);
  for (const topic of ['app.web', 'mixed', 'Mixed']) await client.topics.create(topic);
  // The ends of the last two would make one character.
  const broken = [Buffer.from([0x61, 0xff, 0x00]), Buffer.from([0xe4, 0xb8]), Buffer.from([0xad])];
  const first = { value: 'one', timestampNanos: -1n, attributes: { 'http.status': '200', app: 'inner' } };
  await client.append('app.web', [first, ...broken], { labels: { app: 'shop' } });
  await client.append('Mixed', ['upper']);

  const all = await ask(node, 'FROM "app.web"');
  expect(all.columns).toEqual(tableColumns);
  const attributes = { app: 'shop', http_status: '200', app_extracted: 'inner' };
  expect(rowsIn(all)[0]).toEqual(['1969-12-31T23:59:59.999999Z', expect.any(String), 0, 0, 'one', attributes]);
  expect(rowsIn(all).map((row) => row[4])).toEqual(['one', 'a\uFFFD\0', '\uFFFD', '\uFFFD']);
  expect(await rowsOf(node, 'SELECT count(*) FROM logboom.public."APP.WEB" WHERE time = append_time')).toEqual([[3]]);
  expect(await rowsOf(node, 'SELECT line FROM Mixed')).toEqual([['upper']]);
  expect((await failureOf(ask(node, 'FROM Mixed, mixed m'))).message).toMatch(/differ only in case/);
  expect((await failureOf(ask(node, 'FROM app.web'))).message).toMatch(/double quotes: "app.web"/);
  expect((await failureOf(ask(node, 'SELECT 1 FROM app-logs'))).message).toMatch(/needs double quotes/);
  expect(await failureOf(ask(node, 'FROM nothing'))).toMatchObject({ reason: 'STREAM_NOT_FOUND' });
  expect(await failureOf(ask(node, 'SELECT\n  nope FROM mixed'))).toMatchObject({
    reason: 'SQL_INVALID',
    facts: { class: 'Binder', line: 2, column: 3 },
  });
  expect((await rowsOf(node, 'DESCRIBE mixed')).map(([name, type]) => ({ name, type }))).toEqual(tableColumns);
  expect(await rowsOf(node, 'SHOW TABLES')).toEqual(['Mixed', 'app.web', 'mixed'].map((name) => ['public', name]));
}

async function pushdown(node: TestNode): Promise<void> {
  const client = clientOf(node);
  await client.topics.create('web');
  for (let batch = 0; batch < 10; batch++) {
    const records = Array.from({ length: 20 }, (_, at) => ({
      value: `GET /orders/${String(batch).repeat(24)} took ${at} ms and was answered by the cache`,
      timestampNanos: start + BigInt(60 * batch + at) * second,
    }));
    await client.append('web', records, { labels: { pod: `pod-${batch}` } });
  }
  await indexCaughtUp(node);
  const cases: [condition: string, count: number, scanned: number][] = [
    ["time BETWEEN '2023-11-14 22:14:20Z' AND TIMESTAMP '2023-11-14 22:14:20' + INTERVAL 4 SECOND", 5, 5],
    ["time > current_timestamp - INTERVAL '1 hour'", 0, 0],
    ["attributes->>'pod' IN ('pod-2', $1)", 40, 40],
    [`line LIKE '%${'3'.repeat(24)}%' OR contains(line, '${'4'.repeat(24)}')`, 40, 40],
    [`line ILIKE 'get /ORDERS/${'3'.repeat(24)}%' AND seq >= 70`, 10, 10],
    [`regexp_matches(line, '${'5'.repeat(24)} took 1\\d ')`, 10, 11],
    // A constant that cannot be computed is the statement's business, and this one never needs it.
    ["CASE WHEN seq < 0 THEN seq = 'x'::INTEGER ELSE seq < 3 END", 3, 200],
  ];
  for (const [condition, count, scanned] of cases) {
    const given = condition.includes('$1') ? [{ text: 'pod-7' }] : [];
    const answer = await ask(node, `SELECT count(*) FROM web WHERE ${condition}`, { parameters: given });
    expect(rowsIn(answer), condition).toEqual([[count]]);
    expect(answer.stats.recordsScanned, condition).toBe(scanned);
  }
}

async function pushdownOfFields(node: TestNode): Promise<void> {
  const client = clientOf(node);
  await client.topics.create('events');
  const line = (at: number): string =>
    JSON.stringify({ status: 200 + (at % 5), user: { id: `u${at}` }, msg: at % 50 ? 'done' : 'timed out' });
  for (const pod of ['Alpha', 'beta'])
    await client.append(
      'events',
      Array.from({ length: 100 }, (_, at) => line(at)),
      { labels: { pod } },
    );
  await indexCaughtUp(node);
  const cases: [condition: string, count: number][] = [
    ["(line->>'status') = '204'", 40],
    ["try(line->>'$.user.id') IN ('u1', 'u22')", 4],
    ["(line->'user'->>'id') = 'u7' AND json_extract_string(line, 'status') = '202'", 2],
    ["try(line->>'status')::INT >= 203", 80],
    ["(line->>'status')::DOUBLE BETWEEN 200.5 AND 201", 40],
    ["(line->>'msg') ILIKE 'TIMED%'", 4],
    ["contains(lower(line), 'timed')", 4],
    ["(attributes->>'pod') ILIKE '%ALPH%'", 100],
    ["regexp_matches(attributes->>'pod', 'BETA|gamma', 'i')", 100],
  ];
  for (const [condition, count] of cases) {
    expect(await rowsOf(node, `SELECT count(*) FROM events WHERE ${condition}`), condition).toEqual([[count]]);
    const answer = await ask(node, `SELECT count(line) FROM events WHERE ${condition}`);
    expect([rowsIn(answer), answer.stats.recordsScanned], condition).toEqual([[[count]], count]);
  }
}

/** Batches that span chunks, read by scans that take turns, and lines that end a chunk early. */
async function longScans(node: TestNode): Promise<void> {
  const client = clientOf(node);
  const numbers = Array.from({ length: 5000 }, (_, at) => at);
  for (const topic of ['a', 'b', 'long']) await client.topics.create(topic);
  for (const topic of ['a', 'b'])
    await client.append(
      topic,
      numbers.map((at) => `${topic} has the line ${at}`),
    );
  const pairs =
    "SELECT count(*) FROM a POSITIONAL JOIN b WHERE a.line = 'a has the line ' || b.seq AND b.line = 'b' || a.line[2:]";
  expect(await rowsOf(node, pairs)).toEqual([[5000]]);
  await client.append(
    'long',
    ['w', 'x', 'y', 'z'].map((letter) => letter.repeat(600_000)),
  );
  expect(await rowsOf(node, 'SELECT count(*) FROM long WHERE line = repeat(chr(119 + seq::INTEGER), 600000)')).toEqual([
    [4],
  ]);
}

async function parameters(node: TestNode): Promise<void> {
  const values: SqlValue[] = [
    { integer: '-9007199254740993' },
    { integer: '7' },
    { real: 0.5 },
    { boolean: false },
    { text: "\uFEFFit's ü" },
    { blob: Buffer.from([0, 255]) },
    { json: '{"a":[1]}' },
    {},
  ];
  const request = { statement: `SELECT 'é' AS é, ${values.map(() => '?').join(',')}`, parameters: values };
  const rows = [];
  for await (const message of node.node.api.stream('ExecuteSql', request, {})) rows.push(...message.rows);
  expect(rows).toEqual([{ values: [{ text: 'é' }, ...values] }]);
  expect((await failureOf(ask(node, 'SELECT $1'))).message).toBe('The statement has 1 parameters, and 0 were given.');
  const named = ask(node, 'SELECT $a < $b', { parameters: [{ integer: '9' }, { integer: '10' }] });
  expect((await failureOf(named)).message).toMatch(/Write \$1/);
  // DuckDB's parser takes these for spaces of one byte.
  const pasted = "SELECT\u00A0\u2003'\u00A0?' AS a,\u00A0? + 10 AS b, ? AS c";
  expect(await rowsOf(node, pasted, { parameters: [{ integer: '5' }, { boolean: true }] })).toEqual([
    ['\u00A0?', 15, true],
  ]);

  const { sql } = node.node;
  expect(await sql.describe({ text: 'SELECT seq FROM web WHERE time > $1 LIMIT $2', parameters: [] }, {})).toEqual({
    parameterTypes: ['TIMESTAMP WITH TIME ZONE', 'BIGINT'],
    columns: [{ name: 'seq', type: 'BIGINT' }],
  });
  const open = { text: 'SELECT $1 AS a, $2 AS b, attributes FROM web', parameters: [{ value: null, type: 'DATE' }] };
  expect((await sql.describe(open, {})).columns.map(({ type }) => type)).toEqual(['DATE', 'VARCHAR', 'JSON']);
}

async function formats(node: TestNode): Promise<void> {
  const statement = `SELECT '=1+1' AS a, -1.50 AS a, '' AS "b,", NULL AS c, 'x"' || chr(10) AS d, 'nan'::DOUBLE AS e,
    {k: [1, NULL], m: MAP {'t': TIMESTAMP '2020-01-02 03:04:05'}} AS f, 9007199254740993 AS g`;
  const textOf = async (format: SqlFormat): Promise<string> => (await ask(node, statement, { format })).text;
  const nested = '{"k":[1,null],"m":{"t":"2020-01-02T03:04:05Z"}}';
  expect(await textOf(SqlFormat.SQL_FORMAT_JSON)).toBe(
    `{"a":"=1+1","a:1":-1.50,"b,":"","c":null,"d":"x\\"\\n","e":"NaN","f":${nested},"g":9007199254740993}\n`,
  );
  const csv = `a,a,"b,",c,d,e,f,g\r\n=1+1,-1.50,"",,"x""\n",NaN,"${nested.replaceAll('"', '""')}",9007199254740993\r\n`;
  expect(await textOf(SqlFormat.SQL_FORMAT_RAW_CSV)).toBe(csv);
  expect(await textOf(SqlFormat.SQL_FORMAT_CSV)).toBe(csv.replace('=1+1', "'=1+1"));
  const times = [
    '2020-01-02T03:04:50Z',
    '2020-01-02T03:04:50.01Z',
    '2020-01-02T03:04:51.000001Z',
    '2300-01-01T00:00:00.5Z',
  ];
  expect(await rowsOf(node, 'SELECT $1::TIMESTAMPTZ[]', { parameters: [{ text: JSON.stringify(times) }] })).toEqual([
    [times],
  ]);
}

async function valuesStayAsTheyAre(node: TestNode): Promise<void> {
  const fields = `SELECT {'__proto__': 1} AS a, '{"__proto__":"x"}'::JSON::VARIANT AS b, [0.1::FLOAT] AS c`;
  expect((await ask(node, fields)).text).toBe('{"a":{"__proto__":1},"b":{"__proto__":"x"},"c":[0.1]}\n');
  const cells = `SELECT '{"n":-5.5}'->>'n' AS a, '-5+A1' AS b, ' =A1' AS c, 0.1::FLOAT AS d`;
  expect((await ask(node, cells, { format: SqlFormat.SQL_FORMAT_CSV })).text).toBe(
    "a,b,c,d\r\n-5.5,'-5+A1,' =A1,0.1\r\n",
  );
}
