import { expect, test } from 'vitest';
import { MemoryLimits, type Held } from '../../cluster-sim/checkers/memory-limits.js';
import { Verdict } from '../../cluster-sim/checkers/verdict.js';
import { makePlan } from '../../cluster-sim/faults/make-plan.js';
import { initialSettings } from '../../cluster-sim/node-settings.js';
import type { ProgressStatus } from '../../src/core/raft/types.js';

const mebibyte = 1 << 20;
const plan = makePlan(1, 'calm', 1000);
const settings = {
  ...initialSettings(plan),
  heldBytesMax: 0,
  proposalBytesMax: mebibyte,
  dirtyBudgetBytes: mebibyte,
  inflightBytesMax: mebibyte,
  messageBytesMax: 1024,
  inflightMessagesMax: 16,
};

interface Bytes {
  readonly pending?: number;
  readonly cached?: number;
  readonly proposals?: number;
  readonly held?: number;
  readonly dirty?: number;
  readonly sent?: number;
  readonly messages?: number;
  readonly queued?: number;
  readonly reads?: number;
  readonly swept?: number;
}

/** What a leader breaks that has so much in memory, at one look after another. */
function broken(...looks: Bytes[]): string | undefined {
  const verdict = new Verdict(
    () => 0,
    () => {},
  );
  const limits = new MemoryLimits(verdict, plan);
  for (const bytes of looks) limits.look(leaderWith(bytes), [settings]);
  return verdict.violation?.message;
}

function leaderWith(bytes: Bytes): Held {
  const {
    pending = 0,
    cached = 0,
    proposals = 0,
    held = 0,
    dirty = 0,
    sent = 0,
    messages = 0,
    queued = 0,
    reads = 0,
    swept = 0,
  } = bytes;
  const follower = { replica: 2, inflightBytes: sent, inflightMessages: messages } as ProgressStatus;
  const leader = {
    partitionId: 1,
    isLeader: true,
    proposals: { pending: { bytes: proposals } },
    reads: { linearizable: { waiting: 0 }, bounded: { waiting: reads } },
    processor: { storeStats: { heldBytes: held, dirtyBytes: dirty } },
    raftStatus: { progress: [follower] },
  };
  return {
    id: 1,
    settings,
    queuedBytes: queued,
    swept: new Map([
      [1, swept],
      [2, 1_000_000],
    ]),
    manager: { walMemory: { pendingBytes: pending, cacheBytes: cached }, replicas: [leader] },
  };
}

test('a node may hold what it is configured to', () => {
  const full = {
    proposals: mebibyte,
    dirty: 2 * mebibyte,
    sent: mebibyte,
    messages: 16,
    pending: mebibyte / 4,
    reads: 8,
  };
  expect(broken(full)).toBeUndefined();
});

test.each<[string, Bytes]>([
  ['proposals', { proposals: 1.5 * mebibyte }],
  ['held writes', { held: mebibyte }],
  ['unflushed state', { dirty: 3 * mebibyte }],
  ['the log, to be written', { pending: 2 * mebibyte }],
  ['entries in memory', { cached: 3 * mebibyte }],
  ['messages to replica 2', { sent: 1.5 * mebibyte }],
  ['messages that wait for a connection', { queued: 33 * mebibyte }],
  ['9 bounded reads wait', { reads: 9 }],
  ['17 messages are under way', { messages: 17 }],
])('what goes beyond its limit is named: %s', (what, bytes) => {
  expect(broken(bytes)).toContain(what);
});

test('a sweep excuses held writes by its size, and only until they are written', () => {
  const swept = 16_384;
  expect(broken({}, { held: mebibyte, swept }, { held: mebibyte, swept })).toBeUndefined();
  expect(broken({}, { held: mebibyte, swept: 100 })).toContain('held writes');
  expect(broken({ swept }, { held: mebibyte, swept })).toContain('held writes');
});
