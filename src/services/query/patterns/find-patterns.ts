/**
 * Implements FindPatterns, with the same admission, time limit and permissions as a query. Only workers decode the
 * lines; this thread handles bytes.
 */
import { orAborted } from '../../../lib/async/abort.js';
import { floorDivide, greatest, least } from '../../../lib/base/bigints.js';
import type { TaskName } from '../../../lib/platform/worker-pool.js';
import type { FindPatternsRequest } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { ServiceMethods } from '../../../server/api/index.js';
import { limitExceeded } from '../common/errors.js';
import { isLokiMode } from '../common/modes.js';
import type { QueryParts } from '../common/parts.js';
import { allTime, type TimeRange } from '../common/records.js';
import type { QueryRuns } from '../fan-out/fan-out.js';
import { parseInWorker } from '../fan-out/plan.js';
import { withProgress } from '../fan-out/progress.js';
import type { QueryRun } from '../fan-out/query-run.js';
import { invalidField, timeOf } from '../fan-out/requests.js';
import type * as folding from './fold-task.js';
import { outermostNanos, readCells, type ReadUsage, type PatternSource } from './reading.js';
import { planOf } from './sampling.js';
import { lengthMsOf, msToNanos, usualStepMs, widened } from './steps.js';

const foldTask: TaskName<typeof folding.foldTask> = { name: 'fold-patterns' };

/** A sample has a slice for each step, and each slice costs searches. */
const stepsMax = { sampled: 120, whole: 1000 };
const heldBytesMin = 16 * 2 ** 20;

export function findPatterns(parts: QueryParts, runs: QueryRuns): ServiceMethods<'QueryService'>['findPatterns'] {
  return (request, sink, context) =>
    runs.run(request, context, async (run) => {
      const { signal } = run.context;
      const write: typeof sink.write = (message) => orAborted(sink.write(message), signal);
      const { messages, summary, shards } = await withProgress(
        { clock: parts.environment.clock, signal },
        () => write({ stats: run.stats, done: false }),
        () => run.attempt(() => computePatterns(parts, run, request)),
      );
      for (const message of messages) await write(Buffer.from(message.buffer, message.byteOffset, message.length));
      await write({ stats: { ...run.stats, shards }, done: true, summary, gaps: run.gaps });
    });
}

async function computePatterns(
  parts: QueryParts,
  run: QueryRun,
  request: FindPatternsRequest,
): Promise<folding.Folded & { readonly shards: number }> {
  const { query } = request;
  const limits = parts.configuration.query;
  if (request.each && request.compareMs > 0) throw invalidField('each', 'cannot be used in a comparison');
  const asked = timeOf(request);
  const parsed = await parseInWorker(run.permit, query, run.context.signal);
  if (parsed.type !== 'log') throw invalidField('query', 'must be a log query, such as {app="web"} |= "error"');
  const listing = await run.listShards(parts, { ...request, text: query, query: parsed });
  const shards = listing.shards.filter(({ firstSeq, nextSeq }) => nextSeq > firstSeq);
  const source = { run, limits, query, shards };

  // The end is exclusive, and records of this millisecond may be there already.
  const nowNanos = msToNanos(Math.floor(parts.environment.clock.wallMs()) + 1);
  const ranges =
    request.compareMs > 0
      ? await comparedRanges(source, asked, nowNanos, request.compareMs)
      : { range: await boundedRange(source, asked, nowNanos) };
  const input = await readWithinLimits(source, ranges, request);
  const options = { each: request.each, byLevel: request.byLevel, needsByte: isLokiMode(query) };
  const folded = await run.permit.workers.run(foldTask, { ...input, ...options }, [], run.context.signal);
  return { ...folded, shards: shards.length };
}

interface Ranges {
  readonly range: TimeRange;
  readonly before?: TimeRange;
}

const floorTo = (nanos: bigint, unit: bigint): bigint => floorDivide(nanos, unit) * unit;

/**
 * Replaces a missing bound with the time of the oldest or newest record. A range that has only a start extends at least
 * to the present.
 */
async function boundedRange(source: PatternSource, asked: TimeRange, nowNanos: bigint): Promise<TimeRange> {
  let { startNanos, endNanos } = asked;
  const hasStart = startNanos > allTime.startNanos;
  if (endNanos === allTime.endNanos) {
    const lastNanos = (await outermostNanos(source, asked, 'backward')) ?? nowNanos;
    endNanos = least(allTime.endNanos - 1n, hasStart ? greatest(lastNanos + 1n, nowNanos) : lastNanos + 1n);
  }
  if (!hasStart)
    startNanos = greatest(
      startNanos,
      floorTo((await outermostNanos(source, asked, 'forward')) ?? endNanos, msToNanos(1000)),
    );
  return { startNanos, endNanos: greatest(startNanos, endNanos) };
}

