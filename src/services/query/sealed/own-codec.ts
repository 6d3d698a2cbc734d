import { noLogger } from '../../../lib/base/ports/logger.js';
import type { SegmentCodec } from '../../../lib/base/ports/segment-codec.js';
import { programFile, type Program } from '../../../lib/platform/package-files.js';
import { WorkerPool } from '../../../lib/platform/worker-pool.js';
import { workerSegmentCodec } from './worker-codec.js';

const poolOf = (program: Program): WorkerPool =>
  new WorkerPool({
    module: programFile(program),
    wording: { section: 'query', advice: 'run the command again' },
    logger: noLogger,
    threads: 1,
    heapBytes: 2 ** 31,
    timeoutMs: 3_600_000,
  });

/** Provides a codec to a command that runs without a node. Its threads start only if it is used. */
export async function withOwnSegmentCodec<Result>(use: (codec: SegmentCodec) => Promise<Result>): Promise<Result> {
  const builders = poolOf('index-worker');
  const readers = poolOf('sealed-worker');
  try {
    return await use(workerSegmentCodec({ builders, readers }));
  } finally {
    await Promise.all([builders.stop(), readers.stop()]);
  }
}
