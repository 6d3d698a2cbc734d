/** Consumer groups, agents, pipelines and the preview of parsing over HTTP, on a real node with tokens. */
import { expect, onTestFinished, test } from 'vitest';
import { previewParsing } from '../../../../src/collect/agent/processing/preview.js';
import { LogboomClient } from '../../../../src/client/index.js';
import { startSecuredNode } from '../../../support/secured-node.js';
import { checkedFetch } from './openapi.js';

const refusal = (status: number, reason: string) => ({ status, body: { error: { reason } } });

test('the routes answer as the OpenAPI file says, and only what the token may see', async () => {
  const { node } = await startSecuredNode(
    {
      owner: {
        token: 'owner',
        grants: [{ streams: '*', rights: ['append', 'read', 'admin'] }],
        cluster: ['admin', 'pipelines'],
        agentGroups: ['*'],
      },
      watcher: { token: 'watcher', cluster: ['read'] },
      reader: { token: 'reader', grants: [{ streams: 'web', rights: ['read'] }] },
    },
    ['--api-enabled', '--api-port=0'],
  );
  const client = new LogboomClient({ address: node.addresses.grpc, token: 'owner' });
  onTestFinished(() => client.close());
  const call = (method: string, path: string, body?: object | string, token = 'owner') =>
    checkedFetch(`${node.addresses.api}/v1${path}`, {
      method,
      headers: { authorization: `Bearer ${token}` },
      ...(body && { body: typeof body === 'string' ? body : JSON.stringify(body) }),
    });
  const get = (path: string, token?: string) => call('GET', path, undefined, token);

  for (const topic of ['web', 'payroll']) {
    await client.topics.create(topic);
    await client.append(topic, ['a', 'b', 'c']);
    await client.groups.reset(`of-${topic}`, { topic, to: { seq: 1 } });
  }
  expect((await get('/groups?with_lag&limit=1')).body).toMatchObject({
    groups: [{ name: 'of-payroll', protocol: 'none', lag_records: 2 }],
    next_page_token: expect.stringMatching(/./) as string,
  });
  expect((await get('/groups', 'reader')).body).toMatchObject({ groups: [{ name: 'of-web', topics: ['web'] }] });
  expect((await get('/groups/of-web', 'reader')).body).toMatchObject({
    shards: [{ checkpoint: { next_seq: 1 }, end_seq: 3, lag_records: 2 }],
  });
  expect(JSON.stringify(await get('/groups/of-payroll', 'reader'))).not.toContain('end_seq');
  expect((await get('/groups/nobody')).status).toBe(404);

  const definition = { name: 'app', topic: 'app', labels: { teamName: 'a' }, files: '/var/log/app.log' };
  const apply = (more: object, dry_run = false) =>
    call('POST', '/pipelines', { pipelines: [{ ...definition, groups: ['web'], ...more }], dry_run });
  expect((await apply({}, true)).body).toMatchObject({ pipelines: [{ version: 1, changed: true }] });
  expect((await get('/pipelines')).body).toEqual({ pipelines: [] });
  await apply({});
  await apply({ parser: 'json' });
  expect(await apply({ parser: 'jsno' })).toMatchObject(refusal(400, 'CONFIGURATION_INVALID'));
  const deep = `{"pipelines":[{"groups":["a"],"x":${'['.repeat(100_000)}${']'.repeat(100_000)}}]}`;
  expect(await call('POST', '/pipelines', deep)).toMatchObject(refusal(400, 'INVALID_ARGUMENT'));
  expect((await call('DELETE', '/pipelines/app')).status).toBe(204);
  expect((await call('POST', '/pipelines/app/rollback?version=1')).body).toMatchObject({ version: 4, copy_of: 1 });
  expect((await get('/pipelines?group=web')).body).toMatchObject({ pipelines: [{ definition, author: 'owner' }] });
  expect((await get('/pipelines/app')).body).toMatchObject({ versions: [{ version: 4 }, { deleted: true }, {}, {}] });

  const progress = { sourceCount: 2, lagBytes: 300, problem: 'slow' };
  await client.agents.heartbeat({ group: 'web', id: 'a1', host: 'web-1', progress });
  await expect(
    client.agents.heartbeat({ group: 'web', id: 'a1', progress: { problem: 'x'.repeat(501) } }),
  ).rejects.toThrow('progress.problem');
  expect((await get('/agents', 'watcher')).body).toMatchObject({
    agents: [{ id: 'a1', progress: { source_count: 2, lag_bytes: 300 }, pipelines: [{ wanted_version: 4 }] }],
  });
  expect(await get('/agents', 'reader')).toMatchObject(refusal(403, 'PERMISSION_DENIED'));

  const sample = { sample: 'at=2026-01-31T12:00:00Z userId=7\n"', parser: 'logfmt', time: 'at' };
  expect((await call('POST', '/parse', sample)).body).toMatchObject({
    records: [
      { fields: [{ name: 'at' }, { name: 'userId', value: '7' }], time_unix_nanos: '1769860800000000000' },
      { value: '"', parse_error: expect.any(String) as string },
    ],
  });
  expect(await call('POST', '/parse', { sample: '', parser: { regex: '(' } })).toMatchObject({ status: 400 });
  expect((await call('POST', '/parse', { sample: 'x'.repeat(256 * 1024) })).status).toBe(413);
  for (const [method, path, body] of [
    ['GET', '/pipelines'],
    ['GET', '/pipelines/app'],
    ['POST', '/pipelines', { pipelines: [] }],
    ['DELETE', '/pipelines/app'],
    ['POST', '/pipelines/app/rollback'],
    ['POST', '/parse', sample],
  ] as const)
    expect(await call(method, path, body, 'watcher'), path).toMatchObject(refusal(403, 'PERMISSION_DENIED'));

  const { partitions } = (await get('/cluster', 'watcher')).body as { partitions: { trim: object }[] };
  expect(partitions[0]?.trim).toMatchObject({ leader_node: 1, mode: 'persisted' });
});

