import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { FileObjectStore } from '../../src/core/object-store/file.js';
import { noLogger, type Logger } from '../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../src/lib/base/ports/metrics.js';
import { loadConfiguration } from '../../src/server/config/index.js';
import { connectRepository } from '../../src/node/snapshots.js';
import { nodeEnvironmentParts } from '../../src/lib/platform/node-environment.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { startTestNode, type TestNode } from '../support/test-node.js';
import { patienceMs } from '../support/patience.js';

const findingsOf = async ({ node }: TestNode): Promise<unknown[]> =>
  (await node.api.call('Diagnose', {}, {})).findings.filter(({ code }) => code.startsWith('REPOSITORY_'));
const clusterIdOf = async ({ node }: TestNode): Promise<string> =>
  (await node.api.call('Diagnose', {}, {})).cluster!.clusterId;

test('an unusable repository is reported before a snapshot is due, until it is mended', async () => {
  const repository = await temporaryDirectory();
  const identity = path.join(repository, 'repository.json');
  writeFileSync(identity, 'damaged');
  const node = await startTestNode({ flags: [`--snapshots-repository=${repository}`] });
  const details = { cause: expect.stringContaining('repository.json') as string };
  const action = expect.stringContaining('the lag of a group that is there may show too high') as string;
  await expect
    .poll(() => findingsOf(node))
    .toMatchObject([{ code: 'REPOSITORY_UNUSABLE', severity: 'degraded', nodes: [1], details, action }]);
  rmSync(identity);
  await expect.poll(() => findingsOf(node)).toEqual([]);
});

test('a node that starts on a store without put-if-absent reads its snapshots, and takes none', async () => {
  const flags = [`--snapshots-repository=${await temporaryDirectory()}`];
  const before = await startTestNode({ flags });
  await vi.waitFor(() => before.node.api.call('CreateSnapshot', { partition: 1 }, {}), { timeout: patienceMs });
  await before.stop();

  const put = Reflect.get(FileObjectStore.prototype, 'putIfAbsent');
  const spy = vi.spyOn(FileObjectStore.prototype, 'putIfAbsent');
  spy.mockImplementation(function (this: FileObjectStore, name, parts) {
    return put.call(this, name, parts, { isRepair: true }).then(() => 'created');
  });
  onTestFinished(() => spy.mockRestore());
  const after = await startTestNode({ flags, directory: before.directory });
  const details = { cause: expect.stringContaining('lacks put-if-absent') as string };
  await expect.poll(() => findingsOf(after)).toMatchObject([{ code: 'REPOSITORY_UNUSABLE', details }]);
  const { api } = after.node;
  expect((await api.call('ListSnapshots', { partition: 1 }, {})).snapshots).toHaveLength(1);
  await expect(api.call('CreateSnapshot', { partition: 2 }, {})).rejects.toThrow('lacks put-if-absent');
  expect(spy.mock.calls.filter(([name]) => !name.startsWith('logboom-probe/'))).toEqual([]);
});

test('the first connection is a problem only after 10 s', async () => {
  const { configuration } = loadConfiguration({ flags: [`--snapshots-repository=${await temporaryDirectory()}`] });
  const environment = { ...nodeEnvironmentParts, logger: noLogger, metrics: noMetrics };
  const repository = connectRepository(environment, configuration, 'a-cluster')!;
  onTestFinished(() => repository.stop());
  // Nothing is awaited from here on, so the first check cannot end.
  expect(repository.problem!()).toBeUndefined();
  const laterMs = environment.clock.monotonicMs() + 10_001;
  vi.spyOn(environment.clock, 'monotonicMs').mockReturnValue(laterMs);
  const problem = repository.problem!();
  vi.restoreAllMocks();
  expect(problem).toMatchObject({ code: 'UNUSABLE' });
});

test('a new cluster warns of the snapshots of another, unless it has objects of its own there', async () => {
  const repository = await temporaryDirectory();
  const flags = [`--snapshots-repository=${repository}`];
  const warnings: string[] = [];
  let connections = 0;
  const logger: Logger = {
    ...noLogger,
    info: (message) => void (connections += message === 'snapshot repository reached' ? 1 : 0),
    warn: (message) => void warnings.push(message),
    child: () => logger,
  };
  const lost = await startTestNode({ flags, start: { logger } });
  await expect.poll(() => connections).toBe(1);
  expect(await findingsOf(lost)).toEqual([]);
  await lost.node.api.call('CreateSnapshot', { partition: 1 }, {});
  const lostId = await clusterIdOf(lost);
  await lost.stop();

  const empty = await startTestNode({ flags, start: { logger } });
  await expect
    .poll(() => findingsOf(empty))
    .toMatchObject([{ code: 'REPOSITORY_SHARED', severity: 'note', details: { clusters: lostId } }]);
  const own = path.join(repository, await clusterIdOf(empty));
  await empty.stop();

  // As after a restore, which stores a document before the cluster has a snapshot.
  mkdirSync(own, { recursive: true });
  writeFileSync(path.join(own, 'document.json'), '{}');
  const again = await startTestNode({ flags, directory: empty.directory, start: { logger } });
  await expect.poll(() => connections).toBe(3);
  expect(await findingsOf(again)).toEqual([]);
  expect(warnings.filter((message) => message.includes('meant to restore'))).toHaveLength(1);
});

test('a cluster beside the snapshots of another says so after a restart too, until it has a stream', async () => {
  const flags = [`--snapshots-repository=${await temporaryDirectory()}`];
  const withSnapshot = async (): Promise<TestNode> => {
    const started = await startTestNode({ flags });
    await vi.waitFor(() => started.node.api.call('CreateSnapshot', { partition: 1 }, {}), { timeout: patienceMs });
    return started;
  };
  const lost = await withSnapshot();
  const clusters = await clusterIdOf(lost);
  await lost.stop();
  const empty = await withSnapshot();
  await empty.stop();

  const again = await startTestNode({ flags, directory: empty.directory });
  await expect.poll(() => findingsOf(again)).toMatchObject([{ code: 'REPOSITORY_SHARED', details: { clusters } }]);
  await again.node.api.call('CreateStream', { name: 'meant' }, {});
  expect(await findingsOf(again)).toEqual([]);
});
