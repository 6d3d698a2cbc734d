/** Checks the large batches of clients in a worker. Their records never reach the thread that runs consensus. */
import { crc32 } from '@node-rs/crc32';
import { verifyBatch, type RecordBatch, type VerificationTools } from '../../core/streams/format/record-batch.js';
import { scratchAllocator } from '../../lib/base/byte-buffer.js';
import { serveTasks, type Task } from '../../lib/platform/worker-pool.js';
import { zstdContentBytes } from '../../lib/zstd/frame.js';
import { decompressZstdInto } from '../../lib/zstd/sync.js';
import type { StreamsLimits } from '../../core/streams/index.js';

/** A worker runs one task at a time, so one buffer serves them all. */
const scratchOf = scratchAllocator();

const compressor: VerificationTools['compressor'] = {
  decompress(_codec, bytes, maxBytes) {
    const content = scratchOf(zstdContentBytes(bytes, maxBytes));
    decompressZstdInto(bytes, content);
    return Promise.resolve(content);
  },
};

const verifyTask: Task<{ batch: RecordBatch; limits: StreamsLimits }, { contentCrc: number }> = {
  name: 'verify',
  async run({ batch, limits }) {
    const { contentCrc } = await verifyBatch(batch, { compressor, crc32, limits });
    return { contentCrc };
  },
};

serveTasks([verifyTask]);
