/** Finds where the stream of a diverged state parts from the cluster's. */
import { batchHolding, isUnreadable, type HistoryReader, type StreamView } from '../../../core/streams/index.js';

type KeptBatch = NonNullable<Awaited<ReturnType<typeof batchHolding>>>;

/**
 * Searches for the end of the records that both histories share. If a batch is in both, so were all earlier ones.
 *
 * @param isShared returns `deleted` if the cluster's retention has passed the batch
 */
export async function firstLacking(
  history: HistoryReader,
  stream: StreamView,
  isShared: (kept: KeptBatch) => Promise<boolean | 'deleted'>,
): Promise<number> {
  let sharedBelow: number = stream.firstSeq;
  let low: number = stream.firstSeq;
  let high: number = stream.nextSeq;
  // Most streams have lost nothing, so the search begins with the newest record.
  for (let seq = high - 1; low < high; seq = Math.floor((low + high) / 2)) {
    const kept = await batchAtOrAfter(history, stream, seq);
    const verdict = kept && (await isShared(kept));
    if (verdict === 'deleted') {
      low = seq + 1;
    } else if (kept !== undefined && verdict === true) {
      sharedBelow = kept.endSeq;
      low = kept.endSeq;
    } else {
      high = seq;
    }
  }
  return sharedBelow;
}

/** If the segment's file had left the disk, this returns its last batch, which the state describes. */
export async function batchAtOrAfter(
  history: HistoryReader,
  stream: StreamView,
  seq: number,
): Promise<KeptBatch | undefined> {
  try {
    return await batchHolding(history, stream, seq);
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    return batchHolding(history, stream, Number(error.facts['to_seq']) - 1);
  }
}
