/** A page of one shard's archive. Starts, positions and slices are those of a live read (streams/read), whose code it uses. */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { asLsn, asSeq } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { QueryBatch } from '../../query/common/records.js';
import {
  pageBytes,
  pageLimit,
  requireEpoch,
  requireReadable,
  resolveReadStart,
  sliceBytes,
  SliceCutter,
} from '../../../core/streams/index.js';
import type { LoadedBatch, PageSlice, ReadPageRequest, ReadPosition } from '../../../core/streams/index.js';
import { isUnreadableRange } from './errors.js';
import type { ShardArchive } from './shard-archive.js';

export interface ArchivePage {
  readonly slices: readonly PageSlice[];
  readonly start: ReadPosition;
  readonly next: ReadPosition;
  readonly isAtEnd: boolean;
}

/** A page is empty only at the end, however many records a filter left out. */
export async function readShardPage(
  { compressor, crc32 }: Pick<Environment, 'compressor' | 'crc32'>,
  archive: ShardArchive,
  request: ReadPageRequest,
): Promise<ArchivePage> {
  const start = await startOf(archive, request, crc32);
  const isBackward = start.direction === 'backward';
  const lowest = Math.max(start.boundSeq, archive.stream.firstSeq);
  const cutter = new SliceCutter(compressor, request.acceptCodecs ?? []);
  const bytesMax = pageBytes(request.maxBytes);
  const slices: PageSlice[] = [];
  let recordsLeft = pageLimit(request.limit);
  let bytesLeft = bytesMax;
  let seq: number = start.seq;
  const isAtEnd = (): boolean => (isBackward ? seq <= lowest : seq >= archive.stream.nextSeq);

  /** Returns false when the page is full before the batch is read. */
  const take = async (batch: QueryBatch): Promise<boolean> => {
    let from = Math.max(0, (isBackward ? lowest : seq) - batch.firstSeq);
    let to = Math.min(batch.recordCount, isBackward ? seq - batch.firstSeq : Infinity);
    const wanted = to - from;
    if (wanted <= 0) return true;
    if (recordsLeft === 0) return false;
    if (isBackward) from = Math.max(from, to - recordsLeft);
    else to = Math.min(to, from + recordsLeft);
    const loaded = loadedOf(batch);
    const slice = await cutter.cut(loaded, { from, to }, { bytesLeft, bytesMax, fromEnd: isBackward });
    if (slice === undefined) return false;
    slices.push(slice);
    bytesLeft -= sliceBytes(loaded, slice);
    recordsLeft -= slice.windowCount;
    seq = slice.firstSeq + slice.windowOffset + (isBackward ? 0 : slice.windowCount);
    return slice.windowCount === wanted;
  };

  try {
    filling: while (recordsLeft > 0 && !isAtEnd()) {
      const { batches, fromSeq, toSeq } = await archive.recordsAt(isBackward ? seq - 1 : seq);
      const isAhead = ({ firstSeq, recordCount }: QueryBatch): boolean =>
        isBackward ? firstSeq < seq : firstSeq + recordCount > seq;
      const ahead = batches.filter(isAhead);
      for (const batch of isBackward ? ahead.reverse() : ahead) if (!(await take(batch))) break filling;
      seq = isBackward ? Math.max(lowest, fromSeq) : toSeq;
    }
  } catch (error) {
    // The records so far make a valid page, and the next page reports the same error.
    if (slices.length === 0 || !isUnreadableRange(error)) throw error;
  }
  return { slices, start, next: { ...start, seq: asSeq(seq) }, isAtEnd: isAtEnd() };
}

async function startOf(
  archive: ShardArchive,
  request: ReadPageRequest,
  crc32: Environment['crc32'],
): Promise<ReadPosition> {
  const { stream } = archive;
  try {
    requireEpoch(stream, request.expectedEpoch);
    const seqAtTime = (timeMs: number): Promise<number> => archive.seqAtTime(timeMs);
    const position = await resolveReadStart(seqAtTime, stream, request.start, request.direction, crc32);
    // An archive lags behind its stream, as a replica may.
    requireReadable(position, stream, true);
    return position;
  } catch (error) {
    if (!isLogboomError(error, 'RECORD_TRIMMED') && !isLogboomError(error, 'SEQ_BEYOND_END')) throw error;
    const { name, firstSeq, nextSeq } = stream;
    const has = firstSeq === nextSeq ? 'no records' : `seq ${firstSeq} to ${nextSeq - 1}`;
    const advice =
      error.reason === 'RECORD_TRIMMED' ? 'is older' : 'is not exported yet: read it from the stream itself';
    const message = `The archive has ${has} of stream ${JSON.stringify(name)}; seq ${error.facts['seq']} ${advice}.`;
    throw new LogboomError(error.reason, message, { facts: error.facts });
  }
}

/** Files keep neither a batch's LSN nor its producer. */
const loadedOf = (batch: QueryBatch): LoadedBatch => ({
  lsn: asLsn(0),
  records: { ...batch, contentCrc: 0, streamId: 0, producer: undefined },
});
