/** The one source of a stream's batches, over its tail in the store and its sealed segments. Append times are as they were stored. */
import { inParallel } from '../../../lib/async/in-parallel.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { headerAt, type BatchTable, type PlacedSegment } from '../../../lib/base/ports/segment-codec.js';
import { LogboomError } from '../../../lib/base/errors.js';
import type { Lsn } from '../../../lib/base/ids.js';
import { markOverlaps } from '../common/erasures.js';
import { someId } from '../common/segment-summary.js';
import type { SealedSegment } from '../common/types.js';
import { decodeStoredRecords, type StoredRecords } from '../format/stored-records.js';
import { scanStoredBatches, scanStoredBatchesBackward, type BatchEntry } from '../state/batch-index.js';
import type { SegmentList, SegmentScan } from '../state/segment-list.js';
import { erasedContent } from './erased-batches.js';
import { atOneBoundary, type Boundary, type HistoryReader, type SealedHistory } from './history.js';
import { entryAt, indexFrom } from './sealed-batches.js';

/** Returns at most `limit` batches whose first seq is in `[from, to)`, ascending. */
export function scanBatches(
  reader: HistoryReader,
  streamId: number,
  from: number,
  to: number,
  limit: number,
): Promise<BatchEntry[]> {
  return atOneBoundary(reader, streamId, async ({ segments, storeSeq }) => {
    const found: BatchEntry[] = [];
    const sealedTo = Math.min(to, storeSeq);
    const unread = segmentsFor(segments, { fromSeq: from, toSeq: sealedTo }, limit);
    while (unread.length > 0 && found.length < limit) {
      for (const { segment, table } of await takeTables(reader, unread, limit - found.length)) {
        const first = indexFrom(table, from);
        const end = Math.min(indexFrom(table, sealedTo), first + limit - found.length);
        for (let index = first; index < end; index += 1) found.push(entryAt(segment, table, index));
      }
    }
    if (found.length === limit) return { found, lowestSeq: Infinity };
    const lowestSeq = Math.max(from, storeSeq);
    const stored = await scanStoredBatches(reader, streamId, lowestSeq, to, limit - found.length);
    return { found: found.length === 0 ? stored : found.concat(stored), lowestSeq };
  });
}

/** Returns at most `limit` batches whose first seq is in `[from, to)`, descending. */
export function scanBatchesBackward(
  reader: HistoryReader,
  streamId: number,
  from: number,
  to: number,
  limit: number,
): Promise<BatchEntry[]> {
  return atOneBoundary(reader, streamId, async ({ segments, storeSeq }) => {
    const found = await scanStoredBatchesBackward(reader, streamId, Math.max(from, storeSeq), to, limit);
    const lowestSeq = to <= storeSeq ? Infinity : found.length === limit ? (found.at(-1)?.firstSeq ?? 0) : from;
    const sealedTo = Math.min(to, storeSeq);
    const scan = { fromSeq: from, toSeq: sealedTo, isReverse: true };
    const unread = segmentsFor(segments, scan, limit - found.length);
    while (unread.length > 0 && found.length < limit) {
      for (const { segment, table } of await takeTables(reader, unread, limit - found.length)) {
        const end = indexFrom(table, sealedTo);
        const first = Math.max(indexFrom(table, from), end - (limit - found.length));
        for (let index = end - 1; index >= first; index -= 1) found.push(entryAt(segment, table, index));
      }
    }
    return { found, lowestSeq };
  });
}

/** Returns enough of the scan's segments for `limit` batches. They are listed at once, so that no merge can make them overlap. */
function segmentsFor(segments: SegmentList, scan: SegmentScan, limit: number): SealedSegment[] {
  const listed: SealedSegment[] = [];
  if (limit === 0 || segments.length === 0) return listed;
  let batches = 0;
  for (const segment of segments.where(() => true, scan)) {
    // The scan may want no batch of its first segment, and a single batch may stand in for a lost one.
    if (listed.push(segment) > 1) batches += segment.isLost ? 1 : segment.batchCount;
    if (batches >= limit) break;
  }
  return listed;
}

