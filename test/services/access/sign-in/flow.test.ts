/** Sign-in over plain HTTP: what is refused, and how a sign-in is renewed. */
import { writeFile } from 'node:fs/promises';
import path from 'node:path';
import { decodeJwt, UnsecuredJWT } from 'jose';
import { expect, test } from 'vitest';
import { nodeClock } from '../../../../src/lib/platform/node-clock.js';
import { loadConfiguration } from '../../../../src/node/index.js';
import { groupsIn, nameIn } from '../../../../src/services/access/sign-in/claims.js';
import { Provider } from '../../../../src/services/access/sign-in/provider.js';
import { freeDevPorts } from '../../../integration/support/free-ports.js';
import { TestAuthority } from '../../../support/certificates.js';
import { eventually } from '../../../support/patience.js';
import { filesHolding } from '../../../support/purge/files-holding.js';
import { SkippingClock } from '../../../support/skipping-clock.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { checkedFetch } from '../../protocols/http/openapi.js';
import { KafkaClient } from '../../protocols/kafka/support/kafka-client.js';
import { logIn } from '../../protocols/postgres/support/client.js';
import { newKey, TestProvider, type TokenAnswer } from './provider.js';
import { addRoleAndRecords, administer, consoleUrlAt, startSignInNode, statusOfRead } from './support.js';

type Answer = Record<'url' | 'flow_token' | 'token' | 'renewal_token', string>;

/** This address stands for a load balancer. Nothing connects to it. */
const consoleUrl = 'https://logs.test';

const refusal = (cause: string, text = '') => ({
  error: { reason: 'SIGN_IN_REFUSED', facts: { cause }, message: expect.stringContaining(text) as string },
});
const unavailable = { error: { reason: 'SIGN_IN_UNAVAILABLE', retryable: true } };
const admitted = { name: 'dev@example.com', roles: ['readers'] };

async function startCluster(count = 1) {
  const ports = await Promise.all(Array.from({ length: count }, freeDevPorts));
  const urls = ports.map(consoleUrlAt);
  const provider = await TestProvider.start([consoleUrl]);
  const clock = new SkippingClock();
  const listed = ports.map((port, index) => `${index + 1}@127.0.0.1:${port + 2}`).join(',');
  const flags = [
    ...provider.flags,
    ...(count > 1 ? [`--cluster-nodes=${listed}`, '--kafka-enabled', '--postgres-enabled'] : []),
  ];
  // Nodes start, and tokens work, without the provider.
  provider.outage = '/';
  const nodes = await Promise.all(
    ports.map((port, at) => startSignInNode(port, [...flags, `--node-id=${at + 1}`], clock)),
  );
  const node = nodes[0]!;
  await addRoleAndRecords(node);
  let turn = 0;
  // Each step goes to the next node.
  const step = async (name: string, fields: object = {}): Promise<Answer> => {
    const init = { method: 'POST', body: JSON.stringify({ console_url: consoleUrl, ...fields }) };
    return (await checkedFetch(`${urls[turn++ % urls.length]}/v1/sign-in/${name}`, init)).body as Answer;
  };
  expect(await step('start')).toMatchObject(unavailable);
  provider.outage = undefined;
  const authorize = async () => {
    const started = await step('start');
    return { flow_token: started.flow_token, response: await provider.visit(started.url) };
  };
  return {
    ...{ provider, node, nodes, urls, step, authorize },
    signIn: async () => step('finish', await authorize()),
    renew: (session: Answer) => step('renew', { renewal_token: session.renewal_token }),
    read: ({ token }: Answer, topic?: string) => statusOfRead(urls[0]!, token, topic),
    passMinutes: (minutes: number) => (clock.nowMs += minutes * 60_000),
    audited: async () =>
      (await administer(node, 'read logboom.audit -o raw'))
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line) as Record<string, string>)
        .filter(({ action = '' }) => /sign-(in|out)$/.test(action))
        .map(({ action, reason, token }) => `${action} ${reason ?? token}`),
  };
}

