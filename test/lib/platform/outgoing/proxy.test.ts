import { hash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openObjectStore, parseObjectStoreLocation } from '../../../../src/core/object-store/index.js';
import { JsonApi } from '../../../../src/lib/kubernetes/json-api.js';
import { nodeEnvironmentParts } from '../../../../src/lib/platform/node-environment.js';
import { Connections } from '../../../../src/lib/platform/outgoing/connections.js';
import { checkProxyVariables, proxyFor, proxyNote } from '../../../../src/lib/platform/outgoing/proxy-rule.js';
import { runHere } from '../../../cli/command-runner.js';
import { freePorts } from '../../../integration/support/free-ports.js';
import { noticeOf, receiversOf } from '../../../services/alerts/delivery/notices.js';
import { startWebhook } from '../../../services/alerts/delivery/webhook.js';
import { TestAuthority } from '../../../support/certificates.js';
import { stubProxyVariables, useProxy } from '../../../support/http-proxy.js';
import { MockGcs } from '../../../support/mock-gcs.js';
import { isSoak } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';

const on = { LOGBOOM_USE_PROXY: 'true', HTTPS_PROXY: 'http://tls.test:3128', HTTP_PROXY: 'plain.test:3128' };
const { signal } = new AbortController();
const named = (url: string, host: string): string => url.replace('127.0.0.1', host);
const post = (url: string, ...flags: string[]): Promise<unknown> =>
  receiversOf(`--alerts-webhook-urls=${url}`, ...flags)[0]!.send([noticeOf({})], signal);
const messageOf = (work: Promise<unknown>): Promise<string> => work.then(() => 'no error', String);

async function fileOf(text: string): Promise<string> {
  const file = path.join(await temporaryDirectory(), 'file');
  writeFileSync(file, text);
  return file;
}

test.each([
  ['https://a.test', '', 'http://tls.test:3128'],
  ['http://a.test', '', 'http://plain.test:3128'],
  ['https://a.test', '*', undefined],
  ['https://b.a.test.', 'x, A.test', undefined],
  ['https://a.test', '.a.test', undefined],
  ['https://b.a.test', '*.a.test', undefined],
  ['https://ba.test', 'a.test,,.', 'http://tls.test:3128'],
  ['https://a.test', 'a.test:443', undefined],
  ['https://a.test:9000', 'a.test:443', 'http://tls.test:3128'],
  ['https://10.1.2.3', '10.0.0.0/8', undefined],
  ['https://10.1.2.3:9000', '10.1.2.3:9000', undefined],
  ['https://11.1.2.3', '10.0.0.0/8,2.3,11.0.0.0/33,::/0', 'http://tls.test:3128'],
  ['https://[fd12::1]', 'fd12::/16', undefined],
  ['https://[fd12::1]', '[fd12:0::1]:443', undefined],
  ...['localhost', '127.0.0.2', '[::1]', '169.254.0.1', '[fd00:ec2::1]', 'metadata.google.internal'].map(
    (host) => [`http://${host}`, '', undefined] as const,
  ),
])('the rule sends %s with NO_PROXY=%j to %s', (url, NO_PROXY, origin) => {
  expect(proxyFor(new URL(url), { ...on, NO_PROXY })?.origin).toBe(origin);
});

test('a machine that only has HTTPS_PROXY connects directly, and a failure says how to change that', () => {
  const url = new URL('https://a.test');
  stubProxyVariables({ HTTPS_PROXY: 'socks5://what ever' });
  checkProxyVariables(process.env);
  expect(new Connections().agentFor(url)).not.toHaveProperty('proxy');
  expect(proxyNote(url)).toBe(' (HTTPS_PROXY is used only with LOGBOOM_USE_PROXY=true)');
  expect(proxyNote(new URL('http://a.test'))).toBe('');
});

test.each([
  [{ LOGBOOM_USE_PROXY: 'please' }, 'true or false'],
  [{ LOGBOOM_USE_PROXY: 'true' }, 'neither HTTPS_PROXY nor HTTP_PROXY'],
  [{ ...on, https_proxy: 'socks5://ops:secret@a.test' }, 'https_proxy must be'],
  [{ ...on, HTTP_PROXY: 'http://secret:1/2@a.test' }, 'HTTP_PROXY must be'],
])('a node refuses %j', async (env, text) => {
  const { code, errors } = await runHere(['server', '--config', path.join(await temporaryDirectory(), 'none')], {
    env,
  });
  expect([code, errors]).toEqual([2, expect.stringContaining(text)]);
  expect(errors).not.toContain('secret');
});

test('webhooks pass the proxy, with a given CA beside that of NODE_EXTRA_CA_CERTS', async () => {
  const proxy = await useProxy();
  const [own, company] = [new TestAuthority(), new TestAuthority('company')];
  const hosts = ['hook.test'];
  const hooks = await Promise.all([own, company, undefined].map((each) => startWebhook(each?.issue('a', { hosts }))));
  vi.stubEnv('NODE_EXTRA_CA_CERTS', await fileOf(company.certificate));
  const ca = `--alerts-ca-file=${await fileOf(own.certificate)}`;
  for (const hook of hooks) {
    await post(`${named(hook.url, 'hook.test')}/a?b`, ca);
    expect(hook.posts).toMatchObject([{ path: '/a?b', body: { status: 'firing' } }]);
    expect(hook.headers).not.toHaveProperty('proxy-authorization');
  }
  await post(hooks[2]!.url);
  expect(proxy.seen).toEqual(['CONNECT hook.test', 'CONNECT hook.test', 'POST hook.test']);

  const through = `(through the proxy ${proxy.origin})`;
  await expect(post(named(hooks[0]!.url, 'hook.test'))).rejects.toThrow(`into alerts.caFile ${through}`);
  await expect(post(named(hooks[0]!.url, 'other.test'), ca)).rejects.toThrow('for another host');
  hooks[2]!.answer = () => 503;
  await expect(post(named(hooks[2]!.url, 'hook.test'))).rejects.toThrow(through);
});

