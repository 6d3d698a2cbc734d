/**
 * Tests that the snapshot repository still takes writes and honours put-if-absent, so that a fault shows before a snapshot
 * needs it. Such a repository stays in use: it still serves reads and installations.
 */
import type { GuardedObjectStore } from '../core/object-store/index.js';
import { repositoryProblemOf } from '../core/partition/index.js';
import { BackgroundJobs, SingleFlight } from '../lib/async/background-jobs.js';
import { PeriodicTask } from '../lib/async/periodic-task.js';
import type { Environment } from '../lib/base/ports/environment.js';

/** Writes cost more than reads, and leave versions behind in some buckets, so they are rare while they succeed. */
const pauseMs = { well: 300_000, failing: 20_000 };

type CheckEnvironment = Pick<Environment, 'clock' | 'logger'>;
type CheckedStore = Pick<GuardedObjectStore, 'probe'>;

export class WriteCheck {
  readonly #environment: CheckEnvironment;
  #rounds: PeriodicTask | undefined;
  readonly #jobs = new BackgroundJobs();
  readonly #checking = new SingleFlight(this.#jobs);
  #store: CheckedStore | undefined;
  #problem = '';

  constructor(environment: CheckEnvironment) {
    this.#environment = environment;
  }

  /** The error of the last write, or an empty string after a success. */
  get problem(): string {
    return this.#problem;
  }

  /** Checks now and then periodically. Later calls do nothing. */
  watch(store: CheckedStore): void {
    if (this.#rounds !== undefined) return;
    this.#store = store;
    const pause = (): number => (this.#problem === '' ? pauseMs.well : pauseMs.failing);
    this.#rounds = new PeriodicTask(this.#environment.clock, pause, () => this.check());
    this.#rounds.run();
  }

  /** Writes now, or joins the check in progress. */
  async check(): Promise<void> {
    const store = this.#store;
    if (store !== undefined) await this.#checking.run(() => this.#check(store, this.#jobs.signal));
  }

  async stop(): Promise<void> {
    await Promise.all([this.#jobs.stop(), this.#rounds?.stop()]);
  }

  async #check(store: CheckedStore, signal: AbortSignal): Promise<void> {
    const { logger } = this.#environment;
    try {
      await store.probe({ signal });
      if (this.#problem !== '') logger.info('the snapshot repository takes writes again');
      this.#problem = '';
    } catch (error) {
      if (signal.aborted) return;
      const problem = `a test write failed: ${repositoryProblemOf(error)}`;
      if (this.#problem === '') logger.warn('the snapshot repository cannot be written', { problem });
      this.#problem = problem;
    }
  }
}
