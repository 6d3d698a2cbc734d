/**
 * Estimates how large the unsealed tail of a stream is, from a few of its batches. Exact counters would slow down every
 * append.
 */
import { Codec, type Compressor } from '../../lib/base/ports/compressor.js';
import { weightOf, type TailBatch } from '../../lib/base/ports/segment-codec.js';
import type { StateReader } from '../../lib/base/state-machine.js';
import { readTailBatches, scanStoredBatchesBackward, type BatchEntry } from '../streams/index.js';

/** The records of a stream from `fromSeq` to its end. */
export interface UnsealedTail {
  readonly streamId: number;
  readonly fromSeq: number;
  readonly records: number;
  readonly storedBytes: number;
}

export interface TailSize {
  readonly batches: number;
  readonly weight: number;
  /** Whether the batches are large and do not compress, so that a segment saves neither space nor many keys. */
  readonly gainsLittle: boolean;
}

interface Measure extends TailSize {
  readonly fromSeq: number;
  readonly records: number;
}

const samplesMax = 8;
/** A tail is measured again when it has grown by this factor. */
const growthMax = 1.25;
const largeBatchBytes = 32 * 1024;
const incompressibleShare = 0.9;

export class TailSizes {
  readonly #compressor: Compressor;
  readonly #measures = new Map<number, Measure>();

  constructor(compressor: Compressor) {
    this.#compressor = compressor;
  }

  get count(): number {
    return this.#measures.size;
  }

  clear(): void {
    this.#measures.clear();
  }

  /** Returns the cached estimate, scaled to the tail's current length; undefined if the tail must be measured. */
  known({ streamId, fromSeq, records, storedBytes }: UnsealedTail): TailSize | undefined {
    const measure = this.#measures.get(streamId);
    if (measure === undefined || records > growthMax * measure.records) return undefined;
    // The estimate survives a small shift of the tail's start, because retention moves it a little at a time.
    if (Math.abs(fromSeq - measure.fromSeq) * growthMax > (growthMax - 1) * measure.records) return undefined;
    // Dividing last keeps the count of equal batches exact. A tail of 19.999 batches would not fill a segment of 20.
    const scaled = (measured: number): number => (measured * records) / measure.records;
    // The stored bytes are a lower bound: samples are taken by seq, and can miss a few huge records among many small
    // ones.
    return { ...measure, batches: scaled(measure.batches), weight: Math.max(storedBytes, scaled(measure.weight)) };
  }

  /** Caches a size. The sealer calls this to correct the estimate of a tail that it has read completely. */
  set({ streamId, fromSeq, records }: Omit<UnsealedTail, 'storedBytes'>, size: TailSize): void {
    this.#measures.set(streamId, { ...size, fromSeq, records });
  }

  /** Returns undefined if the tail's batches were deleted meanwhile. @throws LogboomError DATA_CORRUPT */
  async measure(reader: StateReader, tail: UnsealedTail): Promise<TailSize | undefined> {
    const { streamId, fromSeq, records } = tail;
    const count = Math.min(samplesMax, records);
    const entries: BatchEntry[] = [];
    for (let sample = 0; sample < count; sample += 1) {
      const seq = fromSeq + Math.floor(((sample + 0.5) * records) / count);
      entries.push(...(await scanStoredBatchesBackward(reader, streamId, fromSeq, seq + 1, 1)));
    }
    const batches = (await readTailBatches(reader, streamId, entries)).filter((batch) => batch !== undefined);
    if (batches.length < count) return undefined;
    // A batch is sampled with a probability proportional to its record count, so its value is divided by that count.
    const total = (of: (batch: TailBatch) => number): number =>
      batches.reduce((sum, batch) => sum + (of(batch) * records) / batch.header.recordCount, 0) / count;
    const size = { batches: total(() => 1), weight: total(({ header }) => weightOf(header)) };
    const areLarge = tail.storedBytes >= largeBatchBytes * size.batches;
    this.set(tail, { ...size, gainsLittle: areLarge && (await this.#areIncompressible(batches)) });
    return this.known(tail);
  }

  async #areIncompressible(batches: readonly TailBatch[]): Promise<boolean> {
    for (const { header, payload } of batches) {
      const sample = payload.subarray(0, largeBatchBytes);
      const share =
        header.codec === Codec.none
          ? (await this.#compressor.compress(Codec.zstd, sample)).length / sample.length
          : payload.length / header.uncompressedBytes;
      if (share < incompressibleShare) return false;
    }
    return true;
  }
}
