/**
 * Schedules the searches of one query's shards. Most are small, and a message to a worker costs more than they do. So
 * many begin at once, and their first tasks go to the workers together. A search that turns out to be large waits for one
 * of a few slots, which bound the query's memory.
 */
import { orAborted } from '../../../lib/async/abort.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { ScanInput } from '../scan/batch-scan.js';
import type { SegmentsInput } from '../scan/segment-search.js';
import type { BundledJob, BundledOutput } from '../scan/tasks.js';
import { bundleTask, mergeSourcesTask, scanTask, searchSegmentsTask } from '../shard/pool-tasks.js';

/** The number of one query's searches that may be large at once, and of all that have begun. */
export const shardsAtOnce = { large: 4, begun: 24 };

/** A small search has two tasks for its segments, one for its newest batches, and one that merges their results. */
const smallSearch = { tasks: 4, taskMs: 5, inputBytes: 256 * 1024 };

export interface ShardTurn {
  readonly workers: Workers;
  /** Waits until the search may be large. */
  readonly awaitSlot: () => Promise<void>;
}

interface Waiting extends BundledJob {
  readonly resolve: (output: BundledOutput | undefined) => void;
  readonly reject: (error: unknown) => void;
}

export class ShardSearches {
  readonly #workers: Workers;
  readonly #threads: number;
  readonly #signal: AbortSignal;
  readonly #slots = new Semaphore(shardsAtOnce.large);
  readonly #waiting = new Set<Waiting>();
  #bundles = 0;
  #isSendDue = false;

  constructor(workers: Workers, threads: number, signal: AbortSignal) {
    this.#workers = workers;
    this.#threads = threads;
    this.#signal = signal;
  }

  async run<Result>(signal: AbortSignal, search: (turn: ShardTurn) => Promise<Result>): Promise<Result> {
    let slot: Promise<() => void> | undefined;
    let tasksLeft = smallSearch.tasks;
    const awaitSlot = async (): Promise<void> => void (await (slot ??= this.#slots.acquire(1, signal)));
    const workers: Workers = {
      run: async (task, input, moved, stop = signal) => {
        if (slot === undefined && tasksLeft-- > 0 && isSmall({ name: task.name, input })) {
          const done = await this.#bundled({ name: task.name, input }, stop);
          if (done !== undefined && done.elapsedMs > smallSearch.taskMs) tasksLeft = 0;
          if (done !== undefined) return done.output as never;
        }
        await orAborted(awaitSlot(), stop);
        return this.#workers.run(task, input, moved, stop);
      },
    };
    try {
      return await search({ workers, awaitSlot });
    } finally {
      slot?.then((release) => release(), noSlot);
    }
  }

  /** Returns undefined if the task must run by itself. */
  async #bundled(job: BundledJob, signal: AbortSignal): Promise<BundledOutput | undefined> {
    let waiting: Waiting | undefined;
    const done = new Promise<BundledOutput | undefined>((resolve, reject) => {
      this.#waiting.add((waiting = { ...job, resolve, reject }));
    });
    this.#sendSoon();
    try {
      return await orAborted(done, signal);
    } finally {
      if (waiting !== undefined) this.#waiting.delete(waiting);
    }
  }

  /** Tasks gather until the end of this turn of the event loop, and for as long as every worker has a bundle. */
  #sendSoon(): void {
    if (this.#isSendDue || this.#waiting.size === 0 || this.#bundles === this.#threads) return;
    this.#isSendDue = true;
    setImmediate(() => {
      this.#isSendDue = false;
      const all = [...this.#waiting];
      this.#waiting.clear();
      for (let free = this.#threads - this.#bundles; free > 0 && all.length > 0; free -= 1)
        void this.#send(all.splice(0, Math.ceil(all.length / free)));
    });
  }

  async #send(bundle: readonly Waiting[]): Promise<void> {
    this.#bundles += 1;
    try {
      const jobs = bundle.map(({ name, input }) => ({ name, input }));
      const outputs = await this.#workers.run(bundleTask, jobs, [], this.#signal);
      bundle.forEach(({ resolve }, at) => resolve(outputs[at]));
    } catch (error) {
      for (const { reject } of bundle) reject(error);
    }
    this.#bundles -= 1;
    this.#sendSoon();
  }
}

/** The search has failed with the reason for which it got no slot. */
function noSlot(): void {}

function isSmall({ name, input }: BundledJob): boolean {
  if (name === searchSegmentsTask.name) return (input as SegmentsInput).fetched === undefined;
  if (name === scanTask.name) return (input as ScanInput).batches.payloads.length <= smallSearch.inputBytes;
  if (name !== mergeSourcesTask.name) return false;
  const { partials } = input as { readonly partials: readonly Uint8Array[] };
  return partials.reduce((sum, { length }) => sum + length, 0) <= smallSearch.inputBytes;
}
