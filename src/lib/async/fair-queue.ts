/** Schedules jobs fairly when each consists of many tasks and its total size is unknown in advance. */

/** A job that has used less than this may be a small one, even if its code was not yet compiled. */
const lightMs = 100;
/** The expected cost of one task. */
const taskMs = 30;
/** The service time that newer shares may use in a row while the oldest share waits. */
const overtakingMs = 50;

let arrivals = 0;

/** Accounts for the service time of one job, such as a query, across all queues. */
export class FairShare {
  readonly arrival = ++arrivals;
  servedMs = 0;
  running = 0;
  /** After using this much, the share drops to the lowest priority. */
  allowanceMs = Infinity;
}

/** Returns a permit and charges its share. Call this exactly once. */
export type Release = (costMs: number) => void;

interface Waiter {
  readonly share: FairShare;
  readonly grant: (release: Release) => void;
}

/** A lower rank goes first. Running tasks are charged in advance, so that a new share does not take every permit. */
function rankOf({ servedMs, running, allowanceMs }: FairShare): number {
  return servedMs > allowanceMs ? Infinity : servedMs + running * taskMs;
}

function goesBefore(a: FairShare, b: FairShare): boolean {
  const rank = rankOf(a);
  const other = rankOf(b);
  // Among light shares the newest goes first. Otherwise it would wait for the first task of every job in an earlier
  // burst.
  if (rank < lightMs && other < lightMs) return a.arrival > b.arrival;
  return rank === other ? a.arrival < b.arrival : rank < other;
}

/**
 * Grants a permit to the share with the least service so far, so that small jobs overtake large ones. The oldest share
 * still gets half of the service, so that a large job never starves. Callers without a share are served in arrival
 * order, after the light shares.
 */
export class FairQueue {
  /** The waiters of each share, in arrival order. No set is empty. */
  readonly #lanes = new Map<FairShare | undefined, Set<Waiter>>();
  #free: number;
  /** The service that others received while the oldest share waited, minus the service that it received in return. */
  #owedMs = 0;

  constructor(permits: number) {
    this.#free = permits;
  }

  get isAwaited(): boolean {
    return this.#lanes.size > 0;
  }

  get waiting(): number {
    return [...this.#lanes.values()].reduce((sum, lane) => sum + lane.size, 0);
  }

  addPermit(): void {
    this.#free += 1;
    this.#serveNext();
  }

  /** Returns false, and removes none, if all permits are in use. */
  removePermit(): boolean {
    if (this.#free === 0) return false;
    this.#free -= 1;
    return true;
  }

  /** Returns undefined if `acquire` would wait. */
  tryAcquire(share = new FairShare()): Release | undefined {
    return this.#free > 0 ? this.#take(share, 0) : undefined;
  }

  /** @throws the signal's reason when it aborts first */
  acquire(share: FairShare | undefined, signal?: AbortSignal): Promise<Release> {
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
        share: share ?? Object.assign(new FairShare(), { servedMs: lightMs }),
        grant(granted) {
          leave();
          resolve(granted);
        },
      };
      this.#lanes.set(share, lane.add(waiter));
      signal?.addEventListener('abort', onAbort);
    });
  }

  /** @param owes 1 if this permit overtakes the oldest share, -1 if it repays that share */
  #take(share: FairShare, owes: number): Release {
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
