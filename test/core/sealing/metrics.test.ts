/** The gauges that the rounds of sealing keep up to date. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { noMetrics } from '../../../src/lib/base/ports/metrics.js';
import { SealingNode } from './support/sealing-node.js';

test('a round sets only the gauges that have changed', async () => {
  const sets: [string, number][] = [];
  const spy = vi.spyOn(noMetrics, 'gauge');
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation((name) => ({ set: (value) => void sets.push([name, value]) }));
  const node = await SealingNode.start();
  const takeSets = async (): Promise<Record<string, number>> => {
    await node.tick(10);
    return Object.fromEntries(sets.splice(0));
  };
  expect(await takeSets()).toMatchObject({ logboom_sealing_files: 0, logboom_sealing_failing: 0 });
  expect(await takeSets()).toEqual({});

  const { sha256 } = node.environment;
  node.environment.sha256 = () => Promise.reject(new Error('broken'));
  node.partition.create('app');
  await node.append('app', 2);
  expect(await takeSets()).toMatchObject({ logboom_sealing_failing: 1 });

  node.environment.sha256 = sha256;
  await node.tick(60);
  expect(await takeSets()).toMatchObject({
    logboom_sealing_failing: 0,
    logboom_sealing_files: 1,
    logboom_sealing_local_bytes: node.sealed[0]!.fileBytes,
  });
  expect(await takeSets()).toEqual({});
});
