import { writeFile } from 'node:fs/promises';
import path from 'node:path';
import { expect, test } from 'vitest';
import { freePorts } from '../../../integration/support/free-ports.js';
import { TestAuthority } from '../../../support/certificates.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { noticeOf, receiversOf } from './notices.js';
import { startWebhook } from './webhook.js';

const { signal } = new AbortController();
const send = (...flags: string[]): Promise<void> => receiversOf(...flags)[0]!.send([noticeOf()], signal);

async function fileWith(content: string): Promise<string> {
  const file = path.join(await temporaryDirectory(), 'file');
  await writeFile(file, content);
  return file;
}

test('a webhook gets each alert as a group of its own, with its lines as they are', async () => {
  const { url, posts } = await startWebhook();
  const [receiver] = receiversOf(`--alerts-webhook-urls=${url}/hook?key=s3cret`);
  const samples = ['{{ $value }}', '\u001b[2J"'].map((line) => ({
    topic: 'web',
    shard: 0,
    seq: 0,
    timeUnixMs: 0,
    line,
  }));
  await receiver!.send([noticeOf({ samples, annotations: { summary: 'down' } })], signal);
  await receiver!.send([noticeOf({ state: 'resolved', endsUnixMs: 2000 })], signal);
  const labels = { alertname: 'Panic', cluster: 'eu' };
  const annotations = { summary: 'down', value: '3', log_lines: '{{ $value }}\n\u001b[2J"' };
  const groupKey = '{}:{alertname="Panic", cluster="eu"}';
  expect(posts[0]).toEqual({
    path: '/hook?key=s3cret',
    body: {
      ...{ version: '4', groupKey, truncatedAlerts: 0, status: 'firing', receiver: 'logboom' },
      ...{ groupLabels: labels, commonLabels: labels, commonAnnotations: annotations },
      externalURL: 'https://logs.example.com',
      alerts: [
        {
          ...{ status: 'firing', labels, annotations, fingerprint: '00000000000000aa' },
          ...{ startsAt: '1970-01-01T00:00:01.000Z', endsAt: '0001-01-01T00:00:00Z' },
          generatorURL: 'https://logs.example.com/#/explore?q=%7Btopic%3D%22web%22%7D',
        },
      ],
    },
  });
  expect(posts[1]?.body).toMatchObject({
    groupKey,
    status: 'resolved',
    alerts: [{ endsAt: '1970-01-01T00:00:02.000Z' }],
  });
});

test('a webhook that takes few at a time gets each alert once', async () => {
  const webhook = await startWebhook();
  const [receiver] = receiversOf(`--alerts-webhook-urls=${webhook.url}`);
  const notices = [...'0123456789'].map((n) => noticeOf({ fingerprint: n, labels: { n } }));
  const taken: string[] = [];
  let room = 0;
  webhook.answer = ({ body }) => (room-- > 0 && taken.push(body.alerts[0]!.labels['n']!) ? 200 : 429);
  for (const isLast of [false, false, true]) {
    room = 4;
    const sent = receiver!.send(notices, signal);
    await (isLast ? sent : expect(sent).rejects.toThrow('429'));
  }
  expect(taken.sort().join('')).toBe('0123456789');
});

test('a webhook gets no alert twice when the batches change after a refusal, but gets its reminder', async () => {
  const webhook = await startWebhook();
  const [receiver] = receiversOf(`--alerts-webhook-urls=${webhook.url}`);
  const taken: string[] = [];
  const offer = (batch: string, refused = '', state = 'firing'): Promise<unknown> => {
    webhook.answer = ({ body }) => {
      const n = body.alerts[0]!.labels['n']!;
      return n !== refused && taken.push(n) ? 200 : 429;
    };
    const notices = [...batch].map((n) => noticeOf({ fingerprint: n, labels: { n }, state }));
    return receiver!.send(notices, signal).then(() => taken.splice(0).sort().join(''), String);
  };
  expect(await offer('abcd', 'd')).toContain('429');
  expect([await offer('de'), await offer('ab'), await offer('a')]).toEqual(['abcde', '', 'a']);
  // A firing that follows a resolution is news again.
  expect(await offer('cd', 'd', 'resolved')).toContain('429');
  expect(await offer('c')).toBe('cc');
});

test('names differ, stay the same in any order, and hold no secret', () => {
  const names = (urls: string[]): string[] =>
    receiversOf(`--alerts-webhook-urls=${urls.join()}`).map(({ name }) => name);
  const urls = ['http://127.0.0.1:1/s3cret', 'http://127.0.0.1:1/other', 'http://ann:s3cret@127.0.0.1:2'];
  expect(new Set(names(urls)).size).toBe(3);
  expect(names(urls.toReversed())).toEqual(names(urls).toReversed());
  expect(names(urls)[2]).toBe('webhook 127.0.0.1:2');
  expect(names(urls).join()).not.toContain('s3cret');
});

