/** OTLP over HTTP and gRPC, against a node in this process. */
import { connect, type ClientHttp2Stream, type IncomingHttpHeaders } from 'node:http2';
import { gzipSync } from 'node:zlib';
import { Client, compressionAlgorithms, credentials, Metadata, status, type ServiceError } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../../../src/client/index.js';
import { readStream } from '../../../integration/support/contents.js';
import { decodeStatusDetails } from '../../../support/proto-codecs.js';
import { startSecuredNode } from '../../../support/secured-node.js';
import { detailsOf, startTestNode, type TestNode } from '../../../support/test-node.js';
import { asJson, asProtobuf, exportMethod, requestOf, requestOfLines, text, type ExportResponse } from './requests.js';
import { eventually } from '../../../support/patience.js';

const flags = ['--api-enabled=true', '--otlp-grpc=true'];
const protobuf = { 'content-type': 'application/x-protobuf' };
const json = { 'content-type': 'application/json; charset=utf-8' };
const partlyTooLarge = requestOfLines('before', 'x'.repeat(2 ** 21), 'after');

function sendersOf({ node }: TestNode) {
  const grpc = async (request: object, headers: Record<string, string> = {}, options = {}) => {
    const client = new Client(node.addresses.grpc, credentials.createInsecure(), options);
    const { path, requestSerialize, responseDeserialize } = exportMethod;
    const answer = await new Promise<ExportResponse | ServiceError | undefined>((resolve) =>
      client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        Metadata.fromHttp2Headers(headers),
        (error, response) => resolve(error ?? response),
      ),
    );
    client.close();
    return answer;
  };
  const post = async (body: RequestInit['body'], headers: Record<string, string>, path = '/v1/logs') => {
    const response = await fetch(`${node.addresses.api}${path}`, {
      method: 'POST',
      body,
      headers,
      duplex: 'half',
    } as RequestInit);
    const bytes = Buffer.from(await response.arrayBuffer());
    return { status: response.status, type: response.headers.get('content-type'), bytes, headers: response.headers };
  };
  /** A call whose bytes the test writes itself; `ended` gives the status. */
  const open = (): { stream: ClientHttp2Stream; ended: Promise<number> } => {
    const session = connect(`http://${node.addresses.grpc}`);
    onTestFinished(() => session.destroy());
    const stream = session.request({
      ':method': 'POST',
      ':path': exportMethod.path,
      'content-type': 'application/grpc',
      te: 'trailers',
    });
    const ended = new Promise<number>((resolve) => {
      const look = (headers: IncomingHttpHeaders): void =>
        void ('grpc-status' in headers && resolve(Number(headers['grpc-status'])));
      stream.on('response', look).on('trailers', look).resume();
    });
    return { stream, ended };
  };
  const stored = async (topic: string, token?: string): Promise<string[]> => {
    const client = new LogboomClient({ address: node.addresses.grpc, token });
    const { values } = await readStream(client, topic).finally(() => client.close());
    return values.map(String);
  };
  return { grpc, post, open, stored };
}

const prefixOf = (bytes: number): Buffer => Buffer.from([0, bytes >> 24, bytes >> 16, bytes >> 8, bytes]);

test('exports over HTTP and gRPC are stored and answered as OTLP says', async () => {
  const node = await startTestNode({ flags });
  const { post, grpc, open, stored } = sendersOf(node);
  const success = { status: 200, type: 'application/x-protobuf', bytes: Buffer.alloc(0) };

  expect(await post(asProtobuf(requestOfLines('protobuf')), protobuf)).toMatchObject(success);
  expect(await post('', protobuf)).toMatchObject(success);
  const gzipped = gzipSync(asProtobuf(requestOfLines('gzip')));
  expect(await post(gzipped, { ...protobuf, 'content-encoding': 'gzip' }, '/otlp/v1/logs')).toMatchObject(success);
  const chunked = await post(new Blob([asJson(requestOfLines('chunked'))]).stream(), json);
  expect([chunked.status, chunked.type, JSON.parse(String(chunked.bytes))]).toEqual([200, 'application/json', {}]);
  expect(await grpc(requestOfLines('gRPC'))).toEqual({});
  expect(await grpc({})).toEqual({});
  const gzip = { 'grpc.default_compression_algorithm': compressionAlgorithms.gzip };
  expect(await grpc(requestOfLines('gRPC gzip'), {}, gzip)).toEqual({});
  const { stream, ended } = open();
  const message = asProtobuf(requestOfLines('byte by byte'));
  for (const byte of Buffer.concat([prefixOf(message.length), message])) {
    await new Promise((resolve) => stream.write(Buffer.of(byte), resolve));
  }
  stream.end();
  expect(await ended).toBe(status.OK);
  expect(await stored('logs')).toEqual(['protobuf', 'gzip', 'chunked', 'gRPC', 'gRPC gzip', 'byte by byte']);

  // Partial success, in the type of the request.
  const partial = {
    rejectedLogRecords: 1,
    errorMessage: expect.stringMatching(/^record 2: .*limits.recordBytes/) as string,
  };
  const topic = { 'x-logboom-topic': 'partial' };
  expect(await grpc(partlyTooLarge, topic)).toEqual({ partialSuccess: partial });
  const inProtobuf = await post(asProtobuf(partlyTooLarge), { ...protobuf, ...topic });
  expect([inProtobuf.status, exportMethod.responseDeserialize(inProtobuf.bytes)]).toEqual([
    200,
    { partialSuccess: partial },
  ]);
  const inJson = await post(asJson(partlyTooLarge), { ...json, ...topic });
  expect([inJson.status, JSON.parse(String(inJson.bytes))]).toEqual([
    200,
    { partialSuccess: { ...partial, rejectedLogRecords: '1' } },
  ]);
  expect(await stored('partial')).toEqual(['before', 'after', 'before', 'after', 'before', 'after']);

  // So are errors.
  const broken = await post('\n\x7f', protobuf);
  expect([broken.status, decodeStatusDetails(broken.bytes).code]).toEqual([400, status.INVALID_ARGUMENT]);
  const brokenJson = await post('{', json);
  expect([brokenJson.status, JSON.parse(String(brokenJson.bytes))]).toMatchObject([
    400,
    { code: status.INVALID_ARGUMENT },
  ]);
  expect(await post('a', { 'content-type': 'text/plain' })).toMatchObject({ status: 415 });

  // More than other methods may take.
  const large = requestOf(...Array.from({ length: 20 }, () => ({ body: text('x'.repeat(600_000)) })));
  expect(await grpc(large, { 'x-scope-orgid': 'large' })).toEqual({});
  expect((await node.call('getStream', { name: 'large' })).stream.nextSeq).toBe('20');
  await expect(node.append('large', ['x'.repeat(12_000_000)])).rejects.toThrow('larger than max');
  expect(await node.metrics()).toMatch(/^logboom_ingest_records_total\{protocol="otlp".*\} 32$/m);
});

