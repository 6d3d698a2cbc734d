import { once } from 'node:events';
import { readdir, writeFile } from 'node:fs/promises';
import { createServer, type AddressInfo } from 'node:net';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Database } from '../../../src/services/sql/child/database.js';
import { startSecuredNode, type TestTokens } from '../../support/secured-node.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { ask, clientOf, failureOf, metricOf, rowsOf } from './support.js';

const tokens: TestTokens = {
  owner: { token: 'owner', grants: [{ streams: '*', rights: ['append', 'read', 'admin'] }] },
  reader: {
    token: 'reader',
    grants: [
      { streams: 'web', rights: ['read'] },
      { streams: 'secret', rights: ['append'] },
    ],
  },
};
const [owner, reader] = [{ authorization: 'Bearer owner' }, { authorization: 'Bearer reader' }];

/** Statements that reach for a directory and a server of the test's own. */
async function outside(): Promise<{ statements: string[]; expectUntouched: () => Promise<void> }> {
  const directory = await temporaryDirectory();
  const file = path.join(directory, 'data.csv');
  await writeFile(file, 'a\n1\n');
  let connections = 0;
  const server = createServer((socket) => {
    connections += 1;
    socket.destroy();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    statements: [
      `FROM read_csv('${file}')`,
      `SELECT (SELECT content FROM system.main.READ_TEXT('${file}'))`,
      `FROM glob('${directory}/*')`,
      `FROM read_json('${url}/a.json')`,
      `COPY (SELECT 1) TO '${directory}/out.csv'`,
      `ATTACH '${directory}/new.db'`,
      `INSTALL nothing FROM '${url}'`,
      `LOAD '${file}'`,
      'SET enable_external_access = true',
      "SET memory_limit = '100GB'",
    ],
    async expectUntouched() {
      expect(connections).toBe(0);
      expect(await readdir(directory)).toEqual(['data.csv']);
    },
  };
}

test('a statement only reads, and only what its token may', async () => {
  const node = await startSecuredNode(tokens);
  const client = clientOf(node, 'owner');
  for (const topic of ['web', 'secret']) {
    await client.topics.create(topic);
    await client.append(topic, [`a line of ${topic}`]);
  }
  const { statements, expectUntouched } = await outside();
  const reasonOf = async (statement: string): Promise<string> => (await failureOf(ask(node, statement, reader))).reason;
  const refused = [
    ...statements,
    'CREATE TABLE t AS FROM web',
    'SELECT 1; CREATE MACRO m() AS 1',
    'WITH gone AS (DELETE FROM web RETURNING *) FROM gone',
    "FROM query_table('secret')",
    'FROM scan_table(0)',
    'FROM duckdb_settings()',
    "SELECT 'threads'.current_setting()",
    'SHOW threads',
  ];
  for (const statement of refused) expect(await reasonOf(statement), statement).toBe('SQL_NOT_ALLOWED');
  await expectUntouched();
  for (const statement of ['', 'SELECT 1; SELECT 2', 'SELECT 1\0'])
    expect(await reasonOf(statement)).toBe('SQL_INVALID');

  expect(await rowsOf(node, 'SELECT line FROM secret', owner)).toEqual([['a line of secret']]);
  const denied = [
    'FROM secret',
    'FROM missing',
    'DESCRIBE secret',
    'WITH secret AS (FROM secret) FROM secret',
    "FROM 'data.csv'",
  ];
  for (const statement of denied) expect(await reasonOf(statement), statement).toBe('PERMISSION_DENIED');
  expect(await rowsOf(node, 'WITH secret AS (FROM web) SELECT line FROM secret', reader)).toEqual([['a line of web']]);
  expect(await rowsOf(node, 'SHOW TABLES', reader)).toEqual([['public', 'web']]);
  expect((await failureOf(ask(node, 'SHOW TABLES'))).reason).toBe('TOKEN_MISSING');
  expect((await failureOf(ask(node, 'FROM "@groups"', owner))).reason).toBe('STREAM_NOT_FOUND');
  // A process for each token.
  expect(await metricOf(node, 'logboom_sql_process_starts_total')).toBe(2);

  const endless = failureOf(ask(node, 'SELECT max(hash(range, line)) FROM range(1e15::BIGINT), web', reader));
  await expect.poll(() => metricOf(node, 'logboom_sql_running')).toBe(1);
  await node.setTokens({ ...tokens, reader: { token: 'reader' } });
  expect((await endless).reason).toBe('PERMISSION_DENIED');
});

test('DuckDB itself refuses files, the network, extensions and settings, should the guard miss one', async () => {
  const database = await Database.open({ memoryBytes: 2 ** 29, threads: 1, parentPid: 0 });
  onTestFinished(() => database.close());
  const { statements, expectUntouched } = await outside();
  for (const statement of statements) {
    await expect(database.rows(statement), statement).rejects.toThrow(/disabled|locked|requires the extension/);
  }
  await expectUntouched();
});
