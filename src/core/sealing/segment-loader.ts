/**
 * Loads the batches of one segment from the store into a draft, on the main thread. Only batches with erased records
 * are decoded.
 */
import { assert } from '../../lib/base/assert.js';
import { LogboomError } from '../../lib/base/errors.js';
import {
  loadWeightOf,
  type SegmentDraft,
  type SegmentRef,
  type TailBatch,
} from '../../lib/base/ports/segment-codec.js';
import type { StateReader } from '../../lib/base/state-machine.js';
import { erasedContent, readTailBatches, scanStoredBatches } from '../streams/index.js';
import type { BatchEntry, BatchTools, ErasureMark, SealedSegment } from '../streams/index.js';

export type RangeDescriptor = Omit<SealedSegment, keyof SegmentRef | 'sealLsn' | 'generation' | 'search'>;

export interface LoadedRange {
  readonly facts: RangeDescriptor;
  readonly weight: number;
}

export interface LoadBounds {
  readonly streamId: number;
  readonly fromSeq: number;
  readonly toSeq: number;
  /** The range ends with the batch that reaches `weightMax` or `batchesMax`. */
  readonly weightMax: number;
  readonly batchesMax: number;
  /** The range ends before a batch that was appended more than this long after the range's first batch. */
  readonly spanMsMax: number;
  /** The records that these marks cover are erased as they are loaded. */
  readonly marks: readonly ErasureMark[];
}

/** Each read is limited, because many small batches block the main thread for some milliseconds. */
const load = { bytes: 2 ** 19, batches: 1024 };

/**
 * Yields the stored batches of a range, some at a time.
 *
 * @throws LogboomError RECORD_TRIMMED if a batch is missing; DATA_CORRUPT
 */
export async function* storedBatches(
  reader: StateReader,
  { streamId, fromSeq, toSeq }: Pick<LoadBounds, 'streamId' | 'fromSeq' | 'toSeq'>,
  signal: AbortSignal,
): AsyncIterable<{ readonly entries: readonly BatchEntry[]; readonly batches: readonly TailBatch[] }> {
  for (let seq = fromSeq; seq < toSeq;) {
    const scanned = await scanStoredBatches(reader, streamId, seq, toSeq, load.batches);
    if (scanned.length === 0) throw gone(streamId, seq);
    while (scanned.length > 0) {
      signal.throwIfAborted();
      let bytes = 0;
      const entries = scanned.splice(
        0,
        scanned.findIndex(({ storedBytes }) => (bytes += storedBytes) >= load.bytes) + 1 || Infinity,
      );
      const batches = (await readTailBatches(reader, streamId, entries)).map((batch) => {
        if (batch?.header.firstSeq !== seq) throw gone(streamId, seq);
        seq += batch.header.recordCount;
        return batch;
      });
      yield { entries, batches };
    }
  }
}

const gone = (streamId: number, seq: number): LogboomError =>
  new LogboomError('RECORD_TRIMMED', `the store has no batch at seq ${seq} of stream ${streamId}`, { facts: { seq } });

/**
 * Erases the marked records, and adds the batches to the draft. Each header keeps its original `storedBytes`, so that
 * an erasure changes no retention decision.
 * @throws LogboomError DATA_CORRUPT
 */
export async function addErased(
  draft: SegmentDraft,
  batches: TailBatch[],
  marks: readonly ErasureMark[],
  tools: BatchTools,
): Promise<void> {
  for (const [at, { header, payload: sent }] of marks.length > 0 ? batches.entries() : []) {
    const erasing = erasedContent({ ...header, payload: sent }, marks, tools);
    if (erasing === undefined) continue;
    const { payload, ...content } = await erasing;
    batches[at] = { header: { ...header, ...content }, payload };
  }
  draft.add(batches);
}

/** @throws LogboomError as `storedBatches` */
export async function loadSegmentRange(
  {
    replica: { reader },
    environment,
  }: { readonly replica: { readonly reader: StateReader }; readonly environment: BatchTools },
  bounds: LoadBounds,
  draft: SegmentDraft,
  signal: AbortSignal,
): Promise<LoadedRange> {
  let first: BatchEntry | undefined;
  let last: BatchEntry | undefined;
  let weight = 0;
  let batchCount = 0;
  let loadedBytes = 0;
  let appendTimeMsMax = 0;
  for await (const { entries, batches } of storedBatches(reader, bounds, signal)) {
    let taken = 0;
    for (const entry of entries) {
      first ??= entry;
      if (weight >= bounds.weightMax || batchCount >= bounds.batchesMax) break;
      if (entry.appendTimeMs - first.appendTimeMs > bounds.spanMsMax) break;
      const { header, payload } = batches[taken++] as TailBatch;
      weight += loadWeightOf(header, payload);
      batchCount += 1;
      loadedBytes += entry.storedBytes;
      appendTimeMsMax = Math.max(appendTimeMsMax, entry.appendTimeMs);
      last = entry;
    }
    if (taken > 0) await addErased(draft, batches.slice(0, taken), bounds.marks, environment);
    if (taken < entries.length) break;
  }
  if (first === undefined || last === undefined) throw gone(bounds.streamId, bounds.fromSeq);
  const facts = describeRange({ streamId: bounds.streamId, first, last, batchCount, appendTimeMsMax });
  // Retention takes a segment's size from its descriptor, and must decide as it did from the batches.
  assert(
    facts.bytesThrough - facts.bytesBefore === loadedBytes,
    () =>
      `batches of ${loadedBytes} bytes span bytes ${facts.bytesBefore} to ${facts.bytesThrough} of stream ${facts.streamId}`,
  );
  return { facts, weight };
}

export function describeRange(
  range: Pick<RangeDescriptor, 'streamId' | 'batchCount' | 'appendTimeMsMax'> & Record<'first' | 'last', BatchEntry>,
): RangeDescriptor {
  const { streamId, first, last, batchCount, appendTimeMsMax } = range;
  const { lsn, recordCount, storedBytes, appendTimeMs } = last;
  return {
    streamId,
    fromSeq: first.firstSeq,
    toSeq: last.endSeq,
    batchCount,
    bytesBefore: first.bytesThrough - first.storedBytes,
    bytesThrough: last.bytesThrough,
    firstAppendTimeMs: first.appendTimeMs,
    appendTimeMsMax,
    last: { lsn, recordCount, storedBytes, appendTimeMs },
  };
}
