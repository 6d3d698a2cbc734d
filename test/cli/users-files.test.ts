/** Configuration as it reaches a node in practice: saved on Windows, with `~`, among the variables of a pod. */
import { mkdir, mkdtemp, readFile, realpath, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import type { CommandIo } from '../../src/cli/common/io.js';
import { readServerConfiguration } from '../../src/cli/common/server-configuration.js';
import { loadConfiguration, settingEntries } from '../../src/server/config/index.js';
import { isServiceLink } from '../../src/server/config/load.js';
import { savedForms } from '../support/saved-forms.js';
import { runHere } from './command-runner.js';

let home = '';
beforeEach(async () => {
  home = await realpath(await mkdtemp(path.join(tmpdir(), 'logboom-home-')));
});
afterEach(() => rm(home, { recursive: true, force: true }));

async function configured(
  content: string | Buffer,
  env = {},
  flags: string[] = [],
): ReturnType<typeof readServerConfiguration> {
  await writeFile(path.join(home, 'logboom.yaml'), content);
  return readServerConfiguration({ env: { HOME: home, ...env } } as unknown as CommandIo, '~/logboom.yaml', flags);
}

describe.each(Object.entries(savedForms))('saved as %s', (_, save) => {
  test('a configuration file', async () => {
    const configuration = await configured(save('port: 7500\n# Ort\nzone: Zürich\nlog:\n  level: warn\n'));
    expect(configuration).toMatchObject({ port: 7500, zone: 'Zürich', log: { level: 'warn' } });
  });

  test('the tokens file and the file of a token', async () => {
    const create = (name: string): ReturnType<typeof runHere> =>
      runHere(['token', 'create', '--name', name, '--grant', 'read:*', '--add-to=~/tokens.yaml'], {
        env: { HOME: home },
      });
    const token = (await create('first')).text;
    const tokens = path.join(home, 'tokens.yaml');
    await writeFile(tokens, save(await readFile(tokens, 'utf8')));
    await writeFile(path.join(home, 'token'), save(token));
    const checked = await runHere(['token', 'check', '~/tokens.yaml'], {
      env: { HOME: home, LOGBOOM_TOKEN_FILE: '~/token' },
    });
    expect([checked.code, checked.text]).toEqual([0, expect.stringContaining('first')]);
    expect((await create('second')).code).toBe(0);
    expect((await runHere(['token', 'list', tokens])).text).toMatch(/first[^]*second/);
  });
});

test('another encoding is refused where it would change a value, and does no harm in a comment', async () => {
  await expect(configured(Buffer.from('dataDir: /srv/zürich\n', 'latin1'))).rejects.toThrow(
    /dataDir.*save it as UTF-8/,
  );
  expect((await configured(Buffer.from('# Zürich\nport: 7500\n', 'latin1'))).port).toBe(7500);
});

test('no-break spaces around a name are spaces, and stay in a value', async () => {
  const configuration = await configured('zone:\u00a0a\u00a0b\nlog:\n\u00a0\u00a0level: warn\n');
  expect(configuration).toMatchObject({ zone: 'a\u00a0b', log: { level: 'warn' } });
});

describe('~', () => {
  test('is the home directory in a file, a variable and a flag, in paths only', async () => {
    const env = { LOGBOOM_SNAPSHOTS_REPOSITORY: '~/snapshots' };
    expect(await configured('dataDir: ~/data\nzone: ~/a\n', env, ['--security-tokens-file=~/tokens'])).toMatchObject({
      dataDir: `${home}/data`,
      zone: '~/a',
      snapshots: { repository: `${home}/snapshots` },
      security: { tokensFile: `${home}/tokens` },
    });
    await expect(configured('dataDir: ~other/data\n')).rejects.toThrow('write the whole path');
  });

  test('data that is in a directory named ~ stays in use', async () => {
    const before = process.cwd();
    onTestFinished(() => process.chdir(before));
    process.chdir(home);
    await mkdir('~/data', { recursive: true });
    expect((await configured('dataDir: ~/data\n')).dataDir).toBe(`${home}/~/data`);
  });

  test('alone is the null of YAML: the default, and refused for a path and for the cluster', async () => {
    expect(await configured('httpPort: ~\nport:\nlog:\n  level: null\n')).toMatchObject({
      httpPort: undefined,
      port: 7400,
      log: { level: 'info' },
    });
    await expect(configured('dataDir: ~\n')).rejects.toThrow(/dataDir.*write ~\/ for the home directory/);
    await expect(configured('security:\n  tokensFile:\n')).rejects.toThrow('security.tokensFile has no value');
    await expect(configured('cluster:\n  nodes:\n')).rejects.toThrow('cluster.nodes: null');
  });
});

describe('the variables of Kubernetes Services', () => {
  const linksOf = (prefix: string): Record<string, string> => ({
    [`${prefix}_SERVICE_HOST`]: '127.0.0.1',
    [`${prefix}_SERVICE_PORT`]: '80',
    [`${prefix}_SERVICE_PORT_GRPC_WEB`]: '80',
    [`${prefix}_PORT`]: 'tcp://127.0.0.1:80',
    [`${prefix}_PORT_80_TCP`]: 'tcp://127.0.0.1:80',
    [`${prefix}_PORT_80_TCP_PROTO`]: 'tcp',
    [`${prefix}_PORT_80_TCP_PORT`]: '80',
    [`${prefix}_PORT_80_TCP_ADDR`]: '127.0.0.1',
    [`${prefix}_PORT_514_UDP`]: 'udp://127.0.0.1:514',
  });

  test.each(['LOGBOOM', 'LOGBOOM_HTTP', 'LOGBOOM_CLUSTER_LINK', 'LOGBOOM_0', 'LOGBOOM_READ_ONLY'])(
    '%s_* set nothing',
    (prefix) => {
      const { configuration, origins } = loadConfiguration({
        file: { path: 'a.yaml', text: 'port: 7500' },
        environment: linksOf(prefix),
      });
      expect([configuration.port, [...origins]]).toEqual([7500, [['port', 'a.yaml']]]);
    },
  );

  test('what a user sets among them counts, and a slip is still refused', () => {
    const load = (environment: Record<string, string>): number => loadConfiguration({ environment }).configuration.port;
    expect(load({ ...linksOf('LOGBOOM'), LOGBOOM_PORT: '7500' })).toBe(7500);
    expect(() => load({ ...linksOf('LOGBOOM'), LOGBOOM_HTP_PORT: '7500' })).toThrow('did you mean LOGBOOM_HTTP_PORT');
    expect(() => load({ LOGBOOM_PORT: 'tcp://127.0.0.1:7500' })).toThrow('is not a whole number');
  });

  test('no setting is taken for one of them', () => {
    expect(settingEntries.filter(({ variable }) => isServiceLink(variable, { [variable]: '1' }))).toEqual([]);
  });
});
