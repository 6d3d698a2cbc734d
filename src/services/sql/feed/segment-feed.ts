/** Reads the rows of one statement from the segments of this node's replicas, in the query pool. Other replicas may read shares. */
import { FairShare } from '../../../lib/async/fair-queue.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { ColdUsage } from '../../../lib/base/ports/segment-codec.js';
import { mib } from '../../../lib/base/units.js';
import {
  batchesPart,
  holdsShard,
  isRemoteAt,
  openShard,
  partsInOrder,
  readRowsTask,
  readSegment,
  remoteFileOf,
  type LocalShard,
  type PinnedShard,
  type PlannedPart,
  type QueryParts,
  type RowsInput,
  type RowsOutput,
  type SearchIndex,
  type SegmentPart,
  type ShardWalk,
} from '../../query/for-services.js';
import type { SeqRange } from '../../query/common/records.js';
import { recordsIn } from '../../query/for-any-thread.js';
import type { RowColumns } from '../../query/for-tasks.js';
import type { ChunkShare, FeedRequest, SharedReads, SharedScan } from './shared-reads.js';

export interface FeedChunk extends SeqRange {
  /** All rows that may match the filter, or undefined if batches must be read instead. */
  readonly rows?: readonly RowColumns[] | undefined;
}

/** A chunk for the first of some parts, and the lists of those that remain to be read. */
interface PartsRead {
  readonly chunk?: FeedChunk;
  readonly rest: readonly (readonly PlannedPart[])[];
  readonly isOfSegments: boolean;
}

/** The number of segments that the next chunk of groups may span. */
interface Stride {
  segments: number;
}

/** Tasks are short, because other queries wait behind them. */
const taskMs = 30;
/** Each task finds and sends its groups anew, so such tasks are longer. */
const groupingTaskMs = 100;
/** A segment of very short records is read in several chunks. */
const chunkRecordsMax = 2 ** 18;
/** The limits on a chunk's size as it is sent, and with its text decompressed. A larger chunk is read from its batches. */
const chunkBytesMax = { sent: 16 * mib, decoded: 64 * mib };
/**
 * A scan keeps a whole chunk, in the node and in the child, and DuckDB does not report when it drops one. Further scans
 * read batches, which keep little.
 */
const scansMax = 4;
/**
 * The prefetch limit for segments in the repository, whose reads mostly wait. Local files are limited to one chunk per
 * thread.
 */
const aheadMax = 8;
/**
 * A chunk of groups spans many local segments, because a task costs more than counting one by its summary. It is long
 * while segments need hardly any of their blocks, and is otherwise short, so that the threads share the work.
 */
const joinedSegments = { short: 16, long: 256 };
/** Such a chunk begins no further segment once it has this size. */
const joinedBytesMax = 4 * mib;

export class SegmentFeed {
  readonly #parts: QueryParts;
  readonly #index: SearchIndex;
  readonly #signal: AbortSignal;
  readonly #share = new FairShare();
  readonly #scans = new Semaphore(scansMax);
  readonly #usage: ColdUsage;
  readonly #shared: SharedReads | undefined;
  /** The number of chunks that this node has prefetched and not yet consumed. */
  #ahead = 0;

  constructor(
    parts: QueryParts,
    index: SearchIndex,
    signal: AbortSignal,
    usage: ColdUsage,
    shared: SharedReads | undefined,
  ) {
    this.#parts = parts;
    this.#index = index;
    this.#signal = signal;
    this.#usage = usage;
    this.#shared = shared;
  }

