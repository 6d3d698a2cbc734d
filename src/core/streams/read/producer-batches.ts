/** The batches of one producer, by its own numbering, in the store and in the sealed segments. */
import { asLsn } from '../../../lib/base/ids.js';
import { headerAt, type BatchHeader } from '../../../lib/base/ports/segment-codec.js';
import type { AppendCommand, RepeatedBatch, SealedRepeat } from '../commands/commands.js';
import type { ProducerPosition, SealedSegment } from '../common/types.js';
import { decodeBatchValue, decodeProducerBatchValue, decodeProducerValue } from '../format/index-values.js';
import { batchKey, keyFirstNumber, producerBatchKey, producerBatchRange, producerKey } from '../format/keys.js';
import { firstIndexWhere } from '../../../lib/base/binary-search.js';
import { getBatches, batchTableOf } from './batch-source.js';
import { hasErased } from './erased-batches.js';
import { atOneBoundary, type Boundary, type HistoryReader } from './history.js';
import { batchCountOf } from './sealed-batches.js';

export interface ProducerBatch extends Pick<BatchHeader, 'lsn' | 'firstSeq' | 'recordCount' | 'uncompressedBytes'> {
  readonly firstNumber: number;
}

export interface ProducerScan {
  readonly streamId: number;
  readonly producerLsn: number;
  /**
   * An upward scan returns the batches that begin at or above this record number, and a downward scan those that begin
   * below it.
   */
  readonly number: number;
  /**
   * The batches lie at or above this seq if upward, and below it if downward. The bound avoids reading the other
   * segments.
   */
  readonly seq: number;
  /** The producer has no record above this seq, so later segments need not be read. */
  readonly lastSeq?: number | undefined;
  readonly isReverse: boolean;
  readonly limit: number;
}

/** The last batches of the result may be below the stream's first seq. */
export function scanProducerBatches(reader: HistoryReader, scan: ProducerScan): Promise<ProducerBatch[]> {
  const { streamId, isReverse, limit } = scan;
  return atOneBoundary(reader, streamId, async (boundary) => {
    const parts = isReverse ? [scanStored, scanSealed] : [scanSealed, scanStored];
    let found: ProducerBatch[] = [];
    for (const part of parts) {
      if (found.length < limit)
        found = found.concat(await part(reader, boundary, { ...scan, limit: limit - found.length }));
    }
    return { found, lowestSeq: isReverse ? 0 : scan.seq };
  });
}

async function scanStored(reader: HistoryReader, { storeSeq }: Boundary, scan: ProducerScan): Promise<ProducerBatch[]> {
  const { streamId, producerLsn, isReverse, limit } = scan;
  const to = isReverse ? scan.number : Number.MAX_SAFE_INTEGER;
  const found: ProducerBatch[] = [];
  for (let from = isReverse ? 0 : scan.number; from < to;) {
    const range = producerBatchRange(streamId, producerLsn, from, to);
    const entries = await reader.scanIndex({ ...range, reverse: isReverse, limit: limit - found.length });
    const batches = entries.map(({ key, value }) => ({
      ...decodeProducerBatchValue(value),
      firstNumber: keyFirstNumber(key),
    }));
    const kept = batches.filter(({ firstSeq }) => firstSeq >= storeSeq);
    found.push(...kept);
    // Upward, the scan may have begun with batches whose deletion is in progress.
    if (isReverse || kept.length === batches.length) break;
    from = (batches.at(-1) as ProducerBatch).firstNumber + 1;
  }
  return found;
}

async function scanSealed(
  reader: HistoryReader,
  boundary: Boundary,
  scan: ProducerScan,
): Promise<(ProducerBatch & BatchHeader)[]> {
  const { producerLsn, isReverse, limit } = scan;
  // The number moves on with each batch that is found, because a merge may bring that batch up again.
  let { number } = scan;
  const isWanted = (firstNumber: number): boolean => (isReverse ? firstNumber < number : firstNumber >= number);
  const found: (ProducerBatch & BatchHeader)[] = [];
  const hasWanted = (span: ProducerSpan): boolean => isWanted(isReverse ? span.from : span.to - 1);
  for await (const segment of segmentsWith(reader, candidatesOf(boundary, scan), producerLsn, hasWanted)) {
    const headers = await headersIn(reader, segment, producerLsn);
    for (const header of isReverse ? headers.reverse() : headers) {
      const firstNumber = header.producer?.firstRecordNumber ?? 0;
      if (header.firstSeq >= boundary.storeSeq || !isWanted(firstNumber)) continue;
      if (found.push({ ...header, firstNumber }) === limit) return found;
      number = isReverse ? firstNumber : firstNumber + header.recordCount;
    }
  }
  return found;
}

