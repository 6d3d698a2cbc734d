/** The part of the sink that runs in a worker thread: from a body to compressed batches. */
import { freeBytes } from '../../lib/platform/free-bytes.js';
import { decompressBody } from './content-encoding.js';
import { RecordWriter } from './record-writer.js';
import type { Task } from '../../lib/platform/worker-pool.js';
import type { Format } from './format.js';
import type { IngestLimits } from './limits.js';
import type { Timing } from './record-times.js';
import type { Routing, WrittenRecords } from './record-writer.js';

export interface DecodeJob {
  readonly format: string;
  readonly options: unknown;
  readonly body: Uint8Array;
  readonly encodings: readonly string[];
  readonly limits: IngestLimits;
  readonly routing: Routing;
  readonly timing: Timing;
}

/** The body goes back to the sink, which may have to route it anew. */
export type Decoded = WrittenRecords & { readonly body: Uint8Array; readonly report: unknown };

export type DecodeTask = Task<DecodeJob, Decoded> & { readonly name: 'decode' };

export function decodeTask(formats: readonly Format<never>[]): DecodeTask {
  const byName = new Map(formats.map((format) => [format.name, format]));
  return {
    name: 'decode',
    run({ format: name, options, body, encodings, limits, routing, timing }) {
      const format = byName.get(name);
      if (format === undefined) throw new Error(`the workers have no format ${name}`);
      const out = new RecordWriter(limits, routing, timing);
      const content = decompressBody(body, encodings, limits.bodyBytes);
      let report: unknown;
      try {
        report = format.decode(content, out, options as never);
      } finally {
        if (content.buffer !== body.buffer) freeBytes(content);
      }
      return { ...out.finish(), body, report };
    },
    moved: ({ body }) => [body.buffer as ArrayBuffer],
  };
}