/**
 * Chooses the two periods of a comparison. They exclude the future and the time before the first record, which would
 * make rates look too low.
 */
async function comparedRanges(
  source: PatternSource,
  asked: TimeRange,
  nowNanos: bigint,
  compareMs: number,
): Promise<Ranges> {
  const endNanos = least(asked.endNanos, nowNanos);
  const hasStart = asked.startNanos > allTime.startNanos;
  const startNanos = hasStart ? asked.startNanos : greatest(allTime.startNanos, endNanos - msToNanos(compareMs));
  const wanted = { startNanos: greatest(allTime.startNanos, startNanos - msToNanos(compareMs)), endNanos: startNanos };
  // The oldest record of all may be in the repository, so this looks for the nearest ones.
  const hasEarlier =
    (await outermostNanos(source, { ...allTime, endNanos: wanted.startNanos }, 'backward')) !== undefined;
  const range = { startNanos, endNanos: greatest(startNanos, endNanos) };
  if (hasEarlier) return { range, before: wanted };
  const firstNanos = await outermostNanos(source, { ...wanted, endNanos: range.endNanos }, 'forward');
  if (firstNanos === undefined) return { range, before: { startNanos, endNanos: startNanos } };
  if (hasStart || startNanos - firstNanos >= msToNanos(compareMs) / 4n)
    return { range, before: { startNanos: least(firstNanos, startNanos), endNanos: startNanos } };
  // The topics are too young for two such periods, and the caller has chosen no start. Each period gets half of the
  // available time.
  const middleNanos = greatest(firstNanos, floorTo((firstNanos + endNanos) / 2n, msToNanos(1000)));
  return { range: { startNanos: middleNanos, endNanos }, before: { startNanos: firstNanos, endNanos: middleNanos } };
}

/** Starts again with a smaller sample if the lines exceed the memory limit, as long and distinct lines can. */
async function readWithinLimits(
  source: PatternSource,
  ranges: Ranges,
  request: FindPatternsRequest,
): Promise<folding.PatternPeriods> {
  const { patternRecords, resultBytes } = source.limits;
  const { range, before } = ranges;
  const stepMs = request.stepMs || usualStepMs(lengthMsOf(range));
  for (let budget = patternRecords; ;) {
    const usage: ReadUsage = { bytesMax: Math.max(heldBytesMin, resultBytes), bytes: 0, records: 0 };
    const read = async (time: TimeRange, step: number, records: number): Promise<folding.PatternPeriod> => {
      const lengthMs = lengthMsOf(time);
      const sliceMs = widened(step, lengthMs, stepsMax.sampled);
      if (lengthMs === 0) return { cells: [], lengthMs, stepMs: step, isSampled: false };
      const { cells, isSampled } = await planOf(source, time, sliceMs, Math.max(1, records));
      if (isSampled && request.each) throw tooManyForEach(budget === patternRecords, source.limits);
      const found = await readCells(source, cells, range.startNanos, usage);
      return {
        cells: found,
        lengthMs,
        stepMs: isSampled ? sliceMs : widened(step, lengthMs, stepsMax.whole),
        isSampled,
      };
    };
    const now = await read(range, stepMs, before === undefined ? budget : Math.ceil(budget / 2));
    const earlier = before && (await read(before, usualStepMs(lengthMsOf(before)), budget - usage.records));
    if (usage.bytes <= usage.bytesMax)
      return { now, before: earlier, startUnixMs: Number(floorDivide(range.startNanos, msToNanos(1))) };
    if (budget === 1) throw limitExceeded('query.resultBytes', resultBytes, 'The records have too many labels', narrow);
    budget = Math.max(1, Math.floor(Math.min(budget, usage.records) / 2));
  }
}

const narrow = 'Narrow the time range or the query, or raise the setting.';

function tooManyForEach(isByCount: boolean, { patternRecords, resultBytes }: PatternSource['limits']): Error {
  const problem = 'There are too many records to list each';
  return isByCount
    ? limitExceeded('query.patternRecords', patternRecords, problem, narrow)
    : limitExceeded('query.resultBytes', resultBytes, problem, narrow);
}