function candidatesOf({ segments, storeSeq }: Boundary, scan: ProducerScan): Candidates {
  const { producerLsn, seq, lastSeq = Infinity, isReverse } = scan;
  const endSeq = Math.min(storeSeq, isReverse ? seq : lastSeq + 1);
  const isLateEnough = (segment: SealedSegment | undefined): boolean => (segment?.last.lsn ?? 0) >= producerLsn;
  const kept = (segment: SealedSegment | undefined): SealedSegment | undefined =>
    segment !== undefined && segment.fromSeq < endSeq && isLateEnough(segment) ? segment : undefined;
  const behind: Candidates['behind'] = (range, distance) =>
    kept(segments.neighbourOf(range, isReverse ? -distance : distance));
  if (isReverse) return { first: behind({ fromSeq: endSeq, toSeq: endSeq }, 1), behind };
  const from = segments.indexAbove(seq);
  const skipped = firstIndexWhere(segments.length - from, (index) => isLateEnough(segments.at(from + index)));
  return { first: kept(segments.at(from + skipped)), behind };
}

/**
 * Returns the evidence that the leader adds to an append that repeats record numbers which may be sealed, because apply
 * reads no file.
 *
 * @throws LogboomError SEGMENT_UNAVAILABLE, DATA_CORRUPT
 */
export function findSealedRepeat(
  reader: HistoryReader,
  streamId: number,
  { producerLsn, lastSeq }: { readonly producerLsn: number; readonly lastSeq: number },
  firstNumber: number,
): Promise<SealedRepeat> {
  return atOneBoundary(reader, streamId, async (boundary) => {
    const belowSeq = boundary.segments.at(-1)?.toSeq ?? 0;
    const scan = { streamId, producerLsn, number: firstNumber + 1, seq: lastSeq + 1, isReverse: true, limit: 1 };
    const batch = storedRepeat(reader, boundary, scan) ?? (await sealedRepeat(reader, boundary, scan));
    return { found: { producerLsn, belowSeq, batch }, lowestSeq: 0 };
  });
}

/**
 * Returns the stored batch that begins at the position.
 *
 * @throws LogboomError SEGMENT_UNAVAILABLE, DATA_CORRUPT
 */
export async function findProducerBatch(
  reader: HistoryReader,
  streamId: number,
  { id, firstRecordNumber }: ProducerPosition,
): Promise<RepeatedBatch | undefined> {
  const entry = reader.getIndex(producerKey(streamId, id));
  if (entry === undefined) return undefined;
  const { lsn: producerLsn, lastSeq } = decodeProducerValue(entry);
  return (await findSealedRepeat(reader, streamId, { producerLsn, lastSeq }, firstRecordNumber)).batch;
}

/**
 * An erasure changes a batch's checksum, so a repeat of such a batch is known by its record numbers alone. @throws
 * LogboomError SEGMENT_UNAVAILABLE, DATA_CORRUPT
 */
export async function asSent(
  reader: HistoryReader,
  repeat: SealedRepeat,
  { streamId, recordCount, contentCrc, uncompressedBytes }: AppendCommand,
): Promise<SealedRepeat> {
  const { batch } = repeat;
  if (batch?.recordCount !== recordCount || batch.contentCrc === contentCrc) return repeat;
  const isErased = await wasErased(reader, streamId, batch);
  return isErased ? { ...repeat, batch: { ...batch, contentCrc, uncompressedBytes } } : repeat;
}

async function wasErased(reader: HistoryReader, streamId: number, { lsn, firstSeq }: RepeatedBatch): Promise<boolean> {
  const [stored] = await getBatches(reader, streamId, [{ lsn: asLsn(lsn), firstSeq }]);
  return stored !== undefined && reader.sealed !== undefined && hasErased(stored, reader.sealed.batchTools);
}

