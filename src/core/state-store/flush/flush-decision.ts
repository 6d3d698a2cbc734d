/**
 * Decides which state store flushes next. The decision is a pure function, so it can be tested without clocks and
 * disks.
 */
import type { PartitionId } from '../../../lib/base/ids.js';
import type { Random } from '../../../lib/base/ports/random.js';
import { mib } from '../../../lib/base/units.js';

export interface FlushSchedulerOptions {
  /** The unflushed bytes of all stores together, above which the fullest one is flushed. */
  readonly budgetBytes: number;
  /**
   * The unflushed bytes of one store at which it is flushed, at the latest. LevelDB syncs them all at once, which
   * delays the WAL's commit groups; see docs/internals/performance.md.
   */
  readonly storeBytes: number;
  /**
   * The age of the oldest unflushed write at which a store is flushed at the latest; see {@link SmallFlushes} for the
   * exception.
   */
  readonly ageMs: number;
  /**
   * The limit on concurrent flushes per node. Each holds a pool thread, and LevelDB runs all of them on one thread
   * anyway.
   */
  readonly concurrentMax: number;
  /** The unflushed bytes of all stores together, above which applies wait. */
  readonly hardLimitBytes: number;
}

export const defaultFlushSchedulerOptions: FlushSchedulerOptions = {
  budgetBytes: 96 * mib,
  storeBytes: 8 * mib,
  ageMs: 10_000,
  concurrentMax: 2,
  hardLimitBytes: 192 * mib,
};

export interface FlushCandidate {
  readonly id: PartitionId;
  /** Unflushed bytes, including those of a running or requested flush. */
  readonly dirtyBytes: number;
  readonly dirtySinceMs: number | undefined;
  /** Bytes that the running or requested flush will make durable; undefined when there is no such flush. */
  readonly flushingBytes: number | undefined;
  /** The sequence number of the explicit flush request; undefined when there is none. */
  readonly demand: number | undefined;
  /** A flush failed not long ago; the store is being reopened. */
  readonly resting: boolean;
  /** The fraction of `storeBytes` and `ageMs` at which this store is flushed; see {@link drawShare}. */
  readonly share: number;
  /** Before this time, age alone does not trigger a small flush. */
  readonly smallFromMs: number;
}

/** A flush is small if it is below this fraction of `storeBytes`. */
const smallShare = 1 / 32;
/** The burst size: the number of consecutive small flushes that are allowed after some hours without any. */
const smallFlushesMax = 60;
/** The interval between rate-limited small flushes, in multiples of `ageMs`. That is six minutes by default. */
const smallFlushEveryAges = 36;

export const isSmall = (
  { dirtyBytes }: { readonly dirtyBytes: number },
  { storeBytes }: FlushSchedulerOptions,
): boolean => dirtyBytes < smallShare * storeBytes;

/**
 * Rate-limits one store's small flushes by age. Each flush leaves a table file, and LevelDB never merges tables with
 * ascending keys, so a record every few seconds would create thousands of files per day. A burst of 60 flushes is
 * allowed, so that a rarely used partition can quiesce soon. After that, there is one every six minutes by default.
 */
export class SmallFlushes {
  #paidUntilMs = Number.NEGATIVE_INFINITY;

  /** Counts a small flush. Returns the earliest time for the next one. */
  count({ ageMs }: FlushSchedulerOptions, nowMs: number): number {
    const everyMs = smallFlushEveryAges * ageMs;
    this.#paidUntilMs = Math.max(this.#paidUntilMs, nowMs) + everyMs;
    return this.#paidUntilMs - (smallFlushesMax - 1) * everyMs;
  }
}

/**
 * Returns the jitter for the flush limits, uniform in (3/4, 1] and drawn again after each flush. All replicas of a
 * partition apply the same entries, so without it they would flush at the same moment. Nothing commits while a majority
 * is syncing tables.
 */
export function drawShare(random: Random): number {
  return 1 - random.nextUint32() / 2 ** 34;
}

/** The reasons are listed in order of precedence. */
export type FlushReason = 'demand' | 'bytes' | 'budget' | 'age';

export interface ChosenFlush {
  readonly id: PartitionId;
  readonly reason: FlushReason;
}

/**
 * Returns the flushes to start now, most urgent first: requested flushes, then stores above their own limit (fullest
 * first), then the fullest stores until the rest is within the budget, then stores past the age limit (oldest first).
 */
export function chooseFlushes(
  candidates: readonly FlushCandidate[],
  options: FlushSchedulerOptions,
  nowMs: number,
): ChosenFlush[] {
  // Fast path, taken on nearly every apply: nothing is due, so nothing needs sorting.
  if (!isAnyDue(candidates, options, nowMs)) return [];
  const inProgress = candidates.filter(({ flushingBytes }) => flushingBytes !== undefined).length;
  const eligible = candidates.filter(
    ({ dirtyBytes, flushingBytes, resting }) => dirtyBytes > 0 && flushingBytes === undefined && !resting,
  );
  const byBytes = eligible.toSorted((a, b) => b.dirtyBytes - a.dirtyBytes || a.id - b.id);
  const byAge = eligible.toSorted((a, b) => since(a) - since(b) || a.id - b.id);
  const byDemand = eligible
    .filter(({ demand }) => demand !== undefined)
    .toSorted((a, b) => (a.demand ?? 0) - (b.demand ?? 0));
  const chosen = new Map<PartitionId, FlushReason>();
  let excess = -options.budgetBytes;
  for (const { dirtyBytes, flushingBytes } of candidates) excess += dirtyBytes - (flushingBytes ?? 0);
  const choose = ({ id, dirtyBytes }: FlushCandidate, reason: FlushReason): void => {
    if (chosen.has(id)) return;
    chosen.set(id, reason);
    excess -= dirtyBytes;
  };
  for (const candidate of byDemand) choose(candidate, 'demand');
  for (const candidate of byBytes) if (isFull(candidate, options)) choose(candidate, 'bytes');
  for (const candidate of byBytes) if (excess > 0) choose(candidate, 'budget');
  for (const candidate of byAge) if (isOld(candidate, options, nowMs)) choose(candidate, 'age');
  return [...chosen].slice(0, Math.max(0, options.concurrentMax - inProgress)).map(([id, reason]) => ({ id, reason }));
}

/** Whether some store may be due for a flush, judged without comparing stores. */
function isAnyDue(candidates: readonly FlushCandidate[], options: FlushSchedulerOptions, nowMs: number): boolean {
  let dirtyBytes = 0;
  for (const candidate of candidates) {
    dirtyBytes += candidate.dirtyBytes;
    if (candidate.dirtyBytes === 0 || candidate.flushingBytes !== undefined || candidate.resting) continue;
    if (candidate.demand !== undefined || isFull(candidate, options) || isOld(candidate, options, nowMs)) return true;
  }
  return dirtyBytes > options.budgetBytes;
}

const isFull = ({ dirtyBytes, share }: FlushCandidate, { storeBytes }: FlushSchedulerOptions): boolean =>
  dirtyBytes >= share * storeBytes;

const isOld = (candidate: FlushCandidate, options: FlushSchedulerOptions, nowMs: number): boolean =>
  nowMs - since(candidate) >= candidate.share * options.ageMs &&
  (nowMs >= candidate.smallFromMs || !isSmall(candidate, options));

const since = ({ dirtySinceMs }: FlushCandidate): number => dirtySinceMs ?? Number.POSITIVE_INFINITY;
