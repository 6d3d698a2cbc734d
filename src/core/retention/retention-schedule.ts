/**
 * Starts the retention rounds of all replicas of a node from one timer, and yields to the event loop after every few
 * hundred streams.
 */
import { PeriodicTask } from '../../lib/async/periodic-task.js';
import { sleep, type Clock } from '../../lib/base/ports/clock.js';
import { streamsPerSlice, type RetentionTask } from './retention-task.js';

export class RetentionSchedule {
  readonly #clock: Clock;
  readonly #rounds: PeriodicTask;
  readonly #tasks = new Set<RetentionTask>();

  constructor(clock: Clock, checkIntervalMs: number) {
    this.#clock = clock;
    this.#rounds = new PeriodicTask(clock, checkIntervalMs, (signal) => this.#beginAll(signal));
  }

  /** Call before adding tasks, so that their first round comes after one interval. */
  run(): void {
    this.#rounds.run();
  }

  stop(): Promise<void> {
    return this.#rounds.stop();
  }

  get tasks(): readonly RetentionTask[] {
    return [...this.#tasks];
  }

  /** The longest remaining time for which a replica has paused retention by age, because the clock jumped. */
  get pausedMs(): number {
    return Math.max(0, ...Array.from(this.#tasks, (task) => task.pausedMs));
  }

  /** Returns a function that removes and stops the task. */
  add(task: RetentionTask): () => Promise<void> {
    this.#tasks.add(task);
    return () => {
      this.#tasks.delete(task);
      return task.stop();
    };
  }

  /** The rounds are not awaited, so that a partition without a quorum blocks no other. */
  async #beginAll(signal: AbortSignal): Promise<void> {
    let streams = 0;
    for (const task of this.tasks) {
      streams += task.beginRound();
      if (streams < streamsPerSlice) continue;
      streams = 0;
      await sleep(this.#clock, 1, signal);
      if (signal.aborted) return;
    }
  }
}
