/**
 * The shard searches that FindPatterns makes: for the oldest and newest record, for counts over time, and for masked
 * hits.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import { QueryResponse } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { TaskName } from '../../../lib/platform/worker-pool.js';
import type { Direction } from '../../../core/streams/index.js';
import { inLokiMode, isLokiMode, withoutMode } from '../common/modes.js';
import { hitsIn, withinLimit } from '../common/masked-pages.js';
import { encodeHits } from '../common/messages.js';
import type { QueryParts } from '../common/parts.js';
import type { TimeRange } from '../common/records.js';
import type { HitKey, ShardResult } from '../common/shard-search.js';
import { shardsAtOnce } from '../fan-out/shard-searches.js';
import type { JointJob, QueryRun } from '../fan-out/query-run.js';
import type { PinnedShard } from '../fan-out/shards.js';
import { evaluateTask } from '../shard/pool-tasks.js';
import { joinedScans, type Cell } from './cells.js';
import type * as masking from './mask-task.js';
import { lengthMsOf, msToNanos } from './steps.js';

const maskTask: TaskName<typeof masking.maskTask> = { name: 'mask-hits' };
/** Pages are limited to this size, because those of many shards are in flight at once. */
const pageBytes = 4 * 2 ** 20;

export interface PatternSource {
  readonly run: QueryRun;
  readonly limits: QueryParts['configuration']['query'];
  readonly query: string;
  readonly shards: readonly PinnedShard[];
}

interface ReadSlice {
  /** The slice's end, counted as the `offsetsMs` of a page are. */
  readonly endMs: number;
  readonly count: number;
}

export interface ReadCell {
  readonly topic: string;
  readonly shard: number;
  /** The hits, as encoded `MaskedPage`s. */
  readonly pages: Uint8Array[];
  readonly records: number;
  /** The number of hits that each sampled hit represents. */
  readonly weight: number;
  /** The cells that were read together, if there are several. `weight` is then only their mean. */
  readonly slices?: readonly ReadSlice[];
}

/** Returns the time of the shards' oldest or newest record in the range, whether it matches the query or not. */
export async function outermostNanos(
  { run, shards }: PatternSource,
  time: TimeRange,
  direction: Direction,
): Promise<bigint | undefined> {
  let found: bigint | undefined;
  await run.searchTogether([
    {
      shards,
      search: () => ({ type: 'hits', query: '{}', time, direction, untilNanos: found, limit: 1, bytesMax: 1 }),
      take({ hits: [hit] }) {
        if (hit !== undefined && (found === undefined || hit.timeNanos < found === (direction === 'forward')))
          found = hit.timeNanos;
      },
    },
  ]);
  return found;
}

/** The counts of this many topics are decoded at once, on the main thread. */
const countedTogetherMax = 256;

