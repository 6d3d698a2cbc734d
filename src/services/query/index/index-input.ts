/** Loads the batches of one stream for a derived segment on the main thread, without decoding them. */
import { isLogboomError } from '../../../lib/base/errors.js';
import type { StreamsReplica } from '../../../server/cluster/index.js';
import {
  batchHolding,
  historyReader,
  isUnreadable,
  readBatchesBackward,
  type LoadedBatch,
  type StreamView,
} from '../../../core/streams/index.js';
import type { SeqRange } from '../common/records.js';
import { loadWeightOf } from '../../../lib/base/ports/segment-codec.js';
import { packStored, storedBatchOf, type StoredBatch } from '../segment/batch-facts.js';

export interface DamagedBatches extends SeqRange {
  readonly damage: string;
}

export interface IndexInput extends SeqRange {
  readonly weight: number;
  /** The outputs of `packStored`, in seq order. */
  readonly loads: readonly Uint8Array[];
}

/** A load of many small batches holds up the main thread for some milliseconds. */
const loadBytes = 2 ** 19;

/**
 * Loads the newest batches of the gap: all of them, or one of the equal parts into which the gap is estimated to split.
 * Loading stops above a damaged batch.
 */
export async function loadIndexInput(
  replica: StreamsReplica,
  stream: StreamView,
  gap: SeqRange,
  weightMax: number,
  signal: AbortSignal,
): Promise<IndexInput | DamagedBatches> {
  const loads: Uint8Array[] = [];
  let fromSeq = gap.toSeq;
  let weight = 0;
  /** Retention may raise this bound between two loads. */
  let lowSeq = gap.fromSeq;
  const isComplete = (): boolean => {
    const whole = (weight * (gap.toSeq - lowSeq)) / (gap.toSeq - fromSeq);
    return fromSeq <= lowSeq || (weight > 0 && weight >= whole / Math.ceil(whole / weightMax));
  };
  for (let storedBytesMax = loadBytes; !isComplete();) {
    signal.throwIfAborted();
    let loaded: LoadedBatch[];
    try {
      const wanted = { fromSeq: lowSeq, toSeq: fromSeq, storedBytesMax };
      loaded = await readBatchesBackward(replica.machine, historyReader(replica), stream.id, wanted);
    } catch (error) {
      const firstSeq = isLogboomError(error, 'RECORD_TRIMMED')
        ? replica.machine.streamById(stream.id)?.firstSeq
        : undefined;
      if (firstSeq !== undefined && firstSeq > lowSeq && firstSeq < gap.toSeq) {
        lowSeq = firstSeq;
        continue;
      }
      if (isUnreadable(error) && weight > 0) break;
      if (!isLogboomError(error, 'DATA_CORRUPT') || isUnreadable(error)) throw error;
      if (storedBytesMax > 1) {
        // Loading continues with one batch at a time, to find the damaged one.
        storedBytesMax = 1;
        continue;
      }
      if (weight > 0) break;
      const entry = await batchHolding(historyReader(replica), stream, fromSeq - 1);
      if (entry === undefined) throw error;
      return { fromSeq: entry.firstSeq, toSeq: fromSeq, damage: error.message };
    }
    const taken: StoredBatch[] = [];
    for (const batch of loaded) {
      if (isComplete()) break;
      taken.push(storedBatchOf(batch));
      fromSeq = batch.records.firstSeq;
      weight += loadWeightOf(batch.records, batch.records.payload);
    }
    loads.push(packStored(taken.reverse()));
  }
  return { fromSeq, toSeq: gap.toSeq, weight, loads: loads.reverse() };
}
