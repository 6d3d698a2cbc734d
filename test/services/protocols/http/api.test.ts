/** The HTTP API of a real node. Every answer is held against proto/openapi.yaml. */
import { gzipSync } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { LogboomClient } from '../../../../src/client/index.js';
import type { ListenerParts } from '../../../../src/services/protocols/common/listener.js';
import { apiRoutes } from '../../../../src/services/protocols/http/api-listener.js';
import { startTestNode } from '../../../support/test-node.js';
import { checkedFetch, openApi, operations } from './openapi.js';

const refusal = (status: number, reason: string) => ({ status, body: { error: { reason } } });

it('has the routes that the OpenAPI file describes', () => {
  const served = apiRoutes({} as ListenerParts).map(
    ({ method, path }) => `${method} ${path.replace(/:(\w+)/g, '{$1}')}`,
  );
  expect(served.sort()).toEqual(operations.map(({ method, path }) => `${method} ${path}`).sort());
});

it('ends the lines of a producer only at LF, as its sender counts them', async () => {
  const { node } = await startTestNode({ flags: ['--api-enabled'] });
  const append = async (query: string, body: string) =>
    (await checkedFetch(`${node.addresses.api}/v1/topics/bar/records${query}`, { method: 'POST', body })).body;
  expect(await append('', '1%\r2%\r3%')).toMatchObject({ accepted: 3 });
  expect(await append('?producer_id=p&record_number=0', '1%\r2%\r3%')).toMatchObject({
    accepted: 1,
    hints: [expect.stringContaining('send LF')],
  });
  expect(await append('?producer_id=p&record_number=1', 'done')).toMatchObject({ accepted: 1, repeated: 0 });
});

