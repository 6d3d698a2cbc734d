/**
 * Admission control: a fixed number of permits bounds the memory of queries. The size of a query is unknown before it
 * runs, so a queued query runs ahead without a permit, as long as all such queries together hold little memory. Most
 * small queries finish that way. The others are aborted, and restart when they get a permit.
 */
import { setMaxListeners } from 'node:events';
import { linkAbort, orAborted } from '../../../lib/async/abort.js';
import { FairShare } from '../../../lib/async/fair-queue.js';
import { Semaphore, type WaitingLimit } from '../../../lib/async/semaphore.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';

/** The resources of an admitted query, or of a shard search for another node. */
export interface QueryPermit {
  readonly share: FairShare;
  /** The pool, with its tasks charged to `share`. */
  readonly workers: Workers;
  /** Accounts for bytes that the query has received from sources other than `workers`. */
  readonly hold: (bytes: number) => void;
  readonly attempt: Attempt;
  /** The query calls this within `attempt` when it waits for the repository. */
  readonly onRemote: () => void;
}

/** @param leave releases the permit, or the queue position */
type LocalWork<Result> = (permit: Omit<QueryPermit, 'onRemote'>, leave: () => void) => Promise<Result>;

export interface AdmissionOptions {
  readonly workers: Workers;
  /** The number of permits for local queries. Queries that read the repository have the same number again. */
  readonly permits: number;
  readonly waiting: WaitingLimit;
  /** The bytes that all queries which run ahead may hold together. */
  readonly aheadBytes: number;
  readonly onRunning?: (permits: number) => void;
}

/** After this much worker time, a query that runs ahead gets only the time that permit holders leave unused. */
const aheadMs = 500;
/** The state of a search is not counted in bytes, so the number that run ahead is limited too. */
const aheadMax = 64;
/** Aborting a query that holds no more than this would free too little memory. */
const negligibleBytes = 64 * 1024;

interface Ahead {
  readonly share: FairShare;
  bytes: number;
  /** The controller is set during the first attempt. */
  stop: AbortController | undefined;
}

export class Admission {
  readonly #options: AdmissionOptions;
  readonly #permits: Semaphore;
  readonly #remotePermits: Semaphore;
  readonly #ahead = new Set<Ahead>();

  constructor(options: AdmissionOptions) {
    this.#options = options;
    this.#permits = new Semaphore(options.permits, options.waiting);
    this.#remotePermits = new Semaphore(options.permits, options.waiting);
  }

  /** @throws LogboomError QUEUE_FULL; the signal's reason */
  async run<Result>(signal: AbortSignal, work: (permit: QueryPermit) => Promise<Result>): Promise<Result> {
    signal.throwIfAborted();
    const remote = new RemotePermit(this.#remotePermits, signal, () => this.#report());
    try {
      return await this.#runLocal(signal, (permit, leave) =>
        work({
          ...permit,
          attempt: (once) => remote.attempt(permit.attempt, once),
          onRemote: () => remote.change(leave),
        }),
      );
    } finally {
      remote.end();
      this.#report();
    }
  }

  async #runLocal<Result>(signal: AbortSignal, work: LocalWork<Result>): Promise<Result> {
    const share = new FairShare();
    let release = this.#permits.tryAcquire(1);
    if (release === undefined) return this.#runAhead(share, signal, work);
    const leave = (): void => {
      release?.();
      release = undefined;
      this.#report();
    };
    this.#report();
    try {
      const workers: Workers = {
        run: (task, input, moved, stop) => this.#options.workers.run(task, input, moved, stop, share),
      };
      return await work({ share, workers, hold() {}, attempt: (once) => once(signal) }, leave);
    } finally {
      leave();
    }
  }

  async #runAhead<Result>(share: FairShare, signal: AbortSignal, work: LocalWork<Result>): Promise<Result> {
    const refusal = this.#permits.refusal();
    if (refusal !== undefined) throw refusal;
    const ahead: Ahead = { share, bytes: 0, stop: undefined };
    this.#ahead.add(ahead);
    share.allowanceMs = aheadMs;
    const left = new AbortController();
    const granted = this.#permits.acquire(1, left.signal).then(
      (release) => {
        this.#ahead.delete(ahead);
        share.allowanceMs = Infinity;
        this.#report();
        return release;
      },
      () => undefined,
    );
    const hold = (bytes: number): void => {
      if (!this.#ahead.has(ahead)) return;
      ahead.bytes = Math.max(0, ahead.bytes + bytes);
      this.#enforceLimits();
    };
    const workers: Workers = {
      run: async (task, input, moved, stop) => {
        // The query no longer holds the input of a task, which is loaded batches or partial results.
        const given = bytesIn(input);
        const output = await this.#options.workers.run(task, input, moved, stop, share);
        hold(bytesIn(output) - given);
        return output;
      },
    };
    const attempt: Attempt = async (again) => {
      const stop = new AbortController();
      setMaxListeners(0, stop.signal);
      const unlink = linkAbort(stop, signal);
      ahead.stop = stop;
      try {
        this.#enforceLimits();
        const result = await again(stop.signal);
        if (!stop.signal.aborted) return result;
      } catch (error) {
        if (!stop.signal.aborted) throw error;
      } finally {
        ahead.stop = undefined;
        unlink();
      }
      await orAborted(granted, signal);
      return again(signal);
    };
    let leaving: Promise<void> | undefined;
    const leave = (): void => {
      this.#ahead.delete(ahead);
      share.allowanceMs = Infinity;
      left.abort();
      leaving ??= granted.then((release) => release?.()).then(() => this.#report());
    };
    try {
      return await work({ share, workers, hold, attempt }, leave);
    } finally {
      leave();
      await leaving;
    }
  }

  #enforceLimits(): void {
    for (let next = this.#nextToStop(); next !== undefined; next = this.#nextToStop()) {
      this.#ahead.delete(next);
      next.stop?.abort();
    }
  }

  #nextToStop(): Ahead | undefined {
    const all = [...this.#ahead];
    const running = all.filter(({ stop }) => stop !== undefined);
    if (running.length > aheadMax) return running.reduce((a, b) => (b.share.servedMs > a.share.servedMs ? b : a));
    if (all.reduce((sum, { bytes }) => sum + bytes, 0) <= this.#options.aheadBytes) return undefined;
    return running.filter(({ bytes }) => bytes > negligibleBytes).sort((a, b) => b.bytes - a.bytes)[0];
  }

  #report(): void {
    this.#options.onRunning?.(this.#permits.used + this.#remotePermits.used);
  }
}

/** Returns the total size of the typed arrays in plain data. */
function bytesIn(value: unknown): number {
  if (typeof value !== 'object' || value === null) return 0;
  if (ArrayBuffer.isView(value)) return value.byteLength;
  return Object.values(value).reduce<number>((sum, each) => sum + bytesIn(each), 0);
}

/** Runs `work`, and runs it again if admission control aborted it. `work` must send nothing that cannot be sent twice. */
type Attempt = <Result>(work: (signal: AbortSignal) => Promise<Result>) => Promise<Result>;

/**
 * A query that reads the repository exchanges its permit for one of a separate pool, so that a slow bucket delays no
 * local query.
 */
class RemotePermit {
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
