import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, statSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startCluster } from '../../src/testing/index.js';
import { eventually } from '../support/patience.js';

test("a node takes a few MB, ignores the developer's settings, comes back with its data, and leaves nothing", async () => {
  vi.stubEnv('LOGBOOM_CONFIG', 'missing.yaml');
  onTestFinished(() => void vi.unstubAllEnvs());
  const cluster = await startCluster({ flags: ['--partitions=3'] });
  onTestFinished(() => cluster.stop());
  const { client, directory } = cluster;
  const answer = await fetch(`${cluster.nodes[0]!.apiUrl}/v1/topics/web/records`, { method: 'POST', body: 'a line' });
  expect(answer.status).toBe(200);
  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  const sizeOf = (file: string): number => statSync(path.join(directory, file), { throwIfNoEntry: false })?.size ?? 0;
  expect(files.reduce((sum, file) => sum + sizeOf(file), 0)).toBeLessThan(10e6);

  const node = await cluster.killLeader('web');
  expect(node.isRunning).toBe(false);
  await node.start();
  expect([...(await client.readTopicPage('web'))].map(({ text }) => text)).toEqual(['a line']);
  await cluster.stop();
  expect([node.isRunning, existsSync(directory)]).toEqual([false, false]);
});

test('a start that fails says why', async () => {
  await expect(startCluster({ flags: ['--partitions=many'] })).rejects.toThrow(/has exited.*partitions.*many/s);
  await expect(startCluster({ nodes: 0 })).rejects.toThrow('nodes must be');
});

test('a node does not outlive a test process that is killed', async () => {
  const script = `import { startCluster } from 'logboom/testing';
    const { nodes, directory } = await startCluster();
    console.log(JSON.stringify([nodes[0].apiUrl, directory]));`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
    cwd: path.resolve(import.meta.dirname, '../..'),
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const [line] = (await once(child.stdout, 'data')) as [Buffer];
  const [apiUrl, directory] = JSON.parse(line.toString()) as [string, string];
  onTestFinished(() => rm(directory, { recursive: true, force: true, maxRetries: 5 }));
  await fetch(apiUrl);
  child.kill('SIGKILL');
  await eventually(() => expect(fetch(apiUrl)).rejects.toThrow());
});
