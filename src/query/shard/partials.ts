/** The partial results of a search's tasks, merged by workers as they pile up. */
import type { Workers } from '../../platform/worker-pool.js';
import { mergeSamplesTask } from '../metrics/tasks.js';
import type { Subject } from '../scan/goal.js';
import { mergeSourcesTask } from '../scan/tasks.js';

const heldMax = 256;
const heldBytesMin = 1024 * 1024;

export class Partials {
  readonly #workers: Workers;
  readonly #subject: Subject;
  readonly #signal: AbortSignal;
  #held: Uint8Array[] = [];
  #heldBytes = 0;
  /** Twice the last merged result, so that a large one is not merged again for each small one. */
  #heldBytesMax = heldBytesMin;

  constructor(workers: Workers, subject: Subject, signal: AbortSignal) {
    this.#workers = workers;
    this.#subject = subject;
    this.#signal = signal;
  }

  async add(partial: Uint8Array): Promise<void> {
    this.#hold(partial);
    if (this.#held.length < heldMax && this.#heldBytes < this.#heldBytesMax) return;
    const merged = await this.merged();
    this.#heldBytesMax = Math.max(heldBytesMin, 2 * merged.length);
    this.#hold(merged);
  }

  /** Takes all that is held. */
  async merged(): Promise<Uint8Array> {
    const partials = this.#held;
    this.#held = [];
    this.#heldBytes = 0;
    const { search, limits } = this.#subject;
    if (partials.length <= 1 || search.type === 'hits') return partials[0] ?? new Uint8Array(0);
    if (search.type === 'sources') {
      return await this.#workers.run(mergeSourcesTask, { partials, limit: search.limit }, [], this.#signal);
    }
    const { query, leaf, steps } = search;
    return await this.#workers.run(mergeSamplesTask, { query, leaf, steps, limits, partials }, [], this.#signal);
  }

  #hold(partial: Uint8Array): void {
    if (partial.length === 0) return;
    this.#held.push(partial);
    this.#heldBytes += partial.length;
  }
}
