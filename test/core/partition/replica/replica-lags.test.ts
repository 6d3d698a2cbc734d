import { expect, test } from 'vitest';
import { ReplicaLags } from '../../../../src/core/partition/replica/replica-lags.js';
import { EntryKind } from '../../../../src/core/raft/types.js';
import type { SnapshotProgress } from '../../../../src/core/snapshot/index.js';
import { BackgroundJobs } from '../../../../src/lib/async/background-jobs.js';
import { ManualClock } from '../../../support/manual-clock.js';

/** Replica 1 leads replica 2. The entry with LSN n has the timestamp `stamps[n - 1]`. */
function scene(entryBytes = 1000) {
  const clock = new ManualClock();
  const stamps: number[] = [];
  const state = { role: 'leader', state: 'replicate', match: 0, next: 1, oldestLsn: 1, archivedLsn: 0, reads: 0 };
  const lags = new ReplicaLags({
    clock,
    jobs: new BackgroundJobs(),
    archivedLsn: () => state.archivedLsn,
    machine: { timeOf: (data) => stamps[data[1] - 1] },
    log: {
      get oldestLsn() {
        return state.oldestLsn;
      },
      bytesAfter: (after, through) => Math.max(0, through - after) * entryBytes,
      read: async (lsn) => {
        state.reads += 1;
        return lsn > stamps.length ? [] : [{ lsn, kind: EntryKind.normal, data: Uint8Array.of(1, lsn) }];
      },
    },
  });
  const append = (count: number, agoMs = 0) => stamps.push(...Array<number>(count).fill(clock.wallMs() - agoMs));
  /** Samples once a second, and returns the last lag. */
  const run = async (seconds: number, each: (second: number) => { fetching: SnapshotProgress } | void = () => {}) => {
    for (let second = 1; second <= seconds; second++) {
      await clock.advance(1000);
      const fetching = each(second)?.fetching;
      const progress = state.role === 'leader' ? [{ replica: 1 }, { ...state, replica: 2 }] : [];
      lags.sample({ id: 1, role: state.role, commit: stamps.length, progress }, fetching);
    }
    return lags.latest[0];
  };
  return { state, stamps, append, run };
}

test('a follower that is always a moment behind has no age, even if its entries waited long for their commit', async () => {
  const { state, stamps, append, run } = scene();
  await run(60);
  const lag = await run(60, () => {
    state.match = stamps.length;
    append(5000, 20_000);
  });
  expect(lag).toMatchObject({ replicaId: 2, ageMs: 0, bytes: 5_000_000 });
  expect(state.reads).toBe(0);
});

test('the time for which a partition was idle is no lag, and a missed record ages beyond the samples', async () => {
  const { state, append, run } = scene();
  append(1);
  state.match = 1;
  expect(await run(600)).toMatchObject({ ageMs: 0, bytes: 0 });
  append(1);
  expect(await run(6)).toMatchObject({ ageMs: 5000, bytes: 1000 });
  expect(await run(294)).toMatchObject({ ageMs: 300_000, gainBytesPerSecond: 0 });
  expect(state.reads).toBe(1);
});

test('a new leader blames no follower that it has yet to hear from, and then reads the age from its log', async () => {
  const { state, append, run } = scene();
  append(10, 3_600_000);
  state.role = 'follower';
  expect(await run(5)).toBeUndefined();
  Object.assign(state, { role: 'leader', state: 'probe', next: 11 });
  expect(await run(1)).toMatchObject({ ageMs: 0, bytes: 0 });
  state.next = 5;
  expect(await run(2)).toMatchObject({ ageMs: 3_608_000, bytes: 6000, gainBytesPerSecond: undefined });
});

test.each([
  ['many small entries', 1000, 1, 250],
  ['few large entries', 1_000_000, 4, 1],
])('the gain with %s leaves out the outage before it', async (_name, entryBytes, everySeconds, count) => {
  const { state, append, run } = scene(entryBytes);
  append(27_000_000 / entryBytes);
  state.state = 'probe';
  await run(100);
  state.state = 'replicate';
  const step = (second: number) => void (state.match += second % everySeconds === 0 ? count : 0);
  expect((await run(8, step)).gainBytesPerSecond).toBeUndefined();
  const lag = await run(12, step);
  expect(lag.bytes).toBe(22_000_000);
  expect(Math.abs(lag.gainBytesPerSecond! / 250_000 - 1)).toBeLessThan(0.1);
});

test('a follower loses during a burst, and gains ten seconds after it', async () => {
  const { state, append, run } = scene();
  const burst = () => {
    append(30);
    state.match += 10;
  };
  expect((await run(40, burst)).gainBytesPerSecond).toBe(-20_000);
  expect((await run(10, () => void (state.match += 10))).gainBytesPerSecond).toBe(10_000);
});

test('the age goes on growing if the leader has trimmed all that the follower lacks', async () => {
  const { state, append, run } = scene();
  append(10);
  Object.assign(state, { state: 'snapshot', next: 11, oldestLsn: 11, archivedLsn: 10 });
  expect(await run(101)).toMatchObject({ ageMs: 100_000, bytes: 0 });
});

test('the leader counts the log after the snapshot, and the follower the rest of the snapshot', async () => {
  const { state, append, run } = scene();
  append(100, 50_000);
  state.state = 'probe';
  await run(1);
  Object.assign(state, { state: 'snapshot', next: 61, oldestLsn: 61, archivedLsn: 90 });
  expect(await run(11)).toMatchObject({ ageMs: 62_000, bytes: 10_000, gainBytesPerSecond: 0 });
  state.role = 'follower';
  const lag = await run(20, (second) => ({ fetching: { bytesDone: 100 * second, bytesTotal: 5000 } }));
  expect(lag).toMatchObject({ replicaId: 1, bytes: 3000, gainBytesPerSecond: 100 });
  expect(await run(1)).toBeUndefined();
});
