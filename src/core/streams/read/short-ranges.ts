/** Reads the newest batches of many streams with one read of the store. A cursor for each stream would cost far more than its few batches. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import type { StateReader } from '../../../lib/base/state-machine.js';
import { appendTimeOf } from '../common/time-reset.js';
import type { StreamView } from '../common/types.js';
import { decodeBatchValue } from '../format/index-values.js';
import { batchKey } from '../format/keys.js';
import { decodeStoredRecords } from '../format/stored-records.js';
import type { PublishedSegments } from '../state/segment-table.js';
import type { LoadedBatch } from './slice-cutter.js';

export interface ShortRange {
  readonly stream: StreamView;
  readonly fromSeq: number;
  readonly toSeq: number;
}

/** The batches and stored bytes that may still be read. Calls for several partitions can share one budget. */
export interface ReadBudget {
  batches: number;
  bytes: number;
}

interface Source {
  readonly reader: StateReader;
  readonly machine: { readonly segments: Pick<PublishedSegments, 'of'> };
}

/**
 * Returns the batches of each range, or undefined where `readBatches` must be used: the range is not made of whole
 * batches, is sealed, has marked records, is gone or damaged, or exceeds the budget.
 */
export async function readShortRanges(
  source: Source,
  ranges: readonly ShortRange[],
  budget: ReadBudget,
): Promise<(LoadedBatch[] | undefined)[]> {
  try {
    const all: Lsn[] = [];
    const lsns = ranges.map((range) => lsnsOf(source, range, budget));
    for (const some of lsns) if (some !== undefined) all.push(...some);
    const values = await source.reader.getRecords(all);
    let end = 0;
    return lsns.map(
      (some, at) => some && batchesOf(ranges[at] as ShortRange, some, values.slice(end, (end += some.length))),
    );
  } catch (error) {
    if (!isLogboomError(error, 'DATA_CORRUPT')) throw error;
    return ranges.map(() => undefined);
  }
}

function lsnsOf(
  { reader, machine }: Source,
  { stream, fromSeq, toSeq }: ShortRange,
  budget: ReadBudget,
): Lsn[] | undefined {
  // The store may still have sealed batches as they were before an erasure.
  const tailSeq = Math.max(stream.firstSeq, machine.segments.of(stream.id).runs.at(-1)?.toSeq ?? 0);
  if (fromSeq < tailSeq || stream.erasures.marks.length > 0) return undefined;
  const lsns: Lsn[] = [];
  let seq = fromSeq;
  while (seq < toSeq && budget.batches > 0) {
    const value = reader.getIndex(batchKey(stream.id, seq));
    const batch = value && decodeBatchValue(value);
    if (batch === undefined || batch.storedBytes > budget.bytes) return undefined;
    budget.batches -= 1;
    budget.bytes -= batch.storedBytes;
    lsns.push(asLsn(batch.lsn));
    seq += batch.recordCount;
  }
  return seq === toSeq ? lsns : undefined;
}

function batchesOf(
  { stream, fromSeq }: ShortRange,
  lsns: readonly Lsn[],
  values: readonly (Uint8Array | undefined)[],
): LoadedBatch[] | undefined {
  const batches: LoadedBatch[] = [];
  let seq = fromSeq;
  for (const value of values) {
    const records = value && decodeStoredRecords(value);
    if (records?.streamId !== stream.id || records.firstSeq !== seq) return undefined;
    const appendTimeMs = appendTimeOf(stream, seq, records.appendTimeMs);
    const lsn = lsns[batches.length] as Lsn;
    batches.push({ lsn, records: appendTimeMs === records.appendTimeMs ? records : { ...records, appendTimeMs } });
    seq += records.recordCount;
  }
  return batches;
}
