/**
 * Chooses the hits to read. If there are too many, each slice of time gets an equal share of the budget, and each shard
 * an equal share of that. A slice or shard with fewer hits than its share is read completely, so a busy shard or minute
 * does not crowd out the others.
 */
import type { TimeRange } from '../common/records.js';
import type { PinnedShard } from '../fan-out/shards.js';
import type { Cell, ShapeScan } from './cells.js';
import { countsOf, type PatternSource } from './reading.js';
import { lengthMsOf, msToNanos } from './steps.js';

/** A slice is sampled from at most this many shards, because each of them costs a search. */
const shardsOfSliceMax = 16;
/** A slice that inherits the shares of many empty ones is sliced again, so that its sample is not one contiguous run. */
const slicing = { usual: 60, least: 4, depthMax: 4 };
/**
 * A hit costs far more than a line that a scan omits. So while a cell has at most `factorMax` times its quota, all its
 * lines are scanned and some are omitted.
 */
const thinning = { factorMax: 64, quotaMin: 100 };
const goldenRatio = (Math.sqrt(5) - 1) / 2;

export interface SamplingPlan {
  readonly cells: readonly Cell[];
  readonly isSampled: boolean;
}

const sumOf = (numbers: readonly number[]): number => numbers.reduce((sum, each) => sum + each, 0);

export async function planOf(
  source: PatternSource,
  range: TimeRange,
  stepMs: number,
  budget: number,
): Promise<SamplingPlan> {
  const all = { spans: [range], quota: Infinity, scan: { time: range, leftOut: 0 } };
  const whole = { cells: source.shards.map((shard) => ({ shard, ...all })), isSampled: false };
  if (sumOf(source.shards.map(({ firstSeq, nextSeq }) => nextSeq - firstSeq)) <= budget) return whole;
  const counts = await countsOf(source, range, stepMs);
  if (sumOf(counts.map(sumOf)) <= budget) return whole;
  const runRecords = Math.ceil(budget / slicing.usual);
  return { cells: await cellsOf(source, { range, stepMs, counts, budget, runRecords, depth: 1 }), isSampled: true };
}

interface Slices {
  readonly range: TimeRange;
  readonly stepMs: number;
  /** The number of hits, indexed by slice and then by shard. */
  readonly counts: readonly (readonly number[])[];
  readonly budget: number;
  readonly runRecords: number;
  readonly depth: number;
}

async function cellsOf(
  source: PatternSource,
  { range, stepMs, counts, budget, runRecords, depth }: Slices,
): Promise<Cell[]> {
  const cells: Cell[] = [];
  const totals = counts.map(sumOf);
  for (const [index, quota] of fairShares(totals, budget).entries()) {
    if (quota === 0) continue;
    const startNanos = range.startNanos + BigInt(index) * msToNanos(stepMs);
    const slice = {
      startNanos,
      endNanos: index === counts.length - 1 ? range.endNanos : startNanos + msToNanos(stepMs),
    };
    const pieces = Math.min(lengthMsOf(slice), Math.floor(quota / runRecords));
    if (quota < (totals[index] as number) && pieces >= slicing.least && depth < slicing.depthMax) {
      const finer = { range: slice, stepMs: Math.ceil(lengthMsOf(slice) / pieces), budget: quota, runRecords };
      const finerCounts = await countsOf(source, slice, finer.stepMs);
      cells.push(...(await cellsOf(source, { ...finer, counts: finerCounts, depth: depth + 1 })));
    } else {
      const phase = ((index + 1) * goldenRatio) % 1;
      cells.push(...cellsOfSlice(source.shards, counts[index] as number[], slice, { quota, phase }));
    }
  }
  return cells;
}

/**
 * @param phase where in the slice the sample starts, from 0 to 1. It differs between slices; otherwise a line that is
 *   logged at every full minute would always be sampled.
 */
function cellsOfSlice(
  shards: readonly PinnedShard[],
  counts: readonly number[],
  { startNanos, endNanos }: TimeRange,
  { quota, phase }: { readonly quota: number; readonly phase: number },
): Cell[] {
  const standsFor = counts.filter((count) => count > 0).length > shardsOfSliceMax ? drawn(counts, phase) : counts;
  const available = counts.map((count, rank) => (standsFor[rank] === 0 ? 0 : count));
  const middle = startNanos + BigInt(Math.floor(Number(endNanos - startNanos) * phase));
  const around = [
    { startNanos: middle, endNanos },
    { startNanos, endNanos: middle },
  ];
  return fairShares(available, quota).flatMap((share, rank) => {
    if (share === 0) return [];
    const spans = share === counts[rank] ? [{ startNanos, endNanos }] : around;
    const scan = scanOf({ startNanos, endNanos }, share, counts[rank] as number);
    return [{ shard: shards[rank] as PinnedShard, spans, quota: share, scan, count: standsFor[rank] as number }];
  });
}

/** Aims a little below the quota, because the number of hits that a scan keeps is random. */
function scanOf(time: TimeRange, quota: number, count: number): ShapeScan | undefined {
  if (quota === count) return { time, leftOut: 0 };
  if (quota < thinning.quotaMin || count > thinning.factorMax * quota) return undefined;
  return { time, leftOut: 1 - (quota - 3 * Math.sqrt(quota)) / count };
}

/** Samples shards at even distances among all hits, and returns the number of hits that each shard then represents. */
function drawn(counts: readonly number[], phase: number): number[] {
  const distance = sumOf(counts) / shardsOfSliceMax;
  const drawsBelow = (hits: number): number => Math.ceil(hits / distance - phase);
  let passed = 0;
  return counts.map((count) => {
    passed += count;
    return (drawsBelow(passed) - drawsBelow(passed - count)) * distance;
  });
}

/** Divides the budget equally. No share exceeds the wanted amount, and every amount above 0 gets at least 1. */
function fairShares(wanted: readonly number[], budget: number): number[] {
  const shares = wanted.map(() => 0);
  const ascending = [...wanted.keys()].sort((a, b) => (wanted[a] as number) - (wanted[b] as number));
  let left = budget;
  for (const [done, index] of ascending.entries()) {
    const share = Math.min(wanted[index] as number, Math.max(1, Math.floor(left / (wanted.length - done))));
    shares[index] = share;
    left -= share;
  }
  return shares;
}
