/**
 * Reads the records around one record, in stream order or in its producer's numbering. Batches are read outward from
 * the record by position, regardless of how many other batches lie in between.
 *
 * The two sides share the bytes that remain after the record itself. Each gets half, plus any that the other does not
 * need.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import type { HistoryReader } from './history.js';
import { decodeProducerValue } from '../format/index-values.js';
import { producerKey } from '../format/keys.js';
import { BackwardCursor, ForwardCursor, ProducerCursor, RecordsGone, type BatchCursor } from './batch-cursor.js';
import { scanBatchesBackward } from './batch-source.js';
import type { BatchEntry } from '../state/batch-index.js';
import { loadBatches } from './batch-loader.js';
import { readLimits } from '../common/limits.js';
import { inRange, pageBytes } from './read-options.js';
import { storedSlice, fit, isWholeRecordSet, sliceBytes, sliceOverheadBytes } from './slice-cutter.js';
import type { LoadedBatch, SliceCutter, RecordWindow } from './slice-cutter.js';
import type { ContextPage, ContextRequest, PageSlice, StreamView } from '../common/types.js';
import { asLsn } from '../../../lib/base/ids.js';

export interface ContextSource {
  readonly reader: HistoryReader;
  readonly stream: StreamView;
  readonly cutter: SliceCutter;
}

/** The batches on one side of the record's batch. */
interface Side {
  /** The batches are ordered outward from the record. */
  readonly batches: readonly { readonly batch: LoadedBatch; readonly window: RecordWindow }[];
  /**
   * The size of the batches. It must be exact, so that a side gets no more than it needs while the other could use the
   * rest.
   */
  readonly bytes: number;
  /** Whether this side has more records than were requested. */
  readonly hasMore: boolean;
}

/** The seq must lie within the retained stream. @throws RecordsGone, LogboomError PRODUCER_NOT_FOUND, INVALID_ARGUMENT */
export async function readContext(source: ContextSource, request: ContextRequest): Promise<ContextPage> {
  inRange('before', request.before, 0, readLimits.contextRecordsMax);
  inRange('after', request.after, 0, readLimits.contextRecordsMax);
  const bytesMax = pageBytes(request.maxBytes);
  const { entry, batch } = await loadTarget(source, request);
  const at = request.seq - entry.firstSeq;
  const window = { from: Math.max(0, at - request.before), to: Math.min(entry.recordCount, at + request.after + 1) };
  const [down, up] = cursorsAround(source, request, entry, batch);
  const before = await gather(source, down, request.before - (at - window.from), bytesMax, true);
  const after = await gather(source, up, request.after - (window.to - at - 1), bytesMax, false);
  const own = await cutTarget(source.cutter, batch, at, window, bytesMax, { before: before.bytes, after: after.bytes });

  const isDownOpen = own.window.from === window.from;
  const isUpOpen = own.window.to === window.to;
  const slicesBefore = isDownOpen ? await take(source.cutter, before, own.bytesBefore, bytesMax, true) : noSlices;
  const slicesAfter = isUpOpen
    ? await take(source.cutter, after, own.bytesBefore - slicesBefore.bytes + own.bytesAfter, bytesMax, false)
    : noSlices;
  return {
    slices: [...slicesBefore.slices.toReversed(), own.slice, ...slicesAfter.slices],
    beforeCount: at - own.window.from + slicesBefore.records,
    afterCount: own.window.to - at - 1 + slicesAfter.records,
    moreBefore: own.window.from > 0 || slicesBefore.isCut || before.hasMore,
    moreAfter: own.window.to < entry.recordCount || slicesAfter.isCut || after.hasMore,
    stream: source.stream,
  };
}

async function loadTarget(
  source: ContextSource,
  { seq, scope }: ContextRequest,
): Promise<{ entry: BatchEntry; batch: LoadedBatch }> {
  const { reader, stream } = source;
  const [entry] = await scanBatchesBackward(reader, stream.id, 0, seq + 1, 1);
  if (entry === undefined || entry.endSeq <= seq) throw new RecordsGone(seq);
  if (scope === 'producer' && entry.producer === undefined) {
    throw new LogboomError(
      'PRODUCER_NOT_FOUND',
      `Record ${seq} was appended without a producer id; ask for the stream's context.`,
      {
        facts: { seq },
      },
    );
  }
  const ref = {
    lsn: asLsn(entry.lsn),
    firstSeq: entry.firstSeq,
    recordCount: entry.recordCount,
    bytes: entry.storedBytes,
  };
  const [batch] = await loadBatches(reader, stream, [ref]);
  if (batch === undefined) throw new RecordsGone(seq);
  return { entry, batch };
}

/** Returns cursors over the batches below and above the record's own. */
function cursorsAround(
  { reader, stream }: ContextSource,
  { scope }: ContextRequest,
  entry: BatchEntry,
  { records }: LoadedBatch,
): [BatchCursor, BatchCursor] {
  const { producer, firstSeq, endSeq, recordCount } = entry;
  if (scope === 'stream' || producer === undefined) {
    return [new BackwardCursor(reader, stream, firstSeq, stream.firstSeq), new ForwardCursor(reader, stream, endSeq)];
  }
  const { lsn: producerLsn, firstNumber: number } = producer;
  const stored = records.producer && reader.getIndex(producerKey(stream.id, records.producer.id));
  const state = stored && decodeProducerValue(stored);
  const lastSeq = state?.lsn === producerLsn ? state.lastSeq : undefined;
  return [
    new ProducerCursor(reader, stream, { producerLsn, number, seq: firstSeq, isReverse: true }),
    new ProducerCursor(reader, stream, {
      producerLsn,
      number: number + recordCount,
      seq: endSeq,
      lastSeq,
      isReverse: false,
    }),
  ];
}

