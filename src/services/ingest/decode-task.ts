/** The part of the sink that runs in a worker thread. */
import { compressZstd, decompressZstd } from '../../lib/zstd/sync.js';
import { GroupDecoder, type DecodedGroup, type DecodeJob } from './group-decoder.js';
import type { Task } from '../../lib/platform/worker-pool.js';
import type { Format } from './format.js';
import type { OpenRules } from './rules.js';

export type DecodeTask = Task<DecodeJob, DecodedGroup> & { readonly name: 'decode' };

const taskBytesMax = 8 * 2 ** 20;

export function decodeTask(formats: readonly Format<never>[], loadRules?: () => Promise<OpenRules>): DecodeTask {
  const byName = new Map(formats.map((format) => [format.name, format]));
  const tools = { formats: byName, compressZstd, decompressZstd, mustStop: (bytes: number) => bytes >= taskBytesMax };
  return {
    name: 'decode',
    run: (job) =>
      job.plan && loadRules
        ? loadRules().then((openRules) => new GroupDecoder(job, { ...tools, openRules }).decode())
        : new GroupDecoder(job, tools).decode(),
    moved: ({ body }) => [body.buffer as ArrayBuffer],
  };
}
