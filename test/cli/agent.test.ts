import { appendFile, mkdir, realpath, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { recordLoadedSources } from '../support/loaded-sources.js';
import { eventually } from '../support/patience.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { exitOf, runHere, startProcess } from './command-runner.js';
import { ServedCommands } from './served-commands.js';

async function directoryWith(files: Record<string, string>): Promise<(name: string) => string> {
  const directory = await realpath(await temporaryDirectory());
  for (const [name, content] of Object.entries(files)) {
    await mkdir(path.dirname(path.join(directory, name)), { recursive: true });
    await writeFile(path.join(directory, name), content);
  }
  return (name) => path.join(directory, name);
}

const jsonLines = (text: string): unknown[] =>
  text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as unknown);

describe('with a server', () => {
  const served = new ServedCommands();
  const stored = async (topic: string): Promise<string[]> =>
    (await served.raw(topic)).toString().split('\n').slice(0, -1);
  const status = async (...args: string[]): Promise<Record<string, unknown>> =>
    JSON.parse((await served.run(['agent', 'status', '--json', ...args])).text) as Record<string, unknown>;

  /** Stops with the test at the latest. */
  function startHere(args: string[]): { log: () => string; stop: () => Promise<number> } {
    const interrupt = new AbortController();
    let log = '';
    const result = served.run(['agent', ...args], { signal: interrupt.signal, onError: (text) => (log += text) });
    const stop = async (): Promise<number> => {
      interrupt.abort();
      return (await result).code;
    };
    onTestFinished(async () => void (await stop()));
    return { log: () => log, stop };
  }

  test('a process stores each line once through SIGHUP, kill -9 and SIGTERM, without the code of the server', async () => {
    const at = await directoryWith({ 'a.log': 'one\n' });
    const sources = await recordLoadedSources();
    const args = ['--topic', 'once', '--state-dir', at('state'), at('*.log')];
    const start = (env = {}): ReturnType<typeof startProcess> => {
      const child = startProcess(['agent', ...args], { ...served.env, ...env });
      onTestFinished(() => void child.kill('SIGKILL'));
      return child;
    };
    const first = start(sources.env);
    const killed = exitOf(first);
    await expect.poll(() => stored('once')).toEqual(['one']);
    first.kill('SIGHUP');
    await appendFile(at('a.log'), 'two\n');
    await expect.poll(() => stored('once')).toEqual(['one', 'two']);

    const loaded = await sources.loaded();
    expect(loaded.filter((url) => url.endsWith('/src/collect/agent/agent.ts'))).toHaveLength(1);
    const server = /\/src\/(core|node|server\/cluster)\//;
    const packages = /\/node_modules\/(classic-level|@aws-sdk|zod|yaml|prom-client)\//;
    expect(loaded.filter((url) => server.test(url) || packages.test(url))).toEqual([]);

    expect(await served.run(['agent', ...args])).toMatchObject({
      code: 1,
      errors: expect.stringContaining('another agent is running') as string,
    });
    first.kill('SIGKILL');
    expect((await killed).signal).toBe('SIGKILL');
    expect(await served.run(['agent', 'status', '--state-dir', at('state')])).toMatchObject({
      code: 1,
      errors: expect.stringContaining('is not running') as string,
    });

    await appendFile(at('a.log'), 'three\n');
    const second = start();
    const ended = exitOf(second);
    await expect.poll(() => stored('once')).toEqual(['one', 'two', 'three']);
    second.kill('SIGTERM');
    expect(await ended).toMatchObject({ code: 0, errors: expect.stringContaining('agent stopped') as string });
  });

  test('drops and masks, counts both, and moves its position past dropped lines', async () => {
    const pipeline = "{name: app, topic: masked, files: a.log, drop: noise, mask: 'pw=(?<value>\\S+)'}";
    const at = await directoryWith({
      'agent.yaml': `stateDir: state\nmetrics: 127.0.0.1:0\npipelines:\n- ${pipeline}`,
      'a.log': 'pw=hunter2 in\n',
    });
    const config = ['--config', at('agent.yaml')];
    const first = startHere(config);
    await eventually(async () => expect(await stored('masked')).toEqual(['pw=*** in']));
    await appendFile(at('a.log'), 'noise\nnoise\n');
    const counted = { pipelines: [{ dropped_records: 2, masked_matches: 1 }], sources: [{ lag_bytes: 0 }] };
    await eventually(async () => expect(await status(...config)).toMatchObject(counted));
    const [url = ''] = /http:\S+\/metrics/.exec(first.log()) ?? [];
    expect(await (await fetch(url)).text()).toContain('logboom_agent_dropped_records_total{pipeline="app"} 2');
    await first.stop();

    await appendFile(at('a.log'), 'out\n');
    startHere(config);
    await eventually(async () => expect(await stored('masked')).toEqual(['pw=*** in', 'out']));
    expect(await status(...config)).toMatchObject({ pipelines: [{ dropped_records: 0 }] });
  });

  test('follows its file, keeps the last good configuration, and tells how it is doing', async () => {
    const configOf = (topic: string): string =>
      `stateDir: logs/state\nname: web-1\nmetrics: 127.0.0.1:0\npipelines:\n- {name: app, topic: ${topic}, files: ['logs/**', 'none/*.log'], parser: json}`;
    const at = await directoryWith({ 'agent.yaml': configOf('before'), 'logs/a.log': '{"n":1}\nbroken\n' });
    const config = ['--config', at('agent.yaml')];
    const agent = startHere(config);
    await eventually(async () =>
      expect(await status(...config)).toMatchObject({
        server: { connected: true },
        pipelines: [{ name: 'app', topic: 'before', origin: 'local' }],
        sources: [{ labels: { host: 'web-1', file: at('logs/a.log') }, lag_bytes: 0, stored_records: 2 }],
        ledger: { losses: { unparsed: { count: 1 } } },
      }),
    );
    expect(agent.log()).toMatch(/matches no file.*none\/\*\.log/);
    expect((await served.run(['agent', 'status', ...config])).text).toMatch(/: connected\n.*a\.log +app +0 B +2 +1 /s);
    const [url = ''] = /http:\S+(?=\/metrics)/.exec(agent.log()) ?? [];
    const metrics = await (await fetch(`${url}/metrics`)).text();
    expect(metrics).toContain('logboom_agent_stored_records_total{topic="before"} 2\n');
    expect(metrics).toContain('logboom_agent_losses_total{cause="unparsed"} 1\n');
    expect((await fetch(`${url}/readyz`)).status).toBe(200);

    await writeFile(at('agent.yaml'), configOf('after').replace('parser', 'parsr'));
    await expect
      .poll(async () => (await status(...config))['problems'])
      .toContainEqual(expect.stringMatching(/yaml:5: .*parsr/));
    await appendFile(at('logs/a.log'), '{"n":2}\n');
    await expect.poll(() => stored('before')).toHaveLength(3);

    await writeFile(at('agent.yaml'), configOf('after'));
    await expect.poll(agent.log).toContain('configuration reloaded');
    await rm(at('logs/state'), { recursive: true, maxRetries: 10 });
    await appendFile(at('logs/a.log'), '{"n":3}\n');
    await expect.poll(() => stored('after')).toEqual(['{"n":3}']);
    await eventually(async () => expect(await status(...config)).toMatchObject({ pipelines: [{ topic: 'after' }] }));
    expect(await agent.stop()).toBe(0);
    expect(await stored('before')).toEqual(['{"n":1}', 'broken', '{"n":2}']);
  });
});

