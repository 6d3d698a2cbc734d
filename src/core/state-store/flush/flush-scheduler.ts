import { assert } from '../../../lib/base/assert.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import { untilNextRoundMs, type Clock, type Timer } from '../../../lib/base/ports/clock.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import type { Metrics } from '../../../lib/base/ports/metrics.js';
import type { Random } from '../../../lib/base/ports/random.js';
import {
  chooseFlushes,
  defaultFlushSchedulerOptions,
  drawShare,
  type FlushCandidate,
  type FlushSchedulerOptions,
  isSmall,
  SmallFlushes,
} from './flush-decision.js';
import { type FlushSchedulerMetrics, flushSchedulerMetrics } from '../common/metrics.js';
import type { StateStoreStats } from '../common/types.js';

/** The scheduler's view of a state store. The underlying store may be closed and reopened at any time. */
export interface FlushTarget {
  stats(): StateStoreStats;
  flush(): Promise<unknown>;
}

/**
 * `awaitCapacity` polls all stores at most this often, and otherwise only the caller's. It runs on every apply, so a full
 * poll each time would cost too much.
 */
const pollIntervalMs = 10;
/**
 * The poll interval while a flush is due or running. Polling is needed even without applies, because flushes that the
 * scheduler did not start also free memory.
 */
const busyIntervalMs = 250;
/** The longest poll interval when only age can trigger a flush. Such a flush is late by at most 15% of the age limit. */
const idleIntervalMsMax = 1000;
/** How long the scheduler skips a store after a failed flush. */
const restMs = 1000;

interface Entry {
  readonly target: FlushTarget;
  flushing: Promise<void> | undefined;
  demand: number | undefined;
  restsUntilMs: number;
  readonly smallFlushes: SmallFlushes;
  /** The store's state at the last poll. It is updated in place, because polls can be as frequent as applies. */
  readonly candidate: { -readonly [Field in keyof FlushCandidate]: FlushCandidate[Field] };
}

/**
 * One budget of unflushed bytes for all state stores of a node, so that memory does not grow with the number of
 * partitions. Decides by {@link chooseFlushes}; at most one flush runs per store, and `concurrentMax` per node.
 */
export class FlushScheduler {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #metrics: FlushSchedulerMetrics;
  readonly #options: FlushSchedulerOptions;
  readonly #entries = new Map<PartitionId, Entry>();
  /** The `candidate` of each entry. */
  #candidates: FlushCandidate[] = [];
  #demands = 0;
  #timer: Timer | undefined;
  #polledAtMs = Number.NEGATIVE_INFINITY;
  /** The unflushed bytes of all stores, as of the last poll. */
  #dirtyBytes = 0;
  #waiters: (() => void)[] = [];
  #stopped = false;
  /**
   * The rate limit is turned off while disk space is low, because deleted data and WAL segments are freed only after a
   * flush.
   */
  rationsSmallFlushes = true;

  constructor(
    environment: { clock: Clock; random: Random; logger: Logger; metrics: Metrics },
    options: Partial<FlushSchedulerOptions> = {},
  ) {
    this.#clock = environment.clock;
    this.#random = environment.random;
    this.#logger = environment.logger;
    this.#metrics = flushSchedulerMetrics(environment.metrics);
    this.#options = { ...defaultFlushSchedulerOptions, ...options };
    const { budgetBytes, hardLimitBytes } = this.#options;
    assert(
      hardLimitBytes > budgetBytes,
      () => `applies wait at ${hardLimitBytes} unflushed bytes, flushes start at ${budgetBytes}`,
    );
  }