/** Removes from `unread` the segments that a scan for `limit` batches is sure to reach, and returns them with their tables. */
function takeTables(
  reader: HistoryReader,
  unread: SealedSegment[],
  limit: number,
): Promise<{ readonly segment: SealedSegment; readonly table: BatchTable }[]> {
  const { files, signal } = reader.sealed as SealedHistory;
  let batches = 0;
  // The descriptor of a lost segment does not say how many batches stand in for it.
  const last = unread.findIndex(({ batchCount, isLost }) => isLost === true || (batches += batchCount) >= limit);
  return readSideBySide({ files, signal }, unread.splice(0, last < 0 ? unread.length : last + 1), {
    // All tables but the last have fewer than `limit` batches together, so their size needs no bound.
    bytesOf: () => 0,
    read: async (segment, readSignal) => ({ segment, table: await files.table(segment, readSignal) }),
  });
}

export interface BatchPlace {
  readonly lsn: Lsn;
  readonly firstSeq: number;
}

/**
 * Returns undefined for each batch that is gone. Records that are marked when the call begins are erased.
 *
 * @throws LogboomError DATA_CORRUPT, SEGMENT_UNAVAILABLE
 */
export function getBatches(
  reader: HistoryReader,
  streamId: number,
  places: readonly BatchPlace[],
): Promise<(StoredRecords | undefined)[]> {
  const { sealed } = reader;
  const marks = sealed?.marksOf(streamId) ?? [];
  const stored = getAsStored(reader, streamId, places);
  if (sealed === undefined || marks.length === 0) return stored;
  return stored.then(async (found) => {
    const batches = found.filter((batch) => batch !== undefined);
    const fromSeq = batches.reduce((seq, { firstSeq }) => Math.min(seq, firstSeq), Infinity);
    const toSeq = batches.reduce((seq, { firstSeq, recordCount }) => Math.max(seq, firstSeq + recordCount), 0);
    const near = marks.filter((mark) => markOverlaps(mark, fromSeq, toSeq));
    // One batch at a time is decompressed, which bounds the memory.
    for (const [at, batch] of found.entries()) {
      const erased = batch && erasedContent(batch, near, sealed.batchTools);
      if (batch && erased) found[at] = { ...batch, ...(await erased) };
    }
    return found;
  });
}

function getAsStored(
  reader: HistoryReader,
  streamId: number,
  places: readonly BatchPlace[],
): Promise<(StoredRecords | undefined)[]> {
  return atOneBoundary(reader, streamId, async (boundary) => {
    const stored = boundary.storeSeq === 0 ? places : places.filter(({ firstSeq }) => firstSeq >= boundary.storeSeq);
    const values = stored.length === 0 ? [] : await reader.getRecords(stored.map(({ lsn }) => lsn));
    const lowestSeq = stored.find((_, at) => values[at] === undefined) === undefined ? Infinity : 0;
    const fromStore = values.map((value) => value && decodeStoredRecords(value));
    if (stored.length === places.length) return { found: fromStore, lowestSeq };
    const sealed = await getSealed(reader, boundary, places);
    let next = 0;
    const found = places.map(({ firstSeq }) =>
      firstSeq < boundary.storeSeq ? sealed.get(firstSeq) : fromStore[next++],
    );
    return { found, lowestSeq };
  });
}

