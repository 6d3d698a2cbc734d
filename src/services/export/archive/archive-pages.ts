/** Builds the pages of ReadArchive, with the code that merges shards and makes tokens for ReadTopic. */
import { shardsAtOnce, shardIndexes } from '../../../server/api/topic-reads/each-shard.js';
import { readMergedPage } from '../../../server/api/topic-reads/merged-page.js';
import {
  recordsOf,
  type ReadShard,
  type ShardPosition,
  type ShardStart,
} from '../../../server/api/topic-reads/shard-queue.js';
import { refuseFieldsOfOneShard } from '../../../server/api/topic-reads/topic-reads.js';
import { shardStarts } from '../../../server/api/topic-reads/topic-start.js';
import { encodeTopicToken, isOfSeveralShards } from '../../../server/api/topic-reads/topic-token.js';
import type { ReadRequest } from '../../../server/api/wire/requests.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { shardIndexOf } from '../../../lib/base/shards.js';
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import type { BatchSliceMessage } from '../../../lib/proto/hot-messages.js';
import type { ResponseOf } from '../../../lib/proto/methods.js';
import {
  encodePageToken,
  pageBytes,
  pageLimit,
  readLimits,
  type PageSlice,
  type ReadStart,
} from '../../../core/streams/index.js';
import type { ShardArchive } from './shard-archive.js';
import { readShardPage } from './shard-page.js';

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