/** Loads batches outward until there are enough records or bytes. */
async function gather(
  source: ContextSource,
  cursor: BatchCursor,
  count: number,
  bytesMax: number,
  isDown: boolean,
): Promise<Side> {
  const batches: { batch: LoadedBatch; window: RecordWindow }[] = [];
  let recordsLeft = count;
  let bytes = 0;
  while (recordsLeft > 0 && bytes < bytesMax) {
    const refs = await cursor.take(recordsLeft, bytesMax - bytes);
    if (refs.length === 0) break;
    for (const batch of await loadBatches(source.reader, source.stream, refs)) {
      const { recordCount } = batch.records;
      const taken = Math.min(recordsLeft, recordCount);
      const window = isDown ? { from: recordCount - taken, to: recordCount } : { from: 0, to: taken };
      batches.push({ batch, window });
      recordsLeft -= taken;
      // Stop counting at a full page, because a side's share does not grow beyond that.
      if (bytes < bytesMax) bytes += await neededBytes(source.cutter, batch, window, bytesMax);
    }
  }
  const outermost = batches.at(-1);
  const isInside =
    outermost !== undefined && outermost.window.to - outermost.window.from < outermost.batch.records.recordCount;
  return { batches, bytes, hasMore: isInside || (await cursor.hasMore()) };
}

async function neededBytes(
  cutter: SliceCutter,
  batch: LoadedBatch,
  window: RecordWindow,
  bytesMax: number,
): Promise<number> {
  const { payload, uncompressedBytes } = batch.records;
  const overhead = sliceOverheadBytes(batch);
  if (cutter.staysCompressed(batch) && overhead + payload.length <= bytesMax) return overhead + payload.length;
  if (isWholeRecordSet(batch, window)) return overhead + uncompressedBytes;
  // A side's outermost batch, whose records may be of any size, and a batch with labels must be opened to be measured.
  return overhead + (await cutter.open(batch)).bytesOf(window);
}

interface OwnSlice {
  readonly slice: PageSlice;
  readonly window: RecordWindow;
  /** The bytes left for the batches on either side. */
  readonly bytesBefore: number;
  readonly bytesAfter: number;
}

/** Returns the record with as many neighbours of its own batch as its sides' shares allow. */
async function cutTarget(
  cutter: SliceCutter,
  batch: LoadedBatch,
  at: number,
  window: RecordWindow,
  bytesMax: number,
  wanted: { readonly before: number; readonly after: number },
): Promise<OwnSlice> {
  if (cutter.staysCompressed(batch)) {
    const slice = storedSlice(batch, window);
    const bytesLeft = bytesMax - sliceBytes(batch, slice);
    const [bytesBefore, bytesAfter] = share(bytesLeft, wanted.before, wanted.after);
    if (bytesLeft >= 0) return { slice, window, bytesBefore, bytesAfter };
  }
  const open = await cutter.open(batch);
  const bytesOf = (part: RecordWindow): number => open.bytesOf(part);
  const down = { from: window.from, to: at };
  const up = { from: at + 1, to: window.to };
  const bytesLeft = Math.max(0, bytesMax - sliceOverheadBytes(batch) - bytesOf({ from: at, to: at + 1 }));
  const [shareDown, shareUp] = share(bytesLeft, wanted.before + bytesOf(down), wanted.after + bytesOf(up));
  const fitDown = fit(open, down, shareDown, true, 0);
  // If one side is already cut short within the record's batch, the other side gets its unused bytes.
  const isDownCut = fitDown.from > down.from;
  const forUp = isDownCut ? bytesLeft - bytesOf(fitDown) : shareUp;
  const fitUp = fit(open, up, forUp, false, 0);
  const forDown = isDownCut ? bytesOf(fitDown) : fitUp.to < up.to ? bytesLeft - bytesOf(fitUp) : shareDown;
  const own = { from: fitDown.from, to: fitUp.to };
  return {
    slice: await open.slice(own),
    window: own,
    bytesBefore: forDown - bytesOf(fitDown),
    bytesAfter: forUp - bytesOf(fitUp),
  };
}

/** Each side gets half, plus any bytes that the other does not need. */
function share(bytes: number, before: number, after: number): [number, number] {
  const half = Math.floor(bytes / 2);
  const forBefore = Math.min(before, Math.max(half, bytes - after));
  return [forBefore, bytes - forBefore];
}

interface TakenSlices {
  readonly slices: readonly PageSlice[];
  readonly records: number;
  readonly bytes: number;
  /** Some of the requested records did not fit. */
  readonly isCut: boolean;
}

const noSlices: TakenSlices = { slices: [], records: 0, bytes: 0, isCut: true };

/** Takes slices outward until the side's bytes are used up. */
async function take(
  cutter: SliceCutter,
  side: Side,
  bytesShare: number,
  bytesMax: number,
  fromEnd: boolean,
): Promise<TakenSlices> {
  const slices: PageSlice[] = [];
  let bytesLeft = bytesShare;
  let records = 0;
  for (const { batch, window } of side.batches) {
    // Keep `bytesMax` above `bytesLeft`, so the cutter does not treat the page as empty: it has the record itself.
    const slice = await cutter.cut(batch, window, { bytesLeft, bytesMax: Math.max(bytesMax, bytesLeft + 1), fromEnd });
    if (slice === undefined) return { slices, records, bytes: bytesShare - bytesLeft, isCut: true };
    slices.push(slice);
    bytesLeft -= sliceBytes(batch, slice);
    records += slice.windowCount;
    if (slice.windowCount < window.to - window.from)
      return { slices, records, bytes: bytesShare - bytesLeft, isCut: true };
  }
  return { slices, records, bytes: bytesShare - bytesLeft, isCut: false };
}
