/** The yardstick of a full scan: how fast DuckDB's bare appender takes the rows of a corpus. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { DuckDBInstance, timestampTZValue } from '@duckdb/node-api';
import { tableColumns } from '../../src/services/sql/common/sql.js';

/** In bytes of log text a second. Reading the files and cutting them into lines is not timed. */
export async function appenderRate(corpus: string): Promise<number> {
  const instance = await DuckDBInstance.create(':memory:', { autoinstall_known_extensions: 'false' });
  const connection = await instance.connect();
  const startMicros = Date.now() * 1000;
  const appendTime = timestampTZValue(BigInt(startMicros));
  let [bytes, elapsedMs, seq] = [0, 0, 0];
  for (const name of readdirSync(corpus)) {
    const file = readFileSync(path.join(corpus, name));
    const lines = file.toString().split('\n').filter(Boolean);
    const app = path.parse(name).name;
    const attributes = JSON.stringify({ app, host: `${app}-1`, level: 'info' });
    await connection.run(
      `CREATE OR REPLACE TABLE logs (${tableColumns.map((each) => `"${each.name}" ${each.type}`).join(', ')})`,
    );
    const startedMs = performance.now();
    const appender = await connection.createAppender('logs');
    for (const line of lines) {
      appender.appendTimestampTZ(timestampTZValue(BigInt(startMicros + seq)));
      appender.appendTimestampTZ(appendTime);
      appender.appendInteger(0);
      appender.appendBigInt(BigInt(seq++));
      appender.appendVarchar(line);
      appender.appendVarchar(attributes);
      appender.endRow();
    }
    appender.closeSync();
    elapsedMs += performance.now() - startedMs;
    bytes += file.length;
  }
  connection.closeSync();
  instance.closeSync();
  return (1000 * bytes) / elapsedMs;
}
