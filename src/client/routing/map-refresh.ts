import { SingleFlight } from '../../lib/async/background-jobs.js';
import { backoffMs } from '../../lib/async/backoff.js';
import type { Logger } from '../../lib/base/ports/logger.js';
import type { DescribeClusterResponse as ClusterDescription } from '../../lib/proto/generated/logboom/v1/cluster.js';
import type { Routes } from './routes.js';

/** The maximum age of the cluster map while it is in use. */
const ageMsMax = 10_000;
/** The minimum time between two refreshes, which doubles while they do not help. */
const intervalLimits = { minMs: 200, maxMs: 5_000 };
/** The maximum number of nodes that one refresh asks. */
const askedMax = 3;

export interface MapRefreshParts {
  readonly routes: Routes;
  readonly logger: Logger;
  /** Asks one node, with a timeout. */
  readonly describe: (address: string) => Promise<ClusterDescription>;
  /** Returns the monotonic time. */
  readonly nowMs: () => number;
}

/**
 * Keeps the cluster map up to date: one refresh at a time, at a bounded rate, and only while there are requests, so
 * that an idle client is silent.
 */
export class MapRefresh {
  readonly #parts: MapRefreshParts;
  readonly #nowMs: () => number;
  readonly #refreshes = new SingleFlight();
  #startedAtMs = Number.NEGATIVE_INFINITY;
  #learnedAtMs = Number.NEGATIVE_INFINITY;
  /** The number of refreshes in quick succession, which means that the earlier ones failed or found no leader. */
  #fruitless = 0;

  constructor(parts: MapRefreshParts) {
    this.#parts = parts;
    this.#nowMs = parts.nowMs;
  }

  get isFresh(): boolean {
    return this.#nowMs() - this.#learnedAtMs <= ageMsMax;
  }

  /** Callers report each use of the map here. `isDoubtful` means that the map did not lead to a leader. */
  used(isDoubtful: boolean): void {
    if (isDoubtful || !this.isFresh) void this.refresh();
  }

  /** Resolves when the refresh ends, whether or not it succeeds, or immediately if the last one was too recent. */
  refresh(): Promise<void> {
    if (this.#refreshes.running) return this.#refreshes.running;
    const intervalMs = backoffMs(intervalLimits, this.#fruitless + 1);
    const nowMs = this.#nowMs();
    if (nowMs - this.#startedAtMs < intervalMs) return Promise.resolve();
    if (nowMs - this.#startedAtMs > ageMsMax) this.#fruitless = 0;
    else this.#fruitless += 1;
    this.#startedAtMs = nowMs;
    return this.#refreshes.run(() => this.#ask());
  }

  /** Adopts a description, which may come from another call. */
  learned(description: ClusterDescription): void {
    this.#learnedAtMs = this.#nowMs();
    this.#parts.routes.learn(description);
  }

  async #ask(): Promise<void> {
    const { routes, describe, logger } = this.#parts;
    for (const address of routes.candidates().slice(0, askedMax)) {
      try {
        const description = await describe(address);
        routes.answered(address);
        this.learned(description);
        return;
      } catch (error) {
        logger.debug('a node did not describe the cluster', { address, error });
        routes.failed({ address, partition: undefined }, error);
      }
    }
  }
}
