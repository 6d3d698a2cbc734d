/** Queries through the PostgreSQL listener, message by message. */
import { readdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { bind, describe, execute, int32, logIn, message, parse, PostgresClient, sync } from './support/client.js';
import { startPostgresNode, tokens, webLines } from './support/postgres-node.js';

const endless = 'SELECT count(*) FROM range(1000000000000000) WHERE range % 7 = 3';

test('simple and extended queries give the same rows, and errors have their SQLSTATE', async () => {
  const client = await logIn((await startPostgresNode()).url, tokens.reader.token);
  const rows = webLines.map((line, seq) => `row ${seq}|${line}`);
  expect(await client.query('SELECT seq, line FROM web ORDER BY seq; SELECT current_user')).toEqual([
    'columns seq:20 line:25',
    ...rows,
    'SELECT 3',
    'columns current_user:25',
    'row reader',
    'SELECT 1',
    'ready I',
  ]);
  const sql = 'SELECT seq, line FROM web WHERE shard = $1 AND line <> $2 ORDER BY seq';
  expect(await client.ask(parse('s', sql), describe('S', 's'), sync)).toEqual([
    'parsed',
    'parameters 23 25',
    'columns seq:20 line:25',
    'ready I',
  ]);
  expect(
    await client.ask(bind('', 's', [int32(0), 'GET /a 200'], [1, 0]), describe('P', ''), execute('', 1), sync),
  ).toEqual(['bound', 'columns seq:20:binary line:25', 'row 0x0000000000000001|GET /b 404', 'suspended', 'ready I']);
  expect(await client.ask(bind('', 's', [Buffer.of(1), null]), sync)).toEqual(['ERROR 22P03', 'ready I']);
  const arrays = 'SELECT seq, $3 AS text FROM web WHERE line = ANY($1) AND seq = ANY($2::bigint[])';
  const withoutTypes = bind('', '', ['{"GET /a 200","GET /b 404"}', '{1,2}', '{"a": 1}']);
  expect(await client.ask(parse('', arrays), withoutTypes, execute(''), sync)).toEqual([
    'parsed',
    'bound',
    'row 1|{"a": 1}',
    'SELECT 1',
    'ready I',
  ]);
  expect(await client.rows("SELECT 'a' || chr(0) || 'b', ['a' || chr(0)]")).toEqual(['a\uFFFDb|{a\uFFFD}']);
  for (const [statement, state] of [
    ['SELEC 1', '42601'],
    ['SELECT * FROM web2', '42P01'],
    ['SELECT * FROM audit', '42501'],
    ['SELECT nothing FROM web', '42703'],
    ['SELECT web.nothing FROM web', '42703'],
    ['SELECT line, count(*) FROM web', '42000'],
    ['SELECT line::int FROM web', '22P02'],
    ['DELETE FROM web', '25006'],
  ] as const) {
    expect((await client.query(statement)).slice(-2), statement).toEqual([`ERROR ${state}`, 'ready I']);
  }
});

test('COPY only reads, and a statement that is parsed alone has its error at once', async () => {
  const client = await logIn((await startPostgresNode()).url, tokens.reader.token);
  for (const [statement, state] of [
    ['COPY audit TO STDOUT', '42501'],
    ['COPY (DELETE FROM web) TO STDOUT', '25006'],
    ['COPY web FROM STDIN', '25006'],
    ["COPY web TO 'web.csv'", '25006'],
    ['COPY (SELECT 1 TO STDOUT', '42601'],
    ["COPY web TO STDOUT (FORMAT csv, QUOTE '|')", '0A000'],
    ["COPY web TO STDOUT (DELIMITER 'ab')", '0A000'],
    ['COPY web TO STDOUT (FORMAT binary, HEADER)', '0A000'],
    ['COPY (SELECT line::int FROM web) TO STDOUT', '22P02'],
  ] as const) {
    expect((await client.query(statement)).slice(-2), statement).toEqual([`ERROR ${state}`, 'ready I']);
  }
  expect(await client.ask(parse('', 'SELECT nothing FROM web'), message('H'), sync)).toEqual([
    'parsed',
    'ERROR 42703',
    'ready I',
  ]);
  expect(await client.ask(parse('', 'SELECT count(*) FROM web WHERE seq > $1'), sync)).toEqual(['parsed', 'ready I']);
  expect(await client.ask(bind('', '', ['0.5']), execute(''), sync)).toContain('row 2');
});

test('portals and cursors give their rows in parts, and free their turn when they end', async () => {
  const { url } = await startPostgresNode(['--sql-concurrent=1']);
  const [client, other] = [await logIn(url, tokens.reader.token), await logIn(url, tokens.reader.token)];
  await client.rows('SET dialect = duckdb; BEGIN');
  await client.ask(parse('', 'SELECT range FROM range(5000)'), bind('p', ''), sync);
  const first = await client.ask(execute('p', 3000), sync);
  const rest = await client.ask(execute('p', 3000), execute('p'), sync);
  expect([...first.splice(3000), ...rest.splice(2000)]).toEqual([
    'suspended',
    'ready T',
    'SELECT 2000',
    'SELECT 0',
    'ready T',
  ]);
  expect([...first, ...rest]).toEqual(Array.from({ length: 5000 }, (_, index) => `row ${index}`));

  const cursor = 'DECLARE c NO SCROLL CURSOR FOR SELECT range FROM range(1000000000000)';
  expect(await client.rows(`${cursor}; FETCH c; MOVE 5000 IN c; FETCH FORWARD 2 FROM c`)).toEqual([
    '0',
    '5001',
    '5002',
  ]);
  expect(await client.query('SAVEPOINT s; SELECT 1')).toContain('ERROR 54000');
  expect(await client.rows('ROLLBACK TO s; RELEASE s; FETCH c')).toEqual(['5003']);
  expect(await client.query('SELECT 1')).toEqual(['ERROR 54000', 'ready E']);
  expect(await other.rows('SELECT 2')).toEqual(['2']);
  expect(await client.rows('ROLLBACK; SELECT 1')).toEqual(['1']);
  expect(await client.ask(execute('c'), sync)).toEqual(['ERROR 34000', 'ready I']);
});

test('a result that lacks records is an error, unless the session allows it', async () => {
  const location = await temporaryDirectory();
  const { url, node } = await startPostgresNode([`--export-allowed-locations=${location}`]);
  const ops = { authorization: `Bearer ${tokens.ops.token}` };
  await node.api.call('CreateExport', { definition: { name: 'cold', topic: 'web', location } }, ops);
  await node.api.call('FlushExport', { name: 'cold' }, ops);
  for (const name of readdirSync(location))
    if (name.startsWith('date=')) rmSync(path.join(location, name), { recursive: true });

  const client = await logIn(url, tokens.reader.token);
  const count = 'SELECT count(*) FROM archive.cold';
  expect((await client.query(count)).slice(-2)).toEqual(['ERROR 55000', 'ready I']);
  expect(client.text).toMatch(
    /records 0 to 2 of web#0 are missing: .*seq 0 to 2 .* is missing.*SET allow_partial = on/,
  );
  expect((await client.query(`SET allow_partial = true; ${count}`)).slice(-4)).toEqual([
    'row 0',
    'WARNING 01000',
    'SELECT 1',
    'ready I',
  ]);
});

test('a query of a filtered archive warns of the filter', async () => {
  const location = await temporaryDirectory();
  const { url, node } = await startPostgresNode([`--export-allowed-locations=${location}`]);
  const definition = { name: 'some', topic: 'web', location, filter: '{} |= "nothing"' };
  await node.api.call('CreateExport', { definition }, { authorization: `Bearer ${tokens.ops.token}` });
  const client = await logIn(url, tokens.reader.token);
  expect(await client.query('SELECT count(*) FROM archive.some')).toContain('WARNING 01000');
  expect(client.text).toContain('passed its filter: {} |= "nothing"');
});

test('a statement ends by its key, by statement_timeout, and when its client leaves', async () => {
  const { url, metrics } = await startPostgresNode(['--sql-concurrent=1']);
  const [client, other] = [await logIn(url, tokens.reader.token), await logIn(url, tokens.reader.token)];
  const cancel = (key: Buffer) => new PostgresClient(url).ask(message('', int32(80_877_102), key));
  const running = () => expect.poll(metrics).toMatch(/^logboom_sql_running 1$/m);
  let hasEnded = false;
  const answers = client.query(endless).finally(() => (hasEnded = true));
  await running();
  expect(await cancel(Buffer.concat([client.key.subarray(0, 4), other.key.subarray(4)]))).toEqual(['end']);
  await other.rows('SHOW ALL');
  expect(hasEnded).toBe(false);
  await cancel(client.key);
  expect((await answers).slice(-2)).toEqual(['ERROR 57014', 'ready I']);

  expect((await client.query(`SET statement_timeout = 20; ${endless}`)).slice(-2)).toEqual(['ERROR 57014', 'ready I']);
  expect(client.text).toContain('statement_timeout');

  await expect.poll(metrics).toMatch(/^logboom_sql_running 0$/m);
  client.socket.write(message('Q', `RESET ALL; ${endless}`));
  await running();
  client.socket.destroy();
  expect(await other.rows('SELECT 1')).toEqual(['1']);

  // Drivers say goodbye first.
  await expect.poll(metrics).toMatch(/^logboom_sql_running 0$/m);
  other.socket.write(message('Q', endless));
  await running();
  other.socket.end(message('X'));
  await expect.poll(metrics).toMatch(/^logboom_sql_running 0$/m);
});

test('the catalog has the topics that the caller may read now', async () => {
  const { url, createTopic } = await startPostgresNode();
  const [reader, ops] = [await logIn(url, tokens.reader.token), await logIn(url, tokens.ops.token)];
  const tables = 'SELECT table_name FROM information_schema.tables ORDER BY 1';
  expect(await ops.rows(tables)).toEqual(['audit', 'web', 'web-api', 'web_api']);
  const oid = await ops.rows("SELECT oid FROM pg_class WHERE relname = 'web'");
  await createTopic('web2');
  expect(await reader.rows(tables)).toEqual(['web', 'web-api', 'web2', 'web_api']);
  expect(await reader.rows("SELECT 'public.web'::regclass, to_regclass('audit')")).toEqual([`${oid.join()}|NULL`]);
  expect(await reader.rows('SHOW TABLES')).toContain('public|web2');
  const escaped = "SELECT relname FROM pg_class WHERE relname OPERATOR(pg_catalog.~~) 'web\\_api'";
  expect(await reader.rows(escaped)).toEqual(['web_api']);
  const privileges =
    "SELECT has_table_privilege($1, 'select'), has_table_privilege('audit', 'select'), pg_get_userbyid($2)";
  expect(await reader.ask(parse('', privileges), bind('', '', ['web', '10']), execute(''), sync)).toContain(
    'row t|f|logboom',
  );
  const described = await reader.rows(`
    WITH own AS (SELECT * FROM pg_catalog.pg_attribute WHERE attrelid = 'web'::regclass)
    SELECT attname || ':' || atttypid FROM own ORDER BY attnum`);
  expect((await reader.query('SELECT * FROM web LIMIT 0'))[0]).toBe(`columns ${described.join(' ')}`);
});
