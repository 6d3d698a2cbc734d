/**
 * Turns bound the memory of queries. Nobody knows whether a query is small before it has run, so one that waits for its turn runs
 * ahead, for as long as those who do hold little together. Most small queries end that way. The others lose their work, and begin
 * again in their turn.
 */
import { setMaxListeners } from 'node:events';
import { linkAbort, orAborted } from '../../../lib/async/abort.js';
import { Share } from '../../../lib/async/fair-queue.js';
import { Semaphore, type WaitingLimit } from '../../../lib/async/semaphore.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import { RemoteTurn, type Attempt } from './remote-turn.js';

/** A query's, or a search's for another node. */
export interface Turn {
  readonly share: Share;
  /** The pool, with the tasks charged to this turn. */
  readonly workers: Workers;
  /** Notes bytes that the query has got otherwise than from `workers`. */
  readonly hold: (bytes: number) => void;
  readonly attempt: Attempt;
  /** Says within `attempt` that the query waits for the repository. */
  readonly onRemote: () => void;
}

/** @param leave gives up the turn, or the place in the queue */
type LocalWork<Result> = (turn: Omit<Turn, 'onRemote'>, leave: () => void) => Promise<Result>;

export interface AdmissionOptions {
  readonly workers: Workers;
  /** There are as many again for those that read the repository. */
  readonly turns: number;
  readonly waiting: WaitingLimit;
  /** Of all that run ahead. */
  readonly aheadBytes: number;
  readonly onRunning?: (turns: number) => void;
}

/** After this much of the workers' time, a query that runs ahead gets only what those with a turn leave. */
const aheadMs = 500;
/** The state of a search is not counted in bytes, so the number that run ahead is limited too. */
const aheadMax = 64;
/** Setting back a query that holds no more than this would make no room. */
const negligibleBytes = 64 * 1024;

interface Ahead {
  readonly share: Share;
  bytes: number;
  /** Set during the first attempt. */
  stop: AbortController | undefined;
}

export class Admission {
  readonly #options: AdmissionOptions;
  readonly #turns: Semaphore;
  readonly #remoteTurns: Semaphore;
  readonly #ahead = new Set<Ahead>();

  constructor(options: AdmissionOptions) {
    this.#options = options;
    this.#turns = new Semaphore(options.turns, options.waiting);
    this.#remoteTurns = new Semaphore(options.turns, options.waiting);
  }

  /** @throws LogboomError QUEUE_FULL; the signal's reason */
  async run<Result>(signal: AbortSignal, work: (turn: Turn) => Promise<Result>): Promise<Result> {
    signal.throwIfAborted();
    const remote = new RemoteTurn(this.#remoteTurns, signal, () => this.#report());
    try {
      return await this.#runLocal(signal, (turn, leave) =>
        work({ ...turn, attempt: (once) => remote.attempt(turn.attempt, once), onRemote: () => remote.change(leave) }),
      );
    } finally {
      remote.end();
      this.#report();
    }
  }

  async #runLocal<Result>(signal: AbortSignal, work: LocalWork<Result>): Promise<Result> {
    const share = new Share();
    let release = this.#turns.tryAcquire(1);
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

  async #runAhead<Result>(share: Share, signal: AbortSignal, work: LocalWork<Result>): Promise<Result> {
    const refusal = this.#turns.refusal();
    if (refusal !== undefined) throw refusal;
    const ahead: Ahead = { share, bytes: 0, stop: undefined };
    this.#ahead.add(ahead);
    share.allowanceMs = aheadMs;
    const left = new AbortController();
    const granted = this.#turns.acquire(1, left.signal).then(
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
      this.#makeRoom();
    };
    const workers: Workers = {
      run: async (task, input, moved, stop) => {
        // What a task is given, the query has no more: batches that it loaded, or partial results.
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
        this.#makeRoom();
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

  #makeRoom(): void {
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
    this.#options.onRunning?.(this.#turns.used + this.#remoteTurns.used);
  }
}

/** Of the typed arrays in plain data. */
function bytesIn(value: unknown): number {
  if (typeof value !== 'object' || value === null) return 0;
  if (ArrayBuffer.isView(value)) return value.byteLength;
  return Object.values(value).reduce<number>((sum, each) => sum + bytesIn(each), 0);
}
