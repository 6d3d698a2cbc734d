/** Watches the free space of the data directory: below the low-water mark appends are refused, until there is space. */
import type { Environment } from '../lib/base/ports/environment.js';
import { PeriodicTask } from '../lib/async/periodic-task.js';
import type { DiskForecast } from '../server/api/admin/cluster-service.js';
import type { AppendAdmission } from '../server/api/common/admission.js';
import { resumeMarkBytes } from '../server/cluster/common/partition-options.js';
import { DiskTrend } from './disk-trend.js';

export interface FreeSpaceMonitorOptions {
  readonly directory: string;
  /** With 0 the free space is only reported. */
  readonly lowWaterMarkBytes: number;
  readonly checkIntervalMs: number;
  readonly onChecked?: (space: { readonly freeBytes: number; readonly lowWaterMarkBytes: number }) => void;
}

export class FreeSpaceMonitor {
  readonly #environment: Environment;
  readonly #options: FreeSpaceMonitorOptions;
  readonly #admission: Pick<AppendAdmission, 'setDiskFull'>;
  readonly #rounds: PeriodicTask;
  readonly #trend = new DiskTrend();
  #forecast: DiskForecast | undefined;
  #freeBytes = 0;
  #full = false;

  constructor(
    environment: Environment,
    admission: Pick<AppendAdmission, 'setDiskFull'>,
    options: FreeSpaceMonitorOptions,
  ) {
    this.#environment = environment;
    this.#admission = admission;
    this.#options = options;
    this.#rounds = new PeriodicTask(environment.clock, options.checkIntervalMs, () => this.check());
  }

  get freeBytes(): number {
    return this.#freeBytes;
  }

  /** The forecast is undefined while the disk is not filling. */
  get forecast(): DiskForecast | undefined {
    return this.#forecast;
  }

  get isFull(): boolean {
    return this.#full;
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
    const { disk, logger, metrics } = this.#environment;
    const { directory, lowWaterMarkBytes } = this.#options;
    try {
      this.#freeBytes = await disk.freeBytes(directory);
    } catch (error) {
      logger.warn('the free space of the disk is unknown', { directory, error });
      return;
    }
    metrics
      .gauge('logboom_disk_free_bytes', 'Free bytes of the file system of the data directory.')
      .set(this.#freeBytes);
    this.#followTrend();
    this.#options.onChecked?.({ freeBytes: this.#freeBytes, lowWaterMarkBytes });
    const wasFull = this.#full;
    if (this.#freeBytes < lowWaterMarkBytes) this.#full = true;
    else if (this.#freeBytes >= resumeMarkBytes(lowWaterMarkBytes)) this.#full = false;
    if (this.#full) this.#admission.setDiskFull({ freeBytes: this.#freeBytes, lowWaterMarkBytes });
    metrics
      .gauge('logboom_disk_full', '1 while appends are rejected because free space is below the low-water mark.')
      .set(this.#full ? 1 : 0);
    if (this.#full === wasFull) return;
    const fields = { directory, freeBytes: this.#freeBytes, lowWaterMarkBytes };
    if (this.#full) {
      logger.warn('the disk has reached its low-water mark: appends are refused until there is space', fields);
    } else {
      this.#admission.setDiskFull(undefined);
      logger.info('the disk has space again: appends are accepted', fields);
    }
  }

  #followTrend(): void {
    const { clock, metrics } = this.#environment;
    this.#trend.add(clock.monotonicMs(), this.#freeBytes);
    this.#forecast = this.#trend.forecast(this.#options.lowWaterMarkBytes);
    metrics
      .gauge(
        'logboom_disk_full_in_seconds',
        'Time until appends are rejected, at the trend of the free disk space; +Inf while the disk is not filling.',
      )
      .set((this.#forecast?.fullInMs ?? Number.POSITIVE_INFINITY) / 1000);
  }
}
