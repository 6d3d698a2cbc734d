import { expect, test, vi } from 'vitest';
import { StartCheck } from '../../../../src/server/cluster/rollback/epoch-keeper.js';

const replicaOf = (partitionId: number, verify: () => Promise<void>) => ({
  partitionId,
  leader: 1,
  replayed: { to: 5 },
  logEnd: { lsn: 5, term: 1 },
  verifyHistory: vi.fn(verify),
});

test('the check of a replica waits for no lagging follower, and is not repeated', async () => {
  const { signal } = new AbortController();
  let catchUp = (): void => {};
  const lagging = replicaOf(1, () => new Promise((resolve) => (catchUp = resolve)));
  const elected = { ...replicaOf(2, async () => {}), leader: 0 };
  const content = { unchecked: undefined };
  const start = new StartCheck({
    file: { content, change: (change: object) => Object.assign(content, change), save: async () => {} },
    replicas: { all: [lagging, elected] },
    repository: { problem: '', archive: () => ({}) },
    tableKnown: Promise.resolve(),
  } as never);
  const step = start.step(signal);
  await expect.poll(() => lagging.verifyHistory).toHaveBeenCalled();
  await start.check(elected as never, signal);
  await start.check(elected as never, signal);
  expect(elected.verifyHistory).toHaveBeenCalledOnce();
  expect([start.hasPassed, Object.keys(content.unchecked ?? {})]).toEqual([false, ['1', '2']]);
  catchUp();
  await step;
  expect([start.hasPassed, content.unchecked]).toEqual([true, undefined]);
});
