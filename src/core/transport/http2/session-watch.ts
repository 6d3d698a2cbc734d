import type { Http2Session } from 'node:http2';
import { watchProgress } from '../../../lib/async/signs-of-life.js';
import { untilNextRoundMs, type Clock, type Timer } from '../../../lib/base/ports/clock.js';
import type { LinkOptions } from '../common/options.js';

export interface SessionWatchEvents {
  onRoundTrip(roundTripMs: number): void;
  /** This is called at most once. */
  onDead(detail: string): void;
}

/** Progress of the writes to a session. */
export interface Outflow {
  readonly pendingBytes: number;
  /** The number of writes that the kernel has accepted, or that the peer has confirmed. */
  readonly writesDone: number;
}

export interface SessionWatchExtras {
  readonly outflow?: Outflow;
  /** Ping at every tick, and not only when nothing has arrived. */
  readonly measuresRoundTrip?: boolean;
}

/**
 * Distinguishes a dead session from a slow one, by pinging it and checking that writes make progress. Bytes that move
 * count as an answer, because the ping or its answer may wait behind others. Counts its own ticks rather than time, so
 * that a process that was suspended does not declare all its peers dead.
 */
export class SessionWatch {
  readonly #session: Http2Session;
  readonly #clock: Clock;
  readonly #options: LinkOptions;
  readonly #events: SessionWatchEvents;
  readonly #extras: SessionWatchExtras;
  #timer: Timer | undefined;
  /**
   * The count starts at -1 because ticks are aligned with the node's other timers, so the first may come after half an
   * interval.
   */
  #ticksUnanswered = -1;
  #ticksStalled = 0;
  #writesSeen = 0;
  /** Says whether the session has advanced since the last tick. */
  #hasAdvanced = (): boolean => false;
  #isPinging = false;

  constructor(
    session: Http2Session,
    clock: Clock,
    options: LinkOptions,
    events: SessionWatchEvents,
    extras: SessionWatchExtras = {},
  ) {
    this.#session = session;
    this.#clock = clock;
    this.#options = options;
    this.#events = events;
    this.#extras = extras;
  }

  run(): void {
    this.#ping();
    this.#schedule();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #schedule(): void {
    this.#hasAdvanced = watchProgress(this.#session);
    const delayMs = untilNextRoundMs(this.#clock, this.#options.pingIntervalMs);
    this.#timer = this.#clock.setTimer(delayMs, () => this.#tick());
  }

  #tick(): void {
    const { pingIntervalMs, pingTimeoutMs, stallTimeoutMs } = this.#options;
    const hasHeard = this.#hasAdvanced();
    this.#ticksUnanswered = this.#isPinging && !hasHeard ? this.#ticksUnanswered + 1 : 0;
    const { pendingBytes, writesDone } = this.#extras.outflow ?? { pendingBytes: 0, writesDone: 0 };
    const isStalled = pendingBytes > 0 && writesDone === this.#writesSeen;
    this.#writesSeen = writesDone;
    this.#ticksStalled = isStalled ? this.#ticksStalled + 1 : 0;
    if (this.#ticksUnanswered * pingIntervalMs >= pingTimeoutMs) {
      this.#events.onDead(`no answer to a ping for ${pingTimeoutMs} ms`);
    } else if (this.#ticksStalled * pingIntervalMs >= stallTimeoutMs) {
      this.#events.onDead(`the peer has not accepted ${pendingBytes} pending bytes for ${stallTimeoutMs} ms`);
    } else {
      if (!hasHeard || this.#extras.measuresRoundTrip === true) this.#ping();
      this.#schedule();
    }
  }

  #ping(): void {
    if (this.#isPinging || this.#session.destroyed || this.#session.closed) return;
    const startMs = this.#clock.monotonicMs();
    this.#isPinging = this.#session.ping((error) => {
      this.#isPinging = false;
      if (error === null) this.#events.onRoundTrip(this.#clock.monotonicMs() - startMs);
    });
  }
}

/** Whether the process at the other end answers a ping that is sent now. */
export function answersPing(session: Http2Session, clock: Clock, withinMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    if (session.destroyed || session.closed) return resolve(false);
    const timer = clock.setTimer(withinMs, () => resolve(false));
    session.ping((error) => {
      timer.cancel();
      resolve(error === null);
    });
  });
}
