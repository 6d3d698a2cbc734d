/** Scans and binary searches of the batch index. Append time and cumulative bytes never decrease along a stream. */
import type { IndexEntry, StateReader } from '../../../lib/base/state-machine.js';
import { decodeBatchValue } from '../format/index-values.js';
import type { BatchValue } from '../format/index-values.js';
import { batchKey, batchRange, keyFirstSeq } from '../format/keys.js';
import { appendTimeOf } from '../common/time-reset.js';
import type { StreamView } from '../common/types.js';

export interface BatchEntry extends BatchValue {
  readonly firstSeq: number;
  /** One above its last record. */
  readonly endSeq: number;
}

/** At most `limit` batches whose first seq is in `[from, to)`, ascending. */
export async function scanBatches(
  reader: StateReader,
  streamId: number,
  from: number,
  to: number,
  limit: number,
): Promise<BatchEntry[]> {
  // Each batch begins where the previous one ends, so a tailing reader finds the newest ones by key, without a scan.
  const recent: BatchEntry[] = [];
  for (let next = from; next < to && recent.length < limit;) {
    const key = batchKey(streamId, next);
    const value = reader.recentIndex?.(key);
    if (value === undefined) {
      const rest = await reader.scanIndex({ ...batchRange(streamId, next, to), limit: limit - recent.length });
      return recent.concat(rest.map(batchEntry));
    }
    const batch = batchEntry({ key, value });
    recent.push(batch);
    next = batch.endSeq;
  }
  return recent;
}

/** At most `limit` batches whose first seq is in `[from, to)`, descending. */
export async function scanBatchesBackward(
  reader: StateReader,
  streamId: number,
  from: number,
  to: number,
  limit: number,
): Promise<BatchEntry[]> {
  if (from >= to) return [];
  return (await reader.scanIndex({ ...batchRange(streamId, from, to), reverse: true, limit })).map(batchEntry);
}

/** The batch that holds a retained record, with the append time that readers see. */
export async function batchHolding(
  reader: StateReader,
  stream: StreamView,
  seq: number,
): Promise<BatchEntry | undefined> {
  const [batch] = await scanBatchesBackward(reader, stream.id, 0, seq + 1, 1);
  if (batch === undefined || batch.endSeq <= seq) return undefined;
  return { ...batch, appendTimeMs: appendTimeOf(stream, batch.firstSeq, batch.appendTimeMs) };
}

function batchEntry({ key, value }: IndexEntry): BatchEntry {
  const batch = decodeBatchValue(value);
  const firstSeq = keyFirstSeq(key);
  return {
    lsn: batch.lsn,
    recordCount: batch.recordCount,
    storedBytes: batch.storedBytes,
    appendTimeMs: batch.appendTimeMs,
    bytesThrough: batch.bytesThrough,
    producer: batch.producer,
    firstSeq,
    endSeq: firstSeq + batch.recordCount,
  };
}

/** The binary search stops at a range of this many positions, which one final scan covers. */
const scanWidth = 64;

/**
 * First seq of the oldest retained batch for which `holds`, or the end of the stream. `holds` must stay true from its
 * first true on. Halves the range of positions: about log2(records / 64) scans of one entry and one of up to 64, see
 * docs/decisions/0002-time-lookup-by-binary-search.md.
 */
export async function findBatch(
  reader: StateReader,
  stream: Pick<StreamView, 'id' | 'firstSeq' | 'nextSeq'>,
  holds: (batch: BatchEntry) => boolean,
): Promise<number> {
  /** Invariant: `holds` is false below `low`. `found` is a match or the end. No batch starts in `[high, found)`. */
  let low: number = stream.firstSeq;
  let high: number = stream.nextSeq;
  let found: number = stream.nextSeq;
  while (high - low > scanWidth) {
    const middle = low + Math.floor((high - low) / 2);
    const [batch] = await scanBatches(reader, stream.id, middle, high, 1);
    if (batch === undefined) high = middle;
    else if (holds(batch)) {
      found = batch.firstSeq;
      high = middle;
    } else low = batch.endSeq;
  }
  const rest = await scanBatches(reader, stream.id, low, high, scanWidth);
  return rest.find(holds)?.firstSeq ?? found;
}

/** First seq of the oldest retained batch that was appended at or after `timeMs`, or the end of the stream. */
export async function seqAtTime(reader: StateReader, stream: StreamView, timeMs: number): Promise<number> {
  if (stream.lastAppendMs < timeMs) return stream.nextSeq;
  return findBatch(reader, stream, (batch) => appendTimeOf(stream, batch.firstSeq, batch.appendTimeMs) >= timeMs);
}
