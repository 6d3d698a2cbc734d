/** The log file and the log topics of real nodes and agents. */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { agentLogTopic, serverLogTopic } from '../../../src/lib/base/shards.js';
import { runHere } from '../../cli/command-runner.js';
import { bytesOf, linesOf, messagesOf, numbersOf } from '../../lib/own-logs/support.js';
import { eventually } from '../../support/patience.js';
import { childOf, isRunning } from '../support/child-processes.js';
import { rounds } from '../../support/rounds.js';
import { tokensFileOf } from '../../support/secured-node.js';
import { AgentProcess, fieldsOf, recordsOf } from '../agent/agent-process.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { ServerHost } from '../support/server-process.js';
import { smallSettings } from '../support/small-settings.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { LoopVolume } from './loop-volume.js';

const settings = { ...smallSettings, partitions: 1 };

/** Whether a thread of the process's child sleeps in the kernel, where no signal reaches it. */
function hasHangingChild(pid: number): boolean {
  const tasks = `/proc/${childOf(pid, 'log-writer')}/task`;
  return readdirSync(tasks).some((task) => readFileSync(`${tasks}/${task}/stat`, 'utf8').includes(') D '));
}

test('while the shared log volume hangs, nodes append, count drops and stop; then the files show the gap', async ({
  skip,
}) => {
  const directory = temporaryDirectory();
  let volume: LoopVolume;
  try {
    volume = new LoopVolume(directory);
  } catch (error) {
    if (process.env['LOGBOOM_CI_MOUNT'] === 'required') throw error;
    return skip(`needs Linux and root, to freeze a file system: ${(error as Error).message}`);
  }
  const logged = { ...settings, log: { file: path.join(volume.directory, '{name}.log') } };
  const cluster = await rounds(
    () => ClusterHosts.alone(logged),
    () => ClusterHosts.make(logged),
  )();
  onTestFinished(() => volume.remove());
  const files = cluster.hosts.map((_, index) => path.join(volume.directory, `node-${index + 1}.log`));
  for (const host of cluster.hosts) host.program = ['test/integration/own-logs/run-chatty-node.mjs', '100', '25000'];
  await cluster.start();
  const client = cluster.node(1).client();
  await client.streams.create('web', { ifNotExists: true });
  const appender = await client.appender('web');
  for (const file of files) await eventually(() => expect(numbersOf(file)[0]).toBe(0));

  volume.freeze();
  for (const host of cluster.hosts) {
    await eventually(() => expect(hasHangingChild(host.process.pid)).toBe(true));
    await eventually(async () => {
      await appender.append('while the queue fills');
      expect((await host.metrics()).sum('logboom_log_dropped_lines_total', 'file')).toBeGreaterThan(1);
    });
  }
  for (let count = 0; count < 100; count += 1) await appender.append('while lines are dropped');
  await cluster.ready();
  volume.thaw();

  for (const file of files) {
    const { numbers, gap } = await eventually(() => {
      const lines = linesOf(file);
      const at = lines.findIndex(({ msg }) => msg === 'log lines were dropped');
      const [before, after] = [lines.slice(0, at).findLast(({ n }) => n), lines.slice(at).find(({ n }) => n)];
      expect(at > 0 && after !== undefined).toBe(true);
      return { numbers: Number(after?.['n']) - Number(before?.['n']) - 1, gap: lines[at] };
    });
    expect(numbers).toBeGreaterThan(0);
    expect(gap?.['lines']).toBeGreaterThan(numbers);
  }

  await appender.close();
  const writer = childOf(cluster.node(1).process.pid, 'log-writer');
  volume.freeze();
  expect(await cluster.node(1).process.stop()).toEqual({ code: 0, signal: null });
  const bytesAtExit = bytesOf(files[0] ?? '');
  volume.thaw();
  // The writer has outlived the node.
  await eventually(() => expect(bytesOf(files[0] ?? '')).not.toBe(bytesAtExit));
  await eventually(() => expect(isRunning(writer)).toBe(false));
});

