import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { childOf, isRunning } from '../support/child-processes.js';
import { isSoak } from '../../support/rounds.js';
import { editedBuild } from '../support/edited-build.js';
import { ServerHost } from '../support/server-process.js';
import { smallSettings } from '../support/small-settings.js';
import { needsLinux } from '../../support/linux.js';

/** Rows at once, which show that the child runs it; then none for ever. */
const endless = 'SELECT range FROM range(1e15::BIGINT) WHERE range < 1e6 OR hash(range) = 0';

test('the node outlives its child process, and the child does not outlive the node', async (context) => {
  needsLinux(context, 'the child processes in /proc');
  const host = await ServerHost.make(smallSettings);
  await host.start();
  const { sql } = host.client();
  const running = async (): Promise<{ child: number; ended: Promise<unknown> }> => {
    const pieces = sql.text(endless, { format: 'csv' });
    await pieces.next();
    const ended = (async (): Promise<void> => {
      while ((await pieces.next()).done !== true);
    })().catch((error: unknown) => error);
    return { child: childOf(host.process.pid, 'sql-engine'), ended };
  };

  const first = await running();
  expect(readFileSync(`/proc/${first.child}/environ`, 'utf8')).not.toContain('PATH=');
  process.kill(first.child, 'SIGKILL');
  expect(await first.ended).toMatchObject({ reason: 'WORKER_FAILED' });

  const second = await running();
  expect(isRunning(second.child)).toBe(true);
  await host.process.kill();
  await expect.poll(() => isRunning(second.child)).toBe(false);
});

test.runIf(isSoak)('without DuckDB a statement gets a clear error, and all else works', async () => {
  const host = await ServerHost.make(smallSettings);
  host.program = editedBuild([{ file: 'services/sql/child/main.js', from: '@duckdb/node-api', to: '@duckdb/missing' }]);
  await host.start();
  const client = host.client();
  await expect(client.sql.query('SELECT 1')).rejects.toMatchObject({
    reason: 'SQL_UNAVAILABLE',
    message: expect.stringContaining('optional dependencies') as string,
  });
  await client.topics.create('web');
  expect(await client.append('web', ['a'])).toMatchObject({ firstSeq: 0 });
});
