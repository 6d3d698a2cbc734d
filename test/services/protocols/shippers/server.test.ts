/** Replays requests in the shapes of senders that the tests cannot run. */
import { createHash } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { noLogger, type Logger } from '../../../../src/lib/base/ports/logger.js';
import { nodeEnvironmentParts } from '../../../../src/lib/platform/node-environment.js';
import { compressZstd } from '../../../../src/lib/zstd/sync.js';
import { exposureViolations, loadConfiguration } from '../../../../src/server/config/index.js';
import { Sink } from '../../../../src/services/ingest/sink.js';
import { portOf, Sender } from '../../../support/tcp-listeners.js';
import { startTestNode } from '../../../support/test-node.js';
import { fieldsOf, ndjson, pack, sharedKey, startShipperNode, token, unpackAll } from './support.js';

function spyOnWrites() {
  const spy = vi.spyOn(Sink.prototype, 'write');
  onTestFinished(() => spy.mockRestore());
  return spy;
}

test('Elasticsearch: probes, a status for each item, and whole-request errors for what may pass', async () => {
  const { api, textsOf, recordsOf, metrics } = await startShipperNode();
  const call = async (method: string, path: string, body?: string | Buffer, more = {}): Promise<[number, string]> => {
    const headers = { authorization: `ApiKey ${btoa(`id:${token}`)}`, ...more };
    const response = await fetch(`${api}/elasticsearch${path}`, { method, body, headers });
    expect(response.headers.get('x-elastic-product'), path).toBe('Elasticsearch');
    return [response.status, await response.text()];
  };
  expect(await call('GET', '')).toEqual([200, expect.stringContaining('"number":"8.19.0"')]);
  expect(await call('GET', '/_license')).toEqual([200, expect.stringContaining('"status":"active"')]);
  for (const path of ['/', '/_cluster/health', '/_ilm/policy/filebeat', '/_index_template/filebeat-8.15.0', '/shop'])
    expect(await call('HEAD', path)).toEqual([200, '']);
  expect(await call('GET', '/_cat/templates/filebeat-7.17.10')).toEqual([200, '[]\n']);
  expect(await call('GET', '/_nodes/ingest')).toEqual([200, '{"nodes":{}}\n']);
  expect(await call('PUT', '/_template/logstash', '{}')).toEqual([200, '{"acknowledged":true}\n']);
  expect(await call('POST', '/_all/_refresh')).toEqual([200, expect.stringContaining('"failed":0')]);
  const unprefixed = await fetch(`${api}/_bulk`, { method: 'POST', headers: { authorization: `Bearer ${token}` } });
  expect([unprefixed.status, await unprefixed.text()]).toEqual([404, expect.stringContaining('with /elasticsearch')]);
  expect(await call('POST', '/shop/_search', '{}')).toEqual([400, expect.stringContaining('does not serve')]);
  expect((await call('GET', '/', undefined, { authorization: 'ApiKey wrong' }))[0]).toBe(401);

  const item = (index: string, log: string): string => ndjson({ create: { _index: index, _type: '_doc' } }, { log });
  const days = gzipSync(item('shop-2026.01.30', 'a') + item('shop-2026.01.31', 'b'));
  expect(await call('POST', '/_bulk?filter_path=errors', days, { 'content-encoding': 'gzip' })).toEqual([
    200,
    expect.stringMatching(
      /^\{"took":\d+,"errors":false,"items":\[(,?\{"create":\{"_index":"shop","status":201\}\}){2}\]\}$/,
    ),
  ]);

  const items = [
    ['index 201', ndjson({ index: {} }, { message: 'of the path' })],
    ['delete 400', ndjson({ delete: { _id: '1' } })],
    ['create 400', item('secret', 'x')],
    ['update 400', ndjson({ update: { _id: '1' } }, { doc: {} })],
    ['create 400', item('no name', 'x')],
    ['index 400', ndjson('{"index":', { log: 'x' })],
    ['create 400', item('shop', 'x'.repeat(2 ** 21))],
    ['index 400', ndjson({ index: {} })],
    ['index 201', ndjson({ index: {} }, '{"broken')],
    ['create 201', item('shop', 'c')],
    ['index 400', ndjson({ index: {} })],
  ];
  const [status, text] = await call('PUT', '/shop-b-000001/_bulk', items.map(([, lines]) => lines).join(''));
  expect([status, text]).toEqual([200, expect.stringContaining('"errors":true')]);
  const answers = (JSON.parse(text) as { items: Record<string, { status: number }>[] }).items.flatMap((each) =>
    Object.entries(each),
  );
  expect(answers.map(([action, answer]) => `${action} ${answer.status}`)).toEqual(items.map(([expected]) => expected));
  for (const reason of ['PERMISSION_DENIED', 'STREAM_NAME_INVALID', 'RECORD_TOO_LARGE'])
    expect(await metrics()).toContain(`rejected_records_total{protocol="elasticsearch",reason="${reason}"} 1`);
  await call('POST', '/_bulk?message_field=text', ndjson({ index: {} }, { text: 'd' }));
  expect([await textsOf('shop'), await textsOf('shop-b')]).toEqual([
    ['a', 'b', 'c', 'd'],
    ['of the path', '{"broken'],
  ]);
  expect(await call('POST', '/shop-c-2026.01.31/_doc', '{\n"message":"alone"\n}')).toEqual([
    201,
    expect.stringContaining('"result":"created"'),
  ]);
  expect((await recordsOf('shop-c')).map((record) => [record.text, fieldsOf(record)])).toEqual([
    ['alone', { _index: 'shop-c-2026.01.31' }],
  ]);
  expect((await call('POST', '/shop-c/_doc', 'text'))[0]).toBe(400);

  const advice = expect.stringContaining('run `logboom topic create uncreated`; send again') as unknown;
  expect(await call('POST', '/_bulk', item('uncreated', 'e'))).toEqual([429, advice]);

  const writes = spyOnWrites();
  const both = item('shop-b', 'e') + item('shop', 'e');
  writes.mockRejectedValueOnce(new LogboomError('DEADLINE_EXCEEDED', 'no leader'));
  expect((await call('POST', '/_bulk', both))[0]).toBe(503);
  // Both writes count as one sender, or they would wait for each other.
  const [one, other] = writes.mock.calls.map(([{ partOf }]) => partOf);
  expect(one).toBeDefined();
  expect(other).toBe(one);
  // A throttled topic refuses the request before the other one has stored anything.
  (writes.mock.contexts[0] as Sink).throttled('shop', 'sender', 60_000);
  writes.mockRejectedValueOnce(new LogboomError('QUEUE_FULL', 'too fast'));
  expect((await call('POST', '/_bulk', both))[0]).toBe(429);
  expect(writes.mock.calls.slice(2).map(([{ topic }]) => topic)).toEqual(['shop']);
});

