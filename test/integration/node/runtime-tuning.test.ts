/** LOGBOOM_RUNTIME_TUNING in a real node with its threads and child processes, an agent and a client command. */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { exitOf, startProcess } from '../../cli/command-runner.js';
import { needsLinux } from '../../support/linux.js';
import { ServerHost } from '../support/server-process.js';

/** Each thread that loads this notes the flags that it sets. Some wait for a second, so it also notes when that is over. */
const probe = `
const note = (text) => require('node:fs').appendFileSync(__dirname + '/notes', (process.argv[2] ?? 'thread') + ' ' + text + '\\n');
const v8 = require('node:v8');
const setFlags = v8.setFlagsFromString;
v8.setFlagsFromString = (flags) => { note(flags); setFlags(flags); };
process.on('SIGUSR2', () => setTimeout(note, 1000, 'waited'));
`;

const procFile = (pid: number | string, name: string): string => readFileSync(`/proc/${pid}/${name}`, 'utf8');

/** Returns the flags that were set, and the command lines, variables and libraries of the node and its children. */
async function observe(value: string): Promise<{ notes: string; processes: string }> {
  const host = await ServerHost.make({ partitions: 1, api: { enabled: true } });
  const file = (name: string): string => path.join(host.directory, name);
  writeFileSync(file('probe.cjs'), probe);
  writeFileSync(file('app.log'), 'pin=1234\n');
  const pipelines = [{ name: 'app', topic: 'app', files: file('app.log'), mask: ['\\d+'] }];
  writeFileSync(file('agent.json'), JSON.stringify({ pipelines }));
  vi.stubEnv('LOGBOOM_RUNTIME_TUNING', value);
  vi.stubEnv('MALLOC_ARENA_MAX', undefined);
  vi.stubEnv('NODE_OPTIONS', `--require ${file('probe.cjs')}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  await host.start({ log: { file: file('node.log') } });
  const call = async (route: string, init?: RequestInit): Promise<string> =>
    (await fetch(`http://127.0.0.1:${host.port + 3}${route}`, init)).text();
  // A body of this size is decoded in a thread, which sets flags for the mask.
  await host.client().ingestRules.apply([{ name: 'app', topics: 'app', mask: ['secret'] }]);
  await call('/v1/topics/app/records', { method: 'POST', body: 'a secret\n'.repeat(10_000) });

  const start = (...args: string[]) => {
    const child = startProcess([...args, '--address', host.address]);
    const exited = exitOf(child);
    onTestFinished(async () => {
      child.kill('SIGKILL');
      await exited;
    });
    return child;
  };
  const agent = start('agent', '--config', file('agent.json'));
  const tail = start('tail', 'app');
  let tailed = '';
  tail.stdout?.on('data', (text) => (tailed += text));
  await expect.poll(() => tailed).toContain('pin=***');
  for (const pid of [host.process.pid, agent.pid!, tail.pid!]) process.kill(pid, 'SIGUSR2');

  const query = encodeURIComponent('{topic="app"} |~ "p.n" | logfmt');
  expect(await call(`/loki/api/v1/query_range?query=${query}`)).toContain('pin=***');
  expect(await call('/v1/sql', { method: 'POST', body: 'SELECT 1000 + 234' })).toContain('1234');
  const { pid } = host.process;
  const processes = [pid, ...procFile(pid, `task/${pid}/children`).trim().split(' ')]
    .flatMap((each) => [
      procFile(each, 'cmdline'),
      /MALLOC_ARENA_MAX=\d/.exec(procFile(each, 'environ')),
      /koffi/.exec(procFile(each, 'maps')),
    ])
    .join('\n');
  for (const program of ['query-worker', 'sql-engine', 'log-writer']) expect(processes).toContain(program);
  const notes = (): string => readFileSync(file('notes'), 'utf8');
  await expect.poll(() => notes().match(/waited/g)).toHaveLength(3);
  return { notes: notes(), processes };
}

const signsOfTuning = ['koffi', 'MALLOC_ARENA_MAX', '--heap-growing-percent', '--expose-gc', '--v8-pool-size'];

test('by default every process is tuned, with flags that V8 knows', async (context) => {
  needsLinux(context, '/proc');
  const { notes, processes } = await observe('');
  for (const sign of signsOfTuning) expect(processes).toContain(sign);
  expect(notes).toContain('server --max-inlined-bytecode-size-cumulative');
  expect(notes).toContain('thread --enable-experimental-regexp-engine');
  expect(notes).toContain('agent --expose-gc');
  expect(notes).toContain('tail --heap-growing-percent');
  const known = execFileSync(process.execPath, ['--v8-options'], { encoding: 'utf8' }).replaceAll('_', '-');
  const names = Array.from(notes.matchAll(/--(?:no-)?([\w-]+)/g), ([, name]) => name);
  expect(names.filter((name) => !known.includes(`\n  --${name} (`))).toEqual([]);
});

test('with the switch off, no process or thread is tuned', async (context) => {
  needsLinux(context, '/proc');
  const { notes, processes } = await observe('false');
  for (const sign of signsOfTuning) expect(processes).not.toContain(sign);
  expect(notes).not.toContain('--');
});
