/** Erasure on one node, over the API, HTTP and Loki's route. */
import { access, mkdir, utimes, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { expect, test } from 'vitest';
import { eventually } from '../../support/patience.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode } from '../../support/test-node.js';
import { append, search } from '../alerts/support.js';
import { callsOf } from '../groups/support.js';
import { checkedFetch } from '../protocols/http/openapi.js';
import { filesWith, untilDone } from './support.js';

test('it erases all pages of what the dry run saw, and neither they nor the query stay in a file', async () => {
  const { node, directory, metrics } = await startTestNode({ flags: ['--query-hits=100'] });
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 'web', shards: 2 });
  // More separate places than one command takes, and times that are neither recent nor in the order of the seqs.
  const many = Array.from({ length: 600 }, (_, at) => [`hunter2 ${at}`, 'kept']).flat();
  await append(call, 'web', many.slice(0, 600), Date.now() + 1e9);
  await append(call, 'web', many.slice(600), 1000);
  await append(call, 'web#1', ['first', 'hunter2', 'hunter2', 'last']);
  const query = '{topic="web"} |= "hunter2" | line_format "x"';
  const preview = await call('Erase', { query, dryRun: true });
  expect(preview).toMatchObject({ erasure: undefined, records: 602, topics: [{ topic: 'web', records: 602 }] });
  expect(preview.samples.map(({ seq }) => seq)).toEqual([600, 602, 604, 606, 608, 610, 612, 614, 616, 618]);
  expect(await call('ListErasures', {})).toEqual({ erasures: [] });

  await append(call, 'web#1', ['hunter2 later']);
  const { erasure } = await call('Erase', { query, scopeToken: preview.scopeToken });
  expect(erasure).toMatchObject({ records: 602 });
  expect(await search(node.api, '{topic="web"} != "kept"')).toEqual(['first', 'last', 'hunter2 later']);
  expect((await call('Erase', { query: '{topic="web"} |= "kept"', dryRun: true })).records).toBe(600);

  await call('CreateTopic', { name: 'gone' });
  await append(call, 'gone', ['hunter2 gone']);
  await call('DeleteTopic', { name: 'gone' });
  await call('Erase', { query });
  const purge = await call('Erase', { purgeOnly: true, topics: ['gone', 'web'] });
  expect(purge.records).toBe(0);
  for (const { id } of (await call('ListErasures', {})).erasures) await untilDone(call, id);
  expect(await filesWith(directory, 'hunter2')).toEqual([]);
  expect(await search(node.api, '{topic="web"} != "kept"')).toEqual(['first', 'last']);
  expect(await metrics()).toContain('logboom_erasure_open');
});

test('it leaves the snapshots of the partitions without a match, and a purge does not', async () => {
  const repository = await temporaryDirectory();
  const { node } = await startTestNode({ flags: [`--snapshots-repository=${repository}`] });
  const call = callsOf(() => node.api);
  const byPartition = new Map<number, string>();
  for (let at = 0; byPartition.size < 2; at += 1) {
    const name = `topic-${at}`;
    await call('CreateTopic', { name });
    byPartition.set((await call('GetStream', { name })).stream!.partition, name);
  }
  const [[partition, deleted], [, leaky]] = [...byPartition] as [[number, string], [number, string]];
  await append(call, deleted, ['only-copy']);
  await append(call, leaky, ['hunter2']);
  await eventually(() => call('CreateSnapshot', { partition }));
  await call('DeleteTopic', { name: deleted });
  await call('CreateTopic', { name: deleted });
  for (const text of ['nowhere', 'hunter2'])
    await untilDone(call, (await call('Erase', { query: `{} |= "${text}"` })).erasure?.id);
  expect(await filesWith(repository, 'hunter2')).toEqual([]);
  expect(await filesWith(repository, 'only-copy')).not.toEqual([]);
  await untilDone(call, (await call('Erase', { purgeOnly: true, topics: [deleted] })).erasure?.id);
  expect(await filesWith(repository, 'only-copy')).toEqual([]);
});