test('only a fresh, signed answer to this very flow signs a person in', async () => {
  const { provider, step, authorize, signIn, read, audited } = await startCluster();
  let earlier: string | undefined;
  provider.alter = (answer) => ({ id_token: (earlier ??= answer.id_token) });
  const used = await authorize();
  const session = await step('finish', used);
  expect(session).toMatchObject(admitted);
  expect([await read(session), await read(session, 'billing')]).toEqual([200, 403]);
  for (const token of [earlier!, session.renewal_token]) expect(await read({ ...session, token })).toBe(401);
  expect(await step('finish', used)).toMatchObject(refusal('provider', 'invalid_grant'));

  const oldKey = provider.key;
  provider.rotateKey();
  for (const [text, alter] of [
    ['"nonce"', () => ({ id_token: earlier })],
    ['"exp"', provider.withClaims({ exp: Math.floor(Date.now() / 1000) - 600 })],
    ['"aud"', provider.withClaims({ aud: 'another-client' })],
    ['"iss"', provider.withClaims({ iss: 'https://other.test' })],
    ['"sub"', provider.withClaims({ sub: 'not-the-one-of-userinfo' })],
    ['signature', provider.withClaims({}, { ...newKey(), kid: provider.key.kid! })],
    ['no applicable key', provider.withClaims({}, oldKey)],
    ['"alg"', (answer: TokenAnswer) => ({ id_token: new UnsecuredJWT(decodeJwt(answer.id_token!)).encode() })],
    ['id_token', () => ({ id_token: undefined })],
  ] as const) {
    provider.alter = alter;
    expect(await signIn()).toMatchObject(refusal('invalid-response', text));
  }
  provider.alter = undefined;

  const [mine, other] = [await authorize(), await authorize()];
  const finishWith = (name: string, value = new URLSearchParams(other.response).get(name)!) => {
    const response = new URLSearchParams(mine.response);
    response.set(name, value);
    return step('finish', { ...mine, response: response.toString() });
  };
  expect(await finishWith('state')).toMatchObject(refusal('state'));
  expect(await finishWith('code')).toMatchObject(refusal('provider', 'invalid_grant'));
  expect(await finishWith('iss', 'https://other.test')).toMatchObject(refusal('invalid-response', '"iss"'));
  expect(await finishWith('error', 'access_denied')).toMatchObject(refusal('provider', 'access_denied'));
  expect(await step('renew', { renewal_token: 'made.up' })).toMatchObject(refusal('ended'));
  expect(await audited()).toEqual(['sign-in user=dev@example.com']);
  expect(await step('finish', mine)).toMatchObject(admitted);

  provider.groups.set('dev', ['sales']);
  expect(await signIn()).toMatchObject(refusal('no-role', 'none of your groups (sales) has a role'));
  await expect.poll(audited).toContain('refuse-sign-in no-role');
  provider.alter = provider.withClaims({ _claim_names: { groups: 'src1' } });
  expect(await signIn()).toMatchObject(refusal('too-many-groups', 'app roles'));
  provider.alter = provider.withClaims({ groups: ['developers'] });
  expect(await signIn()).toMatchObject(admitted);
});

test('a browser signs in only from the console, and gets its secrets only as cookies', async () => {
  const { provider, urls, step, authorize } = await startCluster();
  const post = async (name: string, cookie: string, fields = {}, origin = consoleUrl) => {
    const headers = { origin, cookie: cookie.replace(/;.*/, ''), 'sec-fetch-site': 'same-origin' };
    const body = JSON.stringify({ console_url: consoleUrl, ...fields });
    const response = await fetch(`${urls[0]}/v1/sign-in/${name}`, { method: 'POST', headers, body });
    return { body: (await response.json()) as Answer, cookie: response.headers.getSetCookie().at(-1) ?? '' };
  };
  for (const elsewhere of ['https://other.test', `${consoleUrl}.other.test`, `${consoleUrl}/path`, urls[0]])
    expect(await step('start', { console_url: elsewhere })).toMatchObject({ error: { reason: 'INVALID_ARGUMENT' } });
  const callback = await fetch(`${urls[0]}/v1/sign-in/callback?return=//other.test`, { redirect: 'manual' });
  expect(callback.headers.get('location')).toBe('../../#/sign-in?return=%2F%2Fother.test');

  const started = await post('start', '');
  expect(Object.keys(started.body)).toEqual(['url']);
  const response = await provider.visit(started.body.url);
  expect((await post('finish', '', { response })).body).toMatchObject(refusal('state'));
  expect((await post('finish', '', await authorize())).body).toMatchObject(refusal('state'));
  const { body, cookie } = await post('finish', started.cookie, { response });
  expect(body).toMatchObject(admitted);
  expect(body).not.toHaveProperty('renewal_token');
  expect(cookie).toMatch(/^__Host-\S+; Path=\/; HttpOnly; SameSite=Strict; Secure$/);
  for (const name of ['start', 'finish', 'renew', 'end'])
    for (const origin of ['https://other.test', 'http://logs.test', 'null'])
      expect(await post(name, cookie, {}, origin)).toMatchObject({
        body: { error: { reason: 'PERMISSION_DENIED' } },
        cookie: '',
      });
  expect((await fetch(`${urls[0]}/v1/topics`, { headers: { cookie } })).status).toBe(401);
  expect((await post('renew', cookie)).body.token).toBe(body.token);
  expect((await post('end', cookie)).cookie).toContain('Max-Age=0');
  expect(await statusOfRead(urls[0]!, body.token)).toBe(401);
});

