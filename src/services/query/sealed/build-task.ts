/** Builds a sealed file in a worker thread. */
import { ByteBuffer, fieldHeadBytesMax } from '../../../lib/base/byte-buffer.js';
import type { BuiltSegment, SegmentLayout } from '../../../lib/base/ports/segment-codec.js';
import { freeBytes, hasOwnMemory, returnedSizeOf } from '../../../lib/platform/free-bytes.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import { decompressRecordSet } from '../../../lib/zstd/sync.js';
import { unpackStored } from '../segment/batch-facts.js';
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
    const buffer = new ByteBuffer(
      returnedSizeOf(stored.reduce((sum, { facts }) => sum + facts.uncompressedBytes, fieldHeadBytesMax)),
    );
    const bufferFor = (bytes: number): Buffer => buffer.bytes.subarray(buffer.length, (buffer.length += bytes));
    try {
      const batches = stored.map(({ facts, payload }) => ({
        facts,
        payload,
        content: decompressRecordSet(facts, payload, bufferFor, (problem) => damagedBatch(facts, problem)),
      }));
      return buildSealed(batches, layout, id, buffer);
    } finally {
      for (const bytes of [buffer.bytes, ...loads]) freeBytes(bytes);
    }
  },
  moved: ({ bytes }) => (hasOwnMemory(bytes) ? [bytes.buffer as ArrayBuffer] : []),
};