/** Returns the number of hits by step and shard. The last step may be shorter than the others. */
export async function countsOf(source: PatternSource, range: TimeRange, stepMs: number): Promise<number[][]> {
  const { run, shards } = source;
  const whole = Number((range.endNanos - range.startNanos) / msToNanos(stepMs));
  const restMs = lengthMsOf(range) - whole * stepMs;
  const counts = Array.from({ length: whole + (restMs > 0 ? 1 : 0) }, () => shards.map(() => 0));
  // Topics of one shard are counted together, and told apart by their label, unless a stage may change that.
  const keepsTopic = !/\|\s*(?:label_format|drop|keep|#)/.test(source.query);
  const isOnly = ({ topic }: PinnedShard, rank: number): boolean =>
    shards[rank - 1]?.topic !== topic && shards[rank + 1]?.topic !== topic;
  const together = keepsTopic ? shards.filter(isOnly) : [];
  const sets = shards.filter((shard, rank) => !keepsTopic || !isOnly(shard, rank)).map((shard) => [shard]);
  while (together.length > 0) sets.push(together.splice(0, Math.min(countedTogetherMax, source.limits.series)));
  const ranks = new Map(shards.map((shard, rank) => [shard, rank]));
  const jobsOf = (first: number, count: number, windowMs: number, endNanos: bigint): JointJob[] =>
    sets.map((own) => {
      // The line break ends a comment. A line that a parser fails on is a hit, but would fail a metric query.
      const counted = `count_over_time(${withoutMode(source.query)}\n| drop __error__, __error_details__ [${windowMs}ms])`;
      const text = own.length > 1 ? `sum by (topic) (${counted})` : `sum(${counted})`;
      const query = isLokiMode(source.query) ? inLokiMode(text) : text;
      // A window includes its end and excludes its start.
      const steps = { firstNanos: endNanos - 1n, stepNanos: msToNanos(windowMs), count };
      const limits = { series: source.limits.series, resultBytes: source.limits.resultBytes };
      return {
        shards: own,
        search: () => ({ type: 'samples', query, leaf: 0, steps }),
        async take({ partial }) {
          if (partial.length === 0) return;
          const input = { query, steps, isInstant: false, limits, partials: [partial] };
          const { messages } = await run.permit.workers.run(evaluateTask, input, [], run.context.signal);
          for (const { labels, timesUnixMs, values } of QueryResponse.decode(Buffer.concat(messages)).series) {
            const shard = own.find(({ topic }) => topic === labels[0]?.value) ?? own[0];
            const rank = ranks.get(shard as PinnedShard) as number;
            timesUnixMs.forEach((timeMs, at) => {
              const step = Math.ceil((timeMs - Number(steps.firstNanos / 1_000_000n)) / windowMs);
              (counts[first + Math.max(0, step)] as number[])[rank] = values[at] as number;
            });
          }
        },
      };
    });
  await run.searchTogether([
    ...(whole > 0 ? jobsOf(0, whole, stepMs, range.startNanos + msToNanos(stepMs)) : []),
    ...(restMs > 0 ? jobsOf(whole, 1, restMs, range.endNanos) : []),
  ]);
  return counts;
}

/** The amount that has been read for one response, and its limit. */
export interface ReadUsage {
  readonly bytesMax: number;
  bytes: number;
  records: number;
}

/** Stops early once more than `bytesMax` has been read. */
export async function readCells(
  source: PatternSource,
  cells: readonly Cell[],
  originNanos: bigint,
  usage: ReadUsage,
): Promise<ReadCell[]> {
  const scanned = await scanCells(source, cells, originNanos, usage);
  const paged = scanned === undefined ? cells : cells.filter(({ scan }) => scan === undefined);
  const cursors = paged.map((cell) => new Cursor(source, cell, originNanos, usage));
  for (let open = cursors; open.length > 0 && usage.bytes <= usage.bytesMax;) {
    await source.run.searchTogether(open.map((cursor) => cursor.nextPage()));
    open = open.filter(({ hasMore }) => hasMore);
  }
  return [...(scanned ?? []), ...cursors.map((cursor) => cursor.result())];
}

/**
 * Reads the cells that have a `scan`. Returns undefined if they take too much memory, or if a node of release 0.2.0
 * serves one of the shards.
 */
async function scanCells(
  { run, query }: PatternSource,
  cells: readonly Cell[],
  originNanos: bigint,
  usage: ReadUsage,
): Promise<ReadCell[] | undefined> {
  const scans = joinedScans(cells).map((scan) => ({ ...scan, pages: [] as Uint8Array[] }));
  const cellCount = scans.reduce((sum, scan) => sum + scan.cells.length, 0);
  let { bytes, records } = usage;
  const jobs = scans.map(({ shard, cells: own, time, leftOut, pages }): JointJob => ({
    shards: [shard],
    search() {
      const bytesMax = Math.floor(usage.bytesMax * Math.max(1 / shardsAtOnce.large, own.length / cellCount));
      return { type: 'shapes', query, time, leftOut, originNanos, bytesMax };
    },
    take({ partial }) {
      pages.push(withinLimit(partial, usage.bytesMax - bytes));
      bytes += partial.length;
      records += hitsIn(partial);
    },
  }));
  try {
    await run.searchTogether(jobs);
  } catch (error) {
    run.context.signal.throwIfAborted();
    if (isLogboomError(error, 'INVALID_ARGUMENT')) return undefined;
    if (isLogboomError(error, 'QUERY_LIMIT_EXCEEDED') && error.facts['limit'] === 'max_bytes') return undefined;
    throw error;
  }
  Object.assign(usage, { bytes, records });
  return scans.map(({ shard, cells: own, pages }) => {
    if (own.length === 1) return readCellOf(own[0] as Cell, pages);
    const slices = own.map(({ scan, count = 0 }) => ({ endMs: Number(scan.time.endNanos - originNanos) / 1e6, count }));
    return { ...readCellOf({ shard, count: slices.reduce((sum, { count }) => sum + count, 0) }, pages), slices };
  });
}

function readCellOf({ shard, count }: Pick<Cell, 'shard' | 'count'>, pages: Uint8Array[]): ReadCell {
  const records = pages.reduce((sum, each) => sum + hitsIn(each), 0);
  const weight = count === undefined || records === 0 ? 1 : count / records;
  return { topic: shard.topic, shard: shard.index, pages, records, weight };
}

class Cursor {
  /** This is also false if the shard did not respond, which the run has recorded as a gap. */
  hasMore = true;
  readonly #source: PatternSource;
  readonly #cell: Cell;
  readonly #originNanos: bigint;
  readonly #usage: ReadUsage;
  readonly #pages: Uint8Array[] = [];
  #records = 0;
  #span = 0;
  #after: HitKey | undefined;
  #fromSeq: number;

  constructor(source: PatternSource, cell: Cell, originNanos: bigint, usage: ReadUsage) {
    this.#source = source;
    this.#cell = cell;
    this.#originNanos = originNanos;
    this.#usage = usage;
    this.#fromSeq = cell.shard.firstSeq;
  }

  nextPage(): JointJob {
    const { query, limits } = this.#source;
    const { shard, spans, quota } = this.#cell;
    const time = spans[this.#span] as TimeRange;
    const limit = Math.min(limits.hits, quota - this.#records);
    const bytesMax = Math.min(pageBytes, limits.resultBytes);
    this.hasMore = false;
    return {
      shards: [this.#after === undefined ? shard : { ...shard, firstSeq: this.#fromSeq }],
      search: () => ({ type: 'hits', query, time, direction: 'forward', after: this.#after, limit, bytesMax }),
      take: (result) => this.#take(result),
    };
  }

  result(): ReadCell {
    return readCellOf(this.#cell, this.#pages);
  }

  async #take({ hits, hasMore, restFromSeqs, trimmed }: ShardResult): Promise<void> {
    const { run } = this.#source;
    const { shard, spans, quota } = this.#cell;
    const usage = this.#usage;
    // Records deleted from the start of a shard before the first page are no gap: a query a moment later would not have
    // seen them either.
    for (const range of trimmed)
      if (this.#after !== undefined || range.fromSeq > shard.firstSeq) run.lose(shard, range);
    if (hits.length > 0 && usage.bytes <= usage.bytesMax) {
      const input = { hits: encodeHits(hits), originNanos: this.#originNanos };
      const page = await run.permit.workers.run(maskTask, input, [], run.context.signal);
      this.#pages.push(page);
      this.#records += hits.length;
      usage.bytes += page.length;
      usage.records += hits.length;
    }
    const last = hasMore ? hits.at(-1) : undefined;
    this.#after = last && { timeNanos: last.timeNanos, seq: last.seq };
    this.#fromSeq = restFromSeqs[0] as number;
    if (last === undefined) this.#span += 1;
    this.hasMore = this.#span < spans.length && this.#records < quota;
  }
}
