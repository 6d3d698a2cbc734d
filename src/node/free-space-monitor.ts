/** Checks the free space at an interval, and reports it to the metrics and the log. */
import type { Environment } from '../lib/base/ports/environment.js';
import { PeriodicTask } from '../lib/async/periodic-task.js';
import type { DiskSpace } from '../core/disk-space/disk-space.js';
import type { DiskForecast } from '../server/api/for-node.js';
import { DiskTrend } from './disk-trend.js';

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