const preview = async (request: unknown) =>
  JSON.parse(await previewParsing(Buffer.from(JSON.stringify(request)))) as { records: object[]; truncated: boolean };

test('a preview reads a saved file as a clean one, and joins lines as the agent does', async () => {
  const clean = await preview({ sample: 'id;text\n1;"a b"', parser: 'csv' });
  expect(clean.records).toMatchObject([{ fields: [{ name: 'id' }, { name: 'text', value: 'a b' }] }]);
  expect(await preview({ sample: '\uFEFFid;text\r\n1;"a b"\r\n', parser: 'csv' })).toEqual(clean);
  const joined = await preview({ sample: '1 a\n b\n2 c', multiline: { start: '^\\d' } });
  expect(joined.records).toMatchObject([{ value: '1 a\n b' }, { value: '2 c' }]);
});

test('a preview is bounded, and says when it was cut', async () => {
  expect(await preview({ sample: 'x\n'.repeat(200) })).toMatchObject({ records: { length: 200 }, truncated: false });
  expect(await preview({ sample: 'x\n'.repeat(201) })).toMatchObject({ records: { length: 200 }, truncated: true });
  const wide = await preview({ sample: '1\n'.repeat(200), parser: { csv: { columns: ['k'.repeat(8000)] } } });
  expect([wide.truncated, wide.records.length < 200]).toEqual([true, true]);
});

test.each([
  [{ sample: '', parser: { module: '/parse.mjs' } }, 'a module can be named only'],
  [{ sample: 'a', parsre: 'json' }, 'parser'],
  [{ sample: ['a'] }, 'one string'],
  [null, 'has no value'],
])('a preview refuses %j', async (request, words) => {
  await expect(preview(request)).rejects.toThrow(words);
});