  add(id: PartitionId, target: FlushTarget): void {
    assert(!this.#entries.has(id), () => `partition ${id} was added already`);
    const candidate = {
      id,
      dirtyBytes: 0,
      dirtySinceMs: undefined,
      flushingBytes: undefined,
      demand: undefined,
      resting: false,
      share: drawShare(this.#random),
      smallFromMs: Number.NEGATIVE_INFINITY,
    };
    const smallFlushes = new SmallFlushes();
    this.#entries.set(id, { target, flushing: undefined, demand: undefined, restsUntilMs: 0, smallFlushes, candidate });
    this.#candidates.push(candidate);
  }

  remove(id: PartitionId): void {
    this.#entries.delete(id);
    this.#candidates = this.#candidates.filter((candidate) => candidate.id !== id);
    this.#poll();
  }

  /** Polls the stores periodically until `stop`. */
  run(): void {
    if (this.#stopped) return;
    this.#poll();
    this.#timer = this.#clock.setTimer(untilNextRoundMs(this.#clock, this.#intervalMs), () => this.run());
  }

  get #intervalMs(): number {
    const isBusy =
      !this.#hasCapacity() ||
      this.#dirtyBytes > this.#options.budgetBytes ||
      this.#candidates.some(
        ({ flushingBytes, demand, resting }) => flushingBytes !== undefined || demand !== undefined || resting,
      );
    if (isBusy) return busyIntervalMs;
    return Math.min(idleIntervalMsMax, Math.max(busyIntervalMs, this.#options.ageMs / 10));
  }

  /** Asks for a flush of a store, before those that are due for other reasons. */
  flushSoon(id: PartitionId): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    entry.demand ??= ++this.#demands;
    this.#poll();
  }

  /**
   * Returns a promise only if the node has too many unflushed bytes. It resolves when flushes have freed enough memory.
   *
   * @param id the store that is about to be written
   */
  awaitCapacity(id: PartitionId): Promise<void> | undefined {
    const startedMs = this.#clock.monotonicMs();
    if (startedMs - this.#polledAtMs >= pollIntervalMs) this.#poll();
    else {
      this.#pollStore(id);
      if (!this.#hasCapacity()) this.#poll();
    }
    return this.#hasCapacity() ? undefined : this.#awaitCapacity(startedMs);
  }

  async #awaitCapacity(startedMs: number): Promise<void> {
    while (!this.#hasCapacity()) await new Promise<void>((resolve) => this.#waiters.push(resolve));
    this.#metrics.writeStallSeconds.observe((this.#clock.monotonicMs() - startedMs) / 1000);
  }

  /** Starts no further flush, releases waiting applies, and waits for the running flushes. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#wakeWaiters();
    for (const { flushing } of this.#entries.values()) await flushing;
  }

  #hasCapacity(): boolean {
    return this.#stopped || this.#dirtyBytes <= this.#options.hardLimitBytes;
  }

  /** Refreshes one store's bytes between polls, because a replay can write far more in one interval than any client. */
  #pollStore(id: PartitionId): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    const { dirtyBytes } = entry.target.stats();
    this.#dirtyBytes += dirtyBytes - entry.candidate.dirtyBytes;
    entry.candidate.dirtyBytes = dirtyBytes;
  }

  #poll(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#polledAtMs = nowMs;
    let dirtyBytes = 0;
    for (const entry of this.#entries.values()) {
      dirtyBytes += updateCandidate(entry, nowMs);
      if (!this.rationsSmallFlushes) entry.candidate.smallFromMs = Number.NEGATIVE_INFINITY;
    }
    this.#dirtyBytes = dirtyBytes;
    this.#metrics.dirtyBytes.set(this.#dirtyBytes);
    if (this.#hasCapacity()) this.#wakeWaiters();
    if (this.#stopped) return;
    for (const { id, reason } of chooseFlushes(this.#candidates, this.#options, nowMs)) {
      const entry = this.#entries.get(id);
      if (entry === undefined) continue;
      if (this.rationsSmallFlushes && reason === 'age' && isSmall(entry.candidate, this.#options))
        entry.candidate.smallFromMs = entry.smallFlushes.count(this.#options, nowMs);
      entry.demand = undefined;
      entry.flushing = this.#flush(id, entry);
      this.#metrics.started.add(1, { reason });
    }
  }

  async #flush(id: PartitionId, entry: Entry): Promise<void> {
    try {
      await entry.target.flush();
    } catch (error) {
      // The store's owner closes and reopens it.
      entry.restsUntilMs = this.#clock.monotonicMs() + restMs;
      this.#logger.warn('a scheduled flush failed', { partition: id, error: String(error) });
    }
    entry.flushing = undefined;
    entry.candidate.share = drawShare(this.#random);
    this.#poll();
  }

  #wakeWaiters(): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const resolve of waiters) resolve();
  }
}

/** Returns the store's unflushed bytes. */
function updateCandidate(entry: Entry, nowMs: number): number {
  const { candidate } = entry;
  const { dirtyBytes, dirtySinceMs, flushingBytes } = entry.target.stats();
  // A clean store has satisfied any flush request.
  if (dirtyBytes === 0) entry.demand = undefined;
  candidate.dirtyBytes = dirtyBytes;
  candidate.dirtySinceMs = dirtySinceMs;
  candidate.flushingBytes = entry.flushing !== undefined || flushingBytes > 0 ? flushingBytes : undefined;
  candidate.demand = entry.demand;
  candidate.resting = nowMs < entry.restsUntilMs;
  return dirtyBytes;
}
