/** Batches in two buffers, which pass to a worker at the same cost however many there are. */
import type { Codec } from '../../base/ports/compressor.js';
import type { Batch } from '../common/records.js';

export interface PackedBatches {
  readonly headers: Float64Array<ArrayBuffer>;
  readonly payloads: Uint8Array<ArrayBuffer>;
}

const headerLength = 6;

export function packBatches(batches: readonly Batch[]): PackedBatches {
  const headers = new Float64Array(headerLength * batches.length);
  const payloads = Buffer.allocUnsafeSlow(batches.reduce((sum, { payload }) => sum + payload.length, 0));
  let end = 0;
  batches.forEach(({ firstSeq, recordCount, appendTimeMs, codec, uncompressedBytes, payload }, index) => {
    payloads.set(payload, end);
    end += payload.length;
    headers.set([firstSeq, recordCount, appendTimeMs, codec, uncompressedBytes, end], headerLength * index);
  });
  return { headers, payloads };
}

export function unpackBatches({ headers, payloads }: PackedBatches): Batch[] {
  const batches: Batch[] = [];
  for (let at = 0, start = 0; at < headers.length;) {
    const next = (): number => headers[at++] ?? 0;
    batches.push({
      firstSeq: next(),
      recordCount: next(),
      appendTimeMs: next(),
      codec: next() as Codec,
      uncompressedBytes: next(),
      payload: payloads.subarray(start, (start = next())),
    });
  }
  return batches;
}
