/** The lifecycle of work that runs in the background: its owner aborts it with one signal, and waits until it has ended. */

/** The jobs of one owner. The owner's components share this object, so none of them needs a method to stop. */
export class BackgroundJobs {
  readonly #stopping = new AbortController();
  readonly #running = new Set<Promise<unknown>>();
  /** The signal aborts when the owner stops. */
  readonly signal: AbortSignal = this.#stopping.signal;

  /** Makes `settled` and `stop` wait for the job. Its failure stays with the caller, who gets it from the result. */
  track<Result>(job: Promise<Result>): Promise<Result> {
    const tracked = job.finally(() => this.#running.delete(tracked));
    this.#running.add(tracked);
    return tracked;
  }

  /** Resolves when the jobs that began before the call have ended, also if they failed. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#running);
  }

  /** Aborts the signal, without waiting for the jobs. */
  abort(reason?: unknown): void {
    this.#stopping.abort(reason);
  }

  /** Aborts the signal, and resolves when no job runs any more, including those that an ending job has begun. */
  async stop(reason?: unknown): Promise<void> {
    this.abort(reason);
    while (this.#running.size > 0) await this.settled();
  }
}

/** A job of which at most one run is in flight. */
export class SingleFlight<Result = void> {
  readonly #jobs: BackgroundJobs | undefined;
  #running: Promise<Result> | undefined;

  /** @param jobs the lifecycle that waits for the runs, if any */
  constructor(jobs?: BackgroundJobs) {
    this.#jobs = jobs;
  }

  /** The run in flight. */
  get running(): Promise<Result> | undefined {
    return this.#running;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** Joins the run in flight, or else begins one with `work`. */
  run(work: () => Promise<Result>): Promise<Result> {
    if (this.#running !== undefined) return this.#running;
    const running = work().finally(() => (this.#running = undefined));
    this.#running = this.#jobs?.track(running) ?? running;
    return this.#running;
  }

  /**
   * Begins a run that no caller waits for, unless one is in flight. Its failure goes to `onError` before the next run can
   * begin, unless the owner has stopped.
   */
  start(this: SingleFlight, work: () => Promise<void>, onError: (error: unknown) => void): void {
    const report = (error: unknown): void => (this.#jobs?.signal.aborted === true ? undefined : onError(error));
    void this.run(() => work().catch(report));
  }
}
