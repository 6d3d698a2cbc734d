import { deflateRawSync, deflateSync, gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { LogboomClient } from '../../../../src/client/index.js';
import { readStream } from '../../../integration/support/contents.js';
import { startSecuredNode } from '../../../support/secured-node.js';
import { snappyPush } from './requests.js';

const token = 'token-of-a-sender-0123456789';
const json = { 'content-type': 'application/json; charset=utf-8' };
const inProtobuf = (line: string): Buffer =>
  snappyPush({ labels: '{a="b"}', entries: [{ time: { seconds: 1 }, line }] });
const inJson = (...values: unknown[]): string => JSON.stringify({ streams: [{ stream: { a: 'b' }, values }] });

test('pushes are stored and answered as Loki senders expect', async () => {
  const grants = [{ streams: 'tenant', rights: ['admin', 'append', 'read'] as const }];
  const { node, metrics } = await startSecuredNode({ sender: { token, grants } }, ['--api-enabled=true']);
  const authorization = `Basic ${Buffer.from(`anybody:${token}`).toString('base64')}`;
  const push = async (body: Buffer | string, more: Record<string, string> = {}): Promise<unknown[]> => {
    const headers = { authorization, 'x-scope-orgid': 'tenant', ...more };
    const response = await fetch(`${node.addresses.api}/loki/api/v1/push`, { method: 'POST', body, headers });
    return [response.status, await response.text(), response.headers.get('x-logboom-rejected')];
  };
  const success = [204, '', null];

  await expect.poll(async () => (await fetch(`${node.addresses.api}/ready`)).status).toBe(200);
  expect(await push(inProtobuf('no type'))).toEqual(success);
  expect(
    await push(inProtobuf('declared'), { 'content-type': 'application/x-protobuf', 'content-encoding': 'snappy' }),
  ).toEqual(success);
  expect(await push(gzipSync(inProtobuf('gzip')), { 'content-encoding': 'gzip' })).toEqual(success);
  expect(await push(deflateRawSync(inProtobuf('raw deflate')), { 'content-encoding': 'deflate' })).toEqual(success);
  expect(await push(deflateSync(inJson(['1', 'deflate'])), { ...json, 'content-encoding': 'deflate' })).toEqual(
    success,
  );
  expect(await push(inJson(['1700000009', 'equal'], ['1700000009', 'equal'], ['1700000002', 'older']), json)).toEqual(
    success,
  );
  expect(await push(inJson(['1'], ['1', 'x'.repeat(2 ** 20)], ['1', 'neighbour']), json)).toEqual(success);
  expect(await push(inJson(['1']), json)).toEqual([400, expect.stringContaining('expected a time and a line'), '1']);
  expect(await push(Buffer.from([0xff, 0xff, 0xff, 0x7f, 0]))).toEqual([
    413,
    expect.stringContaining('ingest.bodyBytes'),
    null,
  ]);
  expect(await push(inProtobuf('denied'), { 'x-scope-orgid': 'other' })).toEqual([
    429,
    expect.stringMatching(/^PERMISSION_DENIED.*send again when the topic and its grant exist/),
    null,
  ]);

  const client = new LogboomClient({ address: node.addresses.grpc, token });
  const { values } = await readStream(client, 'tenant').finally(() => client.close());
  expect(values.map(String)).toEqual([
    'no type',
    'declared',
    'gzip',
    'raw deflate',
    'deflate',
    'equal',
    'equal',
    'older',
    '["1"]',
    expect.stringMatching(/^x{1000000}/),
    'neighbour',
  ]);
  expect(await metrics()).toMatch(
    /^logboom_ingest_rejected_records_total\{protocol="loki",reason="INVALID_ARGUMENT".*\} 1$/m,
  );

  const streams = Array.from({ length: 3000 }, (_, id) => ({ labels: `{request="${id}"}`, entries: [{ line: 'x' }] }));
  expect(await push(snappyPush(...streams))).toEqual(success);
});

test('concurrent pushes share appends, and each keeps its rights, its answer and its order', async () => {
  const reader = 'token-of-a-reader-0123456789';
  const { node, metrics } = await startSecuredNode(
    {
      sender: { token, grants: [{ streams: 'logs', rights: ['admin', 'append'] }] },
      reader: { token: reader, grants: [{ streams: 'logs', rights: ['read'] }] },
    },
    ['--api-enabled=true'],
  );
  const push = async (body: Buffer | string, bearer = token, more: Record<string, string> = json): Promise<number> => {
    const headers = { authorization: `Bearer ${bearer}`, ...more };
    const response = await fetch(`${node.addresses.api}/loki/api/v1/push`, { method: 'POST', body, headers });
    await response.arrayBuffer();
    return response.status;
  };
  const entry = (line: string): string[] => ['1700000000', line];
  const send = async (pod: number): Promise<number[]> => [
    await push(inJson(entry(`${pod} a`), entry(`${pod} b`))),
    await push(inJson(entry(`${pod} is cut off`), entry('here')).slice(0, -8)),
    await push(inJson(entry(`${pod} has no right`)), reader),
    await push(inProtobuf(`${pod} c`), token, {}),
    // A body of this size has its own memory, which goes to the worker if the push is alone.
    await push(inJson(entry(`${pod} d`)).padEnd(20_000)),
  ];
  const pods = Array.from({ length: 20 }, (_, pod) => pod);
  expect(await Promise.all(pods.map(send))).toEqual(pods.map(() => [204, 400, 429, 204, 204]));

  const client = new LogboomClient({ address: node.addresses.grpc, token: reader });
  const lines = (await readStream(client, 'logs').finally(() => client.close())).values.map(String);
  expect(lines).toHaveLength(4 * pods.length);
  for (const pod of pods) {
    expect(lines.filter((line) => line.startsWith(`${pod} `))).toEqual([...'abcd'].map((end) => `${pod} ${end}`));
    expect(lines[lines.indexOf(`${pod} a`) + 1]).toBe(`${pod} b`);
  }
  expect(Number(/^logboom_append_seconds_count (\d+)/m.exec(await metrics())?.[1])).toBeLessThan(3 * pods.length);
});
