import { expect, test } from 'vitest';
import type { ScanPage } from '../../../src/services/sql/common/messages.js';
import type { SqlEvent } from '../../../src/services/sql/common/sql.js';
import { Scans } from '../../../src/services/sql/feed/scans.js';
import { SeededRandom, testSeed } from '../../integration/support/random.js';
import { startTestNode } from '../../support/test-node.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { ask, clientOf, failureOf, metricOf, rowsOf } from './support.js';

const endless = 'SELECT max(hash(range)) FROM range(1e15::BIGINT)';
const json = { parameters: [], encoding: { kind: 'json' } } as const;

test('a statement ends at sql.timeoutMs, and its process with it', async () => {
  const node = await startTestNode({ flags: ['--sql-timeout-ms=500'] });
  expect(await failureOf(ask(node, endless))).toMatchObject({
    reason: 'QUERY_LIMIT_EXCEEDED',
    facts: { limit: 'sql.timeoutMs', max: 500 },
  });
  await expect.poll(() => metricOf(node, 'logboom_sql_processes')).toBe(0);
});

test('a statement ends at sql.memoryBytes, also where DuckDB does not count', async () => {
  const node = await startTestNode({ flags: ['--sql-memory-bytes=256MiB'] });
  const counted = 'SELECT count(DISTINCT hash(range)) FROM range(1e9::BIGINT)';
  const uncounted = "SELECT length(repeat('x', 1500000000 + range::INTEGER)) FROM range(1)";
  for (const statement of [counted, uncounted]) {
    expect(await failureOf(ask(node, statement)), statement).toMatchObject({ facts: { limit: 'sql.memoryBytes' } });
  }
  await expect.poll(() => metricOf(node, 'logboom_sql_processes')).toBe(0);
});

test('rows are made as they are taken; others wait or are refused; leaving ends the statement', async () => {
  const node = await startTestNode({ flags: ['--sql-concurrent=1', '--sql-waiting=1'] });
  const events = node.node.sql.execute({ text: 'FROM range(1e15::BIGINT)', ...json }, {});
  expect((await events.next()).value).toMatchObject({ type: 'columns' });
  expect((await events.next()).value).toMatchObject({ type: 'rows' });

  const cancel = new AbortController();
  const waiting = failureOf(ask(node, 'SELECT 1', { signal: cancel.signal }));
  expect(await failureOf(ask(node, 'SELECT 2'))).toMatchObject({
    reason: 'QUEUE_FULL',
    facts: { limit: 'sql.waiting' },
  });
  cancel.abort();
  expect((await waiting).reason).toBe('CANCELLED');

  await events.return();
  await expect.poll(() => metricOf(node, 'logboom_sql_processes')).toBe(0);
  expect(await metricOf(node, 'logboom_sql_running')).toBe(0);

  const stopped = failureOf(ask(node, endless));
  await expect.poll(() => metricOf(node, 'logboom_sql_running')).toBe(1);
  await node.stop();
  expect((await stopped).reason).toBe('SHUTTING_DOWN');
});

const [batches, batchRecords] = [24, 1000];

/** Retention deletes most of a topic while a statement that reads it waits for its caller. */
async function outrunByRetention(isIndexed: boolean) {
  const node = await startTestNode();
  const client = clientOf(node);
  const random = new SeededRandom(testSeed());
  await client.topics.create('web', { indexDisabled: !isIndexed });
  // More than all buffers between the store and the caller hold.
  for (let batch = 0; batch < batches; batch++) {
    const lines = Array.from({ length: batchRecords }, () => random.bytes(750).toString('base64'));
    await client.append('web', lines, { codec: 'none' });
  }
  if (isIndexed) await expect.poll(() => metricOf(node, 'logboom_index_bytes')).toBeGreaterThan(0);
  const events = node.node.sql.execute({ text: 'SELECT line FROM web', ...json }, {});
  await events.next();
  expect((await events.next()).value).toMatchObject({ type: 'rows' });
  await client.append('web', ['late']);
  await client.topics.update('web', { retentionBytes: 2 ** 21 });
  const firstSeq = async (): Promise<number> => (await client.streams.get('web')).firstSeq;
  await expect.poll(firstSeq).toBeGreaterThan(20_000);
  let last: SqlEvent | undefined;
  for await (const event of events) last = event;
  if (last?.type !== 'done') throw new Error('the answer has no end');
  expect(await rowsOf(node, 'SELECT count(*) FROM web')).toEqual([[batches * batchRecords + 1 - (await firstSeq())]]);
  return { gaps: last.gaps, rows: last.stats.rows, firstSeq: await firstSeq() };
}

