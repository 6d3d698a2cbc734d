/** Reads sealed files in a worker thread. */
import { Codec } from '../../../lib/base/ports/compressor.js';
import { SegmentUnreadable, type BatchTable, type PayloadsWanted } from '../../../lib/base/ports/segment-codec.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import { storedZstdFrame } from '../../../lib/zstd/frame.js';
import { compressZstd } from '../../../lib/zstd/sync.js';
import { PartFile } from '../segment/part-file.js';
import { withFileBytes } from '../segment/segment-file.js';
import { PlainDecoder } from './plain-file.js';
import { openSealed, recordSetsOf, spansOf, tableOf } from './sealed-file.js';

/** An error would lose its class on the way to the main thread. */
export type Read<Value> = { readonly value: Value } | { readonly damage: string };

/** Payloads one after another, so that they are moved between threads at once. */
interface PackedPayloads {
  readonly bytes: Uint8Array;
  readonly lengths: Uint32Array;
}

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

export const payloadsTask: Task<PayloadsWanted & { readonly path: string }, Read<PackedPayloads>> = {
  name: 'read-payloads',
  run: ({ path, indexes, isCompact }) =>
    reading(path, (file) => {
      const { table, decoder } = openSealed(file, path);
      if (decoder instanceof PlainDecoder) return packed(decoder.payloads(file, indexes));
      const frameOf = isCompact ? compressZstd : storedZstdFrame;
      return packed(
        recordSetsOf(file, { table, decoder }, indexes).map((content, at) =>
          table.codecs[indexes[at] as number] === Codec.none ? content : frameOf(content),
        ),
      );
    }),
  moved: (read) => ('value' in read ? [read.value.bytes.buffer as ArrayBuffer] : []),
};

function packed(payloads: readonly Uint8Array[]): PackedPayloads {
  const bytes = Buffer.allocUnsafeSlow(payloads.reduce((sum, { length }) => sum + length, 0));
  const lengths = new Uint32Array(payloads.length);
  let end = 0;
  payloads.forEach((payload, at) => {
    bytes.set(payload, end);
    end += lengths[at] = payload.length;
  });
  return { bytes, lengths };
}