describe.each([
  ['bulk', '/elasticsearch/_bulk', (index: string) => ndjson({ index: { _index: index } }, { log: index })],
  ['HEC', '/services/collector', (index: string) => ndjson({ index, event: index })],
])('%s', (_name, path, item) => {
  const postTo = async (api: string, ...indexes: string[]): Promise<number> => {
    const headers = { authorization: `Bearer ${token}` };
    return (await fetch(api + path, { method: 'POST', headers, body: indexes.map(item).join('') })).status;
  };

  test('a request waits as a whole for a topic or a grant, and one item holds its sender up only for a while', async () => {
    const { api, textsOf, metrics } = await startShipperNode();
    const now = nodeEnvironmentParts.clock.monotonicMs.bind(nodeEnvironmentParts.clock);
    let skippedMs = 0;
    const spy = vi.spyOn(nodeEnvironmentParts.clock, 'monotonicMs').mockImplementation(() => now() + skippedMs);
    onTestFinished(() => spy.mockRestore());
    expect(await postTo(api, 'secret')).toBe(429);
    skippedMs += 600_000;
    expect(await postTo(api, 'secret')).toBe(429);
    expect([await postTo(api, 'uncreated'), await postTo(api, 'shop', 'uncreated', 'secret')]).toEqual([429, 429]);
    expect(await textsOf('shop')).toEqual([]);
    expect(await postTo(api, 'secret', 'shop')).not.toBe(429);
    expect(await textsOf('shop')).toEqual(['shop']);
    expect(await metrics()).toMatch(/^logboom_ingest_rejected_records_total{.*PERMISSION_DENIED.*} 1$/m);
    expect(await postTo(api, 'secret')).toBe(429);
    skippedMs += 600_000;
    expect([await postTo(api, 'secret'), await postTo(api, 'uncreated')]).toEqual([expect.toBeOneOf([200, 400]), 429]);
    expect(await postTo(api, 'uncreated', 'shop')).toBeOneOf([200, 400]);
    expect(await textsOf('shop')).toEqual(['shop', 'shop']);

    // A grant that has come and is taken away again starts a new wait.
    const grant = vi.spyOn(Sink.prototype, 'authorize');
    onTestFinished(() => grant.mockRestore());
    const postWithoutGrant = (): Promise<number> => {
      grant.mockImplementationOnce(() => {
        throw new LogboomError('PERMISSION_DENIED', 'no grant');
      });
      return postTo(api, 'shop-new');
    };
    expect([await postWithoutGrant(), await postTo(api, 'shop-new', 'shop')]).toEqual([429, 200]);
    skippedMs += 600_000;
    expect(await postWithoutGrant()).toBe(429);
  });
});

