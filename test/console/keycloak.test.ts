/** Sign-in with Keycloak, on loopback and without clustering. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { runHere } from '../cli/command-runner.js';
import { freePorts } from '../integration/support/free-ports.js';
import { installedProgram } from '../integration/support/installed-program.js';
import { Program, smallJvm } from '../integration/third-party/kafka/programs.js';
import { login } from '../services/access/sign-in/support.js';
import { tokensFileOf } from '../support/secured-node.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { button, linesOf } from './explore-page.js';
import { useBrowser, useNode } from './support.js';

const archives = installedProgram('keycloak');
const open = useBrowser();
const node = useNode();
const startMs = 300_000;

function realmFor(url: string): object {
  const groups = {
    name: 'groups',
    protocol: 'openid-connect',
    protocolMapper: 'oidc-group-membership-mapper',
    config: { 'claim.name': 'groups', 'full.path': 'false', 'id.token.claim': 'true' },
  };
  const person = { username: 'dev', email: 'dev@example.com', emailVerified: true, firstName: 'A', lastName: 'B' };
  return {
    realm: 'staff',
    enabled: true,
    revokeRefreshToken: true,
    groups: [{ name: 'developers' }],
    users: [
      { ...person, enabled: true, groups: ['developers'], credentials: [{ type: 'password', value: 'dev-secret' }] },
    ],
    clients: [
      {
        clientId: 'logboom',
        secret: 'client-secret',
        redirectUris: [`${url}/v1/sign-in/callback`],
        protocolMappers: [groups],
      },
    ],
  };
}

/** Returns the issuer. */
async function startKeycloak(url: string): Promise<string> {
  const [home, port] = [await temporaryDirectory(), await freePorts(1)];
  execFileSync('tar', ['-xzf', path.join(archives, readdirSync(archives)[0]!), '--strip-components=1', '-C', home]);
  mkdirSync(path.join(home, 'data/import'), { recursive: true });
  writeFileSync(path.join(home, 'data/import/staff-realm.json'), JSON.stringify(realmFor(url)));
  const flags = ['--import-realm', '--cache=local', '--http-host=127.0.0.1', `--http-port=${port}`];
  const program = new Program([path.join(home, 'bin/kc.sh'), 'start-dev', ...flags], {
    JAVA_OPTS: [...smallJvm, '-Xmx768m'].join(' '),
    QUARKUS_ANALYTICS_DISABLED: 'true',
  });
  const issuer = `http://127.0.0.1:${port}/realms/staff`;
  await Promise.race([
    expect.poll(async () => (await fetch(issuer)).status, { timeout: startMs, interval: 1000 }).toBe(200),
    program.exited.then(() => Promise.reject(new Error(`Keycloak has exited: ${program.lines.join('\n')}`))),
  ]);
  return issuer;
}

test.runIf(archives !== '')(
  'sign-ins are renewed until Keycloak ends its session',
  { timeout: 2 * startMs },
  async () => {
    const { url, port, directory } = node;
    const issuer = await startKeycloak(url);
    const [tokensFile, clientSecretFile] = [path.join(directory, 'tokens.json'), path.join(directory, 'secret')];
    writeFileSync(tokensFile, tokensFileOf({ ops: { token: 'ops-secret', cluster: ['access'] } }));
    writeFileSync(clientSecretFile, 'client-secret');
    for (const topic of ['web', 'billing']) await node.call(`/v1/topics/${topic}/records`, `line of ${topic}`);
    await node.kill();
    const oidc = { issuer, clientId: 'logboom', clientSecretFile, consoleUrls: [url], tokenLifetimeMs: '6s' };
    await node.start({ security: { tokensFile }, oidc });
    const run = (line: string, env = {}) => runHere([...line.split(' '), '--address', String(port)], { env });
    expect(
      (await run('role set readers --group developers --grant read:web', { LOGBOOM_TOKEN: 'ops-secret' })).code,
    ).toBe(0);

    const page = await open(`${url}/#/explore?q=line`);
    await button(page, 'Continue with single sign-on').click();
    await page.locator('#username').fill('dev');
    await page.locator('#password').fill('dev-secret');
    await page.keyboard.press('Enter');
    await expect.poll(() => linesOf(page)).toEqual(['line of web']);

    const other = await page.context().newPage();
    const { text } = await login(url, { SSH_CONNECTION: '1' }, async (link) => {
      await other.goto(link);
      return `${await other.locator('pre').textContent()}\n`;
    });
    expect(text).toContain('as dev@example.com\nroles: readers');
    const tokens = new Set<string>();
    await expect
      .poll(async () => tokens.add((await run('whoami --print-token')).text).size, { interval: 1000 })
      .toBe(3);
    expect((await run('read web')).text).toContain('line of web');
    await page.reload();
    await expect.poll(() => linesOf(page)).toEqual(['line of web']);

    await other.goto(`${issuer}/protocol/openid-connect/logout`);
    await other.locator('#kc-logout').click();
    await page.getByText('the provider refused (invalid_grant').waitFor();
  },
);
