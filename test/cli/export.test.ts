/** Exports and their archives as users meet them, on one real node: the command line, and HTTP. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { checkedFetch } from '../services/protocols/http/openapi.js';
import { lines, ServedCommands } from './served-commands.js';

const allowed = mkdtempSync(path.join(tmpdir(), 'logboom-exports-'));
afterAll(() => rmSync(allowed, { recursive: true, force: true }));

const served = new ServedCommands([
  ...['--partitions=2', '--api-enabled', '--api-port=0', '--retention-check-interval-ms=100'],
  `--export-allowed-locations=${allowed}`,
]);

const run = (line: string, ...more: string[]): ReturnType<typeof served.run> =>
  served.run([...line.split(' '), ...more]);

async function output(line: string, ...more: string[]): Promise<string> {
  const { code, text, errors } = await run(line, ...more);
  expect(code, errors).toBe(0);
  return text;
}

test('an export is created, paused, flushed and deleted, and a read goes on in its archive', async () => {
  await served.run(['append', 'web'], { stdin: lines(10) });
  expect((await run('export list')).errors).toContain('no exports');
  expect(await output(`export create lake --topic web --to ${allowed}/lake`)).toContain('goes to parquet files');
  await output('export pause lake');
  expect(await output('export list')).toMatch(/^NAME +TOPIC +STATE +LAG .*\nlake +web +paused +10 /);
  expect(await run('export flush lake')).toMatchObject({
    code: 1,
    errors: expect.stringContaining('EXPORT_FAILED') as string,
  });
  await output('export resume lake');
  expect(await output('export flush lake')).toContain('it has 1 file');
  expect(await output('export describe lake')).toMatch(/^lag +none\n\nSHARD +NEXT +END .*\n +0 +10 +10 +0 /m);
  expect(await output('__complete -- export describe l')).toBe('lake\n');

  const { nextPageToken } = await served.client.readTopicPage('web', { limit: 4 });
  await served.client.topics.update('web', { retentionAgeMs: 1000 });
  await expect.poll(async () => (await served.client.streams.get('web')).firstSeq).toBe(10);
  expect((await run(`read web --page-token ${nextPageToken}`)).errors).toContain('`logboom read --archive lake`');
  const rest = await run(`read --archive lake --page-token ${nextPageToken}`);
  expect(rest.text.replaceAll(/^\d+ \S+ /gm, '')).toBe(lines(10).slice(lines(4).length));
  expect(await output('read web#0 --archive lake --from 8 -o raw')).toBe('line 8\nline 9\n');

  await served.client.topics.update('web', { retentionAgeMs: 0 });
  await served.client.append('web', ['live']);
  const [, token] = /^end of the archive.* --page-token (\S+)/.exec(rest.errors) ?? [];
  expect(await output(`read web -o raw --page-token ${token}`)).toBe('live\n');

  await output('export delete lake');
  expect((await run('read --archive lake')).errors).toContain('EXPORT_NOT_FOUND');
});

test('every flag reaches the definition, and a filtered archive says that it is one', async () => {
  await served.client.topics.create('app');
  await served.client.append('app', ['status=500 before']);
  const flags = `--format csv --compression none --raw-csv --column status,a --column b --file-size 1MiB --file-age 1h --partition-by day --hold 0 --start newest`;
  const filter = '{topic="app"} | logfmt | status >= 500';
  const created = await output(
    `export create errors --topic app --to ${allowed}/errors ${flags} -o json --filter`,
    filter,
  );
  expect(JSON.parse(created)).toMatchObject({
    ...{ name: 'errors', topic: 'app', format: 'csv', compression: 'none', raw_csv: true, filter },
    ...{
      columns: ['status', 'a', 'b'],
      file_bytes: 2 ** 20,
      file_age_ms: 3_600_000,
      partition_by: 'day',
      hold_bytes: 0,
    },
  });
  await served.client.append('app', ['status=200', 'status=503']);
  await output('export flush errors');
  expect(await run('read --archive errors -o raw')).toMatchObject({
    text: 'status=503\n',
    errors: `the archive has only the records that passed its filter: ${filter}\n`,
  });
});

test.each([
  ['export create x --topic web', 2, 'required option --to'],
  [`export create x --topic web --to ${allowed}-other`, 1, 'Add the location to export.allowedLocations'],
  ['export describe nothing', 1, 'See `logboom export list`'],
  ['read', 2, 'missing required argument stream'],
  ['read --archive lake --follow', 2, 'cannot be used with'],
])('`%s` is refused', async (line, code, words) => {
  expect(await run(line)).toMatchObject({ code, errors: expect.stringContaining(words) as string });
});

test('HTTP manages exports, and reads their archives', async () => {
  const call = (method: string, route: string, body?: object): ReturnType<typeof checkedFetch> =>
    checkedFetch(`${served.node.addresses.api}/v1${route}`, { method, ...(body && { body: JSON.stringify(body) }) });
  await served.client.topics.create('api');
  await served.client.append('api', ['one', 'two']);
  const definition = {
    name: 'h',
    topic: 'api',
    location: `${allowed}/h`,
    format: 'json',
    file_age_ms: 60_000,
    hold_bytes: 0,
  };
  expect(await call('POST', '/exports', definition)).toMatchObject({ status: 201, body: { definition } });
  expect((await call('POST', '/exports', definition)).status).toBe(409);
  expect((await call('POST', '/exports', { ...definition, misspelt: 1 })).status).toBe(400);
  expect((await call('POST', '/exports/h/pause')).body).toMatchObject({ state: 'paused' });
  expect((await call('POST', '/exports/h/resume')).body).toMatchObject({ state: 'running' });
  expect((await call('POST', '/exports/h/flush')).body).toMatchObject({ objects: 1, lag_records: 0 });
  expect((await call('GET', '/exports/h')).body).toMatchObject({ shards: [{ next_seq: 2, gaps: [] }] });
  expect((await call('GET', '/exports?topic=api')).body).toMatchObject({ exports: [{ definition }] });
  type Page = { next_page_token: string; records: unknown[] };
  const page = async (query: string) => (await call('GET', `/topics/api/records?limit=1${query}`)).body as Page;
  const [live, archived] = [await page(''), await page('&archive=h')];
  // Only the live store's token has a stamp, and each store goes on from the token of the other.
  expect({ ...archived, next_page_token: '' }).toEqual({ ...live, next_page_token: '', filtered: false });
  const second = await page(`&page_token=${archived.next_page_token}`);
  expect(second.records).toMatchObject([{ seq: 1 }]);
  expect((await page(`&archive=h&page_token=${live.next_page_token}`)).records).toEqual(second.records);
  expect((await call('GET', '/topics/api/records?archive=h&follow')).status).toBe(400);
  expect((await call('DELETE', '/exports/h')).status).toBe(204);
  expect((await call('GET', '/exports/h')).status).toBe(404);
});
