/** The codecs of exported files, for worker threads. Members of gzip and frames of zstd may be joined into one file. */
import { createRequire } from 'node:module';
import { gunzipSync, gzipSync } from 'node:zlib';
import type * as Snappy from 'snappy';
import { compressZstd, decompressZstdInto } from '../../../lib/zstd/sync.js';
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import type { FileCompression } from './types.js';

interface Compression {
  readonly compress: (bytes: Uint8Array) => Uint8Array;
  readonly decompress: (bytes: Uint8Array, contentBytes: number) => Uint8Array;
}

/** Snappy is native code, so it is loaded only when an export uses it. */
const snappy = (): typeof Snappy => createRequire(import.meta.url)('snappy') as typeof Snappy;
/** This is the highest of zlib's fast levels. */
const gzipLevel = 3;

export const compressions: Readonly<Record<FileCompression, Compression>> = {
  none: { compress: (bytes) => bytes, decompress: (bytes) => bytes },
  gzip: {
    compress: (bytes) => gzipSync(bytes, { level: gzipLevel }),
    decompress: (bytes, contentBytes) => gunzipSync(bytes, { maxOutputLength: Math.max(1, contentBytes) }),
  },
  zstd: {
    compress: compressZstd,
    decompress(bytes, contentBytes) {
      const content = Buffer.allocUnsafeSlow(contentBytes);
      decompressZstdInto(bytes, content);
      return content;
    },
  },
  snappy: {
    compress: (bytes) => snappy().compressSync(asBuffer(bytes)),
    decompress: (bytes) => snappy().uncompressSync(asBuffer(bytes), { asBuffer: true }) as Buffer,
  },
};
