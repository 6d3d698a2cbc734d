/** Builds a sealed file in a worker thread. */
import type { BuiltSegment, SegmentLayout } from '../../../lib/base/ports/segment-codec.js';
import { freeBytes, hasOwnMemory } from '../../../lib/platform/free-bytes.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import { decompressRecordSet } from '../../../lib/zstd/sync.js';
import { unpackStored } from '../segment/batch-facts.js';
import { kernelAllocator } from '../segment/write/kernels.js';
import { buildSealed, damagedBatch } from './build.js';

interface BuildRequest {
  readonly id: number;
  readonly layout: SegmentLayout;
  /** The outputs of `packStored`. */
  readonly loads: readonly Uint8Array[];
}

export const buildSealedTask: Task<BuildRequest, BuiltSegment> = {
  name: 'build-sealed',
  run({ id, layout, loads }) {
    const stored = loads.flatMap(unpackStored);
    const bufferFor = kernelAllocator(stored.reduce((sum, { facts }) => sum + facts.uncompressedBytes, 0));
    try {
      const batches = stored.map(({ facts, payload }) => ({
        facts,
        payload,
        content: decompressRecordSet(facts, payload, bufferFor, (problem) => damagedBatch(facts, problem)),
      }));
      return buildSealed(batches, layout, id);
    } finally {
      for (const bytes of loads) freeBytes(bytes);
    }
  },
  moved: ({ bytes }) => (hasOwnMemory(bytes) ? [bytes.buffer as ArrayBuffer] : []),
};