test("every route has the limit on items, but Logboom's own", async () => {
  const { api, client } = await startShipperNode();
  const many = (text: string): string => text.repeat(500_001);
  const send = async (method: string, path: string, body: string): Promise<number> => {
    const headers = {
      authorization: `Bearer ${token}`,
      'content-type': 'application/json',
      'content-encoding': 'gzip',
    };
    return (await fetch(api + path, { method, headers, body: gzipSync(body) })).status;
  };
  const lines = '/v1/topics/shop/records?format=lines';
  for (const [path, body] of [
    ['/services/collector/raw', many('\n')],
    ['/v1/logs', `{"resourceLogs":[{"scopeLogs":[{"logRecords":[${many('{},')}{}]}]}]}`],
  ] as const)
    expect(await send('POST', path, body), path).toBe(413);
  expect((await client.topics.get('shop')).shards.map(({ nextSeq }) => nextSeq)).toEqual([0]);
  // Release 0.4.0 stored such a file.
  expect(await send('POST', lines, many('\n'))).toBe(200);
});

test.each(['/_bulk?pipeline=redact', '/_ingest/pipeline/redact'])(
  '%s warns once that the pipeline is ignored',
  async (path) => {
    const warn = vi.fn<Logger['warn']>();
    const logger: Logger = { ...noLogger, warn, child: () => logger };
    const { api } = await startShipperNode({ logger });
    const request = {
      method: 'PUT',
      headers: { authorization: `Bearer ${token}` },
      body: ndjson({ index: {} }, { log: 'a' }),
    };
    for (const each of ['/_bulk?pipeline=_none', '/_template/other', path, path])
      expect((await fetch(`${api}/elasticsearch${each}`, request)).status).toBe(200);
    const warnings = warn.mock.calls.filter(([message]) => message.includes('pipeline is ignored'));
    expect(warnings.map(([, fields]) => fields)).toEqual([{ pipeline: 'redact' }]);
  },
);

