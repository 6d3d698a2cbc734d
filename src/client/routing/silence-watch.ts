import { ClientError } from '../common/errors.js';
import type { Clock, Timer } from '../../lib/base/ports/clock.js';
import type { Route } from './routes.js';

/** A node that has a request and stays silent for this long is probed. An election takes less time. */
const silenceMsDefault = 1500;

/** The part of a connection that the watch uses. */
interface Examiner {
  readonly clock: Clock;
  examine(route: Route): Promise<boolean>;
}

/**
 * Watches a request in flight for a stalled or isolated node, whose connection stays open long after another node has
 * become leader. A node that is merely slow responds to the probe, and the request keeps waiting for it.
 */
export class SilenceWatch {
  readonly #examiner: Examiner;
  readonly #route: Route;
  readonly #abandon: (error: Error) => void;
  readonly #silenceMs: number;
  #timer: Timer | undefined;
  #heardAtMs: number;
  #ended = false;

  /** @param abandon is called at most once, to end a request that may be sent elsewhere */
  constructor(examiner: Examiner, route: Route, abandon: (error: Error) => void, silenceMs = silenceMsDefault) {
    this.#examiner = examiner;
    this.#route = route;
    this.#abandon = abandon;
    this.#silenceMs = silenceMs;
    this.#heardAtMs = examiner.clock.monotonicMs();
    this.#arm(silenceMs);
  }

  /** Records that the node has responded. */
  heard(): void {
    this.#heardAtMs = this.#examiner.clock.monotonicMs();
  }

  end(): void {
    this.#ended = true;
    this.#timer?.cancel();
  }

  #arm(delayMs: number): void {
    // This timer need not keep the process alive, because the request does.
    this.#timer = this.#examiner.clock.setTimer(delayMs, () => void this.#check());
  }

  async #check(): Promise<void> {
    const heardAtMs = this.#heardAtMs;
    const leftMs = heardAtMs + this.#silenceMs - this.#examiner.clock.monotonicMs();
    if (leftMs > 0) return this.#arm(leftMs);
    const isLost = await this.#examiner.examine(this.#route);
    if (this.#ended) return;
    if (!isLost || this.#heardAtMs !== heardAtMs) return this.#arm(this.#silenceMs);
    this.end();
    this.#abandon(new ClientError('CONNECTION_LOST', `the node does not answer (${this.#route.address})`));
  }
}
