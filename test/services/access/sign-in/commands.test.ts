import { readdirSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { exitOf, runHere, runProcess, startProcess } from '../../../cli/command-runner.js';
import { freeDevPorts, freePorts } from '../../../integration/support/free-ports.js';
import { TestAuthority } from '../../../support/certificates.js';
import { eventually } from '../../../support/patience.js';
import { isSoak } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { TestProvider } from './provider.js';
import { addRoleAndRecords, administer, consoleUrlAt, login, startSignInNode, statusOfRead } from './support.js';

test('commands use and renew a sign-in made over SSH, for its cluster only', async () => {
  const port = await freeDevPorts();
  const url = consoleUrlAt(port);
  const provider = await TestProvider.start([url]);
  const node = await startSignInNode(port, [...provider.flags, '--oidc-token-lifetime-ms=8s']);
  await addRoleAndRecords(node);
  const env = { XDG_STATE_HOME: await temporaryDirectory(), LOGBOOM_ADDRESS: `127.0.0.1:${port}`, SSH_CONNECTION: '1' };
  const run = (line: string, more = {}) => runHere(line.split(' '), { env: { ...env, ...more } });
  const signIn = () => login(url, env, async (link) => `half a code\n${await provider.visit(link)}\n`);
  const freshToken = async () => (await run('whoami --print-token')).text.trim();
  expect((await run('read web')).errors).toContain('logboom login');
  expect((await run(`login ${url}`)).errors).toContain('not completed');
  expect((await run('login ftp://127.0.0.1')).code).toBe(2);

  const { text, errors } = await signIn();
  expect(errors).toContain('not the code of this sign-in');
  expect(text).toContain('as dev@example.com\nroles: readers\n');
  const directory = path.join(env.XDG_STATE_HOME, 'logboom/sign-ins');
  expect(readdirSync(directory).map((name) => statSync(path.join(directory, name)).mode & 0o777)).toEqual([
    0o600, 0o600,
  ]);
  expect((await run('read billing')).errors).toContain('PERMISSION_DENIED');
  expect((await run('topic list bill')).errors).toContain('that this token may see');
  expect((await run(`read web --address ${port},localhost:${port}`)).errors).toContain('TOKEN_MISSING');
  const elsewhere = await run('topic list', { LOGBOOM_ADDRESS: `127.0.0.1:${await freePorts(1)}` });
  expect(elsewhere.errors).toContain(
    `(UNREACHABLE)\nTo use your sign-in to ${url}/: export LOGBOOM_ADDRESS=${env.LOGBOOM_ADDRESS}\n`,
  );
  expect((await run('whoami', { LOGBOOM_TOKEN: 'ops-secret' })).text).toBe('using the token ops\n');

  const dashboards = path.join(env.XDG_STATE_HOME, 'dashboards.yaml');
  writeFileSync(dashboards, 'dashboards: [{ name: Team, panels: [{ title: All, topic: web }] }]');
  await administer(node, `dashboard apply ${dashboards}`);
  expect(await administer(node, 'owner change ops dev@example.com')).toMatch(/Team .* user=dev@example.com/);
  const twoGroups = await run('role set both --group a,b --grant read:web', { LOGBOOM_TOKEN: 'ops-secret' });
  expect(twoGroups.errors).toContain('repeat --group');

  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const printed = ['', ''];
  const tails = printed.map((_, index) =>
    runHere(['tail', 'web', '--from', '0', '-o', 'raw'], {
      env,
      signal: stop.signal,
      onOutput: (more) => (printed[index] += more),
    }),
  );
  await eventually(() => expect(printed).toEqual(Array(2).fill('line of web\n')));
  const token = await freshToken();
  expect(await statusOfRead(url, token)).toBe(200);
  await eventually(async () => expect(await statusOfRead(url, token)).toBe(401));
  await administer(node, 'append web', 'later\n');
  await eventually(() => expect(printed).toEqual(Array(2).fill('line of web\nlater\n')));
  expect((await runProcess(['read', 'web'], env)).text).toContain('later');
  stop.abort();
  expect(await Promise.all(tails)).toMatchObject([{ code: 0 }, { code: 0 }]);

  const last = await freshToken();
  expect((await run('logout')).text).toBe(`signed out of ${url}/\n`);
  expect(await statusOfRead(url, last)).toBe(401);
  expect(readdirSync(directory)).toEqual([]);
  await signIn();
  const follow = async (withdrawal: string, more = {}): Promise<string> => {
    let shown = '';
    const following = runHere(['query', '{topic="web"}', '-f'], {
      env: { ...env, ...more },
      onOutput: (text) => (shown += text),
    });
    await eventually(async () => {
      await administer(node, 'append web', 'followed\n');
      expect(shown).toContain('followed');
    });
    await administer(node, withdrawal);
    const { errors } = await following;
    expect(errors).not.toMatch(/Shard|--partial/);
    return errors;
  };
  const LOGBOOM_TOKEN = (await administer(node, 'token create script --grant read:web')).trim();
  expect(await follow('token revoke script', { LOGBOOM_TOKEN })).toContain('sign in with `logboom login URL`');
  expect(await follow('user sign-out dev@example.com')).toContain(`Sign in again: \`logboom login ${url}/\``);
  expect((await run('whoami')).errors).toContain(`Run \`logboom login ${url}/\``);
  await expect.poll(async () => (await run('read web')).errors, { interval: 500 }).toContain('the sign-in has ended');
  expect((await run('logout')).code).toBe(0);
  expect(readdirSync(directory)).toEqual([]);
});

test.runIf(isSoak)('a sign-in remembers its CA, and takes only its own response on the loopback port', async () => {
  const [port, directory, authority] = [await freeDevPorts(), await temporaryDirectory(), new TestAuthority()];
  const { certificate, key } = authority.issue('node', { hosts: ['127.0.0.1'] });
  for (const [name, text] of Object.entries({ certificate, key, ca: authority.certificate }))
    writeFileSync(path.join(directory, name), text);
  const url = consoleUrlAt(port).replace('http', 'https');
  const provider = await TestProvider.start([url]);
  const tls = ['certificate', 'key'].map((name) => `--tls-${name}-file=${directory}/${name}`);
  const node = await startSignInNode(port, [...provider.flags, ...tls]);
  const ca = `--tls-ca=${directory}/ca`;
  await eventually(() => administer(node, `role set readers --group developers --grant read:web ${ca}`));
  await administer(node, `append web ${ca}`, 'line of web\n');
  const env = { XDG_STATE_HOME: directory, BROWSER: 'true', SSH_CONNECTION: '' };
  expect((await runHere(['login', url], { env })).errors).toContain('needs --tls-ca');

  const child = startProcess(['login', url, ca], env);
  onTestFinished(() => void child.kill());
  const exited = exitOf(child);
  let shown = '';
  child.stderr?.on('data', (chunk: Buffer) => (shown += chunk.toString()));
  await eventually(() => expect(shown).toContain('Waiting for the browser'));
  const response = await provider.visit(/http\S+/.exec(shown)![0]);
  const listener = `http://127.0.0.1:${/state=cli\.(\d+)/.exec(response)![1]}`;
  expect((await fetch(`${listener}/?code=a&state=b`)).status).toBe(400);
  expect((await fetch(`${listener}/?${response}`)).status).toBe(200);
  expect((await exited).code).toBe(0);
  expect(shown).toContain(`export LOGBOOM_ADDRESS=127.0.0.1:${port}`);
  expect((await runHere(['read', 'web', '--address', String(port)], { env })).text).toContain('line of web');
  expect((await runHere(['logout'], { env })).code).toBe(0);
});
