import { expect, test } from 'vitest';
import { HistoryBook, type KnownSegment, KnownStream } from '../../../cluster-sim/checkers/history-book.js';
import type { SegmentObjects } from '../../../cluster-sim/checkers/segment-objects.js';
import { TierChecker } from '../../../cluster-sim/checkers/tier-checker.js';
import { Verdict } from '../../../cluster-sim/checkers/verdict.js';
import type { SimulatedNode } from '../../../cluster-sim/nodes/simulated-node.js';
import type { Surroundings } from '../../../cluster-sim/nodes/surroundings.js';
import { encodeCommand } from '../../../src/core/streams/commands/codec.js';
import type { StreamsResult } from '../../../src/core/streams/index.js';

const batch = { lsn: 10, firstSeq: 0, recordCount: 2, contentCrc: 0, bytesBefore: 0, appendTimeMs: 52_000 };
const last = { ...batch, storedBytes: 34 };
const segment = { partitionId: 1, streamId: 1, id: 11, sha256: new Uint8Array(32), last } as unknown as KnownSegment;
const node = { id: 1, clock: { wallMs: () => 55_000 } } as SimulatedNode;

/** What breaks if a node evicts a file that is 3 s old by its stored time, under a local age of 5 s. */
function brokenBy(at: { resetLsn: number; appliedLsn: number; isRetained: boolean }): string | undefined {
  const ignore = (): void => {};
  const verdict = new Verdict(() => 0, ignore);
  const book = new HistoryBook({ verdict, isTimeSteady: false, count: ignore, onBegun: ignore, onSealed: ignore });
  const stream = new KnownStream();
  stream.limits.push({ lsn: 1, localAgeMs: 5000, localBytes: 0 });
  if (batch.lsn < at.resetLsn) stream.batches.push({ ...batch });
  book.of(1).streams.set(1, stream);
  book.of(1).allStreams.set(1, stream);
  const entry = encodeCommand(
    { type: 'reset-time', streamId: 1, callerTimeMs: 26_000 },
    { timeMs: 26_000, featureLevel: 3 },
  );
  const result = { type: 'stream-updated' } as StreamsResult;
  book.applied({ partitionId: 1, lsn: at.resetLsn, entry, result, values: [] });
  if (!at.isRetained) stream.batches = [];

  const cluster = { verdict, count: ignore } as unknown as Surroundings;
  const objects = { whyNotKept: () => undefined } as unknown as SegmentObjects;
  new TierChecker(cluster, book, objects).evicts(node, segment, at.appliedLsn);
  return verdict.violation?.invariant;
}

test.each([true, false])('a reset makes a file old (the leader retains its batches: %s)', (isRetained) => {
  expect(brokenBy({ resetLsn: 20, appliedLsn: 20, isRetained })).toBeUndefined();
});

test('a reset that the replica has not applied leaves its file young', () => {
  expect(brokenBy({ resetLsn: 20, appliedLsn: 19, isRetained: true })).toBe('files-go-only-when-asked');
});

test('a reset before the batch leaves its file young', () => {
  expect(brokenBy({ resetLsn: 9, appliedLsn: 20, isRetained: true })).toBe('files-go-only-when-asked');
});
