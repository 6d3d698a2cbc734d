import { expect, onTestFinished, test, vi } from 'vitest';
import { Replica } from '../../../src/core/partition/replica/replica.js';
import { InvariantViolation } from '../../../src/lib/base/assert.js';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import type { StoredErasure, ErasureTableValue } from '../../../src/services/erasure/common/table.js';
import { ErasureCoordinator, type ErasureCoordinatorParts } from '../../../src/services/erasure/removal/coordinator.js';
import { Removal } from '../../../src/services/erasure/removal/removal.js';
import { endEpoch } from '../../support/end-epoch.js';
import { ManualClock } from '../../support/manual-clock.js';
import { startTestNode } from '../../support/test-node.js';
import { append, search } from '../alerts/support.js';
import { callsOf } from '../groups/support.js';

const erasure: StoredErasure = { id: 'e', token: '', askedUnixMs: 0, records: 3, topics: [], chunks: 0 };
const hidden = { ...erasure, hiddenIn: 'cluster' };
const broken = (): never => {
  throw new InvariantViolation('broken');
};

function coordinatorOf(
  stored: StoredErasure,
  faults: { table?: object; steps?: object; exportedFiles?: unknown } = {},
) {
  const violations: string[] = [];
  const read = async () => ({ entries: new Map<string, ErasureTableValue>([['e', stored]]) });
  const done = async () => ({ isDone: true, waitsFor: '', markLsn: 1, purgeLsn: 2 });
  const parts = {
    ...faults,
    environment: { clock: new ManualClock(), logger: noLogger },
    cluster: { nodes: { partitions: [{ id: 1 }], known: [] } },
    node: { id: 1, name: 'one' },
    clusterId: () => 'cluster',
    table: { read, readApplied: read, change: async () => {}, ...faults.table },
    steps: { advance: done, purge: done, purgeVersions: done, forget: done, catchUp: done, ...faults.steps },
    stopIfBroken: (error: unknown) => error instanceof InvariantViolation && violations.push(error.message),
  };
  return { coordinator: new ErasureCoordinator(parts as unknown as ErasureCoordinatorParts), violations };
}

test('no node purges a partition whose LSN is unknown', async () => {
  const { coordinator } = coordinatorOf(hidden, { steps: { advance: async () => ({ isDone: true, markLsn: 1 }) } });
  await expect(coordinator.round()).rejects.toThrow('partition 1 is done without a purgeLsn: {"markLsn":1}');
});

test('an erasure is stored with all of its chunks', async () => {
  const { coordinator, violations } = coordinatorOf(erasure);
  await expect(coordinator.begin({ ...erasure, chunks: 2 }, [[]], async () => {})).rejects.toMatchObject({
    reason: 'ERASURE_INTERRUPTED',
  });
  expect(violations).toEqual(['erasure e has 1 of 2 chunks']);
});

test('an erasure does not finish unless it is hidden', async () => {
  const { coordinator, violations } = coordinatorOf(hidden, {
    table: { read: async () => ({ entries: new Map([['e', erasure]]) }) },
  });
  await coordinator.round();
  expect(violations).toEqual(['erasure e finishes before its 3 records are hidden']);
});

test('an invariant that breaks while records are hidden is reported', async () => {
  const { coordinator, violations } = coordinatorOf(erasure, { table: { change: broken } });
  await coordinator.round();
  await expect.poll(() => violations).toEqual(['broken']);
});

test('the files of an export cannot stop the partition', async () => {
  const { coordinator, violations } = coordinatorOf(hidden, { exportedFiles: async () => broken() });
  await coordinator.round();
  expect(violations).toEqual([]);
  expect(coordinator.waitsFor(hidden)).toContain('cannot be stored yet: broken');
});

test.each([
  ['the coordinator', () => vi.spyOn(Removal.prototype, 'round').mockImplementationOnce(broken)],
  ['a step', () => vi.spyOn(Replica.prototype, 'purgeArchive').mockImplementationOnce(broken)],
])('a broken invariant of %s stops a replica', async (_where, plant) => {
  onTestFinished(() => void vi.restoreAllMocks());
  const { node } = await startTestNode();
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 'web' });
  const fail = vi.spyOn(Replica.prototype, 'fail');
  plant();
  await call('Erase', { topics: ['web'], purgeOnly: true });
  await expect.poll(() => fail.mock.calls).toEqual([[new InvariantViolation('broken')]]);
});

test('late positions of a deleted topic hit no new topic of its name', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const { node } = await startTestNode();
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 'web' });
  await append(call, 'web', ['hunter2']);
  const begin = vi.spyOn(ErasureCoordinator.prototype, 'begin');
  begin.mockImplementationOnce(async function (this: ErasureCoordinator, ...given) {
    await call('DeleteTopic', { name: 'web' });
    await call('CreateTopic', { name: 'web' });
    await append(call, 'web', ['innocent']);
    return this.begin(...given);
  });
  expect((await call('Erase', { query: '{topic="web"} |= "hunter2"' })).records).toBe(1);
  expect(await search(node.api, '{topic="web"}')).toEqual(['innocent']);
});

test('an epoch that ends between the search and the marks saves no match', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const { node } = await startTestNode();
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 'web' });
  await append(call, 'web', ['hunter2', 'innocent', 'hunter2']);
  const begin = vi.spyOn(ErasureCoordinator.prototype, 'begin');
  begin.mockImplementationOnce(async function (this: ErasureCoordinator, ...given) {
    await endEpoch(node.api, 'web', 1);
    return this.begin(...given);
  });
  expect((await call('Erase', { query: '{topic="web"} |= "hunter2"' })).records).toBe(2);
  expect(await search(node.api, '{topic="web"}')).toEqual(['innocent']);
});
