/**
 * Writes the records of a page to a response. A page of compressed batches can grow a thousandfold, so workers render
 * it a chunk at a time, and the next one when the caller has taken the last.
 */
import type { Workers } from '../../../../lib/platform/worker-pool.js';
import type { BatchSliceMessage } from '../../../../lib/proto/hot-messages.js';
import type { Exchange } from '../server/exchange.js';
import { write } from '../server/sending.js';

export interface Rendering {
  /** `json` gives comma-separated objects. */
  readonly format: 'json' | 'lines';
  readonly isBackward: boolean;
  /** The shard of all records, if a single shard was read as a stream. */
  readonly shard: number | undefined;
}

export interface RecordsRenderJob extends Omit<Rendering, 'shard'> {
  /** The batch of each `slice` comes without its payload. */
  readonly slices: readonly { readonly slice: BatchSliceMessage; readonly payload: Uint8Array<ArrayBuffer> }[];
  /** No record of the response comes before these. */
  readonly isFirst: boolean;
  /** The chunk ends with the record that takes it to this size. */
  readonly bytesEnough: number;
}

export interface RenderedChunk {
  readonly bytes: Uint8Array;
  readonly recordCount: number;
}

export interface RenderTask {
  readonly name: 'render';
}

export const renderChunkBytes = 1024 * 1024;
const task: RenderTask = { name: 'render' };

export async function writeRecords(
  exchange: Exchange,
  workers: Workers,
  batches: readonly BatchSliceMessage[],
  { format, isBackward, shard }: Rendering,
): Promise<void> {
  for (let left = batches, isFirst = true; left.length > 0; isFirst = false) {
    const slices = firstOf(left).map(({ batch, ...slice }) => ({
      slice: {
        ...slice,
        shard: shard ?? slice.shard,
        batch: batch && { ...batch, records: undefined, compressed: undefined },
      },
      // The payload is copied, because a view would send the whole page to the thread.
      payload: new Uint8Array(batch?.records ?? batch?.compressed ?? []),
    }));
    const job = { slices, format, isBackward, isFirst, bytesEnough: renderChunkBytes };
    const moved = slices.map(({ payload }) => payload.buffer);
    const { bytes, recordCount } = await workers.run<RecordsRenderJob, RenderedChunk>(task, job, moved);
    await write(exchange, bytes);
    left = after(left, recordCount, isBackward);
  }
}

/** Returns the leading slices that fill about one chunk. */
function firstOf(slices: readonly BatchSliceMessage[]): readonly BatchSliceMessage[] {
  let bytes = 0;
  const last = slices.findIndex(({ batch }) => (bytes += batch?.uncompressedBytes ?? 0) >= renderChunkBytes);
  return last < 0 ? slices : slices.slice(0, last + 1);
}

/** Returns the slices without their first `count` records in reading order. */
function after(slices: readonly BatchSliceMessage[], count: number, isBackward: boolean): BatchSliceMessage[] {
  let skipped = count;
  for (const [index, slice] of slices.entries()) {
    if (skipped < slice.windowCount) {
      const windowOffset = slice.windowOffset + (isBackward ? 0 : skipped);
      return [{ ...slice, windowOffset, windowCount: slice.windowCount - skipped }, ...slices.slice(index + 1)];
    }
    skipped -= slice.windowCount;
  }
  return [];
}
