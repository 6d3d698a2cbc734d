/** Stored batches as one run of bytes: the size of their headers (32 bits, little-endian), the headers, and the payloads. */
import type { QueryBatch } from '../../query/common/records.js';
import { packBatches, unpackBatches } from '../../query/for-any-thread.js';

export function encodeBatches(batches: readonly QueryBatch[]): Buffer {
  const { headers, payloads } = packBatches(batches);
  const size = Buffer.allocUnsafe(4);
  size.writeUInt32LE(headers.byteLength);
  return Buffer.concat([size, new Uint8Array(headers.buffer), payloads]);
}

export function decodeBatches(bytes: Uint8Array): QueryBatch[] {
  const end = 4 + new DataView(bytes.buffer, bytes.byteOffset).getUint32(0, true);
  // The headers are copied, because doubles must be aligned.
  const headers = new Float64Array(new Uint8Array(bytes.subarray(4, end)).buffer);
  return unpackBatches({ headers, payloads: bytes.subarray(end) as Uint8Array<ArrayBuffer> });
}