  /**
   * Yields chunks that cover the range in seq order. A chunk is read completely before it is yielded, so batches can
   * still replace it.
   */
  async *chunks(range: SeqRange, request: FeedRequest): AsyncGenerator<FeedChunk, void, void> {
    if (!holdsShard(this.#parts, request.shard)) return yield range;
    // A scan for groups is read to its end, so it needs no permit, and no prefetch is in vain.
    const isGrouped = request.wanted.reduction?.grouping !== undefined;
    const release = isGrouped ? (): void => {} : this.#scans.tryAcquire(1);
    if (release === undefined) return yield range;
    try {
      const local = await openShard(this.#parts, request.shard, this.#signal);
      const walk = { shard: local, index: this.#index, signal: this.#signal, usage: this.#usage };
      yield* this.#walk(range, walk, request, this.#shared?.scanOf(local, range, request));
    } finally {
      release();
    }
  }

  async *#walk(
    range: SeqRange,
    walk: ShardWalk,
    request: FeedRequest,
    shared: SharedScan | undefined,
  ): AsyncGenerator<FeedChunk, void, void> {
    const { threads } = this.#parts.configuration.query;
    const isGrouped = request.wanted.reduction?.grouping !== undefined;
    const parts = await partsInOrder(walk, range, { time: request.filter.time, needsText: request.wanted.line });
    const stride = { segments: joinedSegments.short };
    const plan = isGrouped
      ? joinedPartsOf([...parts], walk.shard, threads, stride, shared)
      : chunkPartsOf(parts, request);
    const ahead: (Promise<PartsRead> | ChunkShare)[] = [];
    const begin = (some: readonly PlannedPart[]): Promise<PartsRead> => {
      const early = this.#read(some, walk, request, stride);
      // A failed prefetch matters only if its chunk is requested.
      early.catch(() => {});
      this.#ahead += 1;
      return early;
    };
    try {
      let next = plan.next();
      for (let taken = 0; ahead.length > 0 || next.done !== true; taken += 1) {
        // A LIMIT may need only the first chunks, so the prefetch depth grows with the number consumed.
        for (; next.done !== true && (isGrouped || ahead.length <= taken); next = plan.next()) {
          const aheadHere = this.#aheadMaxFor(next.value[0] as PlannedPart, walk.shard);
          // The first of the parts that are under way is read here, so that this node does not stand idle.
          const share = ahead.length === 0 ? undefined : shared?.give(next.value, aheadHere);
          if (share === undefined && ahead.length > 0 && this.#ahead > aheadHere) break;
          ahead.push(share ?? begin(next.value));
        }
        const first = ahead.shift() as (typeof ahead)[number];
        if (first instanceof Promise) {
          this.#ahead -= 1;
          const { chunk, rest } = await (shared?.timed(first) ?? first);
          ahead.unshift(...rest.map(begin));
          if (chunk !== undefined) yield chunk;
        } else {
          const chunk = await first.take();
          yield* chunk === undefined ? this.#walk(first.range, walk, request, shared) : [chunk];
        }
      }
    } finally {
      for (const left of ahead) {
        if (left instanceof Promise) this.#ahead -= 1;
        else left.drop();
      }
    }
  }

  #aheadMaxFor({ fromSeq }: SeqRange, local: LocalShard): number {
    return isRemoteAt(local, fromSeq) ? aheadMax : Math.min(aheadMax, this.#parts.configuration.query.threads);
  }

  async #read(
    parts: readonly PlannedPart[],
    walk: ShardWalk,
    request: FeedRequest,
    stride: Stride,
  ): Promise<PartsRead> {
    const first = parts[0] as PlannedPart;
    const isOfSegments = first.type === 'segment';
    if (parts.length === 1) return { chunk: await this.#readPart(first, walk, request), rest: [], isOfSegments };
    // After a failure the list is halved, until the segment at fault is read alone and has its failure handled.
    const chunk = await this.#readJoined(parts as readonly SegmentPart[], request, stride).catch(() => undefined);
    const left = parts.filter(({ fromSeq }) => fromSeq >= (chunk?.toSeq ?? 0));
    const middle = Math.ceil(left.length / 2);
    const rest = [left.slice(0, middle), left.slice(middle)].filter((half) => half.length > 0);
    return chunk === undefined ? { rest, isOfSegments } : { chunk, rest, isOfSegments };
  }

  /** Returns the groups of the first few of the segments, or undefined if one of them cannot be read. */
  async #readJoined(
    parts: readonly SegmentPart[],
    request: FeedRequest,
    stride: Stride,
  ): Promise<FeedChunk | undefined> {
    const first = parts[0] as SegmentPart;
    if (!(await this.#isRetained(request.shard, first))) return undefined;
    const works = parts.map(({ segment, fromSeq, toSeq }) => ({ segment, range: { fromSeq, toSeq } }));
    let rows: RowColumns[] = [];
    let blocks: readonly number[] | undefined;
    let done = 0;
    for (let work = works[0]; work !== undefined; work = works[done]) {
      const output = await this.#runTask(request, { ...work, blocks, following: works.slice(done + 1) });
      if (output.type !== 'read') return undefined;
      rows = rows.concat(output.rows);
      if (isTooLarge(rows)) return undefined;
      blocks = output.left.length === 0 ? undefined : output.left;
      done += output.followed + Number(blocks === undefined);
      const isLight = output.blocksRead <= output.followed;
      stride.segments = isLight ? joinedSegments.long : joinedSegments.short;
      if (rowBytesOf(rows).sent > joinedBytesMax || (!isLight && done >= joinedSegments.short))
        works.length = done + Number(blocks !== undefined);
    }
    return { fromSeq: first.fromSeq, toSeq: (parts[done - 1] as SegmentPart).toSeq, rows };
  }

  #runTask(
    { shard, filter: { query, time }, wanted }: FeedRequest,
    work: Pick<RowsInput, 'segment' | 'range' | 'blocks' | 'fetched' | 'following'>,
  ): Promise<RowsOutput> {
    const input = {
      ...work,
      query,
      time,
      wanted,
      topic: shard.topic,
      budgetMs: wanted.reduction?.grouping ? groupingTaskMs : taskMs,
    };
    return this.#parts.workers.run(readRowsTask, input, [], this.#signal, this.#share);
  }

  async #readPart(part: PlannedPart, walk: ShardWalk, request: FeedRequest): Promise<FeedChunk> {
    const range = { fromSeq: part.fromSeq, toSeq: part.toSeq };
    if (part.type === 'skipped') return { ...range, rows: [] };
    // Only reading batches reports the records that retention has deleted.
    if (part.type === 'batches' || !(await this.#isRetained(request.shard, range))) return range;
    const { segment } = part;
    let rows: RowColumns[] = [];
    let blocks: readonly number[] | undefined;
    const outputs = readSegment(walk, segment, (fetched) =>
      this.#runTask(request, { segment, range, blocks, fetched }),
    );
    for await (const output of outputs) {
      rows = rows.concat(output.rows);
      if (isTooLarge(rows)) break;
      blocks = output.left;
      if (blocks.length === 0) return { ...range, rows };
    }
    return range;
  }

  async #isRetained(shard: PinnedShard, { fromSeq }: SeqRange): Promise<boolean> {
    if (!holdsShard(this.#parts, shard)) return false;
    return (await openShard(this.#parts, shard, this.#signal)).stream().firstSeq <= fromSeq;
  }
}

/** Yields one part for each chunk. */
function* chunkPartsOf(
  parts: Iterable<PlannedPart>,
  { filter, wanted, mayEndEarly }: FeedRequest,
): Generator<PlannedPart[], void, void> {
  // The first lines of a segment are spread over all of its blocks, but they are in few batches.
  let needsFirstLines = mayEndEarly && wanted.line && filter.query === '{}';
  for (const part of parts) {
    if (part.type !== 'segment') yield [part];
    else if (needsFirstLines) yield [batchesPart(part)];
    else {
      const length = Math.ceil(recordsIn(part) / chunkRecordsMax);
      const seqAt = (index: number): number => part.fromSeq + Math.floor((index * recordsIn(part)) / length);
      for (let at = 0; at < length; at += 1) yield [{ ...part, fromSeq: seqAt(at), toSeq: seqAt(at + 1) }];
    }
    needsFirstLines &&= part.type === 'skipped';
  }
}

/** Yields the parts for each chunk of groups: consecutive local segments, or any other part alone. */
function* joinedPartsOf(
  parts: readonly PlannedPart[],
  local: LocalShard,
  threads: number,
  stride: Readonly<Stride>,
  shared: SharedScan | undefined,
): Generator<PlannedPart[], void, void> {
  const lengthMax = parts.filter(({ type }) => type === 'segment').length / threads;
  const isLocal = (part: PlannedPart | undefined): boolean =>
    part?.type === 'segment' && remoteFileOf(local, part.segment, false) === undefined;
  for (let start = 0, end = 1; start < parts.length; start = end++) {
    const seqMax = (parts[start] as PlannedPart).fromSeq + (shared?.chunkRecordsMax ?? Infinity);
    const fits = (part: PlannedPart | undefined): boolean => isLocal(part) && (part as PlannedPart).toSeq <= seqMax;
    if (isLocal(parts[start])) while (end - start < Math.min(lengthMax, stride.segments) && fits(parts[end])) end += 1;
    yield parts.slice(start, end);
  }
}

/** Returns the number of records that the rows stand for. */
export function countOf(rows: readonly RowColumns[]): number {
  return rows.reduce((sum, { seqs }) => sum + seqs.length, groupedCountOf(rows));
}

export function groupedCountOf(rows: readonly RowColumns[]): number {
  let count = 0;
  for (const { weights = [] } of rows) for (let at = 0; at < weights.length; at += 1) count += weights[at] as number;
  return count;
}

export function isTooLarge(rows: readonly RowColumns[]): boolean {
  const { sent, decoded } = rowBytesOf(rows);
  return sent > chunkBytesMax.sent || decoded > chunkBytesMax.decoded;
}

export function rowBytesOf(rows: readonly RowColumns[]): typeof chunkBytesMax {
  const bytes = { sent: 0, decoded: 0 };
  for (const { seqs, times, appendTimes, lines, attributes, weights, inputs = [] } of rows) {
    const { texts, bounds, ends, beginnings } = attributes ?? {};
    const arrays = [seqs, times, appendTimes, lines?.bounds, texts, bounds, ends, beginnings, weights];
    for (const input of inputs) arrays.push(input.texts, input.bounds, input.ids);
    const plain = arrays.reduce((sum, array) => sum + (array?.byteLength ?? 0), 0);
    bytes.sent += plain + (lines?.stored.length ?? 0);
    bytes.decoded += plain + (lines?.size ?? 0);
  }
  return bytes;
}
