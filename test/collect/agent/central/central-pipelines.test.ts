/** The agent's side against real nodes. What it starts and stops is only noted. */
import { mkdir, rmdir, writeFile } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import { CentralPipelines, type CentralParts } from '../../../../src/collect/agent/central/central-pipelines.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { LogboomClient } from '../../../../src/client/index.js';
import { runHere } from '../../../cli/command-runner.js';
import { ServedCommands } from '../../../cli/served-commands.js';
import { eventually, patienceMs } from '../../../support/patience.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { startTestNode } from '../../../support/test-node.js';

const served = new ServedCommands(['--partitions=1']);
const soon = <Value>(look: () => Value) => expect.poll(look, { timeout: patienceMs, interval: 10 });
const pipeline = (group: string, name: string, topic: string) => ({ name, groups: [group], topic, files: '/logs/*' });
const answering = (heartbeat: () => Promise<object>) => ({ agents: { heartbeat } }) as unknown as LogboomClient;
const noServer = answering(() => Promise.reject(new Error('no server answers')));

async function startAgent(
  group: string,
  stateDirectory: string,
  more: Partial<CentralParts> = {},
  refused = new Set(['refused']),
) {
  /** The topic of each pipeline that runs. */
  const running: Record<string, string> = {};
  const starts: string[] = [];
  const central = new CentralPipelines({
    client: served.client,
    logger: noLogger,
    stateDirectory,
    group,
    agent: { id: 'a1', host: 'h1', version: '1.2.3' },
    run: ({ name, topic }) => {
      if (refused.has(topic)) return Promise.reject(new Error(`${topic} is not allowed${'!'.repeat(600)}`));
      starts.push((running[name] = topic));
      return Promise.resolve();
    },
    stop: (name) => Promise.resolve(void Reflect.deleteProperty(running, name)),
    ...more,
  });
  onTestFinished(() => central.close());
  await central.start();
  return { central, running, starts, refused };
}

async function reported(group: string): Promise<unknown> {
  for await (const { pipelines } of served.client.agents.list({ group })) return pipelines;
  return undefined;
}

test('an agent follows its group, and keeps the last good version, also over a start without a server', async () => {
  const { pipelines } = served.client;
  const directory = await temporaryDirectory();
  await pipelines.apply([pipeline('web', 'a', 'a1'), pipeline('web', 'b', 'b1'), pipeline('db', 'c', 'c1')]);
  const first = await startAgent('web', directory);
  await soon(() => first.running).toEqual({ a: 'a1', b: 'b1' });
  await pipelines.apply([pipeline('web', 'a', 'a2')]);
  await soon(() => first.starts).toEqual(['a1', 'b1', 'a2']);
  await pipelines.apply([pipeline('web', 'a', 'refused'), pipeline('db', 'b', 'b1')]);
  const error = expect.stringContaining('refused is not allowed') as unknown;
  await soon(() => reported('web')).toEqual([{ name: 'a', version: 2, failedVersion: 3, wantedVersion: 3, error }]);
  expect(first.running).toEqual({ a: 'a2' });
  await first.central.close();

  const offline = await startAgent('web', directory, { client: noServer });
  expect(offline.running).toEqual({ a: 'a2' });
  await soon(() => offline.central.status().problem).toContain('no server answers');
  await offline.central.close();
  expect((await startAgent('other', directory, { client: noServer })).running).toEqual({});
});

test('a reload of the own configuration starts what is allowed now, and stops what is not', async () => {
  const { pipelines } = served.client;
  await pipelines.apply([pipeline('reload', 'r', 'r1')]);
  const { central, running, refused } = await startAgent('reload', await temporaryDirectory());
  await soon(() => running).toEqual({ r: 'r1' });
  await pipelines.apply([pipeline('reload', 'r', 'refused')]);
  await soon(() => reported('reload')).toMatchObject([{ version: 1, failedVersion: 2 }]);
  refused.add('r1');
  await central.retry();
  expect(running).toEqual({});
  await soon(() => reported('reload')).toMatchObject([{ version: 0, failedVersion: 2 }]);
  refused.delete('r1');
  await central.retry();
  expect(running).toEqual({ r: 'r1' });
  refused.clear();
  await central.retry();
  expect(running).toEqual({ r: 'refused' });
  await pipelines.delete('r');
  await soon(() => reported('reload')).toEqual([]);
  expect(running).toEqual({});
});

