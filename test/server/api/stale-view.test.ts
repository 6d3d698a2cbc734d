import { expect, test } from 'vitest';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { asPartitionId } from '../../../src/lib/base/ids.js';
import { StaleView } from '../../../src/server/api/common/stale-view.js';

const nowMs = 1_000_000;

/** Returns a replica whose last linearizable read and last command are so long ago. */
const replicaOf = (readAgoMs: number, commandAgoMs: number): object => ({
  confirmedAtMs: nowMs - readAgoMs,
  machine: { lastProposedMs: 2 * nowMs - commandAgoMs },
  status: { appliedLsn: 5, durableLsn: 7 },
  hearsLeader: false,
});

function stalenessOf(replicas: readonly object[], isTrusted = true): StaleView['staleness'] {
  const clock = { monotonicMs: () => nowMs, wallMs: () => 2 * nowMs, isTrusted: () => isTrusted };
  const view = new StaleView({ nodeId: 3, clock, router: { replica: (id: number) => replicas[id - 1] } } as never);
  for (const index of replicas.keys()) view.replica(asPartitionId(index + 1));
  return view.staleness;
}

test.each([
  ['a confirmed read', [replicaOf(5000, 1000)], 5000],
  ['a command, with the skew of two clocks', [replicaOf(900_000, 1000)], 61_000],
  ['the oldest replica', [replicaOf(5000, Infinity), replicaOf(8000, Infinity)], 8000],
  ['no command from the future', [replicaOf(900_000, -3_600_000)], 900_000],
  ['nothing if one replica has no proof', [replicaOf(5000, 1000), replicaOf(Infinity, Infinity)], undefined],
  ['nothing if every replica is missing', [{ status: { appliedLsn: 0 } }], undefined],
])('the age follows from %s', (_, replicas, maxAgeMs) => {
  expect(stalenessOf(replicas).maxAgeMs).toBe(maxAgeMs);
});

test('a clock that no majority has confirmed dates no command', () => {
  expect(stalenessOf([replicaOf(Infinity, 1000)], false).maxAgeMs).toBeUndefined();
});

test('replicas that are empty, fetch a snapshot or have stopped are missing, and leave the age alone', () => {
  const old = replicaOf(Infinity, Infinity);
  const stopped = {
    ...old,
    get machine(): never {
      throw new LogboomError('PARTITION_STOPPED', 'stopped');
    },
  };
  const unusable = [
    { ...old, status: { appliedLsn: 0 } },
    { ...old, status: { appliedLsn: 5, bootstrap: {} } },
    stopped,
  ];
  expect(stalenessOf([replicaOf(5000, 1000), ...unusable])).toEqual({
    nodeId: 3,
    maxAgeMs: 5000,
    missingPartitions: [2, 3, 4],
    unappliedEntries: 2,
  });
});
