/** Reads sealed files in a worker thread. */
import { SegmentUnreadable, type BatchTable, type PayloadsWanted } from '../../../lib/base/ports/segment-codec.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import { PartFile } from '../segment/part-file.js';
import { withFileBytes } from '../segment/segment-file.js';
import { FileCache } from './file-cache.js';
import { indexesOf, payloadsOf, type PackedPayloads, type Stretch } from './payloads.js';
import { spansOf, tableOf } from './sealed-file.js';

const mib = 2 ** 20;
/** A whole segment of usual lines has 4 MiB of columns, and 24 MiB of text. */
const cache = new FileCache({ columnBytes: 64 * mib, textBytes: 64 * mib, idleMs: 1000 });

/** An error would lose its class on the way to the main thread. */
export type Read<Value> = { readonly value: Value } | { readonly damage: string };

function reading<Value>(path: string, read: (file: PartFile, path: string) => Value): Read<Value> {
  try {
    return { value: withFileBytes(path, (bytes) => read(new PartFile(bytes), path)) };
  } catch (error) {
    if (error instanceof SegmentUnreadable) return { damage: error.message };
    throw error;
  }
}

export const tableTask: Task<string, Read<BatchTable>> = {
  name: 'read-table',
  run: (path) => reading(path, tableOf),
};

export const spansTask: Task<string, Read<Float64Array>> = {
  name: 'read-spans',
  run: (path) => reading(path, spansOf),
};

export const payloadsTask: Task<
  { readonly path: string; readonly wanted: PayloadsWanted | Stretch },
  Read<PackedPayloads>
> = {
  name: 'read-payloads',
  run: ({ path, wanted }) =>
    reading(path, (file) =>
      cache.use(file, path, (opened, textsFor) => {
        const indexes = 'indexes' in wanted ? wanted.indexes : indexesOf(opened, wanted);
        return payloadsOf(file, opened, { indexes, isCompact: wanted.isCompact }, textsFor);
      }),
    ),
  moved: (read) => ('value' in read ? [read.value.bytes.buffer as ArrayBuffer] : []),
};