test('a call is refused by its token, its size or its pace, and told to retry while memory is short', async () => {
  const token = 'token-of-a-sender-0123456789';
  const limits = ['--ingest-body-bytes=64KiB', '--ingest-in-flight-bytes=64KiB'];
  const secured = await startSecuredNode(
    {
      sender: {
        token,
        grants: [
          { streams: 'logs', rights: ['admin', 'append', 'read'] },
          { streams: 'uncreated', rights: ['append'] },
        ],
      },
    },
    [...flags, ...limits],
  );
  const { grpc, post, stored } = sendersOf(secured);
  const authorization = `Bearer ${token}`;
  const request = requestOfLines('a');
  expect(await grpc(request)).toMatchObject({ code: status.UNAUTHENTICATED });
  for (const [topic, reason] of [
    ['other', 'PERMISSION_DENIED'],
    ['uncreated', 'STREAM_NOT_FOUND'],
  ] as const) {
    const headers = { authorization, 'x-logboom-topic': topic };
    const error = await grpc(request, headers);
    expect([error, detailsOf(error)]).toMatchObject([
      { code: status.UNAVAILABLE },
      { errorInfo: { reason }, hasRetryInfo: true },
    ]);
    const answer = await post(asProtobuf(request), { ...protobuf, ...headers });
    expect([answer.status, answer.bytes.includes(reason)]).toEqual([429, true]);
  }
  expect(await post(asProtobuf(request), protobuf)).toMatchObject({ status: 401, type: 'application/x-protobuf' });
  for (const algorithm of [compressionAlgorithms.identity, compressionAlgorithms.gzip]) {
    const error = await grpc(
      requestOfLines('x'.repeat(1e6)),
      { authorization },
      { 'grpc.default_compression_algorithm': algorithm },
    );
    expect(detailsOf(error)).toMatchObject({ errorInfo: { reason: 'REQUEST_TOO_LARGE' }, hasRetryInfo: false });
  }
  expect(await grpc(request, { authorization })).toEqual({});
  const basic = (password: string) => ({ authorization: `Basic ${btoa(`anyone:${password}`)}` });
  expect(await grpc(requestOfLines('b'), basic(token))).toEqual({});
  expect(await grpc(request, basic('wrong'))).toMatchObject({ code: status.UNAUTHENTICATED });
  expect(await stored('logs', token)).toEqual(['a', 'b']);

  const impatient = await startTestNode({
    flags: [...flags, ...limits, '--ingest-wait-ms=10', '--ingest-receive-timeout-ms=200'],
  });
  const senders = sendersOf(impatient);
  const stalled = senders.open();
  stalled.stream.write(prefixOf(65_536));
  expect(await stalled.ended).toBe(status.UNAVAILABLE);
  const cutOff = senders.open();
  cutOff.stream.end(prefixOf(65_536));
  expect(await cutOff.ended).toBe(status.INVALID_ARGUMENT);

  const announced = senders.open();
  announced.stream.write(prefixOf(65_537));
  expect(await announced.ended).toBe(status.INVALID_ARGUMENT);

  // Possible only when these calls have given back their memory.
  const release = await impatient.node.sink.reserve(65_536);
  // On a busy machine a whole request can miss this node's time for receiving it.
  await eventually(async () => {
    const busy = await senders.grpc(request);
    expect(busy).toMatchObject({ code: status.UNAVAILABLE });
    expect(detailsOf(busy)).toMatchObject({
      code: status.UNAVAILABLE,
      errorInfo: { reason: 'QUEUE_FULL' },
      retryDelayMs: 1000,
    });
    const busyHttp = await senders.post(asProtobuf(request), protobuf);
    expect([busyHttp.status, busyHttp.headers.get('retry-after')]).toEqual([429, '1']);
  });
  release();
});

test('the gRPC port takes no OTLP unless it is switched on', async () => {
  expect(await sendersOf(await startTestNode()).grpc({})).toMatchObject({ code: status.UNIMPLEMENTED });
});