describe('a dry run', () => {
  test('shows time, attributes and marks of a sample, as the named pipeline makes them', async () => {
    const at = await directoryWith({
      'agent.yaml': `stateDir: state
name: web-1
pipelines:
  - {name: a, topic: a, files: a.log}
  - {name: b, topic: b, containers: all, labels: {appName: x}, parser: logfmt, time: {field: t, zone: '+01:00'}}`,
    });
    const args = ['agent', '--dry-run', '--config', at('agent.yaml'), '--json', '-'];
    const { code, text } = await runHere([...args, '--pipeline', 'b'], {
      stdin: 't=2026-01-31T12:00:00 userId=7\r\nt="',
    });
    expect(code).toBe(0);
    expect(jsonLines(text)).toMatchObject([
      {
        topic: 'b',
        labels: { host: 'web-1', appName: 'x', file: '-' },
        value: 't=2026-01-31T12:00:00 userId=7',
        time: '2026-01-31T11:00:00.000Z',
        attributes: { userId: '7' },
      },
      { value: 't="', attributes: { parse_error: expect.any(String) as string } },
    ]);
    expect(await runHere(args)).toMatchObject({ code: 2, errors: expect.stringContaining('one of: a, b') as string });
    await expect(realpath(at('state'))).rejects.toThrow('ENOENT');
  });

  test('warns of the syntax of other tools, and names the rules that never matched', async () => {
    const at = await directoryWith({
      'a.log': 'pin=1 tok=2\nnoise\n',
      'agent.yaml': String.raw`pipelines:
  - {name: a, topic: a, files: a.log, drop: [noise, ise, /up/], mask: ['/pin=\d+/', {pattern: '(tok=)\S+', with: '$1***'}]}`,
    });
    const { code, errors } = await runHere(['agent', '--dry-run', '--config', at('agent.yaml')]);
    expect(code).toBe(0);
    expect(errors.match(/the (mask|drop) '\S+' \w+/g)).toEqual([
      String.raw`the mask '/pin=\d+/' matches`,
      String.raw`the mask '(tok=)\S+' stores`,
      "the drop '/up/' never",
      String.raw`the mask '/pin=\d+/' never`,
    ]);
  });

  test('takes a file of central pipelines, which a running agent refuses', async () => {
    const at = await directoryWith({
      'p.yaml': 'pipelines:\n- {name: a, groups: [web], topic: a, files: /none/a.log, parser: logfmt}',
    });
    const args = ['agent', '--config', at('p.yaml'), '--state-dir', at('state'), '--address', '127.0.0.1:1'];
    const { text } = await runHere([...args, '--dry-run', '--json', '-'], { stdin: 'n=1\n' });
    expect(jsonLines(text)).toMatchObject([{ topic: 'a', attributes: { n: '1' } }]);
    expect(await runHere(args)).toMatchObject({ code: 2, errors: expect.stringContaining('pipeline apply') as string });
  });

  test.each([
    ['a mistyped preset', ['--multiline', 'jvaa'], 'is not java, python or go'],
    ['a mistyped preset in a list', ['--multiline', 'java,ruby'], '"ruby" is not java, python or go'],
    ['a variable in a label', ['--label', 'env=${ENV:prod}'], 'not expanded'],
    ['a variable in a glob', ['${LOGS}/*.log'], 'not expanded'],
    ['a variable in an exclusion', ['--exclude', '${APP}.log'], 'not expanded'],
  ])('does not take %s literally', async (_, flags, problem) => {
    const result = await runHere(['agent', '--dry-run', ...flags, '-'], { stdin: 'one\ntwo\n' });
    expect(result).toMatchObject({ code: 2, errors: expect.stringContaining(problem) as string });
  });

  test.each([['--multiline=java,python'], ['--multiline=python', '--multiline=java']])(
    '%s is a list',
    async (...flags) => {
      const traces = [
        'a\njava.lang.Error: x\n\tat A.b(A.java:1)',
        'b c\nTraceback (most recent call last):\n  File "a"\nKeyError: 1',
      ];
      const stdin = `${traces.join('\n2026-01-31 ')}\n`;
      const { text } = await runHere(['agent', '--dry-run', '--json', ...flags, '-'], { stdin });
      expect(jsonLines(text)).toMatchObject([{ value: traces[0] }, { value: `2026-01-31 ${traces[1]}` }]);
    },
  );

  test('prints records and file names as text', async () => {
    const at = await directoryWith({ 'a[1]\u009b.txt': 'x\n', 'b[1].log': '1 \u001b[2J\n more\n2\n' });
    const { text } = await runHere([
      'agent',
      '--dry-run',
      '--name',
      'h',
      '--multiline',
      '^\\d',
      at('*.txt'),
      at('b[1].log'),
    ]);
    expect(text).toContain(`dry-run {host=h file=${at('a[1]\\x9b.txt')}}\n> x\n`);
    expect(text).toContain(`dry-run {host=h file=${at('b[1].log')}}\n> 1 \\x1b[2J\n|  more\n> 2\n`);
  });
});

test.each([
  [[], /nothing to collect/],
  [['stauts'], /did you mean status/],
  [['a.log'], /a.log needs a topic/],
  [['--topic', 'a'], /--topic needs files/],
  [['--topic', 'a b', 'a.log'], /--topic: is not the name of a topic/],
  [['--topic', 'a', '.'], /is a directory/],
  [['--topic', 'a', 'a.log', '--max-cpu', '200%'], /--max-cpu: "200%" is not a share/],
  [['--topic', 'a', 'a.log', '--label', 'file=x'], /--label file: is set by the agent/],
  [['--topic', 'a', 'a.log', '--encoding', 'x'], /--encoding: "x" is not a known/],
  [['--topic', 'a', 'a.log', '--state-dir', 'package.json/state'], /state directory .* cannot be used/],
  [['--config', 'missing.yaml'], /missing.yaml cannot be read.*\nSee docs\/send\/agent.md/],
])('logboom agent %j is wrong usage', async (args, message) => {
  expect(await runHere(['agent', ...args])).toMatchObject({
    code: 2,
    errors: expect.stringMatching(message) as string,
  });
});