test('HEC: events, raw lines, acknowledgements and the codes of errors', async () => {
  const { api, textsOf, recordsOf } = await startShipperNode();
  const root = `${api}/services/collector`;
  const post = async (path: string, body: string | Buffer, more = {}): Promise<Record<string, unknown>> => {
    const headers = { authorization: `Splunk ${token}`, ...more };
    const response = await fetch(root + path, { method: 'POST', body: Buffer.from(body), headers });
    return { status: response.status, ...((await response.json()) as object) };
  };
  const success = { status: 200, text: 'Success', code: 0 };
  expect((await fetch(`${root}/event/1.0`, { method: 'OPTIONS' })).status).toBe(200);
  await expect.poll(async () => (await fetch(`${root}/health`)).json()).toMatchObject({ code: 17 });
  expect(
    await post('/event/1.0', gzipSync('{"event":{"line":"a"}}{"event":"b"}'), { 'content-encoding': 'gzip' }),
  ).toEqual(success);
  const { ackId } = await post('', '{"event":"c"}', { 'x-splunk-request-channel': 'one' });
  expect(await post('/ack', JSON.stringify({ acks: [ackId] }))).toEqual({
    status: 200,
    acks: { [Number(ackId)]: true },
  });
  expect(await post('/ack', gzipSync('{"acks":[1]}'), { 'content-encoding': 'gzip' })).toMatchObject({
    acks: { 1: true },
  });
  expect(
    await post('/ack', Buffer.from(compressZstd(Buffer.from('{"acks":[1]}'))), { 'content-encoding': 'zstd' }),
  ).toMatchObject({ acks: { 1: true } });
  expect(await post('', '{"event":"d"}{"event":"x","index":"secret"}{"event":"e"}')).toMatchObject({
    status: 400,
    code: 7,
    'invalid-event-number': 1,
  });
  expect(await post('/raw?index=shop-raw&host=web', 'one\ntwo')).toEqual(success);
  expect([await textsOf('shop'), await textsOf('shop-raw')]).toEqual([[...'abcde'], ['one', 'two']]);
  expect(fieldsOf((await recordsOf('shop-raw'))[0])).toEqual({ host: 'web' });
  for (const index of ['secret', 'uncreated'])
    expect(await post(`/raw?index=${index}`, 'x')).toMatchObject({ status: 429, code: 9 });

  const given = 'index=shop-given&time=1600000000.5';
  await post(`/event?${given}`, ndjson({ event: 'a' }, { event: 'b', time: 1_700_000_000 }));
  await post(`/raw?${given}`, '2024-05-06 07:08:09 c');
  await post('/raw?index=shop-given&time=soon', 'd');
  expect((await recordsOf('shop-given')).map((record) => [record.timestampNanos, fieldsOf(record)])).toEqual([
    [1_600_000_000_500_000_000n, {}],
    [1_700_000_000_000_000_000n, {}],
    [1_600_000_000_500_000_000n, {}],
    [undefined, { parse_error: expect.stringContaining("the request's time") as unknown }],
  ]);

  const dated = '2024-05-06 07:08:09 failed';
  const extracting = 'index=shop-timed-202405&auto_extract_timestamp=true';
  await post(
    `/event?${extracting}`,
    ndjson({ event: dated }, { event: { log: dated } }, { event: dated, time: 1_700_000_000 }),
  );
  await post(`/raw?${extracting}`, dated);
  const inText = BigInt(Date.UTC(2024, 4, 6, 7, 8, 9)) * 1_000_000n;
  expect((await recordsOf('shop-timed')).map((record) => [record.timestampNanos, fieldsOf(record)])).toEqual(
    [inText, inText, 1_700_000_000_000_000_000n, inText].map((nanos) => [nanos, { _index: 'shop-timed-202405' }]),
  );

  for (const [body, code] of [
    ['', 5],
    ['plain text', 6],
    ['{}'.repeat(5000), 12],
  ] as const)
    expect(await post('', body)).toMatchObject({ status: 400, code });
  expect(await post('', '{}', { authorization: 'Splunk wrong' })).toMatchObject({ status: 401, code: 4 });
  spyOnWrites().mockRejectedValueOnce(new LogboomError('DEADLINE_EXCEEDED', 'no leader'));
  expect(await post('', '{"event":"x"}')).toMatchObject({ status: 503, code: 9 });
});

test('Fluent Forward: the shared key, and acknowledgements only for what is stored', async () => {
  const { fluent, textsOf } = await startShipperNode({ hasSharedKey: true, flags: ['--ingest-body-bytes=1MiB'] });
  const message = (log: string): Buffer => pack(['app', 0, { log }, { chunk: log }]);
  const greet = async (key: string, ...following: Buffer[]) => {
    const sender = await Sender.connect(portOf(fluent));
    const answers = (): unknown[] => unpackAll(sender.received);
    await expect.poll(answers).toHaveLength(1);
    const [, { nonce }] = answers()[0] as [string, { nonce: string }];
    // Fluent Bit sends its random salt as a string.
    const salt = Buffer.alloc(16, 0xfe);
    const digestOf = (name: string): string =>
      createHash('sha512')
        .update(salt)
        .update(name + nonce + key)
        .digest('hex');
    await sender.send(
      Buffer.of(0x96),
      pack('PING', 'web'),
      Buffer.of(0xb0),
      salt,
      pack(digestOf('web'), '', ''),
      ...following,
    );
    await expect.poll(() => answers()[1]).toBeDefined();
    return { sender, digestOf, pong: answers()[1], acks: () => answers().slice(2) };
  };
  const keyless = await Sender.connect(portOf(fluent));
  await keyless.send(message('no key'));
  const wrong = await greet('wrong', message('wrong key'));
  expect(wrong.pong).toEqual(['PONG', false, expect.stringContaining('fluent.sharedKeyFile'), '', '']);
  await Promise.all([keyless.closed, wrong.sender.closed]);

  const writes = spyOnWrites().mockRejectedValue(new LogboomError('DEADLINE_EXCEEDED', 'no leader'));
  const { sender, pong, digestOf, acks } = await greet(sharedKey, message('a'));
  expect(pong).toEqual(['PONG', true, '', 'logboom-server', digestOf('logboom-server')]);
  await expect.poll(() => writes.mock.calls.length).toBeGreaterThan(1);
  expect(acks()).toEqual([]);
  writes.mockRestore();
  const oversized = pack(['app', gzipSync(Buffer.alloc(2 ** 21)), { compressed: 'gzip', chunk: 'oversized' }]);
  // The refused chunk closes the connection, so that its sender does not wait for a timeout.
  await sender.send(message('b'), oversized, message('c'));
  await sender.closed;
  expect(acks()).toEqual([{ ack: 'a' }, { ack: 'b' }, { ack: 'c' }]);
  expect(await textsOf('shop')).toEqual(['a', 'b', 'c']);
});

