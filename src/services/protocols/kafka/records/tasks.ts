/** The worker tasks of Produce and Fetch. */
import { isLogboomError, LogboomError, type Reason } from '../../../../lib/base/errors.js';
import { freeBytes } from '../../../../lib/platform/free-bytes.js';
import { asBuffer } from '../../../../lib/base/byte-buffer.js';
import { fromKafka, type ProducedBatch } from './from-kafka.js';
import { codeOf } from './refusal.js';
import { toKafka, type FetchJob, type KafkaBatches } from './to-kafka.js';
import type { IngestLimits } from '../../../ingest/limits.js';
import type { Task } from '../../../../lib/platform/worker-pool.js';
import type { ErrorCode } from '../wire/error-codes.js';

export interface ProduceJob {
  /** The request has one batch per partition. */
  readonly batches: readonly Uint8Array[];
  readonly allowsZstd: boolean;
  readonly limits: IngestLimits;
}

export type Transcoded =
  ProducedBatch | { readonly refusal: { readonly code: ErrorCode; readonly reason: Reason; readonly message: string } };

export const produceTask: Task<ProduceJob, Transcoded[]> = {
  name: 'kafka-produce',
  run({ batches, limits, allowsZstd }) {
    let bytesLeft = limits.bodyBytes;
    const results = batches.map((bytes): Transcoded => {
      try {
        if (bytesLeft <= 0) throw tooMuchAtOnce(limits.bodyBytes);
        const batch = fromKafka(asBuffer(bytes), limits.records, { allowsZstd });
        bytesLeft -= batch.uncompressedBytes;
        return batch;
      } catch (error) {
        if (!isLogboomError(error)) throw error;
        // The batch may have been decompressed up to the limit before it was refused.
        bytesLeft -= limits.records.batchBytesMax;
        return { refusal: { code: codeOf(error), reason: error.reason, message: error.message } };
      }
    });
    if (batches[0] !== undefined) freeBytes(batches[0]);
    return results;
  },
  moved: (results) => results.flatMap((each) => ('refusal' in each ? [] : [each.compressed.buffer as ArrayBuffer])),
};

export const fetchTask: Task<FetchJob, KafkaBatches> = {
  name: 'kafka-fetch',
  run(job) {
    const batches = toKafka(job);
    for (const { payloads } of job.partitions) freeBytes(payloads);
    return batches;
  },
  moved: ({ bytes }) => [bytes.buffer as ArrayBuffer],
};

/** Clients retry this error, and the retry no longer includes the earlier batches. */
function tooMuchAtOnce(bytesMax: number): LogboomError {
  const message = `Uncompressed, the request exceeds the ${bytesMax} bytes of ingest.bodyBytes; send this batch again.`;
  return new LogboomError('QUEUE_FULL', message);
}
