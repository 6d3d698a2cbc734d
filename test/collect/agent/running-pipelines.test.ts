import { mkdir, realpath, symlink } from 'node:fs/promises';
import path from 'node:path';
import { expect, test } from 'vitest';
import type { PreparedPipeline } from '../../../src/collect/agent/common/parts.js';
import { readSettings } from '../../../src/collect/agent/config/settings.js';
import type { AgentSettings } from '../../../src/collect/agent/config/settings.js';
import { centralPolicy, localPolicy } from '../../../src/collect/agent/read-policy.js';
import { RunningPipelines } from '../../../src/collect/agent/running-pipelines.js';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { ConfigField } from '../../../src/server/pipelines/field.js';
import { parsePipeline } from '../../../src/server/pipelines/schema.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { Collected, defaults, linesOf } from './processing/support.js';

const settingsOf = (data: object, directory = '/made-up'): AgentSettings => ({
  stateDir: path.join(directory, 'state'),
  ...readSettings(new ConfigField(data), { directory, home: directory }),
});
const files = (name: string, more = {}): object => ({ name, topic: name, files: `/made-up/${name}/*.log`, ...more });

/** Its collectors refuse the topic `refused`. */
function setUp(logger = noLogger): { running: RunningPipelines; applied: () => readonly PreparedPipeline[] } {
  let applied: readonly PreparedPipeline[] = [];
  const apply = (pipelines: readonly PreparedPipeline[]): Promise<Map<string, Error>> => {
    applied = pipelines;
    const refused = pipelines.filter(({ topic }) => topic === 'refused');
    return Promise.resolve(new Map(refused.map(({ name }) => [name, new Error('the port is in use')])));
  };
  return { running: new RunningPipelines({ apply, matches: () => new Map() }, logger), applied: () => applied };
}

test('a reload replaces only what has changed, and nothing if a parser does not load', async () => {
  const { running, applied } = setUp();
  await running.setLocal(settingsOf({ pipelines: [files('a'), files('b')] }));
  const [a, b] = applied();
  await running.setLocal(settingsOf({ pipelines: [files('a'), files('b', { parser: 'json' })] }));
  expect(applied()[0]).toBe(a);
  expect(applied()[1]).not.toBe(b);

  const good = applied();
  const bad = settingsOf({ pipelines: [files('c', { parser: { module: 'missing.mjs' } })] });
  await expect(running.setLocal(bad)).rejects.toThrow(/^pipeline c: .*missing.mjs/);
  expect(applied()).toBe(good);

  await running.setLocal(settingsOf({ labels: { env: 'x', a: 'x' }, pipelines: files('a', { labels: { a: 'own' } }) }));
  expect(applied().map(({ labels }) => labels)).toEqual([{ env: 'x', a: 'own' }]);
});

test('central pipelines come after local ones, and one that fails leaves its predecessor', async () => {
  const { running, applied } = setUp();
  const topics = (): string[] => applied().map(({ topic }) => topic);
  await running.setLocal(settingsOf({ allowedPaths: '/made-up', pipelines: files('z') }));
  for (const name of ['b', 'a']) await running.runCentral(parsePipeline(files(name)));
  expect(topics()).toEqual(['z', 'a', 'b']);

  await expect(running.runCentral(parsePipeline(files('a', { topic: 'refused' })))).rejects.toThrow('in use');
  await expect(running.runCentral(parsePipeline(files('a', { files: '/other/*' })))).rejects.toThrow('allowedPaths');
  await expect(running.runCentral(parsePipeline(files('z')))).rejects.toThrow('the same name');
  expect(topics()).toEqual(['z', 'a', 'b']);

  await running.setLocal(settingsOf({ allowedPaths: '/made-up/b', pipelines: files('z') }));
  expect(topics()).toEqual(['z', 'b']);
  await running.stopCentral('b');
  expect(topics()).toEqual(['z']);
});

test('a central pipeline may read nothing by default', async () => {
  const policy = await centralPolicy(await localPolicy(settingsOf({})), []);
  const all = ['/made-up/a.log', 'container:stdout', 'container:/a.log', 'listen:127.0.0.1:514'];
  expect(all.filter(policy.mayRead)).toEqual([]);
  for (const source of [{ files: '/**' }, { containers: 'all' }, { containers: { paths: '/a' } }, { syslog: 514 }])
    await expect(policy.check(parsePipeline({ name: 'a', topic: 'a', ...source }))).rejects.toThrow('not allowed');
});

test('allowed paths are real paths, and never the state or the token', async () => {
  const directory = await realpath(await temporaryDirectory());
  const at = (name: string): string => path.join(directory, name);
  await mkdir(at('real'));
  await symlink(at('real'), at('logs'));
  await symlink(directory, at('real/out'));
  const allowedPaths = ['logs/', 'apps/*/*.log', 'container:/var/log', 'listen:127.0.0.1:*'];
  const settings = settingsOf({ stateDir: 'logs/state', tokenFile: 'logs/token', allowedPaths }, directory);
  const local = await localPolicy(settings);
  const policy = await centralPolicy(local, settings.allowedPaths);

  const allowed = [at('real/a'), at('real/b/c'), at('apps/a/b.log'), 'container:/var/log/a', 'listen:127.0.0.1:514'];
  const others = [at('real2/a'), at('apps/a/b.key'), 'container:stdout', 'container:/etc/a', 'listen:0.0.0.0:514'];
  const own = [at('real/state/ledger.json'), at('real/token')];
  expect([...allowed, ...others, ...own].filter(policy.mayRead)).toEqual(allowed);
  expect([...allowed, ...others, ...own].filter(local.mayRead)).toEqual([...allowed, ...others]);

  const check = (glob: string): Promise<void> => policy.check(parsePipeline(files('a', { files: at(glob) })));
  await check('logs/*.log');
  await expect(check('logs/out/*.log')).rejects.toThrow('not allowed');
  await expect(check('logs/../secret')).rejects.toThrow('not allowed');
});

test('the state and the token of an agent in a container are not read as files of that container', async () => {
  const local = await localPolicy(settingsOf({ tokenFile: 'token' }));
  const { mayRead } = await centralPolicy(local, ['container:*', '/']);
  const allowed = ['container:/made-up/a.log', 'container:stdout', '/'];
  expect([...allowed, 'container:/made-up/token', 'container:/made-up/state/a'].filter(mayRead)).toEqual(allowed);
});

test.each([
  [{ multiline: { start: '^a' } }, true, 1],
  [{}, true, 1],
  [{}, false, 0],
  [{ mask: 'password=\\S+' }, true, 0],
])('a pause within a record of %j (server masks: %s) gives %i warnings', async (more, isTopicMasked, count) => {
  const warnings: string[] = [];
  const { running, applied } = setUp({ ...noLogger, warn: (message) => void warnings.push(message) });
  await running.setLocal(settingsOf({ pipelines: [files('a', more)] }));
  const processor = applied()[0]!.processor(defaults);
  const out = Object.assign(new Collected(), { isTopicMasked });
  processor.beginFile();
  for (const line of linesOf('a password=hu\na password=hu')) {
    processor.push(line, out, { isRest: false, isUnfinished: !('multiline' in more) });
    if (processor.flushAfterMs !== undefined) processor.flush(out, false);
  }
  expect(warnings).toEqual(Array(count).fill(expect.stringContaining("the server's masks miss a secret")));
});
