/** Reads sealed files in a worker thread. */
import { mib } from '../../../lib/base/units.js';
import { cacheWithinLimit } from '../../../lib/platform/container.js';
import type { BatchTable, ByteRange, PayloadsWanted, SegmentSource } from '../../../lib/base/ports/segment-codec.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import { overviewOf } from '../segment/overview.js';
import { PartFile } from '../segment/part-file.js';
import { withFileBytes } from '../segment/segment-file.js';
import { FetchedBytes, readFailureOf, type ReadFailure } from '../segment/fetched-bytes.js';
import { FileCache } from './file-cache.js';
import { indexesOf, payloadsOf, type PackedPayloads, type BatchWindow } from './payloads.js';
import { spansOf, batchTableOf } from './sealed-file.js';

/** A whole segment of usual lines has 4 MiB of columns, and 24 MiB of text. */
const cacheBytes = cacheWithinLimit(64 * mib);
const cache = new FileCache({ columnBytes: cacheBytes, textBytes: cacheBytes, idleMs: 1000, forgetMs: 60_000 });

export type SealedReadOutput<Value> = { readonly value: Value } | ReadFailure;

function reading<Value>(source: SegmentSource, read: (file: PartFile, path: string) => Value): SealedReadOutput<Value> {
  try {
    if (typeof source !== 'string') return { value: read(new PartFile(new FetchedBytes(source)), source.path) };
    return { value: withFileBytes(source, (bytes) => read(new PartFile(bytes), source)) };
  } catch (error) {
    return readFailureOf(error);
  }
}

export const tableTask: Task<SegmentSource, SealedReadOutput<BatchTable>> = {
  name: 'read-table',
  run: (source) => reading(source, batchTableOf),
};

export const spansTask: Task<SegmentSource, SealedReadOutput<Float64Array>> = {
  name: 'read-spans',
  run: (source) => reading(source, spansOf),
};

export const overviewTask: Task<string, SealedReadOutput<ByteRange[]>> = {
  name: 'read-overview',
  run: (path) => reading(path, overviewOf),
};

export const payloadsTask: Task<
  { readonly source: SegmentSource; readonly wanted: PayloadsWanted | BatchWindow },
  SealedReadOutput<PackedPayloads>
> = {
  name: 'read-payloads',
  run: ({ source, wanted }) =>
    reading(source, (file, path) =>
      cache.use(file, path, (opened, textsFor) => {
        const indexes = 'indexes' in wanted ? wanted.indexes : indexesOf(opened, wanted);
        return payloadsOf(file, opened, { indexes, isCompact: wanted.isCompact }, textsFor);
      }),
    ),
  moved: (read) => ('value' in read ? [read.value.bytes.buffer as ArrayBuffer] : []),
};
