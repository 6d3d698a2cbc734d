/** Builds the pages of ReadArchive, with the code that merges shards and makes tokens for ReadTopic. */
import {
  encodePageToken,
  pageBytes,
  pageLimit,
  readLimits,
  requireEpoch,
  requireReadable,
  resolveReadStart,
  sliceBytes,
  SliceCutter,
  type LoadedBatch,
  type PageSlice,
  type ReadPageRequest,
  type ReadPosition,
  type ReadStart,
} from '../../../core/streams/index.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { asLsn, asSeq } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import {
  encodeTopicToken,
  isOfSeveralShards,
  readMergedPage,
  recordsOf,
  refuseFieldsOfOneShard,
  shardIndexes,
  shardsAtOnce,
  shardStarts,
} from '../../../server/api/topic-reads/index.js';
import type { ReadShard, ShardPosition, ShardStart } from '../../../server/api/topic-reads/index.js';
import type { ReadRequest } from '../../../server/api/index.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import { shardIndexOf } from '../../../lib/base/shards.js';
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import type { BatchSliceMessage } from '../../../lib/proto/hot-messages.js';
import type { ResponseOf } from '../../../lib/proto/methods.js';
import type { QueryBatch } from '../../query/common/records.js';
import { isUnreadableRange } from './errors.js';
import type { ShardArchive } from './shard-archive.js';

type Response = Partial<ResponseOf<'ReadArchive'>>;

export interface PageSource {
  readonly environment: Pick<Environment, 'compressor' | 'crc32'>;
  readonly shardCount: number;
  readonly isFiltered: boolean;
  readonly shard: (index: number) => Promise<ShardArchive>;
}

const allCodecs = Object.values(Codec);
const at = (position: ShardPosition): ShardStart => ({ type: 'position', position });
const pageEnd = (isAtEnd: boolean): number => (isAtEnd ? 2 : 1);

export function readArchivePage(source: PageSource, request: ReadRequest, isOfOneShard: boolean): Promise<Response> {
  const { start } = request;
  const isAlone = source.shardCount === 1 && !(start.type === 'token' && isOfSeveralShards(start.token));
  return isOfOneShard || isAlone ? streamPage(source, request) : topicPage(source, request);
}

async function streamPage(source: PageSource, request: ReadRequest): Promise<Response> {
  const { environment } = source;
  const { stream: name, direction } = request;
  const archive = await source.shard(shardIndexOf(name));
  const rows = await startsOfLastRows({ ...source, shardCount: 1, shard: () => Promise.resolve(archive) }, request);
  const start: ReadStart =
    rows === undefined
      ? request.start
      : { type: 'token', token: encodeTopicToken({ name, direction, crc32: environment.crc32 }, rows) };
  const { slices, next, isAtEnd } = await readShardPage(environment, archive, { ...request, start });
  const { firstSeq, nextSeq, epoch: streamEpoch } = archive.stream;
  const batches = slices.map(messageOf);
  const nextPageToken = encodePageToken(archive.stream, next, environment.crc32);
  return {
    batches,
    recordCount: recordsOf(batches),
    nextPageToken,
    end: pageEnd(isAtEnd),
    firstSeq,
    nextSeq,
    streamEpoch,
  };
}

async function topicPage(source: PageSource, request: ReadRequest): Promise<Response> {
  refuseFieldsOfOneShard(request, source.shardCount);
  const { direction } = request;
  const read = readerOf(source, request.acceptCodecs);
  const scope = { name: request.stream, direction, crc32: source.environment.crc32 };
  const starts =
    (await startsOfLastRows(source, request))?.map(at) ??
    (await shardStarts(read, scope, source.shardCount, request.start));
  const limits = { limit: pageLimit(request.limit), maxBytes: pageBytes(request.maxBytes) };
  const { batches, positions, isAtEnd } = await readMergedPage(read, { starts, direction, ...limits });
  const nextPageToken = encodeTopicToken(scope, positions);
  return { batches, recordCount: recordsOf(batches), nextPageToken, end: pageEnd(isAtEnd) };
}

function readerOf({ environment, shard }: PageSource, acceptCodecs: readonly number[] | undefined): ReadShard {
  return async (index, { start, direction, limit, maxBytes, isProbe }) => {
    const archive = await shard(index);
    const { name, epoch, firstSeq, nextSeq } = archive.stream;
    const scope = { name, direction, crc32: environment.crc32 };
    const page = await readShardPage(environment, archive, {
      start: start.type === 'position' ? { type: 'token', token: encodeTopicToken(scope, [start.position]) } : start,
      direction,
      limit,
      maxBytes,
      acceptCodecs: isProbe === true ? allCodecs : acceptCodecs,
    });
    // An empty page has skipped the records that a filter left out at the end.
    const { seq, boundSeq } = page.slices.length === 0 ? page.next : page.start;
    return { batches: page.slices.map(messageOf), start: { epoch, seq, boundSeq }, firstSeq, nextSeq, appliedLsn: 0 };
  };
}

/**
 * Finds the start of a `last` read in a filtered export by reading backward, because seqs do not count its rows.
 * Returns undefined for any other read.
 */
async function startsOfLastRows(
  source: PageSource,
  { start, direction }: ReadRequest,
): Promise<ShardPosition[] | undefined> {
  if (!source.isFiltered || start.type !== 'last' || start.count === 0) return undefined;
  const read = readerOf(source, allCodecs);
  let starts: ShardStart[] = shardIndexes(source.shardCount).map(() => ({ type: 'edge' }));
  for (let left = start.count; ;) {
    const limits = { limit: Math.min(left, readLimits.recordsMax), maxBytes: readLimits.bytesDefault };
    const { batches, positions, isAtEnd } = await readMergedPage(read, { starts, direction: 'backward', ...limits });
    starts = positions.map(at);
    left -= recordsOf(batches);
    if (left > 0 && !isAtEnd) continue;
    return inParallel(positions, { width: shardsAtOnce }, async ({ epoch, seq }, _, shard) =>
      direction === 'forward'
        ? { epoch, seq, boundSeq: 0 }
        : { epoch, seq: (await source.shard(shard)).stream.nextSeq, boundSeq: seq },
    );
  }
}

function messageOf(slice: PageSlice): BatchSliceMessage {
  const { firstSeq, appendTimeMs, codec, recordCount, uncompressedBytes, windowOffset, windowCount } = slice;
  const payload = asBuffer(slice.payload);
  const [records, compressed] = codec === Codec.none ? [payload, undefined] : [undefined, payload];
  const batch = { codec, recordCount, uncompressedBytes, records, compressed };
  return {
    firstSeq,
    appendTimeUnixMs: appendTimeMs,
    lsn: 0,
    batch,
    windowOffset,
    windowCount,
    producer: undefined,
    shard: 0,
  };
}

interface ArchivePage {
  readonly slices: readonly PageSlice[];
  readonly start: ReadPosition;
  readonly next: ReadPosition;
  readonly isAtEnd: boolean;
}

/**
 * Reads a page of one shard's archive. Starts, positions and slices are those of a live read (streams/read), whose code
 * it uses. A page is empty only at the end, however many records a filter left out.
 */
async function readShardPage(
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