test('a statement sees the records of its start, and reports those that retention takes from it', async () => {
  const { gaps, rows, firstSeq } = await outrunByRetention(false);
  expect(gaps).toMatchObject([{ topic: 'web', reason: 'RECORD_TRIMMED', toSeq: firstSeq }]);
  expect(rows).toBe((gaps[0]?.fromSeq ?? 0) + batches * batchRecords - firstSeq);
});

// A segment is read whole, so the statement may have all of it before retention comes.
test('with segments, each record of its start is a row or in a gap', async () => {
  const { gaps, rows } = await outrunByRetention(true);
  expect(gaps.reduce((sum, { fromSeq, toSeq }) => sum + toSeq - fromSeq, rows)).toBe(batches * batchRecords);
});

/** Retention takes the beginning of `web` while the statement waits for its caller, between `before` and a scan of all of `web`. */
async function scanAfterRetention(before: string, { allowPartial = false, takesAll = false, isExported = false } = {}) {
  const location = await temporaryDirectory();
  const node = await startTestNode({ flags: ['--sql-threads=1', `--export-allowed-locations=${location}`] });
  const client = clientOf(node);
  await client.topics.create('web');
  for (let batch = 0; batch < 10; batch++) await client.append('web', ['x'.repeat(1000)], { codec: 'none' });
  if (isExported) {
    await node.node.api.call('CreateExport', { definition: { name: 'files', topic: 'web', location } }, {});
    await node.node.api.call('FlushExport', { name: 'files' }, {});
  }
  const waits = "SELECT repeat('x', 1000) FROM range(20000)";
  const text = `${before} UNION ALL ${waits} UNION ALL SELECT 'scanned ' || seq FROM web`;
  const events = node.node.sql.execute({ text, ...json, allowPartial }, {});
  await events.next();
  expect((await events.next()).value).toMatchObject({ type: 'rows' });
  await client.topics.update('web', takesAll ? { retentionAgeMs: 1 } : { retentionBytes: 5000 });
  const firstSeq = async (): Promise<number> => (await client.streams.get('web')).firstSeq;
  await expect.poll(firstSeq).toBeGreaterThan(takesAll ? 9 : 0);
  let count = 0;
  for await (const event of events) {
    if (event.type === 'done') return { count, gaps: event.gaps, firstSeq: await firstSeq() };
    if (event.type === 'rows') count += event.bytes.toString().split('scanned').length - 1;
  }
  throw new Error('the answer has no end');
}

test('records that expire before the statement has read as far back are no gap', async () => {
  const { count, gaps, firstSeq } = await scanAfterRetention("SELECT ''");
  expect({ count, gaps }).toEqual({ count: 10 - firstSeq, gaps: [] });
});

test.each([
  ['another scan has read one of them', 'SELECT line FROM web WHERE seq = 0', {}],
  ['nothing of the shard is left', "SELECT ''", { takesAll: true }],
  ['the statement reads an archive too', 'SELECT line FROM archive.files', { isExported: true }],
  ['the caller has asked for gaps', "SELECT ''", { allowPartial: true }],
])('they are one if %s', async (_, before, options) => {
  const { gaps, firstSeq } = await scanAfterRetention(before, options);
  expect(gaps).toMatchObject([{ topic: 'web', reason: 'RECORD_TRIMMED', fromSeq: 0, toSeq: firstSeq }]);
});

test('the scans that a statement leaves unfinished may keep only so many bytes in the node', async () => {
  const page = { shard: 0, fromSeq: 0, toSeq: 1, batches: new Uint8Array(2 ** 20), uncompressedBytes: 0 };
  async function* pages(): AsyncGenerator<ScanPage, void, void> {
    for (let count = 0; count < 200; count++) yield await Promise.resolve(page);
  }
  const scans = new Scans();
  const whole = scans.open(pages());
  while ((await scans.next(whole)) !== undefined);
  for (let count = 0; count < 128; count++) await scans.next(scans.open(pages()));
  expect(await failureOf(scans.next(scans.open(pages())))).toMatchObject({ facts: { limit: 'scanBytes' } });
});
