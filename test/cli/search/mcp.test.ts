/** The built `logboom mcp`, driven by the protocol's official client. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Client, type ClientOptions } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../../src/client/index.js';
import { tokensFileOf } from '../../support/secured-node.js';
import { ServedCommands } from '../served-commands.js';
import { appendShop, shopLines, shopTime } from './shop.js';

const folder = mkdtempSync(path.join(tmpdir(), 'logboom-mcp-'));
const tokensFile = path.join(folder, 'tokens.json');
const served = new ServedCommands(['--partitions=1', `--security-tokens-file=${tokensFile}`]);
writeFileSync(
  tokensFile,
  tokensFileOf({
    owner: { token: 'owner', grants: [{ streams: '*', rights: ['append', 'read', 'admin'] }] },
    reader: { token: 'reader', grants: [{ streams: 'demo_*', rights: ['read'] }] },
  }),
);
let assistant: Client;

async function connect(token: string, options?: ClientOptions): Promise<Client> {
  const client = new Client({ name: 'test', version: '1' }, options);
  const args = [path.join(import.meta.dirname, '../../../bin/logboom.cjs'), 'mcp'];
  const env = { ...served.env, LOGBOOM_TOKEN: token };
  await client.connect(new StdioClientTransport({ command: process.execPath, args, env }));
  return client;
}

beforeAll(async () => {
  const owner = new LogboomClient({ address: served.node.addresses.grpc, token: 'owner' });
  await appendShop(owner);
  for (const topic of ['vault', 'demo_long', 'demo_names']) await owner.topics.create(topic);
  await owner.append('vault', ['pin=1234', '{"tags":["urgent"]}']);
  await owner.append(
    'demo_long',
    Array.from({ length: 60 }, () => `long\n# ${'x'.repeat(2000)}`),
  );
  await owner.append('demo_names', ['{"状态":"失败","用户":"甲","a_b":1,"a.b":2}', '用户=甲 a.b=2']);
  await owner.close();
  assistant = await connect('reader');
});
afterAll(async () => {
  await assistant.close();
  rmSync(folder, { recursive: true });
});

async function call(name: string, input: Record<string, unknown>, fails = false, client = assistant): Promise<string> {
  const { content, isError = false } = await client.callTool({ name, arguments: input });
  const text = content.map((part) => (part.type === 'text' ? part.text : '')).join('');
  expect(isError, text).toBe(fails);
  return text;
}

const range = { since: shopTime(-1), until: shopTime(2) };
const timeouts = shopLines.filter(({ value }) => value.includes('timeout'));

test('every tool only reads', async () => {
  const { tools } = await assistant.listTools();
  expect(tools.map(({ name }) => name)).toEqual(['search', 'count', 'fields', 'patterns', 'context', 'sql']);
  expect(tools.filter(({ annotations }) => annotations?.readOnlyHint !== true)).toEqual([]);
  expect(await call('sql', { statement: 'DROP TABLE demo_db' }, true)).toContain('SQL_NOT_ALLOWED');
});

test('search names a source once, and its ids lead to the context', async () => {
  const rows = (await call('search', { query: 'timeout host:payments-1', ...range, limit: 2 })).split('\n');
  expect(rows).toEqual([
    expect.stringMatching(/^demo_shop#0:\d+ \S+Z error s1\{.*host=payments-1.*\} level=error/),
    expect.stringContaining(' error s1 level=error'),
    expect.stringMatching(/^# Cut: more records match.* until=20/),
  ]);
  const [id] = rows[1]!.split(' ');
  expect(await call('context', { id, before: 1, after: 1 })).toMatch(new RegExp(`^.+\n> ${id} .*timeout.*\n.+$`));
});

test("a count groups by the senders' names", async () => {
  expect(await call('count', { query: 'topic:demo_names', by: ['用户', 'a.b'] })).toBe('{用户=甲 a.b=2} 2');
});

test('counts are exact, also in a short last interval', async () => {
  expect(await call('count', { query: 'timeout', since: 'all' })).toBe(String(timeouts.length));
  expect(await call('count', { query: 'timeout', ...range, by: ['level', 'msg'] })).toBe(
    `{level=error msg="charge failed"} ${timeouts.length}`,
  );
  const before = (minutes: number): number =>
    timeouts.filter(({ timeMs }) => timeMs < Date.parse(shopTime(minutes))).length;
  expect(await call('count', { query: 'timeout', ...range, until: shopTime(0.75), step: '30s' })).toBe(
    `${before(-0.5)} ${before(0) - before(-0.5)} ${before(0.5) - before(0)} ${before(0.75) - before(0.5)}\n# One value for each 30s from ${range.since}.`,
  );
  expect(await call('count', { query: 'sum(count_over_time({} |= "timeout" [1h]))', ...range })).toBe(
    String(timeouts.length),
  );
});

test('fields, patterns and SQL', async () => {
  expect(await call('fields', { query: 'timeout', ...range })).toContain(`msg (${timeouts.length}): "charge failed"`);
  expect(await call('patterns', { since: shopTime(0), until: shopTime(1), compare: '1m' })).toMatch(
    /^\d+ (new|surging) .*charge failed/m,
  );
  const statement = "SELECT count(*) AS n FROM demo_shop WHERE line LIKE '%timeout%'";
  expect(await call('sql', { statement })).toBe(`"n"\n${timeouts.length}\n# 1 row`);
  expect(await call('sql', { statement: 'FROM range(5)', limit: 2 })).toMatch(/\n0\n1\n# Cut: there are more rows/);
});

test('long results are cut and say so, and a record stays on its row', async () => {
  const text = await call('search', { query: 'topic:demo_long', limit: 100 });
  expect(text.length).toBeLessThan(25_000);
  expect(text).toContain('[cut: 1408 more characters]');
  expect(text.match(/^# .{4}/gm)).toEqual(['# Cut ', '# Cut:']);
  expect(await call('context', { id: 'demo_long#0:9' })).toContain('x'.repeat(2000));
});

test('a cut search can go on among records of the same time', async () => {
  const input = { query: 'topic:demo_long', limit: 2 };
  const [, until, skip] = /until=(\S+) skip=(\d+)/.exec(await call('search', input))!;
  expect(await call('search', { ...input, until, skip: Number(skip) })).toMatch(/^demo_long#0:57 .*skip=4\.$/s);
});

test('mistakes and empty results are explained', async () => {
  expect(await call('search', { query: 'a OR' }, true)).toContain('column 3');
  expect(await call('search', { since: 'soon' }, true)).toContain('since');
  expect(await call('search', { qurey: 'a' }, true)).toContain('qurey');
  expect(await call('search', { query: 'service:payment', ...range })).toContain('has matches: service:payments');
});

test('another meaning of a search is named beside its hits', async () => {
  expect(await call('search', { query: 'timeout OR -404', ...range })).toMatch(
    /timeout[^]*^# -404 is read as text.*OR NOT 404$/m,
  );
});

test('the token decides what is seen, in the newest revision of the protocol too', async () => {
  expect(await call('search', { query: 'pin:1' })).toBe('# No record matches pin:1. None has a field pin.');
  expect(await call('context', { id: 'vault#0:0' }, true)).toContain('PERMISSION_DENIED');
  const owner = await connect('owner', { versionNegotiation: { mode: { pin: '2026-07-28' } } });
  onTestFinished(() => owner.close());
  expect(await call('search', { query: 'pin:1' }, false, owner)).toContain('Recent values of pin include 1234');
  expect(await call('search', { query: 'topic:vault tags:urgent' }, false, owner)).toContain('["urgent"]');
  expect(await call('search', { query: 'topic:vault tags:urg' }, false, owner)).toMatch(/tags is a JSON array.*"urg"/s);
});

test('the command ends with its input', async () => {
  expect(await served.run(['mcp'])).toMatchObject({ code: 0, text: '', errors: '' });
});

test('a call that is pending when the input ends is answered, unless it was cancelled', async () => {
  const clientInfo = { name: 'test', version: '1' };
  const search = { method: 'tools/call', params: { name: 'search', arguments: { query: 'pin:1234' } } };
  const stdin = [
    { id: 1, method: 'initialize', params: { protocolVersion: '2025-06-18', capabilities: {}, clientInfo } },
    { method: 'notifications/initialized' },
    { id: 2, ...search },
    { id: 3, ...search },
    { method: 'notifications/cancelled', params: { requestId: 3 } },
  ]
    .map((message) => `${JSON.stringify({ jsonrpc: '2.0', ...message })}\n`)
    .join('');
  const { code, text } = await served.run(['mcp'], { stdin, env: { LOGBOOM_TOKEN: 'owner' } });
  expect(code).toBe(0);
  expect(text).toContain('pin=1234');
});