test('a renewal survives a lost answer and an outage, stores no secret, and detects a replay', async () => {
  const { provider, node, signIn, renew, read, passMinutes, audited } = await startCluster();
  const first = await signIn();
  passMinutes(8);
  const second = await renew(first);
  expect(second.token).not.toBe(first.token);
  expect(await renew(first)).toEqual(second);
  expect([await read(first), await read(second)]).toEqual([200, 200]);

  // The provider has rotated its refresh token when this request fails.
  provider.outage = '/me';
  passMinutes(8);
  expect(await renew(second)).toMatchObject({ token: second.token, renew_in_ms: 10_000 });
  expect([await read(first), await read(second)]).toEqual([401, 200]);
  provider.outage = '/';
  provider.outageStatus = 403;
  passMinutes(8);
  expect(await renew(second)).toMatchObject(unavailable);
  provider.outage = undefined;
  const third = await renew(second);
  expect(await read(third)).toBe(200);

  expect(await filesHolding(node.directory, 'dev@example.com')).not.toEqual([]);
  for (const secret of [provider.refreshTokens.at(-1)!, third.token, ...third.renewal_token.split('.')])
    expect(await filesHolding(node.directory, secret)).toEqual([]);

  passMinutes(2);
  expect(await renew(second)).toMatchObject(refusal('replay'));
  expect(await renew(third)).toMatchObject(refusal('ended'));
  expect(await read(third)).toBe(401);
  await expect.poll(audited).toContain('sign-out replay');
});

test('a sign-in follows the provider, with and without a refresh token, up to its maximum age', async () => {
  const { provider, node, signIn, renew, read, passMinutes } = await startCluster();
  await administer(node, 'role set accountants --group finance --grant read:billing');
  const renewedWith = async (groups: string[] | undefined, minutes = 8): Promise<Answer> => {
    provider.groups.set('dev', ['developers']);
    const session = await signIn();
    if (groups) provider.groups.set('dev', groups);
    else provider.groups.delete('dev');
    passMinutes(minutes);
    return renew(session);
  };
  for (const [minutesMax, alter] of [
    [720, undefined],
    [60, () => ({ refresh_token: undefined })],
  ] as const) {
    provider.alter = alter;
    const moved = await renewedWith(['finance']);
    expect([await read(moved), await read(moved, 'billing')]).toEqual([403, 200]);
    await expect
      .poll(() => administer(node, 'read logboom.audit -o raw'))
      .toContain('"from":["readers"],"to":["accountants"]');
    expect(await renewedWith([])).toMatchObject(refusal('no-role', 'no groups'));
    expect(await renewedWith(undefined)).toMatchObject(refusal('provider'));
    const last = await renewedWith(['developers'], minutesMax - 1);
    expect(last).toMatchObject({ expires_in_ms: 60_000 });
    passMinutes(1);
    expect(await renew(last)).toMatchObject(refusal('ended'));
    expect(await read(last)).toBe(401);
  }

  const minutesOf = (renew_in_ms: number, expires_in_ms: number, ends_in_ms: number) =>
    Object.fromEntries(
      Object.entries({ renew_in_ms, expires_in_ms, ends_in_ms }).map(([name, n]) => [name, n * 60_000]),
    );
  const expiringIn = (minutes: number) => (provider.alter = () => ({ refresh_expires_in: minutes * 60 }));
  expiringIn(30);
  let session = await signIn();
  expect(session).toMatchObject(minutesOf(7.5, 15, 30));
  passMinutes(20);
  expect((session = await renew(session))).toMatchObject(minutesOf(7.5, 15, 30));
  expiringIn(4);
  passMinutes(8);
  expect((session = await renew(session))).toMatchObject(minutesOf(2, 4, 4));
  expiringIn(0);
  passMinutes(2);
  expect(await renew(session)).toMatchObject(minutesOf(7.5, 15, 690));
});

