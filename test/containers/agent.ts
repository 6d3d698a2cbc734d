/** The agent, as a process of the host, with the containers of the test's engine. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { freePorts } from '../integration/support/free-ports.js';
import { finish, run, start, step, text, until } from './commands.js';
import type { Running } from './commands.js';
import { root } from './compose-cluster.js';
import { baseImage } from './engine.js';
import type { Engine } from './engine.js';

export interface StoredRecord {
  readonly value: string;
  readonly labels: Readonly<Record<string, string>>;
}

export function recordsOf(jsonLines: Buffer): StoredRecord[] {
  const lines = jsonLines
    .toString()
    .split('\n')
    .filter((line) => line !== '');
  return lines.flatMap((line) => {
    const { value, attributes = {} } = JSON.parse(line) as { value?: string; attributes?: StoredRecord['labels'] };
    return value === undefined ? [] : [{ value, labels: attributes }];
  });
}

const logboom = [process.execPath, path.join(root, 'bin/logboom.cjs')];
const numbers = (count: number): string[] => Array.from({ length: count }, (_, index) => String(index + 1));

export async function tryOutAgent(engine: Engine, directory: string): Promise<void> {
  const at = (name: string): string => path.join(directory, name);
  const port = await freePorts(3);
  const address = `127.0.0.1:${port}`;
  const label = `logboom.test=${process.pid}`;
  const labels = { 'logboom.test': String(process.pid) };
  const pipelines = [
    { name: 'nginx', topic: 'nginx', containers: { include: { labels, env: { log_type: 'nginx' } } } },
    { name: 'rest', topic: 'rest', containers: { include: { labels } } },
    { name: 'files', topic: 'files', containers: { include: { labels, names: ['writer'] }, paths: '/logs/**/*.log' } },
  ];
  const containers = { dockerSocket: engine.socket };
  writeFileSync(at('agent.json'), JSON.stringify({ address, stateDir: at('agent'), containers, pipelines }));

  const docker = (name: string, flags: readonly string[], script: string): Promise<Buffer> =>
    run([
      'docker',
      'run',
      '--name',
      name,
      '--label',
      label,
      '--network',
      'none',
      ...flags,
      baseImage,
      'sh',
      '-c',
      script,
    ]);
  const read = async (topic: string): Promise<StoredRecord[]> =>
    recordsOf((await finish([...logboom, 'read', topic, '--output', 'json', '--address', address])).stdout);
  const expectLines = async (topic: string, container: string, expected: readonly string[]): Promise<void> => {
    const lines = async (): Promise<string[]> =>
      (await read(topic)).filter(({ labels }) => labels['container'] === container).map(({ value }) => value);
    const found = await until(`the lines of ${container}`, lines, ({ length }) => length >= expected.length);
    const brief = (line: string): string => line.replace(/^0+/, ({ length }) => `${length} zeros, `);
    assert.deepEqual(found.map(brief), expected.map(brief));
  };
  const lost = async (): Promise<(string | undefined)[]> =>
    (await read('logboom.losses')).map(({ value }) => (JSON.parse(value) as StoredRecord).labels['container']);
  const startAgent = (): Running => start([...logboom, 'agent', '--config', at('agent.json')]);
  const kill = async ({ child, finished }: Running): Promise<string> => {
    child.kill('SIGKILL');
    return (await finished).stderr;
  };

  const server = start([...logboom, 'server', '--data-dir', at('data'), '--port', String(port), '--partitions', '1']);
  let agent = startAgent();
  try {
    await step('the agent routes a container by its environment, and reads its terminal', async () => {
      await docker('web', ['--env', 'log_type=nginx', '--tty'], 'echo GET; printf "no line feed"');
      await expectLines('nginx', 'web', ['GET', 'no line feed']);
      await run(['docker', 'start', 'web']);
      await expectLines('nginx', 'web', ['GET', 'no line feed', 'GET', 'no line feed']);
    });
    await step('containers that print one line and are removed are not missed', async () => {
      const jobs = numbers(12);
      for (const job of jobs) await docker('job', ['--rm'], `echo ${job}`);
      const found = await until(
        'each job in its topic or in the ledger',
        async () => ({
          stored: (await read('rest')).map(({ value }) => value),
          missed: (await lost()).filter((name) => name === 'job').length,
        }),
        ({ stored, missed }) => stored.length + missed >= jobs.length,
      );
      assert.deepEqual([found.stored.toSorted(), found.missed], [jobs.toSorted(), 0]);
    });
    await step('long lines come whole and once through compressed rotations and kill -9 of the agent', async () => {
      const rotation = ['max-size=100k', 'max-file=40', 'compress=true'].flatMap((option) => ['--log-opt', option]);
      const script = 'for i in $(seq 60); do printf "%040000d\\n" $i; sleep 0.2; done';
      await docker('busy', ['--detach', ...rotation], script);
      await until(
        'its first line',
        () => read('rest'),
        (records) => records.some(({ value }) => value.length > 1000),
      );
      await kill(agent);
      agent = startAgent();
      await run(['docker', 'wait', 'busy']);
      await expectLines(
        'rest',
        'busy',
        numbers(60).map((number) => number.padStart(40_000, '0')),
      );
    });
    await step("files inside a container are read, and a link to the host's file is not", async () => {
      writeFileSync(at('host.log'), 'of the host\n');
      mkdirSync(at('bound'));
      const mounts = ['--volume', `${at('bound')}:/logs/bound`, '--volume', '/logs/volume', '--tmpfs', '/logs/tmpfs'];
      const places = ['/logs/bound/a.log', '/logs/own.log', '/logs/tmpfs/a.log', '/logs/volume/a.log'];
      const links = `ln -s ${at('host.log')} /logs/link.log; ln -s ../host.log /logs/bound/link.log`;
      await docker(
        'writer',
        ['--detach', ...mounts],
        `${links}; for f in ${places.join(' ')}; do echo $f >$f; done; sleep 600`,
      );
      const found = async (): Promise<string[][]> =>
        (await read('files')).map(({ labels, value }) => [labels['file'] ?? '', value]).toSorted();
      await until('four files', found, (files) =>
        isDeepStrictEqual(
          files,
          places.map((place) => [place, place]),
        ),
      );
    });
    await step(
      'another log driver, and a container that came and went without the agent, are in the ledger',
      async () => {
        await docker('elsewhere', ['--log-driver', 'local'], 'echo unseen');
        await until('the log driver in the ledger', lost, (names) => names.includes('elsewhere'));
        const status = await text([...logboom, 'agent', 'status', '--config', at('agent.json')]);
        assert.match(status, /elsewhere: its log driver is local/);
        await kill(agent);
        await docker('meanwhile', ['--rm'], 'echo unseen');
        agent = startAgent();
        const names = await until('the container in the ledger', lost, (names) => names.includes('meanwhile'));
        assert.deepEqual([...new Set(names)].toSorted(), ['elsewhere', 'meanwhile']);
      },
    );
  } catch (error) {
    console.log(`-- the agent's log\n${await kill(agent)}`);
    throw error;
  } finally {
    await Promise.all([kill(agent), kill(server)]);
    const left = await text(['docker', 'ps', '--all', '--quiet', '--filter', `label=${label}`]);
    if (left !== '') await run(['docker', 'rm', '--force', '--volumes', ...left.split('\n')]);
  }
}
