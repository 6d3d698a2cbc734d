/** What readers of batches fetch of real segments in the repository. */
import { createHash, randomBytes } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { SegmentFiles } from '../../../../src/core/partition/segments/segment-files.js';
import { SegmentCache, SegmentReads } from '../../../../src/core/partition/segments/segment-reads.js';
import { Codec, type Compressor } from '../../../../src/lib/base/ports/compressor.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import type { PlacedSegment } from '../../../../src/lib/base/ports/segment-codec.js';
import { nodeDisk } from '../../../../src/lib/platform/node-disk.js';
import { inProcessSegmentCodec } from '../../../../cluster-sim/nodes/in-process-codec.js';
import { encodePlain } from '../../../../src/services/query/sealed/plain-file.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { ColdBench } from './cold-bench.js';

const batchCount = 8;
const patience = { interval: 2 };

async function open(segmentCount: number, payloadBytes = 20_000) {
  const bench = await ColdBench.open({ cacheBytes: 2 ** 26 });
  const payloads = Array.from({ length: batchCount }, () => randomBytes(payloadBytes));
  const segments = Array.from({ length: segmentCount }, (_, at) => {
    const batches = payloads.map((payload, index) => {
      const seq = at * batchCount + index;
      const sizes = { uncompressedBytes: payloadBytes, storedBytes: payloadBytes, recordCount: 1, contentCrc: 0 };
      const producer = { id: 'p', epoch: 1, lsn: 1, firstRecordNumber: seq };
      return {
        payload,
        facts: { ...sizes, lsn: 1 + seq, firstSeq: seq, appendTimeMs: 1, codec: Codec.none, producer },
      };
    });
    return bench.put(at + 1, encodePlain(batches, `${at + 1}-`));
  });
  const sha256 = async (bytes: Uint8Array): Promise<string> => createHash('sha256').update(bytes).digest('hex');
  const files = await SegmentFiles.open({ disk: nodeDisk, sha256, logger: noLogger }, await temporaryDirectory());
  const codec = inProcessSegmentCodec({ disk: nodeDisk, compressor: {} as Compressor });
  const reads = new SegmentReads(files, new SegmentCache(codec), () => true, bench.cold);
  const read = async (at: number, index = 0): Promise<void> => {
    const neighbour = (distance: number): PlacedSegment | undefined => segments[at + distance];
    const [payload] = await reads.payloads(segments[at]!, { indexes: [index], isCompact: false, neighbour });
    expect(payloads[index]!.equals(payload!)).toBe(true);
  };
  const keepLocally = (at: number) => files.store(segments[at]!, { bytes: async () => bench.objects.get(at + 1)! });
  return { bench, segments, files, reads, read, keepLocally };
}

test('a table and the spans cost the end of the file', async () => {
  const { bench, segments, reads } = await open(1, 100_000);
  expect((await reads.table(segments[0]!)).lsns).toHaveLength(batchCount);
  expect([...(await reads.producerSpans(segments[0]!))]).toEqual([1, 0, batchCount]);
  expect(bench.requests).toEqual([{ id: 1, length: 16 * 1024 }]);
});

test.each([1, -1])('a reader that goes on with step %i finds each next object asked for already', async (step) => {
  const { bench, segments, read } = await open(20);
  const order = [...segments.keys()].sort((one, other) => step * (one - other));
  const late: number[] = [];
  for (const at of order) {
    if (!bench.requests.some(({ id }) => id === at + 1)) late.push(at);
    for (let index = 0; index < batchCount; index++) await read(at, index);
  }
  expect(late).toEqual(step === 1 ? [0] : [19, 18]);
  expect(bench.requests).toHaveLength(20);
  expect(bench.inFlightMax).toBeGreaterThan(2);
});

test('a read whose store closes fails, and leaves no rejection that would end the process', async () => {
  const { segments, reads, read } = await open(2, 100);
  const unhandled = vi.fn();
  process.on('unhandledRejection', unhandled);
  onTestFinished(() => void process.off('unhandledRejection', unhandled));
  await read(0);
  const neighbour = vi.fn((): never => {
    throw new Error('the store is closed');
  });
  await expect(reads.payloads(segments[1]!, { indexes: [0], isCompact: false, neighbour })).rejects.toThrow('closed');
  // The prefetch asks first, and the read itself when it has the object.
  await expect.poll(() => neighbour).toHaveBeenCalledTimes(2);
  await read(1);
  expect(unhandled).not.toHaveBeenCalled();
});

// A negative window goes backward.
test.each([
  { order: [1, 2, 3, 5, 4, 6, 7, 8], windows: [0, 2, 4, 0, 8, 2, 4, 8] },
  { order: [2, 1, 4, 3, 6, 5], windows: [0, -2, 0, 2, 0, 2] },
  { order: [8, 7, 8, 6, 7, 9, 5], windows: [0, -2, 0, -4, 0, 2, -8] },
])('segments that are read in the order $order prefetch $windows', async ({ order, windows }) => {
  const { bench, segments, read } = await open(20, 100);
  const prefetch = vi.spyOn(bench.cold, 'prefetch');
  const seen: number[] = [];
  for (const at of order.map((each) => each + 3)) {
    prefetch.mockClear();
    await read(at);
    seen.push((prefetch.mock.lastCall?.[0] ?? segments[at]!).id - segments[at]!.id);
  }
  expect(seen).toEqual(windows);
});

test('a reader that returns to its last segments fetches nothing behind its start', async () => {
  const { bench, read } = await open(12);
  for (const at of [4, 5, 6, 5, 4, 7, 8, 9, 10, 11]) await read(at);
  expect(bench.requests.map(({ id }) => id - 1).sort((a, b) => a - b)).toEqual([4, 5, 6, 7, 8, 9, 10, 11]);
});

test('a look at a few batches fetches nothing ahead', async () => {
  const { bench, read } = await open(3);
  for (const index of [3, 2, 4]) await read(1, index);
  expect(bench.requests).toHaveLength(1);
});

test('a file that is evicted during a read is no damage, and the read goes on from the repository', async () => {
  const { bench, segments, files, read, keepLocally } = await open(1);
  await keepLocally(0);
  await read(0);
  expect(bench.requests).toEqual([]);
  const pathOf = files.pathOf.bind(files);
  // The reader has chosen the file, and opens it too late.
  files.pathOf = (segment) => `${pathOf(segment)}.gone`;
  await Promise.all([read(0), files.evict(segments[0]!)]);
  expect([files.damaged, bench.requests.length]).toEqual([[], 1]);
});

test('a local file that is lost, a damaged copy in the cache and a garbled range cost speed only', async () => {
  const { bench, segments, files, reads, read, keepLocally } = await open(2);
  await keepLocally(0);
  await rm(files.pathOf(segments[0]!));
  await read(0);
  expect(files.damaged).toHaveLength(1);
  await expect.poll(() => bench.cold.pathOf(segments[0]!), patience).toBeDefined();
  await writeFile(bench.cold.pathOf(segments[0]!)!, Buffer.alloc(segments[0]!.fileBytes));
  await read(0);
  bench.garble = (bytes) => bytes.fill(0);
  expect((await reads.table(segments[1]!)).lsns).toHaveLength(batchCount);
});
