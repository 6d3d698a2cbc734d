/**
 * The log recognizes a producer's repeat by the checksum of its batch. But the node makes that batch, and after an upgrade or a
 * change of the time setting it makes other bytes of the same request. So a refused batch is compared with the stored records.
 */
import { isLogboomError } from '../../lib/base/errors.js';
import { Codec } from '../../lib/base/ports/compressor.js';
import { Direction } from '../../lib/proto/generated/logboom/v1/streams.js';
import { retrying, type RetryParts } from './retrying.js';
import type { Workers } from '../../lib/platform/worker-pool.js';
import type { Api, RequestContext } from '../../server/api/for-protocols.js';
import type { PassSharing } from '../../server/api/index.js';
import type { EncodedBatch } from './batch-maker.js';
import type { IngestLimits } from './limits.js';
import type { RuleSource } from './rules.js';
import type { IngestProducer } from './write.js';
import type { CompareJob, Comparison, StoredBatch } from './compare-task.js';

export interface RepeatCheckParts extends RetryParts {
  readonly api: Api;
  /** A sender may lack the right to read, so the node reads with its own pass. */
  readonly pass?: Pick<PassSharing, 'authorization' | 'share'> | undefined;
  readonly rules?: Pick<RuleSource, 'allWriters'> | undefined;
  /** Returns the time since which this node has known that no node of an earlier release is left, or else Infinity. */
  readonly upgradedMs: () => number;
  readonly workers: Workers;
  readonly limits: IngestLimits;
}

export interface RepeatedRequest extends Pick<CompareJob, 'takenTimes'> {
  readonly stream: string;
  readonly signal: AbortSignal;
}

interface ReadBatch extends StoredBatch {
  readonly appendTimeUnixMs: number;
}

export interface Repeat {
  /** This many of the batch's first records are stored. */
  readonly storedCount: number;
  /** The other records are still to be appended. */
  readonly rest: EncodedBatch | undefined;
}

const wholeBatches = { acceptCodecs: [Codec.zstd, Codec.zstdLabels], wholeBatches: true, limit: 10_000 };
/** A request that is sent again is one of its producer's last, so the search for its records ends after this many pages. */
const searchedPagesMax = 256;

/** Checks the batches of one request, in their order. */
export class RepeatCheck {
  readonly #parts: RepeatCheckParts;
  readonly #request: RepeatedRequest;
  /** The stored batch at this position was compared last. The request's next batch may begin within it. */
  #lastSeq: number | undefined;

  constructor(parts: RepeatCheckParts, request: RepeatedRequest) {
    this.#parts = parts;
    this.#request = request;
  }

  /**
   * @param refusal the error of the batch's append
   * @throws the refusal, unless the batch is a repeat
   */
  async recognize(refusal: unknown, sent: EncodedBatch, producer: IngestProducer): Promise<Repeat> {
    if (!isLogboomError(refusal, 'PRODUCER_CONFLICT') && !isLogboomError(refusal, 'PRODUCER_OVERLAP')) throw refusal;
    const { workers, limits, pass, rules } = this.#parts;
    const { stream, signal } = this.#request;
    const { firstRecordNumber } = producer;
    const storedCount = Math.min(sent.recordCount, Number(refusal.facts['next_record_number']) - firstRecordNumber);
    const knownSeq = refusal.facts['first_seq'] ?? this.#lastSeq;
    await pass?.share(signal);
    const stored = await retrying(this.#parts, { authorization: pass?.authorization, signal }, async (context) => {
      const seq = knownSeq ?? (await this.#findBatch(producer, context));
      return seq === undefined ? [] : this.#read(producer, storedCount, Number(seq), context);
    }).catch((error: unknown) => {
      throw isLogboomError(error, 'RECORD_TRIMMED') ? refusal : error;
    });
    const { compressed: payload, ...sizes } = sent;
    const masked = (
      await rules?.allWriters.mask(stream, { ...sizes, codec: Codec.zstdLabels, payload }, limits.records)
    )?.batch;
    let { takenTimes } = this.#request;
    // Only an earlier release can have read the times in an overruled zone.
    if (takenTimes && stored.some(({ appendTimeUnixMs }) => appendTimeUnixMs >= this.#parts.upgradedMs()))
      takenTimes = {};
    const job = { sent, firstRecordNumber, storedCount, stored, masked, takenTimes, limits: limits.records };
    const { isRepeat, rest } = await workers.run<CompareJob, Comparison>({ name: 'compare' }, job);
    if (!isRepeat) throw refusal;
    return { storedCount, rest };
  }

  /** Returns the position of the stored batch that holds the producer's record, unless it is deleted or far back. */
  async #findBatch({ id, firstRecordNumber }: IngestProducer, context: RequestContext): Promise<number | undefined> {
    const { api } = this.#parts;
    const { stream } = this.#request;
    const { lastSeq } = await api.call('GetProducer', { stream, producerId: id }, context);
    for (let pages = 0, fromSeq = lastSeq; pages < searchedPagesMax && fromSeq >= 0; pages += 1) {
      const page = await api.call(
        'Read',
        { ...wholeBatches, stream, fromSeq, direction: Direction.DIRECTION_BACKWARD },
        context,
      );
      for (const { firstSeq, producer } of page.batches) {
        if (producer?.id === id && producer.firstRecordNumber <= firstRecordNumber) return firstSeq;
        fromSeq = firstSeq - 1;
      }
    }
    return undefined;
  }

  /** Returns the stored batches that hold `count` records of the producer, from its position on. */
  async #read(producer: IngestProducer, count: number, seq: number, context: RequestContext): Promise<ReadBatch[]> {
    const { stream } = this.#request;
    const stored: ReadBatch[] = [];
    for (let fromSeq = seq; ;) {
      const { batches } = await this.#parts.api.call('Read', { ...wholeBatches, stream, fromSeq }, context);
      if (batches.length === 0) return stored;
      for (const { firstSeq, appendTimeUnixMs, batch, windowOffset, windowCount, producer: position } of batches) {
        fromSeq = firstSeq + windowOffset + windowCount;
        if (batch?.compressed === undefined || position?.id !== producer.id) continue;
        const { codec, uncompressedBytes } = batch;
        const { firstRecordNumber } = position;
        // The copy keeps the rest of the page from being sent to the worker.
        const payload = new Uint8Array(batch.compressed);
        stored.push({ codec, uncompressedBytes, payload, firstRecordNumber, appendTimeUnixMs });
        if (firstRecordNumber + batch.recordCount < producer.firstRecordNumber + count) continue;
        this.#lastSeq = firstSeq;
        return stored;
      }
    }
  }
}
