/** Walks a local shard for search and SQL: lists the parts of a range, runs tasks on segments wherever they are, and loads batches. */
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
import type { ScanFailure } from '../scan/segment-blocks.js';
import { partsAt, type ShardPart } from './parts.js';

export interface ShardWalk {
  readonly shard: LocalShard;
  readonly index: SearchIndex;
  readonly signal: AbortSignal;
  readonly usage?: ColdUsage | undefined;
  /** The walk calls this before it fetches ranges from the repository. */
  readonly onRemote?: (() => void) | undefined;
}

/** The stored bytes of the batches that are loaded at once. */
export const loadBytes = 2 ** 20;
const reservedBytesMin = 2 ** 20;

/** Returns parts that cover the range in seq order. */
export const partsInOrder = async (
  { shard, index, signal }: ShardWalk,
  range: SeqRange,
  time: TimeRange,
): Promise<Iterable<ShardPart>> => partsAt(range, await orAborted(index.segmentsOf(shard.stream()), signal), time);

/** Loads the first batches of a range that is not empty. @throws as `LocalShard.load` */
export const loadFirstBatches = ({ shard, signal, usage }: ShardWalk, range: SeqRange): Promise<QueryBatch[]> =>
  orAborted(shard.load(range, loadBytes, { signal, usage }), signal);

/** Returns the repository's copy of the segment, or undefined if there is none or an erasure has replaced the file. */
export function archivedFileOf(shard: LocalShard, segment: SearchSegment): ArchivedFile | undefined {
  const file = segment.ordinal === undefined ? undefined : shard.archivedAt(segment.toSeq - 1);
  return file?.path === segment.path ? file : undefined;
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
  { shard, index, signal, usage, onRemote }: ShardWalk,
  segment: SearchSegment,
  task: (fetched: FetchedFile | undefined) => Promise<Result | ScanFailure>,
  skipsLocal = false,
): AsyncGenerator<Result, void, void> {
  const archived = archivedFileOf(shard, segment);
  let remote = skipsLocal || archived?.isLocal === false ? archived : undefined;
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
        index.discard(segment);
        remote = archivedFileOf(shard, segment);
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
