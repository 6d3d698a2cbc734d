/** Decompresses and splits a body in a worker thread. */
import { freeBytes, hasOwnMemory } from '../../../../lib/platform/free-bytes.js';
import { decompressZstd } from '../../../../lib/zstd/sync.js';
import { decompressBody } from '../../../ingest/content-encoding.js';
import { splitBody, type ItemFormat, type Split } from './split.js';
import type { Task } from '../../../../lib/platform/worker-pool.js';

export interface SplitJob {
  readonly format: string;
  readonly body: Uint8Array;
  readonly encodings: readonly string[];
  readonly bytesMax: number;
  readonly defaultTopic: string;
  readonly defaultIndex: string | undefined;
}

export function splitTask(formats: readonly ItemFormat[]): Task<SplitJob, Split> {
  return {
    name: 'split',
    run({ format, body, encodings, bytesMax, defaultTopic, defaultIndex }) {
      const content = decompressBody(body, encodings, bytesMax, decompressZstd);
      const split = splitBody(
        formats.find(({ name }) => name === format) as ItemFormat,
        content,
        defaultTopic,
        defaultIndex,
      );
      if (split.parts.length !== 1) freeBytes(content);
      return split;
    },
    moved: ({ parts }) => parts.flatMap(({ body }) => (hasOwnMemory(body) ? [body.buffer as ArrayBuffer] : [])),
  };
}
