/** Finds one batch of a stream. Append time and cumulative bytes never decrease along a stream. */
import { appendTimeOf } from '../common/time-reset.js';
import type { SealedSegment, StreamView } from '../common/types.js';
import type { BatchEntry } from '../state/batch-index.js';
import { firstIndexWhere } from '../../../lib/base/binary-search.js';
import { isUnreadable, scanBatches, scanBatchesBackward, unreadableSegmentOf } from './batch-source.js';
import { boundaryOf, type HistoryReader } from './history.js';
import { lastEntryOf } from './sealed-batches.js';

/** The fields that a segment's descriptor has about its last batch. */
export type BatchBounds = Omit<BatchEntry, 'producer'>;

/** Returns the batch that holds a retained record, with the append time that readers see. */
export async function batchHolding(
  reader: HistoryReader,
  stream: StreamView,
  seq: number,
): Promise<BatchBounds | undefined> {
  const { segments } = boundaryOf(reader, stream.id);
  const segment = segments.above(seq);
  // The newest batch is requested often, and a segment's last batch can be described without reading the file.
  const last = segment && lastEntryOf(segment);
  const [batch] = last && last.firstSeq <= seq ? [last] : await scanBatchesBackward(reader, stream.id, 0, seq + 1, 1);
  if (batch === undefined || batch.endSeq <= seq) return undefined;
  return { ...batch, appendTimeMs: appendTimeOf(stream, batch.firstSeq, batch.appendTimeMs) };
}

/**
 * Works like `batchHolding`, for measuring lag. If the batch's segment cannot be read, the result describes the start
 * of that segment, so the lag is never understated.
 */
export async function batchNear(
  reader: HistoryReader,
  stream: StreamView,
  seq: number,
): Promise<Pick<BatchBounds, 'appendTimeMs' | 'bytesThrough' | 'storedBytes'> | undefined> {
  try {
    return await batchHolding(reader, stream, seq);
  } catch (error) {
    const segment = unreadableSegmentOf(reader, stream.id, error);
    if (segment === undefined) throw error;
    const appendTimeMs = appendTimeOf(stream, segment.fromSeq, segment.firstAppendTimeMs);
    return { appendTimeMs, bytesThrough: segment.bytesBefore, storedBytes: 0 };
  }
}

/** The binary search stops at a range of this many positions, which one final scan covers. */
const scanWidth = 64;

/**
 * Returns the first seq of the oldest retained batch for which `holds`, or the end of the stream. `holds` must stay
 * true from its first true on. The descriptors decide which segment it is in, so one file at most is read. Then it
 * halves the range of positions: about log2(records / 64) scans of one entry and one of up to 64, see
 * docs/decisions/0002-time-lookup-by-binary-search.md.
 *
 * @param mayFallShort if that segment cannot be read, the result is its beginning
 */
export async function findBatch(
  reader: HistoryReader,
  stream: Pick<StreamView, 'id' | 'firstSeq' | 'nextSeq'>,
  holds: (batch: BatchBounds) => boolean,
  { mayFallShort = false } = {},
): Promise<number> {
  const { segments } = boundaryOf(reader, stream.id);
  const at = firstIndexWhere(segments.length, (index) => holds(lastEntryOf(segments.at(index) as SealedSegment)));
  const high = Math.min(stream.nextSeq, segments.summaryAt(at)?.toSeq ?? Infinity);
  const low = Math.min(high, Math.max(stream.firstSeq, segments.summaryAt(at - 1)?.toSeq ?? 0));
  try {
    return await findBetween(reader, stream.id, { low, high }, holds);
  } catch (error) {
    if (mayFallShort && isUnreadable(error)) return low;
    throw error;
  }
}

async function findBetween(
  reader: HistoryReader,
  streamId: number,
  { low, high }: { low: number; high: number },
  holds: (batch: BatchBounds) => boolean,
): Promise<number> {
  /** Invariant: `holds` is false below `low`. `found` is a match or the end. No batch starts in `[high, found)`. */
  let found = high;
  while (high - low > scanWidth) {
    const middle = low + Math.floor((high - low) / 2);
    const [batch] = await scanBatches(reader, streamId, middle, high, 1);
    if (batch === undefined) high = middle;
    else if (holds(batch)) {
      found = batch.firstSeq;
      high = middle;
    } else low = batch.endSeq;
  }
  const rest = await scanBatches(reader, streamId, low, high, scanWidth);
  return rest.find(holds)?.firstSeq ?? found;
}

/** Returns the first seq of the oldest retained batch that was appended at or after `timeMs`, or the end of the stream. */
export async function seqAtTime(
  reader: HistoryReader,
  stream: StreamView,
  timeMs: number,
  options?: Parameters<typeof findBatch>[3],
): Promise<number> {
  if (stream.lastAppendMs < timeMs) return stream.nextSeq;
  const holds = (batch: BatchBounds): boolean => appendTimeOf(stream, batch.firstSeq, batch.appendTimeMs) >= timeMs;
  return findBatch(reader, stream, holds, options);
}