test('it refuses what it cannot erase, and stores nothing then', async () => {
  const { node } = await startTestNode();
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 'web' });
  const { scopeToken } = await call('Erase', { query: '{}', dryRun: true });
  await call('DeleteTopic', { name: 'web' });
  await call('CreateTopic', { name: 'web' });
  for (const [request, reason] of [
    [{ query: 'count_over_time({} [1h])' }, 'QUERY_INVALID'],
    [{ query: '' }, 'QUERY_INVALID'],
    [{ query: '{topic="@groups"}' }, 'INVALID_ARGUMENT'],
    [{ query: '{}', topics: ['logboom.audit'] }, 'INVALID_ARGUMENT'],
    [{ query: '{}', topics: ['typo'] }, 'STREAM_NOT_FOUND'],
    [{ query: '{}', topics: ['web'], purgeOnly: true }, 'INVALID_ARGUMENT'],
    [{ query: '{}', scopeToken }, 'STREAM_EPOCH_MISMATCH'],
  ] as const)
    await expect(call('Erase', request), JSON.stringify(request)).rejects.toMatchObject({ reason });
  expect(await call('ListErasures', {})).toEqual({ erasures: [] });
});

test('it takes only the id that was asked for, and counts the other records with its text', async () => {
  const { node } = await startTestNode({ flags: ['--api-enabled', '--query-hits=100'] });
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 'web' });
  const ids = ['1790000000000000001', '1790000000000000002', '"guest"', '"a&b"', '"a\\u0026b"'];
  const lines = [...ids.map((id) => `{"id":${id}}`), 'not JSON'];
  await append(call, 'web', lines);
  const ask = (query: string, headers = {}): Promise<Response> =>
    fetch(`${node.addresses.api}/loki/api/v1/delete`, {
      method: 'POST',
      headers,
      body: new URLSearchParams({ query, start: '0' }),
    });
  expect((await ask('{topic="web"} | json | id = 1790000000000000001 # why')).status).toBe(204);
  expect(await search(node.api, '{topic="web"}')).toEqual(lines.slice(1));
  const preview = (query: string): Promise<unknown> => call('Erase', { query, dryRun: true });
  expect(await preview('{} | json | id != "guest"')).toMatchObject({ records: 3, others: undefined });
  expect(await preview('{} | json | id = "JSON"')).toMatchObject({ records: 0, others: { records: 1 } });
  expect((await ask('{} |= "a&b"')).headers.get('warning')).toContain('stay: 1.');
  const mistyped = await ask('{topic="wbe"}');
  expect([mistyped.status, await mistyped.text()]).toEqual([404, expect.stringContaining('no topic wbe')]);
  const tenant = await ask('{} |= "not JSON"', { 'x-scope-orgid': 'fake' });
  expect([tenant.status, await tenant.text()]).toEqual([404, expect.stringContaining('no topic fake')]);
  await append(call, 'web', ['spare']);
  const partly = await ask('{topic=~"web|wbe"} |= "spare"');
  expect([partly.status, partly.headers.get('warning')]).toEqual([204, expect.stringContaining('no topic wbe')]);

  await append(call, 'web', new Array<string>(1200).fill('many'));
  expect(await preview('{} |= "many" != "any"')).toMatchObject({ others: { records: 1000, isIncomplete: true } });
  expect(await preview('{} |= "many"')).toMatchObject({ records: 1200, others: undefined });
});

test('the route of Loki refuses unknown parameters and times in other units, and without an end it covers times to come', async () => {
  const { node } = await startTestNode({ flags: ['--api-enabled'] });
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 'web' });
  const now = Date.now();
  await append(call, 'web', ['old'], now - 3_600_000);
  await append(call, 'web', ['ahead'], now + 3_600_000);
  const ask = (times: string): Promise<Response> =>
    fetch(`${node.addresses.api}/loki/api/v1/delete?query={topic="web"}&${times}`, { method: 'POST' });
  const left = async (): Promise<string[]> =>
    (await call('Erase', { query: '{}', dryRun: true })).samples.map(({ line }) => line.toString());
  for (const times of [`start=${now}`, `start=${now}000`, `start=0&end=${now}`]) {
    const refused = await ask(times);
    expect([refused.status, await refused.text()], times).toEqual([400, expect.stringContaining('give seconds')]);
  }
  for (const more of ['dry_run=true', 'limit=1', 'ende=5', 'end='])
    expect((await ask(`start=0&${more}`)).status, more).toBe(400);
  const put = { method: 'PUT', body: 'end=5' };
  expect((await fetch(`${node.addresses.api}/loki/api/v1/delete?query={topic="web"}&start=0`, put)).status).toBe(400);
  expect(await left()).toEqual(['old', 'ahead']);
  const { status, headers } = await ask(`start=${now}000000&max_interval=1h`);
  const [{ id } = { id: 'none' }] = (await call('ListErasures', {})).erasures;
  expect([status, headers.get('x-delete-request-id'), headers.get('warning')]).toEqual([204, id, null]);
  expect(await left()).toEqual(['old']);
});