test('a damaged file is ignored, and a failed start and a failed save are tried again', async () => {
  const directory = await temporaryDirectory();
  const file = `${directory}/central-pipelines.json`;
  await writeFile(file, '{"formatVersion":1,"epoch":1,"group":"again","pipelines":[null]}');
  await mkdir(`${file}.new`);
  await served.client.pipelines.apply([pipeline('again', 'g', 'refused')]);
  const { central, running, refused } = await startAgent('again', directory, { waitMs: 10 });
  await soon(() => central.status().problem).toContain('cannot be saved');
  refused.clear();
  await rmdir(`${file}.new`);
  await soon(() => [running, central.status().problem]).toEqual([{ g: 'refused' }, undefined]);
  await central.close();
  expect((await startAgent('again', directory, { client: noServer }, new Set())).running).toEqual({ g: 'refused' });
});

test('the agent itself refuses a module', async () => {
  const definition = JSON.stringify({ name: 'm', topic: 'm', files: '/logs/*', parser: { module: '/parse.mjs' } });
  const answer = { tag: 't', epoch: 1, groupKnown: true, pipelines: [{ name: 'm', version: 1, definition }] };
  const client = answering(() => Promise.resolve(answer));
  const { central, starts } = await startAgent('web', await temporaryDirectory(), { client });
  await soon(() => central.status().pipelines[0]?.error).toContain('a module can be named only');
  expect(starts).toEqual([]);
});

test('a restored cluster has its pipelines; a group that it has never heard of keeps what it runs', async () => {
  const [directory, early, late] = await Promise.all([
    temporaryDirectory(),
    temporaryDirectory(),
    temporaryDirectory(),
  ]);
  const repository = `${directory}/repository`;
  const flags = ['--partitions=1', `--snapshots-repository=${repository}`, '--snapshots-automatic=false'];
  const start = async (name: string) => {
    const { node, stop } = await startTestNode({ flags, directory: `${directory}/${name}` });
    const client = new LogboomClient({ address: node.addresses.grpc });
    onTestFinished(() => client.close());
    return {
      client,
      stop,
      api: node.api,
      agents: [await startAgent('early', early, { client }), await startAgent('late', late, { client })],
    };
  };
  const lost = await start('lost');
  await lost.client.pipelines.apply([pipeline('early', 'e', 'e1')]);
  // A node serves before it has reached its repository.
  await eventually(() => lost.api.call('ListSnapshots', { partition: 1 }, {}));
  for (const partition of [0, 1]) await lost.api.call('CreateSnapshot', { partition }, {});
  await lost.client.pipelines.apply([pipeline('early', 'e', 'e2'), pipeline('late', 'l', 'l1')]);
  await soon(() => lost.agents.map(({ running }) => running)).toEqual([{ e: 'e2' }, { l: 'l1' }]);
  for (const { central } of lost.agents) await central.close();
  await lost.stop();
  const restore = [
    'snapshot',
    'restore',
    '--repository',
    repository,
    `--data-dir=${directory}/restored`,
    '--partitions=1',
  ];
  expect(await runHere(restore)).toMatchObject({ code: 0 });

  const { client, agents } = await start('restored');
  const running = (): unknown => agents.map((agent) => agent.running);
  await soon(() => agents[1]!.central.status().problem).toContain('has never had a pipeline of the group');
  await soon(running).toEqual([{ e: 'e1' }, { l: 'l1' }]);
  await client.pipelines.apply([pipeline('early', 'e', 'another-2'), pipeline('late', 'm', 'm1')]);
  await soon(running).toEqual([{ e: 'another-2' }, { m: 'm1' }]);
  expect(agents[1]!.central.status().problem).toBeUndefined();
});

test('no version without a mask runs in place of one with it, in an older agent or after a failed start', async () => {
  const { pipelines, agents } = served.client;
  await pipelines.apply([pipeline('secrets', 'plain', 'p'), pipeline('secrets', 's', 's1')]);
  const { running } = await startAgent('secrets', await temporaryDirectory());
  const heartbeat = (sent: object): Promise<object> =>
    agents.heartbeat({ ...sent, id: 'a0', redacts: false, waitMs: 100 });
  const older = await startAgent('secrets', await temporaryDirectory(), { client: answering(heartbeat as never) });
  await soon(() => [running, older.running]).toEqual(Array(2).fill({ plain: 'p', s: 's1' }));

  await pipelines.apply([{ ...pipeline('secrets', 's', 's2'), mask: 'one' }]);
  await soon(() => [running, older.running]).toEqual([{ plain: 'p', s: 's2' }, { plain: 'p' }]);
  const error = expect.stringContaining('upgrade it') as unknown;
  await soon(() => reported('secrets')).toMatchObject([{ name: 'plain' }, { version: 0, failedVersion: 2, error }]);
  await pipelines.apply([{ ...pipeline('secrets', 's', 'refused'), mask: ['one', 'two'] }]);
  await soon(() => running).toEqual({ plain: 'p' });
});
