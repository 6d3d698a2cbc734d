/** Requests that are stored while they arrive, against a real node. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { request, type IncomingMessage } from 'node:http';
import { json, text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { compressZstd } from '../../../../src/lib/zstd/sync.js';
import { startTestNode } from '../../../support/test-node.js';
import { checkedFetch } from './openapi.js';

interface Stored {
  readonly value: string;
}

async function start(...flags: string[]) {
  const running = await startTestNode({ flags: ['--api-enabled', ...flags] });
  const { api } = running.node.addresses;
  const url = (topic: string, query = ''): string => `${api}/v1/topics/${topic}/records?${query}`;
  const records = async (topic: string): Promise<Stored[]> =>
    ((await (await fetch(url(topic, 'limit=10000'))).json()) as { records?: Stored[] }).records ?? [];
  const holds = (topic: string, values: string[], wait = {}) =>
    expect.poll(async () => (await records(topic)).map(({ value }) => value), wait).toEqual(values);
  const open = (topic: string, method = 'PUT') => {
    const sender = request(url(topic), { method, agent: false }).on('error', () => {});
    onTestFinished(() => void sender.destroy());
    const response = new Promise<IncomingMessage>((resolve) => sender.once('response', resolve));
    return { sender, answer: response.then(async (got) => ({ status: got.statusCode, body: await json(got) })) };
  };
  return { ...running, api, url, records, holds, open };
}

it('stores what curl sends from a pipe, through a silence, and when curl is killed', async () => {
  const { url, records, holds } = await start('--ingest-receive-timeout-ms=1s');
  const curl = (...args: string[]) => {
    const child = spawn('curl', ['-sS', '--noproxy', '*', '-T', '-', ...args]);
    onTestFinished(() => void child.kill());
    return child;
  };
  const put = curl(url('put', 'time=auto'));
  const post = curl('-X', 'POST', url('post', 'message_field=m'));
  put.stdin.write('2025-03-14 06:00:00 failed\n\tat ');
  post.stdin.write('[{"m":"a"},{"m":');
  await holds('put', ['2025-03-14 06:00:00 failed']);
  await holds('post', ['a']);
  await sleep(1100);
  post.stdin.end('"b"}]\noops');
  expect(JSON.parse(await text(post.stdout))).toMatchObject({ accepted: 3, marked: 1, marks: [{ line: 2 }] });
  await holds('post', ['a', 'b', 'oops']);

  put.stdin.write('main\nhalf');
  await holds('put', ['2025-03-14 06:00:00 failed', '\tat main']);
  put.kill();
  await once(put, 'exit');
  await holds('put', ['2025-03-14 06:00:00 failed', '\tat main', 'half']);
  const [, continued, half] = await records('put');
  expect(continued).toMatchObject({ timestamp_unix_nanos: '1741932000000000000' });
  expect(JSON.stringify(half)).toContain('broke off');
});

it('stores a slow chunked POST whole or not at all', async () => {
  const { records, holds, open } = await start();
  const [broken, whole] = [open('broken', 'POST'), open('whole', 'POST')];
  broken.sender.setHeader('expect', '100-continue');
  for (const { sender } of [broken, whole]) sender.write('a\n');
  await sleep(5500);
  expect(await records('whole')).toEqual([]);
  broken.sender.destroy();
  whole.sender.end('b\n');
  await holds('whole', ['a', 'b']);
  expect(await records('broken')).toEqual([]);
});

it('stores a chunked POST as it comes once it has outlasted the time for a body', async () => {
  const { holds, open } = await start('--ingest-receive-timeout-ms=1s');
  open('endless', 'POST').sender.write('a\n');
  // After a minute the default would store it too.
  await holds('endless', ['a'], { timeout: 55_000 });
});

it('takes streams beyond every limit of memory, and says what is stored when one fails', async () => {
  const { url, records, holds, open, stop } = await start(
    '--ingest-body-bytes=200KiB',
    '--ingest-in-flight-bytes=200KiB',
    '--limits-record-bytes=32KiB',
  );
  const put = (topic: string, body: string | Uint8Array, query = '') =>
    checkedFetch(url(topic, query), { method: 'PUT', body });
  const idle = open('idle');
  idle.sender.write('one\ntwo\n');
  const lines = Array.from({ length: 600 }, (_, index) => String(index).padEnd(1000, '.'));
  const plain = Buffer.from(lines.join('\n'));
  const wrapped = Buffer.from(`\ufeff${JSON.stringify({ list: lines.map((m) => ({ m })) })}`, 'utf16le');
  await Promise.all(
    [plain, gzipSync(plain), compressZstd(plain), wrapped].map(async (body, index) => {
      const query = body === wrapped ? 'records_field=list&message_field=m' : '';
      expect((await put(`big${index}`, body, query)).body).toEqual({ accepted: 600, rejected: 0, problems: [] });
      await holds(`big${index}`, lines);
    }),
  );

  const ordinary = open('ordinary', 'POST');
  ordinary.sender.write(plain);
  ordinary.sender.end();
  expect([(await ordinary.answer).status, await records('ordinary')]).toEqual([413, []]);

  expect((await put('long', `${'x'.repeat(40_000)}\nb`)).body).toMatchObject({
    accepted: 2,
    marks: [{ kind: 'size' }],
  });
  const failure = (status: number, accepted: string, lines: string) => ({
    status,
    body: { error: { facts: { accepted, lines } } },
  });
  expect(await put('endless', `a\n${'x'.repeat(210_000)}`)).toMatchObject(failure(413, '2', '1'));
  expect(await put('cut', gzipSync('a\nb\n').subarray(0, -4))).toMatchObject(failure(400, '2', '2'));

  await holds('idle', ['one', 'two']);
  const stopped = stop();
  expect(await idle.answer).toMatchObject(failure(503, '2', '2'));
  await stopped;
});

it("leaves connections to other senders, follows the topic's time setting, and reports marks", async () => {
  const { api, url, records, holds, open, metrics } = await start('--ingest-connections=8');
  const post = (to: string, body: string | Buffer) =>
    fetch(to, { method: 'POST', body, headers: { 'content-type': 'application/json' } });
  for (let count = 0; count < 4; count += 1) open('idle').sender.write('x\n');
  await holds('idle', ['x', 'x', 'x', 'x']);
  expect((await checkedFetch(url('idle'), { method: 'PUT', body: 'y' })).status).toBe(429);

  await (await post(`${api}/v1/topics`, '{"name":"timed","time":"auto","time_zone":"+01:00"}')).text();
  for (const query of ['', 'time_zone=+02:00', 'time=none'])
    await checkedFetch(url('timed', query), { method: 'POST', body: '2025-03-14 07:00:00 paid' });
  const [ofTopic, ofRequest, without] = await records('timed');
  expect([ofTopic, ofRequest]).toMatchObject([
    { timestamp_unix_nanos: '1741932000000000000' },
    { timestamp_unix_nanos: '1741928400000000000' },
  ]);
  expect(without).not.toHaveProperty('timestamp_unix_nanos');

  const { status, headers } = await post(`${api}/loki/api/v1/push`, '{"streams":[{"values":[["früh","x"]]}]}');
  expect([status, headers.get('x-logboom-marked'), headers.get('x-logboom-mark')]).toEqual([
    204,
    '1',
    expect.stringContaining('"fr?h"'),
  ]);
  const otlp = await post(`${api}/v1/logs`, '{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"timeUnixNano":5}]}]}]}');
  expect(await otlp.text()).toMatch(/"rejectedLogRecords":"0".*before 1980/);
  expect((await metrics()).match(/^logboom_ingest_marked_records_total.*kind="time".* 1$/gm)).toHaveLength(2);

  const body = Buffer.concat([Buffer.from('ElfFile\0'), Buffer.alloc(600)]);
  for (const sent of [body, gzipSync(body)])
    expect(JSON.stringify(await checkedFetch(url('files'), { method: 'POST', body: sent }))).toMatch(/415.*event log/i);
  expect((await checkedFetch(url('files', 'binary=true'), { method: 'POST', body })).body).toMatchObject({
    accepted: 1,
  });
});

it('unpacks the streams of other topics while those of one wait for its rate limit', async () => {
  const { node, open, records } = await start();
  await node.api.call('CreateTopic', { name: 'slow', config: { rateLimit: 100 } }, {});
  const slowed = Array.from({ length: 8 }, () => open('slow'));
  for (const { sender } of slowed) sender.write(gzipSync('a\n'));
  await expect.poll(async () => (await records('slow')).length).toBe(8);
  for (const { sender } of slowed) sender.write(gzipSync(`${'x'.repeat(100_000)}\n`));
  await expect.poll(async () => (await records('slow')).length).toBeGreaterThan(8);

  const sendOther = async (): Promise<unknown> => {
    const { sender, answer } = open('other');
    const before = (await records('other')).length;
    sender.write(gzipSync('b\n'));
    // Only a body that is still open counts as a stream.
    let isAnswered = false;
    void answer.then(() => (isAnswered = true));
    await expect.poll(async () => isAnswered || (await records('other')).length > before).toBe(true);
    sender.end();
    return (await answer).status;
  };
  await expect.poll(sendOther).toBe(200);
  await node.api.call('UpdateTopic', { name: 'slow', rateLimit: 0 }, {});
  for (const { sender } of slowed) sender.end();
  for (const { answer } of slowed) expect(await answer).toMatchObject({ status: 200, body: { accepted: 2 } });
});

it('unpacks no more than 32 streams at a time, however many topics are slowed', async () => {
  const { node, open, records } = await start();
  const holdsCount = (name: string, count: number) =>
    expect.poll(async () => (await records(name)).length, { timeout: 20_000 }).toBe(count);
  for (const name of ['a', 'b', 'c', 'd']) {
    await node.api.call('CreateTopic', { name, config: { rateLimit: 1000 } }, {});
    const streams = Array.from({ length: 8 }, () => open(name));
    for (const { sender } of streams) sender.write(gzipSync('a\n'));
    await holdsCount(name, 8);
    for (const { sender } of streams) sender.write(gzipSync(`${'x'.repeat(100_000)}\n`));
    await holdsCount(name, 16);
  }
  const { sender, answer } = open('other');
  sender.write(gzipSync('b\n'));
  expect(await answer).toMatchObject({ status: 429 });
}, 60_000);
