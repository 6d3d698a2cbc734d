import { readFile, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { expect, test } from 'vitest';
import { AgentConfiguration } from '../../../../src/collect/agent/config/configuration.js';
import { needingRestart, readSettings } from '../../../../src/collect/agent/config/settings.js';
import { ConfigField } from '../../../../src/server/pipelines/field.js';
import { savedForms } from '../../../support/saved-forms.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';

const root = path.resolve(import.meta.dirname, '../../../..');
const defaults = { home: '/home/me', stateDir: '/default', nodeName: undefined };

async function configurationOf(
  content: string | Buffer,
  flags: object = {},
): Promise<AgentConfiguration & { file: string }> {
  const file = path.join(await temporaryDirectory(), 'agent.yaml');
  await writeFile(file, content);
  const given = readSettings(new ConfigField(flags), { directory: '/cwd', home: defaults.home });
  return new AgentConfiguration(file, given, defaults) as AgentConfiguration & { file: string };
}

const load = async (content: string | Buffer, flags?: object): ReturnType<AgentConfiguration['load']> =>
  (await configurationOf(content, flags)).loadRunnable();

test('the example loads, however it was saved', async () => {
  const text = await readFile(path.join(root, 'examples/agent.yaml'), 'utf8');
  const settings = await load(text);
  expect(settings).toMatchObject({ group: 'web', labels: { env: 'prod' }, limits: { cpu: 0.5, bandwidth: 10e6 } });
  expect(settings.pipelines.map(({ source }) => source.type)).toEqual(['files', 'files', 'containers', 'syslog']);
  for (const save of Object.values(savedForms)) expect(await load(save(text))).toEqual(settings);
  expect(await load(text.replaceAll(/^ +/gm, (indent) => '\u00a0'.repeat(indent.length)))).toEqual(settings);
});

test.each(['agent', 'agent-files', 'agent-containers', 'agent-journald', 'agent-listeners'])(
  'the configurations in docs/send/%s.md load',
  async (page) => {
    const text = await readFile(path.join(root, 'docs/send', `${page}.md`), 'utf8');
    const blocks = [...text.matchAll(/```yaml\n(.*?)```/gs)]
      .map(([, block = '']) => block)
      .filter((block) => /^pipelines:/m.test(block));
    expect(blocks).not.toEqual([]);
    for (const block of blocks) expect((await load(block)).pipelines).not.toEqual([]);
  },
);

test('numbers and words in labels stay as they are written', async () => {
  const { labels } = await load('group: g\nlabels: {version: 1.10, rack: 007, canary: True, id: 12345678901234567890}');
  expect(labels).toEqual({ version: '1.10', rack: '007', canary: 'True', id: '12345678901234567890' });
});

test('flags win over the file, and their pipelines come first', async () => {
  const configuration = await configurationOf(
    'name: a\nstateDir: state\nlabels: {x: 1, y: 1}\nlimits: {cpu: 0.25}\npipelines: [{name: p, topic: t, files: a.log}]',
    { name: 'b', labels: { y: 2 }, limits: { openFiles: 10 }, pipelines: { name: 'q', topic: 't', files: 'b.log' } },
  );
  const directory = path.dirname(configuration.file);
  expect(await configuration.load()).toMatchObject({
    name: 'b',
    stateDir: path.join(directory, 'state'),
    labels: { x: '1', y: '2' },
    limits: { cpu: 0.25, openFiles: 10 },
    pipelines: [{ source: { paths: ['/cwd/b.log'] } }, { source: { paths: [path.join(directory, 'a.log')] } }],
  });
});

const pipeline = 'pipelines:\n  - name: a\n    topic: a\n';

test.each<[string | Buffer, RegExp]>([
  ['group: g\nstate_dir: /x', /agent.yaml:2: state_dir: is unknown; did you mean stateDir\?/],
  ['group: g\ntoken: secret', /:2: token: .*"tokenFile"/],
  ['group: g\ntokenFile:', /:2: tokenFile: has no value/],
  ['group: g\nlimits:\n  cpu: 50', /:3: limits.cpu: "50" is not a share of one core/],
  ['group: g\nlimits:\n  bandwidth: 10Mbit', /:3: limits.bandwidth: "10Mbit" is not a size/],
  ['group: g\ntls: {certFile: /a}', /:2: tls: needs both/],
  [`${pipeline}    files:\n      paths: /a\n      start: middle`, /:6: pipelines\[0\].files.start: .*beginning, end/],
  [`${pipeline}    files: *.log`, /:4: .*needs quotes/],
  [`${pipeline}    files: /a\n    parser:\n      regex: "\\d"`, /:6: .*single quotes/],
  [`${pipeline}    files: /a\n    multiline:\n      start: '('`, /:[56]: pipelines\[0\].multiline/],
  [`${pipeline}\tfiles: /a`, /:4: .*not tabs/],
  [`${pipeline}    files: /a\n    name: b`, /:5: .*given twice/],
  [`${pipeline}    files: /a\n  - {name: a, topic: b, files: /b}`, /:5: pipelines\[1\].name: another pipeline/],
  [`${pipeline}    syslog: 514\n  - {name: b, topic: b, lumberjack: 514}`, /:5: .*pipeline a listens on/],
  ['group: g\n---\ngroup: h', /:2: a second document/],
  [Buffer.from('group: g\nlabels: {city: K\xf6ln}', 'latin1'), /:2: labels.city: .*save the file as UTF-8/],
  ['# nothing\n', /has nothing to collect/],
  ['#'.repeat((1 << 20) + 1), /larger than 1MiB/],
])('fault %# is refused with its line', async (content, message) => {
  await expect(load(content)).rejects.toThrow(message);
});

test('the state directory is found in a file that is wrong otherwise', async () => {
  expect(await (await configurationOf('stateDir: /state\npipelins: []')).stateDirectory()).toBe('/state');
});

test('a change counts once, when the file has stopped changing', async () => {
  const configuration = await configurationOf('group: a');
  const looks = async (): Promise<boolean[]> => [await configuration.hasChanged(), await configuration.hasChanged()];
  const first = await configuration.load();
  expect(await looks()).toEqual([false, false]);
  await writeFile(configuration.file, 'group');
  expect(await configuration.hasChanged()).toBe(false);
  await writeFile(configuration.file, 'group: b\nlabels: {a: b}');
  expect(await looks()).toEqual([false, true]);
  expect(needingRestart(first, await configuration.load())).toEqual(['group']);
  expect(await looks()).toEqual([false, false]);
  await rm(configuration.file);
  expect(await looks()).toEqual([false, true]);
  await expect(configuration.load()).rejects.toThrow('cannot be read');
  expect(await looks()).toEqual([false, false]);
});