test("Google's store and its tokens pass the proxy, and the Kubernetes API does not", async () => {
  const [proxy, mock] = [await useProxy(), await MockGcs.start()];
  const key = { type: 'authorized_user', client_id: 'a', client_secret: 'b', refresh_token: 'refresh' };
  const file = await fileOf(JSON.stringify({ ...key, token_uri: named(mock.tokenUrl, 'tokens.test') }));
  const variables = { ...mock.variables, GOOGLE_APPLICATION_CREDENTIALS: file };
  const location = parseObjectStoreLocation('repository', named(mock.location('a'), 'store.test'), '/');
  const store = await openObjectStore(location, nodeEnvironmentParts, { gcs: { variables } });
  onTestFinished(() => store.close());
  await store.putIfAbsent('b', [Buffer.from('con'), Buffer.from('tent')]);
  expect(Buffer.from(await store.get('b', { bytesMax: 9 })).toString()).toBe('content');
  expect(proxy.seen).toEqual(expect.arrayContaining(['POST tokens.test', 'POST store.test', 'GET store.test']));

  // The socket does not exist, so only the proxy could answer.
  const api = new JsonApi(() => ({ url: new URL('http://api.test'), socketPath: `${file}.sock` }));
  await expect(api.get('/', signal)).rejects.toThrow('ENOENT');
});

test.each(['sts', 'sso'])('the AWS SDK asks %s for credentials through the proxy', async (service) => {
  const [proxy, home, url] = [await useProxy(), await temporaryDirectory(), `http://aws.test:${await freePorts(1)}`];
  mkdirSync(path.join(home, '.aws/sso/cache'), { recursive: true });
  const token = path.join(home, '.aws/sso/cache', `${hash('sha1', url)}.json`);
  writeFileSync(token, JSON.stringify({ accessToken: 'a', expiresAt: '2100-01-01T00:00:00Z' }));
  const profile =
    service === 'sts'
      ? `role_arn=arn:aws:iam::123456789012:role/a\nweb_identity_token_file=${token}`
      : `sso_start_url=${url}\nsso_region=us-east-1\nsso_account_id=1\nsso_role_name=a`;
  writeFileSync(path.join(home, '.aws/config'), `[default]\n${profile}\n`);
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) vi.stubEnv(name, undefined);
  const variables = { HOME: home, AWS_ENDPOINT_URL: url, AWS_MAX_ATTEMPTS: '1', AWS_EC2_METADATA_DISABLED: 'true' };
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  const location = parseObjectStoreLocation('repository', `s3://bucket?endpoint=${url.replace('aws', 's3')}`, '/');
  await expect(
    openObjectStore(location, nodeEnvironmentParts, { s3: { limits: { attemptsMax: 1 } } }),
  ).rejects.toThrow();
  expect(proxy.seen).toContain(`${service === 'sts' ? 'POST' : 'GET'} aws.test`);
});

test('each client names a proxy that fails, and never its password', async () => {
  const proxy = await useProxy();
  const port = await freePorts(1);
  const env = { XDG_STATE_HOME: await temporaryDirectory() };
  const open = (url: string): Promise<unknown> => {
    const limits = { attemptsMax: 1 };
    return openObjectStore(parseObjectStoreLocation('repository', url, '/'), nodeEnvironmentParts, {
      s3: { limits, client: { credentials: { accessKeyId: 'key', secretAccessKey: 'key' } } },
      azure: { limits, variables: { AZURE_STORAGE_KEY: 'a2V5' } },
    });
  };
  const expectAll = async (scheme: string, text: string): Promise<void> => {
    const url = `${scheme}://a.test:${port}`;
    const messages = await Promise.all([
      ...[post(url), open(`s3://bucket?endpoint=${url}`), open(`azure://account/box?endpoint=${url}`)].map(messageOf),
      ...(scheme === 'https' ? [runHere(['login', url, '--no-browser'], { env }).then(({ errors }) => errors)] : []),
    ]);
    for (const message of messages) {
      expect(message).toContain(text);
      expect(message).not.toMatch(/cret|wrong/);
    }
  };
  await expectAll('http', `(through the proxy ${proxy.origin})`);
  proxy.refusal = 403;
  await expectAll('https', `the proxy ${proxy.origin} answered 403 Forbidden for a.test:${port}`);
  proxy.refusal = 'silence';
  if (isSoak) await expectAll('https', `the proxy ${proxy.origin} failed (no connection in time)`);
  vi.stubEnv('HTTPS_PROXY', proxy.url.replace('se%2F', 'wrong'));
  await expectAll('https', 'check the user and the password in HTTPS_PROXY');
  for (const scheme of ['http', 'https']) {
    vi.stubEnv(`${scheme}_proxy`, `ops:secret@127.0.0.1:${port}`);
    await expectAll(scheme, `the proxy http://127.0.0.1:${port} failed (ECONNREFUSED)`);
  }
});