test.each(['/am', '/am/', '/am/api/v2/alerts'])('Alertmanager at %s', async (prefix) => {
  const { url, posts } = await startWebhook();
  await send(`--alerts-alertmanager-urls=${url}${prefix}`);
  expect(posts.map(({ path }) => path)).toEqual(['/am/api/v2/alerts']);
});

test('a secret is a token, or the password of the user in the URL, and goes only to its kind of receiver', async () => {
  const { url, posts } = await startWebhook();
  const secret = `--alerts-webhook-secret-file=${await fileWith('\ufeffs3:cret\r\n')}`;
  await send(`--alerts-webhook-urls=${url}`, secret);
  await send(`--alerts-webhook-urls=${url.replace('//', '//ann@')}`, secret);
  await send(`--alerts-webhook-urls=${url.replace('//', '//ann:a%40b@')}`);
  await send(`--alerts-alertmanager-urls=${url}`, secret);
  expect(posts.map(({ authorization }) => authorization)).toEqual([
    'Bearer s3:cret',
    `Basic ${btoa('ann:s3:cret')}`,
    `Basic ${btoa('ann:a@b')}`,
    undefined,
  ]);
});

test('headers go only to their kind of receiver, and a refusal without a tenant names the setting', async () => {
  const mimir = await startWebhook();
  mimir.answer = () => (mimir.headers['x-scope-orgid'] === 'shop' ? 200 : 401);
  const urls = `--alerts-alertmanager-urls=${mimir.url}`;
  await expect(send(urls, '--alerts-webhook-headers=X-Scope-OrgID=shop')).rejects.toThrow(
    'Mimir also needs X-Scope-OrgID in alerts.alertmanagerHeaders',
  );
  await send(urls, '--alerts-alertmanager-headers=X-Scope-OrgID=shop, Authorization=Key a==');
  expect(mimir.headers).toMatchObject({ authorization: 'Key a==', 'content-type': 'application/json' });
});

test.each([
  ['X-Key: s3cret', 'item 1 that is not NAME=VALUE'],
  ['A=b, X-Key=s3cret\r\nB: c', 'item 2 that is not NAME=VALUE'],
  ['Content-Length=1', 'sets the header Content-Length'],
  ['Authorization=s3cret', 'sets Authorization too'],
])('the headers %j are refused without being quoted', (headers, message) => {
  const configure = (): unknown =>
    receiversOf('--alerts-webhook-urls=http://ann@127.0.0.1:1', `--alerts-webhook-headers=${headers}`);
  expect(configure).toThrow(message);
  expect(configure).not.toThrow('s3cret');
});

test('a private CA is trusted only when it is configured', async () => {
  const authority = new TestAuthority();
  const { url, posts } = await startWebhook(authority.issue('hook', { hosts: ['127.0.0.1'] }));
  await expect(send(`--alerts-webhook-urls=${url}`)).rejects.toThrow('put its CA into alerts.caFile');
  await send(`--alerts-webhook-urls=${url}`, `--alerts-ca-file=${await fileWith(authority.certificate)}`);
  expect(posts).toHaveLength(1);
});

test.each([
  [307, 'it answered 307 Temporary Redirect; redirects are not followed, so put the final URL into alerts.webhookUrls'],
  [401, 'it answered 401 Unauthorized; check alerts.webhookSecretFile, and the user in alerts.webhookUrls'],
  [404, 'it answered 404 Not Found; check the path in alerts.webhookUrls'],
])('the answer %s fails the attempt', async (status, message) => {
  const webhook = await startWebhook();
  webhook.answer = () => status;
  await expect(send(`--alerts-webhook-urls=${webhook.url}/s3cret`)).rejects.toMatchObject({ message });
  expect(webhook.posts).toHaveLength(1);
});

test.each([
  [{ 'retry-after': '30' }, 30_000],
  [{ 'retry-after': 'Tue, 05 Jan 2021 10:02:00 GMT', date: 'Tue, 05 Jan 2021 10:00:00 GMT' }, 120_000],
  [{ 'retry-after': '999999999' }, 3_600_000],
  [{ 'retry-after': '-5' }, undefined],
  [{ 'retry-after': 'soon' }, undefined],
  [{}, undefined],
])('a 429 with %j asks for a pause of %s ms', async (responseHeaders, retryAfterMs) => {
  const { url } = Object.assign(await startWebhook(), { answer: () => 429, responseHeaders });
  await expect(send(`--alerts-webhook-urls=${url}`)).rejects.toMatchObject({ status: 429, retryAfterMs });
});

test('other failures say what to do', async () => {
  const webhook = await startWebhook();
  webhook.answer = () => undefined;
  const urls = `--alerts-webhook-urls=${webhook.url}`;
  await expect(send(urls, '--alerts-send-timeout-ms=100')).rejects.toThrow('did not answer within 100ms');
  await expect(send(urls.replace('http:', 'https:'))).rejects.toThrow('http or https');
  await expect(send(urls, `--alerts-webhook-secret-file=${await fileWith('')}`)).rejects.toThrow('is an empty file');
  await expect(send(`--alerts-webhook-urls=http://127.0.0.1:${await freePorts(1)}`)).rejects.toThrow(
    'check that it runs',
  );
});
