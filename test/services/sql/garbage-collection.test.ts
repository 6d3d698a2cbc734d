/** The child's collector may run at any time, and DuckDB's finalizers run on the thread that a scan needs. */
import { writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode } from '../../support/test-node.js';
import { clientOf, rowsOf } from './support.js';

const collectDuringFetches = `
const { DuckDBResult } = require(${JSON.stringify(createRequire(import.meta.url).resolve('@duckdb/node-api'))});
const { fetchChunk } = DuckDBResult.prototype;
DuckDBResult.prototype.fetchChunk = function () {
  const chunk = fetchChunk.call(this);
  if (this.isStreaming) gc();
  return chunk;
};`;

/** Only optimized code lets go of a variable that it has no further use for. */
async function collectEagerlyInChildren(): Promise<void> {
  const directory = await temporaryDirectory();
  const { execPath } = process;
  // Later versions of V8 lack the first flag.
  const optimizing = Number.parseInt(process.versions.node, 10) <= 24 ? '--always-turbofan --turbo-filter=execute' : '';
  const flags = `--expose-gc ${optimizing} --require '${directory}/collect.cjs'`;
  await writeFile(`${directory}/collect.cjs`, collectDuringFetches);
  await writeFile(`${directory}/node`, `#!/bin/sh\nexec '${execPath}' ${flags} "$@"\n`, { mode: 0o755 });
  process.execPath = `${directory}/node`;
  onTestFinished(() => void (process.execPath = execPath));
}

test('a collection during a scan does not stop the statement', async () => {
  const node = await startTestNode({ flags: ['--sql-timeout-ms=120000'] });
  const client = clientOf(node);
  await client.topics.create('web');
  const lines = Array.from({ length: 10_000 }, (_, at) => `line ${at}`);
  await node.append('web', lines);
  await collectEagerlyInChildren();
  expect(await rowsOf(node, 'SELECT line FROM web')).toEqual(lines.map((line) => [line]));
  expect(await rowsOf(node, 'SELECT seq FROM web WHERE seq > $1', { parameters: [{ text: '8999.5' }] })).toHaveLength(
    1000,
  );
});