/** The store may still have the batch, and this replica may not have the file yet. */
function storedRepeat(reader: HistoryReader, { storeSeq }: Boundary, scan: ProducerScan): SealedRepeat['batch'] {
  const { streamId, producerLsn, number } = scan;
  const entry = reader.getIndex(producerBatchKey(streamId, producerLsn, number - 1));
  const stored = entry && decodeProducerBatchValue(entry);
  const indexed =
    stored && stored.firstSeq >= storeSeq ? reader.getIndex(batchKey(streamId, stored.firstSeq)) : undefined;
  return stored && indexed && { ...stored, appendTimeMs: decodeBatchValue(indexed).appendTimeMs };
}

async function sealedRepeat(
  reader: HistoryReader,
  boundary: Boundary,
  scan: ProducerScan,
): Promise<SealedRepeat['batch']> {
  const [nearest] = await scanSealed(reader, boundary, scan);
  return nearest?.firstNumber === scan.number - 1 ? nearest : undefined;
}

async function headersIn(reader: HistoryReader, segment: SealedSegment, producerLsn: number): Promise<BatchHeader[]> {
  const table = await batchTableOf(reader, segment);
  const isOwn = [false, ...table.producers.map(({ lsn }) => lsn === producerLsn)];
  const headers: BatchHeader[] = [];
  for (let index = 0; index < batchCountOf(table); index += 1) {
    if (isOwn[table.producerNumbers[index] as number]) headers.push(headerAt(table, index));
  }
  return headers;
}

/** The record numbers that a producer has in a segment. */
interface ProducerSpan {
  readonly from: number;
  readonly to: number;
}

/** The segments that may have the batches, in the order of the scan. They are found by seqs, because indexes change meanwhile. */
interface Candidates {
  readonly first: SealedSegment | undefined;
  readonly behind: (range: Pick<SealedSegment, 'fromSeq' | 'toSeq'>, distance: number) => SealedSegment | undefined;
}

const prefetchMax = 32;

/**
 * Finds the segments that have batches of a producer. Each lookup in the repository is a request, so the search keeps
 * sequential lookups few.
 *
 * Yields the segments whose span is wanted, in their order.
 *
 * @param isWanted stays true along the segments from its first true on, as record numbers ascend with seqs
 */
async function* segmentsWith(
  reader: HistoryReader,
  { first, behind }: Candidates,
  producerLsn: number,
  isWanted: (span: ProducerSpan) => boolean,
): AsyncGenerator<SealedSegment, void, void> {
  if (reader.sealed === undefined) return;
  const { files, signal } = reader.sealed;
  const spanIn = async (segment: SealedSegment): Promise<ProducerSpan | undefined> =>
    spanOf(await files.producerSpans(segment, signal), producerLsn);
  // A prefetched segment may never be needed, so its error counts only when the scan reaches it.
  const peek = async (segment: SealedSegment | undefined): Promise<ProducerSpan | undefined> =>
    segment && spanIn(segment).catch(() => undefined);
  let peekedTo = 0;
  let gaps = 0;
  for (let at = 0, segment = first; segment !== undefined; [at, segment] = [at + 1, behind(segment, 1)]) {
    const span = await spanIn(segment);
    if (span !== undefined && isWanted(span)) yield segment;
    else if (!files.isRemote(segment)) continue;
    else if (span === undefined) {
      const end = at + 1 + Math.min(prefetchMax, 2 ** (gaps += 1));
      for (peekedTo = Math.max(peekedTo, at + 1); peekedTo < end; peekedTo += 1)
        void peek(behind(segment, peekedTo - at));
    } else {
      for (let stride = 2; ; stride *= 2) {
        const further = behind(segment, stride);
        const furtherSpan = await peek(further);
        if (further === undefined || furtherSpan === undefined || isWanted(furtherSpan)) break;
        segment = further;
        at += stride;
      }
    }
  }
}

function spanOf(spans: Float64Array, producerLsn: number): ProducerSpan | undefined {
  for (let at = 0; at < spans.length; at += 3) {
    if (spans[at] === producerLsn) return { from: spans[at + 1] as number, to: spans[at + 2] as number };
  }
  return undefined;
}
