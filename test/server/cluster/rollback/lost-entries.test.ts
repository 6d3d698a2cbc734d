import { expect, test, vi } from 'vitest';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { LostEntries } from '../../../../src/server/cluster/rollback/lost-entries.js';
import { TestPartition } from '../../../core/streams/support/partition.js';

async function partitionWith(...texts: string[]): Promise<TestPartition> {
  const partition = new TestPartition();
  partition.featureLevel = 6;
  partition.timeMs = Date.UTC(2026, 0);
  partition.create('s');
  for (const text of texts) await partition.mustAppend('s', [text]);
  return partition;
}

const holderOf = ({ machine, store }: TestPartition) => ({ machine, reader: store, segments: {} });

/** The node leads `live`, and keeps the state `1`. */
function nodeOf(live: TestPartition, openKept: () => TestPartition) {
  const error = vi.fn();
  const replica = {
    ...holderOf(live),
    partitionId: 1,
    isLeader: true,
    awaitLinearizable: async () => {},
    propose: async (entry: Uint8Array) => ({ result: live.applyEntries([entry])[0] }),
  };
  const read = async (_name: string, use: (state: object) => Promise<void>) => use(holderOf(openKept()));
  const lostEntries = new LostEntries({
    environment: {
      clock: { wallMs: () => live.timeMs },
      random: { nextUint32: () => 7 },
      logger: { ...noLogger, warn() {}, error },
    },
    view: { featureLevel: 6 },
    replicas: { find: () => replica, storage: { divergedStates: { names: ['1'], read } } },
    links: { handle: () => {} },
    leaders: { run: (_id: number, _options: object, { local }: { local: () => unknown }) => local() },
    signal: new AbortController().signal,
  } as never);
  return { lostEntries, error };
}

test('a kept state that breaks its reader is logged, and not tried again', async () => {
  const { lostEntries, error } = nodeOf(await partitionWith('a'), () => {
    throw new RangeError('corrupt');
  });
  expect(await lostEntries.report('1')).toBe(true);
  expect(await lostEntries.report('no such state')).toBe(true);
  expect(error.mock.calls).toEqual([[expect.any(String), { name: '1', error: new RangeError('corrupt') }]]);
});

test.each([
  [['a'], []],
  [['a', 'lost'], [{ seq: 1 }]],
])('after a reset of append times, the kept records %j give the forks %j', async (texts, forks) => {
  const [live, kept] = [await partitionWith('a'), await partitionWith(...texts)];
  live.timeMs -= 600_000;
  live.run({ type: 'reset-time', streamId: 1, callerTimeMs: 0 });
  expect(live.view('s').lastAppendMs).toBe(live.timeMs);
  const { lostEntries, error } = nodeOf(live, () => kept);
  expect(await lostEntries.report('1')).toBe(true);
  expect(error).not.toHaveBeenCalled();
  expect(live.view('s').forks).toMatchObject(forks);
});
