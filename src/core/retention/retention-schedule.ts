/** The rounds of retention of all replicas of a node: one timer for all, and pauses by what there is to look at. */
import { Rounds } from '../../lib/async/rounds.js';
import { sleep } from '../../lib/base/ports/clock.js';
import type { Clock } from '../../lib/base/ports/clock.js';
import { streamsPerTurn, type RetentionTask } from './retention-task.js';

export class RetentionSchedule {
  readonly #clock: Clock;
  readonly #rounds: Rounds;
  readonly #tasks = new Set<RetentionTask>();

  constructor(clock: Clock, checkIntervalMs: number) {
    this.#clock = clock;
    this.#rounds = new Rounds(clock, checkIntervalMs, (signal) => this.#beginAll(signal));
  }

  /** Before tasks are added: their first round is after the first pause. */
  run(): void {
    this.#rounds.run();
  }

  stop(): Promise<void> {
    return this.#rounds.stop();
  }

  /** For so much longer some replica deletes nothing by age, because the clock has leapt. */
  get pausedMs(): number {
    return Math.max(0, ...Array.from(this.#tasks, (task) => task.pausedMs));
  }

  /** Answers what ends it. */
  add(task: RetentionTask): () => Promise<void> {
    this.#tasks.add(task);
    return () => {
      this.#tasks.delete(task);
      return task.stop();
    };
  }

  /** Not waited for: a group that cannot agree on anything holds up no other. */
  async #beginAll(signal: AbortSignal): Promise<void> {
    let streams = 0;
    for (const task of [...this.#tasks]) {
      streams += task.beginRound();
      if (streams < streamsPerTurn) continue;
      streams = 0;
      await sleep(this.#clock, 1, signal);
      if (signal.aborted) return;
    }
  }
}