test('HTTP and the route of Loki erase, and the exported files with the records are listed', async () => {
  const location = await temporaryDirectory();
  const { node } = await startTestNode({ flags: ['--api-enabled', `--export-allowed-locations=${location}`] });
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 'web' });
  await call('CreateExport', { definition: { name: 'all', topic: 'web', location, format: 'json' } });
  for (const second of [1, 2, 3, 4]) {
    await append(call, 'web', [`line ${second}`], second * 1000);
    await call('FlushExport', { name: 'all' });
  }
  const url = `${node.addresses.api}/v1/erasures`;
  const post = (body: object): ReturnType<typeof checkedFetch> =>
    checkedFetch(url, { method: 'POST', body: JSON.stringify(body) });
  const asked = { query: '{}', until: '1970-01-01T00:00:02Z' };
  expect(await post({ ...asked, dry_run: true })).toMatchObject({
    status: 200,
    body: { samples: [{ value: 'line 1' }] },
  });
  expect(await post(asked)).toMatchObject({ status: 201, body: { records: 1, samples: [] } });

  const loki = `${node.addresses.api}/loki/api/v1/delete`;
  const query = `query=${encodeURIComponent('{topic="web"}')}`;
  expect((await fetch(`${loki}?${query}`, { method: 'POST' })).status).toBe(400);
  expect((await fetch(`${loki}?${query}&start=3&end=4`, { method: 'PUT' })).status).toBe(204);
  expect(await search(node.api, '{topic="web"}')).toEqual(['line 2']);
  const cancelled = await fetch(`${loki}?request_id=1`, { method: 'DELETE' });
  expect([cancelled.status, await cancelled.text()]).toEqual([400, expect.stringContaining('cannot be cancelled')]);

  const { erasures } = await call('ListErasures', {});
  const done = await Promise.all(erasures.map(({ id }) => untilDone(call, id)));
  expect(done.map(({ exports }) => exports.map(({ name, files }) => [name, files.length]))).toEqual([
    [['all', 1]],
    [['all', 2]],
  ]);
  for (const file of done.flatMap(({ exports }) => exports[0]!.files)) await access(path.join(location, file));
  expect(await checkedFetch(url)).toMatchObject({ body: { erasures: [{ state: 'done' }, { state: 'done' }] } });
  expect(await (await fetch(loki)).json()).toMatchObject([
    {},
    { status: 'processed', start_time: 3, end_time: 4, query: '' },
  ]);
  expect(await (await fetch(loki, { headers: { 'x-scope-orgid': 'other' } })).json()).toEqual([]);
});

test('a finished erasure names the unfinished lines that a crash has left', async () => {
  const { node, directory } = await startTestNode();
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 'web' });
  const remains = async (): Promise<readonly string[]> => {
    const { erasure } = await call('Erase', { topics: ['web'], purgeOnly: true });
    return (await untilDone(call, erasure?.id)).remains;
  };
  const file = `${directory}/fluent-parts/1.msgpack`;
  await mkdir(`${directory}/fluent-parts`);
  await writeFile(file, 'hunter2');
  expect(await remains(), 'a line that is just arriving').toEqual([]);
  await utimes(file, 1, 1);
  expect(await remains()).toEqual([expect.stringMatching(/^Node 1 .*fluent-parts has unfinished lines/)]);
});
