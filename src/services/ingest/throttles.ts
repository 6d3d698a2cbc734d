/**
 * Tracks how long the API has throttled the senders of each topic and token. A request may need many appends, so the
 * sink makes all of them even beyond the rate limit, and refuses later requests until the throttle ends. A request is
 * thus stored or refused as a whole, and a refused one is never parsed.
 */
import { LogboomError } from '../../lib/base/errors.js';
import type { Clock } from '../../lib/base/ports/clock.js';
import { formatRate } from '../../lib/base/units.js';

/** A topic and a token, with their rate limits as this node knows them. */
export interface Flow {
  readonly topic: string;
  readonly token: string | undefined;
  readonly topicLimit: number | undefined;
  readonly tokenLimit: number | undefined;
}

interface Throttle {
  untilMs: number;
  /** The limits under which the throttle began, set as soon as they are known. The throttle ends if they change. */
  limits?: string | undefined;
}

const sweepSizeMin = 1024;

export type FlowKey = Pick<Flow, 'topic' | 'token'>;

const keyOf = ({ topic, token = '' }: FlowKey): string => `${topic} ${token}`;
const limitsOf = ({ topicLimit, tokenLimit }: Flow): string => `${topicLimit} ${tokenLimit}`;

export class Throttles {
  readonly #clock: Clock;
  readonly #throttles = new Map<string, Throttle>();
  /** For each flow, the size of the bodies that are admitted and still in progress. */
  readonly #openBytes = new Map<string, number>();
  #sweepSize = sweepSizeMin;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#throttles.size === 0;
  }

  has(flow: FlowKey): boolean {
    return this.#throttles.has(keyOf(flow));
  }

  note(flow: Flow | FlowKey, throttleMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    if (this.#throttles.size >= this.#sweepSize) {
      for (const [key, { untilMs }] of this.#throttles) if (untilMs <= nowMs) this.#throttles.delete(key);
      this.#sweepSize = Math.max(sweepSizeMin, 2 * this.#throttles.size);
    }
    const untilMs = Math.max(this.#throttles.get(keyOf(flow))?.untilMs ?? 0, nowMs + throttleMs);
    this.#throttles.set(keyOf(flow), { untilMs, limits: 'topicLimit' in flow ? limitsOf(flow) : undefined });
  }

  waitMsOf(flow: Flow): number {
    const throttle = this.isEmpty ? undefined : this.#throttles.get(keyOf(flow));
    if (throttle === undefined) return 0;
    throttle.limits ??= limitsOf(flow);
    const waitMs = Math.ceil(throttle.untilMs - this.#clock.monotonicMs());
    if (waitMs > 0 && throttle.limits === limitsOf(flow)) return waitMs;
    this.#throttles.delete(keyOf(flow));
    return 0;
  }

  /**
   * Admits a request. Requests in progress are limited to one second's worth of bytes, because the API has not yet been
   * able to throttle them.
   *
   * @returns the function to call when the request has ended, or undefined if the flow has no limit
   * @throws LogboomError QUEUE_FULL
   */
  admit(flow: Flow, bytes: number): (() => void) | undefined {
    const waitMs = this.waitMsOf(flow);
    if (waitMs > 0) throw refusal(flow, waitMs);
    const bytesMax = Math.min(flow.topicLimit ?? Infinity, flow.tokenLimit ?? Infinity);
    if (bytesMax === Infinity) return undefined;
    const key = keyOf(flow);
    const open = this.#openBytes.get(key) ?? 0;
    if (open >= bytesMax) throw refusal(flow, 1000);
    this.#openBytes.set(key, open + bytes);
    return () => {
      const left = (this.#openBytes.get(key) ?? 0) - bytes;
      if (left > 0) this.#openBytes.set(key, left);
      else this.#openBytes.delete(key);
    };
  }
}

function refusal({ topic, token, topicLimit, tokenLimit }: Flow, retryAfterMs: number): LogboomError {
  const limits = [
    topicLimit === undefined ? [] : `topic ${topic} (${formatRate(topicLimit)})`,
    tokenLimit === undefined ? [] : `token ${token} (${formatRate(tokenLimit)})`,
  ].flat();
  // Another node may know of a limit before this one does.
  const which = limits.join(' or ') || `topic ${topic} or of the token`;
  return new LogboomError('QUEUE_FULL', `the rate limit of ${which} is reached; send again in ${retryAfterMs} ms`, {
    facts: { limit: 'rate_limit', topic },
    retryAfterMs,
  });
}
