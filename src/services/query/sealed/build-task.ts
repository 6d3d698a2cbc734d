/** Builds a sealed file in a worker thread. */
import { ByteBuffer, fieldHeadBytesMax } from '../../../lib/base/byte-buffer.js';
import type { BuiltSegment, SegmentLayout } from '../../../lib/base/ports/segment-codec.js';
import { freeBytes, hasOwnMemory, returnedSizeOf } from '../../../lib/platform/free-bytes.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import { recordSetOf } from '../../../lib/zstd/sync.js';
import { unpackStored } from '../segment/batch-facts.js';
import { buildSealed, damagedBatch } from './build.js';

interface BuildOrder {
  readonly id: number;
  readonly layout: SegmentLayout;
  /** The outputs of `packStored`. */
  readonly loads: readonly Uint8Array[];
}

export const buildSealedTask: Task<BuildOrder, BuiltSegment> = {
  name: 'build-sealed',
  run({ id, layout, loads }) {
    const stored = loads.flatMap(unpackStored);
    const room = new ByteBuffer(
      returnedSizeOf(stored.reduce((sum, { facts }) => sum + facts.uncompressedBytes, fieldHeadBytesMax)),
    );
    const roomFor = (bytes: number): Buffer => room.bytes.subarray(room.length, (room.length += bytes));
    try {
      const batches = stored.map(({ facts, payload }) => ({
        facts,
        payload,
        content: recordSetOf(facts, payload, roomFor, (problem) => damagedBatch(facts, problem)),
      }));
      return buildSealed(batches, layout, id, room);
    } finally {
      for (const bytes of [room.bytes, ...loads]) freeBytes(bytes);
    }
  },
  moved: ({ bytes }) => (hasOwnMemory(bytes) ? [bytes.buffer as ArrayBuffer] : []),
};