test('a failed WAL write, and then a refused start, are the last lines of the file', async ({ skip }) => {
  if (spawnSync('prlimit', ['--version']).status !== 0) skip('needs Linux, for prlimit');
  const file = path.join(temporaryDirectory(), 'node.log');
  // If a flush failed first, the partition would refuse the append, and the node would rightly go on without a write to its WAL.
  const host = await ServerHost.make({ ...settings, stateStore: { flushAgeMs: '1h' }, log: { file } });
  await host.start();
  const client = host.client();
  await client.streams.create('web');
  // From now on the kernel refuses every write of this process to a file.
  expect(spawnSync('prlimit', ['--pid', String(host.process.pid), '--fsize=0']).status).toBe(0);
  client.append('web', ['lost']).catch(() => {});
  expect(await host.process.exited).toEqual({ code: 1, signal: null });
  await eventually(() => expect(messagesOf(file)).toContain('the write-ahead log has failed'));
  await eventually(() => expect(linesOf(file)).toEqual(host.process.logLines));

  await host.spawn({ partitions: 2 }).exited;
  await eventually(() =>
    expect(linesOf(file).at(-1)).toMatchObject({
      msg: 'exiting after an error',
      error: { reason: 'DATA_DIRECTORY_MISMATCH' },
    }),
  );
});

test('a node and an agent store their logs in topics, with tokens, where a search finds them', async () => {
  const directory = temporaryDirectory();
  const write = (name: string, content: string): string => {
    writeFileSync(path.join(directory, name), content);
    return path.join(directory, name);
  };
  const tokens = tokensFileOf({
    owner: { token: 'owner', grants: [{ streams: '*', rights: ['read', 'admin'] }] },
    node: { token: 'node', grants: [{ streams: serverLogTopic, rights: ['append'] }] },
    agent: { token: 'agent', grants: [{ streams: agentLogTopic, rights: ['append'] }] },
  });
  const security = { tokensFile: write('tokens.yaml', tokens) };
  const log = { topic: true, level: 'debug', tokenFile: write('node.token', 'misspelt') };
  const host = await ServerHost.make({ ...settings, security, log });
  await host.start();
  await host.process.logged('the log topic cannot be written; buffering lines');
  write('node.token', 'node\n');
  await host.process.logged('the log topic is written again');

  const client = host.client({ token: 'owner' });
  const records = await recordsOf(client, serverLogTopic);
  const stored = records.map(({ text }) => JSON.parse(text) as Record<string, string>);
  const aboutWriting = /^(the log topic|call rejected)/;
  const others = host.process.logLines.filter(({ level, msg }) => level !== 'debug' && !aboutWriting.test(String(msg)));
  expect(stored).toEqual(others.slice(0, stored.length));
  expect(stored.map(({ msg }) => msg)).toContain('the node serves');
  expect(records.map(fieldsOf)).toEqual(stored.map(({ level }) => ({ node: 'node-1', level })));
  expect(records.map(({ timestampNanos }) => Number((timestampNanos ?? 0n) / 1_000_000n))).toEqual(
    stored.map(({ time }) => Date.parse(time ?? '')),
  );
  expect(await client.topics.ensure(serverLogTopic)).toMatchObject({ retentionBytes: 2 ** 28 });

  const agent = new AgentProcess(host.address, {
    tokenFile: write('agent.token', 'agent'),
    log: { topic: true, file: path.join(directory, '{name}.log') },
    pipelines: [{ name: 'web', topic: 'web', files: path.join(directory, 'none', '*.txt') }],
  });
  agent.start();
  await eventually(async () => {
    const query = `{topic="${agentLogTopic}", host="web-1"} | level="info" |= "pipeline runs"`;
    const found = await runHere(['query', query, '--address', host.address], { env: { LOGBOOM_TOKEN: 'owner' } });
    expect(found.text).toContain('"pipeline":"web"');
  });
  expect(await agent.stop('SIGTERM')).toBe(0);
  await eventually(() => expect(messagesOf(path.join(directory, 'web-1.log')).at(-1)).toBe('agent stopped'));
  expect(messagesOf(path.join(directory, 'web-1.log'))[0]).toBe('agent starts');
});
