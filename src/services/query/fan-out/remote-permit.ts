/**
 * A query that reads the repository exchanges its permit for one of a separate pool, so that a slow bucket delays no
 * local query.
 */
import { setMaxListeners } from 'node:events';
import { linkAbort } from '../../../lib/async/abort.js';
import type { Semaphore } from '../../../lib/async/semaphore.js';

/** Runs `work`, and runs it again if admission control aborted it. `work` must send nothing that cannot be sent twice. */
export type Attempt = <Result>(work: (signal: AbortSignal) => Promise<Result>) => Promise<Result>;

export class RemotePermit {
  readonly #permits: Semaphore;
  readonly #signal: AbortSignal;
  readonly #onChange: () => void;
  #isRemote = false;
  #release: (() => void) | undefined;
  #stop: AbortController | undefined;

  constructor(permits: Semaphore, signal: AbortSignal, onChange: () => void) {
    this.#permits = permits;
    this.#signal = signal;
    this.#onChange = onChange;
  }

  /** If no remote permit is free, the query is aborted and waits for one. @param leave releases the query's local permit */
  change(leave: () => void): void {
    if (this.#isRemote || this.#stop?.signal.aborted !== false) return;
    this.#isRemote = true;
    this.#release = this.#permits.tryAcquire(1);
    leave();
    if (this.#release === undefined) this.#stop.abort();
  }

  /** @throws LogboomError QUEUE_FULL; the signal's reason; as `work` */
  async attempt<Result>(first: Attempt, work: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    try {
      return await first((signal) => this.#stoppable(signal, work));
    } catch (error) {
      if (!this.#isRemote || this.#release !== undefined) throw error;
    }
    this.#release = await this.#permits.acquire(1, this.#signal);
    this.#onChange();
    return work(this.#signal);
  }

  end(): void {
    this.#release?.();
  }

  async #stoppable<Result>(signal: AbortSignal, work: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    const stop = (this.#stop = new AbortController());
    setMaxListeners(0, stop.signal);
    const unlink = linkAbort(stop, signal);
    try {
      const result = await work(stop.signal);
      if (this.#isRemote && this.#release === undefined) stop.signal.throwIfAborted();
      return result;
    } finally {
      this.#stop = undefined;
      unlink();
    }
  }
}