/** Returns the sealed batches, keyed by their first seq. */
async function getSealed(
  reader: HistoryReader,
  { segments, storeSeq }: Boundary,
  places: readonly BatchPlace[],
): Promise<Map<number, StoredRecords>> {
  const holders: SealedSegment[] = [];
  const seqsById = new Map<number, number[]>();
  let holder: SealedSegment | undefined;
  for (const { firstSeq } of places) {
    if (firstSeq >= storeSeq) continue;
    if (holder === undefined || firstSeq < holder.fromSeq || firstSeq >= holder.toSeq)
      holder = segments.above(firstSeq);
    if (holder === undefined || firstSeq < holder.fromSeq) continue;
    if (seqsById.get(holder.id)?.push(firstSeq) !== undefined) continue;
    holders.push(holder);
    seqsById.set(holder.id, [firstSeq]);
  }
  const { files, isCompact, signal, usage } = reader.sealed as SealedHistory;
  const found = new Map<number, StoredRecords>();
  const read = async (segment: SealedSegment, readSignal: AbortSignal | undefined): Promise<void> => {
    const table = await files.table(segment, readSignal);
    const indexes = (seqsById.get(segment.id) ?? []).map((seq) => indexFrom(table, seq));
    const neighbour = (distance: number): SealedSegment | undefined => {
      const other = segments.neighbourOf(segment, distance);
      return other !== undefined && other.fromSeq < storeSeq && !other.isLost ? other : undefined;
    };
    const payloads = await files.payloads(segment, { indexes, isCompact, neighbour, usage }, readSignal);
    indexes.forEach((index, at) => {
      const { codec, recordCount, uncompressedBytes, contentCrc, firstSeq, appendTimeMs, producer } = headerAt(
        table,
        index,
      );
      found.set(firstSeq, {
        codec,
        recordCount,
        uncompressedBytes,
        contentCrc,
        streamId: segment.streamId,
        firstSeq,
        appendTimeMs,
        producer: producer && { id: producer.id, epoch: producer.epoch, firstRecordNumber: producer.firstRecordNumber },
        payload: payloads[at] as Uint8Array,
      });
    });
  };
  await readSideBySide({ files, signal }, holders, { bytesOf: ({ fileBytes }) => fileBytes, read });
  return found;
}

/** @throws LogboomError SEGMENT_UNAVAILABLE, DATA_CORRUPT */
export function batchTableOf(
  reader: HistoryReader,
  segment: SealedSegment,
): ReturnType<SealedHistory['files']['table']> {
  const { files, signal } = reader.sealed as SealedHistory;
  return files.table(segment, signal);
}

/** Returns whether the error says that a segment's file cannot be read, temporarily or permanently. */
export const isUnreadable = (
  error: unknown,
): error is LogboomError & { readonly facts: { readonly segment: unknown } } =>
  error instanceof LogboomError && error.facts['segment'] !== undefined;

/** Returns the stream's segment that the error reports as unreadable, if there is one. */
export function unreadableSegmentOf(
  reader: HistoryReader,
  streamId: number,
  error: unknown,
): SealedSegment | undefined {
  if (!isUnreadable(error) || reader.sealed === undefined) return undefined;
  const [segment] = reader.sealed
    .segmentsOf(streamId)
    .where((span) => someId(span, (id) => id === error.facts.segment));
  return segment;
}

/** These limits apply to one call, so that the node's budget for the repository has room for other readers. */
const inFlightMax = { segments: 16, bytes: 8 * 2 ** 20 };

interface SegmentWork<Segment, Value> {
  /** Returns the number of bytes that `read` fetches if the segment is remote. */
  readonly bytesOf: (segment: Segment) => number;
  readonly read: (segment: Segment, signal: AbortSignal | undefined) => Promise<Value>;
}

/**
 * Reads several segments of the repository concurrently, so that a page does not pay one round trip for each of them.
 *
 * Returns what reading the segments in turn would return, and throws the error that it would throw: that of the first
 * segment in the list that fails. No read begins after that error, or after the reader's signal has aborted.
 */
export async function readSideBySide<Segment extends PlacedSegment, Value>(
  { files, signal }: Pick<SealedHistory, 'files' | 'signal'>,
  segments: readonly Segment[],
  { bytesOf, read }: SegmentWork<Segment, Value>,
): Promise<Value[]> {
  if (segments.length < 2 || !segments.some((segment) => files.isRemote(segment))) {
    const values: Value[] = [];
    for (const segment of segments) values.push(await read(segment, signal));
    return values;
  }
  const bytes = new Semaphore(inFlightMax.bytes);
  let earlier: Promise<unknown> = Promise.resolve();
  return inParallel(segments, { width: inFlightMax.segments, signal }, (segment, laneSignal) => {
    const reading = bytes
      .acquire(bytesOf(segment), laneSignal)
      .then((release) => read(segment, laneSignal).finally(release));
    // A failure is held back until the earlier segments have been read.
    reading.catch(() => {});
    const inOrder = earlier.then(() => reading);
    earlier = inOrder;
    return inOrder;
  });
}
