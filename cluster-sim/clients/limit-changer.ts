/** Like an operator, turns the local limits of streams on, changes them, and turns them off again. */
import type { StreamPlan, TieringPlan } from '../plan.js';
import { Client, type ClientParts } from './client.js';

export class LimitChanger extends Client {
  readonly #streams: readonly StreamPlan[];
  readonly #plan: TieringPlan;
  #changes = 0;

  constructor(parts: ClientParts, streams: readonly StreamPlan[], plan: TieringPlan) {
    super(parts);
    this.#streams = streams;
    this.#plan = plan;
  }

  /** Each stream gets its first limits at once. */
  protected async work(): Promise<void> {
    const { changeEveryMs, limits } = this.#plan;
    const first = this.#streams[this.#changes];
    await this.sleep(first === undefined ? this.random.exponential(changeEveryMs) : 100);
    if (!this.isRunning) return;
    const stream = first ?? this.random.pick(this.#streams);
    const isOff = first === undefined && this.random.chance(0.3);
    const chosen = isOff ? { localAgeMs: 0, localBytes: 0 } : this.random.pick(limits);
    await this.callLeader(stream, (node) => node.setLocalLimits(stream, chosen));
    this.#changes += 1;
  }
}
