/** The work that one search has in progress. A job is a sequence of requests, which the user can stop and continue. */
import { ApiError, asApiError, backOff } from '../../lib/api.js';
import { Store } from '../../lib/store.js';

export interface Progress {
  /** The share of the records that is searched, from 0 to 1. */
  readonly share: number;
  /** The search is complete up to this time, in its direction. */
  readonly reachedMs: number | undefined;
}

export interface JobState {
  readonly activity: 'Searching' | 'Counting';
  readonly progress?: Progress | undefined;
  readonly isStopped: boolean;
  /** Why the last request failed. It is tried again unless the job is stopped. */
  readonly error?: ApiError | undefined;
}

export interface Job {
  /** The request may be aborted and repeated, so it must change nothing. */
  send<Answer>(request: (signal: AbortSignal) => Promise<Answer>): Promise<Answer>;
  report(progress: Progress | undefined): void;
}

/** The node's limits hold for each page, so the console sets its own for all pages together. */
export const limitExceeded = (limit: 'time' | 'series', message: string): ApiError =>
  new ApiError(0, { reason: 'QUERY_LIMIT_EXCEEDED', message, retryable: false, facts: { limit } });

/** The user cannot stop this job, so it begins no request after `limitMs`. It sends each request once. */
export function backgroundJob(signal: AbortSignal, limitMs = 60_000): Job {
  const endMs = performance.now() + limitMs;
  const message = `The query took over ${limitMs / 1000} seconds. Choose a shorter time range, or filter by a label.`;
  return {
    send: (request) => (performance.now() < endMs ? request(signal) : Promise.reject(limitExceeded('time', message))),
    report: () => {},
  };
}

/** After these errors, the same request would fail again. */
const permanentReasons = new Set([
  'INVALID_ARGUMENT',
  'PAGE_TOKEN_INVALID',
  'PERMISSION_DENIED',
  'QUERY_INVALID',
  'QUERY_LIMIT_EXCEEDED',
  'QUERY_NOT_SUPPORTED',
]);

class StoppableJob implements Job {
  readonly state: Store<JobState>;
  readonly #closed: AbortSignal;
  #stopping = new AbortController();
  #wake: (() => void) | undefined;

  constructor(activity: JobState['activity'], closed: AbortSignal) {
    this.state = new Store<JobState>({ activity, isStopped: false });
    this.#closed = closed;
    closed.addEventListener('abort', () => this.#wake?.());
  }

  async send<Answer>(request: (signal: AbortSignal) => Promise<Answer>): Promise<Answer> {
    let failures = 0;
    while (!this.#closed.aborted) {
      if (this.state.value.isStopped) {
        await new Promise<void>((resolve) => (this.#wake = resolve));
        continue;
      }
      const signal = AbortSignal.any([this.#closed, this.#stopping.signal]);
      try {
        const answer = await request(signal);
        signal.throwIfAborted();
        this.#update({ error: undefined });
        return answer;
      } catch (thrown) {
        if (signal.aborted) continue;
        const error = asApiError(thrown);
        // A job that has made progress stops instead of failing, so that the user can continue it.
        const canContinue = this.state.value.progress !== undefined && !permanentReasons.has(error.reason);
        if (!error.retryable && !canContinue) throw error;
        this.#update({ error, isStopped: !error.retryable });
        if (error.retryable) await backOff(++failures, signal);
      }
    }
    throw this.#closed.reason;
  }

  report(progress: Progress | undefined): void {
    this.#update({ progress });
  }

  /** Closes the request's connection, which cancels the node's work on it. */
  stop(): void {
    this.#update({ isStopped: true });
    this.#stopping.abort();
    this.#stopping = new AbortController();
  }

  resume(): void {
    this.#update({ isStopped: false, error: undefined });
    this.#wake?.();
  }

  #update(change: Partial<JobState>): void {
    this.state.set({ ...this.state.value, ...change });
  }
}

export class Jobs {
  /** The unfinished jobs, oldest first. */
  readonly states = new Store<readonly JobState[]>([]);
  readonly #jobs = new Set<StoppableJob>();

  async run<Result>(
    activity: JobState['activity'],
    signal: AbortSignal,
    work: (job: Job) => Promise<Result>,
  ): Promise<Result> {
    const job = new StoppableJob(activity, signal);
    const publish = (): void => this.states.set([...this.#jobs].map(({ state }) => state.value));
    job.state.subscribe(publish);
    this.#jobs.add(job);
    publish();
    try {
      return await work(job);
    } finally {
      this.#jobs.delete(job);
      publish();
    }
  }

  /** Jobs that begin later do run, so a user who has stopped a count can still scroll on. */
  stop(): void {
    for (const job of this.#jobs) job.stop();
  }

  resume(): void {
    for (const job of this.#jobs) job.resume();
  }
}
