/** Each protocol slows a sender in its own way. The limits are so low that a debt outlasts any test. */
import { createSocket } from 'node:dgram';
import { Client, credentials } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { produceApi } from '../../../src/services/protocols/kafka/records/messages.js';
import { MetricsPage } from '../../integration/support/metrics.js';
import { portOf, Sender, windowOf } from '../../support/tcp-listeners.js';
import { detailsOf, startTestNode, type TestNode } from '../../support/test-node.js';
import { startKafkaNode } from '../protocols/kafka/support/kafka-node.js';
import { produceRequest, textBatch } from '../protocols/kafka/support/record-calls.js';
import { asProtobuf, exportMethod, requestOfLines } from '../protocols/otlp/requests.js';

const large = 'x'.repeat(100_000);

function topicsOf({ node: { api } }: TestNode) {
  return {
    create: (name: string, shards = 1) => api.call('CreateTopic', { name, shards, config: { rateLimit: 100 } }, {}),
    release: (name: string) => api.call('UpdateTopic', { name, rateLimit: 0 }, {}),
    records: async (name: string): Promise<number> =>
      (await api.call('GetTopic', { name }, {})).topic!.shards.reduce((sum, { nextSeq }) => sum + nextSeq, 0),
  };
}

test('HTTP, Loki and OTLP store a request whole or refuse it whole, and a stream waits', async () => {
  const node = await startTestNode({ flags: ['--api-enabled=true', '--otlp-grpc=true'] });
  const { api: address, grpc } = node.node.addresses;
  const topics = topicsOf(node);
  const send = (path: string, body: string | Buffer, type = 'text/plain', method = 'POST'): Promise<Response> =>
    fetch(`${address}${path}`, { method, body, headers: { 'content-type': type } });
  await topics.create('logs', 2);
  const records = '/v1/topics/logs/records';
  // It is several batches, of which the first is far beyond the limit.
  expect((await send(records, 'a line\n'.repeat(25_000))).status).toBe(200);

  const push = JSON.stringify({ streams: [{ stream: { a: 'b' }, values: [['1', 'line']] }] });
  for (const refused of [
    await send(records, 'more'),
    await send('/loki/api/v1/push', push, 'application/json'),
    await send('/v1/logs', asProtobuf(requestOfLines('line')), 'application/x-protobuf'),
  ]) {
    expect(refused.status).toBe(429);
    expect(Number(refused.headers.get('retry-after'))).toBeGreaterThan(1000);
    expect(await refused.text()).toContain('the rate limit of topic logs (100B/s) is reached');
  }
  const exporter = new Client(grpc, credentials.createInsecure());
  onTestFinished(() => exporter.close());
  const { path, requestSerialize, responseDeserialize } = exportMethod;
  const error = await new Promise((resolve) =>
    exporter.makeUnaryRequest(path, requestSerialize, responseDeserialize, requestOfLines('line'), resolve),
  );
  expect(detailsOf(error)).toMatchObject({ errorInfo: { reason: 'QUEUE_FULL' }, hasRetryInfo: true });

  const streamed = send(records, 'streamed\n', 'text/plain', 'PUT');
  expect((await send('/v1/topics/other/records', large)).status).toBe(200);
  expect(await topics.records('logs')).toBe(25_000);
  const removal = await send('/v1/topics/logs', '{"rate_limit": 0}', 'application/json', 'PATCH');
  expect(await removal.json()).not.toHaveProperty('config.rate_limit');
  expect((await streamed).status).toBe(200);
  expect((await send(records, 'more')).status).toBe(200);
  expect(await topics.records('logs')).toBe(25_002);
});

test('Kafka, Lumberjack and syslog are held back and lose nothing, and what UDP drops is counted', async () => {
  const node = await startKafkaNode([
    ...['syslog', 'lumberjack'].flatMap((name) => [`--${name}-enabled=true`, `--${name}-topic=${name}`]),
    '--syslog-queue-bytes=256KiB',
  ]);
  const topics = topicsOf(node);
  const names = ['kafka', 'lumberjack', 'syslog'];
  for (const name of names) await topics.create(name);
  const counts = (): Promise<number[]> => Promise.all(names.map(topics.records));

  const kafka = await node.connect();
  const produce = (value: string) => kafka.call(produceApi, produceRequest('kafka', textBatch([value])));
  expect(await produce('a')).toMatchObject({ throttleTimeMs: 0 });
  const [throttled, held] = [produce(large), produce('b')];
  expect((await throttled).throttleTimeMs).toBeGreaterThan(500_000);
  const beat = await Sender.connect(portOf(node.node.addresses.lumberjack));
  await beat.send(windowOf([large]), windowOf(['a', 'b']));
  const syslogPort = Number(node.node.addresses.syslog?.split(':').at(-1));
  const device = await Sender.connect(syslogPort);
  await device.send(`<13>${'x'.repeat(50_000)}\n`);
  await expect.poll(counts).toEqual([2, 1, 1]);
  await device.send('<13>a\n<13>b\n');

  const udp = createSocket('udp4');
  onTestFinished(() => void udp.close());
  const dropped = async (): Promise<number> =>
    new MetricsPage(await node.metrics()).sum('logboom_ingest_rejected_records_total');
  let datagrams = 0;
  for (; (await dropped()) === 0; datagrams += 1)
    await new Promise((resolve) => udp.send(`<13>${'u'.repeat(8000)}`, syslogPort, '127.0.0.1', resolve));
  expect([await counts(), beat.finalAcks]).toEqual([[2, 1, 1], []]);

  for (const name of names) await topics.release(name);
  expect((await held).responses[0]?.partitionResponses[0]).toMatchObject({ errorCode: 0, baseOffset: 2 });
  await expect.poll(() => beat.finalAcks).toEqual([1, 2]);
  await expect.poll(async () => (await topics.records('syslog')) + (await dropped())).toBe(3 + datagrams);
});
