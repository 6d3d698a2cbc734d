/** Turns for work that comes in pieces, and whose size nobody knows beforehand. */

/** Whoever has had less than this may well be small work, also where its code was cold. */
const lightMs = 100;
/** What a piece is expected to cost. */
const pieceMs = 30;
/** The service that newcomers may have in a row while the oldest share waits. */
const overtakingMs = 50;

let arrivals = 0;

/** One piece of work's claim on all queues: a query's, for example. */
export class Share {
  readonly arrival = ++arrivals;
  servedMs = 0;
  running = 0;
  /** Once it has had this much, it gets only what nobody else wants. */
  allowanceMs = Infinity;
}

/** Ends a turn, and charges its share. Call it once. */
export type Release = (costMs: number) => void;

interface Waiter {
  readonly share: Share;
  readonly grant: (release: Release) => void;
}

/** Lower goes first. A piece that runs counts already, so that one share does not take every turn at its start. */
function rankOf({ servedMs, running, allowanceMs }: Share): number {
  return servedMs > allowanceMs ? Infinity : servedMs + running * pieceMs;
}

function goesBefore(a: Share, b: Share): boolean {
  const [rank, other] = [rankOf(a), rankOf(b)];
  // The newest, or it would wait for the first piece of each of a burst that came before it.
  if (rank < lightMs && other < lightMs) return a.arrival > b.arrival;
  return rank === other ? a.arrival < b.arrival : rank < other;
}

/**
 * The share that has had the least service goes first, so small work passes large work. The oldest share gets half of the service
 * all the same, so large work ends however much small work comes. Callers without a share are served in the order in which they
 * came, behind those who have had little.
 */
export class FairQueue {
  /** Each in the order of arrival, and none is empty. */
  readonly #lanes = new Map<Share | undefined, Set<Waiter>>();
  #free: number;
  /** What others had while the oldest share waited, less what it has had in return. */
  #owedMs = 0;

  constructor(turns: number) {
    this.#free = turns;
  }

  get isAwaited(): boolean {
    return this.#lanes.size > 0;
  }

  /** Undefined where `acquire` would wait. */
  tryAcquire(share = new Share()): Release | undefined {
    return this.#free > 0 ? this.#take(share, 0) : undefined;
  }

  /** @throws the signal's reason when it aborts first */
  acquire(share: Share | undefined, signal?: AbortSignal): Promise<Release> {
    if (signal?.aborted) return Promise.reject(signal.reason as Error);
    const release = this.tryAcquire(share);
    if (release !== undefined) return Promise.resolve(release);
    return new Promise((resolve, reject) => {
      const lane = this.#lanes.get(share) ?? new Set();
      const leave = (): void => {
        signal?.removeEventListener('abort', onAbort);
        lane.delete(waiter);
        if (lane.size === 0) this.#lanes.delete(share);
      };
      const onAbort = (): void => {
        leave();
        reject(signal?.reason as Error);
      };
      const waiter: Waiter = {
        share: share ?? Object.assign(new Share(), { servedMs: lightMs }),
        grant(granted) {
          leave();
          resolve(granted);
        },
      };
      this.#lanes.set(share, lane.add(waiter));
      signal?.addEventListener('abort', onAbort);
    });
  }

  /** @param owes 1 when the turn passes the oldest share, -1 when it makes up for that */
  #take(share: Share, owes: number): Release {
    this.#free -= 1;
    share.running += 1;
    return (costMs) => {
      this.#free += 1;
      share.running -= 1;
      share.servedMs += costMs;
      this.#owedMs = Math.max(0, this.#owedMs + owes * costMs);
      this.#serveNext();
    };
  }

  #serveNext(): void {
    let least: Waiter | undefined;
    let oldest: Waiter | undefined;
    for (const [first] of this.#lanes.values()) {
      if (first === undefined) continue;
      if (least === undefined || goesBefore(first.share, least.share)) least = first;
      if (oldest === undefined || first.share.arrival < oldest.share.arrival) oldest = first;
    }
    if (least === undefined || oldest === undefined) this.#owedMs = 0;
    else if (least === oldest || this.#owedMs > overtakingMs) oldest.grant(this.#take(oldest.share, -1));
    else least.grant(this.#take(least.share, 1));
  }
}
