/** Checks the free space at an interval, and reports it to the metrics and the log. */
import type { Environment } from '../lib/base/ports/environment.js';
import { PeriodicTask } from '../lib/async/periodic-task.js';
import type { DiskSpace } from '../core/disk-space/disk-space.js';
import { minuteMs } from '../lib/base/units.js';
import type { DiskForecast } from '../server/api/for-node.js';

export interface FreeSpaceMonitorOptions {
  readonly directory: string;
  readonly space: DiskSpace;
  readonly checkIntervalMs: number;
}

export class FreeSpaceMonitor {
  readonly #environment: Environment;
  readonly #options: FreeSpaceMonitorOptions;
  readonly #rounds: PeriodicTask;
  readonly #trend = new DiskTrend();
  #forecast: DiskForecast | undefined;

  constructor(environment: Environment, options: FreeSpaceMonitorOptions) {
    this.#environment = environment;
    this.#options = options;
    this.#rounds = new PeriodicTask(environment.clock, options.checkIntervalMs, () => this.check());
  }

  /** The forecast is undefined while the disk is not filling. */
  get forecast(): DiskForecast | undefined {
    return this.#forecast;
  }

  /** Resolves after the first check, and keeps checking until `stop`. */
  async run(): Promise<void> {
    await this.check();
    this.#rounds.run('later');
  }

  stop(): Promise<void> {
    return this.#rounds.stop();
  }

  async check(): Promise<void> {
    const { logger, metrics } = this.#environment;
    const { directory, space } = this.#options;
    const wasFull = space.isFull;
    let freeBytes: number;
    try {
      freeBytes = await space.check();
    } catch (error) {
      logger.warn('the free space of the disk is unknown', { directory, error });
      return;
    }
    metrics.gauge('logboom_disk_free_bytes', 'Free bytes of the file system of the data directory.').set(freeBytes);
    this.#followTrend(freeBytes);
    metrics
      .gauge('logboom_disk_full', '1 while appends are rejected because free space is below the low-water mark.')
      .set(space.isFull ? 1 : 0);
    if (space.isFull === wasFull) return;
    const fields = { directory, freeBytes, lowWaterMarkBytes: space.floors.appends };
    if (space.isFull)
      logger.warn('the disk has reached its low-water mark: appends are refused until there is space', fields);
    else logger.info('the disk has space again: appends are accepted', fields);
  }

  #followTrend(freeBytes: number): void {
    const { clock, metrics } = this.#environment;
    this.#trend.add(clock.monotonicMs(), freeBytes);
    this.#forecast = this.#trend.forecast(this.#options.space.floors.appends);
    metrics
      .gauge(
        'logboom_disk_full_in_seconds',
        'Time until appends are rejected, at the trend of the free disk space; +Inf while the disk is not filling.',
      )
      .set((this.#forecast?.fullInMs ?? Number.POSITIVE_INFINITY) / 1000);
  }
}

const pointMs = 5000;
/** The longest window must come first. */
const windowsMs = [128 * minuteMs, 32 * minuteMs, 8 * minuteMs, 2 * minuteMs] as const;
const partCount = 4;
/** A short window may lie on one slope of a sawtooth, so it counts only at a level that was not reached within this time. */
const recallMs = 60 * minuteMs;
/** A slower trend is noise, or nobody's concern yet. */
const horizonMs = 365 * 24 * 60 * minuteMs;

interface Point {
  readonly atMs: number;
  freeBytes: number;
}

/**
 * Forecasts when a disk will be full, from its free space over the last two hours.
 *
 * Free space does not fall evenly: a new WAL segment or a copied file is a step, and sealing, trimming and compaction make a
 * sawtooth. So a window is cut into four parts, and the disk is filling only if the lowest point of each is below that of the one
 * before. A step lowers one of them, and the low points of a sawtooth stay level.
 */
export class DiskTrend {
  readonly #points: Point[] = [];
  #last: Point | undefined;

  /** @param atMs a time of the monotonic clock */
  add(atMs: number, freeBytes: number): void {
    this.#last = { atMs, freeBytes };
    const newest = this.#points.at(-1);
    if (newest !== undefined && atMs - newest.atMs < pointMs) newest.freeBytes = Math.min(newest.freeBytes, freeBytes);
    else this.#points.push({ atMs, freeBytes });
    while ((this.#points[1]?.atMs ?? atMs) < atMs - windowsMs[0]) this.#points.shift();
  }

  /** Returns undefined while the disk is not filling. @param fullAtBytes the free space at which it counts as full */
  forecast(fullAtBytes: number): DiskForecast | undefined {
    if (this.#last === undefined) return undefined;
    let rate = 0;
    let observedMs = 0;
    for (const windowMs of windowsMs) {
      const found = this.#bytesPerMs(this.#last, windowMs);
      // A longer window is steadier, but late to show a sender whose rate has just jumped.
      if (found > 1.5 * rate) [rate, observedMs] = [found, windowMs];
    }
    const fullInMs = Math.max(0, this.#last.freeBytes - fullAtBytes) / rate;
    if (rate === 0 || fullInMs > horizonMs) return undefined;
    return { fillBytesPerSecond: Math.ceil(rate * 1000), fullInMs: Math.round(fullInMs), observedMs };
  }

  /** Returns 0 unless the disk has been filling throughout the window. */
  #bytesPerMs(last: Point, windowMs: number): number {
    const startMs = last.atMs - windowMs;
    if ((this.#points[0]?.atMs ?? last.atMs) > startMs) return 0;
    const partMs = windowMs / partCount;
    const lows = Array.from({ length: partCount }, (_, part) =>
      this.#lowestIn(startMs + part * partMs, startMs + (part + 1) * partMs),
    );
    const drops = lows.slice(1).map((low, part) => (lows[part] ?? 0) - low);
    if (!drops.every((drop) => drop > 0 && Number.isFinite(drop))) return 0;
    // Space has been freed since the window began.
    if (last.freeBytes >= (lows[0] ?? 0)) return 0;
    if (Math.min(...lows) >= this.#lowestIn(last.atMs - recallMs, startMs)) return 0;
    return (drops.toSorted((left, right) => left - right)[1] ?? 0) / partMs;
  }

  #lowestIn(afterMs: number, untilMs: number): number {
    let lowest = Number.POSITIVE_INFINITY;
    for (const { atMs, freeBytes } of this.#points) {
      if (atMs > afterMs && atMs <= untilMs) lowest = Math.min(lowest, freeBytes);
    }
    return lowest;
  }
}
