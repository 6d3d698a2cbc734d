/** Logs the progress of replaying the write-ahead log at start: entries, rate and time left. */
import type { Environment } from '../lib/base/ports/environment.js';
import type { ReplayProgress } from '../core/partition/index.js';

export class ReplayReporter {
  readonly #environment: Environment;
  #startedMs: number | undefined;
  #last: ReplayProgress = { entriesDone: 0, entriesTotal: 0 };

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  /** The total number of entries to replay. */
  get entries(): number {
    return this.#last.entriesTotal;
  }

  report(progress: ReplayProgress): void {
    this.#last = progress;
    const { entriesDone, entriesTotal } = progress;
    if (entriesDone >= entriesTotal) return;
    const { clock, logger } = this.#environment;
    const nowMs = clock.monotonicMs();
    // The first report comes a second after the start; the rate counts from the first entry seen.
    this.#startedMs ??= nowMs - 1000;
    const entriesPerSecond = entriesDone / Math.max(0.001, (nowMs - this.#startedMs) / 1000);
    // The level is a warning, so that an operator sees why the node does not serve yet, even if only warnings are
    // shown.
    logger.warn('replaying the write-ahead log; the node serves when that is done', {
      entriesDone,
      entriesTotal,
      entriesPerSecond: Math.round(entriesPerSecond),
      secondsLeft: entriesPerSecond > 0 ? Math.ceil((entriesTotal - entriesDone) / entriesPerSecond) : undefined,
    });
  }

  finish(): void {
    if (this.#startedMs === undefined) return;
    const { clock, logger } = this.#environment;
    logger.info('write-ahead log replayed', {
      entries: this.#last.entriesTotal,
      seconds: Number(((clock.monotonicMs() - this.#startedMs) / 1000).toFixed(1)),
    });
  }
}
