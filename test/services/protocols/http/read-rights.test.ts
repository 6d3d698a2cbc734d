import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../../../src/client/index.js';
import { startSecuredNode } from '../../../support/secured-node.js';

test('reading a topic or a shard over HTTP takes the right to read that topic', async () => {
  const { node } = await startSecuredNode(
    {
      owner: { token: 'owner', grants: [{ streams: '*', rights: ['append', 'read', 'admin'] }] },
      reader: { token: 'reader', grants: [{ streams: 'web', rights: ['read'] }] },
      writer: { token: 'writer', grants: [{ streams: 'web', rights: ['append', 'admin'] }] },
      // Each pattern fits the name `web#1`, and none fits `web`.
      other: { token: 'other', grants: [{ streams: ['*1', 'web*1'], rights: ['append', 'read', 'admin'] }] },
    },
    ['--api-enabled', '--api-port=0'],
  );
  const client = new LogboomClient({ address: node.addresses.grpc, token: 'owner' });
  onTestFinished(() => client.close());
  await client.topics.create('web', { shards: 2 });
  await client.append('web#1', ['secret']);
  const get = (path: string, token?: string): Promise<Response> =>
    fetch(`${node.addresses.api}/v1/topics${path}`, { headers: token ? { authorization: `Bearer ${token}` } : {} });

  for (const path of [
    '/web/records',
    '/web/records?shard=1&stale',
    '/web%231/records',
    '/web/records?follow&last=1',
    '/web/records?follow&last=1&shard=1&format=lines',
    '/web/context?shard=1&seq=0',
    '/web%231/context?seq=0',
  ]) {
    const statuses = [];
    for (const token of [undefined, 'forged', 'writer', 'other']) statuses.push((await get(path, token)).status);
    expect(statuses, path).toEqual([401, 401, 403, 403]);
    let text = '';
    for await (const chunk of (await get(path, 'reader')).body!.pipeThrough(new TextDecoderStream())) {
      if ((text += chunk).includes('secret')) break;
    }
    expect(text, path).toContain('secret');
  }
  expect(await (await get('', 'other')).json()).toMatchObject({ topics: [] });
  expect(await (await get('', 'reader')).json()).toMatchObject({ topics: [{ name: 'web', shard_count: 2 }] });
});

test('patterns show only what the token may read', async () => {
  const { node } = await startSecuredNode(
    {
      owner: { token: 'owner', grants: [{ streams: '*', rights: ['append', 'read', 'admin'] }] },
      reader: { token: 'reader', grants: [{ streams: 'web', rights: ['read'] }] },
    },
    ['--api-enabled', '--api-port=0'],
  );
  const client = new LogboomClient({ address: node.addresses.grpc, token: 'owner' });
  onTestFinished(() => client.close());
  for (const topic of ['web', 'vault']) {
    await client.topics.create(topic);
    await client.append(topic, [`opened ${topic}`]);
  }
  const get = (path: string, token: string): Promise<Response> =>
    fetch(`${node.addresses.api}${path}`, { headers: { authorization: `Bearer ${token}` } });

  for (const path of ['/v1/query/patterns', '/v1/query/patterns?each', '/loki/api/v1/patterns?query={}']) {
    expect((await get(path, 'forged')).status, path).toBe(401);
    const shown = await (await get(path, 'reader')).text();
    expect([shown.includes('opened web'), shown.includes('vault')], path).toEqual([true, false]);
  }
  expect((await get('/v1/query/patterns?topic=vault', 'reader')).status).toBe(403);
});
