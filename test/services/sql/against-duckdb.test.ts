/** SQL answers equal those of DuckDB over the same rows in a plain file. */
import { writeFile } from 'node:fs/promises';
import path from 'node:path';
import { DuckDBInstance, quotedString, type DuckDBConnection } from '@duckdb/node-api';
import { expect, onTestFinished, test } from 'vitest';
import { SeededRandom, testSeed } from '../../integration/support/random.js';
import { indexCaughtUp } from '../query/naive/comparison.js';
import { rounds } from '../../support/rounds.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode } from '../../support/test-node.js';
import { appendRandomRows, randomStatement, type PlainRow } from './random-data.js';
import { ask, clientOf, rowsIn } from './support.js';

const topics = { web: 2, audit: 1 };

async function plainDuckDb(rows: readonly PlainRow[]): Promise<DuckDBConnection> {
  const file = path.join(await temporaryDirectory(), 'rows.jsonl');
  await writeFile(file, rows.map((row) => `${JSON.stringify(row)}\n`).join(''));
  const instance = await DuckDBInstance.create(':memory:', { autoinstall_known_extensions: 'false', threads: '1' });
  const connection = await instance.connect();
  onTestFinished(() => {
    connection.closeSync();
    instance.closeSync();
  });
  await connection.run("SET TimeZone = 'UTC'");
  for (const topic of Object.keys(topics)) {
    await connection.run(`
      CREATE TABLE ${topic} AS
      SELECT make_timestamptz(time) AS time, make_timestamptz(append_time) AS append_time, shard::INTEGER AS shard, seq, line,
        attributes::JSON AS attributes
      FROM read_json(${quotedString(file)}) WHERE topic = '${topic}'`);
  }
  return connection;
}

const sorted = (rows: readonly unknown[]): string[] => rows.map((row) => JSON.stringify(row)).sort();

test('random statements get the same answers, with and without pushdown', async () => {
  const random = new SeededRandom(testSeed());
  const node = await startTestNode({ flags: ['--query-block-bytes=2KiB', '--query-index-interval-ms=10'] });
  const plain = await plainDuckDb(await appendRandomRows(clientOf(node), random, topics));
  await indexCaughtUp(node);

  const count = rounds(24, 300);
  const seen = { withRows: 0, withSkips: 0 };
  for (let round = 0; round < count; round++) {
    const { text, parameters } = randomStatement(random, ['web', 'audit']);
    // As text on both sides, so that the encoders of results play no part.
    const statement = `SELECT COLUMNS(*)::VARCHAR FROM (${text})`;
    const expected = sorted((await plain.runAndReadAll(statement, [...parameters])).getRows());
    const context = `${text} with ${JSON.stringify(parameters)}`;
    for (const noPushdown of [false, true]) {
      const answer = await ask(node, statement, {
        parameters: parameters.map((each) => ({ text: each })),
        noPushdown,
      });
      expect(sorted(rowsIn(answer)), `${context}, noPushdown ${noPushdown}`).toEqual(expected);
      if (noPushdown) expect(answer.stats.recordsSkipped).toBe(0);
      else seen.withSkips += Number(answer.stats.recordsSkipped > 0);
    }
    seen.withRows += Number(expected.length > 0);
  }
  expect(seen.withRows).toBeGreaterThan(count / 3);
  expect(seen.withSkips).toBeGreaterThan(count / 10);
});