it('takes records, and administers topics', async () => {
  const { node, metrics } = await startTestNode({ flags: ['--api-enabled', '--ingest-body-bytes=100KiB'] });
  const call = (method: string, path: string, body?: string | Buffer, headers = {}) =>
    checkedFetch(`${node.addresses.api}/v1${path}`, { method, headers, ...(body === undefined ? {} : { body }) });
  const append = (query: string, body: string | Buffer, headers = {}) =>
    call('POST', `/topics/a%2Fb/records${query}`, body, headers);

  expect(await append('?label=host=a=b', 'one\ntwo')).toEqual({
    status: 200,
    body: { accepted: 2, rejected: 0, problems: [] },
  });
  expect(
    await append('?message_field=m&time_field=t', gzipSync('{"m":"three","t":1700000000,"n":2}\nbad')),
  ).toMatchObject({
    status: 200,
    body: { accepted: 2, rejected: 0, marked: 1, marks: [{ kind: 'syntax', line: 2 }] },
  });
  const once = (number: number, body: string) => append(`?producer_id=p&record_number=${number}`, body);
  expect((await once(0, 'four')).body).toMatchObject({ accepted: 1, repeated: 0, next_record_number: 1 });
  expect((await once(0, 'four')).body).toMatchObject({ accepted: 1, repeated: 1, next_record_number: 1 });
  expect(await once(0, 'other')).toMatchObject(refusal(409, 'PRODUCER_CONFLICT'));
  expect(await once(5, 'gap')).toMatchObject(refusal(409, 'PRODUCER_GAP'));
  expect(await append('', '')).toMatchObject({ status: 200, body: { accepted: 0 } });
  expect(await append('', 'bad', { 'content-type': 'application/json' })).toMatchObject({
    status: 400,
    body: { rejected: 1 },
  });
  for (const query of [
    'producer_id=p',
    'record_number=1',
    'label=x',
    'time=ts',
    'time_zone=Mars',
    'binary=true&format=json',
    'format=xml',
    'format=lines&time_field=t',
    'key=a&key=b',
  ])
    expect(await append(`?${query}`, 'x')).toMatchObject(refusal(400, 'INVALID_ARGUMENT'));
  expect(await append('', 'x', { 'content-encoding': 'br' })).toMatchObject(refusal(415, 'CODEC_NOT_SUPPORTED'));
  expect(await append('', 'x', { 'content-type': 'application/x-protobuf' })).toMatchObject(
    refusal(415, 'INVALID_ARGUMENT'),
  );
  for (const body of [Buffer.alloc(200_000), gzipSync(Buffer.alloc(200_000))])
    expect(await append('', body)).toMatchObject(refusal(413, 'REQUEST_TOO_LARGE'));
  expect(await metrics()).toMatch(/reason="REQUEST_TOO_LARGE".*} 2\n/);

  const client = new LogboomClient({ address: node.addresses.grpc });
  onTestFinished(() => client.close());
  const records = [...(await client.readPage('a/b'))];
  expect(records.map(({ value }) => String(value))).toEqual(['one', 'two', 'three', 'bad', 'four']);
  expect(records[0]?.attributes).toEqual([{ key: 'host', value: 'a=b' }]);
  expect(records[2]?.attributes).toEqual([
    { key: 'n', value: '2' },
    { key: '_message_field', value: 'm' },
  ]);
  expect(records[2]?.timestampNanos).toBe(1700000000_000_000_000n);

  const web = '{"name":"web","shards":2,"retention_age_ms":60000}';
  expect(await call('POST', '/topics', web)).toMatchObject({ status: 201, body: { name: 'web', shard_count: 2 } });
  expect(await call('POST', '/topics', web)).toMatchObject({ status: 200 });
  expect(await call('POST', '/topics', '{"name":"web"}')).toMatchObject(refusal(409, 'STREAM_ALREADY_EXISTS'));
  for (const body of ['', '{"name":"x","shard":2}', '{"name":"x","shards":"2"}'])
    expect(await call('POST', '/topics', body)).toMatchObject(refusal(400, 'INVALID_ARGUMENT'));
  expect(
    (await call('PATCH', '/topics/web', '{"shards":3,"retention_bytes":1000000,"index_disabled":true}')).body,
  ).toMatchObject({
    shard_count: 3,
    config: { retention_age_ms: 60_000, retention_bytes: 1_000_000, index_disabled: true },
  });
  const { body: page } = await call('GET', '/topics?limit=1');
  expect(page).toMatchObject({ topics: [{ name: 'a/b', shards: [{ next_seq: 5 }] }] });
  const token = encodeURIComponent((page as { next_page_token: string }).next_page_token);
  expect((await call('GET', `/topics?page_token=${token}`)).body).toMatchObject({ topics: [{ name: 'web' }] });
  expect(await call('DELETE', '/topics/web?expected_epoch=1')).toMatchObject(refusal(409, 'STREAM_EPOCH_MISMATCH'));
  expect(await call('GET', '/topics/web')).toMatchObject({ status: 200, body: { shard_count: 3 } });
  expect(await call('DELETE', '/topics/web')).toMatchObject({ status: 204 });
  expect(await call('GET', '/topics/web')).toMatchObject(refusal(404, 'STREAM_NOT_FOUND'));
  expect((await call('GET', '/cluster')).body).toMatchObject({ answered_by: 1, nodes: [{ id: 1, state: 'ok' }] });
  expect((await call('GET', '/openapi.json')).body).toEqual(openApi);

  // A provider may add parameters of its own to the callback (RFC 6749, section 4.1.2).
  const lenient = ['/v1/openapi.json', '/v1/sign-in/callback'];
  for (const { method, path, parameters = [] } of operations.filter(({ path }) => !lenient.includes(path))) {
    const { body } = await call(method, `${path.slice('/v1'.length).replace('{topic}', 'web')}?misspelt=1`);
    const { message } = (body as { error: { message: string } }).error;
    const described = parameters.filter((parameter) => parameter.in === 'query').map(({ name }) => name);
    expect(
      message
        .replace(/.* takes (none)?/, '')
        .split(', ')
        .filter(Boolean)
        .sort(),
      path,
    ).toEqual(described.sort());
  }
});

it('adds no encoding mark to the records of a producer, which may repeat what 0.3.0 stored', async () => {
  const { node } = await startTestNode({ flags: ['--api-enabled'] });
  const body = Buffer.from('{"message":"caf\xe9 au lait"}\n', 'latin1');
  const append = async (query: string) =>
    (await checkedFetch(`${node.addresses.api}/v1/topics/bar/records?${query}`, { method: 'POST', body })).body;
  for (const format of ['lines', 'json']) {
    expect(await append(`format=${format}`)).toMatchObject({ accepted: 1, marked: 1 });
    const answer = await append(`format=${format}&producer_id=${format}&record_number=0`);
    expect(answer).toMatchObject({ accepted: 1 });
    expect(answer).not.toMatchObject({ marked: 1 });
  }
});
