/**
 * Walks a local shard for search and SQL: lists its segments, decides how each part is read, runs tasks on segments wherever they
 * are, and loads batches. The order is the caller's: SQL reads in seq order, and a search reads the most promising part first.
 */
import { orAborted } from '../../../lib/async/abort.js';
import {
  withRanges,
  type ColdUsage,
  type FetchedFile,
  type MissingRanges,
} from '../../../lib/base/ports/segment-codec.js';
import type { QueryBatch, SeqRange, TimeRange } from '../common/records.js';
import type { SearchSegment, SearchIndex } from '../common/segments.js';
import type { ArchivedFile, LocalShard } from '../common/shard-search.js';
import { touches } from '../common/spans.js';
import type { ScanFailure } from '../scan/segment-blocks.js';
import { batchesPart, shardPartsOf, type BatchesPart, type SegmentPart, type ShardPart } from './parts.js';

export interface ShardWalk {
  readonly shard: LocalShard;
  readonly index: SearchIndex;
  readonly signal: AbortSignal;
  readonly usage?: ColdUsage | undefined;
  /** The walk calls this before it fetches ranges from the repository. */
  readonly onRemote?: (() => void) | undefined;
}

export interface PartFilter {
  /** An undefined time range rules nothing out. */
  readonly time: TimeRange | undefined;
  /** If set, batches are read in place of the segments that have no text. */
  readonly needsText?: boolean;
}

/** A skipped part has no records in the time range. */
export type PlannedPart = SegmentPart | BatchesPart | (SeqRange & { readonly type: 'skipped' });

/** The stored bytes of the batches that are loaded at once. */
export const loadBytes = 2 ** 20;
const reservedBytesMin = 2 ** 20;

export const isRuledOut = (part: ShardPart, { time }: PartFilter): boolean =>
  time !== undefined && !touches(part, time);

/** Returns parts that cover the range in seq order. A bundle is opened only when the iteration reaches it. */
export async function partsInOrder(
  walk: ShardWalk,
  range: SeqRange,
  filter: PartFilter,
): Promise<Iterable<PlannedPart>> {
  function* planned(parts: Iterable<ShardPart>): Generator<PlannedPart, void, void> {
    for (const part of parts) {
      if (isRuledOut(part, filter)) yield { type: 'skipped', fromSeq: part.fromSeq, toSeq: part.toSeq };
      else if (part.type === 'bundle') yield* planned(part.open());
      else if (part.type === 'segment' && filter.needsText === true && !part.segment.hasText)
        yield batchesPart(part, part);
      else yield part;
    }
  }
  const listed = walk.index.segmentsOf(walk.shard.stream(), { range, time: filter.time });
  return planned(shardPartsOf(range, await orAborted(listed, walk.signal)));
}

/** Loads the first batches of a range that is not empty. @throws as `LocalShard.load` */
export const loadFirstBatches = ({ shard, signal, usage }: ShardWalk, range: SeqRange): Promise<QueryBatch[]> =>
  orAborted(shard.load(range, loadBytes, { signal, usage }), signal);

/** Returns the repository's copy of the segment, or undefined if there is none or the file was replaced. */
function archivedFileOf(shard: LocalShard, segment: SearchSegment): ArchivedFile | undefined {
  const file = segment.isSealed ? shard.archivedAt(segment.toSeq - 1) : undefined;
  return file?.path === segment.path ? file : undefined;
}

/** Returns the repository's copy if the segment is to be read from there: it has no local file, or the caller skips that file. */
export function remoteFileOf(shard: LocalShard, segment: SearchSegment, skipsLocal: boolean): ArchivedFile | undefined {
  const file = archivedFileOf(shard, segment);
  return skipsLocal || file?.isLocal === false ? file : undefined;
}

/**
 * Handles a local file that has failed a task, and discards it if it is unreadable. Returns the repository's copy, or undefined if
 * the caller must read batches instead.
 */
export function fallBackFromLocal(
  { shard, index }: ShardWalk,
  segment: SearchSegment,
  why: 'unreadable' | 'textless',
): ArchivedFile | undefined {
  if (why === 'unreadable') index.discard(segment);
  return archivedFileOf(shard, segment);
}

/**
 * Runs `task` on the segment and yields its result, repeatedly, until the caller leaves the loop. Between runs it fetches the
 * ranges that the task has reported missing. An unreadable local file is replaced by the repository's copy, which is repaired once.
 * The iteration ends only if the columns cannot be read or the segment was deleted; the caller then reads batches instead.
 *
 * @param skipsLocal whether to read the repository's copy even if there is a local file
 * @throws LogboomError REPOSITORY_UNAVAILABLE, DATA_CORRUPT; the signal's reason; as `task`
 */
export async function* readSegment<
  Result extends { readonly type: 'searched' | 'read'; readonly missing?: MissingRanges | undefined },
>(
  walk: ShardWalk,
  segment: SearchSegment,
  task: (fetched: FetchedFile | undefined) => Promise<Result | ScanFailure>,
  skipsLocal = false,
): AsyncGenerator<Result, void, void> {
  const { shard, signal, usage, onRemote } = walk;
  let remote = remoteFileOf(shard, segment, skipsLocal);
  let ranges: FetchedFile['ranges'] = [];
  let release: (() => void) | undefined;
  try {
    for (let isRepaired = false; ;) {
      const output = await task(remote && { path: remote.path, size: remote.fileBytes, ranges });
      if (output.type === 'textless') return;
      if (output.type !== 'unreadable') {
        if (output.type !== 'missing') yield output;
        if (remote === undefined || output.missing === undefined) continue;
        const { ranges: missing, isIndex } = output.missing;
        signal.throwIfAborted();
        onRemote?.();
        // Memory for the whole file is reserved before the first fetch, so no reader waits for memory while it holds some.
        release ??= await remote.reserve(Math.max(reservedBytesMin, remote.fileBytes), signal);
        ranges = withRanges(ranges, missing, await remote.ranges(missing, { isIndex, signal, usage }));
      } else if (remote === undefined) {
        remote = fallBackFromLocal(walk, segment, output.type);
        if (remote === undefined) return;
      } else {
        if (isRepaired) return;
        [isRepaired, ranges] = [true, []];
        await remote.repair(signal);
      }
    }
  } catch (error) {
    signal.throwIfAborted();
    if (remote === undefined || archivedFileOf(shard, segment) !== undefined) throw error;
  } finally {
    release?.();
  }
}
