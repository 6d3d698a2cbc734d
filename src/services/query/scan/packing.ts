/** Packs batches and hits into a few buffers, which pass between threads at the same cost however many there are. */
import type { Codec } from '../../../lib/base/ports/compressor.js';
import type { QueryBatch, EncodedHit } from '../common/records.js';

export interface PackedBatches {
  readonly headers: Float64Array<ArrayBuffer>;
  readonly payloads: Uint8Array<ArrayBuffer>;
}

const headerLength = 6;

export function packBatches(batches: readonly QueryBatch[]): PackedBatches {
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

export function unpackBatches({ headers, payloads }: PackedBatches): QueryBatch[] {
  const batches: QueryBatch[] = [];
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

export interface PackedHits {
  readonly times: BigInt64Array<ArrayBuffer>;
  readonly seqs: Float64Array<ArrayBuffer>;
  readonly ends: Uint32Array<ArrayBuffer>;
  readonly bytes: Uint8Array<ArrayBuffer>;
}

export function packHits(hits: readonly EncodedHit[]): PackedHits {
  const times = new BigInt64Array(hits.length);
  const seqs = new Float64Array(hits.length);
  const ends = new Uint32Array(hits.length);
  const bytes = new Uint8Array(hits.reduce((sum, hit) => sum + hit.bytes.length, 0));
  let end = 0;
  hits.forEach((hit, index) => {
    times[index] = hit.timeNanos;
    seqs[index] = hit.seq;
    bytes.set(hit.bytes, end);
    ends[index] = end += hit.bytes.length;
  });
  return { times, seqs, ends, bytes };
}

export function unpackHits({ times, seqs, ends, bytes }: PackedHits): EncodedHit[] {
  return Array.from(seqs, (seq, index) => ({
    timeNanos: times[index] ?? 0n,
    seq,
    bytes: bytes.subarray(index === 0 ? 0 : ends[index - 1], ends[index]),
  }));
}