test('a sign-in holds on every node and protocol, through a failover, until an administrator ends it', async () => {
  const { provider, nodes, urls, signIn, renew, passMinutes } = await startCluster(3);
  const expectReads = ({ token }: Answer, status: number) =>
    eventually(async () => {
      for (const url of urls) expect(await statusOfRead(url, token)).toBe(status);
    });
  const first = await signIn();
  await expectReads(first, 200);
  passMinutes(8);
  const renewed = (session: Answer) =>
    eventually(async () => {
      const answer = await renew(session);
      expect(answer).toHaveProperty('renewal_token');
      return answer;
    });
  const [second, ...others] = await Promise.all([renewed(first), renewed(first), renewed(first)]);
  expect(others).toEqual([second, second]);
  expect(provider.refreshTokens).toHaveLength(2);

  const leader = await eventually(async () => {
    const context = { authorization: 'Bearer ops-secret', signal: new AbortController().signal };
    const { leaders } = await nodes[0]!.node.api.call('DescribeCluster', {}, context);
    const id = leaders.find(({ partition }) => partition === 1)!.node;
    expect(id).toBeGreaterThan(0);
    return id - 1;
  });
  urls.splice(leader, 1);
  await nodes.splice(leader, 1)[0]!.stop();
  await expectReads(second, 200);
  passMinutes(8);
  const third = await renewed(second);
  await expectReads(third, 200);
  const { kafka, postgres } = nodes[1]!.node.addresses;
  const [consumer, psql] = [await KafkaClient.connect(kafka, third.token), await logIn(postgres, third.token)];

  await administer(nodes[0]!, 'user sign-out dev@example.com');
  await consumer.closed;
  expect((await psql.ask()).at(-1)).toBe('end');
  await expectReads(third, 401);
  expect(await renew(third)).toMatchObject(refusal('ended'));
});

test('the settings must be whole and secure, and may name a private CA', async () => {
  const authority = new TestAuthority();
  const { flags, issuer } = await TestProvider.start([consoleUrl], authority.issue('id', { hosts: ['127.0.0.1'] }));
  const load = (...given: string[]) => loadConfiguration({ flags: ['--api-enabled', ...given] }).configuration.oidc;
  expect(() => load(...flags)).toThrow('also needs security.tokensFile');
  flags.push('--security-tokens-file=tokens');
  expect(() => load(...flags.slice(1), '--oidc-issuer=http://id.test')).toThrow('http is only for loopback');
  expect(() => load(...flags.filter((flag) => !flag.includes('prompt')), '--oidc-parameters=state=a')).toThrow(
    'must not set state',
  );
  const caFile = path.join(await temporaryDirectory(), 'ca.pem');
  const checks = { redirectUri: consoleUrl, state: 's', nonce: 'n', verifier: 'v' };
  const start = (...more: string[]) => new Provider(load(...flags, ...more), nodeClock).authorizationUrl(checks);
  await expect(start()).rejects.toThrow('check oidc.caFile');
  expect(() => start(`--oidc-ca-file=${caFile}`)).toThrow('oidc.caFile cannot be used');
  await writeFile(caFile, authority.certificate);
  expect(await start(`--oidc-ca-file=${caFile}`)).toContain(`${issuer}/auth?`);
});

test('claims may be nested, named by a URL, or single, and an unverified address names nobody', () => {
  expect(groupsIn({ realm_access: { roles: ['a', 1] } }, 'realm_access.roles')).toEqual(['a']);
  expect(groupsIn({ 'https://a.test/groups': 'a b' }, 'https://a.test/groups')).toEqual(['a b']);
  expect(groupsIn({ realm_access: null }, 'realm_access.roles')).toBeUndefined();
  for (const claim of ['email', 'preferred_username'])
    expect(nameIn({ [claim]: 'ops@example.com', email_verified: false }, claim)).toBeUndefined();
});