test('ingest rules drop, mask and route in all three, also in damaged input', async () => {
  const { api, fluent, client, textsOf } = await startShipperNode();
  const rules = { drop: ['healthz'], mask: ['password=(?<value>\\w+)'], route: [{ to: 'shop-{team}' }] };
  await client.ingestRules.apply([{ name: 'shop', topics: ['shop'], ...rules }]);
  // Each protocol names a new target, so its body is decoded twice. This size takes it through the worker that splits.
  const documents = (team: string): object[] => [
    { log: `healthz ${'x'.repeat(10_000)}` },
    { log: 'password=hunter2', team },
    { log: team },
  ];
  const post = async (path: string, body: string): Promise<unknown> =>
    (await fetch(api + path, { method: 'POST', body, headers: { authorization: `Bearer ${token}` } })).json();

  const items = [...documents('bulk'), '{"password":"hunter2",'].flatMap((document) => [{ index: {} }, document]);
  expect(await post('/elasticsearch/_bulk', ndjson(...items))).toMatchObject({
    errors: false,
    items: Array(4).fill({ index: { status: 201 } }),
  });
  const events = documents('hec').map((event) => ({ event }));
  expect(await post('/services/collector', ndjson(...events))).toMatchObject({ code: 0 });
  const sender = await Sender.connect(portOf(fluent));
  const entries = pack(...documents('fluent').map((document) => [0, document]), 0x78, 'password', 'hunter2');
  await sender.send(pack(['app', entries, { chunk: 'c' }]), 'garbage');
  await sender.closed;
  expect(unpackAll(sender.received)).toEqual([{ ack: 'c' }]);

  for (const team of ['bulk', 'hec', 'fluent']) expect(await textsOf(`shop-${team}`)).toEqual(['password=***']);
  expect(await textsOf('shop')).toEqual(['bulk', '{"password":"***",', 'hec', 'fluent', '***']);
});

test('all three are off until they are enabled', async () => {
  const { node } = await startTestNode({ flags: ['--api-enabled'] });
  expect(node.addresses.fluent).toBeUndefined();
  for (const [path, setting] of [
    ['/elasticsearch/_bulk', 'elasticsearch.enabled'],
    ['/services/collector', 'hec.enabled'],
  ] as const) {
    const response = await fetch(`${node.addresses.api}${path}`, { method: 'POST' });
    expect([response.status, await response.text()]).toEqual([404, expect.stringContaining(setting)]);
  }
});

test('beyond loopback, Fluent Forward needs TLS, and a shared key or client certificates', () => {
  const isSecured = (...flags: string[]): boolean =>
    exposureViolations(loadConfiguration({ flags: ['--fluent-host=0.0.0.0', ...flags] }).configuration, 'fluent')
      .length === 0;
  const [key, tls] = ['--fluent-shared-key-file=/key', ['--tls-certificate-file=/a', '--tls-key-file=/b']];
  expect([isSecured(key), isSecured(...tls), isSecured(key, ...tls, '--fluent-tls=false')]).toEqual([
    false,
    false,
    false,
  ]);
  expect([isSecured(key, ...tls), isSecured(...tls, '--tls-client-ca-file=/c')]).toEqual([true, true]);
});
